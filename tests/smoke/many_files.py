#!/usr/bin/env python3
"""Fills a cluster with small files in steps, and measures rate, latency, memory and space after each. Then: a start
after `kill -9`, cold reads, the idle load, and with three nodes a late and a replaced one. Run it as root, which can
empty the kernel's cache. Prints one JSON object for each measurement.

usage: many_files.py PROGRAMS DIRECTORY NODES FILES STEP [MEMORY [SIZE]]
       many_files.py --plot LINES PICTURE.svg
"""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import time

from cluster import Cluster, CommandFailed, until

MIB = 1 << 20


def report(kind, **figures):
    print(json.dumps({"kind": kind, **figures}), flush=True)


class Figures:
    def __init__(self, cluster, size):
        self.cluster, self.size, self.files = cluster, size, 0

    def nodes(self):
        return self.cluster.json("dev", "status")["nodes"]

    def bench(self, workload, *words):
        return self.cluster.json("bench", workload, "--filled", str(self.files), *map(str, words))["runs"][0]

    def metric(self, name, node=1):
        lines = self.cluster.run("metrics", node=node).decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.split("{")[0].split()[0] == name)

    def memory(self, field):
        def of(node):
            with open(f"/proc/{node['pid']}/status") as status:
                return next(int(line.split()[1]) >> 10 for line in status if line.startswith(field))
        return max(map(of, self.nodes()))

    def processor_seconds(self):
        def of(node):
            with open(f"/proc/{node['pid']}/stat") as stat:
                return sum(map(int, stat.read().rsplit(")", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")
        return max(map(of, self.nodes()))

    def disk_bytes(self):
        return int(subprocess.run(["du", "-sB1", self.nodes()[0]["data"]], capture_output=True, text=True).stdout.split()[0])

    def fill(self, count):
        run = self.bench("fill", "--count", count, "--size", self.size)
        self.files += count
        return run

    def step(self, count):
        rate = self.fill(count)["ops_s"]
        stat = self.bench("stat-filled", "--count", 2000)["latency_ms"]
        report("step", files=self.files, rate=round(rate), stat_p50_ms=stat["p50"], stat_p99_ms=stat["p99"],
               resident_mib=self.memory("VmRSS"), peak_mib=self.memory("VmHWM"), disk_bytes=self.disk_bytes(),
               tables=self.metric("vortex_metadata_tables"))

    def single_creates(self):
        run = self.bench("create", "--count", 100_000)
        report("create", files=self.files, rate=round(run["ops_s"]), **run["latency_ms"])

    def serves(self):
        try:
            return self.bench("stat-filled", "--count", 500, "--clients", 50)
        except CommandFailed:
            return False

    def restart(self, cold):
        numbers = [str(number + 1) for number in range(len(self.nodes()))]
        for number in numbers:
            self.cluster.run("dev", "kill", number)
        if cold:
            os.sync()
            with open("/proc/sys/vm/drop_caches", "w") as caches:
                caches.write("1")
        began = time.monotonic()
        for starting in [self.cluster.start("dev", "start", number) for number in numbers]:
            starting.communicate()
        until("the cluster does not serve", self.serves, 120)
        report("restart", cold=cold, seconds=round(time.monotonic() - began, 2))

    def cold_reads(self):
        def reads():
            return sum(self.metric("vortex_metadata_cache_misses_total", number + 1) for number in range(len(self.nodes())))
        for count in (2000, 200_000, 2000):
            before = reads()
            run = self.bench("stat-filled", "--count", count, "--clients", 1 if count == 2000 else 64)
            report("stat", count=count, blocks_read=round((reads() - before) / count, 2), rate=round(run["ops_s"]),
                   resident_mib=self.memory("VmRSS"), **run["latency_ms"])

    def idle(self):
        def share(seconds):
            before, end = self.processor_seconds(), time.monotonic() + seconds
            until("the clock stands", lambda: time.monotonic() >= end, 2 * seconds)
            return round((self.processor_seconds() - before) / seconds * 100, 2)
        share(30)
        report("idle", percent_of_core=share(20), bytes_per_file=round(self.disk_bytes() / self.files, 1),
               resident_mib=self.memory("VmRSS"))

    def answers(self):
        seconds = {}
        for words in (["du", "/"], ["df"], ["doctor"], ["quota", "set", "/", "--files", "2000000000"], ["quota", "get", "/"],
                      ["quota", "remove", "/"]):
            began = time.monotonic()
            with contextlib.suppress(CommandFailed):
                self.cluster.run(*words)
                seconds[" ".join(words[:2])] = round(time.monotonic() - began, 2)
        report("answers", files=self.cluster.json("du", "/")["totals"][0]["files"], seconds=seconds)

    def late_node(self):
        self.cluster.wait_healthy()
        self.cluster.run("dev", "kill", "3")
        files, end, log = self.files, time.monotonic() + 60, self.metric("vortex_wal_written_bytes_total")
        while time.monotonic() < end:
            self.fill(200_000)
        written, began = self.metric("vortex_wal_written_bytes_total") - log, time.monotonic()
        self.cluster.run("dev", "start", "3")
        until("the node stays late", lambda: all(each["lag"] == 0 for each in self.cluster.json("partitions")["partitions"]), 600)
        report("late", files_missed=self.files - files, log_bytes=written, seconds=round(time.monotonic() - began, 1),
               snapshot_bytes=sum(self.metric("vortex_raft_snapshot_sent_bytes_total", node) for node in (1, 2)),
               received_bytes=self.metric("vortex_net_received_bytes_total", 3))

    def replaced_node(self):
        node = self.nodes()[2]
        self.cluster.run("dev", "kill", "3")
        shutil.rmtree(node["data"])
        began, runs = time.monotonic(), []
        self.cluster.run("dev", "add")
        self.cluster.run("evict", node["address"])

        healthy = self.cluster.start("wait", "healthy", "--timeout", "1800")

        def is_healthy():
            runs.append(self.bench("mixed", "--count", 2000, "--clients", 8))
            return healthy.poll() is not None

        until("the node is not replaced", is_healthy, 1800)
        healthy.communicate()
        report("replaced", healthy=healthy.returncode == 0, files=self.files, seconds=round(time.monotonic() - began), operations=2000 * len(runs),
               longest_ms=max(run["latency_ms"]["max"] for run in runs))


def plot(steps, path):
    panels = (("rate", "files stored per second"), ("stat_p50_ms", "random stat, median, ms"), ("resident_mib", "resident MiB"))
    parts = []
    for number, (field, title) in enumerate(panels):
        left, top = 50 + 270 * number, max(step[field] for step in steps)
        points = " ".join(f"{left + 210 * step['files'] / steps[-1]['files']:.0f},{150 - 120 * step[field] / top:.0f}" for step in steps)
        parts.append(f'<text x="{left}" y="18" font-weight="bold">{title}</text><path d="M{left} 25V150h210" stroke="#888" fill="none"/>'
                     f'<polyline points="{points}" stroke="#1f6feb" stroke-width="2" fill="none"/>'
                     f'<g text-anchor="end"><text x="{left - 4}" y="34">{top:.6g}</text><text x="{left - 4}" y="154">0</text>'
                     f'<text x="{left + 210}" y="167">{steps[-1]["files"] // 10**6} million files</text></g>'.replace(f"{top:.6g}", f"{round(top, 2):g}"))
    with open(path, "w") as file:
        file.write('<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 820 176" font-family="sans-serif" font-size="12">\n'
                   '<rect width="820" height="176" fill="#fff"/>\n' + "\n".join(parts) + "\n</svg>\n")


def main(programs, directory, nodes, files, step, memory="512MiB", size="0"):
    flags = ("--metadata-memory", memory)
    with Cluster(os.path.abspath(programs), int(nodes), transport="plain", flags=flags, folder=directory) as cluster:
        cluster.wait_healthy()
        figures = Figures(cluster, int(size))
        figures.single_creates()
        while figures.files < int(files):
            figures.step(int(step))
        figures.single_creates()
        figures.fill(int(step))
        figures.restart(cold=False)
        figures.restart(cold=True)
        figures.cold_reads()
        figures.answers()
        figures.idle()
        if int(nodes) == 3:
            figures.late_node()
            figures.replaced_node()


if __name__ == "__main__":
    if len(sys.argv) == 4 and sys.argv[1] == "--plot":
        with open(sys.argv[2]) as lines:
            plot([line for line in map(json.loads, lines) if line["kind"] == "step"], sys.argv[3])
    elif 6 <= len(sys.argv) <= 8:
        main(*sys.argv[1:])
    else:
        sys.exit(__doc__)
