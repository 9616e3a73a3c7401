# SPDX-License-Identifier: MIT
"""Adds holdfast_enter and holdfast_leave on MySQL."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0009_bound_rules"),)
