//! The store that is used if none is configured: a SQLite file in the user's data directory.

use std::env;
use std::fs::DirBuilder;
use std::path::Path;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::settings::{Config, Settings, URL_HINT, user_directory};

use crate::failure::Failure;

const LOCATION_HINT: &str = "choose another location with --store sqlite:FILE";

/// Returns the settings of the default store, which do not create it.
pub(crate) fn settings(config: &Config) -> Result<Settings, Failure> {
    reject_partial_config(config)?;
    let Some(data) = user_directory("XDG_DATA_HOME", ".local/share")? else {
        let message =
            "no store is configured, and neither XDG_DATA_HOME nor HOME is an absolute path";
        return Err(Failure::usage(message).hint(URL_HINT));
    };

    let file = data.join("lseq/lseq.db");
    let Some(path) = file.to_str() else {
        let message = format!("the path {} is not UTF-8", file.display());
        return Err(Failure::usage(message).hint(LOCATION_HINT));
    };
    Ok(Settings {
        url: format!("sqlite:{path}"),
        timeout: config.timeout()?,
        ..Settings::default()
    })
}

/// Fails if there is a configuration file or a password but no store URL. The user evidently meant
/// a specific store, and falling back to the default one would issue duplicates.
fn reject_partial_config(config: &Config) -> Result<(), Failure> {
    if let Some((file, _)) = &config.file {
        let message = format!("the configuration file {} does not set `store`", file.display());
        return Err(Failure::usage(message).hint(format!("add `store = \"URL\"`; {URL_HINT}")));
    }
    for name in ["LSEQ_PASSWORD", "LSEQ_PASSWORD_FILE"] {
        if env::var_os(name).is_some() {
            let message = format!("{name} is set, but no store is configured");
            return Err(Failure::usage(message).hint(format!("set LSEQ_STORE; {URL_HINT}")));
        }
    }
    Ok(())
}

/// Fails if the default store does not exist. The likely cause is a store that was not named, but
/// SQLite's own error would advise creating the missing directory.
pub(crate) fn require_file(settings: &Settings) -> Result<(), Failure> {
    let file = settings.file().unwrap_or_default();
    // Any other problem with the path is left to the connection, which can explain it.
    if !matches!(Path::new(file).try_exists(), Ok(false)) {
        return Ok(());
    }

    let message = format!("the default store {file} does not exist; nothing was changed");
    let hint = format!(
        "name your store with --store, LSEQ_STORE or LSEQ_CONFIG. To start with this file instead, \
         run {}. If the file was lost, follow docs/guides/recovery.md",
        Suggestion::Init
    );
    Err(Failure::refused(message).hint(hint))
}

/// Creates the directory of the default store with mode 0700, as the XDG Base Directory
/// Specification requires.
pub(crate) fn create_directory(settings: &Settings) -> Result<(), Failure> {
    let Some(dir) = settings.file().and_then(|file| Path::new(file).parent()) else {
        return Ok(());
    };

    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(dir).map_err(|error| {
        Failure::refused(format!("cannot create the directory {}", dir.display()))
            .source(error)
            .hint(LOCATION_HINT)
    })
}
