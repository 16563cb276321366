//! `lseq man`

use std::path::{Path, PathBuf};

use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Printer;

/// Print a man page, or write all pages to a directory
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Subcommand to document, such as `migrate seed` [default: lseq itself]
    #[arg(value_name = "COMMAND", conflicts_with = "dir")]
    subcommand: Vec<String>,
    /// Write lseq.1, lseq-alloc.1 and the other pages to this directory
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

impl Args {
    pub(super) fn run(self, mut cli: clap::Command) -> anyhow::Result<Exit> {
        // Propagates the global options to the subcommands.
        cli.build();
        if let Some(dir) = self.dir {
            write_all(&cli, &dir)?;
            return Ok(Exit::Done);
        }
        let command = self.subcommand.iter().try_fold(&cli, |command, name| child(command, name));
        Printer::lines(&page(command?)?)?;
        Ok(Exit::Done)
    }
}

fn child<'c>(command: &'c clap::Command, name: &str) -> Result<&'c clap::Command, Failure> {
    command.find_subcommand(name).ok_or_else(|| {
        let names: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
        let hint = match &names[..] {
            [] => format!("`{}` has no subcommands", command.get_name()),
            names => format!("available subcommands: {}", names.join(", ")),
        };
        Failure::usage(format!("there is no subcommand `{name}`")).hint(hint)
    })
}

fn write_all(cli: &clap::Command, dir: &Path) -> anyhow::Result<()> {
    for command in with_subcommands(cli) {
        let path = dir.join(format!("{}.1", title(command)));
        std::fs::write(&path, page(command)?).map_err(|error| {
            Failure::refused(format!("cannot write {}", path.display()))
                .source(error)
                .hint("--dir must be an existing, writable directory")
        })?;
    }
    Ok(())
}

fn with_subcommands(command: &clap::Command) -> Vec<&clap::Command> {
    let shown = command.get_subcommands().filter(|command| !command.is_hide_set());
    let child = shown.flat_map(with_subcommands);
    std::iter::once(command).chain(child).collect()
}

/// Returns the page title, such as `lseq-migrate-seed`.
fn title(command: &clap::Command) -> String {
    command.get_display_name().unwrap_or(command.get_name()).to_owned()
}

fn page(command: &clap::Command) -> std::io::Result<String> {
    let mut page = Vec::new();
    clap_mangen::Man::new(command.clone()).title(title(command)).render(&mut page)?;
    Ok(String::from_utf8_lossy(&page).into_owned())
}
