# SPDX-License-Identifier: MIT
"""Stands in for Maven Central: four requests of its portal's Publisher API, and the repository that they fill."""

import base64
import email
import email.policy
import hashlib
import io
import json
import shutil
import subprocess
import zipfile
from http.server import HTTPServer, SimpleHTTPRequestHandler
from urllib.parse import parse_qsl, urlsplit
from xml.etree import ElementTree

TOKEN = "name:password"
NAMESPACE = "org/example/holdfast/"
REQUIRED = "name description url licenses/license/name developers/developer/name scm/url scm/connection".split()


def faults_of_pom(pom):
    project = ElementTree.parse(pom).getroot()
    for path in REQUIRED:
        if not project.findtext("/".join("{*}" + name for name in path.split("/"))):
            yield f"{pom.name} lacks {path}"
    if "${" in project.findtext("{*}version"):
        yield f"{pom.name} has no plain version"
    if project.findtext("{*}packaging") != "pom":
        for ending in [".jar", "-sources.jar", "-javadoc.jar"]:
            if not pom.with_name(pom.stem + ending).exists():
                yield f"{pom.stem}{ending} is missing"


def faults_of_file(file, keyring):
    for algorithm in ["md5", "sha1"]:
        checksum = file.with_name(f"{file.name}.{algorithm}")
        if not checksum.exists() or checksum.read_text() != hashlib.new(algorithm, file.read_bytes()).hexdigest():
            yield f"{checksum.name} is wrong"
    if subprocess.run(["gpgv", "--keyring", keyring, f"{file}.asc", file], capture_output=True, timeout=60).returncode:
        yield f"{file.name} has no valid signature"
    if file.suffix == ".pom":
        yield from faults_of_pom(file)


class Portal(HTTPServer):
    def __init__(self, folder, keyring):
        self.folder, self.keyring, self.deployments = folder, keyring, []
        self.repository = folder / "repository"
        self.repository.mkdir(parents=True)
        super().__init__(("127.0.0.1", 0), lambda *arguments: Handler(*arguments, directory=self.repository))
        self.url = f"http://127.0.0.1:{self.server_port}"

    def deploy(self, bundle):
        """Validates the bundle, and returns the deployment's id."""
        staged = self.folder / str(len(self.deployments))
        zipfile.ZipFile(io.BytesIO(bundle)).extractall(staged)
        faults = []
        for file in [*staged.rglob("*.pom"), *staged.rglob("*.jar")]:
            name = file.relative_to(staged)
            if not str(name).startswith(NAMESPACE) or (self.repository / name).exists():
                faults.append(f"{name} is outside the namespace, or exists")
            faults.extend(faults_of_file(file, self.keyring))
        self.deployments.append({"deploymentState": "FAILED" if faults else "VALIDATED", "errors": faults})
        return staged.name

    def publish(self, name):
        assert self.deployments[int(name)]["deploymentState"] == "VALIDATED"
        shutil.copytree(self.folder / name, self.repository, dirs_exist_ok=True)
        self.deployments[int(name)]["deploymentState"] = "PUBLISHED"


class Handler(SimpleHTTPRequestHandler):
    protocol_version = "HTTP/1.1"  # curl waits for "100 Continue"

    def end_headers(self):
        self.send_header("Connection", "close")
        super().end_headers()

    def do_GET(self):
        if self.path.startswith("/api/"):
            self.do_POST()
        else:
            super().do_GET()

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.headers["Authorization"] != f"Bearer {base64.b64encode(TOKEN.encode()).decode()}":
            self.send_error(401)
            return
        url = urlsplit(self.path)
        answer = self.answer(url.path.removeprefix("/api/v1/publisher/"), dict(parse_qsl(url.query)), body).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def answer(self, request, query, body):
        if (self.command, request) == ("GET", "published"):
            folder = self.server.repository.joinpath(*query["namespace"].split("."), query["name"], query["version"])
            return json.dumps({"published": folder.exists()})
        if (self.command, request) == ("POST", "status"):
            return json.dumps(self.server.deployments[int(query["id"])])
        if self.command == "POST" and request.startswith("deployment/"):
            self.server.publish(request.removeprefix("deployment/"))
            return ""
        assert (self.command, request, query["publishingType"]) == ("POST", "upload", "USER_MANAGED")
        form = f"Content-Type: {self.headers['Content-Type']}\r\n\r\n".encode() + body
        (part,) = email.message_from_bytes(form, policy=email.policy.HTTP).iter_parts()
        assert part.get_param("name", header="Content-Disposition") == "bundle"
        return self.server.deploy(part.get_payload(decode=True))
