#!/usr/bin/env python3
"""Measures what a tenant keeps while another one floods the cluster. Prints the table of docs/benchmarks/tenants.md.

usage: tenant_figures.py PROGRAMS [ROUNDS [WORKLOAD...]]
"""

import json
import statistics
import subprocess
import sys

from cluster import Cluster, until
from people import Holder
from tenants_test import new_tenant

MODEST, GREEDY, SECONDS = 16, 320, 3


def start(holder, path, workload, clients, seconds):
    cluster = holder.cluster
    words = ["--path", path] + ["--count", "10000"] * (workload == "fetch-small")
    if workload.startswith("s3-"):
        words = ["--bucket", "bench", *(f"--endpoint=http://{node['http']}" for node in cluster.json("dev", "status")["nodes"])]
    environment = dict(cluster.environment, AWS_ACCESS_KEY_ID=holder.credentials[0], AWS_SECRET_ACCESS_KEY=holder.credentials[1])
    return subprocess.Popen([cluster.vortex_program, "--json", "--key", holder.key_file, "bench", workload, *words,
                             "--clients", str(clients), "--seconds", str(seconds)], env=environment, stdout=subprocess.PIPE)


def measure(modest, workload, greedy=None, path=None):
    """Returns the requests per second of the modest tenant, and their 99th percentile."""
    if greedy:
        files = modest.cluster.json("du", path)["totals"][0]["files"]
        flood = start(greedy, path, "s3-put" if workload.startswith("s3-") else "store-small", GREEDY, 600)
        until("the flood begins", lambda: modest.cluster.json("du", path)["totals"][0]["files"] > files + 500)
    run = json.loads(start(modest, "/tenants/modest", workload, MODEST, SECONDS).communicate()[0])["runs"][0]
    if greedy:
        assert flood.poll() is None, "the flood has ended too early"
        flood.kill()
        flood.communicate()
    return run["ops_s"], run["latency_ms"]["p99"]


def main(programs, rounds="3", *workloads):
    print("| workload | alone | beside a key of no tenant | beside a tenant | beside a tenant with 500 requests/s |\n|---|---|---|---|---|")
    for workload in workloads or ("store-small", "fetch-small", "s3-put", "s3-get"):
        with Cluster(programs, 3, transport="plain") as cluster:
            cluster.run("mkdir", "/bench")
            modest = new_tenant(cluster, "modest")
            others = [(), (Holder(cluster, "rw:/bench"), "/bench"), (new_tenant(cluster, "greedy"), "/tenants/greedy"),
                      (new_tenant(cluster, "limited", "--requests", "500"), "/tenants/limited")]
            cluster.wait_healthy()
            results = [[measure(modest, workload, *other) for other in others] for _ in range(int(rounds))]
        (speed, p99), *beside = ([statistics.median(figure) for figure in zip(*column)] for column in zip(*results))
        print(f"| {workload} | {speed:,.0f}/s; {p99:.1f} ms |", *(f"{each[0] / speed:.0%}; {each[1] / p99:.1f} times |" for each in beside), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
