//! `lseq recover`
//!
//! Each sequence gets a plan, which says whether its row must move beyond the evidence, and how
//! far.

mod args;
mod columns;
mod existing_table;
mod inputs;
mod output;
mod scope;
mod summary;
mod unfinished;

use std::collections::BTreeSet;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::recovery::{Evidence, Plan, RecoveryRun};
use lamport_seq::recovery::{Action, Source};
use lamport_seq::store::StoreError;
use lamport_seq::{Error, Key, SequenceName};

pub(crate) use self::args::Args;
use self::columns::Columns;
use self::inputs::Inputs;
use crate::connection::Connection;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_report::counted;
use crate::printer::OutputError;
use crate::{lost_writes, report};

/// The number of intact dropped sequences whose plans the text shows.
const LISTED_DROPS: usize = 3;

impl Args {
    /// Gathers the evidence, and plans a recovery from it. `--execute` also applies the plan,
    /// whereas `--publish` only shares this host's watermarks for a later recovery.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let names = self.names.iter().map(|name| super::name(name));
        let names: BTreeSet<_> = names.collect::<Result<_, _>>()?;
        let options = self.options()?;
        let files = inputs::Files::read(&self, context)?;
        if self.publish && (files.names().next().is_some() || self.definition.is_given()) {
            let message = "--publish copies only watermarks, and takes no other evidence";
            return Err(Failure::usage(message).hint("pass that evidence with --execute").into());
        }

        let connection = &context.connect_existing()?;
        let catalog = connection.client().catalog();
        let columns = Columns::new(&files.columns, &self, context, connection)?;
        let inputs = Inputs {
            args: &self,
            files,
            columns,
            connection,
            printer: context.printer,
            error: None.into(),
        };

        let options = options.omit_dropped_records();
        let mut recovery = RecoveryRun::with_input(&catalog, options, inputs).only(names.clone());
        let mut result = if self.publish {
            connection.wait(recovery.publish())
        } else if self.execute {
            connection.wait(recovery.prepare())
        } else {
            connection.wait(recovery.plan())
        };

        // If a key list could not be read, the library has received only the error's message.
        // `Inputs` has kept the original error, so report that instead.
        match recovery.input().error.take() {
            Some(error) if error.is::<Failure>() => return Err(error),
            Some(error) => {
                return Err(Failure::refused("nothing was recovered").source(error).into());
            }
            None => {}
        }

        let continues_tables = !self.publish && recovery.only_continues_tables();
        let mut run = Run { args: &self, context, connection, names, recovery, continues_tables };
        if !self.publish {
            run.warn_of_repetition();
            run.recovery.input().columns.report_scans();
            run.confirm_unnamed()?;
            run.confirm_past_int()?;
        }
        if self.execute && result.is_ok() {
            result = connection.wait(run.recovery.apply());
        }
        run.report(result).map_err(|error| run.add_choices(error))
    }
}

/// A run of the command that has gathered its evidence.
struct Run<'a> {
    args: &'a Args,
    context: &'a Context,
    connection: &'a Connection,
    names: BTreeSet<SequenceName>,
    recovery: RecoveryRun<Inputs<'a>>,
    /// Whether the run only continues the IDs of existing tables, and has found no lost writes.
    continues_tables: bool,
}

impl Run<'_> {
    /// Prints the plan or the error of each sequence, and then the summary. `result` is the outcome
    /// of the recovery as a whole.
    fn report(&self, result: Result<(), Error>) -> anyhow::Result<()> {
        let mut failures = 0;
        // This code is used only if a sequence has failed. An outage replaces it with its own.
        let mut exit = Exit::Refused;
        let mut printed = Ok(());
        let mut drops = 0;
        for (name, plan) in self.recovery.plans() {
            match plan {
                Ok(plan) => {
                    if self.has_failed(name, plan) {
                        failures += 1;
                    }
                    let is_routine = self.is_routine_drop(plan);
                    drops += usize::from(is_routine);
                    if !is_routine || drops <= LISTED_DROPS {
                        printed = printed.and(self.print(plan));
                    }
                }
                Err(error) => {
                    failures += 1;
                    exit = self.outage(error).unwrap_or(exit);
                    let error = explain(name, error).context(format!("cannot recover `{name}`"));
                    report::report(&error, self.context, |_| exit);
                }
            }
        }

        if drops > LISTED_DROPS {
            let count = counted((drops - LISTED_DROPS) as u64, "more dropped sequence");
            self.note(&format!("not shown: {count} without lost writes; --json lists them all"));
        }

        if let Err(error) = result {
            if let Some(exit) = self.outage(&error) {
                let failure = Failure::new(exit, "the recovery stopped").source(error);
                return Err(failure.hint(self.outage_hint()).into());
            }
            match error {
                // The sequences that have failed were reported above, and `finish` counts them.
                _ if failures > 0 => {}
                Error::RecoveryBlocked { sequence, .. }
                    if self.recovery.unproven().any(|name| *name == sequence) => {}
                Error::Refused { source, .. } => return Err(self.refusal(source).into()),
                error => return Err(lost_writes::refusal("finish recovering", error)),
            }
        }

        self.finish(failures, exit)?;
        super::check_output(printed, self.args.execute)
    }

    /// Returns whether the text may leave out a plan, because its sequence is intact and stays
    /// dropped.
    fn is_routine_drop(&self, plan: &Plan) -> bool {
        !self.context.printer.is_json()
            && !self.names.contains(&plan.evidence.name)
            && plan.evidence.is_intact_drop()
            && plan.blockers.is_empty()
            && !plan.shows_lost_writes()
    }

    /// Returns whether a sequence is blocked, or was skipped although the operator has named it.
    fn has_failed(&self, name: &SequenceName, plan: &Plan) -> bool {
        let is_refused = plan.action == Action::Skip && self.names.contains(name);
        !plan.blockers.is_empty() || (is_refused && !self.args.publish)
    }

    fn refusal(&self, error: StoreError) -> Failure {
        let choices = self.choices();
        let hint = match error.hint() {
            _ if self.recovery.needs_choice() => &choices,
            _ if self.recovery.plans().next().is_none() && !self.recovery.unlisted().is_empty() => {
                "nothing was changed; fix the source, or pass --ignore-unreadable at the risk of \
                 reissuing IDs"
            }
            hint => hint.unwrap_or(self.retry_hint()),
        };

        let verb = if self.args.publish { "publish to" } else { "recover" };
        Failure::refused(format!("cannot {verb} {}", self.connection.store.location()))
            .hint(hint)
            .source(error)
    }

    /// Returns the exit code for an error that shows the store to be unavailable.
    fn outage(&self, error: &Error) -> Option<Exit> {
        let exit = if self.args.execute { Exit::Unknown } else { Exit::Unavailable };
        (error.is_retryable() || error.is_unknown()).then_some(exit)
    }

    fn print(&self, plan: &Plan) -> Result<(), OutputError> {
        let execute = self.args.execute;
        let sources = self.sources(plan);

        let (text, object) = if self.args.publish {
            // A host always publishes all its evidence, so names only shorten the report.
            let is_named = self.names.is_empty() || self.names.contains(&plan.evidence.name);
            if !is_named && plan.blockers.is_empty() && !plan.shows_lost_writes() {
                return Ok(());
            }
            output::published(plan, &sources, self.context)
        } else {
            let text = match plan.target.filter(|_| self.continues_tables) {
                Some(target) => existing_table::text(plan, target, self.args),
                None => output::text(plan, &sources, execute),
            };
            (text, output::object(plan, &sources, execute, self.context))
        };
        self.context.printer.answer(report::on_the_same_store(&text, self.context), &object)
    }

    /// Returns every source that was read for a sequence, whether or not it held evidence.
    fn sources(&self, plan: &Plan) -> Vec<Source> {
        let Evidence { name, is_per_key, observations, unreadable, .. } = &plan.evidence;
        let origins = self.connection.store.watermark_origins();

        let mut sources: Vec<_> = origins.into_iter().map(Source::Watermark).collect();
        if !is_per_key && plan.evidence.definition.is_some() && !plan.evidence.omits_records {
            sources.push(Source::Records);
        }
        sources.extend(self.recovery.input().sources(name));
        let observed = observations.iter().map(|seen| seen.source.clone());
        sources.extend(observed.filter(|source| *source == Source::Operator));

        sources.retain(|source| unreadable.iter().all(|failed| failed.source != *source));
        sources
    }
}

/// Adds the command that recovers a key to the error for its name.
fn explain(name: &SequenceName, error: &Error) -> anyhow::Error {
    match (error, Key::split(name.as_str())) {
        (Error::IsKey { .. }, Some((parent, _))) => {
            let hint = format!(
                "run {}, or {} to add the IDs that you know",
                Suggestion::Recover,
                Suggestion::RecoverKeys(parent)
            );
            Failure::refused(error.to_string()).hint(hint).into()
        }
        _ => error.clone().into(),
    }
}
