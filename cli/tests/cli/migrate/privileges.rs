//! Missing privileges and replica detection in MariaDB and MySQL.

use std::process::Output;

use test_support::assert_contains;

use super::server::Database;
use super::{CUTOVER, FENCE, ROLLBACK, SEED, VERIFY};

/// A database user that is dropped when the test ends.
struct User<'d> {
    database: &'d Database,
    name: String,
}

impl<'d> User<'d> {
    /// Grants privileges such as `SELECT ON {}.orders`, where `{}` is the database name.
    fn new(database: &'d Database, privileges: &[&str]) -> Self {
        let name = format!("u{}", &database.name()[5..]);
        database.run(&format!("CREATE USER {name}@'127.0.0.1' IDENTIFIED BY 'secret'"));
        let user = Self { database, name };
        for privilege in privileges {
            user.grant(privilege);
        }
        user
    }

    fn grant(&self, privilege: &str) {
        let privilege = privilege.replace("{}", self.database.name());
        self.database.run(&format!("GRANT {privilege} TO {}@'127.0.0.1'", self.name));
    }

    fn output(&self, arguments: &[&str]) -> Output {
        let url = self.database.url();
        let (_, address) = url.split_once('@').unwrap();
        let mut command = self.database.env.command(arguments);
        command.env("LSEQ_SOURCE", format!("mysql://{}@{address}", self.name));
        command.env("MYSQL_PWD", "secret").output().unwrap()
    }

    /// Returns the exit code and standard error.
    fn run(&self, arguments: &[&str]) -> (i32, String) {
        let output = self.output(arguments);
        (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
    }

    /// Asserts the exit code and returns standard error.
    #[track_caller]
    fn exits(&self, expected: i32, arguments: &[&str]) -> String {
        let (code, message) = self.run(arguments);
        assert_eq!(code, expected, "{message}");
        message
    }
}

impl Drop for User<'_> {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.database.run(&format!("DROP USER {}@'127.0.0.1'", self.name));
        }
    }
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_hidden_tables_are_reported() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY); CREATE TABLE users (id int \
             AUTO_INCREMENT PRIMARY KEY)",
        );
        let user = User::new(&database, &["SELECT, TRIGGER ON {}.orders"]);
        let discover = ["migrate", "discover", "--headroom", "5", "-o", "plan.toml"];
        let (_, message) = user.run(&discover);
        assert_contains!(message, "the user cannot read all tables");
        database.env.ok(&SEED);
        database.env.ok(&FENCE);
        assert_contains!(user.exits(1, &VERIFY), "the user cannot read all tables");
        // Naming the tables excludes hidden ones, but hidden code still needs one decision.
        let seeded = database.env.plan();
        std::fs::remove_file(database.env.path("plan.toml")).unwrap();
        let (code, message) = user.run(&[&discover[..], &["--table", "orders"]].concat());
        assert!(code == 1 && message.contains("hidden code: cannot be ruled out"), "{message}");
        database.env.write("plan.toml", &seeded.replace("tables = []", "tables = [\"orders\"]"));
        super::analysis::accept(&database.env, &message, "reviewed by the administrator");
        user.exits(0, &VERIFY);
        user.grant("SELECT, TRIGGER, EXECUTE, EVENT ON {}.*");
        let (code, message) = user.run(&["migrate", "discover", "--headroom", "5"]);
        assert!(code == 0 && !message.contains("the user cannot"), "{message}");
    }
}

/// Without privileges, the server omits events and routines or lists them without their bodies.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_hidden_procedures_and_events_are_reported() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY); CREATE TABLE bills (id int \
             AUTO_INCREMENT PRIMARY KEY);
             CREATE PROCEDURE bill() INSERT INTO bills SELECT MAX(id) + 1 FROM bills;
             CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DISABLE DO INSERT INTO orders SELECT \
             MAX(id) + 1 FROM orders WHERE 'it''s' <> ''",
        );
        database.env.plan_and_seed("5");
        let user = User::new(&database, &["SELECT, TRIGGER ON {}.*"]);
        for what in ["events", "procedures and functions"] {
            let hidden = format!("the user cannot read all {what} of ");
            assert_contains!(user.exits(1, &VERIFY), &hidden);
            let (_, message) = user.run(&["migrate", "discover", "--headroom", "5"]);
            let (_, message) = message.split_once(&hidden).unwrap();
            let (_, privilege) = message.split_once(": GRANT ").unwrap();
            user.grant(privilege.split_once(" to the user").unwrap().0);
            user.grant("EXECUTE ON {}.*");
        }
        let output = user.output(&["migrate", "discover", "--headroom", "5"]);
        let message = String::from_utf8(output.stderr).unwrap();
        assert!(!message.contains("the user cannot"), "{message}");
        let plan = String::from_utf8(output.stdout).unwrap();
        for routine in ["bill", "nightly"] {
            assert_contains!(plan, &format!("{routine} may set its IDs"));
        }
    }
}

/// A second plan would miss the hidden fence and start among the first plan's IDs.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_user_who_cannot_see_triggers_is_refused() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY)");
        database.env.plan_and_fence("5");
        let user = User::new(&database, &["SELECT, INSERT ON {}.*"]);
        let discover = ["migrate", "discover", "--headroom", "5", "-o", "second.toml"];
        for step in [&discover[..], &VERIFY, &SEED, &ROLLBACK] {
            assert_contains!(user.exits(1, step), "the user cannot see the triggers of orders");
        }
        assert_eq!(database.env.ok(&["alloc", "orders"]), "6\n", "nothing was dropped");
    }
}

/// The server's own error asks for the SUPER privilege, which few users have.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_the_binary_log_error_names_the_required_setting() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY)");
        let user = User::new(&database, &["ALL ON {}.*"]);
        user.exits(0, &["migrate", "discover", "--headroom", "5", "-o", "plan.toml"]);
        user.exits(0, &SEED);
        assert_contains!(user.exits(1, &FENCE), "SET GLOBAL log_bin_trust_function_creators = 1");
        database.run("INSERT INTO orders VALUES (NULL)");
    }
}

/// A cutover drops triggers before it creates others, and each statement commits.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_cutover_that_cannot_create_triggers_keeps_the_fence() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY)");
        database.env.plan_and_fence("5");
        let user = User::new(&database, &["ALL ON {}.*"]);
        let message = user.exits(1, &CUTOVER);
        assert_contains!(message, "requires the SUPER privilege");
        assert!(!message.contains("statements were run"), "{message}");
        database.env.ok(&VERIFY);
    }
}

/// Checks a read-only server and one with a named replication channel.
fn refuses_a_replica(database: &Database, follow: &str, end: &str) {
    database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY)");
    let user = User::new(database, &["SELECT, TRIGGER ON {}.*"]);
    let discover = ["migrate", "discover", "--headroom", "5"];
    let refused = |is_shown: bool| {
        let message = database.env.run(&discover);
        assert_contains!(message, "--- exit 1\n", "the source is a replica");
        let (_, message) = user.run(&discover);
        assert_eq!(message.contains("the source is a replica"), is_shown, "{message}");
    };
    database.run("SET GLOBAL read_only = 1");
    refused(true);
    database.run("SET GLOBAL read_only = 0");
    database.run(follow);
    // An unprivileged user can detect replication only while it is running.
    refused(false);
    database.run(end);
    database.env.ok(&discover);
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_a_replica_is_refused_in_mariadb() {
    let follow = "CHANGE MASTER 'other' TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 1";
    refuses_a_replica(&Database::mariadb_alone(), follow, "RESET SLAVE 'other' ALL");
}

#[test]
#[ignore = "sources: needs MySQL"]
fn sources_a_replica_is_refused_in_mysql() {
    let follow = "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = 1 FOR \
        CHANNEL 'other'";
    let end = "RESET REPLICA ALL FOR CHANNEL 'other'";
    refuses_a_replica(&Database::mysql_alone(), follow, end);
}
