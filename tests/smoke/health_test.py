#!/usr/bin/env python3
"""`status`, `wait healthy`, `doctor`, the metrics, the console and readiness agree in good and bad states.

usage: health_test.py PROGRAMS
"""

import concurrent.futures
import json
import os
import pathlib
import re
import sys

from cluster import Cluster, CommandFailed, until
from s3_client import S3

NO_SPACE = 10
FLAGS = ("--partitions", "4", "--trash", "0", "--reclaim-grace", "1s")


class Observer:
    """Looks at the cluster through its first node."""

    def __init__(self, cluster):
        self.cluster = cluster
        node = cluster.json("dev", "status")["nodes"][0]
        self.http = node["http"]
        self.key = pathlib.Path(node["data"], "root.key").read_text(encoding="ascii").strip()

    def command(self, *words):
        process = self.cluster.start("--json", *words, node=1)
        return json.loads(process.communicate()[0]), process.returncode

    def get(self, page):
        return S3(self.http, "", "").send("GET", f"/_/{page}", {}, {"Authorization": f"Bearer {self.key}"}, b"")

    def views(self, verdict, reason, fix, ready):
        """For each interface, a function that returns whether it agrees, and what it says."""
        def explains(findings):
            reasons = [each for each in findings if each["unhealthy"]]
            return any(reason in each["message"] and fix in each["fix"] for each in reasons) if reason else not reasons

        def status():
            told, _ = self.command("status")
            return told.get("health") == verdict and (verdict == "recovering" or reason in str(told["warnings"])), told

        def doctor():
            told, code = self.command("doctor")
            return told.get("health") == verdict and explains(told["findings"]) and code == (verdict == "critical"), told

        def wait():
            told, code = self.command("wait", "healthy", "--timeout", "1")
            return code == (0 if verdict == "healthy" else 8), told

        def console():
            told = json.loads(self.get("api/overview").body)
            return told.get("status", {}).get("health") == verdict and explains(told["findings"]), told

        def metrics():
            told = self.get("api/status/metrics").body.decode()
            return re.findall(r'vortex_cluster_health{health="(\w+)"} 1', told) == [verdict], told

        def readiness():
            told = self.get("ready").status
            return told == (200 if ready else 503), told

        return [status, doctor, wait, console, metrics, readiness]

    def expect(self, verdict, reason="", fix="", ready=True):
        views, dissent = self.views(verdict, reason, fix, ready), {}

        def agree(asked):
            with concurrent.futures.ThreadPoolExecutor(len(asked)) as pool:
                answers = zip(asked, pool.map(lambda view: view(), asked))
            dissent.clear()
            dissent.update({view.__name__: told for view, (agrees, told) in answers if not agrees})
            return not dissent

        try:
            until(f"not all say {verdict} ({reason})", lambda: agree(views[1:2]) and agree(views))
        except AssertionError as error:
            raise AssertionError(dissent) from error


def stores(cluster, path):
    try:
        cluster.run("store", "-", path, stdin=os.urandom(3_000_000))
    except CommandFailed as failed:
        assert failed.status == NO_SPACE, failed
        return False
    return True


def one_server(programs):
    with Cluster(programs, 1, transport="plain", flags=(*FLAGS, "--capacity", "32MiB")) as cluster:
        observer = Observer(cluster)
        observer.expect("healthy")
        limited = pathlib.Path(cluster.file("limited.key"))
        limited.write_text(cluster.json("key", "create", "r:/some")["key"], encoding="ascii")
        until("a limited key gets a verdict", lambda: cluster.json("--key", str(limited), "status")["health"] == "unknown")

        cluster.run("mkdir", "/fill")
        assert not all(stores(cluster, f"/fill/{number}") for number in range(20))
        observer.expect("critical", "the cluster is full", "remove files")
        cluster.run("rm", "-r", "/fill")
        observer.expect("healthy")
        assert stores(cluster, "/again")

        cluster.lose_chunk("/victim")
        observer.expect("critical", "no known copy")
        assert [each["path"] for each in cluster.json("recover")["losses"]] == ["/victim"]
        cluster.run("snapshot", "create", "/", "keeps")
        cluster.run("recover", "--all", "--yes-lose-data")
        observer.expect("healthy")
        assert cluster.json("status")["chunks_given_up"] == 1 and b"files are incomplete" in cluster.run("doctor")
        cluster.run("rm", "/victim")
        until("the snapshot is not mentioned", lambda: b"only in snapshots" in cluster.run("recover"))


def lost_metadata(programs):
    """All nodes run, but waiting elects no leader."""
    with Cluster(programs, 3, transport="plain", flags=FLAGS) as cluster:
        observer = Observer(cluster)
        observer.expect("healthy")
        content = os.urandom(500)
        cluster.run("store", "-", "/damaged", stdin=content)
        cluster.wait_replicas_equal()
        cluster.run("mkdir", "/later")  # damage at the end of a log would be an interrupted write
        cluster.wait_replicas_equal()
        for node in "123":
            cluster.run("dev", "kill", node)
        for log in pathlib.Path(cluster.data).glob("node-[23]/meta/wal/*.wal"):
            log.write_bytes(log.read_bytes().replace(content, bytes(len(content))))
        for table in pathlib.Path(cluster.data).glob("node-[23]/meta/ck/*/*"):
            table.write_bytes(b"damaged")
        for node in "123":
            cluster.run("dev", "start", node)
        observer.expect("critical", "no leader", "to elect one; see what can be rebuilt: vortex recover", ready=False)


def two_and_three_machines(programs):
    with Cluster(programs, 2, transport="plain", flags=(*FLAGS, "--rereplicate-after", "1h")) as cluster:
        observer = Observer(cluster)
        assert stores(cluster, "/file")
        observer.expect("healthy")
        cluster.run("dev", "add")
        observer.expect("healthy")
        machine = cluster.json("dev", "status")["nodes"][2]["machine"]
        cluster.run("maintenance", "start", machine)
        cluster.run("dev", "kill", "3")
        observer.expect("degraded", "in maintenance and down")
        cluster.run("repair", "pause")
        until("a node still repairs", lambda: all(
            re.search(rb"(?m)^vortex_background_paused.* 1$", cluster.run("metrics", node=node)) for node in (1, 2)))
        assert stores(cluster, "/missed")
        cluster.run("dev", "start", "3")
        observer.expect("recovering", "under-replicated")
        cluster.run("maintenance", "stop", machine)
        cluster.run("dev", "kill", "3")
        observer.expect("critical", "is dead")
        cluster.run("dev", "kill", "2")
        observer.expect("critical", "no leader", "vortex recover", ready=False)


def main(programs):
    with concurrent.futures.ProcessPoolExecutor(3) as pool:
        for part in [pool.submit(each, programs) for each in (one_server, lost_metadata, two_and_three_machines)]:
            part.result()


if __name__ == "__main__":
    main(*sys.argv[1:])
