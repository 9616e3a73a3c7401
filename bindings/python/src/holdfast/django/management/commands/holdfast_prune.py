# SPDX-License-Identifier: MIT
from argparse import ArgumentParser
from typing import Any

from django.core.management.base import BaseCommand
from django.db import DEFAULT_DB_ALIAS, connections

import holdfast


class Command(BaseCommand):
    help = "Deletes Holdfast's expired marks, and guards that were unused for 8 days. Run it daily."

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument(
            "--database", default=DEFAULT_DB_ALIAS, choices=tuple(connections), help="The database to prune."
        )

    def handle(self, *args: Any, **options: Any) -> None:
        holdfast.prune_guards(connections[options["database"]])
