# SPDX-License-Identifier: MIT
"""Adds the routines of protected tables."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0003_open_and_close"),)
