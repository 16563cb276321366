//! Compatibility with drivers and pools, based on bug reports against similar servers.

use lamport_seq_serve::Options;
use test_support::SharedBuffer;
use tokio::net::TcpStream;

use super::client::{Client, bind, describe, execute, parse, query, sync};
use super::start;
use crate::TestServer;

const NEXT: &str = "SELECT nextval('orders')";

#[tokio::test]
async fn catalog_reports_the_increment_that_hibernate_validates() {
    let (running, mut client) = start(Options::default()).await;
    let columns = "T sequence_catalog|sequence_schema|sequence_name|data_type|numeric_precision|\
                   numeric_precision_radix|numeric_scale|start_value|minimum_value|maximum_value|\
                   increment|cycle_option";
    let orders = "D shop|public|orders|bigint|64|2|0|1|1|9223372036854775807|1|NO";
    let response = client.query("select * from information_schema.sequences").await;
    assert_eq!(response, [columns, orders, "C SELECT 1", "Z I"]);
    running.stop().await;
}

#[tokio::test]
async fn query_can_be_pipelined_after_a_pool_reset() {
    let (running, mut client) = start(Options::default()).await;
    for id in ["D 1", "D 2"] {
        let next = [parse("", NEXT), bind("", "", &[], false), describe('P', ""), execute("", 0)];
        client.send(&[query("DISCARD ALL"), next.concat(), sync()]).await;
        assert_eq!(client.until_ready().await, ["C DISCARD ALL", "Z I"]);
        assert_eq!(client.until_ready().await, ["1", "2", "T nextval", id, "C SELECT 1", "Z I"]);
    }
    running.stop().await;
}

#[tokio::test]
async fn reset_and_set_commands_are_accepted() {
    let (running, mut client) = start(Options::default()).await;
    for (text, response) in [
        ("DISCARD ALL", "C DISCARD ALL"),
        ("RESET ALL", "C RESET"),
        ("CLOSE ALL", "C CLOSE CURSOR ALL"),
        ("UNLISTEN *", "C UNLISTEN"),
        ("SET SESSION AUTHORIZATION DEFAULT", "C SET"),
        ("SET standard_conforming_strings TO on", "C SET"),
        ("SET DateStyle = 'ISO'", "C SET"),
    ] {
        assert_eq!(client.query(text).await, [response, "Z I"], "{text}");
    }
    let shown = client.query("show standard_conforming_strings").await;
    assert_eq!(shown[1..], ["D on", "C SELECT 1", "Z I"]);
    running.stop().await;
}

#[tokio::test]
async fn tcp_health_checks_are_not_logged() {
    let log = SharedBuffer::default();
    let _guard = log.listen();
    let running = TestServer::start(Options::default()).await;
    for _ in 0..100 {
        drop(TcpStream::connect(running.postgres).await.unwrap());
    }
    // Connections are accepted in order, so this waits for the earlier ones.
    Client::connect(running.postgres).await;
    assert_eq!(log.text(), "");
    tracing::info!("logging works");
    assert!(log.text().contains("logging works"));
    running.stop().await;
}
