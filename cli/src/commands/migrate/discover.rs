//! `lseq migrate discover`

use std::io;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq_migrate::__private::stated_rows;
use lamport_seq_migrate::{
    Decisions, Discover, Discovery, Fence, Plan, Planned, Rows, Scope, Sharding, discover_with,
    extend_with,
};
use serde_json::json;

use super::{Context, Outcome, SourceArgs};
use crate::duration;
use crate::failure::Failure;
use crate::printer::Printer;

/// Find the source's ID columns and write a migration plan
///
/// Reads the catalog, every counter and the largest ID of every column, without changing anything.
/// Each sequence starts beyond both the counter and the largest ID, leaving headroom for the IDs
/// that the source issues until cutover.
///
/// A key that no known counter feeds needs a decision: --counter, --clock, --independent or
/// --ignore. KEYS is a comma-separated list of [SCHEMA.]TABLE[.COLUMN], or '*' for all remaining
/// undecided keys.
///
/// A counter that feeds no known column needs one too: --ignore leaves it alone, and --independent
/// gives it a sequence.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq migrate discover --source postgres://shop@db/shop -o plan.toml

Exits with 1 if a column cannot be read or migrated, or a key, counter or routine needs a decision.
The plan is still written, with those problems marked MISSING.
With --json, prints one object per sequence, and writes the plan only if -o is given:
{\"sequence\":..,\"source\":..,\"furthest\":..,\"start_value\":..,\"remarks\":[..]}")]
pub(crate) struct Args {
    #[command(flatten)]
    source: SourceArgs,
    /// Include only this schema (repeatable)
    #[arg(long = "schema", value_name = "NAME")]
    schemas: Vec<String>,
    /// Include only this table, as NAME or SCHEMA.NAME (repeatable)
    #[arg(long = "table", value_name = "NAME")]
    tables: Vec<String>,
    /// Will the source's tables ever store an ID from a sequence? `stay` if so, as with dual writes
    ///
    /// Choose `move` only if rows with such IDs go to the new database alone. The tables then reject
    /// those IDs, stored code needs no review, and every sequence is a bigint.
    ///
    /// With --add-to, `stay` corrects a plan that was seeded with `move`.
    #[arg(long, value_name = "WHAT", value_parser = ["stay", "move"], conflicts_with = "fence")]
    rows: Option<String>,
    /// How the shards, one for each --source, divide their IDs
    #[arg(long, value_name = "HOW", value_parser = ["interleaved", "ranges"])]
    #[arg(hide_short_help = true)]
    shards: Option<String>,
    /// Without --rows, the weakest fence to use; `table` rejects rows with target IDs
    #[arg(long, value_name = "KIND", default_value = "counter", value_parser = ["counter", "table"])]
    #[arg(hide_short_help = true)]
    fence: String,
    /// These keys take their IDs from this sequence, counter table or auto-increment column
    /// (repeatable)
    ///
    /// {table} and {column} in COUNTER stand for the names of each key, as in '*={table}_seq'.
    #[arg(long = "counter", value_name = "KEYS=COUNTER", value_parser = parse_counter)]
    counters: Vec<(String, String)>,
    /// The most IDs that the application takes from a counter table at once [default: one million]
    ///
    /// In JPA, this is the largest allocation size of any entity. A larger number is safe, but
    /// `extend` and `rollback` skip that many IDs.
    #[arg(long, value_name = "N", hide_short_help = true)]
    pool_size: Option<NonZeroU32>,
    /// Give these keys strict sequences, whose IDs follow the order of requests (repeatable)
    ///
    /// Use this where the application sorts by key to find the newest row. Each ID then waits for
    /// the store.
    #[arg(long, value_name = "KEYS", value_delimiter = ',')]
    strict: Vec<String>,
    /// These keys take their IDs from a clock, which may issue them up to the given ID (repeatable)
    #[arg(long = "clock", value_name = "KEYS=LAST_ID", value_parser = parse_clock)]
    #[arg(hide_short_help = true)]
    clocks: Vec<(String, i64)>,
    /// These keys are generated in another way, such as max(id) + 1, or are unrelated to a planned
    /// table of the same name (repeatable)
    #[arg(long, value_name = "KEYS", value_delimiter = ',')]
    independent: Vec<String>,
    /// These keys or counters need no sequence, for example natural keys (repeatable)
    #[arg(long = "ignore", value_name = "KEYS", value_delimiter = ',')]
    ignored: Vec<String>,
    /// How many more IDs the source may issue [default: one million or 30 days' worth, less for a
    /// small column]
    #[arg(long = "headroom", value_name = "N", allow_negative_numbers = true)]
    head_room: Option<u64>,
    /// How long to measure the source's ID rate; ignored with --headroom
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration::parse)]
    measure: Duration,
    /// Write the plan to this new file instead of standard output
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Add new ID columns to an existing plan, leaving its boundaries unchanged
    ///
    /// Safe while both source and target issue IDs. Run `seed` and `fence` afterward.
    #[arg(long, value_name = "PLAN", conflicts_with_all = ["output", "schemas", "tables"])]
    add_to: Option<PathBuf>,
}

impl Args {
    /// Finds the source's counters and builds a migration plan for them. The plan is written to
    /// `--output`, added to the plan in `--add-to`, or printed.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let printer = context.printer;
        self.source.add_to_hints(context);
        if let Some(file) = &self.output {
            check_new_file(file)?;
        }
        let mut plan = match &self.add_to {
            Some(file) => Some(Plan::read(file, context.timeout()?)?),
            None => None,
        };
        let former_rows = plan.as_ref().and_then(stated_rows);

        let hint = self.hint();
        let decisions = self.decisions();
        let scope = Scope { schemas: self.schemas, tables: self.tables, ignored: Vec::new() };
        let options = Discover { scope, head_room: self.head_room, measure: self.measure };

        let (mut source, runner) = self.source.connect(context)?;
        let discovery = match &mut plan {
            Some(plan) => runner.wait(extend_with(plan, &mut source, &options, &decisions))?,
            None => runner.wait(discover_with(&mut source, &options, &decisions))?,
        };
        if let Some(file) = &self.output {
            discovery.write(file).map_err(|error| unwritable(file, error))?;
        }

        let is_written = self.output.is_some() || plan.is_some();
        let mut outcome = Outcome::new(context, is_written);
        // A plan that went to no file is itself the output, unless JSON was requested.
        if is_written || printer.is_json() {
            show(&discovery, &mut outcome);
        } else {
            outcome.print(|| Printer::lines(&discovery.to_toml()));
        }

        // A plan states where the application's rows will be stored. Explain that choice for a new
        // plan, and for an existing plan only if this run has changed it.
        let is_corrected = stated_rows(&discovery.plan) != former_rows;
        match &self.add_to {
            Some(file) if is_corrected => printer.note(&explain_correction(&discovery.plan, file)),
            None if !discovery.plan.sequences.is_empty() => {
                printer.note(&explain_rows(&discovery.plan, &decisions));
            }
            _ => {}
        }
        if discovery.plan.sequences.iter().any(|planned| !planned.definition.is_strict()) {
            printer.note(
                "a newer row can get a smaller ID; if code sorts by a key to find the newest row, \
                 set `strict = true` in its entry before you seed the plan",
            );
        }

        for hidden in &discovery.hidden {
            printer.warning(hidden);
        }
        for problem in discovery.missing() {
            outcome.error(problem);
        }
        outcome.exit("the plan is incomplete", &hint)
    }

    /// Returns the operator's answers.
    fn decisions(&self) -> Decisions {
        let mut decisions = Decisions::default();

        decisions.counters = for_each_key(&self.counters);
        decisions.clocks = for_each_key(&self.clocks);
        decisions.independent.clone_from(&self.independent);
        decisions.ignored.clone_from(&self.ignored);
        decisions.strict.clone_from(&self.strict);
        decisions.pool_size = self.pool_size;

        decisions.sharding = self.shards.as_deref().map(|how| match how {
            "ranges" => Sharding::Ranges,
            _ => Sharding::Interleaved,
        });
        decisions.rows = self.rows.as_deref().map(|rows| match rows {
            "stay" => Rows::Stay,
            _ => Rows::Move,
        });
        decisions.fence = if self.fence == "table" { Fence::Table } else { Fence::Counter };

        decisions
    }

    /// Says how to continue with an incomplete plan.
    fn hint(&self) -> String {
        let Some(file) = self.output.as_ref().or(self.add_to.as_ref()) else {
            return "fix the errors above and discover again, or resolve them in the plan"
                .to_owned();
        };

        let has_table_fence = self.fence == "table";
        format!(
            "resolve the errors above in the plan or the source; to decide about keys or counters, \
             add the options to {}",
            Suggestion::AddToPlan { plan: file, has_table_fence, headroom: self.head_room }
        )
    }
}

/// Repeats each answer for every key in its comma-separated list.
fn for_each_key<T: Clone>(answers: &[(String, T)]) -> Vec<(String, T)> {
    answers
        .iter()
        .flat_map(|(keys, answer)| keys.split(',').map(|key| (key.to_owned(), answer.clone())))
        .collect()
}

/// Says what remains to be done after a plan has changed from `--rows move` to `--rows stay`.
fn explain_correction(plan: &Plan, file: &Path) -> String {
    format!(
        "the plan now lets the source store IDs from the sequences{}, but the source is \
         unchanged: run {}. If you had already cut over, then repeat the cutover",
        cutover_condition(plan),
        Suggestion::Fence(file)
    )
}

/// Explains the fences of a new plan by the question that decides them.
fn explain_rows(plan: &Plan, decisions: &Decisions) -> String {
    let condition = cutover_condition(plan);
    let answer = match (decisions.rows, decisions.fence) {
        (Some(Rows::Stay), _) => {
            format!(
                "This plan says yes, as dual writes require, so they accept such IDs{condition}"
            )
        }
        (Some(Rows::Move), _) => "This plan says no, so they reject such IDs, and dual writes \
            would fail; for those, choose `--rows stay`. The sequences are bigints, so the columns \
            that receive their IDs must be too"
            .to_owned(),
        (None, Fence::Table) => "This plan assumes not, so they reject such IDs, and dual writes \
            would fail; for those, choose `--rows stay`"
            .to_owned(),
        (None, Fence::Counter) => format!(
            "This plan assumes so, and those without a table fence accept such IDs{condition}. \
             Answer with `--rows stay` for yes, as with dual writes, or `--rows move` for no"
        ),
    };

    format!("will the source's tables ever store an ID from a sequence? {answer}")
}

/// Returns the restriction for sources in which an explicit ID moves the table's counter.
fn cutover_condition(plan: &Plan) -> &'static str {
    match plan.source.kind.as_str() {
        "postgresql" | "csv" => "",
        _ => " (auto-increment tables only after the cutover)",
    }
}

fn parse_counter(text: &str) -> Result<(String, String), &'static str> {
    let (keys, counter) = text.rsplit_once('=').ok_or("expected KEYS=COUNTER")?;
    Ok((keys.to_owned(), counter.to_owned()))
}

fn parse_clock(text: &str) -> Result<(String, i64), &'static str> {
    let expected = "expected KEYS=LAST_ID, where LAST_ID is an integer";
    let (keys, last) = text.rsplit_once('=').ok_or(expected)?;
    Ok((keys.to_owned(), last.parse().map_err(|_| expected)?))
}

fn show(discovery: &Discovery, outcome: &mut Outcome) {
    for (planned, remarks) in discovery.plan.sequences.iter().zip(discovery.remarks()) {
        let Planned { name, definition, furthest, supply, .. } = planned;
        let start = definition.start_value();
        let object = json!({
            "sequence": name.as_str(),
            "source": supply.to_string(),
            "furthest": furthest,
            "start_value": start,
            "remarks": remarks,
        });
        let text = format!("{name}: starts at {start}, {supply} has reached {furthest}");
        outcome.answer(text, &object);
    }
}

fn check_new_file(file: &Path) -> Result<(), Failure> {
    let directory = file.parent().filter(|directory| !directory.as_os_str().is_empty());
    let is_taken = directory.unwrap_or(Path::new(".")).metadata().and_then(|_| file.try_exists());
    match is_taken {
        Ok(false) => Ok(()),
        Ok(true) => Err(Failure::refused(format!("{} already exists", file.display()))
            .hint("nothing was written: plans are never overwritten; choose another file")),
        Err(error) => Err(unwritable(file, error)),
    }
}

fn unwritable(file: &Path, error: io::Error) -> Failure {
    Failure::refused(format!("cannot write {}", file.display()))
        .source(error)
        .hint("nothing was written: -o must name a new file in an existing directory")
}
