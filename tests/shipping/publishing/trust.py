# SPDX-License-Identifier: MIT
"""Adds trusted publishing to a registry on loopback, and issues the workflow's identity as GitHub would."""

import base64
import json
from contextlib import closing
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

NPM_EXCHANGE = "/-/npm/v1/oidc/token/exchange/package/"


class Front(ThreadingHTTPServer):
    """Gives out the registry's token for the packages in `trusting`, and passes all other requests on."""

    def __init__(self, registry, token):
        super().__init__(("127.0.0.1", 0), Handler)
        self.registry, self.token, self.trusting = urlsplit(registry).netloc, token, set()
        self.url = f"http://127.0.0.1:{self.server_port}/"
        self.job_env = dict(GITHUB_ACTIONS="true", ACTIONS_ID_TOKEN_REQUEST_URL=f"{self.url}identity?api-version=2",
                            ACTIONS_ID_TOKEN_REQUEST_TOKEN="job")


def identity(audience):
    return audience.encode().hex()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url, body = urlsplit(self.path), self.rfile.read(int(self.headers.get("Content-Length", 0)))
        shown, front = self.headers.get("Authorization", "").partition(" ")[2], self.server
        if url.path == "/identity":
            self.grant(shown == "job", value=identity(parse_qs(url.query)["audience"][0]))
        elif url.path.startswith(NPM_EXCHANGE):
            is_trusted = url.path.removeprefix(NPM_EXCHANGE) in front.trusting
            self.grant(is_trusted and shown == identity("npm:127.0.0.1"), token=front.token)
        elif url.path == "/_/oidc/audience":
            self.grant(True, audience="pypi")
        elif url.path == "/_/oidc/mint-token":
            self.grant(front.trusting and json.loads(body)["token"] == identity("pypi"), token=front.token)
        elif self.command == "POST" and base64.b64decode(shown).decode() != f"__token__:{front.token}":
            self.grant(False)  # the Python index behind it asks for no password
        else:
            self.pass_on(body)

    do_POST = do_PUT = do_GET

    def grant(self, is_allowed, **answer):
        status, answer = (200, answer) if is_allowed else (403, {"message": "no such publisher"})
        self.reply(status, json.dumps(answer).encode())

    def pass_on(self, body):
        del self.headers["Accept-Encoding"]
        with closing(HTTPConnection(self.server.registry, timeout=600)) as registry:
            registry.request(self.command, self.path, body or None, dict(self.headers))
            answer = registry.getresponse()
            self.reply(answer.status, answer.read())

    def reply(self, status, body):
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
