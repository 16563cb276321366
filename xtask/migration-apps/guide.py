"""The procedures of docs/guides/migration.md, each run while the application writes."""

from application import Failure, Release
from migration import Migration, psql

# How the failures that the guide announces appear in the applications' errors.
AT_THE_FENCE = ("reached maximum value of sequence", "lseq_fence_")
SEQUENCE_DROPPED = ("NotFound", "Stopped")

MEASURE = ("--measure", "1s")


def discover(migration: Migration, *options: str) -> None:
    """Writes the plan, and answers its decisions if the application has any."""
    answers = migration.application.answers
    command = ("migrate", "discover", *MEASURE, *options)
    migration.lseq(*command, "-o", "plan.toml", status=1 if answers else 0)
    if answers:
        migration.lseq(*command, *answers, "--add-to", "plan.toml")


def ignore_framework_tables(migration: Migration) -> list[str]:
    """Returns the options that leave the framework's own tables out of the plan."""
    tables = migration.application.framework_tables
    return ["--ignore", ",".join(tables)] if tables else []


def seed_and_fence(migration: Migration, running: Release) -> None:
    """Runs the steps up to `verify`, none of which may disturb the running release."""
    migration.step("seed", "--execute")
    running.keeps_writing()
    check_announcement(migration.step("fence", *MEASURE, "--execute"))
    running.keeps_writing()
    migration.step("verify")


def cut_over(migration: Migration, *options: str) -> None:
    """Closes the source, and checks that a forgotten instance can store nothing."""
    check_announcement(migration.step("cutover", *MEASURE, *options, "--execute"))
    migration.step("verify")
    forgotten = migration.start("old")
    forgotten.wait_for_error()
    forgotten.stop(*AT_THE_FENCE, "lseq migrate")
    if forgotten.sales:
        raise Failure(f"the closed source issued {forgotten.sales[0]}")


def check_announcement(output: str) -> None:
    """Fails unless a step has named both tables outside its SQL."""
    comments = "".join(line for line in output.splitlines() if line.startswith("--"))
    if "customer" not in comments or "purchase" not in comments:
        raise Failure(f"a table whose inserts will fail is not named:\n{output}")


def roll_back(migration: Migration, new: Release) -> None:
    """Returns to the old release while the new one still holds reserved IDs."""
    new.keeps_writing()
    migration.step("rollback", "--execute")
    old = migration.start("old")
    old.keeps_writing(200)
    new.stop(*SEQUENCE_DROPPED)
    old.stop()


def walkthrough(migration: Migration) -> None:
    """The rows move to another database, so every table is fenced."""
    old = migration.start("old")
    old.keeps_writing()
    discover(migration, "--rows", "move")
    seed_and_fence(migration, old)
    new = migration.start("new", migration.new_database())
    new.keeps_writing()
    old.keeps_writing()
    # Skip a month of traffic, so that the old release runs into the boundary.
    psql(
        migration.source,
        "SELECT setval(seqrelid, seqmax - 200) FROM pg_sequence WHERE seqrelid::regclass::text"
        " ~ 'hibernate|shop'",
    )
    old.wait_for_error()
    old.stop(*AT_THE_FENCE)
    cut_over(migration)
    roll_back(migration, new)


def ids_first(migration: Migration) -> None:
    """The rows stay in PostgreSQL, where the old and new releases run side by side."""
    old = migration.start("old")
    old.keeps_writing()
    discover(migration, "--rows", "stay", *ignore_framework_tables(migration))
    seed_and_fence(migration, old)
    new = migration.start("new")
    new.keeps_writing()
    old.keeps_writing()
    migration.step("verify")
    old.stop()
    cut_over(migration)
    migration.application.install(migration.source, EXTRA_APPS="django.contrib.sessions")
    roll_back(migration, new)


def transitional_release(migration: Migration) -> None:
    """The rows stay in SQLite, where a release falls back to target IDs at cutover."""
    old = migration.start("old")
    old.keeps_writing()
    discover(migration, "--rows", "stay", *ignore_framework_tables(migration))
    seed_and_fence(migration, old)
    transitional = migration.start("transitional")
    transitional.keeps_writing()
    old.stop()
    cut_over(migration, "--in-use")
    transitional.keeps_writing()
    new = migration.start("new")
    new.keeps_writing()
    # Before a rollback, the guide has the transitional release deployed again.
    new.stop()
    transitional.keeps_writing()
    migration.step("rollback", "--execute")
    old = migration.start("old")
    old.keeps_writing(200)
    transitional.stop(*SEQUENCE_DROPPED)
    old.stop()
