//! Typed arguments: their text and binary input forms, and the casts between them.
//!
//! Every result equals PostgreSQL's. An input that PostgreSQL rejects, that depends on a session's
//! settings, or that is not implemented here is an error.

use std::sync::Arc;

use chrono::{Datelike as _, NaiveDate};
use lamport_seq::__private::Suggestion;
use lamport_seq::__private::spelling::{self, Timestamp, YEARS};
use lamport_seq::__private::text::visible;
use uuid::Uuid;

use super::error::PgError;
use super::value::{Format, Value};

/// The number of days from 1970 to 2000, where PostgreSQL's binary dates start.
const EPOCH_DAYS: i64 = 10_957;
const MICROSECONDS_PER_DAY: i64 = 86_400_000_000;
/// PostgreSQL truncates a longer `name`.
const MAX_NAME_BYTES: usize = 63;
const MAX_EXCERPT_CHARS: usize = 60;

/// Ends a hint whose advice can change the spelling of a key.
pub(crate) fn check_spellings() -> String {
    format!(
        "if an earlier release accepted this call, run {} first, so that no counter restarts",
        Suggestion::DoctorSpellings
    )
}

/// The type of an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A string literal or parameter that was given no type.
    Unknown,
    Text,
    Varchar,
    Name,
    Regclass,
    Int2,
    Int4,
    Int8,
    Uuid,
    Date,
    /// Usable only through a cast to `date`, so only its date is kept.
    Timestamp,
    /// An unsupported type, with its OID.
    Other(u32),
}

/// The supported types, each with its OID and its names in SQL.
const KINDS: [(Kind, u32, &[&str]); 10] = [
    (Kind::Text, 25, &["text"]),
    (Kind::Varchar, 1043, &["varchar", "character varying"]),
    (Kind::Name, 19, &["name"]),
    (Kind::Regclass, 2205, &["regclass"]),
    (Kind::Int2, 21, &["smallint", "int2"]),
    (Kind::Int4, 23, &["integer", "int", "int4"]),
    (Kind::Int8, 20, &["bigint", "int8"]),
    (Kind::Uuid, 2950, &["uuid"]),
    (Kind::Date, 1082, &["date"]),
    (Kind::Timestamp, 1114, &["timestamp", "timestamp without time zone"]),
];
const BPCHAR: u32 = 1042;
const TIMESTAMPTZ: u32 = 1184;
const NUMERIC: u32 = 1700;
const UNKNOWN: u32 = 705;

impl Kind {
    /// Returns the type that a cast names.
    pub(crate) fn named(name: &str) -> Result<Self, PgError> {
        match KINDS.iter().find(|(_, _, names)| names.contains(&name)) {
            Some((kind, ..)) => Ok(*kind),
            None if matches!(name, "timestamptz" | "timestamp with time zone") => {
                Err(Self::Other(TIMESTAMPTZ).unsupported())
            }
            None => Err(unsupported(&format!("a cast to {}", excerpt(name)))),
        }
    }

    /// Returns the type that a client declared, or `None` if it left the choice to the server.
    pub(crate) fn declared(oid: u32) -> Option<Self> {
        let known = KINDS.iter().find(|(_, known, _)| *known == oid);
        let kind = known.map_or(Self::Other(oid), |(kind, ..)| *kind);
        (!matches!(oid, 0 | UNKNOWN)).then_some(kind)
    }

    pub(crate) fn oid(self) -> u32 {
        match self {
            Self::Other(oid) => oid,
            _ => self.entry().1,
        }
    }

    fn name(self) -> &'static str {
        self.entry().2[0]
    }

    /// Returns the row of [`KINDS`]. An unknown type resolves to `text`.
    fn entry(self) -> (Self, u32, &'static [&'static str]) {
        KINDS.into_iter().find(|(kind, ..)| *kind == self).unwrap_or(KINDS[0])
    }

    pub(crate) fn is_integer(self) -> bool {
        matches!(self, Self::Int2 | Self::Int4 | Self::Int8)
    }

    fn is_string(self) -> bool {
        matches!(self, Self::Unknown | Self::Text | Self::Varchar | Self::Name | Self::Regclass)
    }

    fn is_date(self) -> bool {
        matches!(self, Self::Date | Self::Timestamp)
    }

    /// Parses `text` as this type and returns its standard spelling, or `None` if that is `text`.
    fn input(self, text: &str) -> Result<Option<String>, PgError> {
        let standard = match self {
            Self::Name if text.len() > MAX_NAME_BYTES => {
                let message = format!("type name would truncate \"{}\"", excerpt(text));
                return Err(PgError::new("22001", message).hint("cast it to text instead"));
            }
            Self::Int2 | Self::Int4 | Self::Int8 => self.integer(text)?.to_string(),
            Self::Uuid => spelling::uuid(text).ok_or_else(|| self.invalid(text))?.to_string(),
            Self::Date | Self::Timestamp => self.date(text)?.to_string(),
            Self::Other(_) => return Err(self.unsupported()),
            _ => return Ok(None),
        };
        Ok(Some(standard).filter(|standard| standard != text))
    }

    fn integer(self, text: &str) -> Result<i64, PgError> {
        let number: i128 = text.trim_ascii().parse().map_err(|_| self.invalid(text))?;
        let fitted = match self {
            Self::Int2 => i16::try_from(number).map(i64::from),
            Self::Int4 => i32::try_from(number).map(i64::from),
            _ => i64::try_from(number),
        };
        fitted.map_err(|_| {
            PgError::new(
                "22003",
                format!("value {number} is out of range for type {}", self.name()),
            )
            .hint("use a wider integer type, or send the value as text")
        })
    }

    fn date(self, text: &str) -> Result<NaiveDate, PgError> {
        let mut trimmed = text.trim_ascii();
        let hyphenated;
        if trimmed.len() == 8 && trimmed.bytes().all(|byte| byte.is_ascii_digit()) {
            hyphenated = format!("{}-{}-{}", &trimmed[..4], &trimmed[4..6], &trimmed[6..]);
            trimmed = &hyphenated;
        }
        // A timestamp is rounded to microseconds, which can change its date.
        let max_digits = if self == Self::Timestamp { 6 } else { 9 };
        match Timestamp::parse(trimmed) {
            Some((timestamp, "")) if timestamp.fraction_digits() <= max_digits => {
                Ok(timestamp.date)
            }
            _ => Err(self.invalid(text)),
        }
    }

    /// Converts a binary value that is not a string to its standard spelling.
    fn decode(self, bytes: &[u8]) -> Option<String> {
        let date = |days: i64| {
            let date = NaiveDate::from_epoch_days((days + EPOCH_DAYS).try_into().ok()?)?;
            YEARS.contains(&date.year()).then(|| date.to_string())
        };
        let int4 = || bytes.try_into().map(i32::from_be_bytes).ok();
        let int8 = || bytes.try_into().map(i64::from_be_bytes).ok();
        match self {
            Self::Int2 => Some(i16::from_be_bytes(bytes.try_into().ok()?).to_string()),
            Self::Int4 => Some(int4()?.to_string()),
            Self::Int8 => Some(int8()?.to_string()),
            Self::Uuid => Some(Uuid::from_slice(bytes).ok()?.to_string()),
            Self::Date => date(int4()?.into()),
            Self::Timestamp => date(int8()?.div_euclid(MICROSECONDS_PER_DAY)),
            _ => None,
        }
    }

    fn expected(self) -> &'static str {
        match self {
            Self::Uuid => "send a UUID such as 7c9e6679-7425-40de-944b-e07fc1f90ae7",
            Self::Date | Self::Timestamp => {
                "send a date such as 2027-01-31, in the years 1 to 9999"
            }
            Self::Regclass => "send the sequence's name in the text format",
            _ => "send an integer in decimal digits",
        }
    }

    fn invalid(self, text: &str) -> PgError {
        let code = if self.is_date() { "22007" } else { "22P02" };
        let name = self.name();
        let text = excerpt(text);
        PgError::new(code, format!("invalid or unsupported input for type {name}: \"{text}\""))
            .hint(format!("{}, or cast to text to use the value as written", self.expected()))
    }

    fn unsupported(self) -> PgError {
        let message = match self {
            Self::Timestamp => "a timestamp cannot be used as text",
            Self::Other(TIMESTAMPTZ) => {
                "a timestamp with time zone is not supported, because its date and text depend on \
                 the session's time zone"
            }
            _ => return unsupported(&format!("a parameter with the type OID {}", self.oid())),
        };
        PgError::new("42804", message)
            .hint(format!("send a date, or a string such as '2027-01-31'; {}", check_spellings()))
    }
}

/// Returns the error for a type or cast that this server does not apply.
pub(crate) fn unsupported(what: &str) -> PgError {
    PgError::new("42804", format!("{what} is not supported")).hint(
        "use text, varchar, smallint, integer, bigint, uuid or date; an earlier release used the \
         value as written, so send the same characters as text to continue its counter",
    )
}

/// Returns the start of a client's text, for use in a message.
pub(crate) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(MAX_EXCERPT_CHARS) {
        Some((end, _)) => format!("{}...", visible(&text[..end])),
        None => visible(text).to_string(),
    }
}

/// A literal or a parameter, as the client sent it.
#[derive(Clone, Debug)]
pub(crate) struct Input {
    kind: Kind,
    /// `None` for NULL. A binary value is held in its standard spelling.
    text: Option<Arc<str>>,
    /// Whether the driver converted the value because this server described its type, so that the
    /// application's own spelling is unknown.
    is_converted: bool,
}

impl Input {
    pub(crate) fn literal(kind: Kind, text: Option<&str>) -> Self {
        Self { kind, text: text.map(Arc::from), is_converted: false }
    }

    /// Decodes a parameter. Its text is parsed only when it is used, because the catalog queries of
    /// drivers have parameters that this server ignores.
    pub(crate) fn read(
        bytes: Option<&[u8]>,
        ParameterType { kind, is_declared }: ParameterType,
        format: Format,
    ) -> Result<Self, PgError> {
        let Some(bytes) = bytes else { return Ok(Self::literal(kind, None)) };

        // String types are encoded alike in the text and binary formats. The exception is
        // `regclass`, whose binary form is a numeric OID.
        let is_string = (kind.is_string() && kind != Kind::Regclass) || kind.oid() == BPCHAR;
        if format == Format::Text || is_string {
            let text = std::str::from_utf8(bytes)
                .map_err(|_| PgError::new("22021", "parameter is not valid UTF-8"))?;
            // `char(n)` (`BPCHAR`) and `numeric` are not supported in general. However, the former
            // equals `text` if it has no padding, and the latter `bigint` if it is an integer.
            let kind = match kind {
                Kind::Other(BPCHAR) if !text.ends_with(' ') => Kind::Text,
                Kind::Other(NUMERIC) if text.parse::<i64>().is_ok() => Kind::Int8,
                kind => kind,
            };
            return Ok(Self::literal(kind, Some(text)));
        }

        if let Kind::Other(_) = kind {
            return Err(kind.unsupported());
        }
        let text = kind.decode(bytes).ok_or_else(|| {
            let message = format!("cannot decode a binary parameter of type {}", kind.name());
            PgError::new("22P03", message).hint(kind.expected())
        })?;
        // If the client did not declare the type, its driver has converted the value to the type
        // that this server described, so the application's own spelling is lost.
        Ok(Self { kind, text: Some(text.into()), is_converted: !is_declared })
    }

    /// Parses the input as its type and applies `casts` in order. Returns `None` for NULL.
    pub(crate) fn evaluate(&self, casts: &[Kind]) -> Result<Option<Datum>, PgError> {
        let Some(sent) = &self.text else { return Ok(None) };
        let mut datum = Datum {
            kind: Kind::Unknown,
            text: sent.clone(),
            sent: sent.clone(),
            parsed_as: None,
            is_converted: self.is_converted,
        };
        for kind in [self.kind].iter().chain(casts) {
            datum.cast(*kind)?;
        }
        if datum.kind == Kind::Timestamp {
            return Err(datum.kind.unsupported());
        }
        Ok(Some(datum))
    }
}

/// The type of a prepared statement's parameter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ParameterType {
    pub(crate) kind: Kind,
    /// Whether the client chose the type.
    pub(crate) is_declared: bool,
}

/// The value of an argument that is not NULL.
#[derive(Clone, Debug)]
pub(crate) struct Datum {
    pub(crate) kind: Kind,
    /// The result of `::text`.
    pub(crate) text: Arc<str>,
    /// The text before any type was applied, which is what earlier releases used.
    pub(crate) sent: Arc<str>,
    /// [`Kind::Uuid`] or [`Kind::Date`], if the value has had that type.
    pub(crate) parsed_as: Option<Kind>,
    /// See [`Input::is_converted`].
    pub(crate) is_converted: bool,
}

impl Datum {
    /// Converts the value to the type `to`, and rewrites its text in that type's standard spelling.
    fn cast(&mut self, to: Kind) -> Result<(), PgError> {
        let from = self.kind;
        // Only the date of a timestamp is kept, so its text would differ from PostgreSQL's.
        if from == Kind::Timestamp && to.is_string() {
            return Err(from.unsupported());
        }

        let is_allowed = match (from, to) {
            // Only a name can identify a sequence here. PostgreSQL would read an integer as an OID.
            (_, Kind::Regclass) => from.is_string(),
            (Kind::Regclass, _) => to.is_string(),
            _ if from == to || from.is_string() || to.is_string() => true,
            _ => (from.is_integer() && to.is_integer()) || (from.is_date() && to.is_date()),
        };
        if !is_allowed {
            let message = format!("cannot cast type {} to {}", from.name(), to.name());
            return Err(PgError::new("42846", message).hint(to.expected()));
        }

        if let Some(standard) = to.input(&self.text)? {
            self.text = standard.into();
        }
        self.kind = to;
        // A UUID or date may have counters under other spellings. Remember the type, so that they
        // are still looked up after a further cast to text.
        if matches!(to, Kind::Uuid | Kind::Date) {
            self.parsed_as = Some(to);
        }
        Ok(())
    }

    /// Returns the value for a result or a comparison.
    pub(crate) fn into_value(self) -> Value {
        match self.kind.is_integer().then(|| self.text.parse()) {
            Some(Ok(number)) => Value::Integer(number),
            _ => Value::Text(self.text),
        }
    }
}

/// Reads `bytes` as a parameter in both formats and casts it. Each selector chooses a type.
///
/// # Panics
///
/// Panics if casting the result's text to its type changes it.
#[cfg(any(test, fuzzing))]
pub(crate) fn check_parameter(selectors: [u8; 2], bytes: &[u8]) {
    let [kind, cast] = selectors.map(|selector| KINDS[usize::from(selector) % KINDS.len()].0);
    for format in [Format::Text, Format::Binary] {
        let input = Input::read(Some(bytes), ParameterType { kind, is_declared: true }, format);
        if let Ok(Some(datum)) = input.and_then(|input| input.evaluate(&[cast])) {
            assert!(matches!(cast.input(&datum.text), Ok(None)), "{datum:?}");
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn binary(kind: Kind, bytes: &[u8]) -> Result<String, &'static str> {
        let parameter = ParameterType { kind, is_declared: true };
        let input = Input::read(Some(bytes), parameter, Format::Binary);
        let casts = if kind == Kind::Timestamp { &[Kind::Date][..] } else { &[] };
        let datum = input.and_then(|input| input.evaluate(casts)).map_err(|error| error.code)?;
        Ok(datum.unwrap().text.to_string())
    }

    #[test]
    fn binary_values_have_the_standard_spelling() {
        let uuid = "abababab-abab-abab-abab-abababababab";
        assert_eq!(binary(Kind::Uuid, &[0xAB; 16]).unwrap(), uuid);
        assert_eq!(binary(Kind::Int2, &[0xFF; 2]).unwrap(), "-1");
        assert_eq!(binary(Kind::Date, &[0; 4]).unwrap(), "2000-01-01");
        assert_eq!(binary(Kind::Timestamp, &[0xFF; 8]).unwrap(), "1999-12-31");
    }

    #[test]
    fn malformed_and_infinite_binary_values_are_rejected() {
        assert_eq!(binary(Kind::Uuid, &[0xAB; 15]), Err("22P03"));
        assert_eq!(binary(Kind::Int8, &[0; 4]), Err("22P03"));
        assert_eq!(binary(Kind::Date, &i32::MAX.to_be_bytes()), Err("22P03"));
        assert_eq!(binary(Kind::Timestamp, &i64::MIN.to_be_bytes()), Err("22P03"));
        assert_eq!(binary(Kind::Other(TIMESTAMPTZ), &[0; 8]), Err("42804"));
    }

    proptest! {
        #[test]
        fn every_result_has_the_standard_spelling(
            selectors: [u8; 2],
            text in "(2027-03-01|[T :.+Z{}-]|00|é|.){0,8}",
        ) {
            check_parameter(selectors, text.as_bytes());
        }
    }
}
