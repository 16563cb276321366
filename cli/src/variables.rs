//! Finds environment variables that are probably set by mistake.

use std::env;

use lamport_seq::__private::settings::{self, Config, KEYS};
use lamport_seq::__private::text;

/// The variables without a key at the top of the configuration file.
const OTHERS: [&str; 3] = ["config", "serve_password", "serve_password_file"];

/// Returns each variable that is set and almost has a known name, together with that name. Other
/// names with our prefix are no mistake, because Kubernetes and Spring applications set some.
pub(crate) fn misspelled() -> impl Iterator<Item = (String, String)> {
    env::vars_os().filter_map(|(name, _)| {
        let given = name.into_string().ok().filter(|name| name.starts_with("LSEQ"))?;
        let known = KEYS.iter().chain(&OTHERS).map(|key| format!("LSEQ_{}", key.to_uppercase()));
        let (distance, known) =
            known.map(|name| (strsim::osa_distance(&given, &name), name)).min()?;
        (1..=2).contains(&distance).then_some((given, known))
    })
}

/// Returns each variable that selects another database than the configuration file does, together
/// with its key.
pub(crate) fn overriding(config: &Config) -> impl Iterator<Item = (&'static str, &'static str)> {
    let in_file = config.file.as_ref().and_then(|(_, text)| settings::parse(text).ok());
    let in_file = in_file.unwrap_or_default();

    let databases = [("LSEQ_STORE", "store"), ("LSEQ_WATERMARK_STORE", "watermark_store")];
    databases.into_iter().filter(move |(variable, key)| {
        let Ok(url) = env::var(variable) else { return false };
        let differs = |other: &String| text::value(other).ok() != text::value(&url).ok();
        !config.given.contains_key(key) && in_file.get(key).is_some_and(differs)
    })
}
