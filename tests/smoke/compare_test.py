#!/usr/bin/env python3
"""scripts/compare measures each kind of row on our own nodes, delays packets as it says, and writes a table and a chart.

usage: compare_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

COMPARE = Path(__file__).resolve().parents[2] / "scripts/compare"
ROWS = ["start", "idle", "put", "get", "put-buckets", "get-buckets", "put-256k-signed", "memory", "get-20ms", "delete", "list-cold"]
ROUND_TRIP_MS, SKIPPED = 20, 77


def main(programs):
    if subprocess.run(["unshare", "--net", "--pid", "--mount-proc", "--fork", "ip", "tuntap", "add", "mode", "tun"], check=False).returncode != 0:
        print("skipped: it needs namespaces and TUN devices")
        sys.exit(SKIPPED)
    with tempfile.TemporaryDirectory() as folder:
        results, foreign = Path(folder, "results.jsonl"), Path(folder, "requests-vortex")
        command = [COMPARE, "--programs", programs, "--data", folder, "--results", results, "--systems", "vortex",
                   "--rounds", "1", "--seconds", "0.3", "--listed", "100", "--rows", ",".join(ROWS)]
        foreign.mkdir()
        assert b"would be replaced" in subprocess.run(command, capture_output=True, check=False).stderr
        foreign.rmdir()
        table = subprocess.check_output(command, text=True)
        lines = {line["row"]: line for line in map(json.loads, results.read_text(encoding="utf-8").splitlines())}
        assert list(lines) == ROWS, lines
        chart = "".join(ElementTree.parse(results.with_suffix(".svg")).getroot().itertext())
        for line in lines.values():
            assert line["value"] > 0 and line["label"] in table and line["label"] in chart, line
        assert lines["get-20ms"]["run"]["latency_ms"]["p50"] >= ROUND_TRIP_MS, "packets are delayed"
        assert sorted(os.listdir(folder)) == ["compare.lock", "results.jsonl", "results.md", "results.svg"], "the data of the nodes is removed"


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
