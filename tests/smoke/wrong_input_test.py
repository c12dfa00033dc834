#!/usr/bin/env python3
"""Wrong input: the error message, the exit status, and that no data is lost.

usage: wrong_input_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import json
import os
import socket
import subprocess
import sys
import time

from cluster import WAIT_SECONDS, Cluster

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "formats"))
from xxh3 import xxh3  # noqa: E402


class Table:
    def __init__(self, cluster):
        self.cluster = cluster
        self.failures = []

    def expect(self, status, *words, says="", stdin=None):
        """The command ends with this status, and its error contains this text."""
        process = self.cluster.start(*words, stdin=subprocess.PIPE)
        output, errors = process.communicate(stdin or b"")
        text = errors.decode(errors="replace")
        if process.returncode != status or says not in text:
            self.failures.append(f"vortex {' '.join(words)}: {process.returncode} instead of {status}, "
                                 f"expected '{says}': {text.strip()}")
        return output

    def error(self, *words):
        """The error object printed with --json."""
        process = self.cluster.start("--json", *words)
        output, _ = process.communicate()
        return json.loads(output).get("error", {})


def paths(table, cluster):
    for path, rule in (("", "empty"), ("/" + "x" * 256, "255"), ("/a/../b", '".."'), ("/" + "d/" * 2100, "4096")):
        table.expect(2, "mkdir", path, says=rule)
    table.expect(3, "cat", "/nowhere", says="/nowhere")
    table.expect(3, "stat", "/nowhere/at/all", says="not found")
    table.expect(1, "cat", "/", says="directory")
    table.expect(1, "store", "-", "/", says="directory", stdin=b"x")
    table.expect(1, "rm", "/full", says="directory")
    table.expect(4, "rmdir", "/full", says="not empty")
    table.expect(4, "mkdir", "/full", says="exists")
    table.expect(3, "mkdir", "/no/such/directory", says="/no/such does not exist (use -p)")
    table.expect(3, "store", "-", "/no/file", says="/no does not exist", stdin=b"x")
    table.expect(3, "store", __file__, "/no/", says="/no does not exist")
    for command in (("rm", "-r", "/"), ("rm", "-rf", "//"), ("rmdir", "/")):
        table.expect(1, *command, says="refusing to remove /")
    table.expect(0, "rm", "-rf", "/nowhere")
    # Not even root can read the file "flush" in this directory. Everything else is stored.
    unreadable = "/proc/sys/net/ipv4/route"
    table.expect(1, "store", "-r", unreadable, __file__, "/full", says=f"cannot read local file {unreadable}/flush: Permission denied")
    table.expect(0, "cat", f"/full/{os.path.basename(__file__)}")
    table.expect(4, "store", "--if-absent", "-", "/full/file", says="/full/file", stdin=b"other")
    table.expect(4, "store", "--if-version", "1", "-", "/full/file", says="/full/file", stdin=b"other")
    table.expect(1, "mkdir", "/full/file/below", says="not a directory")
    table.expect(3, "store", "/no/such/local/file", "/x", says="/no/such/local/file")
    table.expect(1, "store", cluster.base, "/x", says="directory")
    # No user can create files there, not even root; another access key would not help.
    table.expect(6, "fetch", "/full/file", "/sys/x", says="cannot write local file /sys/x: Permission denied\n")
    table.expect(3, "mv", "/nowhere", "/full", says="/nowhere")
    cluster.run("ln", "-s", "full", "/to-directory")
    cluster.run("ln", "-s", "full/file", "/to-file")
    for path in ("/to-directory/", "/full/file/"):
        table.expect(1, "rm", "-r", path, says="not a directory")
    table.expect(2, "mv", "/to-file", "/full/file", says="the same file")
    table.expect(0, "cat", "/full/file")
    table.expect(0, "rm", "-r", "/to-directory", "/to-file")
    table.expect(2, "snapshot", "create", "/full", "a/b", says="slash")
    table.expect(5, "store", "--replicas", "9", "-", "/x", says="9 copies require as many nodes, but only 3 accept data", stdin=b"x" * 100_000)
    table.expect(2, "store", "--replicas", "99", "-", "/x", says="at most 16", stdin=b"x")
    table.expect(2, "store", "--append", "--offset", "1", "-", "/x", says="--offset", stdin=b"x")
    table.expect(3, "store", "--offset", "1", "-", "/nowhere", says="/nowhere", stdin=b"x")
    table.expect(3, "where", "/nowhere", says="/nowhere")
    table.expect(1, "policy", "set", "/full/file", "replicas=2", says="directory")
    table.expect(2, "policy", "set", "/full", "replicas", says="NAME=VALUE")
    table.expect(2, "policy", "set", "/full", "replicas=0", says="replicas")
    table.expect(2, "policy", "set", "/full", "replicas=2", "min-replicas=3", says="min")
    table.expect(2, "policy", "set", "/full", "colour=red", says="unknown setting 'colour'")
    table.expect(2, "policy", "set", "/full", "replcas=2", says="did you mean 'replicas'?")
    table.expect(2, "policy", "set", "/full", "code=14+3", says="code")
    table.expect(2, "policy", "set", "/full", "code=1+2", says="saves no space")
    table.expect(2, "policy", "set", "/full", "inline-max=1MiB", says="64KiB")
    table.expect(3, "xattr", "remove", "/full/file", "user.no", says="/full/file")
    for command in ("drain", "evict"):
        table.expect(4, command, cluster.address(2), says="2 machines would remain, and 3 copies are required")
    table.expect(2, "completion", "fish", says="fish")
    table.expect(2, "bench", "sotre-small", says="sotre-small")
    table.expect(2, "fetch", "--range", "x-y", "/full/file", "-", says="--range")
    table.expect(2, "fetch", "--range", "1-2", "--resume", "/full/file", "-", says="cannot be used together")
    table.expect(2, "store", "--if-absent", "--if-version", "1", "-", "/x", says="cannot be used together")
    table.expect(1, "fetch", "/full/file", "/full/file", cluster.file("none"), says="is not a directory")
    table.expect(1, "fetch", "/full", cluster.file("none"), says="vortex fetch -r")
    table.expect(1, "sync", "--delete", cluster.file("none"), "/full", says="not a local directory")
    table.expect(3, "mv", "/full/file", "/no/file", says="/no does not exist")
    table.expect(2, "find", "/", "--type", "x", says="--type")
    table.expect(2, "policy", "set", "/full", "replicas=many", says="a number of copies")


def access(table, cluster):
    key = cluster.json("key", "create", "r:/full", "--label", "reader")["key"]
    file = cluster.file("reader.key")
    with open(file, "w") as out:
        out.write(key)
    if table.expect(0, "--key", file, "cat", "/full/file") != b"content":
        table.failures.append("a key with read access could not read")
    table.expect(6, "--key", file, "store", "-", "/full/file", says='key "reader" cannot write /full/file', stdin=b"x")
    table.expect(6, "--key", file, "ls", "/other", says='permission denied: key "reader" cannot read /other')
    table.expect(6, "--key", file, "key", "list", says="administration")
    table.expect(6, "--key", file, "df", says="vortex key create r:/")
    identity = next(k["id"] for k in cluster.json("key", "list")["keys"] if k["label"] == "reader")
    cluster.run("key", "revoke", identity)
    # "wrong access key", or "the access key was revoked" if the node could not look it up at once.
    table.expect(6, "--key", file, "cat", "/full/file", says="access key")
    table.expect(3, "key", "revoke", identity, says=identity)
    table.expect(2, "key", "create", "x:/", says="x:/")
    table.expect(2, "token", "create", "--expires", "soon", says="soon")


def words(table, cluster):
    table.expect(2, "stroe", says="did you mean")
    table.expect(2, "trash", says="requires a subcommand")
    table.expect(2, "help", "trash", "restroe", says="did you mean 'trash restore'")
    table.expect(2, "backup", "restore", says="did you mean 'restore'")
    table.expect(2, "ring", "--with", "large", says="SIZE,ZONE")
    table.expect(2, "cluster", "set", "topology=star", says="all-to-all or ring")
    table.expect(2, "cluster", "set", "metadata-replicas=4", says="odd")
    table.expect(2, "cluster", "set", "partitions=4", says="can be changed")
    table.expect(4, "cluster", "set", "metadata-replicas=5", says="only 3 available disks")
    table.expect(3, "maintenance", "start", "nowhere", says="nowhere")
    table.expect(2, "dev", "kill", "first", says="a whole number")
    table.expect(3, "dev", "kill", "9", says="there is no node 9")
    table.expect(2, "dev", "up", "--data", cluster.file("second"), "--nodes", "0", says="nodes")
    table.expect(2, "dev", "up", "--data", cluster.file("second"), "--base-port", "65535", says="--base-port")
    table.expect(1, "dev", "up", "--data", cluster.file("second"), "--base-port", str(cluster.base_port), says="--base-port")
    table.expect(2, "store", "one", says="SRC")
    table.expect(2, "ls", "--lnog", says="--long")
    table.expect(2, "--connect", "nonsense", "ls", says="nonsense")
    table.expect(5, "--connect", "127.0.0.1:1", "--timeout", "3", "ls", says="cannot connect to 127.0.0.1:1")
    table.expect(5, "--connect", "127.0.0.1:1", "--timeout", "1", "wait", "healthy", says="the cluster is not healthy: cannot connect to")
    table.expect(6, "--transport", "plain", "ls", says="this cluster requires TLS")
    table.expect(2, "--key", "/nowhere/key", "ls", says="/nowhere/key")
    error = table.error("cat", "/nowhere")
    if error.get("code") != "not_found" or "/nowhere" not in error.get("message", ""):
        table.failures.append(f"--json prints {error}")


def garbage(table, cluster):
    """Invalid bytes close the connection, and affect neither the node nor the size of its log."""
    host, port = cluster.address(1).split(":")
    wrongs = [b"GET / HTTP/1.1\r\n\r\n", bytes(100), b"\xff" * 5000, os.urandom(300), b"\x16\x03\x01\xff\xff" + os.urandom(64)]
    log = os.path.join(cluster.data, "node-1.log")
    before = os.path.getsize(log)
    begun = time.monotonic()
    for i in range(300):
        with socket.create_connection((host, int(port)), timeout=WAIT_SECONDS) as connection:
            try:
                connection.sendall(wrongs[i % len(wrongs)])
                connection.shutdown(socket.SHUT_WR)
                while connection.recv(4096):
                    pass
            except OSError:
                pass
    with open(log, errors="replace") as file:
        file.seek(before)
        lines = file.read().splitlines()
    # The number of equal messages is limited in each 10 s.
    limit = 100 * (1 + (time.monotonic() - begun) // 10)
    if not lines or len(lines) > limit:
        table.failures.append(f"300 bad connections are logged in {len(lines)} lines, more than {limit:.0f}")
    if cluster.run("cat", "/full/file", node=1) != b"content":
        table.failures.append("the node does not answer after invalid connections")


def full(table, cluster, programs):
    """On a full disk stores fail with a clear error, while reading and removing still work. Uses a small tmpfs."""
    small = cluster.file("small")
    os.mkdir(small)
    node = os.path.join(programs, "vortex-node")
    start = (f"mount -t tmpfs -o size=448m tmpfs {small} || exit 77; exec {node} --create --data {small}/node "
             f"--listen {cluster.address(10)} --partitions 1 --replicas 1 --min-replicas 1")
    process = subprocess.Popen(["unshare", "-m", "sh", "-c", start], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    if not process.stdout.readline().startswith(b"ready"):
        if process.wait() in (1, 77):
            print("skipped: mounting a small file system is not permitted")
            return
        table.failures.append("a node on a small disk is not ready")
    key = cluster.file("small.key")
    with open(f"/proc/{process.pid}/root{small}/node/root.key", "rb") as inside, open(key, "wb") as outside:
        outside.write(inside.read())
    way = ["--connect", cluster.address(10), "--key", key]
    table.expect(0, *way, "store", "-", "/kept", stdin=b"k" * 200_000)
    stored = 0
    while stored < 40:
        process_of_store = cluster.start(*way, "store", "-", f"/fill-{stored}", stdin=subprocess.PIPE)
        _, errors = process_of_store.communicate(os.urandom(16 << 20))
        if process_of_store.returncode != 0:
            break
        stored += 1
    if process_of_store.returncode != 10 or b"disk is full" not in errors:
        table.failures.append(f"unexpected result on a full disk after {stored} files: {process_of_store.returncode}, {errors.decode().strip()}")
    if table.expect(0, *way, "cat", "/kept") != b"k" * 200_000:
        table.failures.append("files on a full disk cannot be read")
    table.expect(0, *way, "rm", "/kept")
    process.terminate()
    process.wait(WAIT_SECONDS)


def as_service(table, node, data):
    """A node starts although it may open few files, and tells systemd when it is ready and when it stops."""
    words = ["prlimit", "--nofile=1024", node, "--create", "--data", data, "--listen", "127.0.0.1:0", "--partitions", "1"]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("\0" + data)
        systemd.settimeout(WAIT_SECONDS)
        process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=dict(os.environ, NOTIFY_SOCKET="@" + data))
        try:
            while systemd.recv(4096) != b"READY=1":
                pass
        finally:
            process.terminate()
        while systemd.recv(4096) != b"STOPPING=1":
            pass
    output, log = process.communicate(timeout=WAIT_SECONDS)
    if process.returncode != 0 or not output.startswith(b"ready") or b"accepting fewer connections" not in log:
        table.failures.append(f"a node that was started and stopped ends with {process.returncode}: {output} {log}")


def daemon(table, cluster, programs):
    node = os.path.join(programs, "vortex-node")

    def start(status, says, *flags, stdin=b""):
        done = subprocess.run([node, *flags], capture_output=True, input=stdin, timeout=WAIT_SECONDS, check=False)
        text = done.stderr.decode(errors="replace")
        if done.returncode != status or says not in text:
            table.failures.append(f"vortex-node {' '.join(flags)}: {done.returncode} instead of {status}, "
                                  f"expected '{says}': {text.strip()}")

    expiring = cluster.json("token", "create", "--expires", "1s")["token"]
    expired = time.time() + 1  # at the latest
    data = cluster.file("lonely")
    start(2, "--create", "--data", data, "--listen", "127.0.0.1:0")
    start(2, "join token", "--data", data, "--join", "vxjoin1zzzz", "--listen", "127.0.0.1:0")
    start(2, "\"replicas\"", "--data", data, "--create", "--replicas", "4")
    start(2, "did you mean", "--data", data, "--crate")
    start(2, "together", "--data", data, "--create", "--http-cert", __file__)
    config = cluster.file("node.json")
    for text, says in (('{"colour": 1}', "colour"), ('{"heartbeat": "soon"}', "heartbeat"), ("{", config)):
        with open(config, "w") as file:
            file.write(text)
        start(2, says, "--data", data, "--config", config)
    while time.time() <= expired:
        time.sleep(0.05)
    start(6, "expired", "--data", data, "--listen", "127.0.0.1:0", "--join", expiring)
    other = cluster.file("other")
    as_service(table, node, other)
    start(1, "cannot serve HTTP", "--data", other, "--listen", "127.0.0.1:0", "--http", cluster.address(1))
    table.expect(6, "--key", os.path.join(other, "root.key"), "ls", "/", says="another cluster")
    with open(os.path.join(other, "identity"), "rb") as file:
        identity = file.read()
    with open(os.path.join(other, "identity"), "wb") as file:
        newer = identity[:4] + bytes([99]) + identity[5:4096 - 8]
        file.write(newer + xxh3(newer).to_bytes(8, "little") + identity[4096:])
    start(1, "format 99", "--data", other, "--listen", "127.0.0.1:0")
    with open(os.path.join(other, "identity"), "wb") as file:
        file.write(identity)
    token = cluster.json("token", "create")["token"]
    start(6, "another cluster", "--data", other, "--listen", "127.0.0.1:0", "--join", "-", stdin=token.encode() + b"\n")
    start(2, "no join token", "--data", other, "--listen", "127.0.0.1:0", "--join", "-")
    start(1, "in use", "--data", os.path.join(cluster.data, "node-1"), "--listen", "127.0.0.1:0")


def main(programs):
    with Cluster(programs, 3) as cluster:
        table = Table(cluster)
        cluster.run("mkdir", "/full")
        cluster.run("store", "-", "/full/file", stdin=b"content")
        paths(table, cluster)
        access(table, cluster)
        words(table, cluster)
        garbage(table, cluster)
        daemon(table, cluster, programs)
        full(table, cluster, programs)
        if cluster.run("cat", "/full/file") != b"content":
            table.failures.append("the file has changed")
    for failure in table.failures:
        print(failure)
    print(f"{len(table.failures)} failures")
    return 1 if table.failures else 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1])))
