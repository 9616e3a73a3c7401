# SPDX-License-Identifier: MIT
"""Keeps a lock from opening MySQL's snapshot, and lets pruning follow the rows that calls add."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0013_safe_defaults"),)
