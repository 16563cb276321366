//! Declares how a store is protected against lost writes, and fills its watermark store.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use lamport_seq::__private::admin::{self, Former, Reconciled};
use lamport_seq::__private::recovery::holds_evidence;
use lamport_seq::__private::settings::{Config, Independent, Settings, read_password};
use lamport_seq::__private::{StoreHandleExt as _, text};
use lamport_seq::recovery::Declaration;
use lamport_seq::store::WatermarkStore;
use lamport_seq::store::cql::CqlOptions;
use lamport_seq::{Catalog, Error};
use tokio::time::Instant;

use crate::connection::{Connection, IfMissing};
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_report::counted;
use crate::printer::Printer;
use crate::progress::Progress;

const UNREAD: &str = "the old watermark store was not read; if the store has lost writes too, \
                      follow docs/guides/recovery.md before you restart the clients";

#[derive(Debug, clap::Args)]
pub(super) struct ProtectionArgs {
    /// How every client must deal with lost writes; see docs/guarantee.md [default: `independent`
    /// if --watermark-store names a SQL server, otherwise the recorded protection, or else
    /// `skip-ahead` for a cluster]
    #[arg(long, value_name = "KIND", value_enum)]
    protection: Option<Protection>,
    /// Use `skip-ahead`, and accept that a crash can repeat the numbers of keys
    #[arg(long, hide_short_help = true)]
    allow_unsafe_keys: bool,
    /// Copy the watermark store at this URL to --watermark-store, which replaces it. Pass `lost`
    /// if the old database is permanently gone
    #[arg(long, value_name = "URL", conflicts_with = "protection", hide_short_help = true)]
    replace_watermark_store: Option<String>,
    /// Read the password of the old watermark store from this file [default: that of the new one]
    #[arg(long, value_name = "FILE", requires = "replace_watermark_store")]
    #[arg(hide_short_help = true)]
    old_password_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Protection {
    /// Record every reservation in the watermark store too
    Independent,
    /// Skip ahead after a crash of the cluster
    SkipAhead,
    /// Accept that a crash can repeat IDs; for throwaway nodes, or nodes behind a proxy
    Off,
}

/// What the operator asks of the store's protection.
pub(super) struct Request {
    pub(super) wanted: Option<Declaration>,
    pub(super) independent: Option<Independent>,
    /// Whether the store is to need no watermark store any more.
    pub(super) is_removal: bool,
    pub(super) is_replacement: bool,
    /// Whether the store is a SQLite file that the command creates.
    pub(super) is_for_new_file: bool,
    /// The watermark store that is removed or replaced, unless it is lost.
    former: Option<Independent>,
}

impl Request {
    /// Returns whether the operator has said nothing about the protection.
    pub(super) fn is_empty(&self) -> bool {
        self.wanted.is_none() && self.independent.is_none() && !self.is_removal
    }

    /// Returns the protection that a store with the `recorded` one has after this request.
    pub(super) fn outcome(&self, recorded: Option<Declaration>, store: &Settings) -> Declaration {
        let kept = recorded.filter(|kept| !self.is_removal || *kept != Declaration::Independent);
        match self.wanted.or(kept) {
            Some(protection) => protection,
            None if self.is_for_new_file && self.can_claim() => Declaration::Independent,
            None if store.file().is_some() => Declaration::Off,
            None => self.of_new_cluster(),
        }
    }

    /// Returns the protection that this request gives to a cluster that has none.
    pub(super) fn of_new_cluster(&self) -> Declaration {
        self.wanted.unwrap_or(Declaration::default_for_cluster(self.can_claim()))
    }

    fn can_claim(&self) -> bool {
        self.independent.as_ref().is_some_and(Independent::can_claim)
    }

    fn gives_up_former(&self) -> bool {
        self.is_removal || self.is_replacement
    }

    /// Connects to the store with the new watermark store, and to the one that is given up.
    fn connect(
        &self,
        context: &Context,
        settings: &Settings,
    ) -> anyhow::Result<(Connection, Former<Arc<dyn WatermarkStore>>)> {
        let mut settings = settings.clone();
        settings.watermarks.independent.clone_from(&self.independent);
        let connection = context.connect_with(settings, IfMissing::Fail)?;

        let former = match &self.former {
            Some(former) => Former::Given(connect_to_former(&connection, former)?),
            None if self.gives_up_former() => {
                context.printer.warning(UNREAD);
                Former::Lost
            }
            None => Former::Kept,
        };
        Ok((connection, former))
    }
}

impl ProtectionArgs {
    pub(super) fn resolve(&self, config: &Config) -> Result<Request, Failure> {
        let is_removal = is_watermark_store_off(config);
        let independent = if is_removal { None } else { Independent::new(config)? };
        if let Some(Independent::Store(store)) = &independent
            && store.file().is_none()
            && let Err(why) = CqlOptions::from_url(&store.url)
        {
            let hint = "nothing was changed; use postgres://, mysql://, sqlite: or cassandra://";
            return Err(Failure::usage(format!("invalid watermark store: {why}")).hint(hint));
        }

        let former = self.former(config, is_removal)?;
        let wanted = self.wanted(independent.as_ref())?;
        let is_replacement = self.replace_watermark_store.is_some();
        Ok(Request {
            wanted,
            independent,
            is_removal,
            is_replacement,
            is_for_new_file: false,
            former,
        })
    }

    /// Returns the watermark store that is removed or replaced, unless it is lost.
    fn former(&self, config: &Config, is_removal: bool) -> Result<Option<Independent>, Failure> {
        // In a removal, the flag says `off`, and hides the old URL in the environment or the file.
        let mut old_config = config.clone();
        old_config.given.remove("watermark_store");
        if let Some(url) = &self.replace_watermark_store {
            old_config.given.insert("watermark_store", url.clone());
        }
        if let Some(file) = &self.old_password_file {
            old_config.given.insert("watermark_password", read_password(file, super::TIMEOUT)?);
        }

        let has_former = match &self.replace_watermark_store {
            Some(url) => url != "lost",
            None => is_removal && !is_watermark_store_off(&old_config),
        };
        if has_former { Ok(Independent::new(&old_config)?) } else { Ok(None) }
    }

    /// Returns the protection that the operator has chosen, if any.
    fn wanted(&self, independent: Option<&Independent>) -> Result<Option<Declaration>, Failure> {
        let is_sql = !matches!(independent, None | Some(Independent::Store(_)));
        let can_claim = independent.is_some_and(Independent::can_claim);

        let implied = match self.replace_watermark_store {
            Some(_) => Some(Protection::Independent),
            None => self.allow_unsafe_keys.then_some(Protection::SkipAhead),
        };
        match self.protection.or(implied) {
            Some(Protection::SkipAhead) => {
                Ok(Some(Declaration::Skip { allows_keys: self.allow_unsafe_keys }))
            }
            _ if self.allow_unsafe_keys => {
                let message = "--allow-unsafe-keys applies only to `--protection skip-ahead`";
                Err(Failure::usage(message).hint("nothing was changed; omit that option"))
            }
            Some(Protection::Independent) if !can_claim => {
                let message = "this protection needs a watermark store in PostgreSQL, MySQL, \
                               MariaDB or SQLite";
                let hint = "nothing was changed; set LSEQ_WATERMARK_STORE to the URL of one";
                Err(Failure::usage(message).hint(hint))
            }
            Some(Protection::Independent) => Ok(Some(Declaration::Independent)),
            Some(Protection::Off) => Ok(Some(Declaration::Off)),
            None => Ok(is_sql.then_some(Declaration::Independent)),
        }
    }
}

fn is_watermark_store_off(config: &Config) -> bool {
    let url = config.get("watermark_store").ok().flatten().unwrap_or_default();
    text::value(&url).is_ok_and(|url| url.eq_ignore_ascii_case("off"))
}

/// Fails if [`apply`] would refuse the request. Changes nothing.
pub(super) fn check(
    context: &Context,
    settings: &Settings,
    request: &Request,
) -> anyhow::Result<()> {
    let (connection, former) = request.connect(context, settings)?;
    Ok(connection.wait(admin::check_change(&connection.catalog(), request.wanted, former))?)
}

/// Applies the requested protection to an initialized store, and prints what it means for clients.
/// Returns the result of reconciling the rows with the watermark store.
///
/// `settings` describe only the store itself. The watermark store comes from `request`.
pub(super) fn apply(
    context: &Context,
    settings: &Settings,
    request: &Request,
) -> anyhow::Result<Reconciled> {
    let printer = context.printer;
    let mut wanted = request.wanted;
    let gives_up_former = request.gives_up_former();

    let mut has_work = wanted.is_some() || gives_up_former || settings.file().is_none();
    let mut created = None;
    // `request.connect` never creates a SQLite watermark store, because an empty file would hide
    // the loss of evidence. Create it here, unless the operator has chosen another protection.
    if let Some(independent @ Independent::Store(file)) = &request.independent
        && let Some(path) = file.file()
        && wanted.is_none_or(|wanted| wanted == Declaration::Independent)
    {
        created = (!Path::new(path).exists()).then_some(path);
        let file = context.connect_with(Settings::clone(file), IfMissing::Create)?;
        let store = context.connect_with(settings.clone(), IfMissing::Fail)?;
        // Even without a requested change, this file may already be the declared watermark store,
        // which `change_protection` then reconciles. The exception is the file of the store itself,
        // which `request.connect` would refuse as a watermark store.
        let is_other_file = file.store.location() != store.store.location();
        has_work |= is_other_file;

        // A file of which the watermark store has evidence is not new, but lost.
        if is_other_file && request.is_for_new_file {
            let candidate = store.wait(independent.connect(&store.store, store.timeout()))?;
            if !store.wait(holds_evidence(&store.client().catalog(), candidate))? {
                wanted = Some(Declaration::Independent);
            }
        }
    }
    if !has_work {
        return Ok(Reconciled::default());
    }

    let (connection, former) = request.connect(context, settings)?;
    let timeout = settings.timeout.unwrap_or(super::TIMEOUT);
    let catalog = connection.catalog().timeout(timeout);
    let mut progress = Progress::new(printer, "{spinner} {human_pos} {msg}, {per_sec}");
    // The total is unknown and is not shown, so the count stands in for it.
    let mut update = |rows| progress.update(rows, rows, "rows compared");
    let change = admin::change_protection(&catalog, wanted, former, &mut update);
    let reconciled = connection.wait(change).map_err(unfinished)?;
    drop(progress);

    report(&reconciled, printer);
    match (connection.store.declaration(), created) {
        (Declaration::Independent, _) => {
            printer.note("every client must claim its IDs in the watermark store");
        }
        (Declaration::Skip { .. }, None) => {
            printer.note(connection.wait(describe_skip(&connection.client().catalog())));
        }
        (_, Some(path)) => printer.note(&format!(
            "created {path}, which holds no evidence yet; to fill it and make every client use it, \
             add `--protection independent`"
        )),
        // No change was requested, so there is nothing to announce.
        _ if wanted.is_none() && !gives_up_former => {}
        _ => printer.note("the protection is `off`"),
    }

    Ok(reconciled)
}

/// Says what each database has received from the other.
fn report(Reconciled { repaired, copied }: &Reconciled, printer: Printer) {
    const MAX_NAMES: usize = 10;

    if !repaired.is_empty() {
        let mut names: Vec<_> =
            repaired.iter().take(MAX_NAMES).map(|name| format!("`{name}`")).collect();
        if repaired.len() > MAX_NAMES {
            names.push(format!("and {} more", repaired.len() - MAX_NAMES));
        }
        let sequences = counted(repaired.len() as u64, "sequence");
        printer
            .note(&format!("restored {sequences} from the watermark store: {}", names.join(", ")));
    }

    if !copied.is_empty() {
        let sequences = counted(copied.len() as u64, "sequence");
        printer.note(&format!("copied {sequences} to the watermark store"));
    }
}

/// Describes the effect of `--protection skip-ahead` on this store.
async fn describe_skip(catalog: &Catalog) -> &'static str {
    if admin::can_lose_reservations(catalog).await {
        return "after a crash, clients will skip ahead by themselves";
    }
    "the store syncs every reservation, so a crash needs no skip; a restore needs a recovery"
}

/// Connects to the watermark store that is given up, and checks that it responds.
fn connect_to_former(
    connection: &Connection,
    former: &Independent,
) -> Result<Arc<dyn WatermarkStore>, Failure> {
    let connect = async {
        let former = former.connect(&connection.store, connection.timeout()).await?;
        former.list_watermarks("", Instant::now() + connection.timeout()).await?;
        anyhow::Ok(former)
    };
    connection.wait(connect).map_err(|error| {
        let message =
            format!("cannot read the old watermark store, so it was not given up: {error:#}");
        Failure::refused(message).hint(
            "check its URL and password. Only if that database is permanently gone, pass `lost` to \
             --replace-watermark-store or, for a removal, delete its URL from your settings",
        )
    })
}

/// Checks the store's schema and caches its identity, with retries. Call this before reading the
/// journal, which records the protection. Its concurrent reads would otherwise each run that check,
/// and the checks can time out as they contend for one row.
#[cfg(feature = "sql")]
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

#[cfg(test)]
mod tests {
    use lamport_seq::StoreHandle;
    use test_support::mock_cql::{Cluster, LWT_ON_TABLETS};

    use super::*;

    #[tokio::test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
    async fn skipping_is_announced_only_if_a_crash_can_lose_reservations() {
        for (is_scylladb, commit_log, expected) in [
            (false, "periodic", "will skip ahead"),
            (false, "batch", "needs no skip"),
            (true, "periodic", "needs no skip"),
        ] {
            let cluster = Cluster::with_tables().each(|node| {
                if is_scylladb {
                    node.scylladb(LWT_ON_TABLETS);
                }
                node.change("system.local", "gossip_generation", &1_i32.to_be_bytes());
                node.settings(&[("commitlog_sync", commit_log)]);
            });
            let running = cluster.start().await;
            let store = StoreHandle::new(running.connect().await.unwrap());
            let note = describe_skip(&Catalog::new(&store)).await;
            assert!(note.contains(expected), "{commit_log}: {note}");
        }
    }
}
