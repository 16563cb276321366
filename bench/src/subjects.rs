//! The sequences that a benchmark allocates from.

use lamport_seq::__private::concurrent::join_all;
use lamport_seq::{Catalog, Definition, SequenceName};
use uuid::Uuid;

use crate::error::Error;
use crate::mode::Mode;
use crate::workload::IssuedIds;

/// A sequence and the IDs that it has issued in this run.
#[derive(Debug)]
pub(crate) struct Subject {
    pub(crate) name: SequenceName,
    pub(crate) issued: IssuedIds,
    is_strict: bool,
}

impl Subject {
    fn suits(&self, mode: Mode) -> bool {
        mode.is_shared() && self.is_strict == (mode == Mode::Strict)
    }
}

/// The sequences that a benchmark allocates from. `strict` mode needs a separate one.
///
/// The default value is empty, which is enough for the `memory` and `noop` modes.
#[derive(Debug, Default)]
pub struct Subjects {
    /// Whether the sequences were created for this run.
    is_temporary: bool,
    all: Vec<Subject>,
}

impl Subjects {
    /// Creates the sequences that `modes` need. On failure, drops those already created.
    ///
    /// The default name is `bench-` with a random suffix.
    pub async fn create(
        catalog: &Catalog,
        name: Option<SequenceName>,
        modes: &[Mode],
    ) -> Result<Self, Error> {
        let name = match name {
            Some(name) => name.to_string(),
            None => format!("bench-{:08x}", Uuid::new_v4().as_fields().0),
        };
        let mut subjects = Self { is_temporary: true, all: Vec::new() };
        for mode in modes.iter().filter(|mode| mode.is_shared()) {
            if subjects.of(*mode).is_none() {
                let is_strict = *mode == Mode::Strict;
                let suffix = if is_strict { "-strict" } else { "" };
                let created = create_subject(catalog, &format!("{name}{suffix}"), is_strict).await;
                match created {
                    Ok(subject) => subjects.all.push(subject),
                    Err(error) => {
                        subjects.drop(catalog).await;
                        return Err(error.into());
                    }
                }
            }
        }
        Ok(subjects)
    }

    /// Uses an existing sequence. A benchmark can consume millions of its IDs per second.
    pub async fn existing(
        catalog: &Catalog,
        name: SequenceName,
        modes: &[Mode],
    ) -> Result<Self, Error> {
        let definition = catalog.get(&name).await?.definition;
        let (is_strict, issued) =
            (definition.is_strict(), IssuedIds::new(definition.increment_by()));
        let subject = Subject { name, issued, is_strict };
        // Naive mode ignores the increment and bounds, so it is unsafe on an existing sequence.
        let suits = |mode: Mode| subject.suits(mode) && mode != Mode::Naive;
        if let Some(mode) = modes.iter().find(|mode| mode.is_shared() && !suits(**mode)) {
            return Err(Error::Unsuited { mode: *mode, sequence: subject.name });
        }
        Ok(Self { is_temporary: false, all: vec![subject] })
    }

    /// Returns the sequence for `mode`, if it needs one.
    pub(crate) fn of(&mut self, mode: Mode) -> Option<&mut Subject> {
        self.all.iter_mut().find(|subject| subject.suits(mode))
    }

    /// Counts the IDs duplicated across trials or processes.
    pub(crate) fn duplicates(&self) -> u64 {
        self.all.iter().map(|subject| subject.issued.duplicates).sum()
    }

    /// Drops the sequences created for this run and returns the result for each. As with any
    /// dropped sequence, their rows remain.
    pub async fn drop(
        self,
        catalog: &Catalog,
    ) -> Vec<(SequenceName, Result<(), lamport_seq::Error>)> {
        // Each drop may wait for the cluster's disks.
        let temporary = self.all.into_iter().filter(|_| self.is_temporary);
        let drops = temporary.map(|Subject { name, .. }| async move {
            let outcome = catalog.drop(&name).await.map(|_| ());
            (name, outcome)
        });
        join_all(drops).await
    }
}

async fn create_subject(
    catalog: &Catalog,
    name: &str,
    is_strict: bool,
) -> Result<Subject, lamport_seq::Error> {
    let name = SequenceName::new(name)?;
    let definition = Definition::builder().strict(is_strict).build()?;
    catalog.create(&name, definition).await?;
    Ok(Subject { name, issued: IssuedIds::new(1), is_strict })
}
