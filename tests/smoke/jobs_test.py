#!/usr/bin/env python3
"""`vortex jobs`, `doctor` and the metrics show a background job that fails or hangs, and its recovery.

usage: jobs_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import pathlib
import re
import sys

from cluster import Cluster, until


def jobs(cluster, name):
    return [job for job in cluster.json("jobs")["jobs"] if job["name"] == name]


def lists_jobs(cluster):
    for index in (1, 2, 3):
        until(f"node {index} does not know all members", lambda: len(cluster.json("nodes", node=index)["nodes"]) == 3)
    nodes = {node["id"] for node in cluster.json("nodes")["nodes"]}
    for name in ("maintenance-scan", "garbage-collection", "trash-expiry", "snapshot-schedule", "lifecycle"):
        until(f"{name} does not succeed on all nodes",
              lambda: {job["node"] for job in jobs(cluster, name) if job["last_success"]} == nodes)
    for name in ("mirrors", "notifications"):
        until(f"{name} does not run on exactly one node", lambda: len(jobs(cluster, name)) == 1)


def refuses_limited_keys(cluster):
    key = pathlib.Path(cluster.file("limited.key"))
    key.write_text(cluster.json("key", "create", "rw:/photos")["key"])
    command = cluster.start("--key", str(key), "jobs")
    assert b"read everything" in command.communicate()[1] and command.returncode == 6


def reports_failure(cluster):
    def states():
        return [job["state"] for job in jobs(cluster, "machine-key")]

    def metric(name, node=2):
        text = cluster.run("metrics", node=node).decode()
        return float(re.search(rf'(?m)^vortex_job_{name}{{.*"machine-key".*}} (.*)$', text)[1])

    def doctor_warns(what=b""):
        return b"the background job machine-key " + what in cluster.start("doctor").communicate()[0]

    until("the machines have no keys", lambda: states() == ["ok"] * 3)
    key, unwritable = (pathlib.Path(node["data"], "root.key") for node in cluster.json("dev", "status")["nodes"][1:])
    # A run does not end before it has written the new key.
    obstacle = unwritable.with_name("root.key.new")
    (obstacle / "entry").mkdir(parents=True)
    unwritable.unlink()
    key.unlink()
    key.mkdir()
    until("the error is not shown", lambda: states()[0] == "retrying")
    assert not doctor_warns()
    until("doctor does not warn", lambda: doctor_warns(b"keeps failing") and doctor_warns(b"makes no progress"))
    assert states() == ["failing", "stalled", "ok"] and metric("failing") == metric("stalled", 3) == 1
    assert re.match(rb"machine-key .* failing .*root\.key", cluster.run("jobs").splitlines()[1])
    key.rmdir()
    obstacle.rename(cluster.file("obstacle"))
    until("the job does not recover", lambda: states() == ["ok"] * 3)
    assert not doctor_warns() and metric("failing") == metric("stalled", 3) == 0
    assert metric("last_success_timestamp_seconds") > metric("last_error_timestamp_seconds") > 0
    assert "root.key" in jobs(cluster, "machine-key")[1]["last_error"]["message"]


def main(programs):
    with Cluster(programs, 3, flags=("--partitions", "8", "--local-admin", "--http-lifecycle-day", "60s")) as cluster:
        lists_jobs(cluster)
        refuses_limited_keys(cluster)
        reports_failure(cluster)


if __name__ == "__main__":
    main(*sys.argv[1:])
