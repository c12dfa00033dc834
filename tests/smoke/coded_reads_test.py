#!/usr/bin/env python3
"""A key for one directory reads erasure-coded files: plain, compressed and overwritten ones, also without one node.

usage: coded_reads_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import os
import sys

from cluster import Cluster, until
from sample_tree import MIB, expect, write


def read_all(cluster, key, files):
    for path, content in files.items():
        expect(cluster.run("--key", key, "cat", path) == content, f"the content of {path}")
        part = cluster.run("--key", key, "fetch", path, "-", "--range", f"{MIB - 5000}-{MIB + 4999}")
        expect(part == content[MIB - 5000:MIB + 5000], f"a range of {path}")
    cluster.run("--key", key, "verify", "/coded")


def into_pipe(cluster, path, content):
    pipe = cluster.file("pipe")
    os.mkfifo(pipe)
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        cluster.run("fetch", "--range", "0-99", path, pipe)
        expect(reader.read() == content[:100] and not os.path.isfile(pipe), "a pipe is written to, not replaced")


def main(programs):
    with Cluster(programs, 3, flags=["--partitions", "16"]) as cluster:
        cluster.wait_healthy()
        cluster.run("mkdir", "/coded")
        cluster.run("policy", "set", "/coded", "code=2+1", "compression=lz4")
        files = {}
        for name in ("whole", "overwritten"):
            files[f"/coded/plain-{name}"] = os.urandom(2 * MIB)
            files[f"/coded/compressed-{name}"] = b"".join(os.urandom(512) * 2 for _ in range(2048))
        for path, content in files.items():
            cluster.run("store", "-", path, stdin=content)
        until("the chunks are not coded", lambda: cluster.json("status")["chunks_coded"] == len(files))
        for path in ("/coded/plain-overwritten", "/coded/compressed-overwritten"):
            new = os.urandom(100_000)
            cluster.run("store", "-", path, "--offset", str(MIB), stdin=new)
            files[path] = files[path][:MIB] + new + files[path][MIB + len(new):]
        key = cluster.file("reader.key")
        write(key, cluster.run("key", "create", "r:/coded"))
        read_all(cluster, key, files)
        into_pipe(cluster, path, files[path])
        cluster.run("dev", "kill", "3", "--data", cluster.data)
        read_all(cluster, key, files)
    return 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1])))
