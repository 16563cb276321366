//! Command-line interface of the model checker.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "prints its report")]

use std::process::ExitCode;

use clap::Parser;
use lamport_seq_model::ceiling::{commands, conversion, late_start, replicas};
use lamport_seq_model::checker::report::{check_case, check_setup};
use lamport_seq_model::checker::suite::{Case, Scenario, Suite};
use lamport_seq_model::{
    absence, changes, claims, confirmation, crash, document, inbound, keys, lease, moves, ring,
    rollback, sequence,
};

/// Model-check the protocol under its rules, then with each rule broken in turn
#[derive(Parser)]
#[command(after_help = "Exit codes:
  0  All checks passed
  1  An invariant is violated, a required state is unreachable, or a counterexample is missing
  2  Invalid arguments")]
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
struct Args {
    /// Check leases instead of sequences
    #[arg(long)]
    leases: bool,
    /// Check only per-key sequences
    #[arg(long, conflicts_with = "leases")]
    keys: bool,
    /// Check only automatic recovery
    #[arg(long, conflicts_with_all = ["leases", "keys"])]
    crashes: bool,
    /// Check only claims in a watermark store
    #[arg(long, conflicts_with_all = ["leases", "keys", "crashes"])]
    claims: bool,
    /// Use smaller setups that finish in under a minute
    #[arg(long, group = "mode")]
    quick: bool,
    /// List the cases
    #[arg(long, group = "mode")]
    list: bool,
    /// Run a single case
    #[arg(long, group = "mode", value_name = "NAME")]
    rule: Option<String>,
    /// Print verification/counterexamples.md
    #[arg(long, exclusive = true)]
    document: bool,
}

fn main() -> ExitCode {
    let args = Args::parse();
    let results = if args.document {
        vec![print_document()]
    } else if args.keys {
        run(&keys::SUITE, &args)
    } else if args.crashes {
        run_crashes(&args)
    } else if args.claims {
        [run(&claims::SUITE, &args), run(&changes::SUITE, &args)].concat()
    } else if args.leases {
        [run(&lease::SUITE, &args), run(&lease::quorum::SUITE, &args)].concat()
    } else {
        [
            run(&sequence::SUITE, &args),
            run(&rollback::SUITE, &args),
            run(&keys::SUITE, &args),
            run_crashes(&args),
            run(&moves::SUITE, &args),
            run(&claims::SUITE, &args),
            run(&changes::SUITE, &args),
        ]
        .concat()
    };

    if let Some(name) = args.rule
        && results.is_empty()
    {
        eprintln!("error: unknown case `{name}`; use --list to see all cases");
        return ExitCode::from(2);
    }
    if results.contains(&false) { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

/// Like [`run`], for all models of `skip-ahead`.
fn run_crashes(args: &Args) -> Vec<bool> {
    [
        run(&crash::SUITE, args),
        run(&ring::SUITE, args),
        run(&confirmation::SUITE, args),
        run(&absence::SUITE, args),
        run(&inbound::SUITE, args),
        run(&replicas::SUITE, args),
        run(&late_start::SUITE, args),
        run(&commands::SUITE, args),
        run(&conversion::SUITE, args),
    ]
    .concat()
}

/// Runs the checks that `args` selects and returns whether each one passed.
fn run<S: Scenario>(suite: &Suite<S>, args: &Args) -> Vec<bool> {
    if args.list {
        for Case { name, rule, description, .. } in suite.cases() {
            println!("{name:34} {rule:18} {description}");
        }
        return Vec::new();
    }
    if let Some(name) = &args.rule {
        return suite.cases().filter(|case| case.name == name).map(check_case).map(print).collect();
    }
    println!("== Unmodified rules\n");
    let setups = if args.quick { suite.quick } else { suite.exhaustive };
    let mut results: Vec<_> = setups.iter().map(check_setup).map(print).collect();
    for (title, cases) in suite.sections {
        println!("== {title}\n");
        for case in *cases {
            let case = if args.quick { case.smaller() } else { *case };
            results.push(print(check_case(&case)));
        }
    }
    let failed = results.iter().filter(|passed| !**passed).count();
    println!("{} checks, {failed} failed", results.len());
    results
}

fn print_document() -> bool {
    let page = document::render();
    match &page {
        Ok(page) => print!("{page}"),
        Err(name) => eprintln!("error: no counterexample found for `{name}`"),
    }
    page.is_ok()
}

fn print((report, passed): (String, bool)) -> bool {
    println!("{report}\n");
    passed
}
