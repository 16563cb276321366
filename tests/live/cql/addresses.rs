//! Address translation and datacenter selection.

use lamport_seq::store::Store;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use lamport_seq::{Definition, Error};

use super::forwarder::Forwarder;
use super::{deadline, empty, fresh, name, store};
use crate::support::contact_points;

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_address_map_reaches_forwarded_ports() {
    let direct = store().await;
    let (keyspace, prefix) = (&direct.keyspace.name, &direct.prefix);
    let forwarders = Forwarder::for_each_node(&direct).await;
    let map: Vec<_> = forwarders.iter().map(|f| format!("{}={}", f.node, f.address)).collect();
    let (contact, map) = (forwarders[0].address, map.join(","));
    let url = format!("cassandra://{contact}/{keyspace}?prefix={prefix}&map={map}");
    let store = CqlStore::connect(CqlOptions::from_url(&url).unwrap()).await.unwrap();
    store.check(deadline()).await.unwrap();
    let row = fresh(Definition::default());
    store.insert(&name("orders"), &row, deadline()).await.unwrap();
    for forwarder in forwarders {
        assert!(forwarder.disconnect().await > 0, "no connection through {}", forwarder.address);
    }
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_unknown_datacenter_is_rejected() {
    let direct = empty().await;
    let options = || CqlOptions::new(&contact_points().join(","), &direct.keyspace.name).unwrap();
    let error = CqlStore::connect(options().datacenter("atlantis")).await;
    let error = error.map(|_| ()).unwrap_err();
    assert!(matches!(error, Error::InvalidOption(_)));
    assert!(error.to_string().contains("no datacenter `atlantis`"), "{error}");

    let cluster = direct.session().get_cluster_state();
    let existing = cluster.get_nodes_info()[0].datacenter.clone().unwrap();
    CqlStore::connect(options().datacenter(existing)).await.unwrap();
}
