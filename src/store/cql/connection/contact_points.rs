//! Selects the contact points that the driver can try without stalling.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::time::timeout;

use super::host::{DEFAULT_PORT, Host};
use super::probe::{Prober, Stall};
use crate::runtime::concurrent::join_all;

/// The outcome of probing each address.
pub(super) type Probes = HashMap<SocketAddr, Result<(), Stall>>;

#[derive(Default)]
pub(super) struct ContactPoints {
    /// `host:port` strings for the driver. Names are kept where possible, because the driver
    /// resolves them again if it loses every node.
    pub(super) selected: Vec<String>,
    /// Whether a selected name also resolves to an unreachable address.
    pub(super) includes_unreachable: bool,
    pub(super) probes: Probes,
}

impl ContactPoints {
    /// Probes all addresses of `hosts` concurrently. Fails if every one of them stalls.
    pub(super) async fn select(
        hosts: &[Host],
        prober: &Prober,
        dns_timeout: Duration,
    ) -> Result<Self, Stall> {
        let outcomes = join_all(hosts.iter().map(|host| probe(host, prober, dns_timeout))).await;
        let mut contacts = Self::default();
        for (host, outcome) in hosts.iter().zip(outcomes) {
            contacts.add(host, outcome);
        }

        match contacts.probes.values().find_map(|probe| probe.err()) {
            Some(stall) if contacts.selected.is_empty() => Err(stall),
            _ => Ok(contacts),
        }
    }

    fn add(&mut self, host: &Host, probes: Probes) {
        let has = |outcome| probes.values().any(|probe| *probe == outcome);
        if has(Err(Stall::Unresponsive)) {
            // Given the name, the driver could wait forever for this address's TLS handshake.
            let usable = probes.iter().filter(|(_, probe)| probe.is_ok());
            self.selected.extend(usable.map(|(address, _)| address.to_string()));
        } else if has(Ok(())) || probes.is_empty() {
            self.selected.push(with_port(host));
            self.includes_unreachable |= has(Err(Stall::Unreachable));
        }
        self.probes.extend(probes);
    }
}

/// Probes each address of `host`. A name that does not resolve is left for the driver to report.
async fn probe(host: &Host, prober: &Prober, dns_timeout: Duration) -> Probes {
    let Ok(Ok(addresses)) = timeout(dns_timeout, lookup_host(with_port(host))).await else {
        return Probes::new();
    };
    let pending = addresses.map(|address| async move { (address, prober.probe(address).await) });
    join_all(pending).await.into_iter().collect()
}

/// Formats a host with an explicit port, as the resolver requires.
fn with_port(host: &Host) -> String {
    match host.port {
        DEFAULT_PORT => format!("{host}:{DEFAULT_PORT}"),
        _ => host.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::Stall::{Unreachable, Unresponsive};
    use super::*;

    #[test]
    fn name_is_kept_unless_it_would_stall_the_driver() {
        for (outcomes, selected, includes_unreachable) in [
            (vec![], "db:9042", false),
            (vec![Ok(()), Ok(())], "db:9042", false),
            (vec![Ok(()), Err(Unreachable)], "db:9042", true),
            (vec![Ok(()), Err(Unresponsive), Err(Unreachable)], "10.0.0.1:9042", false),
            (vec![Err(Unreachable)], "", false),
            (vec![Err(Unresponsive)], "", false),
        ] {
            let addresses = (1..=3).map(|n| SocketAddr::from(([10, 0, 0, n], DEFAULT_PORT)));
            let host = Host { name: "db".to_owned(), port: DEFAULT_PORT };
            let mut contacts = ContactPoints::default();
            contacts.add(&host, addresses.zip(outcomes).collect());
            assert_eq!(contacts.selected.join(","), selected);
            assert_eq!(contacts.includes_unreachable, includes_unreachable);
        }
    }
}
