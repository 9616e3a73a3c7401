# SPDX-License-Identifier: MIT
"""Creates the guards."""

from .._installation import Installation


class Migration(Installation):
    dependencies = ()
