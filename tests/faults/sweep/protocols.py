# SPDX-License-Identifier: MIT
"""Splits what a client sends into requests, and refuses them in the server's own words.

Where replies must keep their order, a refused request is replaced by one that makes the real server answer so.
"""

import json
import re
import struct


def number(data, order="big"):
    return int.from_bytes(data, order)


def take(buffer, size_of):
    """Removes the whole frames from the start of the buffer, and returns them."""
    frames = []
    while buffer and 0 < (size := size_of(buffer)) <= len(buffer):
        frames.append(bytes(buffer[:size]))
        del buffer[:size]
    return frames


class Protocol:
    UNAVAILABLE = FULL = ()  # see "Temporary and permanent errors" in src/stores/writing-a-store.md

    @staticmethod
    def unknown(random):
        """Invents refusals that the product has never seen."""
        raise NotImplementedError

    def __init__(self):
        self.up, self.down = bytearray(), bytearray()

    def requests(self, data):
        self.up += data
        return take(self.up, self.size)

    def replies(self, data):
        return data

    def asks(self, request):
        """False for a frame that only serves the connection."""
        return True

    def answers(self, data):
        """The same for what the server sends."""
        return True

    def refuse(self, request, refusal):
        """Returns what goes to the server and to the client instead, or None if no server refuses such a request."""
        raise NotImplementedError


class Redis(Protocol):
    UNAVAILABLE = (
        "LOADING Redis is loading the dataset in memory",
        "BUSY Redis is busy running a script.",
        "READONLY You can't write against a read only replica.",
        "MASTERDOWN Link with MASTER is down",
        "NOREPLICAS Not enough good replicas to write.",
        "CLUSTERDOWN The cluster is down",
        "TRYAGAIN Multiple keys request during rehashing of slot",
    )
    FULL = ("OOM command not allowed when used memory > 'maxmemory'.", "MISCONF Errors writing to the AOF file")
    LENGTH = re.compile(rb"[*$](\d+)\r\n")

    @staticmethod
    def unknown(random):
        return f"ERR proxy fault {random.randrange(1000)}", f"E{random.randrange(1000)} try later"

    def size(self, data):
        if not (head := self.LENGTH.match(data)):
            return 0
        end = head.end()
        for _ in range(int(head[1])):
            if not (word := self.LENGTH.match(data, end)):
                return 0
            end = word.end() + int(word[1]) + 2
        return end

    def refuse(self, request, refusal):
        if not request.split(b"\r\n", 3)[2].startswith(b"EVAL"):
            return None
        words = "EVAL", "return {err = ARGV[1]}", "0", refusal
        return ("*4\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode(), b""


class MySQL(Protocol):
    UNAVAILABLE = 1053, 1290, 1836, 3032, 1040
    FULL = 1021, 1026, 1037, 1041, 1114, 1135, 1206, 1637

    @staticmethod
    def unknown(random):
        return 1105, 1644, random.randrange(4200, 5000), random.randrange(5000, 65535)

    def size(self, data):
        return 4 + number(data[:3], "little")

    def asks(self, request):
        return request[3:] != b"\0\1"  # COM_QUIT

    def refuse(self, request, refusal):
        if request[3:5] != b"\0\3" or request[5:] == b"ROLLBACK":  # COM_QUERY
            return None
        query = b"\3SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %d" % refusal
        return struct.pack("<I", len(query)) + query, b""


class PostgreSQL(Protocol):
    UNAVAILABLE = "25006", "57P01", "57P03", "53300"
    FULL = "53000", "53100", "53200", "53400"

    @staticmethod
    def unknown(random):
        return "XX000", "P0001", "58030", f"Z{random.randrange(10000):04}"

    def size(self, data):
        kind = int(data[0] != 0)  # the first messages have none
        return kind + max(4, number(data[kind : kind + 4]))

    def asks(self, request):
        return request[:1] != b"X"

    @staticmethod
    def message(kind, body):
        return kind + struct.pack(">I", 4 + len(body)) + body

    def refuse(self, request, refusal):
        """A prepared statement is refused at its Bind."""
        kind, body = request[:1], request[5:]
        query = f"DO $$BEGIN RAISE SQLSTATE '{refusal}'; END$$\0".encode()
        parse = self.message(b"P", b"\0" + query + b"\0\0")
        if kind == b"B" and body.startswith(b"\0hf_"):
            return parse + self.message(b"B", bytes(8)), b""
        if kind not in b"PQ" or body.startswith(b"hf_") or not re.search(rb"EXECUTE|SELECT|INSERT|UPDATE|DELETE", body):
            return None
        return self.message(b"Q", query) if kind == b"Q" else parse, b""


class ZooKeeper(Protocol):
    UNAVAILABLE, FULL = (-127,), (-125,)  # throttled; a hard quota
    ADDING = 1, 5, 14, 15, 19, 21  # the forms of create, setData and multi
    EXISTS, CLOSE = 3, -11

    @staticmethod
    def unknown(random):
        return (-random.randrange(140, 1000),)

    def __init__(self):
        super().__init__()
        self.refused = {}
        self.is_text = False  # the connection serves a four-letter command

    def size(self, data):
        return 4 + number(data[:4])

    def requests(self, data):
        self.is_text = not self.up and data[:4].isalpha()
        return [data] if self.is_text else super().requests(data)

    def refuse(self, request, refusal):
        xid, operation = struct.unpack(">ii", request.ljust(12, b"\0")[4:12])
        if self.is_text or xid <= 0 or operation == self.CLOSE:
            return None
        if refusal in self.FULL and operation not in self.ADDING:
            return None
        self.refused[xid] = refusal
        return struct.pack(">iiii1s?", 14, xid, self.EXISTS, 1, b"/", False), b""

    def replies(self, data):
        if self.is_text:
            return data
        self.down += data
        return b"".join(map(self.reply, take(self.down, self.size)))

    def reply(self, frame):
        refusal = self.refused.pop(number(frame[4:8]), None)
        return struct.pack(">i12si", 16, frame[4:16], refusal) if refusal else frame


class Etcd(Protocol):
    UNAVAILABLE = "14 etcdserver: no leader", "8 etcdserver: too many requests"
    FULL = ("8 etcdserver: mvcc: database space exceeded",)
    DATA, HEADERS, RST_STREAM = 0, 1, 3
    END_STREAM, END_HEADERS, CANCEL = 1, 4, 8

    @staticmethod
    def unknown(random):
        return tuple(f"{code} proxy fault {random.randrange(1000)}" for code in (2, 9, 10, 11, 13, 99))

    def size(self, data):
        return 24 if data.startswith(b"PRI") else 9 + number(data[:3])

    def asks(self, request):
        return request.startswith(b"PRI") or request[3] == self.DATA

    def answers(self, data):
        return any(frame[3] in (self.DATA, self.HEADERS) for frame in take(self.down + data, self.size))

    def replies(self, data):
        """Passes on whole frames, so that a refusal fits between them."""
        self.down += data
        return b"".join(take(self.down, self.size))

    def refuse(self, request, refusal):
        def frame(kind, flags, body):
            return len(body).to_bytes(3, "big") + bytes([kind, flags]) + request[5:9] + body

        if request[3] != self.DATA or not request[4] & self.END_STREAM:
            return None
        code, text = refusal.split(" ", 1)
        fields = {":status": "200", "content-type": "application/grpc", "grpc-status": code, "grpc-message": text}
        block = "".join(f"\0{len(name):c}{name}{len(value):c}{value}" for name, value in fields.items())
        reset = frame(self.RST_STREAM, 0, struct.pack(">I", self.CANCEL))
        return reset, frame(self.HEADERS, self.END_STREAM | self.END_HEADERS, block.encode())


class Kubernetes(Protocol):
    UNAVAILABLE = 408, 429, 500, 503, 504

    @staticmethod
    def unknown(random):
        return 400, 403, 423, random.randrange(432, 500)

    def size(self, data):
        head, found, _ = data.partition(b"\r\n\r\n")
        length = re.search(rb"(?i)content-length: (\d+)", head)
        return len(head) + 4 + (int(length[1]) if length else 0) if found else 0

    def refuse(self, request, refusal):
        body = json.dumps({"kind": "Status", "status": "Failure", "code": refusal, "message": "try again later"})
        head = f"HTTP/1.1 {refusal} Refused\r\nContent-Type: application/json\r\nContent-Length: {len(body)}"
        return b"", f"{head}\r\n\r\n{body}".encode()


PROTOCOLS = {
    "redis": Redis,
    "redis-sentinel": Redis,
    "redis-cluster": Redis,
    "redlock": Redis,
    "etcd": Etcd,
    "zookeeper": ZooKeeper,
    "mysql": MySQL,
    "postgresql": PostgreSQL,
    "kubernetes": Kubernetes,
}
