//! Finds environment variables that are probably set by mistake.

use std::env;

use lamport_seq::__private::settings::KEYS;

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
