//! Compares the `real_time` check (S15) with stateright's exhaustive linearizability tester.
//!
//! Small random histories are serialized and checked in full, and both verdicts must agree.

use fastrand::Rng;
use lamport_seq::__private::history::event::{
    End, Event, Give, How, Open, Process, Reserve, Shape,
};
use lamport_seq::__private::history::{Options, Property, Source, check};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec};
use uuid::Uuid;

const HISTORIES: u64 = 20_000;

/// The sequential specification: each call returns IDs beyond all earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Strict {
    last: i64,
}

impl SequentialSpec for Strict {
    type Op = ();
    type Ret = (i64, i64);

    fn invoke(&mut self, (): &()) -> (i64, i64) {
        self.last += 1;
        (self.last, self.last)
    }

    fn is_valid_step(&mut self, (): &(), (first, last): &(i64, i64)) -> bool {
        let is_valid = *first > self.last;
        self.last = *last;
        is_valid
    }
}

/// A call. Each one has its own generator.
#[derive(Clone, Copy, Debug)]
struct Call {
    process: u64,
    begin: u64,
    end: u64,
    first: i64,
    last: i64,
}

/// Generates up to seven calls whose IDs are almost in completion order.
fn calls(random: &mut Rng) -> Vec<Call> {
    let count = random.usize(1..=7);
    let mut times: Vec<_> = (0..count)
        .map(|_| {
            let begin = random.u64(100..120);
            (begin, begin + random.u64(..9))
        })
        .collect();
    times.sort_by_key(|(_, end)| *end);
    let mut places: Vec<i64> = (0..).take(times.len()).collect();
    for _ in 0..random.u8(..3) {
        places.swap(random.usize(..count), random.usize(..count));
    }
    let call = |((begin, end), place): ((u64, u64), i64)| {
        let (process, more) = (random.u64(..3), random.i64(0..3));
        Call { process, begin, end, first: place * 10 + 1, last: place * 10 + 1 + more }
    };
    times.into_iter().zip(places).map(call).collect()
}

/// Runs stateright's tester. At equal times, starts precede ends, so the calls are concurrent.
fn is_linearizable(calls: &[Call]) -> bool {
    let moments = (0..).zip(calls).flat_map(|(number, call)| {
        [(call.begin, false, number, *call), (call.end, true, number, *call)]
    });
    let mut moments: Vec<(u64, bool, usize, Call)> = moments.collect();
    moments.sort_by_key(|(time, ends, number, _)| (*time, *ends, *number));
    let mut tester = LinearizabilityTester::new(Strict::default());
    for (_, ends, number, call) in moments {
        // Use one thread per call, so that only real time constrains the order.
        let fine = if ends {
            tester.on_return(number, (call.first, call.last)).is_ok()
        } else {
            tester.on_invoke(number, ()).is_ok()
        };
        assert!(fine, "the tester rejected an event");
    }
    tester.is_consistent()
}

/// Builds one process's history, with a separate generator and reservation for each call.
fn file(process: u64, calls: &[Call]) -> Source {
    let own = || (1..).zip(calls).filter(|(_, call)| call.process == process);
    let mut events = vec![Event::Process(Process {
        format: 1,
        client: process.to_string().into(),
        run: Uuid::from_u128(u128::from(process)),
        boot_id: "b".into(),
        time_namespace: "n".into(),
    })];
    let definition = Shape {
        start_value: 1,
        increment_by: 1.try_into().unwrap(),
        min_value: 1,
        max_value: 1000,
        strict: true,
    };
    for (generator, call) in own() {
        let (operation, old, value) = (u64::from(generator), call.first - 1, call.first + 9);
        let attempt = Uuid::from_u128(u128::from(operation));
        let (handle, sequence) = (generator, "orders".into());
        events.extend([
            Event::Open(Open {
                generator,
                handle,
                sequence,
                definition,
                value: 0,
                duration: 0,
                time: 1,
            }),
            Event::Reserve(Reserve { generator, operation, attempt, old, value, time: 1 }),
            Event::Ok(End { operation, why: None, time: 1 }),
        ]);
    }
    // The calls are already sorted by end time, as the format requires.
    for (generator, Call { begin, end: time, first: id, last, .. }) in own() {
        let (to, duration) = ((last > id).then_some(*last), time - begin);
        let how = if to.is_some() { How::Reserve } else { How::NextId };
        events.push(Event::Give(Give {
            generator,
            local: 0,
            id: *id,
            to,
            how,
            duration,
            time: *time,
        }));
    }
    let lines = events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n");
    Source::bytes(process.to_string(), lines.collect::<String>().into_bytes())
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn check_of_real_time_order_agrees_with_stateright() {
    let mut random = Rng::with_seed(7);
    let mut valid = 0;
    for _ in 0..HISTORIES {
        let calls = calls(&mut random);
        let sources: Vec<_> = (0..3).map(|process| file(process, &calls)).collect();
        let report = check(&sources, Options::default()).unwrap();
        let expected = is_linearizable(&calls);
        assert_eq!(!report.found.contains_key(&Property::RealTime), expected, "{calls:?}");
        assert!(report.found.len() <= 1, "unexpected violations: {:?}", report.violations);
        valid += u64::from(expected);
    }
    let both = HISTORIES / 10..HISTORIES * 9 / 10;
    assert!(both.contains(&valid), "unbalanced sample: {valid} of {HISTORIES} pass");
}
