# SPDX-License-Identifier: MIT
"""The last step of ./rehearse: the workflow's scripts publish the built copy, and a user installs each package."""

import json
import os
import re
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace
from zipfile import ZipFile

import portal
import pytest
import registries
from github import GitHub
from trust import Front

TREE = Path(os.environ["HF_REHEARSED_TREE"])
FILES = TREE / "build/signed/files"
VERSION = subprocess.check_output([TREE / "scripts/release/setting", "version"], text=True).strip()
IS_CANDIDATE = "-rc." in VERSION
WORKFLOW = (TREE / ".github/workflows/release.yml").read_text()
RESUME, SIGN, UPLOAD = re.findall(r"run: (.*)", WORKFLOW.partition("\n  upload:\n")[2])
COMPILER = re.compile(r"(.*-)?(cc|c89|c99|gcc|c\+\+|g\+\+|clang(\+\+)?|cmake|make|ninja|as|ld|holdfast)(-[0-9.]+)?")
POM = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>shop</groupId><artifactId>order</artifactId><version>1</version>
  <repositories><repository><id>rehearsal</id><url>{repository}</url></repository></repositories>
  <dependencies>{dependencies}</dependencies>
</project>
"""


def attempt(script, folder, env):
    return subprocess.run(["bash", "-ec", script], cwd=folder, env=env, capture_output=True, text=True, timeout=1800)


def run(script, folder, env):
    ended = attempt(script, folder, env)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return ended.stdout


def block(page, language, word=""):
    blocks = re.findall(rf"```{language}\n(.*?)```", (TREE / page).read_text(), re.S)
    return next(text for text in blocks if word in text)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("world")


@pytest.fixture(scope="module")
def plain_env(folder):
    """No client's settings are inherited. git reaches only folders, and takes one for example.org."""
    (folder / "git").write_text(f'[url "file://{folder}/"]\ninsteadOf = https://example.org/\n'
                                '[protocol]\nallow = never\n[protocol "file"]\nallow = always\n')
    cache = subprocess.check_output([TREE / "scripts/cache-folder"], text=True).strip()
    return dict(PATH=os.environ["PATH"], HOME=str(folder), GIT_CONFIG_GLOBAL=str(folder / "git"), HF_CACHE=cache)


@pytest.fixture(scope="module")
def signing_key(folder, plain_env):
    """Returns the secret key. The public one is in the file `keyring`."""
    return run("""trap 'gpgconf --kill gpg-agent' EXIT
        gpg() { command gpg --batch --pinentry-mode loopback --passphrase rehearsal "$@"; }
        gpg --quick-generate-key rehearsal@example.org ed25519 sign
        gpg --export >keyring
        gpg --armor --export-secret-keys""", folder, plain_env)


@pytest.fixture(scope="module")
def world(folder, plain_env, signing_key):
    """The registries, and the environment in which the workflow's scripts find them."""
    run("scripts/release/twine-path", TREE, os.environ)  # it comes from the machine's own index
    run(f"""git init -q --bare -b main {folder}/holdfast.git; git config remote.origin.url {folder}/holdfast.git
        git push -q origin main v{VERSION}""", TREE, plain_env)
    gh = run("scripts/tools/conda-packages gh=2", TREE, os.environ).strip()
    with ExitStack() as stack:
        pypi = stack.enter_context(registries.python_index(folder / "pypi"))
        npm = stack.enter_context(registries.npm_registry(folder / "npm"))
        servers = [portal.Portal(folder / "central", folder / "keyring"), GitHub(folder / "github"),
                   Front(pypi, "minted"), Front(npm, registries.npm_token(npm))]
        central, github, pypi_front, npm_front = (stack.enter_context(registries.in_thread(one)) for one in servers)
        env = dict(
            plain_env | github.env | npm_front.job_env,
            PATH=f"{gh}/bin:{registries.tools()}/node_modules/.bin:{plain_env['PATH']}",
            SIGNING_KEY=signing_key, SIGNING_PASSPHRASE="rehearsal", TWINE_REPOSITORY_URL=pypi_front.url,
            npm_config_registry=npm_front.url, npm_config_update_notifier="false",
            MAVEN_CENTRAL_URL=central.url, MAVEN_CENTRAL_TOKEN=portal.TOKEN,
        )
        yield SimpleNamespace(pypi=pypi, npm=npm, central=central, github=github, pypi_front=pypi_front,
                              npm_front=npm_front, env=env)


def refusal(script, world):
    ended = attempt(script, TREE, world.env)
    assert ended.returncode != 0, ended.stdout
    return ended.stdout + ended.stderr


def create_npm_packages(world, folder):
    """Follows RELEASING.md as a user who has logged in, and returns the names."""
    (folder / "login").write_text(f"{world.npm_front.url.removeprefix('http:')}:_authToken={world.npm_front.token}")
    steps = re.sub(r"npm trust .*", "", block("RELEASING.md", "sh", "npm trust"))
    said = run(steps, folder, dict(world.env, npm_config_userconfig=str(folder / "login"), TMPDIR=str(folder)))
    return re.findall(r"^\+ (.*)@0.0.0", said, re.M)


@pytest.fixture(scope="module")
def prepared(world, folder):
    """Each registry refuses once, until its fault is mended. Nothing may be published meanwhile."""
    print(run(f"scripts/release/check-tag v{VERSION}; scripts/release/check-files build; {RESUME}; {SIGN}",
              TREE, world.env))
    assert "id-token: write" in refusal(f"ACTIONS_ID_TOKEN_REQUEST_URL= {UPLOAD}", world)
    *others, last = create_npm_packages(world, folder)
    world.npm_front.trusting.update(others)
    assert f"npm does not let this workflow publish {last}." in refusal(UPLOAD, world)
    world.npm_front.trusting.add(last)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(world.central, "keyring", os.devnull)
        assert "no valid signature" in refusal(UPLOAD, world)
    assert "PyPI does not let this workflow publish" in refusal(UPLOAD, world)
    world.pypi_front.trusting.add("holdfast-locks")
    assert not world.github.release and not list(world.central.repository.iterdir())
    assert not list(folder.glob(f"npm/storage/*/*-{VERSION}.tgz"))
    return world


@pytest.fixture(scope="module")
def published(prepared):
    """One upload fails among GitHub's files, and one among npm's packages. The third has another build's files."""
    world = prepared
    world.github.refused_file = f"holdfast-{VERSION}-sources.tar.gz"
    assert "+ holdfast-locks" not in refusal(UPLOAD, world) and world.github.release["draft"]
    world.github.refused_file = None
    run(f"{RESUME}; scripts/release/upload build files", TREE, world.env)

    agent = f"holdfast-locks-darwin-arm64-{VERSION}.tgz"
    (FILES / agent).unlink()
    assert "+ holdfast-locks-linux-x64@" in refusal(UPLOAD, world)
    refusal(f"npm view holdfast-locks@{VERSION}", world)

    built = (TREE / "build/dist").rename(TREE / "build/first-dist")
    try:
        print(run(f"mkdir build/dist; echo other >build/dist/{agent}; {RESUME}; {SIGN}; {UPLOAD}", TREE, world.env))
    finally:
        shutil.rmtree(TREE / "build/dist")
        built.rename(TREE / "build/dist")
    return world


@pytest.fixture(scope="module")
def path_without_compiler(folder):
    (folder / "bin").mkdir()
    for name in {file.name for part in os.get_exec_path() for file in Path(part).glob("*")}:
        program = shutil.which(name, path="/usr/bin" if name == "python3" else None)  # not a version manager's
        if program and not COMPILER.fullmatch(name):
            (folder / "bin" / name).symlink_to(program)
    return folder / "bin"


@pytest.fixture
def takes_the_lock(published, plain_env, path_without_compiler, tmp_path):
    def takes_the_lock(script, **more):
        env = dict(plain_env, HOME=str(tmp_path), PATH=f"{tmp_path}/.local/bin:{path_without_compiler}",
                   HOLDFAST_STORE=f"sqlite://{tmp_path}/locks.db")
        assert re.search(r"one at a time.*\n\Z", run(script, tmp_path, env | more))

    return takes_the_lock


def test_a_complete_release_can_be_uploaded_again(published):
    deployments = len(published.central.deployments)
    run("scripts/release/check-files build", TREE, published.env)
    assert "+ holdfast-locks" not in run(UPLOAD, TREE, published.env)
    assert len(published.central.deployments) == deployments


def test_the_registries_have_the_files_that_github_has(published, folder):
    files = [*folder.glob(f"npm/storage/*/*-{VERSION}.tgz"), *folder.glob("pypi/packages/*")]
    assert len(files) == 6 + 7 + 1  # npm's packages, the portable wheels, and the source archive
    assert [file.name for file in files if file.read_bytes() != published.github.files[file.name]] == []


def test_the_printed_size_is_that_of_the_bundle(published):
    printed = float(re.search(r"gets (\S+) MB", run("scripts/release/bundle-size build", TREE, published.env))[1])
    with ZipFile(TREE / "build/signed/maven.zip") as bundle:
        assert sum(file.file_size for file in bundle.infolist()) / 1e6 == pytest.approx(printed, abs=0.1)


def test_a_release_of_another_commit_is_not_resumed(published, monkeypatch):
    monkeypatch.setitem(published.github.release, "body", f"Built from the commit {'0' * 40}.")
    assert "do not name the commit" in refusal(RESUME, published)


def test_tokens_serve_outside_a_workflow(published):
    tokens = f"NPM_TOKEN={published.npm_front.token} PYPI_TOKEN={published.pypi_front.token}"
    assert "pypi has" in run(f"ACTIONS_ID_TOKEN_REQUEST_URL= {tokens} {UPLOAD}", TREE, published.env)


def test_the_bill_of_materials_follows_its_schema(published):
    validate = """import sys, cyclonedx.schema as schema, cyclonedx.validation.json as validation
sys.exit(validation.JsonStrictValidator(schema.SchemaVersion.V1_6).validate_str(sys.stdin.read()))"""
    subprocess.run([registries.tools() / "venv/bin/python", "-c", validate], check=True, timeout=600,
                   input=published.github.files[f"holdfast-{VERSION}.cdx.json"])


def test_a_refused_token_is_reported(published):
    ended = attempt("MAVEN_CENTRAL_TOKEN=wrong:token scripts/release/upload build maven", TREE, published.env)
    assert ended.returncode != 0 and "Maven Central has refused" in ended.stderr and "wrong:" not in ended.stderr


def test_python(takes_the_lock, published, tmp_path):
    (tmp_path / "order.py").write_text(block("bindings/python/README.md", "python"))
    install = block("bindings/python/README.md", "sh")
    takes_the_lock(f"python3 -m venv venv; . venv/bin/activate\n{install}holdfast --version; python order.py",
                   PIP_CONFIG_FILE=os.devnull, PIP_INDEX_URL=f"{published.pypi}simple/")


def test_node(takes_the_lock, published, tmp_path):
    (tmp_path / "order.mjs").write_text(block("docs/guide/node.md", "js", "one at a time"))
    (tmp_path / "package.json").write_text("{}")
    takes_the_lock(f"npm install holdfast-locks{'@next' * IS_CANDIDATE}; node order.mjs",
                   npm_config_registry=published.npm, npm_config_audit="false")
    packages = [json.loads(file.read_text()) for file in tmp_path.glob("node_modules/*/package.json")]
    assert [package["repository"]["url"] for package in packages] == ["git+https://example.org/holdfast.git"] * 2


def test_go(takes_the_lock, tmp_path):
    readme = "bindings/go/README.md"
    module = re.search(r'import (".*?")', (TREE / readme).read_text())[1]
    (tmp_path / "main.go").write_text(block("docs/guide/go.md", "go", "one at a time").replace('"holdfast"', module))
    downloads = f"https://example.org/holdfast/releases/download/v{VERSION}"
    agent = block(readme, "sh", "curl").replace(downloads, FILES.as_uri())
    assert "https:" not in agent
    takes_the_lock(f"go mod init order\n{block(readme, 'sh', 'go get')}{agent}go run main.go",
                   GOPRIVATE="example.org", GOPROXY="off", GOFLAGS="-modcacherw", GOTOOLCHAIN="local",
                   GOCACHE=subprocess.check_output(["go", "env", "GOCACHE"], text=True).strip())
    assert f"/bindings/go v{VERSION}" in (tmp_path / "go.mod").read_text()


@pytest.mark.parametrize("source", ["Central", "the release's files"])
def test_java(takes_the_lock, published, tmp_path, source):
    repository = published.central.url if source == "Central" else (tmp_path / "maven").as_uri()
    dependencies = block("bindings/java/README.md", "xml")
    (tmp_path / "pom.xml").write_text(POM.format(repository=repository, dependencies=dependencies))
    (tmp_path / "Order.java").write_text(block("docs/guide/java.md", "java", "class Order"))
    local = TREE.parent / "maven"  # it keeps Maven's plugins between runs
    takes_the_lock(f"""tar -xf {FILES}/holdfast-{VERSION}-maven.tar.gz; rm -rf {local}/org/example
        mvn -q -B -Dmaven.repo.local={local} org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies
        java -cp 'target/dependency/*' Order.java""", MAVEN_OPTS=os.environ.get("MAVEN_OPTS", ""))


def test_gradle_finds_the_agents(takes_the_lock, tmp_path):
    gradle = run("scripts/tools/conda-packages --no-deps gradle=9.3.1", TREE, os.environ).strip() + "/bin/gradle"
    dependencies = block("docs/operation/laptops.md", "kotlin")
    application = 'plugins { application }\napplication { mainClass = "Order" }\n'
    (tmp_path / "build.gradle.kts").write_text(application + dependencies)
    (tmp_path / "src/main/java").mkdir(parents=True)
    (tmp_path / "src/main/java/Order.java").write_text(block("docs/guide/java.md", "java", "class Order"))
    takes_the_lock(f"{gradle} --quiet --offline --no-daemon run", DIST=str(TREE / "build/dist"),
                   GRADLE_USER_HOME=str(tmp_path / "gradle"))


def test_the_shell(takes_the_lock, folder):
    takes_the_lock(f"""(cd {FILES}; gpgv --keyring {folder}/keyring SHA256SUMS.asc SHA256SUMS; sha256sum -c SHA256SUMS)
        install -D {FILES}/holdfast-{VERSION}-linux-$(uname -m) ~/.local/bin/holdfast
        holdfast run --store sqlite: report -- echo 'one at a time'""")


def test_c(takes_the_lock, tmp_path):
    """Only the user's own program is compiled."""
    (tmp_path / "order.c").write_text(block("docs/guide/c.md", "c"))
    takes_the_lock(f"""tar -xf {FILES}/libholdfast-{VERSION}-linux-*.tar.gz --strip-components=1
        cc order.c -Iinclude -Llib -lholdfast -Wl,-rpath,$PWD/lib; ./a.out""", PATH=os.environ["PATH"])


@pytest.mark.parametrize("language", ["go", "java", "node", "python"])
def test_the_site_has_the_page_that_a_readme_links_to(language):
    (page,) = re.findall(r"\(https://example.org/manual/(.*?)\)", (TREE / f"bindings/{language}/README.md").read_text())
    assert (TREE / "build/docs/site" / page).is_file()


def test_the_examples_and_the_starters_tests_build_under_the_new_group(tmp_path):
    projects = "examples/spring/jpa examples/spring/mybatis tests/clients/spring/starter/boot4"
    run(f"tests/clients/spring/build {tmp_path} {projects}", TREE, os.environ)
    for project in projects.split():
        assert (tmp_path / project / f"target/dependency/holdfast-{VERSION}.jar").is_file()
