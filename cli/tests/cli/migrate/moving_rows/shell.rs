//! The operator's shell, which runs the guides' commands with this test's addresses.

use std::os::unix::fs::symlink;
use std::process::{Command, Stdio};
use std::time::Instant;

use crate::env::TestEnv;
use crate::seeds::report;
use crate::serve::Served;

pub(super) struct Shell<'e> {
    env: &'e TestEnv,
    /// The `export` lines so far. Each command has its own process, which repeats them.
    exports: Vec<String>,
    /// The number of commands so far.
    commands: usize,
}

impl<'e> Shell<'e> {
    pub(super) fn new(env: &'e TestEnv) -> Self {
        symlink(env.command(&[]).get_program(), env.path("lseq")).unwrap();
        Self { env, exports: vec!["export PATH=$PWD:/usr/bin:/bin".to_owned()], commands: 0 }
    }

    /// Runs each line of `block`, which must succeed, and returns their standard output.
    pub(super) fn run(&mut self, block: &str) -> String {
        let mut printed = String::new();

        for line in block.lines() {
            if line.starts_with("export ") || line.starts_with("unset ") {
                self.exports.push(line.to_owned());
                continue;
            }

            let started = Instant::now();
            let output = self.command(line).output().unwrap();
            let transcript = self.env.snapshot(&output);
            report(&format!("$ {line}  # {:.0?}\n{transcript}", started.elapsed()));

            assert!(output.status.success(), "`{line}` failed");
            printed += &String::from_utf8_lossy(&output.stdout);
        }

        printed
    }

    /// Starts the guide's server, but on free loopback ports.
    pub(super) fn serve(&mut self, line: &str) -> Served {
        let (before, after) = line.split_once("0.0.0.0:7080").unwrap();
        let free = "127.0.0.1:0";
        let line = format!("{before}{free}{after} --redis {free} --postgres {free} --json");

        let mut command = self.command(&line);
        Served::attach(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    /// Returns a command that starts without a host directory, as in a new container.
    fn command(&mut self, line: &str) -> Command {
        self.commands += 1;
        let state = self.env.path(&format!("container-{}", self.commands));
        let script = format!("{}\nexec {line}", self.exports.join("\n"));

        let mut shell = self.env.isolate(Command::new("/bin/sh"));
        shell.env("XDG_STATE_HOME", state).args(["-ec", &script]);
        shell
    }
}
