//! The lease clients' event logs and the invariants checked on them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

use crate::soak::progress::Progress;

/// Returns the path of a client's log.
pub(super) fn path(dir: &Path, client: u16) -> PathBuf {
    dir.join(format!("leases-{client}.log"))
}

/// An event under a lease. The number is the row's value before the update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Began,
    Sent(i64),
    Applied(i64),
    /// The row rejected the token as stale.
    Fenced,
}

/// A log line, such as `1200 1 33 applied 7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Line {
    /// Nanoseconds on the history clock.
    pub(super) time: u64,
    pub(super) row: u16,
    pub(super) token: i64,
    pub(super) event: Event,
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { time, row, token, event } = self;
        write!(f, "{time} {row} {token} ")?;
        match event {
            Event::Began => f.write_str("began"),
            Event::Sent(value) => write!(f, "sent {value}"),
            Event::Applied(value) => write!(f, "applied {value}"),
            Event::Fenced => f.write_str("fenced"),
        }
    }
}

impl Line {
    fn parse(line: &str) -> Option<Self> {
        let words: Vec<&str> = line.split(' ').collect();
        let [time, row, token, event, ref rest @ ..] = words[..] else { return None };
        let value = || rest.first()?.parse().ok();
        let event = match event {
            "began" => Event::Began,
            "sent" => Event::Sent(value()?),
            "applied" => Event::Applied(value()?),
            "fenced" => Event::Fenced,
            _ => return None,
        };
        Some(Self {
            time: time.parse().ok()?,
            row: row.parse().ok()?,
            token: token.parse().ok()?,
            event,
        })
    }
}

/// The merged logs of all clients.
#[derive(Default)]
pub(super) struct Log {
    rows: BTreeMap<u16, Row>,
    /// The number of rejected tokens.
    pub(super) fenced: u64,
}

#[derive(Default)]
struct Row {
    lines: Vec<Line>,
    /// The row's final value.
    updates: i64,
}

impl Log {
    /// Adds a client's log, which does not exist if the client never acquired a lease.
    pub(super) fn read(&mut self, path: &Path) -> anyhow::Result<()> {
        if !path.exists() {
            return Ok(());
        }
        let text = std::fs::read_to_string(path)?;
        for line in text.lines() {
            self.add(Line::parse(line).with_context(|| format!("{}: {line}", path.display()))?);
        }
        Ok(())
    }

    fn add(&mut self, line: Line) {
        self.fenced += u64::from(line.event == Event::Fenced);
        self.rows.entry(line.row).or_default().lines.push(line);
    }

    /// Records a row's final value. Call this for each row after reading all logs.
    pub(super) fn end(&mut self, row: u16, updates: i64) {
        let row = self.rows.entry(row).or_default();
        row.updates = updates;
        row.lines.sort_by_key(|line| line.time);
    }

    pub(super) fn acquisitions(&self) -> usize {
        let began = |line: &&Line| line.event == Event::Began;
        self.rows.values().map(|row| row.lines.iter().filter(began).count()).sum()
    }

    /// Returns the total number of increments.
    pub(super) fn updates(&self) -> i64 {
        self.rows.values().map(|row| row.updates).sum()
    }

    /// Returns the number of writes that were sent but not confirmed.
    pub(super) fn in_doubt(&self) -> usize {
        let count = |row: &Row, wanted: fn(&Event) -> bool| {
            row.lines.iter().filter(|line| wanted(&line.event)).count()
        };
        let sent = |row| count(row, |event| matches!(event, Event::Sent(_)));
        let applied = |row| count(row, |event| matches!(event, Event::Applied(_)));
        self.rows.values().map(|row| sent(row).saturating_sub(applied(row))).sum()
    }

    /// Returns the times at which each row was updated.
    pub(super) fn progress(&self) -> Progress {
        let mut progress = Progress::default();
        for (number, row) in &self.rows {
            let applied = row.lines.iter().filter(|line| matches!(line.event, Event::Applied(_)));
            applied.for_each(|line| progress.add(&format!("row {number}"), line.time));
        }
        progress.sort();
        progress
    }

    pub(super) fn violations(&self) -> Vec<String> {
        let describe = |(number, row): (&u16, &Row)| {
            row.violations()
                .into_iter()
                .map(|description| format!("row {number}: {description}"))
                .collect::<Vec<_>>()
        };
        self.rows.iter().flat_map(describe).collect()
    }
}

impl Row {
    fn violations(&self) -> Vec<String> {
        let mut found = Vec::new();
        let mut began = BTreeSet::new();
        let mut highest = i64::MIN;
        let mut applied: BTreeMap<i64, i64> = BTreeMap::new();
        let mut sent = BTreeSet::new();

        for Line { time, token, event, .. } in &self.lines {
            if *event == Event::Fenced {
                continue;
            }

            // One holder's job must exit before the next holder's job starts.
            if *token < highest {
                found.push(format!("token {token} was used at {time}, after token {highest}"));
            }
            highest = highest.max(*token);

            match event {
                Event::Began if !began.insert(token) => {
                    found.push(format!("token {token} was issued twice"));
                }
                Event::Sent(value) => drop(sent.insert(value)),
                Event::Applied(value) => {
                    if let Some(other) = applied.insert(*value, *token) {
                        found.push(format!("lost update: {other} and {token} both read {value}"));
                    }
                }
                _ => {}
            }
        }

        let missing = (0..self.updates).filter(|value| !sent.contains(value));
        found.extend(missing.map(|value| format!("no client sent update {value}")));
        let lost = applied.keys().filter(|value| **value >= self.updates);
        found.extend(lost.map(|value| format!("the final value lacks update {value}")));
        if !applied.values().is_sorted() {
            found.push("a lower token was accepted after a higher one".to_owned());
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(lines: &[&str], updates: i64) -> String {
        let mut log = Log::default();
        for line in lines {
            let line = Line::parse(line).unwrap();
            assert_eq!(Line::parse(&line.to_string()), Some(line));
            log.add(line);
        }
        log.end(1, updates);
        log.violations().join("; ")
    }

    #[test]
    fn accepts_consecutive_holders_and_unconfirmed_writes() {
        let good = [
            "1 1 33 began",
            "2 1 33 sent 0",
            "3 1 33 applied 0",
            "4 1 33 sent 1",
            "5 1 34 began",
            "6 1 34 sent 2",
            "7 1 34 applied 2",
            "8 1 33 fenced",
        ];
        assert_eq!(violations(&good, 3), "");
    }

    #[test]
    fn detects_each_kind_of_violation() {
        let first = ["1 1 33 began", "2 1 33 sent 0", "3 1 33 applied 0"];
        let with = |more: &[&str], updates| violations(&[&first, more].concat(), updates);
        assert_eq!(with(&["4 1 33 began"], 1), "row 1: token 33 was issued twice");
        let late = with(&["4 1 34 began", "5 1 33 sent 1"], 1);
        assert_eq!(late, "row 1: token 33 was used at 5, after token 34");
        let lost = with(&["4 1 34 began", "5 1 34 sent 0", "6 1 34 applied 0"], 1);
        assert_eq!(lost, "row 1: lost update: 33 and 34 both read 0");
        assert_eq!(with(&[], 0), "row 1: the final value lacks update 0");
        assert_eq!(with(&[], 2), "row 1: no client sent update 1");
        let stale =
            with(&["4 1 34 began", "5 1 34 sent 1", "6 1 34 applied 1", "7 1 33 applied 2"], 3);
        assert!(stale.contains("a lower token was accepted after a higher one"), "{stale}");
    }
}
