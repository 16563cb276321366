//! Progress bars for long-running commands.

use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};

use crate::printer::Printer;
use crate::status_line;

/// Commands that finish within this time never show a bar.
const DISPLAY_DELAY: Duration = Duration::from_millis(500);

/// A progress bar that appears after a short delay, and only on a terminal.
pub(crate) struct Progress {
    template: &'static str,
    started: Instant,
    enabled: bool,
    bar: Option<ProgressBar>,
}

impl Progress {
    /// Creates a bar from an `indicatif` template.
    pub(crate) fn new(printer: Printer, template: &'static str) -> Self {
        let enabled = io::stderr().is_terminal() && !printer.is_quiet() && !printer.is_json();
        Self { template, started: Instant::now(), enabled, bar: None }
    }

    /// Creates a counting bar whose message is the unit. Shown only if standard output is
    /// redirected.
    pub(crate) fn of_count(printer: Printer) -> Self {
        let template = "{bar:32} {human_pos} of {human_len} {msg}, {per_sec}, {eta} left";
        let mut progress = Self::new(printer, template);
        progress.enabled &= !io::stdout().is_terminal();
        progress
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.enabled
    }

    pub(crate) fn update(&mut self, done: u64, total: u64, message: impl Into<String>) {
        if !self.enabled || self.started.elapsed() < DISPLAY_DELAY {
            return;
        }

        let bar = self.bar.get_or_insert_with(|| {
            let style = ProgressStyle::with_template(self.template);
            let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
            ProgressBar::new(total).with_style(style)
        });
        // If the updates stop, the status line takes the place of the bar.
        let _pause = (!bar.is_hidden()).then(status_line::pause);
        bar.set_message(message.into());
        bar.set_length(total);
        bar.set_position(done);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
