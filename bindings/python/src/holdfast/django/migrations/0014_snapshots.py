# SPDX-License-Identifier: MIT
"""Keeps a lock from opening MySQL's snapshot, lets pruning follow the added rows, and closes the tables to the web."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0001_squashed_0013"),)
