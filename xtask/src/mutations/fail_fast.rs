//! Stops `cargo test` at the first failing test, for which stable Rust has no option.

use std::io::{self, BufRead as _, BufReader, Read};
use std::process::{Command, Stdio};
use std::thread;

use anyhow::{Context as _, ensure};

use crate::exec::{self, Group};
use crate::{interrupt, step};

/// Runs `tests`, which must have the option `--quiet`, and returns the first test that fails. Any
/// other failure, such as a compiler error, is an error.
pub(super) fn run(tests: &mut Command) -> anyhow::Result<Option<String>> {
    let mut group = Group::spawn(tests.stdout(Stdio::piped()).stderr(Stdio::piped()))?;
    let stdout = group.child().stdout.take().context("no stdout")?;
    let stderr = group.child().stderr.take().context("no stderr")?;
    let failed = thread::spawn(|| find_failure(stdout));
    let messages = thread::spawn(|| io::read_to_string(stderr));

    exec::wait_until(step::TIMEOUT, || failed.is_finished() || interrupt::requested())?;
    interrupt::check()?;
    if let Some(test) = failed.join().ok().context("cannot read the tests' output")? {
        // Dropping the group ends the remaining tests.
        return Ok(Some(test));
    }

    let status = group.wait(step::TIMEOUT)?;
    let messages = messages.join().ok().context("cannot read Cargo's output")??;
    ensure!(status.success(), "{messages}");
    Ok(None)
}

/// Reads the output of the test programs up to the first line that reports a failure.
fn find_failure(output: impl Read) -> Option<String> {
    BufReader::new(output).split(b'\n').map_while(Result::ok).find_map(|line| {
        String::from_utf8_lossy(&line).strip_suffix(" --- FAILED").map(str::to_owned)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run_script(script: &str) -> Result<Option<String>, String> {
        run(Command::new("sh").args(["-c", script])).map_err(|error| error.to_string())
    }

    #[test]
    fn the_first_failure_ends_the_run() {
        let endless = "echo '.. 2/9'; echo 'a::b --- FAILED'; while :; do sleep 1; done";
        assert_eq!(run_script(endless), Ok(Some("a::b".to_owned())));
        assert_eq!(run_script("echo 'test result: ok'"), Ok(None));
    }

    #[test]
    fn a_compiler_error_is_not_a_failed_test() {
        assert_eq!(run_script("printf 'no such type' >&2; exit 101"), Err("no such type".into()));
    }
}
