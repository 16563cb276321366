from django.test import override_settings
from django.test.runner import DiscoverRunner

from lamport_seq.testing import FakeClient


class Runner(DiscoverRunner):
    def run_tests(self, *args, **kwargs):
        with override_settings(IDS=FakeClient()):
            return super().run_tests(*args, **kwargs)
