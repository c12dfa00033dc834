#!/usr/bin/env python3
"""Clients and administrators while nodes are down.

usage: outage_test.py PROGRAMS [--strict]   (the folder with vortex and vortex-node)

- A client that was given one address continues while that node is paused, and after a moment in which it reached no node and
  that node was killed; with --strict, for idle machines, within 5 s. No operation fails.
- Without a majority, status, nodes and doctor still work for known access keys, and data requests say what is wrong. A
  revoked key stays refused.
"""

import contextlib
import os
import signal
import sys
import time

from cluster import Cluster, until

PAUSE = 5.0
ALL_PAUSED = 3.0  # seconds
TOO_FEW_NODES, REFUSED, TIMED_OUT = 5, 6, 8  # exit statuses
CLIENTS = 4
AMPLE = 5 * CLIENTS  # more files than can have been under way


def expect(what, wanted):
    if not what:
        raise AssertionError(wanted)


def pids(cluster):
    return {node["index"]: node["pid"] for node in cluster.json("dev", "status", "--data", cluster.data)["nodes"]}


@contextlib.contextmanager
def workload(cluster, name, size):
    """A client that is given the address of node 1 stores files during the with-block. Provides a function that waits for
    more files and returns the seconds that took."""
    def directories():
        return {entry["path"] for entry in cluster.json("ls", "/", node=2)["entries"] if entry["path"].startswith("/bench-")}

    earlier = directories()
    process = cluster.start("bench", name, "--size", size, "--clients", str(CLIENTS), "--seconds", "3600", node=1)

    def stored():
        expect(process.poll() is None, f"{name} does not fail")  # it ends with the first failure
        return sum(cluster.run("ls", path, node=2).count(b"\n") for path in directories() - earlier)

    def continues():
        began, before = time.monotonic(), stored()
        until(f"{name} does not continue", lambda: stored() >= before + AMPLE)
        return time.monotonic() - began

    try:
        continues()
        yield continues
        continues()
    finally:
        process.kill()
        output, errors = process.communicate()
        if process.returncode != -signal.SIGKILL:
            print(f"{name} ended: {output.decode()} {errors.decode()}")


def clients_continue(cluster, strict):
    """The client's node is paused; all nodes are paused for a moment, and then that node is gone."""
    for name, size in (("create", "0"), ("store-large", "1MiB")):
        with workload(cluster, name, size) as continues:
            pid = pids(cluster)[1]
            os.kill(pid, signal.SIGSTOP)
            try:
                took = continues()
            finally:
                os.kill(pid, signal.SIGCONT)
        print(f"{name}: continued {took:.2f} s after the client's node was paused", flush=True)
        expect(not strict or took < PAUSE, f"{name}: a pause of {took:.1f} s")
        cluster.wait_healthy()

    with workload(cluster, "create", "0") as continues:
        nodes = pids(cluster)
        for pid in nodes.values():
            os.kill(pid, signal.SIGSTOP)
        os.kill(nodes[1], signal.SIGKILL)
        time.sleep(ALL_PAUSED)
        for index in (2, 3):
            os.kill(nodes[index], signal.SIGCONT)
        took = continues()
    print(f"the client returned {took:.2f} s after a moment without any node", flush=True)
    expect(not strict or took < PAUSE, f"a pause of {took:.1f} s")
    cluster.run("dev", "start", "1")
    cluster.wait_healthy()


def outcome(cluster, *words):
    """The exit status of a command through node 3, and what it prints."""
    process = cluster.start(*words, node=3)
    output, errors = process.communicate()
    return process.returncode, output.decode() + errors.decode()


def new_key(cluster, name, rule):
    """The file and the id of a new access key."""
    path = cluster.file(name)
    made = cluster.json("key", "create", rule)
    with open(path, "w") as file:
        file.write(made["key"])
    os.chmod(path, 0o600)
    return path, made["id"]


def write_checkpoints(cluster):
    """After a restart without a majority, a node knows the state of its last checkpoints. It writes them when it truncates
    its log, and that has ten segments after these stores."""
    cluster.run("bench", "store-small", "--size", "60000", "--count", "600", "--clients", "16")
    # The last few are not worth a checkpoint of every partition.
    truncated = {f"vortex_wal_segments_in_use {count}" for count in (1, 2, 3)}
    until("node 3 does not truncate its log",
          lambda: truncated & set(cluster.run("metrics", "--node", cluster.address(3)).decode().splitlines()))


def diagnostics(cluster):
    """Two of three nodes are down. The third one answers diagnostics, also after a restart."""
    reader, _ = new_key(cluster, "reader.key", "r:/")
    revoked, revoked_id = new_key(cluster, "revoked.key", "r:/")
    cluster.run("store", "-", "/file", stdin=os.urandom(100_000))
    cluster.run("--key", revoked, "ls", "/")
    cluster.run("key", "revoke", revoked_id)
    write_checkpoints(cluster)
    cluster.run("dev", "kill", "1")
    cluster.run("dev", "kill", "2")
    for restarted in (False, True):
        if restarted:
            cluster.run("dev", "kill", "3")
            cluster.run("dev", "start", "3")
        # Node 3 still leads some partitions until its leases end. After a restart, it does not know which of its latest
        # log entries are committed.
        known = "partitions" if restarted else "chunks"
        until(f"node 3 does not show its {known}", lambda: cluster.json("status", node=3)["leaderless"][known] > 0)
        status = cluster.json("status", node=3)
        expect(status["nodes_total"] == 3 and status["partitions_without_leader"] > 0, f"status: {status}")
        expect(len(cluster.json("--key", reader, "nodes", node=3)["nodes"]) == 3, "nodes, with another key")
        until("doctor does not find the reason", lambda: "no leader" in outcome(cluster, "doctor")[1])
        expect("vortex evict" not in outcome(cluster, "doctor")[1], "doctor suggests no eviction, which needs a majority")
        for timeout in ("3", "30", "300"):  # a busy node needs more time for an answer
            ended, told = outcome(cluster, "--timeout", timeout, "cat", "/file")
            if ended == TOO_FEW_NODES:
                break
        expect(ended == TOO_FEW_NODES and "majority" in told, f"data requests say what is wrong: {ended}, {told}")
        ended, told = outcome(cluster, "--timeout", "3", "--key", revoked, "status")
        expect(ended in (REFUSED, TIMED_OUT), f"a revoked key stays refused: {ended}, {told}")
    cluster.run("dev", "start", "1")
    cluster.run("dev", "start", "2")
    cluster.wait_healthy()
    cluster.run("cat", "/file")


def main(programs, strict):
    with Cluster(programs, 3) as cluster:
        cluster.wait_healthy()
        diagnostics(cluster)
        clients_continue(cluster, strict)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]), "--strict" in sys.argv[2:])
