# SPDX-License-Identifier: MIT
"""Compares the clients for Go, Node and Java with each language's usual library, on one Redis server.

A client and its peer alternate in each round. A cell has the two medians, and Holdfast's ratio to the peer. The last
column compares the most that Redis's own time allows Holdfast's 64 callers with the rate that the peer reaches. The
row below each client is its floor: a client that follows none of the protocol's safety rules, in the same rounds.
"""

import argparse
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

import replay
import scenarios
import servers
import service
from agents import Agent

JVM_WARM_UPS = 20  # Redisson's rate still rises after 8 of them


class Commands(NamedTuple):
    client: list[str]
    peer: list[str]
    floor: list[str]


def libraries(build: Path) -> dict[str, Commands]:
    clients, peers = build / "bench/clients", build / "interop"
    node = ["env", f"NODE_PATH={peers}/node-redlock/node_modules", "node", f"{Path(__file__).parent}/node/agent.js"]
    classes = f"{clients}/java/classes:{clients}/bench:{peers}/redisson/jars/*"
    java = ["java", "-Xmx256m", "-XX:+UseSerialGC", "-cp", classes]
    go, scripts = f"{clients}/bench/agent", clients / "node"
    return {
        "Go / redsync": Commands([go, "holdfast"], [f"{peers}/go-locks/agent", "redsync"], [go, "floor"]),
        "Node / node-redlock": Commands([*node, f"{scripts}/agent.mjs"], node, [*node, f"{scripts}/floor.mjs"]),
        "Java / Redisson": Commands([*java, "HoldfastAgent"], [*java, "RedissonAgent"], [*java, "FloorAgent"]),
    }


def pair_us(agent: Agent) -> float:
    return float(scenarios.per_item(agent.request("pairs", scenarios.new_name(), 400), 1000))


def rate(agent: Agent, ms: int = 400) -> float:
    return float(1 / scenarios.per_item(agent.request("orders", scenarios.new_name(), 64, ms), 1e9))


def hand_over_us(agents: list[Agent]) -> float:
    subject = scenarios.Subject("a library", agents[:2], None, argparse.Namespace(handoffs=4), None)
    return scenarios.handoff(subject)["handoff_us"]


# Each takes two agents next to the server, and a distant one.
FLOOR_COLUMNS: dict[str, Callable[[list[Agent]], float]] = {  # these need only the first agent
    "64 callers, pairs/s": lambda agents: rate(agents[0]),
    "lone pair, us": lambda agents: pair_us(agents[0]),
}
COLUMNS: dict[str, Callable[[list[Agent]], float]] = {
    **FLOOR_COLUMNS,
    "1 ms each way, us": lambda agents: pair_us(agents[2]),
    "hand-over, us": hand_over_us,
}


def server_limit(agent: Agent, url: str) -> float:
    """The rate of the 64 callers if nothing but the server's one thread took time."""
    def spent_s() -> float:
        info = replay.info(urlsplit(url).port or 0)
        return float(info["used_cpu_sys"]) + float(info["used_cpu_user"])

    before = spent_s()
    pairs = int(agent.request("orders", scenarios.new_name(), 64, 400)[0])
    return pairs / (spent_s() - before)


def cell(ours: Sequence[float], theirs: Sequence[float]) -> str:
    our, their = statistics.median(ours), statistics.median(theirs)
    return f"{our:.0f} / {their:.0f} ({our / their:.2f})"


def warm_up(side: list[Agent], is_jvm: bool, ms: int) -> None:
    """The first agent takes the most measurements."""
    for agent in side:
        for _ in range((JVM_WARM_UPS if agent is side[0] else JVM_WARM_UPS // 3) if is_jvm else 1):
            rate(agent, ms)
        pair_us(agent)


def compare(name: str, commands: Commands, urls: list[str], options: argparse.Namespace) -> list[list[str]]:
    with ExitStack() as stack:
        def start(argv: list[str], count: int) -> list[Agent]:
            side = [stack.enter_context(closing(Agent(argv, url, options.log))) for url in urls[:count]]
            warm_up(side, argv[0] == "java", options.warm_up)
            return side

        client, peer, floor = start(commands.client, 3), start(commands.peer, 3), start(commands.floor, 1)
        row, floor_row, rounds = [name], ["  its floor"], range(options.rounds)
        for column, measure in COLUMNS.items():
            sides = [client, peer, floor] if column in FLOOR_COLUMNS else [client, peer]
            ours, theirs, *least = zip(*([measure(side) for side in sides] for _ in rounds))
            row.append(cell(ours, theirs))
            floor_row.append(cell(least[0], theirs) if least else "")
        row.append(cell(*zip(*((server_limit(client[0], urls[0]), rate(peer[0])) for _ in rounds))))
        return [row, [*floor_row, ""]]


def resident_mb(client: Agent) -> float:
    pid = "".join(path.read_text() for path in Path(f"/proc/{client.process.pid}/task").glob("*/children")).strip()
    return int(Path(f"/proc/{pid}/status").read_text().split("VmRSS:")[1].split()[0]) * 1024 / 1e6


def first_lock_ms(client: Agent, url: str) -> float:
    began = time.monotonic()
    client.request("open", url)
    client.request("hold", scenarios.new_name(), 1)
    return 1000 * (time.monotonic() - began)


def print_costs(argv: list[str], url: str, options: argparse.Namespace) -> None:
    with closing(Agent(argv, url, options.log)) as client:
        rate(client)
        before, pairs = resident_mb(client), 0
        while pairs < options.pairs:
            pairs += int(client.request("orders", scenarios.new_name(), 64, 1000)[0])
        print(f"\nholdfast serve has {before:.1f} MB resident, and {resident_mb(client):.1f} MB after {pairs} pairs.")
        start_ms = statistics.median(first_lock_ms(client, url) for _ in range(9))
        print(f"It takes {start_ms:.1f} ms from its start to the first lock.")


def exchange_us() -> float:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as cat:
        assert cat.stdin and cat.stdout
        began = time.monotonic()
        for _ in range(5000):
            cat.stdin.write(b"\n")
            cat.stdout.read(1)
        return (time.monotonic() - began) * 1e6 / 5000


def print_floor(url: str, options: argparse.Namespace) -> None:
    with closing(Agent([f"{options.build}/bench/peers/peers_agent_holdfast"], url, options.log)) as library:
        floor_us = statistics.median(pair_us(library) + 2 * exchange_us() for _ in range(options.rounds))
    print(f"The floor of a lone pair is {floor_us:.0f} us: the C library's pair, and two exchanges with cat.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=15)
    parser.add_argument("--warm-up", type=int, default=1000, help="milliseconds; a JVM gets up to 20 times as many")
    parser.add_argument("--pairs", type=int, default=1_000_000, help="before the memory is read again")
    parser.add_argument("--only", default="", help="Go, Node or Java")
    options = parser.parse_args()
    build, lines = options.build, [["", *COLUMNS, "server's limit, pairs/s"]]
    options.log = build / "bench/clients/bench/log"
    with ExitStack() as stack:
        url = stack.enter_context(servers.private(build, "redis", False, options.log.parent))
        proxy = servers.delayed(f"{build}/bench/peers/peers_delay_proxy", urlsplit(url).port or 0, 1000, sleep=True)
        urls = [url, url, f"redis://127.0.0.1:{stack.enter_context(proxy)}"]
        for name, commands in libraries(build).items():
            if name.lower().startswith(options.only.lower()):
                print(name, file=sys.stderr)
                lines += compare(name, commands, urls, options)
        service.print_table(lines, 1)
        print_floor(url, options)
        print_costs(libraries(build)["Go / redsync"].client, url, options)


if __name__ == "__main__":
    main()
