#!/usr/bin/env python3
"""Serves a cluster with Samba and NFS-Ganesha from two machines, set up by the commands of the guides. Needs root.

usage: shares.py PROGRAMS [samba|nfs]...   (PROGRAMS: the folder with vortex and vortex-node)
"""

import os
import shutil
import subprocess
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))

import nfs_checks
import samba_checks
from clients_test import SKIPPED
from cluster import Cluster
from share_machines import NETWORK, Machine

SERVERS = {"samba": samba_checks, "nfs": nfs_checks}
# No server outlives the first process of the namespace, which also reaps their orphans.
PRIVATE = ["unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", NETWORK + '\n"$@"; exit', "sh"]


def main(programs, *wanted):
    missing = {name: [program for program in SERVERS[name].PROGRAMS if not shutil.which(program)] for name in wanted or SERVERS}
    names = [name for name in missing if not missing[name]]
    if names != list(missing):
        print("not installed:", *sum(missing.values(), []), flush=True)
    if not names:
        return SKIPPED
    if "SHARES_ARE_PRIVATE" not in os.environ:
        if not os.access("/dev/fuse", os.W_OK) or subprocess.call([*PRIVATE, "true"]) != 0:
            print("skipped: needs /dev/fuse and namespaces")
            return SKIPPED
        return subprocess.call([*PRIVATE, "env", "SHARES_ARE_PRIVATE=1", sys.executable, "-uB", __file__, programs, *names])
    for name in names:
        with Cluster(os.path.abspath(programs), 3, flags=("--partitions", "16")) as cluster, \
                Machine(cluster, "alpha", "10.0.0.1") as alpha, Machine(cluster, "beta", "10.0.0.2") as beta:
            cluster.wait_healthy()
            SERVERS[name].check(alpha, beta)
        print(f"{name}: passed")
    return 0


if __name__ == "__main__":
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(SERVERS):
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
