//! Lists the sequences that have not been dropped, for the reports of the command and the server.

use super::{CONCURRENT_READS, Catalog, CorruptSequence, SequenceInfo, inventory};
use crate::error::Error;
use crate::runtime::boxed;
use crate::runtime::concurrent::try_join_limited;
use crate::store::Listed;

/// The sequences of a store that have a row.
#[derive(Debug, Default)]
pub struct InService {
    /// Those that have not been dropped, each compared with its watermarks.
    pub sequences: Vec<Result<SequenceInfo, CorruptSequence>>,
    /// How many others the listing has passed.
    pub dropped: u64,
}

/// Lists sequences until there are at least `limit`.
///
/// A dropped sequence keeps its row forever, so an old store can have thousands. Unlike
/// [`Catalog::list`], this does not read their watermarks.
#[boxed]
pub async fn list_in_service(catalog: &Catalog, limit: usize) -> Result<InService, Error> {
    let mut found = InService::default();
    let mut pages = inventory::rows(catalog).until_shorter_than(inventory::PAGE_SIZE);

    while found.sequences.len() < limit
        && let Some(page) = pages.next().await?
    {
        let is_dropped = |listed: &Listed| listed.row.as_ref().is_ok_and(|row| row.retired);
        let (dropped, others): (Vec<_>, Vec<_>) = page.into_iter().partition(is_dropped);
        found.dropped += dropped.len() as u64;

        let comparisons = others.into_iter().map(|listed| catalog.compare(listed));
        for compared in try_join_limited(CONCURRENT_READS, comparisons).await? {
            match compared {
                // The listing has come from replicas that had missed the drop.
                Ok(info) if info.retired => found.dropped += 1,
                other => found.sequences.push(other),
            }
        }
    }
    Ok(found)
}
