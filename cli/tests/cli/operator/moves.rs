//! Moves the sequences to another store, and checks that only that store issues their IDs.

use anyhow::{Result, bail, ensure};
use rustix::process::Signal;

use super::Event;
use super::deployment::Host;
use super::oracle::{Client, Counter, Evidence, sequence_of};
use super::scenario::{Operator, counters};
use crate::env::lock_schema;

const EXECUTE: &str = "--execute --wait 0s";
/// The writes at which the target of a move can fail.
const FAILING_WRITES: [&str; 3] = [
    "INSERT ON counters WHEN (SELECT count(*) FROM counters) > 0",
    "INSERT ON counters WHEN NEW.name LIKE '%:%'",
    "UPDATE ON counters",
];

/// A move that has succeeded.
struct Move {
    host: Host,
    target: String,
}

impl Operator {
    /// Moves all sequences to the store `target`.
    pub(super) fn move_store(&mut self, target: String) -> Result<()> {
        let (servers, counter) = self.prepare_move()?;
        let host = self.any_host();
        let moved = self.move_alone(host, target)?;
        self.check_old_store(moved.host, counter)?;
        self.switch_store(moved, &servers)
    }

    /// Moves all sequences to a new SQLite file. A second operator may start a move at the same
    /// time, and the old store may be restored afterward.
    pub(super) fn move_to_new_file(&mut self) -> Result<()> {
        let (servers, counter) = self.prepare_move()?;
        if self.deployment.has_independent_store() && self.rng.bool() {
            self.register()?;
        }
        let [target, other] = [(); 2].map(|()| format!("sqlite:ids{}.db", self.history.number()));
        let host = self.any_host();
        let moved = match self.rng.u8(..8) {
            0..2 => self.move_at_once([target, other], counter)?,
            2 => self.move_at_once([target.clone(), target], counter)?,
            3..6 => {
                self.fail_move(host, &target)?;
                self.move_alone(host, target)?
            }
            _ => self.move_alone(host, target)?,
        };
        self.check_old_store(moved.host, counter)?;
        if self.rng.bool() {
            self.restore_old_store(moved.host, counter)?;
        }
        self.switch_store(moved, &servers)?;
        self.restart_snapshots()
    }

    /// Stops all servers. Returns their hosts, and a counter that must continue without a gap.
    fn prepare_move(&mut self) -> Result<(Vec<Host>, Counter)> {
        self.events.push(Event::Move);
        let (servers, host) = (self.prepare_planned_change()?, self.any_host());
        let sequence = *self.rng.choice(&self.live).unwrap();
        let counter = self.rng.choice(counters(sequence)).unwrap();
        self.history.gapless = Some((counter, self.probe(host, counter)?));
        Ok((servers, counter))
    }

    fn move_alone(&mut self, host: Host, target: String) -> Result<Move> {
        let command = format!("move --to {target}{}", self.deployment.creation_options());
        let _schema_lock = self.deployment.is_cluster().then(lock_schema);
        self.deployment.succeed(host, &command)?;
        let command = format!("{command} {EXECUTE}");
        if !self.interrupt(host, &command, Event::MoveKilled)? {
            self.deployment.succeed(host, &command)?;
        }
        Ok(Move { host, target })
    }

    /// Starts a move whose target fails. With claims, the target also loses what it has received.
    fn fail_move(&mut self, host: Host, target: &str) -> Result<()> {
        let file = target.strip_prefix("sqlite:").unwrap();
        let (store, empty) = (format!("--store {target}"), format!("empty-{file}"));
        self.deployment.succeed(host, &format!("{} {store}", self.deployment.init_command()))?;
        self.deployment.copy(file, &empty)?;
        let write = self.rng.choice(FAILING_WRITES).unwrap();
        let trigger =
            format!("CREATE TRIGGER fault BEFORE {write} BEGIN SELECT RAISE(ABORT, 'fault'); END");
        self.deployment.sql(file, &trigger)?;
        let moved = self.deployment.try_briefly(host, &format!("move --to {target} {EXECUTE}"))?;
        self.events.extend(moved.is_none().then_some(Event::MoveFailed));
        self.deployment.sql(file, "DROP TRIGGER fault")?;
        if !self.deployment.claims() {
            return Ok(());
        }
        self.deployment.restore(file, &empty)?;
        // A repair or a timeout can leave a gap.
        let (counter, _) = self.history.gapless.take().unwrap();
        if self.rng.bool() {
            self.try_to_allocate(counter, &store)?;
        }
        // The guarantee requires this command after a loss, because the target has no server.
        self.deployment.succeed(host, &format!("init {store}"))?;
        self.try_to_allocate(counter, &store)?;
        self.try_to_allocate(counter, "")
    }

    /// Starts two moves at once, and returns one that has succeeded.
    fn move_at_once(&mut self, targets: [String; 2], counter: Counter) -> Result<Move> {
        let [first, second] = targets.map(|target| Move { host: self.any_host(), target });
        let is_same_target = first.target == second.target;
        let commands = [&first, &second].map(|it| format!("move --to {} {EXECUTE}", it.target));
        let commands = [(first.host, commands[0].as_str()), (second.host, commands[1].as_str())];
        let outputs = self.deployment.run_at_once(&commands)?;
        let (winner, loser) = match (outputs[0].is_success, outputs[1].is_success) {
            (false, false) => bail!("dead end: neither of two simultaneous moves has succeeded"),
            (true, true) if !is_same_target => bail!("duplicate: two moves have succeeded"),
            // A run that has found its work done leaves no evidence on its host.
            (true, true) if outputs[0].stdout.contains("already in the target") => (second, first),
            (true, _) => (first, second),
            (false, true) => (second, first),
        };
        if is_same_target && outputs.iter().any(|it| it.text.contains("same command again")) {
            self.deployment.succeed(loser.host, commands[0].1)?;
        }
        if !is_same_target {
            self.events.push(Event::SimultaneousMoves);
            let command = format!("alloc {counter} --store {}", loser.target);
            let output = self.deployment.lseq(loser.host, &command)?;
            ensure!(!output.is_success, "duplicate: the target of a failed move issues {counter}");
        }
        Ok(winner)
    }

    /// Records the move that `mover` has made, and checks that the old store refuses.
    fn check_old_store(&mut self, mover: Host, counter: Counter) -> Result<()> {
        for sequence in &self.live {
            self.oracle.record_drop(mover, sequence, &[]);
        }
        let host = self.any_host();
        ensure!(!self.allocate_dropped(host, counter)?, "the old store still issues {counter}");
        Ok(())
    }

    /// Restores the old store to a state before the move. Neither a client that can see the move
    /// nor a recovery may put it back into service.
    fn restore_old_store(&mut self, mover: Host, counter: Counter) -> Result<()> {
        self.events.push(Event::OldStoreRestored);
        let (snapshot, sequence) = (self.any_snapshot(), sequence_of(counter));
        self.deployment.restore_online(&snapshot.file)?;
        self.oracle.restore_drops(&Evidence::default());
        match self.rng.u8(..3) {
            0 => self.use_old_store(counter)?,
            1 => {
                self.start_servers(&[mover]);
                self.request_dropped(mover, counter)?;
                self.deployment.stop_server(mover, Signal::TERM);
            }
            _ => {}
        }
        // An old snapshot can block the recovery for other reasons, such as narrower bounds.
        self.deployment.lseq(mover, &format!("recover --complete {EXECUTE}"))?;
        for command in
            [format!("recover {sequence} --revive --complete {EXECUTE}"), "create late".to_owned()]
        {
            let output = self.deployment.lseq(mover, &command)?;
            ensure!(!output.is_success, "lost move: the old store accepts `lseq {command}`");
        }
        self.use_old_store(counter)
    }

    /// Asks the old store for an ID on every host that can see the move.
    fn use_old_store(&mut self, counter: Counter) -> Result<()> {
        for host in self.deployment.hosts.clone() {
            if self.oracle.sees_drop(Client::Command(host), sequence_of(counter)) {
                self.allocate_dropped(host, counter)?;
            }
        }
        Ok(())
    }

    /// Configures every host to use the target of a move, and starts the servers on `servers`.
    fn switch_store(&mut self, Move { host, target }: Move, servers: &[Host]) -> Result<()> {
        self.deployment.configure(target);
        self.oracle.forget_drops();
        self.history.revived.clear();
        self.history.has_lost_host = false;
        self.history.may_repeat_margin = false;
        self.migration.may_be_outdated = true;
        // The other hosts' watermarks belong to the old store.
        for other in self.deployment.hosts.clone().into_iter().filter(|other| *other != host) {
            self.oracle.lose_host(other);
        }
        if self.history.is_registered {
            let sequence = *self.rng.choice(&self.live).unwrap();
            self.omit_independent_store(counters(sequence)[0])?;
        }
        self.start_servers(servers);
        self.resume(host)
    }
}
