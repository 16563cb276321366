//! Casts and parameter types in keys, and the counters of other spellings.

use std::time::Duration;

use lamport_seq::{Advance, Catalog, Definition, DefinitionBuilder, KeyCatalog};
use lamport_seq_serve::Options;
use test_support::faulty::FaultyStore;
use tokio::task::JoinSet;

use super::client::{Client, describe, execute, message, parse, query, sync};
use crate::TestServer;

pub(super) const UUID: &str = "7c9e6679-7425-40de-944b-e07fc1f90ae7";
const SIMPLE_UUID: &str = "7c9e6679742540de944be07fc1f90ae7";
const UUID_BYTES: [u8; 16] = 0x7c9e_6679_7425_40de_944b_e07f_c1f9_0ae7_u128.to_be_bytes();
/// 2027-03-01, in days since 2000.
const DATE_BYTES: [u8; 4] = 9921_i32.to_be_bytes();

/// A parameter's declared type OID, whether it is binary, and its bytes.
pub(super) type Parameter<'a> = (u32, bool, &'a [u8]);

/// Runs `SELECT items` with one parameter, and returns the row (`D`) or the error (`E`).
pub(super) async fn select_with(client: &mut Client, items: &str, with: Parameter<'_>) -> String {
    let (oid, is_binary, bytes) = with;
    let parse = message(b'P', &[b"\0SELECT ", items.as_bytes(), b"\0\0\x01", &oid.to_be_bytes()]);
    let length = u32::try_from(bytes.len()).unwrap().to_be_bytes();
    let formats = [0, 0, 0, 1, 0, u8::from(is_binary), 0, 1];
    let bind = message(b'B', &[&formats, &length, bytes, &[0, 0]]);
    outcome(client.exchange(&[parse, bind, execute("", 0), sync()]).await)
}

pub(super) fn outcome(responses: Vec<String>) -> String {
    responses.into_iter().find(|response| response.starts_with(['D', 'E'])).unwrap()
}

/// A server with the per-key sequence `t`.
struct Fixture {
    store: FaultyStore,
    server: TestServer,
    client: Client,
    keys: KeyCatalog,
}

impl Fixture {
    async fn start(stored: &[(&str, i64)]) -> Self {
        Self::with(Definition::builder(), stored).await
    }

    async fn with(definition: DefinitionBuilder, stored: &[(&str, i64)]) -> Self {
        let store = FaultyStore::new();
        let catalog = Catalog::new(&store.handle());
        catalog.create_per_key("t", definition.build().unwrap()).await.unwrap();
        let keys = catalog.keys("t").await.unwrap();
        for (key, value) in stored {
            keys.advance(key, Advance::above(*value).max_jump(u64::MAX)).await.unwrap();
        }
        let options = Options { wait: Duration::from_secs(60), ..Options::default() };
        let server = TestServer::with_store(store.handle(), options).await;
        let client = Client::connect(server.postgres).await;
        Self { store, server, client, keys }
    }

    async fn select(&mut self, items: &str) -> String {
        outcome(self.client.query(&format!("SELECT {items}")).await)
    }

    async fn next(&mut self, key: &str) -> String {
        self.select(&format!("nextval('t', {key})")).await
    }

    async fn next_with(&mut self, key: &str, parameter: Parameter<'_>) -> String {
        select_with(&mut self.client, &format!("nextval('t', {key})"), parameter).await
    }

    async fn stored(&self) -> Vec<String> {
        let page = self.keys.scan().next_page().await.unwrap().unwrap();
        let mut keys: Vec<_> = page.into_iter().map(|(key, _)| key.to_string()).collect();
        keys.sort();
        keys
    }
}

#[tokio::test]
async fn every_form_of_a_value_reaches_one_counter() {
    let mut f = Fixture::start(&[]).await;
    let literals = [
        &["42", "042", "' +042 '::int2", "CAST('42' AS bigint)::text", "('042')::pg_catalog.int4"]
            [..],
        &[&format!("'{SIMPLE_UUID}'::uuid"), &format!("uuid '{{{}}}'", UUID.to_uppercase())],
        &["'2027-03-01 +00'::date", "DATE '20270301'", "'2027-03-01 23:59'::timestamp::date"],
    ];
    let parameters: [&[(&str, Parameter<'_>)]; 3] = [
        &[
            ("$1", (20, false, b"042")),
            ("$1::int2", (0, true, &[0, 42])),
            ("$1", (1700, false, b"42")),
        ],
        &[("$1", (2950, false, SIMPLE_UUID.as_bytes())), ("$1::uuid", (0, true, &UUID_BYTES))],
        &[
            ("$1", (1082, true, &DATE_BYTES)),
            ("$1::date", (0, false, b"2027-03-01T23:28:10.074-08:00")),
            ("$1::date", (1043, true, b"2027-03-01 +00")),
        ],
    ];
    for (literals, parameters) in literals.into_iter().zip(parameters) {
        let mut expected = (1..).map(|id| format!("D {id}"));
        for key in literals {
            assert_eq!(Some(f.next(key).await), expected.next(), "{key}");
        }
        for (key, parameter) in parameters {
            assert_eq!(Some(f.next_with(key, *parameter).await), expected.next(), "{parameter:?}");
        }
    }
    assert_eq!(f.stored().await, ["2027-03-01", "42", UUID]);
    assert_eq!(
        f.select("nextval(('t:' || '042'::int)::regclass), currval('t', 42)").await,
        "D 9|9"
    );
}

#[tokio::test]
async fn parameters_are_described_with_their_first_cast() {
    let mut f = Fixture::start(&[]).await;
    for (items, types) in [
        ("nextval($1, $2)", "t 25 25"),
        ("nextval($1::regclass, $2::bigint)", "t 2205 20"),
        ("nextval('t', $1::uuid::text || ':' || CAST($2 AS date))", "t 2950 1082"),
        ("nextval($1::text::regclass, ($2)::int), nextval('t', $2::text)", "t 25 23"),
        ("nextval('t', $1) FROM generate_series($1, CAST($2 AS int))", "t 20 23"),
    ] {
        let messages = [parse("", &format!("SELECT {items}")), describe('S', ""), sync()];
        assert_eq!(f.client.exchange(&messages).await[1], types, "{items}");
    }
}

#[tokio::test]
async fn what_is_not_applied_is_an_error() {
    let mut f = Fixture::start(&[]).await;
    let nested = format!("{}1{}", "(".repeat(2000), ")".repeat(2000));
    for (key, error) in [
        ("'today'::date", "E 22007"),
        ("'03/01/2027'::date", "E 22007"),
        ("'2027-02-30'::date", "E 22007"),
        ("'2027-03-01 10:00+00'::timestamptz::date", "E 42804"),
        ("'2027-03-01 10:00'::timestamp", "E 42804"),
        ("'2027-03-01 +00'", "E 42P18"),
        ("'a:' || '2027-03-01 00:00:00 +0000 UTC'", "E 42P18"),
        ("'abc'::uuid", "E 22P02"),
        ("'1.0'::int", "E 22P02"),
        ("40000::smallint", "E 22003"),
        ("20270301::date", "E 42846"),
        ("'1.50'::numeric", "E 42804"),
        ("'abc'::char", "E 42804"),
        ("'abc'::varchar(2)", "E 42804"),
        ("'abc'::regclass", "E 42804"),
        ("('0' || '7')::int", "E 42804"),
        ("-7::text", "E 42601"),
        ("NULL::date", "E 22004"),
        (&nested, "E 54000"),
    ] {
        assert_eq!(f.next(key).await, error, "{key}");
    }
    for parameter in [(16, false, &b"t"[..]), (1700, false, b"1.0"), (1184, true, &[0; 8])] {
        assert_eq!(f.next_with("$1", parameter).await, "E 42804", "{parameter:?}");
    }
    assert_eq!(f.stored().await, [""; 0]);
}

#[tokio::test]
async fn text_is_used_as_written() {
    let mut f = Fixture::start(&[("7", 5), ("2027-03-01", 5)]).await;
    for key in ["'007'", "'2027-03-01 +00'::text", "'2027-03-01T10:00:00Z'", "'2027-03-01 10:00'"] {
        assert_eq!(f.next(key).await, "D 1", "{key}");
    }
    assert_eq!(f.next_with("$1", (25, false, b"2027-03-01 +00")).await, "D 2");
}

#[tokio::test]
async fn a_cast_never_selects_another_sequence() {
    let mut f = Fixture::start(&[]).await;
    for name in ["orders_7", "app:7"] {
        f.server.create(name, Definition::builder()).await;
        let prefix = name.trim_end_matches('7');
        assert_eq!(f.select(&format!("nextval('{prefix}' || '007'::int)")).await, "E 42602");
        assert_eq!(f.select(&format!("nextval('{prefix}' || '7'::int)")).await, "D 1");
    }
}

#[tokio::test]
async fn a_key_continues_past_the_spelling_that_was_sent() {
    let stored =
        [("007", 500), ("7", 3), ("08", 2), ("8", 40), ("a:09", 9_000_000_000_000_000_000)];
    let mut f = Fixture::start(&stored).await;
    assert_eq!(f.next("7").await, "D 4");
    assert_eq!(f.select("currval('t', '007'::int)").await, "D 4");
    assert_eq!(f.next("7").await, "D 5", "currval advances nothing");
    assert_eq!(f.next("'007'::int").await, "D 501");
    assert_eq!(f.next("7").await, "D 502");
    assert_eq!(f.next("'08'::int").await, "D 41");
    assert_eq!(f.select("nextval('T:a:' || '09'::int)").await, "D 9000000000000000001");
    let mut f = Fixture::with(Definition::builder().increment_by(-1), &[("007", -500)]).await;
    assert_eq!(f.next("'007'::int").await, "D -501");
}

#[tokio::test]
async fn a_key_continues_past_the_common_spellings() {
    let mut f = Fixture::start(&[(SIMPLE_UUID, 500)]).await;
    assert_eq!(f.next_with("$1", (2950, true, &UUID_BYTES)).await, "D 501");
    // These drivers sent text until the server described the parameter's type.
    let (uppercase, from_go) = (UUID.to_uppercase(), "2027-03-01 00:00:00 +0000 UTC");
    let stored = [(&*uppercase, 500), (UUID, 3), (from_go, 70), ("2027-03-01", 3)];
    let mut f = Fixture::start(&stored).await;
    assert_eq!(f.next_with("$1::uuid", (0, true, &UUID_BYTES)).await, "D 501");
    assert_eq!(f.next_with("$1::date", (0, true, &DATE_BYTES)).await, "D 71");
}

#[tokio::test]
async fn concurrent_first_requests_all_continue() {
    let f = Fixture::start(&[(SIMPLE_UUID, 500)]).await;
    f.store.delay_swaps(5);
    let mut requests = JoinSet::new();
    for _ in 0..8 {
        let mut client = Client::connect(f.server.postgres).await;
        let text = format!("SELECT nextval('t', '{SIMPLE_UUID}'::uuid)");
        requests.spawn(async move { outcome(client.query(&text).await) });
    }
    let mut rows = requests.join_all().await;
    rows.sort();
    assert_eq!(rows, (501..=508).map(|id| format!("D {id}")).collect::<Vec<_>>());
}

#[tokio::test]
async fn pipelined_spellings_continue_in_request_order() {
    let mut f = Fixture::start(&[(SIMPLE_UUID, 500)]).await;
    f.store.delay_swaps(20);
    let texts = [
        format!("SELECT nextval('t', '{SIMPLE_UUID}'::uuid)"),
        format!("SELECT nextval('t:{UUID}')"),
        format!("SELECT nextval('t:' || '{}'::uuid)", UUID.to_uppercase()),
    ];
    f.client.send(&texts.iter().cycle().take(30).map(|text| query(text)).collect::<Vec<_>>()).await;
    for id in 501..=530 {
        assert_eq!(outcome(f.client.until_ready().await), format!("D {id}"));
    }
}

/// Changing the other spelling behind the server's back shows whether it is read again.
#[tokio::test]
async fn other_spellings_are_read_once_and_only_when_needed() {
    let mut f = Fixture::start(&[(UUID, 3), (SIMPLE_UUID, 500)]).await;
    assert_eq!(f.next_with("$1", (2950, true, &UUID_BYTES)).await, "D 4");
    let key = format!("'{SIMPLE_UUID}'::uuid");
    assert_eq!(f.next(&key).await, "D 501");
    f.keys.advance(SIMPLE_UUID, Advance::above(900)).await.unwrap();
    assert_eq!(f.next(&key).await, "D 502");
}
