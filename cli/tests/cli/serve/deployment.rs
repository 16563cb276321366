//! What starts the server elsewhere: systemd, Docker, Compose and Kubernetes call the command as it is.

use std::process::Command;

use super::{PORTS, Served, start_and_stop};
use crate::env::{TestEnv, wait_until};

const UNIT: &str = include_str!("../../../../packaging/lseq.service");
const CONFIGURATION: &str = include_str!("../../../../packaging/lseq.toml");
const IMAGE: &str = include_str!("../../../../packaging/Dockerfile");
const KUBERNETES: &str = include_str!("../../../../packaging/kubernetes.yaml");
const COMPOSE: &str = include_str!("../../../../docker-compose.yml");

/// What stands behind `key`, wherever that is.
fn values<'t>(text: &'t str, key: &str) -> Vec<&'t str> {
    text.lines().filter_map(|line| line.trim().strip_prefix(key)).map(str::trim).collect()
}

fn words(list: &str) -> Vec<String> {
    serde_json::from_str(list).unwrap()
}

#[test]
fn the_service_starts_with_the_configuration_that_it_comes_with() {
    let env = TestEnv::bare();
    let folder = env.path("");
    let folder = folder.to_str().unwrap().trim_end_matches('/');
    let line = values(UNIT, "ExecStart=/usr/bin/lseq ")[0];
    let line = line.replace("${CREDENTIALS_DIRECTORY}", folder);
    let shipped = CONFIGURATION.replace("/var/lib/lseq", folder);
    let all = shipped.lines().map(|line| match line.strip_prefix("# ") {
        Some(option) if option.contains(" = ") && !option.contains("store = ") => option,
        _ => line,
    });
    let all = all.collect::<Vec<_>>().join("\n");
    assert!(all.contains("\npassword = "), "{all}");
    for configuration in [&shipped, &all] {
        env.write("lseq.toml", configuration);
        start_and_stop(&env, line.split(' '));
        assert!(env.done(&["list", "--config", "lseq.toml"]).contains("orders"));
    }
}

#[test]
fn the_image_has_the_ports_of_the_command() {
    assert_eq!(values(IMAGE, "EXPOSE"), [PORTS.join(" ")]);
    assert_eq!(values(IMAGE, "ENTRYPOINT"), ["[\"lseq\"]"]);
    assert_eq!(values(IMAGE, "CMD"), ["[\"serve\"]"]);
    let help = TestEnv::bare().done(&["serve", "--help"]);
    assert!(PORTS.iter().all(|port| help.contains(port)), "{help}");
}

#[test]
fn the_service_of_compose_starts_and_is_healthy() {
    let env = TestEnv::embedded();
    let service = COMPOSE.split("\n  serve:\n").nth(1).unwrap();
    let command = words(values(service, "command:")[0]);
    start_and_stop(&env, command.iter().map(String::as_str));
    let served = Served::start(&env, &[]);
    let check = words(values(service, "test:")[0]);
    assert_eq!(check[0], "CMD");
    let mut command = Command::new(&check[1]);
    command.args(check[2..].iter().map(|word| served.at_its_ports(word)));
    wait_until("health", || command.status().unwrap().success());
}

#[test]
fn the_container_of_kubernetes_starts_and_its_probes_are_answered() {
    let env = TestEnv::embedded().with("LSEQ_SERVE_PASSWORD", "secret");
    env.done(&["create", "orders"]);
    let arguments = KUBERNETES.split("args:").nth(1).unwrap().split("env:").next().unwrap();
    start_and_stop(&env, values(arguments, "- ").into_iter());
    for port in PORTS {
        assert!(arguments.contains(&format!("=0.0.0.0:{port}")), "{port}");
        assert!(KUBERNETES.contains(&format!("containerPort: {port}}}")), "{port}");
        assert!(KUBERNETES.contains(&format!("port: {port}, targetPort")), "{port}");
    }
    let help = env.done(&["--help"]) + &env.done(&["serve", "--help"]);
    for variable in values(KUBERNETES, "- {name: LSEQ") {
        let name = format!("LSEQ{}", variable.split(',').next().unwrap());
        assert!(help.contains(&name), "{name}");
    }
    let served = Served::start(&env, &[]);
    let probes = values(KUBERNETES, "httpGet: {path: ");
    assert_eq!(probes.len(), 2);
    for probe in probes {
        let path = probe.split(',').next().unwrap();
        // As a probe does, which comes again.
        wait_until(path, || served.get(path).contains(" 200 "));
    }
}
