//! The history checker.
//!
//! A history consists of the events that clients have recorded. Each event is applied to the
//! `Ledger`, which holds what is known so far, and yields an `Update` for the checker of each rule.
//!
//! - A `give` event records that a generator has issued IDs.
//! - A *position* is an ID, or its bitwise complement in a descending sequence, so that a later ID
//!   always has a greater position.
//! - A reservation tries to move the row from the position `old` to `last`. One from 10 to 20
//!   covers 11 to 20. It ends as `Ok`, as `Fail`, or as `Info` if its outcome is unknown.
//! - An *epoch* is the time between two faults that can set a row back, such as restores.

mod apply;
mod checker;
mod epochs;
mod findings;
mod ledger;
mod locate;
mod overlaps;
mod report;
mod reservations;
mod rules;
mod summary;
mod timeline;

#[cfg(test)]
mod script;

pub use self::report::{Property, Report, Shown, Summary, Torn, Unlocated, Violation};

use self::apply::InvalidEvent;
use self::checker::Checker;
use self::findings::Findings;
use self::ledger::Ledger;
use super::event::Event;
use super::read::{HistoryError, Line, Source};

/// Options for [`check()`].
#[derive(Default)]
pub struct Options<'a> {
    allow_unexplained_stops: bool,
    progress: Option<&'a mut dyn FnMut(Progress)>,
}

impl<'a> Options<'a> {
    /// Accepts stops that have no recorded cause. Use this for services that do not record faults.
    ///
    /// By default, each such stop is a violation.
    #[must_use]
    pub fn allow_unexplained_stops(mut self) -> Self {
        self.allow_unexplained_stops = true;
        self
    }

    /// Calls `progress` periodically on the calling thread.
    #[must_use]
    pub fn progress(mut self, progress: &'a mut dyn FnMut(Progress)) -> Self {
        self.progress = Some(progress);
        self
    }
}

/// The progress of a check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// Bytes read.
    pub bytes: u64,
    /// The total size of the sources when the check started, in bytes.
    pub total: u64,
    /// Lines read.
    pub events: u64,
}

/// Checks every [`Property`] on `sources`, treated as one history of one store.
///
/// Sources are streamed. As long as IDs are issued consecutively, memory grows with the number of
/// reservations (about 150 bytes each), not of IDs. A strict sequence also needs 44 bytes per call.
///
/// # Errors
///
/// Fails if a source is unreadable or malformed. There is no partial report, because the unread
/// part could contain a violation.
pub fn check(sources: &[Source], options: Options<'_>) -> Result<Report, HistoryError> {
    let total = sources.iter().map(Source::size).sum();
    let mut driver = Driver::new(options, Progress { total, ..Progress::default() });
    for source in sources {
        driver.read(source)?;
    }
    Ok(driver.finish(sources))
}

/// Incomplete lines. They are attributed to a crash only at the end of a process run.
#[derive(Default)]
struct TornLines(Vec<(u32, HistoryError)>);

impl TornLines {
    fn add(&mut self, line: Line<'_>, error: HistoryError) -> Result<(), HistoryError> {
        let is_torn = line.is_torn();
        self.0.push((line.number, error));
        if is_torn { Ok(()) } else { self.refuse() }
    }

    fn accept(&mut self, source: &Source, findings: &mut Findings) {
        for (line, _) in self.0.drain(..) {
            findings.torn(source.name(), line);
        }
    }

    /// Fails with the error of the first pending line, if any.
    fn refuse(&mut self) -> Result<(), HistoryError> {
        self.0.drain(..).next().map_or(Ok(()), |(_, error)| Err(error))
    }
}

struct Driver<'a> {
    ledger: Ledger,
    checkers: Vec<Box<dyn Checker>>,
    findings: Findings,
    progress: Progress,
    on_progress: Option<&'a mut dyn FnMut(Progress)>,
}

/// The number of bytes read between progress callbacks.
const PROGRESS_INTERVAL: u64 = 1 << 20;

impl<'a> Driver<'a> {
    fn new(options: Options<'a>, progress: Progress) -> Self {
        let mut checkers: Vec<Box<dyn Checker>> = vec![Box::new(summary::Tally)];
        checkers.extend(rules::all(!options.allow_unexplained_stops));
        Self {
            ledger: Ledger::default(),
            checkers,
            findings: Findings::default(),
            progress,
            on_progress: options.progress,
        }
    }

    /// Passes every event of `source` to the checkers, and reports progress.
    ///
    /// A crash can leave a torn line, which is an event that was only partly written. That is
    /// accepted at the end of a process run. Any other malformed line is an error.
    fn read(&mut self, source: &Source) -> Result<(), HistoryError> {
        self.ledger.begin_file(source.name());
        let mut lines = source.lines()?;
        let earlier_bytes = self.progress.bytes;
        let mut reported = 0;
        let mut torn = TornLines::default();

        while let Some((line, bytes)) = lines.next()? {
            let event = match line.event() {
                Ok(event) => event,
                Err(error) => {
                    torn.add(line, error)?;
                    // Only the last line of a file can lack its newline, so the run has ended here.
                    if !line.complete {
                        torn.accept(source, &mut self.findings);
                    }
                    continue;
                }
            };

            // A crash explains a torn line only if the next event begins a new run.
            if matches!(event, Event::Process(_)) {
                torn.accept(source, &mut self.findings);
            }
            torn.refuse()?;
            self.check_event(source, line.number, &event)?;

            self.progress.bytes = earlier_bytes + bytes;
            if bytes - reported >= PROGRESS_INTERVAL {
                reported = bytes;
                self.report_progress();
            }
        }
        self.report_progress();
        torn.refuse()
    }

    fn check_event(
        &mut self,
        source: &Source,
        line: u32,
        event: &Event<'_>,
    ) -> Result<(), HistoryError> {
        self.progress.events += 1;
        let update = self.ledger.apply(line, event).map_err(|invalid| match invalid {
            InvalidEvent::Inconsistent(problem) => source.malformed(line, problem),
            InvalidEvent::Twice(other) => HistoryError::Twice {
                file: source.name().to_owned(),
                line,
                other: self.ledger.files[other as usize].clone(),
            },
        })?;

        for checker in &mut self.checkers {
            checker.check(&self.ledger, &update, &mut self.findings);
        }
        Ok(())
    }

    fn report_progress(&mut self) {
        if let Some(on_progress) = &mut self.on_progress {
            on_progress(self.progress);
        }
    }

    fn finish(mut self, sources: &[Source]) -> Report {
        self.ledger.apply_alters();
        for mut checker in self.checkers {
            // Consuming the checkers frees each one's memory before the next runs.
            checker.finish(&self.ledger, &mut self.findings);
        }

        locate::locate(sources, &self.ledger, &mut self.findings);
        self.findings.summary().events = self.progress.events;
        self.findings.into_report(&self.ledger)
    }
}
