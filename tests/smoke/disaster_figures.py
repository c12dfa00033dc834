#!/usr/bin/env python3
"""Larger checks and measurements of backups, salvaging and restarts. Run by hand.

usage: disaster_figures.py PROGRAMS PART... [--folder DIR] [--rounds N] [--mib N] [--files N]

  consistent   N rounds (default: 200) of a snapshot and a backup under 8 mounts that keep an invariant, while nodes die
  incremental  a backup of N MiB in large files (default: 4096), and another one after 1% has changed; the same with N
               files of 4 KiB (default: 1,000,000)
  salvage      the speed with these large and small files, beside that of reading the disks; then with 0.01% of the blocks of
               each disk damaged
  memory       that of salvaging a quarter of N small files and N MiB in small chunks as a backup, and then all, in one partition
  space        a snapshot of N small files and N MiB, which are then removed: the memory and the space that deleting it returns
  restart      five nodes with N small files: the time of a snapshot, and how long a client waits meanwhile; then all are killed
               at once: the time until files are read and stored again

The clusters are in DIR (default: /dev/shm). Their files leave the page cache before a measurement.
"""

import argparse
import collections
import contextlib
import glob
import json
import os
import random
import resource
import shutil
import signal
import subprocess
import threading
import time

from cluster import Cluster, CommandFailed, until
from salvage_test import kill_all
from sample_tree import MIB, describe, expect, expect_same, flip, write

CLIENTS = 8
FILE_MIB = 16
BLOCK = 4096
SNAPSHOT_PAUSE = 2.5  # seconds; nodes delay a snapshot until two have passed since the previous one


def timed(cluster, *words):
    """The result, with the seconds and the processor seconds of the command."""
    began, before = time.monotonic(), resource.getrusage(resource.RUSAGE_CHILDREN)
    result = cluster.json(*words)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return result, time.monotonic() - began, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def drop_caches(options, cluster):
    """Of the files of this cluster only."""
    if not options.folder:
        return
    for directory, _, names in os.walk(cluster.data):
        for name in names:
            with open(os.path.join(directory, name), "rb") as file:
                os.fdatasync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def nodes(cluster):
    return cluster.json("dev", "status", "--data", cluster.data)["nodes"]


def store_small(cluster, count, size):
    """In portions, so that the local copy stays small."""
    here = cluster.file("portion")
    cluster.run("mkdir", "/small")
    for first in range(0, count, 10_000):
        shutil.rmtree(here, ignore_errors=True)
        for i in range(first, min(count, first + 10_000)):
            write(f"{here}/{i // 1000}/{i}", os.urandom(size))
        cluster.run("store", "-r", here, f"/small/{first // 10_000}")


def store_large(cluster, mib):
    cluster.run("mkdir", "/large")
    for i in range(mib // FILE_MIB):
        cluster.run("store", "-", f"/large/{i}", stdin=os.urandom(FILE_MIB * MIB))


def client(live, number, stop, counts):
    """Writes its counter to `a`, then to `z`, and moves its token between them. At any moment it has one token, and the counter
    in `a` is that in `z`, or one more. A backup reads `a` long before `z`. Every fourth counter is in a chunk."""
    while not stop.is_set():
        step = counts[number] + 1
        for side in "az":
            with open(f"{live}/{side}/next-{number}", "wb") as file:
                file.write(b"%d\n" % step + os.urandom(70_000 if (step + number) % 4 == 0 else 10_000))
            os.rename(f"{live}/{side}/next-{number}", f"{live}/{side}/counter-{number}")
        os.rename(f"{live}/{'za'[step % 2]}/token-{number}", f"{live}/{'az'[step % 2]}/token-{number}")
        counts[number] = step
        stop.wait(random.uniform(0, 1.5))


def expect_invariant(cluster, path):
    here = cluster.file("seen")
    shutil.rmtree(here, ignore_errors=True)
    cluster.run("fetch", "-r", path, here)
    for number in range(CLIENTS):
        first, second = (int(open(f"{here}/{side}/counter-{number}", "rb").readline()) for side in "az")
        tokens = glob.glob(f"{here}/*/token-{number}")
        expect(first - second in (0, 1) and len(tokens) == 1, f"{path}, client {number}: {first}, {second}, {tokens}")


class Killer:
    """Kills a node at a random time after an operation has begun, and starts it again two seconds later."""

    def __init__(self, cluster):
        self.cluster, self.thread, self.busy_with = cluster, None, None
        self.kills = collections.Counter()  # by the operation that was running

    def kill(self, victim, pid, delay):
        time.sleep(delay)
        os.kill(pid, signal.SIGKILL)
        self.kills[self.busy_with] += 1
        time.sleep(2)
        self.cluster.run("dev", "start", str(victim + 1), "--data", self.cluster.data)
        self.cluster.wait_healthy()

    def wait(self):
        if self.thread:
            self.thread.join()

    @contextlib.contextmanager
    def during(self, operation, within, wanted):
        if wanted:
            self.wait()
            victim = random.randrange(5)
            pid = nodes(self.cluster)[victim]["pid"]
            self.thread = threading.Thread(target=self.kill, args=(victim, pid, random.uniform(0, within)))
            self.thread.start()
        self.busy_with = operation
        yield
        self.busy_with = None


@contextlib.contextmanager
def working_clients(cluster):
    """Each has a mount of its own. Yields the numbers of their steps."""
    stop, counts, threads = threading.Event(), [0] * CLIENTS, []
    mounts = [cluster.file(f"mount-{number}") for number in range(CLIENTS)]
    try:
        for number, mount in enumerate(mounts):
            os.mkdir(mount)
            cluster.run("mount", mount)
            threads.append(threading.Thread(target=client, args=(mount + "/live", number, stop, counts)))
            threads[-1].start()
        yield counts
        expect(all(thread.is_alive() for thread in threads), "a client has failed")
    finally:
        stop.set()
        for thread in threads:
            thread.join()
        for mount in mounts:
            cluster.start("unmount", "--force", mount).wait()


def consistent(options):
    with Cluster(options.programs, 5, folder=options.folder, flags=["--partitions", "16"]) as cluster:
        here, there = cluster.file("live"), cluster.file("backup")
        for number in range(CLIENTS):
            for name in (f"a/counter-{number}", f"z/counter-{number}", f"a/token-{number}"):
                write(f"{here}/{name}", b"0\n")
        for i in range(10):
            write(f"{here}/m/{i}", b"between")
        cluster.run("store", "-r", here, "/live")
        killer, repeated = Killer(cluster), 0
        with working_clients(cluster) as counts:
            for turn in range(options.rounds):
                time.sleep(SNAPSHOT_PAUSE)  # the node is to die during the snapshot, not during its delay
                with killer.during("snapshot", 0.03, turn % 2 == 0):
                    try:
                        cluster.run("snapshot", "create", "/live", "check")
                    except CommandFailed:
                        repeated += 1
                        cluster.run("snapshot", "create", "/live", "check")
                expect_invariant(cluster, "/live/.snapshots/check")
                cluster.run("snapshot", "delete", "/live", "check")
                with killer.during("backup", 3.5, turn % 2 == 1):
                    cluster.run("backup", "create", "--rate", "200KiB", "/live", there, *options.backup_flags)
                cluster.run("restore", there, f"/restored/{turn}")
                expect_invariant(cluster, f"/restored/{turn}")
                print(f"round {turn + 1}: {sum(counts)} steps", flush=True)
            killer.wait()
        cluster.run("backup", "verify", there)
        print(f"consistent: {options.rounds} snapshots ({repeated} repeated) and backups, {5 * sum(counts)} changes; nodes killed: "
              f"{killer.kills['snapshot']} during a snapshot, {killer.kills['backup']} during a backup, {killer.kills[None]} between")


def incremental(options):
    with Cluster(options.programs, 3, folder=options.folder) as cluster:
        store_large(cluster, options.mib)
        store_small(cluster, options.files, 4096)

        def change_large():
            for i in range(options.mib // FILE_MIB):
                cluster.run("store", "--offset", "5MiB", "-", f"/large/{i}", stdin=os.urandom(FILE_MIB * MIB // 100))

        def change_small():
            for i in range(0, options.files, 100):
                write(cluster.file(f"changed/small/{i // 10_000}/{i // 1000}/{i}"), os.urandom(4096))
            cluster.run("store", "-r", cluster.file("changed/small"), "/")

        for path, change in (("/large", change_large), ("/small", change_small)):
            there = cluster.file("backup" + path[1:])
            time.sleep(SNAPSHOT_PAUSE)
            full, full_s, full_cpu = timed(cluster, "backup", "create", path, there)
            change()
            time.sleep(SNAPSHOT_PAUSE)
            later, later_s, later_cpu = timed(cluster, "backup", "create", path, there)
            print(f"incremental {path}: {full['files']} files, {full['bytes'] / MIB:.0f} MiB in {full_s:.2f} s ({full_cpu:.2f} s CPU); "
                  f"then {later['bytes_read'] / full['bytes_read']:.2%} read, {later['bytes_written'] / full['bytes_written']:.2%} "
                  f"written, in {later_s:.2f} s = {later_s / full_s:.1%} ({later_cpu:.2f} s CPU)")
            shutil.rmtree(there)


def files_in(top):
    return {path: facts for path, facts in describe(top).items() if os.path.isfile(top + path)}


def damage_blocks(paths, share):
    """Blocks that are in use, not those of holes and of unused parts of the log."""
    blocks = [(path, at) for path in paths for at in range(0, os.path.getsize(path), BLOCK)]
    chosen = 0
    for path, at in random.sample(blocks, len(blocks)):
        with open(path, "rb") as file:
            if not any(os.pread(file.fileno(), BLOCK, at)):
                continue
        flip(path, at, BLOCK)
        chosen += 1
        if chosen >= share * len(blocks):
            break
    return chosen


def salvage(options):
    with Cluster(options.programs, 3, folder=options.folder) as cluster:
        store_large(cluster, options.mib)
        store_small(cluster, options.files, 4096)
        cluster.wait_healthy()
        cluster.run("fetch", "-r", "/small", cluster.file("wanted/small"))
        os.mkdir(cluster.file("wanted/large"))
        for i in range(options.mib // FILE_MIB):
            cluster.run("fetch", f"/large/{i}", cluster.file(f"wanted/large/{i}"))
        kill_all(cluster)
        wanted = files_in(cluster.file("wanted"))
        shutil.rmtree(cluster.file("wanted"))
        disks, out = [node["data"] for node in nodes(cluster)], cluster.file("out")
        files = [[path for path in glob.glob(disk + "/**", recursive=True) if os.path.isfile(path)] for disk in disks]
        drop_caches(options, cluster)
        began = time.monotonic()
        subprocess.run(["xargs", "-0", "cat"], input="\0".join(sum(files, [])).encode(), stdout=subprocess.DEVNULL, check=True)
        reading_s = time.monotonic() - began
        for share in (0, 0.0001):
            blocks = sum(damage_blocks(paths, share) for paths in files) if share else 0
            drop_caches(options, cluster)
            report, took_s, cpu_s = timed(cluster, "salvage", "--from", *disks, "--to", out)
            expect_same(files_in(out + "/files"), wanted, "salvaged")
            print(f"salvage with {blocks} damaged blocks: {json.dumps(report['files'])}, {len(report['damage'])} places reported, "
                  f"{report['bytes'] / MIB:.0f} MiB in {took_s:.2f} s ({cpu_s:.2f} s CPU); reading the disks takes {reading_s:.2f} s: "
                  f"{reading_s / took_s:.0%} of that speed")
            shutil.rmtree(out)


def snapshot(cluster, files):
    done, waits = threading.Event(), []

    def write_meanwhile():
        while not done.is_set():
            began = time.monotonic()
            cluster.run("store", "-", "/small/meanwhile", stdin=b"changed")
            waits.append(time.monotonic() - began)

    writer = threading.Thread(target=write_meanwhile)
    writer.start()
    try:
        took_s = timed(cluster, "snapshot", "create", "/small", "all")[1]
    finally:
        done.set()
        writer.join()
    cluster.run("cat", "/small/.snapshots/all/0/0/0")
    cluster.run("snapshot", "delete", "/small", "all")
    print(f"snapshot: {files} files in {took_s:.2f} s; the slowest of {len(waits)} stores meanwhile took {max(waits):.2f} s")


def gauge(cluster, name):
    """The sum of all nodes."""
    lines = (line.split() for node in (1, 2, 3) for line in cluster.run("metrics", node=node).decode().splitlines())
    return sum(float(line[-1]) for line in lines if line and line[0] == name)


def space(options):
    with Cluster(options.programs, 3, folder=options.folder, flags=["--trash", "0", "--reclaim-grace", "1s"]) as cluster:
        def usage():
            return gauge(cluster, "vortex_metadata_retained_bytes") / MIB, cluster.json("df")["bytes_stored"] / MIB

        store_large(cluster, options.mib)
        store_small(cluster, options.files, 100)
        cluster.run("snapshot", "create", "/", "all")
        cluster.run("rm", "-r", "/large", "/small")
        until("the removed files are not released", lambda: cluster.check_deeply()["pending_cleanups"] == 0)
        until("what the snapshot does not keep is not erased", lambda: cluster.json("status")["chunks_condemned"] == 0)
        cluster.run("cat", "/.snapshots/all/small/0/0/0", "/.snapshots/all/large/0")
        kept, used = usage()
        expect(kept > 0 and used >= 3 * options.mib, f"the snapshot keeps its files: {kept}, {used}")
        cluster.run("snapshot", "delete", "/", "all")
        memory_s = until("records stay", lambda: usage()[0] == 0)
        chunks_s = memory_s + until("chunks stay", lambda: usage()[1] < 1)
        report = cluster.check_deeply()
        expect(report["chunks"] == report["files"] == report["snapshots"] == 0, f"nothing is left: {report}")
        print(f"space: the snapshot of {options.files} removed files kept {kept:.0f} MiB of memory and {used:.0f} MiB of chunks; "
              f"they are free {memory_s:.1f} s and {chunks_s:.1f} s after it is deleted")


def restart(options):
    with Cluster(options.programs, 5, folder=options.folder) as cluster:
        store_small(cluster, options.files, 100)
        snapshot(cluster, options.files)
        kill_all(cluster)
        drop_caches(options, cluster)
        began = time.monotonic()
        for starting in [cluster.start("dev", "start", str(i), "--data", cluster.data) for i in range(1, 6)]:
            expect(starting.wait() == 0, "a node starts")
        until("partitions have no leader", lambda: cluster.json("status")["partitions_without_leader"] == 0)
        cluster.run("cat", "/small/0/0/0")
        cluster.run("store", "-", "/after", stdin=b"serving")
        took_s = time.monotonic() - began
        ticks = sum(sum(map(int, open(f"/proc/{node['pid']}/stat").read().split()[13:15])) for node in nodes(cluster))
        print(f"restart: {options.files} files, serving after {took_s:.1f} s ({ticks / os.sysconf('SC_CLK_TCK'):.1f} s CPU of all nodes)")


def memory(options):
    peaks = []
    with Cluster(options.programs, 1, transport="plain", flags=("--partitions", "1"), folder=options.folder) as cluster:
        cluster.run("policy", "set", "/", "chunk=4KiB")
        for quarter in range(4):
            cluster.run("bench", "fill", "--filled", str(quarter * (options.files // 4)), "--count", str(options.files // 4), "--size", "100")
            for i in range(options.mib // 4):
                cluster.run("store", "-", f"/{quarter}-{i}", stdin=os.urandom(MIB))
            if quarter in (0, 3):
                cluster.run("dev", "stop", "1")
                process = cluster.start("--json", "salvage", "--backup", "--from", cluster.data + "/node-1", "--to", cluster.file(f"out-{quarter}"))
                report = json.load(process.stdout)
                peaks.append(os.wait4(process.pid, 0)[2].ru_maxrss >> 10)
                print(f"memory: {peaks[-1]} MiB for {report['files']} and {report['chunks']} chunks")
                cluster.run("dev", "start", "1")
    expect(peaks[1] < 1.5 * peaks[0], "the memory does not grow with the files")


def main():
    parts = {part.__name__: part for part in (consistent, incremental, salvage, memory, space, restart)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=os.path.abspath)
    parser.add_argument("parts", nargs="+", choices=parts)
    parser.add_argument("--folder")
    parser.add_argument("--rounds", type=int, default=200)
    parser.add_argument("--mib", type=int, default=4096)
    parser.add_argument("--files", type=int, default=1_000_000)
    parser.add_argument("--no-snapshot", dest="backup_flags", action="append_const", const="--no-snapshot", default=[],
                        help="shows that the invariant can fail")
    options = parser.parse_args()
    for name in options.parts:
        parts[name](options)


if __name__ == "__main__":
    main()
