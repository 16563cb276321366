//! Nodes that are reached elsewhere than they say, and datacenters.

use lamport_seq::store::Store;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use lamport_seq::{Definition, Error};

use super::forwarder::Forwarder;
use super::{deadline, empty, fresh, name, store};
use crate::support::contact_points;

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_forwarded_ports_are_reached_by_the_map() {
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
async fn live_a_datacenter_that_is_not_there_is_refused() {
    let direct = empty().await;
    let options = || CqlOptions::new(&contact_points().join(","), &direct.keyspace.name).unwrap();
    let error = CqlStore::connect(options().datacenter("atlantis")).await;
    let error = error.map(|_| ()).unwrap_err();
    assert!(matches!(error, Error::InvalidOption(_)));
    assert!(error.to_string().contains("no datacenter `atlantis`"), "{error}");

    let cluster = direct.session().get_cluster_state();
    let there = cluster.get_nodes_info()[0].datacenter.clone().unwrap();
    CqlStore::connect(options().datacenter(there)).await.unwrap();
}
