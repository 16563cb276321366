//! Drops sequences, loses those drops, and revives the sequences.

use std::time::Duration;

use anyhow::{Result, bail, ensure};

use super::Event;
use super::deployment::Host;
use super::oracle::{Client, Counter, sequence_of};
use super::scenario::{INVOICES, Operator, TICKETS, counters};

/// How long the reservations of a client share one read of the journal (S27).
const JOURNAL_READ_LIFETIME: Duration = Duration::from_millis(100);
/// More IDs than a server buffers.
const MAX_BUFFERED: usize = 300;
/// An ordinary sequence whose name looks like a key.
pub(super) const RESERVED: Counter = "tickets:legacy";

impl Operator {
    /// Uses and drops a sequence, whose name must then never become a key of `tickets`.
    pub(super) fn reserve_name(&mut self) -> Result<()> {
        self.events.push(Event::NameReserved);
        self.deployment.succeed('a', &format!("alloc {RESERVED} --create"))?;
        self.deployment.succeed('a', &format!("drop {RESERVED} --yes"))?;
        self.history.has_reserved_name = true;
        Ok(())
    }

    pub(super) fn check_reserved_name(&mut self) -> Result<()> {
        if self.history.has_reserved_name {
            let (host, (sequence, key)) = (self.any_host(), RESERVED.split_once(':').unwrap());
            let output = self.deployment.lseq(host, &format!("alloc {sequence} --key {key}"))?;
            ensure!(!output.is_success, "duplicate: the dropped {RESERVED} has returned as a key");
        }
        Ok(())
    }

    pub(super) fn drop_sequence(&mut self, sequence: &'static str) -> Result<()> {
        let host = self.any_host();
        if self.attempt(host, sequence, &format!("drop {sequence} --yes"))?.is_some() {
            self.events.push(Event::Drop);
            self.retire(host, sequence);
        }
        Ok(())
    }

    /// Records that a command on `host` has dropped a sequence.
    pub(super) fn retire(&mut self, host: Host, sequence: &'static str) {
        // The guarantee covers a running server only once its last read of the journal has expired.
        // Asking the server instead would show it the dropped row before a restore can lose it.
        if !self.deployment.serving().is_empty() {
            std::thread::sleep(JOURNAL_READ_LIFETIME);
        }

        self.live.remove(sequence);
        self.dropped.insert(sequence);
        let buffering = if sequence == TICKETS { Vec::new() } else { self.deployment.serving() };
        self.oracle.record_drop(host, sequence, &buffering);
    }

    /// Records that a sequence is meant to be in service from now on.
    pub(super) fn return_to_service(&mut self, sequence: &'static str) {
        if self.dropped.remove(sequence) {
            self.history.revived.insert(sequence);
        }
        self.live.insert(sequence);
        self.oracle.revive(sequence);
    }

    /// Drops a sequence and restores a snapshot. A client or a recovery then meets the lost drop.
    pub(super) fn lose_drop(&mut self, sequence: &'static str) -> Result<()> {
        self.drop_sequence(sequence)?;
        self.restore()?;
        if self.dropped.contains(sequence) && self.rng.u8(..3) > 0 {
            self.use_dropped(sequence)
        } else {
            self.follow_procedure()
        }
    }

    /// Asks a server and a command for IDs of a dropped sequence, as a forgotten client would.
    pub(super) fn use_dropped(&mut self, sequence: &'static str) -> Result<()> {
        let counter = self.rng.choice(counters(sequence)).unwrap();
        if let Some(host) = self.rng.choice(self.deployment.serving()) {
            self.request_dropped(host, counter)?;
        }
        let (host, is_lost) = (self.any_host(), self.oracle.is_drop_lost(sequence));
        let is_visible = self.oracle.sees_drop(Client::Command(host), sequence);
        // Nothing keeps a host that cannot see the drop from issuing the IDs of the source.
        if sequence == INVOICES && !is_visible {
            return Ok(());
        }
        self.history.note_use(sequence);
        let is_issued = self.allocate_dropped(host, counter)?;
        let may_be_lost = self.damaged.contains(sequence) && !self.deployment.claims();
        ensure!(!is_issued || may_be_lost, "the drop of {sequence} is ignored");
        self.events.extend((is_lost && is_visible).then_some(Event::LostDropRefused));
        Ok(())
    }

    /// Runs `lseq alloc` for a dropped or moved sequence. Returns whether it has issued an ID, which
    /// the oracle allows only if the host cannot see the drop.
    pub(super) fn allocate_dropped(&mut self, host: Host, counter: Counter) -> Result<bool> {
        let output = self.deployment.lseq(host, &format!("alloc {counter} --range"))?;
        if output.is_success {
            self.record_range(host, counter, &output.stdout)?;
        } else if output.text.contains("it was dropped") {
            self.oracle.spread_drop(host, sequence_of(counter));
        }
        Ok(output.is_success)
    }

    /// Checks that a server that can see a drop refuses, at the latest when its buffer is empty.
    pub(super) fn request_dropped(&mut self, host: Host, counter: Counter) -> Result<()> {
        if !self.oracle.sees_drop(Client::Server(host), sequence_of(counter)) {
            return Ok(());
        }
        for _ in 0..MAX_BUFFERED {
            let Ok(id) = self.request(host, counter) else { return Ok(()) };
            self.record(Client::Server(host), counter, id)?;
        }
        bail!("lost drop: the server on {host} keeps reserving {counter}")
    }

    /// Repeats each drop that a recovery on `host` cannot know of.
    pub(super) fn drop_again(&mut self, host: Host) -> Result<()> {
        self.dropped.clone().into_iter().try_for_each(|name| self.repeat_drop(host, name))
    }

    /// Repeats a drop unless `host` can see its entry. This is refused if the row is still dropped
    /// or is missing.
    fn repeat_drop(&mut self, host: Host, sequence: &'static str) -> Result<()> {
        if !self.oracle.sees_drop(Client::Command(host), sequence)
            && self.deployment.lseq(host, &format!("drop {sequence} --yes"))?.is_success
        {
            self.retire(host, sequence);
        }
        Ok(())
    }

    /// Brings a dropped sequence back by following the message that refuses it.
    pub(super) fn revive(&mut self, sequence: &'static str) -> Result<()> {
        let (host, counter) = (self.any_host(), counters(sequence)[0]);
        if self.damaged.contains(sequence) {
            // A client that saw the drop does not accept a restore as its revival.
            self.repeat_drop(host, sequence)?;
        }
        self.return_to_service(sequence);
        let was_damaged = !self.damaged.insert(sequence);
        self.is_reviving = true;
        self.probe(host, counter)?;
        self.is_reviving = false;
        if was_damaged { Ok(()) } else { self.confirm_service(sequence) }
    }
}
