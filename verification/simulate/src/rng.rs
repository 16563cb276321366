//! Random values beyond the numbers that [`Chance`] offers.

use std::ops::RangeInclusive;
use std::time::Duration;

use lamport_seq::testing::simulation::Chance;
use uuid::Uuid;

pub(crate) trait ChanceExt {
    fn choose<'a, T>(&self, list: &'a [T]) -> Option<&'a T>;
    fn millis(&self, range: RangeInclusive<u64>) -> Duration;
    fn uuid(&self) -> Uuid;
}

impl ChanceExt for Chance {
    fn choose<'a, T>(&self, list: &'a [T]) -> Option<&'a T> {
        let end = list.len().checked_sub(1)?;
        list.get(usize::try_from(self.number(0..=end as u64)).ok()?)
    }

    fn millis(&self, range: RangeInclusive<u64>) -> Duration {
        Duration::from_millis(self.number(range))
    }

    fn uuid(&self) -> Uuid {
        let half = || u128::from(self.number(0..=u64::MAX));
        uuid::Builder::from_custom_bytes(((half() << 64) | half()).to_le_bytes()).into_uuid()
    }
}
