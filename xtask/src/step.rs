//! Runs one test step, printing its command, output and duration.

use std::io::{BufRead as _, BufReader, Read, Write};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};

use crate::exec::{self, Group};
use crate::out;

/// Ends a step that hangs. A whole suite may have to be built, and then run on a slow server.
pub(crate) const TIMEOUT: Duration = Duration::from_hours(2);

/// Runs a command and fails unless it succeeds.
pub(crate) fn run(command: &mut Command) -> anyhow::Result<()> {
    run_and_count(command).map(drop)
}

/// Runs Rust tests and returns how many passed. Fails if the filter matched no test.
pub(crate) fn run_tests(command: &mut Command) -> anyhow::Result<usize> {
    let passed = run_and_count(command)?;
    ensure!(passed > 0, "no tests were run");
    Ok(passed)
}

fn run_and_count(command: &mut Command) -> anyhow::Result<usize> {
    let line = exec::display(command);
    out::result(format_args!("\n==> {line}"));
    let started = Instant::now();
    let mut group = Group::spawn(command.stdout(Stdio::piped()))?;
    let stdout = group.child().stdout.take().context("no stdout")?;
    let reader = std::thread::spawn(move || summarize(stdout, std::io::stdout()));
    let status = group.wait(TIMEOUT)?;
    let Summary { passed, failures } =
        reader.join().ok().context("cannot read the command's output")??;
    ensure!(status.success(), "`{line}` failed with {status}{failures}");
    out::result(format_args!("<== passed in {:.1} s", started.elapsed().as_secs_f64()));
    Ok(passed)
}

/// The results of all test programs that one command ran.
#[derive(Default)]
struct Summary {
    passed: usize,
    /// The output of the failed tests, which later programs push out of view.
    failures: String,
}

/// Copies test output to `through` and summarizes it.
fn summarize(output: impl Read, mut through: impl Write) -> std::io::Result<Summary> {
    let mut output = BufReader::new(output);
    let mut summary = Summary::default();
    let mut in_failures = false;
    let mut line = Vec::new();
    while output.read_until(b'\n', &mut line)? > 0 {
        let text = String::from_utf8_lossy(&line);
        let text = text.trim_end();
        if let Some(passed) = passed_in(text) {
            summary.passed += passed;
            in_failures = false;
        }
        in_failures |= text == "failures:";
        if in_failures {
            summary.failures.extend(["\n", text]);
        }
        // A closed stdout must not stop the tests.
        let _ = through.write_all(&line);
        line.clear();
    }
    Ok(summary)
}

/// Parses the pass count in `test result: ok. 12 passed; 0 failed; ...`.
fn passed_in(line: &str) -> Option<usize> {
    let rest = line.strip_prefix("test result: ")?;
    let (before, _) = rest.split_once(" passed;")?;
    before.rsplit(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passed_tests_are_counted_over_all_programs() {
        let output = "\nrunning 2 tests\ntest a ... ok\n\
            test result: ok. 2 passed; 0 failed; 1 ignored; 0 measured; 9 filtered out\n\
            test result: FAILED. 3 passed; 1 failed; 0 ignored; 0 measured; 0 filtered out\n\
            a test prints: test result: ok. 100 passed; and more\n";
        let mut through = Vec::new();
        assert_eq!(summarize(output.as_bytes(), &mut through).unwrap().passed, 5);
        assert_eq!(through, output.as_bytes());
    }

    #[test]
    fn the_output_of_failed_tests_is_kept() {
        let output = "test a ... FAILED\nfailures:\n---- a stdout ----\ntook 7 s\n\
            test result: FAILED. 0 passed; 1 failed\nrunning 0 tests";
        let summary = summarize(output.as_bytes(), std::io::sink()).unwrap();
        assert_eq!(summary.failures, "\nfailures:\n---- a stdout ----\ntook 7 s");
    }

    #[test]
    fn a_run_without_tests_is_a_failure() {
        let mut command = Command::new("echo");
        command.arg("test result: ok. 0 passed; 0 failed; 3 ignored");
        assert_eq!(run_tests(&mut command).unwrap_err().to_string(), "no tests were run");
    }
}
