//! Captures PostgreSQL's warnings, which the driver reports only as log events.
//!
//! If someone cancels a commit's wait for a synchronous standby, the commit succeeds with a
//! warning, and a failover can lose it. The text depends on the server's language, so every warning
//! of a commit counts. Each transaction turns off the warnings of its other statements.

use std::fmt::Debug;
use std::sync::OnceLock;

use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};

/// The first warning on a connection.
#[derive(Default)]
pub(super) struct Warning(OnceLock<String>);

impl Warning {
    pub(super) fn of(log: &Dispatch) -> Option<&String> {
        log.downcast_ref::<Self>()?.0.get()
    }
}

impl Subscriber for Warning {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target() == "sqlx::postgres::notice" && *metadata.level() == Level::WARN
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::WARN)
    }

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |_: &Field, text: &dyn Debug| drop(self.0.set(format!("{text:?}"))));
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}
