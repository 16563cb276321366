//! The forms of a SQL URL, with `psql` as the reference for those of PostgreSQL.

use std::process::Command;

use test_support::assert_contains;
use tokio::net::{TcpStream, UnixListener};
use tokio::runtime::Runtime;

use super::{ALLOC, Durable, Proxy};
use crate::env::TestEnv;

/// URLs that lead `psql` to the test's database.
const ACCEPTED_BY_PSQL: &[&str] = &[
    "postgres://USER@HOST:PORT/NAME",
    "postgresql://USER@localhost:PORT/NAME?",
    "postgresql://HOST:PORT/NAME?user=USER",
    "postgresql://?host=HOST&port=PORT&user=USER&dbname=NAME",
    "postgresql://USER@:PORT/NAME?host=HOST",
    "postgresql://USER@HOST:/NAME?port=PORT",
    "postgresql://other@HOST:1/other?port=2&port=PORT&%75ser=USER&dbname=NAME",
    "postgresql://USER@/NAME?hostaddr=HOST&port=PORT",
    "postgresql://USER@:PORT/NAME?host=FOLDER/missing&hostaddr=HOST",
    "postgresql://USER@/NAME?host=FOLDER",
    "postgresql://USER@HOST/NAME?host=FOLDER/",
    "postgresql://USER@ENCODED/NAME",
    "postgresql://USER@ENCODED:PORT/NAME?host=HOST",
    "postgresql://HOST:PORT/NAME?user=USER&application_name=name@project.iam",
    "postgresql://USER@HOST:PORT/NAME?sslmode=allow&connect_timeout=60&keepalives=1",
    "postgresql://USER@HOST:PORT/NAME?target_session_attrs=read-write&gssencmode=disable",
    "postgresql://USER@HOST:PORT/NAME?options=-c%20search_path%3Dpublic",
];

/// URLs that `psql` rejects, or with which it does not reach that database.
const REJECTED_BY_PSQL: &[&str] = &[
    "postgresql://USER@HOST:PORT/NAME?dbname=other",
    "postgresql://USER@HOST:PORT/NAME?user=other",
    "postgresql://USER@HOST:PORT/NAME?host=FOLDER/missing",
    "postgresql://USER@HOST:PORT/NAME?port=none",
    "postgresql://USER@HOST:PORT/NAME?service=missing",
    "postgresql://USER@HOST:PORT/NAME?database=other",
    "postgresql://USER@HOST:PORT/NAME?target_session_attrs=standby",
    "postgresql://USER@HOST:PORT/NAME?options=-c%20search_path%3Dother",
    "postgresql://USER@HOST:PORT/NAME?ssl=true",
    "postgresql://USER@HOST:PORT/NAME?sslmode=require",
    "postgresql://USER@HOST:PORT/NAME?channel_binding=require",
    "postgresql://USER@HOST:PORT/NAME?require_auth=md5",
    "postgresql://USER@HOST:PORT/NAME&sslmode=require",
    "postgresql://USER@HOST:PORT/NAME%00",
];

const POSTGRES_FRAMEWORKS: &[&str] = &[
    "jdbc:postgresql://HOST:PORT/NAME?user=USER&reWriteBatchedInserts=true",
    "postgresql+psycopg://USER@/NAME?host=FOLDER",
    "postgresql://USER@HOST:PORT/NAME/?schema=public&pgbouncer=true",
];

const MYSQL_FRAMEWORKS: &[&str] = &[
    "mariadb://USER@HOST:PORT/NAME",
    "mysql2://USER@HOST:PORT/NAME?reconnect=true",
    "jdbc:mysql://HOST:PORT/NAME?user=USER&serverTimezone=UTC",
    "mysql://USER@HOST:1/other?port=PORT&database=NAME",
    "mysql+pymysql://USER@/NAME?unix_socket=FOLDER/SOCKET&charset=utf8mb4",
    "mysql://USER@HOST:1/NAME?socket=FOLDER/SOCKET",
    "mysql://USER@/NAME?host=FOLDER/SOCKET",
];

const SOCKET: &str = ".s.PGSQL.5432";

/// A watermark store in use, which can also be reached through a Unix socket.
struct Fixture {
    env: TestEnv,
    folder: tempfile::TempDir,
    _forwarder: Runtime,
    durable: Durable,
}

impl Fixture {
    fn new(durable: Durable) -> Self {
        let [_, password, host, port, _] = durable.database.parts();
        let env =
            durable.initialized_host().with("PGPASSWORD", &password).with("MYSQL_PWD", &password);
        env.ok(ALLOC);

        // The sockets of Cloud SQL have colons in their paths, and a plus sign is not a space.
        let folder = tempfile::TempDir::with_prefix("a:b+").unwrap();
        let runtime = Runtime::new().unwrap();
        let listener = runtime.block_on(async { UnixListener::bind(folder.path().join(SOCKET)) });
        let listener = listener.unwrap();
        runtime.spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                let mut server = TcpStream::connect(format!("{host}:{port}")).await.unwrap();
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut client, &mut server).await
                });
            }
        });
        Self { env, folder, _forwarder: runtime, durable }
    }

    fn url(&self, template: &str) -> String {
        let [user, _, host, port, name] = self.durable.database.parts();
        let folder = self.folder.path().to_str().unwrap();
        template
            .replace("USER", &user)
            .replace("HOST", &host)
            .replace("PORT", &port)
            .replace("NAME", &name)
            .replace("SOCKET", SOCKET)
            .replace("FOLDER", folder)
            .replace("ENCODED", &folder.replace('/', "%2F").replace(':', "%3A"))
    }

    fn psql_finds_table(&self, url: &str) -> bool {
        let mut psql = self.env.isolate(Command::new("psql"));
        psql.env("PATH", std::env::var_os("PATH").unwrap());
        psql.args(["--no-psqlrc", "--no-password", "--command=TABLE lseq_watermarks", url]);
        psql.output().unwrap().status.success()
    }

    fn alloc(&self, url: &str) -> String {
        let output = self.env.output(&["alloc", "orders", "--watermark-store", url]);
        assert!(output.status.success(), "{url}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL and psql"]
fn sources_url_means_what_it_means_to_psql() {
    let fixture = Fixture::new(Durable::postgres());
    for (id, template) in (2..).zip(ACCEPTED_BY_PSQL) {
        let url = fixture.url(template);
        assert!(fixture.psql_finds_table(&url), "{url}");
        assert_eq!(fixture.alloc(&url), format!("{id}\n"));
    }

    for template in REJECTED_BY_PSQL {
        let url = fixture.url(template);
        assert!(!fixture.psql_finds_table(&url), "{url}");
        let output = fixture.env.output(&["init", "--watermark-store", &url]);
        assert!(matches!(output.status.code(), Some(1 | 2 | 4)), "{url}: {output:?}");
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_urls_of_frameworks_work_for_watermarks_and_migrations() {
    for durable in Durable::all() {
        let is_postgres = durable.database.url().starts_with("postgres");
        let templates = if is_postgres { POSTGRES_FRAMEWORKS } else { MYSQL_FRAMEWORKS };
        durable.database.run("CREATE TABLE parcels (id SERIAL PRIMARY KEY)");
        let fixture = Fixture::new(durable);

        for (id, template) in (2..).zip(templates) {
            let url = fixture.url(template);
            assert_eq!(fixture.alloc(&url), format!("{id}\n"));
            let discover = ["migrate", "discover", "--headroom=1000", "--source", &url];
            assert_contains!(fixture.env.ok(&discover), "parcels");
        }
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_other_spellings_and_accepted_urls_work_after_a_restart() {
    let fixture = Fixture::new(Durable::postgres());
    let Fixture { env, durable, .. } = &fixture;
    let socket = fixture.url("postgres://USER@/NAME?host=FOLDER");
    env.ok(&["list", "--watermark-store", &socket]);

    // Like a restart, this changes the identity of the server.
    durable.database.run("VACUUM FULL lseq_watermarks");
    let respelled = fixture.url("postgresql:///NAME?host=HOST&port=PORT&user=USER");
    for url in [&respelled, &socket] {
        env.ok(&["backup", "-", "--watermark-store", url]);
    }

    let proxy = Proxy::to(&durable.database);
    let new = durable.without_password(&proxy.url);
    env.fails(1, "a URL that has worked before", &["alloc", "orders", "--watermark-store", &new]);
    env.ok(&["init", "--watermark-store", &respelled]);
    assert_eq!(fixture.alloc(&new), "2\n");
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_copy_that_a_parameter_selects_is_refused_until_it_replaces_the_original() {
    let fixture = Fixture::new(Durable::postgres());
    let Fixture { env, durable, .. } = &fixture;
    durable.database.run(
        "CREATE SCHEMA copy; CREATE TABLE copy.lseq_watermarks (LIKE lseq_watermarks INCLUDING ALL);
         INSERT INTO copy.lseq_watermarks TABLE lseq_watermarks",
    );
    let original = fixture.url("postgres://USER@HOST:PORT/NAME");
    let copy = format!("{original}?options=-csearch_path%3Dcopy");
    assert_eq!(fixture.alloc(&original), "2\n");
    env.fails(1, "different copies", &["alloc", "orders", "--watermark-store", &copy]);

    env.ok(&["init", "--watermark-store", &copy, "--replace-watermark-store", &original]);
    assert_eq!(fixture.alloc(&copy), "3\n");
    env.fails(1, "requires a watermark store that this client does not use", ALLOC);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_ignored_parameter_is_reported_once_without_its_value() {
    let fixture = Fixture::new(Durable::postgres());
    let url = fixture.url("postgres://USER@HOST:PORT/NAME?api_key=secret");
    let output = fixture.env.run(&["alloc", "orders", "-v", "--watermark-store", &url]);
    assert_eq!(output.matches("api_key").count(), 1, "{output}");
    assert!(!output.contains("secret"), "{output}");
}

#[test]
fn missing_and_oversized_files_are_named() {
    let env = TestEnv::embedded();
    std::fs::File::create(env.path("big.pem")).unwrap().set_len(5 << 20).unwrap();
    let socket = env.path("missing").display().to_string();
    for (scheme, parameter, why) in [
        ("postgres", "sslrootcert=no.pem", "cannot read the CA file no.pem"),
        ("mysql", "ssl-ca=no.pem", "cannot read the CA file no.pem"),
        ("postgres", "sslkey=no.pem", "cannot read the client key no.pem"),
        ("postgres", "sslcert=big.pem", "big.pem: it is larger than 4 MiB"),
    ] {
        let url = format!("{scheme}://shop@/shop?host={socket}&{parameter}");
        env.fails(1, why, &["init", "--watermark-store", &url]);
        env.fails(2, why, &["migrate", "discover", "--source", &url]);
    }

    let url = format!("postgres://shop@/shop?host={socket}");
    env.fails(4, "missing/.s.PGSQL.5432", &["init", "--watermark-store", &url]);
}

#[test]
fn stray_connection_string_does_not_reveal_its_password() {
    let env = TestEnv::embedded();
    env.ok(ALLOC);
    for stray in [
        "postgres://shop:it's,secret@127.0.0.1/shop",
        "jdbc:postgresql://127.0.0.1/shop?user=shop&password=secret",
        "host=127.0.0.1 password = 'my  secret' dbname=shop",
        "Server=127.0.0.1;Uid=shop;Pwd=secret;",
        "shop:secret@tcp(127.0.0.1)/shop",
    ] {
        let commands: [&[&str]; 7] = [
            &[],
            &["init"],
            &["alloc"],
            &["status", "--json"],
            &["migrate", "discover"],
            &["list", "--timeout"],
            &["list", "--config"],
        ];
        for command in commands {
            let output = env.run(&[command, &[stray]].concat());
            assert!(output.contains("--- exit") && !output.contains("secret"), "{output}");
        }
    }
}
