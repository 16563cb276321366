"""Follows an existing Django application through its life with the migration guide.

The commands come from docs/guides/migration.md, and the setting and the model from
docs/guides/python.md. The old and new releases write side by side, beside a job library, first up
to a rollback and then up to a cutover. A later release, staging and another rollback follow. Every
table gets rows after each stage. Fails on a duplicate ID or a failed write. Needs psql and the
packages in requirements.txt:

    export $(cargo xtask databases up)
    python xtask/migration-apps/django_guide.py target/debug/lseq
"""

import argparse
import difflib
import json
import os
import re
import secrets
import shlex
import shutil
import sqlite3
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path
from textwrap import dedent
from typing import Any
from urllib.parse import urlsplit

import pymysql

from application import TIMEOUT, Application, Failure, Release
from migration import Migration, psql

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
MEASURE = ("--measure", "1s")
DATABASES = ["postgres", "mariadb", "mysql", "sqlite"]
CHECK = ("check", "--deploy", "--tag", "lseq")


def blocks(page: str, heading: str, language: str) -> list[str]:
    """Returns the code blocks between a heading and the next."""
    text = (ROOT / "docs/guides" / page).read_text()
    section = text.partition(f"\n{heading}\n")[2].partition("\n##")[0]
    return [dedent(code) for code in re.findall(rf"```{language}\n(.*?) *```", section, re.DOTALL)]


def build(directory: Path) -> Application:
    """Writes the old release, and the new one, which differs from it by the manual's lines."""
    setting, model = blocks("python.md", "## Django", "python")
    old, new = directory / "old", directory / "new"
    shutil.copytree(HERE / "existing", old)
    (old / "shop/models.py").write_text(re.sub(r"(?m)^.*lseq_id.*\n", "", model))
    manage(old, "sqlite::memory:", "makemigrations", "shop")
    shutil.copytree(old, new)
    (new / "shop/models.py").write_text(model)
    with (new / "settings.py").open("a") as settings:
        settings.write(setting.replace('"http://127.0.0.1:7080"', 'os.environ["LSEQ_URL"]'))
        settings.write('LSEQ["APPS"] = "*"\n')
    before, after = (
        [line for file in sorted(each.rglob("*.py")) for line in file.read_text().splitlines()]
        for each in (old, new)
    )
    changed = [line for line in difflib.ndiff(before, after) if re.match(r"[+-] [^#]", line)]
    print("The new release changes:", *changed, sep="\n  ")
    if len(changed) > 5 + 1:
        raise Failure("that is more than five lines and one for the model")
    return Application(
        install_command=[sys.executable, str(old / "manage.py"), "migrate", "--verbosity=0"],
        run_command=["sh", "-c", f'exec "$0" {directory}/"$1"/sell.py', sys.executable],
        environment={"PYTHONPATH": str(ROOT / "clients/python/src")},
        sequences=("shop_order", "shop_order"),
    )


def manage(
    release: Path,
    database: str,
    *arguments: str,
    server: str = "http://127.0.0.1:1",
    status: int = 0,
) -> str:
    """Runs `manage.py`, by default with the address of no server, and returns what it printed."""
    print("  python manage.py", *arguments, flush=True)
    path = str(ROOT / "clients/python/src")
    result = subprocess.run(
        [sys.executable, "manage.py", *arguments],
        env={**os.environ, "PYTHONPATH": path, "DATABASE_URL": database, "LSEQ_URL": server},
        cwd=release,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=TIMEOUT,
        check=False,
    )
    if result.returncode != status:
        raise Failure(f"manage.py exited with {result.returncode}:\n{result.stdout}")
    return result.stdout


def mysql(url: str, statements: str) -> list[Any]:
    """Runs statements on a MySQL or MariaDB server, and returns the rows of the last."""
    at = urlsplit(url)
    connection = pymysql.connect(
        host=at.hostname,
        port=at.port or 3306,
        user=at.username,
        password=at.password or "",
        database=at.path[1:],
        autocommit=True,
    )
    with closing(connection), connection.cursor() as cursor:
        for statement in filter(str.strip, statements.split(";")):
            cursor.execute(statement)
        return list(cursor.fetchall())


def execute(url: str, statements: str) -> None:
    """Runs statements in any kind of database."""
    if url.startswith("sqlite:"):
        with closing(sqlite3.connect(urlsplit(url).path)) as connection:
            connection.executescript(statements)
    elif url.startswith("mysql:"):
        mysql(url, statements)
    else:
        psql(url, statements)


def copy_database(source: str, empty: str) -> None:
    """Gives an empty database what a dump would restore: in MySQL, everything but the triggers."""
    original, copy = urlsplit(source).path, urlsplit(empty).path
    if source.startswith("sqlite:"):
        shutil.copy(original, copy)
    elif source.startswith("mysql:"):
        for (table,) in mysql(source, "SHOW TABLES"):
            [(_, create)] = mysql(source, f"SHOW CREATE TABLE {table}")
            rows = f"INSERT INTO {table} SELECT * FROM {original[1:]}.{table}"
            mysql(empty, f"SET foreign_key_checks = 0; {create}; {rows}")
    else:
        # Unlike `pg_dump`, this needs no client of the server's version.
        psql(source, f"DROP DATABASE {copy[1:]}")
        psql(source, f"CREATE DATABASE {copy[1:]} TEMPLATE {original[1:]}")


class DjangoMigration(Migration):
    """A migration whose source may also be MySQL or MariaDB, and whose steps are the guide's."""

    def __init__(self, lseq: Path, application: Application, url: str | None, new: Path) -> None:
        self._mysql = url if url and url.startswith("mysql:") else None
        super().__init__(lseq, application, None if self._mysql else url)
        self._new = new

    def empty_database(self) -> str:
        if self._mysql is None:
            return super().empty_database()
        name, parts = f"lseq_shop_{secrets.token_hex(4)}", urlsplit(self._mysql)
        mysql(self._mysql, f"CREATE DATABASE {name}")
        self.callback(mysql, self._mysql, f"DROP DATABASE {name}")
        self._environment["MYSQL_PWD"] = parts.password or ""
        return parts._replace(path=name).geturl()

    def manage(self, *arguments: str, status: int = 0) -> str:
        """Runs the new release's `manage.py`."""
        return manage(self._new, self.source, *arguments, server=self._server, status=status)

    def follow(self, commands: str, *running: Release) -> None:
        """Runs a block of commands, none of which may disturb the running releases."""
        for command in commands.splitlines():
            program, *arguments = shlex.split(command)
            if {"discover", "fence", "cutover"}.intersection(arguments):
                arguments += MEASURE
            if program == "lseq":
                self.lseq(*arguments)
            else:
                self.manage(*arguments[1:])
            for release in running:
                release.keeps_writing(10)

    def write_everywhere(self, release: str = "new") -> None:
        """Inserts rows into every table."""
        code = "from shop.everywhere import write; write()"
        manage(self._new.with_name(release), self.source, "shell", "-c", code, server=self._server)

    def run(self) -> None:
        """Runs every stage."""
        self.migrate()
        self.add_billing()
        self.stage(from_dump=True)
        self.stage(from_dump=False)
        self.roll_back()

    def migrate(self) -> None:
        """Migrates up to a rollback, and then again up to a cutover."""
        preview, prepare, check, cut_over, roll_back = blocks("migration.md", "### Django", "sh")
        prepare = prepare.replace("discover", "discover --ignore jobs_job")
        if self._postgres is None:
            cut_over = f"{cut_over.strip()} --in-use"
        manage(self._new, self.source, "test")
        old = self.start("old")
        old.keeps_writing()
        if "lseq.E002" not in self.manage(*preview.split()[2:], status=1):
            raise Failure("the deployment check did not report the missing sequence")

        def deploy() -> Release:
            self.follow(prepare, old)
            self.follow(check, old)
            new = self.start("new")
            new.keeps_writing()
            old.keeps_writing()
            self.write_everywhere("old")
            self.write_everywhere()
            return new

        deploy().stop()
        self.follow(roll_back, old)
        self.write_everywhere("old")
        (self._directory / "plan.toml").unlink()
        self.serve()
        new = deploy()
        old.stop()
        self.follow(cut_over, new)
        self.check_closed(new)
        self.write_everywhere()

    def check_closed(self, new: Release) -> None:
        """Checks that only the target issues IDs, and that fixtures and checks still work."""
        fixture = self._directory / "fixture.json"
        row = {"model": "shop.order", "pk": new.sales[0][0], "fields": {"item": "loaded"}}
        fixture.write_text(json.dumps([row]))
        self.manage("loaddata", str(fixture))
        self.manage("check", "--deploy")
        self.step("verify")
        forgotten = self.start("old")
        forgotten.wait_for_error()
        forgotten.stop("reached maximum value of sequence", "lseq migrate")
        new.keeps_writing()
        new.stop()
        if forgotten.sales or min(new.sales[-1]) <= 1_000_000:
            raise Failure(f"the closed source issued {forgotten.sales or new.sales[-1]}")

    def add_billing(self) -> None:
        """Deploys a release with new models, a data migration and a fixture."""
        for release in (self._new, self._new.with_name("old")):
            shutil.copytree(HERE / "later", release, dirs_exist_ok=True)
            with (release / "settings.py").open("a") as settings:
                settings.write('INSTALLED_APPS += ["billing"]\n')
        self.follow("\n".join(re.findall(r"`(lseq create .*?)`", self.manage(*CHECK, status=1))))
        self.deploy_billing()
        tables = "billing_currency,billing_invoice"
        self.follow(f"lseq migrate discover --add-to plan.toml --ignore {tables}")
        self.step("verify")

    def deploy_billing(self) -> None:
        """Runs the deployment steps that all environments share."""
        self.manage(*CHECK)
        self.manage("migrate")
        self.manage("loaddata", "currencies")
        self.manage(*CHECK)
        self.write_everywhere()

    def stage(self, from_dump: bool) -> None:
        """Builds a staging environment, which gets only a backup from production's store."""
        back_up, restore = blocks("operations.md", "## Staging and CI", "sh")
        with DjangoMigration(
            self._lseq, self.application, self._mysql or self._postgres, self._new
        ) as staging:
            staging.source = staging.empty_database()
            if from_dump:
                copy_database(self.source, staging.source)
            self.follow(back_up)
            shutil.move(self._directory / "ids.jsonl", staging._directory)
            staging.follow(restore)
            staging.serve()
            staging.deploy_billing()

    def roll_back(self) -> None:
        """Removes the integration, and does what `rollback` says about the later tables."""
        report = self.step("rollback", "--execute")
        for drop, sql in re.findall(r"`(lseq drop .*?)`.*run this SQL: (.*)", report):
            self.follow(drop)
            execute(self.source, sql)
        self.write_everywhere("old")


def main() -> None:
    """Runs the migration on each selected database."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("lseq", type=Path, help="the lseq binary to test")
    parser.add_argument("--database", action="append", choices=DATABASES, help="default: all")
    arguments = parser.parse_args()
    urls = {
        name: os.environ.get(f"LSEQ_TEST_{name.upper()}")
        for name in arguments.database or DATABASES
    }
    if missing := [name for name, url in urls.items() if not url and name != "sqlite"]:
        parser.error(f"no URL for {missing[0]}; run `export $(cargo xtask databases up)`")
    for name, url in urls.items():
        print(f"{name}:", flush=True)
        with tempfile.TemporaryDirectory() as directory:
            application, new = build(Path(directory)), Path(directory, "new")
            with DjangoMigration(arguments.lseq.resolve(), application, url, new) as migration:
                migration.install()
                migration.run()
                print(f"  {migration.count_distinct_ids()} IDs, none of them stored twice")
    print(f"{len(urls)} passed, 0 failed")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
