# SPDX-License-Identifier: MIT
import sys

from bank.models import Account
from django.core.management import BaseCommand
from django.db import transaction
from services import transfer


class Command(BaseCommand):
    def add_arguments(self, parser):
        parser.add_argument("--hang", action="store_true")

    def handle(self, hang, **options):
        if not hang:
            transfer(*Account.objects.order_by("pk"), 1)
            return
        with transaction.atomic():
            transfer(*Account.objects.order_by("pk"), 50)
            print("holding", flush=True)
            sys.stdin.read()
