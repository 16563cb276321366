//! The store that is used if none is configured: a SQLite file in the user's data directory.

use std::env;
use std::fs::DirBuilder;
use std::path::Path;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::settings::{Config, Settings, URL_HINT, user_directory};

use crate::failure::Failure;
use crate::printer::Printer;

/// The name that the manual gives to the configuration file. It never selects a store
/// implicitly, because the store would then depend on the working directory.
const USUAL_CONFIG: &str = "lseq.toml";
const CONFIG_HINT: &str =
    "if you meant that store, repeat the command with `--config lseq.toml`, or set LSEQ_CONFIG";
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

/// Says that the default store is in use. Prints even with `--quiet`, because using the wrong store
/// by accident issues duplicates.
pub(crate) fn announce(settings: &Settings, printer: Printer) {
    let using = format!(
        "no store is configured, so using the file {}",
        settings.file().unwrap_or_default()
    );
    match forgotten_config(settings) {
        Some(reason) => printer.important_warning(&format!("{using}, but {reason}; {CONFIG_HINT}")),
        None => printer.important_note(&format!(
            "{using}; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE"
        )),
    }
}

/// Fails if the user has probably forgotten `--config`. A sequence in the default store would
/// repeat the IDs of the intended one.
pub(crate) fn reject_forgotten_config(settings: &Settings) -> Result<(), Failure> {
    let Some(reason) = forgotten_config(settings) else { return Ok(()) };
    let message = format!("no store is configured, but {reason}; nothing was changed");
    Err(Failure::usage(message).hint(CONFIG_HINT))
}

/// Returns why the working directory suggests another store than the `default` one, if it does.
fn forgotten_config(default: &Settings) -> Option<String> {
    let path = Path::new(USUAL_CONFIG);
    if !path.is_file() {
        return None;
    }

    let mut config = Config::default();
    let finding = match config.load(Some(path)).and_then(|()| config.get("store")) {
        Ok(None) => return None,
        Ok(Some(_)) if matches!(config.agrees_with("store", &default.url), Ok(true)) => {
            return None;
        }
        Ok(Some(_)) => "names a store",
        Err(_) => "is unreadable or invalid, and may name a store",
    };
    Some(format!("{USUAL_CONFIG} in the current directory {finding}"))
}

/// Returns `lseq.toml` in the working directory if no configuration file is in use, unless it names
/// another store than the selected one. Its `[columns]` still apply, because without them a new or
/// recovered sequence could repeat their IDs.
pub(crate) fn unnamed_config(config: &Config) -> Option<Config> {
    let path = Path::new(USUAL_CONFIG);
    if config.file.is_some() || !path.is_file() {
        return None;
    }

    let selected = config.get("store").ok()??;
    let mut usual = Config::default();
    usual.given_timeout = config.given_timeout;
    usual.load(Some(path)).ok()?;
    // A cluster that cannot be asked now may still come up in time for the command.
    usual.agrees_with("store", &selected).unwrap_or(true).then_some(usual)
}

/// Returns whether the file is known not to exist. Any other problem with its path is left to the
/// connection, which can explain it.
pub(crate) fn is_missing(settings: &Settings) -> bool {
    matches!(Path::new(settings.file().unwrap_or_default()).try_exists(), Ok(false))
}

/// Fails if the default store does not exist. The likely cause is a store that was not named, but
/// SQLite's own error would advise creating the missing directory.
pub(crate) fn require_file(settings: &Settings) -> Result<(), Failure> {
    if !is_missing(settings) {
        return Ok(());
    }

    let file = settings.file().unwrap_or_default();
    let message = format!("the default store {file} does not exist; nothing was changed");
    if let Some(reason) = forgotten_config(settings) {
        return Err(Failure::refused(message).hint(format!("{reason}; {CONFIG_HINT}")));
    }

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
