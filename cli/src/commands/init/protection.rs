//! Declares how a store is protected against lost writes, and fills its independent store.

use std::path::{Path, PathBuf};

use lamport_seq::__private::settings::{Config, Independent, Settings, read_password};
use lamport_seq::__private::text;
use lamport_seq::__private::{Declaration, admin};
use lamport_seq::Error;
use lamport_seq::store::StoreErrorKind;
use lamport_seq::store::cql::CqlOptions;
use tokio::time::Instant;

use crate::connection::Connection;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_report::counted;
use crate::progress::Progress;

const UNREAD: &str = "the old independent store was not read; if the store has lost writes too, \
                      follow docs/guides/recovery.md before you restart the clients";

#[derive(Debug, clap::Args)]
pub(super) struct ProtectionArgs {
    /// How every client must deal with lost writes; see docs/guarantee.md [default: `independent`
    /// if --watermark-store names a SQL server, otherwise unchanged]
    #[arg(long, value_name = "KIND", value_enum)]
    protection: Option<Protection>,
    /// With `--protection skip`, accept that a crash can repeat the numbers of keys
    #[arg(long, requires = "protection")]
    allow_unsafe_keys: bool,
    /// Copy the independent store at this URL to --watermark-store, which replaces it. Pass `lost`
    /// if the old database is permanently gone
    #[arg(long, value_name = "URL", conflicts_with = "protection")]
    replace_watermark_store: Option<String>,
    /// Read the password of the old independent store from this file [default: that of the new one]
    #[arg(long, value_name = "FILE", requires = "replace_watermark_store")]
    old_password_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Protection {
    /// Claim every range in the independent store
    Independent,
    /// Skip ahead after a crash of the cluster
    Skip,
    /// Leave it to the settings of each client
    Off,
}

/// What the operator asks of the store's protection.
pub(super) struct Request {
    pub(super) wanted: Option<Declaration>,
    pub(super) independent: Option<Independent>,
    /// Whether the store is to need no independent store any more.
    pub(super) is_removal: bool,
    pub(super) is_replacement: bool,
    /// The independent store that is removed or replaced, unless it is lost.
    former: Option<Independent>,
}

impl ProtectionArgs {
    pub(super) fn resolve(&self, config: &Config) -> Result<Request, Failure> {
        let is_off = |config: &Config| {
            let url = config.get("watermark_store").ok().flatten().unwrap_or_default();
            text::value(&url).is_ok_and(|url| url.eq_ignore_ascii_case("off"))
        };
        let is_removal = is_off(config);
        let independent = if is_removal { None } else { Independent::new(config)? };
        if let Some(Independent::Store(store)) = &independent
            && let (None, Err(why)) = (store.file(), CqlOptions::from_url(&store.url))
        {
            let hint = "nothing was changed; use postgres://, mysql://, sqlite: or cassandra://";
            return Err(Failure::usage(format!("invalid watermark store: {why}")).hint(hint));
        }
        let mut others = config.clone();
        others.given.remove("watermark_store");
        let old = self.replace_watermark_store.as_ref();
        others.given.extend(old.map(|url| ("watermark_store", url.clone())));
        if let Some(file) = &self.old_password_file {
            others.given.insert("watermark_password", read_password(file, super::TIMEOUT)?);
        }
        let has_former = old.map_or(is_removal && !is_off(&others), |url| url != "lost");
        let former = if has_former { Independent::new(&others)? } else { None };
        let wanted = self.wanted(independent.as_ref())?;
        Ok(Request { wanted, independent, is_removal, is_replacement: old.is_some(), former })
    }

    /// Returns the protection that the operator has chosen, if any.
    fn wanted(&self, independent: Option<&Independent>) -> Result<Option<Declaration>, Failure> {
        let (is_sql, is_file) = match independent {
            Some(Independent::Store(store)) => (false, store.file().is_some()),
            independent => (independent.is_some(), false),
        };
        let implied = self.replace_watermark_store.as_ref().map(|_| Protection::Independent);
        match self.protection.or(implied) {
            Some(Protection::Skip) => {
                Ok(Some(Declaration::Skip { allows_keys: self.allow_unsafe_keys }))
            }
            _ if self.allow_unsafe_keys => {
                let message = "--allow-unsafe-keys applies only to `--protection skip`";
                Err(Failure::usage(message).hint("nothing was changed; omit that option"))
            }
            Some(Protection::Independent) if !is_sql && !is_file => {
                let message = "this protection needs an independent store in PostgreSQL, MySQL, \
                               MariaDB or SQLite";
                let hint = "nothing was changed; set LSEQ_WATERMARK_STORE to the URL of one";
                Err(Failure::usage(message).hint(hint))
            }
            Some(Protection::Independent) => Ok(Some(Declaration::Independent)),
            Some(Protection::Off) => Ok(Some(Declaration::None)),
            None => Ok(is_sql.then_some(Declaration::Independent)),
        }
    }
}

/// Declares the protection in an initialized store, whose `settings` lack the independent store.
pub(super) fn apply(
    context: &Context,
    settings: &Settings,
    request: Request,
) -> anyhow::Result<()> {
    let Request { mut wanted, independent, is_removal, is_replacement, former } = request;
    if is_removal {
        remove_independent(context, settings, former.clone(), wanted.unwrap_or_default())?;
    }
    if let Some(Independent::Store(file)) = &independent
        && let Some(path) = file.file()
    {
        if wanted.is_none() {
            // Either database may have lost the declaration.
            let mut store = context.connect_with(settings.clone(), false)?;
            if Path::new(path).exists() {
                let file = context.connect_with(Settings::clone(file), false)?;
                if file.store.location() != store.store.location() {
                    store = connect(context, settings, independent.clone())?;
                }
            }
            wanted = claims(&store)?.then_some(Declaration::Independent);
        }
        if wanted.is_none() && !Path::new(path).exists() {
            context.printer.note(&format!(
                "created {path}, which holds no evidence yet; to fill it and make every client use \
                 it, add `--protection independent`"
            ));
        }
        if wanted.is_none_or(|wanted| wanted == Declaration::Independent) {
            context.connect_with(Settings::clone(file), true)?;
        }
    }
    let Some(wanted) = wanted else { return Ok(()) };
    let timeout = settings.timeout.unwrap_or(super::TIMEOUT);
    let connection = connect(context, settings, independent)?;
    let catalog = connection.catalog().timeout(timeout);
    if matches!(wanted, Declaration::Skip { .. }) {
        context.printer.note("waiting until the protection is on disk");
    }
    let former =
        is_replacement.then(|| connect_to_replaced(context, settings, former)).transpose()?;
    let old = former.as_ref().map(|it| it.catalog().timeout(timeout));
    connection.wait(admin::hand_over(&catalog, old.as_ref(), wanted)).map_err(unfinished)?;
    connection.wait(admin::declare(&catalog, wanted)).map_err(unfinished)?;
    if wanted == Declaration::Independent {
        let mut progress = Progress::new(context.printer, "{spinner} {human_pos} {msg}, {per_sec}");
        let mut update = |rows| progress.update(rows, rows, "rows compared");
        let filled =
            connection.wait(admin::reconcile(&catalog, &mut update)).map_err(unfinished)?;
        drop(progress);
        if !filled.is_empty() {
            let sequences = counted(filled.len() as u64, "sequence");
            context.printer.note(&format!("copied {sequences} to the independent store"));
        }
    }
    context.printer.note(match wanted {
        Declaration::Independent => "every client must claim its IDs in the independent store",
        Declaration::Skip { .. } => "every client must skip ahead after a crash",
        Declaration::None => "each client follows its own settings after lost writes",
    });
    if is_removal || is_replacement {
        context.printer.note("restart the clients one at a time with the new settings");
    }
    Ok(())
}

/// Lets clients go without the independent store, after taking from it what the store has lost.
fn remove_independent(
    context: &Context,
    settings: &Settings,
    former: Option<Independent>,
    wanted: Declaration,
) -> anyhow::Result<()> {
    let has_url = former.is_some();
    let connection = context.connect_with(settings.clone(), false)?;
    let is_declared = claims(&connection)?;
    // The store may have lost the declaration too, so any independent store is asked.
    let former = connect(context, settings, former).and_then(|former| {
        let deadline = Instant::now() + former.timeout();
        match former.wait(former.store.check_independent_store(deadline)) {
            Err(error) if has_url && !former.store.is_suspended() => Err(error.into()),
            _ => Ok(former),
        }
    });
    let former = match &former {
        Err(error) if is_declared => {
            let message = format!("cannot repair the store from its independent store: {error:#}");
            let hint = "it is still required; use the clients' watermark settings or, if that \
                        database is permanently lost, remove its URL from your settings";
            return Err(Failure::refused(message).hint(hint).into());
        }
        former => former.as_ref().ok().filter(|_| has_url),
    };
    if former.is_none() && (is_declared || has_url) {
        context.printer.warning(UNREAD);
    }
    let timeout = settings.timeout.unwrap_or(super::TIMEOUT);
    let [old, new] =
        [former.unwrap_or(&connection), &connection].map(|it| it.catalog().timeout(timeout));
    connection.wait(admin::hand_over(&new, Some(&old), wanted)).map_err(unfinished)?;
    connection.wait(connection.store.register_independent_store(connection.timeout()))?;
    context.printer.note("clients no longer need an independent store");
    Ok(())
}

fn connect_to_replaced(
    context: &Context,
    settings: &Settings,
    former: Option<Independent>,
) -> Result<Connection, Failure> {
    if former.is_none() {
        context.printer.warning(UNREAD);
    }
    let connection = connect(context, settings, former).and_then(|connection| {
        // Other errors concern the declaration, which the replacement checks itself.
        let (_, mut failures) = connection
            .wait(connection.store.list_watermarks(connection.timeout()))
            .unwrap_or_default();
        failures.pop().map_or(Ok(connection), |failure| Err(failure.error.into()))
    });
    connection.map_err(|error| {
        let message =
            format!("cannot read the old independent store, so it was not replaced: {error:#}");
        Failure::refused(message).hint(
            "check its URL and --old-password-file; only if that database is permanently gone, \
             pass `lost` instead of its URL",
        )
    })
}

fn connect(
    context: &Context,
    settings: &Settings,
    independent: Option<Independent>,
) -> anyhow::Result<Connection> {
    let mut settings = settings.clone();
    settings.watermarks.independent = independent;
    context.connect_with(settings, false)
}

/// Returns whether the store has declared an independent store, even one that `connection` lacks.
fn claims(connection: &Connection) -> anyhow::Result<bool> {
    identify(connection)?;
    match connection
        .wait(connection.store.check_independent_store(Instant::now() + connection.timeout()))
    {
        Err(error)
            if error.kind() != StoreErrorKind::Refused && !connection.store.is_suspended() =>
        {
            let message = "the store is initialized, but its protection cannot be read";
            Err(Failure::new(Exit::Unknown, message)
                .source(error)
                .hint("run the same command again")
                .into())
        }
        _ => Ok(connection.store.declaration() == Declaration::Independent),
    }
}

/// Checks the store once. Concurrent reads of its journal would each do so, and contend for a row.
pub(super) fn identify(connection: &Connection) -> anyhow::Result<()> {
    connection.wait(admin::store_tag(&connection.client().catalog())).map(drop).map_err(unfinished)
}

fn unfinished(error: Error) -> anyhow::Error {
    if !error.is_retryable() && !error.is_unknown() {
        return error.into();
    }
    let message = "the store is initialized, but its protection may be incomplete";
    Failure::new(Exit::Unknown, message).source(error).hint("run the same command again").into()
}
