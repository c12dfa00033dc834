#!/usr/bin/env python3
"""While clients change files, `doctor --deep` reports exactly the defects that exist.

usage: deep_check_test.py PROGRAMS [CHECKS]
"""

import concurrent.futures
import contextlib
import itertools
import json
import os
import sys
import threading

from cluster import WAIT_SECONDS, Cluster, until
from s3_client import S3

PATIENT = ("--timeout", str(WAIT_SECONDS))


def change_names(cluster, number):
    top = f"/names{number}"
    cluster.run(*PATIENT, "mkdir", "-p", f"{top}/a/b")
    cluster.run(*PATIENT, "store", "-", f"{top}/a/file", stdin=os.urandom(100_000))
    for words in (("ln", f"{top}/a/file", f"{top}/link"), ("cp", f"{top}/link", f"{top}/copy"),
                  ("mv", f"{top}/a", f"{top}/moved"), ("rm", "-r", top)):
        cluster.run(*PATIENT, *words)


@contextlib.contextmanager
def writing(cluster):
    key = cluster.json("key", "create", "rw:/")
    s3 = S3(cluster.json("dev", "status")["nodes"][0]["http"], key["s3_access_key_id"], key["s3_secret_access_key"])
    done = threading.Event()

    def replace_object(number):
        assert s3.ask("PUT", f"/bucket/{number % 50}/object", body=os.urandom(70_000)).status in (200, 503)

    def repeat(change):
        for number in itertools.takewhile(lambda _: not done.wait(0.01), itertools.count()):
            change(number)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(repeat, each) for each in (replace_object, lambda number: change_names(cluster, number))]
        try:
            yield
        finally:
            done.set()
        for writer in writers:
            writer.result()


def check(cluster):
    """The exit status and the defects. On a busy machine, the check may end without a result, which is status 8."""
    results = []

    def has_result():
        process = cluster.start(*PATIENT, "--json", "doctor", "--deep")
        report = json.loads(process.communicate()[0])
        results.append((process.returncode, report.get("findings")))
        return process.returncode != 8

    until("the check has no result", has_result)
    return results[-1]


def main(programs, checks="6"):
    with Cluster(programs, 1, transport="plain", flags=("--partitions", "32", "--trash", "0")) as cluster:
        cluster.run("mkdir", "/bucket")
        with writing(cluster):
            until("nothing is written", lambda: cluster.run("ls", "/bucket"))
            results = [check(cluster) for _ in range(int(checks))]
        assert all(result == (0, []) for result in results), results

        chunk = cluster.lose_chunk("/victim")
        with writing(cluster):
            status, defects = check(cluster)
        assert status == 7 and len(defects) == 1 and chunk[:8] in defects[0], (status, defects)
        until("a snapshot remains", lambda: not cluster.json("snapshot", "list", "/")["snapshots"])


if __name__ == "__main__":
    main(*sys.argv[1:])
