"""The entry of `INSTALLED_APPS`, which Django finds by the name of this module."""

from django.apps import AppConfig

from ._declarations import declare_apps


class _Config(AppConfig):
    name = "lamport_seq.django"
    label = "lamport_seq"

    def ready(self) -> None:
        declare_apps()
