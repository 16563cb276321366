//! Continues a key past the counters of its other spellings.
//!
//! Earlier releases used a typed PostgreSQL argument as it was written. Without this step, applying
//! its type would restart the counter.

use std::collections::HashSet;
use std::sync::Mutex;

use lamport_seq::__private::concurrent::try_join_all;
use lamport_seq::__private::lock;
use lamport_seq::{Advance, Error, Key, KeyCatalog, Sequence};

use super::generator::initial_value;
use super::{AllocError, Ids};

/// The requests whose spellings were compared recently, in two generations of bounded size.
pub(super) struct Compared {
    capacity: usize,
    generations: Mutex<[HashSet<Box<str>>; 2]>,
}

/// What [`Compared::touch`] does with an entry that it does not know.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IfUnknown {
    Add,
    Ignore,
}

impl Compared {
    pub(super) fn new(capacity: usize) -> Self {
        Self { capacity: capacity.max(1), generations: Mutex::default() }
    }

    /// Returns whether `entry` is known. It becomes recent if it is known or is added.
    fn touch(&self, entry: &str, if_unknown: IfUnknown) -> bool {
        let mut generations = lock(&self.generations);
        let [recent, older] = &mut *generations;
        if recent.contains(entry) {
            return true;
        }
        let is_known = older.remove(entry);
        if is_known || if_unknown == IfUnknown::Add {
            if recent.len() >= self.capacity {
                *older = std::mem::take(recent);
            }
            recent.insert(entry.into());
        }
        is_known
    }
}

impl Ids {
    /// Advances `key` past the counters that exist under its other spellings, such as a UUID in
    /// uppercase.
    ///
    /// `sent` is the request's own spelling, if it is not the standard one. `common` lists the
    /// spellings that applications often use. Those are read only if the key is still unused, or if
    /// the driver has converted the value, so that the application's spelling is unknown.
    pub(crate) async fn continue_past_spellings(
        &self,
        key: &Sequence,
        sent: Option<&str>,
        is_spelling_unknown: bool,
        common: impl FnOnce() -> Vec<String>,
    ) -> Result<(), AllocError> {
        let name = key.name().as_str();
        let definition = key.definition();
        let Some((sequence, standard)) = Key::split(name) else { return Ok(()) };
        let needs_common =
            is_spelling_unknown || key.timestamp().value == initial_value(&definition);
        if sent.is_none() && !needs_common {
            return Ok(());
        }

        // Skip a comparison that was made recently. Line breaks separate the parts of the cache
        // entry, because neither a name nor a valid key contains one.
        let sent = sent.filter(|sent| Key::new(sent).is_ok());
        let entry = format!("{name}\n{}\n{is_spelling_unknown}", sent.unwrap_or_default());
        if self.compared.touch(&entry, IfUnknown::Ignore) {
            return Ok(());
        }

        let mut others = if needs_common { common() } else { Vec::new() };
        others.extend(sent.map(str::to_owned));
        others.retain(|other| other != standard && Key::new(other).is_ok());
        others.sort_unstable();
        others.dedup();
        if others.is_empty() {
            return Ok(());
        }

        self.with_keys(sequence, |keys| advance_past(keys, standard, &others)).await?;
        self.compared.touch(&entry, IfUnknown::Add);
        Ok(())
    }
}

async fn advance_past(keys: KeyCatalog, key: &str, others: &[String]) -> Result<(), Error> {
    let found = try_join_all(others.iter().map(|other| keys.get(other))).await?;

    // One write, so that no client can allocate between two of the other spellings' values.
    let direction = i128::from(keys.definition().increment_by().signum());
    let furthest =
        found.into_iter().flatten().max_by_key(|info| i128::from(info.timestamp.value) * direction);
    let Some(other) = furthest else { return Ok(()) };

    // The jump needs no consent, because the other spelling has already made it.
    let advance = Advance::above(other.timestamp.value).max_jump(u64::MAX);
    let advanced = keys.advance(key, advance).await?;
    if advanced.before != Some(advanced.after) {
        tracing::info!(
            sequence = %keys.name(),
            key,
            other = other.name.as_str(),
            value = advanced.after,
            "advanced a key past another spelling of it"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recent_entries_are_kept() {
        let compared = Compared::new(4);
        compared.touch("busy", IfUnknown::Add);
        for number in 0..100 {
            compared.touch(&number.to_string(), IfUnknown::Add);
            assert!(compared.touch("busy", IfUnknown::Ignore));
        }
        assert!(!compared.touch("0", IfUnknown::Ignore));
        assert!(compared.generations.lock().unwrap().iter().all(|entries| entries.len() <= 4));
    }
}
