//! A bar for long work, where a person watches.

use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};

use crate::printer::Printer;

/// What is over sooner needs no bar.
const SOON: Duration = Duration::from_millis(500);

/// How far a command has come. It shows on a terminal, and only after a while.
pub(crate) struct Progress {
    template: &'static str,
    began: Instant,
    wanted: bool,
    bar: Option<ProgressBar>,
}

impl Progress {
    /// `template`: as `indicatif` has it; `{msg}` is the message.
    pub(crate) fn new(printer: Printer, template: &'static str) -> Self {
        let wanted = io::stderr().is_terminal() && !printer.is_quiet() && !printer.is_json();
        Self { template, began: Instant::now(), wanted, bar: None }
    }

    /// For counts, whose unit is the message. It shows only if the answer goes elsewhere.
    pub(crate) fn of_count(printer: Printer) -> Self {
        let template = "{bar:32} {human_pos} of {human_len} {msg}, {per_sec}, {eta} left";
        let mut progress = Self::new(printer, template);
        progress.wanted &= !io::stdout().is_terminal();
        progress
    }

    pub(crate) fn update(&mut self, done: u64, total: u64, message: impl Into<String>) {
        if !self.wanted || self.began.elapsed() < SOON {
            return;
        }
        let bar = self.bar.get_or_insert_with(|| {
            let style = ProgressStyle::with_template(self.template);
            let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
            ProgressBar::new(total).with_style(style)
        });
        bar.set_message(message.into());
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
