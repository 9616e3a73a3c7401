# SPDX-License-Identifier: MIT
"""Counts what the C library cannot see, and sums the figures of stores and of processes."""
