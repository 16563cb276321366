//! The decisions of whole runs, without a store.

use uuid::Uuid;

use super::decision::{Job, Part, Request, decide};
use super::earlier::InputKind;
use super::facts::{Examined, Facts};
use crate::evidence::{Declaration, Entry};
use crate::recovery::answers::Selection;
use crate::recovery::options::Supplied;
use crate::recovery::source::ScannedColumn;
use crate::recovery::{Evidence, Observation, RecoveryOptions, SavedSequence, Source};
use crate::store::{Row, Signs};
use crate::values::{ColumnType, Definition, SequenceName};

const ID: Uuid = Uuid::from_u128(7);

/// The words that describe a store, the operator's options, and what each sequence should get.
///
/// A sequence's name says what is known of it; see [`evidence`]. One that the operator has named
/// ends in `!`. Its row is at 100 or unused, and any loss reaches 150.
const CASES: [(&str, &str, &str); 30] = [
    // Nothing shows a restore, and a scan cannot rule one out.
    ("healthy", "", "unanswered"),
    ("healthy-scanned", "", "unanswered"),
    ("healthy", "complete", "keep 100"),
    ("healthy", "incomplete", "advance 1000000100"),
    // One loss may have affected all sequences, but a strict one gets no gap without an answer.
    ("healthy lost!", "", "advance 1000000100, advance 1000000150"),
    ("healthy lost!", "complete", "-, advance 151"),
    ("lost strict", "", "unanswered, unanswered"),
    ("healthy lost!", "margin", "advance 1000000100, advance 155"),
    ("EMPTIED healthy", "", "unanswered"),
    ("SIGNS healthy", "", "advance 1000000100"),
    // One stopped sequence leaves the others alone.
    ("healthy stopped", "", "shown, advance 1000000100"),
    ("healthy stopped!", "margin", "-, advance 105"),
    ("healthy saved-as-stopped", "complete", "keep 100, advance 1000000100"),
    ("saved-and-created-again", "complete", "advance 1000000100"),
    ("saved-and-passed", "complete", "keep 100"),
    // A run that continues another adds no second margin, unless there is a new loss.
    ("UNFINISHED moved waiting", "incomplete", "keep 100, advance 1000000100"),
    ("UNFINISHED moved waiting", "complete", "keep 100, advance 1000000100"),
    ("UNFINISHED healthy moved!", "", "unanswered, keep 100"),
    ("UNFINISHED moved moved-lost", "incomplete", "advance 1000000100, advance 1000000150"),
    // A later run needs the inputs of one that has not moved the sequence.
    ("UNFINISHED BACKUP moved waiting", "incomplete", "keep 100, earlier-input"),
    ("UNFINISHED BACKUP moved waiting", "incomplete ignore", "keep 100, advance 1000000100"),
    ("BACKUP saved-as-stopped", "incomplete", "advance 1000000100"),
    // A table is continued without an answer only in a store that shows no loss.
    ("healthy new-scanned!", "", "TABLES restore 1000150"),
    ("new-scanned! stopped", "complete", "TABLES restore 150"),
    ("lost unused-scanned!", "", "unanswered, unanswered"),
    ("SIGNS new-scanned!", "", "unanswered"),
    ("unused-scanned unused-scanned-2!", "", "refused"),
    // Only the operator revives a sequence.
    ("dropped!", "complete", "skip"),
    ("dropped!", "revive", "unanswered"),
    ("dropped!", "revive complete", "revive 100"),
];

#[test]
fn facts_and_answers_determine_the_plans() {
    for (store, options, expected) in CASES {
        assert_eq!(outcome(&facts(store), request(options)), expected, "{store}: {options}");
    }
}

fn outcome(facts: &Facts, request: Request) -> String {
    let Ok(decision) = decide(facts, request) else { return "refused".to_owned() };
    let plans = decision.sequences.iter().map(|sequence| {
        let plan = sequence.plan.as_ref().unwrap();
        match (sequence.part, plan.blockers.first(), plan.target) {
            (Part::Examined, ..) => "-".to_owned(),
            (Part::Shown, ..) => "shown".to_owned(),
            (_, Some(blocker), _) => blocker.id().to_owned(),
            (_, _, Some(target)) => format!("{} {}", plan.action.as_str(), target.value),
            (_, _, None) => plan.action.as_str().to_owned(),
        }
    });
    let job = if decision.job == Job::ContinueTables { "TABLES " } else { "" };
    format!("{job}{}", Vec::from_iter(plans).join(", "))
}

fn request(words: &str) -> Request {
    let add = |options: RecoveryOptions, word| match word {
        "margin" => options.margin(5),
        "ignore" => options.ignore_unreadable(true),
        "revive" => options.revive(true),
        _ => options.complete(word == "complete"),
    };
    let answers = words.split_whitespace().fold(RecoveryOptions::default(), add).answers;
    Request { job: if answers.revive { Job::Revive } else { Job::Recover }, answers }
}

fn facts(words: &str) -> Facts {
    let mut facts = Facts {
        lost_protection: words.contains("EMPTIED").then_some(Declaration::SKIP),
        signs: words.contains("SIGNS").then(Signs::default),
        ..Facts::default()
    };
    facts.margins.current = words.contains("UNFINISHED").then_some(ID);
    let others = if words.contains('!') { Selection::Unnamed } else { Selection::All };

    for word in words.split(' ').filter(|word| word.starts_with(char::is_lowercase)) {
        let name = SequenceName::new(word.trim_end_matches('!')).unwrap();
        let entry = match name.as_str() {
            "stopped" => Some((true, Uuid::nil())),
            "waiting" => Some((true, ID)),
            name => name.starts_with("moved").then_some((false, ID)),
        };
        let entry = entry.map(|(is_open, tag)| (name.clone(), Entry { time: 1, is_open, tag }));
        facts.margins.entries.extend(entry);
        if words.contains("BACKUP") {
            facts.earlier_inputs.insert(name.clone(), [InputKind::Backup].into());
        }

        let selection = if word.ends_with('!') { Selection::Named } else { others };
        facts.sequences.insert(name.clone(), Examined { selection, evidence: Ok(evidence(&name)) });
    }
    facts
}

fn evidence(name: &SequenceName) -> Evidence {
    let mut evidence = Evidence::new(name.clone(), Supplied::default());
    let is = |word| name.as_str().contains(word);
    let definition = Definition::builder().strict(is("strict")).build().unwrap();
    let value = if is("unused") { 0 } else { 100 };

    let row =
        Row { timestamp: value.into(), retired: is("dropped"), ..Row::unused(definition, ID) };
    evidence.definition = Some(definition);
    (evidence.row, evidence.creation) = (!is("new")).then_some((row, ID)).unzip();
    if is("lost") {
        evidence.observations.push(Observation { source: Source::Records, value: 150 });
    }
    if is("scanned") {
        let furthest = Some(if is("healthy") { 100 } else { 150 });
        let column_type = ColumnType::BigInt;
        evidence.add(vec![Ok(ScannedColumn { name: "id".to_owned(), column_type, furthest })]);
    }
    if is("saved") {
        let saved = SavedSequence::new(if is("passed") { 50 } else { value }, definition, false);
        let created = Some(if is("again") { Uuid::max() } else { ID });
        evidence.supplied.saved.push(SavedSequence { is_stopped: true, created, ..saved });
        let source = Source::Saved("backup".to_owned());
        evidence.observations.push(Observation { source, value: saved.value });
    }
    evidence
}
