//! `openapi.json` says what the server does.

use std::collections::BTreeSet;

use lamport_seq::{Catalog, Definition};
use lamport_seq_serve::Options;
use serde_json::Value;

use super::{Answer, ask};
use crate::Running;

/// Whether an answer is one that the description has for its status.
#[track_caller]
fn check(description: &Value, operation: &Value, answer: &Answer) {
    let response = &operation["responses"][answer.status.to_string()];
    let response = resolved(description, response);
    assert!(response.is_object(), "{} is not described: {answer:?}", answer.status);
    let content_type = answer.header("content-type").unwrap().split(';').next().unwrap();
    let content = &response["content"][content_type];
    assert!(content.is_object(), "{content_type} is not described: {answer:?}");
    if content_type.ends_with("json") {
        check_value(description, &content["schema"], &answer.json());
    }
}

fn resolved<'a>(description: &'a Value, part: &'a Value) -> &'a Value {
    let pointer = part["$ref"].as_str().and_then(|path| path.strip_prefix('#'));
    pointer.map_or(part, |pointer| description.pointer(pointer).unwrap())
}

/// Of a schema: the type, and that there are all members that it names, and no others.
#[track_caller]
fn check_value(description: &Value, schema: &Value, value: &Value) {
    let schema = resolved(description, schema);
    if let Some(kinds) = schema["oneOf"].as_array() {
        let kind = kinds.iter().find(|kind| (kind["type"] == "null") == value.is_null());
        return check_value(description, kind.unwrap(), value);
    }
    if let Some(values) = schema["enum"].as_array() {
        return assert!(values.contains(value), "{value} is not one of {values:?}");
    }
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    let kinds = schema["type"].as_array().cloned().unwrap_or(vec![schema["type"].clone()]);
    assert!(kinds.contains(&kind.into()), "{value} is not {kinds:?}");
    for element in value.as_array().into_iter().flatten() {
        check_value(description, &schema["items"], element);
    }
    let (Some(members), Some(properties)) = (value.as_object(), schema["properties"].as_object())
    else {
        return;
    };
    for (name, member) in members {
        let property = properties.get(name).unwrap_or_else(|| panic!("`{name}` is not described"));
        check_value(description, property, member);
    }
    for name in schema["required"].as_array().into_iter().flatten() {
        assert!(members.contains_key(name.as_str().unwrap()), "{name} is missing in {value}");
    }
}

#[tokio::test]
async fn every_path_and_method_answers_as_described() {
    let running = Running::start(Options::default()).await;
    let description = ask(running.http, "GET /openapi.json", "").await.json();
    let paths = description["paths"].as_object().unwrap();
    assert!(paths.len() >= 8);
    for (path, operations) in paths {
        let path = path.replace("{name}", "orders");
        for (method, operation) in operations.as_object().unwrap() {
            let request = format!("{} {path}", method.to_uppercase());
            let answer = ask(running.http, &request, "").await;
            assert_eq!(answer.status, 200, "{request}");
            check(&description, operation, &answer);
        }
        let answer = ask(running.http, &format!("PATCH {path}"), "").await;
        let methods = answer.header("allow").unwrap().replace(", head", "");
        let described: Vec<_> = operations.as_object().unwrap().keys().cloned().collect();
        assert_eq!(methods, described.join(", "), "{path}");
    }
    running.stop().await;
}

#[tokio::test]
async fn every_error_is_described_and_happens() {
    let password = Some("secret".to_owned());
    let running = Running::start(Options { password, ..Options::default() }).await;
    let catalog = Catalog::new(&running.store);
    let small = Definition::builder().max_value(2).build().unwrap();
    catalog.create("small", small).await.unwrap();
    catalog.create("old", Definition::default()).await.unwrap();
    catalog.drop("old").await.unwrap();
    let known = "Authorization: Bearer secret\r\n";
    let foreign = format!("{known}Origin: https://shop.example\r\n");
    let description = ask(running.http, "GET /openapi.json", "").await.json();
    let operation = &description["paths"]["/v1/sequences/{name}/ids"]["post"];
    let mut seen = BTreeSet::new();
    for (path, headers) in [
        ("orders/ids", known),
        ("orders/ids?count=0", known),
        ("orders/ids", ""),
        ("orders/ids", &foreign),
        ("ordres/ids", known),
        ("small/ids?count=3", known),
        ("old/ids", known),
    ] {
        let answer = ask(running.http, &format!("POST /v1/sequences/{path}"), headers).await;
        check(&description, operation, &answer);
        seen.insert(answer.status.to_string());
    }
    running.stop().await;
    let full = Running::start(Options { connections: 1, ..Options::default() }).await;
    let _first = tokio::net::TcpStream::connect(full.http).await.unwrap();
    let answer = ask(full.http, "POST /v1/sequences/orders/ids", known).await;
    check(&description, operation, &answer);
    seen.insert(answer.status.to_string());
    full.stop().await;
    let described = operation["responses"].as_object().unwrap().keys().cloned().collect();
    assert_eq!(seen, described);
}
