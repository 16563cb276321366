//! Reads, fences, closes and reopens MariaDB sequences.
//!
//! A fence lowers the sequence's `MAXVALUE` to the boundary.

use super::MySql;
use super::dialect::quoted;
use crate::direction::Direction;
use crate::error::Error;
use crate::source::connection::get;
use crate::source::{Limit, bigint};
use crate::supply::CounterPath;

/// The current definition and position of an ascending sequence.
pub(super) struct Sequence {
    /// The quoted, qualified name.
    name: String,
    /// The first value that is not in the server's cache. All earlier values count as issued.
    next: i64,
    /// The smallest `MAXVALUE` that the server accepts.
    lowest_end: i64,
    /// The start value, moved to the offset of the values if `RESTART WITH` has changed that.
    start: i64,
    is_start_moved: bool,
    minimum: i64,
    end: i64,
    pub(super) increment: i64,
    cycles: bool,
}

impl MySql {
    /// Reads the definition and position of a MariaDB sequence. Refuses a descending one.
    pub(super) async fn sequence(&mut self, path: &CounterPath) -> Result<Sequence, Error> {
        let name = path.each_ref().map(|part| quoted(part)).join(".");
        let fields = [
            "next_not_cached_value",
            // The smallest `MAXVALUE` that the server accepts.
            "GREATEST(start_value, minimum_value + 1)",
            "maximum_value",
            // An increment of 0 follows `auto_increment_increment`.
            "IF(increment = 0, @@auto_increment_increment, increment)",
            "cycle_option",
            "start_value",
            "minimum_value",
        ];
        let fields = fields.map(|field| format!("CAST({field} AS CHAR)")).join(", ");
        let row = self.row(&format!("SELECT {fields} FROM {name}")).await?;

        let number = |index| bigint(&get::<_, String>(&row, index)?);
        let next = number(0)?;
        let end = number(2)?;
        let increment = number(3)?;
        let original_start = number(5)?;

        // Interleaved shards rely on a sequence's offset: its values modulo the increment.
        // `RESTART WITH` can change that, so the start is aligned with the next value. An exhausted
        // sequence stops just after its end whatever its offset, so its start is left as it is.
        let value_with_offset = if next > end { original_start } else { next };
        let start = Direction::Ascending.align(original_start, value_with_offset, increment.max(1));
        let mut sequence = Sequence {
            name,
            next,
            lowest_end: number(1)?.max(start),
            start,
            is_start_moved: start != original_start,
            minimum: number(6)?,
            end,
            increment,
            cycles: number(4)? != 0,
        };

        // A sequence that `cutover` has sealed may have been restarted far beyond its end. It never
        // issues those values, so they must not count as used.
        if sequence.is_sealed() {
            sequence.next = next.min(end.saturating_add(1));
        }
        if sequence.increment < 0 {
            return Err(Error::refused(
                "descending MariaDB sequences are unsupported: list it in `ignored` and migrate it \
                 manually",
            ));
        }
        Ok(sequence)
    }

    /// Returns the statement that leaves a closed sequence only its next value, and the IDs that an
    /// application could make of that.
    pub(in crate::source) async fn seal_sequence(
        &mut self,
        path: &CounterPath,
        boundary: i64,
    ) -> Result<(Vec<String>, [i64; 2]), Error> {
        let sequence = self.sequence(path).await?;
        let Sequence { ref name, minimum, start, end, increment, .. } = sequence;
        let ids =
            |first: i64, end: i64| [first - (increment - 1), boundary.min(end + (increment - 1))];
        if sequence.is_sealed() {
            return Ok((Vec::new(), ids(minimum, end)));
        }

        // The last value that still leaves room for a `MAXVALUE` within the fence.
        let latest = Direction::Descending.align(boundary - increment, start, increment);
        let first = sequence.resume_after(i64::MIN).min(latest);
        let end = (first + 1).max(end.min(sequence.next - 1));
        let statement = format!(
            "ALTER SEQUENCE {name} MINVALUE {first} MAXVALUE {end} START WITH {first} RESTART WITH {}",
            end + 1
        );
        Ok((vec![statement], ids(first, end)))
    }
}

impl Sequence {
    fn is_sealed(&self) -> bool {
        self.minimum > 1 && self.end - self.minimum <= self.increment
    }

    /// Returns the last ID that the sequence may have issued, including the IDs that a pooling ORM
    /// takes from each value.
    pub(super) fn last_covered_id(&self) -> i64 {
        let last_value =
            (self.next > self.end).then(|| self.end.saturating_add(self.increment - 1));
        (self.next - 1).max(last_value.unwrap_or(i64::MIN))
    }

    /// Returns the first value whose IDs all lie beyond `last` and beyond those issued so far. It
    /// keeps the sequence's offset, which other shards rely on.
    fn resume_after(&self, last: i64) -> i64 {
        // A pooling ORM may use the IDs just before a value.
        let from = last.max(self.last_covered_id()).saturating_add(self.increment);
        Direction::Ascending.align(from, self.start, self.increment)
    }

    /// Returns the statements that enforce `limit`. `ALTER SEQUENCE` also empties the cache.
    pub(super) fn statements(&self, limit: Limit) -> Vec<String> {
        match limit {
            Limit::Fence(boundary) if self.end <= self.fence_end(boundary) => Vec::new(),
            Limit::Fence(boundary) => vec![self.end_at(self.fence_end(boundary))],
            Limit::Close(boundary) => self.close(boundary),
            Limit::Extend { last, boundary } => {
                let name = &self.name;
                let end = self.fence_end(boundary);
                let resume = self.resume_after(last);
                vec![format!(
                    "ALTER SEQUENCE {name} MINVALUE {resume} MAXVALUE {end} NOCYCLE START WITH \
                     {resume} RESTART WITH {resume}"
                )]
            }
            Limit::Reopen { last, boundary } => self.reopen(last, boundary),
        }
    }

    /// Returns the `MAXVALUE` of a fence at `boundary`, allowing for the IDs that one value covers.
    fn fence_end(&self, boundary: i64) -> i64 {
        boundary.saturating_sub(self.increment - 1)
    }

    /// Returns the statement that makes `end` the last value.
    fn end_at(&self, end: i64) -> String {
        let name = &self.name;
        // The start value remembers the offset after the sequence is exhausted.
        let start =
            if self.is_start_moved { format!(" START WITH {}", self.start) } else { String::new() };
        format!("ALTER SEQUENCE {name} MAXVALUE {end} NOCYCLE{start}")
    }

    /// Exhausts the sequence. It then ends before the fence, which distinguishes it from one whose
    /// last values are still in the cache.
    fn close(&self, boundary: i64) -> Vec<String> {
        let end = (self.next - 1).min(self.fence_end(boundary) - 1).max(self.lowest_end);
        if self.end <= end && self.next > self.end && !self.cycles {
            return Vec::new();
        }

        let name = &self.name;
        let mut statements = Vec::new();
        if self.next <= end {
            statements.push(format!("SET @lseq_value = SETVAL({name}, {end})"));
        }
        statements.push(self.end_at(end));
        statements
    }

    /// Removes the fence, and moves the sequence past `last`.
    fn reopen(&self, last: i64, boundary: i64) -> Vec<String> {
        let is_behind = self.next < last.saturating_add(self.increment);
        let is_limited = self.end <= boundary.max(last) && (is_behind || !self.cycles);

        let mut changes = Vec::new();
        if is_limited {
            changes.push("NO MAXVALUE".to_owned());
        }
        if is_limited && self.minimum > 1 {
            changes.push("NO MINVALUE".to_owned());
        }
        // A restart at a value that the sequence can still reach could move it backward.
        if is_behind || (is_limited && self.next > self.end) {
            changes.push(format!("RESTART WITH {}", self.resume_after(last)));
        }

        // One statement makes both changes, so that no value is issued in between.
        let name = &self.name;
        let reopen = format!("ALTER SEQUENCE {name} {}", changes.join(" "));
        if changes.is_empty() { Vec::new() } else { vec![reopen] }
    }
}
