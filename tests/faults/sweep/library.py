# SPDX-License-Identifier: MIT
"""The C API of any build, through ctypes. Times are in seconds."""

import ctypes
import time
from ctypes import byref, c_bool, c_char, c_char_p, c_int, c_int64, c_size_t, c_uint32, c_void_p

OK, BUSY, CANCELLED, LOST, DONE, GAVE_UP = 0, 1, 2, 3, 6, 8
OK_OR_PENDING = OK, -4, -5, -6, -7  # after these failures, the client retries a release in the background
OWNER_HANDLE, TOKEN_SIZE = 1, 2048
ZONE = f"{12 - time.gmtime().tm_hour:+03}:00"  # it is noon there, so no day ends during a sweep


def structure(**fields):
    return type("Structure", (ctypes.Structure,), {"_fields_": list(fields.items())})


Holder = structure(texts=c_char * 192, pid=c_int64, since_ms=c_int64, left_ms=c_int64)
Error = structure(status=c_int, sys=c_int, text=c_char * 400, holder=Holder)
Period = structure(label=c_char * 32, times=c_int64 * 2, name=c_char * 1025)
Job = structure(name=c_void_p, name_len=c_size_t, every=c_char * 16, begun=Period, done=Period, success=Holder)
Entry = structure(name=c_void_p, name_len=c_size_t, kind=c_int * 2, held=c_bool, numbers=c_int64 * 4, claim=c_char * 40)
ClientOptions = structure(size=c_uint32, note=c_char_p, watchdog_ms=c_int64, server_timeout_ms=c_int64)
ScanOptions = structure(size=c_uint32, prefix=c_char_p, name=c_char_p, progress=c_void_p)
Options = structure(size=c_uint32, fair=c_bool, owner=c_int, times=c_int64 * 3, weight=c_int64, rest=c_void_p * 4)
OnceOptions = structure(
    size=c_uint32, keep_ms=c_int64, tries=c_int64, request=c_void_p * 2, every=c_char_p, zone=c_char_p, offset=c_int64
)
Each = ctypes.CFUNCTYPE(c_bool, c_void_p, c_void_p)
Done = ctypes.CFUNCTYPE(None, c_void_p, c_int, c_void_p, c_void_p, c_void_p)

ONCE = {
    "once": {"keep_ms": 86_400_000},
    "tries": {"keep_ms": 86_400_000, "tries": 2},
    "job": {"every": b"day", "zone": ZONE.encode()},
}
PERMITS = 2


def options(kind, **fields):
    return byref(kind(size=ctypes.sizeof(kind), **fields))


def ms(seconds):
    return c_int64(int(seconds * 1000))


class Failed(Exception):
    """A call or a command has reported a failure."""


class Library(ctypes.CDLL):
    def __init__(self, path):
        super().__init__(str(path))
        self.hf_left.restype = self.hf_result.restype = c_int64
        self.hf_free.restype = self.hf_free_start.restype = None


class Client:
    def __init__(self, library, url, lease, timeout, on_return=lambda function, overtime: None):
        self.library, self.on_return, self.pointer = library, on_return, c_void_p()
        settings = options(ClientOptions, watchdog_ms=ms(lease), server_timeout_ms=ms(timeout))
        self.call("hf_open", byref(self.pointer), url.encode(), settings)

    def plain(self, function, *arguments, wait=0):
        start = time.monotonic()
        result = getattr(self.library, function)(*arguments)
        self.on_return(function, time.monotonic() - start - wait)
        return result

    def call(self, function, *arguments, wait=0, expect=(OK,)):
        """For a function whose last argument is an hf_error."""
        error = Error()
        status = self.plain(function, *arguments, byref(error), wait=wait)
        if status not in expect:
            raise Failed(f"{function} returned {status}: {error.text.decode(errors='replace')}")
        return status

    def handle(self, kind, name):
        """A semaphore takes all its permits, so that it excludes others as the other kinds do."""
        lock, function, more = c_void_p(), "mutex" if kind == "fair" else kind, []
        if kind in ONCE:
            function, more = "once", [options(OnceOptions, **ONCE[kind])]
        elif kind == "semaphore":
            more = [c_int64(PERMITS)]
        settings = options(Options, fair=kind == "fair", owner=OWNER_HANDLE, weight=PERMITS * (kind == "semaphore"))
        self.call(f"hf_{function}", byref(lock), self.pointer, name.encode(), *more, settings)
        return lock

    def acquire(self, lock, wait):
        return self.call("hf_acquire", lock, ms(wait), None, wait=wait, expect=(OK, BUSY, DONE, GAVE_UP))

    def finish(self, lock, kind, result, expect=(OK, LOST)):
        """The jobs of the kind "tries" fail."""
        if kind in ("once", "job"):
            return self.call("hf_complete", lock, result.encode(), c_size_t(len(result)), expect=expect)
        return self.call("hf_release", lock, expect=expect)

    def forget(self, lock, wait):
        self.call("hf_forget", lock, ms(wait), wait=wait)

    def result(self, lock):
        text = ctypes.create_string_buffer(100)
        self.plain("hf_result", lock, text, c_size_t(len(text)))
        return text.value.decode().strip()

    def detach(self, lock, lease):
        token = ctypes.create_string_buffer(TOKEN_SIZE)
        self.call("hf_detach", lock, ms(lease), token)
        return token.value.decode()

    def attach(self, token):
        """Returns a null pointer if the grant has ended."""
        lock = c_void_p()
        self.call("hf_attach", byref(lock), self.pointer, token.encode(), None, expect=(OK, LOST))
        return lock

    def listing(self, function, *arguments, of=c_char):
        found = []

        def each(entry, _):
            found.append(of.from_buffer_copy(of.from_address(entry)))
            return True

        self.call(function, self.pointer, *arguments, Each(each), None)
        return found
