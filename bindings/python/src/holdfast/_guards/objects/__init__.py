# SPDX-License-Identifier: MIT
"""What a lock does to the objects that a session of SQLAlchemy has loaded before it.

    keeping.py    expire=False: the objects keep their values, and the first write to each is checked
    expiring.py   the default: all objects are expired
    joined.py     the default of a join on the session's Connection

The other modules serve these three. All of them import SQLAlchemy, so import this package only when it is needed.
"""

from . import expiring, joined, keeping, values

__all__ = ["expiring", "joined", "keeping", "values"]
