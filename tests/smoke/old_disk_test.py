#!/usr/bin/env python3
"""Real nodes with outdated or copied data directories. One node is down while files are stored, then another one is restored to
an older backup: no file is lost. Then a majority is restored: these nodes wait and say why, until they are told to continue with old
data. A second process that runs on a copy of a node's directory is refused.

usage: old_disk_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import json
import os
import shutil
import signal
import subprocess
import sys

from cluster import WAIT_SECONDS, Cluster, until

FILES = 40


def must(true, what):
    if not true:
        raise SystemExit(f"old_disk_test: {what}")


def copy_of(cluster, node, name):
    """Copies the data directory of a running node, like a snapshot: the node is paused, since cp fails if a file disappears."""
    to = cluster.file(name)
    nodes = cluster.json("dev", "status", "--data", cluster.data)["nodes"]
    pid = next(each["pid"] for each in nodes if each["index"] == node)
    os.kill(pid, signal.SIGSTOP)
    try:
        subprocess.run(["cp", "-a", os.path.join(cluster.data, f"node-{node}"), to], check=True)
    finally:
        os.kill(pid, signal.SIGCONT)
    return to


def restore_one(cluster):
    backup = copy_of(cluster, 2, "backup")
    cluster.run("dev", "kill", "3", "--data", cluster.data)
    contents = {f"/file-{number}": f"acknowledged {number}".encode() for number in range(FILES)}
    for path, content in contents.items():
        cluster.run("store", "-", path, node=1, stdin=content)
    cluster.run("dev", "kill", "2", "--data", cluster.data)
    replace_data(cluster, 2, backup)
    cluster.run("dev", "start", "2", "--data", cluster.data)
    cluster.run("dev", "start", "3", "--data", cluster.data)
    cluster.wait_healthy()
    # An administrator may now stop another node.
    status = cluster.json("status")
    must(not [text for text in status["warnings"] if "outdated" in text or "restored" in text], f"healthy too early: {status}")
    for number, (path, content) in enumerate(contents.items()):
        must(cluster.run("cat", path, node=1 + number % 3) == content, f"{path} is not what was stored")
    kinds = lambda: {event["kind"] for event in cluster.json("events", "--count", "1000")["events"]}
    until("no event reports the old disk", lambda: "restored" in kinds())


def replace_data(cluster, node, backup):
    directory = os.path.join(cluster.data, f"node-{node}")
    shutil.rmtree(directory)
    os.rename(backup, directory)


def start_with(cluster, programs, node, *flags):
    """Starts a node directly and returns when it is ready."""
    command = [os.path.join(programs, "vortex-node"), *cluster.location(node), "--listen",
               cluster.address(node), "--transport", "plain", *flags]
    with open(cluster.file(f"direct-{node}.log"), "w") as log:
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True)
    must(process.stdout.readline().startswith("ready"), f"node {node} did not start")
    return process


def rollback_is_checked(cluster):
    recoveries = json.loads(cluster.run("recover", "--json"))["recoveries"]
    return recoveries and all(one["old_data"] and one["stage"] == "checked" for one in recoveries)


def health_at_3(cluster, node):
    return next(each["health"] for each in cluster.json("nodes", node=3)["nodes"] if each["address"] == cluster.address(node))


def times_waited(cluster, node):
    with open(os.path.join(cluster.data, f"node-{node}.log"), errors="replace") as log:
        return log.read().count("--accept-old-data")


def restore_majority(cluster, programs):
    """The third node has the newest data and keeps running, but is no majority."""
    backups = {node: copy_of(cluster, node, f"backup-{node}") for node in (1, 2)}
    # Followers do not see each other's log positions, so node 3 may only know those of one node. It knows all restarts.
    for node in backups:
        cluster.run("dev", "kill", str(node), "--data", cluster.data)
        until(f"node 3 does not notice that node {node} is dead", lambda: health_at_3(cluster, node) == "dead")
        cluster.run("store", "-", "/newest", node=3, stdin=b"known to node 3")
        cluster.run("dev", "start", str(node), "--data", cluster.data)
        until(f"node 3 does not notice that node {node} is back", lambda: health_at_3(cluster, node) == "alive")
        cluster.wait_healthy()
    for node, backup in backups.items():
        cluster.run("dev", "kill", str(node), "--data", cluster.data)
        replace_data(cluster, node, backup)
    for node in backups:
        before = times_waited(cluster, node)
        cluster.run("dev", "start", str(node), "--data", cluster.data)
        until(f"node {node} does not say why it waits", lambda: times_waited(cluster, node) > before)
    until("doctor does not suggest --accept-old-data", lambda: b"--accept-old-data" in cluster.start("doctor", node=3).communicate()[0])
    direct = []
    for node in backups:
        cluster.run("dev", "kill", str(node), "--data", cluster.data)
        direct.append(start_with(cluster, programs, node, "--accept-old-data"))
    try:
        cluster.wait_healthy()
        must(cluster.run("cat", "/newest", node=1) == b"known to node 3", "the newest data was not used")
        must(rollback_is_checked(cluster), "healthy before the files are checked")
        must(b"continued with old data" in cluster.run("recover"), "recover does not show the rollback")
    finally:
        for process in direct:
            process.terminate()
            process.communicate()
    for node in backups:
        cluster.run("dev", "start", str(node), "--data", cluster.data)
    cluster.wait_healthy()


def refuse_copy(cluster, programs):
    data = copy_of(cluster, 1, "copy")
    cluster.wait_healthy()  # it was paused, and must be known to run
    address = cluster.address(10)
    ended = subprocess.run([os.path.join(programs, "vortex-node"), "--data", data, "--listen", address, "--transport", "plain"],
                           capture_output=True, text=True, timeout=WAIT_SECONDS, check=False)
    must(ended.returncode != 0 and "ready" not in ended.stdout, "a copy of a running node was accepted")
    must(cluster.address(1) in ended.stderr, f"the error does not name the address of the other process: {ended.stderr}")
    cluster.run("store", "-", "/after", node=1, stdin=b"the original still works")
    must(cluster.run("cat", "/after", node=1) == b"the original still works", "the original node returned wrong data")


def main(programs):
    with Cluster(programs, 3, transport="plain", flags=("--partitions", "16")) as cluster:
        cluster.wait_healthy()
        restore_one(cluster)
        restore_majority(cluster, programs)
        refuse_copy(cluster, programs)
    print("old disks: ok")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
