"""Measures one round of one system, and appends a line of JSON for each row to the results."""

import contextlib
import json
import os
import shutil
import sys
import time
from pathlib import Path

from delay import delayed
from rows import ROWS
from systems import S3_PORTS, SYSTEMS, Failure, set_up_network

IDLE_AFTER = 40  # times --seconds. Our nodes rest about half a minute after their last change


def remove_data(options, name, listed):
    for kind in ("requests", "listings") if listed else ("requests",):
        shutil.rmtree(options.data / f"{kind}-{name}", ignore_errors=True)
    for path in SYSTEMS[name].cluster.leftovers:
        with contextlib.suppress(OSError):
            os.remove(path)
    os.sync()


def evict_from_page_cache(directory):
    os.sync()
    for path in directory.rglob("*"):
        if path.is_file():
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def machine_seconds():
    """How long the processors of the machine have been busy, or were taken away by its host."""
    user, nice, system, _, _, interrupts, soft_interrupts, stolen = map(int, Path("/proc/stat").read_text().split()[1:9])
    return (user + nice + system + interrupts + soft_interrupts + stolen) / os.sysconf("SC_CLK_TCK")


class Round:
    def __init__(self, options, name, turn):
        self.options, self.name, self.system = options, name, SYSTEMS[name]
        self.rows = [row for row in ROWS if row in options.rows and (self.system.lists or not ROWS[row].listed)]
        ports, first = S3_PORTS[:self.system.nodes], turn % self.system.nodes
        self.ports = ports[first:] + ports[:first]  # a single client uses another node in each round
        self.cluster = self.version = self.start_seconds = None
        self.runs = {}  # by the words and the delay of the row
        self.succeeded = True

    def keys(self, row):
        return max(1, round(self.options.listed * row.listed))

    def filled_in(self, text, row):
        return text.format(large=self.options.large, parts=max(self.options.large // 8, 9), keys=self.keys(row))

    def record(self, name, **result):
        line = {"system": self.name, "version": self.version, "row": name, "label": self.filled_in(ROWS[name].label, ROWS[name]),
                "at": time.strftime("%FT%T%z"), **result}
        with open(self.options.results, "a", encoding="utf-8") as results:
            print(json.dumps(line), file=results)

    def bench(self, *words, ports=None):
        endpoints = [f"--endpoint=http://127.0.0.1:{port}" for port in ports or self.ports]
        return json.loads(self.cluster.run(self.cluster.vortex, "--json", "bench", "--keep", *endpoints, *words))["runs"][0]

    def settle(self, seconds=1.5):
        """Lets late copies and the write-back of the kernel finish, so that they do not slow the next row."""
        for _ in range(round(seconds / 0.1)):
            before = self.cluster.processor_seconds()
            time.sleep(0.1)
            if self.cluster.processor_seconds() - before < 0.02:
                break
        os.sync()

    @contextlib.contextmanager
    def running(self, directory, grace_seconds):
        self.cluster = cluster = self.system.cluster(self.system, self.options, directory)
        self.version = cluster.version()
        try:
            began = time.monotonic()
            cluster.start(**self.system.settings)
            for port in cluster.ports:
                cluster.wait_for_port(port)
                cluster.retry(lambda: self.bench("s3-put", "--prefix", f"first-{port}", "--count", 1, "--timeout", 5, ports=[port]))
                if port == S3_PORTS[0]:
                    self.start_seconds = time.monotonic() - began
            cluster.wait_until_complete()
            self.settle()
            yield
        except Failure as error:
            raise Failure(f"{error}\n{cluster.ends_of_logs()}") from error
        cluster.stop(grace_seconds)

    def run(self, name):
        """The result of `vortex bench` for a row. It runs once, even if several rows need it."""
        row = ROWS[name]
        key = (row.words, row.delay_ms)
        if key in self.runs:
            return self.runs[key]
        words = self.filled_in(row.words, row).split()
        if row.listed:
            words += ["--prefix", words[-1], "--filled", self.keys(row)]
        elif row.source:
            words += ["--prefix", row.source, "--filled", self.run(row.source)["ops"]]
        else:
            words += ["--prefix", name]
        began, machine, nodes, times = time.monotonic(), machine_seconds(), self.cluster.processor_seconds(), os.times()
        try:
            with delayed(row.delay_ms):
                run = self.bench(*words, "--seconds", self.options.seconds, "--timeout", 120)
        finally:
            self.settle()
        # These two include the preparation and the time to settle.
        run["cpu_s"]["nodes"] = nodes = self.cluster.processor_seconds() - nodes
        client = sum(os.times()[:4]) - sum(times[:4])
        run["other_cores"] = (machine_seconds() - machine - nodes - client) / (time.monotonic() - began)
        self.runs[key] = run
        return run

    def idle_percent(self):
        time.sleep(IDLE_AFTER * self.options.seconds)
        before = self.cluster.processor_seconds()
        time.sleep(2 * self.options.seconds)
        return (self.cluster.processor_seconds() - before) / (2 * self.options.seconds) * 100

    def measure(self, name):
        figures = {"start": lambda: self.start_seconds, "idle": self.idle_percent, "memory": self.cluster.resident_mib}
        try:
            if name in figures:
                self.record(name, value=figures[name]())
            else:
                self.record(name, value=ROWS[name].value_of(self.run(name)), run=self.run(name))
        except Failure as error:
            self.record(name, error=str(error), code=error.code)
            if error.code != "unsupported":
                print(f"{self.name}, {name}: {error}", file=sys.stderr)
                self.succeeded = False
        self.cluster.check_running()

    def requests(self, names):
        with self.running(self.options.data / f"requests-{self.name}", grace_seconds=0):
            before_load = [name for name in names if name in ("start", "idle")]
            for name in before_load:
                self.measure(name)
            self.cluster.retry(self.bench, "s3-put", "--prefix", "warm", "--clients", 16, "--seconds", self.options.seconds / 3)  # warms up
            self.settle()
            for name in names[len(before_load):]:
                self.measure(name)

    def listings(self, names):
        """These have a cluster of their own, which is filled once and restarted for each round."""
        directory = self.options.data / f"listings-{self.name}"
        shapes = {ROWS[name].words.split()[-1]: self.keys(ROWS[name]) for name in names}
        contents = shapes | {"program": os.stat(self.system.find_program(self.options)).st_mtime}
        marker = directory / "filled.json"
        if not marker.exists() or not contents.items() <= json.loads(marker.read_text()).items():
            shutil.rmtree(directory, ignore_errors=True)
            began = time.monotonic()
            with self.running(directory, grace_seconds=15):
                for shape, keys in shapes.items():
                    self.cluster.retry(self.bench, "s3-put", "--clients", 32, "--keys", shape, "--prefix", shape, "--count", keys)
                self.settle(60)
            marker.write_text(json.dumps(contents))
            print(f"filling {self.name}: {time.monotonic() - began:.0f} s", file=sys.stderr)
        if any(name.endswith("-cold") for name in names):
            evict_from_page_cache(directory)
        with self.running(directory, grace_seconds=15):
            self.settle(10)
            for name in names:
                self.measure(name)


def run_round(options, name, turn):
    """Returns whether all rows have succeeded. After a failure, the end of the namespace stops the nodes."""
    set_up_network()
    remove_data(options, name, listed=False)
    this = Round(options, name, turn)
    try:
        if names := [row for row in this.rows if not ROWS[row].listed]:
            this.requests(names)
        if names := [row for row in this.rows if ROWS[row].listed]:
            this.listings(names)
    except Failure as error:
        print(f"{name} has failed: {error}", file=sys.stderr)
        return False
    return this.succeeded
