# SPDX-License-Identifier: MIT
"""Adds the routine for lock_in()."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0007_short_turns"),)
