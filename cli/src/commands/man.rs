//! `lseq man`

use std::path::{Path, PathBuf};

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
    pub(super) fn run(self, mut cli: clap::Command) -> anyhow::Result<()> {
        // Propagates the global options to the subcommands.
        cli.build();
        if let Some(dir) = self.dir {
            return write_all(&cli, &dir);
        }
        let command = self.subcommand.iter().try_fold(&cli, |command, name| child(command, name));
        Printer::lines(&page(command?)?)?;
        Ok(())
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
    let plain = command.clone().after_help(None).after_long_help(None);
    clap_mangen::Man::new(plain).title(title(command)).render(&mut page)?;
    let details = command.get_after_long_help().map_or_default(ToString::to_string);
    Ok(String::from_utf8_lossy(&page).into_owned() + &sections(&details))
}

/// Renders the text that follows a command's options, with one section for each paragraph.
fn sections(details: &str) -> String {
    details.split("\n\n").filter(|paragraph| !paragraph.is_empty()).map(section).collect()
}

/// Renders a paragraph, whose first line may be a heading such as `Title (remark):`.
fn section(paragraph: &str) -> String {
    let mut lines = paragraph.lines().peekable();
    let heading = lines.next_if(|line| line.ends_with(':')).unwrap_or("Notes");
    let heading = heading.trim_end_matches(':');
    let (title, remark) = heading.split_once(" (").unwrap_or((heading, ""));

    let mut roff = format!(".SH\n{}", escape(&title.to_uppercase().replace("--JSON", "--json")));
    if !remark.is_empty() {
        roff += &escape(&format!("({remark}"));
    }
    roff.extend(lines.map(body_line));
    roff
}

/// An indented row with two columns becomes a tagged paragraph, which wraps at any width.
fn body_line(line: &str) -> String {
    let Some(row) = line.strip_prefix("  ") else { return escape(line) };
    match row.trim().split_once("  ") {
        Some((term, meaning)) => format!(".TP\n{}{}", escape(term), escape(meaning)),
        None => format!(".PP\n{}", escape(line)),
    }
}

/// Returns a line that roff prints literally.
fn escape(text: &str) -> String {
    format!("\\&{}\n", text.trim().replace('\\', "\\e").replace('-', "\\-"))
}
