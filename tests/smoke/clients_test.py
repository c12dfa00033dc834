#!/usr/bin/env python3
"""Real clients store a tree of awkward names while a node is killed, change, copy and delete it. Every byte is compared.

usage: clients_test.py PROGRAMS [CLIENT...] [--large-mib N] [--huge-gib N]

Without clients, the quick ones run. `all` also needs the packages awscli, s3fs, davfs2 and docker-registry, root for the
mounts, and NODE_PATH with @aws-sdk/client-s3 and @aws-sdk/lib-storage from npm. --huge-gib streams one object through rclone
instead, with a single copy, and watches the memory of the nodes.
"""

import argparse
import base64
import concurrent.futures
import os
import random
import re
import shutil
import subprocess
import sys
import time

from cluster import Cluster, until
from http_test import connect, expect, list_keys
from real_clients import CLIENTS, Rclone, contents
from s3_client import S3
from sample_tree import MIB, expect_same, write

QUICK = ("rclone", "s3cmd", "restic")
SKIPPED = 77
NAMES = ["a b+c%20&=?#.txt", "ümläut/日本 語/🌙", "quote'\"<>&", "x" * 200, "a-b", "a/b", "a0", "a/b c/d", ".hidden", "-dash", "dot.",
         " space", "back\\slash", "semi;colon,comma:@$!*()[]{}^|~`", "100%", "/".join("deep" * 5)]
SIZES = [0, 1, 4096, 65536, 65537, 5 * MIB + 1]
MEMORY_GOAL = 256 * MIB


def make_tree(top, large_mib):
    draw = random.Random(top)
    for name in NAMES:
        write(f"{top}/{name}", name.encode())
    for size in [*SIZES, large_mib * MIB + 17]:
        write(f"{top}/sizes/{size}", draw.randbytes(size))


def change_tree(top):
    """With other sizes, since some clients compare nothing else."""
    write(top + "/a-b", b"changed")
    write(top + "/sizes/65537", os.urandom(70_000))
    write(top + "/new directory/new", b"new")
    os.remove(top + "/a0")
    shutil.rmtree(top + "/ümläut")


def stored_objects(s3):
    """The number of PUT requests that the node has served."""
    password = "Basic " + base64.b64encode(f"{s3.key}:{s3.secret}".encode()).decode()
    metrics = connect(s3.address)("GET", "/_/metrics", Authorization=password)[1].decode()
    return sum(map(float, re.findall(r'^vortex_http_requests_total{.*method="PUT",status="20.*} (.*)', metrics, re.MULTILINE)))


def store_while_a_node_dies(cluster, s3, client, tree, victim):
    # The bucket was created with PUT. Without this, the node would only be killed when the client has finished.
    until("the metrics do not count requests", lambda: stored_objects(s3) > 0)
    before = stored_objects(s3)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        storing = pool.submit(client.store, tree)
        while not storing.done() and stored_objects(s3) <= before:
            time.sleep(0.01)
        cluster.run("dev", "kill", str(victim))
        storing.result()


def expect_fetched(client, name, tree, what):
    into = os.path.join(client.folder, "fetched")
    client.fetch(name, into)
    expect_same(contents(into), contents(tree), what)
    shutil.rmtree(into)


def try_client(cluster, s3, name, victim, large_mib):
    client = CLIENTS[name](s3, name, cluster.file(name))
    tree = os.path.join(client.folder, "tree")
    make_tree(tree, large_mib)
    cluster.wait_healthy()
    until("the bucket is not created", lambda: s3.ask("PUT", "/" + name).status == 200)
    with client.running():
        store_while_a_node_dies(cluster, s3, client, tree, victim)
        expect_fetched(client, "tree", tree, f"{name} fetches what it has stored")
        cluster.run("dev", "start", str(victim))
        change_tree(tree)
        client.store(tree)
        client.copy()
        expect_fetched(client, "copy", tree, f"{name} fetches the copy of the changed tree")
        if client.stores_files:
            cluster.run("fetch", "-r", f"/{name}/tree", client.folder + "/native")
            expect_same(contents(client.folder + "/native"), contents(tree), f"the objects of {name} are files")
        client.remove()
    cluster.wait_healthy()
    left = [key for key in list_keys(s3, name)[0] if not re.fullmatch(client.remains, key)]
    expect(not left, f"{name} has deleted everything: {left}")
    shutil.rmtree(client.folder)


def resident(pid, field):
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        return int(re.search(field + r":\s+(\d+)", file.read())[1]) * 1024


def generated(gib):
    """Blocks that all differ."""
    block = bytearray(random.Random(1).randbytes(MIB))
    for number in range(gib * 1024):
        block[:8] = number.to_bytes(8, "big")
        yield block


def huge_object(cluster, s3, nodes, gib):
    client = Rclone(s3, "huge", cluster.file("huge"))
    cluster.run("mkdir", "/huge")
    cluster.run("policy", "set", "/huge", "replicas=1", "min-replicas=1")
    before = [resident(node["pid"], "VmRSS") for node in nodes]
    with subprocess.Popen([*client.command, "rcat", "s3:huge/object"], env=client.environment, stdin=subprocess.PIPE) as storing:
        for block in generated(gib):
            storing.stdin.write(block)
    expect(storing.returncode == 0, "rclone stores the object")
    grown = [resident(node["pid"], "VmHWM") - size for node, size in zip(nodes, before)]
    print("the peak memory of the nodes is higher by", ", ".join(f"{size / MIB:.0f}" for size in grown), "MiB; the first one is the gateway")
    with subprocess.Popen([*client.command, "cat", "s3:huge/object"], env=client.environment, stdout=subprocess.PIPE) as fetching:
        same = all(fetching.stdout.read(MIB) == block for block in generated(gib)) and not fetching.stdout.read(1)
    expect(same and fetching.returncode == 0, "every byte comes back")
    expect(max(grown) < MEMORY_GOAL, "the memory stays within its goal")
    print(f"{gib} GiB came back unchanged")


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("programs")
    parser.add_argument("clients", nargs="*", default=QUICK)
    parser.add_argument("--large-mib", type=int, default=11)
    parser.add_argument("--huge-gib", type=int)
    options = parser.parse_args()
    names = list(CLIENTS) if options.clients == ["all"] else options.clients
    missing = [name for name in names if not shutil.which(CLIENTS[name].program)]
    if missing:
        print("not installed:", *missing)
        sys.exit(SKIPPED)
    with Cluster(os.path.abspath(options.programs), 3) as cluster:
        nodes = cluster.json("dev", "status")["nodes"]
        key = cluster.json("key", "create", "rw:/")
        s3 = S3(nodes[0]["http"], key["s3_access_key_id"], key["s3_secret_access_key"])
        until("the node is not ready", lambda: connect(s3.address)("GET", "/_/ready")[0] == 200)
        if options.huge_gib:
            return huge_object(cluster, s3, nodes, options.huge_gib)
        for number, name in enumerate(names):
            began = time.monotonic()
            try_client(cluster, s3, name, 2 + number % 2, options.large_mib)
            print(f"{name} works ({time.monotonic() - began:.1f} s)", flush=True)


if __name__ == "__main__":
    main()
