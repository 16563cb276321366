"""Inserts rows into every table of any release."""

from secrets import token_hex

from django.apps import apps
from django.contrib.auth.models import Group, Permission, User
from django.contrib.contenttypes.models import ContentType
from django.db import connection
from jobs.models import enqueue


def write() -> None:
    """Fails unless every table, apart from Django's history, gets new rows."""
    before = _count_rows()
    # Several rows run into any fixed keys that lie just ahead of a generator.
    for name in (token_hex(8) for _ in range(10)):
        kind = ContentType.objects.create(app_label="other", model=name)
        permission = Permission.objects.create(content_type=kind, codename=name)
        user, group = User.objects.create(username=name), Group.objects.create(name=name)
        group.permissions.add(permission)
        user.user_permissions.add(permission)
        user.groups.add(group)
        for model in apps.get_models():
            if model._meta.app_label in ("shop", "billing"):
                enqueue(model._default_manager.create().pk)
    unchanged = [table for table, rows in _count_rows().items() if rows == before[table]]
    assert unchanged == ["django_migrations"], unchanged


def _count_rows() -> dict[str, int]:
    counts = {}
    with connection.cursor() as cursor:
        for table in connection.introspection.table_names():
            cursor.execute(f"SELECT count(*) FROM {table}")
            [(counts[table],)] = cursor.fetchall()
    return counts
