#!/usr/bin/env python3
"""The public API under many threads, while a node of the cluster is repeatedly killed and restarted.

usage: threads_test.py PROGRAMS CLIENT_THREADS   (the folder with vortex and vortex-node, and the multithreaded client)

The client can come from another build than the nodes: the thread sanitizer only checks the client.
"""

import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))

from cluster import Cluster  # noqa: E402

NODES = 4


def main():
    programs, client_threads = sys.argv[1:]
    with Cluster(programs, NODES) as cluster:
        cluster.wait_healthy()
        key = os.path.join(cluster.data, "node-1", "root.key")
        addresses = [cluster.address(index) for index in range(1, NODES + 1)]
        program = subprocess.Popen([client_threads, key, *addresses])
        deaths = 0
        try:
            while program.poll() is None:
                cluster.run("dev", "kill", str(NODES), "--data", cluster.data)
                deaths += 1
                cluster.run("dev", "start", str(NODES), "--data", cluster.data)
                cluster.wait_healthy()
        finally:
            program.kill()  # no effect if it has ended
            program.wait()
        print(f"a node was killed {deaths} times during the test")
        return program.returncode


sys.exit(main())
