//! Splits a URL by the grammar of libpq:
//! `//[USER[:PASSWORD]@][HOST][:PORT][/DATABASE][?NAME=VALUE&...]`.
//!
//! Unlike in the URLs of the web, every part is optional, the host can be an encoded path, and `+`
//! is not a space.

use percent_encoding::percent_decode_str;

use super::{InvalidUrl, invalid, parameters};

pub(super) const SEVERAL_HOSTS: &str =
    "it lists several hosts; name one host that leads to the primary";
const MISPLACED: &str = "its parameters must start with `?` and be separated by `&`";

pub(super) struct Parts<'a> {
    /// The text between the user and the parameters, as it was written.
    pub(super) host_and_path: &'a str,
    /// The decoded names and values. The parts before `?` come first, under libpq's names.
    pub(super) parameters: Vec<(String, String)>,
}

/// Splits the part of a URL after its scheme.
pub(super) fn split(rest: &str) -> Result<Parts<'_>, InvalidUrl> {
    let rest = rest.strip_prefix("//").ok_or_else(|| invalid("expected // after the scheme"))?;
    let (rest, fragment) = rest.split_once('#').unwrap_or((rest, ""));
    let (address, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, path) = address.split_once('/').unwrap_or((address, ""));
    let (login, server) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));

    // An `=` in these parts suggests a parameter in the wrong place, where it would have no effect.
    if [server, path, fragment].iter().any(|part| part.contains('=')) {
        return Err(invalid(MISPLACED));
    }

    let (host, port) = split_server(server)?;
    // Many tools add a slash to the path.
    let database = path.trim_matches('/');
    let positional = [
        ("user", user),
        ("password", password),
        ("host", host),
        ("port", port),
        ("dbname", database),
    ];

    let mut parameters = Vec::new();
    for (name, value) in positional.into_iter().filter(|(_, value)| !value.is_empty()) {
        parameters.push((name.to_owned(), decode(value)?));
    }
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        parameters.push(split_parameter(parameter)?);
    }

    let host_and_path = address.rsplit('@').next().unwrap_or_default();
    Ok(Parts { host_and_path, parameters })
}

/// Returns the host and the port, either of which may be empty.
fn split_server(server: &str) -> Result<(&str, &str), InvalidUrl> {
    if server.contains(',') {
        return Err(invalid(SEVERAL_HOSTS));
    }
    match server.rsplit_once(':') {
        // The colons of an IPv6 address are inside brackets.
        Some((host, port)) if !port.contains(']') => Ok((host, port)),
        _ => Ok((server, "")),
    }
}

fn split_parameter(parameter: &str) -> Result<(String, String), InvalidUrl> {
    let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
    let name = decode(name)?;
    // Frameworks write the spaces between the server's options as `+`.
    let value = if name == "options" { decode(&value.replace('+', " ")) } else { decode(value) }?;

    let is_name = name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.[]".contains(c));
    // After a wrong separator, as in `a=1;sslmode=require`, a parameter is hidden in the value.
    let mut embedded = value.split(['?', ';']).skip(1).filter_map(|part| part.split_once('='));
    if !is_name || embedded.any(|(name, value)| parameters::is_essential(name, value)) {
        return Err(invalid(MISPLACED));
    }
    Ok((name, value))
}

fn decode(text: &str) -> Result<String, InvalidUrl> {
    match percent_decode_str(text).decode_utf8() {
        // In both protocols, a zero byte would end the value and start another setting.
        Ok(decoded) if !decoded.contains('\0') => Ok(decoded.into_owned()),
        _ => Err(invalid("it encodes a zero byte, or text that is not UTF-8")),
    }
}
