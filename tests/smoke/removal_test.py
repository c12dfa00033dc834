#!/usr/bin/env python3
"""Three of seven nodes are evicted at the same time, each through another node, while some files have a single copy. A dead node
with such copies is not evicted without --force. No data is lost until then.

usage: removal_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import os
import sys
import time

from cluster import WAIT_SECONDS, Cluster, CommandFailed, until

NODES = 7
SMALL, LARGE = 150, 40
LARGE_BYTES = 50_000
PRECONDITION = 4


def must(true, what):
    if not true:
        raise SystemExit(f"removal: {what}")


def store_all(cluster):
    """Stores small files, and larger ones with a single copy each."""
    cluster.run("mkdir", "/single")
    cluster.run("policy", "set", "/single", "replicas=1", "min-replicas=1", "inline-max=0")
    contents = {}
    for folder, count, size in (("/small", SMALL, 100), ("/single/all", LARGE, LARGE_BYTES)):
        local = cluster.file(os.path.basename(folder))
        os.makedirs(local)
        for number in range(count):
            content = contents[f"{folder}/{number}"] = os.urandom(size)
            with open(os.path.join(local, str(number)), "wb") as file:
                file.write(content)
        cluster.run("store", "-r", local, folder)
    return contents


def read_all(cluster, contents, node):
    for folder in ("/small", "/single/all"):
        local = cluster.file(f"back-{time.monotonic_ns()}")
        cluster.run("fetch", "-r", folder, local, node=node)
        for path, content in contents.items():
            if os.path.dirname(path) != folder:
                continue
            with open(os.path.join(local, os.path.basename(path)), "rb") as file:
                must(file.read() == content, f"{path} is not what was stored")


def drain_and_undrain(cluster, node_id):
    """Other nodes still list the node as draining for a moment afterwards. That must not mislead an eviction."""
    cluster.run("--timeout", str(WAIT_SECONDS), "drain", node_id, node=1)
    state = cluster.json("--timeout", str(WAIT_SECONDS), "undrain", node_id, node=7)["state"]
    must(state == "active", f"a node is {state} after undrain")


def evict_three(cluster, ids):
    drain_and_undrain(cluster, ids[cluster.address(2)])
    begun = time.monotonic()
    evictions = [cluster.start("--timeout", str(WAIT_SECONDS), "evict", ids[cluster.address(node)], node=through)
                 for node, through in ((2, 1), (4, 3), (6, 5))]
    for eviction in evictions:
        output, errors = eviction.communicate()
        must(eviction.returncode == 0, f"an eviction ended with {eviction.returncode}: {output} {errors}")
    # The other nodes hear of the last eviction within a second, and elect leaders in its place.
    wanted = {"nodes_total": NODES - 3, "partitions_without_leader": 0, "chunks_lost": 0}
    until(f"the status does not become {wanted}", lambda: wanted.items() <= cluster.json("status", node=1).items())
    print(f"three nodes were evicted at once in {time.monotonic() - begun:.1f} s")


def kill_last(cluster, node_id):
    cluster.run("dev", "kill", str(NODES), "--data", cluster.data)

    def dead():
        return {node["id"]: node for node in cluster.json("nodes", node=1)["nodes"]}[node_id]["health"] == "dead"

    until("a killed node was not detected as dead", dead)


def dead_one_stays(cluster, node_id):
    """A dead node with the only copies of files is not evicted without --force."""
    kill_last(cluster, node_id)
    try:
        cluster.run("--timeout", str(WAIT_SECONDS), "evict", node_id, node=1)
        must(False, "a node with the only copies of files was evicted")
    except CommandFailed as refused:
        must(refused.status == PRECONDITION and "only available copies" in str(refused), str(refused))
    cluster.run("dev", "start", str(NODES), "--data", cluster.data)
    print("a dead node with the only copies of files is not evicted")


def force_says_what_is_lost(cluster, node_id):
    kill_last(cluster, node_id)
    told = cluster.run("--timeout", str(WAIT_SECONDS), "evict", "--force", node_id, node=3).decode()
    must("is evicted" in told and "only available copies" in told, told)
    print("with --force it is evicted, and the lost data is reported")


def main(programs):
    with Cluster(programs, NODES, transport="plain") as cluster:
        cluster.wait_healthy(node=1)
        contents = store_all(cluster)
        ids = {node["address"]: node["id"] for node in cluster.json("nodes", node=1)["nodes"]}
        evict_three(cluster, ids)
        read_all(cluster, contents, node=1)
        last = ids[cluster.address(NODES)]
        dead_one_stays(cluster, last)
        read_all(cluster, contents, node=3)
        force_says_what_is_lost(cluster, last)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
