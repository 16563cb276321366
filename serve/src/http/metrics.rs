//! The Prometheus `/metrics` endpoint.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::__private::StoreHandleExt as _;
use lamport_seq::{SequenceInfo, SequenceName, State};
use lamport_seq_doctor::prometheus::{gauge, metric};

use super::recorder;
use crate::ids::{Generator, Ids};
use crate::memory::Budget;

pub(super) const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";
/// How long scrapes share a listing of the store. Listing costs reads for every sequence, and
/// sequences fill slowly.
pub(super) const LISTING_TTL: Duration = Duration::from_secs(300);

/// Renders the recorded metrics, followed by gauges of the server's current state.
pub(super) fn render(
    ids: &Ids,
    stored: &[SequenceInfo],
    budget: &Budget,
    is_ready: bool,
) -> String {
    let mut text = recorder::render();
    write_server(&mut text, ids, budget, is_ready);
    write_volumes(&mut text, ids);

    let opened = ids.opened();
    write_cached_keys(&mut text, &opened);
    write_buffer_times(&mut text, &opened, ids.ahead);
    write_fullness(&mut text, &opened, stored);
    write_generators(&mut text, &opened);
    write_stops_and_recoveries(&mut text, ids, &opened);
    text
}

fn write_server(text: &mut String, ids: &Ids, budget: &Budget, is_ready: bool) {
    let help = "Whether the server is ready for clients.";
    gauge(text, "lamport_seq_server_ready", help, [([], u8::from(is_ready))]);

    let help = "Whether the server's heartbeat or another background task is failing.";
    let is_degraded = ids.degradation().is_some();
    gauge(text, "lamport_seq_server_degraded", help, [([], u8::from(is_degraded))]);

    let help = "The nodes of the cluster that do not respond to the server.";
    let unreachable = ids.unreachable_nodes.count().map(|count| ([], count));
    gauge(text, "lamport_seq_unreachable_nodes", help, unreachable);

    let help = "The unused part of the client memory limit.";
    let available = budget.available();
    gauge(text, "lamport_seq_server_client_memory_available_bytes", help, [([], available)]);
}

fn write_volumes(text: &mut String, ids: &Ids) {
    let volumes = ids.volumes.space();

    let help = "Free space on the volume of the watermark directory.";
    let free = volumes.iter().map(|(path, space)| ([("directory", *path)], space.free));
    gauge(text, "lamport_seq_watermark_volume_free_bytes", help, free);

    let help = "The size of the volume of the watermark directory.";
    let total = volumes.iter().map(|(path, space)| ([("directory", *path)], space.total));
    gauge(text, "lamport_seq_watermark_volume_size_bytes", help, total);
}

fn write_cached_keys(text: &mut String, opened: &[Generator]) {
    let cached = opened.iter().filter_map(|open| Some((labels(open.name()), open.cached_keys()?)));
    gauge(text, "lamport_seq_cached_keys", "Keys of a per-key sequence in memory.", cached);
}

fn write_buffer_times(text: &mut String, opened: &[Generator], target: Duration) {
    let help = "How long the buffered IDs last at the recent rate.";
    let times = opened.iter().filter_map(|open| {
        let time = open.statistics().reserve_time?;
        Some((labels(open.name()), time.as_secs()))
    });
    gauge(text, "lamport_seq_reserve_seconds", help, times);

    let help = "How long the buffered IDs should last.";
    gauge(text, "lamport_seq_server_ahead_seconds", help, [([], target.as_secs())]);
}

fn write_fullness(text: &mut String, opened: &[Generator], stored: &[SequenceInfo]) {
    let help = "The used share of the ID range, including values before the start.";
    let percents = full_percent(opened, stored);
    let fullness = percents.into_iter().map(|(name, percent)| (labels(name), percent / 100.0));
    gauge(text, "lamport_seq_full_ratio", help, fullness);
}

fn write_generators(text: &mut String, opened: &[Generator]) {
    let buffered = opened.iter().map(|open| (labels(open.name()), open.statistics().buffered));
    gauge(text, "lamport_seq_buffered_ids", "IDs buffered in memory.", buffered);

    let degraded = opened.iter().map(|open| {
        let is_degraded = matches!(open.state(), State::Degraded { .. });
        (labels(open.name()), u8::from(is_degraded))
    });
    gauge(text, "lamport_seq_degraded", "Whether IDs cannot be reserved.", degraded);
}

/// Also covers the sequences that could not be opened because they had stopped.
fn write_stops_and_recoveries(text: &mut String, ids: &Ids, opened: &[Generator]) {
    let refused = ids.refused();
    let has_stopped = |state: &State| matches!(state, State::Stopped { .. });
    let mut stopped: BTreeMap<_, _> =
        refused.iter().map(|(name, state)| (name, has_stopped(state))).collect();
    stopped.extend(opened.iter().map(|open| (open.name(), has_stopped(&open.state()))));

    let samples = stopped.iter().map(|(name, flag)| (labels(name), u8::from(*flag)));
    gauge(text, "lamport_seq_stopped", "Whether the sequence has stopped.", samples);

    // A counter must start at zero for Prometheus to see its first increase.
    let mut counts: BTreeMap<_, _> = stopped.into_keys().map(|name| (name, 0)).collect();
    let recoveries = ids.store().auto_recoveries();
    counts.extend(recoveries.iter().map(|last| (&last.sequence, last.count)));

    let help = "Automatic recoveries of the sequence by this server.";
    let samples = counts.iter().map(|(name, count)| (labels(name), count));
    metric(text, "counter", "lamport_seq_auto_recoveries_total", help, samples);
}

fn labels(sequence: &SequenceName) -> [(&str, &str); 1] {
    [("sequence", sequence.as_str())]
}

/// Returns how full each ordinary sequence is, according to its generator or its stored row,
/// whichever is further. The generator misses what other clients have reserved since its last block.
fn full_percent<'a>(
    opened: &'a [Generator],
    stored: &'a [SequenceInfo],
) -> BTreeMap<&'a SequenceName, f64> {
    let mut percents = BTreeMap::new();
    let mut buffered = BTreeMap::new();
    for open in opened.iter().filter(|open| matches!(open, Generator::Ordinary(_))) {
        percents.insert(open.name(), open.definition().full_percent(open.remaining()));
        buffered.insert(open.name(), open.statistics().buffered);
    }

    // The position in a rolled-back row is behind IDs that were issued.
    for info in stored.iter().filter(|info| !info.per_key && info.rollback.is_none()) {
        let left = info.remaining().saturating_add(buffered.get(&info.name).copied().unwrap_or(0));
        let percent = percents.entry(&info.name).or_default();
        *percent = info.definition.full_percent(left).max(*percent);
    }
    percents
}
