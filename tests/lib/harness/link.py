# SPDX-License-Identifier: MIT
"""The network between clients and their servers: a TCP relay that delays and stalls.

Unlike a hook of Relay that sleeps, it keeps many pieces under way at once, and one event loop serves hundreds of links.
The relay's own kernel acknowledges each packet. So a stall looks like a paused server, and not like lost packets.
"""

from __future__ import annotations

import asyncio
import collections
import re
import ssl
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import cast

from .servers import LOOPBACK

PORT = re.compile(r"(?<=127\.0\.0\.1:)\d+")
# A server's address in the replies and messages of a Redis cluster or a Sentinel.
ANNOUNCED = re.compile(rb"(127\.0\.0\.1(?:[: ]|\r\n:|\r\n(?:\$4\r\nport\r\n)?\$5\r\n))(\d{5})")


class End(asyncio.Protocol):
    """One socket of a relayed connection. It passes what it reads through `change` to its peer, b"" for its end."""

    peer: "End"

    def __init__(self, link: "Link", delay: float, change: Callable[[bytes], bytes]) -> None:
        self.link, self.delay, self.change = link, delay, change
        self.loop = asyncio.get_running_loop()
        self.transport: asyncio.Transport | None = None
        self.lost = self.answered = False
        self.not_before = 0.0
        self.pieces: collections.deque[tuple[float, bytes]] = collections.deque()  # for the peer, with their times

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        self.link.ends.add(self)
        self.peer.deliver()

    def data_received(self, data: bytes) -> None:
        self.pieces.append((max(self.loop.time(), self.not_before) + self.delay, self.change(data)))
        if len(self.pieces) == 1:
            self.deliver()

    def connection_lost(self, error: Exception | None) -> None:
        self.transport, self.lost = None, True
        if not self.answered:  # else a stall would end in a flood of handshakes that nobody waits for
            self.pieces.clear()
        if self.peer.lost:
            self.link.ends -= {self, self.peer}
        else:
            self.data_received(b"")

    def deliver(self) -> None:
        sink = self.peer.transport
        while sink and self.pieces and not self.link.stalled:
            due, piece = self.pieces[0]
            if due > self.loop.time():
                self.loop.call_at(due, self.deliver)
                return
            self.pieces.popleft()
            if sink.is_closing():
                continue
            if piece:
                sink.write(piece)
                self.peer.answered = True
            else:
                sink.close()


class Link:
    def __init__(self, delay: float) -> None:
        self.delay = delay
        self.announced: dict[int, int] = {}  # the relay's port for each port that a server may announce
        self.sent = bytearray()  # what the clients have sent, after TLS has ended
        self.spoke = asyncio.Event()
        self.stalled = False
        self.listeners: list[asyncio.Server] = []
        self.ends: set[End] = set()
        self.tasks: list[asyncio.Task[None]] = []

    async def to(self, port: int, tls: ssl.SSLContext | None = None) -> int:
        """Returns a port that leads to the server's. With `tls`, the link ends TLS just before the server."""
        if tls is None:
            return await self.listen(lambda: self.accept(port, self.delay, self.request, self.reply))
        inner = await self.listen(lambda: self.accept(port, 0, self.request, self.reply), tls)
        return await self.listen(lambda: self.accept(inner, self.delay, bytes, bytes))

    async def socket_to(self, port: int, path: str) -> None:
        serve = asyncio.get_running_loop().create_unix_server
        self.listeners.append(await serve(lambda: self.accept(port, self.delay, self.request, self.reply), path))

    async def listen(self, accept: Callable[[], End], tls: ssl.SSLContext | None = None) -> int:
        self.listeners.append(await asyncio.get_running_loop().create_server(accept, LOOPBACK, 0, ssl=tls))
        return int(self.listeners[-1].sockets[0].getsockname()[1])

    def accept(self, port: int, delay: float, up: Callable[[bytes], bytes], down: Callable[[bytes], bytes]) -> End:
        client, server = End(self, delay, up), End(self, delay, down)
        client.peer, server.peer = server, client
        server.answered = True  # what a server says before it closes must arrive
        client.not_before = client.loop.time() + 2 * delay  # TCP's handshake
        self.tasks.append(asyncio.create_task(self.connect(server, port, 3 * delay)))
        return client

    async def connect(self, server: End, port: int, after: float) -> None:
        await asyncio.sleep(after)
        if server.peer.lost:
            return server.connection_lost(None)
        try:
            await server.loop.create_connection(lambda: server, LOOPBACK, port)
        except OSError as error:
            server.connection_lost(error)

    def request(self, piece: bytes) -> bytes:
        self.sent += piece
        self.spoke.set()
        return piece

    def reply(self, piece: bytes) -> bytes:
        if not self.announced:
            return piece
        return ANNOUNCED.sub(lambda at: b"%s%d" % (at[1], self.announced.get(int(at[2]), int(at[2]))), piece)

    def stall(self, stalled: bool) -> None:
        self.stalled = stalled
        for end in list(self.ends):
            end.deliver()

    def close(self) -> None:
        self.stalled = True
        for listener in self.listeners:
            listener.close()
        for task in self.tasks:
            task.cancel()
        for end in self.ends:
            if end.transport and not end.transport.is_closing():
                end.transport.abort()


@contextmanager
def distant(url: str, delay: float, announced: Sequence[int] = ()) -> Iterator[str]:
    """Yields a URL whose servers, and the ports that they announce, are `delay` seconds away in each direction."""
    loop, link = asyncio.new_event_loop(), Link(delay)
    ports = {port: loop.run_until_complete(link.to(port)) for port in {*map(int, PORT.findall(url)), *announced}}
    link.announced = ports if announced else {}
    threading.Thread(target=loop.run_forever, daemon=True).start()
    try:
        yield PORT.sub(lambda port: str(ports[int(port[0])]), url)
    finally:
        loop.call_soon_threadsafe(link.close)
