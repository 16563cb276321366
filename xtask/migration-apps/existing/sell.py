"""Stores rows until standard input ends, following the protocol in `application.py`."""

import os
import select
import sys

import django
from django.apps import apps
from django.db import transaction

os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
django.setup()
Order = apps.get_model("shop.Order")

while not select.select([sys.stdin], [], [], 0.02)[0]:
    item = os.urandom(8).hex()
    try:
        with transaction.atomic():
            first = Order.objects.create(item="lamp")
            Order.objects.bulk_create([Order(item=item)], ignore_conflicts=first.pk % 3 == 0)
        # A bulk insert does not always return its keys.
        second = Order.objects.get(pk__gt=first.pk, item=item)
    except Exception as error:  # The test decides which failures are expected.
        print("error", repr(error), flush=True)
    else:
        print(first.pk, second.pk, flush=True)
