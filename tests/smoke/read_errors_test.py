#!/usr/bin/env python3
"""Read errors that pass destroy nothing on a single server, where every copy is the last. strace injects them.

usage: read_errors_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import glob
import os
import subprocess
import sys

from cluster import Cluster, until
from quota_test import refused
from sample_tree import expect

FILES, SKIPPED = 20, 77


@contextlib.contextmanager
def unreadable_segments(cluster):
    node = cluster.json("dev", "status")["nodes"][0]
    paths = [f"--trace-path={path}" for path in glob.glob(node["data"] + "/chunks/segment-*")]
    calls = "pread64,preadv2"
    with subprocess.Popen(["strace", "-f", "-o", "/dev/null", f"--trace={calls}", f"--inject={calls}:error=EIO", *paths,
                           "-p", str(node["pid"])], stderr=subprocess.PIPE, text=True) as tracer:
        try:
            if not any("attached" in line for line in tracer.stderr):
                print("skipped: this user may not trace processes")
                sys.exit(SKIPPED)
            yield
        finally:
            tracer.terminate()


def fail_to_read(cluster, files, meanwhile=lambda: None):
    def all_are_missing():
        readers = [cluster.start("--timeout", "2", "cat", path) for path in files]
        for reader, content in zip(readers, files.values()):
            expect(reader.communicate()[0] in (b"", content), "no wrong bytes are returned")
        return cluster.json("status")["chunks_lost"] == len(files)

    with unreadable_segments(cluster):
        until("the unreadable chunks are not reported", all_are_missing)
        meanwhile()


def expect_intact(cluster, files):
    for path, content in files.items():
        expect(cluster.run("cat", path) == content, f"{path} is intact")
    until("the chunks are not recorded again", lambda: cluster.json("status")["chunks_lost"] == 0)
    cluster.wait_healthy()


def unreadable_backup(cluster):
    there = cluster.file("backup")
    cluster.run("backup", "create", "/", there)
    victim = max(glob.glob(there + "/objects/*/*"), key=os.path.getsize)
    done = subprocess.run(["strace", "-f", "-o", "/dev/null", "--inject=read:error=EIO", "--trace-path", victim,
                           cluster.vortex_program, "backup", "verify", there, "--remove-damaged"], capture_output=True)
    expect(done.returncode != 0 and b"Input/output error" in done.stderr, f"the error is reported: {done.stderr}")
    cluster.run("backup", "verify", there)
    os.remove(there + "/backups/1")
    refused(cluster, 3, "has no backup", "backup", "verify", there)


def unreadable_listing(cluster):
    """A file whose attributes cannot be read is not missing."""
    node = cluster.json("dev", "status")["nodes"][0]
    log = os.path.dirname(glob.glob(node["data"] + "/**/*.wal", recursive=True)[0])
    # The first call is that of opendir().
    done = subprocess.run(["strace", "-f", "-o", "/dev/null", "--inject=newfstatat:error=EIO:when=2", "--trace-path", log,
                           cluster.vortex_program, "wal", "inspect", log], capture_output=True)
    expect(done.returncode != 0 and b"Input/output error" in done.stderr, f"the error is reported: {done.stderr}")


def unmounted_source(cluster, files):
    os.mkdir(cluster.file("unmounted"))
    refused(cluster, 4, "is empty", "sync", "--delete", cluster.file("unmounted"), "/")
    expect_intact(cluster, files)


def eviction_of_a_last_copy(cluster):
    cluster.wait_healthy()
    cluster.run("policy", "set", "/", "replicas=1", "min-replicas=1")
    node = next(each for each in cluster.json("nodes")["nodes"] if each["address"] == cluster.address(1))
    files = {}

    def is_on_that_node():
        files["/only"] = os.urandom(200_000)
        cluster.run("store", "-", "/only", stdin=files["/only"])
        return node["id"] in str(cluster.json("where", "/only")["extents"][0]["holders"])

    until("the first node gets no chunk", is_on_that_node)
    fail_to_read(cluster, files, lambda: refused(cluster, 4, "may hold the only copies", "evict", node["id"]))
    until("the chunk is not recorded again", lambda: cluster.json("status")["chunks_lost"] == 0)
    cluster.run("evict", node["id"])
    expect(cluster.run("cat", "/only") == files["/only"], "the chunk has moved")


def main(programs):
    with Cluster(programs, 1, flags=("--partitions", "4")) as cluster:
        files = {f"/{number}": os.urandom(200_000) for number in range(FILES)}
        for path, content in files.items():
            cluster.run("store", "-", path, stdin=content)
        fail_to_read(cluster, files)
        expect_intact(cluster, files)
        expect(b"is readable again" in cluster.run("events"), "the end of the errors is reported")
        cluster.run("dev", "kill", "1")
        unreadable_listing(cluster)
        cluster.run("dev", "start", "1")
        expect_intact(cluster, files)
        unreadable_backup(cluster)
        unmounted_source(cluster, files)
    with Cluster(programs, 4, flags=("--partitions", "4")) as cluster:
        eviction_of_a_last_copy(cluster)
    print("passing read errors lose nothing")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
