//! `lseq recover`

mod args;
mod inputs;
mod keys;
mod output;

use std::collections::BTreeSet;
use std::time::Duration;

use lamport_seq::recovery::{Action, Plan, RecoveryOptions};
use lamport_seq::store::WatermarkKind;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::{Catalog, Error, SequenceName};

pub(crate) use self::args::Args;
use self::inputs::Inputs;
use crate::client::Client;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::OutputError;
use crate::report;
use crate::target::Target;

/// The time within which a running server reacts to a notice (S20).
const FOLLOWER_DELAY: Duration = Duration::from_secs(5);

const INCOMPLETE: &str = "the evidence may be incomplete: other hosts may have reserved later IDs. \
    Stop all clients first, and add evidence with --scan, --from or --above, or run this on each \
    client host";
const INCOMPLETE_KEYS: &str = "only the keys in the evidence were checked; a lost key that it does \
    not contain restarts and reissues its IDs";
const RETRY: &str = "resolve the problem and run the command again; recovered sequences do not \
    move twice";

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let names = self.names.iter().map(|name| super::name(name));
        let names = names.collect::<Result<_, _>>()?;
        let (options, inputs) = (self.options()?, Inputs::read(&self, context)?);
        let client = context.connect_existing()?;
        let catalog = client.catalog().timeout(client.timeout());
        let mut recovery =
            Recovery { args: &self, context, inputs, options, names, catalog, client };
        if self.names.is_empty() {
            recovery.select_all()?;
        }
        if self.execute && recovery.wait_for_servers()? && self.names.is_empty() {
            // A server may have published a sequence that no other source knows.
            recovery.select_all()?;
        }
        recovery.run()
    }
}

/// One run of the command.
struct Recovery<'a> {
    args: &'a Args,
    context: &'a Context,
    inputs: Inputs<'a>,
    options: RecoveryOptions,
    names: BTreeSet<SequenceName>,
    catalog: Catalog,
    client: Client,
}

impl Recovery<'_> {
    /// Selects every sequence that any source knows.
    fn select_all(&mut self) -> anyhow::Result<()> {
        let inventory = self.client.wait(self.catalog.inventory())?;
        for unreadable in &inventory.unreadable {
            if !self.args.ignore_unreadable {
                let hint = "nothing was changed; fix the source, or pass --ignore-unreadable at \
                    the risk of reissuing IDs";
                return Err(Failure::refused(unreadable.to_string()).hint(hint).into());
            }
            self.context.printer.warning(&unreadable.to_string());
        }
        self.names.extend(inventory.names.into_iter().chain(self.inputs.names().cloned()));
        self.options = self.options.clone().instances(inventory.instances);
        Ok(())
    }

    /// Lets running servers publish reservations that only they remember (S19). Returns whether it
    /// waited for them.
    fn wait_for_servers(&self) -> Result<bool, Error> {
        let store = &self.client.store;
        let is_needed = store.downcast::<CqlStore>().is_some()
            && store.watermark_origins().iter().all(|at| at.kind != WatermarkKind::Independent);
        let wait = self.args.wait.or(is_needed.then_some(FOLLOWER_DELAY));
        let Some(wait) = wait.filter(|wait| !wait.is_zero()) else { return Ok(false) };
        for name in &self.names {
            match self.client.wait(self.catalog.request_evidence(name)) {
                // Older installations have no notices. `finish` warns about that.
                Err(Error::Refused { .. }) => return Ok(false),
                result => result?,
            }
        }
        self.context.printer.note(&format!("waiting {wait:?} for evidence from running servers"));
        std::thread::sleep(wait);
        Ok(true)
    }

    fn run(&self) -> anyhow::Result<Exit> {
        if self.names.is_empty() {
            let message = format!("found no sequences for {}", self.client.store.location());
            let hint = "check the store and the watermark options, or pass a list with --from";
            return Err(Failure::refused(message).hint(hint).into());
        }
        let mut summary = Summary::default();
        for name in &self.names {
            match self.recover(name) {
                Ok(plan) => self.print(&plan, &mut summary),
                // Each remaining sequence would wait for the same timeout.
                Err(error) if error.downcast_ref::<Error>().is_some_and(is_transient) => {
                    let exit = if self.args.execute { Exit::Unknown } else { Exit::Unavailable };
                    let message = format!("recovery stopped at sequence `{name}`");
                    return Err(Failure::new(exit, message).source(error).hint(RETRY).into());
                }
                // An invalid key list, which is only accepted with a single name.
                Err(error) if error.is::<Failure>() => return Err(error),
                Err(error) => {
                    let error = error.context(format!("cannot recover `{name}`"));
                    report::report_as(&error, self.context, |_| Exit::Refused);
                    summary.failures += 1;
                }
            }
        }
        self.finish(summary)
    }

    fn recover(&self, name: &SequenceName) -> anyhow::Result<Plan> {
        self.reject_key(name)?;
        let options = self.inputs.add_saved(name, self.options.clone());
        if !self.args.keys.is_empty() || self.inputs.has_keys(name) {
            return self.recover_keys(name, options);
        }
        let options = self.inputs.add_data(&self.client, name, options)?;
        let plan = self.client.wait(self.catalog.plan_recovery(name, &options))?;
        if self.args.execute && plan.action != Action::Blocked {
            self.client.wait(self.catalog.recover(&plan))?;
        }
        Ok(plan)
    }

    /// Fails for the name of a key, which must not be restored as an ordinary sequence.
    fn reject_key(&self, name: &SequenceName) -> Result<(), Error> {
        let target = Target { name: name.clone(), key: None };
        match self.client.wait(target.resolve(&self.catalog))?.key {
            Some(_) => Err(Error::IsKey { name: name.clone() }),
            None => Ok(()),
        }
    }

    fn print(&self, plan: &Plan, summary: &mut Summary) {
        let Args { execute, ref names, .. } = *self.args;
        let is_refused = plan.action == Action::Skip && !names.is_empty();
        summary.failures += usize::from(is_refused || plan.action == Action::Blocked);
        summary.has_changes |= plan.action.is_change();
        summary.may_be_incomplete |=
            plan.target.is_some() && !plan.evidence.is_per_key && plan.evidence.may_be_incomplete();
        summary.has_checked_keys |= plan.keys.is_some();
        let (text, object) = (output::text(plan, execute), output::object(plan, execute));
        // A closed pipe must not leave the remaining sequences unrecovered.
        if let Err(error) = self.context.printer.answer(text, &object) {
            summary.output_error = Some(error);
        }
    }

    fn finish(&self, summary: Summary) -> anyhow::Result<Exit> {
        let printer = self.context.printer;
        if summary.may_be_incomplete {
            printer.warning(INCOMPLETE);
        }
        if summary.has_checked_keys {
            printer.warning(INCOMPLETE_KEYS);
        }
        if summary.has_changes && !self.args.execute {
            printer.note("nothing was changed: this was a dry run; pass --execute to apply it");
        } else if summary.has_changes || self.catalog.notice_error().is_some() {
            let note = "running servers resume within 5 s; restart clients that do not follow the \
                store, including older releases";
            super::report_notice(self.context, &self.catalog, note);
        }
        if summary.failures > 0 {
            let message = format!(
                "{} of {} sequences cannot be recovered",
                summary.failures,
                self.names.len()
            );
            return Err(Failure::refused(message).hint(RETRY).into());
        }
        super::check_output(summary.output_error.map_or(Ok(()), Err), self.args.execute)?;
        Ok(Exit::Done)
    }
}

fn is_transient(error: &Error) -> bool {
    error.is_retryable() || error.is_unknown()
}

#[derive(Default)]
struct Summary {
    failures: usize,
    has_changes: bool,
    may_be_incomplete: bool,
    has_checked_keys: bool,
    output_error: Option<OutputError>,
}
