//! The state machine of an absent node.

use stateright::{Model, Property};

use super::{Flaw, Setup};
use crate::checker::nodes::Nodes;
use crate::checker::trace::Trace;

pub(super) const ON_QUORUM: &str = "a quorum has the latest write";
const REPLICAS: Nodes = Nodes::first(3);
const ABSENT: Nodes = Nodes::first(1);

/// The time in all assumptions and rules. Longer times are not told apart.
const LIMIT: u8 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Serving,
    /// The node has been down for this many seconds.
    Stopped(u8),
    /// It has its new start time, but does not serve yet.
    Starting,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Pass {
    #[default]
    Due,
    Ended,
    /// A probe has followed it.
    Confirmed,
}

/// What the client's probes have shown. Times are in seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Absence {
    /// The time from the first probe to the latest.
    length: u8,
    since_probe: u8,
    /// The time from the latest probe to the node's latest start, if that was later.
    until_start: u8,
    pass: Pass,
}

/// A write that node 1 has acknowledged, and that has yet to reach node 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct SlowWrite {
    age: u8,
    holders: Nodes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct State {
    phase: Phase,
    /// For how long the cluster has regarded the node as up, if it does.
    regarded_as_up: Option<u8>,
    /// The replicas that have the latest write.
    holders: Nodes,
    slow_write: Option<SlowWrite>,
    absence: Option<Absence>,
    stops: u8,
    is_recorded: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Tick,
    Stop,
    RegardAsDown,
    Start,
    Serve,
    Write(Nodes),
    BeginSlowWrite,
    EndSlowWrite,
    Probe,
    Pass(Nodes),
    Record,
}

#[derive(Clone, Debug)]
pub(super) struct AbsenceModel {
    pub(super) setup: Setup,
    pub(super) flaw: Option<Flaw>,
}

fn add_second(time: &mut u8) {
    *time = LIMIT.min(*time + 1);
}

fn tick(state: &mut State) {
    if let Phase::Stopped(time) = &mut state.phase {
        add_second(time);
    }
    state.regarded_as_up.iter_mut().for_each(add_second);
    state.absence.iter_mut().for_each(|absence| add_second(&mut absence.since_probe));
    state.slow_write.iter_mut().for_each(|write| add_second(&mut write.age));
    state.slow_write.take_if(|write| write.age == LIMIT);
}

impl AbsenceModel {
    fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    /// Takes in a probe that has found the node down.
    fn probe(&self, state: &mut State) {
        let continues = |it: &Absence| it.since_probe < LIMIT || self.has(Flaw::GapIgnored);
        let confirm = |earlier: Absence| Absence {
            length: LIMIT.min(earlier.length + earlier.since_probe),
            pass: if earlier.pass == Pass::Due { Pass::Due } else { Pass::Confirmed },
            ..Absence::default()
        };
        state.absence = Some(state.absence.filter(continues).map_or_default(confirm));
    }

    fn may_pass(&self, absence: Absence) -> bool {
        absence.pass == Pass::Due && (absence.length == LIMIT || self.has(Flaw::PassAtOnce))
    }

    fn may_record(&self, absence: Absence) -> bool {
        let needed = if self.has(Flaw::PassUnconfirmed) { Pass::Ended } else { Pass::Confirmed };
        absence.pass == needed && (absence.until_start < LIMIT || self.has(Flaw::LateStart))
    }
}

impl Model for AbsenceModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            phase: Phase::Serving,
            regarded_as_up: Some(LIMIT),
            holders: REPLICAS,
            slow_write: None,
            absence: None,
            stops: 0,
            is_recorded: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.is_recorded {
            return;
        }
        let is_serving = state.phase == Phase::Serving;
        let serving = if is_serving { REPLICAS } else { REPLICAS - ABSENT };
        for quorum in serving.subsets().filter(|nodes| nodes.has_quorum_of(REPLICAS)) {
            actions.push(Action::Write(quorum));
            if state.absence.is_some_and(|absence| self.may_pass(absence)) {
                actions.push(Action::Pass(quorum));
            }
        }

        // A single coordinator may regard the other one as down instead.
        let is_found_down = state.regarded_as_up.is_none() || self.has(Flaw::OneCoordinator);
        let may_record = state.absence.is_some_and(|absence| self.may_record(absence));
        let others = [
            (Action::Tick, true),
            (Action::Stop, is_serving && state.stops < self.setup.stops),
            (Action::RegardAsDown, !is_serving && state.regarded_as_up == Some(LIMIT)),
            (Action::Start, state.phase == Phase::Stopped(LIMIT)),
            (Action::Serve, state.phase == Phase::Starting),
            (Action::BeginSlowWrite, is_serving),
            (Action::EndSlowWrite, state.slow_write.is_some()),
            (Action::Probe, is_found_down),
            (Action::Record, is_serving && state.stops > 0 && may_record),
        ];
        actions.extend(others.into_iter().filter_map(|(action, may)| may.then_some(action)));
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = *before;
        match action {
            Action::Tick => tick(&mut state),
            Action::Stop => {
                state.phase = Phase::Stopped(0);
                state.stops += 1;
                state.holders = state.holders - ABSENT;
                state.slow_write.iter_mut().for_each(|write| write.holders = Nodes::NONE);
            }
            Action::RegardAsDown => state.regarded_as_up = None,
            Action::Start => {
                state.phase = Phase::Starting;
                state.absence.iter_mut().for_each(|it| it.until_start = it.since_probe);
            }
            Action::Serve => (state.phase, state.regarded_as_up) = (Phase::Serving, Some(0)),
            Action::Write(nodes) => (state.holders, state.slow_write) = (nodes, None),
            Action::BeginSlowWrite => {
                state.slow_write = Some(SlowWrite { age: 0, holders: ABSENT });
            }
            Action::EndSlowWrite => {
                state.holders = state.slow_write.take()?.holders | Nodes::only(1);
            }
            Action::Probe => self.probe(&mut state),
            Action::Pass(readers) => {
                if !(readers & state.holders).is_empty() {
                    state.holders = state.holders | readers;
                }
                state.absence.as_mut()?.pass = Pass::Ended;
            }
            Action::Record => state.is_recorded = true,
        }
        (state != *before).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(ON_QUORUM, |_, state| {
                !state.is_recorded || state.holders.has_quorum_of(REPLICAS)
            }),
            Property::<Self>::sometimes("the last start is recorded", |model, state| {
                state.is_recorded && state.stops == model.setup.stops
            }),
        ]
    }
}

impl Trace for AbsenceModel {
    fn describe_step(&self, _: &State, action: Action, _: &State) -> String {
        let text = match action {
            Action::Write(nodes) => return format!("A write reaches {nodes}."),
            Action::Pass(nodes) => return format!("The client makes a PASS, which reads {nodes}."),
            Action::Tick => "A second passes.",
            Action::Stop => "Node 1 STOPS, and loses its latest write.",
            Action::RegardAsDown => "The cluster regards node 1 as down.",
            Action::Start => "Node 1 starts.",
            Action::Serve => "Node 1 serves.",
            Action::BeginSlowWrite => "Node 1 acknowledges a write.",
            Action::EndSlowWrite => "That write reaches node 2.",
            Action::Probe => "A probe finds node 1 down.",
            Action::Record => "Node 1 responds, and the client RECORDS its start.",
        };
        text.to_owned()
    }

    fn describe_store(&self, state: &State) -> String {
        format!("holders={}", state.holders)
    }

    fn describe_violation(&self, state: &State) -> String {
        format!("The quorum {} does not have the latest write", REPLICAS - state.holders)
    }
}
