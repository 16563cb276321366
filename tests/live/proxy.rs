//! A proxy that inspects traffic to real nodes and injects faults.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::StoreHandle;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use scylla_cql::frame::response::Supported;
use scylla_cql::frame::response::error::DbError;
use scylla_proxy::{
    Condition, Node, Proxy, Reaction, RequestFrame, RequestOpcode, RequestReaction, RequestRule,
    ResponseFrame, ResponseOpcode, ResponseReaction, ResponseRule, RunningProxy, ShardAwareness,
    TargetShard, get_exclusive_local_address,
};
use test_support::node_addresses;
use tokio::sync::mpsc;

use crate::support::Keyspace;

/// The tag that identifies the observed generator's attempts in request frames.
pub(crate) const TAG: [u8; 6] = *b"WATCHD";

/// A client connected through the proxy. The proxy ends with the test's runtime, because `finish`
/// in scylla-proxy 0.0.8 sometimes panics ("Worker await logic bug!") after connections were cut.
pub(crate) struct ProxiedClient {
    pub(crate) store: StoreHandle,
    pub(crate) session: Arc<Session>,
    proxy: RunningProxy,
    attempts: mpsc::UnboundedReceiver<(RequestFrame, Option<TargetShard>)>,
    feedback: mpsc::UnboundedSender<(RequestFrame, Option<TargetShard>)>,
}

/// Matches the conditional writes of the observed generator.
pub(crate) fn is_attempt() -> Condition {
    let tagged = Condition::BodyContainsCaseSensitive(Box::new(TAG));
    // Reservation records also contain the attempt, but can be recognized by their client text.
    let is_record = Condition::BodyContainsCaseSensitive(Box::new(*b" (process "));
    Condition::RequestOpcode(RequestOpcode::Execute).and(tagged).and(Condition::not(is_record))
}

/// Matches up to `times` responses to conditional writes per node.
pub(crate) fn is_response(times: usize) -> Condition {
    Condition::BodyContainsCaseSensitive(Box::new(*b"[applied]"))
        .and(Condition::TrueForLimitedTimes(times))
}

/// Replaces a response with `error`.
pub(crate) fn forged_error(error: DbError) -> ResponseReaction {
    ResponseReaction::transform_frame(Arc::new(move |mut frame: ResponseFrame| {
        // The flags describe the original body, which may start with ScyllaDB's tablet map.
        frame.params.flags = 0;
        ResponseFrame::forged_error(frame.params, error.clone(), None).unwrap()
    }))
}

/// ScyllaDB extensions that the driver must not use through the proxy. The first adds a field to
/// EXECUTE frames and removes the column names from results. The second names an unproxied port.
const HIDDEN_EXTENSIONS: [&str; 2] = ["SCYLLA_USE_METADATA_ID", "SCYLLA_SHARD_AWARE_PORT"];

/// Removes [`HIDDEN_EXTENSIONS`] from the options that a node offers.
fn hide_extensions() -> ResponseRule {
    let hide = |frame: ResponseFrame| {
        let mut options = Supported::deserialize(&mut &frame.body[..]).unwrap().options;
        options.retain(|name, _| !HIDDEN_EXTENSIONS.contains(&name.as_str()));
        ResponseFrame::forged_supported(frame.params, &options).unwrap()
    };
    let is_offer = Condition::ResponseOpcode(ResponseOpcode::Supported);
    ResponseRule(is_offer, ResponseReaction::transform_frame(Arc::new(hide)))
}

/// Starts a proxy for `nodes`, and returns it with a builder for sessions that go through it.
async fn start(nodes: &[SocketAddr]) -> (RunningProxy, SessionBuilder) {
    let proxy = Proxy::new(nodes.iter().map(|node| {
        Node::builder()
            .real_address(*node)
            // The driver assumes that all nodes use the port of its contact point.
            .proxy_address(SocketAddr::new(get_exclusive_local_address(), node.port()))
            .shard_awareness(ShardAwareness::Unaware)
            .response_rules(vec![hide_extensions()])
            .build()
    }));
    let translation = proxy.translation_map();
    let builder = SessionBuilder::new()
        .known_node_addr(translation[&nodes[0]])
        .address_translator(Arc::new(translation));
    (proxy.run().await.unwrap(), builder)
}

impl ProxiedClient {
    pub(crate) async fn connect(keyspace: &Keyspace, request_timeout: Duration) -> Self {
        let (proxy, builder) = start(&node_addresses()).await;
        let session = builder.keyspaces_to_fetch([&keyspace.name]).build().await.unwrap();
        let session = Arc::new(session);
        let store = CqlStore::from_session(session.clone(), &keyspace.name).unwrap();
        let store = StoreHandle::new(store.with_request_timeout(request_timeout).unwrap());
        let (feedback, attempts) = mpsc::unbounded_channel();
        let mut proxied = Self { store, session, proxy, attempts, feedback };
        proxied.set_request_fault(None);
        proxied
    }

    /// Sets the fault applied to attempts on their way to a node. Affected attempts are still
    /// counted.
    pub(crate) fn set_request_fault(&mut self, fault: Option<(usize, RequestReaction)>) {
        let watch = |reaction: RequestReaction| {
            reaction.with_feedback_when_performed(self.feedback.clone())
        };
        let mut rules = Vec::new();
        if let Some((times, fault)) = fault {
            let condition = is_attempt().and(Condition::TrueForLimitedTimes(times));
            rules.push(RequestRule(condition, watch(fault)));
        }
        rules.push(RequestRule(is_attempt(), watch(RequestReaction::noop())));
        for node in &mut self.proxy.running_nodes {
            node.change_request_rules(Some(rules.clone()));
        }
    }

    /// Sets the fault applied to responses.
    pub(crate) fn set_response_fault(&mut self, fault: Option<&ResponseRule>) {
        for node in &mut self.proxy.running_nodes {
            let rules = [hide_extensions()].into_iter().chain(fault.cloned());
            node.change_response_rules(Some(rules.collect()));
        }
    }

    /// Returns how often each attempt was sent since the last call.
    pub(crate) fn attempts(&mut self) -> HashMap<[u8; 16], usize> {
        let mut seen = HashMap::new();
        while let Ok((frame, _)) = self.attempts.try_recv() {
            let execute = Execute::parse(&frame.body);
            // S8: every conditional write must set both consistency levels.
            assert_eq!(execute.consistency, 0x0004, "QUORUM");
            assert_eq!(execute.serial_consistency, Some(0x0008), "SERIAL, not LOCAL_SERIAL");
            let attempt = execute.values[0].as_slice().try_into().unwrap();
            *seen.entry(attempt).or_default() += 1;
        }
        seen
    }
}

/// An EXECUTE frame of the native protocol, version 4.
struct Execute {
    consistency: u16,
    values: Vec<Vec<u8>>,
    serial_consistency: Option<u16>,
}

impl Execute {
    fn parse(body: &[u8]) -> Self {
        let mut rest = body;
        let mut take = |count: usize| {
            let (head, tail) = rest.split_at(count);
            rest = tail;
            head.to_vec()
        };
        let short = |bytes: Vec<u8>| u16::from_be_bytes(bytes.try_into().unwrap());
        let id_length = short(take(2));
        take(id_length.into());
        let consistency = short(take(2));
        let flags = take(1)[0];
        let mut values = Vec::new();
        if flags & 0x01 != 0 {
            for _ in 0..short(take(2)) {
                let length = i32::from_be_bytes(take(4).try_into().unwrap());
                values.push(take(usize::try_from(length).unwrap_or(0)));
            }
        }
        if flags & 0x04 != 0 {
            take(4);
        }
        let serial_consistency = (flags & 0x10 != 0).then(|| short(take(2)));
        Self { consistency, values, serial_consistency }
    }
}

/// Returns the STARTUP frame that the driver sends to a simulated ScyllaDB node.
async fn startup_frame(proxied: bool) -> String {
    let offer = |frame: RequestFrame| {
        let options = ["SCYLLA_USE_METADATA_ID", "TABLETS_ROUTING_V1"];
        let options = options.map(|name| (name.to_owned(), vec![String::new()]));
        ResponseFrame::forged_supported(frame.params, &options.into()).unwrap()
    };
    let (feedback, mut frames) = mpsc::unbounded_channel();
    let rules = vec![
        RequestRule(
            Condition::RequestOpcode(RequestOpcode::Options),
            RequestReaction::forge_response(Arc::new(offer)),
        ),
        RequestRule(
            Condition::True,
            RequestReaction::drop_frame().with_feedback_when_performed(feedback),
        ),
    ];
    let address = SocketAddr::new(get_exclusive_local_address(), 9142);
    let _node = Proxy::new([Node::new_dry_mode(address, Some(rules))]).run().await.unwrap();
    let (_proxy, through_proxy) = start(&[address]).await;
    let builder =
        if proxied { through_proxy } else { SessionBuilder::new().known_node_addr(address) };
    tokio::select! {
        frame = frames.recv() => String::from_utf8_lossy(&frame.unwrap().0.body).into_owned(),
        session = builder.build() => panic!("no STARTUP frame: {:?}", session.err()),
    }
}

#[tokio::test]
async fn proxy_negotiates_standard_frames_with_scylladb() {
    assert!(startup_frame(false).await.contains("SCYLLA_USE_METADATA_ID"));
    let proxied = startup_frame(true).await;
    assert!(!proxied.contains("SCYLLA_USE_METADATA_ID"), "{proxied}");
    assert!(proxied.contains("TABLETS_ROUTING_V1"), "{proxied}");
}
