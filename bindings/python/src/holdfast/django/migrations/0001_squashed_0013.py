# SPDX-License-Identifier: MIT
"""Creates the guards.

Django passes over this migration if a database has only some of those that it replaces. The next one then upgrades it.
"""

from .._installation import Installation


class Migration(Installation):
    dependencies = ()
    replaces = (
        ("holdfast", "0001_guards"),
        ("holdfast", "0002_join"),
        ("holdfast", "0003_open_and_close"),
        ("holdfast", "0004_protected_tables"),
        ("holdfast", "0005_take_over"),
        ("holdfast", "0006_lasting_rules"),
        ("holdfast", "0007_short_turns"),
        ("holdfast", "0008_transaction_lock"),
        ("holdfast", "0009_bound_rules"),
        ("holdfast", "0010_enter_leave"),
        ("holdfast", "0011_restore_message"),
        ("holdfast", "0012_begin_work"),
        ("holdfast", "0013_safe_defaults"),
    )
