//! Describes the conditions under which a benchmark ran.

use std::time::SystemTime;

use lamport_seq::__private::StoreHandleExt as _;
use lamport_seq::store::cql::CqlStore;
use lamport_seq_bench::{Fact, cluster, machine};

use crate::connection::Connection;
use crate::protection;

const PROTECTION: &str = "Protection";
/// The facts that affect the results most, and are therefore printed with the table.
const IN_CAPTION: [&str; 3] = [PROTECTION, "commitlog_sync", "paxos_variant"];

/// Describes this machine and, if the benchmark has used one, the store.
pub(super) fn facts(connection: Option<&Connection>) -> Vec<Fact> {
    let mut facts = vec![
        ("lseq", env!("CARGO_PKG_VERSION").to_owned()),
        ("Date", humantime::format_rfc3339_seconds(SystemTime::now()).to_string()),
    ];
    facts.extend(machine());
    let Some(connection) = connection else { return facts };

    let store = &connection.store;
    let origins = store.watermark_origins();
    let locations: Vec<_> = origins.iter().map(|origin| &*origin.location).collect();
    facts.push(("Store", store.location().to_owned()));
    facts.push((PROTECTION, protection::name(store.declaration()).to_owned()));
    facts.push(("Watermarks", locations.join(", ")));

    if let Some(store) = store.downcast::<CqlStore>() {
        facts.extend(connection.wait(cluster(store)));
    }
    facts
}

/// Returns the line below the table, or `None` if the benchmark has used no store.
pub(super) fn caption(facts: &[Fact]) -> Option<String> {
    let shown = facts.iter().filter(|(name, _)| IN_CAPTION.contains(name));
    let shown: Vec<_> = shown.map(|(name, value)| format!("{name}: {value}")).collect();
    (!shown.is_empty()).then(|| shown.join("; "))
}
