# django psycopg: 10 rows of a model, some saved one by one, some in bulk
import django
from django.conf import settings

__file__ = "shop.py"
settings.configure(
    INSTALLED_APPS=["__main__"],
    DATABASES={
        "default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"},
        "ids": {
            "ENGINE": "django.db.backends.postgresql",
            "HOST": "127.0.0.1",
            "PORT": 7432,
            "NAME": "ids",
        },
    },
)
django.setup()
EXAMPLE from django.db
from django.db import connection

with connection.schema_editor() as editor:
    editor.create_model(Order)
for _ in range(5):
    Order().save()
Order.objects.bulk_create(Order() for _ in range(5))
print(*Order.objects.values_list("id", flat=True), sep="\n")
