//! `lseq lease break`

use super::{Context, status};
use crate::exit::Exit;
use crate::failure::Failure;

/// Free a lease whose holder lives and hangs
///
/// The old holder's command is killed at its next renewal. Another one may begin before that, and only the fencing
/// token keeps the two apart. A holder that has died needs no break: its lease ends by itself.
#[derive(Debug, clap::Args)]
#[command(after_help = "With --json: what `lseq lease status` prints, of the holder that was.")]
pub(crate) struct Args {
    /// The lease
    name: String,
    /// Consent to two holders for a moment
    #[arg(long)]
    yes: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let name = crate::commands::name(&self.name)?;
        let client = context.connect()?;
        let catalog = client.catalog();
        if !self.yes {
            let held = client.wait(catalog.lease(&name))?.filter(|info| info.ttl.is_some());
            let Some(info) = held else {
                context.printer.note("nobody holds it: nothing was changed");
                return Ok(Exit::Done);
            };
            let message = format!(
                "breaking lease `{name}` lets another one begin while {} may still work",
                info.holder
            );
            let hint = format!("`lseq lease break --yes {}` does it", name.shell_argument());
            return Err(Failure::refused(message).hint(hint).into());
        }
        match client.wait(catalog.break_lease(&name))? {
            Some(info) => {
                let text = format!("freed {name}, which {} held", info.holder);
                crate::commands::check_output(
                    context.printer.answer(text, &status::object(&info)),
                    true,
                )?;
            }
            None => context.printer.note("nobody holds it any more: nothing was changed"),
        }
        Ok(Exit::Done)
    }
}
