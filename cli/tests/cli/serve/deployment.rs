//! Checks the systemd, Compose, Kubernetes and Prometheus files against the real binary.

use std::process::Command;

use super::{Client, Served, start_and_stop};
use crate::env::{TestEnv, wait_until};

const UNIT: &str = include_str!("../../../../packaging/lseq.service");
const CONFIGURATION: &str = include_str!("../../../../packaging/lseq.toml");
const KUBERNETES: &str = include_str!("../../../../packaging/kubernetes.yaml");
const JOB: &str = include_str!("../../../../packaging/kubernetes-init.yaml");
const ALERTS: &str = include_str!("../../../../packaging/prometheus/alerts.yml");
const MANUAL: &str = include_str!("../../../../docs/guides/containers.md");
const RECOVERY: &str = include_str!("../../../../docs/reference/lost-writes.md");
const BENCHMARKING: &str = include_str!("../../../../docs/guides/benchmarking.md");
const DOCKERFILE: &str = include_str!("../../../../packaging/Dockerfile");
const COMPOSE: &str = include_str!("../../../../docker-compose.yml");

/// Returns the rest of each line that starts with `key`.
fn values<'t>(text: &'t str, key: &str) -> Vec<&'t str> {
    text.lines().filter_map(|line| line.trim().strip_prefix(key)).map(str::trim).collect()
}

/// Returns the text between the first `start` and the next `end`.
fn between<'t>(text: &'t str, start: &str, end: &str) -> &'t str {
    text.split_once(start).unwrap().1.split_once(end).unwrap().0
}

/// Returns the arguments of a manifest's container.
fn arguments(manifest: &str) -> Vec<&str> {
    values(between(manifest, "args:", "env:"), "- ")
}

fn words(list: &str) -> Vec<String> {
    serde_json::from_str(list).unwrap()
}

#[test]
fn every_initialization_leaves_the_protection_to_the_default() {
    assert!(arguments(JOB).iter().all(|word| !word.contains("--protection")));
    for file in [COMPOSE, BENCHMARKING] {
        let is_init = |line: &&str| line.contains(r#"["init""#) || line.contains("lseq init ");
        let commands: Vec<_> = file.lines().filter(is_init).collect();
        assert!(!commands.is_empty());
        assert!(commands.iter().all(|line| !line.contains("--protection")), "{commands:#?}");
    }
}

#[test]
fn default_command_of_the_image_starts() {
    let env = TestEnv::embedded().with("LSEQ_SERVE_PASSWORD", "secret");
    env.ok(&["init"]);
    start_and_stop(&env, words(values(DOCKERFILE, "CMD")[0]).iter().map(String::as_str));
}

#[test]
fn systemd_unit_starts_with_the_packaged_configuration() {
    let env = TestEnv::bare();
    let directory = env.path("");
    let directory = directory.to_str().unwrap().trim_end_matches('/');
    let line = values(UNIT, "ExecStart=/usr/bin/lseq ")[0];
    let line = line.replace("${CREDENTIALS_DIRECTORY}", directory);
    let shipped = CONFIGURATION.replace("/var/lib/lseq", directory);
    let all = shipped.lines().map(|line| match line.strip_prefix("# ") {
        Some(option) if option.contains(" = ") && !option.contains("store = ") => option,
        _ => line,
    });
    let all = all.collect::<Vec<_>>().join("\n");
    assert!(all.contains("\npassword = "), "{all}");
    for configuration in [&shipped, &all] {
        env.write("lseq.toml", configuration);
        start_and_stop(&env, line.split(' '));
        assert!(env.ok(&["list", "--config", "lseq.toml"]).contains("demo"));
    }
}

#[test]
fn packaged_service_is_recovered_with_the_documented_command() {
    let env = TestEnv::bare();
    let directory = env.path("").display().to_string();
    let local =
        |text: &str| text.replace("/var/lib/lseq/", &directory).replace("/etc/lseq/", &directory);
    env.write("lseq.toml", &local(CONFIGURATION));
    env.ok(&["create", "orders", "--config=lseq.toml"]);
    let server = Served::start(&env, &["--config=lseq.toml"]);
    let last = server.client().id();
    drop(server);
    env.execute("UPDATE counters SET value = 0; DELETE FROM watermarks; DELETE FROM reservations");
    let server = Served::start(&env, &["--config=lseq.toml"]);
    super::repair::wait_for_stop(&server, "orders");
    let line = local(between(RECOVERY, "`sudo lseq ", "`"));
    for step in ["--publish", "--execute"] {
        env.ok(&line.split(' ').chain([step]).collect::<Vec<_>>());
    }
    wait_until("the server resumes", || server.client().request("INCR orders").starts_with(':'));
    assert!(server.client().id() > last + 1);
}

/// A new pod must not count as a missing watermark location.
#[test]
fn server_creates_its_watermark_directory() {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_WATERMARK_DIR", "volume/watermarks");
    env.fails(1, "volume/watermarks", &["recover", "--publish"]);
    let server = Served::start(&env, &[]);
    server.wait_for_log("created the watermark directory", 1);
    env.ok(&["recover", "--publish"]);
}

#[test]
#[ignore = "tools: needs bash"]
fn tools_compose_service_starts_and_is_healthy() {
    let env = TestEnv::embedded();
    let service = COMPOSE.split("\n  serve:\n").nth(1).unwrap();
    let command = words(values(service, "command:")[0]);
    start_and_stop(&env, command.iter().map(String::as_str));
    let served = Served::start(&env, &[]);
    let check = words(values(service, "test:")[0]);
    assert_eq!(check[0], "CMD");
    let mut command = Command::new(&check[1]);
    command.args(check[2..].iter().map(|word| served.substitute_ports(word)));
    wait_until("health", || command.status().unwrap().success());
}

#[test]
fn kubernetes_container_starts_and_passes_its_probes() {
    let env = TestEnv::embedded().with("LSEQ_SERVE_PASSWORD", "secret");
    env.ok(&["create", "orders"]);
    let arguments = arguments(KUBERNETES);
    let listeners: Vec<_> = arguments.iter().filter(|word| word.contains("0.0.0.0")).collect();
    assert_eq!(listeners, [&"--http=0.0.0.0:7080"]);
    for port in ["{name: http, containerPort: 7080}", "{name: http, port: 7080, targetPort: http}"]
    {
        assert!(KUBERNETES.contains(port), "{port}");
    }
    let help = env.ok(&["--help"]) + &env.ok(&["serve", "--help"]);
    for variable in [KUBERNETES, JOB].into_iter().flat_map(|file| values(file, "- {name: LSEQ")) {
        let name = format!("LSEQ{}", variable.split(',').next().unwrap());
        assert!(help.contains(&name), "{name}");
    }
    let served = Served::start_exactly(env.command(&[]), arguments.into_iter());
    let probes = values(KUBERNETES, "httpGet: {path: ");
    assert_eq!(probes.len(), 2);
    for probe in probes {
        let path = probe.split(',').next().unwrap();
        // Poll as the kubelet does, since the server may still be starting.
        wait_until(path, || served.get(path).contains(" 200 "));
    }
}

#[test]
fn kubernetes_container_exposes_the_alerted_metrics_without_a_password() {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_SERVE_PASSWORD", "secret");
    // Unlike a cluster, a SQLite store has no watermark directory by default.
    let env = env.with("LSEQ_WATERMARK_DIR", "volume");
    let served = Served::start_exactly(env.command(&[]), arguments(KUBERNETES).into_iter());
    wait_until("the server is ready", || served.get("/readyz").contains(" 200 "));
    let allocate = "POST /v1/sequences/orders/ids";
    assert_eq!(Client::connect(served.http).http(allocate, "").0, 401);
    assert_eq!(Client::connect(served.http).http(allocate, "secret").0, 200);
    let (_, metrics) = Client::connect(served.http).http("GET /metrics", "");
    let words = ALERTS.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let alerted: Vec<_> = words.filter(|word| word.starts_with("lamport_seq_")).collect();
    assert!(!alerted.is_empty());
    for name in alerted {
        let has_sample = metrics.lines().any(|line| line.split([' ', '{']).next() == Some(name));
        assert!(has_sample, "{name}\n{metrics}");
    }
}

#[test]
fn documented_container_commands_work() {
    let env = TestEnv::embedded().with("LSEQ_SERVE_PASSWORD", "secret");
    env.ok(&["init"]);
    for command in values(MANUAL, "kubectl exec lseq-0 -- lseq ") {
        env.ok(&command.split(' ').take_while(|word| *word != ">").collect::<Vec<_>>());
    }
    let image = values(KUBERNETES, "image: ")[0];
    let command = between(between(MANUAL, "docker run ", "```"), &format!("{image} "), "\n");
    let served = Served::start_exactly(env.command(&[]), command.split(' '));
    let allocate = "POST /v1/sequences/orders/ids";
    assert_eq!(Client::connect(served.http).http(allocate, "secret").0, 200);
}

#[test]
fn systemd_reload_command_signals_the_server() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &[]);
    let line = values(UNIT, "ExecReload=")[0].replace("${MAINPID}", &served.process().to_string());
    assert!(Command::new("/bin/sh").args(["-c", &line]).status().unwrap().success());
    served.wait_for_log("received SIGHUP", 1);
    assert_eq!(served.client().id(), 1);
}
