# SPDX-License-Identifier: MIT
"""The adapters for Django and SQLAlchemy."""
