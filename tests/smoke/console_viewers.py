#!/usr/bin/env python3
"""Benchmark: the processor time that five nodes use without viewers of the console, with one, and with a hundred.

usage: console_viewers.py PROGRAMS [SECONDS]   (for each of the three; default: 60)
"""

import os
import sys
import threading
import time

from cluster import Cluster, until
from console_test import Api, next_event

HISTORY_EVERY = 10  # seconds, as the page asks


def processor_seconds(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def view(session, served):
    stream, asked = session.begin("GET", "stream"), 0
    while next_event(stream, "overview"):
        if time.monotonic() - asked >= HISTORY_EVERY:
            asked = time.monotonic()
            session.ask("GET", "history")
            served.add(threading.get_ident())


def main(programs, seconds):
    with Cluster(programs, 5) as cluster:
        cluster.wait_healthy()
        nodes = cluster.json("dev", "status")["nodes"]
        key = cluster.json("key", "create", "r:/")["key"]
        viewers, served = [], set()
        for count in (0, 1, 100):
            while len(viewers) < count:
                session = Api(nodes[0]["http"]).sign_in(key)
                viewers.append((session, threading.Thread(target=view, args=(session, served), daemon=True)))
                viewers[-1][1].start()
            until("viewers lack their first overview or history", lambda: len(served) == count)
            before = [processor_seconds(node["pid"]) for node in nodes]
            time.sleep(seconds)
            shares = [100 * (processor_seconds(node["pid"]) - used) / seconds for node, used in zip(nodes, before)]
            print(f"{count:3} viewers: {shares[0]:.2f}% of a core at their node, "
                  f"{sum(shares[1:]) / len(shares[1:]):.2f}% at each other one", flush=True)
        if not all(thread.is_alive() for _, thread in viewers):
            sys.exit("a stream has ended")


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]), float(sys.argv[2]) if len(sys.argv) == 3 else 60)
