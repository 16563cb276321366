//! An operator who knows the truth about the application, and tells it in any way that is offered.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;

use super::application::{Application, Insert, Layout, Space, TICK, Table};
use super::generator::OTHER_SCHEMA;
use super::terminal::{Entry, Reply, Terminal};
use super::workload::Workload;
use crate::migrate::engine::Engine;

const TABLE_FENCE: &str = ", fence = \"table\"";

/// The answer to "where do this key's IDs come from?".
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    Counter(String),
    /// A clock, and the last ID that it may issue.
    Clock(i64),
    Independent,
    Ignored,
}

impl Origin {
    /// Returns the option of `discover` that gives this answer for `keys`.
    fn option(&self, keys: &str) -> String {
        match self {
            Self::Counter(counter) => format!("--counter {keys}={counter}"),
            Self::Clock(last) => format!("--clock {keys}={last}"),
            Self::Independent => format!("--independent {keys}"),
            Self::Ignored => format!("--ignore {keys}"),
        }
    }
}

/// Where the operator says that the rows will be stored.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rows {
    Move,
    Stay,
    /// The operator chooses each entry's fence instead.
    Unstated,
}

pub(super) struct Operator<'a> {
    pub(super) application: &'a Application,
    pub(super) terminal: Terminal<'a>,
    pub(super) workload: Workload<'a>,
    pub(super) rows: Rows,
    pub(super) rng: Rng,
}

impl<'a> Operator<'a> {
    /// Runs a step of `lseq migrate` while the application writes.
    pub(super) fn step(&mut self, step: &str) -> Reply {
        let [reply] = self.steps([step]);
        reply
    }

    /// Runs several steps at the same time while the application writes.
    pub(super) fn steps<const N: usize>(&mut self, steps: [&str; N]) -> [Reply; N] {
        self.workload.begin_step();
        self.terminal.run_steps(steps, || self.workload.write_during_step())
    }

    /// Adds a partition to each table that is said to reject an ID. Returns whether there was any.
    pub(super) fn add_partitions(&mut self, reply: &Reply) -> bool {
        let mut has_changed = false;
        for problem in reply.problems().iter().filter(|problem| problem.contains("reject")) {
            for (index, table) in self.application.tables.iter().enumerate() {
                let is_named = problem.split([' ', '.', ':', '`']).any(|word| word == table.name);
                if is_named && problem.contains("partition") && self.workload.add_partition(index) {
                    self.terminal.note(&format!("added a partition to {}", table.name));
                    has_changed = true;
                }
            }
        }
        has_changed
    }

    /// Tells the workload how many IDs the operator is about to leave to the source.
    pub(super) fn choose_headroom(&mut self, headroom: i64) {
        self.workload.begin_step();
        for (index, space) in self.application.spaces.iter().enumerate() {
            let unit = if matches!(space, Space::Clock) { TICK } else { 1 };
            self.workload.set_headroom(index, headroom * unit);
        }
    }

    /// Writes a plan and answers its decisions. `verify` will tell whether any are left.
    pub(super) fn plan(&mut self, headroom: i64) -> Result<(), String> {
        let mut discover = format!("discover --headroom {headroom}");
        if self.terminal.offers("discover", "--pool-size") {
            discover = format!("{discover} --pool-size {}", self.application.largest_pool());
        }
        let situation = self.choose_situation();
        if self.rows == Rows::Unstated {
            discover = format!("{discover} {situation}");
        }
        let scope = self.choose_scope();
        let scope = match self.application.layout {
            Layout::Interleaved if self.terminal.knows_shared_generators() => {
                scope + " --shards interleaved"
            }
            Layout::Ranges if self.terminal.knows_shared_generators() => scope + " --shards ranges",
            _ => scope,
        };
        let create = match self.rows {
            Rows::Unstated => format!("{discover} {scope} -o plan.toml"),
            _ => format!("{discover} {situation} {scope} -o plan.toml"),
        };
        let add = format!("{discover} --add-to plan.toml");
        let mut errors = self.step(&create).stderr;
        self.call_clock_independent(&add);
        let plan = self.terminal.plan();
        let undecided = undecided(&plan);
        if !undecided.is_empty() {
            let keeps_plan = self.rng.bool();
            let again = if keeps_plan {
                add.clone()
            } else {
                self.terminal.delete_plan();
                errors.clear();
                create
            };
            let answers = self.answer(&undecided, keeps_plan);
            errors += &self.discover(&format!("{again} {answers}"), keeps_plan);
            if let Some((_, others)) =
                errors.split_once("may also feed these keys outside the scope: ")
            {
                let answers = self.answer_beyond_scope(&undecided, others.lines().next().unwrap());
                errors += &self.discover(&format!("{again} {answers}"), keeps_plan);
            }
        }
        if self.terminal.plan().is_empty() {
            return Err(errors);
        }
        self.decide_counters(&add, &errors);
        self.add_missing_columns(&errors);
        self.review_code(&errors);
        Ok(())
    }

    /// Leaves a job library its counter, and asks for sequences for the other undecided counters.
    fn decide_counters(&mut self, add: &str, errors: &str) {
        let Application { tables, spaces, .. } = self.application;
        let job = tables.iter().find(|table| table.is_ignored);
        let kept = job.and_then(|job| spaces[job.space].counter());
        let mut problems = errors.lines().rev().filter_map(|line| line.strip_prefix("error: "));
        let question = problems.find_map(|line| line.split_once(": feeds no known column"));
        let Some((counters, _)) = question else { return };
        let options = counters.split(", ").map(|counter| {
            let is_kept = counter.rsplit('.').next() == kept;
            if is_kept { Origin::Ignored } else { Origin::Independent }.option(counter)
        });
        let options: Vec<_> = options.collect();
        self.step(&format!("{add} {}", options.join(" ")));
    }

    /// Runs `discover` with answers, and returns its errors. If it takes a counter table for the
    /// generator of an independent key, says that it is not.
    fn discover(&mut self, step: &str, keeps_plan: bool) -> String {
        let plan = self.terminal.plan();
        let errors = self.step(step).stderr;
        let advice = errors.split_once("if it feeds none, add `").map(|(_, rest)| rest);
        let option = advice.and_then(|rest| rest.split('`').next());
        let Some(option) = option.filter(|option| !step.contains(option)) else { return errors };
        if keeps_plan {
            // `--add-to` rejects the answers that it has already recorded.
            self.terminal.write_plan(&plan);
        } else if !self.terminal.plan().is_empty() {
            self.terminal.delete_plan();
        }
        self.discover(&format!("{step} {option}"), keeps_plan)
    }

    /// Returns the option of `discover` that selects the fences, if any.
    fn choose_situation(&mut self) -> &'static str {
        let offers_rows = self.terminal.offers("discover", "--rows");
        // Running out of IDs is a reason to move the rows.
        let is_escaping = self.application.near_limit.is_some() && self.rng.u8(..4) > 0;
        let option;
        (self.rows, option) = match if is_escaping { 0 } else { self.rng.u8(..6) } {
            0 if offers_rows => (Rows::Move, "--rows move"),
            1 | 2 if offers_rows => (Rows::Stay, "--rows stay"),
            0 | 3 if self.terminal.offers("discover", "--fence") => {
                (Rows::Unstated, "--fence table")
            }
            _ => (Rows::Unstated, ""),
        };
        option
    }

    /// Perhaps gives the answer that earlier releases had for a clock, which must decide nothing.
    fn call_clock_independent(&mut self, discover: &str) {
        let plan = self.terminal.plan();
        let mut keys = undecided(&plan);
        keys.retain(|key| matches!(self.application.spaces[self.table(key).space], Space::Clock));
        if !keys.is_empty() && self.rng.u8(..3) == 0 {
            self.step(&format!("{discover} --independent {}", keys.join(",")));
        }
    }

    /// Returns the table of a `schema.table.column`.
    fn table(&self, key: &str) -> &'a Table {
        let name = key.split('.').nth(1);
        let table = self.application.tables.iter().find(|table| Some(&*table.name) == name);
        table.unwrap_or_else(|| panic!("{key} holds no IDs"))
    }

    fn choose_scope(&mut self) -> String {
        let Application { tables, spaces, .. } = self.application;
        // Nothing bounds a clock but the fences of its tables, so all of them must be planned.
        let clocked = tables.iter().filter(|table| matches!(spaces[table.space], Space::Clock));
        if clocked.count() > 1 {
            return String::new();
        }
        match self.rng.u8(..6) {
            0 | 1 => {
                // A job library's table comes last, and needs no plan.
                let first = self.rng.usize(..tables.iter().filter(|own| !own.is_ignored).count());
                let chosen = tables.iter().enumerate();
                let chosen = chosen.filter(|(index, _)| *index == first || self.rng.u8(..3) == 0);
                let options: Vec<_> =
                    chosen.map(|(_, table)| format!("--table {}", table.path())).collect();
                options.join(" ")
            }
            2 if self.application.engine == Engine::Postgres => {
                let is_used = tables.iter().any(|table| table.schema.is_some());
                format!("--schema {}", if is_used { OTHER_SCHEMA } else { "public" })
            }
            _ => String::new(),
        }
    }

    /// Returns the options of `discover` that decide `keys`, each a `schema.table.column`. If the
    /// plan is to be kept, natural keys may instead be ignored by editing it.
    fn answer(&mut self, keys: &[&str], keeps_plan: bool) -> String {
        let mut groups: BTreeMap<Origin, Vec<String>> = BTreeMap::new();
        for key in keys {
            let [schema, name, column] = key.split('.').collect::<Vec<_>>()[..] else {
                panic!("not a key: {key}")
            };
            let origin = self.origin(self.table(key));
            if origin == Origin::Ignored && keeps_plan && self.rng.bool() {
                self.terminal
                    .edit_line("ignored", |line| line.replacen('[', &format!("[\"{key}\", "), 1));
                continue;
            }
            let spelling = match self.rng.u8(..4) {
                0 => name.to_owned(),
                1 => format!("{name}.{column}"),
                2 => format!("{schema}.{name}"),
                _ => (*key).to_owned(),
            };
            groups.entry(origin).or_default().push(spelling);
        }
        // At most one group is left unnamed, as "all the others".
        let others = self.rng.usize(..=groups.len());
        let options = groups.iter().enumerate().map(|(index, (origin, keys))| {
            // That would also ask for a sequence for a job library's counter.
            let is_too_wide = *origin == Origin::Independent
                && self.application.tables.iter().any(|table| table.is_ignored);
            let keys =
                if index == others && !is_too_wide { "*".to_owned() } else { keys.join(",") };
            origin.option(&keys)
        });
        options.collect::<Vec<_>>().join(" ")
    }

    /// Like [`Self::answer`], but also names the `others` that share a counter with `keys`.
    fn answer_beyond_scope(&mut self, keys: &[&str], others: &str) -> String {
        let application @ Application { tables, .. } = self.application;
        let is_in = |list: &str, table: &Table| list.contains(&format!(".{}.id", table.name));
        let keys = keys.join(", ");
        let shares_counter = |table: &Table| {
            tables
                .iter()
                .any(|key| is_in(&keys, key) && application.share_counter(key.space, table.space))
        };
        let mut options = "--ignore *".to_owned();
        for table in tables {
            if is_in(&keys, table) || is_in(others, table) && shares_counter(table) {
                options = format!("{options} {}", self.origin(table).option(&table.name));
            }
        }
        options
    }

    fn origin(&mut self, table: &Table) -> Origin {
        match &self.application.spaces[table.space] {
            _ if table.is_ignored => Origin::Ignored,
            Space::Natural => Origin::Ignored,
            // These IDs come from a counter but are not its values, so both answers hold.
            Space::Sequence { allocation, .. } if allocation.is_computed() && self.rng.bool() => {
                Origin::Independent
            }
            Space::Sequence { name, .. } if *name == format!("{}_seq", table.name) => {
                Origin::Counter("{table}_seq".to_owned())
            }
            Space::Sequence { name, .. } => Origin::Counter(name.clone()),
            Space::Tickets { table } => Origin::Counter(format!("{table}.id")),
            Space::CounterTable { .. } | Space::Clock
                if !self.terminal.knows_shared_generators() =>
            {
                Origin::Independent
            }
            Space::CounterTable { table, .. } if self.rng.bool() => Origin::Counter(table.clone()),
            Space::CounterTable { table, .. } => Origin::Counter(format!("{table}.next_val")),
            Space::Clock => Origin::Clock(self.workload.clock_boundary(table.space)),
            Space::Independent { .. } => Origin::Independent,
            Space::AutoIncrement | Space::Rowid => Origin::Counter(format!("{}.id", table.name)),
        }
    }

    /// Follows each piece of advice to add columns to an existing entry.
    fn add_missing_columns(&mut self, errors: &str) {
        for error in errors.lines().filter_map(|line| line.strip_prefix("error: ")) {
            let Some((keys, advice)) = error.split_once(": ") else { continue };
            let Some((_, rest)) = advice.split_once(" to the `columns` of `") else { continue };
            let (entry, _) = rest.split_once('`').unwrap();
            let columns = keys.replace('.', "\", \"").replace("id, ", "id\"], [\"");
            self.terminal.edit_line(entry, |line| {
                let line = line.replace(TABLE_FENCE, "");
                line.replace("]]", &format!("], [\"{columns}\"]]{TABLE_FENCE}"))
            });
        }
    }

    /// Answers the findings about stored code, which never bypasses a counter.
    fn review_code(&mut self, errors: &str) {
        for entry in self.terminal.entries() {
            let mut tables = self.application.tables.iter().filter(|table| table.is_in(&entry));
            let is_reported = |name: &String| errors.contains(name.as_str());
            if tables.any(|table| table.undelete.as_ref().is_some_and(is_reported)) {
                if self.stores_counter_values(&entry) && self.rng.bool() {
                    self.accept(&entry, "it only restores IDs");
                } else if !entry.has_table_fence {
                    self.extend(&entry, TABLE_FENCE);
                }
            }
        }
        let plan = self.terminal.plan();
        let offered = plan.lines().filter_map(|line| line.strip_prefix("# "));
        let offered = offered.chain(errors.lines().filter_map(|line| line.rsplit(": ").next()));
        let routines: BTreeSet<&str> = offered
            .filter(|line| line.starts_with('"') && line.contains("\" = { digest = "))
            .filter_map(|line| line.split(", reason").next())
            .collect();
        if !routines.is_empty() {
            self.terminal.append_to_plan("\n[accepted]\n");
        }
        for routine in routines {
            self.terminal.append_to_plan(&format!("{routine}, reason = \"reviewed\" }}\n"));
        }
    }

    /// Lets some tables accept target IDs, where that is safe. Returns whether the plan changed.
    pub(super) fn lift_table_fences(&mut self) -> bool {
        if self.rows != Rows::Unstated {
            return false;
        }
        let mut has_changed = false;
        for entry in self.terminal.entries() {
            if entry.has_table_fence && self.stores_counter_values(&entry) && self.rng.bool() {
                self.accept(&entry, "the counter is the only origin");
                has_changed = true;
            }
        }
        has_changed
    }

    /// Returns whether every column of an entry stores the values of the entry's counter.
    fn stores_counter_values(&self, entry: &Entry) -> bool {
        let mut tables = self.application.tables.iter().filter(|table| table.is_in(entry));
        tables.all(|table| {
            self.is_counted(table.space)
                || matches!(self.application.spaces[table.space], Space::Rowid)
        })
    }

    /// Returns whether a counter that `lseq` can read covers every ID of a space.
    pub(super) fn is_counted(&self, space: usize) -> bool {
        match &self.application.spaces[space] {
            Space::CounterTable { .. } => self.terminal.knows_shared_generators(),
            space => space.is_counted(),
        }
    }

    /// Follows the advice of a `seed` that found a sequence of another shard's plan. Returns
    /// whether the plan changed.
    pub(super) fn rename_entries(&mut self, errors: &str, shard: usize) -> bool {
        let advice = errors.lines().filter(|line| line.contains("rename the plan entry"));
        let names = advice.filter_map(|line| line.strip_prefix("error: ")?.split(": ").next());
        let names: Vec<_> = names.collect();
        for name in &names {
            self.terminal.edit_line(name, |line| {
                format!("\"{name}_{shard}\" = {}", line.split_once(" = ").unwrap().1)
            });
        }
        !names.is_empty()
    }

    fn accept(&mut self, entry: &Entry, reason: &str) {
        self.terminal.edit_line(&entry.name, |line| line.replace(TABLE_FENCE, ""));
        self.extend(entry, &format!(", accepted = \"{reason}\""));
    }

    fn extend(&mut self, entry: &Entry, field: &str) {
        self.terminal.edit_line(&entry.name, |line| {
            format!("{}{field} }}", line.strip_suffix(" }").unwrap())
        });
    }

    /// Confirms, where `rollback` asks and it is true, that the source will resume beyond the
    /// target's IDs. Returns whether the plan changed.
    pub(super) fn confirm_rollback(&mut self, reply: &Reply) -> bool {
        let mut has_changed = false;
        for entry in self.terminal.entries() {
            let question = reply.numbers_after(&entry.name, "cannot advance the source past ");
            let Some(last) = question.map(|numbers| numbers[0]) else { continue };
            let spaces = self.application.spaces_of(&entry);
            let advances = |space: &usize| {
                self.is_counted(*space) || matches!(self.application.spaces[*space], Space::Clock)
            };
            // Seed rows are no reason to ask.
            let mut tables = self.application.tables.iter().filter(|table| table.is_in(&entry));
            if tables.any(|table| table.insert == Insert::Seeded)
                || entry.counter.is_none() && !spaces.iter().any(advances)
                || spaces.iter().any(|space| self.workload.has_left_range(*space))
            {
                continue;
            }
            for space in spaces {
                self.workload.skip_past(space, last);
            }
            let reason = format!("the next ID is beyond {last}");
            self.terminal.edit_line(&entry.name, |line| {
                let rest = line.split_once(", accepted = ").map_or(line, |(rest, _)| rest);
                format!("{}, accepted = \"{reason}\" }}", rest.trim_end_matches(" }"))
            });
            has_changed = true;
        }
        has_changed
    }

    /// Returns options for `cutover` that choose every entry but those of audit logs, or no option.
    /// Also returns the entries that it may then close.
    pub(super) fn choose_entries<'e>(&mut self, entries: &'e [Entry]) -> (String, Vec<&'e Entry>) {
        let logs = self.application.tables.iter().filter(|table| table.insert == Insert::Never);
        let is_log =
            |entry: &&Entry| logs.clone().any(|log| self.application.feeds(entry, log.space));
        let (logs, others): (Vec<_>, Vec<_>) = entries.iter().partition(is_log);
        let (option, named) = match self.rng.u8(..3) {
            0 if !others.is_empty() => ("--only", &others),
            1 if !others.is_empty() && self.terminal.offers("cutover", "--except") => {
                ("--except", &logs)
            }
            _ => return (String::new(), entries.iter().collect()),
        };
        let options: Vec<_> =
            named.iter().map(|entry| format!("{option} {}", entry.name)).collect();
        (options.join(" "), others)
    }
}

/// Returns the keys that a plan lists as undecided.
fn undecided(plan: &str) -> Vec<&str> {
    let paths = plan.lines().filter_map(|line| line.strip_prefix("# UNDECIDED: "));
    paths.filter(|path| path.split('.').count() == 3).collect()
}
