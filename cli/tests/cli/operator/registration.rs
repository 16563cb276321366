//! Registers the watermark store, and runs clients with the wrong watermark options.

use anyhow::{Result, ensure};

use super::Event;
use super::deployment::Host;
use super::oracle::Counter;
use super::scenario::Operator;
use crate::registration::statements;

const REQUIRED: &str = "requires a watermark store";
const NEXT_TIME: &str = "SELECT max(unixepoch(), coalesce(max(position), 0) / 2 + 1) \
    FROM watermarks WHERE scope LIKE 'journal/independent%'";

impl Operator {
    /// Runs a client without the watermark store, and one with another scope.
    pub(super) fn use_wrong_settings(&mut self, counter: Counter) -> Result<()> {
        self.register()?;
        // A reservation sets the scope, and returns the registration to a restored store.
        let host = self.any_host();
        self.probe(host, counter)?;
        self.omit_independent_store(counter)?;
        let (host, command) = (self.any_host(), format!("alloc {counter} --watermark-scope other"));
        self.expect_refusal(host, &command, "watermark scope")?;
        self.events.push(Event::WrongSettingsRefused);
        Ok(())
    }

    /// Registers the watermark store as a server of 0.1.9 did, unless that was done.
    pub(super) fn register(&mut self) -> Result<()> {
        if self.history.is_registered {
            return Ok(());
        }
        let servers = self.prepare_planned_change()?;
        let files = [self.deployment.store_file(), self.deployment.independent_file()];

        // The entry must be later than any that a change of the protection has left.
        let mut time = 0;
        for file in &files {
            time = time.max(self.deployment.sql(file, NEXT_TIME)?.unwrap());
        }
        let statements = statements(["watermarks"; 2], self.history.number(), time);
        for (file, statement) in files.iter().zip(statements) {
            self.deployment.sql(file, &statement.replacen("INSERT", "REPLACE", 1))?;
        }

        self.history.is_registered = true;
        self.start_servers(&servers);
        Ok(())
    }

    /// Checks that a client without the watermark store is refused.
    pub(super) fn omit_independent_store(&mut self, counter: Counter) -> Result<()> {
        let host = self.any_host();
        let command = format!("alloc {counter} {}", self.without_independent_store(host));
        self.expect_refusal(host, &command, REQUIRED)
    }

    /// Writes a configuration that lacks the watermark store, and returns the option for it.
    fn without_independent_store(&mut self, host: Host) -> &'static str {
        let store = &self.deployment.store;
        let text = format!("store = \"{store}\"\nwatermark_dir = \"{host}\"\ntimeout = \"1m\"\n");
        self.deployment.write("wrong.toml", &text);
        "--config wrong.toml"
    }

    fn expect_refusal(&mut self, host: Host, command: &str, reason: &str) -> Result<()> {
        let output = self.deployment.lseq(host, command)?;
        ensure!(!output.is_success, "wrong settings: `lseq {command}` was accepted");
        ensure!(output.text.contains(reason), "`lseq {command}` does not mention \"{reason}\"");
        Ok(())
    }
}
