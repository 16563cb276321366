"""Creates the tables."""

from django.db import migrations, models


class Migration(migrations.Migration):
    """Neither model has a field beside its key."""

    operations = tuple(
        migrations.CreateModel(
            name,
            [
                (
                    "id",
                    models.BigAutoField(
                        auto_created=True, primary_key=True, serialize=False, verbose_name="ID"
                    ),
                )
            ],
        )
        for name in ("Currency", "Invoice")
    )
