//! The Prometheus `/metrics` endpoint.

use std::collections::BTreeMap;
use std::time::Duration;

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
    gauge(
        &mut text,
        "lamport_seq_server_ready",
        "Whether the server is ready for clients.",
        [([], u8::from(is_ready))],
    );
    gauge(
        &mut text,
        "lamport_seq_server_degraded",
        "Whether the server's heartbeat or another background task is failing.",
        [([], u8::from(ids.degradation().is_some()))],
    );
    gauge(
        &mut text,
        "lamport_seq_server_client_memory_available_bytes",
        "The unused part of the client memory limit.",
        [([], budget.available())],
    );
    let volumes = ids.volumes.space();
    let free = volumes.iter().map(|(path, space)| ([("directory", *path)], space.free));
    let help = "Free space on the volume of the watermark directory.";
    gauge(&mut text, "lamport_seq_watermark_volume_free_bytes", help, free);
    let total = volumes.iter().map(|(path, space)| ([("directory", *path)], space.total));
    let help = "The size of the volume of the watermark directory.";
    gauge(&mut text, "lamport_seq_watermark_volume_size_bytes", help, total);
    let opened = ids.opened();
    let cached = opened
        .iter()
        .filter_map(|open| Some(([("sequence", open.name().as_str())], open.cached_keys()?)));
    gauge(&mut text, "lamport_seq_cached_keys", "Keys of a per-key sequence in memory.", cached);
    let reserves = opened.iter().filter_map(|open| {
        Some(([("sequence", open.name().as_str())], open.statistics().reserve_time?.as_secs()))
    });
    let help = "How long the buffered IDs last at the recent rate.";
    gauge(&mut text, "lamport_seq_reserve_seconds", help, reserves);
    let help = "How long the buffered IDs should last.";
    gauge(&mut text, "lamport_seq_server_ahead_seconds", help, [([], ids.ahead.as_secs())]);
    let fullness = full_percent(&opened, stored).into_iter();
    let fullness = fullness.map(|(name, percent)| ([("sequence", name.as_str())], percent / 100.0));
    let help = "The used share of the ID range, including values before the start.";
    gauge(&mut text, "lamport_seq_full_ratio", help, fullness);
    let mut per_sequence = |name, help, value: fn(&Generator) -> u64| {
        let samples = opened.iter().map(|open| ([("sequence", open.name().as_str())], value(open)));
        gauge(&mut text, name, help, samples);
    };
    per_sequence("lamport_seq_buffered_ids", "IDs buffered in memory.", |sequence| {
        sequence.statistics().buffered
    });
    per_sequence("lamport_seq_degraded", "Whether IDs cannot be reserved.", |sequence| {
        matches!(sequence.state(), State::Degraded { .. }).into()
    });
    let refused = ids.refused();
    let has_stopped = |state: &State| matches!(state, State::Stopped { .. });
    let mut stopped: BTreeMap<_, _> =
        refused.iter().map(|(name, state)| (name, has_stopped(state))).collect();
    stopped.extend(opened.iter().map(|open| (open.name(), has_stopped(&open.state()))));
    let samples =
        stopped.iter().map(|(name, flag)| ([("sequence", name.as_str())], u8::from(*flag)));
    gauge(&mut text, "lamport_seq_stopped", "Whether the sequence has stopped.", samples);
    // A counter must start at zero for Prometheus to see its first increase.
    let mut counts: BTreeMap<_, _> = stopped.into_keys().map(|name| (name, 0)).collect();
    let recoveries = ids.store().auto_recoveries();
    counts.extend(recoveries.iter().map(|last| (&last.sequence, last.count)));
    let samples = counts.iter().map(|(name, count)| ([("sequence", name.as_str())], count));
    let help = "Automatic recoveries of the sequence by this server.";
    metric(&mut text, "counter", "lamport_seq_auto_recoveries_total", help, samples);
    text
}

/// Returns how full each ordinary sequence is, according to its generator or its stored row,
/// whichever is further. The generator misses what other clients have reserved since its last block.
fn full_percent<'a>(
    opened: &'a [Generator],
    stored: &'a [SequenceInfo],
) -> BTreeMap<&'a SequenceName, f64> {
    let (mut percents, mut buffered) = (BTreeMap::new(), BTreeMap::new());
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
