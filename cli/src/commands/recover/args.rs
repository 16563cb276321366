//! The arguments of `lseq recover`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::Resettable;
use lamport_seq::recovery::{RecoveryOptions, Source};
use uuid::Uuid;

use crate::definition::DefinitionArgs;
use crate::dry_run::DryRunByDefault;
use crate::duration;
use crate::failure::Failure;
use crate::key_list::KeyListArgs;
use crate::scan::ScanArgs;

/// Recover sequences after a crash, a restore or a lost store
///
/// Compares each sequence and key with its watermarks, its reservation records and any evidence you
/// add, and moves it past that evidence. If the evidence may be incomplete, it also scans the
/// columns listed under `[columns]` in the configuration file. If the store has then lost writes,
/// every sequence moves by a margin. Any that you have not named are listed first, and at a
/// terminal you are asked to confirm.
///
/// A restore can erase all evidence of itself, even in your tables. A sequence that shows no loss
/// therefore needs --complete, --incomplete, a watermark store or, if it is per-key, a key list.
///
/// With a new name and --column, it creates a sequence that continues an existing table, a million
/// IDs after the largest one. Stop the table's old writers first. --complete avoids the gap.
///
/// Without --execute or --publish, this is a dry run. --publish writes to the store, and stops the
/// sequences that have lost writes. While a recovery is unfinished, any other run needs --continue
/// or --start-over, and prints both commands. Once it has finished, repeating it with --incomplete
/// adds the margin again. See docs/guides/recovery.md for the procedure.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq recover --incomplete  Review a recovery with a margin, after a restore or a TRUNCATE
  lseq recover --complete    Review one without a margin, once every host has published
  lseq recover orders --column orders=shop.orders.id
                             Review how a new sequence would continue a table's IDs

Follow docs/guides/recovery.md to gather all evidence before you add --execute.

With --json, one object per sequence:
  {"sequence":..,"action":..,"before":..,"after":..,"next":..,"margin":..,"changed":..,
  "dry_run":..,"definition":..,"may_be_incomplete":..,"sources":[..],
  "evidence":[{"kind":..,"source":..,"value":..,"contradicts":..}],
  "blockers":[{"id":..,"message":..}],"warnings":[{"id":..,"message":..}]}.
action is keep, advance, restore, revive, drop, skip or blocked. A blocked sequence causes exit
code 1.
A per-key sequence has no before, after, next or evidence, and adds "per_key":true and "keys":
null, or the counts and lists of `lseq import` plus "unchecked".
With --publish: {"sequence":..,"published":..,"sources":[..],"blockers":[..]}."#)]
#[command(mut_args = summarize, mut_args = allow_without_scan)]
#[expect(clippy::struct_excessive_bools, reason = "independent command-line flags")]
pub(crate) struct Args {
    /// Sequence names [default: every sequence that any source knows]
    #[arg(value_name = "NAME")]
    pub(super) names: Vec<String>,
    /// Apply the proposed changes
    #[arg(long)]
    pub(super) execute: bool,
    #[command(flatten)]
    dry_run: DryRunByDefault,
    /// Copy this host's evidence of lost writes to the store, so that all clients refuse and a
    /// recovery on any host finds it; advances nothing
    #[arg(long, conflicts_with_all = [
        "execute", "from", "keys", "without_keys", "above", "margin", "key_margin",
        "revive", "new_store_lost", "yes", "complete", "incomplete", "dry_run", "continued",
        "start_over", "lost_recoveries",
    ])]
    pub(super) publish: bool,
    /// Nothing was lost, every client host has published, all clients have used an intact watermark
    /// store since the backup, or no client or command has run since the backup was started; keys
    /// continue without a gap
    #[arg(long, conflicts_with = "incomplete")]
    pub(super) complete: bool,
    /// Some evidence may be lost; moves every sequence by the margin, and needs --keys or
    /// --key-margin for per-key sequences
    #[arg(long)]
    pub(super) incomplete: bool,
    /// Continue this unfinished recovery without a second margin; confirms that the store has not
    /// been restored since it began
    #[arg(long = "continue", value_name = "ID", hide_short_help = true)]
    continued: Option<Uuid>,
    /// Replace an unfinished recovery with a new one, which moves every sequence again; needs
    /// --incomplete
    #[arg(long, requires = "incomplete", hide_short_help = true)]
    #[arg(conflicts_with_all = ["continued", "complete"])]
    start_over: bool,
    /// Earlier recoveries that a restore may have undone; each adds the margin once more
    #[arg(long, value_name = "N", requires = "incomplete", conflicts_with = "complete")]
    #[arg(hide_short_help = true)]
    lost_recoveries: Option<u8>,
    /// Use a backup, or the saved output of `lseq --json list`, as evidence; can be repeated
    #[arg(long, value_name = "FILE")]
    pub(super) from: Vec<PathBuf>,
    /// Use the IDs that a migration plan gives its source as evidence; can be repeated
    #[cfg(feature = "migrate")]
    #[arg(long, value_name = "PLAN", conflicts_with = "publish", hide_short_help = true)]
    pub(super) migration: Vec<PathBuf>,
    /// Use a current CSV file of keys and their last IDs as evidence for a per-key sequence; `-`
    /// reads standard input; can be repeated
    #[arg(long, value_name = "FILE")]
    pub(super) keys: Vec<PathBuf>,
    /// Confirm that the evidence names every key that was used; any other key reissues its IDs
    #[arg(long, hide_short_help = true)]
    pub(super) without_keys: bool,
    /// Use an ID that you know was issued as evidence
    #[arg(long, value_name = "ID", allow_negative_numbers = true)]
    above: Option<i64>,
    /// IDs to skip beyond the evidence [default if it is incomplete: the larger of a billion and 100
    /// blocks, at most 1% of those remaining; none for keys]; 0 implies --complete
    #[arg(long, value_name = "N", allow_negative_numbers = true, hide_short_help = true)]
    pub(super) margin: Option<u64>,
    /// IDs to skip in each key [default: --margin]
    #[arg(long, value_name = "N", value_parser = crate::commands::count)]
    #[arg(allow_negative_numbers = true, hide_short_help = true)]
    key_margin: Option<u64>,
    /// Bring the named sequences back even if they were dropped
    #[arg(long, requires = "names")]
    pub(super) revive: bool,
    /// Confirm that the store to which the sequences were moved is lost, and that its clients have
    /// stopped; a revival then needs --above, --keys or --incomplete instead of that store's backup
    #[arg(long, hide_short_help = true)]
    new_store_lost: bool,
    /// Also use the watermarks of other clusters and tables with the same names, which this store
    /// replaces
    #[arg(long, hide_short_help = true)]
    all_watermarks: bool,
    /// Disregard the watermarks of other clusters and tables with the same names, which belong to a
    /// rehearsal or an unrelated store
    #[arg(long, hide_short_help = true, conflicts_with = "all_watermarks")]
    own_watermarks: bool,
    /// Proceed without evidence that cannot be read or that only an earlier run had, and without
    /// keys that cannot be advanced; this can reissue IDs
    #[arg(long, hide_short_help = true)]
    pub(super) ignore_unreadable: bool,
    /// Confirm that your evidence or margin may skip more than a million IDs and 1% of those
    /// remaining, or all that fit the sequence, a scanned column or 32 bits
    #[arg(long)]
    pub(super) yes: bool,
    /// Time for running servers to publish their evidence, and afterward to discard their buffers
    /// [default: 5s on a cluster without --watermark-store, otherwise 0s]
    #[arg(long, value_name = "TIME", value_parser = duration::of_any_length)]
    #[arg(requires = "execute", hide_short_help = true)]
    wait: Option<Duration>,
    #[command(flatten)]
    pub(super) scan: ScanArgs,
    /// Do not scan the columns in the configuration file, even if the evidence may be incomplete
    #[arg(long, conflicts_with = "scan", hide_short_help = true)]
    pub(super) no_scan: bool,
    #[command(flatten)]
    pub(super) definition: DefinitionArgs,
    /// Restore a per-key sequence, if no source knows its kind
    #[arg(long, hide_short_help = true)]
    per_key: bool,
    #[command(flatten)]
    pub(super) list: KeyListArgs,
}

/// Leaves the options that describe a definition or a key list to `--help`.
fn summarize(option: clap::Arg) -> clap::Arg {
    if option.get_help_heading().is_some() { option.hide_short_help(true) } else { option }
}

/// Accepts the options that tune a scan without `--scan`, since this command scans by itself.
fn allow_without_scan(option: clap::Arg) -> clap::Arg {
    let tunes_scan = option.get_id().as_str().starts_with("scan_");
    if tunes_scan { option.requires(Resettable::Reset) } else { option }
}

impl Args {
    /// Returns whether the operator has chosen a margin.
    pub(super) fn has_margin(&self) -> bool {
        self.margin.or(self.key_margin).is_some()
    }

    /// Returns the options that apply to every selected sequence.
    pub(super) fn options(&self) -> anyhow::Result<RecoveryOptions> {
        let is_specific = self.above.is_some()
            || !self.keys.is_empty()
            || self.per_key
            || self.definition.is_given();
        if is_specific && self.names.len() != 1 {
            let message =
                "--above, --keys and definition options require exactly one sequence name";
            let hint = "repeat the command once for each sequence, and add that sequence's name";
            return Err(Failure::usage(message).hint(hint).into());
        }

        // `--without-keys` applies only to per-key sequences, so a definition that comes with it
        // implies `--per-key`.
        let mut options = RecoveryOptions::default()
            .revive(self.revive)
            .new_store_lost(self.new_store_lost)
            .lost_recoveries(self.lost_recoveries.unwrap_or(0))
            .max_jump(crate::commands::max_jump(self.yes))
            .per_key(self.per_key || (self.without_keys && self.definition.is_given()))
            .without_keys(self.without_keys)
            .all_watermarks(self.all_watermarks)
            .own_watermarks(self.own_watermarks)
            .ignore_unreadable(self.ignore_unreadable);

        // With neither flag, the operator has not said whether the evidence is complete, which is
        // not the same as saying that it is incomplete.
        if self.complete || self.incomplete {
            options = options.complete(self.complete);
        }
        if let Some(id) = self.continued {
            options = options.continue_recovery(id);
        }
        if self.start_over {
            options = options.start_over();
        }
        if let Some(time) = self.wait {
            options = options.wait(time);
        }
        if let Some(margin) = self.key_margin {
            options = options.key_margin(margin);
        }
        if let Some(margin) = self.margin {
            options = options.margin(margin);
        }
        if let Some(id) = self.above {
            options = options.observed(Source::Operator, id);
        }
        if self.definition.is_given() {
            options = options.definition(self.definition.build()?);
        }
        Ok(options)
    }
}
