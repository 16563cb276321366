//! Widens the bounds of sequences, and changes their headroom.

use super::batch::{Batch, Outcomes};
use super::{Catalog, Operation, admission, clones};
use crate::error::Error;
use crate::protocol::headroom::check_choice;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Definition, Headroom, SequenceName};

/// A request to change a sequence.
#[derive(Clone, Debug)]
pub struct Alteration {
    /// The sequence's name.
    pub name: SequenceName,
    /// The new minimum, or `None` to keep it.
    pub min_value: Option<i64>,
    /// The new maximum, or `None` to keep it.
    pub max_value: Option<i64>,
    /// The new headroom, or `None` to keep it.
    pub headroom: Option<Headroom>,
}

pub(super) async fn alter(catalog: &Catalog, alteration: &Alteration) -> Result<Definition, Error> {
    clones::check_original(catalog).await?;
    let admission = admission::enter_if_declared(catalog).await?;
    let definition = apply(catalog, alteration).await?;
    admission.leave_unless_off(vec![alteration.name.clone()]).await?;
    Ok(definition)
}

/// Alters several sequences, which share one wait for the disks.
///
/// If one of them cannot have the new settings, nothing is changed. Only a failure of the store or
/// a concurrent change can leave the request half done.
#[boxed]
pub async fn alter_all(
    catalog: &Catalog,
    alterations: &[Alteration],
) -> Result<Outcomes<Definition>, Error> {
    clones::check_original(catalog).await?;
    let admission = admission::enter_if_declared(catalog).await?;

    // A single sequence is checked right before its write.
    let batch = Batch::new(catalog);
    if alterations.len() > 1 {
        let checked = batch.try_run(alterations, |catalog, alteration| async move {
            let operation = catalog.operation(&alteration.name).await?;
            alteration.check(&operation, operation.existing().await?)
        });
        checked.await?;
    }

    let altered = batch
        .run_until_failure(alterations, |catalog, it| async move { apply(&catalog, it).await })
        .await;
    if altered.results.iter().flatten().any(Result::is_ok) {
        admission.leave_unless_off(alterations.iter().map(|it| it.name.clone()).collect()).await?;
    }
    Ok(altered)
}

impl Alteration {
    /// Returns `row` with the new bounds, or fails if it cannot have the new settings.
    fn check(&self, operation: &Operation, row: Row) -> Result<Row, Error> {
        let wider = operation.widened(row.definition(), self.min_value, self.max_value)?;
        let altered = Row { definition: Some(wider), ..row };
        check_choice(&self.name, &altered, self.headroom.unwrap_or_default())?;
        Ok(altered)
    }
}

#[boxed]
async fn apply(catalog: &Catalog, alteration: &Alteration) -> Result<Definition, Error> {
    let owned = alteration.clone();
    let alter = |operation: Operation| async move {
        let Operation { protocol, deadline, .. } = &operation;
        protocol.repair(*deadline).await?;

        if let Some(headroom) = owned.headroom {
            let altered = owned.check(&operation, operation.existing().await?)?;
            protocol.write_headroom(&altered, headroom, *deadline).await?;
        }
        operation.alter(owned.min_value, owned.max_value).await
    };
    catalog.run(&alteration.name, alter).await
}
