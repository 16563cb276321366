//! Install, compile and run commands for each client language.

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{bail, ensure};

use super::program::Program;
use crate::exec::{self, Group};
use crate::{paths, tools};

/// Allows for downloading all of a language's packages over a slow network.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(600);
/// Allows for Go compiling a client with all its dependencies.
const RUN_TIMEOUT: Duration = Duration::from_secs(300);

pub(super) struct Language {
    /// The directory name, under both `xtask/clients` and `target/clients`.
    pub(super) name: &'static str,
    /// The file extension of its programs.
    pub(super) extension: &'static str,
    /// The file that lists its packages.
    pub(super) packages: &'static str,
    /// The install command, or empty for Debian packages.
    install: &'static str,
    /// The command that compiles the program `NAME`, or empty if none is needed.
    compile: &'static str,
    /// The command that runs the program `NAME`.
    run: &'static str,
}

pub(super) const LANGUAGES: [Language; 7] = [
    Language {
        name: "shell",
        extension: "sh",
        packages: "debian.txt",
        install: "",
        compile: "",
        run: "sh -e NAME.sh",
    },
    Language {
        name: "python",
        extension: "py",
        packages: "requirements.txt",
        install: "python3 -m pip install --quiet --disable-pip-version-check --no-deps \
            --only-binary :all: --upgrade --target . --requirement requirements.txt",
        compile: "",
        run: "python3 NAME.py",
    },
    Language {
        name: "node",
        extension: "js",
        packages: "package.json",
        install: "npm install --ignore-scripts --no-audit --no-fund --no-package-lock",
        compile: "",
        run: "node NAME.js",
    },
    Language {
        name: "php",
        extension: "php",
        packages: "debian.txt",
        install: "",
        compile: "",
        run: "php NAME.php",
    },
    Language {
        name: "ruby",
        extension: "rb",
        packages: "debian.txt",
        install: "",
        compile: "",
        run: "ruby NAME.rb",
    },
    Language {
        name: "go",
        extension: "go",
        packages: "go.mod",
        install: "go mod tidy",
        compile: "go build -o NAME.program NAME.go",
        run: "./NAME.program",
    },
    Language {
        name: "java",
        extension: "java",
        packages: "pom.xml",
        install: "mvn --quiet --batch-mode --strict-checksums dependency:copy-dependencies",
        // These JVMs exit before the optimizing compiler would pay off.
        compile: "javac -J-XX:TieredStopAtLevel=1 -d NAME.classes -cp jars/* NAME.java",
        run: "java -XX:TieredStopAtLevel=1 -cp NAME.classes:jars/* Main",
    },
];

impl Language {
    /// Returns the directory in which the clients are installed and run.
    pub(super) fn dir(&self) -> PathBuf {
        paths::clients_dir().join(self.name)
    }

    /// Installs missing packages and returns the package list, with versions.
    pub(super) fn install(&self) -> anyhow::Result<String> {
        let packages =
            std::fs::read_to_string(paths::clients_source().join(self.name).join(self.packages))?;
        if self.install.is_empty() {
            return tools::packages(&packages.lines().collect::<Vec<_>>());
        }
        // This marker is written last, so an interrupted install is repeated.
        let installed = self.dir().join("installed");
        if std::fs::read_to_string(&installed).is_ok_and(|installed| installed == packages) {
            return Ok(packages);
        }
        std::fs::write(self.dir().join(self.packages), &packages)?;
        exec::capture(&mut self.command(self.install), INSTALL_TIMEOUT)?;
        std::fs::write(installed, &packages)?;
        Ok(packages)
    }

    /// Runs a program in two concurrent processes and returns their combined output.
    pub(super) fn run(&self, program: &Program) -> anyhow::Result<String> {
        self.compile(program)?;
        let both = [self.start(program, 1)?, self.start(program, 2)?];
        let mut printed = String::new();
        for (process, mut group) in (1..).zip(both) {
            let log = self.file(program, process, "log");
            let status = group.wait(RUN_TIMEOUT)?;
            if !status.success() {
                bail!("{status}; {} contains:\n{}", log.display(), std::fs::read_to_string(&log)?);
            }
            printed += &std::fs::read_to_string(self.file(program, process, "out"))?;
        }
        Ok(printed)
    }

    /// Runs a program that must exit with an error, and without printing an ID.
    pub(super) fn expect_failure(&self, program: &Program) -> anyhow::Result<()> {
        self.compile(program)?;
        let status = self.start(program, 1)?.wait(RUN_TIMEOUT)?;
        let printed = std::fs::read_to_string(self.file(program, 1, "out"))?;
        let has_id = printed.lines().any(|line| line.trim().parse::<i64>().is_ok());
        ensure!(!status.success() && !has_id, "expected a failure, got {status} and {printed:?}");
        Ok(())
    }

    fn compile(&self, program: &Program) -> anyhow::Result<()> {
        if !self.compile.is_empty() {
            let line = self.compile.replace("NAME", &program.name);
            exec::capture(&mut self.command(&line), RUN_TIMEOUT)?;
        }
        Ok(())
    }

    fn start(&self, program: &Program, process: u8) -> anyhow::Result<Group> {
        let mut command = self.command(&self.run.replace("NAME", &program.name));
        command.stdout(File::create(self.file(program, process, "out"))?);
        command.stderr(File::create(self.file(program, process, "log"))?);
        Group::spawn(&mut command)
    }

    fn file(&self, program: &Program, process: u8, extension: &str) -> PathBuf {
        self.dir().join(format!("{}.{process}.{extension}", program.name))
    }

    fn command(&self, line: &str) -> Command {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().unwrap_or_default());
        command.args(words).current_dir(self.dir());
        command
    }
}
