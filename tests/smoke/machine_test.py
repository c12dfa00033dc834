#!/usr/bin/env python3
"""One service for several disks: joining, one HTTP port, and disks that fail, are replaced, added and removed.

usage: machine_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import http.client
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from cluster import WAIT_SECONDS, Cluster, until
from ports import HTTP_OFFSET

FIRST = 10  # the machine under test has the ports from that of this node on


def expect(what, wanted):
    if not what:
        raise AssertionError(wanted)


class Machine:
    def __init__(self, programs, cluster, name="omega", first=FIRST):
        self.cluster, self.name, self.first = cluster, name, first
        self.base = Path(cluster.file(name))
        self.base.mkdir()
        self.log = Path(cluster.data, name + ".log")
        self.http = cluster.address(first + HTTP_OFFSET)
        self.command = [os.path.join(programs, "vortex-node"), "--config", self.base / "node.json"]
        self.token = cluster.json("token", "create")["token"]  # for one use

    def configure(self, *disks, nodes=1, **more):
        (self.base / "node.json").write_text(json.dumps({
            "data": [str(self.base / disk) for disk in disks], "machine": self.name, "nodes-per-disk": nodes,
            "listen": self.cluster.address(self.first), "http": self.http, "transport": "plain", "join": self.token, **more}))

    @contextlib.contextmanager
    def running(self, nodes):
        with self.log.open("a") as log, subprocess.Popen(self.command, stdout=subprocess.PIPE, stderr=log, text=True) as process:
            try:
                line = process.stdout.readline()
                expect(line.startswith("ready id=") and line.strip().partition(" nodes=")[2] == nodes, f"ready with {nodes}: {line}")
                yield process
                process.terminate()
                expect(process.wait(WAIT_SECONDS) == 0 and not process.stdout.read(), "a quiet, graceful exit")
            finally:
                process.kill()

    def pids(self, disk):
        return [int(pid) for pid in re.findall(rf"{self.name}/{disk} is ready pid=(\d+)", self.log.read_text())]

    def replace(self, disk):
        (self.base / disk).rename(self.base / f"{disk}-old-{len(self.pids(disk))}")
        (self.base / disk).mkdir()

    def members(self):
        return [node for node in self.cluster.json("nodes")["nodes"] if node["machine"] == self.name]

    def ports(self):
        return {node["name"].split("/")[1]: self.cluster.index_of(node["address"]) - self.first for node in self.members()}

    def request(self, method, page, **headers):
        with contextlib.closing(http.client.HTTPConnection(self.http, timeout=WAIT_SECONDS)) as connection:
            connection.request(method, "/_/" + page, headers={"x-vortex-console": "1", **headers})
            response = connection.getresponse()
            return response, response.read().decode()

    @contextlib.contextmanager
    def paused(self, disk):
        pid = self.pids(disk)[-1]
        os.kill(pid, signal.SIGSTOP)
        try:
            until("the node does not pause",
                  lambda: all(") T " in stat.read_text() for stat in Path(f"/proc/{pid}/task").glob("*/stat")))
            yield
        finally:
            os.kill(pid, signal.SIGCONT)


def one_http_port(machine):
    until("metrics lack a node",
          lambda: {"a", "b"} == set(re.findall(r'\{node="omega/(\w+)"', machine.request("GET", "metrics")[1])))
    key = Path(machine.cluster.data, "alpha", "root.key").read_text().strip()
    with machine.paused("a"):
        cookie = machine.request("POST", "api/session", Authorization="Bearer " + key)[0].getheader("Set-Cookie").split(";")[0]

    def status(method, page):
        """Repeats the request until the paused node is replaced as a leader."""
        seen = []
        until(f"{page} is not answered",
              lambda: seen.append(machine.request(method, page, Cookie=cookie)[0].status) or seen[-1] != 503)
        return seen[-1]

    with machine.paused("b"):
        expect(status("GET", "api/session") == 200, "another node knows the session")
        expect(status("DELETE", "api/session") in (200, 401), "another node ends the session")
    with machine.paused("a"):
        expect(status("GET", "api/list?path=/") == 401, "the session ends on all nodes")
    second = subprocess.run(machine.command, capture_output=True, text=True, timeout=WAIT_SECONDS, check=False)
    expect(second.returncode != 0 and "cannot serve HTTP" in second.stderr, second.stderr)


def failure_and_replacement(machine):
    os.kill(machine.pids("a")[-1], signal.SIGKILL)
    until("a killed node is not restarted", lambda: len(machine.pids("a")) == 2)
    (machine.base / "a").rename(machine.base / "broken")
    with contextlib.suppress(ProcessLookupError):
        os.kill(machine.pids("a")[-1], signal.SIGKILL)
    (machine.base / "a" / "lost+found").mkdir(parents=True)
    until("the new disk does not join", lambda: len(machine.pids("a")) == 3)
    machine.cluster.wait_healthy()
    expect(machine.cluster.json("status")["nodes_total"] == 6, "the old node is retired")


def reload(machine, process):
    for disks, status in (("bb", 2), ("cb", 0)):
        machine.configure(*disks)
        checked = subprocess.run([*machine.command, "--check"], capture_output=True, timeout=WAIT_SECONDS, check=False)
        expect(checked.returncode == status, f"the check of the disks {disks}: {checked}")
    machine.configure("c", "b", nodes=2)
    process.send_signal(signal.SIGHUP)
    until("the added disk does not join", lambda: machine.pids("c") and machine.pids("c.2"))
    until("the removed disk still runs", lambda: not os.path.exists(f"/proc/{machine.pids('a')[-1]}"))
    until("ports are reused", lambda: machine.ports() == {"a": 0, "b": 1, "c": 2, "c.2": 3})
    expect(len(machine.pids("b")) == 1, "the other disk has served all the time")


def unmounted_disk(machine):
    """The other disks remember that the first had a file system of its own."""
    (machine.base / "a").rename(machine.base / "unmounted")
    (machine.base / "a").mkdir()
    for disk in "bc":
        path = machine.base / disk / "machine.json"
        listed = json.loads(path.read_text())
        listed["disks"][0]["mount_point"] = str(machine.base / "a")
        path.write_text(json.dumps(listed))
    machine.configure("c", "a", "b")
    with machine.running("3/4"):
        expect("is not mounted" in machine.log.read_text() and not os.listdir(machine.base / "a"), "the mount point is unused")
        (machine.base / "unmounted").rename(machine.base / "a")
        until("the mounted disk does not start", lambda: len(machine.pids("a")) == 4)


def growth_and_eviction(machine):
    cluster = machine.cluster
    machine.configure()
    settings = json.loads((machine.base / "node.json").read_text())
    del settings["nodes-per-disk"]
    (machine.base / "node.json").write_text(json.dumps({**settings, "data": str(machine.base / "a")}))
    with machine.running(""):
        single = []
        until("the single node is not listed", lambda: single.extend(machine.members()) or single)
    machine.configure("b", "a")
    with machine.running("2/2"):
        until("the single node loses its port", lambda: machine.ports() == {"a": 0, "b": 1})
        until("the single node loses its id", lambda: single[0]["id"] in [node["id"] for node in machine.members()])
        cluster.wait_healthy()
        with machine.paused("b"):
            until("doctor misses a stopped node",
                  lambda: re.search(rb"psi/b at \S+ (is|has been) dead", cluster.start("doctor").communicate()[0]))
            cluster.run("evict", "--force", "psi/b")
        until("an evicted node is restarted", lambda: "psi/b stays down" in machine.log.read_text())
        starts = len(machine.pids("b"))
        machine.replace("b")
        until("the replacement does not join", lambda: len(machine.pids("b")) > starts)
        cluster.wait_healthy()
    cluster.run("evict", "--force", machine.name)


def swapped_and_returned(machine):
    cluster, base = machine.cluster, machine.base

    def swap(one, other):
        for old, new in ((one, "x"), (other, one), ("x", other)):
            (base / old).rename(base / new)

    def ids_after_start():
        with machine.running("2/2"):
            until("the machine has not two live nodes", lambda: [n["health"] for n in machine.members()] == ["alive"] * 2)
            cluster.wait_healthy()
            return {node["address"]: node["id"] for node in machine.members()}

    machine.configure("a", "b")
    first = ids_after_start()
    swap("a", "b")
    expect(ids_after_start() == first, "disks that change places keep their ports")
    (base / "new").mkdir()
    swap("a", "new")
    expect(ids_after_start() != first, "a disk is replaced")
    swap("a", "new")
    with machine.running("2/2"):
        until("the old disk does not retire its replacement", lambda: {n["id"] for n in machine.members()} == set(first.values()))
        cluster.wait_healthy()
    cluster.run("evict", "--force", machine.name)
    cluster.wait_healthy()


def only_disk(machine):
    cluster, file = machine.cluster, machine.base / "state" / "spare.token"

    def spares():
        return {token["id"] for token in cluster.json("token", "list")["tokens"] if token["spare"]}

    until("not every machine has one spare token", lambda: len(spares()) == 2)
    others = spares()
    machine.configure("a", **{"state-dir": str(file.parent)})
    with machine.running("1/1"):
        until("no spare token is saved", file.exists)
        until("the cluster is not remembered", lambda: json.loads(file.with_name("machine.json").read_text())["cluster"])
        cluster.wait_healthy()
    first = file.read_text()
    machine.replace("a")
    with machine.running("1/1"):
        until("the spare token is not renewed", lambda: file.read_text() != first and len(spares() - others) == 1)
        cluster.wait_healthy()
    cluster.run("evict", "--force", machine.name)
    cluster.wait_healthy()
    until("a void token is listed", lambda: spares() == others)
    machine.replace("a")
    refused = subprocess.run(machine.command, capture_output=True, text=True, timeout=WAIT_SECONDS, check=False)
    expect(refused.returncode != 0 and "cannot join with the spare token" in refused.stderr, refused.stderr)


def salvage(machine, content):
    cluster = machine.cluster
    for name in ("alpha", "beta"):
        cluster.run("dev", "kill", "--machine", name)
    # With all other nodes as further parts of the divided disk, the file is there wherever its copies are.
    disks = [node["data"] for node in cluster.json("dev", "status")["nodes"]] + [machine.base / disk for disk in "ab"]
    for part, disk in enumerate(disks, 3):
        os.rename(disk, machine.base / "c" / f"part-{part}")
    cluster.run("salvage", "--from", str(machine.base / "c"), "--to", cluster.file("out"))
    expect(Path(cluster.file("out"), "files", "file").read_bytes() == content, "the file is salvaged")


def main(programs):
    cluster = Cluster(programs, 2, transport="plain", flags=("--partitions", "4"))
    at = cluster.up.index("--nodes")
    cluster.up[at:at + 1] = ["--disks", "2", "--machines"]
    with cluster:
        cluster.run("dev", "kill", "4")
        until("the node is not restarted", lambda: Path(cluster.data, "beta.log").read_text().count("disk2 is ready") == 2)
        swapped_and_returned(Machine(programs, cluster, "phi", FIRST - 5))
        only_disk(Machine(programs, cluster, "chi", FIRST - 3))
        growth_and_eviction(Machine(programs, cluster, "psi", FIRST - 2))
        machine = Machine(programs, cluster)
        machine.configure("a", "b")
        content = os.urandom(300_000)
        with machine.running("2/2") as process:
            cluster.wait_healthy()
            cluster.run("store", "-", "/file", stdin=content)
            cluster.run("dev", "kill", "--machine", "1")
            expect(cluster.run("cat", "/file") == content, "the file survives a machine")
            cluster.run("dev", "start", "--machine", "alpha")
            cluster.wait_healthy()
            one_http_port(machine)
            failure_and_replacement(machine)
            reload(machine, process)
        unmounted_disk(machine)
        expect(cluster.run("cat", "/file") == content, "the file is intact")
        salvage(machine, content)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
