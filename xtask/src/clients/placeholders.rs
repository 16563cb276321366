//! The addresses and names in the client programs, which stand for those of the test's servers.

use std::collections::HashMap;

use super::keyspace::Keyspace;
use super::servers::Servers;

/// The host name that stands for a Cassandra node.
pub(super) const CASSANDRA: &str = "cassandra-1";
/// The default Redis, PostgreSQL and HTTP ports of `lseq serve`.
const ID_SERVER: [&str; 3] = ["7379", "7432", "7080"];
/// The default port of the application's own Redis server.
const CACHE: &str = "6379";

/// The value of each placeholder.
#[derive(Clone, Default)]
pub(super) struct Placeholders(HashMap<&'static str, String>);

impl Placeholders {
    pub(super) fn new(servers: &Servers, keyspace: Option<&Keyspace>) -> Self {
        let mut values = HashMap::from([(CACHE, servers.cache_port.to_string())]);
        if let Some(Keyspace { node, datacenter, name, .. }) = keyspace {
            values.insert(CASSANDRA, node.clone());
            values.insert("dc1", datacenter.clone());
            values.insert("shop", name.clone());
        }
        Self(values).with_id_server(servers.ids.ports)
    }

    /// Returns a copy in which the ID server has these Redis, PostgreSQL and HTTP ports.
    pub(super) fn with_id_server(&self, ports: [u16; 3]) -> Self {
        let mut copy = self.clone();
        copy.0.extend(ID_SERVER.into_iter().zip(ports.map(|port| port.to_string())));
        copy
    }

    /// Replaces each placeholder that is a whole word of `text`.
    pub(super) fn fill(&self, text: &str) -> String {
        let is_separator = |c: char| !c.is_alphanumeric() && c != '-' && c != '_';
        let pieces = text.split_inclusive(is_separator).flat_map(|piece| {
            let (word, separator) = piece.split_at(piece.trim_end_matches(is_separator).len());
            [self.0.get(word).map_or(word, String::as_str), separator]
        });
        pieces.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_that_contains_another_placeholder_is_kept() {
        let values = Placeholders::default().with_id_server([37432, 47080, 5000]);
        assert_eq!(values.fill("host:7379 port=7432 (7080)"), "host:37432 port=47080 (5000)");
    }
}
