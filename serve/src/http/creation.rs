//! The request that creates a sequence if it is missing.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::Arc;

use hyper::StatusCode;
use lamport_seq::__private::admin::Creation;
use lamport_seq::{Definition, DefinitionBuilder, Error};
use serde_json::json;

use super::ids::definition;
use super::response::{HttpError, Response, json};
use crate::ids::{AllocError, Ids};

const USAGE: &str = "the parameters are the integers `start`, `increment`, `min` and `max`, and \
    `strict`, `per_key` and `ignore_table`, which are `true` or `false`";
/// Follows a hint that names the options of `lseq create`.
const OPTIONS: &str =
    "This request and the Java and Python clients have the options of `lseq create` too";

type Setter = fn(DefinitionBuilder, i64) -> DefinitionBuilder;

const NUMBERS: [(&str, Setter); 4] = [
    ("start", DefinitionBuilder::start_value),
    ("increment", DefinitionBuilder::increment_by),
    ("min", DefinitionBuilder::min_value),
    ("max", DefinitionBuilder::max_value),
];

pub(super) fn not_allowed(name: &str) -> HttpError {
    let detail = format!("this server does not create sequences, so `{name}` was not created");
    HttpError::new(StatusCode::FORBIDDEN, detail)
        .hint("start the server with --allow-create, or create the sequence with `lseq create`")
}

/// Creates the sequence that `query` defines, or compares it with the one that exists.
pub(super) async fn create(ids: &Arc<Ids>, name: &str, query: &str) -> Result<Response, HttpError> {
    let created = ids.create(name, parse(query)?, format!("{query}#{name}")).await;
    let created = created.map_err(to_http)?;
    Ok(json(&json!({
        "name": name,
        "created": created.is_new,
        "definition": definition(&created.row.definition()),
        "per_key": created.row.is_per_key(),
    })))
}

fn to_http(error: AllocError) -> HttpError {
    let detail = error.with_causes();
    let hint = error.hint();
    let (problem, names_options) = match &error {
        AllocError::Ids(Error::InvalidName(_) | Error::InvalidOption(_)) => {
            (HttpError::bad_request(detail), false)
        }
        AllocError::Ids(Error::IdInUse { .. } | Error::InvalidSetting { .. }) => {
            (HttpError::conflict(detail), true)
        }
        AllocError::Ids(
            Error::DefinitionMismatch { .. }
            | Error::KeyRequired { .. }
            | Error::NotPerKey { .. }
            | Error::IsKey { .. },
        ) => (HttpError::conflict(detail), false),
        _ => (error.into(), hint.as_ref().is_some_and(|hint| hint.contains("--start"))),
    };
    match hint {
        Some(hint) if names_options => problem.hint(format!("{hint}. {OPTIONS}")),
        Some(hint) => problem.hint(hint),
        None => problem,
    }
}

/// Parses a query. An unknown parameter is an error, because a definition cannot be changed later.
pub(super) fn parse(query: &str) -> Result<Creation, HttpError> {
    let mut parameters = BTreeMap::new();
    for (name, value) in form_urlencoded::parse(query.as_bytes()).into_owned() {
        if parameters.insert(name.clone(), value).is_some() {
            return Err(invalid(format!("the query has more than one `{name}`")));
        }
    }

    let mut flag = |name| take(&mut parameters, name).map(|value| value == Some(true));
    let is_per_key = flag("per_key")?;
    let is_strict = flag("strict")? || is_per_key;
    let mut builder = Definition::builder().strict(is_strict).ignore_table(flag("ignore_table")?);
    for (name, set) in NUMBERS {
        if let Some(number) = take(&mut parameters, name)? {
            builder = set(builder, number);
        }
    }

    if let Some(name) = parameters.keys().next() {
        return Err(invalid(format!("unknown query parameter `{name}`")));
    }
    let definition = builder.build().map_err(|error| invalid(error.to_string()))?;
    Ok(Creation { definition, is_per_key, may_exist: true })
}

fn take<T: FromStr>(
    parameters: &mut BTreeMap<String, String>,
    name: &str,
) -> Result<Option<T>, HttpError> {
    let parse = |value: String| {
        value.parse().map_err(|_| invalid(format!("`{value}` is not a valid `{name}`")))
    };
    parameters.remove(name).map(parse).transpose()
}

fn invalid(problem: impl std::fmt::Display) -> HttpError {
    HttpError::bad_request(format!("{problem}; nothing was created")).hint(USAGE)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_known_and_valid_parameters_are_accepted() {
        for query in [
            "strat=5",
            "start=",
            "start=5.0",
            "start=5&start=5",
            "start=9223372036854775808",
            "start=0",
            "increment=0",
            "strict",
            "per_key=1",
        ] {
            assert!(parse(query).is_err(), "{query}");
        }
        assert!(parse("per_key=true").is_ok_and(|it| it.is_per_key && it.definition.is_strict()));
    }

    proptest! {
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..Default::default()
        })]

        #[test]
        fn a_query_means_what_the_builder_does(start: i64, step in -3..3i64, min: i64, max: i64) {
            let builder = Definition::builder().start_value(start).increment_by(step);
            let expected = builder.min_value(min).max_value(max).build().ok();
            let parsed = parse(&format!("max={max}&start={start}&increment={step}&min={min}"));
            prop_assert_eq!(parsed.ok().map(|creation| creation.definition), expected);
        }
    }
}
