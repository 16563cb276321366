//! Tests with a real driver, sqlx.

use std::collections::HashSet;
use std::sync::mpsc;
use std::time::Duration;

use lamport_seq::{Catalog, Definition};
use lamport_seq_serve::Options;
use sqlx::postgres::{PgConnectOptions, PgDatabaseError, PgPool, PgPoolOptions};
use tokio::task::JoinSet;
use tokio::time::advance;

use crate::TestServer;

pub(crate) async fn pool(running: &TestServer, password: &str) -> Result<PgPool, sqlx::Error> {
    let options = PgConnectOptions::new_without_pgpass()
        .host("127.0.0.1")
        .port(running.postgres.port())
        .username("nobody")
        .password(password);
    PgPoolOptions::new().max_connections(8).connect_with(options).await
}

/// Stops Tokio's clock until the result is dropped. Without optimization, password hashing can take
/// longer than the server allows for a login.
fn stop_the_clock() -> mpsc::Sender<()> {
    tokio::time::pause();
    let (guard, dropped) = mpsc::channel();
    // A paused clock does not advance by itself while a blocking task runs.
    tokio::task::spawn_blocking(move || dropped.recv());
    guard
}

fn code(error: &sqlx::Error) -> String {
    let code = error.as_database_error().and_then(sqlx::error::DatabaseError::code);
    code.map_or_else(|| error.to_string(), String::from)
}

#[tokio::test]
async fn connection_pool_receives_no_duplicates() {
    let options = Options { password: Some("it's a secret".to_owned()), ..Options::default() };
    let running = TestServer::start(options).await;
    let clock = stop_the_clock();
    let pool = pool(&running, "it's a secret").await.unwrap();
    let mut callers = JoinSet::new();
    for _ in 0..16 {
        let pool = pool.clone();
        callers.spawn(async move {
            let mut ids = Vec::new();
            for _ in 0..50 {
                let one = sqlx::query_scalar::<_, i64>("SELECT nextval('orders')");
                ids.push(one.fetch_one(&pool).await.unwrap());
                let some = "SELECT nextval($1) FROM generate_series(1, $2)";
                let some = sqlx::query_scalar::<_, i64>(some).bind("orders").bind(3_i64);
                ids.extend(some.fetch_all(&pool).await.unwrap());
            }
            ids
        });
    }
    let ids: HashSet<i64> = callers.join_all().await.into_iter().flatten().collect();
    assert_eq!(ids, (1..=16 * 50 * 4).collect());
    let refused = sqlx::query("SELECT nextval('ordres')").execute(&pool).await.unwrap_err();
    assert_eq!(code(&refused), "42P01");
    drop(clock);
    pool.close().await;
    running.stop().await;
}

/// A hint to create the lowercase name would lead to the original sequence's IDs being reissued.
#[tokio::test]
async fn unquoted_mixed_case_name_gets_a_quoting_hint() {
    let running = TestServer::start(Options::default()).await;
    Catalog::new(&running.store).create("Invoices", Definition::default()).await.unwrap();
    let pool = pool(&running, "").await.unwrap();
    let refused = sqlx::query("SELECT nextval('Invoices')").execute(&pool).await.unwrap_err();
    let refused = refused.into_database_error().unwrap().downcast::<PgDatabaseError>();
    let hint = refused.hint().unwrap();
    assert!(
        hint.starts_with("did you mean `Invoices`?") && hint.contains("Double-quote"),
        "{hint}"
    );
    let quoted = "SELECT nextval('\"Invoices\"')";
    assert_eq!(sqlx::query_scalar::<_, i64>(quoted).fetch_one(&pool).await.unwrap(), 1);
    pool.close().await;
    running.stop().await;
}

#[tokio::test]
async fn a_wrong_password_gets_no_id() {
    let options = Options { password: Some("lab".to_owned()), ..Options::default() };
    let running = TestServer::start(options).await;
    let clock = stop_the_clock();
    for wrong in ["", "Lab", "lab "] {
        assert_eq!(code(&pool(&running, wrong).await.unwrap_err()), "28P01", "{wrong}");
    }
    drop(clock);
    running.stop().await;
}

#[tokio::test]
async fn password_is_accepted_as_written_and_normalized() {
    let _clock = stop_the_clock();
    for forms in [["pass²word", "pass2word"], ["abcµ2", "abc\u{3bc}2"], ["a\u{a0}b", "a b"]] {
        let password = Some(forms[0].to_owned());
        let running = TestServer::start(Options { password, ..Options::default() }).await;
        for form in forms {
            pool(&running, form).await.unwrap().close().await;
        }
    }
}

#[tokio::test]
async fn password_file_is_reloaded_without_closing_sessions() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "old\n").unwrap();
    let running =
        TestServer::with_config(Options::default(), |config| config.password_file(file.path()))
            .await;
    let _clock = stop_the_clock();
    let mut session = pool(&running, "old").await.unwrap().acquire().await.unwrap();
    std::fs::write(&file, "new\n").unwrap();
    let mut polls = 0;
    while pool(&running, "new").await.is_err() {
        assert!(polls < 120, "the file was not reloaded");
        advance(Duration::from_secs(1)).await;
        polls += 1;
    }
    assert_eq!(code(&pool(&running, "old").await.unwrap_err()), "28P01");
    sqlx::query("SELECT nextval('orders')").execute(&mut *session).await.unwrap();
}
