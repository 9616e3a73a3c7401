# SPDX-License-Identifier: MIT
"""After a lock, each earlier object of a session has the values that a new query would give it.

    renewing.py    the steps; start here
    conflicts.py   compares objects with their rows
    filters.py     repeats the query of a relationship; only this file uses private members of SQLAlchemy
    replaced.py    refuses an edit of a value that a lock has replaced
    values.py      remembers the values that objects have loaded

They all import SQLAlchemy's ORM, and listen to it from the import of this package on.
"""

from . import filters, renewing, replaced, values

values.listen()
filters.listen()
renewing.listen()
replaced.listen()
