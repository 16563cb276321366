//! Compares the type of an application's column with the IDs of its sequence.

use std::fmt;
use std::ops::RangeInclusive;

use super::Definition;

/// The CQL type of a column that stores IDs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ColumnType {
    /// 8 bits.
    TinyInt,
    /// 16 bits.
    SmallInt,
    /// 32 bits.
    Int,
    /// 64 bits.
    #[default]
    BigInt,
    /// Any number of bits.
    Varint,
}

impl ColumnType {
    /// All types, from the narrowest to the widest.
    pub const ALL: [Self; 5] =
        [Self::TinyInt, Self::SmallInt, Self::Int, Self::BigInt, Self::Varint];

    /// Returns the type's name in CQL.
    pub fn name(self) -> &'static str {
        match self {
            Self::TinyInt => "tinyint",
            Self::SmallInt => "smallint",
            Self::Int => "int",
            Self::BigInt => "bigint",
            Self::Varint => "varint",
        }
    }

    /// Returns the IDs that the type can hold.
    pub(crate) fn ids(self) -> RangeInclusive<i64> {
        match self {
            Self::TinyInt => i8::MIN.into()..=i8::MAX.into(),
            Self::SmallInt => i16::MIN.into()..=i16::MAX.into(),
            Self::Int => i32::MIN.into()..=i32::MAX.into(),
            Self::BigInt | Self::Varint => i64::MIN..=i64::MAX,
        }
    }

    /// Returns `definition` with an end that the type can hold, or `None` if its first IDs do not
    /// fit.
    #[cfg_attr(not(any(feature = "cassandra", test)), expect(dead_code, reason = "no tables"))]
    pub(crate) fn limit(self, definition: Definition) -> Option<Definition> {
        let ids = self.ids();
        let (min, max) = (definition.min_value(), definition.max_value());
        let limited = if definition.increment_by() > 0 {
            definition.with_bounds(min, max.min(*ids.end()))
        } else {
            definition.with_bounds(min.max(*ids.start()), max)
        };
        limited.ok().filter(|limited| ids.contains(&limited.start_value()))
    }

    /// Returns how many IDs a sequence at `value` can issue before one does not fit.
    pub(crate) fn room(self, definition: Definition, value: i64) -> u64 {
        let ids = self.ids();
        let next = definition.ids_after(value, 1).map(|next| next.first());
        let Some(next) = next.filter(|next| ids.contains(next)) else { return 0 };

        let increment = definition.increment_by();
        let end = if increment > 0 { *ids.end() } else { *ids.start() };
        let after_next = end.abs_diff(next) / increment.unsigned_abs();
        after_next.saturating_add(1).min(definition.remaining(value))
    }

    /// Compares a `column` of this type with a sequence at `value`. Returns `None` if it can hold
    /// all the remaining IDs.
    pub fn compare(self, column: &str, definition: Definition, value: i64) -> Option<NarrowColumn> {
        let next_id = definition.ids_after(value, 1)?.first();
        let room = self.room(definition, value);
        let is_narrow = room < definition.remaining(value);
        is_narrow.then(|| NarrowColumn {
            column: column.to_owned(),
            column_type: self,
            next_id,
            room,
        })
    }
}

/// A column that cannot hold all the remaining IDs of its sequence.
#[derive(Clone, Debug)]
pub struct NarrowColumn {
    column: String,
    column_type: ColumnType,
    next_id: i64,
    /// The number of IDs that still fit.
    room: u64,
}

impl NarrowColumn {
    /// What the operator can do. CQL cannot change the type of a column.
    pub const REMEDY: &str = "copy the data to a bigint column, which needs a new table if it is part of the primary key";

    /// Returns whether even the next ID does not fit.
    pub fn is_full(&self) -> bool {
        self.room == 0
    }

    /// Describes the column, and adds the remedy once half of the type's IDs are used.
    pub(crate) fn advice(&self) -> String {
        let Self { column, column_type, room, .. } = self;
        if *room < column_type.ids().end().unsigned_abs() / 2 {
            return format!("{self}; {}", Self::REMEDY);
        }
        format!(
            "column {column} has type {}, so its limit comes before the end of the sequence; \
             {room} more IDs fit",
            column_type.name()
        )
    }
}

impl fmt::Display for NarrowColumn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "column {} has type {}, ", self.column, self.column_type.name())?;
        if self.is_full() {
            write!(f, "which cannot hold the next ID, {}", self.next_id)
        } else {
            write!(f, "which can hold only {} more of the sequence's IDs", self.room)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comparison_agrees_with_trying_each_id() {
        for increment in [1, 7, -1, -7] {
            for bound in [100, 127, 128, 130, 200] {
                let builder = Definition::builder().min_value(-bound).max_value(bound);
                let definition = builder.increment_by(increment).build().unwrap();
                let next = |id: &i64| Some(id + increment).filter(|id| id.abs() <= bound);
                let ids: Vec<_> =
                    std::iter::successors(Some(definition.start_value()), next).collect();

                for (index, value) in ids.iter().enumerate() {
                    let fitting = ids[index + 1..].iter().position(|id| i8::try_from(*id).is_err());
                    let found = ColumnType::TinyInt.compare("id", definition, *value);
                    let room = found.map(|narrow| usize::try_from(narrow.room).unwrap());
                    assert_eq!(room, fitting, "{definition} at {value}");
                }
            }
        }
    }

    #[test]
    fn only_a_column_that_is_filling_up_needs_a_copy() {
        let advice =
            |value| ColumnType::Int.compare("id", Definition::default(), value).unwrap().advice();
        assert!(!advice(21_317).contains(NarrowColumn::REMEDY));
        assert!(advice(2_000_000_000).contains(NarrowColumn::REMEDY));
    }

    #[test]
    fn a_limit_only_moves_the_end_closer() {
        let new = || Definition::builder().min_value(i64::MIN + 1).start_value(1);
        for (builder, end) in [
            (new(), Some(i32::MAX.into())),
            (new().max_value(9).increment_by(-1), Some(i32::MIN.into())),
            (new().max_value(999), Some(999)),
            (new().start_value(1 << 31), None),
            (new().start_value(-(1 << 32)), None),
        ] {
            let definition = builder.build().unwrap();
            assert_eq!(ColumnType::Int.limit(definition).map(|limited| limited.end()), end);
            assert_eq!(ColumnType::BigInt.limit(definition), Some(definition));
        }
    }

    #[test]
    fn wide_types_hold_every_id() {
        let definition = Definition::builder().min_value(i64::MIN + 1).build().unwrap();
        for column_type in [ColumnType::BigInt, ColumnType::Varint] {
            for value in [i64::MIN, 0, i64::MAX - 1, i64::MAX] {
                assert!(column_type.compare("id", definition, value).is_none());
            }
        }
    }
}
