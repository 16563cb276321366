//! The flags that say where `lseq` keeps durable watermarks.

/// The global flags that select watermark locations.
#[expect(clippy::doc_markdown, reason = "doc comments are help text")]
#[expect(clippy::struct_field_names, reason = "they name the flags")]
#[derive(clap::Args, Debug)]
pub(crate) struct WatermarkFlags {
    /// Directory for this host's watermarks, or `off` [env: LSEQ_WATERMARK_DIR]
    #[arg(long, value_name = "DIR", global = true, hide_short_help = true)]
    watermark_dir: Option<String>,
    /// Second database that records reservations [env: LSEQ_WATERMARK_STORE]
    #[arg(long, value_name = "URL", global = true, hide_short_help = true)]
    watermark_store: Option<String>,
    /// Name under which the store's watermarks are kept [env: LSEQ_WATERMARK_SCOPE]
    #[arg(long, value_name = "NAME", global = true, hide_short_help = true)]
    watermark_scope: Option<String>,
}

impl WatermarkFlags {
    /// Returns the flags that were given, by their configuration keys.
    pub(crate) fn values(&self) -> impl Iterator<Item = (&'static str, String)> {
        [
            ("watermark_dir", &self.watermark_dir),
            ("watermark_store", &self.watermark_store),
            ("watermark_scope", &self.watermark_scope),
        ]
        .into_iter()
        .filter_map(|(key, value)| Some((key, value.clone()?)))
    }

    /// Returns the flags as arguments for another invocation of `lseq`.
    #[cfg(feature = "bench")]
    pub(crate) fn arguments(&self) -> impl Iterator<Item = String> {
        self.values().map(|(key, value)| format!("--{}={value}", key.replace('_', "-")))
    }
}
