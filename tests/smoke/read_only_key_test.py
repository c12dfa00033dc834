#!/usr/bin/env python3
"""A hostile client with the access key r:/pub, or with none: it learns nothing about other paths, changes nothing, and
leaves room for other keys.

usage: read_only_key_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import http.client
import os
import socket
import struct
import sys

from cluster import PATIENCE, Cluster, until
from http_test import LOCK_INFO, expect
from native_client import EXPIRED, OK, PERMISSION_DENIED, Fields, NativeClient, sized
from s3_client import S3

BASE_PORT = 18700
LOOK_UP_FILE = 163
NO_CONDITIONS = bytes(9)
ATTRIBUTES = sized(struct.pack("<I44x", 0o644))
# Paths outside /pub, each beside one that does not exist.
TWINS = [("/secret", "/sekret"), ("/secret/f", "/secret/g"), ("/secret/f/x", "/secret/g/x"), ("/pubx", "/puby"),
         ("/secret/loop", "/secret/loox"), ("/secret/back", "/secret/bacx"), ("/pub/out/f", "/pub/out/g"),
         ("/.snapshots/all/secret/f", "/.snapshots/all/secret/g")]
# Requests for a path, by the numbers of their messages.
READS = {128: lambda path: sized(path) + b"\1\1",
         129: lambda path: sized(path) + sized("") + struct.pack("<IB", 10, 1),
         146: sized,
         LOOK_UP_FILE: lambda path: sized(path) + b"\1\1\1"}
CHANGES = {130: lambda path: sized(path) + sized("new") + ATTRIBUTES + NO_CONDITIONS,
           132: lambda path: sized(path) + b"\0" + ATTRIBUTES + NO_CONDITIONS,
           133: lambda path: sized(path) + sized("/pub/new") + NO_CONDITIONS,
           134: lambda path: sized("target") + sized(path) + ATTRIBUTES + NO_CONDITIONS,
           135: lambda path: sized(path) + sized("/pub/new") + b"\0" + NO_CONDITIONS,
           136: lambda path: sized(path) + struct.pack("<BQ", 2, 100) + NO_CONDITIONS,
           138: lambda path: sized(path) + b"\0",
           145: lambda path: sized(path) + sized("/pub/new") + NO_CONDITIONS,
           168: lambda path: sized(path) + sized("/pub/f") + NO_CONDITIONS}


def prepare(cluster):
    cluster.run("mkdir", "-p", "/pub/drafts", "/secret", "/pubx")
    for path in ("/pub/f", "/pub/drafts/f", "/secret/f"):
        cluster.run("store", "-", path, stdin=b"text")
    for target, path in (("../secret", "/pub/out"), ("loop", "/secret/loop"), ("/pub/f", "/secret/back")):
        cluster.run("ln", "-s", target, path)
    cluster.run("snapshot", "create", "/", "all")


def messages(client):
    for method, request in {**READS, **CHANGES}.items():
        for twins in TWINS:
            for path, answer in zip(twins, client.call_all(method, [request(path) for path in twins])):
                expect(answer.code == PERMISSION_DENIED, f"message {method} for {path}: {answer}")
    for method, request in CHANGES.items():
        answer = client.call(method, request("/pub/f"))
        expect(answer.code == PERMISSION_DENIED, f"message {method} for a file that may be read: {answer}")


def moved_directory(cluster, client):
    def look_up(path):
        return client.call(LOOK_UP_FILE, READS[LOOK_UP_FILE](path))

    fields = Fields(look_up("/pub/drafts").body)
    fields.sized()  # the inode
    expect(fields.number(1) == 0, "a directory has no content")
    handle = fields.sized()
    expect(look_up(handle + b"/f").code == OK, "a file through the handle of its directory")
    cluster.run("mv", "/pub/drafts", "/secret/drafts")
    until("the handle of a directory that was moved away expires", lambda: look_up(handle + b"/f").code == EXPIRED)


def ask(address, key, method, path, headers=None, body=None):
    """The status and the body. Repeated while the cluster is busy."""
    answers = []

    def answered():
        with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as connection:
            connection.request(method, path, body, {"Authorization": "Bearer " + key, "Depth": "0", **(headers or {})})
            response = connection.getresponse()
            answers.append((response.status, response.read()))
        return response.status != 503

    until(f"{method} {path} is not answered", answered)
    return answers[-1]


def webdav(address, key):
    def answers(path):
        headers = {"Destination": "/pub/new", "Lock-Token": "<a>"}
        found = [ask(address, key, method, path, headers, LOCK_INFO if method == "LOCK" else None)
                 for method in "GET PUT DELETE MKCOL PROPFIND PROPPATCH COPY MOVE LOCK UNLOCK".split()]
        found.append(ask(address, key, "COPY", "/pub/f", {"Destination": path}))
        found.append(ask(address, key, "DELETE", "/pub/f", {"If": f'<{path}> (["0"])'}))
        named = "/".join(path.split("/")[-2:]).encode()
        return [(status, body.replace(named, b"PATH")) for status, body in found]

    for there, missing in TWINS:
        one, other = answers(there), answers(missing)
        expect(one == other and all(status >= 400 for status, _ in one), f"{there}: {one}, but {missing}: {other}")


class StalledS3(S3):
    """Announces the largest body of a request in XML, and sends nothing of it."""

    def send(self, method, path, query, headers, body):
        headers = {**headers, "Content-Length": str(4 << 20), "Expect": "100-continue"}
        self.connection.request(method, path + "?delete=", headers=headers)
        return self.connection.sock


def stalled_requests(address, credentials, other_key):
    with contextlib.ExitStack() as stack:
        # These would take all memory for such bodies. The node asks for a body when it has reserved the memory.
        for number in range(16):
            stalled = stack.enter_context(StalledS3(address, *credentials).ask("POST", "/pub", {"delete": ""}))
            if number < 8:
                expect(stalled.recv(12, socket.MSG_WAITALL) == b"HTTP/1.1 100", "a key gets half of the memory")
        expect(ask(address, other_key, "PROPFIND", "/secret")[0] == 207, "another key is served meanwhile")


def stalled_connections(address, key):
    host, port = address.split(":")
    with contextlib.ExitStack() as stack:
        # As many as one address may have.
        for _ in range(256):
            stack.enter_context(socket.create_connection((host, int(port)))).sendall(b"G")
        expect(ask(address, key, "GET", "/secret/f") == (200, b"text"), "connections without a key make room")


def main(programs):
    with Cluster(programs, 3, BASE_PORT, transport="plain", flags=("--partitions", "4")) as cluster:
        prepare(cluster)
        key = cluster.run("key", "create", "--label", "reader", "r:/pub").decode().strip()
        other_key = cluster.run("key", "create", "r:/secret").decode().strip()
        key_id = next(each["id"] for each in cluster.json("key", "list")["keys"] if each["label"] == "reader")
        credentials = key_id, cluster.json("key", "show", key_id)["s3_secret_access_key"]
        addresses = [node["http"] for node in cluster.json("dev", "status", "--data", cluster.data)["nodes"]]
        webdav(addresses[0], key)
        stalled_requests(addresses[0], credentials, other_key)
        stalled_connections(addresses[1], other_key)
        with contextlib.closing(NativeClient(cluster.address(1), key)) as client:
            messages(client)
            moved_directory(cluster, client)
    print("a key that may only read stays within its rights")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
