# SPDX-License-Identifier: MIT
"""Checks that warn of, refuse or prevent a use of a library which would escape the lock."""
