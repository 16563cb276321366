//! Reads the facts about a SQLite file.

use std::collections::BTreeMap;

use lamport_seq::store::sqlite::SqliteStore;
use lamport_seq::store::{StoreError, StoreErrorKind};

use super::{Options, now_us, sequences};
use crate::facts::{Creation, Creations, Facts, ReadResult, Unreadable};

pub(super) async fn read(file: &SqliteStore, options: Options) -> Facts {
    let damage = match file.damage(options.deadline()).await {
        // The file is too damaged for the integrity check to run.
        Err(error) if error.kind() == StoreErrorKind::Corrupt => Ok(vec![error.to_string()]),
        searched => searched.map_err(|error| unreadable(&error)),
    };

    let before = creations(file, options).await;
    let rows = sequences::rows(file, options).await;
    let after = creations(file, options).await;
    let creations = before.and_then(|before| Ok(Creations { before, after: after? }));
    Facts { creations: Some(creations), damage: Some(damage), ..Facts::new(now_us(), rows) }
}

async fn creations(file: &SqliteStore, options: Options) -> ReadResult<BTreeMap<String, Creation>> {
    let records = file.creations(options.deadline()).await.map_err(|error| unreadable(&error))?;
    let records = records.into_iter().map(|(name, created, at_ms)| {
        (name, Creation { created, at_us: at_ms.saturating_mul(1000) })
    });
    Ok(records.collect())
}

fn unreadable(error: &StoreError) -> Unreadable {
    Unreadable::new(format!("cannot read the file: {error}"))
}
