"""Real processes in network namespaces: packet loss by nft, delay by a proxy, and a node isolated by its firewall.

usage: test_netns.py BIN_DIRECTORY [--nodes N] [--keep-logs DIRECTORY]

The first part tests the environment itself (loss, cuts in one and both directions, delay). The second runs a cluster of
vortex-node in it: packet loss and delay must not cause false deaths; an isolated node, and no other, must be declared dead by
all others; and after the isolation all nodes must see each other again. Exit status 77: skipped, with the reason."""

import argparse
import concurrent.futures
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time

import netns_world

HERE = os.path.dirname(os.path.abspath(__file__))
PORT, SLOW_PORT = 7400, 7500
LOSS_PER_THOUSAND = 20
DELAY_MS, JITTER_MS = 20, 20

# Seconds after which a state is not waited for any more. All are reached within 10 s if the machine is idle.
WAIT_SECONDS = 300
QUIET_FOR = 15.0
# On a busy machine a node or a proxy may be delayed so long that the node is declared dead. Packet loss and delay exist all
# the time, and would cause deaths in each of these periods.
QUIET_PERIODS = 10
# The time limit of the whole run.
RUN_WITHIN = 1700


class Failure(Exception):
    pass


def out_of_time(*unused):
    raise Failure(f"not done after {RUN_WITHIN} s")


def wait_for(condition, what, within=WAIT_SECONDS):
    """Polls until the condition returns None; a failure reports the last value."""
    begun = time.monotonic()
    while True:
        complaint = condition()
        if complaint is None:
            return time.monotonic() - begun
        if time.monotonic() - begun > within:
            raise Failure(f"{what}: not within {within:.0f} s: {complaint}")
        time.sleep(0.2)


# --- the world itself ---

CONNECT = """
import socket, sys, time
begun = time.monotonic()
try:
    stream = socket.create_connection((sys.argv[1], int(sys.argv[2])), float(sys.argv[3]))
    stream.settimeout(float(sys.argv[3]))
    stream.sendall(b"x")
    answer = stream.recv(1)
    print("ok" if answer == b"x" else "closed", time.monotonic() - begun)
except OSError as error:
    print("failed", type(error).__name__)
"""

ECHO = """
import socket, sys, threading
listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
print("ready", flush=True)
def serve(stream):
    while data := stream.recv(4096):
        stream.sendall(data)
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
"""


def connect(machine, address, port, timeout):
    words = machine.run(sys.executable, "-c", CONNECT, address, str(port), str(timeout)).stdout.split()
    return words[0], float(words[1]) if words[0] == "ok" else None


def start_ready(machine, *words):
    process = machine.start(*words, stdout=subprocess.PIPE)
    if process.stdout.readline().strip() != "ready":
        raise Failure(f"{words[1]} did not start in {machine.name}")
    return process


def expect_connection(machine, address, port, what):
    wait_for(lambda: None if connect(machine, address, port, 20)[0] == "ok" else "no connection", what)


def expect(value, wanted, what):
    if value != wanted:
        raise Failure(f"{what}: {value} instead of {wanted}")


def try_world(world):
    one, two, three = world[1], world[2], world[3]
    start_ready(two, sys.executable, "-c", ECHO, two.address, str(PORT))
    expect_connection(one, two.address, PORT, "two machines")

    # After a cut in any direction TCP does not work either way, but only the packets of that direction are dropped.
    for hears, speaks in ((False, False), (True, False), (False, True)):
        rules = two.cut(hears=hears, speaks=speaks)
        before = two.dropped()
        expect(connect(one, two.address, PORT, 1)[0], "failed", f"a cut (hears={hears}, speaks={speaks})")
        if two.dropped() <= before:
            raise Failure("a cut dropped no packets")
        expect(connect(one, one.address, PORT, 1)[0], "failed", "a port without a listener")
        two.heal(rules)
        expect_connection(one, two.address, PORT, "a healed cut")

    # Delay: a round trip through the proxy.
    proxy = os.path.join(HERE, "slow_proxy.py")
    listen, target = f"{two.address}:{SLOW_PORT}", f"{two.address}:{PORT}"
    start_ready(two, sys.executable, "-B", proxy, listen, target, "--delay-ms", "100", "--jitter-ms", "0")

    def delayed():
        result, took = connect(one, two.address, SLOW_PORT, 20)
        if result == "ok" and took < 0.2:
            raise Failure(f"an echo through the proxy took only {took:.3f} s")
        return None if result == "ok" and took < 2 else f"{result} after {took} s"

    wait_for(delayed, "an echo through the proxy takes a little more than 0.2 s")

    # Loss: connections work, although packets are dropped.
    three.lose(300)
    for _ in range(5):
        expect_connection(three, two.address, PORT, "a lossy link")
    wait_for(lambda: None if three.dropped() > 0 else connect(three, two.address, PORT, 20), "a lossy link drops packets")
    for machine in world.machines:
        machine.end()
        machine.processes.clear()


# --- a cluster in it ---


class Cluster:
    """One vortex-node per machine. Others reach it through its slow proxy, and it reaches them through theirs."""

    def __init__(self, world, binaries):
        self.world = world
        self.node = os.path.join(binaries, "vortex-node")
        self.command = os.path.join(binaries, "vortex")
        self.ids = {}

    def data(self, machine):
        return os.path.join(self.world.directory, machine.name)

    def log(self, machine):
        return os.path.join(self.world.directory, f"{machine.name}.log")

    def start(self, machine, *first_time):
        proxy = os.path.join(HERE, "slow_proxy.py")
        slow, fast = f"{machine.address}:{SLOW_PORT}", f"{machine.address}:{PORT}"
        delays = ["--delay-ms", str(DELAY_MS), "--jitter-ms", str(JITTER_MS)]
        start_ready(machine, sys.executable, "-B", proxy, slow, fast, *delays)
        words = [self.node, "--data", self.data(machine), "--listen", fast, "--advertise", slow, "--machine", machine.name,
                 *first_time]
        with open(self.log(machine), "w", encoding="utf-8") as log:
            process = machine.start(*words, stdout=subprocess.PIPE, stderr=log)
        line = process.stdout.readline()
        if not line.startswith("ready id="):
            raise Failure(f"vortex-node did not start in {machine.name}: {line.strip()} {self.last_words(machine)}")
        self.ids[line.split("id=", 1)[1].split()[0]] = machine.name

    def last_words(self, machine, characters=500):
        with open(self.log(machine), encoding="utf-8", errors="replace") as log:
            return log.read()[-characters:]

    def print_logs(self):
        for machine in self.world.machines:
            if os.path.exists(self.log(machine)):
                print(f"--- {machine.name}: {self.data(machine)}\n{self.last_words(machine, 4000)}", flush=True)

    def start_all(self):
        first = self.world[1]
        self.start(first, "--create")
        with open(os.path.join(self.data(first), "join.token"), encoding="utf-8") as file:
            token = file.read().strip()
        for machine in self.world.machines[1:]:
            self.start(machine, "--join", token)

    def view(self, machine):
        """The health of all machines as this node sees it; None if it does not answer."""
        key = os.path.join(self.data(self.world[1]), "root.key")
        words = [self.command, "--connect", f"{machine.address}:{PORT}", "--key", key, "--json", "--timeout", "5", "nodes"]
        try:
            told = machine.run(*words, check=False, timeout=60)
        except subprocess.TimeoutExpired:
            return None
        if told.returncode != 0:
            return None
        return {self.ids.get(node["id"], node["id"]): node["health"] for node in json.loads(told.stdout)["nodes"]}

    def views(self, machines):
        """The views of all these machines, requested concurrently."""
        with concurrent.futures.ThreadPoolExecutor(len(machines)) as pool:
            return list(zip(machines, pool.map(self.view, machines)))

    def complaint(self, machines, expected):
        """The first deviation from the expected health in the views of these machines."""
        for machine, seen in self.views(machines):
            if seen is None:
                return f"{machine.name} does not answer"
            if len(seen) != len(self.world.machines):
                return f"{machine.name} knows {len(seen)} nodes"
            wrong = {name: health for name, health in seen.items() if health != expected(name)}
            if wrong:
                return f"{machine.name} sees {wrong}"
        return None

    def false_death(self, machines):
        """The first report of a dead node, although all are alive; None if there is none."""
        for machine, seen in self.views(machines):
            for name, health in (seen or {}).items():
                if health == "dead":
                    return f"{machine.name} declared {name} dead although it is alive"
        return None

    def quiet(self, machines):
        """The first false death in a period; None if there is none."""
        end = time.monotonic() + QUIET_FOR
        while time.monotonic() < end:
            if found := self.false_death(machines):
                return found
        return None


def try_cluster(cluster):
    world = cluster.world
    machines = world.machines
    for machine in machines:
        machine.lose(LOSS_PER_THOUSAND)
    cluster.start_all()
    alive = lambda name: "alive"
    took = wait_for(lambda: cluster.complaint(machines, alive), "all nodes see each other")
    print(f"{len(machines)} nodes see each other {took:.1f} s after the last one started")

    periods = 1
    while found := cluster.quiet(machines):
        print(found, flush=True)
        if periods == QUIET_PERIODS:
            raise Failure(f"loss and delay cause false deaths in each of {periods} periods")
        periods += 1
        wait_for(lambda: cluster.complaint(machines, alive), "all nodes see each other again")
    print(f"no node was declared dead in {QUIET_FOR:.0f} s of loss and delay")

    victim = machines[-1]
    others = machines[:-1]
    for name, hears, speaks in (("no traffic", False, False), ("receives nothing", False, True), ("sends nothing", True, False)):
        rules = victim.cut(hears=hears, speaks=speaks)
        dead = lambda one: "dead" if one == victim.name else "alive"
        took = wait_for(lambda: cluster.complaint(others, dead), f"an isolated node ({name}), and no other, is declared dead")
        victim.heal(rules)
        back = wait_for(lambda: cluster.complaint(machines, alive), f"an isolated node ({name}) returns")
        print(f"isolated, {name}: detected by all in {took:.1f} s, back without help in {back:.1f} s")


def missing(binaries):
    """The reason why the cluster test cannot run with these programs, or None."""
    for name in ("vortex-node", "vortex"):
        if not os.access(os.path.join(binaries, name), os.X_OK):
            return f"there is no {name} in {binaries}"
    known = subprocess.run([os.path.join(binaries, "vortex"), "help", "nodes"], capture_output=True, check=False)
    return None if known.returncode == 0 else "this vortex has no command `nodes`"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("binaries")
    parser.add_argument("--nodes", type=int, default=7)
    parser.add_argument("--keep-logs", help="keep the nodes' logs here after a failure")
    options = parser.parse_args()
    netns_world.enter()
    signal.signal(signal.SIGTERM, lambda *unused: sys.exit(1))
    signal.signal(signal.SIGALRM, out_of_time)
    signal.alarm(RUN_WITHIN)
    try:
        with netns_world.World(3) as world:
            try_world(world)
        print("namespaces, firewalls, loss and delay work")
        reason = missing(options.binaries)
        if reason:
            netns_world.skip(f"{reason}; only the environment was tested")
        run_cluster(options)
    except (Failure, RuntimeError) as failure:
        print(f"FAILED: {failure}")
        return 1
    return 0


def run_cluster(options):
    with netns_world.World(options.nodes) as world:
        cluster = Cluster(world, os.path.abspath(options.binaries))
        try:
            try_cluster(cluster)
        except Exception:
            cluster.print_logs()
            if options.keep_logs:
                shutil.copytree(world.directory, options.keep_logs, ignore=shutil.ignore_patterns("m?"), dirs_exist_ok=True)
            raise


if __name__ == "__main__":
    sys.exit(main())
