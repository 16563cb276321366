//! The phases of the per-key soak. Each has its own sequence, servers and directory.

use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::ensure;
use lamport_seq::__private::history::Recorder;
use rustix::process::Signal;

use super::Options;
use super::callers::{Callers, HOT_KEYS};
use super::check::{Call, Issued, false_alarm, too_few_ids};
use super::servers::{Config, SERVERS, Servers};
use crate::cluster::{self, ClusterSpec, Fault};
use crate::soak::fault::missing_faults;
use crate::soak::ids::PROGRESS_TIMEOUT;
use crate::soak::lseq::{self, Lseq};
use crate::soak::nemesis::{FaultLog, Nemesis};
use crate::soak::plan::Plan;
use crate::soak::progress::{Progress, Stall};
use crate::{interrupt, out};

const RESTART_INTERVAL: Duration = Duration::from_secs(3);
/// The restart phase fails if it needs longer than this for each key.
const TIMEOUT_PER_KEY: Duration = Duration::from_secs(1);
/// The `--wait` of phases in which no call may be abandoned.
const LONG_WAIT: &str = "30s";
/// The `--wait` under faults, which is shorter than many of them.
const SHORT_WAIT: &str = "5s";
/// The number of problems reported for each phase.
const MAX_PROBLEMS: usize = 10;

pub(super) struct KeySoak<'a> {
    pub(super) options: &'a Options,
    pub(super) spec: &'a ClusterSpec,
    pub(super) lseq: &'a Lseq,
    pub(super) seed: u64,
    pub(super) dir: &'a Path,
}

/// The results of a phase.
struct Results {
    calls: Vec<Call>,
    /// The number of writes with an unknown outcome.
    unknown: u64,
    lines: Vec<(&'static str, String)>,
    problems: Vec<String>,
}

impl KeySoak<'_> {
    /// Runs all phases and returns their problems.
    pub(super) fn run(&self) -> anyhow::Result<Vec<String>> {
        let keys = self.options.keys;
        let problems = [
            self.phase("restarts", keys, LONG_WAIT, Self::restarts)?,
            self.phase("node-down", keys / 10, LONG_WAIT, Self::node_down)?,
            self.phase("faults", keys, SHORT_WAIT, Self::faults)?,
        ];
        Ok(problems.concat())
    }

    fn phase(
        &self,
        name: &'static str,
        keys: u32,
        wait: &'static str,
        run: fn(&Self, &Callers<'_>) -> anyhow::Result<Results>,
    ) -> anyhow::Result<Vec<String>> {
        out::result(format_args!("\n--> {name}"));
        let dir = self.dir.join(name);
        std::fs::create_dir(&dir)?;
        self.lseq.create_per_key(name)?;

        let recorder = Recorder::to_file(dir.join("nemesis.jsonl"))?;
        let other_binary = self.options.other_binary.clone();
        let servers = Servers::start(Config {
            lseq: self.lseq,
            other_binary,
            dir,
            key_cache: keys / 10,
            wait,
        })?;
        let seed = self.seed;
        let pipeline = self.options.pipeline.into();
        let callers = Callers { servers, sequence: name, keys, pipeline, seed, recorder };

        let Results { mut lines, problems, .. } = run(self, &callers)?;
        lines.push(("problems", problems.len().to_string()));
        out::table(&lines);
        Ok(problems.iter().take(MAX_PROBLEMS).map(|problem| format!("{name}: {problem}")).collect())
    }

    /// Restarts the servers in turn, under load, until every key has been requested.
    fn restarts(&self, callers: &Callers<'_>) -> anyhow::Result<Results> {
        let deadline = Instant::now() + TIMEOUT_PER_KEY * callers.keys;
        let (calls, restarts) = callers.during(|is_complete| {
            let mut restarts = 0;
            while restarts < SERVERS || !is_complete() {
                ensure!(Instant::now() < deadline, "timed out before every key was requested");
                sleep(RESTART_INTERVAL);
                interrupt::check()?;
                callers.servers.restart(restarts % SERVERS + 1, Signal::TERM)?;
                restarts += 1;
            }
            Ok(restarts)
        });
        let restarts = restarts?;
        let shortfall = too_few_ids(&calls, callers.keys);
        let mut results = self.finish(callers, calls)?;
        results.lines.push(("graceful restarts", restarts.to_string()));
        results.problems.extend(shortfall.into_iter().chain(Issued::new(&results.calls).gaps()));
        Ok(results)
    }

    /// Uses every key for the first time while one node is down.
    fn node_down(&self, callers: &Callers<'_>) -> anyhow::Result<Results> {
        let node = self.spec.nodes;
        cluster::fault(node, Fault::Kill)?;
        let results = self.finish(callers, Vec::new())?;
        cluster::start(node)?;
        Ok(results)
    }

    /// Runs the nemesis under load.
    fn faults(&self, callers: &Callers<'_>) -> anyhow::Result<Results> {
        let Options { duration, nemesis: kinds, .. } = self.options;
        let spec = self.spec;
        let recorder = &callers.recorder;
        let nemesis = Nemesis { spec, recorder, clients: &callers.servers, written: lseq::VALUES };
        let plan = Plan::new(self.seed, kinds, spec.nodes, SERVERS);
        let mut injected = FaultLog::default();
        let (calls, worked) = callers.during(|_| nemesis.work(plan, *duration, &mut injected));
        let stall = progress(&calls).longest_after(&injected.healed, recorder.now());
        let shortfall = too_few_ids(&calls, callers.keys);

        let mut results = self.finish(callers, calls)?;
        let Results { unknown, lines, problems, .. } = &mut results;
        lines.push(("faults", injected.healed.len().to_string()));
        lines.push(("longest recovery", Stall::text(stall.as_ref())));
        problems.extend(worked.err().map(|error| format!("{error:#}")));
        problems.extend(shortfall);
        problems.extend(stall.and_then(|stall| stall.problem(PROGRESS_TIMEOUT)));
        problems.extend(missing_faults(kinds, &injected.faults, *duration));
        if *unknown == 0 {
            problems.push("no outcome was unknown: no fault interrupted a write".to_owned());
        }
        Ok(results)
    }

    /// Requests a last ID for every key, which reveals a burned one before it. Then stops the
    /// servers and applies the checks that all phases share.
    fn finish(&self, callers: &Callers<'_>, mut calls: Vec<Call>) -> anyhow::Result<Results> {
        let dir = self.dir.join(callers.sequence);
        let final_calls = callers.sweep();
        let shortfall = too_few_ids(&final_calls, callers.keys);
        calls.extend(final_calls);
        std::fs::write(dir.join("calls.json"), serde_json::to_vec(&calls)?)?;

        let report = self.lseq.check(&callers.servers.finish()?, &dir.join("check.json"))?;
        let count = |name: &str| report["summary"][name].as_u64().unwrap_or(0);

        let issued = Issued::new(&calls);
        let mut problems = issued.violations();
        problems.extend(shortfall.map(|shortfall| format!("not every key works: {shortfall}")));
        let violations = report["violations"].as_array().into_iter().flatten();
        problems.extend(
            violations
                .map(|violation| format!("{}: {}", violation["property"], violation["problem"])),
        );
        problems.extend(false_alarm(&calls));
        if count("stops") > 0 {
            problems.push(format!("{} stops, although no data was lost", count("stops")));
        }
        if count("ids") < issued.ids() as u64 {
            problems.push(format!("the histories contain only {} IDs", count("ids")));
        }

        let lines = vec![
            ("keys", issued.keys().to_string()),
            ("IDs", issued.ids().to_string()),
            ("failed calls", (calls.len() - issued.ids()).to_string()),
            ("keys with a gap", issued.gaps().len().to_string()),
            ("cache misses", count("generators").to_string()),
            ("reservations", count("reserved").to_string()),
            ("rejected writes", count("failed").to_string()),
            ("unknown outcomes", count("unknown").to_string()),
        ];
        Ok(Results { calls, unknown: count("unknown"), lines, problems })
    }
}

/// Returns the times at which each server and each hot key issued IDs.
fn progress(calls: &[Call]) -> Progress {
    let mut progress = Progress::default();
    for call in calls.iter().filter(|call| call.result.is_ok()) {
        progress.add(&format!("server {}", call.server), call.end);
        if call.key < HOT_KEYS.into() {
            progress.add(&format!("key {}", call.key), call.end);
        }
    }
    progress.sort();
    progress
}
