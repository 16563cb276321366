"""Stores rows until standard input ends, following the protocol in `application.py`."""

import os
import select
import sqlite3
import sys
from collections.abc import Callable
from functools import cache
from typing import Any

from django.core.management.base import BaseCommand, CommandParser
from django.db import DatabaseError, models
from lamport_seq import Client

from shop.models import Customer, Purchase


@cache
def generator(table: str) -> Callable[[], int]:
    """Returns the function that issues a table's IDs from the target."""
    return Client(os.environ["LSEQ_URL"], timeout=60).sequence(table, buffered=True).next_id


def save_old(row: models.Model) -> None:
    """Lets the database generate the ID."""
    row.save()


def save_new(row: models.Model) -> None:
    """Takes the ID from the target."""
    row.pk = generator(row._meta.db_table)()
    row.save(force_insert=True)


def save_transitional(row: models.Model) -> None:
    """Takes the ID from the target only if SQLite's fence rejects the row."""
    try:
        save_old(row)
    except DatabaseError as error:
        if getattr(error.__cause__, "sqlite_errorcode", None) != sqlite3.SQLITE_CONSTRAINT_TRIGGER:
            raise
        save_new(row)


RELEASES = {"old": save_old, "transitional": save_transitional, "new": save_new}


class Command(BaseCommand):
    """The `sell` command."""

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("release", choices=RELEASES)

    def handle(self, *args: Any, **options: Any) -> None:
        save = RELEASES[options["release"]]
        while not select.select([sys.stdin], [], [], 0.02)[0]:
            try:
                customer = Customer()
                save(customer)
                purchase = Purchase(customer=customer)
                save(purchase)
            except Exception as error:  # The test decides which failures are expected.
                print("error", repr(error), flush=True)
            else:
                print(customer.pk, purchase.pk, flush=True)
