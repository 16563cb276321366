//! Parsing of Redis commands.

use super::async_command::{AsyncCommand, LookupKind};
use super::error::RedisError;
use super::reply::Version;
use super::request::Arguments;

#[derive(Clone, Debug)]
pub(super) enum Command<'a> {
    /// A command that may wait for the store.
    Async(AsyncCommand<'a>),
    Ping(Option<&'a [u8]>),
    Echo(&'a [u8]),
    Hello {
        version: Option<Version>,
        password: Option<&'a [u8]>,
    },
    Auth(&'a [u8]),
    Multi,
    Exec,
    Discard,
    Info,
    /// `COMMAND`, which returns an empty list. redis-cli has built-in help.
    Help,
    /// `CLIENT ID`.
    Id,
    /// A command that is acknowledged but has no effect.
    NoOp,
    /// The GET that `StackExchange.Redis` sends while connecting. It returns nil without reading
    /// the store, so that the client can connect during an outage.
    TieBreaker,
    Quit,
}

const CANNOT_SET: &str = "cannot set a sequence: IDs only move forward; hint: use `lseq advance`";
const CANNOT_DELETE: &str =
    "cannot delete or rename a sequence; hint: `lseq drop` retires one permanently";
const CANNOT_EXPIRE: &str = "a sequence never expires, so no expiry was set; hint: remove the \
    expiry; for daily numbers, use a per-key sequence with the date as the key";
const CANNOT_EXPIRE_KEY: &str = "a key never expires, so no expiry was set; hint: remove the \
    expiry; the key keeps its value, and each new key starts its own counter";
const INVALID_INCREMENT: &str =
    "the increment must be a positive integer; hint: use INCR or INCRBY";
const INVALID_VERSION: &str = "unsupported protocol version; hint: use 2 or 3";
const INVALID_DATABASE: &str = "only database 0 exists; hint: omit the database, and use \
    distinct sequence names per application";

impl<'a> Command<'a> {
    /// Parses a non-empty request.
    pub(super) fn read(mut request: Arguments<'a>) -> Result<Self, RedisError> {
        let word = request.next().unwrap_or_default();
        let mut buffer = [0; 16];
        let command = match uppercase(word, &mut buffer) {
            b"INCR" => {
                let [name] = exactly(word, request)?;
                Self::Async(AsyncCommand::Allocate { name, count: 1 })
            }
            b"INCRBY" => {
                let [name, count] = exactly(word, request)?;
                Self::Async(AsyncCommand::Allocate { name, count: read_count(count)? })
            }
            // Only the forms of SET that leave an existing value alone are accepted, because
            // overwriting a counter could repeat IDs.
            b"SETNX" => {
                let [name, value] = exactly(word, request)?;
                Self::Async(AsyncCommand::SetIfAbsent { name, value, integer_reply: true })
            }
            b"SET" => {
                Self::Async(set_if_absent(request).ok_or_else(|| RedisError::new(CANNOT_SET))?)
            }

            // The StackExchange.Redis client reads this key while connecting. It is answered
            // without the store, so that the client can connect during an outage.
            b"GET" if request.clone().eq([b"__Booksleeve_TieBreak"]) => Self::TieBreaker,
            b"GET" => Self::parse_lookup(word, request, LookupKind::Get)?,
            b"MGET" => Self::parse_lookup(word, request, LookupKind::MultiGet)?,
            b"EXISTS" => Self::parse_lookup(word, request, LookupKind::Exists)?,
            b"TYPE" => Self::parse_lookup(word, request, LookupKind::Type)?,
            b"TTL" | b"PTTL" => Self::parse_lookup(word, request, LookupKind::TimeToLive)?,

            b"PING" if request.len() == 0 => Self::Ping(None),
            b"PING" => exactly(word, request).map(|[text]| Self::Ping(Some(text)))?,
            b"ECHO" => exactly(word, request).map(|[text]| Self::Echo(text))?,
            b"HELLO" => hello(request)?,
            // The user name is ignored: all users share one password.
            b"AUTH" if request.len() == 2 => Self::Auth(request.last().unwrap_or_default()),
            b"AUTH" => exactly(word, request).map(|[password]| Self::Auth(password))?,
            b"SELECT" => match exactly(word, request)? {
                [b"0"] => Self::NoOp,
                [_] => return Err(RedisError::new(INVALID_DATABASE)),
            },

            b"MULTI" => exactly(word, request).map(|[]| Self::Multi)?,
            b"EXEC" => exactly(word, request).map(|[]| Self::Exec)?,
            b"DISCARD" => exactly(word, request).map(|[]| Self::Discard)?,

            b"INFO" => Self::Info,
            b"COMMAND" | b"CLIENT" => subcommand(word, request)?,
            b"QUIT" => Self::Quit,
            other => return Err(unsupported(other, word, request.next())),
        };
        Ok(command)
    }

    fn parse_lookup(
        word: &[u8],
        names: Arguments<'a>,
        kind: LookupKind,
    ) -> Result<Self, RedisError> {
        let takes_several = matches!(kind, LookupKind::MultiGet | LookupKind::Exists);
        if names.len() == 0 || names.len() > 1 && !takes_several {
            return Err(wrong_arity(word));
        }
        Ok(Self::Async(AsyncCommand::Lookup { kind, names }))
    }
}

/// Parses the arguments of `SET name value NX`. An expiry is ignored, as Redis ignores it for an
/// existing key. Returns `None` for any other form of SET.
fn set_if_absent(mut request: Arguments<'_>) -> Option<AsyncCommand<'_>> {
    let name = request.next()?;
    let value = request.next()?;

    let mut has_nx = false;
    while let Some(option) = request.next() {
        match uppercase(option, &mut [0; 16]) {
            b"NX" => has_nx = true,
            b"KEEPTTL" => {}
            b"EX" | b"PX" | b"EXAT" | b"PXAT" => {
                str::from_utf8(request.next()?).ok()?.parse::<u64>().ok()?;
            }
            _ => return None,
        }
    }
    has_nx.then_some(AsyncCommand::SetIfAbsent { name, value, integer_reply: false })
}

fn hello(mut request: Arguments<'_>) -> Result<Command<'_>, RedisError> {
    let version = match request.next() {
        None => None,
        Some(b"2") => Some(Version::Two),
        Some(b"3") => Some(Version::Three),
        Some(_) => return Err(RedisError::with_code("NOPROTO", INVALID_VERSION)),
    };

    let mut password = None;
    while let Some(option) = request.next() {
        match (uppercase(option, &mut [0; 16]), request.next(), request.len()) {
            (b"AUTH", Some(_user), 1..) => password = request.next(),
            (b"SETNAME", Some(_name), _) => {}
            _ => {
                return Err(RedisError::new(format!(
                    "syntax error in HELLO option '{}'",
                    excerpt(option)
                )));
            }
        }
    }
    Ok(Command::Hello { version, password })
}

fn subcommand<'a>(word: &'a [u8], mut request: Arguments<'a>) -> Result<Command<'a>, RedisError> {
    let name = request.next().unwrap_or_default();
    match (uppercase(word, &mut [0; 16]), uppercase(name, &mut [0; 16])) {
        (b"COMMAND", b"") => Ok(Command::Help),
        (b"CLIENT", b"ID") => Ok(Command::Id),
        (b"CLIENT", b"SETNAME" | b"SETINFO") => Ok(Command::NoOp),
        _ => Err(RedisError::new(format!(
            "unknown subcommand '{}' of '{}'",
            excerpt(name),
            excerpt(word)
        ))),
    }
}

/// Parses the count of INCRBY. Zero is rejected: Redis treats it as a read, whose result could be
/// mistaken for a new ID.
fn read_count(count: &[u8]) -> Result<u64, RedisError> {
    let number = str::from_utf8(count).ok().and_then(|count| count.parse::<i64>().ok());
    match number.map(u64::try_from) {
        Some(Ok(0)) => {
            Err(RedisError::new("requested 0 IDs; hint: use GET to read the high-water mark"))
        }
        Some(Ok(count)) => Ok(count),
        Some(Err(_)) => Err(RedisError::new(INVALID_INCREMENT)),
        None => Err(RedisError::new("value is not an integer or out of range")),
    }
}

/// Returns the error for an unsupported command.
fn unsupported(name: &[u8], word: &[u8], first_argument: Option<&[u8]>) -> RedisError {
    let reason = match name {
        b"SETEX" | b"PSETEX" | b"GETSET" | b"MSET" | b"MSETNX" | b"APPEND" | b"SETRANGE" => {
            CANNOT_SET
        }
        b"DEL" | b"UNLINK" | b"GETDEL" | b"RENAME" | b"RENAMENX" | b"FLUSHALL" | b"FLUSHDB" => {
            CANNOT_DELETE
        }
        b"EXPIRE" | b"PEXPIRE" | b"EXPIREAT" | b"PEXPIREAT" | b"PERSIST" | b"GETEX" => {
            let is_key = first_argument.is_some_and(|name| name.contains(&b':'));
            if is_key { CANNOT_EXPIRE_KEY } else { CANNOT_EXPIRE }
        }
        b"DECR" | b"DECRBY" | b"INCRBYFLOAT" => INVALID_INCREMENT,
        _ => &format!("unknown command '{}'; hint: {}", excerpt(word), alternative(name)),
    };
    RedisError::new(reason)
}

/// Returns the hint for an unknown command.
fn alternative(name: &[u8]) -> &'static str {
    match name {
        b"HINCRBY" | b"HGET" => {
            "this server has no hashes; load the hash's values into a per-key sequence with \
             `lseq import`, then use `INCR NAME:KEY` and `GET NAME:KEY`"
        }
        b"CLUSTER" | b"SENTINEL" => "configure the client for a standalone Redis server",
        _ => "this server only issues IDs, with INCR and INCRBY",
    }
}

/// Returns exactly `N` arguments, or an arity error.
fn exactly<'a, const N: usize>(
    word: &[u8],
    request: Arguments<'a>,
) -> Result<[&'a [u8]; N], RedisError> {
    if request.len() != N {
        return Err(wrong_arity(word));
    }
    let mut arguments = [&[][..]; N];
    arguments.iter_mut().zip(request).for_each(|(place, argument)| *place = argument);
    Ok(arguments)
}

fn wrong_arity(word: &[u8]) -> RedisError {
    let command = excerpt(word).to_lowercase();
    RedisError::new(format!("wrong number of arguments for '{command}' command"))
}

/// Uppercases `word` into `buffer`. A word too long to be a command is returned unchanged.
fn uppercase<'b>(word: &'b [u8], buffer: &'b mut [u8; 16]) -> &'b [u8] {
    let Some(upper) = buffer.get_mut(..word.len()) else { return word };
    upper.copy_from_slice(word);
    upper.make_ascii_uppercase();
    upper
}

/// Truncates client input for use in an error message.
fn excerpt(word: &[u8]) -> String {
    String::from_utf8_lossy(word).chars().take(64).collect()
}
