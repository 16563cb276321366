//! Concurrent calls that share reservations and still receive their IDs in order.
//!
//! A call that needs an ID joins a reservation, and its place in the queue remembers which. The
//! reservation may end without an ID for that call, which is a `Shortfall`.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use tokio::time::Instant;

use super::Sequence;
use super::generator::{Generator, Shortfall};
use super::in_flight::Joined;
use super::timeout::Timeout;
use crate::error::Error;
use crate::runtime::lock;

/// Orders concurrent calls for single IDs of one sequence or key.
///
/// Calls of [`Sequence::next_id`] that miss a write join the next one in any order. Here, a call's
/// place in a reservation is not its own. Places are queued in the order in which they joined,
/// which is the order of their IDs, and the oldest call takes the oldest place.
///
/// S15: the queue has one place for each waiting call, so the oldest place joined its reservation
/// after the oldest call started.
#[derive(Debug, Default)]
pub struct CallQueue {
    /// `None` is the place of a call that will try the buffer first.
    places: Mutex<VecDeque<Option<Place>>>,
}

#[derive(Debug)]
struct Place {
    /// The calls of one queue use different generators if a recovery falls between them.
    generator: Arc<Generator>,
    joined: Joined,
}

/// A call that has started. Dropping it may burn one ID.
#[derive(Debug)]
pub struct Call<'a> {
    queue: &'a CallQueue,
    generator: &'a Arc<Generator>,
    called: Instant,
    began: u64,
    has_place: bool,
}

impl CallQueue {
    /// Starts a call and its timeout. On a strict sequence, the next write includes its ID.
    pub fn start<'a>(&'a self, sequence: &'a Sequence) -> Call<'a> {
        let generator = sequence.generator.current();
        let called = Instant::now();
        let began = generator.protocol.recording.now();
        let mut call = Call { queue: self, generator, called, began, has_place: false };

        let timeout = Timeout::new(&generator.protocol, called, generator.policy.timeout);
        if generator.is_strict() {
            call.join_reservation(timeout.deadline);
        } else {
            call.queue_for_buffer();
        }
        call
    }
}

impl Call<'_> {
    /// Waits for the ID. **All earlier calls of the queue must have finished or been dropped.**
    pub async fn finish(mut self) -> Result<i64, Error> {
        self.wait().await.map_err(|error| self.generator.classify(error))
    }

    /// Takes the oldest place in the queue, and waits for its ID. If that yields none, joins
    /// another reservation, until the call times out.
    async fn wait(&mut self) -> Result<i64, Error> {
        let generator = self.generator;
        let mut timeout = Timeout::new(&generator.protocol, self.called, generator.policy.timeout);

        loop {
            let served = match self.take_place() {
                // A strict sequence has no buffer: the reservation holds one ID for each place.
                Some(place) if generator.is_strict() => {
                    let own = Generator::wait_for_share(place.joined, 1, &mut timeout).await?;
                    place.generator.grant(own, self.began)?
                }
                // Otherwise the ID comes from the buffer, so wait for the reservation only if that
                // is empty.
                place => {
                    if let Some(place) = place
                        && generator.peek().len() == 0
                    {
                        Generator::wait_for_share(place.joined, 1, &mut timeout).await?;
                    }
                    generator.try_take(|blocks| blocks.next().ok_or(Shortfall(1)), self.began)?
                }
            };
            if let Ok(id) = served {
                return Ok(id);
            }

            timeout.check()?;
            self.join_reservation(timeout.deadline);
        }
    }

    fn queue_for_buffer(&mut self) {
        lock(&self.queue.places).push_back(None);
        self.has_place = true;
    }

    fn join_reservation(&mut self, deadline: Instant) {
        // Join under the lock, so that the order of the places is the order of their IDs.
        let mut places = lock(&self.queue.places);
        let joined = self.generator.join(1, deadline);
        places.push_back(Some(Place { generator: self.generator.clone(), joined }));
        self.has_place = true;
    }

    fn take_place(&mut self) -> Option<Place> {
        self.has_place = false;
        lock(&self.queue.places).pop_front().flatten()
    }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        // S15: a later call must not take a place that joined before it started.
        if self.has_place {
            self.take_place();
        }
    }
}
