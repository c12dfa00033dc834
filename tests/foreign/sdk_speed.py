#!/usr/bin/env python3
"""Compares the speed and the peak memory of streams through gRPC with those of the library.

The Rust SDK stands for the library: it calls its Reader and Writer. Each language gets a new cluster of three nodes.
"""

import argparse
import contextlib
import os
import statistics
import sys
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))

from cluster import Cluster
from python_sdk import grpc_server_of
from sdk_builds import LANGUAGES, build
from sdk_driver import MIB, Driver, process_figure, write_random


def measure(options, sdk):
    """The median MB/s of storing and of fetching, and the MiB of the client and of the gRPC server."""
    size, stores, fetches = options.mib * MIB, [], []
    with (Cluster(options.programs, 3, folder=options.folder, grpc=True) as cluster,
          contextlib.closing(Driver(sdk, cluster)) as driver):
        def rate(*command):
            cluster.wait_healthy()
            began = time.monotonic()
            driver(*command)
            return size / (time.monotonic() - began) / 1e6

        driver("append", "/file", "connected")
        for _ in range(options.rounds):
            stores.append(rate("store", "/file", write_random(cluster.file("local"), size), "any"))
            fetches.append(rate("fetch", "/file", os.devnull))
        processes = driver.process.pid, grpc_server_of(cluster.json("dev", "status")["nodes"][0])
        peaks = [process_figure(pid, "status", "VmHWM") >> 10 for pid in processes]
    return statistics.median(stores), statistics.median(fetches), *peaks


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=os.path.abspath, help="the folder with vortex, vortex-node and vortex-grpc")
    parser.add_argument("languages", nargs="*", help="default: all")
    parser.add_argument("--mib", type=int, default=1024, help="size of the file (default: 1024)")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--folder", default="/var/tmp", help="for the cluster (default: /var/tmp)")
    options = parser.parse_intermixed_args()
    sdks = build(options.programs, dict.fromkeys(["rust", *(options.languages or LANGUAGES)]))
    if "rust" not in sdks:
        sys.exit("the comparison needs cargo, and 'scripts/build release libvortex'")
    print("| client | store, MB/s | fetch, MB/s | client, MiB | gRPC server, MiB |\n|---|---|---|---|---|")
    library = measure(options, sdks.pop("rust"))
    print(f"| library | {library[0]:.0f} | {library[1]:.0f} | {library[2]} | {library[3]} (idle) |", flush=True)
    for language, sdk in sdks.items():
        store, fetch, client, server = measure(options, sdk)
        print(f"| {language} | {store:.0f} ({store / library[0]:.0%}) | {fetch:.0f} ({fetch / library[1]:.0%}) "
              f"| {client} | {server} |", flush=True)


if __name__ == "__main__":
    main()
