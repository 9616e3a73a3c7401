# SPDX-License-Identifier: MIT
"""Guarded access to files and to Redis."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
lazy import inspect

from .. import _native
from .._errors import Stale
from .._metrics.meter import Meter
from .refusals import raise_if_refusal
from .transactions.outcomes import count_refusal

Path = str | bytes | os.PathLike[str]


class Stamped:
    """Guarded access to files and to Redis, for a lock or a job that has a stamp."""

    @property
    def name(self) -> str:
        raise NotImplementedError

    @property
    def stamp(self) -> str:
        raise NotImplementedError

    def _meter(self) -> Meter:
        raise NotImplementedError

    @contextmanager
    def _counting_refusal(self) -> Iterator[None]:
        try:
            yield
        except Stale as refusal:
            count_refusal(self._meter(), refusal)
            raise

    def read(self, path: Path) -> bytes:
        """Guard the file at `path`, and return its content.

        From now on, the guard refuses earlier holders of the lock. It does so even if the file is missing, in which
        case this call raises FileNotFoundError.

        Raises:
            Stale: A later holder of the lock has used the file.
            Unsupported: The grant has no stamp, or the system is Windows.
        """
        with self._counting_refusal():
            _native.guard_file(os.fsencode(path), self.stamp, None)
        with open(path, "rb") as file:
            return file.read()

    def replace(self, path: Path, data: bytes | str) -> None:
        """Guard the file at `path`, and replace or create it with `data`, atomically and durably.

        Text is written as UTF-8. If the new content depends on the old one, get the old one with `read()`.

        Raises:
            Stale: A later holder of the lock has used the file. Nothing was written.
            Unsupported: The grant has no stamp, or the system is Windows.
        """
        content = data.encode() if isinstance(data, str) else bytes(memoryview(data))
        with self._counting_refusal():
            _native.guard_file(os.fsencode(path), self.stamp, content)

    def redis(self, client: Any, command: str, key: str | bytes, *arguments: str | bytes | float) -> Any:
        """Run one command of Redis under the guard, and return the server's reply. Send your reads this way too.

            lock.redis(client, "SET", "count", 5)

        redis-py does not convert the reply as it would for its own method of that command.

        Args:
            client: A blocking client of redis-py. A pipeline or an async client raises TypeError.
            command: The command's name, such as "GET".
            key: The key on which the command works.
            arguments: The arguments that follow the key.

        Raises:
            Stale: A later holder of the lock has used this server. The command has not run.
            Unsupported: The grant has no stamp, or the server may evict the guard's key.
        """
        if (
            not hasattr(client, "eval")
            or hasattr(client, "multi")
            or inspect.iscoroutinefunction(client.execute_command)
        ):
            raise TypeError("redis() needs a blocking client of redis-py, and neither a pipeline nor an async client")
        script = client.register_script(_native.guard_statement("redis", "guard"))
        try:
            return script([key], [self.stamp, *command.split(), key, *arguments])
        except Exception as error:
            with self._counting_refusal():
                raise_if_refusal(error, self.name)
            raise
