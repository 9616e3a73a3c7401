# SPDX-License-Identifier: MIT
"""Prints the results in Markdown: each cell, the worst gaps, and a summary for docs/reference/bench.md."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from places import DISTANCES
from table import FEATURES, LANGUAGES, REPLICATED, STORES

NAMES = {REPLICATED: "Redis with a replica", "postgresql": "PostgreSQL", "mysql": "MySQL", "command": "the command"}
SUMMARY = [
    "mutex", "hand-over", "set of 100", "once, 50 B", "once, 50 kB", "period", "transaction lock of 1",
    "transaction lock of 200", "guard of 1", "key, 50 B", "protected rows, 1,000", "list of 5,000 locks",
]  # fmt: skip
SUMMARY_OF_PEERS = {
    "redis": ["mutex", "crowd of 64 callers", "hand-over", "set of 100", "asynchronous mutex"],
    REPLICATED: ["mutex", "crowd of 64 callers", "set of 100"],
    "postgresql": ["mutex", "transaction lock of 1", "transaction lock of 200"],
}


class Cell(NamedTuple):
    store: str
    feature: str
    language: str
    distance: str
    ms: float
    requests: float = 0
    peer: str = ""
    peer_ms: float = 0
    peer_requests: float = 0


class Results:
    def __init__(self, cells: Iterable[Cell]) -> None:
        self.cells = {cell[:4]: cell for cell in cells}

    def row(self, store: str, feature: str, language: str) -> list[Cell | None]:
        return [self.cells.get((store, feature, language, distance)) for distance in DISTANCES]


def name_of(word: str) -> str:
    return NAMES.get(word, word.capitalize())


def figure(number: float) -> str:
    return f"{number:,.0f}" if number >= 10 else f"{number:.1f}" if number >= 2 else f"{number:.2f}"


def times(row: Sequence[Cell | None]) -> str:
    return "/".join(figure(cell.ms) if cell else "-" for cell in row) if any(row) else ""


def peer_times(row: Sequence[Cell | None]) -> str:
    return times([cell._replace(ms=cell.peer_ms) if cell and cell.peer else None for cell in row])


def speeds(row: Sequence[Cell | None]) -> str:
    return times([cell._replace(ms=cell.peer_ms / cell.ms) if cell and cell.peer else None for cell in row])


def count(requests: float) -> str:
    return f"{round(requests, 1 if requests >= 1 else 2):g}"


def print_table(caption: str, head: list[str], rows: Iterable[list[str]], labels: int) -> None:
    """The first columns are labels. A row that has nothing else is left out."""
    if lines := [" | ".join(row).rstrip() for row in rows if any(row[labels:])]:
        rule = ["---"] * labels + ["--:"] * (len(head) - labels)
        print(caption, "", " | ".join(head), " | ".join(rule), *lines, "", sep="\n")


def details(row: Sequence[Cell | None]) -> list[str]:
    far, peer = row[-1], next((cell.peer for cell in row if cell), "")
    own = [times(row), count(far.requests) if far else ""]
    return [*own, peer, peer_times(row), count(far.peer_requests) if far and peer else "", speeds(row)]


def print_cells(results: Results, before: Results | None) -> None:
    head = ["feature", "language", "ms", "requests", "peer", "its ms", "its requests", "speed"]
    for store in STORES:
        rows = [
            [
                feature.title,
                language,
                *details(row),
                *(details(before.row(store, feature.title, language))[:2] if before else ()),
            ]
            for feature in FEATURES
            for language in LANGUAGES
            if any(row := results.row(store, feature.title, language))
        ]
        print_table(f"## {name_of(store)}", head + (["ms before", "requests before"] if before else []), rows, 2)


def print_gaps(results: Results) -> None:
    """Of each feature on each store, it shows the language that loses most. The command gets one row for a store."""
    behind = [cell for cell in results.cells.values() if cell.distance == "1ms" and 0 < cell.peer_ms < cell.ms]
    behind.sort(key=lambda cell: cell.ms - cell.peer_ms)
    worst = {(cell.store, "" if cell.language == "command" else cell.feature): cell for cell in behind}
    rows = [
        [*cell[:3], cell.peer, figure(cell.ms), figure(cell.peer_ms), count(cell.requests), count(cell.peer_requests)]
        for cell in sorted(worst.values(), key=lambda cell: cell.peer_ms - cell.ms)[:20]
    ]
    head = ["store", "feature", "language", "peer", "ms", "its ms", "requests", "its requests"]
    print_table("## The most time lost to a peer, 1 ms away", head, rows, 4)


def print_summary(results: Results) -> None:
    def with_requests(row: Sequence[Cell | None]) -> str:
        return times(row) + (f" ({row[-1].requests:.0f})" if row[-1] and row[-1].requests else "")

    rows = [[title, *(with_requests(results.row(store, title, "c")) for store in STORES)] for title in SUMMARY]
    print_table("## Summary: milliseconds in C, and requests", ["feature", *map(name_of, STORES)], rows, 1)
    rows = [
        [f"{name_of(store)}: {title}", *(speeds(results.row(store, title, language)) for language in LANGUAGES)]
        for store, titles in SUMMARY_OF_PEERS.items()
        for title in titles
    ]
    print_table("## Summary: speed beside the peer", ["feature", *map(name_of, LANGUAGES)], rows, 1)


def print_all(cells: list[Cell], before: list[Cell]) -> None:
    print("Two figures with a slash are for loopback and for a server that is 1 ms away in each direction.")
    print("The speed is the peer's time divided by Holdfast's, so more than 1 means that Holdfast is faster.\n")
    results = Results(cells)
    print_cells(results, Results(before) if before else None)
    print_gaps(results)
    print_summary(results)
