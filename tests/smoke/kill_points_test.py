#!/usr/bin/env python3
"""Real processes are killed exactly at each kill point (node/model/protocol/kill_points.h) while files are stored, replaced and fetched:
either a node, which is restarted, or the client. Acknowledged files must be complete; others may be absent, old or new. In
the end all records agree, and failed operations take no space.

usage: kill_points_test.py PROGRAMS LIBRARY   (the folder with vortex and vortex-node; the library of tests/kill/end_at_point.cc)
"""

import json
import os
import re
import signal
import subprocess
import sys
import time

from cluster import Cluster, CommandFailed, until

NODES = 3
LARGE, SMALL = 300_000, 700
RECLAIMED_WITHIN = 900  # unfinished uploads are kept for 2 minutes
# Error codes that are useless or misleading for a user.
UNCLEAR = {"internal", "damaged", "bad_message", "not_found", "exists"}


def must(true, what):
    if not true:
        raise SystemExit(f"kill points: {what}")


def all_points():
    header = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "node", "model/protocol/kill_points.h")
    with open(header) as file:
        text = file.read()
    names = dict(re.findall(r'std::string_view (k\w+) = "([^"]+)"', text))
    return [names[constant] for constant in re.findall(r"k\w+", re.search(r"kAll = {(.*?)}", text, re.S).group(1))]


class Points:
    def __init__(self, cluster, trap):
        self.cluster = cluster
        self.trap = trap
        self.files = {}     # path: its possible contents; None: it may be absent
        self.clients_ended = 0
        self.failures = []  # of clients that were not killed

    def prepare(self, count):
        """Creates files that will be replaced."""
        local = self.cluster.file("old")
        for number in range(count):
            os.makedirs(os.path.join(local, f"{number:02}"))
            for name, size in (("large", LARGE), ("small", SMALL)):
                path = f"/{number:02}/{name}"
                self.files[path] = [os.urandom(size)]
                with open(local + path, "wb") as file:
                    file.write(self.files[path][0])
        self.cluster.run("store", "-r", *(os.path.join(local, name) for name in sorted(os.listdir(local))), "/")

    def arm(self, point):
        self.clients_ended = 0
        with open(self.trap + ".new", "w") as file:
            file.write(point)
        os.rename(self.trap + ".new", self.trap)

    def client(self, *words, stdin=None):
        """Runs a command; returns whether it succeeded."""
        process = self.cluster.start("--json", "--log-level", "debug", *words, stdin=subprocess.PIPE)
        output, log = process.communicate(stdin)
        if process.returncode == -signal.SIGKILL:
            self.clients_ended += 1
            return False
        must(0 <= process.returncode <= 10, f"{words} ended with {process.returncode}: {log.decode()}")
        if process.returncode == 0:
            return True
        error = json.loads(output)["error"]
        must(error["code"] not in UNCLEAR and error["message"], f"{words} failed with {error}")
        self.failures.append(error["code"])
        return False

    def store(self, path, content):
        before = self.files.get(path, [None])
        stored = self.client("store", "-", path, stdin=content)
        self.files[path] = [content] if stored else [*before, content]

    def fetch(self, path):
        """Returns the content, or None if the file does not exist."""
        try:
            return self.cluster.run("cat", path)
        except CommandFailed as failed:
            must(failed.status == 3, str(failed))
            return None

    def visit(self, number, point):
        folder = f"/{number:02}"
        if "shard" in point:
            self.cluster.run("policy", "set", folder, "code=2+1")
        self.arm(point)

        def reached():
            # New each time: content that was stored as copies, while a node seemed dead, is not sent again.
            large, small = os.urandom(LARGE), os.urandom(SMALL)
            self.store(f"{folder}/large", large)
            self.store(f"{folder}/small", small)
            self.store(f"{folder}/again", large)
            self.client("fetch", f"{folder}/large", self.cluster.file("fetched"))
            return not os.path.exists(self.trap)

        # The second time is for a busy machine, on which operations may fail before they reach the point.
        until(f"no process reached the point \"{point}\"", reached)
        ended = (0, 1) if point.startswith("member") else (1, 0)
        until(f"no node ended at \"{point}\"", lambda: len(self.dead()) >= ended[1])
        dead = self.dead()
        must((self.clients_ended, len(dead)) == ended, f"at \"{point}\" ended {self.clients_ended} clients and nodes {dead}")
        for index in dead:
            log = self.cluster.end_of_log(f"node-{index}.log", lines=1)
            must(log.endswith(point), f"node {index} continued after \"{point}\": {log}")
            self.cluster.run("dev", "start", index, "--data", self.cluster.data)
        self.look(folder)

    def dead(self):
        nodes = self.cluster.json("dev", "status", "--data", self.cluster.data)["nodes"]
        return [str(node["index"]) for node in nodes if not node["alive"]]

    def look(self, folder="/"):
        for path, possible in self.files.items():
            if path.startswith(folder):
                must(self.fetch(path) in possible, f"{path} has neither the old nor the new content")


def free(cluster):
    """Nodes that do not answer at once are left out of the status."""
    status = cluster.json("status")
    return status["bytes_stored"] == 0 and status["chunks"] == 0 and status["partitions_not_counted"] == 0


def sound(cluster):
    """Whether the deep check finds no defects. A node may be slow to answer."""
    checking = cluster.start("doctor", "--deep")
    found = checking.communicate()
    if checking.returncode != 0:
        print(f"the deep check ended with {checking.returncode}: {found}", flush=True)
    return checking.returncode == 0


def main(programs, library):
    names = all_points()
    must({name.split(":")[0] for name in names} == {"member", "client"}, f"the list of kill points is incomplete: {names}")
    cluster = Cluster(programs, NODES, topology="ring", flags=("--log-level", "debug", "--reclaim-grace", "1s", "--trash", "0"))
    trap = cluster.file("trap")
    cluster.environment.update(LD_PRELOAD=library, END_AT_POINT=trap)
    with cluster:
        cluster.wait_healthy()
        points = Points(cluster, trap)
        points.prepare(len(names))
        began = time.monotonic()
        for number, name in enumerate(names):
            points.visit(number, name)
            print(f"{time.monotonic() - began:5.1f} s  {name}", flush=True)
        print(f"{len(names)} points; commands that failed without being killed: {len(points.failures)}: {points.failures}")

        cluster.wait_healthy()
        points.look()
        cluster.run("verify", "/")
        until("there are defects", lambda: sound(cluster))
        for number in range(len(names)):
            cluster.run("rm", "-r", f"/{number:02}")
        took = until("failed operations still take space", lambda: free(cluster), RECLAIMED_WITHIN)
        print(f"all space is free again after {took:.1f} s")
        until("there are defects in the end", lambda: sound(cluster))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]), os.path.abspath(sys.argv[2]))
