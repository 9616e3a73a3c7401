# SPDX-License-Identifier: MIT
"""Adds the routines that open and close a transaction's guard and mark."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0002_join"),)
