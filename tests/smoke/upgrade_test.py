#!/usr/bin/env python3
"""Five nodes go to a later version, back, up again and finish, under load through S3 and a mount.

usage: upgrade_test.py FOLDER_OF_PROGRAMS
"""

import concurrent.futures
import contextlib
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading

from cluster import WAIT_SECONDS, Cluster, CommandFailed, until
from mounts import expect, mounted, read
from s3_client import S3

NODES = range(1, 6)


class Load:
    """Writes files and reads them back. Nothing is repeated: the first failure ends it."""

    def __init__(self, pool, put, get):
        self.put, self.get, self.files, self.rounds = put, get, {}, 0
        self.ending = threading.Event()
        self.future = pool.submit(self.run)

    def run(self):
        while not self.ending.wait(0.03):
            name = f"f{self.rounds % 40}"
            self.files[name] = os.urandom(random.choice((100, 5_000, 100_000)))
            self.put(name, self.files[name])
            name = random.choice(list(self.files))
            expect(self.get(name) == self.files[name], f"the content of {name}")
            self.rounds += 1

    def expect_progress(self):
        before = self.rounds
        until("the load is stuck", lambda: self.rounds > before or self.future.done())
        if self.future.done():
            self.future.result()


class Balancer:
    """Sends S3 requests to all nodes but the one that is being restarted."""

    def __init__(self, cluster):
        self.key = cluster.json("key", "create", "rwa:/")
        self.addresses = [node["http"] for node in cluster.json("dev", "status")["nodes"]]
        self.lock, self.avoided = threading.Lock(), None

    def avoid(self, index):
        with self.lock:
            self.avoided = index

    def ask(self, method, path, body=b""):
        with self.lock:
            address = self.addresses[random.choice([index for index in NODES if index != self.avoided]) - 1]
            s3 = S3(address, self.key["s3_access_key_id"], self.key["s3_secret_access_key"])
            with contextlib.closing(s3.connection):
                answer = s3.ask(method, path, body=body)
        expect(answer.status == 200, f"{method} {path}: {answer.status} {answer.body[:300]}")
        return answer.body


def write_synced(path, content):
    with open(path, "wb", buffering=0) as file:
        file.write(content)
        os.fsync(file.fileno())


def expect_refusal(cluster, reason):
    try:
        cluster.run("upgrade", "finish")
    except CommandFailed as failure:
        expect(failure.status == 4 and reason in str(failure), f"{reason}, not {failure}")
    else:
        raise AssertionError(f"the upgrade was finished although {reason}")


def expect_stage(cluster, stage, level):
    def reached():
        status = cluster.json("upgrade", "status")
        return (status["stage"], status["format_level"]) == (stage, level)

    until(f"the stage is not {stage}", reached)


def upgrade(cluster, old, new, balancer, loads):
    def install(index, programs, meanwhile=lambda: None):
        balancer.avoid(index)
        cluster.run("dev", "stop", str(index))
        meanwhile()
        for load in loads:
            load.expect_progress()
        # `vortex dev` starts the vortex-node that is beside it.
        subprocess.run([programs + "/vortex", "dev", "start", str(index)], env=cluster.environment, check=True,
                       stdout=subprocess.DEVNULL)
        cluster.wait_healthy()

    def run_node(programs, *flags):
        return subprocess.run([programs + "/vortex-node", *cluster.location(2), "--listen", cluster.address(2), *flags],
                              env=cluster.environment, capture_output=True, timeout=WAIT_SECONDS, check=False)

    def old_program_is_refused():
        started, checked = run_node(old), run_node(old, "--check")
        for ended in (started, checked):
            expect(ended.returncode != 0 and b"needs format level 2" in ended.stderr, f"a refusal, not {ended}")
        expect(checked.returncode == started.returncode, "--check has the exit status of a start")
        expect(run_node(new, "--check").returncode == 0, "--check accepts the new program")

    for index in NODES:
        install(index, new)
        if index == 2:
            expect_stage(cluster, "rolling", 1)
            expect_refusal(cluster, "does not support format level 2")
    expect_stage(cluster, "ready", 1)
    expect(run_node(old, "--check").returncode == 0, "--check allows going back")
    install(1, old, lambda: expect_refusal(cluster, "it is dead"))
    for index in NODES[1:]:
        install(index, old)
    expect_stage(cluster, "none", 1)
    for index in NODES:
        install(index, new)
    for _ in range(2):
        expect(cluster.run("upgrade", "finish") == b"the cluster uses format level 2\n", "the level is raised")
    expect("format level 2: nothing to finish" in cluster.run("upgrade", "status").decode(), "the status says so")
    install(2, new, old_program_is_refused)
    for index in NODES:
        until("the level is not used", lambda: b"\nvortex_next_level_used 1" in cluster.run("metrics", node=index))


def main(programs):
    with contextlib.ExitStack() as stack:
        new = stack.enter_context(tempfile.TemporaryDirectory())
        shutil.copy(programs + "/vortex", new)
        os.symlink(programs + "/vortex-node-next", new + "/vortex-node")
        cluster = stack.enter_context(Cluster(programs, len(NODES), flags=("--partitions", "8")))
        cluster.wait_healthy()
        balancer = Balancer(cluster)
        ways = {"s3-load": (lambda name, data: balancer.ask("PUT", "/s3-load/" + name, data),
                            lambda name: balancer.ask("GET", "/s3-load/" + name))}
        if os.access("/dev/fuse", os.R_OK | os.W_OK):
            folder = stack.enter_context(mounted(cluster, cluster.file("mount"))) + "/mount-load/"
            ways["mount-load"] = (lambda name, data: write_synced(folder + name, data), lambda name: read(folder + name))
        else:
            print("without a mount: needs /dev/fuse")
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        loads = {}
        for bucket, way in ways.items():
            balancer.ask("PUT", "/" + bucket)
            loads[bucket] = Load(pool, *way)
            stack.callback(loads[bucket].ending.set)
        upgrade(cluster, programs, new, balancer, loads.values())
        for bucket, load in loads.items():
            load.expect_progress()
            load.ending.set()
            load.future.result()
            for name, content in load.files.items():
                expect(balancer.ask("GET", f"/{bucket}/{name}") == content, f"the content of {name}")
            print(f"{bucket}: {load.rounds} writes and reads, none failed")
        cluster.check_deeply()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
