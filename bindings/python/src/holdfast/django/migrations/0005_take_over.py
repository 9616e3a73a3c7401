# SPDX-License-Identifier: MIT
"""Adds the routines of take-over."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0004_protected_tables"),)
