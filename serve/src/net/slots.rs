//! The connection slots that all protocols share. Only an authenticated client may keep one.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lamport_seq::__private::lock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout_at};

use super::context::Context;
use super::limits::LOGIN_TIMEOUT;
use super::listener::Served;

/// How long a client has to authenticate if another one needs its slot. With only the login
/// timeout, clients that reconnect at once could keep every slot.
const LOGIN_GRACE: Duration = Duration::from_secs(1);

/// Passes a slot to the new connection that has asked for it. Dropping it declines the request.
type Handover = oneshot::Sender<Slot>;

/// The slots of a server.
pub(super) struct Slots {
    free: Arc<Semaphore>,
    /// The connections that were not authenticated at the end of their grace period, oldest first.
    overdue: Mutex<VecDeque<oneshot::Sender<Handover>>>,
}

/// The right to keep one connection open within the connection limit.
pub(super) struct Slot {
    slots: Arc<Slots>,
    _permit: OwnedSemaphorePermit,
}

impl Slots {
    pub(super) fn new(count: usize) -> Self {
        Self { free: Arc::new(Semaphore::new(count)), overdue: Mutex::default() }
    }

    /// Takes a free slot, or else that of a connection whose login is overdue.
    pub(super) async fn acquire(self: &Arc<Self>) -> Option<Slot> {
        loop {
            if let Ok(permit) = self.free.clone().try_acquire_owned() {
                return Some(Slot { slots: self.clone(), _permit: permit });
            }

            let oldest = lock(&self.overdue).pop_front()?;
            let (handover, slot) = oneshot::channel();
            // That connection may have closed or authenticated in the meantime.
            drop(oldest.send(handover));
            if let Ok(slot) = slot.await {
                return Some(slot);
            }
        }
    }

    /// Waits until a connection must have authenticated. Returns the request for its slot, if one
    /// has ended the wait.
    async fn await_login(&self, context: &Context) -> Option<Handover> {
        let deadline = Instant::now() + LOGIN_TIMEOUT;
        sleep(LOGIN_GRACE).await;
        if context.is_authenticated() {
            return None;
        }

        timeout_at(deadline, self.add_overdue()).await.ok()?.ok()
    }

    fn add_overdue(&self) -> oneshot::Receiver<Handover> {
        let mut overdue = lock(&self.overdue);
        while overdue.front().is_some_and(oneshot::Sender::is_closed) {
            overdue.pop_front();
        }

        let (sender, request) = oneshot::channel();
        overdue.push_back(sender);
        request
    }
}

impl Slot {
    /// Runs `connection`, and closes it unless its client authenticates in time.
    pub(super) async fn serve(
        self,
        mut connection: Served<'_>,
        context: &Context,
    ) -> io::Result<()> {
        let handover = tokio::select! {
            // A login that has already arrived counts, even if this thread is late to read it.
            biased;
            result = &mut connection => return result,
            handover = self.slots.await_login(context) => handover,
        };
        if context.is_authenticated() {
            drop(handover);
            return connection.await;
        }

        // Close the socket first, so that the slots also limit the file descriptors.
        drop(connection);
        if let Some(handover) = handover {
            drop(handover.send(self));
        }
        Err(io::ErrorKind::TimedOut.into())
    }
}
