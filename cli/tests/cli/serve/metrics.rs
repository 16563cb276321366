//! Per-protocol metrics. They are process-wide, so exact counts need a separate server process.

use sqlx::ConnectOptions as _;
use sqlx::postgres::PgConnectOptions;

use super::{Client, Served};
use crate::env::TestEnv;

#[tokio::test]
async fn requests_errors_failed_logins_and_waits_are_counted() {
    let env = TestEnv::embedded().with("LSEQ_SERVE_PASSWORD", "secret");
    // Every request to a strict sequence waits for the store.
    env.ok(&["create", "strict", "--strict"]);
    let served = Served::start(&env, &[]);

    let mut redis = served.client();
    for command in ["AUTH mistyped", "AUTH secret", "INCR strict", "DEL orders"] {
        redis.request(command);
    }
    for password in ["mistyped", "secret"] {
        Client::connect(served.http).http("POST /v1/sequences/strict/ids", password);
    }
    let options =
        PgConnectOptions::new_without_pgpass().host("127.0.0.1").port(served.postgres.port());
    options.clone().password("mistyped").connect().await.unwrap_err();
    let mut postgres = options.password("secret").connect().await.unwrap();
    sqlx::query("SELECT nextval('strict')").execute(&mut postgres).await.unwrap();

    // The first scrape counts itself as an HTTP request.
    for (protocol, requests, status) in
        [("http", 3, "401"), ("redis", 4, "ERR"), ("postgres", 1, "28P01")]
    {
        let metric = |name: &str, labels: &str| {
            served.metric("secret", &format!("{name}{{protocol=\"{protocol}\"{labels}}}"))
        };
        assert_eq!(metric("requests_total", ""), Some(requests), "{protocol}");
        assert_eq!(metric("errors_total", &format!(",status=\"{status}\"")), Some(1), "{protocol}");
        assert_eq!(metric("auth_failures_total", ""), Some(1), "{protocol}");
        assert_eq!(metric("wait_seconds_count", ""), Some(1), "{protocol}");
    }
    served.wait_for_log("authentication failed", 3);
    assert!(!served.log.lock().unwrap().contains("mistyped"));
}
