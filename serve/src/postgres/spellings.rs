//! The spellings that earlier releases may have stored for a key that has typed parts, such as a
//! UUID in uppercase and in lowercase. Those releases kept a separate counter for each.

use super::datum::{Datum, Kind};

/// A type, and a function that converts its standard spelling to another one.
type Respelling = (Kind, fn(&str) -> String);

/// How applications and drivers commonly write UUIDs and dates as text.
const COMMON: [Respelling; 6] = [
    (Kind::Uuid, |uuid| uuid.replace('-', "")),
    (Kind::Uuid, |uuid| uuid.replace('-', "").to_ascii_uppercase()),
    (Kind::Uuid, str::to_ascii_uppercase),
    // pgjdbc, node-postgres and pgx, for midnight in UTC.
    (Kind::Date, |date| format!("{date} +00")),
    (Kind::Date, |date| format!("{date}T00:00:00.000+00:00")),
    (Kind::Date, |date| format!("{date} 00:00:00 +0000 UTC")),
];

/// The operands of an argument that contains a key.
#[derive(Clone, Debug)]
pub(crate) struct Spellings(Vec<Datum>);

impl Spellings {
    /// Returns `None` if the operands can have had no other spelling.
    pub(crate) fn of(parts: Vec<Datum>) -> Option<Self> {
        let has_others = |part: &Datum| part.parsed_as.is_some() || part.sent != part.text;
        parts.iter().any(has_others).then_some(Self(parts))
    }

    /// Returns an estimate of the bytes that the operands occupy.
    pub(crate) fn memory(&self) -> usize {
        self.0.iter().map(|part| size_of::<Datum>() + part.text.len() + part.sent.len()).sum()
    }

    /// Returns the argument as the client wrote it, if the types changed it.
    pub(crate) fn sent(&self) -> Option<String> {
        let is_changed = self.0.iter().any(|part| part.sent != part.text);
        is_changed.then(|| self.0.iter().map(|part| &*part.sent).collect())
    }

    /// Returns whether the driver has converted a UUID or date from an unknown spelling.
    pub(crate) fn is_unknown(&self) -> bool {
        self.0.iter().any(|part| part.parsed_as.is_some() && part.is_converted)
    }

    /// Returns the argument in each common spelling of its UUIDs or of its dates.
    pub(crate) fn common(&self) -> impl Iterator<Item = String> {
        COMMON.into_iter().filter_map(|(kind, respell)| {
            let has_kind = |part: &Datum| part.parsed_as == Some(kind);
            let spell = |part: &Datum| {
                if has_kind(part) { respell(&part.text) } else { part.sent.to_string() }
            };
            self.0.iter().any(has_kind).then(|| self.0.iter().map(spell).collect())
        })
    }
}
