#!/usr/bin/env python3
"""Disk classes: a small fast disk joins a large one, overflows, and becomes read-only.

usage: classes_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import os
import subprocess
import sys

from cluster import until
from coding_test import CodedCluster
from http_test import expect
from sample_tree import MIB


@contextlib.contextmanager
def second_disk(programs, cluster, token, options):
    machine = cluster.json("nodes")["nodes"][0]["machine"]
    words = ["--data", f"{cluster.file('fast')},mounted=no,name=fast,class=nvme,{options}", "--machine", machine, "--log-level", "error",
             "--listen", cluster.address(2), "--join", token]
    with subprocess.Popen([f"{programs}/vortex-node", *words], env=cluster.environment, stdout=subprocess.DEVNULL) as node:
        try:
            until("the disk does not join", lambda: ("nvme", "read-only" in options, "alive") in
                  [(each["class"], each["read_only"], each["health"]) for each in cluster.json("nodes")["nodes"]])
            cluster.wait_healthy()
            yield
        finally:
            node.terminate()


def fast_chunks(cluster, path):
    return sum(all(name.endswith("/fast") for name in chunk["holder_names"]) for chunk in cluster.chunks(path))


def leads(cluster):
    return next(node["leads"] for node in cluster.json("nodes")["nodes"] if node["class"] == "nvme")


def nothing_writable(programs, cluster):
    location = cluster.location(1)
    location[1] += ",read-only=yes"
    cluster.run("dev", "kill", "1")
    with subprocess.Popen([f"{programs}/vortex-node", *location, "--listen", cluster.address(1), "--log-level", "error"],
                          env=cluster.environment, stdout=subprocess.DEVNULL) as node:
        try:
            for words in (["doctor"], ["wait", "healthy", "--timeout", "3"]):
                until(f"{words} does not tell that stores fail",
                      lambda: b"read-only that stores fail" in b"".join(cluster.start(*words).communicate()))
        finally:
            node.terminate()


def main(programs):
    with CodedCluster(programs, "none", 1, flags=("--replicas", "1", "--min-replicas", "1")) as cluster:
        cluster.run("policy", "set", "/", "chunk=1MiB")
        cluster.store("/before", os.urandom(4 * MIB))
        token = cluster.json("token", "create")["token"]
        with second_disk(programs, cluster, token, "capacity=64MiB"):
            until("the metadata are not on the fast disk", lambda: leads(cluster) == 8)
            expect(cluster.json("policy", "set", "/", "class=nvme")["class"] == "nvme", "the class of the policy")
            cluster.store("/new", os.urandom(4 * MIB))
            until("a new file is not in its class", lambda: fast_chunks(cluster, "/new") == 4)
            cluster.run("policy", "apply", "/")
            until("an old file does not move", lambda: fast_chunks(cluster, "/before") == 4)
            cluster.store("/large", os.urandom(60 * MIB))
            expect(0 < fast_chunks(cluster, "/large") < 60, "a full class overflows")
            cluster.store("/small", b"the metadata still have room")
        with second_disk(programs, cluster, token, "capacity=1GiB,read-only=yes"):
            cluster.store("/later", os.urandom(4 * MIB))
            cluster.wait_healthy()
            expect((fast_chunks(cluster, "/new"), fast_chunks(cluster, "/later"), leads(cluster)) == (4, 0, 0),
                   "a read-only disk keeps its chunks, and gets nothing")
            cluster.check_files("from both classes")
            nothing_writable(programs, cluster)
    print("classes fill, overflow and become read-only")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
