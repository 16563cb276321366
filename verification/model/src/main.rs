//! Run it with `cargo run --release -p lamport-seq-model`: explores the rules as they are, and then each rule broken.

use std::process::ExitCode;

use lamport_seq_model::cases::Case;
use lamport_seq_model::explored::Explored;
use lamport_seq_model::output::{complain, line};
use lamport_seq_model::suite::{LEASES, QUORUM, SEQUENCES, Suite};
use lamport_seq_model::{document, report};

const USAGE: &str = "\
usage: lamport-seq-model [--leases] [--quick | --list | --rule NAME]
       lamport-seq-model --document

without arguments: the rules as they are, explored from end to end, and then each of them broken
--leases           the rules of leases, instead of those of sequences
--quick            the same in smaller models, in well under a minute
--list             the names of the cases
--rule NAME        one case
--document         docs/counterexamples.md

exit code: 0 all is as it should be; 1 the rules violate something, something that must be possible never
happens, or a broken rule does no harm; 2 bad arguments";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let good = match arguments.as_slice() {
        ["--document"] => Ok(write_document()),
        ["--leases", wanted @ ..] => match wanted {
            ["--rule", name] if QUORUM.has(name) => carry_out(&QUORUM, wanted),
            ["--rule", _] => carry_out(&LEASES, wanted),
            _ => {
                carry_out(&LEASES, wanted).and_then(|good| Ok(carry_out(&QUORUM, wanted)? && good))
            }
        },
        wanted => carry_out(&SEQUENCES, wanted),
    };
    match good {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(misuse) => {
            complain(misuse);
            ExitCode::from(2)
        }
    }
}

/// Does what is wanted, and tells whether all is as it should be.
fn carry_out<S: Explored>(suite: &Suite<S>, wanted: &[&str]) -> Result<bool, String> {
    Ok(match wanted {
        [] => everything(suite, suite.exhaustive, |case| *case),
        ["--quick"] => everything(suite, suite.quick, Case::smaller),
        ["--list"] => {
            for Case { name, rule, says, .. } in suite.cases() {
                line(format_args!("{name:24} {rule:10} {says}"));
            }
            true
        }
        ["--rule", name] => match suite.cases().find(|case| case.name == *name) {
            Some(case) => try_case(case),
            None => return Err(format!("there is no case `{name}`; --list shows them all")),
        },
        _ => return Err(USAGE.to_owned()),
    })
}

fn write_document() -> bool {
    let page = document::write();
    match &page {
        Ok(page) => line(page.trim_end()),
        Err(harmless) => complain(format_args!("{harmless} violates nothing")),
    }
    page.is_ok()
}

fn everything<S: Explored>(
    suite: &Suite<S>,
    runs: &[S],
    size: impl Fn(&Case<S>) -> Case<S>,
) -> bool {
    let mut good = true;
    chapter("The rules as they are");
    for setup in runs {
        good &= print(report::exhaustive(setup, &setup.exhaust(S::PUBLISHED)));
    }
    for (title, cases) in suite.chapters {
        chapter(title);
        for case in *cases {
            good &= try_case(&size(case));
        }
    }
    line(if good { "all is as it should be" } else { "NOT all is as it should be" });
    good
}

fn chapter(title: &str) {
    line(format_args!("== {title}\n"));
}

fn try_case<S: Explored>(case: &Case<S>) -> bool {
    print(report::case(case, &case.run()))
}

fn print((lines, good): (Vec<String>, bool)) -> bool {
    for text in lines {
        line(text);
    }
    line("");
    good
}
