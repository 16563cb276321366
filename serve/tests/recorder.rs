//! Tests of the global metrics recorder, which need their own process.

use std::time::Duration;

use lamport_seq::StoreHandle;
use lamport_seq::testing::MemoryStore;
use lamport_seq_serve::{Config, Options, Server};

#[tokio::test]
async fn application_can_install_its_recorder_after_running_a_server() {
    let options =
        Options { http: "127.0.0.1:0".parse().ok(), linger: Duration::ZERO, ..Options::default() };
    let store = StoreHandle::new(MemoryStore::new());
    Server::bind_with(store, Config::new(options)).await.unwrap().run(async {}).await;
    metrics::set_global_recorder(metrics::NoopRecorder).unwrap();
}
