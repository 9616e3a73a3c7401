# SPDX-License-Identifier: MIT
"""Stands in for GitHub's API for one release. The real gh reaches it through a Unix socket."""

import json
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingUnixStreamServer
from urllib.parse import parse_qsl, urlsplit

RELEASES = "/api/v3/repos/owner/holdfast/releases"
URL = f"https://example.org{RELEASES}"


class GitHub(ThreadingUnixStreamServer):
    request_queue_size = 64

    def __init__(self, folder):
        folder.mkdir()
        super().__init__(str(folder / "socket"), Handler)
        (folder / "config.yml").write_text(f'version: "1"\nhttp_unix_socket: {folder}/socket\n')
        self.env = dict(GH_CONFIG_DIR=str(folder), GH_HOST="example.org", GH_REPO="owner/holdfast",
                        GH_ENTERPRISE_TOKEN="rehearsal", GH_NO_UPDATE_NOTIFIER="1", GH_TELEMETRY="false")
        self.release, self.files, self.refused_file = {}, {}, None

    def described(self):
        assets = [{"name": name, "url": f"{URL}/assets/{name}"} for name in list(self.files)]
        return self.release | {"id": 1, "url": f"{URL}/1", "upload_url": f"{URL}/1/assets", "assets": assets}

    def answer(self, method, path, query, body):
        """Returns None for a refusal."""
        match method, *path.removeprefix(RELEASES).split("/")[1:]:
            case "POST", "api", "graphql" if b"ref(" in body:
                return {"data": {"repository": {"ref": {"id": "tag"}}}}
            case "POST", "api", "graphql":
                found = {"databaseId": 1, "isDraft": self.release["draft"]} if self.release else None
                return {"data": {"repository": {"release": found}}}
            case ["GET"]:
                return [self.described()] if self.release else []
            case ["POST"] if not self.release:
                self.release = json.loads(body)
                return self.described()
            case ("GET" | "PATCH", "1"):
                self.release |= json.loads(body or "{}")
                return self.described()
            case "GET", "tags", tag if tag == self.release.get("tag_name") and not self.release["draft"]:
                return self.described()
            case "POST", "1", "assets" if query["name"] not in [*self.files, self.refused_file]:
                self.files[query["name"]] = body
                return {}
            case "GET", "assets", name:
                return self.files[name]
            case "DELETE", "assets", name if self.release["draft"]:
                del self.files[name]
                return {}


class Handler(BaseHTTPRequestHandler):
    def address_string(self):
        return "gh"

    def do_GET(self):
        url, body = urlsplit(self.path), self.rfile.read(int(self.headers.get("Content-Length", 0)))
        answer = self.server.answer(self.command, url.path, dict(parse_qsl(url.query)), body)
        self.send_response(404 if answer is None else 200)
        self.send_header("Content-Type", "application/" + ("octet-stream" if isinstance(answer, bytes) else "json"))
        self.end_headers()
        self.wfile.write(answer if isinstance(answer, bytes) else json.dumps(answer).encode())

    do_POST = do_PATCH = do_DELETE = do_GET
