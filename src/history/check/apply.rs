//! Validates events and applies them to the ledger.

use super::checker::{Issued, Stopped, Update};
use super::ledger::{
    FaultWindow, Generator, Ledger, Location, Pending, ProcessScope, Run, Sequence, index,
};
use super::reservations::{Ids, Outcome, Reservation, Reservations};
use crate::history::event::{
    Advance, Alter, End, Event, Give, Nemesis, Observe, Open, Process, Reserve,
};
use crate::history::read::MISSING_HEADER;

/// The reason an event is invalid at its position in the history.
#[derive(Debug)]
pub(super) enum InvalidEvent {
    Inconsistent(String),
    /// The run was already read from the file with this index.
    Twice(u32),
}

impl<T: Into<String>> From<T> for InvalidEvent {
    fn from(problem: T) -> Self {
        Self::Inconsistent(problem.into())
    }
}

impl Ledger {
    /// Applies an event and returns the resulting update for the checkers.
    pub(super) fn apply(&mut self, line: u32, event: &Event<'_>) -> Result<Update, InvalidEvent> {
        // A `process` event begins a run of a process, to which the following events belong.
        if let Event::Process(process) = event {
            return self.process(process).map(|()| Update::Nothing);
        }
        let Some(process) = self.current.process else {
            return Err(MISSING_HEADER.into());
        };
        let at = Location { process, line };
        self.advance_time(event)?;

        match event {
            Event::Give(give) => self.give(line, give),
            Event::Reserve(reserve) => self.reserve(line, reserve),
            Event::Ok(end) => self.end(end, Outcome::Ok),
            Event::Fail(end) => self.end(end, Outcome::Fail),
            Event::Info(end) => self.end(end, Outcome::Info),
            Event::Open(open) => self.open(at, open),
            Event::Observe(observe) => self.observe(at, observe),
            Event::Advance(Advance { generator, id, time }) => {
                let generator = self.generator(*generator)?;
                let floor = self.position(generator, *id);
                Ok(Update::Advance { generator, floor, ended: *time, at })
            }
            Event::Stop(stop) => {
                let generator = self.generator(stop.generator)?;
                Ok(Update::Stop(Stopped { generator, cause: stop.cause, time: stop.time, at }))
            }
            Event::Close(close) => {
                Ok(Update::Close { generator: self.generator(close.generator)?, at })
            }
            Event::Alter(Alter { sequence, min_value, max_value, .. }) => {
                self.alters.push((sequence.as_ref().into(), *min_value, *max_value));
                Ok(Update::Nothing)
            }
            Event::Nemesis(nemesis) => self.nemesis(at, nemesis),
            // This event was handled above.
            Event::Process(_) => Ok(Update::Nothing),
        }
    }

    fn process(&mut self, process: &Process<'_>) -> Result<(), InvalidEvent> {
        let file = index(self.files.len()).saturating_sub(1);
        if let Some(other) = self.runs.insert(process.run, file) {
            return Err(InvalidEvent::Twice(other));
        }

        let clock = (process.boot_id.to_string(), process.time_namespace.to_string());
        let next = index(self.clocks.len());
        let clock = *self.clocks.entry(clock).or_insert(next);

        self.current =
            ProcessScope { process: Some(index(self.processes.len())), ..ProcessScope::default() };
        self.processes.push(Run { file, client: process.client.as_ref().into(), clock });
        Ok(())
    }

    /// Starts a new file, which must begin with a `process` event.
    pub(super) fn begin_file(&mut self, name: &str) {
        self.files.push(name.to_owned());
        self.current = ProcessScope::default();
    }

    /// Rejects times that decrease within a process, since the checkers rely on their order.
    fn advance_time(&mut self, event: &Event<'_>) -> Result<(), InvalidEvent> {
        let time = event.time();
        if time < self.current.time {
            return Err(format!("time decreases from {} to {time}", self.current.time).into());
        }
        self.current.time = time;
        Ok(())
    }

    /// Registers the generator of an `open` event, and merges its definition into that of its
    /// sequence.
    fn open(&mut self, at: Location, open: &Open<'_>) -> Result<Update, InvalidEvent> {
        let sequence = self.sequence(open);
        let is_ascending = open.definition.increment_by.get() > 0;
        if self.sequences[sequence as usize].is_ascending() != is_ascending {
            let name = &open.sequence;
            let problem =
                format!("`{name}` changed direction; check each store's history separately");
            return Err(problem.into());
        }

        // The generators of one sequence on one store handle share their state, which a register
        // number identifies. The first of them takes the next unused number.
        let next = self.registers;
        let register = *self.current.registers.entry((open.handle, sequence)).or_insert(next);
        self.registers = self.registers.max(register.saturating_add(1));

        let generator = index(self.generators.len());
        if self.current.generators.insert(open.generator, generator).is_some() {
            return Err(format!("generator {} is already open", open.generator).into());
        }

        // Clear the cached result of the latest lookup of a generator.
        self.current.latest = None;

        // Generators may have seen different definitions. Keep the widest bounds and, if the
        // increment has changed, assume that any integer can be an ID.
        let Sequence { definition: known, min_step, .. } = &mut self.sequences[sequence as usize];
        known.min_value = known.min_value.min(open.definition.min_value);
        known.max_value = known.max_value.max(open.definition.max_value);
        if open.definition.increment_by != known.increment_by {
            *min_step = 1;
        }

        self.generators.push(Generator {
            number: open.generator,
            at,
            sequence,
            register,
            definition: open.definition,
            value: self.sequences[sequence as usize].position(open.value),
            opened: open.time,
            reservations: Reservations::default(),
        });
        Ok(Update::Open { generator })
    }

    fn reserve(&mut self, line: u32, reserve: &Reserve) -> Result<Update, InvalidEvent> {
        let generator = self.generator(reserve.generator)?;
        let old = self.position(generator, reserve.old);
        let last = self.position(generator, reserve.value);
        if old >= last {
            return Err("the reservation does not advance the value".into());
        }

        let reservation = index(self.reservations.len());
        let attempted = Reservation {
            generator,
            outcome: Outcome::Open,
            issued: false,
            old,
            last,
            begin: reserve.time,
            end: u64::MAX,
            sent: line,
        };
        self.generators[generator as usize].reservations.sent(reservation, &attempted);
        self.reservations.push(attempted);
        self.begin_operation(reserve.operation, Pending::Reservation(reservation))?;
        Ok(Update::Sent { reservation, attempt: reserve.attempt })
    }

    fn nemesis(&mut self, at: Location, nemesis: &Nemesis<'_>) -> Result<Update, InvalidEvent> {
        let sequence = nemesis.sequence.as_deref().map(Into::into);
        self.begin_operation(nemesis.operation, Pending::FaultWindow(self.faults.len()))?;
        self.faults.push(FaultWindow {
            at,
            fault: nemesis.fault.clone().into_owned(),
            sequence,
            began: nemesis.time,
            ended: u64::MAX,
            failed: false,
        });
        Ok(Update::Nothing)
    }

    fn begin_operation(&mut self, operation: u64, pending: Pending) -> Result<(), InvalidEvent> {
        match self.current.pending.insert(operation, pending) {
            None => Ok(()),
            Some(_) => Err(format!("operation {operation} is already pending").into()),
        }
    }

    fn end(&mut self, end: &End<'_>, outcome: Outcome) -> Result<Update, InvalidEvent> {
        match self.current.pending.remove(&end.operation) {
            None => Err(format!("operation {} is not pending", end.operation).into()),
            Some(Pending::FaultWindow(window)) => {
                let window = &mut self.faults[window];
                // A fault with an unknown outcome may take effect at any later time.
                window.ended = if outcome == Outcome::Info { u64::MAX } else { end.time };
                window.failed = outcome == Outcome::Fail;
                Ok(Update::Nothing)
            }
            Some(Pending::Reservation(number)) => {
                let reservation = &mut self.reservations[number as usize];
                reservation.end(outcome, end.time);
                let generator = &mut self.generators[reservation.generator as usize];
                generator.reservations.ended(number, reservation);
                Ok(Update::Ended { reservation: number })
            }
        }
    }

    /// Handles a `give` event, in which a generator has issued an ID or a range, by finding the
    /// reservation that the IDs came from.
    fn give(&mut self, line: u32, give: &Give) -> Result<Update, InvalidEvent> {
        let generator = self.generator(give.generator)?;
        let first = self.position(generator, give.id);
        let last = self.position(generator, give.to.unwrap_or(give.id));
        if first > last {
            return Err("the range runs against the sequence's direction".into());
        }

        let own_reservations = &self.generators[generator as usize].reservations;
        let origin = own_reservations.of(Ids { first, last, line }, &self.reservations);
        let unambiguous = origin.is_some_and(|origin| origin.unambiguous);
        let reservation = origin.map(|origin| origin.reservation);
        // IDs prove that a reservation was applied only if no other one could contain them.
        if unambiguous && let Some(reservation) = reservation {
            self.reservations[reservation as usize].give(give.time);
        }

        Ok(Update::Give(Issued {
            generator,
            local: give.local,
            first,
            last,
            reservation,
            unambiguous,
            begin: give.time.saturating_sub(give.duration),
            end: give.time,
            line,
        }))
    }

    fn observe(&mut self, at: Location, observe: &Observe) -> Result<Update, InvalidEvent> {
        let generator = self.generator(observe.generator)?;
        let floor = self.position(generator, observe.id);
        let began = observe.time.saturating_sub(observe.duration);
        Ok(Update::Observe { generator, floor, attempt: observe.attempt, began, at })
    }

    fn generator(&mut self, number: u32) -> Result<u32, InvalidEvent> {
        if let Some((latest, generator)) = self.current.latest
            && latest == number
        {
            return Ok(generator);
        }

        let Some(&generator) = self.current.generators.get(&number) else {
            return Err(format!("generator {number} was not opened").into());
        };
        self.current.latest = Some((number, generator));
        Ok(generator)
    }

    /// Returns the index of the opened sequence, registering it on first use.
    fn sequence(&mut self, open: &Open<'_>) -> u32 {
        if let Some(&number) = self.names.get(open.sequence.as_ref()) {
            return number;
        }

        let number = index(self.sequences.len());
        let name: Box<str> = open.sequence.as_ref().into();
        self.names.insert(name.clone(), number);
        let min_step = open.definition.increment_by.get().unsigned_abs();
        self.sequences.push(Sequence { name, definition: open.definition, min_step });
        number
    }
}
