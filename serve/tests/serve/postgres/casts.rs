//! Compares casts with those of a real PostgreSQL server, on generated input.

use fastrand::Rng;
use lamport_seq::{Catalog, Definition};
use lamport_seq_serve::Options;
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};

use super::typed_keys::{UUID, outcome, select_with};

const CASES: u64 = 4000;

/// Each binary input's type, OID and size, and a bound that keeps most values in range.
const BINARY: [(&str, u32, usize, i64); 5] = [
    ("int2", 21, 2, 1 << 15),
    ("int4", 23, 4, 1 << 31),
    ("int8", 20, 8, i64::MAX),
    ("date", 1082, 4, 1 << 20),
    ("timestamp", 1114, 8, 1 << 56),
];

/// Joins one random alternative from each list.
fn pick(rng: &mut Rng, lists: &[&str]) -> String {
    let one = |list: &&str| rng.choice(list.split('|').collect::<Vec<_>>()).unwrap().to_owned();
    lists.iter().map(one).collect()
}

/// Returns a spelling of a value, which may be damaged, and the type to cast it to.
fn input(rng: &mut Rng) -> (String, String) {
    let (mut text, kind) = match rng.u8(..4) {
        0 => {
            let digits = "0|7|42|32767|32768|2147483648|9223372036854775807|9223372036854775808";
            (pick(rng, &["||| |\t", "||+|-", "||0|000|0x", digits, "||| |.0|_0"]), "int2|int4|int8")
        }
        1 => {
            let groups = UUID.replace('-', "").into_bytes();
            let groups = groups.chunks(4).map(|group| String::from_utf8_lossy(group).into_owned());
            let uuid = groups.reduce(|all, group| all + &pick(rng, &["|-"]) + &group).unwrap();
            let uuid = if rng.bool() { uuid.to_uppercase() } else { uuid };
            (pick(rng, &[&format!("{uuid}|{uuid}|{{{uuid}}}|urn:uuid:{uuid}")]), "uuid")
        }
        _ => {
            let year = "0001|0099|1582|1999|2027|2028|9999|0000";
            let mut text = pick(rng, &["||| ", year, "-", "01|02|03|12", "-", "01|10|28|29|31"]);
            if rng.u8(..8) == 0 {
                text = text.replace('-', "");
            }
            if rng.bool() {
                let seconds = "|:00|:59|:60|:59.5|:59.999999|:59.9999999|:59.999999999";
                text += &pick(rng, &[" |T", "00|12|23|23|24", ":", "00|59", seconds]);
            }
            text += &pick(rng, &["| ", "|||Z|+00|-08|+05:30|-0330|+15:59:59|+16|UTC|BC"]);
            (text, "date|date|timestamp::date")
        }
    };
    if rng.u8(..6) == 0 {
        let at = rng.usize(..text.len());
        text.replace_range(at..at + rng.usize(..2), &pick(rng, &["|0|9|-|:| |+|.|T|a|{"]));
    }
    let last =
        "||||||::text|::varchar|::name|::int2|::int8|::date|::uuid|::text::int8|::text::date";
    (text, pick(rng, &["|||text::|varchar::", kind, last]))
}

/// Returns PostgreSQL's `::text` of an expression, or `None` if it is an error.
async fn expected(postgres: &mut PgConnection, expression: &str) -> Option<String> {
    let query = AssertSqlSafe(format!("SELECT ({expression})::text"));
    match sqlx::query_scalar(query).persistent(false).fetch_one(postgres).await {
        Err(sqlx::Error::Database(_)) => None,
        result => Some(result.unwrap()),
    }
}

/// Returns a binary value: its type, its OID, its bytes and the same value in SQL.
fn binary(rng: &mut Rng) -> (&'static str, u32, Vec<u8>, String) {
    let Some(&(kind, oid, size, bound)) = BINARY.get(rng.usize(..=BINARY.len())) else {
        let number = rng.u128(..);
        return ("uuid", 2950, number.to_be_bytes().into(), format!("'{number:032x}'::uuid"));
    };
    let number = rng.i64(-bound..bound) >> rng.u8(..12);
    let sql = match kind {
        "date" => format!("(date '2000-01-01' + {number})"),
        "timestamp" => format!("(timestamp '2000-01-01' + interval '{number} microseconds')"),
        _ => format!("({number})::{kind}"),
    };
    (kind, oid, number.to_be_bytes()[8 - size..].into(), sql)
}

/// Whatever the server accepts must be the key that PostgreSQL's `::text` gives.
#[tokio::test]
#[ignore = "sources: needs PostgreSQL"]
async fn sources_casts_match_postgresql() {
    let url = std::env::var("LSEQ_TEST_POSTGRES").expect("run `cargo xtask databases up`");
    let mut postgres = PgConnection::connect(&url).await.unwrap();
    let (running, mut client) = super::start(Options::default()).await;
    Catalog::new(&running.store).create_per_key("t", Definition::default()).await.unwrap();
    let mut accepted = 0;
    for seed in 0..CASES {
        let mut rng = Rng::with_seed(seed);
        let next = |key: &str| format!("nextval('t', '{seed}:' || {key})");
        let (expression, row) = if seed % 4 == 0 {
            let (kind, oid, bytes, sql) = binary(&mut rng);
            let casts = pick(&mut rng, &["|||::date|::int2|::text"]);
            let key = next(&format!("$1::{kind}{casts}"));
            let parameter = (if rng.bool() { oid } else { 0 }, true, &bytes[..]);
            (sql + &casts, select_with(&mut client, &key, parameter).await)
        } else {
            let (text, casts) = input(&mut rng);
            let expression = format!("'{text}'::{casts}");
            let row = if rng.bool() {
                outcome(client.query(&format!("SELECT {}", next(&expression))).await)
            } else {
                let key = next(&format!("$1::{casts}"));
                select_with(&mut client, &key, (0, false, text.as_bytes())).await
            };
            (expression, row)
        };
        if row.starts_with('E') {
            continue;
        }
        let text = expected(&mut postgres, &expression).await;
        let text = text.unwrap_or_else(|| panic!("seed {seed}: PostgreSQL rejects {expression}"));
        let same = client.query(&format!("SELECT {}", next(&format!("'{text}'::text")))).await;
        assert_eq!([row, outcome(same)], ["D 1", "D 2"], "seed {seed}: {expression} is {text}");
        accepted += 1;
    }
    assert!(accepted > CASES / 4, "only {accepted} of {CASES} inputs were accepted");
}
