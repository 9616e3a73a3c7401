# SPDX-License-Identifier: MIT
"""All that a lock does in Django. Start at database.py, which implements the interface of drivers/database.py."""
