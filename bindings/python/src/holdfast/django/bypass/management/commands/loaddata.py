# SPDX-License-Identifier: MIT
from typing import Any

from django.core.management.commands import loaddata

from holdfast.django.bypass import bypass


class Command(loaddata.Command):
    def handle(self, *args: Any, **options: Any) -> None:
        with bypass(options["database"]):
            super().handle(*args, **options)
