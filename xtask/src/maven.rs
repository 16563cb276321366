//! Downloads and caches artifacts from Maven Central.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;

use crate::{exec, out, paths};

/// Allows for downloading Cassandra (about 70 MB) and Maven's plugins.
const TIMEOUT: Duration = Duration::from_mins(15);

/// Maven coordinates.
pub(crate) struct Artifact {
    pub(crate) group: &'static str,
    pub(crate) name: &'static str,
    pub(crate) version: &'static str,
}

/// Downloads `artifacts` and their dependencies into a directory under `parent` that is named after
/// the first one, and returns it. It is renamed into place, so it is complete if it exists.
pub(crate) fn fetch(parent: &Path, artifacts: &[Artifact]) -> anyhow::Result<PathBuf> {
    let Artifact { name, version, .. } = artifacts.first().context("no artifact")?;
    let dir = parent.join(format!("{name}-{version}"));
    if dir.exists() {
        return Ok(dir);
    }
    out::note(format_args!("downloading {name} {version} with Maven"));
    let work = parent.join("fetch");
    paths::make_empty(&work)?;
    std::fs::write(work.join("pom.xml"), pom(artifacts))?;
    let mut mvn = Command::new("mvn");
    mvn.args(["--quiet", "--batch-mode", "--strict-checksums"])
        .arg("org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies")
        .args(["-DincludeScope=runtime", "-DoutputDirectory=fetched"])
        .current_dir(&work);
    exec::capture(&mut mvn, TIMEOUT).with_context(|| format!("cannot fetch {name} {version}"))?;
    std::fs::rename(work.join("fetched"), &dir)
        .with_context(|| format!("cannot create {}", dir.display()))?;
    Ok(dir)
}

fn pom(artifacts: &[Artifact]) -> String {
    let dependency = |Artifact { group, name, version }: &Artifact| {
        format!(
            "<dependency><groupId>{group}</groupId><artifactId>{name}</artifactId>\
             <version>{version}</version></dependency>"
        )
    };
    let dependencies: String = artifacts.iter().map(dependency).collect();
    format!(
        r#"<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>lseq</groupId>
  <artifactId>for-tests</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>{dependencies}</dependencies>
</project>
"#
    )
}
