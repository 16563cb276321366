//! Startup output: each listening address with an example client command.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use lamport_seq::SequenceName;
use lamport_seq_serve::{Options, Server};
use serde_json::json;

use crate::printer::{OutputError, Printer};

/// Prints one line per protocol. Call this once clients can connect.
pub(super) fn announce(
    printer: Printer,
    server: &Server,
    options: &Options,
    created: &[SequenceName],
) -> Result<(), OutputError> {
    let name = example(created.iter().chain(&options.only));
    let (auth, tls) = (options.password.is_some(), options.tls.is_some());
    let print =
        |protocol: &str, address: Option<SocketAddr>, command: &dyn Fn(IpAddr, u16) -> String| {
            let Some(address) = address else { return Ok(()) };
            let command = command(local_ip(address), address.port());
            let object = json!({ "protocol": protocol, "address": address.to_string() });
            printer.answer(format!("{protocol} on {address}: {command}"), &object)
        };
    print("redis", server.redis(), &|host, port| {
        let auth = if auth { " --askpass" } else { "" };
        let tls = if tls { " --tls" } else { "" };
        format!("redis-cli -h {host} -p {port}{auth}{tls} incr {name}")
    })?;
    print("postgres", server.postgres(), &|host, port| {
        format!("psql -h {host} -p {port} -c \"select nextval('{name}')\"")
    })?;
    print("http", server.http(), &|host, port| {
        let auth = if auth { "-H \"Authorization: Bearer $PASSWORD\" " } else { "" };
        let scheme = if tls { "https" } else { "http" };
        let host = SocketAddr::new(host, port);
        format!("curl {auth}-X POST {scheme}://{host}/v1/sequences/{name}/ids")
    })
}

/// Picks a sequence name that needs no quoting in any of the example commands.
fn example<'a>(mut names: impl Iterator<Item = &'a SequenceName>) -> &'a str {
    let is_plain = |name: &&SequenceName| {
        name.as_str().bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_')
    };
    names.find(is_plain).map_or("orders", SequenceName::as_str)
}

/// Returns the IP address that a local client should connect to.
fn local_ip(address: SocketAddr) -> IpAddr {
    match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    }
}
