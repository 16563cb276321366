//! What a run of `lseq recover` has found, and the advice that ends its output.

use lamport_seq::recovery::{Action, Plan};

use super::{RETRY, Recovery};
use crate::commands::{check_output, report_notice};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::OutputError;
use crate::report::on_the_same_store;

const INCOMPLETE: &str = "the evidence may be incomplete: it lacks the reservations of other hosts, \
    unless `lseq recover --publish` has succeeded on each of them or a list was saved after all \
    clients had stopped. If a host is lost, add evidence with --scan, --from or --above";
const INCOMPLETE_KEYS: &str = "for keys, that includes every key that only another host or an older \
    release has used since the lost writes began. --all-keys moves every stored key by the margin, \
    but a key that has lost its row is found only by --keys, --column or --scan";

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent findings")]
pub(super) struct Summary {
    pub(super) failures: usize,
    pub(super) timeouts_in_a_row: usize,
    /// The exit code for a sequence that failed because the store did not respond.
    pub(super) outage: Option<Exit>,
    pub(super) has_lost_writes: bool,
    pub(super) output_error: Option<OutputError>,
    has_changes: bool,
    has_per_key: bool,
    has_dropped: bool,
    has_missing: bool,
    may_be_incomplete: bool,
    may_lack_keys: bool,
}

impl Summary {
    pub(super) fn add(&mut self, plan: &Plan, is_failure: bool) {
        let evidence = &plan.evidence;
        let may_be_incomplete = plan.target.is_some() && evidence.may_be_incomplete();
        self.failures += usize::from(is_failure);
        self.has_lost_writes |= plan.shows_lost_writes();
        self.has_changes |= plan.action.is_change();
        self.has_per_key |= evidence.is_per_key;
        self.has_dropped |= evidence.row.is_some_and(|row| row.retired);
        self.has_missing |= evidence.row.is_none() && plan.action != Action::Skip;
        self.may_be_incomplete |= may_be_incomplete;
        self.may_lack_keys |= may_be_incomplete && evidence.is_per_key;
    }
}

impl Recovery<'_> {
    pub(super) fn finish(&self, summary: Summary) -> anyhow::Result<Exit> {
        let printer = self.context.printer;
        if !self.args.publish {
            self.advise(&summary);
        } else if summary.failures == 0 {
            printer.note(
                "the store has this host's evidence; repeat this on every other client host, then \
                 run `lseq recover`",
            );
        }
        if summary.failures > 0 {
            let (failed, total) = (summary.failures, self.names.len());
            let verb = if self.args.publish { "checked" } else { "recovered" };
            let message = format!("{failed} of {total} sequences cannot be {verb}");
            let exit = summary.outage.unwrap_or(Exit::Refused);
            return Err(Failure::new(exit, message).hint(RETRY).into());
        }
        check_output(summary.output_error.map_or(Ok(()), Err), self.args.execute)?;
        Ok(Exit::Done)
    }

    fn advise(&self, summary: &Summary) {
        let (args, printer) = (self.args, self.context.printer);
        let has_absent = summary.has_dropped || summary.has_missing;
        for (is_unused, option, reason) in [
            (args.all_keys && !summary.has_per_key, "--all-keys", "per-key"),
            (args.without_keys && !summary.has_per_key, "--without-keys", "per-key"),
            (args.revive && !has_absent && args.from.is_empty(), "--revive", "dropped"),
            (args.definition.is_given() && !summary.has_missing, "the definition", "missing"),
        ] {
            if is_unused && summary.failures == 0 {
                printer
                    .warning(&format!("{option} was not used: no selected sequence is {reason}"));
            }
        }
        if summary.may_be_incomplete {
            printer.warning(INCOMPLETE);
        }
        if summary.may_lack_keys {
            printer.warning(INCOMPLETE_KEYS);
        }
        if summary.has_lost_writes && !args.names.is_empty() {
            let warning = "the store has lost writes, so other sequences may be affected; run \
                `lseq recover` without a name";
            printer.warning(&on_the_same_store(warning, self.context));
        }
        if summary.has_changes && !args.execute {
            printer.note("nothing was changed: this was a dry run; pass --execute to apply it");
        } else if summary.has_changes || self.catalog.notice_error().is_some() {
            let note = "running servers resume within 5 s; restart clients that do not follow the \
                store, including older releases";
            report_notice(self.context, &self.catalog, note);
        }
    }
}
