# SPDX-License-Identifier: MIT
"""What Holdfast remembers about an open transaction."""
