"""A job library like Procrastinate, whose model only shows rows that its own SQL inserts."""

from django.db import connection, models


class Job(models.Model):
    """A queued job."""

    order_id = models.BigIntegerField()

    class Meta:
        managed = False


def enqueue(order: int) -> None:
    """Queues a job, which takes its ID from the table's counter."""
    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO jobs_job (order_id) VALUES (%s)", [order])
