//! `cargo xtask check mutations`: introduces one bug at a time and checks that the tests catch it.

mod fail_fast;
mod sources;

use std::collections::BTreeSet;
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context as _, bail};

use self::sources::Sources;
use crate::databases::Databases;
use crate::{interrupt, out};

/// The suite that must catch a mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum CaughtBy {
    /// The sequence simulation.
    Simulation,
    /// The rollback simulation.
    RollbackSimulation,
    /// The per-key simulation.
    KeySimulation,
    /// The simulation of automatic recovery.
    CrashSimulation,
    /// The simulation of claims.
    ClaimSimulation,
    /// The lease simulation.
    LeaseSimulation,
    /// The safety rule tests on an in-memory store.
    RuleTests,
    /// The invariants of the state machine that changes a store's protection.
    ChangeTests,
    /// The CQL store's unit tests, because the simulation does not use CQL.
    StatementTests,
    /// The unit tests of the trigger and routine analysis.
    AnalysisTests,
    /// Migration tests on SQLite, PostgreSQL, MariaDB and MySQL.
    Migrations,
}

/// Each mutation is the patch `xtask/mutations/NAME.patch`.
const MUTATIONS: [(&str, CaughtBy); 203] = [
    ("advance-moves-backward", CaughtBy::Simulation),
    ("canceled-block-reused", CaughtBy::Simulation),
    ("ceiling-advance-before-sync", CaughtBy::RuleTests),
    ("ceiling-ignored", CaughtBy::CrashSimulation),
    ("ceiling-kept-after-restore", CaughtBy::RuleTests),
    ("ceiling-omitted-by-pass", CaughtBy::RuleTests),
    ("ceiling-own-stamp-unaged", CaughtBy::CrashSimulation),
    ("ceiling-raise-unsynced", CaughtBy::CrashSimulation),
    ("ceiling-runs-unchecked", CaughtBy::RuleTests),
    ("ceiling-skip-before-sync", CaughtBy::CrashSimulation),
    ("ceiling-skip-to-synced", CaughtBy::RuleTests),
    ("ceiling-stamp-outlasts-restart", CaughtBy::RuleTests),
    ("ceiling-stamp-unaged", CaughtBy::CrashSimulation),
    ("ceiling-survivors-unheard", CaughtBy::RuleTests),
    ("ceiling-suspect-unheard", CaughtBy::RuleTests),
    ("ceiling-target-unrecorded", CaughtBy::CrashSimulation),
    ("ceiling-widening-leaves-row", CaughtBy::RuleTests),
    ("change-draws-new-tag", CaughtBy::ChangeTests),
    ("change-ends-stop", CaughtBy::ChangeTests),
    ("change-old-store-untold", CaughtBy::ChangeTests),
    ("change-unrepaired", CaughtBy::ChangeTests),
    ("claim-drop-ignored", CaughtBy::ClaimSimulation),
    ("claim-lineages-ignored", CaughtBy::ClaimSimulation),
    ("claim-new-instance-ignored", CaughtBy::ClaimSimulation),
    ("claim-overtakes", CaughtBy::ClaimSimulation),
    ("claim-slow-unchecked", CaughtBy::ClaimSimulation),
    ("claim-unconditional", CaughtBy::ClaimSimulation),
    ("clocks-frozen-generation-trusted", CaughtBy::RuleTests),
    ("clocks-proxy-accepted", CaughtBy::RuleTests),
    ("clocks-skip-on-fast-clock", CaughtBy::RuleTests),
    ("conflict-claimed", CaughtBy::Simulation),
    ("conversion-ignores-loss", CaughtBy::RuleTests),
    ("conversion-old-tag-accepted", CaughtBy::RuleTests),
    ("conversion-unawaited", CaughtBy::ChangeTests),
    ("conversion-unsynced", CaughtBy::RuleTests),
    ("copy-read-by-original", CaughtBy::RuleTests),
    ("copy-skip-kept-on-host", CaughtBy::RuleTests),
    ("copy-source-unread", CaughtBy::RuleTests),
    ("crash-change-unsynced", CaughtBy::RuleTests),
    ("crash-creation-unsynced", CaughtBy::CrashSimulation),
    ("crash-declaration-ignored", CaughtBy::RuleTests),
    ("crash-declaration-unsynced", CaughtBy::RuleTests),
    ("crash-down-counted-once", CaughtBy::RuleTests),
    ("crash-down-unconfirmed", CaughtBy::RuleTests),
    ("crash-drop-record-ignored", CaughtBy::RuleTests),
    ("crash-keys-without-consent", CaughtBy::RuleTests),
    ("crash-old-skip-accepted", CaughtBy::CrashSimulation),
    ("crash-recorded-before-skip", CaughtBy::CrashSimulation),
    ("crash-refused-skip-resumed", CaughtBy::RuleTests),
    ("crash-removed-node-forgotten", CaughtBy::RuleTests),
    ("crash-replacement-skips", CaughtBy::RuleTests),
    ("crash-reserved-before-skip", CaughtBy::CrashSimulation),
    ("crash-rolling-restart-skips", CaughtBy::CrashSimulation),
    ("crash-skip-unsynced", CaughtBy::CrashSimulation),
    ("crash-start-times-in-memory", CaughtBy::CrashSimulation),
    ("crash-synced-cluster-skips", CaughtBy::CrashSimulation),
    ("crash-unchecked-after-write", CaughtBy::RuleTests),
    ("crash-unchecked-before-write", CaughtBy::RuleTests),
    ("crash-undecided-view-kept", CaughtBy::RuleTests),
    ("crash-unreachable-ignored", CaughtBy::CrashSimulation),
    ("crash-unreachable-partner-skips", CaughtBy::CrashSimulation),
    ("crash-unreachable-skips", CaughtBy::CrashSimulation),
    ("creation-record-unchecked", CaughtBy::RuleTests),
    ("declaration-dispute-ignored", CaughtBy::RuleTests),
    ("declaration-not-required", CaughtBy::RuleTests),
    ("declaration-note-ignored", CaughtBy::RuleTests),
    ("declaration-on-host-counts", CaughtBy::RuleTests),
    ("declaration-read-once", CaughtBy::ClaimSimulation),
    ("disks-journal-unproven", CaughtBy::RuleTests),
    ("disks-proof-early", CaughtBy::RuleTests),
    ("disks-raise-unproven", CaughtBy::RuleTests),
    ("disks-skip-reads-quorum", CaughtBy::RuleTests),
    ("driver-retry-policy", CaughtBy::StatementTests),
    ("driver-serial-consistency", CaughtBy::StatementTests),
    ("durable-checked-only-on-open", CaughtBy::RollbackSimulation),
    ("durable-moves-backward", CaughtBy::RollbackSimulation),
    ("durable-read-after-row", CaughtBy::RollbackSimulation),
    ("durable-write-failure-ignored", CaughtBy::RuleTests),
    ("early-raise-failure-ignored", CaughtBy::RuleTests),
    ("follower-keeps-buffer", CaughtBy::RuleTests),
    ("follower-resumes-unchecked", CaughtBy::RuleTests),
    ("follower-stays-stopped", CaughtBy::RuleTests),
    ("get-trusts-row", CaughtBy::RuleTests),
    ("heartbeat-ignores-epoch", CaughtBy::ClaimSimulation),
    ("heartbeat-unchecked", CaughtBy::ClaimSimulation),
    ("hint-raises-watermark", CaughtBy::Simulation),
    ("inbound-scheduled-ignored", CaughtBy::StatementTests),
    ("journal-kept-to-instance", CaughtBy::RuleTests),
    ("journal-unpublished", CaughtBy::RuleTests),
    ("key-conflict-claimed", CaughtBy::KeySimulation),
    ("key-evicted-in-flight", CaughtBy::RuleTests),
    ("key-identity-kept", CaughtBy::RuleTests),
    ("key-late-insert-claimed", CaughtBy::KeySimulation),
    ("key-mark-ignored", CaughtBy::KeySimulation),
    ("key-ordinary-row-accepted", CaughtBy::KeySimulation),
    ("key-parent-read-early", CaughtBy::RuleTests),
    ("key-parent-unchecked-on-timeout", CaughtBy::KeySimulation),
    ("key-parent-unchecked-on-update", CaughtBy::KeySimulation),
    ("key-parent-unmarked", CaughtBy::KeySimulation),
    ("key-recent-unchecked", CaughtBy::KeySimulation),
    ("key-recovery-ignores-watermarks", CaughtBy::KeySimulation),
    ("key-stop-evicted", CaughtBy::KeySimulation),
    ("key-unchecked", CaughtBy::RuleTests),
    ("key-unraised", CaughtBy::KeySimulation),
    ("last-range-unclipped", CaughtBy::Simulation),
    ("lease-any-renewal", CaughtBy::LeaseSimulation),
    ("lease-held-from-response", CaughtBy::LeaseSimulation),
    ("lease-no-drift-margin", CaughtBy::LeaseSimulation),
    ("lease-renewal-presumed", CaughtBy::LeaseSimulation),
    ("lease-renewal-raises-token", CaughtBy::RuleTests),
    ("lease-renewal-repeated", CaughtBy::LeaseSimulation),
    ("lease-token-counted", CaughtBy::LeaseSimulation),
    ("lease-token-kept", CaughtBy::LeaseSimulation),
    ("lease-unfenced", CaughtBy::LeaseSimulation),
    ("lease-watched-from-request", CaughtBy::LeaseSimulation),
    ("leases-crash-unawaited", CaughtBy::RuleTests),
    ("leases-holder-unheard", CaughtBy::RuleTests),
    ("leases-long-grant-unsynced", CaughtBy::RuleTests),
    ("leases-renewal-loss-ignored", CaughtBy::RuleTests),
    ("lost-removal-ignored", CaughtBy::RuleTests),
    ("many-coordinators-unasked", CaughtBy::RuleTests),
    ("many-even-suspects-ignored", CaughtBy::RuleTests),
    ("many-restart-beside-silent", CaughtBy::RuleTests),
    ("migration-boundary-unchecked", CaughtBy::Migrations),
    ("migration-column-ignored", CaughtBy::Migrations),
    ("migration-counter-bypass-ignored", CaughtBy::Migrations),
    ("migration-counter-ignored", CaughtBy::Migrations),
    ("migration-fence-unchecked", CaughtBy::Migrations),
    ("migration-unknown-statement-accepted", CaughtBy::AnalysisTests),
    ("migration-unresolved-accepted", CaughtBy::Migrations),
    ("missing-recreated", CaughtBy::Simulation),
    ("move-lock-unchecked", CaughtBy::RuleTests),
    ("no-cross-check", CaughtBy::Simulation),
    ("node-change-accepted", CaughtBy::RuleTests),
    ("observe-keeps-buffer", CaughtBy::Simulation),
    ("open-ignores-creation", CaughtBy::RuleTests),
    ("open-ignores-evidence", CaughtBy::RuleTests),
    ("open-ignores-lost-change", CaughtBy::RuleTests),
    ("ownership-by-node-only", CaughtBy::Simulation),
    ("partial-row-adopted", CaughtBy::RuleTests),
    ("pass-recorded-early", CaughtBy::RuleTests),
    ("pass-unawaited", CaughtBy::RuleTests),
    ("quorum-confirms-any-row", CaughtBy::RuleTests),
    ("range-from-old-value", CaughtBy::Simulation),
    ("reconcile-omits-drop", CaughtBy::ClaimSimulation),
    ("reconcile-omits-keys", CaughtBy::ClaimSimulation),
    ("refill-omitted", CaughtBy::ClaimSimulation),
    ("refill-overtakes", CaughtBy::RuleTests),
    ("regression-accepted", CaughtBy::Simulation),
    ("repair-hides-double-loss", CaughtBy::ClaimSimulation),
    ("repair-omits-bounds", CaughtBy::ClaimSimulation),
    ("repair-omits-revival", CaughtBy::ClaimSimulation),
    ("repair-omitted", CaughtBy::ClaimSimulation),
    ("repair-overtakes", CaughtBy::RuleTests),
    ("repair-skips-key", CaughtBy::ClaimSimulation),
    ("replacements-only-copy-skipped", CaughtBy::RuleTests),
    ("replacements-pass-unsynced", CaughtBy::RuleTests),
    ("replacements-taken-for-additions", CaughtBy::RuleTests),
    ("replacements-unseen", CaughtBy::RuleTests),
    ("replicas-evidence-unshared", CaughtBy::RuleTests),
    ("replicas-lagging-write-owned", CaughtBy::RuleTests),
    ("replicas-left-stale", CaughtBy::RuleTests),
    ("replicas-unasked", CaughtBy::RuleTests),
    ("replicas-unawaited", CaughtBy::RuleTests),
    ("reserve-filled-once", CaughtBy::ClaimSimulation),
    ("reserve-ignores-idle", CaughtBy::ClaimSimulation),
    ("restore-presumed-after-advance", CaughtBy::RuleTests),
    ("restore-presumed-after-crash", CaughtBy::RuleTests),
    ("restore-presumed-after-edit", CaughtBy::RuleTests),
    ("restore-presumed-by-stale-host", CaughtBy::RuleTests),
    ("restore-proof-erased", CaughtBy::RuleTests),
    ("restore-stops-one", CaughtBy::RuleTests),
    ("ring-fallback-ignores-silence", CaughtBy::RuleTests),
    ("ring-hides-restart", CaughtBy::RuleTests),
    ("ring-latest-loss-only", CaughtBy::RuleTests),
    ("ring-limit-raised", CaughtBy::RuleTests),
    ("ring-silent-nodes-trusted", CaughtBy::RuleTests),
    ("ring-start-times-recorded-early", CaughtBy::RuleTests),
    ("ring-unrecorded", CaughtBy::RuleTests),
    ("rollback-unpublished", CaughtBy::RollbackSimulation),
    ("rolling-gap-ignored", CaughtBy::RuleTests),
    ("rolling-one-coordinator", CaughtBy::RuleTests),
    ("rolling-pass-omitted", CaughtBy::RuleTests),
    ("rolling-start-unprobed", CaughtBy::RuleTests),
    ("scope-unchecked", CaughtBy::RuleTests),
    ("signs-ignored", CaughtBy::RuleTests),
    ("signs-read-after-recovery", CaughtBy::RuleTests),
    ("signs-silent-node-trusted", CaughtBy::RuleTests),
    ("stop-carried-to-new-keyspace", CaughtBy::RuleTests),
    ("stop-for-rejected-request", CaughtBy::RuleTests),
    ("stop-keeps-buffer", CaughtBy::Simulation),
    ("strict-buffered", CaughtBy::Simulation),
    ("supervisor-forgets-floor", CaughtBy::ClaimSimulation),
    ("supervisor-never-resumes", CaughtBy::ClaimSimulation),
    ("suspects-ignored", CaughtBy::RuleTests),
    ("suspects-one-coordinator", CaughtBy::RuleTests),
    ("suspects-restart-spanned", CaughtBy::RuleTests),
    ("suspects-row-unheeded", CaughtBy::RuleTests),
    ("suspects-timeout-accepted", CaughtBy::RuleTests),
    ("suspects-watermark-deferred", CaughtBy::RuleTests),
    ("unknown-claimed", CaughtBy::Simulation),
    ("uuid-shared", CaughtBy::Simulation),
    ("watermark-on-arrival", CaughtBy::Simulation),
];

#[derive(clap::Args)]
#[command(after_help = "\
Each mutation is a patch in xtask/mutations, applied to a copy of the sources in target/mutations.
The run fails if a mutation survives, if its patch no longer applies, or if the tests that caught it
also fail without it.")]
pub(crate) struct Options {
    /// Run only this mutation (repeatable)
    #[arg(long = "bug", value_name = "BUG")]
    bugs: Vec<String>,
    /// Maximum number of simulation seeds per mutation
    #[arg(long, default_value_t = 20_000)]
    seeds: u32,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    let names = MUTATIONS.map(|(name, _)| name);
    if let Some(unknown) = options.bugs.iter().find(|bug| !names.contains(&bug.as_str())) {
        bail!("unknown mutation {unknown}; expected one of {}", names.join(", "));
    }
    let is_chosen =
        |name: &str| options.bugs.is_empty() || options.bugs.iter().any(|bug| bug == name);
    let chosen: Vec<_> = MUTATIONS.into_iter().filter(|(name, _)| is_chosen(name)).collect();
    let sources = Sources::copy()?;
    judge(&chosen, options.seeds, |bug, by, seeds| match bug {
        Some(bug) => sources.with(bug, |sources| by.run(sources, Some(bug), seeds)),
        None => by.run(&sources, None, seeds),
    })
}

/// How a suite failed.
struct Failure {
    description: String,
    /// The seed, if the suite is a simulation.
    seed: Option<u32>,
}

/// Runs each suite with each of its mutations, and then with none. Without that control run, a suite
/// that always fails would seem to catch every mutation.
fn judge(
    mutations: &[(&str, CaughtBy)],
    seeds: u32,
    mut run: impl FnMut(Option<&str>, CaughtBy, u32) -> anyhow::Result<Option<Failure>>,
) -> anyhow::Result<()> {
    let suites: BTreeSet<_> = mutations.iter().map(|(_, by)| *by).collect();
    let mut survivors = Vec::new();
    for suite in suites {
        // The control run comes last, so that it can stop at the highest seed that failed.
        let mut last_seed = 0;
        for (name, _) in mutations.iter().filter(|(_, by)| *by == suite) {
            interrupt::check()?;
            let began = Instant::now();
            let failure = run(Some(name), suite, seeds);
            interrupt::check()?;
            let took = began.elapsed().as_secs();
            match failure {
                Ok(Some(Failure { description, seed })) => {
                    out::result(format_args!("{name:36} caught in {took:>3} s: {description}"));
                    last_seed = last_seed.max(seed.unwrap_or_default());
                }
                Ok(None) => {
                    out::result(format_args!("{name:36} SURVIVED after {took} s"));
                    survivors.push(*name);
                }
                // One outdated patch must not end a run that takes an hour.
                Err(error) => {
                    out::result(format_args!("{name:36} NOT RUN: {error:#}"));
                    survivors.push(*name);
                }
            }
        }
        if let Some(Failure { description, .. }) = run(None, suite, last_seed + 1)? {
            bail!("{suite:?} also fails without a mutation, so fix that first: {description}");
        }
        out::result(format_args!("{suite:?} passes without a mutation"));
    }
    if !survivors.is_empty() {
        bail!("not caught: {}", survivors.join(", "));
    }
    Ok(())
}

impl CaughtBy {
    /// Runs the suite on `sources`, which contain `bug`, and returns its first failure.
    fn run(
        self,
        sources: &Sources,
        bug: Option<&str>,
        seeds: u32,
    ) -> anyhow::Result<Option<Failure>> {
        match self {
            Self::Simulation => simulate(sources, &[], seeds),
            Self::RollbackSimulation => simulate(sources, &["--rollbacks"], seeds),
            Self::KeySimulation => simulate(sources, &["--keys"], seeds),
            Self::CrashSimulation => simulate(sources, &["--crashes"], seeds),
            Self::ClaimSimulation => simulate(sources, &["--claims"], seeds),
            Self::LeaseSimulation => simulate(sources, &["--leases"], seeds),
            Self::RuleTests => rule_tests(sources, bug),
            Self::ChangeTests => test(sources, &["lamport-seq", "--lib", "recovery::change"]),
            Self::StatementTests => test(sources, &["lamport-seq", "--lib", "store::cql"]),
            Self::AnalysisTests => {
                test(sources, &["lamport-seq-migrate", "--lib", "source::analysis"])
            }
            Self::Migrations => migrate(sources),
        }
    }
}

/// Runs the simulation and returns the first violation, if any.
fn simulate(sources: &Sources, arguments: &[&str], seeds: u32) -> anyhow::Result<Option<Failure>> {
    let package = "lamport-seq-simulate";
    let mut command = sources.cargo("run");
    command
        .args(["--quiet", "--package", package, "--", "--seeds", &seeds.to_string()])
        .args(arguments);
    let output = command.stdout(Stdio::null()).output().context("cannot run cargo")?;
    if output.status.success() {
        return Ok(None);
    }
    let printed = String::from_utf8_lossy(&output.stderr);
    violation(&printed).map(Some).with_context(|| printed.into_owned())
}

/// Finds the simulator's line that starts with the failed seed.
fn violation(printed: &str) -> Option<Failure> {
    let line = printed.lines().find(|line| line.starts_with("seed "))?;
    let seed = line.split(|c: char| !c.is_ascii_digit()).find(|digits| !digits.is_empty())?;
    Some(Failure { description: line.chars().take(150).collect(), seed: Some(seed.parse().ok()?) })
}

/// Runs the safety rule tests, and returns the first failing test, if any.
fn rule_tests(sources: &Sources, bug: Option<&str>) -> anyhow::Result<Option<Failure>> {
    let all = [
        "lamport-seq",
        "--package=lamport-seq-simulate",
        "--test=core",
        "--test=simulate",
        "--",
        "--include-ignored",
        // The examples are not built here, so their tests would fail without any mutation.
        "--skip=examples::",
        // These take too long without optimization.
        "--skip=simulation::the_same_seed",
        "--skip=simulation::simulations_cover",
        "--skip=lease_simulations",
        "--skip=s24_further_seeds",
        "--skip=memory::a_",
    ];

    // The first word of a mutation's name is its topic, and tests on that topic usually catch it.
    if let Some((topic, _)) = bug.and_then(|bug| bug.split_once('-'))
        && let Some(failure) = test(sources, &[&all[..], &[topic]].concat())?
    {
        return Ok(Some(failure));
    }
    test(sources, &all)
}

/// Runs migration tests and returns the first failing test, if any.
fn migrate(sources: &Sources) -> anyhow::Result<Option<Failure>> {
    // Try SQLite first, because it needs no server.
    if let Some(failure) = test(
        sources,
        &[
            "lamport-seq-cli",
            "--test",
            "cli",
            "--",
            "--include-ignored",
            "--skip=::sources_",
            "migrate::random",
            "migrate::sqlite",
        ],
    )? {
        return Ok(Some(failure));
    }
    let databases = Databases::find()?;
    let mut command = sources.cargo("test");
    command.envs(databases.variables.iter().cloned());
    let arguments = [
        "lamport-seq-cli",
        "--test",
        "cli",
        "--",
        "--include-ignored",
        "migrate::random",
        "migrate::mariadb",
    ];
    first_failure(command, &arguments)
}

fn test(sources: &Sources, arguments: &[&str]) -> anyhow::Result<Option<Failure>> {
    first_failure(sources.cargo("test"), arguments)
}

/// Runs `cargo test` until a test fails, and returns that test. `arguments` starts with the package.
fn first_failure(mut command: Command, arguments: &[&str]) -> anyhow::Result<Option<Failure>> {
    command.args(["--quiet", "--all-features", "--package"]).args(arguments);
    let failed = fail_fast::run(&mut command)?;
    Ok(failed.map(|test| Failure { description: format!("test {test}"), seed: None }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::paths;

    /// Judges one mutation with a simulation that fails at the given seeds, with and without it.
    fn verdict(mutated: Option<u32>, unchanged: Option<u32>) -> Result<(), String> {
        let verdict = judge(&[("bug", CaughtBy::Simulation)], 100, |bug, _, seeds| {
            let seed = if bug.is_some() { mutated } else { unchanged };
            let seed = seed.filter(|seed| *seed < seeds);
            Ok(seed.and_then(|seed| violation(&format!("seed {seed}: ID 3 was issued twice"))))
        });
        verdict.map_err(|error| error.to_string())
    }

    #[test]
    fn a_failure_counts_only_if_the_mutation_caused_it() {
        assert_eq!(verdict(Some(42), None), Ok(()));
        assert_eq!(verdict(None, None).unwrap_err(), "not caught: bug");
        assert!(verdict(Some(42), Some(42)).unwrap_err().contains("also fails without a mutation"));
    }

    #[test]
    fn every_patch_is_listed_and_applies() {
        let mut found: Vec<_> = std::fs::read_dir(sources::dir())
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .filter(|path| path.extension().is_some_and(|extension| extension == "patch"))
            .collect();
        found.sort_unstable();
        assert_eq!(found, MUTATIONS.map(|(name, _)| sources::patch(name)));
        for (name, _) in MUTATIONS {
            sources::apply(paths::workspace(), name, &["--check"]).unwrap();
        }
    }
}
