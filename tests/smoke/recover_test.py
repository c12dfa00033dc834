#!/usr/bin/env python3
"""`vortex recover`, as docs/guides/disaster-recovery.md describes it.

usage: recover_test.py PROGRAMS   (the folder with vortex and vortex-node)

Two of three nodes are killed, and the third one restarts. It is recovered with its own key, which nothing else accepts.
Files are changed. Then the two nodes return together: they show the changes, and get their replicas again.
"""

import os
import shutil
import signal
import sys

from cluster import Cluster, until
from salvage_test import kill_all

PARTITIONS = 16
USAGE, REFUSED, DENIED = 2, 4, 6  # exit statuses


def expect(what, wanted):
    if not what:
        raise AssertionError(wanted)


def outcome(cluster, *words):
    """The exit status of a command through node 3, and what it prints."""
    process = cluster.start(*words, node=3)
    output, errors = process.communicate()
    return process.returncode, output.decode() + errors.decode()


def fails(cluster, status, text, *words):
    ended, told = outcome(cluster, *words)
    expect(ended == status and text in told, f"vortex {' '.join(words)}: {ended}, {told}")


def lose_majority(cluster):
    """Node 1 is killed. Node 2 hangs at first, which prevents a recovery however long it lasts."""
    writer = cluster.file("writer.key")
    with open(os.open(writer, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write(cluster.json("key", "create", "rw:/")["key"])
    cluster.run("--key", writer, "ls", "/", node=3)
    cluster.wait_replicas_equal()
    hanging = cluster.json("dev", "status", "--data", cluster.data)["nodes"][1]["pid"]
    cluster.run("dev", "kill", "1")
    os.kill(hanging, signal.SIGSTOP)
    try:
        until("the hanging node is not noticed", lambda: "accepts connections" in outcome(cluster, "recover")[1])
        fails(cluster, REFUSED, "a majority may still exist", "recover", "--all", "--yes-lose-data")
    finally:
        cluster.run("dev", "kill", "2")
    fails(cluster, DENIED, "administration key", "--key", writer, "recover", "--all", "--yes-lose-data")
    expect("vortex recover" in outcome(cluster, "doctor")[1], "doctor recommends the command")
    until("the nodes are taken for alive", lambda: cluster.json("status", node=3)["nodes_alive"] == 1)
    lost = next(each["id"] for each in cluster.json("nodes", node=3)["nodes"] if each["health"] != "alive")
    fails(cluster, REFUSED, "vortex recover", "evict", lost)
    cluster.run("dev", "kill", "3")
    cluster.run("dev", "start", "3")


def recover(cluster, files):
    own = ["--timeout", "300", "--key", os.path.join(cluster.data, "node-3", "recovery.key")]
    forecast = cluster.json(*own, "recover", node=3)["partitions"]
    expect(len(forecast) == PARTITIONS and not any(each["empty"] for each in forecast), f"forecast: {forecast}")
    expect(sum(each["survivors"][0]["files"] for each in forecast) == len(files), f"files in the forecast: {forecast}")
    fails(cluster, USAGE, "--yes-lose-data", *own, "recover", "0")
    until("the other nodes are not taken for dead", lambda: "considered it dead" not in outcome(cluster, *own, "recover")[1])
    first = cluster.json(*own, "recover", "0", "--yes-lose-data", node=3)["rebuilt"]
    expect([each["id"] for each in first] == [0], f"only the named partition is rebuilt: {first}")

    # With a partition, the node may begin to watch the others, and must then find them dead again.
    def recovers_all():
        ended, told = outcome(cluster, *own, "recover", "--all", "--yes-lose-data")
        expect(ended == 0 or (ended == REFUSED and "considered it dead" in told), f"recover --all: {ended}, {told}")
        return ended == 0

    until("the other partitions are not rebuilt", recovers_all)
    again = cluster.json(*own, "recover", "0", "--yes-lose-data", node=3)
    expect(again["rebuilt"] == [] and again["partitions"] == [], f"a second run does nothing: {again}")
    recoveries = cluster.json(*own, "recover", node=3)["recoveries"]
    recorded = {each["id"]: (each["stage"], each["records"]) for each in recoveries}
    expect(recorded == {each["id"]: ("checked", each["survivors"][0]["records"]) for each in forecast}, f"{recorded}")
    expect(any(each["kind"] == "recovery" for each in cluster.json("events", node=3)["events"]), "there is an event")
    ended, told = outcome(cluster, "--timeout", "1", *own[2:], "cat", "/photos/small")
    expect(ended != 0, f"the node's key opens no files: {told}")


def expect_files(cluster, files, node):
    for path, content in files.items():
        expect(cluster.run("--timeout", "300", "cat", path, node=node) == content, f"{path} through node {node}")


def main(programs):
    with Cluster(programs, 3, flags=("--partitions", str(PARTITIONS))) as cluster:
        cluster.wait_healthy()
        files = {"/photos/small": b"The moon is up.", "/photos/large": os.urandom(300_000), "/removed": b"soon"}
        cluster.run("mkdir", "/photos")
        for path, content in files.items():
            cluster.run("store", "-", path, stdin=content)
        until("a chunk lacks a copy", lambda: len(cluster.json("where", "/photos/large")["extents"][0]["holders"]) == 3)
        cluster.wait_healthy()
        fails(cluster, REFUSED, "has a majority", "recover", "0", "--yes-lose-data")
        fails(cluster, USAGE, "is not a partition", "recover", str(PARTITIONS), "--yes-lose-data")
        fails(cluster, DENIED, "no other node accepts", "--key", os.path.join(cluster.data, "node-1", "recovery.key"), "recover")
        fails(cluster, USAGE, "name the partitions", "recover", "--yes-lose-data")

        lose_majority(cluster)
        recover(cluster, files)
        expect_files(cluster, files, 3)
        cluster.run("rm", "/removed", node=3)
        cluster.run("mv", "/photos", "/pictures", node=3)
        files = {path.replace("photos", "pictures"): content for path, content in files.items() if "photos" in path}

        outdated = shutil.copytree(f"{cluster.data}/node-1/meta", cluster.file("outdated"))
        cluster.run("dev", "start", "1")
        cluster.run("dev", "start", "2")
        for node in (1, 2):
            names = [entry["path"] for entry in cluster.json("--timeout", "300", "ls", "/", node=node)["entries"]]
            expect(names == ["/pictures"], f"node {node} shows {names}")
            expect_files(cluster, files, node)
        cluster.wait_healthy()
        cluster.check_deeply()
        cluster.run("verify", "/")
        kill_all(cluster)
        salvaged = cluster.json("salvage", "--list", "--from", outdated, *(f"{cluster.data}/node-{node}" for node in (1, 2, 3)))
        expect(len(salvaged["partitions_recovered"]) == PARTITIONS and salvaged["files"]["whole"] == 2, f"salvage: {salvaged}")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
