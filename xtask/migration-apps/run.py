"""Takes a Hibernate and a Django application through the migration guide while they write.

Fails on a duplicate ID, or on a failed write that the guide does not announce. Needs Java 17,
Maven, psql and the packages in requirements.txt:

    export $(cargo xtask databases up)
    python xtask/migration-apps/run.py target/debug/lseq
"""

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import guide
from application import Application, Failure
from migration import Migration

HERE = Path(__file__).resolve().parent
CLIENTS = HERE.parents[1] / "clients"


def build_hibernate(directory: str) -> Application:
    """Compiles the application and the client into `directory`."""
    copy = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies"
    options = ["--quiet", "--batch-mode", "-DincludeScope=runtime"]
    maven = ["mvn", *options, copy, f"-DoutputDirectory={directory}"]
    subprocess.run(maven, cwd=HERE / "hibernate", check=True)
    classes = ["--class-path", os.pathsep.join([directory, f"{directory}/*"])]
    sources = CLIENTS / "java/src/main/java"
    javac = ["javac", "-Xlint:all,-path", "-Werror", "-proc:none", *classes, "-d", directory]
    subprocess.run([*javac, "--source-path", sources, HERE / "hibernate/Shop.java"], check=True)
    java = ["java", "-XX:TieredStopAtLevel=1", *classes, "Shop"]
    return Application(
        install_command=[*java, "install"],
        run_command=java,
        environment={},
        sequences=("hibernate_sequence", "hibernate_sequence"),
        answers=["--counter", "*=hibernate_sequence"],
        framework_tables=[],
    )


def django() -> Application:
    """Returns the Django application, which uses the client in this repository."""
    manage = [sys.executable, "-m", "django"]
    path = os.pathsep.join([str(HERE), str(CLIENTS / "python/src")])
    return Application(
        install_command=[*manage, "migrate", "--run-syncdb", "--verbosity=0"],
        run_command=[*manage, "sell"],
        environment={"PYTHONPATH": path, "DJANGO_SETTINGS_MODULE": "shop.settings"},
        sequences=("shop_customer", "shop_purchase"),
        answers=[],
        framework_tables=["django_migrations", "django_content_type", "auth_permission"],
    )


def main() -> None:
    """Runs every procedure with every application that it applies to."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("lseq", type=Path, help="the lseq binary to test")
    lseq = parser.parse_args().lseq.resolve()
    postgres = os.environ.get("LSEQ_TEST_POSTGRES")
    if not postgres:
        parser.error("LSEQ_TEST_POSTGRES is not set; run `export $(cargo xtask databases up)`")
    with tempfile.TemporaryDirectory() as directory:
        applications = {"Hibernate": build_hibernate(directory), "Django": django()}
        runs = [
            ("Hibernate", guide.walkthrough, postgres),
            ("Hibernate", guide.ids_first, postgres),
            ("Django", guide.walkthrough, postgres),
            ("Django", guide.ids_first, postgres),
            ("Django", guide.transitional_release, None),
        ]
        for name, procedure, server in runs:
            print(f"{name}, {procedure.__name__}:", flush=True)
            with Migration(lseq, applications[name], server) as migration:
                migration.install()
                procedure(migration)
                print(f"  {migration.count_distinct_ids()} IDs, none of them stored twice")
    print(f"{len(runs)} passed, 0 failed")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
