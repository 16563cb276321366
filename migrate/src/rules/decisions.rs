//! Asks where a key's IDs come from if the catalog does not prove it, and applies the answers.

use std::collections::BTreeSet;

use lamport_seq::__private::Suggestion;

use super::some_of;
use crate::error::{Error, Problem};
use crate::plan::Plan;
use crate::source::{Feed, Found, Survey};
use crate::supply::{ColumnPath, Fence, dotted};

/// Stands for every undecided key in the scope that no other answer names.
const ALL: &str = "*";

/// The operator's answers about keys, each of which is named by its table or column.
#[derive(Clone, Debug, Default)]
pub struct Decisions {
    /// Keys, each with the counter that supplies its IDs. `{table}` and `{column}` in the counter's
    /// name stand for those of the key.
    pub counters: Vec<(String, String)>,
    /// Keys whose IDs come from no counter in the database.
    pub independent: Vec<String>,
    /// Keys and counters that need no sequence.
    pub ignored: Vec<String>,
    /// The weakest fence to give an entry that has columns.
    pub fence: Fence,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Answer<'a> {
    Counter(&'a str),
    Independent,
    Ignored,
}

/// Returns whether neither the catalog nor the plan says where the IDs of `found` come from.
pub(crate) fn is_undecided(plan: &Plan, found: &Found) -> bool {
    found.lacks_counter()
        && plan.entry_of(&found.supply).is_none()
        && !plan.independent.contains(&found.supply.to_string())
}

/// Returns the undecided keys inside the plan's scope, or those outside it.
fn undecided<'s>(plan: &Plan, survey: &'s Survey, inside: bool) -> Vec<&'s Found> {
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
    let columns = keys.iter().flat_map(|key| &key.supply.columns);
    let mut counters: BTreeSet<_> = columns.flat_map(|key| survey.possible_counters(key)).collect();
    counters.extend(&survey.standalone);
    let candidates = match some_of(counters.into_iter().map(|counter| dotted(counter))) {
        none if none.is_empty() => none,
        counters => format!(" (candidates: {counters})"),
    };
    let problem = format!(
        "{subject} no known counter and no plan entry. Tell `discover` where the IDs \
         come from: `--counter KEYS=COUNTER` if from a counter{candidates}, `--independent KEYS` \
         if something else generates them, or `--ignore KEYS` for natural keys. KEYS is a list of \
         tables, or '*' for all others. If a key was only renamed, update its plan entry instead"
    );
    Some(Problem::new(&some_of(keys.iter().map(|key| &key.supply)), problem))
}

impl Decisions {
    /// Merges keys into the counters named for them, and records the other answers in `plan`.
    pub(crate) fn apply(&self, plan: &mut Plan, survey: &mut Survey) -> Result<(), Error> {
        let counters = self.counters.iter().map(|(key, name)| (key, Answer::Counter(name)));
        let independent = self.independent.iter().map(|key| (key, Answer::Independent));
        let ignored = self.ignored.iter().map(|key| (key, Answer::Ignored));
        let answers = ignored.chain(counters).chain(independent);
        let (mut general, named): (Vec<_>, Vec<_>) = answers.partition(|(key, _)| *key == ALL);
        let has = |answer| general.iter().any(|(_, given)| *given == answer);
        if has(Answer::Independent) && has(Answer::Ignored) {
            return Err(invalid("--independent and --ignore cannot both apply to '*'".to_owned()));
        }
        for (key, answer) in named {
            apply_to_named(key, answer, plan, survey)?;
        }
        // A key keeps the first answer that applies to it, so the counters go first.
        general.sort_by_key(|(_, answer)| !matches!(answer, Answer::Counter(_)));
        let settles_rest = general.iter().any(|(_, answer)| !matches!(answer, Answer::Counter(_)));
        for (_, answer) in general {
            apply_to_rest(answer, plan, survey)?;
        }
        if settles_rest { Ok(()) } else { self.check_other_tables(plan, survey) }
    }

    /// Fails if a named counter may also feed keys that the scope excludes, because its fence would
    /// stop their tables without notice.
    fn check_other_tables(&self, plan: &Plan, survey: &Survey) -> Result<(), Error> {
        let excluded = undecided(plan, survey, false).into_iter();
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

fn apply_to_named(
    key: &str,
    answer: Answer<'_>,
    plan: &mut Plan,
    survey: &mut Survey,
) -> Result<(), Error> {
    let is_open = |found: &Found| match answer {
        Answer::Ignored => plan.entry_of(&found.supply).is_none(),
        _ => is_undecided(plan, found) && !plan.scope.ignores(&found.supply),
    };
    let open = survey.found.iter().filter(|found| is_open(found)).map(|found| &found.supply);
    let unresolved = survey.unresolved.iter().map(|(supply, _)| supply);
    let open: Vec<_> = open.chain(unresolved.filter(|_| answer == Answer::Ignored)).collect();
    let columns = open.iter().flat_map(|supply| &supply.columns);
    let columns = columns.filter(|column| is_named(key, *column) || is_named(key, &column[..2]));
    let columns: Vec<_> = columns.cloned().collect();
    let standalone = open.iter().filter(|supply| supply.columns.is_empty());
    let counters = standalone.filter_map(|supply| supply.counter.as_ref());
    let counters: Vec<_> =
        counters.filter(|own| is_named(key, *own)).map(|own| dotted(own)).collect();
    if columns.is_empty() && counters.is_empty() {
        return Err(invalid(format!(
            "`{key}` matches no key that needs this decision: it is misspelled or already decided. \
             If it is part of a composite key, add it to the `columns` of its counter's entry. If \
             the application bypasses its default, drop the default"
        )));
    }
    plan.scope.ignored.extend(counters);
    for column in &columns {
        if !decide(column, answer, plan, survey)? {
            return Err(no_such_counter(answer, column));
        }
    }
    Ok(())
}

/// Applies an answer for `*`. A key is left to later answers if its counter does not exist.
fn apply_to_rest(answer: Answer<'_>, plan: &mut Plan, survey: &mut Survey) -> Result<(), Error> {
    // A key outside the scope is selected only because code links it to a counter. The operator must
    // name it to deny that.
    let applies =
        |key: &&Found| matches!(answer, Answer::Counter(_)) || plan.scope.covers(&key.supply);
    let rest = undecided(plan, survey, true).into_iter().filter(applies);
    let rest: Vec<_> = rest.flat_map(|found| found.supply.columns.clone()).collect();
    let mut is_used = false;
    for column in &rest {
        is_used |= decide(column, answer, plan, survey)?;
    }
    rest.first().filter(|_| !is_used).map_or(Ok(()), |column| Err(no_such_counter(answer, column)))
}

/// Applies one answer to one column. Returns `false` if it names a counter that does not exist.
fn decide(
    column: &ColumnPath,
    answer: Answer<'_>,
    plan: &mut Plan,
    survey: &mut Survey,
) -> Result<bool, Error> {
    match answer {
        Answer::Counter(pattern) => return join(column, &counter_name(pattern, column), survey),
        Answer::Independent => plan.independent.push(dotted(column)),
        Answer::Ignored => plan.scope.ignored.push(dotted(column)),
    }
    Ok(true)
}

/// Moves a key into the supply of a sequence or auto-increment column, if `counter` names one.
fn join(column: &ColumnPath, counter: &str, survey: &mut Survey) -> Result<bool, Error> {
    // ORMs and databases disagree about the case of the names that they derive from tables.
    let is_named = |path: &[String]| {
        let lowercase: Vec<_> = path.iter().map(|part| part.to_lowercase()).collect();
        is_named(&counter.to_lowercase(), &lowercase)
    };
    let is_counter = |found: &Found| match (&found.supply.counter, found.supply.columns.first()) {
        (Some(path), _) => is_named(path),
        (None, Some(path)) => found.is_auto_increment() && (is_named(path) || is_named(&path[..2])),
        (None, None) => false,
    };
    match survey.found.iter().filter(|found| is_counter(found)).count() {
        0 => return Ok(false),
        1 => {}
        _ => {
            return Err(invalid(format!("several counters are named `{counter}`: add the schema")));
        }
    }
    let is_key = |found: &mut Found| found.supply.columns.first() == Some(column);
    let key = survey.found.extract_if(.., is_key).next();
    if let (Some(key), Some(found)) = (key, survey.found.iter_mut().find(|own| is_counter(own))) {
        let remark = format!(
            "you named {counter} as the counter of these keys. Its fence also stops any other table \
             that uses it, so add those to `columns`. To let the tables accept target IDs, replace \
             `fence` with `accepted = \"...\"`, but only if they store its values unchanged. If \
             their IDs are computed from it, as with hi/lo, keep the table fence, and check that \
             `start_value` is beyond any deleted rows"
        );
        let remarks = match key.feed {
            Feed::Expression => key.remarks,
            _ if found.remarks.contains(&remark) => Vec::new(),
            _ => vec![remark],
        };
        // The key is decided now, even if its counter is an auto-increment column.
        found.merge(Found { feed: Feed::Counter, fence: Fence::Table, remarks, ..key });
    }
    Ok(true)
}

fn counter_name(pattern: &str, [_, table, column]: &ColumnPath) -> String {
    pattern.replace("{table}", table).replace("{column}", column)
}

/// Returns whether `name` is `path`, with or without its schema.
fn is_named(name: &str, path: &[String]) -> bool {
    name == dotted(path) || name == dotted(&path[1..])
}

fn no_such_counter(answer: Answer<'_>, column: &ColumnPath) -> Error {
    let name = match answer {
        Answer::Counter(pattern) => counter_name(pattern, column),
        Answer::Independent | Answer::Ignored => String::new(),
    };
    invalid(format!(
        "the source has no counter `{name}` for {}; if that is a table that holds the next ID, the \
         key is --independent",
        dotted(column)
    ))
}

fn invalid(message: String) -> Error {
    Error::invalid(message).with_hint(format!(
        "nothing was written: {} without these options lists the keys and counters",
        Suggestion::Discover
    ))
}
