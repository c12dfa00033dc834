#!/usr/bin/env python3
"""The API of the console, without a browser: sessions, requests of other pages, limited keys, stored files, streams.

usage: console_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import http.client
import json
import os
import re
import sys
import time
import urllib.parse

from cluster import WAIT_SECONDS, Cluster, until

OWN = {"X-Vortex-Console": "1"}
PAGE_BYTES_MAX = 200_000
STREAMS_OF_KEY = 128
GUESSES_MAX = 32
SCRYPT_SECONDS_MIN = 0.01
WEB = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "tools", "console", "web")


def expect(holds, what):
    if not holds:
        raise AssertionError(what)


class Api:
    """A client of one node. It sends `headers` with each request."""

    def __init__(self, address, headers=None):
        self.address, self.headers = address, headers or {}

    def begin(self, method, name, headers=None, body=None, /, **parameters):
        connection = http.client.HTTPConnection(self.address, timeout=WAIT_SECONDS)
        target = name if name.startswith("/") else f"/_/api/{name}?{urllib.parse.urlencode(parameters, doseq=True)}"
        connection.request(method, target, body, {**self.headers, **(headers or {})})
        return connection.getresponse()

    def ask(self, *request, **parameters):
        """The response, with its `body`. Repeated while the cluster is busy."""
        responses = []

        def answered():
            responses.append(self.begin(*request, **parameters))
            responses[-1].body = responses[-1].read()
            return responses[-1].status != 503

        until(f"{request} is answered", answered)
        return responses[-1]

    def status(self, *request, **parameters):
        return self.ask(*request, **parameters).status

    def json(self, method, name, /, **parameters):
        response = self.ask(method, name, OWN, **parameters)
        expect(response.status == 200, f"{method} {name}: {response.status} {response.body}")
        return json.loads(response.body)

    def with_key(self, key):
        return Api(self.address, {"Authorization": f"Bearer {key}"})

    def sign_in(self, key, **parameters):
        cookie = self.with_key(key).ask("POST", "session", **parameters).getheader("Set-Cookie")
        expect("; HttpOnly" in cookie and "; SameSite=Strict" in cookie and key not in cookie, f"the cookie {cookie}")
        return Api(self.address, {"Cookie": "other=1; " + cookie.split(";")[0]})


def next_event(stream, name):
    """Its data; None if the stream ends before."""
    while line := stream.readline():
        if line == f"event: {name}\n".encode():
            return json.loads(stream.readline().removeprefix(b"data: "))
    return None


def check_page(node):
    total = 0
    for folder, _, names in os.walk(WEB):
        for name in names:
            response = node.ask("GET", "/_/" + os.path.relpath(os.path.join(folder, name), WEB))
            with open(os.path.join(folder, name), "rb") as file:
                expect(response.body == file.read(), f"{name} is served as it is")
            total += len(response.body)
    expect(0 < total < PAGE_BYTES_MAX, f"the page has {total} bytes")
    page = node.ask("GET", "/_/")
    policy = page.getheader("Content-Security-Policy")
    expect("default-src 'none'" in policy and "unsafe" not in policy, f"the policy {policy}")
    expect(node.status("GET", "/_/", {"If-None-Match": page.getheader("ETag")}) == 304, "the page is cached")
    expect(node.status("GET", "/_/missing.js") == 404, "a missing page")
    expect(node.ask("GET", "/_").getheader("Location") == "/_/", "the address without its slash")
    expect(node.status("GET", "/_/ready") == 200, "the console leaves the other pages of the node alone")


def check_commands(cluster, admin):
    expect(admin.json("GET", "status").keys() == cluster.json("status").keys(), "status")
    expect(admin.json("GET", "key/list") == cluster.json("key", "list"), "key list")
    expect(admin.json("GET", "policy/get", arg="/") == cluster.json("policy", "get", "/"), "policy get")
    refused = admin.ask("POST", "drain", OWN, arg=admin.json("GET", "nodes")["nodes"][0]["id"])
    expect(refused.status == 409 and "--force" in json.loads(refused.body)["error"]["hint"], "the guard of drain")
    expect(admin.status("GET", "mkdir", arg="/got") == 405, "GET changes nothing")
    for name, parameters in [("status", {"reset-peaks": ""}), ("status", {"key": "/etc/passwd"}), ("where", {})]:
        expect(admin.status("GET", name, **parameters) == 400, f"{name} {parameters}")
    expect(admin.status("POST", "evict", OWN, arg="1234", force="false") == 400, "force=false")
    expect(admin.status("POST", "store", OWN, arg=["/etc/passwd", "/p"]) == 404, "no command reads local files")


def check_sessions(cluster, node, root, admin):
    for name in ["session", "overview", "stream", "status", "list", "content", "key/list"]:
        expect(node.status("GET", name, path="/") == 401, f"{name} without a session")
    made = cluster.json("key", "create", "rwa:/")
    for_s3 = base64.b64encode(f"{made['id']}:{made['s3_secret_access_key']}".encode()).decode()
    expect(node.status("POST", "session", {"Authorization": f"Basic {for_s3}"}) == 401, "the secret for S3")
    expect(node.with_key(root[:-1]).status("POST", "session") == 401, "a damaged key")
    expect(admin.status("POST", "session", OWN) == 403, "a session cannot extend itself")
    expect(admin.status("POST", "mkdir", arg="/forged") == 403, "a form of another page")
    expect(admin.status("GET", "key/list", {"Sec-Fetch-Site": "same-site"}) == 403, "a page at another port")
    preflight = admin.ask("OPTIONS", "mkdir", {"Origin": "http://other", "Access-Control-Request-Method": "POST"})
    expect(not preflight.getheader("Access-Control-Allow-Origin"), "other pages get no permission")
    expect(admin.status("GET", "/") == 401, "the session opens only the API")

    short = node.sign_in(root, expires="1s")
    until("the session expires", lambda: short.status("GET", "session") == 401)
    for end in [lambda: session.json("DELETE", "session"), lambda: admin.json("POST", "key/revoke", arg=made["id"])]:
        session = node.sign_in(made["key"])
        stream = session.begin("GET", "stream")
        expect(next_event(stream, "overview"), "the stream begins")
        end()
        expect(session.status("GET", "session") == 401, "the session has ended")
        until("the stream ends", lambda: next_event(stream, "overview") is None)


def check_passwords(cluster, node, admin):
    def set_password(password):
        expect(admin.status("POST", "user/set", {**OWN, "X-Vortex-Password": base64.b64encode(password)}, arg="ada") == 200, "the password is set")

    def log_in(credentials, source="127.0.0.1"):
        connection = http.client.HTTPConnection(node.address, timeout=WAIT_SECONDS, source_address=(source, 0))
        connection.request("POST", "/_/api/session", None, {"Authorization": b"Login " + base64.b64encode(credentials)})
        return connection.getresponse()

    cluster.run("user", "create", "ada")
    set_password(b"password 1")
    planted = log_in(b"ada:password 1").getheader("Set-Cookie").split(";")[0]
    expect(node.status("GET", "session", {"Cookie": f"{planted}; {admin.headers['Cookie']}"}) == 403, "a session that another site has added")
    set_password(b"password 2")
    expect([log_in(b"ada:password %d" % number).status for number in (1, 2)] == [401, 200], "only the new password is accepted")
    expect(b"InvalidAccessKeyId" in node.ask("GET", "/docs?AWSAccessKeyId=user:ada&Expires=1&Signature=x").body, "S3 does not tell who exists")
    begun = time.monotonic()
    expect(log_in(b"eve:password 2").status == 401 and time.monotonic() - begun > SCRYPT_SECONDS_MIN, "nor does the time of a refusal")

    def is_locked_out():
        for _ in range(GUESSES_MAX):
            log_in(b"ada:guess " + os.urandom(4).hex().encode(), "127.0.0.2")
        return log_in(b"ada:password 2", "127.0.0.2").status == 503

    until("guessing does not find a password that the node has verified before", is_locked_out)
    expect(log_in(b"ada:password 2").status == 200, "other addresses can sign in")
    cluster.run("user", "create", "grace", "--password-file", "-", stdin=b"password 3\n")
    expect(log_in(b"grace:password 3", "127.0.0.2").status == 200, "and so can other users at the same address")
    cluster.run("user", "remove", "grace")


def check_without_majority(cluster, root):
    """The first node is stopped."""
    second, last = (Api(node["http"]) for node in cluster.json("dev", "status")["nodes"][1:])
    earlier = last.sign_in(root)
    Api(second.address, earlier.headers).json("DELETE", "session")
    unverified = last.sign_in(root)
    cluster.run("dev", "kill", "2")
    until("the node cannot know of a sign-out", lambda: b"cannot verify the session" in unverified.begin("GET", "overview").read())
    expect(earlier.begin("GET", "overview").status in (401, 503), "a session that has ended at another node")
    local = last.sign_in(root)
    expect(local.json("GET", "overview")["nodes"], "a new session shows the overview")
    expect(b"cannot verify the session" in local.begin("GET", "list").read(), "but no files: it may have ended elsewhere")
    cluster.run("dev", "start", "2")
    until("and becomes valid at the other nodes", lambda: Api(second.address, local.headers).begin("GET", "session").status == 200)


def check_files(node, admin):
    admin.json("POST", "mkdir", arg="/docs/deep", parents="true")
    script = b"<script>fetch('/_/api/key/list')</script>"
    for name in ["a b+ü.html", "deep/A.js", "a.svg"]:
        stored = admin.status("PUT", "content", {**OWN, "Content-Type": "text/html"}, script, path=f"/docs/{name}")
        response = admin.ask("GET", "content", path=f"/docs/{name}")
        expect(stored in (201, 204) and response.body == script, f"{name} is stored")
        expect(response.getheader("Content-Security-Policy").startswith("sandbox;"), f"{name} is in a sandbox")
        expect(not re.search("html|script", response.getheader("Content-Type")), f"the type of {name}")
    expect(admin.status("PUT", "content", {**OWN, "If-None-Match": "*"}, b"", path="/docs/a.svg") == 412, "it exists")
    expect(admin.ask("GET", "content", {"Range": "bytes=1-6"}, path="/docs/a.svg").body == b"script", "a range")
    found = admin.json("GET", "search", path="/", name="a.J")
    expect([entry["path"] for entry in found["entries"]] == ["/docs/deep/A.js"] and not found["more"], "the search")
    expect(len(admin.json("GET", "list", path="/docs", after="a.svg")["entries"]) == 1, "the rest of a directory")
    link = admin.json("POST", "share", path="/docs/a b+ü.html")["link"]
    shared = node.ask("GET", link)
    expect(shared.body == script and "sandbox" in shared.getheader("Content-Security-Policy"), "the shared link")
    expect(node.status("GET", link.replace("86400", "86401")) == 403, "a link that was extended")
    signed = admin.json("POST", "presign", method="GET", path="/docs", query="versions&prefix=a.")["link"]
    expect(b"<Key>a.svg</Key>" in node.ask("GET", signed).body, "a request of S3")
    expect(admin.status("POST", "presign", OWN, method="GET", path="/docs", query="X-Amz-Expires=9999") == 400, "its life")
    brief = admin.json("POST", "share", path="/docs/a.svg", expires="1s")["link"]
    until("the link expires", lambda: node.status("GET", brief) == 403)


def check_trash(admin):
    admin.json("POST", "rm", arg="/docs/deep", recursive="true")
    listed = admin.json("GET", "trash/list", arg="/docs")
    paths = sorted(item["path"] for item in listed["items"])
    expect(paths == ["/docs/deep", "/docs/deep/A.js"] and listed["total"] == 2, f"the trash has {listed}")
    expect(admin.status("GET", "trash/list", arg=".") == 400, "no local paths")
    admin.json("POST", "trash/restore", arg="/docs/deep")
    expect(admin.status("GET", "content", path="/docs/deep/A.js") == 200, "the file is restored")
    admin.json("POST", "rm", arg="/docs/deep/A.js")
    admin.json("POST", "trash/empty", arg="/docs")
    expect(admin.status("POST", "trash/restore", OWN, arg="/docs/deep/A.js") == 404, "the trash is empty")


def check_limited_key(cluster, node, admin):
    guest = node.sign_in(cluster.json("key", "create", "rw:/docs")["key"])
    until("the chunk is counted", lambda: admin.json("GET", "overview")["status"]["chunks"] > 0)
    # Immediately after the administrator, whose reports are kept for others.
    for seen in [guest.json("GET", "overview"), next_event(guest.begin("GET", "stream"), "overview")]:
        expect("chunks" not in seen["status"] and "bytes_stored" not in seen["status"], f"totals in {seen}")
        expect(all(one["used"] == 0 and "chunks" not in one for one in seen["nodes"]), f"nodes in {seen}")
    expect("chunks" in admin.json("GET", "overview")["status"], "the administrator does not get the guest's report")
    until("the graphs show the file", lambda: sum(admin.json("GET", "history")["bytes_received"]) >= 2 << 20)
    for method, name, parameters in [("GET", "history", {}), ("GET", "key/list", {}), ("GET", "df", {}),
                                     ("GET", "content", {"path": "/secret"}), ("GET", "where", {"arg": "/secret"}),
                                     ("GET", "search", {"path": "/", "name": "s"}), ("PUT", "content", {"path": "/x"}),
                                     ("POST", "share", {"path": "/secret"}), ("POST", "rm", {"arg": "/secret"}),
                                     ("GET", "trash/list", {}), ("POST", "trash/empty", {"arg": "/"}),
                                     ("POST", "repair/pause", {}), ("POST", "key/create", {"arg": "r:/"})]:
        expect(guest.status(method, name, OWN, **parameters) == 403, f"{name} with a limited key")


def check_streams(cluster, node, admin):
    viewer = node.sign_in(cluster.json("key", "create", "r:/")["key"])
    viewer.json("GET", "overview")
    streams = [viewer.begin("GET", "stream") for _ in range(STREAMS_OF_KEY + 1)]
    expect([stream.status for stream in streams] == [200] * STREAMS_OF_KEY + [503], "streams are limited")
    last = admin.begin("GET", "stream")
    expect(next_event(last, "events"), "other keys still get streams")
    cluster.run("dev", "stop", "1")
    # Raises an error if the stream was cut off.
    last.read()


def main(programs):
    with Cluster(programs, 3, flags=("--partitions", "16")) as cluster:
        cluster.wait_healthy()
        cluster.run("store", "-", "/secret", stdin=os.urandom(1 << 20))
        first = cluster.json("dev", "status")["nodes"][0]
        with open(os.path.join(first["data"], "root.key"), encoding="ascii") as file:
            root = file.read().strip()
        node = Api(first["http"])
        admin = node.sign_in(root)
        check_page(node)
        check_commands(cluster, admin)
        check_files(node, admin)
        check_trash(admin)
        check_sessions(cluster, node, root, admin)
        check_limited_key(cluster, node, admin)
        check_passwords(cluster, node, admin)
        check_streams(cluster, node, admin)
        check_without_majority(cluster, root)
    print("the API of the console works")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
