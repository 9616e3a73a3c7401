# SPDX-License-Identifier: MIT
"""Corrects the page of the manual that the message of LK002 names."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0010_enter_leave"),)
