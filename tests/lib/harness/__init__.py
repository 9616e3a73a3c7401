# SPDX-License-Identifier: MIT
"""What the tests and benchmarks in Python share: private servers, polling, a TCP relay, and distance (link.py).

Each folder that imports this package has a symbolic link to it, so no program has to set a search path:

    ln -sr tests/lib/harness tests/cli/

The package needs only the standard library of Python 3.9. Polling and the relay also work on Windows.
"""

from .loader import preloading
from .polling import PATIENCE, happens, until
from .relay import Connection, Relay
from .servers import RedisServer, reserved_port, server, server_and_kubeconfig

__all__ = [
    "PATIENCE",
    "Connection",
    "RedisServer",
    "Relay",
    "happens",
    "preloading",
    "reserved_port",
    "server",
    "server_and_kubeconfig",
    "until",
]
