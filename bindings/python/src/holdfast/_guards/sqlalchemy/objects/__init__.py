# SPDX-License-Identifier: MIT
"""After a lock, each earlier object of a session has the values that a new query would give it.

    renewing.py      the steps; start here
    conflicts.py     compares objects with their rows
    outdated.py      fails the work that uses an object whose row has a new version, or is gone
    early_checks.py  fails the work that has checked such an object only before the lock
    filters.py       repeats the query of a relationship
    origins.py       remembers from which schema and bind an object was loaded
    own_sql.py       remembers which tables the session has changed past its objects
    row_locks.py     remembers which objects may have been loaded with FOR UPDATE
    reloads.py       remembers a session's last reload, which may spare the next one
    replaced.py      refuses an edit of a value that a lock has replaced
    values.py        remembers the values that objects have loaded
    events.py        tells these parts of each load and each write

They all import SQLAlchemy's ORM, and listen to it from the import of this package on.
"""

from . import events, reloads, renewing, values

__all__ = ["reloads", "renewing", "values"]

events.listen()
