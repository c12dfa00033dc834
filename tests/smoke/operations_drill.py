#!/usr/bin/env python3
"""Follows docs/guides through each disaster on small clusters, and prints the commands with their output. Run by hand.
`vortex dev` takes the place of systemd.

usage: operations_drill.py PROGRAMS [PART...]   (default: all parts)
"""

import contextlib
import datetime
import itertools
import os
import shutil
import subprocess
import sys

from cluster import Cluster, until
from sample_tree import expect

FILES = {"/photos/2026/small": b"The moon is up.", "/photos/2026/large": os.urandom(3_000_000), "/photos/other": os.urandom(200_000)}


def show(cluster, *words, statuses=(0,), stdin=None):
    process = cluster.start(*words, stdin=subprocess.PIPE)
    output, errors = process.communicate(stdin)
    print(f"$ vortex {' '.join(words)}\n{(output + errors).decode()}".replace(cluster.base, ""), end="", flush=True)
    expect(process.returncode in statuses, f"exit status {process.returncode}")
    return output


@contextlib.contextmanager
def filled(programs, count, *flags):
    with Cluster(programs, count, flags=("--partitions", "16", *flags)) as cluster:
        cluster.run("mkdir", "-p", "/photos/2026")
        for path, content in FILES.items():
            cluster.run("store", "-", path, stdin=content)
        cluster.wait_healthy()
        yield cluster
        expect_files(cluster)


def expect_files(cluster):
    for path, content in FILES.items():
        expect(cluster.run("cat", path) == content, path)


def id_of(cluster, number):
    return next(node["name"] for node in cluster.json("nodes")["nodes"] if node["address"] == cluster.address(number))


def await_dead(cluster, count):
    until("the failure is not noticed", lambda: sum("is dead" in text for text in cluster.json("status")["warnings"]) == count)


@contextlib.contextmanager
def started_by_hand(cluster, number, *flags):
    program = os.path.join(os.path.dirname(cluster.vortex_program), "vortex-node")
    words = [program, *cluster.location(number), "--listen", cluster.address(number), *flags]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as node:
        try:
            expect(node.stdout.readline().startswith(b"ready"), "the node starts")
            yield
        finally:
            node.terminate()


def dead_disk(programs):
    with filled(programs, 3) as cluster:
        cluster.run("dev", "kill", "3")
        shutil.rmtree(cluster.data + "/node-3")
        os.mkdir(cluster.data + "/node-3", 0o700)
        with open(os.open(cluster.file("join.token"), os.O_WRONLY | os.O_CREAT, 0o400), "wb") as token:
            token.write(cluster.run("token", "create"))
        with started_by_hand(cluster, 3, "--join", cluster.file("join.token")):
            show(cluster, "wait", "healthy", "--timeout", "3600")
            show(cluster, "status")


def dead_machine(programs):
    with filled(programs, 4, "--rereplicate-after", "15s") as cluster:
        dead = id_of(cluster, 4)
        cluster.run("dev", "kill", "4")
        await_dead(cluster, 1)
        show(cluster, "status")
        show(cluster, "doctor", statuses=(0, 1))
        expect_files(cluster)
        show(cluster, "evict", dead)
        show(cluster, "wait", "healthy", "--timeout", "3600")
        show(cluster, "status")


def lost_majority(programs):
    with filled(programs, 5) as cluster:
        cluster.wait_replicas_equal()
        numbers = {id_of(cluster, number): number for number in range(2, 6)}
        partition = str(cluster.json("where", "/photos/other")["partition"])
        dead = [node for node in numbers if node in partition][:2]
        for node in dead:
            cluster.run("dev", "kill", str(numbers[node]))
        until("the nodes may be running", lambda: [each["may_be_running"] for each in cluster.json("recover")["absent_nodes"]] == [False] * 2)
        show(cluster, "recover")
        show(cluster, "recover", "--all", "--yes-lose-data")
        show(cluster, "events")
        for node in dead:
            show(cluster, "evict", node)
        show(cluster, "doctor", "--deep")
        show(cluster, "verify", "/")


def full_cluster(programs):
    with filled(programs, 3, "--capacity", "64MiB") as cluster:
        def stored(path):
            process = cluster.start("store", "-", path, stdin=subprocess.PIPE)
            process.communicate(os.urandom(2_000_000))
            return process.returncode == 0

        cluster.run("mkdir", "/old")
        next(number for number in itertools.count() if not stored(f"/old/{number}"))
        show(cluster, "store", "-", "/more", stdin=os.urandom(2_000_000), statuses=(10,))
        for words in (["status"], ["df"], ["du", "/"], ["rm", "-r", "/old"], ["trash", "empty", "/"], ["df"]):
            show(cluster, *words)
        print(f"storing works again after {until('the cluster stays full', lambda: stored('/more')):.0f} s")


def deleted_directory(programs):
    with filled(programs, 3) as cluster:
        show(cluster, "snapshot", "create", "/photos", "before-cleanup")
        show(cluster, "backup", "create", "/", cluster.file("all"))
        today = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%d")
        for way_back in (["trash", "restore", "/photos/2026"], ["cp", "-r", "/photos/.snapshots/before-cleanup/.", "/photos"],
                         ["restore", cluster.file("all"), "/photos/2026", "--only", "/photos/2026", "--at", today]):
            show(cluster, "rm", "-r", "/photos/2026")
            show(cluster, "trash", "list", "/photos")
            show(cluster, *way_back)
            expect_files(cluster)
            cluster.run("trash", "empty", "/")


def old_backup(programs):
    with filled(programs, 3) as cluster:
        cluster.run("quota", "set", "/photos", "--files", "1000")
        show(cluster, "backup", "create", "/", cluster.file("all"))
        cluster.run("store", "-", "/photos/other", stdin=b"ruined")
        show(cluster, "backup", "create", "/", cluster.file("all"))
        show(cluster, "backup", "list", cluster.file("all"))
        show(cluster, "restore", cluster.file("all"), "/photos-restored", "--only", "/photos", "--backup", "1")
        show(cluster, "mv", "/photos", "/photos-ruined")
        show(cluster, "mv", "/photos-restored", "/photos")
        show(cluster, "quota", "list")
        show(cluster, "backup", "prune", cluster.file("all"), "--keep-daily", "7", "--keep-monthly", "12")
        show(cluster, "backup", "verify", cluster.file("all"))


def lost_key(programs):
    with filled(programs, 3) as cluster:
        lost, new = cluster.data + "/node-1/root.key", cluster.data + "/node-2/root.key"
        (old,) = (key["id"] for key in cluster.json("key", "list")["keys"] if key["label"] == "root")
        os.remove(lost)
        cluster.run("dev", "stop", "2")
        with started_by_hand(cluster, 2, "--new-root-key"):
            pass
        cluster.run("dev", "start", "2")
        shutil.copy(new, lost)
        show(cluster, "key", "list")
        show(cluster, "key", "revoke", old)


def new_machines(programs):
    with filled(programs, 3) as cluster:
        old = [id_of(cluster, number) for number in (1, 2, 3)]
        show(cluster, "backup", "create", "/", cluster.file("move"))
        with Cluster(programs, 1, flags=("--partitions", "16")) as other:
            show(other, "restore", cluster.file("move"), "/")
            expect_files(other)
        for _ in old:
            cluster.run("dev", "add")
        cluster.environment["VORTEX_CONNECT"] = cluster.address(4)
        for node in old:
            show(cluster, "evict", node)
        show(cluster, "wait", "healthy", "--timeout", "3600")
        show(cluster, "nodes")


def main(programs, *names):
    parts = (dead_disk, dead_machine, lost_majority, full_cluster, deleted_directory, old_backup, lost_key, new_machines)
    for part in parts:
        if not names or part.__name__ in names:
            print(f"\n# {part.__name__}", flush=True)
            part(os.path.abspath(programs))


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(*sys.argv[1:])
