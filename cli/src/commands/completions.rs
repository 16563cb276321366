//! `lseq completions`

use clap_complete::Shell;

use crate::printer::Printer;

/// Print a shell completion script
///
/// For bash: `source <(lseq completions bash)`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Shell to generate completions for
    shell: Shell,
}

impl Args {
    pub(super) fn run(self, mut cli: clap::Command) -> anyhow::Result<()> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut cli, "lseq", &mut script);
        Printer::lines(&String::from_utf8_lossy(&script))?;
        Ok(())
    }
}
