#!/usr/bin/env python3
"""The component benchmarks of `vortex bench` run to their end and report all results. Their speed does not matter here.

usage: bench_test.py PROGRAMS   (the folder with vortex)
"""

import json
import os
import subprocess
import sys
import tempfile

from mounts import expect


def bench(programs, directory, *words):
    return subprocess.run([f"{programs}/vortex", "bench", "--seconds", "0.01", "--rounds", "1", "--dir", directory, *words],
                          capture_output=True, text=True, check=False)


def all_components(programs, directory):
    done = bench(programs, directory, "--json")
    expect(done.returncode == 0, f"missed goals are no failure without --check: {done}")
    report = json.loads(done.stdout)
    expect(len(report["limits"]) == 5 and min(report["limits"].values()) >= 0, f"the limits: {report['limits']}")
    for part, rows in (("chunker", 11), ("disk", 13 if os.access("/dev/shm", os.W_OK) else 9), ("net", 6), ("records", 7)):
        names = {run["workload"] for run in report["runs"] if run["part"] == part}
        expect(len(names) == rows, f"{rows} results of {part}: {names}")
    for run in report["runs"]:
        # A division by zero would appear as null.
        expect(run["unit"] and isinstance(run["ours"], float) and None not in run.values(), f"numbers: {run}")
        expect(("raw" in run) == ("ratio" in run) and ("goal" in run) == ("met" in run), f"complete comparisons: {run}")
        if latency := run.get("latency_us"):
            expect(0 <= latency["p50"] <= latency["p90"] <= latency["p99"] <= latency["max"], f"percentiles: {run}")


def chosen(programs, directory):
    """--only takes the names that the table shows, and --check fails if the table shows a missed goal."""
    done = bench(programs, directory, "--only", "decompress", "--check")
    results, limits = done.stdout.split("\n\n")
    expect([line.split()[0] for line in results.splitlines()] == ["chunker", "decompress"] and "memcpy" in limits, f"one result: {done}")
    expect(done.returncode == int("MISSED" in results), f"the status of --check: {done}")


def main(programs):
    with tempfile.TemporaryDirectory(prefix="vortex-", dir="/dev/shm" if os.access("/dev/shm", os.W_OK) else None) as directory:
        all_components(programs, directory)
        chosen(programs, directory)
        done = bench(programs, directory + "/missing", "disk")
        expect(done.returncode != 0 and "missing: No such file" in done.stderr, f"a missing directory is named: {done}")
        expect(not os.listdir(directory), f"no files are left: {os.listdir(directory)}")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
