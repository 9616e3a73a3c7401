# SPDX-License-Identifier: MIT
"""Takes and releases a lock with the Python package, for LanguagePairs of subjects.py."""

import sys

import holdfast

store = holdfast.Store(input().split()[1])
print("ok", flush=True)
for line in sys.stdin:
    _command, name, _threads, times = line.split()[:4]
    for _ in range(int(times)):
        with store.lock(name):
            pass
    print("ok", flush=True)
