//! Reads a history line by line.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::event::{Event, FORMAT};

/// A file or in-memory buffer that holds part of a history.
#[derive(Clone, Debug)]
pub struct Source {
    name: String,
    content: Content,
}

#[derive(Clone, Debug)]
enum Content {
    File(PathBuf),
    Bytes(Arc<[u8]>),
}

impl Source {
    /// Creates a source from a file. A check reads it once, and again to locate any duplicates.
    pub fn file(path: impl AsRef<Path>) -> Self {
        let path = path.as_ref();
        Self { name: path.display().to_string(), content: Content::File(path.to_owned()) }
    }

    /// Creates an in-memory source. `name` identifies it in reports and errors.
    pub fn bytes(name: impl Into<String>, lines: impl Into<Arc<[u8]>>) -> Self {
        Self { name: name.into(), content: Content::Bytes(lines.into()) }
    }

    /// Returns the name used in reports, which for a file is its path.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the size in bytes, or 0 if it is unknown.
    pub(super) fn size(&self) -> u64 {
        match &self.content {
            Content::File(path) => std::fs::metadata(path).map_or(0, |file| file.len()),
            Content::Bytes(bytes) => bytes.len() as u64,
        }
    }

    pub(super) fn lines(&self) -> Result<Lines<'_>, HistoryError> {
        let input: Box<dyn BufRead> = match &self.content {
            Content::File(path) => {
                let file = open(path).map_err(|error| self.unreadable(error))?;
                Box::new(BufReader::with_capacity(BUFFER_SIZE, file))
            }
            Content::Bytes(bytes) => Box::new(Cursor::new(bytes.clone())),
        };
        Ok(Lines { source: self, input, text: Vec::new(), number: 0, bytes: 0 })
    }

    /// Fails unless the source is empty or starts with a `process` event or a torn line.
    pub(super) fn check_header(&self) -> Result<(), HistoryError> {
        let mut lines = self.lines()?;
        let Some((line, _)) = lines.next()? else { return Ok(()) };
        match line.event() {
            Ok(Event::Process(_)) => Ok(()),
            Ok(_) => Err(self.malformed(line.number, MISSING_HEADER)),
            Err(_) if line.is_torn() => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn unreadable(&self, error: io::Error) -> HistoryError {
        HistoryError::Unreadable { file: self.name.clone(), source: error }
    }

    pub(super) fn malformed(&self, line: u32, problem: impl Into<String>) -> HistoryError {
        HistoryError::Malformed { file: self.name.clone(), line, problem: problem.into() }
    }
}

pub(super) const MISSING_HEADER: &str = "the first line is not a `process` event";

/// Opens a regular file. A pipe could block on open and cannot be read twice.
fn open(path: &Path) -> io::Result<File> {
    let kind = std::fs::metadata(path)?.file_type();
    if kind.is_dir() {
        return Err(io::Error::new(io::ErrorKind::IsADirectory, "the path is a directory"));
    }
    if !kind.is_file() {
        let problem = "not a regular file; a history may need to be read twice";
        return Err(io::Error::new(io::ErrorKind::NotSeekable, problem));
    }
    File::open(path)
}

const BUFFER_SIZE: usize = 1 << 18;

/// Far longer than any event. Bounds memory use on files that are not histories.
const MAX_LINE_BYTES: u64 = 1 << 16;

/// Byte order marks can start any line, because files may have been concatenated.
const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";
const UTF16_BOMS: [&[u8]; 2] = [b"\xff\xfe", b"\xfe\xff"];

/// The lines of a source, one at a time.
pub(super) struct Lines<'a> {
    source: &'a Source,
    input: Box<dyn BufRead>,
    text: Vec<u8>,
    number: u32,
    bytes: u64,
}

/// A line without its newline, and without the trailing NUL bytes that a host crash can leave.
#[derive(Clone, Copy)]
pub(super) struct Line<'a> {
    source: &'a Source,
    pub(super) number: u32,
    pub(super) text: &'a [u8],
    /// Whether the line ended with a newline. Only the last line of a file can lack one.
    pub(super) complete: bool,
    /// Whether `text` was truncated to [`MAX_LINE_BYTES`] bytes.
    long: bool,
}

/// What followed the first [`MAX_LINE_BYTES`] bytes of a line.
struct Skipped {
    has_newline: bool,
    /// Whether it had any byte other than NUL.
    has_text: bool,
}

impl Lines<'_> {
    /// Returns the next non-blank line and the total number of bytes read.
    pub(super) fn next(&mut self) -> Result<Option<(Line<'_>, u64)>, HistoryError> {
        let read = loop {
            let read = self.read()?;
            if read == 0 {
                return Ok(None);
            }
            // Skip blank lines, which come from editors. A line that reaches the limit may have
            // text beyond it, so it does not count as blank.
            if read == MAX_LINE_BYTES || !self.text.iter().all(u8::is_ascii_whitespace) {
                break read;
            }
        };

        let number = self.number;
        let mut complete = self.text.pop_if(|last| *last == b'\n').is_some();
        let mut long = !complete && read == MAX_LINE_BYTES;

        // A crash of the host can leave NUL bytes at the end of a line.
        let length = self.text.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        self.text.truncate(length);

        // The line has reached the limit, but may be a whole or partial event that is followed only
        // by NUL bytes. Read the rest to find out. Any other long line is an error anyway.
        if long && (is_event(&self.text) || is_event_prefix(&self.text)) {
            let skipped = self.skip_line().map_err(|error| self.source.unreadable(error))?;
            complete = skipped.has_newline;
            long = skipped.has_text;
        }

        let line = Line { source: self.source, number, text: &self.text, complete, long };
        Ok(Some((line, self.bytes)))
    }

    /// Reads at most [`MAX_LINE_BYTES`] bytes of a line and strips any byte order mark. Returns the
    /// number of bytes consumed, which is 0 at the end of the input.
    fn read(&mut self) -> Result<u64, HistoryError> {
        self.text.clear();
        let mut input = (&mut self.input).take(MAX_LINE_BYTES);
        let read = input
            .read_until(b'\n', &mut self.text)
            .map_err(|error| self.source.unreadable(error))? as u64;
        if read == 0 {
            return Ok(0);
        }

        let Some(number) = self.number.checked_add(1) else {
            return Err(self.source.malformed(u32::MAX, "the file has too many lines; split it"));
        };
        self.number = number;
        self.bytes += read;

        if self.text.starts_with(UTF8_BOM) {
            self.text.drain(..UTF8_BOM.len());
        }
        if UTF16_BOMS.iter().any(|bom| self.text.starts_with(bom)) {
            return Err(self.source.malformed(number, "the file is UTF-16; save it as UTF-8"));
        }
        Ok(read)
    }

    /// Skips the rest of a line.
    fn skip_line(&mut self) -> io::Result<Skipped> {
        let mut has_text = false;
        let mut rest = Vec::new();
        loop {
            rest.clear();
            let read = (&mut self.input).take(MAX_LINE_BYTES).read_until(b'\n', &mut rest)?;
            self.bytes += read as u64;

            let has_newline = rest.pop_if(|last| *last == b'\n').is_some();
            has_text |= rest.iter().any(|byte| *byte != 0);
            if has_newline || read == 0 {
                return Ok(Skipped { has_newline, has_text });
            }
        }
    }
}

impl<'a> Line<'a> {
    /// Parses the line as an event.
    pub(super) fn event(&self) -> Result<Event<'a>, HistoryError> {
        let malformed = |problem: &str| self.source.malformed(self.number, problem);
        if self.long {
            return Err(malformed("the line is too long for an event"));
        }

        let event =
            serde_json::from_slice(self.text).map_err(|error| malformed(&self.problem(&error)))?;
        if has_array(self.text) {
            return Err(malformed("unexpected array in an event"));
        }

        match event {
            Event::Process(process) if process.format != FORMAT => {
                let format = process.format;
                Err(malformed(&format!("unsupported format {format}; this version reads {FORMAT}")))
            }
            event => Ok(event),
        }
    }

    /// Describes a parse error, blaming the encoding if the line looks like JSON but is not UTF-8.
    fn problem(&self, error: &serde_json::Error) -> String {
        let is_encoded = !self.text.starts_with(b"{") || str::from_utf8(self.text).is_ok();
        if is_encoded || error.is_eof() {
            return sanitize(error);
        }
        "invalid UTF-8; save the file as UTF-8".to_owned()
    }

    /// Returns whether the line could be an event truncated by a crash.
    pub(super) fn is_torn(&self) -> bool {
        !(self.long && self.complete) && is_event_prefix(self.text)
    }
}

fn is_event(text: &[u8]) -> bool {
    serde_json::from_slice::<Event<'_>>(text).is_ok()
}

/// Returns whether `text` is a proper prefix of an event.
fn is_event_prefix(text: &[u8]) -> bool {
    serde_json::from_slice::<Event<'_>>(text).is_err_and(|error| error.is_eof()) && !has_array(text)
}

/// Returns whether possibly incomplete JSON has an array. Serde would accept one as a struct.
fn has_array(json: &[u8]) -> bool {
    if !json.contains(&b'[') {
        return false;
    }

    let mut in_string = false;
    let mut escaped = false;
    for byte in json {
        let is_plain = !std::mem::take(&mut escaped);
        match byte {
            b'"' if is_plain => in_string = !in_string,
            b'\\' => escaped = is_plain,
            b'[' if !in_string => return true,
            _ => {}
        }
    }
    false
}

/// Truncates and sanitizes a parser error, which can quote arbitrary input.
fn sanitize(error: &serde_json::Error) -> String {
    if error.is_eof() {
        return "unexpected end of line".to_owned();
    }
    let text = error.to_string().replace("at line 1 column", "at column");
    let mut letters = text.chars().map(|c| if c.is_control() { '?' } else { c });
    let shown: String = letters.by_ref().take(MAX_ERROR_CHARS).collect();
    if letters.next().is_some() { shown + "..." } else { shown }
}

const MAX_ERROR_CHARS: usize = 240;

/// An error that prevents a history from being checked.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HistoryError {
    /// A file cannot be read.
    #[error("cannot read {file}")]
    Unreadable {
        /// The name of the history file.
        file: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A line is not a valid event, or is inconsistent with earlier events.
    #[error("{file}:{line}: {problem}")]
    Malformed {
        /// The name of the history file.
        file: String,
        /// The 1-based line number.
        line: u32,
        /// A description of the error.
        problem: String,
    },
    /// The same process run appears twice.
    #[error("{file}:{line}: this process run was already read from {other}")]
    Twice {
        /// The second file.
        file: String,
        /// The line where the run begins.
        line: u32,
        /// The first file.
        other: String,
    },
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use super::*;
    use crate::history::{Options, Report, check};

    const PROCESS: &str =
        r#"{"process":{"format":1,"client":"a","run":"RUN","boot_id":"b","time_namespace":"n"}}"#;
    const OPEN: &str = r#"{"open":{"g":1,"h":1,"sequence":"orders","definition":{"start_value":1,"increment_by":1,"min_value":1,"max_value":9},"value":0,"t":5}}"#;

    fn process(run: u128) -> String {
        PROCESS.replace("RUN", &uuid::Uuid::from_u128(run).to_string())
    }

    fn check_text(lines: &str) -> Result<Report, HistoryError> {
        check(&[Source::bytes("h", lines.as_bytes())], Options::default())
    }

    fn error_of(lines: &str) -> String {
        check_text(lines).unwrap_err().to_string()
    }

    fn torn(lines: &str) -> Vec<u32> {
        check_text(lines).unwrap().torn.iter().map(|torn| torn.line).collect()
    }

    #[test]
    fn a_torn_last_line_is_accepted_and_reported() {
        let complete = format!("{}\n{OPEN}\n", process(1));
        assert_eq!(torn(&complete), [0; 0]);
        let cut = &complete[..complete.len() - 9];
        assert_eq!(torn(cut), [2]);
        assert_eq!(torn(&complete[..complete.len() - 1]), [0; 0], "only the newline is missing");
        assert_eq!(torn(&complete[..7]), [1]);
        assert_eq!(torn(""), [0; 0]);
    }

    #[test]
    fn torn_line_before_a_restart_is_accepted() {
        let restarted = format!("{}\n{{\"open\":{{\"g\"\n{}\n{OPEN}\n", process(1), process(2));
        assert_eq!(torn(&restarted), [2]);
        assert_eq!(check_text(&restarted).unwrap().summary.processes, 2);
        // On a full disk, the next run's first line may be torn too.
        let again = restarted.replace(&process(2), &process(2)[..30]);
        let again = again.replace(&format!("\n{OPEN}"), &format!("\n{}", process(3)));
        assert_eq!(torn(&again), [2, 3]);
        let end = again.find(&process(3)).unwrap();
        assert_eq!(torn(&again[..end - 1]), [2, 3]);
    }

    /// A crash can truncate an event at any byte, and may pad it with NUL bytes.
    #[test]
    fn only_event_prefixes_are_torn() {
        let events = [
            OPEN.to_owned(),
            process(1),
            OPEN.replace("\"value\":0", "\"value\":-9223372036854775808,\"d\":7"),
            OPEN.replace("orders", r#"\u00fc\"ö"#),
            r#"{"reserve":{"g":1,"n":1,"attempt":"00000000-0000-8000-8000-000000000001","old":-5,"value":5,"t":9}}"#.to_owned(),
            r#"{"info":{"n":1,"why":"timeout","t":9}}"#.to_owned(),
            r#"{"give":{"g":1,"id":-2,"to":11,"how":"next_ids","d":900,"t":9}}"#.to_owned(),
            r#"{"stop":{"g":1,"cause":"regressed","t":9}}"#.to_owned(),
            r#"{"nemesis":{"n":4,"fault":"restore","sequence":"orders","target":"node 2","t":18}}"#.to_owned(),
        ];
        let is_torn = |text: &[u8]| {
            let source = Source::bytes("h", text);
            source.lines().unwrap().next().unwrap().is_none_or(|(line, _)| line.is_torn())
        };
        for event in events {
            serde_json::from_str::<Event<'_>>(&event).unwrap();
            for end in 0..event.len() {
                let cut = &event.as_bytes()[..end];
                assert!(is_torn(cut), "{}", String::from_utf8_lossy(cut));
                assert!(is_torn(&[cut, &[0; 99]].concat()));
            }
            assert!(!is_torn(event.as_bytes()));
            assert!(!is_torn(&event.as_bytes()[1..]), "a suffix is not a torn line");
        }
        for other in [
            &b"id,at"[..],
            b"7",
            b"\x7fELF\x02\x01",
            b"{\"party\":",
            b"[]",
            b"{\"a\0b",
            b"{\"give\":[1,5",
        ] {
            assert!(!is_torn(other), "{}", String::from_utf8_lossy(other));
        }
    }

    /// A file system may persist a file's length before its contents.
    #[test]
    fn trailing_nul_bytes_are_ignored() {
        let complete = format!("{}\n{OPEN}\n", process(1));
        for count in [1, 0xffff, 0x1_0000, 0x1_0001, 1_000_000] {
            let zeros = "\0".repeat(count);
            assert_eq!(torn(&format!("{complete}{zeros}")), [3], "{count}");
            assert_eq!(torn(&format!("{complete}{{\"give\":{{\"g\":1{zeros}")), [3], "{count}");
            let restarted = format!("{complete}{{\"give\"{zeros}\n{}\n{OPEN}\n", process(2));
            assert_eq!(torn(&restarted), [3], "{count}");
            let report = check_text(&format!("{}{zeros}", complete.trim_end())).unwrap();
            assert_eq!((report.torn.len(), report.summary.events), (0, 2), "the event is complete");
            let inside = error_of(&format!("{complete}{{\"give\"{zeros}\n{OPEN}\n"));
            assert_eq!(inside, "h:3: unexpected end of line");
        }
    }

    #[test]
    fn a_long_line_is_torn_at_the_end_of_the_file_only() {
        let complete = format!("{}\n", process(1));
        let long = format!("{{\"info\":{{\"n\":1,\"why\":\"{}", "x".repeat(200_000));
        assert_eq!(torn(&format!("{complete}{long}")), [2]);
        let too_long = "h:2: the line is too long for an event";
        assert_eq!(error_of(&format!("{complete}{long}\n{}\n", process(2))), too_long);
        let event = format!("{long}\",\"t\":9}}}}");
        assert_eq!(error_of(&format!("{complete}{event}\n{}\n", process(2))), too_long);
        let spaces = " ".repeat(200_000);
        assert_eq!(error_of(&format!("{complete}{OPEN}{spaces}")), too_long);
    }

    #[test]
    fn garbage_at_the_end_of_a_run_is_an_error() {
        let garbage = format!("{}\ngarbage\n{}\n", process(1), process(2));
        assert_eq!(error_of(&garbage), "h:2: expected value at column 1");
        assert_eq!(error_of(&garbage[..process(1).len() + 5]), "h:2: expected value at column 1");
        assert_eq!(error_of("no history"), "h:1: expected value at column 1");
    }

    #[test]
    fn parse_errors_are_truncated_and_sanitized() {
        let strange = error_of(&format!("{{\"\x1b[31m{}\":1}}\n", "x".repeat(9000)));
        assert!(strange.len() < 300, "{strange}");
        let escaped = error_of("{\"\\u001b[31m\":1}\n");
        assert!(escaped.starts_with("h:1: unknown variant `?[31m`, expected"), "{escaped}");
    }

    #[test]
    fn only_regular_files_are_accepted() {
        let directory = tempfile::tempdir().unwrap();
        let not_a_file = check(&[Source::file(directory.path())], Options::default()).unwrap_err();
        assert_eq!(not_a_file.source().unwrap().to_string(), "the path is a directory");
        let device = check(&[Source::file("/dev/null")], Options::default()).unwrap_err();
        assert!(device.source().unwrap().to_string().starts_with("not a regular file"));
    }

    #[test]
    fn any_other_malformed_line_is_an_error_that_names_file_and_line() {
        let head = process(1);
        for (line, problem) in [
            ("{\"open\":{\"g\"", "unexpected end of line"),
            ("{\"close\":{\"g\":1,\"t\":9,\"x\":1}}", "unknown field `x`"),
            ("{\"party\":{}}", "unknown variant `party`"),
            ("{\"give\":{\"g\":1,\"id\":9223372036854775808,\"t\":9}}", "expected i64"),
            ("{\"give\":{\"g\":1,\"t\":9}}", "missing field `id`"),
            ("{\"give\":[1,0,5,null,\"next_id\",0,9]}", "unexpected array in an event"),
            ("{\"close\":[1,9]}", "unexpected array in an event"),
        ] {
            let refused = error_of(&format!("{head}\n{OPEN}\n{line}\n{OPEN}\n"));
            assert!(refused.starts_with("h:3: "), "{refused}");
            assert!(refused.contains(problem), "{refused}");
            let last = error_of(&format!("{head}\n{OPEN}\n{line}\n"));
            assert!(last.starts_with("h:3: "), "a terminated last line is not torn: {last}");
        }
    }

    #[test]
    fn bom_crlf_and_blank_lines_are_accepted() {
        let complete = format!("{}\n{OPEN}\n", process(1));
        let again = format!("{complete}{}\n", process(2));
        let expected = check_text(&again).unwrap();
        assert_eq!(expected.summary.processes, 2);
        for saved in [
            format!("\u{feff}{again}"),
            again.replace('\n', "\r\n"),
            again.replace('\n', "\n\n \t\n"),
            format!("\r\n{again}\r\n\r\n"),
            format!("{again}  "),
            format!("\u{feff}{complete}\u{feff}{}", process(2)),
        ] {
            let report = check_text(&saved).unwrap();
            assert_eq!(report.summary, expected.summary, "{saved:?}");
            assert_eq!(report.torn, []);
        }
        // Line numbers count blank lines.
        assert_eq!(error_of(&format!("\n\n{complete}\n7\n")), "h:6: expected value at column 1");
        let other =
            [complete.as_bytes(), b"{\"open\":{\"g\":2,\"sequence\":\"caf\xe9\"}}\n"].concat();
        let refused = check(&[Source::bytes("h", other)], Options::default()).unwrap_err();
        assert_eq!(refused.to_string(), "h:3: invalid UTF-8; save the file as UTF-8");
        let wide: Vec<u8> =
            format!("\u{feff}{again}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let refused = check(&[Source::bytes("h", wide)], Options::default()).unwrap_err();
        assert_eq!(refused.to_string(), "h:1: the file is UTF-16; save it as UTF-8");
    }

    proptest::proptest! {
        #[test]
        fn mutated_line_parses_or_gives_a_one_line_error(at in 0..OPEN.len(), with in ".{0,3}") {
            let line = [&OPEN[..at], &with, &OPEN[at..]].concat();
            if let Err(error) = check_text(&format!("{}\n{line}\n", process(1))) {
                let error = error.to_string();
                proptest::prop_assert!(error.starts_with("h:") && !error.contains('\n'), "{error}");
            }
        }
    }

    #[test]
    fn bracket_in_a_string_is_not_an_array() {
        for name in ["[", "a\\\"[", "\\\\", "[]\\\\\\\"["] {
            let open = OPEN.replace("orders", name);
            check_text(&format!("{}\n{open}\n", process(1))).unwrap();
            let array = open.replace("\"h\":1", "\"h\":[1]");
            assert!(has_array(array.as_bytes()), "{array}");
        }
    }

    #[test]
    fn inconsistent_event_is_an_error() {
        let head = format!("{}\n{OPEN}\n", process(1));
        for (line, problem) in [
            (r#"{"give":{"g":2,"id":1,"t":9}}"#, "generator 2 was not opened"),
            (r#"{"give":{"g":1,"id":1,"t":4}}"#, "time decreases from 5 to 4"),
            (
                r#"{"give":{"g":1,"id":3,"to":1,"t":9}}"#,
                "the range runs against the sequence's direction",
            ),
            (r#"{"ok":{"n":1,"t":9}}"#, "operation 1 is not pending"),
            (
                r#"{"reserve":{"g":1,"n":1,"attempt":"00000000-0000-8000-8000-000000000001","old":5,"value":5,"t":9}}"#,
                "the reservation does not advance the value",
            ),
            (OPEN, "generator 1 is already open"),
            (
                &OPEN.replace("\"increment_by\":1", "\"increment_by\":-1"),
                "`orders` changed direction; check each store's history separately",
            ),
        ] {
            assert_eq!(error_of(&format!("{head}{line}\n")), format!("h:3: {problem}"));
        }
        let headless = error_of(OPEN);
        assert_eq!(headless, "h:1: the first line is not a `process` event");
        let later = process(1).replace("\"format\":1", "\"format\":2");
        assert_eq!(
            error_of(&format!("{later}\n")),
            "h:1: unsupported format 2; this version reads 1"
        );
    }

    #[test]
    fn repeated_file_is_an_error_not_a_violation() {
        let one = |name| Source::bytes(name, process(1).into_bytes());
        let twice = check(&[one("a"), one("b")], Options::default()).unwrap_err();
        assert_eq!(twice.to_string(), "b:1: this process run was already read from a");
    }

    #[test]
    fn missing_file_and_oversized_line_are_rejected() {
        let missing = check(&[Source::file("/nowhere/h")], Options::default()).unwrap_err();
        assert_eq!(missing.to_string(), "cannot read /nowhere/h");
        assert!(missing.source().is_some());
        let endless = check_text(&"x".repeat(100_000)).unwrap_err().to_string();
        assert_eq!(endless, "h:1: the line is too long for an event");
    }
}
