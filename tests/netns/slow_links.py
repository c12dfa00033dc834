"""Every kind of transfer over lines of 1, 10 and 50 Mbit/s with a round trip of 100 ms. See README.md."""

import argparse
import concurrent.futures
import filecmp
import json
import os
import subprocess
import sys
import tempfile
import time

import netns_world
from netns_world import run
from slow_line import FAR, NEAR, Line, at

MIB = 1 << 20
FILE_SIZES = {1: 12 * MIB, 10: 48 * MIB, 50: 192 * MIB}
# A move to a tier loses seconds whenever one of its nodes finishes (docs/known-issues.md). It lasts 100 s at each rate.
TIER_FILE_SIZES = {mbit: 12 * mbit * MIB for mbit in FILE_SIZES}
SMALL_FILE_SIZE = 48 * 1024
USE_MIN, BYTES_MAX = 0.8, 1.1
SECONDS_MAX = 600


def wait_until(condition, pause=0.2):
    deadline = time.monotonic() + SECONDS_MAX
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError("the condition did not come true")
        time.sleep(pause)


def write_random(path, size):
    with open(path, "wb") as file:
        file.write(os.urandom(size))


class Cluster:
    def __init__(self, name, hosts):
        self.name, self.hosts, self.key = name, hosts, f"{name}0/root.key"
        self.addresses = [f"{host}:{7400 + number}" for number, host in enumerate(hosts)]
        self.nodes = [self.start(0, "--create", "--partitions", "4", "--http", f"{hosts[0]}:9000")]
        wait_until(lambda: self.vortex("nodes", check=False).returncode == 0)
        for number in range(1, len(hosts)):
            self.nodes.append(self.start(number, "--join", f"{name}0/join.token"))
        wait_until(lambda: f"{len(hosts)} alive" in self.vortex("nodes").stdout)
        self.vortex("wait", "healthy", "--timeout", "120")
        self.small_file = "/small"
        self.vortex("store", "small", self.small_file)

    def start(self, number, *more):
        name, host = f"{self.name}{number}", self.hosts[number]
        words = ["--data", name, "--machine", name, "--listen", self.addresses[number], "--capacity", "2GiB"]
        with open(f"{name}.log", "a") as log:
            return subprocess.Popen([*at(host), "vortex-node", *words, *more], stdout=log, stderr=log)

    def vortex(self, *words, host=None, check=True):
        options = ["--connect", self.addresses[0], "--key", self.key]
        return run(*at(host or self.hosts[0]), "vortex", *options, *words, check=check, timeout=SECONDS_MAX)

    def json(self, *words):
        return json.loads(self.vortex("--json", *words).stdout)

    def with_file(self):
        self.vortex("mkdir", "/data")
        self.vortex("store", "file", "/data/file")
        return self

    def use_new_key(self, directory, *words):
        with open("limited.key", "w") as key:
            key.write(self.json("key", "create", *words)["key"])
        self.key, self.small_file = "limited.key", directory + "/small"
        self.vortex("store", "small", self.small_file)

    def as_s3_store(self):
        key = self.json("key", "create", "rwa:/")
        os.environ.update(
            AWS_ACCESS_KEY_ID=key["s3_access_key_id"],
            AWS_SECRET_ACCESS_KEY=key["s3_secret_access_key"],
            AWS_ENDPOINT_URL=f"http://{self.hosts[0]}:9000",
        )
        self.vortex("mkdir", "/bucket")
        return self

    def expect_file(self, path):
        self.vortex("fetch", path, "copy")
        expect_copy()


def expect_copy():
    assert run("cmp", "file", "copy", check=False).returncode == 0, "the content differs"
    os.remove("copy")


class Trial:
    """One case at one rate."""

    def __init__(self, mbit, size):
        self.mbit, self.size, self.passed = mbit, size, True
        self.line = Line(mbit * 125_000, 0.1)
        write_random("file", self.size)
        with open("small", "w") as small:
            small.write("a small file")

    def measure(self, name, receiver, transfer, small_request, in_background=False):
        """The time of a transfer `in_background` begins when the line gets busy, since managers start at intervals."""
        end, slowest, errors = self.line.ends[receiver], 0, []

        def timed():
            transfer()
            return time.monotonic(), end.received

        with concurrent.futures.ThreadPoolExecutor() as pool:
            begun, before, running = time.monotonic(), end.received, pool.submit(timed)
            while in_background and not concurrent.futures.wait([running], 1).done and end.received - before < 60_000:
                begun, before = time.monotonic(), end.received
            while not concurrent.futures.wait([running], 5).done:
                asked = time.monotonic()
                try:
                    small_request()
                except (RuntimeError, AssertionError) as error:
                    errors.append(str(error))
                slowest = max(slowest, time.monotonic() - asked)
        ended, after = running.result()
        use, received = self.size / self.line.rate / (ended - begun), (after - before) / self.size
        passed = use >= USE_MIN and received <= BYTES_MAX and not errors
        self.passed &= passed
        print(
            f"{self.mbit:2} Mbit/s  {name:12} {use:4.0%} of the line, {received:.2f} times the bytes, "
            f"small requests within {slowest:.1f} s{'' if passed else '  FAILED'}",
            *([f"({len(errors)} small requests failed: {errors[0]})"] if errors else []),
            flush=True,
        )


def ask_across(cluster):
    return lambda: cluster.vortex("cat", cluster.small_file, host=FAR if cluster.hosts[0] == NEAR else NEAR)


def library(trial):
    cluster = Cluster("a", [NEAR] * 3)
    cluster.vortex("mkdir", "/own")
    cluster.use_new_key("/own", "rw:/own")
    trial.measure("store", NEAR, lambda: cluster.vortex("store", "file", "/own/f", host=FAR), ask_across(cluster))
    trial.measure("fetch", FAR, lambda: cluster.vortex("fetch", "/own/f", "copy", host=FAR), ask_across(cluster))
    expect_copy()


def tenant(trial):
    cluster = Cluster("a", [NEAR] * 3)
    cluster.vortex("tenant", "create", "acme", "--quota", "1GiB")
    cluster.vortex("user", "create", "acme/boss", "--groups", "acme/admins")
    cluster.use_new_key("/tenants/acme", "--user", "acme/boss")
    path = "/tenants/acme/f"
    trial.measure("tenant store", NEAR, lambda: cluster.vortex("store", "file", path, host=FAR), ask_across(cluster))
    cluster.expect_file(path)


def tree(trial):
    cluster = Cluster("a", [NEAR] * 3)
    os.mkdir("tree")
    names = [str(number) for number in range(trial.size // SMALL_FILE_SIZE)]
    for name in names:
        write_random(f"tree/{name}", SMALL_FILE_SIZE)
    trial.measure("store -r", NEAR, lambda: cluster.vortex("store", "-r", "tree", "/t", host=FAR), ask_across(cluster))
    trial.measure("fetch -r", FAR, lambda: cluster.vortex("fetch", "-r", "/t", "copy", host=FAR), ask_across(cluster))
    assert filecmp.cmpfiles("tree", "copy", names, shallow=False)[0] == names, "the content differs"


def mount(trial):
    cluster = Cluster("a", [NEAR] * 3)
    os.mkdir("mnt")
    for name, receiver, source, target in ("write", NEAR, "file", "mnt/file"), ("read", FAR, "mnt/file", "copy"):
        cluster.vortex("mount", "mnt", host=FAR)
        try:
            words = ["dd", f"if={source}", f"of={target}", "bs=1M", "conv=fsync"]
            trial.measure(f"mount {name}", receiver, lambda: run(*words), lambda: run("touch", "mnt/small"))
        finally:
            run("umount", "mnt")
    expect_copy()


def mirror(trial):
    source, target = Cluster("a", [NEAR]).with_file(), Cluster("b", [FAR] * 3)
    source.vortex("mirror", "create", "far", "/data", "--to", target.addresses[0], "--to-key", target.key)

    def copy():
        wait_until(lambda: target.vortex("stat", "/data/file", check=False).returncode == 0, 0.5)

    trial.measure("mirror", FAR, copy, ask_across(target), in_background=True)
    target.expect_file("/data/file")


def tier(trial):
    cluster, store = Cluster("a", [NEAR] * 3).with_file(), Cluster("b", [FAR]).as_s3_store()
    cluster.vortex("tier", "add", "cold", "s3://bucket/tier")
    cluster.vortex("policy", "set", "/data", "class=cold")

    # Each object is read back afterwards, which takes the other direction.
    def upload():
        cluster.vortex("policy", "apply", "/data")
        wait_until(lambda: store.json("du", "/bucket")["totals"][0]["bytes"] >= trial.size, 0.5)

    trial.measure("to a tier", FAR, upload, ask_across(store), in_background=True)
    cluster.vortex("policy", "apply", "/data", "--wait")
    trial.measure("from a tier", NEAR, lambda: cluster.vortex("fetch", "/data/file", "copy"), ask_across(store))
    expect_copy()


def backup(trial):
    cluster, store = Cluster("a", [NEAR]).with_file(), Cluster("b", [FAR]).with_file().as_s3_store()
    small = ask_across(store)
    trial.measure("backup", FAR, lambda: cluster.vortex("backup", "create", "/data", "s3://bucket/b"), small)
    trial.measure("restore", NEAR, lambda: cluster.vortex("restore", "s3://bucket/b", "/restored"), small)
    cluster.expect_file("/restored/file")
    trial.measure("import", NEAR, lambda: cluster.vortex("import", "s3://data", "/imported"), small)
    cluster.expect_file("/imported/file")


def repair(trial):
    cluster = Cluster("a", [FAR, FAR, NEAR])
    cluster.vortex("policy", "set", "/", "code=none", "replicas=3")
    cluster.nodes[2].terminate()
    cluster.nodes[2].wait()
    cluster.with_file().start(2)
    wait_until(lambda: "3 alive" in cluster.vortex("nodes").stdout)

    def copied():
        metrics = run("vortex", "--connect", cluster.addresses[2], "--key", cluster.key, "metrics").stdout.splitlines()
        return sum(int(line.split()[-1]) for line in metrics if line.startswith("vortex_background_copied_bytes"))

    def stays_alive():
        ask_across(cluster)()
        assert all(node["health"] != "dead" for node in cluster.json("nodes")["nodes"]), "a node was declared dead"

    # Signing in for the metrics crosses the line, too.
    def copy():
        wait_until(lambda: trial.line.ends[NEAR].received >= trial.size)
        wait_until(lambda: copied() >= trial.size, 0.5)

    trial.measure("repair", NEAR, copy, stays_alive, in_background=True)


CASES = {case.__name__: case for case in (library, tenant, tree, mount, mirror, tier, backup, repair)}


def run_trial(programs, case, mbit):
    # All processes end with the namespace.
    netns_world.enter("--pid", "--mount-proc")
    if not os.access("/dev/net/tun", os.W_OK):
        netns_world.skip("/dev/net/tun is not available")
    os.environ["PATH"] = os.path.abspath(programs) + os.pathsep + os.environ["PATH"]
    directory = tempfile.mkdtemp(dir="/run/netns")
    os.chdir(directory)
    trial = Trial(mbit, (TIER_FILE_SIZES if case == "tier" else FILE_SIZES)[mbit])
    try:
        CASES[case](trial)
    except Exception:
        subprocess.run(f"echo {case} at {mbit} Mbit/s FAILED; tail -n 8 *.log", shell=True)
        raise
    return 0 if trial.passed else 1


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--rates", nargs="+", type=int, choices=FILE_SIZES, default=list(FILE_SIZES))
    options = parser.parse_args()
    if len(options.cases) == len(options.rates) == 1:
        return run_trial(options.programs, options.cases[0], options.rates[0])
    statuses = set()
    for mbit in options.rates:
        command = [sys.executable, "-B", __file__, options.programs, "--rates", str(mbit), "--cases"]
        with concurrent.futures.ThreadPoolExecutor(max(1, 40 // mbit)) as pool:
            statuses.update(pool.map(subprocess.call, [[*command, case] for case in options.cases]))
    return min(statuses - {0}, default=0)


if __name__ == "__main__":
    sys.exit(main())
