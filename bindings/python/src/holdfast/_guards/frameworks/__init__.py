# SPDX-License-Identifier: MIT
"""What the adapters for Django and SQLAlchemy share."""
