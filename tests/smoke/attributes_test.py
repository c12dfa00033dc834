#!/usr/bin/env python3
"""Extended attributes between local files and the cluster.

usage: attributes_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import os
import subprocess
import sys
import tempfile

from cluster import Cluster
from sample_tree import expect


def extended_attributes(cluster):
    """store, fetch and sync carry user.* attributes and access control lists."""
    def stored(name):
        return cluster.json("xattr", "list", "/tagged" + name)["xattrs"]

    # Not beside the cluster: before Linux 6.6, tmpfs has no user.* attributes.
    with tempfile.TemporaryDirectory(dir=os.getcwd()) as top:
        here, back = top + "/tagged", top + "/back"
        os.makedirs(here + "/in")
        for name, size in (("/small", 10), ("/in/large", 200_000)):
            with open(here + name, "wb") as file:
                file.write(os.urandom(size))
        names = ("", "/small", "/in", "/in/large")
        for name in names:
            os.setxattr(here + name, "user.name", b"of " + name.encode())
            subprocess.run(["setfacl", "-m", "u:4711:r", here + name], check=True)
        cluster.run("store", "-r", here, "/")
        expect(cluster.json("fetch", "-r", "/tagged", back)["xattrs_left_out"] == 0, "no attribute is left out")
        for name in names:
            for attribute in ("user.name", "system.posix_acl_access"):
                expect(os.getxattr(back + name, attribute) == os.getxattr(here + name, attribute), f"{attribute} of '{name}'")

        cluster.run("xattr", "set", "/tagged/small", "user.s3.content-type", "text/plain")
        for name in names:
            os.removexattr(here + name, "user.name")
            os.setxattr(here + name, "user.other", b"new")
        expect(cluster.json("sync", here, "/tagged")["files"] == 0, "no content is stored again")
        expect(all({"user.name", "user.other"} <= set(stored(name)) for name in names), "sync adds attributes")
        cluster.run("sync", "--delete", here, "/tagged")
        expect(not any("user.name" in stored(name) for name in names), "sync --delete removes attributes")
        expect("user.s3.content-type" in stored("/small"), "those of S3 stay")
        cluster.run("xattr", "set", "/tagged/small", "security.capability", "x")
        expect(cluster.json("fetch", "/tagged/small", top + "/one")["xattrs_left_out"] == 1, "privileges are not fetched")


def main(programs):
    with Cluster(programs, 1, flags=("--partitions", "4")) as cluster:
        extended_attributes(cluster)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
