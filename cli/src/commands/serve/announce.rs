//! Startup output: each listening address with an example client command.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use lamport_seq::SequenceName;
use lamport_seq_serve::{Options, Server};
use serde_json::json;

use crate::printer::{OutputError, Printer};

/// Prints the address of each protocol, with an example command that allocates an ID. Call this
/// once clients can connect.
pub(super) fn announce(
    printer: Printer,
    server: &Server,
    options: &Options,
    created: &[SequenceName],
) -> Result<(), OutputError> {
    let name = example(created.iter().chain(&options.only));
    let has_password = options.password.is_some();
    let has_tls = options.tls.is_some();
    let print = |protocol: &str, address: SocketAddr, command: &str| {
        let object = json!({ "protocol": protocol, "address": address.to_string() });
        printer.answer(format!("{protocol} on {address}: {command}"), &object)
    };
    let host_and_port = |address| format!("-h {} -p {}", local_ip(address), address.port());

    if let Some(address) = server.redis() {
        let auth = if has_password { " --askpass" } else { "" };
        let tls = if has_tls { " --tls" } else { "" };
        let command = format!("redis-cli {}{auth}{tls} incr {name}", host_and_port(address));
        print("redis", address, &command)?;
    }

    if let Some(address) = server.postgres() {
        let command = format!("psql {} -c \"select nextval('{name}')\"", host_and_port(address));
        print("postgres", address, &command)?;
    }

    if let Some(address) = server.http() {
        let auth = if has_password { "-H \"Authorization: Bearer $PASSWORD\" " } else { "" };
        let scheme = if has_tls { "https" } else { "http" };
        let host = SocketAddr::new(local_ip(address), address.port());
        let command = format!("curl {auth}-X POST {scheme}://{host}/v1/sequences/{name}/ids");
        print("http", address, &command)?;
    }
    Ok(())
}

/// Picks a sequence name that needs no quoting in any of the example commands, or a placeholder.
fn example<'a>(mut names: impl Iterator<Item = &'a SequenceName>) -> &'a str {
    let is_plain = |name: &&SequenceName| {
        name.as_str().bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_')
    };
    names.find(is_plain).map_or("NAME", SequenceName::as_str)
}

/// Returns the IP address that a local client should connect to.
fn local_ip(address: SocketAddr) -> IpAddr {
    match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    }
}
