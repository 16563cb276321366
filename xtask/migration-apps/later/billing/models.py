"""The app that a release adds after the cutover."""

from django.db import models


class Currency(models.Model):
    """A fixture supplies the first rows."""


class Invoice(models.Model):
    """A data migration supplies the first rows."""
