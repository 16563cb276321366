//! Registers the watermark store, and runs clients with the wrong watermark options.

use anyhow::{Result, bail, ensure};
use rustix::process::Signal;

use super::Event;
use super::clients::{POLL_INTERVAL, SERVER_POLLS};
use super::deployment::Host;
use super::oracle::Counter;
use super::scenario::Operator;

const REQUIRED: &str = "requires a watermark store";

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

    /// Registers the watermark store, unless that was done, by briefly running a server with
    /// automatic recovery.
    pub(super) fn register(&mut self) -> Result<()> {
        if self.history.is_registered {
            return Ok(());
        }
        // Otherwise that server would recover sequences without the operator's knowledge.
        let (servers, host) = (self.prepare_planned_change()?, self.any_host());
        self.deployment.start_server(host, "--auto-recover");
        self.wait_for_registration(host)?;
        self.deployment.stop_server(host, Signal::TERM);
        self.history.is_registered = true;
        self.start_servers(&servers);
        Ok(())
    }

    fn wait_for_registration(&mut self, host: Host) -> Result<()> {
        let command = format!("list {}", self.without_independent_store(host));
        for _ in 0..SERVER_POLLS {
            if self.deployment.lseq(host, &command)?.text.contains(REQUIRED) {
                return Ok(());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        bail!("the server on {host} did not register the watermark store")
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
