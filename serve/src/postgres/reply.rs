//! Encoding of server messages.

use super::error::PgError;
use super::statement::Column;
use super::value::{Format, Value};

/// The transaction status reported to the client. Transactions do not affect ID allocation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Transaction {
    #[default]
    None = b'I',
    Open = b'T',
    /// A statement failed, and the client must roll back before continuing.
    Failed = b'E',
}

/// The messages that have no body.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum Done {
    Parse = b'1',
    Bind = b'2',
    Close = b'3',
    EmptyQuery = b'I',
    NoData = b'n',
    PortalSuspended = b's',
}

/// Appends messages to an output buffer.
pub(crate) struct Reply<'a>(pub(crate) &'a mut Vec<u8>);

impl Reply<'_> {
    /// Writes a message header, followed by the content that `body` appends.
    pub(crate) fn message(&mut self, kind: u8, body: impl FnOnce(&mut Vec<u8>)) {
        self.0.push(kind);
        sized(self.0, 4, body);
    }

    pub(crate) fn done(&mut self, done: Done) {
        self.message(done as u8, |_| ());
    }

    pub(crate) fn ready(&mut self, transaction: Transaction) {
        self.message(b'Z', |body| body.push(transaction as u8));
    }

    /// Writes `CommandComplete`.
    pub(crate) fn complete(&mut self, tag: &str) {
        self.message(b'C', |body| text(body, tag));
    }

    pub(crate) fn error(&mut self, error: &PgError) {
        self.error_response("ERROR", error);
    }

    /// Writes an error that closes the connection.
    pub(crate) fn fatal(&mut self, error: &PgError) {
        self.error_response("FATAL", error);
    }

    fn error_response(&mut self, severity: &str, error: &PgError) {
        self.message(b'E', |body| {
            let hint = error.hint.as_deref().map(|hint| (b'H', hint));
            let fields = [(b'S', severity), (b'V', severity), (b'C', error.code)];
            for (kind, field) in fields.into_iter().chain([(b'M', &*error.message)]).chain(hint) {
                body.push(kind);
                text(body, field);
            }
            body.push(0);
        });
    }

    /// Writes `ParameterDescription`.
    pub(crate) fn parameters(&mut self, types: &[u32]) {
        self.message(b't', |body| {
            count(body, types.len());
            body.extend(types.iter().flat_map(|oid| oid.to_be_bytes()));
        });
    }

    pub(crate) fn columns(&mut self, columns: &[Column], formats: &Formats) {
        self.message(b'T', |body| {
            count(body, columns.len());
            for (index, column) in columns.iter().enumerate() {
                text(body, &column.name);
                // The table OID and attribute number are zero for computed columns.
                body.extend([0; 6]);
                body.extend((column.kind as u32).to_be_bytes());
                body.extend(column.kind.length().to_be_bytes());
                body.extend((-1_i32).to_be_bytes());
                body.extend((formats.of(index) as u16).to_be_bytes());
            }
        });
    }

    pub(crate) fn row(
        &mut self,
        columns: &[Column],
        formats: &Formats,
        mut value: impl FnMut(usize) -> Value,
    ) {
        self.message(b'D', |body| {
            count(body, columns.len());
            for (index, column) in columns.iter().enumerate() {
                match value(index) {
                    Value::Null => body.extend((-1_i32).to_be_bytes()),
                    value => sized(body, 0, |body| {
                        value.write(column.kind, formats.of(index), body);
                    }),
                }
            }
        });
    }
}

/// Format codes by column. An empty list means text, and a single code applies to all columns.
#[derive(Clone, Debug, Default)]
pub(crate) struct Formats(pub(crate) Vec<Format>);

impl Formats {
    pub(crate) fn of(&self, index: usize) -> Format {
        match self.0.as_slice() {
            [one] => *one,
            items => items.get(index).copied().unwrap_or_default(),
        }
    }
}

/// Writes length-prefixed content. `own` is added to the length, for prefixes that count
/// themselves.
fn sized(output: &mut Vec<u8>, own: usize, write: impl FnOnce(&mut Vec<u8>)) {
    let start = output.len() + 4;
    output.extend([0; 4]);
    write(output);
    // The request size limit keeps every message far below 2 GiB.
    let length = u32::try_from(output.len() - start + own).unwrap_or(u32::MAX);
    output[start - 4..start].copy_from_slice(&length.to_be_bytes());
}

fn count(output: &mut Vec<u8>, count: usize) {
    output.extend(u16::try_from(count).unwrap_or(u16::MAX).to_be_bytes());
}

/// Writes a NUL-terminated string.
pub(crate) fn text(output: &mut Vec<u8>, text: &str) {
    // Drop embedded NULs, which would let the rest of the string inject another field.
    output.extend(text.bytes().filter(|byte| *byte != 0));
    output.push(0);
}
