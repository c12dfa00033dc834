"""A local cluster of real processes for tests, started with `vortex dev` and used through the command line."""

import contextlib
import glob
import json
import os
import resource
import shutil
import subprocess
import tempfile
import time

from ports import reserve_ports

# After this many seconds a test gives up. Clusters that work need a small part of it, also on a busy machine.
WAIT_SECONDS = 300


def until(what, holds, timeout=WAIT_SECONDS):
    """Waits until the condition holds and returns the seconds; fails after a time limit."""
    began = time.monotonic()
    while not holds():
        if time.monotonic() - began > timeout:
            raise AssertionError(f"{what} (waited for {timeout} s)")
        time.sleep(0.2)
    return time.monotonic() - began


class CommandFailed(Exception):
    def __init__(self, words, status, errors):
        super().__init__(f"vortex {' '.join(words)} ended with {status}: {errors.strip()}")
        self.status = status


@contextlib.contextmanager
def memory_of_nodes(size):
    """Nodes that are started meanwhile derive their limits from so many bytes, as after `ulimit -m`."""
    before = resource.getrlimit(resource.RLIMIT_RSS)
    resource.setrlimit(resource.RLIMIT_RSS, (size, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_RSS, before)


class Cluster:
    """A context manager: the cluster runs inside the with-block, and nothing is left behind."""

    def __init__(self, programs, nodes, topology="all-to-all", transport="tls", flags=(), folder=None, grpc=False):
        self.vortex_program = os.path.join(programs, "vortex")
        if folder is None and os.access("/dev/shm", os.W_OK):
            folder = "/dev/shm"
        self.base = tempfile.mkdtemp(prefix="vortex-", dir=folder)
        self.data = os.path.join(self.base, "cluster")
        self.base_port = reserve_ports()
        self.up = ["dev", "up", "--data", self.data, "--nodes", str(nodes), "--base-port", str(self.base_port),
                   "--topology", topology, "--transport", transport, *(["--grpc"] if grpc else []), "--", *flags]
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith("VORTEX_")}
        self.environment["VORTEX_CONFIG"] = os.path.join(self.data, "client.json")
        self.environment["VORTEX_NODE_HTTP_THREADS"] = "1"  # so that the limits of a gateway do not depend on the cores

    def __enter__(self):
        try:
            self.run(*self.up)
        except BaseException:
            self.show_logs()
            self.__exit__()
            raise
        return self

    def __exit__(self, kind=None, value=None, trace=None):
        if kind is not None:
            self.show_logs()
        subprocess.run([self.vortex_program, "dev", "down", "--data", self.data], env=self.environment,
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False)
        shutil.rmtree(self.base, ignore_errors=True)

    def show_logs(self):
        if not os.path.isdir(self.data):
            return
        for name in sorted(os.listdir(self.data)):
            if name.endswith(".log"):
                print(f"--- {name}", self.end_of_log(name), sep="\n")

    def end_of_log(self, name, lines=15):
        with open(os.path.join(self.data, name), errors="replace") as log:
            return "\n".join(log.read().splitlines()[-lines:])

    def file(self, name):
        return os.path.join(self.base, name)

    def address(self, index):
        return f"127.0.0.1:{self.base_port + index - 1}"

    def location(self, index):
        """The options with which a node that is started by hand has its directory and its name."""
        node = self.json("dev", "status")["nodes"][int(index) - 1]
        return ["--data", node["data"] + ",name=disk1", "--machine", node["machine"]]

    def index_of(self, address):
        return int(address.rsplit(":", 1)[1]) - self.base_port + 1

    def start(self, *words, node=None, **options):
        """Starts `vortex` without waiting for it, optionally through a certain node."""
        through = [] if node is None else ["--connect", self.address(node)]
        # In its own session, out of reach of Ctrl-C: `vortex dev` must not end between starting a node and recording it.
        return subprocess.Popen([self.vortex_program, *through, *words], env=self.environment, start_new_session="dev" in words[:2],
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options)

    def run(self, *words, node=None, stdin=None):
        """Returns the standard output; raises CommandFailed on failure."""
        process = self.start(*words, node=node, stdin=subprocess.PIPE if stdin is not None else subprocess.DEVNULL)
        try:
            output, errors = process.communicate(stdin)
        except KeyboardInterrupt:
            process.communicate()
            raise
        if process.returncode != 0:
            raise CommandFailed(words, process.returncode, errors.decode(errors="replace"))
        return output

    def json(self, *words, node=None):
        return json.loads(self.run("--json", *words, node=node))

    def check_deeply(self):
        return self.json("doctor", "--deep")

    def lose_chunk(self, path):
        """Stores a file on a single server, damages its chunk on the disk, and returns the id of that."""
        content = os.urandom(100_000)
        self.run("store", "-", path, stdin=content)
        chunk = self.json("where", path)["extents"][0]["chunk"]
        for segment in glob.glob(self.data + "/node-1/chunks/segment-*"):
            with contextlib.suppress(FileNotFoundError), open(segment, "r+b") as file:
                if (offset := file.read().find(content[1000:1032])) >= 0:
                    os.pwrite(file.fileno(), bytes(32), offset)
        self.run("scrub", "start")
        until("the chunk is not lost", lambda: self.json("status")["chunks_lost"])
        return chunk

    def wait_replicas_equal(self):
        """Waits until all replicas have all entries. Nodes that do not answer at once leave out their partitions."""
        total = self.json("status")["partitions"]
        until("replicas lag", lambda: [each["lag"] for each in self.json("partitions")["partitions"]] == [0] * total)

    def wait_healthy(self, node=None):
        self.run("wait", "healthy", "--timeout", str(WAIT_SECONDS), node=node)
