#!/usr/bin/env python3
"""A hostile client with the access key r:/pub, or with none: it learns nothing about other paths, changes nothing, and
leaves room for other keys.

usage: read_only_key_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import collections
import contextlib
import functools
import http.client
import os
import re
import select
import socket
import struct
import sys
import time

from cluster import WAIT_SECONDS, Cluster, memory_of_nodes, until
from http_test import LOCK_INFO, expect
from native_client import EXPIRED, NOT_FOUND, OK, PERMISSION_DENIED, Fields, NativeClient, sized
from s3_client import S3

FIND_PARTITIONS, CHANGE_FILES, OPEN_UPLOAD, RENEW_UPLOAD, ADD_COPIES, ABORT_UPLOAD = 116, 130, 138, 139, 140, 143
RENEW_SESSION, LOCK_FILE, LOOK_UP_FILE, REFER_TO_CHUNKS, REPORT_STATUS, GET_QUOTAS = 149, 172, 163, 164, 177, 231
END_SESSION, PIN_OPEN_FILE, READ_CHUNK = 150, 171, 161
# With this memory, a gateway has so many connections, and 64 MiB for requests.
NODE_MEMORY, CONNECTIONS = 256 << 20, 256
ATTRIBUTES = struct.pack("<I45x", 0o644)
# Paths outside /pub, each beside one that does not exist.
TWINS = [("/secret", "/sekret"), ("/secret/f", "/secret/g"), ("/secret/f/x", "/secret/g/x"), ("/pubx", "/puby"),
         ("/secret/loop", "/secret/loox"), ("/secret/back", "/secret/bacx"), ("/pub/out/f", "/pub/out/g"),
         ("/.snapshots/all/secret/f", "/.snapshots/all/secret/g"), ("/.snapshots/all/pub", "/.snapshots/alx/pub")]
# Requests for a path, by the numbers of their messages.
READS = {129: lambda path: sized(path) + sized("") + struct.pack("<Ixxx", 10),
         146: sized,
         LOOK_UP_FILE: lambda path: sized(path) + b"\1\1\1\0"}
# Of ChangeFiles: the number of the operation, and its fields.
OPERATIONS = {"store": b"\0" + sized("new") + ATTRIBUTES + b"\0",
              "truncate": b"\2\1" + bytes(8 + 8 + 4 + 4 + 1 + 4 + 3),
              "copy": b"\3" + sized("/pub/new"),
              "mkdir": b"\4" + ATTRIBUTES + b"\0",
              "symlink": b"\5" + sized("target") + ATTRIBUTES,
              "mkfifo": b"\6\3\0" + ATTRIBUTES,
              "link": b"\7" + sized("/pub/new"),
              "rename": b"\x08" + sized("/pub/new") + b"\0",
              "exchange": b"\x08" + sized("/pub/f") + b"\2",
              "remove": b"\x09\0",
              "remove a tree": b"\x0a",
              "chmod": b"\x0b\1" + bytes(4 + 4 + 8 + 3 + 1) + b"\1"}


def changes(operation, *paths):
    """Without conditions and extensions."""
    return struct.pack("<I", len(paths)) + b"".join(sized(path) + operation + bytes(16) for path in paths)


def open_upload(path):
    return sized(path) + b"\0"


CHANGES = [(OPEN_UPLOAD, open_upload), *((CHANGE_FILES, functools.partial(changes, each)) for each in OPERATIONS.values())]


def prepare(cluster):
    cluster.run("mkdir", "-p", "/pub/drafts", "/secret", "/pubx")
    for path in ("/pub/f", "/pub/moved", "/pub/drafts/f", "/secret/f"):
        cluster.run("store", "-", path, stdin=b"text")
    for target, path in (("../secret", "/pub/out"), ("loop", "/secret/loop"), ("/pub/f", "/secret/back")):
        cluster.run("ln", "-s", target, path)
    cluster.run("snapshot", "create", "/", "all")


def messages(client):
    for method, request in [*READS.items(), *CHANGES]:
        for twins in TWINS:
            for path, answer in zip(twins, client.call_all(method, [request(path) for path in twins])):
                expect(answer.code == PERMISSION_DENIED, f"message {method} for {path}: {answer}")
    for method, request in CHANGES:
        answer = client.call(method, request("/pub/f"))
        expect(answer.code == PERMISSION_DENIED, f"message {method} for a file that may be read: {answer}")
    for name in ("store", "mkdir"):
        answer = client.call(CHANGE_FILES, changes(OPERATIONS[name], "/pub/a", "/pub/b", "/secret/f"))
        expect(answer.body.count(b"cannot write") == 3, f"each change of a batch is refused: {answer}")


def look_up(client, path):
    return client.call(LOOK_UP_FILE, READS[LOOK_UP_FILE](path))


def opened(client, path):
    """The handle, and the chunks with their tokens."""
    fields = Fields(look_up(client, path).body)
    fields.skip_inode()
    if fields.number(1):
        fields.sized()  # the content
    handle, level_and_time = fields.sized(), fields.take(9)
    return handle, [(fields.take(32), level_and_time + fields.take(16)) for _ in range(fields.number(4))]


def deep_directory(client):
    """Going through the directories above, one by one, kept a node from doing anything else."""
    answer = client.call(CHANGE_FILES, changes(b"\4" + ATTRIBUTES + b"\1", "/secret/a/b"))
    expect(answer.code == PERMISSION_DENIED and answer.body.endswith(b" /secret/a/b"), f"the path is refused as a whole: {answer}")


def burst_of_requests(monitor, other):
    """The node serves another client in between, whose frames show in the metrics that the burst asks for."""

    def longest_turn():
        turns = collections.Counter()
        for _ in monitor.send_all(REPORT_STATUS, [struct.pack("<I?I", 128, False, 0)] * 300):  # the metrics
            other.call(REPORT_STATUS, struct.pack("<I?I", 0, False, 0))
            turns[tuple(re.findall(rb"\nvortex_net_frames_received_total (\d+)", monitor.receive()[1].body))] += 1
        return max(turns.values())

    # On a busy machine, the other client may be too slow to ask.
    until("a burst of requests is handled in one turn", lambda: longest_turn() < 60)


def foreign_upload(client, writer):
    upload = writer.call(OPEN_UPLOAD, open_upload("/secret/new")).body[:64]
    for method, lists in ((RENEW_UPLOAD, 0), (ADD_COPIES, 1), (REFER_TO_CHUNKS, 2), (ABORT_UPLOAD, 0)):
        answer = client.call(method, upload + bytes(4 * lists))
        expect(answer.code == PERMISSION_DENIED, f"message {method} for the upload of another key: {answer}")
    expect(writer.call(ABORT_UPLOAD, upload).code == OK, "its owner aborts it")


def commit_index(client):
    fields = Fields(client.call(FIND_PARTITIONS, struct.pack("<II", 1, 0)).body)
    expect(fields.number(4) == 4 and fields.number(4) == 1, "the location of a partition")
    fields.take(16)  # its number, epoch and term
    expect(fields.number(8) == 0, "the changes of a partition are not counted for clients")


def moved_file(cluster, client):
    shared_lock = struct.pack("<BB32xQQQ37x", 0, False, 1, 0, 100)
    handle = sized(opened(client, "/pub/moved")[0])

    def lock():
        session = os.urandom(32)
        client.call(RENEW_SESSION, session + bytes(8 + 3 * 4 + 8 + 8))
        return client.call(LOCK_FILE, session + handle + shared_lock + bytes(1 + 8 + 4 + 8)).code

    until("a reader cannot lock a file", lambda: lock() == OK)
    cluster.run("mv", "/pub/moved", "/secret/moved")
    expect(lock() == NOT_FOUND, "a file that was moved away cannot be locked")


def moved_directory(cluster, client):
    cluster.run("quota", "set", "/secret", "--files", "1000")
    handle = opened(client, "/pub/drafts")[0]
    expect(look_up(client, handle + b"/f").code == OK, "a file through the handle of its directory")
    cluster.run("mv", "/pub/drafts", "/secret/drafts", node=2)
    quotas = client.call(GET_QUOTAS, sized(handle) + b"\0")
    expect(b"/secret" not in quotas.body, f"quotas do not tell where it is now: {quotas}")
    until("the handle of a directory that was moved away expires", lambda: look_up(client, handle + b"/f").code == EXPIRED)


def kept_file(cluster, client):
    cluster.run("store", "-", "/pub/kept", stdin=b"text")
    handle, file = opened(client, "/pub/kept")[0], look_up(client, "/pub/kept").body[:32]

    def kept_once():
        session = os.urandom(32)
        client.call(RENEW_SESSION, session + bytes(8) + 3 * sized("") + bytes(16))
        kept = client.call(PIN_OPEN_FILE, session + sized(handle) + file + bytes(8)).code == OK
        return client.call(END_SESSION, session).code == OK and kept

    until("the file is not kept open", kept_once)
    cluster.run("mv", "/pub/kept", "/secret/kept")
    expect(look_up(client, handle).code == NOT_FOUND, "a file that was moved away is not accessible without a session")


def overwritten_bytes(cluster, client, key):
    secret, before, after = b"the password", os.urandom(100_000), os.urandom(100_000)
    cluster.run("store", "-", "/secret/report", stdin=before + secret + after)
    cluster.run("store", "--offset", str(len(before)), "-", "/secret/report", stdin=b"*" * len(secret))
    cluster.run("mv", "/secret/report", "/pub/report")
    tokens = opened(client, "/pub/report")[1]
    answers = client.call_all(READ_CHUNK, [chunk + struct.pack("<QQ?", 0, 1 << 20, True) + token + bytes(4) for chunk, token in tokens])
    expect(answers and not any(secret in answer.payload for answer in answers), "overwritten bytes are not readable")
    with open(cluster.file("reader.key"), "w", encoding="ascii") as file:
        file.write(key)
    read = cluster.run("--key", cluster.file("reader.key"), "cat", "/pub/report")
    expect(read == before + b"*" * len(secret) + after, "the rest of the file is")


def ask(address, key, method, path, headers=None, body=None):
    """The status and the body. Repeated while the cluster is busy."""
    answers = []

    def answered():
        with contextlib.closing(http.client.HTTPConnection(address, timeout=WAIT_SECONDS)) as connection:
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


def changes_over_s3(address, credentials, owner):
    """They are refused before the gateway does any work for them, and whatever the settings of the bucket are."""
    enabled = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    until("versioning is not set", lambda: S3(address, *owner).ask("PUT", "/pubx", {"versioning": ""}, body=enabled).status == 200)
    requests = [("DELETE", "/pubx/f"), ("DELETE", "/puby/f"), ("PUT", "/pub/drafts/"), ("DELETE", "/pub/f", {"tagging": ""}),
                ("POST", "/pub", {"delete": ""}, None, b"<Delete><Object><Key>a/a/a</Key></Object></Delete>")]
    answers = []

    def answered():
        answers[:] = [S3(address, *credentials).ask(*request) for request in requests]
        return all(answer.status != 503 for answer in answers)

    until("the changes are not answered", answered)
    refusals = {(answer.status, *answer.texts("Message")) if answer.body else answer.status for answer in answers}
    expect(len(refusals) == 1 and answers[0].status == 403, f"all changes get the same refusal: {refusals}")


def lock_by_another_name(cluster, address, key, writer_key):
    cluster.run("store", "-", "/secret/name", stdin=b"text")
    cluster.run("ln", "/secret/name", "/pub/linked")
    expect(ask(address, writer_key, "LOCK", "/secret/name", body=LOCK_INFO)[0] in (200, 423), "a file is locked")
    shown = ask(address, key, "PROPFIND", "/pub/linked")[1] + cluster.run("xattr", "list", "/pub/linked")
    expect(b"activelock" in shown and b"/secret" not in shown, f"its lock does not reveal the other name: {shown}")


def metrics(address, key):
    status, text = ask(address, key, "GET", "/_/metrics")
    expect(status == 200 and b"vortex_http_" not in text, "the metrics do not count what others transfer")


class StalledS3(S3):
    """Announces the largest body of a request in XML, and sends nothing of it."""

    def send(self, method, path, query, headers, body):
        headers = {**headers, "Content-Length": str(4 << 20), "Expect": "100-continue"}
        self.connection.request(method, path + "?delete=", headers=headers)
        return self.connection.sock


def accepted(stack, what, send):
    """The socket of a request whose body the node has asked for. `send` is repeated while the cluster is busy."""
    sockets = []

    def continued():
        sockets.append(stack.enter_context(send()))
        status = sockets[-1].recv(12, socket.MSG_WAITALL)
        expect(status in (b"HTTP/1.1 100", b"HTTP/1.1 503"), f"{what}: {status}")
        if status.endswith(b"503"):
            sockets.pop().close()
        return bool(sockets)

    until(f"{what} is not accepted", continued)
    return sockets[0]


def waiting_requests(cluster, node):
    return int(re.search(rb"\nvortex_http_waiting_requests\S* (\d+)", cluster.run("metrics", node=node))[1])


def repeated_after_stall(check):
    """For checks that must end before the node's timeouts, of 20 s and more. A defect fails the second run too."""

    def run(*arguments):
        began = time.monotonic()
        try:
            check(*arguments)
        except AssertionError as error:
            if time.monotonic() - began < 20:
                raise
            print(f"{check.__name__} was too slow, and is repeated: {error}")
            check(*arguments)

    return run


def upload_beside_waiting(cluster, node, address, key, count):
    until("the requests do not reach the limit", lambda: waiting_requests(cluster, node) >= count, timeout=60)
    expect(ask(address, key, "PUT", "/secret/one", body=bytes(200_000))[0] in (201, 204), "another key can upload")
    expect(waiting_requests(cluster, node) >= count, "it does not wait until the others have timed out")


@repeated_after_stall
def stalled_requests(cluster, node, address, greedy, other_key):
    with contextlib.ExitStack() as stack:
        # These would take all memory for such bodies. The node asks for a body when it has reserved the memory.
        for credentials, share in zip(greedy, (13, 2)):
            def send(credentials=credentials):
                return StalledS3(address, *credentials).ask("POST", "/pub", {"delete": ""})

            for _ in range(share):
                accepted(stack, "a request within four fifths of what is left", send)
            for _ in range(16 - share):
                stack.enter_context(send())
        upload_beside_waiting(cluster, node, address, other_key, 3 + 14)


def send_header(stack, address, key, request, length):
    host, port = address.split(":")

    def send():
        stalled = socket.create_connection((host, int(port)), timeout=WAIT_SECONDS)
        stalled.sendall(f"{request} HTTP/1.1\r\nHost: {host}\r\nAuthorization: Bearer {key}\r\nDepth: 0\r\n"
                        f"Content-Length: {length}\r\nExpect: 100-continue\r\n\r\n".encode())
        return stalled

    return accepted(stack, request, send)


@repeated_after_stall
def stalled_uploads(cluster, node, address, greedy_key, other_key):
    with contextlib.ExitStack() as stack:
        for number in range(20):
            send_header(stack, address, greedy_key, f"PUT /pubx/{number}", 1 << 30).sendall(bytes(80_000))
        upload_beside_waiting(cluster, node, address, other_key, 9)


def expect_some_closed(sockets):
    """The limit was reached, and room was made before the connections have timed out."""

    def is_closed(each):
        with contextlib.suppress(ConnectionResetError):
            while select.select([each], [], [], 0)[0]:
                if not each.recv(4096):
                    return True
            return False
        return True

    closed = sum(map(is_closed, sockets))
    expect(0 < closed < len(sockets) // 8, f"{closed} of {len(sockets)} connections are closed")


@repeated_after_stall
def busy_connections(address, key, other_key):
    with contextlib.ExitStack() as stack:
        expect(ask(address, key, "PROPFIND", "/pub")[0] == 207, "the node knows the key")
        sockets = [send_header(stack, address, key, "PROPFIND /pub", 100) for _ in range(CONNECTIONS)]
        expect(ask(address, other_key, "GET", "/secret/f") == (200, b"text"), "requests of one key make room")
        expect_some_closed(sockets)
        expect(not select.select(sockets[:1], [], [], 0)[0], "the key keeps its oldest request")


@repeated_after_stall
def stalled_connections(address, key):
    host, port = address.split(":")
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_connection((host, int(port)))) for _ in range(CONNECTIONS)]
        for each in sockets:
            each.sendall(b"G")
        expect(ask(address, key, "GET", "/secret/f") == (200, b"text"), "connections without a key make room")
        expect_some_closed(sockets)


def create_key(cluster, *rules):
    """The key, and its credentials for S3."""
    made = cluster.json("key", "create", *rules)
    return made["key"], (made["s3_access_key_id"], made["s3_secret_access_key"])


def main(programs):
    with memory_of_nodes(NODE_MEMORY), Cluster(programs, 3, transport="plain", flags=("--partitions", "4")) as cluster:
        prepare(cluster)
        key, credentials = create_key(cluster, "r:/pub")
        other_key, _ = create_key(cluster, "rw:/secret")
        third_key, third_credentials = create_key(cluster, "rw:/pub", "rw:/pubx")
        writer_key, writer_credentials = create_key(cluster, "rwm:/pub", "rwm:/pubx", "rw:/secret")
        addresses = [node["http"] for node in cluster.json("dev", "status", "--data", cluster.data)["nodes"]]
        webdav(addresses[0], key)
        lock_by_another_name(cluster, addresses[0], key, writer_key)
        metrics(addresses[0], key)
        changes_over_s3(addresses[0], credentials, writer_credentials)
        # Only a key that may write is asked for such bodies.
        stalled_requests(cluster, 1, addresses[0], [writer_credentials, third_credentials], other_key)
        stalled_connections(addresses[1], other_key)
        stalled_uploads(cluster, 2, addresses[1], third_key, other_key)
        busy_connections(addresses[2], key, other_key)
        with contextlib.closing(NativeClient(cluster.address(1), key)) as client:
            messages(client)
            deep_directory(client)
            commit_index(client)
            with contextlib.closing(NativeClient(cluster.address(1), writer_key)) as writer:
                foreign_upload(client, writer)
            moved_file(cluster, client)
            moved_directory(cluster, client)
            kept_file(cluster, client)
            overwritten_bytes(cluster, client, key)
            with contextlib.closing(NativeClient(cluster.address(1), create_key(cluster, "r:/")[0])) as monitor:
                burst_of_requests(monitor, client)
    print("a key that may only read stays within its rights")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
