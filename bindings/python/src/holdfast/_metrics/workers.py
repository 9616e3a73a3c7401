# SPDX-License-Identifier: MIT
"""Sums the figures of processes that share a folder.

Each process takes the first free slot, by locking that byte of one file, and keeps its figures in the slot's own file.
The system frees the byte when the process dies. The slot's gauges then no longer count, and its next owner continues
its counters. So no counter falls, the files do not pile up, and no process ever waits for another.
"""

import atexit
import fcntl
import functools
import json
import multiprocessing.util
import os
import threading
from contextlib import suppress
from itertools import count
from pathlib import Path

from .. import _green
from .process import at_first_use, this_process
from .tally import Figures, Tally, counters_of, total_of

_PAUSE_S = 1

_workers: dict[tuple[Path, int], _Worker] = {}  # by folder and process


class _Worker:
    def __init__(self, folder: Path) -> None:
        self._folder, self._pid = folder, os.getpid()
        self._mutex = threading.RLock()
        self._locks: int | None = None  # never closed, which would free the slot
        self._slot: int | None = None
        self._tally, self._seen, self._written = Tally(), Figures(), Figures()

    def start(self) -> None:
        atexit.register(self.publish)
        if multiprocessing.parent_process():  # such a worker may skip atexit; this runs after its stores are closed
            multiprocessing.util.Finalize(None, self.publish, exitpriority=-1001)
        with suppress(RuntimeError):  # without a thread, a scrape and the exit still publish
            threading.Thread(target=self._run, name="holdfast-metrics", daemon=True).start()

    def publish(self) -> None:
        if self._pid != os.getpid():
            return
        try:
            with self._mutex:
                self._write()
        except OSError as error:
            text = "this process is missing from the metrics; check PROMETHEUS_MULTIPROC_DIR: %s"
            this_process().without_store.log.warning(text, error)

    def read_all(self) -> Figures:
        """Even this process's figures come from its file, so that the next scrape cannot find less."""
        self.publish()
        numbers = [path.stem.removeprefix("holdfast-") for path in self._folder.glob("holdfast-*.json")]
        with self._mutex:
            return total_of(self._read(int(number)) for number in numbers if number.isdecimal())

    def _run(self) -> None:
        while self._pid == os.getpid():  # under gevent this is a greenlet, which a forked child inherits
            self.publish()
            if _green.library():
                _green.sleep_as_daemon(_PAUSE_S)
            else:
                threading.Event().wait(_PAUSE_S)

    def _file_of(self, slot: int) -> Path:
        return self._folder / f"holdfast-{slot}.json"

    def _write(self) -> None:
        if self._slot is None:
            slot = next(slot for slot in count() if self._try_lock(slot, fcntl.LOCK_EX))
            self._tally, self._slot = Tally(counters_of(_load(self._file_of(slot)))), slot
        gauges = self._tally.follow(this_process().read(), self._seen)
        figures, file = total_of([gauges, self._tally.counters]), self._file_of(self._slot)
        if dict(figures) != dict(self._written) or not file.exists():
            _save(file, figures)
            self._written = figures

    def _read(self, slot: int) -> Figures:
        figures = _load(self._file_of(slot))
        if slot == self._slot or not self._try_lock(slot, fcntl.LOCK_SH):
            return figures
        self._try_lock(slot, fcntl.LOCK_UN)
        return counters_of(figures)

    def _try_lock(self, slot: int, operation: int) -> bool:
        """Unlike a lock of flock(), this one does not pass to a forked child."""
        if self._locks is None:
            self._locks = os.open(self._folder / "holdfast.lock", os.O_RDWR | os.O_CREAT, 0o666)
        try:
            fcntl.lockf(self._locks, operation if operation == fcntl.LOCK_UN else operation | fcntl.LOCK_NB, 1, slot)
        except BlockingIOError, PermissionError:
            return False
        return True


def _save(file: Path, figures: Figures) -> None:
    draft = file.with_suffix(".new")
    draft.write_bytes(json.dumps(list(figures.items())).encode())  # a fork could interrupt the import of a codec
    draft.replace(file)


def _load(file: Path) -> Figures:
    try:
        return Figures({(family, label): value for (family, label), value in json.loads(file.read_bytes())})
    except FileNotFoundError, ValueError:  # a crash of the machine may have left it empty
        return Figures()


def _worker_in(folder: Path) -> _Worker:
    new = _Worker(folder)
    worker = _workers.setdefault((folder, os.getpid()), new)
    if worker is new:
        worker.start()
    return worker


@functools.cache
def share_in(folder: Path) -> None:
    """Let this process and its forked children publish their figures. One that has none gets no thread."""
    at_first_use(functools.partial(_worker_in, folder))


def read_all(folder: Path) -> Figures:
    return _worker_in(folder).read_all()
