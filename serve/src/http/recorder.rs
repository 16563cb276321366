//! The process-wide metrics recorder behind `/metrics`.
//!
//! If the application has installed its own recorder, metrics go there instead.

use metrics::{
    Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit,
    set_global_recorder,
};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle, PrometheusRecorder};
use std::sync::OnceLock;

/// Histogram buckets in seconds, from a local SQLite write to an overloaded cluster.
const BUCKETS: [f64; 9] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.5, 2.0, 5.0];

/// Holds `None` if another recorder was installed first.
static HANDLE: OnceLock<Option<PrometheusHandle>> = OnceLock::new();

/// A recorder that merges the histograms of all sequences. They share one store, and a histogram
/// takes more memory than its sequence.
struct Collector(PrometheusRecorder);

/// Installs the global recorder unless the process already has one.
pub(crate) fn install() {
    HANDLE.get_or_init(|| {
        // `set_buckets` fails only for an empty list.
        let builder = PrometheusBuilder::new().set_buckets(&BUCKETS).unwrap_or_default();
        let recorder = builder.build_recorder();
        let handle = recorder.handle();
        set_global_recorder(Collector(recorder)).ok().map(|()| handle)
    });
}

pub(super) fn render() -> String {
    HANDLE.get().and_then(Option::as_ref).map_or_default(PrometheusHandle::render)
}

/// Aggregates pending histogram samples, which would otherwise accumulate between scrapes.
pub(super) fn run_upkeep() {
    if let Some(Some(handle)) = HANDLE.get() {
        handle.run_upkeep();
    }
}

impl Recorder for Collector {
    fn describe_counter(&self, key: KeyName, unit: Option<Unit>, description: SharedString) {
        self.0.describe_counter(key, unit, description);
    }

    fn describe_gauge(&self, key: KeyName, unit: Option<Unit>, description: SharedString) {
        self.0.describe_gauge(key, unit, description);
    }

    fn describe_histogram(&self, key: KeyName, unit: Option<Unit>, description: SharedString) {
        self.0.describe_histogram(key, unit, description);
    }

    fn register_counter(&self, key: &Key, metadata: &Metadata<'_>) -> Counter {
        self.0.register_counter(key, metadata)
    }

    fn register_gauge(&self, key: &Key, metadata: &Metadata<'_>) -> Gauge {
        self.0.register_gauge(key, metadata)
    }

    fn register_histogram(&self, key: &Key, metadata: &Metadata<'_>) -> Histogram {
        let labels: Vec<_> =
            key.labels().filter(|label| label.key() != "sequence").cloned().collect();
        self.0.register_histogram(&Key::from_parts(key.name_shared(), labels), metadata)
    }
}
