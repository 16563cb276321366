//! Configuration files for a node that runs as a local Java process.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;

use super::spec::{CQL_PORT, ClusterSpec, STORAGE_PORT};
use super::version::{Installation, Version};
use super::{clock, settings};
use crate::paths;

/// JDK packages that Cassandra's start script exports on Java 17.
const EXPORTS: [&str; 9] = [
    "java.base/jdk.internal.misc",
    "java.base/jdk.internal.ref",
    "java.base/sun.nio.ch",
    "java.management.rmi/com.sun.jmx.remote.internal.rmi",
    "java.rmi/sun.rmi.registry",
    "java.rmi/sun.rmi.server",
    "java.rmi/sun.rmi.transport",
    "java.rmi/sun.rmi.transport.tcp",
    "java.sql/java.sql",
];

/// JDK packages that Cassandra accesses through reflection.
const OPENS: [&str; 19] = [
    "java.base/java.io",
    "java.base/java.lang",
    "java.base/java.lang.module",
    "java.base/java.lang.reflect",
    "java.base/java.math",
    "java.base/java.net",
    "java.base/java.nio",
    "java.base/java.nio.file.spi",
    "java.base/java.util",
    "java.base/java.util.concurrent",
    "java.base/java.util.concurrent.atomic",
    "java.base/jdk.internal.loader",
    "java.base/jdk.internal.math",
    "java.base/jdk.internal.module",
    "java.base/jdk.internal.ref",
    "java.base/jdk.internal.reflect",
    "java.base/jdk.internal.util.jar",
    "java.base/sun.nio.ch",
    "jdk.management/com.sun.management.internal",
];

const LOGBACK: &str = r#"<configuration>
  <appender name="STDOUT" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%-5level %d{HH:mm:ss.SSS} %logger{0} - %msg%n</pattern></encoder>
  </appender>
  <root level="INFO"><appender-ref ref="STDOUT"/></root>
</configuration>
"#;

/// Recreates a node's directory with its configuration and no data.
pub(super) fn create(
    spec: &ClusterSpec,
    node: u8,
    installation: &Installation,
) -> anyhow::Result<()> {
    let dir = paths::node_dir(node);
    paths::make_empty(&dir)?;
    std::fs::create_dir(dir.join("tmp"))?;
    configure(spec, node, installation)
}

/// Like [`create`], for a node that streams its data from the others, which a seed would not do.
pub(super) fn create_joining(
    spec: &ClusterSpec,
    node: u8,
    java_option: Option<String>,
) -> anyhow::Result<()> {
    create(spec, node, &spec.version.install()?)?;
    let [yaml, args] = ["cassandra.yaml", "jvm.args"].map(|name| paths::node_dir(node).join(name));
    let seed = spec.address(node % spec.nodes + 1).to_string();
    std::fs::write(&yaml, std::fs::read_to_string(&yaml)?.replace(&spec.contact_points(), &seed))?;
    // The node must learn the ring within this time. The last value of a property counts.
    let options = java_option.into_iter().chain(["-Dcassandra.ring_delay_ms=10000".to_owned()]);
    let mut text = std::fs::read_to_string(&args)?;
    text.extend(options.map(quote));
    Ok(std::fs::write(&args, text)?)
}

/// Writes a node's configuration, keeping its data.
pub(super) fn configure(
    spec: &ClusterSpec,
    node: u8,
    installation: &Installation,
) -> anyhow::Result<()> {
    let dir = paths::node_dir(node);
    let files = [
        ("cassandra.yaml", cassandra_yaml(spec, node, &dir) + &settings::yaml(spec, node)),
        ("logback.xml", LOGBACK.to_owned()),
        ("jvm.args", jvm_args(spec, node, &dir, &installation.jars)),
        ("java.path", installation.java.display().to_string()),
    ];
    for (name, text) in files {
        let path = dir.join(name);
        std::fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
    }
    set_datacenter(node, &spec.datacenter(node))?;
    if spec.clocks {
        clock::set(node, Duration::ZERO)?;
    }
    Ok(())
}

/// Assigns a node to a datacenter, which cannot change after the node's first start.
pub(super) fn set_datacenter(node: u8, datacenter: &str) -> anyhow::Result<()> {
    let path = paths::node_dir(node).join("cassandra-rackdc.properties");
    paths::write_atomically(&path, &format!("dc={datacenter}\nrack=rack1\n"))
}

/// Returns a `java` command with the node's runtime and options.
pub(super) fn java(node: u8) -> anyhow::Result<Command> {
    let read = |name| {
        let path = paths::node_dir(node).join(name);
        std::fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))
    };
    let mut java = Command::new(read("java.path")?);
    // Java 8 does not support argument files.
    for option in serde_json::Deserializer::from_str(&read("jvm.args")?).into_iter::<String>() {
        java.arg(option.context("every option in jvm.args must be a quoted string")?);
    }
    Ok(java)
}

/// Returns the node's addresses and paths. Tuning is in [`settings`].
fn cassandra_yaml(spec: &ClusterSpec, node: u8, dir: &Path) -> String {
    let address = spec.address(node);
    // Every node is a seed, so nodes can start in any order.
    let seeds = spec.contact_points();
    let data = dir.join("data");
    let data = data.display();

    format!(
        r#"cluster_name: lseq-test
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
endpoint_snitch: GossipingPropertyFileSnitch
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: "{seeds}"
listen_address: {address}
rpc_address: {address}
storage_port: {STORAGE_PORT}
start_native_transport: true
native_transport_port: {CQL_PORT}
data_file_directories: ["{data}/data"]
commitlog_directory: "{data}/commitlog"
saved_caches_directory: "{data}/saved_caches"
hints_directory: "{data}/hints"
cdc_raw_directory: "{data}/cdc_raw"
"#
    )
}

/// Returns the Java options, as one JSON string per line.
fn jvm_args(spec: &ClusterSpec, node: u8, dir: &Path, jars: &Path) -> String {
    let dir = dir.display();
    let url = format!("file://{dir}").replace(' ', "%20");

    let mut options: Vec<String> = [
        "-Xms512m",
        "-Xmx512m",
        "-Xss512k",
        "-XX:+UseSerialGC",
        // Test clusters run for minutes, so full JIT compilation would dominate their CPU time.
        "-XX:TieredStopAtLevel=1",
        // Crash on an out-of-memory error instead of slowing down.
        "-XX:+ExitOnOutOfMemoryError",
        "-XX:-UsePerfData",
        "-Djdk.attach.allowAttachSelf=true",
        "-Djava.net.preferIPv4Stack=true",
        "-Dcassandra-foreground=yes",
    ]
    .map(str::to_owned)
    .into();

    // Java 8 has no modules.
    if spec.version > Version::V3_11 {
        options.extend(EXPORTS.map(|package| format!("--add-exports={package}=ALL-UNNAMED")));
        options.extend(OPENS.map(|package| format!("--add-opens={package}=ALL-UNNAMED")));
    }

    options.extend([
        format!("-Dcassandra.config={url}/cassandra.yaml"),
        format!("-Dcassandra-rackdc.properties={url}/cassandra-rackdc.properties"),
        format!("-Dlogback.configurationFile={dir}/logback.xml"),
        format!("-Dcassandra.storagedir={dir}/data"),
        // JMX for nodetool, bound to 127.0.0.1.
        format!("-Dcassandra.jmx.local.port={}", spec.jmx_port(node)),
        // Unpack native libraries into the node's directory, which gets cleaned up.
        format!("-Djava.io.tmpdir={dir}/tmp"),
        format!("-Djna.tmpdir={dir}/tmp"),
    ]);

    let tls_dir = paths::tls_dir();
    options.extend(settings::java_options(spec, node, &tls_dir.display().to_string()));
    options.push("-cp".to_owned());
    options.push(format!("{}/*", jars.display()));
    options.into_iter().map(quote).collect()
}

fn quote(option: String) -> String {
    format!("{}\n", serde_json::Value::String(option))
}
