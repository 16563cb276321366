//! Options for rollback protection: where `lseq` keeps durable watermarks.

use std::path::PathBuf;
use std::sync::Arc;

use lamport_seq::__private::text;
use lamport_seq::store::{WatermarkDirectory, WatermarkOptions};

use crate::config::Config;
use crate::failure::Failure;
use crate::input::variable;
use crate::settings::{Settings, dir_variable};

/// The global flags that select watermark locations.
#[expect(clippy::doc_markdown, reason = "doc comments are help text")]
#[expect(clippy::struct_field_names, reason = "the fields name the flags")]
#[derive(clap::Args, Debug)]
pub(crate) struct WatermarkFlags {
    /// Directory for this host's watermarks, or `off` [env: LSEQ_WATERMARK_DIR]
    #[arg(long, value_name = "DIR", global = true, hide_short_help = true)]
    watermark_dir: Option<String>,
    /// Also keep watermarks in this independent store [env: LSEQ_WATERMARK_STORE]
    #[arg(long, value_name = "URL", global = true, hide_short_help = true)]
    watermark_store: Option<String>,
    /// Name under which the store's watermarks are kept [env: LSEQ_WATERMARK_SCOPE]
    #[arg(long, value_name = "NAME", global = true, hide_short_help = true)]
    watermark_scope: Option<String>,
}

impl WatermarkFlags {
    /// Adds the watermark locations from the flags, environment and `config` to `settings`.
    pub(crate) fn apply(
        &self,
        config: &Config,
        mut settings: Settings,
    ) -> Result<Settings, Failure> {
        let mut options = WatermarkOptions::default();
        let directory = |path| Arc::new(WatermarkDirectory::new(path));
        match resolve("dir", self.watermark_dir.as_ref(), config.watermark_dir.as_ref())? {
            Some(off) if off.eq_ignore_ascii_case("off") => {}
            Some(path) => {
                let invalid = |why| Failure::usage(format!("the watermark directory {why}"));
                options = options.host(directory(text::path(&path).map_err(invalid)?));
            }
            // A SQLite store already syncs every reservation to this host's disk.
            None if settings.url.starts_with("sqlite:") => {}
            None => match default_directory()? {
                Some(path) => options = options.optional_host(directory(path)),
                None => settings.watermarks.lacks_state_dir = true,
            },
        }
        let scope =
            resolve("scope", self.watermark_scope.as_ref(), config.watermark_scope.as_ref())?;
        settings.watermarks.options = options.scope(scope.unwrap_or_default());
        if let Some(url) =
            resolve("store", self.watermark_store.as_ref(), config.watermark_store.as_ref())?
        {
            let independent = Settings::other(&url, "watermark", settings.timeout)?;
            settings.watermarks.independent = Some(Box::new(independent));
        }
        Ok(settings)
    }

    /// Returns the flags as arguments for another invocation of `lseq`.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = String> {
        [
            ("dir", &self.watermark_dir),
            ("store", &self.watermark_store),
            ("scope", &self.watermark_scope),
        ]
        .into_iter()
        .filter_map(|(option, value)| Some(format!("--watermark-{option}={}", value.as_ref()?)))
    }
}

/// Returns the value of `--watermark-{option}` from the flag, the environment or the file.
fn resolve(
    option: &str,
    flag: Option<&String>,
    in_file: Option<&String>,
) -> Result<Option<String>, Failure> {
    let name = format!("LSEQ_WATERMARK_{}", option.to_ascii_uppercase());
    let value = match flag {
        Some(flag) => Some(flag.clone()),
        None => variable(&name)?.or_else(|| in_file.cloned()),
    };
    let invalid = |why| Failure::usage(format!("--watermark-{option} or {name} {why}"));
    value.map(|value| text::value(&value).map(str::to_owned).map_err(invalid)).transpose()
}

fn default_directory() -> Result<Option<PathBuf>, Failure> {
    let state = match dir_variable("XDG_STATE_HOME")? {
        Some(state) => Some(state),
        None => dir_variable("HOME")?.map(|home| home.join(".local/state")),
    };
    Ok(state.map(|state| state.join("lseq/watermarks")))
}
