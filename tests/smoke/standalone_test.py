#!/usr/bin/env python3
"""One command is a server: its first key and buckets, its variables, its health paths, and its growth to three machines.

usage: standalone_test.py PROGRAMS [--strict]   (the folder with vortex and vortex-node)

With --strict, for idle machines, the first PUT is complete within a second of the start.
"""

import base64
import contextlib
import json
import os
import pathlib
import shutil
import struct
import subprocess
import sys
import tempfile
import time

from cluster import WAIT_SECONDS, Cluster, until
from ports import HTTP_OFFSET, reserve_ports
from s3_client import S3

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "formats"))
from value_store_reader import check as xxh3

PROGRAMS = os.path.abspath(sys.argv[1])
NAME, SECRET = "admin@example", "pass: wörd/+= 1"
CHOSEN = {"VORTEX_ROOT_ACCESS_KEY": NAME, "VORTEX_ROOT_SECRET_KEY": SECRET}
CONTENT = os.urandom(300_000)


class Server:
    """Configured like a container: by variables, and without a home directory."""

    def __init__(self, cleanup, port, disks=1, **variables):
        self.directory = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.disks = [f"{self.directory}/disk{number}" for number in range(disks)]
        self.http, self.process = f"127.0.0.1:{port + HTTP_OFFSET}", None
        self.variables = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.variables.update(VORTEX_NODE_DATA=";".join(self.disks), VORTEX_NODE_LISTEN=f"127.0.0.1:{port}",
                              VORTEX_NODE_HTTP=self.http, VORTEX_NODE_MACHINE=f"m{port}", VORTEX_NODE_VERSION="0.9",
                              VORTEX_NODE_PORT="tcp://10.0.0.1:9000", **variables)
        cleanup.callback(self.stop)

    def launch(self, **variables):
        with open(self.directory / "log", "w", encoding="utf-8") as log:
            self.process = subprocess.Popen([f"{PROGRAMS}/vortex-node", "--standalone"], stdout=log, stderr=log,
                                            env={**self.variables, **variables})

    def start(self, **variables):
        self.launch(**variables)
        until("the server does not start", lambda: "Access key" in self.log() or self.process.poll() is not None)
        assert self.process.poll() is None, self.log()
        return self

    def refuses(self, reason, **variables):
        self.launch(**variables)
        assert self.process.wait(WAIT_SECONDS) != 0 and reason in self.log(), self.log()

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.wait(WAIT_SECONDS)

    def log(self):
        return (self.directory / "log").read_text(encoding="utf-8")

    def vortex(self, *words):
        return subprocess.check_output([f"{PROGRAMS}/vortex", "--timeout", str(WAIT_SECONDS), *words],
                                       env=self.variables, encoding="utf-8")

    def attempt(self, *words):
        return subprocess.run([f"{PROGRAMS}/vortex", *words], env=self.variables, capture_output=True, encoding="utf-8",
                              check=False)

    def accepts(self, *words):
        return self.attempt(*words).returncode == 0

    def unsigned(self, method, path, query=None, headers=None):
        return S3(self.http, "", "").send(method, path, query or {}, headers or {}, b"")

    def status_with(self, scheme, name, secret, method, path):
        pair = base64.b64encode(f"{name}:{secret}".encode()).decode()
        return self.unsigned(method, path, headers={"Authorization": f"{scheme} {pair}", "Depth": "0"}).status

    def serves_content(self, name, secret):
        until("the file cannot be read", lambda: S3(self.http, name, secret).ask("GET", "/photos/a").body == CONTENT)


def check_credentials(server):
    assert S3(server.http, NAME, "wrong").ask("GET", "/photos/a").status == 403
    assert server.status_with("Basic", NAME, SECRET, "PROPFIND", "/photos/") == 207
    assert server.status_with("Basic", NAME, "wrong", "PROPFIND", "/photos/") == 401
    assert server.status_with("Login", NAME, SECRET, "POST", "/_/api/session") == 200
    other = json.loads(server.vortex("--json", "key", "create", "rwa:/"))
    for wrong in (("Login", NAME, "wrong"), ("Basic", NAME, SECRET), ("Login", other["id"], ""),
                  ("Login", other["id"], other["s3_secret_access_key"])):
        assert server.status_with(*wrong, "POST", "/_/api/session") == 401, wrong
    for text in (SECRET, "vxjoin", "vxkey", "ignoring"):
        assert text not in server.log(), server.log()


def check_guessing(server):
    """All interfaces share one limit, behind which the right secret looks like a wrong one."""
    def attempts(secret):
        return [S3(server.http, NAME, secret).ask("GET", "/photos/a").status,
                server.status_with("Basic", NAME, secret, "PROPFIND", "/photos/"),
                server.status_with("Login", NAME, secret, "POST", "/_/api/session")]
    until("guesses are not limited", lambda: attempts(os.urandom(8).hex()) + attempts(SECRET) == [503] * 6)
    key = pathlib.Path(server.disks[0], "root.key").read_text(encoding="utf-8").strip()
    assert server.status_with("Basic", "", key, "PROPFIND", "/photos/") == 207


def check_probes(server):
    s3 = S3(server.http, NAME, SECRET)
    for probe in ("live", "ready", "cluster", "cluster/read"):
        assert server.unsigned("GET", f"/minio/health/{probe}").body == b"ok\n"
    assert server.unsigned("GET", "/minio/health/cluster", {"maintenance": "true"}).status == 501
    assert s3.ask("PUT", "/minio/health/live", body=b"mine").status == 200
    assert s3.ask("GET", "/minio/health/live").body == b"mine"


def chosen_key_and_growth(cleanup, port):
    first = Server(cleanup, port, VORTEX_BUCKETS="photos,minio")
    first.refuses("set together", VORTEX_ROOT_ACCESS_KEY=NAME)
    first.refuses("8 to 256", VORTEX_ROOT_ACCESS_KEY=NAME, VORTEX_ROOT_SECRET_KEY="short")
    first.refuses("not a bucket name", VORTEX_BUCKETS="Photos")
    first.refuses("VORTEX_NODE_REPLICAS", VORTEX_NODE_REPLICAS="many")
    (first.directory / "secret").write_text(SECRET + "\n", encoding="utf-8")
    began = time.monotonic()
    first.start(VORTEX_ROOT_ACCESS_KEY=NAME, VORTEX_ROOT_SECRET_KEY_FILE=f"{first.directory}/secret")
    assert S3(first.http, NAME, SECRET).ask("PUT", "/photos/a", body=CONTENT).status == 200
    seconds = time.monotonic() - began
    print(f"from the start to the first PUT: {seconds:.2f} s")
    assert seconds <= 1 or "--strict" not in sys.argv
    check_credentials(first)
    check_probes(first)
    check_guessing(first)
    first.vortex("wait", "healthy")
    status = first.vortex("status")
    assert "does not survive" in status and "copies are required" not in status, status

    token = first.vortex("token", "create", "--uses", "2", "--command").split()[-1]
    others = [Server(cleanup, port + number, VORTEX_NODE_JOIN=token).start() for number in (1, 2)]
    until("the data does not get three copies", lambda: "or 1 machine" in first.vortex("status"))
    assert "3 of 3 alive" in others[0].vortex("status")
    first.process.kill()
    others[0].serves_content(NAME, SECRET)
    for number, other in enumerate(others, 1):
        assert "photos" in other.vortex("ls", "/") and f"root of m{port + number}" in other.vortex("key", "list")
    others[1].process.kill()
    until("a minority is ready", lambda: others[0].unsigned("GET", "/minio/health/cluster").status == 503)
    assert others[0].unsigned("GET", "/minio/health/live").status == 200


def generated_key_and_several_disks(cleanup, port):
    server = Server(cleanup, port, disks=3, VORTEX_BUCKETS="photos", VORTEX_NODE_PARTITIONS="4")
    server.variables["VORTEX_NODE_STATE_DIR"] = f"{server.directory}/state"
    server.start()
    secret = json.loads(server.vortex("--json", "key", "show", "root"))["s3_secret_access_key"]
    assert "vortex key show root" in server.log() and secret not in server.log(), server.log()
    assert S3(server.http, "root", secret).ask("PUT", "/photos/a", body=CONTENT).status == 200
    server.vortex("wait", "healthy")
    server.stop()

    server.start(VORTEX_NODE_MACHINE="renamed", VORTEX_NODE_LISTEN=f"127.0.0.2:{port}", **CHOSEN)
    server.serves_content("root", secret)
    assert S3(server.http, NAME, SECRET).ask("GET", "/photos/a").status == 403
    server.stop()

    for disk in server.disks:
        shutil.rmtree(disk)
    (server.directory / "state/spare.token").unlink(missing_ok=True)  # joining with it would take long to fail
    server.refuses("has belonged to a cluster")


def growth_by_peers(cleanup, port):
    secret = cleanup.enter_context(tempfile.NamedTemporaryFile(buffering=0))
    secret.write(b"s" * 32)
    first, second = (Server(cleanup, port + number, VORTEX_NODE_CLUSTER_SECRET_FILE=secret.name) for number in (0, 1))
    first.start(VORTEX_NODE_PARTITIONS="4")
    second.start(VORTEX_NODE_PEERS=f"127.0.0.1:{port},127.0.0.1:{port + 1}")
    until("the peer gets no key", pathlib.Path(second.disks[0], "root.key").exists)
    assert f"root of m{port + 1}" in second.vortex("key", "list")


def key_of_the_founder(cleanup, port):
    first = Server(cleanup, port, VORTEX_BUCKETS="photos").start(VORTEX_NODE_PARTITIONS="4", VORTEX_NODE_REPLICAS="1",
                                                                VORTEX_NODE_MIN_REPLICAS="1", **CHOSEN)
    assert S3(first.http, NAME, SECRET).ask("PUT", "/photos/a", body=CONTENT).status == 200
    second = Server(cleanup, port + 1, VORTEX_NODE_JOIN=first.vortex("token", "create").strip()).start()
    until("vortex does not work on the second machine", lambda: second.accepts("key", "list"))
    with_old_key = ("--key", f"{first.disks[0]}/root.key", "ls", "/")
    second.vortex(*with_old_key)
    second.vortex("evict", f"m{port}")
    until("the key of the founder outlives it", lambda: second.attempt(*with_old_key).returncode == 6)
    second.serves_content(NAME, SECRET)


def key_of_the_administrator():
    """That of --create may be the only one that a person has, so it is reported instead of revoked."""
    with Cluster(PROGRAMS, 2, flags=("--partitions", "4", "--replicas", "1", "--min-replicas", "1")) as cluster:
        def warnings():
            return str(cluster.json("status", node=2)["warnings"])

        [root] = cluster.json("key", "list")["keys"]
        other = cluster.json("key", "create", "rwa:/")["key"]
        cluster.run("evict", cluster.address(1), node=2)
        until("the key is not reported", lambda: root["id"] in warnings())
        cluster.run("key", "list", node=2)
        cluster.environment["VORTEX_KEY"] = other
        cluster.run("key", "revoke", root["id"], node=2)
        until("the warning stays", lambda: root["id"] not in warnings())


def keys_of_machines(cleanup, port):
    first = Server(cleanup, port).start(VORTEX_NODE_PARTITIONS="4")
    token = first.vortex("token", "create", "--uses", "3").strip()
    (first.directory / "encryption.key").write_bytes(os.urandom(32))
    encrypted = Server(cleanup, port + 1, VORTEX_NODE_JOIN=token)
    encrypted.start(VORTEX_NODE_ENCRYPTION_KEY=f"{first.directory}/encryption.key")
    third = Server(cleanup, port + 2, VORTEX_NODE_JOIN=token).start()

    def keys_of(number):
        keys = json.loads(first.vortex("--json", "key", "list"))["keys"]
        return {key["id"] for key in keys if key["label"] == f"root of m{port + number}"}

    def expect_new_key(known):
        until("the machine has not just one new key", lambda: len(now := keys_of(2)) == 1 and not now & known)
        until("vortex does not work there", lambda: third.accepts("key", "list"))
        first.vortex("wait", "healthy")
        return known | keys_of(2)

    known = expect_new_key(set())
    until("the encrypted machine gets no key", pathlib.Path(encrypted.disks[0], "root.key.sealed").exists)
    assert keys_of(1) and not pathlib.Path(encrypted.disks[0], "root.key").exists()

    third.stop()
    os.rename(third.disks[0], third.directory / "old")
    third.start()
    known = expect_new_key(known)
    assert not first.accepts("--key", f"{third.directory}/old/root.key", "ls", "/")

    third.stop()
    shutil.rmtree(third.disks[0])
    os.rename(third.directory / "old", third.disks[0])
    third.start()
    known = expect_new_key(known)

    pathlib.Path(third.disks[0], "root.key").write_text("")
    expect_new_key(known)

    encrypted.stop()
    nodes = json.loads(first.vortex("--json", "nodes"))["nodes"]
    first.vortex("evict", "--force", next(node["id"] for node in nodes if node["machine"] == f"m{port + 1}"))
    until("the key of an evicted machine stays valid", lambda: not keys_of(1))
    assert keys_of(2)

    for server in (first, third):
        server.process.kill()
        server.process.wait()
    third.start()
    until("no diagnostics on the first machine that returns", lambda: "critical:" in third.attempt("doctor").stdout)
    assert not third.accepts("--timeout", "1", "key", "list")


def clock_that_has_leapt(cleanup, port):
    server = Server(cleanup, port, **CHOSEN).start()
    clock = pathlib.Path(server.disks[0], "clock")
    until("the time is not saved", clock.exists)
    server.stop()
    framed = bytearray(clock.read_bytes()[:-8])
    struct.pack_into("<q", framed, 10, time.time_ns() - 400 * 86_400 * 10**9)
    clock.write_bytes(framed + struct.pack("<Q", xxh3(framed)))
    server.start()
    until("the leap is not reported", lambda: "leapt ahead by 400" in server.attempt("doctor").stdout)
    server.vortex("wait", "healthy")
    s3 = S3(server.http, NAME, SECRET)
    until("requests of the new time are refused", lambda: s3.ask("GET", "/").status == 200)


def main():
    port = reserve_ports()
    for test in (chosen_key_and_growth, generated_key_and_several_disks, growth_by_peers, key_of_the_founder,
                 keys_of_machines, clock_that_has_leapt):
        with contextlib.ExitStack() as cleanup:
            test(cleanup, port)
    key_of_the_administrator()


if __name__ == "__main__":
    main()
