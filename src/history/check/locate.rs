//! Rereads files to find the line numbers of IDs that were merged into consecutive runs.
//!
//! A violation is still reported if its file has since been removed or replaced.

use std::error::Error;

use super::findings::Findings;
use super::ledger::{Ledger, Witness, index};
use crate::history::event::{Event, Give};
use crate::history::read::{HistoryError, Source};

/// Resolves missing line numbers, and records the files for which that fails.
pub(super) fn locate(sources: &[Source], ledger: &Ledger, findings: &mut Findings) {
    for (file, source) in sources.iter().enumerate() {
        let is_here = |witness: &&mut Witness| {
            let other = ledger.processes[witness.at.process as usize].file;
            witness.unresolved.is_some() && other == index(file)
        };
        let mut unresolved: Vec<_> = findings.witnesses().filter(is_here).collect();
        if unresolved.is_empty() {
            continue;
        }

        // Sort in reverse so that `pop` yields the earliest line.
        unresolved.sort_by_key(|witness| std::cmp::Reverse(witness.at.line));
        let read = search(source, ledger, unresolved);
        if findings.witnesses().any(|witness| is_here(&witness)) {
            let changed = || "the file changed during the check".to_owned();
            findings.unlocated(source.name(), read.err().map_or_else(changed, |why| reason(&why)));
        }
    }
}

/// Finds the exact line on which each witness's ID was issued, in one pass over `source`.
///
/// Each witness is known to lie between its `at.line` and its `until` line. `unresolved` must be
/// sorted by the former, in descending order.
fn search(
    source: &Source,
    ledger: &Ledger,
    mut unresolved: Vec<&mut Witness>,
) -> Result<(), HistoryError> {
    // The witnesses whose range of lines includes the current line.
    let mut in_range: Vec<&mut Witness> = Vec::new();
    let mut lines = source.lines()?;
    while !(unresolved.is_empty() && in_range.is_empty()) {
        let Some((line, _)) = lines.next()? else { break };
        while let Some(next) = unresolved.pop_if(|next| next.at.line <= line.number) {
            in_range.push(next);
        }
        if in_range.is_empty() {
            continue;
        }

        if let Ok(Event::Give(give)) = line.event() {
            for witness in &mut in_range {
                let number = ledger.generators[witness.generator as usize].number;
                let matches =
                    witness.unresolved.is_some_and(|unresolved| contains(&give, unresolved.id));
                if number == give.generator && matches {
                    witness.at.line = line.number;
                    witness.unresolved = None;
                }
            }
        }

        in_range.retain(|witness| {
            witness.unresolved.is_some_and(|unresolved| unresolved.until > line.number)
        });
    }
    Ok(())
}

/// Returns the cause of the error, without the file name.
fn reason(error: &HistoryError) -> String {
    error.source().map_or_else(|| error.to_string(), ToString::to_string)
}

fn contains(give: &Give, id: i64) -> bool {
    let to = give.to.unwrap_or(give.id);
    (give.id.min(to)..=give.id.max(to)).contains(&id)
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};

    use crate::history::check::script::history;
    use crate::history::check::{Options, Report, check};
    use crate::history::read::Source;

    const ONE: &str = "
        process a
        open 1
        reserve 1 #1 0 -> 10
        ok #1
        give 1 1
        give 1 2
        give 1 3
    ";

    /// Writes the files of two clients that both issue ID 2.
    fn two(directory: &Path) -> [PathBuf; 2] {
        let write = |name: &str, script: &str| {
            let path = directory.join(name);
            std::fs::write(&path, history(name, script)).unwrap();
            path
        };
        [write("a", ONE), write("b", "process b\nopen 1\nreserve 1 #1 0 -> 10\nok #1\ngive 1 2")]
    }

    /// Checks the files, calling `meanwhile` between the first and second pass.
    fn checked(files: &[PathBuf; 2], mut meanwhile: impl FnMut()) -> Report {
        let mut on_progress = |progress: crate::history::Progress| {
            if progress.bytes == progress.total {
                meanwhile();
            }
        };
        check(&files.each_ref().map(Source::file), Options::default().progress(&mut on_progress))
            .unwrap()
    }

    fn unique(report: &Report) -> String {
        let shown = report.violations[0].to_string();
        let directory = report.violations[0].operations[0].file.trim_end_matches('a');
        shown.replace(directory, "")
    }

    #[test]
    fn id_inside_a_run_is_located() {
        let directory = tempfile::tempdir().unwrap();
        let report = checked(&two(directory.path()), || {});
        assert_eq!(
            unique(&report),
            "unique: sequence `orders`: 2 was issued twice: give 2 by a/1 at a:6; give 2 by b/1 \
             at b:5"
        );
        assert_eq!(report.unlocated, []);
    }

    #[test]
    fn violation_survives_file_removal() {
        let directory = tempfile::tempdir().unwrap();
        let files = two(directory.path());
        let report = checked(&files, || std::fs::remove_file(&files[0]).unwrap());
        assert_eq!(
            unique(&report),
            "unique: sequence `orders`: 2 was issued twice: give 2 by a/1 at a; give 2 by b/1 at \
             b:5"
        );
        let [gone] = &report.unlocated[..] else { panic!("{report:?}") };
        assert!(gone.file.ends_with("/a") && gone.why.contains("No such file"), "{gone:?}");
    }

    #[test]
    fn line_in_a_changed_file_is_not_guessed() {
        for instead in [ONE.replace("give 1 2", "give 1 4"), "process a\nopen 1".to_owned()] {
            let directory = tempfile::tempdir().unwrap();
            let files = two(directory.path());
            let report =
                checked(&files, || std::fs::write(&files[0], history("a", &instead)).unwrap());
            assert!(unique(&report).contains("give 2 by a/1 at a; give 2"), "{report:?}");
            assert_eq!(report.unlocated[0].why, "the file changed during the check");
        }
    }

    #[test]
    fn file_with_known_lines_is_not_reread() {
        let directory = tempfile::tempdir().unwrap();
        let files = two(directory.path());
        let report = checked(&files, || std::fs::remove_file(&files[1]).unwrap());
        assert!(unique(&report).ends_with("give 2 by a/1 at a:6; give 2 by b/1 at b:5"));
        assert_eq!(report.unlocated, []);
    }
}
