//! `lseq recover`

mod args;
mod inputs;
mod keys;
mod output;
mod summary;

use std::collections::BTreeSet;
use std::time::Duration;

use lamport_seq::recovery::{Action, Concern, Evidence, Plan, RecoveryOptions, Source};
use lamport_seq::store::WatermarkKind;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::{Catalog, Error, SequenceName};

pub(crate) use self::args::Args;
use self::inputs::Inputs;
use self::summary::Summary;
use crate::client::Client;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::report;
use crate::target::Target;

/// The time within which a running server reacts to a notice (S20).
const FOLLOWER_DELAY: Duration = Duration::from_secs(5);

/// After this many sequences in a row time out, the store is taken to be unavailable. Each of the
/// others would wait for the same timeout.
const MAX_TIMEOUTS: usize = 2;

const RETRY: &str = "resolve the problem and run the command again; recovered sequences do not \
    move twice";

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let names = self.names.iter().map(|name| super::name(name));
        let names = names.collect::<Result<_, _>>()?;
        let (options, inputs) = (self.options()?, Inputs::read(&self, context)?);
        if self.publish && (inputs.names().next().is_some() || self.definition.is_given()) {
            let message = "--publish copies only watermarks, and takes no other evidence";
            return Err(Failure::usage(message).hint("pass that evidence with --execute").into());
        }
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
        if self.names.is_empty() && !self.args.publish {
            let message = format!("found no sequences for {}", self.client.store.location());
            let hint = "check the store and the watermark options, or pass a list with --from";
            return Err(Failure::refused(message).hint(hint).into());
        }
        let mut summary = Summary::default();
        let mut unverified = Vec::new();
        for name in &self.names {
            match self.recover(name, self.options.clone()) {
                // Whether that is enough depends on what the other sequences show.
                Ok(plan) if plan.rests_on_store() && plan.action == Action::Keep => {
                    unverified.push(plan);
                }
                result => self.report(name, result, &mut summary)?,
            }
        }
        for plan in unverified {
            let name = plan.evidence.name.clone();
            let result = if summary.has_lost_writes && !self.args.publish {
                self.recover(&name, self.options.clone().after_lost_writes())
            } else {
                Ok(plan)
            };
            self.report(&name, result, &mut summary)?;
        }
        self.finish(summary)
    }

    fn recover(&self, name: &SequenceName, options: RecoveryOptions) -> anyhow::Result<Plan> {
        let Self { client, catalog, args, inputs, .. } = self;
        self.reject_key(name)?;
        let options = inputs.add_saved(name, options);
        if !args.keys.is_empty() || inputs.has_keys(name) {
            return self.recover_keys(name, options);
        }
        let options = inputs.add_data(client, name, options)?;
        let plan = client.wait(catalog.plan_recovery(name, &options))?;
        if plan.evidence.is_per_key {
            return self.recover_keys(name, options);
        }
        if args.publish {
            client.wait(catalog.publish(&plan))?;
        } else if args.execute && plan.action != Action::Blocked {
            client.wait(catalog.recover(&plan))?;
        }
        Ok(plan)
    }

    /// Prints the result for one sequence. Fails only if the others cannot be recovered either.
    fn report(
        &self,
        name: &SequenceName,
        result: anyhow::Result<Plan>,
        summary: &mut Summary,
    ) -> anyhow::Result<()> {
        let error = match result {
            Ok(plan) => {
                self.print(&plan, summary);
                summary.timeouts_in_a_row = 0;
                return Ok(());
            }
            // An invalid key list, which is only accepted with a single name.
            Err(error) if error.is::<Failure>() && self.names.len() == 1 => return Err(error),
            Err(error) => error,
        };
        let mut exit = Exit::Refused;
        if error.downcast_ref::<Error>().is_some_and(is_transient) {
            exit = if self.args.execute { Exit::Unknown } else { Exit::Unavailable };
            summary.timeouts_in_a_row += 1;
            if summary.timeouts_in_a_row >= MAX_TIMEOUTS.min(self.names.len()) {
                let message = format!("recovery stopped at sequence `{name}`");
                return Err(Failure::new(exit, message).source(error).hint(RETRY).into());
            }
            summary.outage = Some(exit);
        }
        let error = error.context(format!("cannot recover `{name}`"));
        report::report_as(&error, self.context, |_| exit);
        summary.failures += 1;
        Ok(())
    }

    /// Fails for the name of a key, which must not be restored as an ordinary sequence.
    fn reject_key(&self, name: &SequenceName) -> anyhow::Result<()> {
        let target = Target { name: name.clone(), key: None };
        let Target { name: parent, key: Some(_) } =
            self.client.wait(target.resolve(&self.catalog))?
        else {
            return Ok(());
        };
        let parent = parent.shell_argument();
        let hint = format!("run `lseq recover {parent}`; --keys adds the IDs that you know");
        Err(Failure::refused(Error::IsKey { name: name.clone() }.to_string()).hint(hint).into())
    }

    fn print(&self, plan: &Plan, summary: &mut Summary) {
        let Args { execute, publish, ref names, .. } = *self.args;
        let sources = self.sources(plan);
        let (is_failure, (text, object)) = if publish {
            let is_unread = |blocker: &Concern| matches!(blocker, Concern::Unreadable(_));
            (plan.blockers.iter().any(is_unread), output::published(plan, &sources))
        } else {
            let is_refused = plan.action == Action::Skip && !names.is_empty();
            let output =
                (output::text(plan, &sources, execute), output::object(plan, &sources, execute));
            (is_refused || plan.action == Action::Blocked, output)
        };
        summary.add(plan, is_failure);
        let text = report::on_the_same_store(&text, self.context);
        // A closed pipe must not leave the remaining sequences unrecovered.
        if let Err(error) = self.context.printer.answer(text, &object) {
            summary.output_error = Some(error);
        }
    }

    /// Returns every source that was read for a sequence, whether or not it held evidence.
    fn sources(&self, plan: &Plan) -> Vec<Source> {
        let Evidence { name, is_per_key, observations, unreadable, .. } = &plan.evidence;
        let watermarks = self.client.store.watermark_origins().into_iter().map(Source::Watermark);
        let records =
            (!is_per_key && plan.evidence.definition.is_some()).then_some(Source::Records);
        let lists = self.args.from.iter().chain(&self.args.keys);
        let mut sources: Vec<_> = watermarks
            .chain(records)
            .chain(lists.map(|path| Source::Saved(path.display().to_string())))
            .chain(self.inputs.columns(name).map(|column| Source::Data(column.to_string())))
            .chain(
                observations
                    .iter()
                    .map(|seen| seen.source.clone())
                    .filter(|s| *s == Source::Operator),
            )
            .collect();
        sources.retain(|source| unreadable.iter().all(|failed| failed.source != *source));
        sources
    }
}

fn is_transient(error: &Error) -> bool {
    error.is_retryable() || error.is_unknown()
}
