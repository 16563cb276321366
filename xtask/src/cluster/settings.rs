//! Cassandra settings shared by both backends.
//!
//! They are passed as system properties, which work for the Docker image and for a local process.
//! Versions before 4.1 only read them from `cassandra.yaml`, and have other names for some.

use super::spec::ClusterSpec;
use super::version::Version;

type Setting<'a> = (&'static str, &'a str);

/// Returns the durability settings that every node must have.
pub(crate) fn required(version: Version, stock: bool) -> Vec<Setting<'static>> {
    // Paxos v2 is safe across topology changes, and a batch commit log survives a crash.
    let (paxos, sync, period) =
        if stock { ("v1", "periodic", "10000ms") } else { ("v2", "batch", "0ms") };
    let sync = ("commitlog_sync", sync);
    match version {
        Version::V3_11 | Version::V4_0 if stock => {
            vec![sync, ("commitlog_sync_period_in_ms", "10000")]
        }
        Version::V3_11 => vec![sync, ("commitlog_sync_batch_window_in_ms", "2")],
        Version::V4_0 => vec![sync],
        _ => vec![("paxos_variant", paxos), sync, ("commitlog_sync_period", period)],
    }
}

/// Returns the `cassandra.yaml` lines for the settings that cannot be passed as Java options.
pub(crate) fn yaml(spec: &ClusterSpec, node: u8) -> String {
    if spec.version >= Version::V4_1 {
        return String::new();
    }
    let token = initial_token(node, spec.nodes).to_string();
    let mut settings = common(spec, &token);
    settings.extend([
        ("memtable_heap_space_in_mb", "64"),
        ("memtable_offheap_space_in_mb", "64"),
        ("key_cache_size_in_mb", "4"),
        ("file_cache_size_in_mb", "32"),
    ]);
    if spec.version == Version::V3_11 {
        settings.push(("start_rpc", "false"));
    }
    settings.into_iter().flat_map(|(key, value)| [key, ": ", value, "\n"]).collect()
}

/// Returns the settings for durability, the ring and authentication.
fn common<'a>(spec: &ClusterSpec, token: &'a str) -> Vec<Setting<'a>> {
    let mut settings = required(spec.version, spec.stock);
    settings.extend([
        // Fixed tokens let all nodes join at once, without streaming.
        ("num_tokens", "1"),
        ("initial_token", token),
        // Tests drop and truncate tables frequently.
        ("auto_snapshot", "false"),
        ("concurrent_reads", "8"),
        ("concurrent_writes", "8"),
    ]);
    if !spec.stock {
        // Lets `lseq doctor` read each replica's own data.
        settings.push(("dynamic_snitch", "false"));
    }
    if spec.auth {
        let keys = if spec.version >= Version::V5_0 {
            ["authenticator.class_name", "authorizer.class_name"]
        } else {
            ["authenticator", "authorizer"]
        };
        settings.extend(keys.into_iter().zip(["PasswordAuthenticator", "CassandraAuthorizer"]));
    }
    settings
}

/// Returns a node's Java options. `tls_dir` is the certificate directory as the node sees it.
pub(crate) fn java_options(spec: &ClusterSpec, node: u8, tls_dir: &str) -> Vec<String> {
    if spec.version < Version::V4_1 {
        return properties(spec);
    }

    let token = initial_token(node, spec.nodes).to_string();
    let keystore = format!("{tls_dir}/node-{node}.pem");
    let truststore = format!("{tls_dir}/ca.pem");
    let client_certs = spec.client_certs.to_string();

    let mut settings = common(spec, &token);
    settings.extend([
        // Keep memory use low enough for three nodes on a laptop.
        ("memtable_heap_space", "64MiB"),
        ("memtable_offheap_space", "64MiB"),
        ("key_cache_size", "4MiB"),
        ("networking_cache_size", "16MiB"),
        ("file_cache_size", "32MiB"),
    ]);
    if spec.tls {
        settings.extend([
            ("client_encryption_options.enabled", "true"),
            // Reject plaintext connections.
            ("client_encryption_options.optional", "false"),
            (
                "client_encryption_options.ssl_context_factory.class_name",
                "org.apache.cassandra.security.PEMBasedSslContextFactory",
            ),
            ("client_encryption_options.keystore", &keystore),
            ("client_encryption_options.truststore", &truststore),
            ("client_encryption_options.require_client_auth", &client_certs),
        ]);
    }

    let settings =
        settings.iter().map(|(key, value)| format!("-Dcassandra.settings.{key}={value}"));
    let mut options = vec!["-Dcassandra.config.allow_system_properties=true".to_owned()];
    options.extend(settings.chain(properties(spec)));
    options
}

/// Returns the system properties that have no `cassandra.yaml` equivalent.
fn properties(spec: &ClusterSpec) -> Vec<String> {
    let nodes = spec.nodes;
    let mut options = Vec::new();
    // Replicate system keyspaces to every node, so that a read at ALL probes the whole cluster and
    // logins survive node failures.
    for keyspace in ["system_auth", "system_distributed", "system_traces"] {
        options.push(format!("-Dcassandra.{keyspace}.default_rf={nodes}"));
    }

    let short_delays = [
        // All nodes are seeds and none streams data, so startup delays can be short.
        "ring_delay_ms=2000",
        "skip_wait_for_gossip_to_settle=0",
        "superuser_setup_delay_ms=1000",
        // By default, a password cannot change within five seconds of being set.
        "role_password_update_min_interval_in_ms=0",
        // Skips a three-second measurement at every start.
        "memtable.row_overhead_size=180",
        "shutdown_announce_in_ms=0",
        // A node that missed a schema change pulls it after 2 s instead of a minute.
        "migration_delay_ms=2000",
    ];
    options.extend(short_delays.map(|property| format!("-Dcassandra.{property}")));

    // With an unflushed schema, 4.1 discards conditional statements right after preparing them.
    let flush = !spec.skip_schema_flush || spec.version == Version::V4_1;
    options.push(format!("-Dcassandra.test.flush_local_schema_changes={flush}"));
    options
}

/// Returns a node's token, dividing the ring evenly.
fn initial_token(node: u8, nodes: u8) -> i64 {
    let share = (1_i128 << 64) / i128::from(nodes);
    let token = i128::from(i64::MIN) + share * i128::from(node - 1);
    i64::try_from(token).expect("every token is inside the ring")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{BackendKind, Network};

    #[test]
    fn the_ring_is_divided_evenly() {
        assert_eq!(initial_token(1, 1), i64::MIN);
        assert_eq!(initial_token(2, 2), 0);
        let tokens: Vec<i64> = (1..=9).map(|node| initial_token(node, 9)).collect();
        assert!(tokens.is_sorted());
    }

    #[test]
    fn authentication_and_tls_are_opt_in() {
        let text = |auth, tls| {
            let spec = ClusterSpec {
                auth,
                tls,
                ..ClusterSpec::plain(BackendKind::Maven, Network::DEFAULT, 1)
            };
            java_options(&spec, 1, "/tls").join(" ")
        };
        assert!(!text(false, false).contains("authenticator"));
        assert!(!text(true, false).contains("encryption"));
        assert!(text(true, true).contains("keystore=/tls/node-1.pem"));
    }
}
