# SPDX-License-Identifier: MIT
"""Lets a rule on PostgreSQL be bound to its schema."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0008_transaction_lock"),)
