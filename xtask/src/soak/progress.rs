//! History statistics that `lseq check` does not report: conflicts, reservation times and the
//! activity of each client.

use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use lamport_seq::__private::history::event::Event;

use super::nemesis::HealedFault;

/// The failure reason recorded for an attempt that lost a race.
const CONFLICT: &str = "conflict";

/// Counts over any number of histories.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The number of attempts that lost a race with another client.
    pub(super) conflicts: u64,
    /// The times of successful reservations, by sequence. Sorted by [`Progress::sort`].
    reserved: BTreeMap<String, Vec<u64>>,
}

/// What some of the clients have done.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Activity {
    /// The number of IDs issued.
    pub(super) ids: u64,
    /// The time of the latest successful reservation, or 0.
    pub(super) last_reservation: u64,
}

/// A period in which a sequence made no progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Stall {
    pub(super) duration: Duration,
    /// The sequence and the latest fault.
    pub(super) description: String,
}

impl Stall {
    /// Returns a failure message if the stall exceeded `timeout`.
    pub(super) fn problem(&self, timeout: Duration) -> Option<String> {
        let Self { duration, description } = self;
        let is_long = *duration > timeout;
        is_long.then(|| format!("no progress for {:.1} s: {description}", duration.as_secs_f64()))
    }

    /// Formats a stall for the summary table.
    pub(super) fn text(stall: Option<&Self>) -> String {
        let text =
            |stall: &Self| format!("{:.2} s ({})", stall.duration.as_secs_f64(), stall.description);
        stall.map_or_else(|| "-".to_owned(), text)
    }
}

impl Progress {
    /// Adds a history to these counts and to `activity`.
    pub(super) fn read(&mut self, path: &Path, activity: &mut Activity) -> anyhow::Result<()> {
        let file = File::open(path).with_context(|| format!("open {}", path.display()))?;
        let mut run = Run::default();
        for line in BufReader::new(file).split(b'\n') {
            // Skip lines truncated by a kill. `lseq check` reports any other malformed line.
            let line = line?;
            if let Ok(event) = serde_json::from_slice::<Event<'_>>(&line) {
                self.count(&event, &mut run, activity);
            }
        }
        Ok(())
    }

    fn count(&mut self, event: &Event<'_>, run: &mut Run, activity: &mut Activity) {
        match event {
            Event::Process(_) => *run = Run::default(),
            Event::Open(open) => {
                run.sequences.insert(open.generator, open.sequence.to_string());
            }
            Event::Reserve(reserve) => {
                run.attempts.insert(reserve.operation, reserve.generator);
            }
            Event::Ok(end) => {
                let generator = run.attempts.remove(&end.operation);
                if let Some(sequence) = generator.and_then(|it| run.sequences.get(&it)) {
                    self.add(&sequence.clone(), end.time);
                    activity.last_reservation = activity.last_reservation.max(end.time);
                }
            }
            Event::Give(give) => activity.ids += give.to.unwrap_or(give.id).abs_diff(give.id) + 1,
            Event::Fail(end) if end.why.as_deref() == Some(CONFLICT) => self.conflicts += 1,
            _ => {}
        }
    }

    /// Records progress for a sequence or a lease row.
    pub(super) fn add(&mut self, sequence: &str, time: u64) {
        self.reserved.entry(sequence.to_owned()).or_default().push(time);
    }

    /// Sorts the recorded times. Call this after reading and before querying.
    pub(super) fn sort(&mut self) {
        self.reserved.values_mut().for_each(|times| times.sort_unstable());
    }

    /// Returns the number of sequences that made any progress.
    pub(super) fn sequences(&self) -> usize {
        self.reserved.len()
    }

    /// Returns the longest time from the healing of one of the sorted `faults` to a sequence's next
    /// reservation, or to `end` if there is none.
    ///
    /// The next fault can begin before a sequence has recovered, such as during the takeover of a
    /// lease. Their delays then add up, so the time counts from the end of that fault's expected
    /// wait instead, or from its healing if the stall lasts that long.
    pub(super) fn longest_after(&self, faults: &[HealedFault], end: u64) -> Option<Stall> {
        let stalls = faults.iter().enumerate().flat_map(|(index, fault)| {
            let next_fault = faults.get(index + 1);
            self.reserved.iter().filter_map(move |(sequence, times)| {
                let resumed = times.partition_point(|time| *time < fault.healed);
                let resumed = times.get(resumed).copied().unwrap_or(end);
                let time_since = |start| Duration::from_nanos(resumed.saturating_sub(start));
                match next_fault {
                    Some(next) if resumed > next.healed => None,
                    Some(next) if resumed > next.began => Some(Stall {
                        duration: time_since(next.began).saturating_sub(next.expected_wait),
                        description: format!("{sequence} during {}", next.description),
                    }),
                    _ => Some(Stall {
                        duration: time_since(fault.healed),
                        description: format!("{sequence} after {}", fault.description),
                    }),
                }
            })
        });
        stalls.max_by_key(|stall| stall.duration)
    }

    /// Returns the longest time between two reservations of one sequence.
    pub(super) fn longest(&self) -> Option<Stall> {
        let stalls = self.reserved.iter().flat_map(|(sequence, times)| {
            times.windows(2).map(move |pair| {
                let duration = Duration::from_nanos(pair[1] - pair[0]);
                Stall { duration, description: sequence.clone() }
            })
        });
        stalls.max_by_key(|stall| stall.duration)
    }
}

/// Generator and operation numbers, which are only valid within one process.
#[derive(Default)]
struct Run {
    sequences: HashMap<u32, String>,
    attempts: HashMap<u64, u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;
    const PROCESS: &str = r#"{"process":{"format":1,"client":"a","run":"00000000-0000-8000-8000-000000000001","boot_id":"b","time_namespace":"n"}}"#;

    fn open(generator: u32, sequence: &str) -> String {
        format!(
            r#"{{"open":{{"g":{generator},"h":1,"sequence":"{sequence}","definition":{{"start_value":1,"increment_by":1,"min_value":1,"max_value":9}},"value":0,"t":1}}}}"#
        )
    }

    fn reserve(generator: u32, operation: u64) -> String {
        format!(
            r#"{{"reserve":{{"g":{generator},"n":{operation},"attempt":"00000000-0000-8000-8000-00000000000a","old":0,"value":5,"t":2}}}}"#
        )
    }

    fn ok(operation: u64, time: u64) -> String {
        format!(r#"{{"ok":{{"n":{operation},"t":{time}}}}}"#)
    }

    fn progress(lines: &[String]) -> Progress {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, lines.join("\n")).unwrap();
        let mut progress = Progress::default();
        progress.read(file.path(), &mut Activity::default()).unwrap();
        progress.sort();
        progress
    }

    fn fault(description: &str, began: u64, healed: u64) -> HealedFault {
        HealedFault {
            began: began * SECOND,
            healed: healed * SECOND,
            expected_wait: Duration::ZERO,
            description: description.to_owned(),
        }
    }

    #[test]
    fn finds_the_longest_stall_after_a_fault() {
        let progress = progress(&[
            PROCESS.to_owned(),
            open(1, "s1"),
            open(2, "s2"),
            reserve(1, 1),
            ok(1, SECOND),
            reserve(2, 2),
            ok(2, 2 * SECOND),
            PROCESS.to_owned(),
            open(1, "s2"),
            reserve(1, 1),
            ok(1, 7 * SECOND),
        ]);
        assert_eq!(progress.sequences(), 2);
        let heals = [fault("kill", 0, 1), fault("pause", 2, 3)];
        let stall = progress.longest_after(&heals[..1], 9 * SECOND).unwrap();
        assert_eq!((stall.duration.as_secs(), &*stall.description), (1, "s2 after kill"));
        // s1 makes no progress from the second fault to the end.
        let stall = progress.longest_after(&heals, 9 * SECOND).unwrap();
        assert_eq!((stall.duration.as_secs(), &*stall.description), (6, "s1 after pause"));
        // A stall that spans two faults is measured from the later one.
        let heals = [fault("kill", 2, 3), fault("pause", 7, 8)];
        let stall = progress.longest_after(&heals, 9 * SECOND).unwrap();
        assert_eq!((stall.duration.as_secs(), &*stall.description), (4, "s2 after kill"));
        assert_eq!(progress.longest().unwrap().duration.as_secs(), 5);
    }

    #[test]
    fn a_fault_that_interrupts_a_recovery_restarts_its_time() {
        let faults = [fault("restart-client", 0, 0), fault("kill", 5, 35)];
        let longest = |resumed: u64| {
            let mut progress = Progress::default();
            progress.add("row 1", resumed * SECOND);
            progress.add("row 1", 35 * SECOND);
            let stall = progress.longest_after(&faults, 50 * SECOND).unwrap();
            (stall.duration.as_secs(), stall.description)
        };
        assert_eq!(longest(4), (4, "row 1 after restart-client".to_owned()));
        assert_eq!(longest(11), (6, "row 1 during kill".to_owned()));
        // The row must still recover while the node is down.
        assert_eq!(longest(25), (20, "row 1 during kill".to_owned()));
    }

    #[test]
    fn the_wait_for_a_silent_replica_is_no_stall() {
        let kill = HealedFault { expected_wait: Duration::from_secs(20), ..fault("kill", 5, 45) };
        let faults = [fault("restart-client", 0, 0), kill];
        let longest = |resumed: u64| {
            let mut progress = Progress::default();
            progress.add("row 1", resumed * SECOND);
            progress.add("row 1", 45 * SECOND);
            progress.longest_after(&faults, 60 * SECOND).unwrap().duration.as_secs()
        };
        assert_eq!(longest(20), 0);
        assert_eq!(longest(40), 15);
    }

    #[test]
    fn counts_conflicts_and_skips_truncated_lines() {
        let progress = progress(&[
            PROCESS.to_owned(),
            open(1, "s1"),
            reserve(1, 1),
            r#"{"fail":{"n":1,"why":"conflict","t":3}}"#.to_owned(),
            reserve(1, 2),
            r#"{"fail":{"n":2,"why":"not applied","t":4}}"#.to_owned(),
            r#"{"reserve":{"g":1,"n":3,"att"#.to_owned(),
        ]);
        assert_eq!(progress.conflicts, 1);
    }
}
