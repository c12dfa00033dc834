#!/usr/bin/env python3
"""A cluster is converted to encryption node by node. Then its disks reveal nothing, wrong keys change nothing, the key is
rotated, and the files are salvaged. The third machine has a supervisor and a separate metadata directory.

usage: encryption_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from cluster import WAIT_SECONDS, Cluster, CommandFailed, until
from sample_tree import chunk_id

BAD_CONFIG = 2
FILES = {"secret-tiny": os.urandom(100), "secret-inline": os.urandom(9000), "secret-chunk": os.urandom(300_000)}
SECRETS = {*(name.encode() for name in FILES), *(content[40:72] for content in FILES.values()),
           chunk_id(FILES["secret-chunk"]), b"PRIVATE KEY", b"vxkey1", b"vxjoin", b"127.0.0.1"}


def must(true, what):
    if not true:
        raise SystemExit(f"encryption_test: {what}")


def contents(directory):
    return ((path, path.read_bytes()) for path in Path(directory).rglob("*") if path.is_file())


def secrets_in(directory):
    stripped = (content.rstrip(b"\0") + bytes(32) for _, content in contents(directory))
    return {secret for content in stripped for secret in SECRETS if secret in content}


def digests(directory):
    return {path: hash(content) for path, content in contents(directory)}


def fails(cluster, says, *words):
    try:
        cluster.run(*words)
    except CommandFailed as failure:
        return must(says in str(failure), failure)
    return must(False, f"{words} succeeded")


def new_key(cluster, name, content):
    Path(cluster.file(name)).write_bytes(content)
    return cluster.file(name)


class Machine:
    def __init__(self, programs, cluster, index):
        self.disks, self.state = cluster.file(f"disks/{index}"), cluster.file(f"state-{index}")
        self.data, self.process = f"{self.disks}/data", None
        self.command = [f"{programs}/vortex-node", "--data", self.data + ",mounted=no", "--machine", f"m{index}", "--listen",
                        cluster.address(index), "--transport", "plain", "--state-dir", self.state, "--log-level", "warn"]
        if index == 3:
            self.command += ["--nodes-per-disk", "1", "--meta-dir", f"{self.disks}/meta"]

    def start(self, *flags, **environment):
        self.process = subprocess.Popen([*self.command, *flags], stdout=subprocess.PIPE, env=os.environ | environment)
        must(self.process.stdout.readline().startswith(b"ready"), f"{self.data} does not start")

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.communicate()
        self.process = None

    def refuses(self, says, *flags, status=BAD_CONFIG):
        ended = subprocess.run([*self.command, *flags], capture_output=True, text=True, timeout=WAIT_SECONDS, check=False)
        must(ended.returncode == status and says in ended.stderr, ended)


def convert(cluster, machines, key):
    def token():
        return cluster.run("token", "create").decode().split()[0]

    for index, machine in enumerate(machines[:3], 1):
        cluster.wait_healthy()
        fails(cluster, "is not encrypted", "cluster", "set", "require-encryption=on")
        join = token()
        cluster.run("dev", "stop", str(index))
        if index == 1:
            plain = os.path.join(cluster.data, "node-1")
            must(secrets_in(plain) == SECRETS, f"the search misses {SECRETS - secrets_in(plain)} on a plain disk")
            shutil.copytree(plain, machine.data)
            machine.refuses("--allow-unencrypted", "--encryption-key", key)
            machine.refuses("--allow-unencrypted", "--encryption-key", key, "--check")
            machine.start("--encryption-key", key, "--allow-unencrypted")
            machine.stop()
            shutil.rmtree(machine.data)
        machine.start("--encryption-key", key, "--join", join)
        until("the node is not replaced", lambda: sorted(node["encrypted"] for node in cluster.json("nodes")["nodes"])
              == [False] * (3 - index) + [True] * index)
    cluster.wait_healthy()
    must(cluster.json("cluster", "set", "require-encryption=on")["require_encryption"], "encryption is not required")
    must(cluster.json("status")["nodes_encrypted"] == 3, "status does not count the encrypted nodes")
    machines[3].refuses("requires encryption", "--join", token())
    shutil.rmtree(machines[3].disks)


def rotate(cluster, machines, old, new):
    for machine in machines[1:3]:
        machine.stop()
        before = digests(machine.disks)
        machine.refuses("no key was given")
        machine.refuses("wrong encryption key", "--encryption-key", new)
        machine.refuses("exit status 3", "--encryption-key-command", "exit 3", status=1)
        machine.refuses("no key was given", "--check")
        machine.refuses("wrong encryption key", "--encryption-key", new, "--check")
        for flags in (["--check-syntax"], ["--check", "--encryption-key", new, "--old-encryption-key", old]):
            subprocess.run([*machine.command, *flags], timeout=WAIT_SECONDS, check=True)
        must(digests(machine.disks) == before, "a wrong key has changed the disk")
        machine.start("--encryption-key-command", f"cat {new}", "--old-encryption-key", old)
        machine.stop()
        machine.refuses("wrong encryption key", "--encryption-key", old)
        machine.start(CREDENTIALS_DIRECTORY=os.path.dirname(new))
        cluster.wait_healthy()


def salvage(cluster, machines, old, new):
    keys = ["--encryption-key", old, "--encryption-key", new]
    sources = [*(machine.data for machine in machines[:3]), *map(str, Path(machines[2].disks, "meta").iterdir())]
    fails(cluster, "wrong encryption key", "salvage", "--list", *keys[:2], "--from", *sources)
    must(not cluster.json("salvage", "--to", cluster.file("out"), *keys, "--from", *sources)["damage"], "damage is reported")
    for name, content in FILES.items():
        for copy in (name, f"{name}-later"):
            must(Path(cluster.file("out"), "files", copy).read_bytes() == content, f"{copy} is not salvaged")
    for kind, directory in (("wal", "meta/wal"), ("chunks", "chunks")):
        fails(cluster, "no key was given", kind, "inspect", f"{machines[1].data}/{directory}")
        cluster.run(kind, "inspect", f"{machines[1].data}/{directory}", *keys)


def run(cluster, machines):
    old = new_key(cluster, "old-key", os.urandom(32))
    new = new_key(cluster, "encryption-key", os.urandom(32).hex().encode() + b"\n")
    # These reach the encrypted nodes in snapshots, and the later ones through the log.
    for name, content in FILES.items():
        cluster.run("store", "-", f"/{name}", stdin=content)
    convert(cluster, machines, old)
    rotate(cluster, machines, old, new)
    for name, content in FILES.items():
        must(cluster.run("cat", f"/{name}") == content, f"{name} has changed")
        cluster.run("store", "-", f"/{name}-later", stdin=content)
    until("there is no spare token", Path(machines[2].state, "spare.token").exists)
    for machine in machines:
        machine.stop()
    found = secrets_in(cluster.file("disks")) | secrets_in(machines[2].state)
    must(not found, f"the disks reveal {found}")
    salvage(cluster, machines, old, new)


def create_encrypted(programs):
    cluster = Cluster(programs, 1, transport="plain", flags=("--partitions", "4"))
    key = ["--encryption-key", new_key(cluster, "key", os.urandom(32))]
    cluster.up[2:2] = key
    with cluster:
        data = os.path.join(cluster.data, "node-1")
        for name, command in (("root", "status"), ("recovery", "recover")):
            text = subprocess.check_output([f"{programs}/vortex-node", "unseal", f"{data}/{name}.key.sealed", *key])
            cluster.run("--key", new_key(cluster, name, text), command)
        cluster.run("dev", "stop", "1")
        must(not secrets_in(data), "the first node reveals its credentials")

        machine = Machine(programs, cluster, 2)
        try:
            machine.start("--create", "--partitions", "4", "--meta-dir", f"{machine.state}/meta", *key)
            machine.stop()
            machine.start("--new-root-key", "--meta-dir", f"{machine.state}/meta", *key)
        finally:
            machine.stop()
        must(not secrets_in(machine.state) & {b"vxkey1", b"vxjoin"}, "credentials lie beside encrypted metadata")


def main(programs):
    create_encrypted(programs)
    with Cluster(programs, 3, transport="plain", flags=("--partitions", "4")) as cluster:
        machines = [Machine(programs, cluster, index) for index in (1, 2, 3, 4)]
        try:
            run(cluster, machines)
        finally:
            for machine in machines:
                machine.stop()
    print("encryption: ok")


if __name__ == "__main__":
    main(sys.argv[1])
