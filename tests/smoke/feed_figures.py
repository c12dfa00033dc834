#!/usr/bin/env python3
"""Measures what is built on the change feed.

usage: feed_figures.py PROGRAMS backup FILES [FOLDER]   the first backup, and one after 1% of the files has changed
       feed_figures.py PROGRAMS watch CHANGES           from the beginning of a change until a watcher prints it
       feed_figures.py PROGRAMS mirror SECONDS [RATE]   the lag at RATE (1000) changes a second, over a link with a
                                                        round trip of 50 ms; then the rename of all these files
"""

import concurrent.futures
import json
import os
import random
import shutil
import subprocess
import sys
import time

from changes_test import s3_of
from cluster import Cluster, until
from mirror_test import caught_up, state
from ports import reserve_ports
from sample_tree import expect, write

FILES_IN_DIRECTORY, STORED_AT_ONCE, WRITERS = 1000, 50_000, 8
PROXY = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "netns", "slow_proxy.py")


def timed(call, *arguments):
    began = time.monotonic()
    return call(*arguments), time.monotonic() - began


def backup(programs, files, folder="/var/tmp"):
    def store(numbers):
        for number in numbers:
            write(cluster.file(f"data/{number // FILES_IN_DIRECTORY}/{number}"), os.urandom(1024))
        cluster.run("store", "-r", cluster.file("data"), "/")
        shutil.rmtree(cluster.file("data"))

    with Cluster(programs, 3, folder=folder) as cluster:
        cluster.wait_healthy()
        for begin in range(0, files, STORED_AT_ONCE):
            store(range(begin, min(begin + STORED_AT_ONCE, files)))
        words = ("backup", "create", "/data", cluster.file("backups"))
        _, first = timed(cluster.json, *words)
        store(random.sample(range(files), files // 100))
        os.sync()
        result, second = timed(cluster.json, *words)
        expect(result["files"] == files and result["bytes_read"] == files // 100 * 1024, result)
        print(f"{files} files: the first backup takes {first:.1f} s, the second {second:.2f} s ({second / first:.1%})")


def watch(programs, changes):
    with Cluster(programs, 3) as cluster:
        cluster.wait_healthy()
        cluster.run("mkdir", "/data")
        s3, delays = s3_of(cluster), []
        with cluster.start("--json", "watch", "/data", node=2) as watcher:
            watcher.stdout.readline()
            for number in range(changes):
                time.sleep(random.uniform(0, 0.2))
                began = time.monotonic()
                s3.ask("PUT", f"/data/{number}")
                next(line for line in watcher.stdout if json.loads(line).get("path") == f"/data/{number}")
                delays.append(time.monotonic() - began)
            watcher.terminate()
        print(f"a watcher learns of a change after {sorted(delays)[changes // 2]:.2f} s, at most {max(delays):.2f} s")


def measure_lag(source, seconds, rate):
    def put(writer):
        s3 = s3_of(source)
        for number in range(writer, seconds * rate, WRITERS):
            time.sleep(max(0, began + number / rate - time.monotonic()))
            expect(s3.ask("PUT", f"/data/all/{number % 20}/{number}", body=os.urandom(1024)).status == 200, "a PUT")
        return time.monotonic() - began

    began, lags = time.monotonic(), []
    complete_at = began
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        writers = [pool.submit(put, writer) for writer in range(WRITERS)]
        while concurrent.futures.wait(writers, 0.5).not_done:
            # A node that has just taken over the mirror does not know its lag yet.
            if (lag := state(source)["lag_s"]) is not None:
                complete_at = time.monotonic() - lag
            lags.append(time.monotonic() - complete_at)
    before, rest = timed(caught_up, source)
    print(f"{seconds * rate / max(each.result() for each in writers):.0f} changes a second: the lag is "
          f"{sorted(lags)[len(lags) // 2]:.1f} s, at most {max(lags):.1f} s; all have arrived {rest:.1f} s after the last")
    source.run("mv", "/data/all", "/data/renamed")
    after, took = timed(caught_up, source)
    print(f"renaming {seconds * rate} files takes {took:.1f} s and sends {after['bytes_sent'] - before['bytes_sent']} bytes")


def mirror(programs, seconds, rate=1000):
    port = reserve_ports()
    near, far = f"127.0.0.1:{port}", f"127.0.0.1:{port + 1}"
    with Cluster(programs, 3) as source:
        data = source.file("target")
        commands = ([sys.executable, PROXY, near, far, "--delay-ms", "25", "--jitter-ms", "0"],
                    [programs + "/vortex-node", "--create", "--data", data, "--listen", far, "--advertise", near])
        processes = [subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for words in commands]
        try:
            source.wait_healthy()
            until("the target does not start", lambda: os.path.exists(data + "/root.key"), 60)
            source.run("mkdir", "/data")
            source.run("mirror", "create", "m", "/data", "--to", near, "--to-key", data + "/root.key")
            until("there is no consistent point", lambda: state(source)["point"])
            caught_up(source)
            measure_lag(source, seconds, int(rate))
            copied = source.run("--connect", far, "--key", data + "/root.key", "du", "/data/renamed")
            expect(f" {seconds * int(rate)} files".encode() in copied, f"the target has all files: {copied}")
        finally:
            for process in processes:
                process.kill()
                process.wait()


if __name__ == "__main__":
    {"backup": backup, "watch": watch, "mirror": mirror}[sys.argv[2]](os.path.abspath(sys.argv[1]), int(sys.argv[3]), *sys.argv[4:])
