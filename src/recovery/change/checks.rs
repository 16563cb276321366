//! The reasons for which a change of protection fails.

use super::plan::Refusal;
use crate::catalog::protection::{first_per_key, refuses_keys};
use crate::catalog::{Catalog, inventory};
use crate::error::{Error, Suggestion};
use crate::evidence::{Declaration, Kind, disputed, lost_declaration, refused, wrong_store};
use crate::protocol::handle::StoreHandleExt as _;
use crate::recovery::{RecoveryOptions, RecoveryRun};
use crate::runtime::boxed;
use crate::store::{Listed, StoreErrorKind};

const RECOVERY_HINT: &str = "follow docs/guides/recovery.md with the settings from before the \
    change, and run this command again. If reservations are suspended, first cancel the change \
    as docs/reference/lost-writes.md describes";

pub(super) fn refusal(catalog: &Catalog, refusal: Refusal) -> Error {
    catalog.store.refused(match refusal {
        Refusal::CannotClaim => refused(
            "this protection needs a watermark store in PostgreSQL, MySQL, MariaDB or SQLite",
            "set LSEQ_WATERMARK_STORE to the URL of one",
        ),
        Refusal::WrongStore => wrong_store(),
        Refusal::WrongFormer => refused(
            "the store requires a watermark store other than the old one that was named, so its \
             protection was not changed",
            "use the clients' URL; if that database or its contents are permanently gone, see \
             docs/reference/lost-writes.md",
        ),
        Refusal::StillRequired => refused(
            "the store requires a watermark store, so its protection was not changed",
            "to give that up, add `--watermark-store off`",
        ),
        Refusal::Lost => lost_declaration(),
        Refusal::Disputed => disputed(StoreErrorKind::Refused),
    })
}

#[boxed]
pub(super) async fn check_no_loss(catalog: &Catalog) -> Result<(), Error> {
    let mut recovery = RecoveryRun::new(catalog, RecoveryOptions::default().own_watermarks(true));
    recovery.survey().await?;

    // These rows issue no IDs under any protection.
    let unusable = recovery.plans().filter(|(_, plan)| {
        matches!(plan, Err(Error::Stopped(_) | Error::NotAdopted { .. } | Error::IsKey { .. }))
    });
    let unusable: Vec<_> = unusable.map(|(name, _)| name).collect();

    recovery.check_healthy(|name| unusable.contains(&name)).map_err(|error| match error {
        Error::RecoveryBlocked { sequence, reason } => {
            let message =
                format!("the protection was not changed because of `{sequence}`: {reason}");
            catalog.store.refused(refused(message, RECOVERY_HINT))
        }
        error => error,
    })
}

/// A stopped sequence is not repaired, so its recovery needs the watermark store.
pub(super) async fn check_no_stop(catalog: &Catalog) -> Result<(), Error> {
    let stops = catalog.list_entries(Kind::Margin).await?;
    let mut stopped: Vec<_> =
        stops.into_iter().filter(|(_, entry)| entry.is_open).map(|(name, _)| name).collect();
    for Listed { name, row } in inventory::rows(catalog).all().await? {
        match row {
            Ok(row) if row.retired => stopped.retain(|other| *other != name),
            Ok(row) if row.is_awaiting_recovery() => stopped.push(name),
            _ => {}
        }
    }

    // A recovery can leave an entry for a mistyped name.
    let (known, _) = catalog.store.list_watermarks(catalog.timeout).await?;
    let Some(name) = stopped.iter().find(|name| known.contains(name)) else { return Ok(()) };
    let message = format!("`{name}` awaits a recovery, so the protection was not changed");
    Err(catalog.store.refused(refused(message, RECOVERY_HINT)))
}

pub(super) async fn check_keys(catalog: &Catalog) -> Result<(), Error> {
    let Some(name) = first_per_key(catalog).await? else { return Ok(()) };
    if !refuses_keys(&catalog.store, Declaration::SKIP, catalog.timeout).await? {
        return Ok(());
    }
    Err(catalog.store.refused(refused(
        format!("`{name}` has keys, which cannot skip ahead, so the protection was not changed"),
        "add --watermark-store with the URL of a SQL database, or set `commitlog_sync: batch` on \
         every node. To accept instead that a crash can repeat the numbers of keys, add \
         --allow-unsafe-keys",
    )))
}

pub(super) fn lost_writes(catalog: &Catalog) -> Error {
    let message = "the watermark store was added, but writes were lost in the meantime, so \
                   every sequence was stopped";
    let hint = format!("run {} and follow docs/guides/recovery.md", Suggestion::Recover);
    catalog.store.refused(refused(message, hint))
}

pub(super) fn repair_lost(catalog: &Catalog) -> Error {
    let message = "writes were lost during this command, so the protection was not changed";
    catalog.store.refused(refused(message, "run it again; until then, reservations are suspended"))
}
