#!/usr/bin/env python3
"""`vortex recover` with erasure-coded chunks whose records are lost.

usage: coding_recovery_test.py PROGRAMS   (the folder with vortex and vortex-node)

Four nodes keep 2+1 shards, but only one replica of the metadata. One of them is destroyed with its partitions. A file
of another partition gets new chunk records from the remaining shards, and the missing shards are rebuilt.
"""

import collections
import os
import re
import sys

from cluster import WAIT_SECONDS, until
from coding_test import CodedCluster
from sample_tree import MIB

PATIENT = ("--timeout", str(WAIT_SECONDS))
CHUNKS = 64


def choose_nodes(cluster):
    """The node that has the entry of the file, and of the others the one with the most partitions."""
    nodes = {node["id"]: node for node in cluster.json("nodes")["nodes"]}
    survivor = cluster.json("where", "/file")["partition"]["leader"]
    led = collections.Counter(partition["leader"] for partition in cluster.json("partitions")["partitions"])
    return nodes[survivor], nodes[max(set(nodes) - {survivor}, key=lambda node: led[node])]


def recover(cluster, node):
    words = (*PATIENT, "--key", f"{cluster.data}/node-{node}/recovery.key", "recover")
    until("the node is not taken for dead",
          lambda: [each["may_be_running"] for each in cluster.json(*words, node=node)["absent_nodes"]] == [False])
    cluster.run(*words, "--all", "--yes-lose-data", node=node)
    until("no references are restored", lambda: re.search(rb"Restored: [1-9]", cluster.run("events", "--count", "1000")))


def main(programs):
    with CodedCluster(programs, "2+1", 4, flags=("--replicas", "1", "--min-replicas", "1")) as cluster:
        cluster.wait_healthy()
        cluster.run("policy", "set", "/", "code=2+1", "chunk=512KiB")
        # Every other chunk is compressed, which changes the ids of its shards.
        cluster.store("/file", b"".join(
            os.urandom(MIB // 2) + b"".join(os.urandom(768) + bytes(256) for _ in range(512)) for _ in range(CHUNKS // 2)))
        cluster.wait_coded("/file")
        cluster.wait_healthy()
        survivor, victim = choose_nodes(cluster)
        coordinator = cluster.index_of(survivor["address"])
        # The coordinator restores the access keys that it has read.
        cluster.run("ls", "/", node=coordinator)
        cluster.run("dev", "kill", str(cluster.index_of(victim["address"])))

        recover(cluster, coordinator)
        cluster.check_files("after the recovery")
        cluster.run(*PATIENT, "evict", victim["id"])
        cluster.wait_coded("/file", without=victim["name"])
        cluster.wait_healthy()
        cluster.check_files("from rebuilt shards")
        cluster.run("verify", "/")
        cluster.check_deeply()
    print("a recovery finds shards")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
