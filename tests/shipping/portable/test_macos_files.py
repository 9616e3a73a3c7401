# SPDX-License-Identifier: MIT
"""What the kernel and the loader of macOS demand of the agent's files. The layouts are those of Apple's headers
mach-o/loader.h and cs_blobs.h."""
import hashlib
import os
import struct
from pathlib import Path

import pytest

CPU_TYPES = {"ARM64": 0x0100000C, "X86_64": 0x01000007}
SYMTAB, LOAD_DYLIB, LOAD_DYLINKER, SEGMENT, SIGNATURE, BUILD_VERSION = 0x2, 0xC, 0xE, 0x19, 0x1D, 0x32
MAIN = 0x80000028
OTHER_LIBRARIES = {0x80000018, 0x8000001C, 0x8000001F, 0x80000023}  # weak, a search path, passed on, and upward


class MachO:
    def __init__(self, processor, path):
        self.processor = processor
        self.data = Path(path).read_bytes()
        self.magic, self.cpu, _, self.kind, count, _, self.flags = struct.unpack_from("<7I", self.data)
        self.commands, at = [], 32
        for _ in range(count):
            kind, size = struct.unpack_from("<2I", self.data, at)
            self.commands.append((kind, self.data[at + 8:at + size]))
            at += size

    def all(self, wanted):
        return [body for kind, body in self.commands if kind == wanted]

    def one(self, wanted):
        [body] = self.all(wanted)
        return body

    def segments(self):
        """Returns {name: (offset in the file, size in the file, protection)}."""
        fields = (struct.unpack_from("<16s16x2Q4xI", body) for body in self.all(SEGMENT))
        return {name.rstrip(b"\0").decode(): rest for name, *rest in fields}

    def imports(self):
        """Returns {symbol: its n_desc}."""
        start, count, strings, _ = struct.unpack("<4I", self.one(SYMTAB))
        symbols = struct.iter_unpack("<IBxH8x", self.data[start:start + 16 * count])
        return {text_at(self.data, strings + name): description for name, kind, description in symbols if kind == 1}


def text_at(data, start):
    return data[start:data.index(b"\0", start)].decode()


def path_of(command):
    return text_at(command, struct.unpack_from("<I", command)[0] - 8)


@pytest.fixture(params=CPU_TYPES)
def agent(request):
    return MachO(request.param, os.environ[f"HF_MACOS_{request.param}"])


def test_it_is_a_program_for_its_processor(agent):
    executable, two_level, position_independent = 2, 0x80, 0x200000
    assert (agent.magic, agent.cpu, agent.kind) == (0xFEEDFACF, CPU_TYPES[agent.processor], executable)
    assert agent.flags & two_level and agent.flags & position_independent
    assert path_of(agent.one(LOAD_DYLINKER)) == "/usr/lib/dyld"
    assert struct.unpack_from("<Q", agent.one(MAIN))[0] < agent.segments()["__TEXT"][1]


def test_no_segment_is_both_writable_and_executable(agent):
    assert [name for name, (_, _, protection) in agent.segments().items() if protection & 6 == 6] == []


def test_it_loads_only_libraries_of_the_system(agent):
    assert sorted(map(path_of, agent.all(LOAD_DYLIB))) == ["/usr/lib/libSystem.B.dylib", "/usr/lib/libsqlite3.dylib"]
    assert not OTHER_LIBRARIES & {kind for kind, _ in agent.commands}


def test_it_asks_for_macos_13(agent):
    macos = 1
    assert struct.unpack_from("<2I", agent.one(BUILD_VERSION)) == (macos, 13 << 16)


def test_it_imports_no_function_of_a_later_macos(agent):
    """The compiler makes such an import weak. On macOS 13 it would be a null pointer."""
    weak, imports = 0x40, agent.imports()
    assert {"_mkfifoat", "_sqlite3_open_v2"} <= imports.keys()
    assert [name for name, description in imports.items() if description & weak] == []


def test_it_imports_no_function_that_always_fails_on_macos(agent):
    assert not {"_sem_init", "_sem_destroy", "_sem_getvalue"} & agent.imports().keys()


def check_signature(agent):
    """On arm64, the kernel kills a program without a valid signature. That of the linker names nobody: it is ad hoc."""
    start, size = struct.unpack("<2I", agent.one(SIGNATURE))
    assert start + size == len(agent.data) == sum(agent.segments()["__LINKEDIT"][:2])
    magic, _, _, slot, offset = struct.unpack_from(">5I", agent.data, start)
    assert (magic, slot) == (0xFADE0CC0, 0)

    directory = agent.data[start + offset:]
    magic, _, _, flags, hashes, _, _, pages, limit, hash_size, hash_type, _, page_bits = struct.unpack_from(
        ">9I4B", directory)
    ad_hoc, sha256 = 0x2, 2
    assert (magic, flags & ad_hoc, limit, hash_size, hash_type) == (0xFADE0C02, ad_hoc, start, 32, sha256)
    signed, page = agent.data[:limit], 1 << page_bits
    computed = b"".join(hashlib.sha256(signed[at:at + page]).digest() for at in range(0, limit, page))
    assert directory[hashes:hashes + 32 * pages] == computed


def test_the_signature_for_arm64_covers_the_whole_file():
    check_signature(MachO("ARM64", os.environ["HF_MACOS_ARM64"]))
