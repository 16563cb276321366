//! Options for rollback protection: where `lseq` keeps durable watermarks.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::text;
use lamport_seq::store::{WatermarkDirectory, WatermarkOptions};

use crate::config::Config;
use crate::failure::Failure;
use crate::input::{environment_password, password_variable, path_variable, variable};
use crate::secret;
use crate::settings::{Independent, Settings, dir_variable};

/// The global flags that select watermark locations.
#[expect(clippy::doc_markdown, reason = "doc comments are help text")]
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
    #[arg(skip)]
    is_for_init: bool,
}

impl WatermarkFlags {
    /// Makes [`apply`](Self::apply) ignore the host directory, and accept `off` as the independent
    /// store.
    pub(crate) fn for_init(self) -> Self {
        Self { is_for_init: true, ..self }
    }

    /// Adds the watermark locations from the flags, environment and `config` to `settings`.
    pub(crate) fn apply(
        &self,
        config: &Config,
        mut settings: Settings,
    ) -> Result<Settings, Failure> {
        let url = resolve("store", self.watermark_store.as_ref(), config.watermark_store.as_ref());
        let scope =
            resolve("scope", self.watermark_scope.as_ref(), config.watermark_scope.as_ref())?;
        let mut options = WatermarkOptions::default().scope(scope.unwrap_or_default());
        if self.is_for_init {
            settings.watermarks.options = options;
            let (given, timeout) = (settings.timeout, settings.timeout());
            let open = |url: &str| {
                let store = Settings::other(url, "watermark", given).ok();
                let store = store.map(|store| Independent::Store(Box::new(store)));
                sql_database(url, timeout).map(|database| database.or(store))
            };
            match url {
                Ok(Some(url)) if url.eq_ignore_ascii_case("off") => {
                    let former = resolve("store", None, config.watermark_store.as_ref());
                    settings.watermarks.former =
                        former.ok().flatten().and_then(|url| open(&url).ok()?);
                    settings.watermarks.is_independent_off = true;
                }
                Ok(Some(url)) => settings.watermarks.independent = open(&url)?,
                _ => {}
            }
            return Ok(settings);
        }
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
        settings.watermarks.options = options;
        if let Some(url) = url? {
            let independent = if let Some(database) = sql_database(&url, settings.timeout())? {
                database
            } else {
                let store = Settings::other(&url, "watermark", settings.timeout)?;
                Independent::Store(Box::new(store))
            };
            settings.watermarks.independent = Some(independent);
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

/// Returns the SQL database that `url` names, without connecting, or `None` for another scheme.
fn sql_database(url: &str, timeout: Duration) -> Result<Option<Independent>, Failure> {
    let scheme = url.split_once(':').unwrap_or_default().0.to_ascii_lowercase();
    // The PostgreSQL driver reads its own variables.
    let fallback = match scheme.as_str() {
        "postgres" | "postgresql" => None,
        "mysql" | "mariadb" => Some("MYSQL_PWD"),
        _ => return Ok(None),
    };
    if secret::credentials(url).is_some() || url.to_ascii_lowercase().contains("password=") {
        return Err(Failure::usage("the watermark store URL contains a password")
            .hint("set LSEQ_WATERMARK_PASSWORD or LSEQ_WATERMARK_PASSWORD_FILE instead"));
    }
    let password = match (environment_password("LSEQ_WATERMARK_PASSWORD", timeout)?, fallback) {
        (None, Some(name)) => password_variable(name)?,
        (password, _) => password,
    };
    open_sql(url, password, path_variable("LSEQ_WATERMARK_PASSWORD_FILE")?).map(Some)
}

#[cfg(feature = "migrate")]
fn open_sql(
    url: &str,
    password: Option<String>,
    file: Option<PathBuf>,
) -> Result<Independent, Failure> {
    match lamport_seq::store::sql::SqlWatermarks::new(url) {
        Ok(database) => {
            let database = password.into_iter().fold(database, |it, text| it.password(text));
            Ok(Independent::Sql(Arc::new(
                file.into_iter().fold(database, |it, file| it.password_file(file)),
            )))
        }
        Err(error) => Err(Failure::usage(error.to_string())
            .hint("use postgres://USER@HOST/DATABASE or mysql://USER@HOST/DATABASE")),
    }
}

#[cfg(not(feature = "migrate"))]
fn open_sql(_: &str, _: Option<String>, _: Option<PathBuf>) -> Result<Independent, Failure> {
    Err(Failure::usage("this build cannot keep watermarks in PostgreSQL, MySQL or MariaDB")
        .hint("use a build with the `migrate` feature, which includes their drivers"))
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
