//! What went wrong in public with other servers, each as a test.

use lamport_seq_serve::Options;
use test_support::SharedBuffer;
use tokio::net::TcpStream;

use super::client::{Client, bind, describe, execute, parse, query, sync};
use super::start;
use crate::Running;

const NEXT: &str = "SELECT nextval('orders')";

#[tokio::test]
async fn hibernate_is_told_the_increment_and_refuses_to_count_on_by_itself() {
    let (running, mut client) = start(Options::default()).await;
    let columns = "T sequence_catalog|sequence_schema|sequence_name|data_type|numeric_precision|\
                   numeric_precision_radix|numeric_scale|start_value|minimum_value|maximum_value|\
                   increment|cycle_option";
    let orders = "D shop|public|orders|bigint|64|2|0|1|1|9223372036854775807|1|NO";
    let answer = client.query("select * from information_schema.sequences").await;
    assert_eq!(answer, [columns, orders, "C SELECT 1", "Z I"]);
    running.stop().await;
}

#[tokio::test]
async fn a_connection_is_used_a_second_time_while_its_pool_cleans_it() {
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
async fn a_pool_can_reset_a_connection_and_a_driver_can_set_its_settings() {
    let (running, mut client) = start(Options::default()).await;
    for (text, answer) in [
        ("DISCARD ALL", "C DISCARD ALL"),
        ("RESET ALL", "C RESET"),
        ("CLOSE ALL", "C CLOSE CURSOR ALL"),
        ("UNLISTEN *", "C UNLISTEN"),
        ("SET SESSION AUTHORIZATION DEFAULT", "C SET"),
        ("SET standard_conforming_strings TO on", "C SET"),
        ("SET DateStyle = 'ISO'", "C SET"),
    ] {
        assert_eq!(client.query(text).await, [answer, "Z I"], "{text}");
    }
    let shown = client.query("show standard_conforming_strings").await;
    assert_eq!(shown[1..], ["D on", "C SELECT 1", "Z I"]);
    running.stop().await;
}

#[tokio::test]
async fn probes_that_only_connect_fill_no_log() {
    let log = SharedBuffer::default();
    let _guard = log.listen();
    let running = Running::start(Options::default()).await;
    for _ in 0..100 {
        drop(TcpStream::connect(running.postgres).await.unwrap());
    }
    // A later client is answered after them.
    Client::connect(running.postgres).await;
    assert_eq!(log.text(), "");
    tracing::info!("this is heard");
    assert!(log.text().contains("this is heard"));
    running.stop().await;
}
