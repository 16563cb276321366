//! An operator who knows the truth about the application, and tells it in any way that is offered.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;

use super::application::{Application, Dialect, Insert, Space, Table};
use super::generator::OTHER_SCHEMA;
use super::terminal::{Entry, Terminal};

const TABLE_FENCE: &str = ", fence = \"table\"";

/// The answer to "where do this key's IDs come from?".
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    Counter(String),
    Independent,
    Natural,
}

impl Origin {
    /// Returns the option of `discover` that gives this answer for `keys`.
    fn option(&self, keys: &str) -> String {
        match self {
            Self::Counter(counter) => format!("--counter {keys}={counter}"),
            Self::Independent => format!("--independent {keys}"),
            Self::Natural => format!("--ignore {keys}"),
        }
    }
}

pub(super) struct Operator<'a> {
    pub(super) application: &'a Application,
    pub(super) terminal: Terminal<'a>,
    pub(super) rng: Rng,
}

impl Operator<'_> {
    /// Writes a plan and answers its decisions. `verify` will tell whether any are left.
    pub(super) fn plan(&mut self, headroom: i64) -> Result<(), String> {
        let mut discover = format!("migrate discover --headroom {headroom}");
        if self.rng.u8(..3) == 0 && self.terminal.offers("discover", "--fence") {
            discover += " --fence table";
        }
        let scope = self.choose_scope();
        let mut errors = self.terminal.run(&format!("{discover} {scope} -o plan.toml")).stderr;
        let plan = self.terminal.plan();
        let undecided: Vec<&str> =
            plan.lines().filter_map(|line| line.strip_prefix("# UNDECIDED: ")).collect();
        if !undecided.is_empty() {
            let keeps_plan = self.rng.bool();
            let again = if keeps_plan {
                format!("{discover} --add-to plan.toml")
            } else {
                self.terminal.delete_plan();
                errors.clear();
                format!("{discover} {scope} -o plan.toml")
            };
            let answers = self.answer(&undecided, keeps_plan);
            errors += &self.terminal.run(&format!("{again} {answers}")).stderr;
            if let Some((_, others)) =
                errors.split_once("may also feed these keys outside the scope: ")
            {
                let answers = self.answer_beyond_scope(&undecided, others.lines().next().unwrap());
                errors += &self.terminal.run(&format!("{again} {answers}")).stderr;
            }
        }
        if self.terminal.plan().is_empty() {
            return Err(errors);
        }
        self.add_missing_columns(&errors);
        self.review_code(&errors);
        Ok(())
    }

    fn choose_scope(&mut self) -> String {
        let tables = &self.application.tables;
        match self.rng.u8(..6) {
            0 | 1 => {
                let first = self.rng.usize(..tables.len());
                let chosen = tables.iter().enumerate();
                let chosen = chosen.filter(|(index, _)| *index == first || self.rng.u8(..3) == 0);
                let options: Vec<_> =
                    chosen.map(|(_, table)| format!("--table {}", table.path())).collect();
                options.join(" ")
            }
            2 if self.application.dialect == Dialect::Postgres => {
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
            let table = self.application.tables.iter().find(|table| table.name == name);
            let origin = self.origin(table.unwrap_or_else(|| panic!("{key} holds no IDs")));
            if origin == Origin::Natural && keeps_plan && self.rng.bool() {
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
            let keys = if index == others { "*".to_owned() } else { keys.join(",") };
            origin.option(&keys)
        });
        options.collect::<Vec<_>>().join(" ")
    }

    /// Like [`Self::answer`], but also names the `others` that share a counter with `keys`.
    fn answer_beyond_scope(&mut self, keys: &[&str], others: &str) -> String {
        let tables = &self.application.tables;
        let is_in = |list: &str, table: &Table| list.contains(&format!(".{}.id", table.name));
        let keys = keys.join(", ");
        let shares_counter =
            |table: &Table| tables.iter().any(|key| is_in(&keys, key) && key.space == table.space);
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
            Space::Natural => Origin::Natural,
            // These IDs come from a counter but are not its values, so both answers hold.
            Space::Sequence { allocation, .. } if allocation.is_computed() && self.rng.bool() => {
                Origin::Independent
            }
            Space::Sequence { name, .. } if *name == format!("{}_seq", table.name) => {
                Origin::Counter("{table}_seq".to_owned())
            }
            Space::Sequence { name, .. } => Origin::Counter(name.clone()),
            Space::Tickets { table } => Origin::Counter(format!("{table}.id")),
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
            let space = &self.application.spaces[table.space];
            space.is_counted() || matches!(space, Space::Rowid)
        })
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

    /// Confirms, where `rollback` asks, that advancing an entry's counter advances its IDs. Returns
    /// whether the plan changed.
    pub(super) fn confirm_rollback(&mut self, errors: &str) -> bool {
        let mut has_changed = false;
        for entry in self.terminal.entries() {
            let mut spaces = self.application.spaces.iter().enumerate();
            let has_counter = entry.counter.is_some()
                || spaces
                    .any(|(at, space)| space.is_counted() && self.application.feeds(&entry, at));
            if !has_counter {
                continue;
            }
            let question = format!("{}: cannot advance the source past ", entry.name);
            let Some((_, rest)) = errors.split_once(&question) else { continue };
            let reason = format!("the counter takes it past {}", rest.split_once(' ').unwrap().0);
            self.terminal.edit_line(&entry.name, |line| {
                let rest = line.split_once(", accepted = ").map_or(line, |(rest, _)| rest);
                format!("{}, accepted = \"{reason}\" }}", rest.trim_end_matches(" }"))
            });
            has_changed = true;
        }
        has_changed
    }

    /// Returns options for `cutover` that choose every entry but those of audit logs, or none.
    pub(super) fn choose_entries(&mut self, entries: &[Entry]) -> String {
        let logs = self.application.tables.iter().filter(|table| table.insert == Insert::Never);
        let is_log =
            |entry: &&Entry| logs.clone().any(|log| self.application.feeds(entry, log.space));
        let (logs, others): (Vec<_>, Vec<_>) = entries.iter().partition(is_log);
        let (option, chosen) = match self.rng.u8(..3) {
            _ if others.is_empty() => return String::new(),
            0 => ("--only", others),
            1 if self.terminal.offers("cutover", "--except") => ("--except", logs),
            _ => return String::new(),
        };
        chosen.iter().map(|entry| format!("{option} {}", entry.name)).collect::<Vec<_>>().join(" ")
    }
}
