//! Detects signals that were inherited as ignored, such as SIGHUP under `nohup`.
//!
//! Querying `sigaction` directly would require unsafe code.

use std::fs;
use std::process::Command;

/// Returns whether this process ignores `signal`. If that cannot be determined, returns `false`, so
/// that the signal is forwarded.
pub(super) fn is_ignored(signal: i32) -> bool {
    from_procfs(signal).unwrap_or_else(|| from_shell(Command::new("/bin/sh"), signal))
}

fn from_procfs(signal: i32) -> Option<bool> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    Some(u128::from_str_radix(mask.trim(), 16).ok()? & (1 << (signal - 1)) != 0)
}

/// Asks a child shell, for systems without `/proc`. POSIX does not let a non-interactive shell trap
/// a signal that was ignored on entry.
fn from_shell(mut shell: Command, signal: i32) -> bool {
    shell.env_clear().args(["-c", &format!("trap 'exit 1' {signal}; kill -{signal} $$ && exit 0")]);
    shell.output().is_ok_and(|output| output.status.success())
}

#[cfg(test)]
mod tests {
    use signal_hook::consts::{SIGUSR1, SIGUSR2};

    use super::*;

    #[test]
    fn shell_detects_only_the_ignored_signal() {
        for (signal, expected) in [(SIGUSR1, true), (SIGUSR2, false)] {
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", r#"trap '' USR1; exec "$0" "$@""#, "/bin/sh"]);
            assert_eq!(from_shell(shell, signal), expected, "signal {signal}");
        }
    }
}
