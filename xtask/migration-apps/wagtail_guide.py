"""Takes a project made by `wagtail start` through the Django section of the migration guide.

Fails unless the deployment check reports each table that is left out of the code, and the site
works after cutover, in a new database and in development. Needs psql, the packages in
requirements.txt and Wagtail:

    pip install wagtail==8.1.1
    export $(cargo xtask databases up)
    python xtask/migration-apps/wagtail_guide.py target/debug/lseq
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

from application import TIMEOUT, Application, Failure
from django_guide import CHECK, HERE, DjangoMigration, blocks
from migration import psql

SEARCH_INDEX = "wagtailsearch_indexentry"
POSTGRES = """
import os
from database import DATABASES
INSTALLED_APPS += ["django.contrib.postgres"]
"""
CHANGES = f"""
INSTALLED_APPS += ["lamport_seq.django"]
LSEQ = {{"URLS": [os.environ["LSEQ_URL"]], "APPS": "*"}}
LSEQ["EXCLUDED_TABLES"] = ["{SEARCH_INDEX}"]
"""
NEW_MODEL = """
class Note(models.Model):
    pages = models.ManyToManyField(HomePage)
"""
# Copies, edits and publishes a page, and adds a user to a group. Prints the smallest new ID.
EDIT = """
from secrets import token_hex
from django.test import Client

name, browser, home = "a" + token_hex(4), Client(), HomePage.objects.get(depth=2)
user = User.objects.create_superuser(name)
user.groups.add(Group.objects.get(name="Editors"))
browser.force_login(user)

def post(path, **form):
    assert browser.post(f"/admin/pages/{path}/", {"slug": name, **form}).status_code == 302

post(f"add/home/homepage/{home.pk}", title="Draft")
page = Page.objects.get(slug=name)
post(f"{page.pk}/edit", title=name, **{"action-publish": "1"})
assert name in browser.get(f"/{name}/").text
assert list(Page.objects.live().search(name)) == [page]
page.specific.copy(update_attrs={"slug": f"{name}-copy"})
membership = User.groups.through.objects.get(user=user)
print(min(each.pk for each in (user, membership, page, *page.revisions.all())))
"""


def append(file: Path, text: str) -> None:
    """Adds text to the end of a file."""
    file.write_text(file.read_text() + text)


def build(project: Path) -> Application:
    """Writes a project that keeps its rows in PostgreSQL."""
    start = [sys.executable, "-m", "wagtail.bin.wagtail", "start", "mysite", str(project)]
    subprocess.run(start, check=True, timeout=TIMEOUT, stdout=subprocess.DEVNULL)
    shutil.copy(HERE / "existing/settings.py", project / "database.py")
    append(project / "mysite/settings/base.py", POSTGRES)
    return Application(
        install_command=[sys.executable, str(project / "manage.py"), "migrate", "--verbosity=0"],
        run_command=[],
        environment={},
        sequences=("", ""),
    )


class WagtailMigration(DjangoMigration):
    """A migration of every table, apart from the search index, which Wagtail fills with raw SQL."""

    def run(self) -> None:
        """Migrates the site, and then installs its new release in empty databases."""
        _, prepare, check, cut_over, _ = blocks("migration.md", "### Django", "sh")
        self.edit()
        self.lseq("migrate", "discover", "--rows=stay", "--ignore", SEARCH_INDEX, "-o", "plan.toml")
        self.follow(prepare.partition("\n")[2])
        self.edit()
        print(f"The new release adds:{CHANGES}", end="")
        append(self._new / "mysite/settings/base.py", CHANGES)
        self.leave_out_each_table()
        self.follow(check)
        self.follow(cut_over)
        if self.edit() <= 1_000_000:
            raise Failure("a row got its ID from the source after cutover")
        self.add_model()
        self.install_anew()
        self.develop()

    def edit(self) -> int:
        """Uses the site, and returns the smallest new ID."""
        (self._new / "edit.py").write_text(EDIT)
        return int(self.manage("shell", "-v0", "-c", "exec(open('edit.py').read())").split()[-1])

    def override(self, setting: str) -> None:
        """Replaces the project's local settings."""
        (self._new / "mysite/settings/local.py").write_text(f"from .base import *\n{setting}\n")

    def leave_out_each_table(self) -> None:
        """Checks that the deployment check reports exactly the table that is not declared."""
        tables = tomllib.loads((self._directory / "plan.toml").read_text())["sequences"]
        for table in tables:
            self.override(f'LSEQ["EXCLUDED_TABLES"] += ["{table}"]')
            report = self.manage(*CHECK, status=1)
            if re.findall(r"\(lseq\.(E\d+)\) (\w+)", report) != [("E006", table)]:
                raise Failure(f"the check did not report only {table}:\n{report}")
        print(f"  The check failed without each of {len(tables)} tables")
        self.override('del LSEQ["EXCLUDED_TABLES"]')
        if "lseq.E008" not in self.manage(*CHECK, status=1):
            raise Failure("the check accepted a declared search index")
        self.override("")

    def create_tables(self) -> None:
        """Creates the sequences that the check asks for, and then their tables."""
        self.follow("\n".join(re.findall(r"`(lseq create .*?)`", self.manage(*CHECK, status=1))))
        self.manage("migrate")
        self.manage(*CHECK)

    def add_model(self) -> None:
        """Deploys a later release, which has a new model."""
        append(self._new / "home/models.py", NEW_MODEL)
        self.manage("makemigrations", "home")
        self.create_tables()
        self.manage("shell", "-c", "Note.objects.create().pages.add(HomePage.objects.first())")
        self.follow("lseq migrate discover --add-to plan.toml --ignore home_note,home_note_pages")
        self.step("verify")

    def install_anew(self) -> None:
        """Runs every migration with an empty database and an empty store."""
        psql(self.source, "SET client_min_messages = warning; DROP SCHEMA public CASCADE")
        psql(self.source, "CREATE SCHEMA public")
        self._environment["LSEQ_STORE"] = "sqlite:new-ids.db"
        self.lseq("init")
        self.serve()
        self.create_tables()
        self.edit()

    def develop(self) -> None:
        """Runs the site on SQLite, without a server."""
        self.override('LSEQ["DEVELOPMENT"] = True')
        self.source, self._server = f"sqlite:{self._directory / 'local.db'}", ""
        self.manage("migrate")
        self.edit()


def main() -> None:
    """Runs the migration."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("lseq", type=Path, help="the lseq binary to test")
    lseq = parser.parse_args().lseq.resolve()
    if not (url := os.environ.get("LSEQ_TEST_POSTGRES")):
        parser.error("no URL for PostgreSQL; run `export $(cargo xtask databases up)`")
    # A cached copy would hide a change of the settings within the same second.
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    with tempfile.TemporaryDirectory() as directory:
        project = Path(directory)
        with WagtailMigration(lseq, build(project), url, project) as migration:
            migration.install()
            migration.run()
    print("1 passed, 0 failed")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
