# SPDX-License-Identifier: MIT
"""Lets take-over spare a slow reader, and a new rule wait in turns."""

from .._installation import Installation


class Migration(Installation):
    dependencies = (("holdfast", "0006_lasting_rules"),)
