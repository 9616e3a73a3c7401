# SPDX-License-Identifier: MIT
"""Runs the holdfast command that comes with the package."""

from _holdfast_command import main

if __name__ == "__main__":
    main()
