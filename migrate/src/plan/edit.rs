//! Changes to a plan's file that leave all else in it as somebody has written it.

use std::time::Duration;

use lamport_seq::text;

use super::seeded::HEADING;
use super::{MAX_PLAN_BYTES, Plan, Planned, file, whole};
use crate::error::Error;

/// What is written from now on is of version 2. It takes sequences also as version 1 has them.
pub(super) fn renew(own: &str) -> String {
    own.replacen("version = 1", "version = 2", 1)
}

impl Plan {
    /// Writes more sequences into the file, each below its remarks.
    pub(crate) fn add(
        &mut self,
        added: &[Planned],
        remarks: &[Vec<String>],
        timeout: Duration,
    ) -> Result<(), Error> {
        if added.is_empty() {
            return Ok(());
        }
        let edit = |own: &str| {
            let own = renew(own);
            let is_named = own.lines().any(|line| line.trim() == "[sequences]");
            let heading = if is_named { "" } else { "[sequences]\n" };
            format!("{}\n\n{heading}{}", own.trim_end(), file::sequences(added, remarks))
        };
        let all = [&self.sequences[..], added].concat();
        let is_right = |plan: &Self| {
            plan.seeded == self.seeded
                && plan.sequences.len() == all.len()
                && all.iter().all(|planned| plan.sequences.contains(planned))
        };
        self.rewrite(edit, str::to_owned, is_right, timeout).map_err(|problem| {
            let file = self.file.display();
            Error::refused(format!("can't add to {file}: {problem}"))
                .with_hint("nothing was changed: let [sequences] be its last table but for [seeded], and run it again")
        })?;
        self.sequences = all;
        Ok(())
    }

    /// Edits what people write and what `seed` does, each by itself. Nothing is written unless the plan in the new text is
    /// the one that is meant: somebody may have edited the file meanwhile, or written below what is replaced.
    pub(super) fn rewrite(
        &self,
        own: impl FnOnce(&str) -> String,
        seeded: impl FnOnce(&str) -> String,
        is_right: impl FnOnce(&Self) -> bool,
        timeout: Duration,
    ) -> Result<(), String> {
        let found =
            text::read(&self.file, MAX_PLAN_BYTES, timeout).map_err(|error| error.to_string())?;
        let (people, machine) = found.split_at(found.find(HEADING).unwrap_or(found.len()));
        let machine = seeded(machine);
        let gap = if machine.is_empty() { "\n" } else { "\n\n" };
        let new = format!("{}{gap}{machine}", own(people).trim_end());
        if !is_right(&Self::parse(&new)?) {
            return Err("it was edited meanwhile, or goes on below [seeded]".to_owned());
        }
        let before = std::fs::read(&self.file).map_err(|error| error.to_string())?;
        whole::replace(&self.file, &text::saved_like(&before, &new))
            .map_err(|error| error.to_string())
    }
}
