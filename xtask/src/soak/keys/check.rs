//! Checks the responses that clients received, without relying on the servers' histories.

use std::collections::BTreeMap;

/// One request. Times are nanoseconds on the history clock.
#[derive(Debug, serde::Serialize)]
pub(super) struct Call {
    pub(super) key: u32,
    pub(super) caller: u16,
    pub(super) server: u16,
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) result: Result<u64, String>,
}

/// The successful calls of each key, sorted by ID.
pub(super) struct Issued<'a>(BTreeMap<u32, Vec<(u64, &'a Call)>>);

impl<'a> Issued<'a> {
    pub(super) fn new(calls: &'a [Call]) -> Self {
        let mut keys = BTreeMap::<_, Vec<_>>::new();
        for call in calls {
            if let Ok(id) = call.result {
                keys.entry(call.key).or_default().push((id, call));
            }
        }
        for ids in keys.values_mut() {
            ids.sort_by_key(|(id, _)| *id);
        }
        Self(keys)
    }

    pub(super) fn keys(&self) -> usize {
        self.0.len()
    }

    pub(super) fn ids(&self) -> usize {
        self.0.values().map(Vec::len).sum()
    }

    /// Describes the calls that a single counter per key could not have answered.
    ///
    /// Unique IDs allow only one linearization, which is valid unless a call ended before one with
    /// a lower ID began. One caller's pipelined calls must also receive their IDs in order.
    pub(super) fn violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        for (key, ids) in &self.0 {
            let mut previous = None;
            let mut latest_start = 0;
            let mut start_by_caller = BTreeMap::new();
            for &(id, call) in ids {
                let earlier_start = start_by_caller.insert(call.caller, call.start);
                if previous == Some(id) {
                    violations.push(format!("key {key}: ID {id} was issued twice"));
                } else if call.end < latest_start {
                    violations.push(format!("key {key}: ID {id} was issued before a lower one"));
                } else if earlier_start.is_some_and(|start| call.start < start) {
                    violations.push(format!("key {key}: ID {id} is out of request order"));
                }
                previous = Some(id);
                latest_start = latest_start.max(call.start);
            }
        }
        violations
    }

    /// Describes each key whose IDs are not exactly 1 to n.
    pub(super) fn gaps(&self) -> Vec<String> {
        let gaps = self.0.iter().filter_map(|(key, ids)| {
            let (expected, (id, _)) = (1..).zip(ids).find(|(expected, (id, _))| id != expected)?;
            Some(format!("key {key}: expected ID {expected}, but the next is {id}"))
        });
        gaps.collect()
    }
}

/// Describes the shortfall if fewer than `minimum` calls succeeded.
pub(super) fn too_few_ids(calls: &[Call], minimum: u32) -> Option<String> {
    let ids = calls.iter().filter(|call| call.result.is_ok()).count();
    let error = calls.iter().find_map(|call| call.result.as_ref().err());
    let cause = error.map_or_default(|error| format!(": {error}"));
    (ids < minimum as usize).then(|| format!("only {ids} of {minimum} required IDs{cause}"))
}

/// Describes the first call that found its sequence stopped. A server that refuses to open a
/// sequence records no stop in its history.
pub(super) fn false_alarm(calls: &[Call]) -> Option<String> {
    calls.iter().find_map(|call| {
        let error = call.result.as_ref().err().filter(|error| error.contains("has stopped"))?;
        Some(format!("server {} refused, although no data was lost: {error}", call.server))
    })
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    fn call(key: u32, id: u64, time: Range<u64>) -> Call {
        let caller = id.try_into().unwrap();
        Call { key, caller, server: 1, start: time.start, end: time.end, result: Ok(id) }
    }

    fn failed() -> Call {
        Call { result: Err("timeout".to_owned()), ..call(7, 0, 0..1) }
    }

    #[test]
    fn accepts_overlapping_calls_in_any_order_and_independent_keys() {
        let calls = [call(7, 2, 0..2), call(7, 1, 2..4), failed(), call(8, 1, 5..6)];
        let issued = Issued::new(&calls);
        assert_eq!((issued.keys(), issued.ids()), (2, 3));
        assert_eq!((issued.violations(), issued.gaps()), (vec![], vec![]));
    }

    #[test]
    fn detects_a_duplicate() {
        let calls = [call(7, 1, 0..9), call(7, 2, 0..9), call(7, 1, 0..9)];
        assert_eq!(Issued::new(&calls).violations(), ["key 7: ID 1 was issued twice"]);
    }

    #[test]
    fn detects_reordering_across_a_call_that_overlaps_both() {
        let calls = [call(7, 3, 1..2), call(7, 2, 0..9), call(7, 1, 3..4)];
        assert_eq!(Issued::new(&calls).violations(), ["key 7: ID 3 was issued before a lower one"]);
    }

    #[test]
    fn detects_reordering_within_a_pipeline() {
        let calls = [call(7, 2, 0..9), call(7, 1, 1..9)].map(|call| Call { caller: 1, ..call });
        assert_eq!(Issued::new(&calls).violations(), ["key 7: ID 2 is out of request order"]);
    }

    #[test]
    fn detects_a_gap_and_a_wrong_start() {
        for ids in [[1, 3], [2, 3], [0, 1]] {
            assert_eq!(Issued::new(&ids.map(|id| call(7, id, 0..1))).gaps().len(), 1, "{ids:?}");
        }
    }

    #[test]
    fn only_a_stop_is_a_false_alarm() {
        let error = "-ERR sequence `faults` in sqlite:ids.db has stopped: its row is missing";
        assert_eq!(false_alarm(&[call(7, 1, 0..1), failed()]), None);
        assert!(false_alarm(&[Call { result: Err(error.to_owned()), ..failed() }]).is_some());
    }

    #[test]
    fn failed_calls_are_not_progress() {
        let calls = [call(7, 1, 0..1), failed()];
        assert_eq!(too_few_ids(&calls, 1), None);
        assert_eq!(too_few_ids(&calls, 2).unwrap(), "only 1 of 2 required IDs: timeout");
        assert!(too_few_ids(&[], 1).is_some());
    }
}
