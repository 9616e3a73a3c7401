# SPDX-License-Identifier: MIT
"""A user's Node project, its package managers, and a registry on loopback that has a release's npm packages."""

import base64
import hashlib
import json
import os
import re
import subprocess
import tarfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache, partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from support import ROOT, output

INSTALLING = (ROOT / "docs/operation/install.md").read_text()
PATIENCE = 1800

# The command of each package manager, and its file among the tools. Yarn 4 leaves the packages in zip files.
MANAGERS = {
    "npm": ("npm", None),
    "pnpm": ("pnpm", "@pnpm/exe.linux-*/pnpm"),
    "yarn-1": ("yarn", "yarn/bin/yarn.js"),
    "yarn-4": ("yarn", "@yarnpkg/cli-dist/bin/yarn.js"),
    "bun": ("bun", "@oven/bun-linux-*/bin/bun"),
}


@cache
def tools() -> Path:
    """Returns the folder in which the packages of node/package.json are installed."""
    files = [ROOT / "tests/shipping/node" / name for name in ["package.json", "package-lock.json"]]
    install = "npm ci --no-audit --no-fund --ignore-scripts"
    return Path(output(ROOT / "scripts/release/clients/fetched", install, *files, timeout=PATIENCE))


def description_of(tarball: Path) -> dict:
    with tarfile.open(tarball) as archive:
        return json.load(archive.extractfile("package/package.json"))


@contextmanager
def registry(folder: Path, tarballs: list[Path]) -> Iterator[str]:
    """Yields the URL of a registry that has only these packages. It serves static files from the folder."""
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=folder)) as server:
        url = f"http://127.0.0.1:{server.server_port}/"
        for tarball in tarballs:
            _publish(tarball, folder, url)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield url
        server.shutdown()


def _publish(tarball: Path, folder: Path, url: str) -> None:
    (folder / tarball.name).symlink_to(tarball)
    package = description_of(tarball)
    digest = base64.b64encode(hashlib.sha512(tarball.read_bytes()).digest()).decode()
    package["dist"] = {"tarball": url + tarball.name, "integrity": f"sha512-{digest}"}
    name, version = package["name"], package["version"]
    time = {version: "2020-01-01T00:00:00.000Z"}  # pnpm and Yarn refuse a package that is very new
    entry = {"name": name, "dist-tags": {"latest": version}, "versions": {version: package}, "time": time}
    (folder / name).write_text(json.dumps(entry))


class Project:
    """An empty project in HOME/app. Its tools have their own caches, send no telemetry, and know only one registry."""

    def __init__(self, home: Path, manager: str, registry_url: str) -> None:
        self.folder = home / "app"
        self.command, pattern = MANAGERS[manager]
        self.node = {"yarn-4": "yarn node", "bun": "bun"}.get(manager, "node")
        commands = home / "bin"
        commands.mkdir()
        (commands / "holdfast").symlink_to("/bin/false")  # an installed command must not stand in for the agent
        if pattern:
            (commands / self.command).symlink_to(min((tools() / "node_modules").glob(pattern)))
        self.env = {
            "HOME": str(home),
            "PATH": f"{commands}:{os.environ['PATH']}",
            "HOLDFAST_STORE": "memory:",
            "DO_NOT_TRACK": "1",
            "NEXT_TELEMETRY_DISABLED": "1",
            "npm_config_registry": registry_url,
        }
        self._configure(registry_url)

    def _configure(self, url: str) -> None:
        self.write("package.json", '{"name": "app", "private": true}')
        self.write(".npmrc", f"registry={url}\nupdate-notifier=false\naudit=false\nfund=false\n")
        self.write(".yarnrc", f'registry "{url}"\ndisable-self-update-check true\n')
        yarn = {"npmRegistryServer": url, "unsafeHttpWhitelist": ["127.0.0.1"], "enableTelemetry": False,
                "pnpEnableEsmLoader": True}
        self.write(".yarnrc.yml", json.dumps(yarn))
        self.write("pnpm-workspace.yaml", "updateNotifier: false\n")
        self.write("yarn.lock", "")

    def write(self, name: str, text: str) -> None:
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def run(self, line: str, **env: str) -> str:
        """Runs a line of the shell, and returns all its output."""
        ended = subprocess.run(["sh", "-ec", line], cwd=self.folder, env=self.env | env, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, text=True, timeout=PATIENCE)
        assert ended.returncode == 0, ended.stdout
        return ended.stdout

    def install(self, tarball: Path | None) -> None:
        """Runs the guide's command with the tarball, or else with the name of the published package."""
        verb = re.search(rf"^{self.command} (\w+) \./holdfast-locks-VERSION\.tgz$", INSTALLING, re.M)[1]
        if tarball:
            (self.folder / tarball.name).write_bytes(tarball.read_bytes())
        self.run(f"{self.command} {verb} " + (f"./{tarball.name}" if tarball else "holdfast-locks"))
