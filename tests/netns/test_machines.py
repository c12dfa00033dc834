"""Three machines with four disks each, under load through a mount and S3. A disk fails and is replaced, then a machine
is switched off and returns, and a firewall closes its ports. No operation may fail, and
each disk ends with its fair share.

usage: test_machines.py BIN_DIRECTORY   (as root; exit status 77: skipped, with the reason)"""

import contextlib
import http.client
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
import time

import netns_world
from netns_world import run

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))
from cluster import until
from mounts import expect, read
from s3_client import S3

DISK_GIB = {"alpha": (4, 5, 6, 7), "beta": (7, 6, 5, 5), "gamma": (6, 9, 7, 8)}
PORT, HTTP_PORT = 7400, 9000
# The smallest disk gets 4/22 of the chunks, with a standard deviation of 1.06% of that. So it is 5% off by chance in
# one of 400,000 runs.
CHUNK, CHUNKS, DEVIATION_MAX = 4096, 40_000, 0.05
FILE_SIZES = (100, 20_000, 80_000)
FILES_PER_PHASE = 15
RUN_WITHIN = 900


class Disk:
    """ext4 on a loop device, which the kernel frees when it is unmounted."""

    def __init__(self, path, gib):
        self.path, self.image, self.gib = path, path + ".image", gib
        os.makedirs(path)
        self.insert()

    def insert(self):
        run("mkfs.ext4", "-q", "-m", "0", "-T", "largefile", "-J", "size=4", self.image, f"{self.gib}G")
        run("mount", "-o", "loop", self.image, self.path)

    def fail(self):
        """The device shrinks to nothing, so that all its reads and writes fail."""
        device = run("findmnt", "-n", "-o", "SOURCE", self.path).stdout.strip()
        # A write between the two steps extends the image again.
        while int(run("blockdev", "--getsize64", device).stdout) > 0:
            os.truncate(self.image, 0)
            run("losetup", "--set-capacity", device)

    def remove(self):
        until("the failed disk stays in use", lambda: run("umount", self.path, check=False).returncode == 0)
        os.remove(self.image)


class Server:
    """A machine with its disks and its one service."""

    def __init__(self, machine, name, sizes, directory, programs):
        self.machine, self.name = machine, name
        self.state, self.log = f"{directory}/{name}/state", f"{directory}/{name}/log"
        self.disks = [Disk(f"{directory}/{name}/disk{i}", gib) for i, gib in enumerate(sizes, 1)]
        self.nodes = [f"{name}/{os.path.basename(disk.path)}" for disk in self.disks]
        self.http = f"{machine.address}:{HTTP_PORT}"
        os.mkdir(self.state)
        self.words = [f"{programs}/vortex-node", "--machine", name, "--state-dir", self.state, "--http", self.http,
                      "--listen", f"{machine.address}:{PORT}", *(w for d in self.disks for w in ("--data", d.path))]

    def switch_on(self, *first_time):
        self.machine.set_link("up")
        with open(self.log, "a", encoding="utf-8") as log:
            self.machine.start(*self.words, *first_time, stdout=log, stderr=log)

    def switch_off(self):
        self.machine.set_link("down")
        self.machine.end()

    def logged(self):
        return read(self.log).decode(errors="replace") if os.path.exists(self.log) else ""

    def secret(self, name):
        """The path of a file that the creation of the cluster writes."""
        path = f"{self.state}/{name}"
        until(f"{self.name} does not write {name}", lambda: os.path.exists(path))
        return path


class Load(threading.Thread):
    """Writes new files, and verifies each and an earlier one. Subclasses have put() and get()."""

    def __init__(self, name):
        super().__init__(name=name, daemon=True)
        self.files, self.operations, self.slowest, self.error = 0, 0, 0, None
        self.ending = threading.Event()

    def content(self, number):
        return random.Random(f"{self.name}{number}").randbytes(FILE_SIZES[number % len(FILE_SIZES)])

    def timed(self, operation, *arguments):
        begun = time.monotonic()
        result = operation(*arguments)
        self.operations, self.slowest = self.operations + 1, max(self.slowest, time.monotonic() - begun)
        return result

    def verify(self, writer, number):
        path = f"/load/{writer.name}{number}"
        expect(self.timed(self.get, path) == writer.content(number), f"{path} has the wrong content")

    def run(self):
        try:
            while not self.ending.wait(0.1):
                self.timed(self.put, f"/load/{self.name}{self.files}", self.content(self.files))
                self.verify(self, self.files)
                self.files += 1
                self.verify(self, random.randrange(self.files))
        except Exception as error:
            self.error = error

    def progress(self):
        expect(self.error is None, f"an operation through {self.name} failed: {self.error!r}")
        return self.files


class MountLoad(Load):
    def __init__(self, directory):
        super().__init__("mount")
        self.directory = directory

    def put(self, path, content):
        with open(self.directory + path, "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())

    def get(self, path):
        with open(self.directory + path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            return file.read()


class S3Load(Load):
    """Like an SDK, it repeats a request if its connection breaks. Unlike one, only once, and never after a response."""

    def __init__(self, servers, key):
        super().__init__("S3")
        # Several connections, so that most nodes of a machine serve one.
        self.clients = [S3(each.http, key["s3_access_key_id"], key["s3_secret_access_key"]) for each in servers * 4]
        self.repeated = 0

    def ask(self, method, path, body=b""):
        client = random.choice(self.clients)
        try:
            answer = client.ask(method, path, body=body)
        except (ConnectionError, http.client.IncompleteRead):
            self.repeated += 1
            client.connection.close()
            answer = client.ask(method, path, body=body)
        expect(answer.status == 200, f"{method} {path}: {answer.status} {answer.body[:500]}")
        return answer.body

    def put(self, path, content):
        self.ask("PUT", path, content)

    def get(self, path):
        return self.ask("GET", path)


class Site:
    """The cluster and its clients, which are on the switch."""

    def __init__(self, servers, programs, contacts=3):
        self.servers, self.loads, self.since = servers, [], time.monotonic()
        servers[0].switch_on("--create")
        for server in servers[1:]:
            server.switch_on("--join", servers[0].secret("join.token"))
        addresses = ",".join(f"{server.machine.address}:{PORT}" for server in servers[:contacts])
        self.command = [f"{programs}/vortex", "--connect", addresses, "--key", servers[0].secret("root.key")]

    def vortex(self, *words):
        return run(*self.command, *words).stdout

    def nodes(self):
        """Those that are not dead, by name."""
        listed = json.loads(self.vortex("--json", "nodes"))["nodes"]
        return {node["name"]: node for node in listed if node["health"] != "dead"}

    def await_nodes(self, dead=()):
        alive = {name for server in self.servers for name in server.nodes} - set(dead)
        until(f"the nodes that are missing are not {list(dead)}", lambda: set(self.nodes()) == alive)
        if not dead:
            self.vortex("wait", "healthy", "--timeout", "300")

    def store_chunks(self, path, chunks):
        subprocess.run([*self.command, "store", "-", path], input=os.urandom(chunks * CHUNK), check=True,
                       stdout=subprocess.DEVNULL)

    def end_phase(self, what):
        for load, enough in [(load, load.progress() + FILES_PER_PHASE) for load in self.loads]:
            until(f"{load.name} is stuck", lambda: load.progress() >= enough)
        print(f"{time.monotonic() - self.since:5.1f} s  {what}", flush=True)
        self.since = time.monotonic()


def replace_disk(site, server):
    """The first disk of the first machine, whose node has created the cluster."""
    disk, name = server.disks[0], server.nodes[0]
    before = site.nodes()
    disk.fail()
    site.await_nodes(dead=[name])
    site.end_phase(f"{name} has failed")
    seen = len(server.logged())
    disk.remove()
    until("the service does not report the missing disk", lambda: "mounted" in server.logged()[seen:])
    site.end_phase("it is unmounted")
    expect(not os.listdir(disk.path), f"the bare mount point has {os.listdir(disk.path)}")
    disk.insert()
    site.await_nodes()
    changed = [each for each, node in site.nodes().items() if node["id"] != before[each]["id"]]
    expect(changed == [name], f"the nodes with a new identity are {changed}")
    site.end_phase("it is replaced, and the cluster is healthy")


def switch_off_and_on(site, server):
    server.switch_off()
    site.await_nodes(dead=server.nodes)
    site.end_phase(f"{server.name} is off")
    server.switch_on()
    site.await_nodes()
    site.end_phase("it has returned, and the cluster is healthy")


def close_ports(site, server):
    """Its own connections to the others still work."""
    rule = server.machine.add_rule("input", f"tcp dport {PORT}-{PORT + len(server.disks) - 1} drop")
    site.await_nodes(dead=server.nodes)
    site.end_phase(f"the ports of {server.name} are closed")
    server.machine.del_rule(rule)
    site.await_nodes()
    site.end_phase("they are open, and the cluster is healthy")


def break_link(site, one, other, third):
    rule = one.machine.add_rule("input", f"ip saddr {other.machine.address} drop")

    def through(server, *words):
        return run(*site.command[:2], f"{server.machine.address}:{PORT}", *site.command[3:], *words, check=False)

    def leaders():
        return {node["machine"] for node in json.loads(through(third, "--json", "nodes").stdout)["nodes"] if node["leads"]}

    until("the leaders stay behind the broken link", lambda: leaders() == {third.name})
    expect(through(one, "mkdir", "-p", "/cut/a/b/c/d").returncode == 0, "a machine with a broken link serves")
    until("the broken link is not reported",
          lambda: "cannot reach each other" in through(third, "wait", "healthy", "--timeout", "5").stderr)
    expect("no majority" in through(third, "maintenance", "start", third.name).stderr, "the third machine is needed")
    one.machine.del_rule(rule)
    site.await_nodes()
    site.end_phase(f"the link between {one.name} and {other.name} was broken")


def start_loads(site, mount_point, cleanup):
    os.mkdir(mount_point)
    mount = cleanup.enter_context(subprocess.Popen([*site.command, "mount", "--foreground", mount_point]))
    cleanup.callback(mount.kill)
    until("the mount does not appear", lambda: os.path.ismount(mount_point))
    key = json.loads(site.vortex("--json", "key", "create", "rw:/"))
    site.loads = [MountLoad(mount_point), S3Load(site.servers[:2], key)]
    for load in site.loads:
        load.start()


def end_loads(site):
    mount, s3 = site.loads
    site.loads = []
    for load in (mount, s3):
        load.ending.set()
        load.join()
    for writer, reader in ((mount, s3), (s3, mount)):
        for number in range(writer.progress()):
            reader.verify(writer, number)
    for load in (mount, s3):
        print(f"{load.name}: {load.operations} operations, none failed, the slowest took {load.slowest:.1f} s")
    print(f"S3 requests repeated after a broken connection: {s3.repeated}")


def check_shares(site):
    """Each machine holds every chunk once, and its disks share that by their sizes. `ring` counts only chunks: the
    small files of one directory are in one partition, which is too coarse for disks with so little on them."""
    nodes = {node["name"]: node for node in json.loads(site.vortex("--json", "ring"))["nodes"]}
    deviations = []
    for server in site.servers:
        used = sum(nodes[name]["used"] for name in server.nodes)
        expect(used >= CHUNKS * CHUNK, f"{server.name} holds only {used} bytes")
        for name, disk in zip(server.nodes, server.disks):
            deviations.append(nodes[name]["used"] / (used * disk.gib / sum(DISK_GIB[server.name])) - 1)
            print(f"{name:12} {disk.gib} GiB, {nodes[name]['used'] / 2**20:5.1f} MiB used: {deviations[-1]:+.1%}")
    expect(max(map(abs, deviations)) <= DEVIATION_MAX, "a disk is too far from its fair share")


def play(site, mount_point, cleanup):
    alpha, beta, gamma = site.servers
    site.await_nodes()
    site.vortex("policy", "set", "/", f"chunk={CHUNK}")
    site.vortex("mkdir", "/load")
    site.store_chunks("/before", CHUNKS // 4)
    start_loads(site, mount_point, cleanup)
    site.end_phase("the cluster is healthy and under load")
    replace_disk(site, alpha)
    switch_off_and_on(site, gamma)
    close_ports(site, gamma)
    end_loads(site)
    site.store_chunks("/after", CHUNKS - CHUNKS // 4)
    site.await_nodes()
    site.end_phase(f"all files are verified, and there are {CHUNKS} more chunks")
    check_shares(site)
    break_link(site, alpha, beta, gamma)


@contextlib.contextmanager
def three_servers(programs, disk_gib, run_within):
    """Yields the servers, a path for a mount, and an ExitStack."""
    if os.geteuid() != 0 or not shutil.which("mkfs.ext4") or not os.access("/dev/fuse", os.W_OK):
        netns_world.skip("it needs root, mkfs.ext4 and /dev/fuse")
    if not os.path.exists(run("losetup", "--find", check=False).stdout.strip()):
        netns_world.skip("there are no loop devices here")
    # When the first process of a PID namespace ends, so do all others. That frees the mounts and the loop devices.
    netns_world.enter("--pid", "--mount-proc")
    signal.signal(signal.SIGTERM, lambda *unused: sys.exit(1))
    signal.signal(signal.SIGALRM, lambda *unused: sys.exit(f"not done after {run_within} s"))
    signal.alarm(run_within)
    with netns_world.World(len(disk_gib)) as world, contextlib.ExitStack() as cleanup:
        run("mount", "-t", "tmpfs", "none", world.directory)
        cleanup.callback(run, "umount", "--lazy", world.directory)
        servers = [Server(machine, name, sizes, world.directory, programs)
                   for machine, (name, sizes) in zip(world.machines, disk_gib.items())]
        for machine in world.machines:
            cleanup.callback(machine.end)
        try:
            yield servers, f"{world.directory}/mount", cleanup
        except BaseException:
            for server in servers:
                print(f"--- {server.name}\n{server.logged()[-6000:]}", flush=True)
            raise


def main(programs):
    with three_servers(programs, DISK_GIB, RUN_WITHIN) as (servers, mount_point, cleanup):
        play(Site(servers, programs), mount_point, cleanup)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
