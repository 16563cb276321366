//! `--dry-run` for the commands that change nothing without `--execute`.

/// No command reads this flag. It lets a user state the default, and rules out `--execute`.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct DryRunByDefault {
    /// Show the result without changing anything (the default)
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
}
