#!/usr/bin/env python3
"""Real nodes on small file systems of their own, which fill up completely. No file is lost, a node restarts, files can be deleted, and
after that new ones can be stored again.

usage: full_disk_test.py PROGRAMS   (the folder with vortex and vortex-node)
Exits with 77 if file systems cannot be mounted, which requires root.
"""

import errno
import itertools
import os
import shutil
import subprocess
import sys

import mount_trouble
from cluster import Cluster, CommandFailed, until
from health_test import Observer
from mounts import mounted, write

NODES = 3
DISK_MIB = 128
FILE_BYTES = 3_000_000
NO_SPACE = 10


def must(true, what):
    if not true:
        raise SystemExit(f"full_disk_test: {what}")


def mount_disks(cluster):
    """Mounts a file system for each node before it is created. Returns false if that is not possible."""
    for node in range(1, NODES + 1):
        directory = os.path.join(cluster.data, f"node-{node}")
        os.makedirs(directory)
        result = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "vortex-test", directory], capture_output=True, check=False)
        if result.returncode != 0:
            return False
    return True


def unmount_disks(cluster):
    for node in range(1, NODES + 1):
        subprocess.run(["umount", "-l", os.path.join(cluster.data, f"node-{node}")], capture_output=True, check=False)
    shutil.rmtree(cluster.base, ignore_errors=True)


def store(cluster, path, contents):
    """Returns false if there is no space."""
    content = os.urandom(FILE_BYTES)
    try:
        cluster.run("store", "-", path, stdin=content)
    except CommandFailed as failed:
        must(failed.status == NO_SPACE, f"storing {path}: {failed}")
        return False
    contents[path] = content
    return True


def fill_with_others(cluster):
    """Files that do not belong to the nodes take the rest of the space."""
    for node in range(1, NODES + 1):
        with open(os.path.join(cluster.data, f"node-{node}", "other"), "wb", buffering=0) as other:
            try:
                while True:
                    other.write(bytes(4096))
            except OSError as error:
                must(error.errno == errno.ENOSPC, str(error))


def warns_of_full_disks(cluster):
    return sum("full disk" in warning for warning in cluster.json("status")["warnings"]) == NODES


def run(cluster):
    cluster.wait_healthy()
    until("doctor finds problems on a new cluster", lambda: cluster.json("doctor")["findings"] == [])
    contents = {}
    while store(cluster, f"/{len(contents)}", contents):
        pass
    must(len(contents) > 5, f"only {len(contents)} files fit")
    until("status does not say that stores fail", lambda: "the cluster is full" in str(cluster.json("status")["warnings"]))
    space = cluster.json("df")
    must(space["bytes_left"] < space["bytes_capacity"] / 10, f"df shows free space: {space}")
    mount_trouble.cluster_full(cluster, cluster.file("mounted"))
    fill_with_others(cluster)
    until("status does not mention that the disks are full", lambda: warns_of_full_disks(cluster))
    Observer(cluster).expect("critical", "has a full disk")
    cluster.run("dev", "stop", "2", "--data", cluster.data)
    cluster.run("dev", "start", "2", "--data", cluster.data)
    for path in list(contents)[::2]:
        cluster.run("rm", path)
        del contents[path]
    for node in range(1, NODES + 1):
        os.remove(os.path.join(cluster.data, f"node-{node}", "other"))
    until("no file can be stored after others were deleted", lambda: store(cluster, "/new", contents))
    for path, content in contents.items():
        must(cluster.run("cat", path) == content, f"{path} is not what was stored")


def fill_with_small_files(cluster):
    """They are stored with the metadata, so no chunk shows that the disks are full."""
    cluster.wait_healthy()
    tree = cluster.file("small")
    os.makedirs(tree)
    for number in range(100):
        with open(f"{tree}/{number}", "wb") as file:
            file.write(os.urandom(60_000))
    trees = itertools.count()

    def looks_full():
        # A checkpoint may free a part of the log after a store was refused.
        try:
            while True:
                cluster.run("store", "-r", tree, f"/{next(trees)}")
        except CommandFailed as failed:
            must(failed.status == NO_SPACE, f"storing small files: {failed}")
        space = cluster.json("df")
        return space["bytes_left"] < space["bytes_capacity"] / 10 and "full" in str(cluster.json("status")["warnings"])

    until("df or status do not show that small files fill the disks", looks_full)


def on_small_disks(programs, test):
    # A node that has not noticed the full disks yet would put files into the trash, and keep them once there is space.
    flags = ("--partitions", "16", "--reclaim-grace", "5s", "--trash", "0")
    cluster = Cluster(programs, NODES, transport="plain", flags=flags)
    try:
        if os.geteuid() != 0 or not mount_disks(cluster):
            print("full disks: skipped, file systems cannot be mounted")
            sys.exit(77)
        with cluster:
            test(cluster)
    finally:
        unmount_disks(cluster)


def fill_capacity(programs):
    """A mount stops buffering new files in time, so each one that a program has closed is stored."""
    with Cluster(programs, 1, flags=["--capacity", "150MiB"]) as cluster, mounted(cluster, cluster.file("mount")) as top:
        os.mkdir(top + "/files")
        try:
            for closed in itertools.count():
                write(f"{top}/files/{closed}", os.urandom(1 << 20))
        except OSError as error:
            must(error.errno == errno.ENOSPC, f"a full cluster: {error}")
        must(all(os.stat(f"{top}/files/{number}").st_size == 1 << 20 for number in range(closed)), "the sizes")
        must(len(cluster.run("ls", "/files").split()) >= closed, "files that were closed are not stored")


def main(programs):
    on_small_disks(programs, run)
    on_small_disks(programs, fill_with_small_files)
    if os.access("/dev/fuse", os.R_OK | os.W_OK):
        fill_capacity(programs)
    print("full disks: ok")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
