//! The conclusion of `lseq recover`: the question whether the evidence is complete, and what to do
//! next.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::recovery::{Concern, Plan};
use lamport_seq::recovery::Action;

use super::Run;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_report::counted;
use crate::report::on_the_same_store;

pub(super) const RESUME: &str = "running servers resume within 5 s; restart all other clients";

pub(super) const DRY_RUN: &str =
    "nothing was changed: this was a dry run; pass --execute to apply it";

/// The number of hosts that a plan names because they have not published.
const LISTED_HOSTS: usize = 5;

const QUESTION: &str = "pass --complete if the store has lost nothing, if every host that has used \
    it has run this command with --publish, or if no client or command has run since the backup was \
    started; otherwise pass --incomplete, which moves every sequence by the margin";

impl Run<'_> {
    /// Prints the notes that follow the plans, and decides whether the command has succeeded.
    /// `failures` is the number of sequences that failed, and `exit` is the code to use if any did.
    pub(super) fn finish(&self, failures: usize, exit: Exit) -> anyhow::Result<()> {
        let Self { args, recovery, .. } = self;
        if args.ignore_unreadable {
            for source in recovery.unlisted() {
                self.note(&format!("ignored: {source}"));
            }
        }

        let total = recovery.plans().count();
        if total == 0 && !args.publish {
            let message = format!("found no sequences for {}", self.connection.store.location());
            let hint = "check the store and the watermark options. If the store was emptied, pass \
                 --config with a file that lists its tables under [columns], and --from with its \
                 latest backup";
            return Err(Failure::refused(message).hint(hint).into());
        }

        if self.continues_tables {
            self.advise_on_existing_tables();
        } else if !args.publish {
            self.list_hosts()?;
            self.suggest_columns();
            self.require_answer()?;
            if failures == 0 {
                self.note_unused_options();
            }
            self.advise();
        }

        if failures > 0 {
            let verb = if args.publish { "published" } else { "recovered" };
            let message = format!("{failures} of {total} sequences cannot be {verb}");
            return Err(Failure::new(exit, message).hint(self.retry_hint()).into());
        }
        if recovery.unproven().next().is_some() {
            return Err(self.ask_about_others().into());
        }
        if args.publish {
            self.advise_after_publishing();
        }
        Ok(())
    }

    /// Returns what to do after an outage, which may have followed a change.
    pub(super) fn outage_hint(&self) -> String {
        if !(self.continues_tables && self.args.execute) {
            return self.retry_hint().to_owned();
        }
        format!(
            "once the store is available, run {}, and repeat the command for each sequence that is \
             missing or has not moved",
            Suggestion::List
        )
    }

    pub(super) fn retry_hint(&self) -> &'static str {
        if self.leaves_unfinished() {
            "resolve the problem, and add any options that it needs to the next command"
        } else {
            "resolve the problem and run the command again"
        }
    }

    /// Fails if the operator has yet to say whether the evidence is complete.
    fn require_answer(&self) -> Result<(), Failure> {
        let may_be_restored = |plan: &Plan| {
            plan.blockers.iter().any(|blocker| matches!(blocker, Concern::MayBeRestored))
        };
        let message = if self.recovery.is_unanswered() && self.has_only_tables_ahead() {
            self.suggest_continuing_tables();
            "a table is ahead of its sequence, as after an import or a restore"
        } else if self.recovery.is_unanswered() {
            "the store shows a restore or lost writes, and the evidence may be incomplete"
        } else if self.any(may_be_restored) && !self.any(|plan| plan.action.is_change()) {
            if let Some(last) = self.last_recovery() {
                self.note(&format!("{last}; another is needed only after a later loss"));
            }
            "no source shows lost writes, but a restore can erase all evidence of itself"
        } else {
            return Ok(());
        };
        Err(Failure::refused(message).hint(format!("no sequence was advanced; {QUESTION}")))
    }

    /// Ends a run for stopped sequences that has also examined sequences in service.
    fn ask_about_others(&self) -> Failure {
        let message = "the other sequences show no lost writes, but a restore can erase all \
                       evidence of itself";
        let if_intact = if self.args.execute {
            "the stopped sequences are recovered, and nothing more is needed"
        } else {
            "name the stopped sequences, to recover only those"
        };
        Failure::refused(message).hint(format!(
            "no other sequence was advanced. If the store has not been restored, {if_intact}; \
             otherwise pass --incomplete, which moves every sequence by the margin"
        ))
    }

    fn advise_after_publishing(&self) {
        match self.recovery.this_host() {
            Some(host) => self.note(&format!(
                "the store has the evidence of {host}; repeat this on every other client host, \
                 then run {}",
                Suggestion::Recover
            )),
            None => self.note(
                "this host has no watermarks, so it does not count as having published; if it has \
                 run a client, check --watermark-dir and --watermark-scope, or recover with \
                 --incomplete",
            ),
        }
    }

    /// Shows what the operator needs to know to say whether the evidence is complete.
    fn list_hosts(&self) -> anyhow::Result<()> {
        let is_answered = self.args.execute && (self.args.complete || self.args.incomplete);
        if is_answered || !self.any(may_lack_evidence) {
            return Ok(());
        }

        let hosts = self.connection.wait(self.recovery.hosts())?;
        let mut unpublished = Vec::new();
        for host in &hosts {
            let name = &host.name;
            match host.published {
                Some(Duration::ZERO) => {
                    self.note(&format!("host {name}: its evidence is included"));
                }
                Some(age) => {
                    let age = humantime::format_duration(age);
                    self.note(&format!("host {name}: published {age} ago"));
                }
                None => unpublished.push(name),
            }
        }
        if unpublished.len() == hosts.len() {
            self.note("no host has published its evidence");
        }

        for name in unpublished.iter().take(LISTED_HOSTS) {
            self.note(&format!("host {name}: has reserved IDs, but has not published"));
        }
        if unpublished.len() > LISTED_HOSTS {
            let count = counted((unpublished.len() - LISTED_HOSTS) as u64, "more host");
            self.note(&format!("not shown: {count} with reserved IDs and no published evidence"));
        }
        self.note(
            "other hosts may have reserved IDs too, because only a sample of recent records was \
             searched for hosts",
        );
        Ok(())
    }

    /// Suggests `--column` for sequences whose evidence may be incomplete and whose ID column was
    /// not scanned. The application's data may hold IDs that no other source shows.
    fn suggest_columns(&self) {
        if self.args.complete || self.args.no_scan {
            return;
        }

        let columns = &self.recovery.input().columns;
        let needs_data = |plan: &Plan| {
            let is_dropped = plan.evidence.row.is_some_and(|row| row.retired);
            !is_dropped && (self.recovery.is_in_doubt() || may_lack_evidence(plan))
        };
        let mut unscanned = self
            .recovery
            .plans()
            .filter(|(name, plan)| columns.is_missing_for(name) && plan.is_ok_and(needs_data));
        let Some((first, _)) = unscanned.next() else { return };
        let others = match unscanned.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };

        self.note(&format!(
            "no table was scanned for `{first}`{others}; to start from the IDs in your data, pass \
             --column SEQUENCE=KEYSPACE.TABLE.COLUMN, followed by :KEY_COLUMN for a per-key \
             sequence, or list the columns under [columns] in the file that --config names"
        ));
    }

    fn note_unused_options(&self) {
        let args = self.args;
        let has_per_key = self.any(|plan| plan.evidence.is_per_key);
        let has_dropped = self.any(|plan| plan.evidence.row.is_some_and(|row| row.retired));
        let has_missing =
            self.any(|plan| plan.evidence.row.is_none() && plan.action != Action::Skip);
        let note_unused = |option: &str, kind: &str| {
            self.note(&format!("{option} was not used: no selected sequence is {kind}"));
        };

        if args.without_keys && !has_per_key {
            note_unused("--without-keys", "per-key");
        }
        if args.revive && !has_dropped && !has_missing && args.from.is_empty() {
            note_unused("--revive", "dropped");
        }
        if args.definition.is_given() && !has_missing && !has_dropped {
            note_unused("the definition", "missing or dropped");
        }
    }

    /// Says what the plan assumes about the evidence, and what to do next.
    fn advise(&self) {
        let Self { args, recovery, .. } = self;
        if recovery.is_in_doubt() && !args.incomplete {
            self.note(
                "the evidence may be incomplete, so sequences move by the margin even if no source \
                 shows them to be behind; if it shows every reservation and the recovery has not \
                 begun, --complete avoids these gaps",
            );
        }

        if recovery.is_in_doubt() {
            let earlier = if recovery.lost_recoveries() == 0 {
                "if it has lost an earlier recovery, pass --incomplete and --lost-recoveries 1"
            } else {
                "do the same if a lost recovery had one"
            };
            self.note(&format!(
                "if the store has also lost an advance, pass a larger --margin; {earlier}; if you \
                 have migrated from SQL, pass --migration PLAN"
            ));
        }

        if let Some(name) = recovery.omitted().next() {
            self.note(&format!(
                "other sequences, such as `{name}`, have lost writes too; run {}",
                Suggestion::Recover
            ));
        }
        if self.any(|plan| plan.action.is_change()) {
            if args.execute && self.any(may_lack_evidence) {
                self.note(
                    "write a new backup now: earlier ones lack this jump, so a later recovery from \
                     them alone could repeat IDs",
                );
            }
            self.note(if args.execute { RESUME } else { DRY_RUN });
        }
    }

    /// Returns the plans of the sequences that have not failed.
    pub(super) fn plans(&self) -> impl Iterator<Item = &Plan> {
        self.recovery.plans().flat_map(|(_, plan)| plan)
    }

    pub(super) fn any(&self, predicate: impl Fn(&Plan) -> bool) -> bool {
        self.plans().any(predicate)
    }

    pub(super) fn note(&self, text: &str) {
        self.context.printer.note(&on_the_same_store(text, self.context));
    }
}

fn may_lack_evidence(plan: &Plan) -> bool {
    plan.target.is_some() && plan.evidence.may_be_incomplete()
}
