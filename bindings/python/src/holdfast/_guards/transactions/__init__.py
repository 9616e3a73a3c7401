# SPDX-License-Identifier: MIT
"""The steps of transaction(), join(), lock_in() and once_in(), for any adapter."""
