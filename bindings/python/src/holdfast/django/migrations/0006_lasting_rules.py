# SPDX-License-Identifier: MIT
"""Lets a rule notice a lost column, and check the lock of an insert."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0005_take_over"),)
