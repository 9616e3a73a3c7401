# SPDX-License-Identifier: MIT
"""The Node package installs in each way that the manual gives, and works with package managers, Bun and bundlers."""

import os
import re
import shutil
import signal
import subprocess
import tarfile
import time
from contextlib import contextmanager

import pytest
from harness import reserved_port
from node_projects import INSTALLING, MANAGERS, PATIENCE, Project, description_of, registry, tools
from support import BUILD, NATIVE, ROOT, output, server

EXAMPLES = ROOT / "bindings/node/examples"
FIRST_LOCKS = "one at a time\nwriting the report\n"
MANUAL = INSTALLING + (ROOT / "docs/guide/node.md").read_text()


def command(beginning):
    """Finds a command in the manual, in a block or between backticks."""
    return re.search(rf"{re.escape(beginning)}[^`\n]*", MANUAL)[0]


@pytest.fixture(scope="module")
def clone(tmp_path_factory):
    """It has the committed files, and nothing that was built."""
    folder = tmp_path_factory.mktemp("source") / "holdfast"
    output("git", "clone", "--quiet", ROOT, folder)
    return folder


@pytest.fixture
def install(tmp_path):
    """Runs the commands in a new project, and then the first example, as an ES module and as CommonJS."""
    example = re.search(r"```js\n(import \{ open.*?)```", MANUAL, re.S)[1]
    (tmp_path / "order.mjs").write_text(example)
    (tmp_path / "order.cjs").write_text(
        "require('holdfast-locks').open().then((store) => store.withLock('a', () => console.log('one at a time')));"
    )
    (tmp_path / "package.json").write_text("{}")
    decoy = tmp_path / "bin/holdfast"  # an installed command must not stand in for the package's agent
    decoy.parent.mkdir()
    decoy.symlink_to("/bin/false")

    def install(*commands, **more):
        env = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST")}
        path = output(ROOT / "scripts/tools/client-tools")
        env.update(more, PATH=f"{decoy.parent}:{path}", HOLDFAST_STORE=f"sqlite://{tmp_path}/locks.db")
        script = "\n".join([*commands, "node order.mjs", "node order.cjs"])
        began = time.monotonic()
        ended = subprocess.run(["sh", "-ec", script], cwd=tmp_path, env=env, capture_output=True, text=True,
                               timeout=1800)
        assert ended.returncode == 0 and ended.stdout.endswith("one at a time\n" * 2), ended.stdout + ended.stderr
        print(f"\n{commands[0]}: {time.monotonic() - began:.0f} s to the first lock")

    return install


def test_source_folder(install, clone):
    install(command('npm install "$SOURCE'), SOURCE=str(clone))
    assert output("git", "-C", clone, "status", "--porcelain") == ""


def test_git_url(install, clone):
    install(command('npm install "git+'), SOURCE=str(clone))


@pytest.mark.skipif(NATIVE != "x86_64", reason="the manual names the files for x86_64")
def test_release(install):
    install(command('npm install "$DIST'), DIST=str(BUILD / "dist"), npm_config_offline="true")


@pytest.fixture(scope="module")
def released():
    tarballs = sorted(BUILD.glob("dist/holdfast-locks-*.tgz"))
    assert len(tarballs) == 6
    return tarballs


@pytest.fixture(scope="module")
def registry_url(tmp_path_factory, released):
    with registry(tmp_path_factory.mktemp("registry"), released) as url:
        yield url


@pytest.fixture(scope="module")
def packed(tmp_path_factory, clone):
    """The guide's tarball, which contains an agent that was compiled here."""
    folder = tmp_path_factory.mktemp("packed")
    line = command('npm pack "$SOURCE')
    output("env", "-C", folder, "-u", "HOLDFAST_AGENT", f"SOURCE={clone}", "sh", "-c", line, timeout=PATIENCE)
    (tarball,) = folder.glob("*.tgz")
    return tarball


@pytest.fixture
def project(request, tmp_path, registry_url, manager, source):
    """A project that has installed the package with `manager`, from the `source` "tarball" or "registry"."""
    project = Project(tmp_path, manager, registry_url)
    project.install(request.getfixturevalue("packed") if source == "tarball" else None)
    return project


def test_npm_would_publish_each_package(tmp_path, released):
    with registry(tmp_path, []) as url:
        project = Project(tmp_path, "npm", url)
        project.write("../.npmrc", f"{url.removeprefix('http:')}:_authToken=unused\n")
        for tarball in released:
            with tarfile.open(tarball) as archive:
                readme = archive.extractfile("package/README.md").read().decode()
            assert not re.search(r"\]\((?!https://)", readme), "a registry cannot follow a relative link"
            tag = "next" if "-" in description_of(tarball)["version"] else "latest"
            assert "npm warn" not in project.run(f"npm publish --dry-run --tag {tag} {tarball}")


@pytest.mark.parametrize("source", ["tarball", "registry"])
@pytest.mark.parametrize("manager", MANAGERS)
def test_package_manager(project):
    """The program never closes its store, and must end all the same. Bun is also the runtime."""
    shutil.copy(EXAMPLES / "first-lock.mjs", project.folder)
    assert project.run(f"timeout 120 {project.node} first-lock.mjs") == FIRST_LOCKS


@pytest.mark.parametrize(("manager", "source"), [("bun", "registry")])
def test_bun_reports_a_missing_agent(project):
    project.write("main.js", "require('holdfast-locks').open().catch((error) => console.log(error.code));")
    assert project.run("timeout 120 bun main.js", HOLDFAST_AGENT="./no-such-agent") == "HF_EAGENT\n"


@pytest.mark.parametrize(("manager", "source"), [("npm", "tarball"), ("pnpm", "registry")])
@pytest.mark.parametrize(("kind", "bundle"), [("esm", "out/main.mjs"), ("cjs", "out/main.cjs")])
def test_esbuild(project, kind, bundle):
    project.write("main.mjs", "import { open } from 'holdfast-locks';\n"
                              "open().then((store) => store.withLock('a', () => console.log('one at a time')));")
    (esbuild,) = tools().glob("node_modules/@esbuild/*/bin/esbuild")
    options = f"--bundle --platform=node --format={kind} --outfile={bundle} --log-level=warning"
    assert project.run(f"{esbuild} main.mjs {options}; node {bundle}") == "one at a time\n"


ROUTE = """
import { store } from '../../store.mjs';
export async function POST() {
  return new Response(await store.withLock('order', () => 'done', { wait: 60_000 }).catch(String));
}
"""


def add_next(project, settings=""):
    """Next.js is installed in the folder above the project, as in a monorepo. It must not look for updates."""
    root = project.folder.parent
    shutil.copytree(tools() / "node_modules", root / "node_modules", symlinks=True,
                    ignore=shutil.ignore_patterns("@oven", "@pnpm"))
    project.write("next.config.js", f"module.exports = {{ output: 'standalone', outputFileTracingRoot: '{root}', "
                                    f"experimental: {{ agentUpgrade: false }}, {settings} }};")
    project.write("app/order/route.js", ROUTE)
    shutil.copy(EXAMPLES / "next-store.mjs", project.folder / "store.mjs")


def build_without_redis(project, bundler):
    with reserved_port() as port:
        log = project.run(f"../node_modules/.bin/next build --{bundler}", HOLDFAST_STORE=f"redis://127.0.0.1:{port}")
    assert "holdfast" not in log.replace(str(project.folder.parent), ""), log


@contextmanager
def running(line, folder, env):
    with subprocess.Popen(["sh", "-c", line], cwd=folder, env=env, start_new_session=True) as process:
        try:
            yield process
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def order(project, line, folder=None):
    """Starts a server of Next.js with this line, and returns the answer of its route."""
    with server("redis") as (url, _), reserved_port() as port:
        env = project.env | {"HOLDFAST_STORE": url, "HOSTNAME": "127.0.0.1", "PORT": str(port)}
        with running(line, folder or project.folder, env):
            retries = ["--retry", 300, "--retry-connrefused", "--retry-delay", 1]
            address = f"http://127.0.0.1:{port}/order"
            return output("curl", "-sf", "--noproxy", "*", *retries, "-X", "POST", address, timeout=PATIENCE)


def order_from_standalone(project):
    """Only the standalone output is left, and it is in another folder."""
    root = project.folder.parent
    moved = (project.folder / ".next/standalone").rename(root / "deployed")
    for folder in project.folder, root / "node_modules":
        shutil.rmtree(folder)
    return order(project, "node app/server.js", moved)


@pytest.mark.parametrize(("manager", "source"), [("npm", "tarball"), ("pnpm", "registry")])
@pytest.mark.parametrize("bundler", ["turbopack", "webpack"])
def test_next(project, bundler):
    add_next(project)
    assert order(project, f"../node_modules/.bin/next dev --{bundler} -H 127.0.0.1") == "done"
    build_without_redis(project, bundler)
    assert order(project, "../node_modules/.bin/next start -H 127.0.0.1") == "done"
    assert order_from_standalone(project) == "done"


@pytest.mark.parametrize(("manager", "source"), [("pnpm", "registry")])
def test_next_with_the_package_outside_its_bundle(project):
    add_next(project, "serverExternalPackages: ['holdfast-locks']")
    build_without_redis(project, "turbopack")
    assert order_from_standalone(project) == "done"
