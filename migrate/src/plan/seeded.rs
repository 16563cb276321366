//! Where the sequences of a plan live: written into the plan by `seed`, and looked up by all later steps.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Plan, Planned};
use crate::supply::dotted;

/// The store that the sequences of a plan were put into, and which ones they are there.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Seeded {
    /// Its URL without secrets. It has many names; what counts is the identity of the sequences.
    pub(crate) store: String,
    /// By their names. One that is missing was never seeded to its end.
    #[serde(default)]
    pub(crate) sequences: BTreeMap<String, SeedRecord>,
}

/// One sequence of one store, from one line on.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SeedRecord {
    /// The identity that it was created with, which no other sequence has anywhere; empty while it is being created or brought back.
    pub(crate) identity: String,
    /// The last id that the plan left to the source when it was seeded. No line of the plan has this number: an editor that replaces
    /// a `start_value` everywhere leaves it as it is.
    pub(crate) last_of_source: Option<i64>,
    /// In its place, in plans of version 1: the first id of the new side.
    pub(crate) start_value: Option<i64>,
    /// The counter and the columns that it was seeded for. None, in plans of version 1.
    #[serde(default)]
    pub(crate) supply: Vec<Vec<String>>,
}

impl SeedRecord {
    /// That of a sequence as it is planned now.
    pub(crate) fn new(planned: &Planned, identity: String) -> Self {
        let supply = planned.supply.paths().map(<[_]>::to_vec).collect();
        let last_of_source = Some(planned.last_of_source());
        Self { identity, last_of_source, start_value: None, supply }
    }

    /// Whether it is the sequence that was born with `identity`. One that was announced alone may be any.
    pub(crate) fn is(&self, identity: &str) -> bool {
        self.identity.is_empty() || self.identity == identity
    }

    /// Where the plan had the start of `planned` when it was seeded.
    fn start(&self, planned: &Planned) -> Option<i64> {
        let after = |last: i64| last.checked_add(planned.definition.increment_by());
        self.start_value.or_else(|| self.last_of_source.and_then(after))
    }

    /// What it was seeded for, and `planned` takes ids for now.
    fn shared(&self, planned: &Planned) -> Option<String> {
        planned.supply.paths().find(|path| self.supply.iter().any(|own| own == path)).map(dotted)
    }
}

impl Plan {
    /// Where a sequence lives that was seeded to the end.
    pub(crate) fn seed_record(&self, planned: &Planned) -> Option<&SeedRecord> {
        self.noted(planned).filter(|home| !home.identity.is_empty())
    }

    /// Whether a run of `seed` that was killed, or is at work, can have created the sequence or brought it back, if that was found
    /// at `value`: such a run leaves it beyond the source.
    pub(crate) fn has_begun(&self, planned: &Planned, value: i64) -> bool {
        let start = planned.definition.start_value();
        let is_beyond = !planned.direction().is_beyond(planned.last_of_source(), value);
        let is_noted =
            |home: &SeedRecord| home.identity.is_empty() && home.start(planned) == Some(start);
        is_beyond && self.noted(planned).is_some_and(is_noted)
    }

    /// Whether it was seeded into the store that has this URL, as far as a URL can tell.
    pub(crate) fn is_seeded_into(&self, location: &str) -> bool {
        self.seeded.as_ref().is_some_and(|seeded| seeded.store == location)
    }

    /// Whether a run of `seed` has never come so far as to create it.
    pub(crate) fn is_untouched(&self, planned: &Planned) -> bool {
        self.seeded.is_some() && self.noted(planned).is_none()
    }

    /// What it has seeded, and has no line for any more.
    pub(crate) fn without_line(&self) -> impl Iterator<Item = (&str, &SeedRecord)> {
        let planned: BTreeSet<&str> =
            self.sequences.iter().map(|planned| planned.name.as_str()).collect();
        let seeded = self.seeded.iter().flat_map(|seeded| &seeded.sequences);
        seeded.map(|(name, home)| (&**name, home)).filter(move |(name, _)| !planned.contains(name))
    }

    fn noted(&self, planned: &Planned) -> Option<&SeedRecord> {
        self.seeded.as_ref()?.sequences.get(planned.name.as_str())
    }

    /// Where the plan had its start when it seeded the sequence that has this identity.
    pub(crate) fn start_of(&self, planned: &Planned, identity: &str) -> Option<i64> {
        self.seed_record(planned).filter(|home| home.identity == identity)?.start(planned)
    }

    /// Refuses a sequence for what this plan has seeded another one for: the two would give the same ids.
    pub(crate) fn check_name(&self, planned: &Planned) -> Result<(), String> {
        let Some(Seeded { sequences: seeded, .. }) = &self.seeded else { return Ok(()) };
        let name = planned.name.as_str();
        let mut others = seeded.iter().filter(|(other, _)| *other != name);
        if let Some((other, shared)) =
            others.find_map(|(other, home)| Some((other, home.shared(planned)?)))
        {
            return Err(format!(
                "`{other}` was seeded for {shared}, and the plan was edited since: put that back. To give its ids from another \
                 sequence, go back with `lseq migrate rollback` first, and discover again"
            ));
        }
        if seeded.contains_key(name) {
            return Ok(());
        }
        let start = planned.definition.start_value();
        match self.without_line().find(|(_, home)| home.start(planned) == Some(start)) {
            Some((former, _)) => Err(format!(
                "this plan was seeded with `{former}`, which starts at the same id and is no longer in it: if this is the same \
                 one, give it back that name, since two would give the same ids; if not, delete `{former}` below \
                 [seeded.sequences]"
            )),
            None => Ok(()),
        }
    }

    /// Refuses a sequence that is another than `seed` has left there for this very line. `found` is the identity of the
    /// one that the store has, if it has one.
    pub(crate) fn check_seed_record(
        &self,
        planned: &Planned,
        found: Option<&str>,
    ) -> Result<(), String> {
        let Some(seeded) = &self.seeded else {
            return Err(
                "the plan was not seeded: seed it, into the store that gives its ids".to_owned()
            );
        };
        let store = &seeded.store;
        let home = self.seed_record(planned).and_then(|home| Some((home, home.start(planned)?)));
        match (home, found) {
            (None, _) => Err("it was not seeded to the end: seed it again".to_owned()),
            (Some(_), None) => {
                Err(format!("this store does not have it: the plan was seeded into {store}"))
            }
            (Some((home, _)), Some(found)) if home.identity != found => Err(format!(
                "this store has another sequence of that name: the plan was seeded into {store}, or it was brought back \
                 by another plan since"
            )),
            (Some((_, start)), _) if start != planned.definition.start_value() => Err(format!(
                "it was seeded to start at {start}, and the plan was edited since: put that back, or seed it again"
            )),
            _ => self.check_name(planned),
        }
    }

    /// Takes over what another run has noted meanwhile. Whether it has.
    pub(crate) fn refresh(&mut self, timeout: Duration) -> bool {
        match Self::read(&self.file, timeout) {
            Ok(plan) if plan.seeded != self.seeded => {
                self.seeded = plan.seeded;
                true
            }
            _ => false,
        }
    }
}
