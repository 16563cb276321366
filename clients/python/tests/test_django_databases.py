"""The Django integration with real databases, schema migrations and fences."""

import re
import sqlite3
from secrets import token_hex

import django
import psycopg
import pymysql
import pytest

from guide import TESTS, blocks
from project import DATABASES, IMPORTS, NEW_ID, ORDER, RAW_INSERT, TAG, Project, on

BIG = "django.db.models.BigAutoField"


def assert_no_counter(project: Project, insert: str = RAW_INSERT) -> None:
    errors = (psycopg.Error, pymysql.Error, sqlite3.Error)
    with pytest.raises(errors, match=r"not-null|'id' doesn't have a default|generates no IDs"):
        project.sql(insert)


@on(*DATABASES)
def test_a_new_table_is_left_without_a_counter(project: Project) -> None:
    project.models += TAG
    project.declare()
    assert project.check() == ["E002"] * 3
    project.follow_hints("create")
    project.migrate()
    assert_no_counter(project)
    project.settings["DEFAULT_AUTO_FIELD"] = BIG
    project.migrate()
    assert_no_counter(project)
    assert project.python(f"{NEW_ID}; Tag.objects.create().orders.add(1)") == "1"
    assert_no_counter(project, "INSERT INTO shop_tag_orders (tag_id, order_id) VALUES (2, 2)")
    assert set(project.check()) == {"W002"}
    project.follow_hints("alter")
    assert project.check() == []


@on("sqlite")
def test_a_project_without_the_app_keeps_a_counter_only_without_a_sequence(
    project: Project,
) -> None:
    project.settings["INSTALLED_APPS"] = ["shop"]
    project.models = f"@lseq_id{ORDER}@lseq_id{TAG}"
    project.store.lseq("create", "shop_order")
    assert "shop_tag keeps its own counter" in project.migrate()
    assert_no_counter(project)
    project.sql("INSERT INTO shop_tag DEFAULT VALUES")


@on(*DATABASES)
def test_the_hint_removes_an_open_counter(project: Project) -> None:
    project.models += TAG
    project.migrate()
    project.sql(RAW_INSERT, "DELETE FROM shop_order")
    project.models = "@lseq_id" + project.models
    assert project.check() == ["E002"]
    assert "lseq create" not in project.report
    project.store.lseq("create", "shop_order")
    assert project.check() == ["E003"], "only the counter remembers the deleted row"
    project.store.lseq("advance", "shop_order", "--above=1")
    assert project.check() == ["W004"]
    project.sql(*project.report.split("\n\t\t")[1:])
    assert_no_counter(project)
    assert project.check() == []


@on(*DATABASES)
def test_fences_are_seen_and_outlast_schema_changes(project: Project) -> None:
    project.models += TAG
    project.migrate()
    project.fence()
    project.models = f"@lseq_id{ORDER}    extra = models.IntegerField(default=0)\n@lseq_id{TAG}"
    project.migrate()
    assert project.check() == ["E006"]
    assert "shop_tag_orders is not declared" in project.report
    project.declare()
    insert = "print(Tag.objects.create().orders.create().pk)"
    project.python(insert)
    project.cut_over()
    assert int(project.python(insert)) > 100
    assert project.sql("SELECT count(*) FROM shop_tag_orders") == [(2,)]
    assert project.check() == []


@on("postgres", "mysql")
def test_a_table_whose_rows_move_keeps_its_counter(project: Project) -> None:
    project.settings["INSTALLED_APPS"] = ["shop"]
    project.migrate()
    project.discover(rows="move")
    project.fence()
    assert project.check() == []


@on("mysql")
def test_a_user_who_cannot_see_triggers_gets_a_warning(project: Project) -> None:
    project.migrate()
    project.fence()
    project.declare()
    user = f"lseq_{token_hex(4)}"
    project.sql(f"CREATE USER {user}", f"GRANT SELECT, INSERT ON * TO {user}")
    try:
        project.database |= {"USER": user, "PASSWORD": ""}
        assert project.check() == ["W003"]
    finally:
        project.sql(f"DROP USER {user}")


def test_fences_of_earlier_releases_need_a_declaration(project: Project) -> None:
    project.migrate()
    project.seed()
    project.sql(
        "ALTER SEQUENCE shop_order_id_seq MAXVALUE 100",
        "ALTER SEQUENCE django_migrations_id_seq MAXVALUE 100",
        "COMMENT ON SEQUENCE django_migrations_id_seq IS '[lseq: before the fence NO MAXVALUE]'",
    )
    assert project.check() == ["E006", "E006"]


def test_a_table_can_return_to_its_counter(project: Project) -> None:
    project.models += TAG
    project.migrate()
    project.fence()
    project.lseq |= {"APPS": "*", "EXCLUDED_TABLES": ["shop_order"]}
    assert project.check() == ["E006"]
    project.step("rollback", "--only=shop_order", "--execute")
    project.plan.write_text(re.sub(r'(?m)^"?shop_order"? = .*', "", project.plan.read_text()))
    options = ("--add-to", str(project.plan), "--ignore=shop_order", "--headroom=100")
    project.store.lseq("migrate", "discover", *options)
    project.cut_over()
    project.sql(RAW_INSERT)
    assert project.check() == []


def test_a_tenants_counter_inside_a_block_is_reported(project: Project) -> None:
    project.migrate()
    project.sql(
        "CREATE SCHEMA acme",
        "CREATE TABLE acme.shop_order (LIKE shop_order INCLUDING ALL)",
        "SELECT setval('acme.shop_order_id_seq', 5)",
    )
    project.fence()
    [name] = re.findall(r'(?m)^"?([\w.]+)"? = . start_value = 101,', project.plan.read_text())
    project.models = f"@lseq_id({name!r}, buffered=False){ORDER}"
    project.python(NEW_ID)
    assert project.check() == ["E003"]
    assert "it issued 102, but the table's counter reaches 105" in project.report


@on("mysql", "sqlite")
def test_a_counter_of_another_entry_must_be_closed(project: Project) -> None:
    project.models += "class Refund(models.Model): pass"
    project.migrate()
    project.fence()
    project.models = project.models.replace("class", "@lseq_id('shop_order')\nclass")
    assert project.check() == ["W005"]
    project.cut_over()
    assert project.check() == []


def test_a_table_fence_rejects_a_declaration(project: Project) -> None:
    project.migrate()
    project.discover(rows="move")
    project.fence()
    project.declare()
    assert project.check() == ["E008"]


def test_tenants_can_share_a_counter(project: Project) -> None:
    page = (TESTS.parents[2] / "docs/reference/migration-reference.md").read_text()
    share = blocks("sql", page.partition("# Tenant schemas")[2])[0]
    project.migrate()
    project.sql(
        "CREATE SCHEMA acme",
        "CREATE TABLE acme.shop_order (LIKE shop_order INCLUDING ALL)",
        "INSERT INTO acme.shop_order (n) SELECT generate_series(1, 500)",
        share.replace("orders", "shop_order"),
    )
    project.discover()
    project.plan.write_text(project.plan.read_text().replace("shop_order_id_seq =", "shop_order ="))
    project.fence()
    project.declare()
    assert project.check() == []
    project.sql("CREATE SCHEMA other", "CREATE TABLE other.shop_order (id serial)")
    assert project.check() == ["W006"]
    assert "DROP" not in project.report
    project.lseq["READ_ONLY_TABLES"] = ["other.shop_order"]
    assert project.check() == []


@pytest.mark.parametrize("is_new", [False, True])
def test_historical_models_use_the_sequences_of_today(project: Project, is_new: bool) -> None:
    project.models += TAG + "class Gone(models.Model): pass"
    if is_new:
        project.python("call_command('makemigrations')")
        for name in ("shop_order", "shop_tag", "shop_tag_orders"):
            project.store.lseq("create", name, "--start=101")
    else:
        project.migrate()
        project.fence()
        project.cut_over()
    project.declare()
    project.add_migration("""
        migrations.RunPython(lambda apps, _: [
            apps.get_model("shop.Gone").objects.create(),
            apps.get_model("shop.Tag").objects.create().orders.create(),
        ], lambda apps, _: apps.get_model("shop.Order").objects.create())""")
    project.add_migration("""
        migrations.DeleteModel("Gone"),
        migrations.RenameModel("Order", "Sale"),
        migrations.RenameField("Sale", "id", "key"),
        migrations.RenameField("Tag", "orders", "sales"),
        migrations.CreateModel("Order", [("id", models.AutoField(primary_key=True))]),
        migrations.RunPython(lambda apps, _: apps.get_model("shop.Order").objects.create(), print),
    """)
    project.models = (
        (ORDER + "    key = models.AutoField(primary_key=True)" + TAG)
        .replace("Order", "Sale")
        .replace("orders", "sales")
    )
    project.models += "@lseq_id('orders')\nclass Order(models.Model): pass\n"
    through = 'lseq_id("shop_tag_orders")(Tag.sales.through)'
    if not is_new:
        assert project.check() == ["E005", "E005", "W008"]
        assert through in project.report
    project.models = f"@lseq_id('shop_order'){project.models}{through}"
    project.python("call_command('migrate')")
    assert project.sql("SELECT id, tag_id, sale_id FROM shop_tag_sales") == [(101, 101, 101)]
    assert project.sql("SELECT id FROM shop_order") == [(5001,)]
    assert project.check() == []
    project.python("call_command('migrate', 'shop', '0001')")
    assert project.sql("SELECT count(*) FROM shop_order WHERE id BETWEEN 101 AND 5000") == [(2,)]


@on("postgres", "mysql", "sqlite")
def test_resets_never_set_a_counter_back(project: Project) -> None:
    project.models += TAG
    project.migrate()
    project.python("Order.objects.create().delete(); Tag.objects.create()")
    project.discover("--table=shop_order")
    project.fence()
    project.models = "@lseq_id" + project.models
    reset = """
from django.core.management.color import no_style
ops, sequences = connection.ops, connection.introspection.sequence_list()
call_command('flush', interactive=False)
print(Tag.objects.create().pk)
ops.execute_sql_flush(ops.sequence_reset_sql(no_style(), [Order]))
ops.execute_sql_flush(ops.sequence_reset_by_name_sql(no_style(), sequences))"""
    assert project.python(reset) == "1"
    assert project.sql(RAW_INSERT, "SELECT id FROM shop_order") == [(2,)]


@on("sqlite")
def test_a_strict_sequence_keeps_its_order(project: Project) -> None:
    project.store.lseq("create", "shop_order", "--strict")
    project.declare()
    project.migrate()
    other = f"Client({project.store.serve().url!r}, timeout=60).sequence('shop_order')"
    turns = f"for _ in range(5): {NEW_ID}; print({other}.next_id())"
    ids = project.python(f"from lamport_seq import Client\n{turns}")
    assert list(map(int, ids.split())) == list(range(1, 11))


def declare_versions(project: Project, *options: str) -> None:
    """Installs django-reversion, whose versions get a sequence with these options."""
    django_apps = ["django.contrib.auth", "django.contrib.contenttypes"]
    project.settings["INSTALLED_APPS"] += [*django_apps, "reversion"]
    project.models += "import reversion; reversion.register(Order)"
    project.lseq["APPS"] = ["reversion"]
    project.store.lseq("create", "reversion_revision", "--strict", "--type=int")
    project.store.lseq("create", "reversion_version", "--type=int", *options)


@on("sqlite")
@pytest.mark.parametrize("options", [(), ("--strict", "--increment=-1")])
def test_unordered_versions_fail_the_check(project: Project, options: tuple[str, ...]) -> None:
    declare_versions(project, *options)
    assert project.check() == ["E010"], project.report


@on("sqlite")
def test_a_strict_sequence_keeps_versions_in_order(project: Project) -> None:
    declare_versions(project, "--strict")
    project.migrate()
    assert project.check() == [], project.report

    servers = [project.server, project.store.serve("--wait", "60s"), project.server]
    for n, server in enumerate(servers, start=1):
        project.lseq["URLS"] = [server.url]
        project.python(f"with reversion.create_revision(): Order(pk=1, n={n}).save()")
    newest = "reversion.models.Version.objects.get_for_model(Order).first()"
    assert project.python(f"print({newest}.field_dict['n'])") == "3"


@on("sqlite")
def test_a_declared_field_with_a_database_default_fails_the_check(project: Project) -> None:
    project.store.lseq("create", "shop_order_number", "--per-key")
    project.models = ORDER + "    number = NumberField(per='n', db_default=1)"
    assert project.check() == ["E009"], project.report
    project.models = ORDER + "    number = NumberField(per='n')"
    assert project.check() == [], project.report


@on("sqlite")
def test_a_misspelled_setting_is_reported(project: Project) -> None:
    project.lseq |= {"APPS": ["shops"], "EXCLUDED_TABLES": ["shop.Order"]}
    assert project.check() == ["W007", "W007"]
    project.lseq["APP"] = "*"
    assert "unknown key 'APP'" in project.python("", status=1)


@on("postgres", "sqlite")
def test_development_needs_no_server(project: Project) -> None:
    project.models += "    number = NumberField(per='n')"
    project.settings["INSTALLED_APPS"] += ["django.contrib.contenttypes"]
    project.settings |= {"DEBUG": True, "LSEQ": {"APPS": "*", "DEVELOPMENT": True}}
    project.migrate()
    assert project.python(f"{NEW_ID}; print(Order.objects.create().number)") == "1\n2"
    assert project.check() == ["E001"]
    project.settings["DEBUG"] = False
    assert "DEBUG is off" in project.python(NEW_ID, status=1)
    project.settings["LSEQ"] = project.lseq
    assert "W004" in project.check()


def test_development_refuses_other_databases(project: Project) -> None:
    project.migrate()
    project.fence()
    project.cut_over()
    project.settings |= {"DEBUG": True, "LSEQ": {"APPS": "*", "DEVELOPMENT": True}}
    project.migrate()
    assert "not a development database" in project.python(NEW_ID, status=1)
    project.sql("CREATE TABLE lseq_development (unused integer)")
    assert project.python(NEW_ID) == "1"


@on("mariadb")
def test_another_column_that_calls_a_mariadb_sequence(project: Project) -> None:
    project.sql(
        "CREATE SEQUENCE a",
        "CREATE TABLE shop_order (id int AUTO_INCREMENT PRIMARY KEY, n int,"
        " number bigint DEFAULT nextval(a))",
    )
    project.models = f"@lseq_id('{project.database['NAME']}.shop_order.id')" + ORDER
    project.fence()
    assert project.check() == ["E006"], project.report
    project.cut_over()
    assert project.check() == ["E006"], project.report


def tracking_trigger(project: Project) -> list[str]:
    """Returns the statements after which each order also inserts an event."""
    trigger = "CREATE TRIGGER track AFTER INSERT ON shop_order FOR EACH ROW"
    body = "BEGIN INSERT INTO shop_event (n) VALUES (NEW.n);"
    if not project.url.startswith("postgres"):
        return [f"{trigger} {body} END"]
    return [
        f"CREATE FUNCTION track() RETURNS trigger LANGUAGE plpgsql AS '{body} RETURN NULL; END'",
        f"{trigger} EXECUTE FUNCTION track()",
    ]


def declare_events(project: Project) -> None:
    project.models += ORDER.replace("Order", "Event")
    project.declare()
    for name in ("shop_order", "shop_event"):
        project.store.lseq("create", name)


@on("postgres", "mysql", "sqlite")
def test_a_new_table_that_a_trigger_fills_keeps_its_counter(project: Project) -> None:
    declare_events(project)
    project.python("call_command('makemigrations')")
    project.add_migration(f"migrations.RunSQL({tracking_trigger(project)})")
    assert "shop_event keeps its own counter" in project.python(
        f"call_command('migrate'); {NEW_ID}"
    )
    assert project.sql("SELECT id FROM shop_event") == [(1,)]
    assert_no_counter(project)
    assert project.check() == ["E007"]
    project.lseq["EXCLUDED_TABLES"] = ["shop_event"]
    assert project.check() == []


def test_a_trigger_that_needs_a_missing_counter_is_reported(project: Project) -> None:
    declare_events(project)
    project.migrate()
    function, trigger = tracking_trigger(project)
    project.sql(function, trigger)
    assert project.check() == ["E008"]
    harmless = "audit.shop_event (n) VALUES (1); /* INSERT INTO shop_event (n) */"
    harmless += "INSERT INTO shop_event (id, n) VALUES (NEW.id, "
    function = function.replace("shop_event (n) VALUES (", harmless)
    project.sql(function.replace("CREATE", "CREATE OR REPLACE"))
    assert project.check() == []


@on("postgres", "mysql", "sqlite")
def test_every_fenced_counter_needs_a_replacement(project: Project) -> None:
    project.models += "class Job(models.Model): pass"
    project.migrate()
    project.fence()
    project.declare()
    project.models = f"{ORDER}    class Meta: managed = False"
    assert project.check() == ["E006", "W008"]
    project.models = "@lseq_id" + project.models
    project.lseq["READ_ONLY_TABLES"] = ["shop_job"]
    assert project.check() == []


@on("sqlite")
def test_the_order_warning_needs_no_sequence(project: Project) -> None:
    project.models += "    class Meta: ordering = ['-pk']"
    project.declare()
    assert project.check() == ["E002", "W001"]
    assert "`--strict shop_order`" in project.report


@on("sqlite")
def test_a_second_database_fails_the_check_only_if_it_is_named(project: Project) -> None:
    project.settings["DATABASES"]["reports"] = project.database | {"NAME": "reports.db"}
    project.migrate()
    project.python(
        "call_command('migrate', database='reports'); Order.objects.using('reports').create(id=500)"
    )
    project.fence()
    project.declare()
    assert project.check() == ([] if django.VERSION < (6, 1) else ["W006"])
    assert project.check("reports") == ["E003"]
    assert "in the database 'reports'" in project.report


@on("sqlite")
@pytest.mark.parametrize("after", ["0001_initial", "0002_next"])
def test_a_model_that_moves_to_another_app_keeps_its_sequence(project: Project, after: str) -> None:
    project.store.lseq("create", "shop_order")
    project.declare()
    project.migrate()
    project.add_migration(
        "migrations.SeparateDatabaseAndState([], [migrations.DeleteModel('Order')])"
    )
    directory = project.store.directory / "sales/migrations"
    directory.mkdir(parents=True)
    (directory / "__init__.py").touch()
    (directory / "0001_move.py").write_text(f"""{IMPORTS}
fields = [("id", models.AutoField(primary_key=True)), ("n", models.IntegerField(default=0))]
create = migrations.CreateModel("Order", fields, dict(db_table="shop_order"))

class Migration(migrations.Migration):
    dependencies = [("shop", "{after}")]
    operations = [
        migrations.SeparateDatabaseAndState([], [create]),
        migrations.AlterModelTable("Order", None),
    ]""")
    project.settings["INSTALLED_APPS"] += ["sales"]
    project.lseq["APPS"] = "*"
    project.models += "    class Meta: app_label = 'sales'"
    assert project.check() == ["E005"]
    assert '`@lseq_id("shop_order")`' in project.report
