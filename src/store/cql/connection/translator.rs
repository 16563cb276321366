//! The driver's hook before each connection to a discovered node.

use std::collections::{HashMap, HashSet};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, OnceLock};

use async_trait::async_trait;
use scylla::cluster::ClusterState;
use scylla::errors::TranslationError;
use scylla::policies::address_translator::{AddressTranslator, UntranslatedPeer};
use uuid::Uuid;

use super::contact_points::Probes;
use super::datacenters::DatacenterFilter;
use super::options::CqlOptions;
use super::probe::Prober;
use super::reason::{self, Reason, STALLED_NODE_HINT};
use crate::runtime::lock;

/// Applies the address map, and fails the first connection to a node that would stall it.
///
/// The driver waits only for that first attempt. It makes further attempts in the background.
///
/// Also fails every connection that would send the password to another host unprotected. A contact
/// point on loopback does not rule that out, because the cluster names the other addresses.
pub(super) struct Translator {
    map: AddressMap,
    must_use_loopback: bool,
    prober: Prober,
    contact_points: Probes,
    datacenters: Arc<DatacenterFilter>,
    attempted: Mutex<HashSet<Uuid>>,
    redirected: OnceLock<Redirect>,
    /// The stalls that have yet to be logged, or `None` once they are logged as they occur.
    unlogged: Mutex<Option<Vec<String>>>,
}

impl Translator {
    pub(super) fn new(
        options: &CqlOptions,
        prober: Prober,
        contact_points: Probes,
        datacenters: Arc<DatacenterFilter>,
    ) -> Self {
        Self {
            map: AddressMap::of(options),
            must_use_loopback: options.must_use_loopback(),
            prober,
            contact_points,
            datacenters,
            attempted: Mutex::default(),
            redirected: OnceLock::new(),
            unlogged: Mutex::new(Some(Vec::new())),
        }
    }

    /// If `cluster` has one node, which cannot be reached at its advertised address, sends further
    /// connections to `contact_point` instead. Returns whether it has done so.
    pub(super) fn redirect_only_node(
        &self,
        cluster: &ClusterState,
        contact_point: SocketAddr,
    ) -> bool {
        let [node] = cluster.get_nodes_info() else { return false };
        let advertised = SocketAddr::new(node.address.ip(), node.address.port());
        // Without a name, the driver has not read `system.local`, so the node may be a peer.
        let is_contact_point = !cluster.cluster_name().is_empty();
        let is_configured =
            advertised == contact_point || self.map.public(advertised) != advertised;
        if node.is_connected() || !is_contact_point || is_configured {
            return false;
        }

        tracing::debug!(%advertised, %contact_point, "using the contact point for the only node");
        *lock(&self.unlogged) = Some(Vec::new());
        self.redirected.set(Redirect { host_id: node.host_id, advertised, contact_point }).is_ok()
    }

    /// Fails if a node of `cluster` cannot be used without exposing the password.
    pub(super) fn check_nodes(&self, cluster: &ClusterState) -> Result<(), Reason> {
        for node in cluster.get_nodes_info() {
            let advertised = SocketAddr::new(node.address.ip(), node.address.port());
            let address = self.redirect(node.host_id, advertised);
            let address = address.unwrap_or_else(|| self.map.public(advertised));
            if self.exposes_password(address) {
                return Err(reason::exposed_password(address));
            }
        }
        Ok(())
    }

    /// Returns the contact point if the node is reached through it.
    fn redirect(&self, host_id: Uuid, advertised: SocketAddr) -> Option<SocketAddr> {
        let redirect = self.redirected.get()?;
        redirect.applies_to(host_id, advertised).then_some(redirect.contact_point)
    }

    fn exposes_password(&self, address: SocketAddr) -> bool {
        self.must_use_loopback && !address.ip().to_canonical().is_loopback()
    }

    /// Starts warning about nodes that stall, including those that have done so already.
    pub(super) fn log_stalls(&self) {
        let unlogged = lock(&self.unlogged).take();
        for message in unlogged.unwrap_or_default() {
            self.report_stall(message);
        }
    }

    fn report_stall(&self, message: String) {
        if let Some(unlogged) = &mut *lock(&self.unlogged) {
            unlogged.push(message);
        } else {
            tracing::warn!(hint = STALLED_NODE_HINT, "continuing without node {message}");
        }
    }
}

#[async_trait]
impl AddressTranslator for Translator {
    async fn translate_address(
        &self,
        peer: &UntranslatedPeer,
    ) -> Result<SocketAddr, TranslationError> {
        if let Some(contact_point) = self.redirect(peer.host_id(), peer.untranslated_address()) {
            return Ok(contact_point);
        }

        let address = self.map.public(peer.untranslated_address());
        if self.exposes_password(address) {
            return Err(TranslationError::NoRuleForAddress(address));
        }

        let is_first_attempt = lock(&self.attempted).insert(peer.host_id());
        if !is_first_attempt {
            return Ok(address);
        }

        let outcome = match self.contact_points.get(&address) {
            Some(outcome) => *outcome,
            None => self.prober.probe(address).await,
        };
        let Err(stall) = outcome else { return Ok(address) };

        let message = format!("{address}: {stall}");
        if self.datacenters.needs(peer.datacenter()) {
            self.report_stall(message.clone());
        }
        Err(TranslationError::IoError(Arc::new(io::Error::new(io::ErrorKind::TimedOut, message))))
    }
}

/// The node that is reached through the contact point.
struct Redirect {
    host_id: Uuid,
    advertised: SocketAddr,
    contact_point: SocketAddr,
}

impl Redirect {
    /// A restarted container may have another address, and a recreated one has another host ID. A
    /// node that joins the cluster differs in both, and keeps its own address.
    fn applies_to(&self, host_id: Uuid, advertised: SocketAddr) -> bool {
        host_id == self.host_id || advertised == self.advertised
    }
}

/// Addresses of nodes behind forwarded ports. Other nodes are reached at their own address.
pub(super) struct AddressMap(HashMap<SocketAddr, SocketAddr>);

impl AddressMap {
    pub(super) fn of(options: &CqlOptions) -> Self {
        Self(options.addresses.clone())
    }

    /// The driver assumes that every node uses the contact point's port, which is wrong with port
    /// forwarding. A node whose IP address has exactly one entry is therefore matched regardless of
    /// port.
    pub(super) fn public(&self, private: SocketAddr) -> SocketAddr {
        if let Some(public) = self.0.get(&private) {
            return *public;
        }

        let same_ip: Vec<_> = self.0.iter().filter(|(key, _)| key.ip() == private.ip()).collect();
        match same_ip[..] {
            [(_, public)] => *public,
            _ => private,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_only_node_is_recognized_by_its_host_id_or_its_address() {
        let at = |host| SocketAddr::from(([10, 0, 0, host], 9042));
        let redirect = Redirect { host_id: Uuid::nil(), advertised: at(1), contact_point: at(9) };
        assert!(redirect.applies_to(Uuid::nil(), at(2)));
        assert!(redirect.applies_to(Uuid::max(), at(1)));
        assert!(!redirect.applies_to(Uuid::max(), at(2)));
    }

    #[test]
    fn unique_ip_is_mapped_regardless_of_port() {
        let at = |text: &str| text.parse::<SocketAddr>().unwrap();
        let map = AddressMap(HashMap::from([
            (at("10.0.0.1:9042"), at("127.0.0.1:9141")),
            (at("10.0.0.2:9042"), at("127.0.0.1:9142")),
            (at("10.0.0.2:9043"), at("127.0.0.1:9143")),
        ]));
        assert_eq!(map.public(at("10.0.0.1:9042")), at("127.0.0.1:9141"));
        assert_eq!(map.public(at("10.0.0.1:9141")), at("127.0.0.1:9141"));
        assert_eq!(map.public(at("10.0.0.2:9043")), at("127.0.0.1:9143"));
        assert_eq!(map.public(at("10.0.0.2:1")), at("10.0.0.2:1"), "the IP address is ambiguous");
        assert_eq!(map.public(at("10.0.0.3:9042")), at("10.0.0.3:9042"));
    }
}
