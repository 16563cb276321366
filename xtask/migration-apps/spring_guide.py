"""Follows an existing Spring Boot application with Spring Batch through its life.

The commands come from docs/guides/migration.md, and the dependency, properties and entity from
docs/guides/java.md. The old and new releases write side by side, first up to a rollback and then up
to a cutover. A later release adds a table and fixed keys, runs in staging, and is rolled back.
Every release writes to all its tables. Fails on a duplicate ID or a failed write. Needs Java 25,
Maven, psql and the server's version of pg_dump:

    export $(cargo xtask databases up)
    python xtask/migration-apps/spring_guide.py target/debug/lseq
"""

import argparse
import difflib
import json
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
from urllib.request import ProxyHandler, build_opener

from application import TIMEOUT, Application, Failure, Release
from migration import Migration, psql

HERE = Path(__file__).resolve().parent
JAVA = HERE.parents[1] / "clients/java"
IMPORTS = "import jakarta.persistence.*;\n"
VERSIONS = ["3.5", "4"]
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
    environment = {"MAVEN_OPTS": " ".join(QUICK), **os.environ}
    result = subprocess.run(
        command, cwd=project, env=environment, capture_output=True, text=True, check=False
    )
    if result.returncode != 0:
        raise Failure(f"Maven failed in {project}:\n{result.stdout}{result.stderr}")


def write_releases(old: Path, new: Path, boot: str) -> None:
    """Writes the old release, and the new one, which differs from it by the manual's lines."""
    dependency, urls, entity, _ = code(section("java.md", "## Spring Boot"))
    (fake,) = code(section("java.md", "### Tests"))
    shutil.copytree(HERE / "spring", old)
    original = entity.replace("@LseqId", "@GeneratedValue")
    (old / "src/main/java/shop/Invoice.java").write_text(f"package shop;\n{IMPORTS}{original}")
    if boot != "4":
        port = ["sed", "-i", f"--file={JAVA}/example/boot-3.sed", f"--file={old}/boot-3.sed"]
        subprocess.run([*port, old / "pom.xml", *old.rglob("*.java")], check=True)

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


def write_later_release(new: Path, later: Path) -> None:
    """Writes a release with a new entity, a data migration and a seed row."""
    shutil.copytree(new, later)
    sources = later / "src/main/java/shop"
    shutil.copy(sources / "Invoice.java", sources / "Refund.java")
    edit(sources / "Refund.java", "Invoice", "Refund")
    edit(sources / "Shop.java", r"(?=entities\.flush)", "entities.persist(new Refund()); ")
    (table,) = code(section("java.md", "### New tables"))
    (later / "src/main/resources/db/migration/V3__refund.sql").write_text(
        f"{table}INSERT INTO refund SELECT id, cents FROM invoice;\n"
        "INSERT INTO customer VALUES (500000, 'staff');\n"
    )


def build(directory: Path, boot: str, postgres: str) -> Application:
    """Packages the releases, whose own tests run with no server."""
    old, new = directory / "old", directory / "new"
    write_releases(old, new, boot)
    # An unrelated migration, which Flyway applies to a fenced table while the old release writes.
    migration = new / "src/main/resources/db/migration/V2__note.sql"
    migration.write_text("ALTER TABLE invoice ADD COLUMN note varchar(255);\n")
    write_later_release(new, directory / "later")
    for release in (old, new):
        maven(release, "package")
    maven(directory / "later", "package", "-Dmaven.test.skip")
    (ignore_batch,) = code(section("java.md", "### Libraries with their own tables"))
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
        answers=tuple((ignore_batch.strip() + ("" if boot == "4" else ",batch_job_seq")).split()),
    )


class SpringMigration(Migration):
    """A migration whose steps are the guide's."""

    def follow(self, commands: str, running: Release | None = None) -> str:
        """Runs commands, none of which may disturb the running release. Returns their output."""
        output = ""
        for command in commands.splitlines():
            output += self.lseq(*shlex.split(command, comments=True)[1:])
            if running:
                running.keeps_writing(11)
        return output

    def can_write(self, name: str) -> None:
        """Checks that a release starts, and writes to all its tables."""
        release = self.start(name)
        release.keeps_writing()
        release.stop()

    def cannot_write(self, name: str, reason: str) -> str:
        """Checks that a release fails for the given reason and stores nothing. Returns why."""
        release = self.start(name)
        release.wait_for_error()
        release.stop(reason)
        if release.sales:
            raise Failure(f"the {name} release stored {release.sales[0]}")
        return release.errors[0]

    def run(self) -> None:
        """Runs every stage."""
        discover, prepare, cut_over, roll_back = code(section("migration.md", "### Hibernate"))
        discover = f"{discover.strip()} {shlex.join(self.application.answers)}"
        self.migrate(discover + "\n" + prepare, cut_over, roll_back)
        self.deploy_later_release()
        dump = ["pg_dump", "--no-owner", self.source]
        self.stage(subprocess.check_output(dump, timeout=TIMEOUT))
        self.stage(b"")
        self.can_write("later")
        self.return_to_old_release(roll_back)

    def migrate(self, prepare: str, cut_over: str, roll_back: str) -> None:
        """Migrates up to a rollback, and then again up to a cutover."""
        old = self.start("old")
        old.keeps_writing()

        def deploy() -> Release:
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

    def deploy_later_release(self) -> None:
        """Adds fixed keys beyond one sequence, and among the next IDs of another."""
        self.lseq("create", "refund")
        url = f"{self._server}/v1/sequences/customer/ids"
        with build_opener(ProxyHandler({})).open(url, b"", TIMEOUT) as response:
            fixed = int(json.load(response)["id"]) + 10
        psql(self.source, f"INSERT INTO customer VALUES ({fixed}, 'fixture')")
        refusal = self.cannot_write("later", "[behind] table `refund`")
        self.follow("\n".join(re.findall("`(lseq advance --above.*?)`", refusal)))
        self.can_write("later")
        self.lseq("migrate", "discover", "--add-to", "plan.toml", "--ignore", "refund")
        self.step("verify")

    def stage(self, dump: bytes) -> None:
        """Runs the later release with a store of its own, on a dump that may be empty."""
        back_up, restore = code(section("operations.md", "## Staging and CI"))
        if len((back_up + restore).splitlines()) > 4:
            raise Failure("with `lseq serve`, staging takes more than five commands")
        before = self.lseq("list")
        self.follow(back_up)
        with SpringMigration(self._lseq, self.application, self._postgres) as staging:
            staging.source = staging.new_database()
            load = ["psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", staging.source]
            subprocess.check_output(load, input=dump, timeout=TIMEOUT)
            shutil.move(self._directory / "ids.jsonl", staging._directory)
            staging.follow(restore)
            staging.serve()
            staging.can_write("later")
        if self.lseq("list") != before:
            raise Failure("staging has changed production's sequences")

    def return_to_old_release(self, roll_back: str) -> None:
        """Rolls back after the cutover, and gives the new table a counter as `rollback` says."""
        output = self.follow(roll_back)
        if not (advice := re.search("refund.*`(lseq drop .*?)`.*run this SQL: (.*)", output)):
            raise Failure(f"the rollback does not name the new table:\n{output}")
        self.follow(advice[1])
        psql(self.source, advice[2])
        psql(self.source, "INSERT INTO refund (cents) SELECT generate_series(1, 100)")
        self.can_write("old")


def main() -> None:
    """Runs the migration with each selected version of Spring Boot."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("lseq", type=Path, help="the lseq binary to test")
    parser.add_argument("--boot", action="append", choices=VERSIONS, help="default: both")
    arguments = parser.parse_args()
    if not (postgres := os.environ.get("LSEQ_TEST_POSTGRES")):
        parser.error("LSEQ_TEST_POSTGRES is not set; run `export $(cargo xtask databases up)`")
    for project in (JAVA, JAVA / "spring-boot-starter"):
        maven(project, "install", "-DskipTests")
    versions = arguments.boot or VERSIONS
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
