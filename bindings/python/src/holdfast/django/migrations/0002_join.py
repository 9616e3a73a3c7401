# SPDX-License-Identifier: MIT
"""Adds the routines of join(), once_in() and timeout=."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0001_guards"),)
