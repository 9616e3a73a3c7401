# SPDX-License-Identifier: MIT
"""Adds holdfast_begin_work and holdfast_end_work, and replaces the routines that have changed."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0011_restore_message"),)
