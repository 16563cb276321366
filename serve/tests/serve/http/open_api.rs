//! Checks `openapi.json` against real responses.

use std::collections::BTreeSet;

use lamport_seq::{Catalog, Definition};
use lamport_seq_serve::Options;
use serde_json::Value;

use super::{Response, fetch};
use crate::TestServer;

/// Asserts that a response matches the operation's schema for its status.
#[track_caller]
fn check(description: &Value, operation: &Value, response: &Response) {
    let described = &operation["responses"][response.status.to_string()];
    let described = resolved(description, described);
    assert!(described.is_object(), "{} is not described: {response:?}", response.status);
    let content_type = response.header("content-type").unwrap().split(';').next().unwrap();
    let content = &described["content"][content_type];
    assert!(content.is_object(), "{content_type} is not described: {response:?}");
    if content_type.ends_with("json") {
        check_value(description, &content["schema"], &response.json());
    }
}

fn resolved<'a>(description: &'a Value, part: &'a Value) -> &'a Value {
    let pointer = part["$ref"].as_str().and_then(|path| path.strip_prefix('#'));
    pointer.map_or(part, |pointer| description.pointer(pointer).unwrap())
}

/// Asserts that a value has the schema's type and required members, and no undocumented ones.
#[track_caller]
fn check_value(description: &Value, schema: &Value, value: &Value) {
    let schema = resolved(description, schema);
    if let Some(kinds) = schema["oneOf"].as_array() {
        let fits = |kind: &&Value| match resolved(description, kind)["required"].as_array() {
            Some(names) => names.iter().all(|name| value.get(name.as_str().unwrap()).is_some()),
            None => value.is_null(),
        };
        let fitting: Vec<_> = kinds.iter().filter(fits).collect();
        assert_eq!(fitting.len(), 1, "{value} must match one of {kinds:?}");
        return check_value(description, fitting[0], value);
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
async fn every_operation_matches_its_schema() {
    let running = TestServer::with_config(Options::default(), |it| it.allow_create(true)).await;
    let description = fetch(running.http, "GET /openapi.json", "").await.json();
    let paths = description["paths"].as_object().unwrap();
    assert!(paths.len() >= 8);
    running.create("plain", Definition::builder()).await;
    for (path, operations) in paths {
        let path = path.replace("{name}", "plain");
        for (method, operation) in operations.as_object().unwrap() {
            let request = format!("{} {path}", method.to_uppercase());
            let response = fetch(running.http, &request, "").await;
            assert_eq!(response.status, 200, "{request}");
            check(&description, operation, &response);
        }
        let response = fetch(running.http, &format!("PATCH {path}"), "").await;
        let methods = response.header("allow").unwrap().replace(", head", "");
        let described: Vec<_> = operations.as_object().unwrap().keys().cloned().collect();
        assert_eq!(methods, described.join(", "), "{path}");
    }
    running.stop().await;
}

#[tokio::test]
async fn documented_errors_match_actual_errors() {
    let password = Some("secret".to_owned());
    let running = TestServer::start(Options { password, ..Options::default() }).await;
    let catalog = Catalog::new(&running.store);
    let small = Definition::builder().max_value(2).build().unwrap();
    catalog.create("small", small).await.unwrap();
    catalog.create("old", Definition::default()).await.unwrap();
    catalog.drop("old").await.unwrap();
    let known = "Authorization: Bearer secret\r\n";
    let foreign = format!("{known}Origin: https://shop.example\r\n");
    let description = fetch(running.http, "GET /openapi.json", "").await.json();
    let operation = &description["paths"]["/v1/sequences/{name}/ids"]["post"];
    let mut seen = BTreeSet::new();
    for (path, headers) in [
        ("orders/ids", known),
        ("orders/ids?format=ranges", known),
        ("orders/ids?count=0", known),
        ("orders/ids", ""),
        ("orders/ids", &foreign),
        ("ordres/ids", known),
        ("small/ids?count=3", known),
        ("old/ids", known),
    ] {
        let response = fetch(running.http, &format!("POST /v1/sequences/{path}"), headers).await;
        check(&description, operation, &response);
        seen.insert(response.status.to_string());
    }
    running.stop().await;
    let full = TestServer::start(Options { connections: 1, ..Options::default() }).await;
    let _first = tokio::net::TcpStream::connect(full.http).await.unwrap();
    let response = fetch(full.http, "POST /v1/sequences/orders/ids", known).await;
    check(&description, operation, &response);
    seen.insert(response.status.to_string());
    full.stop().await;
    let described = operation["responses"].as_object().unwrap().keys().cloned().collect();
    assert_eq!(seen, described);
}
