"""Starts the nodes of each system. All ports and secrets are fixed, since the network namespace is private."""

import contextlib
import http.client
import itertools
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path

from rows import BUCKETS

NODES = (1, 2, 3)
S3_PORTS = (8400, 8401, 8402)
KEY, SECRET = "GK" + "1" * 24, "2" * 64  # in the form that Garage requires
MINIO_HOST = "10.99.0.1"  # in a container, MinIO refuses peers at 127.0.0.1
START_SECONDS = 90


class Failure(Exception):
    def __init__(self, message, code=None):
        super().__init__(message)
        self.code = code


def ip(words):
    subprocess.run(["ip", *words.split()], check=True)


def set_up_network():
    ip("link set lo up")
    ip(f"address add {MINIO_HOST}/32 dev lo")
    # Makes room for the rule of a delay.
    ip("rule add priority 2 table local")
    ip("rule delete priority 0")


class Cluster:
    """The processes of one system. start() of a subclass also restarts a cluster whose directory has data."""

    version_words = ["--version"]
    leftovers = []  # files outside the directory

    def __init__(self, system, options, directory):
        self.system, self.directory = system, directory
        self.program, self.vortex = system.find_program(options), options.programs / "vortex"
        self.nodes, self.ports = NODES[:system.nodes], S3_PORTS[:system.nodes]
        self.pids = []
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith(("AWS_", "VORTEX_", "MINIO_", "GARAGE_", "WEED_"))}
        self.environment |= {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
        self.is_new = not directory.exists()
        directory.mkdir(parents=True, exist_ok=True)

    def run(self, *words):
        done = subprocess.run(list(map(str, words)), env=self.environment, cwd=self.directory, capture_output=True, text=True)
        if done.returncode == 0:
            return done.stdout
        with contextlib.suppress(ValueError, KeyError):
            error = json.loads(done.stdout)["error"]
            raise Failure(error["message"], error["code"])
        raise Failure(f"{' '.join(map(str, words))}: {done.stderr.strip()}")

    def spawn(self, node, *words):
        (self.directory / f"node-{node}").mkdir(exist_ok=True)
        with open(self.directory / f"node-{node}.log", "ab") as log:
            self.pids.append(subprocess.Popen([self.program, *words], env=self.environment, cwd=self.directory, start_new_session=True,
                                              stdin=subprocess.DEVNULL, stdout=log, stderr=log).pid)

    def retry(self, action, *arguments):
        deadline = time.monotonic() + START_SECONDS
        while True:
            try:
                return action(*arguments)
            except (Failure, ConnectionError) as error:
                self.check_running()
                if time.monotonic() > deadline:
                    raise Failure(f"not ready after {START_SECONDS} s: {error}") from error
                time.sleep(0.05)

    def wait_for_port(self, port):
        self.retry(lambda: socket.create_connection(("127.0.0.1", port)).close())

    def wait_until_complete(self):
        """Returns when the cluster has its full redundancy, if it takes writes before that."""

    def running(self):
        def runs(pid):
            with contextlib.suppress(OSError):
                return "\nState:\tZ" not in Path(f"/proc/{pid}/status").read_text()
        return [pid for pid in self.pids if runs(pid)]

    def check_running(self):
        if self.running() != self.pids:
            raise Failure("a node has ended")

    def stop(self, grace_seconds):
        for number, seconds in ((signal.SIGTERM, grace_seconds), (signal.SIGKILL, 60)):
            for pid in self.running():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)
            deadline = time.monotonic() + seconds
            while self.running() and time.monotonic() < deadline:
                time.sleep(0.05)

    def processor_seconds(self):
        # The number that clock_getcpuclockid() returns. The ticks in /proc are too coarse for an idle process.
        return sum(time.clock_gettime((~pid << 3) | 2) for pid in self.running())

    def resident_mib(self):
        return sum(int(Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in self.pids) * os.sysconf("SC_PAGESIZE") / 2**20

    def version(self):
        found = re.search(r"git:\w+|\d+[.-]\d+([.-]\d+)?", self.run(self.program, *self.version_words).partition("\n")[0])
        return found.group() if found else "unknown"

    def ends_of_logs(self):
        return "\n".join(f"{log.name}: {line}" for log in sorted(self.directory.glob("*.log"))
                         for line in log.read_text(errors="replace").splitlines()[-5:])


class Vortex(Cluster):
    def command(self, *words):
        return self.run(Path(self.program).with_name("vortex"), "--config", self.directory / "client.json", *words)

    def start(self, transport="plain", code=None):
        if self.is_new:
            self.run(Path(self.program).with_name("vortex"), "dev", "up", "--data", self.directory, "--nodes", len(self.nodes),
                     "--base-port", S3_PORTS[0] - 1000, "--transport", transport)
        else:
            for node in self.nodes:
                self.command("dev", "start", node)
        self.pids = [node["pid"] for node in json.loads(self.command("--json", "dev", "status"))["nodes"]]
        if self.is_new:
            self.create_limited_key()
        if code:
            self.retry(self.command, "policy", "set", "/", f"code={code}")

    def create_limited_key(self):
        """As an application has it: for its own buckets only."""
        (secret := self.directory / "secret").write_text(SECRET)
        buckets = ["vortex-bench", "vortex-bench-versioned", *(f"vortex-bench-{number}" for number in range(BUCKETS))]
        self.retry(self.command, "key", "create", "--s3-id", KEY, "--s3-secret-file", secret, *(f"rwm:/{bucket}" for bucket in buckets))

    def wait_until_complete(self):
        self.command("--timeout", START_SECONDS, "wait", "healthy")


class Minio(Cluster):
    def start(self):
        # Without MINIO_CI_CD it refuses drives on the root file system.
        self.environment |= {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_CI_CD": "1", "MINIO_BROWSER": "off",
                             "MINIO_UPDATE": "off"}
        drives = [f"http://{MINIO_HOST}:{port}{self.directory}/node-{node}" for node, port in zip(NODES, S3_PORTS)]
        if len(self.nodes) == 1:
            drives = [f"{self.directory}/node-1"]
        for node, port in zip(self.nodes, self.ports):
            self.spawn(node, "server", "--certs-dir", "certs", "--address", f":{port}", *drives)

    def wait_until_complete(self):
        def check(port):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=START_SECONDS)) as connection:
                connection.request("GET", "/minio/health/cluster?maintenance=true")  # whether the others suffice
                if connection.getresponse().status != 200:
                    raise Failure("a drive is offline")
        for port in self.ports if len(self.nodes) > 1 else ():
            self.retry(check, port)


class Garage(Cluster):
    def command(self, node, *words):
        return self.retry(self.run, self.program, "-c", f"node-{node}.toml", *words)

    def start(self, sync=False):
        # Otherwise each small request waits 40 ms for a delayed ACK.
        ip("route change local 127.0.0.1 dev lo table local quickack 1")
        self.environment["RUST_LOG"] = "warn"  # the default logs every request
        for node, port in zip(NODES, S3_PORTS):
            rpc = f"127.0.0.1:{port + 100}"
            settings = {"metadata_dir": f"{self.directory}/node-{node}/meta", "data_dir": f"{self.directory}/node-{node}/data",
                        "db_engine": "lmdb", "replication_factor": 3, "data_fsync": sync, "metadata_fsync": sync,
                        "rpc_bind_addr": rpc, "rpc_public_addr": rpc, "rpc_secret": SECRET,
                        "s3_api.s3_region": "us-east-1", "s3_api.api_bind_addr": f"127.0.0.1:{port}"}
            (self.directory / f"node-{node}.toml").write_text("".join(f"{name} = {json.dumps(value)}\n" for name, value in settings.items()))
            self.spawn(node, "-c", f"node-{node}.toml", "server")
        for port in S3_PORTS:
            self.wait_for_port(port + 100)
        ids = {node: self.command(node, "node", "id", "-q").strip() for node in NODES}
        for node, other in itertools.combinations(NODES, 2):
            self.command(node, "node", "connect", ids[other])
        if not self.is_new:
            return
        for node in NODES:
            self.command(1, "layout", "assign", "--zone", f"zone-{node}", "--capacity", "100G", ids[node].split("@")[0])
        self.command(1, "layout", "apply", "--version", 1)
        self.command(1, "key", "import", "--yes", KEY, SECRET)
        self.command(1, "key", "allow", "--create-bucket", KEY)


class Seaweed(Cluster):
    version_words = ["version"]
    leftovers = [f"/tmp/seaweedfs-{part}-grpc-{port + 10_000 + offset}.sock" for port in S3_PORTS
                 for part, offset in (("s3", 0), ("master", 100), ("volume", 200), ("filer", 300))]

    def start(self):
        """Each process has a master, a volume server, a filer and an S3 server. Their gRPC ports are 10,000 higher."""
        identity = {"name": "compare", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        (self.directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
        for node, port in zip(NODES, S3_PORTS):
            settings = {"ip": "127.0.0.1", "dir": self.directory / f"node-{node}",
                        "master.port": port + 100, "master.peers": ",".join(f"127.0.0.1:{each + 100}" for each in S3_PORTS),
                        "master.defaultReplication": "002", "master.volumeSizeLimitMB": 4096,
                        "volume.port": port + 200, "volume.max": 500, "volume.preStopSeconds": 0,
                        "filer": "true", "filer.port": port + 300, "filer.localSocket": f"filer-{node}.sock",
                        "s3": "true", "s3.port": port, "s3.port.iceberg": 0, "s3.config": "s3.json", "s3.localSocket": f"s3-{node}.sock"}
            self.spawn(node, "-logtostderr", "server", *(f"-{name}={value}" for name, value in settings.items()))


@dataclass
class System:
    title: str
    cluster: type
    program: str
    redundancy: str
    syncs: bool  # before it answers
    settings: dict = field(default_factory=dict)  # for Cluster.start()
    lists: bool = True  # whether it is measured in the rows of the cluster for listings
    nodes: int = 3
    is_earlier: bool = False  # another build of ours
    by_default: bool = True

    @property
    def is_ours(self):
        return self.cluster is Vortex

    def find_program(self, options):
        folder = options.before if self.is_earlier else options.programs
        found = folder and shutil.which(folder / self.program if self.is_ours else self.program)
        return found and os.path.abspath(found)


SYSTEMS = {
    "vortex": System("VortexNetFS", Vortex, "vortex-node", "3 copies", True),
    "vortex-tls": System("with TLS", Vortex, "vortex-node", "3 copies", True, {"transport": "tls"}),
    # It runs the small requests too. Otherwise it would be the only system whose large rows meet a cluster that has just started.
    "vortex-coded": System("with 2+1", Vortex, "vortex-node", "code 2+1", True, {"code": "2+1"}, lists=False),
    "vortex-before": System("earlier build", Vortex, "vortex-node", "3 copies", True, is_earlier=True, by_default=False),
    "minio": System("MinIO", Minio, "minio", "code 2+1", True),
    "garage": System("Garage", Garage, "garage", "3 copies", False),
    "garage-sync": System("Garage, fsync", Garage, "garage", "3 copies", True, {"sync": True}, by_default=False),
    "seaweedfs": System("SeaweedFS", Seaweed, "weed", "3 copies", False),
    "vortex-single": System("one node", Vortex, "vortex-node", "1 copy", True, nodes=1),
    "minio-single": System("one MinIO", Minio, "minio", "1 copy", True, nodes=1),
}
