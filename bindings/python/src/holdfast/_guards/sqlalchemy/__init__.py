# SPDX-License-Identifier: MIT
"""All that a lock does in SQLAlchemy. Start at database.py, which implements the interface of drivers/database.py."""
