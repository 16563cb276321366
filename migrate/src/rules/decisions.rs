//! Asks where a key's IDs come from if the catalog does not prove it, and applies the answers.
//!
//! The answers are options of `discover`, such as `--counter`. They regroup the supplies of the
//! survey before those become plan entries.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use lamport_seq::__private::Suggestion;

use super::{counter_tables, history, some_of, standalone, tenants};
use crate::error::{Error, Problem};
use crate::plan::{Plan, Rows, Sharding};
use crate::source::{Feed, Found, Survey};
use crate::supply::{ColumnPath, Fence, Supply, dotted};

/// Stands for every undecided key or counter in the scope that no other answer names.
const ALL: &str = "*";

/// The operator's answers about keys, each of which is named by its table or column.
///
/// ```
/// use lamport_seq_migrate::{Decisions, Rows};
///
/// let mut decisions = Decisions::default();
/// decisions.rows = Some(Rows::Stay);
/// decisions.counters.push(("orders".into(), "orders_seq".into()));
/// ```
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Decisions {
    /// Keys, each with the counter that supplies its IDs. `{table}` and `{column}` in the counter's
    /// name stand for those of the key.
    pub counters: Vec<(String, String)>,
    /// Keys whose IDs come from no counter in the database, or that do not share the sequence of
    /// the same table in another schema. Also counters without a column that need a sequence.
    pub independent: Vec<String>,
    /// Keys whose IDs come from a clock, each with the last ID that the source may issue.
    pub clocks: Vec<(String, i64)>,
    /// Keys and counters that need no sequence.
    pub ignored: Vec<String>,
    /// The weakest fence to give an entry that has columns.
    pub fence: Fence,
    /// The situation, which takes precedence over `fence`.
    pub rows: Option<Rows>,
    /// How the source's shards divide each ID space.
    pub sharding: Option<Sharding>,
    /// The most IDs that the application takes from a counter table at once. Defaults to a million.
    pub pool_size: Option<NonZeroU32>,
    /// Keys whose sequences must be strict, because the application sorts by them.
    pub strict: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Answer<'a> {
    Counter(&'a str),
    Clock(i64),
    Independent,
    Ignored,
}

/// Whether an answer could be applied to a key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Applied,
    NoSuchCounter,
}

/// Where a key lies relative to the plan's scope.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Inside,
    Outside,
}

/// Returns whether neither the catalog nor the plan says where the IDs of `found` come from.
pub(crate) fn is_undecided(plan: &Plan, found: &Found) -> bool {
    found.lacks_counter()
        && plan.entry_of(&found.supply).is_none()
        && !plan.independent.contains(&found.supply.to_string())
}

/// Returns the undecided keys inside the plan's scope, or those outside it.
fn undecided<'s>(plan: &Plan, survey: &'s Survey, side: Side) -> Vec<&'s Found> {
    let inside = side == Side::Inside;
    let found = survey.found.iter().zip(survey.selected(plan));
    let keys = found.filter(|(found, selected)| *selected == inside && is_undecided(plan, found));
    keys.map(|(found, _)| found).collect()
}

/// Asks once about all undecided keys.
pub(super) fn question(plan: &Plan, survey: &Survey) -> Option<Problem> {
    let keys: Vec<_> = survey.found.iter().filter(|found| is_undecided(plan, found)).collect();
    let subject = match keys.len() {
        0 => return None,
        1 => "this key has".to_owned(),
        count => format!("these {count} keys have"),
    };

    let candidates = candidates_note(&keys, survey);
    let tenant = if keys.iter().any(|key| tenants::shared_entry(plan, &key.supply).is_some()) {
        format!(". For a new tenant, follow {}", tenants::SECTION)
    } else {
        String::new()
    };

    let problem = format!(
        "{subject} no known counter and no plan entry. Tell `discover` where the IDs \
         come from: `--counter KEYS=COUNTER` if from a sequence or counter table{candidates}, \
         `--clock KEYS=LAST_ID` if from a clock, `--ignore KEYS` for natural keys and for new tables \
         that use an lseq sequence, or `--independent KEYS` if from anything else. KEYS is a list of \
         tables, or '*' for all others. If a key was only renamed, update its plan entry \
         instead{tenant}"
    );
    Some(Problem::new(&some_of(keys.iter().map(|key| &key.supply)), problem))
}

/// Names the counters that may feed `keys`, in parentheses. Empty if there are none.
fn candidates_note(keys: &[&Found], survey: &Survey) -> String {
    let columns = keys.iter().flat_map(|key| &key.supply.columns);
    let mut counters: BTreeSet<_> = columns.flat_map(|key| survey.possible_counters(key)).collect();
    counters.extend(&survey.standalone);
    let tables = counter_tables::likely(survey).map(|column| dotted(&column[..2]));

    let counters = some_of(counters.into_iter().map(|counter| dotted(counter)).chain(tables));
    if counters.is_empty() { String::new() } else { format!(" (candidates: {counters})") }
}

impl Decisions {
    /// Merges keys into the counters named for them, and records the other answers in `plan`.
    ///
    /// Answers that name a key are applied first. The general answers, given for `*`, then cover
    /// the keys that are still undecided.
    pub(crate) fn apply(&self, plan: &mut Plan, survey: &mut Survey) -> Result<(), Error> {
        let counters = self.counters.iter().map(|(key, name)| (key, Answer::Counter(name)));
        let independent = self.independent.iter().map(|key| (key, Answer::Independent));
        let ignored = self.ignored.iter().map(|key| (key, Answer::Ignored));
        let clocks = self.clocks.iter().map(|(key, last)| (key, Answer::Clock(*last)));
        let answers = ignored.chain(counters).chain(clocks).chain(independent);
        let (mut general, named): (Vec<_>, Vec<_>) = answers.partition(|(key, _)| *key == ALL);
        check_general_answers(&general)?;

        for (key, answer) in named {
            // A tenant's table or a counter only gets an entry, so there is nothing to record.
            let only_gets_entry =
                answer == Answer::Independent && self.names_tenant_or_counter(key, plan, survey);
            if !only_gets_entry {
                apply_to_named(key, answer, plan, survey)?;
            }
        }
        // Schema migration tools cannot take IDs from the target, so their history tables are
        // ignored before a general answer can apply to them.
        history::ignore(plan, survey);

        // A key keeps the first answer that applies to it, so the counters go first.
        general.sort_by_key(|(_, answer)| !matches!(answer, Answer::Counter(_)));
        let settles_rest = general.iter().any(|(_, answer)| !matches!(answer, Answer::Counter(_)));
        for (_, answer) in general {
            apply_to_rest(answer, plan, survey)?;
        }

        self.ignore_counters(plan, survey);
        // Unless the operator has said what all other keys do, a named counter may also feed keys
        // outside the scope.
        if settles_rest { Ok(()) } else { self.check_other_tables(plan, survey) }
    }

    /// Returns whether `key` names a new tenant's table, or an undecided counter without a column.
    fn names_tenant_or_counter(&self, key: &str, plan: &Plan, survey: &Survey) -> bool {
        let is_tenant = |found: &Found| {
            selects(key, &found.supply)
                && !(found.lacks_counter() && self.counters.is_empty())
                && tenants::shared_entry(plan, &found.supply).is_some()
        };
        let is_counter = standalone::undecided(plan, survey)
            .iter()
            .any(|counter| selects(key, counter) && !plan.scope.ignores(counter));

        is_counter || survey.found.iter().any(is_tenant)
    }

    /// Ignores the counters that belong to ignored keys, or with `*`, all that are undecided.
    fn ignore_counters(&self, plan: &mut Plan, survey: &Survey) {
        let keys = survey.found.iter().filter(|key| plan.scope.ignores(&key.supply));
        let keys: Vec<_> = keys.flat_map(|key| &key.supply.columns).collect();
        let ignores_rest = self.ignored.iter().any(|key| key == ALL);

        for supply in standalone::undecided(plan, survey) {
            let Some(counter) = &supply.counter else { continue };
            let is_kept =
                ignores_rest || keys.iter().any(|key| standalone::belongs_to(counter, key, survey));
            if is_kept && plan.scope.covers(supply) && !self.is_independent(supply) {
                plan.scope.ignored.push(dotted(counter));
            }
        }
    }

    /// Returns whether the operator wants a sequence for a counter that has no column.
    pub(crate) fn replaces(&self, counter: &Supply) -> bool {
        self.independent.iter().any(|key| selects(key, counter))
    }

    /// Returns whether the operator has named a supply as needing a sequence of its own.
    pub(crate) fn is_independent(&self, supply: &Supply) -> bool {
        self.independent.iter().any(|key| key != ALL && selects(key, supply))
    }

    /// Returns whether the operator wants a strict sequence for a supply.
    pub(crate) fn is_strict(&self, supply: &Supply) -> bool {
        self.strict.iter().any(|key| selects(key, supply))
    }

    /// Fails if a key in `strict` belongs to none of the new supplies.
    pub(crate) fn check_strict(&self, new: &[Found]) -> Result<(), Error> {
        match self.strict.iter().find(|key| !new.iter().any(|found| selects(key, &found.supply))) {
            Some(key) => Err(invalid(format!(
                "`{key}` in --strict matches no new entry: it is misspelled, undecided or already \
                 in the plan"
            ))),
            None => Ok(()),
        }
    }

    /// Fails if a named counter may also feed keys that the scope excludes, because its fence would
    /// stop their tables without notice.
    fn check_other_tables(&self, plan: &Plan, survey: &Survey) -> Result<(), Error> {
        let excluded = undecided(plan, survey, Side::Outside).into_iter();
        let excluded = excluded.filter(|found| !plan.scope.ignores(&found.supply));
        let keys = some_of(excluded.map(|found| &found.supply));
        let shared = self.counters.iter().find(|(_, counter)| !counter.contains("{table}"));
        let Some((_, counter)) = shared.filter(|_| !keys.is_empty()) else { return Ok(()) };

        let message = format!("{counter} may also feed these keys outside the scope: {keys}");
        Err(Error::refused(message).with_hint(
            "nothing was written: name those that use it in --counter, and add --ignore '*' for \
             the rest",
        ))
    }
}

/// Fails if the answers for `*` contradict each other.
fn check_general_answers(general: &[(&String, Answer<'_>)]) -> Result<(), Error> {
    let has = |answer| general.iter().any(|(_, given)| *given == answer);
    let has_clock = general.iter().any(|(_, answer)| matches!(answer, Answer::Clock(_)));
    let given = [has_clock, has(Answer::Independent), has(Answer::Ignored)];

    if given.into_iter().filter(|is_given| *is_given).count() > 1 {
        let message = "only one of --clock, --independent and --ignore can apply to '*'";
        return Err(invalid(message.to_owned()));
    }
    Ok(())
}

/// Applies an answer to the keys and counters that `key` names. Fails if it names none.
fn apply_to_named(
    key: &str,
    answer: Answer<'_>,
    plan: &mut Plan,
    survey: &mut Survey,
) -> Result<(), Error> {
    let Named { columns, counters } = find_named(key, answer, plan, survey);
    // Ignoring a key a second time is not an error.
    let is_ignored =
        |found: &Found| plan.scope.ignores(&found.supply) && selects(key, &found.supply);
    let is_repeated = answer == Answer::Ignored && survey.found.iter().any(is_ignored);
    if columns.is_empty() && counters.is_empty() && !is_repeated {
        return Err(invalid(format!(
            "`{key}` matches no key that needs this decision: it is misspelled or already decided. \
             If it is part of a composite key, add it to the `columns` of its counter's entry. If \
             the application bypasses its default, drop the default"
        )));
    }

    // Counters without a column are named only in order to ignore them.
    plan.scope.ignored.extend(counters);
    for column in &columns {
        if decide(column, answer, plan, survey)? == Outcome::NoSuchCounter {
            return Err(no_such_counter(answer, column));
        }
    }
    Ok(())
}

/// What a name in an answer refers to.
struct Named {
    columns: Vec<ColumnPath>,
    /// The dotted names of counters that feed no known column.
    counters: Vec<String>,
}

/// Finds the keys and counters that `key` names, among those that can still take `answer`.
fn find_named(key: &str, answer: Answer<'_>, plan: &Plan, survey: &Survey) -> Named {
    // Anything without a plan entry can be ignored, even if the survey could not resolve it. The
    // other answers are for keys whose generator is uncertain.
    let can_take_answer = |found: &Found| match answer {
        Answer::Ignored => plan.entry_of(&found.supply).is_none(),
        // A default may combine a clock with a sequence.
        Answer::Clock(_) => found.fence == Fence::Table && plan.entry_of(&found.supply).is_none(),
        _ => is_undecided(plan, found) && !plan.scope.ignores(&found.supply),
    };
    let candidates =
        survey.found.iter().filter(|found| can_take_answer(found)).map(|found| &found.supply);
    let mut candidates: Vec<_> = candidates.collect();
    if answer == Answer::Ignored {
        candidates.extend(survey.unresolved.iter().map(|(supply, _)| supply));
    }

    let columns = candidates.iter().flat_map(|supply| &supply.columns);
    let columns = columns.filter(|column| is_named(key, *column) || is_named(key, &column[..2]));
    let columns: Vec<_> = columns.cloned().collect();

    let standalone = candidates.iter().filter(|supply| supply.columns.is_empty());
    let counters = standalone.filter_map(|supply| supply.counter.as_ref());
    let mut counters: Vec<_> =
        counters.filter(|path| is_named(key, *path)).map(|path| dotted(path)).collect();
    if answer == Answer::Ignored {
        // The survey does not list a table as a counter merely because it looks like one, but the
        // operator can still ignore it.
        let tables = counter_tables::likely(survey);
        let tables = tables.filter(|path| is_named(key, &path[..2]) && !columns.contains(path));
        counters.extend(tables.map(|path| dotted(&path)));
    }

    Named { columns, counters }
}

/// Applies an answer for `*`. A key is left to later answers if its counter does not exist.
fn apply_to_rest(answer: Answer<'_>, plan: &mut Plan, survey: &mut Survey) -> Result<(), Error> {
    // A key outside the scope is selected only because code links it to a counter. The operator
    // must name it to deny that.
    let applies =
        |key: &&Found| matches!(answer, Answer::Counter(_)) || plan.scope.covers(&key.supply);
    let rest = undecided(plan, survey, Side::Inside).into_iter().filter(applies);
    let rest: Vec<_> = rest.flat_map(|found| found.supply.columns.clone()).collect();

    let mut is_used = false;
    for column in &rest {
        // An earlier key may have shown that this one is a counter.
        if !plan.scope.ignored.contains(&dotted(column)) {
            is_used |= decide(column, answer, plan, survey)? == Outcome::Applied;
        }
    }

    match rest.first() {
        Some(column) if !is_used => Err(no_such_counter(answer, column)),
        _ => Ok(()),
    }
}

/// Applies one answer to one column.
fn decide(
    column: &ColumnPath,
    answer: Answer<'_>,
    plan: &mut Plan,
    survey: &mut Survey,
) -> Result<Outcome, Error> {
    match answer {
        Answer::Counter(pattern) => return assign_counter(column, pattern, plan, survey),
        Answer::Clock(last) => {
            let has_key = |found: &&mut Found| found.supply.columns.contains(column);
            for found in survey.found.iter_mut().filter(has_key) {
                found.clock = Some(last);
                if found.lacks_counter() {
                    plan.independent.push(dotted(column));
                }
            }
        }
        Answer::Independent => plan.independent.push(dotted(column)),
        Answer::Ignored => plan.scope.ignored.push(dotted(column)),
    }
    Ok(Outcome::Applied)
}

/// Gives a key the counter that `pattern` names, which may be a table that has no supply yet.
fn assign_counter(
    column: &ColumnPath,
    pattern: &str,
    plan: &mut Plan,
    survey: &mut Survey,
) -> Result<Outcome, Error> {
    let counter = counter_name(pattern, column);

    // Schemas for tenants repeat every name, so the key's own schema comes first.
    for counter in [dotted(&[column[0].clone(), counter.clone()]), counter] {
        if join(column, &counter, survey)? == Outcome::Applied {
            return Ok(Outcome::Applied);
        }
        if add_counter_table(column, &counter, plan, survey)? == Outcome::Applied
            && join(column, &counter, survey)? == Outcome::Applied
        {
            return Ok(Outcome::Applied);
        }
    }
    Ok(Outcome::NoSuchCounter)
}

/// Adds a counter table to the survey, so that `key` can then be assigned to it.
///
/// `counter` names either the table or its column that holds the next ID. The outcome is
/// `NoSuchCounter` if it names neither, or only `key` itself. An ambiguous name is an error.
fn add_counter_table(
    key: &ColumnPath,
    counter: &str,
    plan: &mut Plan,
    survey: &mut Survey,
) -> Result<Outcome, Error> {
    let mut named = Vec::new();
    for (table @ [schema, name], columns) in &survey.analysis.tables {
        let path = |column: &String| [schema, name, column].map(String::clone);
        if !is_named_in_any_case(counter, table) {
            let paths = columns.iter().map(path);
            named.extend(paths.filter(|path| is_named_in_any_case(counter, path)));
        } else if let Some(column) = counter_tables::value_column(columns) {
            named.push(path(column));
        } else {
            return Err(invalid(format!("name the column of `{counter}` that holds the next ID")));
        }
    }

    let column = match &named[..] {
        [column] if column != key => column.clone(),
        [] | [_] => return Ok(Outcome::NoSuchCounter),
        _ => return Err(several_counters(counter)),
    };

    // The column may be its table's key, which then needs no decision of its own.
    if survey.found.iter().any(|found| found.supply.columns.contains(&column)) {
        plan.scope.ignored.push(dotted(&column));
    }

    let [schema, table, name] = column;
    let supply = Supply { counter: Some([schema, table]), columns: Vec::new() };
    // The supply has no columns yet, so nothing narrows its bounds.
    let table = Found::counted(supply, (i64::MIN, i64::MAX));
    survey.found.push(Found { counter_column: Some(name), ..table });
    Ok(Outcome::Applied)
}

/// Moves a key into the supply of a counter or auto-increment column, if `counter` names one.
fn join(column: &ColumnPath, counter: &str, survey: &mut Survey) -> Result<Outcome, Error> {
    let is_named = |path: &[String]| is_named_in_any_case(counter, path);
    let is_counter = |found: &Found| match (&found.supply.counter, found.supply.columns.first()) {
        (Some(path), _) => {
            let with_column: Vec<_> = path.iter().chain(&found.counter_column).cloned().collect();
            is_named(path) || is_named(&with_column)
        }
        (None, Some(path)) => found.is_auto_increment() && (is_named(path) || is_named(&path[..2])),
        (None, None) => false,
    };

    match survey.found.iter().filter(|found| is_counter(found)).count() {
        0 => return Ok(Outcome::NoSuchCounter),
        1 => {}
        _ => return Err(several_counters(counter)),
    }

    let is_key = |found: &mut Found| found.supply.columns.first() == Some(column);
    let key = survey.found.extract_if(.., is_key).next();
    let owner = survey.found.iter_mut().find(|found| is_counter(found));
    if let (Some(key), Some(owner)) = (key, owner) {
        merge_key(owner, key, counter);
    }
    Ok(Outcome::Applied)
}

/// Adds a key to `found`, the supply of `counter`, with a note for the operator to review.
fn merge_key(found: &mut Found, key: Found, counter: &str) {
    let remark = format!(
        "you named {counter} as the counter of these keys. Its fence also stops any other table \
         that uses it, so add those to `columns`. If their IDs are computed from it, as with \
         hi/lo, they need a table fence, and `start_value` must be beyond any deleted rows"
    );
    let remarks = match key.feed {
        Feed::Expression => key.remarks,
        _ if found.remarks.contains(&remark) => Vec::new(),
        _ => vec![remark],
    };

    // The key is decided now, even if its counter is an auto-increment column.
    found.merge(Found { feed: Feed::Counter, fence: Fence::Table, remarks, ..key });
}

fn counter_name(pattern: &str, [_, table, column]: &ColumnPath) -> String {
    pattern.replace("{table}", table).replace("{column}", column)
}

/// Returns whether `key` names a column, a table or the counter of a supply.
fn selects(key: &str, supply: &Supply) -> bool {
    key == ALL || supply.paths().any(|path| is_named(key, path) || is_named(key, &path[..2]))
}

/// Returns whether `name` is `path`, with or without its schema.
fn is_named(name: &str, path: &[String]) -> bool {
    name == dotted(path) || name == dotted(&path[1..])
}

/// ORMs and databases disagree about the case of the names that they derive from tables.
fn is_named_in_any_case(name: &str, path: &[String]) -> bool {
    let lowercase: Vec<_> = path.iter().map(|part| part.to_lowercase()).collect();
    is_named(&name.to_lowercase(), &lowercase)
}

fn several_counters(name: &str) -> Error {
    invalid(format!("several counters are named `{name}`: add the schema"))
}

fn no_such_counter(answer: Answer<'_>, column: &ColumnPath) -> Error {
    let name = match answer {
        Answer::Counter(pattern) => counter_name(pattern, column),
        _ => String::new(),
    };
    invalid(format!("the source has no counter `{name}` for {}", dotted(column)))
}

fn invalid(message: String) -> Error {
    Error::invalid(message).with_hint(format!(
        "nothing was written: {} without these options lists the keys and counters",
        Suggestion::Discover
    ))
}
