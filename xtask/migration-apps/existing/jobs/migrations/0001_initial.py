"""Creates the table of the unmanaged model."""

from django.db import migrations, models


class Migration(migrations.Migration):
    """Keeps the table's columns out of Django's state."""

    operations = (
        migrations.SeparateDatabaseAndState(
            database_operations=[
                migrations.CreateModel(
                    "Job",
                    [
                        ("id", models.BigAutoField(primary_key=True)),
                        ("order_id", models.BigIntegerField()),
                    ],
                )
            ],
            state_operations=[migrations.CreateModel("Job", [], {"managed": False})],
        ),
    )
