#!/usr/bin/env python3
"""The generated parts of docs/reference are current, and describe all metrics that a real node exports.

usage: reference_test.py PROGRAMS   (the folder with vortex, vortex-node and vortex-pages)
"""

import os
import re
import subprocess
import sys

from cluster import Cluster, until
from mounts import expect, read

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../..")


def main(programs):
    subprocess.run([f"{ROOT}/scripts/reference", "--check", programs], check=True)
    page = read(f"{ROOT}/docs/reference/metrics.md").decode()
    with Cluster(programs, 1) as cluster:
        until("the metrics of the first scan", lambda: "# TYPE vortex_chunks_lost " in cluster.run("metrics").decode())
        exported = cluster.run("metrics").decode()
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", exported, re.MULTILINE):
        expect(f"| `{name}` | {kind} |" in page, f"the {kind} {name} in metrics.md: declare it with literal texts")
    for label in set(re.findall(r'[{,](\w+)="', exported)):
        expect(f"`{label}`" in page, f"the label {label} in metrics.md")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
