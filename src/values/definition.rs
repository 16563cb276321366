//! Validated sequence definitions.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::num::NonZeroI64;

use super::Headroom;
use super::range::{self, IdRange};

/// The start, increment and bounds of a sequence.
///
/// A definition is stored with its sequence and is immutable, except that its bounds can be
/// widened. Terms and defaults follow PostgreSQL's `CREATE SEQUENCE`: an ascending sequence runs
/// from 1 to `i64::MAX`, and a descending one from -1 to `i64::MIN`. There is no `CYCLE`.
///
/// # Examples
///
/// A sequence for a 32-bit column that already holds IDs up to 5000:
///
/// ```
/// use lamport_seq::Definition;
///
/// let definition = Definition::builder().int().start_value(5001).build()?;
/// assert_eq!((definition.start_value(), definition.max_value()), (5001, 2_147_483_647));
/// # Ok::<(), lamport_seq::InvalidDefinition>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Definition {
    start_value: i64,
    increment_by: NonZeroI64,
    min_value: i64,
    max_value: i64,
    strict: bool,
    #[cfg_attr(feature = "serde", serde(skip))]
    creation: CreationOptions,
}

/// What matters only to a creation. It is not stored in the row, so it never makes two definitions
/// differ.
#[derive(Clone, Copy, Debug, Default, Eq)]
struct CreationOptions {
    has_explicit_start: bool,
    ignores_table: bool,
    headroom: Headroom,
}

impl PartialEq for CreationOptions {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Hash for CreationOptions {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// The reason a [`Definition`] is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidDefinition {
    /// `increment_by` is 0.
    #[error("increment_by must not be 0")]
    ZeroIncrement,
    /// The lower bound is not below the upper one.
    #[error("min_value {min_value} must be less than max_value {max_value}")]
    EmptyBounds {
        /// The lower bound.
        min_value: i64,
        /// The upper bound.
        max_value: i64,
    },
    /// The first ID is outside the bounds.
    #[error(
        "start_value {start_value} is not between min_value {min_value} and max_value {max_value}"
    )]
    StartOutOfBounds {
        /// The first ID.
        start_value: i64,
        /// The lower bound.
        min_value: i64,
        /// The upper bound.
        max_value: i64,
    },
    /// The initial stored value, `start_value - increment_by`, overflows an `i64`.
    #[error(
        "start_value {start_value} with increment_by {increment_by} cannot be stored: the \
         initial value, start_value - increment_by, overflows a bigint; start at least one \
         increment later"
    )]
    StartTooNearTheEdge {
        /// The first ID.
        start_value: i64,
        /// The distance between IDs.
        increment_by: i64,
    },
}

impl Default for Definition {
    /// Returns PostgreSQL's default: 1, 2, 3 and so on up to `i64::MAX`.
    fn default() -> Self {
        Self {
            start_value: 1,
            increment_by: ONE,
            min_value: 1,
            max_value: i64::MAX,
            strict: false,
            creation: CreationOptions::default(),
        }
    }
}

const ONE: NonZeroI64 = NonZeroI64::new(1).expect("1 is not 0");

/// A jump of at most this many IDs needs no confirmation (S12).
pub(crate) const SMALL_JUMP: u64 = 1_000_000;

impl Definition {
    /// Returns a builder with PostgreSQL's defaults.
    pub fn builder() -> DefinitionBuilder {
        DefinitionBuilder::default()
    }

    /// Returns the definition assumed for a row that stores none: increment 1, unbounded (S10).
    pub(crate) fn undefined() -> Self {
        Self { min_value: i64::MIN, ..Self::default() }
    }

    /// Returns the first ID.
    pub const fn start_value(&self) -> i64 {
        self.start_value
    }

    /// Returns whether the user has chosen the first ID, and so vouches that it is unused.
    pub(crate) const fn has_explicit_start(&self) -> bool {
        self.creation.has_explicit_start
    }

    /// Returns whether a creation disregards the tables that are named like the sequence.
    pub(crate) const fn ignores_table(&self) -> bool {
        self.creation.ignores_table
    }

    /// Returns the headroom that a creation with this definition chooses.
    pub(crate) const fn initial_headroom(&self) -> Headroom {
        self.creation.headroom
    }

    /// Returns the step between IDs, which is negative for a descending sequence.
    pub const fn increment_by(&self) -> i64 {
        self.increment_by.get()
    }

    /// Returns the inclusive lower bound.
    pub const fn min_value(&self) -> i64 {
        self.min_value
    }

    /// Returns the inclusive upper bound.
    pub const fn max_value(&self) -> i64 {
        self.max_value
    }

    /// Returns whether IDs are linearizable across all clients.
    pub const fn is_strict(&self) -> bool {
        self.strict
    }

    /// Returns this definition, made strict.
    pub(crate) const fn to_strict(self) -> Self {
        Self { strict: true, ..self }
    }

    /// Returns a new row's value, one step before the start. Validation rules out overflow.
    pub(crate) fn initial_value(&self) -> i64 {
        self.start_value.wrapping_sub(self.increment_by.get())
    }

    /// Returns the bound that the sequence moves toward.
    pub const fn end(&self) -> i64 {
        if self.increment_by.get() > 0 { self.max_value } else { self.min_value }
    }

    /// Returns the number of IDs after `value`.
    pub fn remaining(&self, value: i64) -> u64 {
        let Some(base) = self.align(value) else {
            return 0;
        };
        range::steps_between(base, self.end(), self.increment_by)
    }

    /// Returns how many IDs `to` is beyond `from`, or 0 if it is not.
    pub(crate) fn ids_between(&self, from: i64, to: i64) -> u64 {
        self.remaining(from).saturating_sub(self.remaining(to))
    }

    /// Returns the percentage of the [capacity](Self::capacity) used when `remaining` IDs are left.
    pub fn used_percent(&self, remaining: u64) -> f64 {
        percent_consumed(self.capacity(), remaining)
    }

    /// Returns how full the ID column is when `remaining` IDs are left, from 0 to 100 percent.
    ///
    /// Unlike [`used_percent`](Self::used_percent), this counts the values before the start as
    /// occupied, as they are after a migration. An ascending sequence is measured from 1 or
    /// `min_value`, whichever is larger, and a descending one from -1 or `max_value`, whichever is
    /// smaller. If the sequence starts before that point, the two percentages are equal.
    ///
    /// ```
    /// # use lamport_seq::Definition;
    /// let migrated = Definition::builder().int().start_value(2_000_000_000).build()?;
    /// assert_eq!(migrated.used_percent(migrated.capacity()), 0.0);
    /// assert_eq!(migrated.full_percent(migrated.capacity()).round(), 93.0);
    /// # Ok::<(), lamport_seq::InvalidDefinition>(())
    /// ```
    pub fn full_percent(&self, remaining: u64) -> f64 {
        let origin = self.increment_by().signum().clamp(self.min_value, self.max_value);
        let skipped = range::steps_between(origin, self.start_value, self.increment_by);
        percent_consumed(self.capacity().saturating_add(skipped), remaining)
    }

    /// Returns the total number of IDs from the start to the end.
    pub fn capacity(&self) -> u64 {
        self.remaining(self.initial_value())
    }

    /// Returns whether `id` comes after `other` in sequence order.
    pub(crate) fn is_beyond(&self, id: i64, other: i64) -> bool {
        range::is_beyond(id, other, self.increment_by)
    }

    /// Returns the later of two IDs in sequence order.
    pub(crate) fn furthest(&self, a: i64, b: i64) -> i64 {
        range::furthest(a, b, self.increment_by)
    }

    /// Rounds `id` back to a whole number of increments from the start (S14).
    pub(crate) fn align(&self, id: i64) -> Option<i64> {
        range::align(id, self.start_value, self.increment_by)
    }

    /// Returns up to `count` IDs after `base`, or `None` if none remain (S12).
    pub(crate) fn ids_after(&self, base: i64, count: u64) -> Option<IdRange> {
        let base = self.align(base)?;
        let count = count.min(self.remaining(base));
        let first = range::offset(base, self.increment_by, 1)?;
        let last = range::offset(base, self.increment_by, count)?;
        (count > 0).then(|| IdRange::new(first, last, self.increment_by()))?
    }

    /// Returns the largest jump from `value` that needs no confirmation (S12).
    pub(crate) fn max_unconfirmed_jump(&self, value: i64) -> u64 {
        SMALL_JUMP.max(self.remaining(value) / 100)
    }

    /// Returns whether `other` differs from this definition at most by wider bounds (S10).
    pub(crate) fn widens_to(&self, other: &Self) -> bool {
        other.min_value <= self.min_value
            && other.max_value >= self.max_value
            && *self == (Self { min_value: self.min_value, max_value: self.max_value, ..*other })
    }

    /// Returns `other` if it is a widening of this definition, and otherwise this one.
    pub(crate) fn or_wider(self, other: Self) -> Self {
        if self.widens_to(&other) { other } else { self }
    }

    /// Returns this definition with bounds that also cover those of `other`.
    pub(crate) fn widest(&self, other: &Self) -> Self {
        Self {
            min_value: self.min_value.min(other.min_value),
            max_value: self.max_value.max(other.max_value),
            ..*self
        }
    }

    /// Returns this definition with its end moved to `id`, if that lies beyond it.
    pub(crate) fn extended_to(self, id: i64) -> Self {
        if self.increment_by() > 0 {
            Self { max_value: self.max_value.max(id), ..self }
        } else {
            Self { min_value: self.min_value.min(id), ..self }
        }
    }

    /// Returns this definition with new bounds, if they are valid.
    pub(crate) fn with_bounds(&self, min: i64, max: i64) -> Result<Self, InvalidDefinition> {
        Self { min_value: min, max_value: max, ..*self }.check()
    }

    fn check(self) -> Result<Self, InvalidDefinition> {
        let Self { start_value, increment_by, min_value, max_value, .. } = self;
        if min_value >= max_value {
            return Err(InvalidDefinition::EmptyBounds { min_value, max_value });
        }
        if !(min_value..=max_value).contains(&start_value) {
            return Err(InvalidDefinition::StartOutOfBounds { start_value, min_value, max_value });
        }
        // S12: the row of a new sequence holds the ID before the first.
        if start_value.checked_sub(increment_by.get()).is_none() {
            let increment_by = increment_by.get();
            return Err(InvalidDefinition::StartTooNearTheEdge { start_value, increment_by });
        }
        Ok(self)
    }
}

#[expect(clippy::cast_precision_loss, reason = "a percentage does not need 64 bits of precision")]
fn percent_consumed(total: u64, remaining: u64) -> f64 {
    // Subtract as integers: `1.0 - remaining / total` would round a small share to zero.
    100.0 * total.saturating_sub(remaining) as f64 / total.max(1) as f64
}

impl fmt::Display for Definition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { start_value, increment_by, min_value, max_value, strict, .. } = self;
        write!(f, "start {start_value} increment {increment_by} min {min_value} max {max_value}")?;
        if *strict { f.write_str(" strict") } else { Ok(()) }
    }
}

/// A builder for a [`Definition`]. Unset options take PostgreSQL's defaults.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct DefinitionBuilder {
    start_value: Option<i64>,
    increment_by: Option<i64>,
    min_value: Option<i64>,
    max_value: Option<i64>,
    bounds_of_type: Option<(i64, i64)>,
    strict: bool,
    ignores_table: bool,
    headroom: Headroom,
}

impl DefinitionBuilder {
    /// Sets the first ID. Defaults to `min_value` if ascending and `max_value` if descending.
    ///
    /// Setting it also tells [`Catalog::create`](crate::Catalog::create) that you know where the
    /// existing IDs end, even in a table that it cannot read.
    pub fn start_value(mut self, id: i64) -> Self {
        self.start_value = Some(id);
        self
    }

    /// Sets the step between IDs, which must not be 0. Defaults to 1.
    pub fn increment_by(mut self, increment: i64) -> Self {
        self.increment_by = Some(increment);
        self
    }

    /// Sets the lower bound. Defaults to 1 if ascending and the type's minimum if descending.
    pub fn min_value(mut self, id: i64) -> Self {
        self.min_value = Some(id);
        self
    }

    /// Sets the upper bound. Defaults to the type's maximum if ascending and -1 if descending.
    pub fn max_value(mut self, id: i64) -> Self {
        self.max_value = Some(id);
        self
    }

    /// Limits the default bounds to the range of a 32-bit signed integer.
    pub fn int(mut self) -> Self {
        self.bounds_of_type = Some((i32::MIN.into(), i32::MAX.into()));
        self
    }

    /// Limits the default bounds to JavaScript's safe integers, ±(2^53 - 1).
    pub fn javascript_safe(mut self) -> Self {
        let safe = (1 << 53) - 1;
        self.bounds_of_type = Some((-safe, safe));
        self
    }

    /// Sets whether IDs are linearizable across all clients. Defaults to `false`.
    ///
    /// A strict sequence buffers nothing, so every call waits for a reservation. Concurrent
    /// callers share one.
    pub fn strict(mut self, strict: bool) -> Self {
        self.strict = strict;
        self
    }

    /// Sets whether a [creation](crate::Catalog::create) disregards the tables that are named like
    /// the sequence. Defaults to `false`.
    ///
    /// If such a table does store the sequence's IDs, they can be issued again.
    pub fn ignore_table(mut self, ignore: bool) -> Self {
        self.ignores_table = ignore;
        self
    }

    /// Sets how many IDs a crash of the cluster may skip. Defaults to [`Headroom::Automatic`].
    ///
    /// This applies only when the sequence is created, and is not compared with an existing one.
    /// Use [`Catalog::set_headroom`](crate::Catalog::set_headroom) to change it.
    pub fn headroom(mut self, headroom: Headroom) -> Self {
        self.headroom = headroom;
        self
    }

    /// Validates the options and returns the definition.
    pub fn build(self) -> Result<Definition, InvalidDefinition> {
        let increment_by = NonZeroI64::new(self.increment_by.unwrap_or(1))
            .ok_or(InvalidDefinition::ZeroIncrement)?;

        let ascending = increment_by.get() > 0;
        let (type_min, type_max) = self.bounds_of_type.unwrap_or((i64::MIN, i64::MAX));
        let min_value = self.min_value.unwrap_or(if ascending { 1 } else { type_min });
        let max_value = self.max_value.unwrap_or(if ascending { type_max } else { -1 });
        let start_value = self.start_value.unwrap_or(if ascending { min_value } else { max_value });
        let Self { strict, ignores_table, headroom, .. } = self;
        let has_explicit_start = self.start_value.is_some();
        let creation = CreationOptions { has_explicit_start, ignores_table, headroom };

        Definition { start_value, increment_by, min_value, max_value, strict, creation }.check()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_percent_counts_the_values_before_the_start() {
        let int = || Definition::builder().int();
        for (builder, expected) in [
            (int(), "0"),
            (int().start_value(2_000_000_000), "93"),
            (int().start_value(2_000_000_000).increment_by(50), "93"),
            (int().start_value(-2_000_000_000).increment_by(-1), "93"),
            (int().min_value(1001).max_value(2000), "0"),
            (int().min_value(1001).max_value(2000).start_value(1501), "50"),
            (int().min_value(i64::MIN).start_value(1), "0"),
            (int().min_value(-1000).max_value(1000).start_value(-500), "0"),
            (int().min_value(1).max_value(i64::MAX).start_value(9).increment_by(-1), "0"),
            (int().min_value(i64::MIN + 1).max_value(i64::MAX), "0"),
        ] {
            let definition = builder.build().unwrap();
            let full = |remaining| format!("{:.0}", definition.full_percent(remaining));
            assert_eq!([full(definition.capacity()), full(0)], [expected, "100"], "{definition}");
        }
    }
}
