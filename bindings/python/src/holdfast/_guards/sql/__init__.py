# SPDX-License-Identifier: MIT
"""The library's statements, and the values that go into them."""
