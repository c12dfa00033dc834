#!/usr/bin/env python3
"""The disk of a real node disappears: its data directory is in a FUSE file system whose process is killed, so that every call fails with
ENOTCONN. The node ends with that reason, the others report it as dead, and files stay readable. Skipped where FUSE is not available.

usage: vanished_disk_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import errno
import os
import signal
import sys

from cluster import Cluster, CommandFailed, until

# The file system is the mount of another cluster.
VICTIM = 2
SKIPPED = 77


def must(true, what):
    if not true:
        raise SystemExit(f"vanished_disk_test: {what}")


def process_of(disk, mounted):
    return [mount["process"] for mount in disk.json("mounts")["mounts"] if mount["mount_point"] == mounted]


def is_gone(mounted):
    try:
        os.listdir(mounted)
    except OSError as error:
        return error.errno == errno.ENOTCONN
    return False


def run(cluster, disk, mounted):
    cluster.wait_healthy()
    cluster.run("store", "-", "/file", stdin=os.urandom(300_000))
    until("vortex mounts does not list the mount", lambda: process_of(disk, mounted))
    os.kill(process_of(disk, mounted)[0], signal.SIGKILL)
    until("the mount goes on without its process", lambda: is_gone(mounted))
    until("a node without a disk stays alive", lambda: "is dead" in str(cluster.json("status")["warnings"]))
    # A call that was in progress fails with ECONNABORTED, later ones with ENOTCONN.
    log = cluster.end_of_log(f"node-{VICTIM}.log")
    must(any(os.strerror(code) in log for code in (errno.ECONNABORTED, errno.ENOTCONN)), "the node does not log why it has ended")
    cluster.run("cat", "/file")


def main(programs):
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        print("skipped: /dev/fuse is not available")
        return SKIPPED
    cluster = Cluster(programs, 3, transport="plain", flags=("--partitions", "16"))
    mounted = os.path.join(cluster.data, f"node-{VICTIM}")
    os.makedirs(mounted)
    with Cluster(programs, 1, transport="plain", flags=("--partitions", "4")) as disk:
        try:
            disk.run("mount", mounted)
        except CommandFailed as failure:
            if "cannot mount at" not in str(failure):
                raise
            print(f"skipped: {failure}")
            return SKIPPED
        try:
            with cluster:
                run(cluster, disk, mounted)
        finally:
            disk.start("unmount", "--force", mounted).wait()
    print("vanished disk: ok")
    return 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1]))
