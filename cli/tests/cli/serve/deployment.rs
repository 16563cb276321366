//! Checks the systemd, Docker, Compose and Kubernetes files against the real binary.

use std::process::Command;

use super::{PORTS, Served, start_and_stop};
use crate::env::{TestEnv, wait_until};

const UNIT: &str = include_str!("../../../../packaging/lseq.service");
const CONFIGURATION: &str = include_str!("../../../../packaging/lseq.toml");
const IMAGE: &str = include_str!("../../../../packaging/Dockerfile");
const KUBERNETES: &str = include_str!("../../../../packaging/kubernetes.yaml");
const MANUAL: &str = include_str!("../../../../docs/serve.md");
const COMPOSE: &str = include_str!("../../../../docker-compose.yml");

/// Returns the rest of each line that starts with `key`.
fn values<'t>(text: &'t str, key: &str) -> Vec<&'t str> {
    text.lines().filter_map(|line| line.trim().strip_prefix(key)).map(str::trim).collect()
}

fn words(list: &str) -> Vec<String> {
    serde_json::from_str(list).unwrap()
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
        assert!(env.ok(&["list", "--config", "lseq.toml"]).contains("orders"));
    }
}

#[test]
fn packaged_service_is_recovered_with_the_documented_command() {
    let env = TestEnv::bare();
    let directory = env.path("").display().to_string();
    let local =
        |text: &str| text.replace("/var/lib/lseq/", &directory).replace("/etc/lseq/", &directory);
    env.write("lseq.toml", &local(CONFIGURATION));
    let server = Served::start(&env, &["--config=lseq.toml"]);
    let last = server.client().id();
    drop(server);
    env.execute("UPDATE counters SET value = 0; DELETE FROM watermarks; DELETE FROM reservations");
    let server = Served::start(&env, &["--config=lseq.toml"]);
    assert!(server.client().request("INCR orders").contains("lseq recover"));
    let line = local(values(MANUAL, "| Debian, Ubuntu | `sudo lseq ")[0].trim_end_matches("` |"));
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
fn dockerfile_exposes_the_default_ports() {
    assert_eq!(values(IMAGE, "EXPOSE"), [PORTS.join(" ")]);
    assert_eq!(values(IMAGE, "ENTRYPOINT"), ["[\"lseq\"]"]);
    assert_eq!(values(IMAGE, "CMD"), ["[\"serve\"]"]);
    let help = TestEnv::bare().ok(&["serve", "--help"]);
    assert!(PORTS.iter().all(|port| help.contains(port)), "{help}");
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
    let arguments = KUBERNETES.split("args:").nth(1).unwrap().split("env:").next().unwrap();
    start_and_stop(&env, values(arguments, "- ").into_iter());
    for port in PORTS {
        assert!(arguments.contains(&format!("=0.0.0.0:{port}")), "{port}");
        assert!(KUBERNETES.contains(&format!("containerPort: {port}}}")), "{port}");
        assert!(KUBERNETES.contains(&format!("port: {port}, targetPort")), "{port}");
    }
    let help = env.ok(&["--help"]) + &env.ok(&["serve", "--help"]);
    for variable in values(KUBERNETES, "- {name: LSEQ") {
        let name = format!("LSEQ{}", variable.split(',').next().unwrap());
        assert!(help.contains(&name), "{name}");
    }
    let served = Served::start(&env, &[]);
    let probes = values(KUBERNETES, "httpGet: {path: ");
    assert_eq!(probes.len(), 2);
    for probe in probes {
        let path = probe.split(',').next().unwrap();
        // Poll as the kubelet does, since the server may still be starting.
        wait_until(path, || served.get(path).contains(" 200 "));
    }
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
