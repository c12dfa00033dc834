#!/usr/bin/env python3
"""Larger checks and measurements of backups, salvaging and restarts. Run by hand.

usage: disaster_figures.py PROGRAMS PART... [--folder DIR] [--rounds N] [--mib N] [--files N]

  consistent   N rounds (default: 200) of a snapshot and a backup under 8 clients that keep an invariant, while nodes die
  incremental  a backup of N MiB in large files (default: 4096), and another one after 1% has changed; the same with N
               files of 4 KiB (default: 1,000,000)
  salvage      the speed with these large and small files, beside that of reading the disks; then with 0.01% of the blocks of
               each disk damaged
  restart      five nodes with N small files: the time of a snapshot, and how long a client waits meanwhile; then all are killed
               at once: the time until files are read and stored again

The clusters are in DIR (default: /dev/shm). Without root, the page cache is not dropped before a measurement.
"""

import argparse
import contextlib
import glob
import json
import os
import random
import resource
import shutil
import subprocess
import threading
import time

from cluster import Cluster, CommandFailed, until
from salvage_test import kill_all
from sample_tree import MIB, describe, expect, expect_same, flip, write

BASE_PORT = 18340
CLIENTS = 8
FILE_MIB = 16
BLOCK = 4096


def timed(cluster, *words):
    """The result, with the seconds and the processor seconds of the command."""
    began, before = time.monotonic(), resource.getrusage(resource.RUSAGE_CHILDREN)
    result = cluster.json(*words)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return result, time.monotonic() - began, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def drop_caches(options):
    if options.folder:
        with contextlib.suppress(OSError), open("/proc/sys/vm/drop_caches", "w") as switch:
            os.sync()
            switch.write("1")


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


def client(cluster, number, stop, counts):
    """Writes its counter to `a`, then to `z`, and moves its token between them. At any moment it has one token, and the counter
    in `a` is that in `z`, or one more. A backup reads `a` long before `z`."""
    while not stop.is_set():
        step = counts[number] + 1
        for side in "az":
            cluster.run("store", "-", f"/live/{side}/counter-{number}", stdin=b"%d\n" % step + os.urandom(70_000 * (step % 2)))
        cluster.run("mv", f"/live/{'za'[step % 2]}/token-{number}", f"/live/{'az'[step % 2]}/token-{number}")
        counts[number] = step
        stop.wait(0.2)


def expect_invariant(cluster, path):
    here = cluster.file("seen")
    shutil.rmtree(here, ignore_errors=True)
    cluster.run("fetch", "-r", path, here)
    for number in range(CLIENTS):
        first, second = (int(open(f"{here}/{side}/counter-{number}", "rb").readline()) for side in "az")
        tokens = glob.glob(f"{here}/*/token-{number}")
        expect(first - second in (0, 1) and len(tokens) == 1, f"{path}, client {number}: {first}, {second}, {tokens}")


def killer(cluster, stop, kills):
    while not stop.wait(random.uniform(2, 6)):
        victim = str(random.randint(1, 5))
        cluster.run("dev", "kill", victim, "--data", cluster.data)
        kills.append(victim)
        stop.wait(2)
        cluster.run("dev", "start", victim, "--data", cluster.data)
        cluster.wait_healthy()


def consistent(options):
    with Cluster(options.programs, 5, BASE_PORT, folder=options.folder, flags=["--partitions", "32"]) as cluster:
        here, there = cluster.file("live"), cluster.file("backup")
        for number in range(CLIENTS):
            for name in (f"a/counter-{number}", f"z/counter-{number}", f"a/token-{number}"):
                write(f"{here}/{name}", b"0\n")
        for i in range(100):
            write(f"{here}/m/{i}", b"between")
        cluster.run("store", "-r", here, "/live")
        stop, counts, kills, repeated = threading.Event(), [0] * CLIENTS, [], 0
        threads = [threading.Thread(target=client, args=(cluster, number, stop, counts)) for number in range(CLIENTS)]
        threads.append(threading.Thread(target=killer, args=(cluster, stop, kills)))
        for thread in threads:
            thread.start()
        try:
            for turn in range(options.rounds):
                try:
                    cluster.run("snapshot", "create", "/live", "check")
                except CommandFailed:
                    repeated += 1
                    cluster.run("snapshot", "create", "/live", "check")
                expect_invariant(cluster, "/live/.snapshots/check")
                cluster.run("snapshot", "delete", "/live", "check")
                cluster.run("backup", "create", "--rate", "200KiB", "/live", there, *options.backup_flags)
                cluster.run("restore", there, f"/restored/{turn}")
                expect_invariant(cluster, f"/restored/{turn}")
            expect(all(thread.is_alive() for thread in threads), "a client has failed")
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        cluster.run("backup", "verify", there)
        print(f"consistent: {options.rounds} snapshots ({repeated} repeated) and backups, {3 * sum(counts)} changes, "
              f"{len(kills)} nodes killed")


def incremental(options):
    with Cluster(options.programs, 3, BASE_PORT, folder=options.folder) as cluster:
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
            time.sleep(3)  # snapshots are two seconds apart
            full, full_s, full_cpu = timed(cluster, "backup", "create", path, there)
            change()
            time.sleep(3)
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
    with Cluster(options.programs, 3, BASE_PORT, folder=options.folder) as cluster:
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
        drop_caches(options)
        began = time.monotonic()
        subprocess.run(["xargs", "-0", "cat"], input="\0".join(sum(files, [])).encode(), stdout=subprocess.DEVNULL, check=True)
        reading_s = time.monotonic() - began
        for share in (0, 0.0001):
            blocks = sum(damage_blocks(paths, share) for paths in files) if share else 0
            drop_caches(options)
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


def restart(options):
    with Cluster(options.programs, 5, BASE_PORT, folder=options.folder) as cluster:
        store_small(cluster, options.files, 100)
        snapshot(cluster, options.files)
        kill_all(cluster)
        drop_caches(options)
        began = time.monotonic()
        for starting in [cluster.start("dev", "start", str(i), "--data", cluster.data) for i in range(1, 6)]:
            expect(starting.wait() == 0, "a node starts")
        until("partitions have no leader", lambda: cluster.json("status")["partitions_without_leader"] == 0)
        cluster.run("cat", "/small/0/0/0")
        cluster.run("store", "-", "/after", stdin=b"serving")
        took_s = time.monotonic() - began
        ticks = sum(sum(map(int, open(f"/proc/{node['pid']}/stat").read().split()[13:15])) for node in nodes(cluster))
        print(f"restart: {options.files} files, serving after {took_s:.1f} s ({ticks / os.sysconf('SC_CLK_TCK'):.1f} s CPU of all nodes)")


def main():
    parts = {part.__name__: part for part in (consistent, incremental, salvage, restart)}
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
