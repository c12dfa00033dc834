#!/usr/bin/env python3
"""Five nodes in three zones: every partition has a replica in each zone, and the cluster works without the largest zone.
Status and doctor tell what may fail, and name nodes that cannot be reached.

usage: zones_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import json
import os
import subprocess
import sys

from cluster import WAIT_SECONDS, Cluster, CommandFailed, until

NODES = 5
FIRST_ZONE = ("1", "4")


def expect(what, wanted):
    if not what:
        raise AssertionError(wanted)


def findings(cluster):
    """Doctor fails if it finds critical problems."""
    output, _ = cluster.start("--json", "doctor").communicate()
    return str(json.loads(output).get("findings"))


def tolerates(cluster, failures):
    return cluster.json("status")["tolerates"] == dict.fromkeys(("nodes", "disks", "machines", "zones"), failures)


def store_and_fetch(cluster, directory, contents):
    cluster.run("mkdir", directory)
    for size in (100, 100_000):
        path = f"{directory}/{size}"
        contents[path] = os.urandom(size)
        cluster.run("store", "-", path, stdin=contents[path])
    for path, content in contents.items():
        expect(cluster.run("cat", path) == content, f"{path} is what was stored")


def code_that_needs_a_zone(cluster):
    cluster.run("mkdir", "/coded")
    cluster.run("policy", "set", "/coded", "code=2+1")
    try:
        cluster.run("policy", "set", "/coded", "code=3+1")
    except CommandFailed as failure:
        expect("failure of a zone" in str(failure), failure)
    expect(cluster.json("policy", "get", "/coded")["code"] == "2+1", "a code that depends on one zone is refused")
    forced = cluster.json("policy", "set", "/coded", "code=3+1", "--force")
    expect(forced["code"] == "3+1" and "failure of a zone" in str(forced["warnings"]), forced)


def lose_zone(cluster):
    zone_of = {node["id"]: node["zone"] for node in cluster.json("nodes")["nodes"]}
    for partition in cluster.json("partitions")["partitions"]:
        zones = sorted(zone_of[member["id"]] for member in partition["members"])
        expect(zones == ["zone-1", "zone-2", "zone-3"], f"partition {partition['id']} is in {zones}")
    contents = {}
    store_and_fetch(cluster, "/before", contents)
    until("one zone may not fail", lambda: tolerates(cluster, 1))
    until("status does not show what may fail", lambda: b"may fail    1 disk, or 1 machine, or 1 zone" in cluster.run("status"))
    until("the metric is missing", lambda: b'vortex_tolerated_failures{domain="zone"} 1' in cluster.run("metrics"))
    for node in FIRST_ZONE:
        cluster.run("dev", "kill", node)
    store_and_fetch(cluster, "/meanwhile", contents)
    until("doctor does not warn of the next failure", lambda: "would not survive the failure" in findings(cluster))
    expect(tolerates(cluster, 0), "nothing else may fail")
    until("partitions does not show the dead replicas", lambda: b"3 (1 down)" in cluster.run("partitions"))
    for node in FIRST_ZONE:
        cluster.run("dev", "start", node)
    cluster.wait_healthy()


def is_named(found, address):
    """The node's report arrives only if the member that collects them has a connection from it."""
    return f"{address} is alive, but" in found or (f"{address} is not responding" in found and "does not listen" in found)


def wrong_addresses(cluster, programs):
    node = [os.path.join(programs, "vortex-node"), "--data", cluster.file("extra"), "--transport", "plain",
            "--join", os.path.join(cluster.data, "node-1", "join.token"), "--listen"]
    port = cluster.address(NODES + 1).split(":")[1]
    # Like the name of a Debian machine, "127.1" is not a numeric address, and resolves to a loopback address.
    refused = subprocess.run([*node, f"127.1:{port}"], capture_output=True, text=True, timeout=WAIT_SECONDS, check=False)
    expect(refused.returncode != 0 and "resolves to the loopback address" in refused.stderr, refused.stderr)
    with subprocess.Popen([*node, f"127.0.1.1:{port}", "--advertise", f"127.0.0.1:{port}"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as unreachable:
        try:
            until("doctor does not name the node and the cause", lambda: is_named(findings(cluster), f"127.0.0.1:{port}"))
            expect(cluster.json("status")["nodes_total"] == NODES + 1, "the node has joined")
        finally:
            unreachable.kill()


def main(programs):
    flags = ("--partitions", "16")
    cluster = Cluster(programs, NODES, transport="plain", flags=flags)
    cluster.up[2:2] = ["--zones", "3"]
    with cluster:
        cluster.wait_healthy()
        code_that_needs_a_zone(cluster)
        lose_zone(cluster)
        wrong_addresses(cluster, programs)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
