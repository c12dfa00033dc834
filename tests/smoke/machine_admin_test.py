#!/usr/bin/env python3
"""Four machines with two disks each: the number of metadata replicas changes, one machine is in maintenance, and
machines are evicted.

usage: machine_admin_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import os
import sys

from cluster import WAIT_SECONDS, Cluster, CommandFailed, until

NOT_FOUND, PRECONDITION = 3, 4


def admin(cluster, *words):
    return cluster.json("--timeout", str(WAIT_SECONDS), *words)


def refused(cluster, says, *words, status=PRECONDITION):
    try:
        cluster.run("--timeout", str(WAIT_SECONDS), *words)
    except CommandFailed as failure:
        assert failure.status == status and says in str(failure), failure
    else:
        raise AssertionError(f"{words} was not refused")


def nodes_of(cluster, machine):
    return [node for node in cluster.json("nodes")["nodes"] if node["machine"] == machine]


def kill_machine(cluster, number):
    """Returns its name when both of its nodes are known to be dead."""
    def dead():
        return [node["machine"] for node in cluster.json("nodes")["nodes"] if node["health"] == "dead"]

    cluster.run("dev", "kill", "--machine", str(number), "--data", cluster.data)
    until("a killed machine is not dead", lambda: len(dead()) == 2)
    until("a dead machine is not one finding", lambda: [
        text.split()[:2] for text in cluster.json("status")["warnings"] if "is dead" in text or "been dead" in text
    ] == [["machine", dead()[0]]])
    return dead()[0]


def change_replicas(cluster):
    refused(cluster, "up to 3 copies", "cluster", "set", "metadata-replicas=1")
    for count in (5, 3):
        admin(cluster, "cluster", "set", f"metadata-replicas={count}")
        assert cluster.json("cluster", "get")["metadata_replicas"] == count
        assert {len(each["members"]) for each in cluster.json("partitions")["partitions"]} == {count}
        cluster.wait_healthy()


def show_names(cluster, machine):
    nodes = cluster.json("nodes")["nodes"]
    for words in ("nodes", "ring", "partitions", "events", "scrub status", "where /", "top --every 0.1"):
        text = cluster.run(*words.split()).decode()
        assert any(node["name"] in text for node in nodes) and not any(node["id"][:8] in text for node in nodes), text
    node = nodes_of(cluster, machine)[1]
    assert f'name="{node["name"]}"' in cluster.json("metrics", "--node", f"{node['name']}@{node['id'][:8]}")["text"]
    assert cluster.json("ring", "--with", f"2x1TiB,machine={machine}")["share"] > 0
    until("the shared device is not noted", lambda: f"note        nodes {machine}/".encode() in cluster.run("status"))


def maintain(cluster, machine, other):
    show_names(cluster, machine)
    for _ in range(2):
        assert [node["maintenance"] for node in admin(cluster, "maintenance", "start", machine)["nodes"]] == [True] * 2
    assert [node["leads"] for node in nodes_of(cluster, machine)] == [0, 0]
    refused(cluster, "is in maintenance", "maintenance", "start", other)
    events = [each["text"] for each in cluster.json("events")["events"] if each["text"].endswith("is in maintenance")]
    assert events and len(events) < 3 * len(set(events)), f"the observers of an event are merged: {events}"
    until("doctor omits the maintenance",
          lambda: f"vortex maintenance stop {machine}\n".encode() in cluster.start("doctor").communicate()[0])
    admin(cluster, "maintenance", "stop", machine)
    until("a machine leads nothing after its maintenance", lambda: any(n["leads"] for n in nodes_of(cluster, machine)))


def evict(cluster, first, second):
    """A running machine is evicted through one of its own nodes; the next one only when it is dead."""
    disk = nodes_of(cluster, second)[0]["name"]
    assert [node["name"] for node in admin(cluster, "drain", disk)["nodes"]] == [disk]
    assert admin(cluster, "undrain", second)["state"] == "active"
    evicted = admin(cluster, "--connect", nodes_of(cluster, first)[0]["address"], "evict", first)
    assert [node["state"] for node in evicted["nodes"]] == ["evicted"] * 2
    cluster.run("dev", "kill", "--machine", "4", "--data", cluster.data)
    cluster.wait_healthy()
    refused(cluster, first, "evict", first, status=NOT_FOUND)
    refused(cluster, "2 machines would remain", "evict", second)
    assert {node["state"] for node in nodes_of(cluster, second)} == {"active"}
    assert len(admin(cluster, "evict", kill_machine(cluster, 3))["nodes"]) == 2


def main(programs):
    cluster = Cluster(programs, 4, transport="plain", flags=("--partitions", "32"))
    at = cluster.up.index("--nodes")
    cluster.up[at:at + 1] = ["--disks", "2", "--machines"]
    with cluster:
        cluster.wait_healthy()
        contents = {"/small": os.urandom(100), "/large": os.urandom(200_000)}
        for path, content in contents.items():
            cluster.run("store", "-", path, stdin=content)
        nodes = sorted(cluster.json("nodes")["nodes"], key=lambda node: cluster.index_of(node["address"]))
        machines = list(dict.fromkeys(node["machine"] for node in nodes))
        change_replicas(cluster)
        maintain(cluster, machines[0], machines[1])
        evict(cluster, machines[3], machines[2])
        for path, content in contents.items():
            assert cluster.run("fetch", path, "-") == content, path


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
