# SPDX-License-Identifier: MIT
"""The judge's Python worker. The README.md of the folder above describes its commands.

main.py LIBRARY DATABASE_URL STORE_URL [CHARSET]
"""

import sys
from importlib import import_module

import holdfast
from call import Call, Failure
from library import Library

# A subclass comes before its base. Python's own error for an option that does not apply is TypeError.
CODES: dict[type[Exception], str] = {
    holdfast.Stale: "HF_STALE",
    holdfast.SerializationFailure: "HF_RETRY",
    holdfast.TransactionError: "HF_ETRANSACTION",
    holdfast.InDoubt: "HF_EINDOUBT",
    holdfast.Unreachable: "HF_EUNREACHABLE",
    holdfast.Busy: "HF_BUSY",
    holdfast.Mismatch: "HF_MISMATCH",
    holdfast.ResultLost: "HF_RESULT_LOST",
    holdfast.Unsupported: "HF_EUNSUPPORTED",
    holdfast.LockLost: "HF_LOST",
    holdfast.InvalidArgument: "HF_EINVALID",
    TypeError: "HF_EINVALID",
}


def perform(library: Library, command: str, words: list[str]) -> object:
    if command == "transact":
        return Call(library, words).transact()
    if command == "joined":
        return Call(library, words).joined()
    if command == "unguarded":
        return Call(library, words).unguarded()
    {"install": holdfast.install_guards, "prune": holdfast.prune_guards}[command](library.db)
    return None


def describe(error: BaseException) -> str:
    return f"{error}: {describe(error.__cause__)}" if error.__cause__ else str(error)


def answer(library: Library, line: str) -> str:
    command, *words = line.split("\t")
    try:
        with library.request():
            result = perform(library, command, words)
    except Failure:
        return "failed"
    except Exception as error:
        code = next((code for kind, code in CODES.items() if isinstance(error, kind)), "other")
        return " ".join([code, *describe(error).split()])
    return f"ok {result.decode() if isinstance(result, bytes) else result or ''}"


def main(name: str, database_url: str, store_url: str, charset: str | None = None) -> None:
    holdfast.configure(store_url)
    library = import_module(f"library_{name}").Library(database_url, charset)
    print("ready", flush=True)
    for line in sys.stdin.buffer:
        reply = answer(library, line.decode().removesuffix("\n"))
        sys.stdout.buffer.write(f"{reply}\n".encode())
        sys.stdout.buffer.flush()


main(*sys.argv[1:])
