//! Random pipelines on a slow store get the same responses as their requests sent one at a time.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

use fastrand::Rng;
use lamport_seq_serve::Options;
use test_support::faulty::{Fault, FaultyStore};
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::start;
use crate::postgres::client::{self as postgres, bind, execute, parse, query, sync};
use crate::{TestServer, redis};

const FIRST_SEEDS: Range<u64> = 0..3;
const MORE_SEEDS: Range<u64> = FIRST_SEEDS.end..24;
const REQUESTS: usize = 150;
const PASSWORD: &str = "secret";
/// The sequences and keys that buffer nothing and never run out.
const STRICT: [&str; 3] = ["strict", "tickets:a", "tickets:B"];

/// Runs `case` for all seeds at once.
async fn for_each_seed<F: Future<Output = ()> + Send + 'static>(
    seeds: Range<u64>,
    case: fn(u64) -> F,
) {
    let cases: JoinSet<_> =
        seeds.map(|seed| timeout(Duration::from_secs(300), case(seed))).collect();
    assert!(cases.join_all().await.iter().all(Result::is_ok), "a pipeline hangs");
}

async fn server(password: Option<&str>) -> (FaultyStore, TestServer) {
    let options = Options { password: password.map(str::to_owned), ..Options::default() };
    // Small blocks make the buffered sequence wait too.
    start(options, |config| config.default_block_sizes(3..=3)).await
}

fn name(random: &mut Rng) -> &'static str {
    let other = ["orders", "orders", "few", "missing", "tickets"];
    random.choice([&STRICT[..], &STRICT, &other].concat()).unwrap()
}

/// Sends `bytes` in pieces, while changing the store's latency and making it reject some writes.
async fn send_slowly(
    stream: &mut (impl tokio::io::AsyncWrite + Unpin),
    mut bytes: &[u8],
    store: &FaultyStore,
    mut random: Rng,
) {
    while !bytes.is_empty() {
        store.delay_swaps(random.u32(1..6));
        store.delay_reads(random.u32(0..3));
        store.next_swaps((random.u8(..16) == 0).then_some(Fault::Refused));
        let (piece, rest) = bytes.split_at(random.usize(1..=bytes.len().min(300)));
        stream.write_all(piece).await.unwrap();
        bytes = rest;
        sleep(Duration::from_millis(random.u64(0..4))).await;
    }
}

fn redis_request(random: &mut Rng) -> String {
    let name = name(random);
    // The stored value of a buffered sequence depends on when it prefetches.
    let stored = if name == "orders" { "missing" } else { name };
    let request = match random.u8(..40) {
        0 | 1 => format!("INCRBY {name} {}", random.u8(..4)),
        2 | 3 => format!("GET {stored}"),
        4 => format!("MGET {stored} tickets:a"),
        5 => format!("EXISTS {name}"),
        6 => format!("SET {stored} 7 NX"),
        7 => format!("DEL {name}"),
        8 => format!("HELLO {}", random.u8(2..4)),
        9 => format!("ECHO {}", random.u32(..)),
        10 => format!("AUTH {}", random.choice([PASSWORD, "wrong"]).unwrap()),
        11 => "MULTI".to_owned(),
        12..=14 => "EXEC".to_owned(),
        15 => "DISCARD".to_owned(),
        _ => format!("INCR {name}"),
    };
    request + "\r\n"
}

/// Reads one reply, with its elements.
async fn redis_reply(stream: &mut BufReader<impl AsyncRead + Unpin>) -> Vec<String> {
    let (mut lines, mut missing) = (Vec::new(), 1);
    while missing > 0 {
        let mut line = String::new();
        assert!(stream.read_line(&mut line).await.unwrap() > 0, "the connection was closed");
        let (kind, rest) = line.trim_end().split_at(1);
        missing += match (kind, rest.parse::<usize>()) {
            ("*", Ok(count)) => count,
            ("%", Ok(count)) => 2 * count,
            ("$", Ok(_)) => 1,
            _ => 0,
        };
        missing -= 1;
        lines.push(line);
    }
    lines
}

async fn next_id(server: &TestServer, name: &str) -> i64 {
    let mut client = redis::Client::new(server).await;
    client.exchange(&format!("AUTH {PASSWORD}"), "+OK\r\n").await;
    client.send(format!("INCR {name}\r\n")).await;
    client.line().await[1..].parse().unwrap()
}

async fn redis_case(seed: u64) {
    let mut random = Rng::with_seed(seed);
    let mut requests: Vec<_> = (0..REQUESTS).map(|_| redis_request(&mut random)).collect();
    requests[random.usize(..10)] = format!("AUTH {PASSWORD}\r\n");
    let (_, reference) = server(Some(PASSWORD)).await;
    let mut stream = BufReader::new(TcpStream::connect(reference.redis).await.unwrap());
    let mut expected = Vec::new();
    for request in &requests {
        stream.write_all(request.as_bytes()).await.unwrap();
        expected.push(redis_reply(&mut stream).await);
    }

    // The client either reads all replies after closing its side, or disconnects earlier.
    let read = if random.bool() { REQUESTS } else { random.usize(..REQUESTS) };
    let (store, pipelined) = server(Some(PASSWORD)).await;
    let (reader, mut writer) = TcpStream::connect(pipelined.redis).await.unwrap().into_split();
    let sending = async {
        send_slowly(&mut writer, requests.concat().as_bytes(), &store, random).await;
        writer.shutdown().await.unwrap();
        std::future::pending::<()>().await;
    };
    let mut received = HashMap::new();
    let receive = async {
        let mut reader = BufReader::new(reader);
        for (at, request) in requests.iter().enumerate().take(read) {
            let reply = redis_reply(&mut reader).await;
            assert_eq!(reply, expected[at], "seed {seed}, request {at}: {request}");
            if let (Some(name), Some(id)) =
                (request.strip_prefix("INCR "), reply[0].strip_prefix(':'))
            {
                received.insert(name.trim_end(), id.trim_end().parse::<i64>().unwrap());
            }
        }
    };
    tokio::select! {
        () = sending => {}
        () = receive => {}
    }
    drop(writer);

    for name in STRICT {
        let (next, after_all) = (next_id(&pipelined, name).await, next_id(&reference, name).await);
        let lowest =
            if read == REQUESTS { after_all } else { received.get(name).unwrap_or(&0) + 1 };
        assert!((lowest..=after_all).contains(&next), "seed {seed}: {name} continues at {next}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn redis_pipelines_match_sequential_execution() {
    for_each_seed(FIRST_SEEDS, redis_case).await;
}

fn statement(random: &mut Rng) -> String {
    let name = name(random);
    match random.u8(..30) {
        0 => format!("SELECT currval('{name}')"),
        1 => "SELECT lastval()".to_owned(),
        2 => format!("SELECT nextval('{name}') FROM generate_series(1, 2)"),
        3 => "SELECT nextval('orders_seq')".to_owned(),
        4 => "DISCARD SEQUENCES".to_owned(),
        5 => "DELETE FROM orders".to_owned(),
        6 => "BEGIN".to_owned(),
        7..=10 => "ROLLBACK".to_owned(),
        11..=14 => format!("SELECT nextval('tickets', '{}')", random.choice(["a", "B"]).unwrap()),
        _ => format!("SELECT nextval('{name}')"),
    }
}

/// Returns messages that end with one `ReadyForQuery`.
fn postgres_request(random: &mut Rng) -> Vec<u8> {
    if random.bool() {
        return query(&statement(random));
    }
    let statements = (0..random.choice([1, 1, 1, 3]).unwrap()).flat_map(|_| {
        [parse("", &statement(random)), bind("", "", &[], random.bool()), execute("", 0)]
    });
    statements.chain([sync()]).flatten().collect()
}

async fn postgres_case(seed: u64) {
    let mut random = Rng::with_seed(seed);
    let requests: Vec<_> = (0..REQUESTS).map(|_| postgres_request(&mut random)).collect();
    let ((_, reference), (store, pipelined)) = (server(None).await, server(None).await);
    let mut sequential = postgres::Client::connect(reference.postgres).await;
    let mut client = postgres::Client::connect(pipelined.postgres).await;
    send_slowly(&mut client.stream, &requests.concat(), &store, random).await;
    client.stream.shutdown().await.unwrap();
    for (at, request) in requests.into_iter().enumerate() {
        let expected = sequential.exchange(&[request]).await;
        assert_eq!(client.until_ready().await, expected, "seed {seed}, request {at}");
    }
    for name in STRICT {
        let expected = next_id(&reference, name).await;
        assert_eq!(next_id(&pipelined, name).await, expected, "seed {seed}: {name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn postgres_pipelines_match_sequential_execution() {
    for_each_seed(FIRST_SEEDS, postgres_case).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "exhaustive: runs many seeds"]
async fn exhaustive_pipelines_match_sequential_execution() {
    for_each_seed(MORE_SEEDS, redis_case).await;
    for_each_seed(MORE_SEEDS, postgres_case).await;
}
