//! `cargo xtask check containers`: runs the manual's container commands and checks their results.

mod page;
mod project;

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};

use self::page::Section;
use self::project::{NAME, Project, SUBNET, output, run as shell};
use crate::tools::{self, Tool};
use crate::{interrupt, out, paths};

type Check = fn(&mut Client, &[String]) -> anyhow::Result<()>;

/// The page's headings in execution order, each with the check that runs its commands.
const CHECKS: [(&str, Check); 7] = [
    ("Start a server", start),
    ("Start only the nodes", |_, commands| run_all(commands)),
    ("Benchmark", benchmark),
    ("Restart", restart),
    ("Recover", recover),
    ("Use your own cluster", own_cluster),
    ("Remove everything", remove),
];
/// These commands need a Kubernetes cluster. `cargo xtask check packaging` validates the manifests.
const NOT_RUN: &str = "Kubernetes";

const NODES: [&str; 3] = ["cassandra-1", "cassandra-2", "cassandra-3"];
const LSEQ: &str = "docker compose exec serve lseq";
/// How long the server may take to respond, which includes a restart of the nodes.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) fn run() -> anyhow::Result<()> {
    interrupt::install()?;
    tools::require(&[Tool::Curl])?;
    let page = page::read()?;
    let steps = steps(&page)?;
    output("docker version && docker compose version")
        .context("start a Docker engine, and install its Compose plugin")?;
    let _project = Project::new()?;
    let mut client = Client::default();
    for (section, check) in &steps {
        check(&mut client, &section.commands).map_err(|error| {
            let _ = shell("docker compose --profile serve logs --tail 20");
            error.context(format!("section \"{}\" of {} failed", section.heading, page::PATH))
        })?;
    }
    out::result(format_args!("\npassed: {} sections; SKIPPED: {NOT_RUN}", steps.len()));
    Ok(())
}

/// Pairs each check with its section. Fails if either has no counterpart.
fn steps(page: &[Section]) -> anyhow::Result<Vec<(&Section, Check)>> {
    let mut steps = Vec::new();
    for (heading, check) in CHECKS {
        let section = page.iter().find(|section| section.heading == heading);
        steps
            .push((section.with_context(|| format!("{} lacks \"{heading}\"", page::PATH))?, check));
    }
    let expected = page.iter().filter(|section| section.heading != NOT_RUN).count();
    ensure!(steps.len() == expected, "a section of {} has no check in {}", page::PATH, file!());
    Ok(steps)
}

/// Requests IDs with the page's `curl` command, and checks that they increase.
#[derive(Default)]
struct Client {
    curl: String,
    last: u64,
}

impl Client {
    fn request(&self) -> anyhow::Result<String> {
        output(&format!("{} --silent --show-error --max-time 60", self.curl))
    }

    /// Repeats the request until the server responds with an ID.
    fn wait_for_id(&mut self) -> anyhow::Result<()> {
        let id = self.wait_for(is_id)?;
        self.accept(&id)
    }

    fn wait_for(&self, is_final: impl Fn(&str) -> bool) -> anyhow::Result<String> {
        let deadline = Instant::now() + RESPONSE_TIMEOUT;
        loop {
            interrupt::check()?;
            match self.request() {
                Ok(response) if is_final(&response) => return Ok(response),
                other if Instant::now() > deadline => bail!("the last response was {other:?}"),
                _ => sleep(Duration::from_secs(2)),
            }
        }
    }

    fn accept(&mut self, response: &str) -> anyhow::Result<()> {
        let id = response.trim().parse().with_context(|| format!("not an ID: {response}"))?;
        ensure!(id > self.last, "received ID {id} after {}", self.last);
        out::result(format_args!("received ID {id}"));
        self.last = id;
        Ok(())
    }
}

fn is_id(response: &str) -> bool {
    response.trim().parse::<u64>().is_ok()
}

fn run_all(commands: &[String]) -> anyhow::Result<()> {
    commands.iter().try_for_each(|command| shell(command))
}

fn start(client: &mut Client, commands: &[String]) -> anyhow::Result<()> {
    let [up, curl, others @ ..] = commands else { bail!("expected a command and a request") };
    shell(up)?;
    client.curl.clone_from(curl);
    // The very first request must succeed.
    client.accept(&client.request()?)?;
    run_all(others)?;
    shell(&format!("{LSEQ} doctor"))?;
    shell(&format!("docker compose exec serve test -f /usr/share/doc/lseq/{}", page::PATH))
}

fn benchmark(_: &mut Client, commands: &[String]) -> anyhow::Result<()> {
    let path = paths::workspace().join("bench.html");
    if path.exists() {
        fs::remove_file(&path)?;
    }
    run_all(commands)?;
    let report = fs::read_to_string(&path).context("cannot read bench.html")?;
    ensure!(report.contains("cassandra://"), "bench.html does not name the cluster");
    Ok(())
}

fn restart(client: &mut Client, commands: &[String]) -> anyhow::Result<()> {
    run_all(commands)?;
    client.wait_for_id()
}

/// Restores the nodes from a copy that lacks more IDs than an automatic recovery skips.
fn recover(client: &mut Client, commands: &[String]) -> anyhow::Result<()> {
    let nodes = NODES.join(" ");
    let up = "docker compose --profile serve up -d --wait";
    shell(up)?;
    shell(&format!("docker compose pause {nodes}"))?;
    in_volumes("tar -cSf .copy *")?;
    shell(&format!("docker compose unpause {nodes}"))?;
    shell(&format!("{LSEQ} advance orders --above {}", client.last + 50_000_000))?;
    client.accept(&output(&format!("{LSEQ} --quiet alloc orders"))?)?;

    shell("docker compose --profile serve stop --timeout 0")?;
    in_volumes("rm -r * && tar -xf .copy")?;
    shell(up)?;
    let response = client.wait_for(|response| is_id(response) || response.contains("recover"))?;
    ensure!(!is_id(&response), "the server issued ID {} after the restore", response.trim());
    out::result(format_args!("the server refuses: {}", response.trim()));
    run_all(commands)?;
    client.wait_for_id()
}

/// Runs a script in the data directory of each node.
fn in_volumes(script: &str) -> anyhow::Result<()> {
    NODES.iter().try_for_each(|node| {
        let volume = format!("--volume {NAME}_{node}:/data --workdir /data");
        shell(&format!("docker run --rm {volume} debian:trixie-slim sh -c '{script}'"))
    })
}

/// Replaces the Compose server with one that `docker run` starts on the same nodes.
fn own_cluster(client: &mut Client, commands: &[String]) -> anyhow::Result<()> {
    let mut script = commands.join("\n");
    // Keep away from the developer's own image and volume, and from other hosts.
    for (documented, isolated) in [
        (concat!("lseq:", env!("CARGO_PKG_VERSION")), NAME.to_owned()),
        ("docker run ", format!("docker run --name {NAME} --network {NAME}_lseq ")),
        ("--volume lseq:", format!("--volume {NAME}:")),
        ("--publish ", "--publish 127.0.0.1:".to_owned()),
    ] {
        ensure!(script.contains(documented), "the commands lack `{documented}`");
        script = script.replace(documented, &isolated);
    }
    shell("docker compose stop serve")?;
    let store = format!("cassandra://cassandra-1/shop?map=127.0.0.1:9042={SUBNET}.11:9042");
    shell(&format!("export LSEQ_STORE='{store}' LSEQ_SERVE_PASSWORD={NAME}\n{script}"))?;
    client.curl = format!("{} --oauth2-bearer {NAME}", client.curl);
    client.wait_for_id()?;
    shell(&format!("docker rm --force {NAME} && docker compose start serve"))
}

fn remove(_: &mut Client, commands: &[String]) -> anyhow::Result<()> {
    run_all(commands)?;
    for list in ["container ls --all", "volume ls", "network ls"] {
        let filter = format!("label=com.docker.compose.project={NAME}");
        let left = output(&format!("docker {list} --quiet --filter {filter}"))?;
        ensure!(left.is_empty(), "`docker {list}` still shows {left}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_section_of_the_page_has_a_check() {
        let mut page = page::read().unwrap();
        steps(&page).unwrap();
        page.push(Section { heading: "New".to_owned(), commands: vec!["true".to_owned()] });
        assert!(steps(&page).is_err());
    }
}
