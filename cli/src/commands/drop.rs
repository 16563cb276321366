//! `lseq drop`

use lamport_seq::__private::{Suggestion, admin};
use lamport_seq::{Catalog, SequenceInfo, SequenceName};

use super::status;
use crate::connection::Connection;
use crate::context::Context;
use crate::failure::Failure;
use crate::lost_writes;
use crate::report::on_the_same_store;

/// Drop a sequence
///
/// All further reservations fail, and running servers refuse the sequence within 5 seconds. Other
/// clients can issue buffered IDs until their next reservation. The row is kept to prevent
/// duplicates, and the watermarks record the drop too. A per-key sequence is dropped with all its
/// keys.
///
/// `lseq recover NAME --revive` shows how to bring a sequence back, after its last reserved ID.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  lseq drop orders --yes

With --json: the `lseq status NAME` object, with \"retired\":true.")]
pub(crate) struct Args {
    /// Sequence name
    name: String,
    /// Confirm dropping the sequence
    #[arg(long)]
    yes: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let name = super::name(&self.name)?;
        let connection = context.connect()?;
        let catalog = connection.catalog();

        if self.yes {
            return drop_sequence(context, &connection, &catalog, &name);
        }
        let info = connection.wait(admin::inspect(&catalog, &name))?;
        Err(unconfirmed(&name, &info).into())
    }
}

/// Drops a sequence, and tells the operator which clients may still issue its IDs.
fn drop_sequence(
    context: &Context,
    connection: &Connection,
    catalog: &Catalog,
    name: &SequenceName,
) -> anyhow::Result<()> {
    let info = connection.wait(catalog.drop(name))?;

    let text = if info.per_key {
        format!("dropped {name} and all its keys")
    } else if info.rollback.is_some() {
        // The row has lost writes, so its value would understate the IDs that were issued.
        format!("dropped {name}")
    } else {
        format!("dropped {name} at {}", info.timestamp.value)
    };
    super::check_output_of_change(context.printer.answer(text, &status::object(&info)))?;

    if let Some(cause) = &info.rollback {
        context.printer.important_warning(&format!(
            "the sequence has lost writes, so later IDs have been issued: {cause}; {}",
            on_the_same_store(&lost_writes::hint(), context)
        ));
    }
    let note = "running servers refuse the sequence within 5 s; stop other clients, \
                which may still issue buffered IDs";
    super::report_notice(context, catalog, note);
    Ok(())
}

/// Describes what the command would do with `--yes`.
fn unconfirmed(name: &SequenceName, info: &SequenceInfo) -> Failure {
    let value = info.timestamp.value;
    if info.retired {
        let is_exact = !info.per_key && info.rollback.is_none();
        let at = if is_exact { format!(" at {value}") } else { String::new() };
        let message = format!("sequence `{name}` was already dropped{at}");
        // Recreating it would repeat IDs if a rollback or a move has dropped it.
        return Failure::refused(message).hint("nothing needs to be changed");
    }

    let message = if info.per_key {
        format!("dropping sequence `{name}` stops all its clients, for every key")
    } else if info.rollback.is_some() {
        format!("dropping sequence `{name}`, which has lost writes, stops all its clients")
    } else {
        format!(
            "dropping sequence `{name}` stops all its clients, and it can only be recreated \
             beyond {value}"
        )
    };
    let hint = format!("to confirm, run {}", Suggestion::Drop(name.as_str()));
    Failure::refused(message).hint(hint)
}
