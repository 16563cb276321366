//! Declares how a store is protected against lost writes, and fills its independent store.

use std::path::Path;

use lamport_seq::__private::Declaration;
use lamport_seq::__private::settings::{Config, Independent, Settings};
use lamport_seq::__private::text;
use lamport_seq::Error;
use lamport_seq::store::StoreErrorKind;
use lamport_seq::store::cql::CqlOptions;
use tokio::time::Instant;

use crate::client::Client;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_report::counted;
use crate::progress::Progress;

#[derive(Debug, clap::Args)]
pub(super) struct ProtectionArgs {
    /// How every client must deal with lost writes; see docs/guarantee.md [default: `independent`
    /// if --watermark-store names a SQL server, otherwise unchanged]
    #[arg(long, value_name = "KIND", value_enum)]
    protection: Option<Protection>,
    /// With `--protection skip`, accept that a crash can repeat the numbers of keys
    #[arg(long, requires = "protection")]
    allow_unsafe_keys: bool,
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
    /// The independent store that the environment or the configuration file still names in that case.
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
        let has_former = is_removal && !is_off(&others);
        let former = has_former.then(|| Independent::new(&others).ok()?).flatten();
        Ok(Request { wanted: self.wanted(independent.as_ref())?, independent, is_removal, former })
    }

    /// Returns the protection that the operator has chosen, if any.
    fn wanted(&self, independent: Option<&Independent>) -> Result<Option<Declaration>, Failure> {
        let (is_sql, is_file) = match independent {
            Some(Independent::Store(store)) => (false, store.file().is_some()),
            independent => (independent.is_some(), false),
        };
        match self.protection {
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
    let Request { mut wanted, independent, is_removal, former } = request;
    if is_removal {
        remove_independent(context, settings, former)?;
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
    let client = connect(context, settings, independent)?;
    let catalog = client.catalog().timeout(timeout);
    if matches!(wanted, Declaration::Skip { .. }) {
        context.printer.note("waiting until the protection is on disk");
    }
    client.wait(catalog.declare(wanted)).map_err(unfinished)?;
    if wanted == Declaration::Independent {
        let mut progress = Progress::new(context.printer, "{spinner} {human_pos} {msg}, {per_sec}");
        let fill = catalog.reconcile(move |rows| progress.update(rows, rows, "rows compared"));
        let filled = client.wait(fill).map_err(unfinished)?;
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
    Ok(())
}

/// Lets clients go without the independent store, after taking from it what the store has lost.
fn remove_independent(
    context: &Context,
    settings: &Settings,
    former: Option<Independent>,
) -> anyhow::Result<()> {
    let has_url = former.is_some();
    let client = context.connect_with(settings.clone(), false)?;
    let repair = || {
        let former = connect(context, settings, former)?;
        anyhow::Ok(former.wait(former.catalog().timeout(former.timeout()).reconcile(|_| ()))?)
    };
    let is_declared = claims(&client)?;
    // The store may have lost the declaration too, so any independent store is asked.
    match (is_declared || has_url).then(repair) {
        Some(Err(error)) if is_declared && has_url => {
            let message = format!("cannot repair the store from its independent store: {error:#}");
            let hint = "it is still required; use the clients' watermark settings or, if that \
                        database is permanently lost, remove its URL from your settings";
            return Err(Failure::refused(message).hint(hint).into());
        }
        Some(Err(_)) => context.printer.warning(
            "the independent store was not read; if the store has lost writes since clients last \
             ran, follow docs/guides/recovery.md before you start them",
        ),
        _ => {}
    }
    client.wait(client.store.register_independent_store(client.timeout()))?;
    context.printer.note("clients no longer need an independent store");
    Ok(())
}

fn connect(
    context: &Context,
    settings: &Settings,
    independent: Option<Independent>,
) -> anyhow::Result<Client> {
    let mut settings = settings.clone();
    settings.watermarks.independent = independent;
    context.connect_with(settings, false)
}

/// Returns whether the store has declared an independent store, even one that `client` lacks.
fn claims(client: &Client) -> anyhow::Result<bool> {
    identify(client)?;
    match client.wait(client.store.check_independent_store(Instant::now() + client.timeout())) {
        Err(error) if error.kind() != StoreErrorKind::Refused => {
            let message = "the store is initialized, but its protection cannot be read";
            Err(Failure::new(Exit::Unknown, message)
                .source(error)
                .hint("run the same command again")
                .into())
        }
        _ => Ok(client.store.declaration() == Declaration::Independent),
    }
}

/// Checks the store once. Concurrent reads of its journal would each do so, and contend for a row.
pub(super) fn identify(client: &Client) -> anyhow::Result<()> {
    client.wait(client.catalog().timeout(client.timeout()).tag()).map(drop).map_err(unfinished)
}

fn unfinished(error: Error) -> anyhow::Error {
    if !error.is_retryable() && !error.is_unknown() {
        return error.into();
    }
    let message = "the store is initialized, but its protection may be incomplete";
    Failure::new(Exit::Unknown, message).source(error).hint("run the same command again").into()
}
