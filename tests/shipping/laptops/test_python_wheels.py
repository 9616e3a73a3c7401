# SPDX-License-Identifier: MIT
"""What the wheels for Windows and macOS contain, and what their modules ask of the system. Nothing is run."""

import re
import sys
import zipfile

import pytest

from python_wheels import ROOT, TAGS, WHEELS, prepare, wheel_for

sys.path.append(str(ROOT / "tests/shipping/portable"))
import test_macos_files as macos_files  # noqa: E402

MachO = macos_files.MachO
MACS = {"aarch64-macos": "ARM64", "x86_64-macos": "X86_64"}
WINDOWS = "x86_64-windows-gnu"
SYSTEM_DLLS = r"api-ms-win-[\w-]+|advapi32|bcrypt|crypt32|icu|kernel32|ntdll|secur32|shell32|user32|ws2_32"


def module_of(target, folder):
    with zipfile.ZipFile(wheel_for(target)) as archive:
        (name,) = [name for name in archive.namelist() if name.endswith((".so", ".pyd", ".dll", ".dylib", ".exe"))]
        assert name == ("holdfast/_native.pyd" if target == WINDOWS else "holdfast/_native.abi3.so")
        return archive.extract(name, folder)


@pytest.mark.parametrize("target", TAGS)
def test_pip_installs_the_wheel_of_a_system_without_the_command(target, tmp_path):
    wheel_for(target)
    pip = [prepare("scripts/tools/python-tools") + "/pip", "install", "--no-index", "--no-compile",
           "--find-links", WHEELS]
    system = ["--only-binary", ":all:", "--python-version", "3.15", "--platform", TAGS[target].replace("13_0", "15_0")]
    prepare(*pip, *system, "--target", tmp_path, "holdfast-locks")
    (info,) = tmp_path.glob("*.dist-info")
    assert f"Tag: cp315-abi3-{TAGS[target]}\n" in (info / "WHEEL").read_text()
    assert {path.name for path in tmp_path.iterdir()} == {"holdfast", info.name}
    assert re.findall(r"\[(.*)\]", (info / "entry_points.txt").read_text()) == ["pytest11"]
    assert "libpq" in (info / "licenses/NOTICES").read_text() and (info / "licenses/LICENSE").exists()


def imports_on_windows(folder):
    """Returns {library: its functions that the module calls}."""
    said = prepare("objdump", "--private-headers", module_of(WINDOWS, folder))
    assert "] PyInit__native\n" in said
    tables = re.findall(r"DLL Name: (\S+)\.dll\n.*\n((?:.+\n)+)", said, re.I)
    return {library.lower(): {line.split()[-1] for line in lines.splitlines()} for library, lines in tables}


def test_the_module_for_windows_needs_only_the_stable_abi_and_the_system(tmp_path):
    assert [name for name in imports_on_windows(tmp_path) if not re.fullmatch(SYSTEM_DLLS, name)] == ["python3"]


@pytest.fixture(params=MACS)
def module(request, tmp_path):
    return MachO(MACS[request.param], module_of(request.param, tmp_path))


def test_a_module_for_macos_is_a_library_for_its_processor(module):
    dylib, bundle = 6, 8
    assert module.cpu == macos_files.CPU_TYPES[module.processor] and module.kind in (dylib, bundle)
    assert b"_PyInit__native\0" in module.data


@pytest.mark.parametrize(
    "check",
    [
        macos_files.test_it_asks_for_macos_13,
        macos_files.test_it_loads_only_libraries_of_the_system,
        macos_files.test_it_imports_no_function_of_a_later_macos,
        macos_files.test_it_imports_no_function_that_always_fails_on_macos,
        macos_files.test_no_segment_is_both_writable_and_executable,
    ],
)
def test_a_module_for_macos_meets_the_demands_on_the_agent(module, check):
    check(module)


def test_a_module_for_macos_leaves_only_the_stable_abi_open(module, tmp_path):
    """The linker accepts any missing symbol of a module, and the import would then fail on the Mac."""
    no_library = (0, 0xFE)  # the high byte of a description is the number of the symbol's library
    left_open = {name[1:] for name, description in module.imports().items() if description >> 8 in no_library}
    assert left_open == imports_on_windows(tmp_path)["python3"]


def test_the_module_for_arm64_is_signed(tmp_path):
    macos_files.check_signature(MachO("ARM64", module_of("aarch64-macos", tmp_path)))
