#!/usr/bin/env python3
"""Beside hourly snapshots of one directory, the space of other files returns, and its own files stay readable.

usage: snapshot_space_test.py PROGRAMS
"""

import os
import pathlib
import sys

from cluster import Cluster, until

SIZE = 200_000


def main(programs):
    with Cluster(programs, 3, transport="plain", flags=("--trash", "0", "--reclaim-grace", "1s")) as cluster:
        def chunks():
            return cluster.json("doctor", "--deep")["chunks"]

        def snapshots():
            return cluster.json("snapshot", "list", "/home")["snapshots"]

        cluster.run("mkdir", "-p", "/home/directory")
        cluster.run("mkdir", "/cache")
        files = {name: os.urandom(SIZE) for name in ("moved", "linked", "copied", "directory/file")}
        for name, content in files.items():
            cluster.run("store", "-", f"/home/{name}", stdin=content)
        of_home = chunks()
        for name in ("stays", "enters"):
            cluster.run("store", "-", f"/cache/{name}", stdin=os.urandom(SIZE))
        assert chunks() > of_home > 0
        cluster.run("ln", "/home/linked", "/cache/linked")
        cluster.run("cp", "/home/copied", "/cache/copied")

        cluster.run("policy", "set", "/home", "snapshots=1h:24")
        until("no snapshot is indexed", lambda: any(each["holds"] == "tree" for each in snapshots()))
        # The next hour may begin at any moment.
        cluster.run("policy", "set", "/home", "snapshots=none")
        first = snapshots()[0]
        assert (first["files"], first["bytes"]) == (len(files), len(files) * SIZE), first

        for source, target in (("/home/moved", "/cache/moved"), ("/home/directory", "/cache/directory"),
                               ("/cache/enters", "/home/enters")):
            cluster.run("mv", source, target)
        for path in ("/cache", "/home/linked", "/home/copied", "/home/enters"):
            cluster.run("rm", "-r", path)
        until("the chunks of /cache stay", lambda: chunks() <= of_home)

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
