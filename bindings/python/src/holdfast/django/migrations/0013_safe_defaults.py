# SPDX-License-Identifier: MIT
"""Lets the schema prune itself, binds the rules of PostgreSQL, and turns take-over on for a store's locks."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0012_begin_work"),)
