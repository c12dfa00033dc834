#!/usr/bin/env python3
"""Runs simulated seeds and injects faults into real processes, concurrently, for a given time.

usage: torture.py PROGRAMS [MINUTES [SEED]]   (the folder with vortex, vortex-node and vortex-sim; 10 minutes; a seed for all choices)

The simulator runs one scenario after another with random seeds. Meanwhile clients store, fetch and remove files on five real
nodes, which are killed, stopped and paused, one, two or all at once. Acknowledged changes must be visible, failed ones must
not have happened unless the outcome was reported as unknown, and in the end all nodes must be healthy and the deep check
must find nothing. No node may exit by itself, and no simulated run may hang. Prints the number of seeds, injected faults and
violations; the exit status is 1 if there was a violation.
"""

import contextlib
import functools
import hashlib
import json
import os
import random
import signal
import subprocess
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, CommandFailed

NODES = 5
CLIENTS = 3
NAMES = 6  # per client
HEALTHY_WITHIN = 180
SEED_WITHIN = 300  # seconds of real time for one simulated run
NOT_FOUND, DAMAGED, OUTCOME_UNKNOWN = 3, 7, 9


class Tally:
    """Counters and violations, shared by all threads."""

    def __init__(self):
        self.lock = threading.Lock()
        self.counts = dict.fromkeys(("seeds", "simulated faults", "faults", "operations", "unanswered"), 0)
        self.violations = []

    def add(self, what, count=1):
        with self.lock:
            self.counts[what] += count

    def violation(self, text):
        with self.lock:
            self.violations.append(text)
        print(f"VIOLATION: {text}", flush=True)


def attempt(work, over, tally):
    """Runs one thread's work; an unexpected exception is a violation too, or it would go unnoticed."""
    try:
        work(over)
    except Exception:
        tally.violation(f"a thread of the test failed: {traceback.format_exc()}")


def output_of(process, over):
    """The whole output of a simulated run; None if it was stopped because of a time limit."""
    ends = time.monotonic() + SEED_WITHIN
    while not over.is_set() and time.monotonic() < ends:
        with contextlib.suppress(subprocess.TimeoutExpired):
            return process.communicate(timeout=0.5)[0]
    process.kill()
    process.communicate()
    return None


def simulate(program, dice, tally, over):
    """Runs one scenario after another; the one that is running at the end does not count."""
    scenarios = [each["name"] for each in json.loads(subprocess.check_output([program, "--list", "--json"]))["scenarios"]
                 if each["kind"] == "check"]
    while not over.is_set():
        words = ["--scenario", dice.choice(scenarios), "--seed", str(dice.randrange(1, 10**9))]
        # In its own session, since Ctrl-C would look like a crash.
        process = subprocess.Popen([program, *words, "--json"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True)
        output = output_of(process, over)
        if output is None and over.is_set():
            return
        tally.add("seeds")
        if output is None:
            tally.violation(f"vortex-sim {' '.join(words)} has not ended after {SEED_WITHIN} s")
            continue
        lines = output.decode(errors="replace").splitlines()
        if process.returncode == 0:
            tally.add("simulated faults", json.loads(lines[-1])["faults"])
        else:
            tally.violation(f"vortex-sim {' '.join(words)} ends with {process.returncode}: {lines[-1] if lines else 'silence'}")


class Client:
    """Stores, fetches and removes its own files, and tracks the possible contents of each: several after an unknown outcome."""

    def __init__(self, cluster, number, seed, tally):
        self.cluster, self.tally = cluster, tally
        self.dice = random.Random(f"{seed} client {number}")
        self.files = {f"/torture/{number}-{i}": {None} for i in range(NAMES)}  # digests; None: no file

    def run(self, over):
        while not over.is_set():
            path = self.dice.choice(sorted(self.files))
            action = self.dice.choice((self.store, self.store, self.fetch, self.fetch, self.remove))
            action(path)
            self.tally.add("operations")

    def change(self, path, becomes, *words, stdin=None):
        try:
            self.cluster.run(*words, stdin=stdin)
            self.files[path] = {becomes}
        except CommandFailed as failure:
            nothing_to_remove = failure.status == NOT_FOUND and becomes is None and None in self.files[path]
            if nothing_to_remove:
                self.files[path] = {None}
            elif failure.status == OUTCOME_UNKNOWN:
                self.files[path].add(becomes)
            elif failure.status in (NOT_FOUND, DAMAGED):
                self.tally.violation(f"{failure}")
            else:
                self.tally.add("unanswered")

    def store(self, path):
        size = self.dice.choice((0, 100, 5000, 65_536, 65_537, 300_000, 5_000_000))
        content = self.dice.randbytes(size)
        self.change(path, hashlib.sha256(content).digest(), "store", "-", path, stdin=content)

    def remove(self, path):
        self.change(path, None, "rm", path)

    def fetch(self, path, node=None):
        """Returns False if no node answered."""
        try:
            found = hashlib.sha256(self.cluster.run("cat", path, node=node)).digest()
        except CommandFailed as failure:
            if failure.status not in (NOT_FOUND, DAMAGED):
                self.tally.add("unanswered")
                return False
            found = None if failure.status == NOT_FOUND else failure
        if found not in self.files[path]:
            what = "was not found" if found is None else str(found) if isinstance(found, Exception) else "has wrong content"
            self.tally.violation(f"{path} {what}, although its last change was acknowledged")
        else:
            self.files[path] = {found}
        return True


def signal_all(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):  # a process that has ended is detected by the next check
            os.kill(pid, number)


class Chaos:
    """Injects faults into nodes and ends them."""

    def __init__(self, cluster, seed, tally):
        self.cluster, self.tally = cluster, tally
        self.dice = random.Random(f"{seed} chaos")

    def dev(self, action, numbers):
        for number in numbers:
            try:
                self.cluster.run("dev", action, str(number), "--data", self.cluster.data)
            except CommandFailed as failure:
                self.tally.violation(f"{failure}")

    def nodes(self):
        return self.cluster.json("dev", "status", "--data", self.cluster.data)["nodes"]

    def expect_all_alive(self):
        """Called between faults, when all stopped nodes have been started again."""
        for node in self.nodes():
            if not node["alive"]:
                name = f"node-{node['index']}"
                self.tally.violation(f"{name} exited by itself. Its last output:\n{self.cluster.end_of_log(name + '.log')}")
                self.dev("start", [node["index"]])

    def freeze(self, numbers, seconds, over):
        pids = [node["pid"] for node in self.nodes() if node["index"] in numbers and node["alive"]]
        try:
            signal_all(pids, signal.SIGSTOP)
            over.wait(seconds)
        finally:
            signal_all(pids, signal.SIGCONT)

    def run(self, over):
        while not over.is_set():
            self.expect_all_alive()
            numbers = self.dice.sample(range(1, NODES + 1), self.dice.choice((1, 1, 1, 2, NODES)))
            lasts = self.dice.uniform(0, 5)
            action = self.dice.choice(("kill", "kill", "stop", "freeze"))
            if action == "freeze":
                self.freeze(numbers, lasts, over)
            else:
                self.dev(action, numbers)
                over.wait(lasts)
                self.dev("start", numbers)
            self.tally.add("faults", len(numbers))
            over.wait(self.dice.uniform(0, 5))


def await_recovery(cluster, clients, tally):
    """After the last fault: all nodes must become healthy, every file readable on every node, and the records consistent."""
    try:
        cluster.run("wait", "healthy", "--timeout", str(HEALTHY_WITHIN))
    except CommandFailed as failure:
        tally.violation(f"not healthy {HEALTHY_WITHIN} s after the last fault: {failure}")
        return
    for client in clients:
        for number, path in enumerate(sorted(client.files)):
            if not client.fetch(path, node=1 + number % NODES):
                tally.violation(f"{path} cannot be read from a healthy cluster")
    report = cluster.start("--json", "doctor", "--deep")
    output, _ = report.communicate()
    if report.returncode != 0:
        tally.violation(f"deep check: {output.decode(errors='replace').strip()}")


def torture(programs, minutes, seed, tally):
    with Cluster(programs, NODES) as cluster:
        cluster.run("mkdir", "/torture")
        clients = [Client(cluster, number, seed, tally) for number in range(CLIENTS)]
        chaos = Chaos(cluster, seed, tally)
        works = [client.run for client in clients] + [chaos.run]
        for number in range(max(1, (os.cpu_count() or 1) - 1)):
            dice = random.Random(f"{seed} simulator {number}")
            works.append(functools.partial(simulate, os.path.join(programs, "vortex-sim"), dice, tally))
        over = threading.Event()
        with ThreadPoolExecutor(len(works)) as threads:  # waits for all threads, also after Ctrl-C
            try:
                for work in works:
                    threads.submit(attempt, work, over, tally)
                over.wait(60 * minutes)
            finally:
                over.set()
        chaos.expect_all_alive()
        await_recovery(cluster, clients, tally)
        chaos.expect_all_alive()


def main(programs, minutes=10.0, seed=None):
    seed = random.randrange(10**9) if seed is None else seed
    print(f"seed {seed}, {minutes:g} minutes", flush=True)
    tally, status = Tally(), 0
    try:
        torture(programs, minutes, seed, tally)
    except KeyboardInterrupt:
        print("interrupted: the final checks were skipped")
        status = 128 + signal.SIGINT
    counts = tally.counts
    print(f"{counts['seeds']} seeds run, {counts['simulated faults'] + counts['faults']} faults injected ({counts['faults']} into real "
          f"nodes under {counts['operations']} operations, {counts['unanswered']} of them without a timely answer), "
          f"{len(tally.violations)} violations")
    return 1 if tally.violations else status


if __name__ == "__main__":
    if not 2 <= len(sys.argv) <= 4:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1]), *map(float, sys.argv[2:3]), *map(int, sys.argv[3:4])))
