# SPDX-License-Identifier: MIT
"""The interface `Database`, and its adapters for bare drivers. Each dialect has one file."""
