//! `lseq lease break`

use lamport_seq::__private::Suggestion;

use super::status;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;

/// Forcibly release a lease whose holder is hung
///
/// The old holder kills its command at its next renewal. A new holder may start before then, so
/// only the fencing token protects shared resources. A crashed holder's lease expires without this
/// command.
#[derive(Debug, clap::Args)]
#[command(after_help = "With --json: the `lseq lease status` object for the previous holder.")]
pub(crate) struct Args {
    /// Lease name
    name: String,
    /// Confirm that two holders may briefly overlap
    #[arg(long)]
    yes: bool,
}

impl Args {
    /// Frees a lease, even if it is held. Without `--yes`, only says who would be affected.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let name = crate::commands::name(&self.name)?;
        let connection = context.connect()?;
        let catalog = connection.catalog();

        if !self.yes {
            // A free lease keeps its row, but has no time to live.
            let held = connection.wait(catalog.lease(&name))?.filter(|info| info.ttl.is_some());
            let Some(info) = held else {
                context.printer.note("the lease is not held; nothing was changed");
                return Ok(Exit::Done);
            };
            let message = format!(
                "breaking lease `{name}` lets a new holder start while {} may still be running",
                info.holder
            );
            let hint = format!("to confirm, run {}", Suggestion::BreakLease(name.as_str()));
            return Err(Failure::refused(message).hint(hint).into());
        }

        match connection.wait(catalog.break_lease(&name))? {
            Some(info) => {
                let text = format!("freed {name}, which {} held", info.holder);
                let printed = context.printer.answer(text, &status::object(&info));
                crate::commands::check_output_of_change(printed)?;
            }
            None => context.printer.note("the lease is no longer held; nothing was changed"),
        }
        Ok(Exit::Done)
    }
}
