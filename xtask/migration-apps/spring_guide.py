"""Takes an existing Spring Boot application through the Hibernate section of the migration guide.

The commands come from docs/guides/migration.md, and the dependency, properties and entity from
docs/guides/java.md. The old and new releases write side by side, first up to a rollback and then up
to a cutover. Fails on a duplicate ID or a failed write. Needs Java 17, Maven and psql:

    export $(cargo xtask databases up)
    python xtask/migration-apps/spring_guide.py target/debug/lseq
"""

import argparse
import difflib
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from textwrap import dedent
from urllib.parse import urlsplit

from application import Application, Failure, Release
from migration import Migration

HERE = Path(__file__).resolve().parent
JAVA = HERE.parents[1] / "clients/java"
IMPORTS = "import jakarta.persistence.*;\n"
QUICK = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


def section(page: str, heading: str) -> str:
    """Returns the text between a heading of the manual and the next."""
    text = (HERE.parents[1] / "docs/guides" / page).read_text()
    return text.split(f"\n{heading}\n")[1].split("\n##")[0]


def code(text: str) -> list[str]:
    """Returns the code blocks of a section."""
    return [dedent(block) for block in re.findall(r"(?s)```\w+\n(.*?) *```", text)]


def edit(file: Path, pattern: str, replacement: str) -> None:
    """Replaces the matches of a regular expression."""
    file.write_text(re.sub(pattern, replacement, file.read_text()))


def maven(project: Path, *arguments: str) -> None:
    """Runs Maven, and prints its output only if it fails."""
    command = ["mvn", "--batch-mode", f"-DargLine={' '.join(QUICK)}", *arguments]
    result = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise Failure(f"Maven failed in {project}:\n{result.stdout}{result.stderr}")


def write_releases(old: Path, new: Path, boot: str) -> None:
    """Writes the old release, and the new one, which differs from it by the manual's lines."""
    dependency, urls, entity, _ = code(section("java.md", "## Spring Boot"))
    (fake,) = code(section("java.md", "### Tests"))
    shutil.copytree(HERE / "spring", old)
    original = entity.replace("@LseqId", "@GeneratedValue")
    (old / "src/main/java/shop/Invoice.java").write_text(f"package shop;\n{IMPORTS}{original}")
    if boot == "3.5":
        port = ["sed", "-i", "-f", str(JAVA / "example/boot-3.sed"), "-e", "/starter-flyway/d"]
        subprocess.run([*port, old / "pom.xml", *old.rglob("*Test.java")], check=True)

    shutil.copytree(old, new)
    edit(new / "pom.xml", "(?=  </dependencies>)", "".join(dependency.split()) + "\n")
    edit(new / "src/main/resources/application.properties", r"\Z", urls)
    (new / "src/test/resources/config").mkdir(parents=True)
    (new / "src/test/resources/config/application.properties").write_text(fake)
    entities = [new / f"src/main/java/shop/{name}.java" for name in ("Customer", "Invoice")]
    for file in entities:
        edit(file, r"@GeneratedValue(\(.*\))?", "@LseqId")
        edit(file, "(?=import jakarta)", "import io.github.lamportseq.annotation.LseqId;\n")

    before, after = (
        "".join(file.read_text() for file in sorted(each.rglob("*.*"))).splitlines()
        for each in (old, new)
    )
    added = [line for line in difflib.ndiff(before, after) if line.startswith("+ ")]
    print("The new release adds or changes:", *added, sep="\n  ")
    if len(added) > 5 + len(entities):
        raise Failure("that is more than five lines and one for each entity")


def build(directory: Path, boot: str, postgres: str) -> Application:
    """Packages both releases, whose own tests run with no server."""
    old, new = directory / "old", directory / "new"
    write_releases(old, new, boot)
    # An unrelated migration, which Flyway applies to a fenced table while the old release writes.
    migration = new / "src/main/resources/db/migration/V2__note.sql"
    migration.write_text("ALTER TABLE invoice ADD COLUMN note varchar(255);\n")
    for release in (old, new):
        maven(release, "package")
    url = urlsplit(postgres)
    launch = (
        f'export SPRING_DATASOURCE_URL="jdbc:postgresql://{url.netloc.rpartition("@")[2]}/'
        '${DATABASE_URL##*/}" LSEQ_URLS="$LSEQ_URL"; '
        f'exec java {shlex.join(QUICK)} -jar "$0/$1/target/existing-1.jar"'
    )
    return Application(
        # Flyway creates the tables when the old release starts.
        install_command=["true"],
        run_command=["sh", "-c", launch, str(directory)],
        environment={
            "SPRING_DATASOURCE_USERNAME": url.username or "",
            "SPRING_DATASOURCE_PASSWORD": url.password or "",
            "LSEQ_TIMEOUT": "1m",
        },
        sequences=("customer", "invoice"),
        answers=[],
        framework_tables=[],
    )


class SpringMigration(Migration):
    """A migration whose steps are the guide's."""

    def follow(self, commands: str, running: Release) -> None:
        """Runs a block of commands, none of which may disturb the running release."""
        for command in commands.splitlines():
            self.lseq(*shlex.split(command)[1:])
            running.keeps_writing(10)

    def cannot_write(self, name: str, reason: str) -> None:
        """Checks that a release fails for the given reason, and stores nothing."""
        release = self.start(name)
        release.wait_for_error()
        release.stop(reason)
        if release.sales:
            raise Failure(f"the {name} release stored {release.sales[0]}")

    def run(self) -> None:
        """Migrates up to a rollback, and then again up to a cutover."""
        guide = section("migration.md", "### Hibernate")
        discover, prepare, cut_over, roll_back = code(guide)
        old = self.start("old")
        old.keeps_writing()

        def deploy() -> Release:
            self.follow(discover, old)
            self.follow(prepare, old)
            new = self.start("new")
            new.keeps_writing(100)
            old.keeps_writing()
            self.step("verify")
            return new

        deploy().stop()
        self.follow(roll_back, old)
        old.keeps_writing(100)
        self.cannot_write("new", "dropped")
        (self._directory / "plan.toml").unlink()
        self.serve()
        new = deploy()
        old.stop()
        self.follow(cut_over, new)
        self.cannot_write("old", "reached maximum value of sequence")
        self.step("verify")
        new.keeps_writing()
        new.stop()


def main() -> None:
    """Runs the migration with each selected version of Spring Boot."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("lseq", type=Path, help="the lseq binary to test")
    parser.add_argument("--boot", action="append", choices=["3.5", "4"], help="default: both")
    arguments = parser.parse_args()
    if not (postgres := os.environ.get("LSEQ_TEST_POSTGRES")):
        parser.error("LSEQ_TEST_POSTGRES is not set; run `export $(cargo xtask databases up)`")
    for project in (JAVA, JAVA / "spring-boot-starter"):
        maven(project, "install", "-DskipTests")
    versions = arguments.boot or ["3.5", "4"]
    for boot in versions:
        print(f"Spring Boot {boot}:", flush=True)
        with tempfile.TemporaryDirectory() as directory:
            application = build(Path(directory), boot, postgres)
            with SpringMigration(arguments.lseq.resolve(), application, postgres) as migration:
                migration.install()
                migration.run()
                print(f"  {migration.count_distinct_ids()} IDs, none of them stored twice")
    print(f"{len(versions)} passed, 0 failed")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
