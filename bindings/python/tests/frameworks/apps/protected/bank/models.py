# SPDX-License-Identifier: MIT
from django.db import models


class Account(models.Model):
    balance = models.IntegerField(default=0)
    note = models.TextField(blank=True)
