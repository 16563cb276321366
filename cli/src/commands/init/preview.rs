//! Describes a change of protection for `--dry-run`.

use lamport_seq::__private::admin;
use lamport_seq::__private::settings::Settings;
use lamport_seq::recovery::Declaration;

use super::protection::{self, Request};
use crate::connection::IfMissing;
use crate::context::Context;
use crate::refused_keys;

pub(super) const PAUSE: &str = "reservations would pause during the change, for about 20 seconds on a cluster \
    with default settings, and longer with many keys. Clients would issue their buffered IDs, but \
    calls for strict sequences and keys would fail";
const RESTART_WITH: &str = "clients could not reserve again until you restart them with the new \
    LSEQ_WATERMARK_STORE";
const RESTART_WITHOUT: &str = "afterward, restart every client without LSEQ_WATERMARK_STORE, \
    including scheduled jobs, and only then switch that database off. Running `init` with that \
    setting would add it again";
const RESTORE: &str = "from then on, a restore of the store would need a recovery before clients \
    reserve; docs/guides/recovery.md says how to prepare for one";
const NEW_BACKUP: &str = "take a new snapshot of the store after the change, because an earlier one \
    still requires the old watermark store";

/// Describes the protection of a store whose schema has yet to be created or completed.
pub(super) fn of_new_store(context: &Context, settings: &Settings, request: &Request) {
    let protection = request.outcome(None, settings);
    context.printer.note(&format!("the protection would be {}", name(protection)));
}

/// Describes what `request` would do to an initialized store. Fails if it would be refused, as far
/// as that is known without a new watermark store, which may not exist yet.
pub(super) fn of_change(
    context: &Context,
    settings: &Settings,
    request: &Request,
) -> anyhow::Result<()> {
    let connection = context.connect_with(settings.clone(), IfMissing::Fail)?;
    let recorded = connection.wait(admin::read_protection(&connection.catalog()))?;
    let next = request.outcome(recorded, settings);
    let current = recorded.unwrap_or_default();

    let printer = context.printer;
    if recorded.is_none() {
        printer.note(&format!("the protection would be {}", name(next)));
    } else if next != current {
        printer.note(&format!(
            "the protection would change from {} to {}",
            name(current),
            name(next)
        ));
    } else if request.is_replacement {
        printer.note("the watermark store would be replaced");
    } else {
        printer.note(&format!("the protection would stay {}", name(current)));
    }
    for consequence in consequences(current, next, request) {
        printer.note(consequence);
    }

    // Warn about the sequences that skip-ahead cannot protect. Treat keys as allowed in a change,
    // because the check below refuses them with a more suitable hint.
    let judged_by = match next {
        Declaration::Skip { .. } if next != current => Declaration::Skip { allows_keys: true },
        _ => next,
    };
    refused_keys::warn_of_all(context, &connection, judged_by);

    // Only a change that ends without a watermark store can be checked in advance.
    if next != Declaration::Independent
        && (request.wanted.is_some() || request.is_removal || recorded.is_none())
    {
        protection::check(context, settings, request)?;
    }
    Ok(())
}

fn consequences(
    current: Declaration,
    next: Declaration,
    request: &Request,
) -> &'static [&'static str] {
    use Declaration::{Independent, Skip};

    match (current, next) {
        (Independent, Independent) if !request.is_replacement => &[],
        (Skip { .. }, Independent) => &[PAUSE, RESTART_WITH],
        (_, Independent) => &[RESTART_WITH],
        (Independent, _) => &[PAUSE, RESTART_WITHOUT, RESTORE, NEW_BACKUP],
        (Declaration::Off, Skip { .. }) => &[RESTORE],
        _ => &[],
    }
}

/// Returns the options that select a protection.
fn name(protection: Declaration) -> String {
    let name = crate::protection::name(protection);
    match protection {
        Declaration::Skip { allows_keys: true } => format!("`{name}` with --allow-unsafe-keys"),
        _ => format!("`{name}`"),
    }
}
