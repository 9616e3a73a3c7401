# SPDX-License-Identifier: MIT
"""The static commands in an empty root, as a user without a name."""

import os
import pty
import re
import select
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from mocks import large_dns, tls_front
from support import BUILD, HOST, NOBODY, ROOT, Image, output, server, static_command

BUNDLE = "/etc/ssl/certs/ca-certificates.crt"


@pytest.fixture(params=["x86_64", "aarch64"])
def image(request, tmp_path):
    tmp_path.chmod(0o755)
    yield Image(tmp_path, request.param)
    shutil.rmtree(tmp_path)


def kubernetes_url(image, url, kubeconfig):
    """Copies the token that the URL names into the image. The URL then has no CA."""
    image.write("/token", (kubeconfig.parent / "token").read_text())
    return url.partition("?")[0] + "?token-file=/token"


def succeeds(done):
    assert done.returncode == 0, done.stderr
    return done.stdout


def check_exclusion(image, url):
    options = ["--store", url + ("&" if "?" in url else "?") + "server-timeout=30s"]
    token = succeeds(image.holdfast("lock", *options, "--lease", "10m", "name")).strip()
    assert image.run(url, "--nonblock").returncode == 75
    succeeds(image.holdfast("unlock", *options, token))
    assert succeeds(image.run(url)).startswith("holdfast ")


def check_exclusion_without_tokens(image, url):
    hold = [static_command(), "run", "--store", url, "--server-timeout", "30s", "name", "-c", "echo held; cat"]
    with subprocess.Popen(hold, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        assert holder.stdout.readline() == "held\n"
        assert image.run(url, "--nonblock").returncode == 75
    succeeds(image.run(url))


def at_host(url, port=None):
    return re.sub(r"127\.0\.0\.1:(\d+)", lambda found: f"{HOST}:{port or found[1]}", url)


def test_locks_in_a_file(image):
    for folder in "/proc", "/data":
        image.place(folder).mkdir()
    os.chown(image.place("/data"), NOBODY, NOBODY)
    check_exclusion(image, "sqlite:///data/locks.db")


def test_locks_on_a_server(image, store):
    kind, url, kubeconfig = store
    if kind == "kubernetes":
        image.copy(kubeconfig.parent / "certificates/ca.pem", "/ca.pem")
        url = kubernetes_url(image, url, kubeconfig) + "&ca=/ca.pem"
    (check_exclusion_without_tokens if kind == "zookeeper" else check_exclusion)(image, url)


def test_a_lone_ca_bundle_is_found(image, store, keys):
    kind, url, kubeconfig = store
    image.write("/etc/hosts", f"127.0.0.1 {HOST}\n")
    authority = keys[0]
    with ExitStack() as stack:
        if kind == "kubernetes":
            urls, authority = [kubernetes_url(image, url, kubeconfig)], kubeconfig.parent / "certificates/ca.pem"
        elif kind == "mysql":
            urls = [at_host(url) + "?tls=yes"]
        else:
            port = stack.enter_context(tls_front(urlsplit(url).port, *keys, postgresql=kind == "postgresql"))
            queries = ["?tls=yes", "?sslrootcert=system"] if kind == "postgresql" else ["?tls=yes"]
            urls = [at_host(url, port) + query for query in queries]
        for each in urls:
            image.copy(Path(BUNDLE), BUNDLE)
            assert "certificate" in image.run(each, "--nonblock").stderr
            image.copy(authority, BUNDLE)
            succeeds(image.run(each))


def test_logs_in_to_mysql_8(image, mysql8_url):
    succeeds(image.run(mysql8_url))


def test_top_draws_a_screen(tmp_path):
    options = ["--store", f"sqlite://{tmp_path}/locks.db"]
    output(static_command(), "lock", *options, "--lease", "10m", "watched")
    terminal, device = pty.openpty()
    streams = {"stdin": device, "stdout": device}
    with subprocess.Popen([static_command(), "top", *options], env={"TERM": "xterm"}, **streams) as top:
        screen = b""
        while b"watched" not in screen and select.select([terminal], [], [], 60)[0]:
            screen += os.read(terminal, 1 << 16)
        os.write(terminal, b"q")
    assert b"\x1b[?1049h" in screen and b"watched" in screen
    assert top.returncode == 0


def test_a_large_dns_answer_resolves(image):
    with server("redis") as (url, _), large_dns() as address:
        image.write("/etc/resolv.conf", f"nameserver {address}\n")
        succeeds(image.run(at_host(url)))


def test_the_notices_name_the_libraries(image):
    notices = succeeds(image.holdfast("--notices"))
    for text in "MariaDB Connector/C", "libsmartcols", "GNU LESSER GENERAL PUBLIC LICENSE", "Apache License", "musl":
        assert text in notices


def test_the_files_of_the_dockerfile_are_enough(tmp_path):
    tmp_path.chmod(0o755)
    image = Image(tmp_path)
    image.place("/holdfast").unlink()
    for source, path in re.findall(r"^COPY --from=build (\S+) (\S+)$", (ROOT / "Dockerfile").read_text(), re.M):
        image.copy(static_command() if source == "/src/build/holdfast-static" else Path(source), path)
    with server("redis") as (url, _):
        daily = ["once", "--store", url, "--every", "day", "--zone", "Europe/Berlin", "report", "--", *image.job]
        assert succeeds(image.holdfast(*daily)).startswith("holdfast ")


def passes(store, command, url, **env):
    words = [BUILD / "tests/lib/with_store", store, "env", f"HF_STORE={url}", *command]
    folder = env["HF_TEST_DIR"]
    done = subprocess.run(words, env=os.environ | env, cwd=folder, capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("store", ["redis-sentinel", "redis-cluster", "redlock"])
def test_the_suite_passes_on_a_set_of_redis_servers(store, tmp_path):
    """These tests of the command take any store, and so do the manual's recipes."""
    url = "@URL@?durable=yes&fence=majority" if store == "redlock" else "@URL@"
    parts = ["hosts", "supersede"] + ["periods", "leaders", "force", "jobs", "wait"] * (store != "redlock")
    files = [ROOT / f"tests/cli/test_{part}.py" for part in parts]
    env = {"HOLDFAST": str(static_command()), "HF_TEST_PYTHON": sys.executable, "HF_TEST_DIR": str(tmp_path)}
    passes(store, [sys.executable, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", *files], url, **env)
    guide = ROOT / "tests/examples/run_guide.py"
    passes(store, [sys.executable, "-B", guide, static_command(), ROOT, url, "recipes"], url, **env)
