# SPDX-License-Identifier: MIT
from typing import Any

from django.core.management.commands import flush

from holdfast.django.bypass import bypass


class Command(flush.Command):
    def handle(self, *args: Any, **options: Any) -> None:
        with bypass(options["database"]):
            super().handle(*args, **options)
