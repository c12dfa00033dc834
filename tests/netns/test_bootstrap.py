#!/usr/bin/env python3
"""Nodes with --peers form one cluster, and keep it through restarts, partitions and lost disks.

usage: test_bootstrap.py PROGRAMS
"""

import sys

from netns_world import enter
from pods import Platform, until


def configure(pod, secret):
    """The pod c has two disks. No pod advertises its name, so members know each other by addresses that change."""
    file = pod.platform.directory / f"{pod.name}.secret"
    file.write_text(secret * 32)
    pod.arguments = [f"--machine={pod.name}", "--peers=c,a,b", f"--cluster-secret-file={file}", "--http=0.0.0.0:9000",
                     "--partitions=4", "--capacity=1GiB"]
    if pod.name == "c":
        for disk in ("one", "two"):
            (pod.volume / disk).mkdir(parents=True, exist_ok=True)
            pod.arguments.append(f"--data={pod.volume}/{disk},mounted=no")
        pod.arguments.append("--nodes-per-disk=1")
    else:
        pod.arguments.append(f"--data={pod.volume}/one")
    pod.environment.update(VORTEX_CONNECT="127.0.0.1:7400", VORTEX_KEY=f"{pod.volume}/one/root.key")


def start(*pods, secret="s"):
    for pod in pods:
        configure(pod, secret)
        pod.start()


def expect_waiting(pod, reason):
    pod.wait_log(reason)
    until("a waiting node is not alive", lambda: pod.probe("/_/health") == 200)
    assert [pod.probe(path) for path in ("/minio/health/live", "/_/ready")] == [200, 503]


def form(platform, a, b, c):
    start(c, a)
    expect_waiting(a, "waiting for b:7400")
    expect_waiting(c, "waiting for b:7400")
    start(b, secret="x")
    expect_waiting(a, "b:7400 (has another secret")
    expect_waiting(b, "a:7400 (has another secret")
    b.process.terminate()
    assert b.process.wait(60) == 0
    start(b)
    platform.wait_one_cluster(4)
    b.vortex("store", "-", "/moon", input="is up")


def restart_all(platform, *pods):
    for pod in pods:
        pod.kill()
    start(*pods)
    platform.wait_one_cluster(4)


def lose_founder_in_partition(platform, a, b, c):
    a.lose_volume()
    rules = a.machine.cut()
    start(a)
    a.wait_log("b:7400 (")
    a.machine.heal(rules)
    platform.wait_one_cluster(4)


def lose_all_but_one(platform, a, b, c):
    b.kill()
    a.lose_volume()
    c.lose_volume()
    a.keeps_address = True  # the recovery must not take it for the old member
    start(a, c)
    expect_waiting(a, "waiting for b:7400")
    start(b)
    expect_waiting(a, "b:7400 (belongs to cluster")
    recover = ("--key", f"{b.volume}/one/recovery.key", "recover", "--all", "--yes-lose-data")
    until("the cluster cannot be recovered", lambda: b.vortex(*recover, check=False).returncode == 0)
    platform.wait_one_cluster(4)


def main(programs):
    enter()
    with Platform(programs, ["a", "b", "c"]) as platform:
        for step in (form, restart_all, lose_founder_in_partition, lose_all_but_one):
            print(step.__name__, flush=True)
            step(platform, *platform.pods)
            assert [pod.vortex("cat", "/moon").stdout for pod in platform.pods] == ["is up"] * 3


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
