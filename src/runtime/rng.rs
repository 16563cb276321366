//! The name of an attempt: a uuid that no other attempt ever has (S2).

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::error::Error;

/// Where attempt uuids and jitter come from. The operating system, but for simulations.
#[cfg_attr(not(feature = "testing"), expect(unreachable_pub, reason = "exported for tests"))]
pub trait Entropy: Send + Sync + 'static {
    /// Fills `bytes` with bits that no other client will draw, or says why it can't.
    fn fill(&self, bytes: &mut [u8]) -> Result<(), String>;
}

/// The operating system's random source.
#[cfg_attr(not(feature = "testing"), expect(unreachable_pub, reason = "exported for tests"))]
#[derive(Clone, Copy, Debug, Default)]
pub struct OsEntropy;

impl Entropy for OsEntropy {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), String> {
        getrandom::fill(bytes).map_err(|error| error.to_string())
    }
}

/// One incarnation of one generator: a tag that the row shows, and a source of attempt uuids.
#[derive(Clone)]
pub(crate) struct ClientRng {
    tag: Tag,
    entropy: Arc<dyn Entropy>,
}

/// What the uuids of one incarnation begin with, so that the row shows which client wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Tag([u8; 6]);

impl Tag {
    /// The tag of the client whose attempt this is.
    pub(crate) fn of(node: Uuid) -> Self {
        let [tag @ .., _, _, _, _, _, _, _, _, _, _] = node.into_bytes();
        Self(tag)
    }
}

impl ClientRng {
    /// Draws a tag from `entropy`.
    pub(crate) fn draw(entropy: Arc<dyn Entropy>) -> Result<Self, Error> {
        let mut tag = [0; 6];
        fill(&*entropy, &mut tag)?;
        Ok(Self::with_tag(tag, entropy))
    }

    /// A generator with this very tag.
    pub(crate) fn with_tag(tag: [u8; 6], entropy: Arc<dyn Entropy>) -> Self {
        Self { tag: Tag(tag), entropy }
    }

    pub(crate) fn tag(&self) -> Tag {
        self.tag
    }

    /// The uuid of one attempt. S2: new bits every time, so that no retry and no sibling shares it.
    pub(crate) fn attempt(&self) -> Result<Uuid, Error> {
        let mut bytes = [0; 16];
        fill(&*self.entropy, &mut bytes)?;
        bytes[..self.tag.0.len()].copy_from_slice(&self.tag.0);
        Ok(uuid::Builder::from_custom_bytes(bytes).into_uuid())
    }

    /// A uuid for a creation record (S6): all bits drawn.
    pub(crate) fn creation(&self) -> Result<Uuid, Error> {
        let mut bytes = [0; 16];
        fill(&*self.entropy, &mut bytes)?;
        Ok(uuid::Builder::from_custom_bytes(bytes).into_uuid())
    }

    /// A uuid for one renewal of a lease (L6): a `UUIDv7`, which shows the writer's time of day.
    pub(crate) fn renewal(&self, time_of_day: Duration) -> Result<Uuid, Error> {
        let mut random = [0; 10];
        fill(&*self.entropy, &mut random)?;
        let millis = u64::try_from(time_of_day.as_millis()).unwrap_or(u64::MAX);
        Ok(uuid::Builder::from_unix_timestamp_millis(millis, &random).into_uuid())
    }

    /// A fraction in 0..1, for jitter. Without entropy there is no jitter, which is slow and not unsafe.
    pub(crate) fn fraction(&self) -> f64 {
        let mut bytes = [0; 4];
        let drawn = self.entropy.fill(&mut bytes).map(|()| u32::from_le_bytes(bytes));
        f64::from(drawn.unwrap_or(u32::MAX)) / f64::from(u32::MAX)
    }

    /// A number below `count`, to begin with. Without entropy it is 0.
    pub(crate) fn below(&self, count: usize) -> usize {
        let mut bytes = [0; 8];
        let drawn = self.entropy.fill(&mut bytes).map(|()| u64::from_le_bytes(bytes));
        let below = drawn.unwrap_or(0) % (count as u64).max(1);
        usize::try_from(below).unwrap_or(0)
    }
}

impl fmt::Debug for ClientRng {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").field("tag", &self.tag).finish_non_exhaustive()
    }
}

fn fill(entropy: &dyn Entropy, bytes: &mut [u8]) -> Result<(), Error> {
    entropy.fill(bytes).map_err(Error::NoEntropy)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    #[test]
    fn s2_no_two_attempts_share_a_uuid_and_all_show_the_tag() {
        let rng = ClientRng::draw(Arc::new(OsEntropy)).unwrap();
        let attempts: HashSet<_> = (0..10_000).map(|_| rng.attempt().unwrap()).collect();
        assert_eq!(attempts.len(), 10_000);
        for attempt in attempts {
            assert_eq!(Tag::of(attempt), rng.tag());
            assert_eq!(attempt.get_version_num(), 8);
        }
    }

    #[test]
    fn without_entropy_there_is_no_attempt() {
        struct Empty;
        impl Entropy for Empty {
            fn fill(&self, _: &mut [u8]) -> Result<(), String> {
                Err("pool is empty".to_owned())
            }
        }
        assert!(matches!(ClientRng::draw(Arc::new(Empty)), Err(Error::NoEntropy(_))));
    }
}
