#!/usr/bin/env python3
"""Beside hourly snapshots of one directory, the space of other files returns, and its own files stay readable.

usage: snapshot_space_test.py PROGRAMS
"""

import contextlib
import os
import pathlib
import sys

from cluster import Cluster, until

SIZE, SMALL_SIZE, SMALL_FILES = 200_000, 60_000, 200


def size_of(paths):
    total = 0
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def main(programs):
    with Cluster(programs, 3, transport="plain", flags=("--trash", "0", "--reclaim-grace", "1s", "--metadata-memory", "16MiB")) as cluster:
        def chunks():
            return cluster.json("doctor", "--deep")["chunks"]

        def metadata_bytes():
            return [size_of(pathlib.Path(cluster.data).glob(f"node-{node}/meta/ck/*/*")) for node in (1, 2, 3)]

        def snapshots():
            return cluster.json("snapshot", "list", "/home")["snapshots"]

        # Small files are stored as chunks until their partition has its replicas.
        cluster.wait_healthy()
        cluster.run("mkdir", "-p", "/home/directory")
        cluster.run("mkdir", "/cache")
        files = {name: os.urandom(SIZE) for name in ("moved", "linked", "copied", "directory/file")}
        files |= {name + "-small": os.urandom(SMALL_SIZE) for name in files}
        for name, content in files.items():
            cluster.run("store", "-", f"/home/{name}", stdin=content)
        of_home = chunks()
        for name in ("stays", "enters"):
            cluster.run("store", "-", f"/cache/{name}", stdin=os.urandom(SIZE))
        assert chunks() > of_home > 0
        for suffix in ("", "-small"):
            cluster.run("ln", "/home/linked" + suffix, "/cache/linked" + suffix)
            cluster.run("cp", "/home/copied" + suffix, "/cache/copied" + suffix)
        many = pathlib.Path(cluster.file("many"))
        many.mkdir()
        for number in range(SMALL_FILES):
            (many / str(number)).write_bytes(os.urandom(SMALL_SIZE))
        cluster.run("store", "-r", str(many), "/cache")
        until("the small files are not in tables", lambda: min(metadata_bytes()) > SMALL_FILES * SMALL_SIZE / 2)

        cluster.run("policy", "set", "/home", "snapshots=1h:24")
        until("no snapshot is indexed", lambda: any(each["holds"] == "tree" for each in snapshots()))
        # The next hour may begin at any moment.
        cluster.run("policy", "set", "/home", "snapshots=none")
        first = snapshots()[0]
        assert (first["files"], first["bytes"]) == (len(files), sum(map(len, files.values()))), first

        for source, target in (("/home/moved", "/cache/moved"), ("/home/directory", "/cache/directory"),
                               ("/home/moved-small", "/cache/moved-small"), ("/cache/enters", "/home/enters")):
            cluster.run("mv", source, target)
        for path in ("/cache", "/home/linked", "/home/linked-small", "/home/copied", "/home/copied-small", "/home/enters"):
            cluster.run("rm", "-r", path)
        until("the chunks of /cache stay", lambda: chunks() <= of_home)
        until("the small files of /cache stay", lambda: max(metadata_bytes()) < SMALL_FILES * SMALL_SIZE / 4)

        cluster.run("cp", "-r", "/home/.snapshots", "/restored")
        for name, content in files.items():
            local = pathlib.Path(cluster.file(os.path.basename(name)))
            cluster.run("fetch", f"/restored/{first['name']}/{name}", str(local))
            assert local.read_bytes() == content, name
        cluster.run("rm", "-r", "/restored")
        for each in snapshots():
            cluster.run("snapshot", "delete", "/home", each["name"])
        until("the chunks of the snapshot stay", lambda: chunks() == 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
