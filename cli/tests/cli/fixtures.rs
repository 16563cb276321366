//! Common setup and assertions built on [`TestEnv`].

use rusqlite::Connection;

use crate::env::TestEnv;

impl TestEnv {
    /// Creates an embedded store and runs `lseq create` with `arguments`.
    pub(crate) fn with_sequence(arguments: &[&str]) -> Self {
        let env = Self::embedded();
        env.ok(&[&["create"], arguments].concat());
        env
    }

    pub(crate) fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.path(file)).unwrap()
    }

    /// Runs `sql` directly on the embedded store, like [`Self::execute_on`].
    pub(crate) fn execute(&self, sql: &str) -> Connection {
        self.execute_on("ids.db", sql)
    }

    /// Runs `sql` on a SQLite file. An open transaction lasts until the connection is dropped.
    pub(crate) fn execute_on(&self, file: &str, sql: &str) -> Connection {
        let connection = Connection::open(self.path(file)).unwrap();
        connection.execute_batch(sql).unwrap();
        connection
    }

    /// Asserts that `lseq` succeeds with `--json`, and parses its output.
    pub(crate) fn json(&self, arguments: &[&str]) -> serde_json::Value {
        serde_json::from_str(&self.ok(&[arguments, &["--json"]].concat())).unwrap()
    }

    /// Asserts that `lseq` exits with 2 and prints exactly this error and hint.
    #[track_caller]
    pub(crate) fn assert_usage_error(&self, arguments: &[&str], error: &str, hint: &str) {
        assert_eq!(self.run(arguments), format!("--- exit 2\nerror: {error}\n\nhint: {hint}\n"));
    }
}
