//! Zero-copy framing of requests: RESP arrays and inline commands.

const MAX_ARGUMENTS: usize = 64;
/// The size limit of one argument or inline command.
const MAX_ARGUMENT_BYTES: usize = 1024;
/// An upper bound on the size of an incomplete request.
pub(super) const MAX_BYTES: usize = (MAX_ARGUMENTS + 1) * (MAX_ARGUMENT_BYTES + 16);

/// A framing error. The connection must close because the next request cannot be located.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Malformed {
    #[error("expected an array of bulk strings or an inline command")]
    Syntax,
    #[error("request has more than {MAX_ARGUMENTS} arguments")]
    Arguments,
    #[error("argument or inline command exceeds {MAX_ARGUMENT_BYTES} bytes")]
    TooLong,
    #[error("this looks like TLS, which is not enabled on this server")]
    Tls,
    /// A PostgreSQL client never sends a newline, so it would otherwise hang.
    #[error("this port is for Redis clients, not for PostgreSQL")]
    Postgres,
    /// Closing the connection stops a web page from smuggling commands in an HTTP request body.
    #[error("this port is for Redis clients, not for HTTP")]
    Http,
}

/// A parsed value and the remaining input, or `None` if the input is incomplete.
type Read<'a, T> = Result<Option<(T, &'a [u8])>, Malformed>;

/// An iterator over a request's command name and arguments, borrowed from the input buffer.
#[derive(Clone, Debug)]
pub(super) struct Arguments<'a> {
    rest: &'a [u8],
    count: usize,
    is_inline: bool,
}

impl<'a> Arguments<'a> {
    /// Returns the first request in `input` and its length, or `None` if it is incomplete.
    ///
    /// Retrying with more input is cheap, because argument contents are skipped by length.
    pub(super) fn read(input: &'a [u8]) -> Result<Option<(Self, usize)>, Malformed> {
        match input.first() {
            None => Ok(None),
            Some(b'*') => Self::read_array(input),
            Some(0x16) => Err(Malformed::Tls),
            Some(0) => Err(Malformed::Postgres),
            Some(_) => Self::read_line(input),
        }
    }

    fn read_array(input: &'a [u8]) -> Result<Option<(Self, usize)>, Malformed> {
        let Some((count, first)) = read_length(&input[1..])? else { return Ok(None) };
        if count > MAX_ARGUMENTS {
            return Err(Malformed::Arguments);
        }
        let mut rest = first;
        for _ in 0..count {
            let Some((_, next)) = read_bulk(rest)? else { return Ok(None) };
            rest = next;
        }
        let arguments = Self { rest: first, count, is_inline: false };
        Ok(Some((arguments, input.len() - rest.len())))
    }

    fn read_line(input: &'a [u8]) -> Result<Option<(Self, usize)>, Malformed> {
        let Some(end) = input.iter().take(MAX_ARGUMENT_BYTES).position(|byte| *byte == b'\n')
        else {
            return if input.len() < MAX_ARGUMENT_BYTES {
                Ok(None)
            } else {
                Err(Malformed::TooLong)
            };
        };
        let line = &input[..end];
        if words(line).last().is_some_and(|word| word.starts_with(b"HTTP/")) {
            return Err(Malformed::Http);
        }
        let count = words(line).count();
        if count > MAX_ARGUMENTS {
            return Err(Malformed::Arguments);
        }
        Ok(Some((Self { rest: line, count, is_inline: true }, end + 1)))
    }
}

impl<'a> Iterator for Arguments<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        self.count = self.count.checked_sub(1)?;
        let (argument, rest) = if self.is_inline {
            let word = words(self.rest).next()?;
            let text = self.rest.trim_ascii_start();
            (word, &text[word.len()..])
        } else {
            read_bulk(self.rest).ok()??
        };
        self.rest = rest;
        Some(argument)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.count, Some(self.count))
    }
}

impl ExactSizeIterator for Arguments<'_> {}

fn words(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty())
}

fn read_bulk(input: &[u8]) -> Read<'_, &[u8]> {
    match input.first() {
        None => return Ok(None),
        Some(b'$') => {}
        Some(_) => return Err(Malformed::Syntax),
    }
    let Some((length, text)) = read_length(&input[1..])? else { return Ok(None) };
    if length > MAX_ARGUMENT_BYTES {
        return Err(Malformed::TooLong);
    }
    let Some((text, rest)) = text.split_at_checked(length) else { return Ok(None) };
    Ok(after_crlf(rest)?.map(|rest| (text, rest)))
}

/// Reads a length of up to five digits, followed by CRLF.
fn read_length(input: &[u8]) -> Read<'_, usize> {
    let mut length = 0;
    for (at, byte) in input.iter().enumerate() {
        match byte {
            b'0'..=b'9' if at < 5 => length = length * 10 + usize::from(byte - b'0'),
            b'\r' if at > 0 => return Ok(after_crlf(&input[at..])?.map(|rest| (length, rest))),
            _ => return Err(Malformed::Syntax),
        }
    }
    Ok(None)
}

fn after_crlf(input: &[u8]) -> Result<Option<&[u8]>, Malformed> {
    match input {
        [b'\r', b'\n', rest @ ..] => Ok(Some(rest)),
        [] | [b'\r'] => Ok(None),
        _ => Err(Malformed::Syntax),
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn array(arguments: &[Vec<u8>]) -> Vec<u8> {
        let mut request = format!("*{}\r\n", arguments.len()).into_bytes();
        for argument in arguments {
            request.extend(format!("${}\r\n", argument.len()).bytes());
            request.extend(argument);
            request.extend(b"\r\n");
        }
        request
    }

    fn all(arguments: Arguments<'_>) -> Vec<Vec<u8>> {
        let count = arguments.len();
        let all: Vec<_> = arguments.map(<[u8]>::to_vec).collect();
        assert_eq!(all.len(), count);
        all
    }

    fn error(input: &[u8]) -> Malformed {
        Arguments::read(input).unwrap_err()
    }

    #[test]
    fn parses_inline_commands() {
        for line in [&b"INCR orders\r\n"[..], b"  INCR\torders \n"] {
            let (arguments, length) = Arguments::read(line).unwrap().unwrap();
            assert_eq!(
                (all(arguments), length),
                (vec![b"INCR".to_vec(), b"orders".to_vec()], line.len())
            );
        }
        for nothing in [&b"\r\n"[..], b"*0\r\n"] {
            assert_eq!(Arguments::read(nothing).unwrap().unwrap().0.len(), 0);
        }
    }

    #[test]
    fn malformed_prefixes_are_rejected_immediately() {
        for garbage in
            ["*x", "*-1\r\n", "*1\r\n:1\r\n", "*1\r\n$-1\r\n", "*1\r\n$1\r\nab", "*\r\n", "*000001"]
        {
            assert_eq!(error(garbage.as_bytes()), Malformed::Syntax, "{garbage:?}");
        }
        assert_eq!(error(b"*65\r\n"), Malformed::Arguments);
        assert_eq!(error(&[&b"a ".repeat(65)[..], b"\n"].concat()), Malformed::Arguments);
        assert_eq!(error(b"*1\r\n$1025\r\n"), Malformed::TooLong);
        assert_eq!(error(&[b'x'; 1024]), Malformed::TooLong);
        assert_eq!(error(b"\x16\x03\x01"), Malformed::Tls);
        assert_eq!(error(b"POST / HTTP/1.1\r\n"), Malformed::Http);
        // The SSLRequest that psql sends first.
        assert_eq!(error(b"\0\0\0\x08\x04\xd2\x16\x2f"), Malformed::Postgres);
    }

    proptest! {
        #[test]
        fn requests_round_trip_when_fed_byte_by_byte(
            requests in vec(vec(vec(any::<u8>(), 0..40), 0..6), 1..5),
        ) {
            let sent: Vec<u8> = requests.iter().flat_map(|arguments| array(arguments)).collect();
            let (mut held, mut read) = (Vec::new(), Vec::new());
            for byte in sent {
                held.push(byte);
                if let Some((arguments, length)) = Arguments::read(&held).unwrap() {
                    prop_assert_eq!(length, held.len(), "the request must end at the last byte");
                    read.push(all(arguments));
                    held.clear();
                }
            }
            prop_assert_eq!(read, requests);
        }

        #[test]
        fn arbitrary_input_stays_in_bounds(
            garbage in prop_oneof![
                vec(any::<u8>(), 0..200),
                vec(prop::sample::select(b"*$\r\n0123 aI".to_vec()), 0..200),
            ],
        ) {
            if let Ok(Some((arguments, length))) = Arguments::read(&garbage) {
                prop_assert!(length <= garbage.len());
                all(arguments);
            }
        }
    }
}
