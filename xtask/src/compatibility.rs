//! Tests against other servers and versions than the one that `cargo xtask test` uses.

pub(crate) mod matrix;
pub(crate) mod releases;
pub(crate) mod scylladb;
mod subset;
pub(crate) mod upgrade;

use std::fmt::Display;
use std::time::Instant;

use anyhow::ensure;

use crate::{interrupt, out};

/// Runs `test` on every target, even after a failure, and prints one result line for each.
fn test_each<T: Copy + Display>(
    targets: &[T],
    mut test: impl FnMut(T) -> anyhow::Result<usize>,
) -> anyhow::Result<()> {
    let mut lines = Vec::new();
    let mut failed = Vec::new();
    for &target in targets {
        let started = Instant::now();
        let result = test(target);
        interrupt::check()?;
        let seconds = started.elapsed().as_secs();
        lines.push(match result {
            Ok(passed) => format!("{target}: {passed} passed in {seconds} s"),
            Err(error) => {
                failed.push(target.to_string());
                format!("{target}: FAILED: {error:#}")
            }
        });
    }
    out::result(format_args!("\n{}", lines.join("\n")));
    ensure!(failed.is_empty(), "failed on {}", failed.join(", "));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_target_runs_and_every_failure_is_reported() {
        let result = test_each(&[1, 2, 3, 4], |target| {
            ensure!(target % 2 == 0, "odd");
            Ok(1)
        });
        assert_eq!(result.unwrap_err().to_string(), "failed on 1, 3");
    }
}
