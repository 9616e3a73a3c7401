# SPDX-License-Identifier: MIT
"""The Java client installs outside the checkout in each way of the manual, and runs the guide's first example."""

import os
import re
import shutil
import subprocess
import zipfile
from pathlib import Path

import pytest

from support import BUILD, NATIVE, ROOT, conda, output, setting

pytestmark = pytest.mark.skipif(NATIVE != "x86_64", reason="the manual names the files for x86_64")

DIST = BUILD / "dist"
GROUP = setting("maven-group")
GROUP_FOLDER = GROUP.replace(".", "/")
MODULES = ["holdfast", "holdfast-shedlock", "holdfast-spring-integration", "holdfast-spring-boot-starter"]
INSTALLING = "docs/operation/install.md"
POM = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>shop</groupId><artifactId>order</artifactId><version>1</version>
  <properties><maven.compiler.release>25</maven.compiler.release></properties>
  {}
  <build><plugins>
    <plugin><artifactId>maven-compiler-plugin</artifactId><version>3.16.0</version></plugin>
    <plugin>
      <groupId>org.springframework.boot</groupId><artifactId>spring-boot-maven-plugin</artifactId>
      <version>4.2.1</version>
      <executions><execution><goals><goal>repackage</goal></goals></execution></executions>
    </plugin>
  </plugins></build>
</project>
"""


def block(page, language, word=""):
    blocks = re.findall(rf"```{language}\n(.*?)```", (ROOT / page).read_text(), re.S)
    return next(text for text in blocks if word in text)


def write_program(folder):
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "Order.java").write_text(block("docs/guide/java.md", "java", "class Order"))


@pytest.fixture
def repository(tmp_path):
    """A local Maven repository without Holdfast. It shares the other libraries with the cache."""
    folder = tmp_path / "repository"
    shared = Path(output(ROOT / "scripts/cache-folder"), "spring")
    for depth, part in enumerate(parts := GROUP.split(".")):
        folder.joinpath(*parts[:depth]).mkdir()
        for other in shared.joinpath(*parts[:depth]).glob("*"):
            if other.name not in {part, "holdfast"}:
                (folder / other.relative_to(shared)).symlink_to(other)
    return folder


@pytest.fixture
def run(tmp_path, repository):
    def run(script, **more):
        env = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST")}
        env.update(more, DIST=str(DIST), HOLDFAST_STORE=f"sqlite://{tmp_path}/locks.db")
        env["MAVEN_OPTS"] = f"-XX:TieredStopAtLevel=1 -Dmaven.repo.local={repository}"
        ended = subprocess.run(["sh", "-ec", script], cwd=tmp_path, env=env, capture_output=True, text=True,
                               timeout=1800)
        has_locked = re.search(r"one at a time(, with the fence \d+)?\n\Z", ended.stdout)
        assert ended.returncode == 0 and has_locked, ended.stdout + ended.stderr

    return run


def test_the_two_jars_suffice(run, tmp_path):
    write_program(tmp_path)
    run(block("docs/guide/java.md", "sh", "java -cp").removeprefix("HOLDFAST_STORE=sqlite: "))


@pytest.mark.parametrize("module", MODULES)
def test_each_module_has_sources_and_javadoc(module):
    (folder,) = DIST.glob(f"maven/{GROUP_FOLDER}/{module}/[0-9]*")
    for suffix in [".jar", "-sources.jar", "-javadoc.jar", ".pom"]:
        assert (folder / f"{module}-{folder.name}{suffix}").is_file(), suffix


def test_a_fat_jar_from_the_repository_has_its_agent_and_nothing_else(run, tmp_path):
    write_program(tmp_path / "src/main/java")
    (tmp_path / "pom.xml").write_text(POM.format(block(INSTALLING, "xml")))
    run("mvn -q -B package; java -jar target/order-1.jar")
    with zipfile.ZipFile(tmp_path / "target/order-1.jar") as jar:
        libraries = [Path(name).name for name in jar.namelist() if name.endswith(".jar") and "jarmode" not in name]
    assert len(libraries) == 2 and all(name.startswith("holdfast-") for name in libraries)


def test_maven_takes_the_jar_with_all_agents(run, tmp_path):
    write_program(tmp_path / "src/main/java")
    for_linux = re.compile("<dependency> <!-- the agent.*?</dependency>", re.S)
    dependencies, count = for_linux.subn(block("docs/operation/laptops.md", "xml"), block(INSTALLING, "xml"))
    assert count == 1
    (tmp_path / "pom.xml").write_text(POM.format(dependencies))
    run("mvn -q -B package; java -jar target/order-1.jar")


def test_gradle_takes_the_jar_with_all_agents(run, tmp_path):
    write_program(tmp_path / "src/main/java")
    application = 'plugins { application }\napplication { mainClass = "Order" }\n'
    (tmp_path / "build.gradle.kts").write_text(application + block("docs/operation/laptops.md", "kotlin"))
    gradle = conda("--no-deps", "gradle=9.3.1") / "bin/gradle"
    run(f"'{gradle}' --quiet --offline --no-daemon run", GRADLE_USER_HOME=str(tmp_path / "gradle"))


def test_mvn_install_gives_all_modules_and_they_use_the_agent_on_the_path(run, tmp_path, repository):
    source = tmp_path / "source"
    for part in ["bindings/java", "src/guards"]:
        shutil.copytree(ROOT / part, source / part, ignore=shutil.ignore_patterns("target"))
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/holdfast").symlink_to(next(DIST.glob(f"holdfast-*-linux-{NATIVE}")))
    write_program(tmp_path)
    install = block("docs/guide/java.md", "sh", "mvn").splitlines()[0]
    jar = f"repository/{GROUP_FOLDER}/holdfast/*/holdfast-*[0-9].jar"
    run(f"{install} -q -B; PATH=$PWD/bin:$PATH java -cp {jar} Order.java", SOURCE=str(source))
    for module in MODULES:
        assert list(repository.glob(f"{GROUP_FOLDER}/{module}/*/*-javadoc.jar")), module


APPLICATION = """package shop;
@org.springframework.boot.autoconfigure.SpringBootApplication
public class Shop {
    @holdfast.spring.Locked(key = "'order:' + #id")
    public boolean isLocked(holdfast.Store store, long id) {
        return store.asLock("order:" + id).isLocked();
    }

    public static void main(String[] arguments) {
        boolean wasLocked;
        try (var context = org.springframework.boot.SpringApplication.run(Shop.class, arguments)) {
            wasLocked = context.getBean(Shop.class).isLocked(context.getBean(holdfast.Store.class), 7);
        }
        System.out.println(wasLocked ? "one at a time" : "not locked");
    }
}
"""
# As in any application of Spring Boot, its bill of materials chooses the version of Spring.
STARTERS = f"""<dependencyManagement><dependencies><dependency>
  <groupId>org.springframework.boot</groupId><artifactId>spring-boot-dependencies</artifactId><version>4.2.1</version>
  <type>pom</type><scope>import</scope>
</dependency></dependencies></dependencyManagement>
<dependencies>
  <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter</artifactId></dependency>
  <dependency>
    <groupId>{GROUP}</groupId><artifactId>holdfast-spring-boot-starter</artifactId>
    <version>{setting("version")}</version>
  </dependency>
"""


def test_the_starter_works_in_a_fat_jar(run, tmp_path):
    (tmp_path / "src/main/java/shop").mkdir(parents=True)
    (tmp_path / "src/main/java/shop/Shop.java").write_text(APPLICATION)
    dependencies = block(INSTALLING, "xml").replace("<dependencies>", STARTERS)
    (tmp_path / "pom.xml").write_text(POM.format(dependencies))
    run("mvn -q -B -Dmaven.compiler.parameters package; java -jar target/order-1.jar --holdfast.url=memory:")
