#!/usr/bin/env python3
"""Measures leases with real processes: the cost of a cached stat, a writer among 100 readers, and what a killed client
leaves behind.

usage: lease_figures.py PROGRAMS [cached|shared|killed]...   (first build the target lease_clients)
"""

import os
import re
import subprocess
import sys
import time

from cluster import Cluster, until

NODES = 3


def client(cluster, what):
    program = os.path.join(os.path.dirname(cluster.vortex_program), "lease_clients")
    addresses = [cluster.address(node) for node in range(1, NODES + 1)]
    return subprocess.Popen([program, what, os.path.join(cluster.data, "node-1", "root.key"), *addresses],
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)


def counted(cluster, metric):
    """The sum over all nodes."""
    texts = [cluster.run("metrics", node=node).decode() for node in range(1, NODES + 1)]
    return sum(int(float(value)) for text in texts for value in re.findall(rf"^{metric}\S* (\S+)$", text, re.MULTILINE))


def continue_when_cached(cluster, program):
    """Waits until the readers of the program send no more requests."""
    def is_cached():
        before = counted(cluster, "vortex_client_request_seconds_count")
        time.sleep(0.3)  # each of them reads at least ten times a second
        return counted(cluster, "vortex_client_request_seconds_count") == before

    until("the readers get no leases", is_cached)
    program.stdin.write("\n")


def cached(cluster):
    program = client(cluster, "cached")
    assert program.stdout.readline() == "reading\n"
    continue_when_cached(cluster, program)
    program.stdout.readline()
    for what in ("cached stat", "stat without a lease", "write under a write lease", None):
        before = counted(cluster, "vortex_client_request_seconds_count")
        program.stdin.write("\n")
        calls, each = program.stdout.readline().split()
        requests = counted(cluster, "vortex_client_request_seconds_count") - before
        if what:
            print(f"{what}: {calls} calls, {float(each):.1f} µs each, {requests} requests for files")
    program.communicate("\n")


def shared(cluster):
    program = client(cluster, "shared")
    for line in program.stdout:
        if line == "reading\n":
            continue_when_cached(cluster, program)
        else:
            print(line, end="")
    assert program.wait() == 0


def killed(cluster):
    files = cluster.check_deeply()["files"]
    holder = client(cluster, "hold")
    assert holder.stdout.readline() == "ready\n"
    holder.kill()
    began = time.monotonic()
    waiting = {"the lock is granted": client(cluster, "lock"), "the leased file is read": cluster.start("cat", "/wanted")}
    cluster.run("ls", "-l", "/")
    print(f"{time.monotonic() - began:4.1f} s  its directory is listed")
    while waiting:
        for what, process in list(waiting.items()):
            if process.poll() is not None:
                assert process.returncode == 0, what
                print(f"{time.monotonic() - began:4.1f} s  {what}")
                del waiting[what]
        time.sleep(0.05)

    def released():
        report = cluster.check_deeply()
        return report["files"] == files + 3 and report["pending_cleanups"] == 0 and report["defects"] == 0

    until("the deep check finds something of the client", released)
    print(f"{time.monotonic() - began:4.1f} s  the deep check finds no lock, open file or lease of the client")
    assert cluster.json("mounts")["mounts"] == []


def main(programs, names):
    # Without a trash, the removed file disappears with the session.
    with Cluster(programs, NODES, flags=("--partitions", "16", "--trash", "0")) as cluster:
        cluster.wait_healthy()
        for part in (cached, shared, killed):
            if not names or part.__name__ in names:
                part(cluster)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2:])
