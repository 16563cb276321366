//! Shows that a command is still working, whenever the terminal has been silent for a while.
//!
//! A thread watches the whole command, so a slow step needs no code of its own. In return, whatever
//! uses the terminal must hold a [`Pause`]. The printer, the log and progress bars already do.

use std::io::{self, IsTerminal, Read, Write};
use std::sync::{LazyLock, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use lamport_seq::__private::lock;

use crate::printer::Printer;

const MAX_SILENCE: Duration = Duration::from_secs(3);
const TICK: Duration = Duration::from_millis(500);
const ERASE_LINE: &str = "\r\x1b[K";

static TERMINAL: LazyLock<Mutex<Terminal>> =
    LazyLock::new(|| Mutex::new(Terminal::new(Instant::now())));

struct Terminal {
    last_used: Instant,
    pauses: usize,
    shows_status: bool,
}

impl Terminal {
    fn new(now: Instant) -> Self {
        Self { last_used: now, pauses: 0, shows_status: false }
    }

    fn needs_status(&self, now: Instant) -> bool {
        self.pauses == 0 && now.duration_since(self.last_used) >= MAX_SILENCE
    }
}

/// Starts watching, if standard error is a terminal and `--quiet` is not set.
pub(crate) fn start(printer: Printer) {
    if printer.is_quiet() || !io::stderr().is_terminal() {
        return;
    }

    let started = Instant::now();
    let watch = move || {
        loop {
            show_if_silent(printer, started);
            thread::sleep(TICK);
        }
    };
    // If no thread can start, the command works without a status line.
    drop(thread::Builder::new().spawn(watch));
}

fn show_if_silent(printer: Printer, started: Instant) {
    // Locked first, because a caller of `pause` may already hold this lock.
    let mut stderr = io::stderr().lock();
    let mut terminal = lock(&TERMINAL);
    let now = Instant::now();
    if !terminal.needs_status(now) {
        return;
    }

    let status = format!("still working ({} s)", started.elapsed().as_secs());
    let can_erase = std::env::var_os("TERM").is_some_and(|term| term != "dumb");
    let text = if can_erase && !printer.is_json() {
        terminal.shows_status = true;
        format!("{ERASE_LINE}{status}")
    } else {
        terminal.last_used = now;
        printer.format_note(&status)
    };
    drop(stderr.write_all(text.as_bytes()));
}

/// Keeps the status line off the terminal until it is dropped.
#[must_use]
pub(crate) struct Pause(());

/// Erases the status line, so that the caller can print, ask a question or run another program.
pub(crate) fn pause() -> Pause {
    let mut terminal = lock(&TERMINAL);
    terminal.pauses += 1;
    let was_shown = std::mem::take(&mut terminal.shows_status);
    drop(terminal);

    if was_shown {
        drop(io::stderr().write_all(ERASE_LINE.as_bytes()));
    }
    Pause(())
}

/// Erases the status line, and never shows it again.
pub(crate) fn stop() {
    std::mem::forget(pause());
}

impl Drop for Pause {
    fn drop(&mut self) {
        let mut terminal = lock(&TERMINAL);
        terminal.pauses -= 1;
        terminal.last_used = Instant::now();
    }
}

/// Standard input. A read pauses the status line, because the user may be typing, either the input
/// itself or a password for the program that supplies it.
pub(crate) struct Stdin;

impl Read for Stdin {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let _pause = pause();
        io::stdin().read(buffer)
    }
}

/// Standard output. A write pauses the status line if it may appear on the terminal.
pub(crate) struct Stdout;

impl Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        static MAY_BE_SEEN: LazyLock<bool> =
            LazyLock::new(|| io::stdout().is_terminal() || is_stdout_piped());

        let _pause = (*MAY_BE_SEEN && !bytes.is_empty()).then(pause);
        io::stdout().write_all(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stdout().flush()
    }
}

/// Returns whether another program, such as a pager, reads standard output.
fn is_stdout_piped() -> bool {
    #[cfg(unix)]
    if let Ok(metadata) = std::fs::metadata("/dev/stdout") {
        return std::os::unix::fs::FileTypeExt::is_fifo(&metadata.file_type());
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_appears_within_five_seconds_unless_it_is_paused() {
        let start = Instant::now();
        let last_tick = start + Duration::from_secs(5).saturating_sub(TICK);
        let mut terminal = Terminal::new(start);
        assert!(!terminal.needs_status(start + TICK));
        assert!(terminal.needs_status(last_tick));

        terminal.pauses = 1;
        assert!(!terminal.needs_status(last_tick));
    }
}
