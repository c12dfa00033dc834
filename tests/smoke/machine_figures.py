#!/usr/bin/env python3
"""Benchmark: three machines with one disk each, and with four. Processor time per operation, its spread, and idle memory.

usage: machine_figures.py PROGRAMS [--seconds N] [--only s3|library] [--zones]

Needs wrk. Both clusters get the same clients. The cost is the time of all threads of all nodes, idle work included. The
spread is the busiest thread divided by the mean: of the nodes' loops, and of the gateways. Calls and socket writes of the
nodes explain the cost. With --zones, separate nodes in three zones stand for the machines.
"""

import argparse
import collections
import contextlib
import json
import os
import random
import re
import statistics
import subprocess
import time
from pathlib import Path

from cluster import Cluster, until
from http_test import expect, expect_status
from s3_speed import KEYS_PER_SECOND_MAX, SMALL, WRK_SCRIPT, clients_of, head, large

MACHINES, DISKS = 3, (1, 4)
FACTOR_MAX, IDLE_MIB_MAX = 1.5, 30
CONNECTIONS = 192
BUCKETS, FETCHED_KEYS = 96, 384
PROGRAMS_AT_ONCE = 24
FILES_PER_SECOND = 6000
LARGE_MIB = 384
IDLE_SECONDS = 5

Figures = collections.namedtuple("Figures", "cost seconds calls writes loops gateways")


class Machines(Cluster):
    def __init__(self, options, disks):
        super().__init__(options.programs, MACHINES * disks)
        layout = ["--nodes", MACHINES * disks, "--zones", MACHINES] if options.zones else ["--machines", MACHINES, "--disks", disks]
        at = self.up.index("--nodes")
        self.up[at:at + 2] = map(str, layout)


def processes_of_nodes(cluster):
    """A process with children is a supervisor."""
    pids = {node["pid"] for node in cluster.json("dev", "status")["nodes"]}
    children = subprocess.run(["pgrep", "-P", ",".join(map(str, pids))], capture_output=True, check=False).stdout.split()
    return sorted(map(int, children or pids))


def gateway_of(pid):
    """Besides the node's loop, which is the first thread, only the gateway waits for sockets."""
    found = []

    def waits():
        found[:] = [int(task.name) for task in Path(f"/proc/{pid}/task").iterdir()
                    if int(task.name) != pid and "poll" in (task / "wchan").read_text()]
        return len(found) == 1

    until(f"process {pid} has not exactly one gateway thread", waits, 10)
    return found[0]


class Meter:
    def __init__(self, cluster):
        self.cluster = cluster
        self.ids = [node["id"] for node in cluster.json("nodes")["nodes"]]
        self.loops = processes_of_nodes(cluster)
        self.gateways = [gateway_of(pid) for pid in self.loops]

    def microseconds(self):
        used = collections.Counter()
        for pid in self.loops:
            for task in Path(f"/proc/{pid}/task").iterdir():
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    used[int(task.name)] = int((task / "schedstat").read_text().split()[0]) / 1000
        return used

    def counters(self):
        text = "".join(outputs_of([self.cluster.start("metrics", "--node", node) for node in self.ids]))
        return [sum(map(float, re.findall(rf"^vortex_net_{name}_total\S* (\S+)", text, re.MULTILINE))) for name in ("calls", "writes")]

    def measure(self, load):
        """`load` returns the number of its operations."""
        def spread(threads):
            times = [used[thread] for thread in threads]
            return max(times) / statistics.mean(times) if sum(times) > sum(used.values()) / 20 else None

        counted, before, began = self.counters(), self.microseconds(), time.monotonic()
        operations = load()
        used, seconds = self.microseconds() - before, time.monotonic() - began
        totals = [sum(used.values()), seconds, *(now - then for now, then in zip(self.counters(), counted))]
        return Figures(*(total / operations for total in totals), spread(self.loops), spread(self.gateways))

    def most_mib(self, field):
        return max(int(re.search(field + r":\s+(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text())[1]) for pid in self.loops) / 1024


def outputs_of(processes):
    outputs = [process.communicate() for process in processes]
    expect(not any(process.returncode for process in processes), f"all clients succeed: {outputs}")
    return [output.decode() for output, _ in outputs]


def bench(cluster, workload, programs, count):
    """Each program has its own directory. Creating the files beforehand and removing them is part of the load."""
    words = ["--json", "bench", workload, "--count", str(count // programs), "--clients", str(CONNECTIONS // programs)]
    return lambda: sum(json.loads(output)["runs"][0]["ops"] for output in outputs_of([cluster.start(*words) for _ in range(programs)]))


def requests(cluster, servers, method, paths, seconds):
    """Divides the connections and the paths among the servers."""
    size, commands = SMALL if method == "PUT" else 0, []
    Path(cluster.file("script.lua")).write_text(WRK_SCRIPT)
    for number, s3 in enumerate(servers):
        file = Path(cluster.file(f"requests-{number}"))
        own = paths[number::len(servers)] if method == "PUT" else paths
        file.write_text("".join(head(s3, method, path, size).replace("\r\n", "\t") + "\n" for path in random.sample(own, len(own))))
        commands.append(["wrk", "-t1", f"-c{CONNECTIONS // len(servers)}", f"-d{seconds}", "--timeout", "30",
                         "-s", cluster.file("script.lua"), "http://" + s3.address, file, str(size)])

    def load():
        output = "".join(outputs_of([subprocess.Popen(command, stdout=subprocess.PIPE) for command in commands]))
        expect("Non-2xx" not in output and "Socket errors" not in output, "all requests succeed: " + output)
        return sum(map(int, re.findall(r"(\d+) requests in", output)))

    return load


def large_objects(servers, method):
    def load():
        count = MACHINES * max(DISKS)
        for number in range(count):
            large(servers[number % len(servers)], method, f"/large/{number}", LARGE_MIB // count)
        return LARGE_MIB

    return load


def s3_loads(cluster, seconds):
    servers = list({s3.address: s3 for s3 in clients_of(cluster)}.values())
    for count in (1, BUCKETS):
        buckets = [f"/bucket-{count}-{number}" for number in range(count)]
        paths = [f"{buckets[number // len(servers) % count]}/{number}" for number in range(KEYS_PER_SECOND_MAX * seconds)]
        fetched = [f"{buckets[number % count]}/old-{number}" for number in range(FETCHED_KEYS)]
        for path in buckets + fetched:
            expect_status(servers[0].ask("PUT", path, body=b"" if path in buckets else bytes(SMALL)), 200, "create " + path)
        yield f"S3 GET 4 KiB, buckets: {count}", requests(cluster, servers, "GET", fetched, seconds)
        yield f"S3 PUT 4 KiB, buckets: {count}", requests(cluster, servers, "PUT", paths, seconds)
    expect_status(servers[0].ask("PUT", "/large"), 200, "create the bucket")
    for method in ("PUT", "GET"):
        yield f"S3 {method} large, per MiB", large_objects(servers, method)


def library_loads(cluster, seconds):
    for programs in (1, PROGRAMS_AT_ONCE):
        for name, workload in (("store", "store-small"), ("store, fetch", "fetch-small"), ("create, stat", "stat")):
            yield f"{name}, remove; directories: {programs}", bench(cluster, workload, programs, FILES_PER_SECOND * seconds)
    yield "store, fetch large, per MiB", lambda: LARGE_MIB * cluster.json("bench", "fetch-large", "--size", f"{LARGE_MIB}MiB")["runs"][0]["ops"]


def settled_leaders(cluster):
    """Waits until no replica and no leadership moves any more; returns how many partitions each node leads."""
    def placement():
        return [(each["leader"], each["members"]) for each in cluster.json("partitions")["partitions"]]

    def rests():
        before = placement()
        time.sleep(2)
        return placement() == before

    cluster.wait_healthy()
    until("partitions keep moving", rests)
    return sorted(collections.Counter(leader for leader, _ in placement()).values())


def figures_of(options, disks):
    with Machines(options, disks) as cluster:
        led, meter = settled_leaders(cluster), Meter(cluster)
        idle = meter.measure(lambda: time.sleep(IDLE_SECONDS) or IDLE_SECONDS * len(meter.loops))
        print(f"{len(meter.loops)} nodes lead {led[0]} to {led[-1]} partitions. An idle one: {idle.cost / 1e4:.1f}% of a core, at most "
              f"{meter.most_mib('Rss'):.0f} MiB resident, {meter.most_mib('Pss'):.0f} MiB proportional (goal: {IDLE_MIB_MAX})", flush=True)
        chosen = [loads for kind, loads in (("s3", s3_loads), ("library", library_loads)) if options.only in (None, kind)]
        return idle, {name: meter.measure(load) for loads in chosen for name, load in loads(cluster, options.seconds)}


def beyond(idle, figures):
    """The cost, calls and writes that idle nodes would not have had in the same time."""
    share = figures.seconds / idle.seconds
    return figures.cost - share * idle.cost, figures.calls - share * idle.calls, figures.writes - share * idle.writes


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("programs", type=os.path.abspath)
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--only", choices=("s3", "library"))
    parser.add_argument("--zones", action="store_true")
    options = parser.parse_args()
    (few_idle, few), (many_idle, many) = (figures_of(options, disks) for disks in DISKS)
    print(f"{f'! marks more than {FACTOR_MAX}':38}{'µs':>14}   factor    loops gateways | less idle: factor, calls, writes")
    for name, figures in many.items():
        factors = (figures.cost / few[name].cost, figures.loops, figures.gateways)
        cost, calls, writes = zip(beyond(few_idle, few[name]), beyond(many_idle, figures))
        print(f"{name:38}{few[name].cost:6.0f} →{figures.cost:6.0f}",
              "".join(f"{factor:8.2f}{'!' if factor > FACTOR_MAX else ' '}" if factor else f"{'-':>8} " for factor in factors)
              + f"| {cost[1] / cost[0]:.2f}", *(f"{one:5.1f} →{other:5.1f}" for one, other in (calls, writes)))


if __name__ == "__main__":
    main()
