# SPDX-License-Identifier: MIT
"""Helpers that know no database."""
