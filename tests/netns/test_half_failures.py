"""One of three machines works only in part, under load through a mount and S3 on the other two. No operation may fail,
`doctor` names machine and cause, only that machine is not ready, and it returns by itself.

usage: test_half_failures.py BIN_DIRECTORY [--strict] [FAULT...]   (as root; exit status 77: skipped, with the reason)

With --strict, for idle machines, the clients have half their former rate after 10 s, and `doctor` knows within 30 s."""

import concurrent.futures
import contextlib
import http.client
import ipaddress
import json
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
import threading
import time

from netns_world import run
from test_machines import PORT, Site, end_loads, expect, start_loads, three_servers, until

RECOVERED_AFTER, NAMED_WITHIN, RATE_SECONDS = 10, 30, 10
SECONDS_PER_FAULT = 400


def process_of(server):
    return server.machine.processes[-1]


def device_of(server, column):
    return run("findmnt", "-n", "-o", column, server.disks[0].path).stdout.strip()


@contextlib.contextmanager
def dropping(server, condition, chains=("input", "output")):
    """On the switch for what the machine sends: TCP would notice a drop by its own firewall, and send again at once."""
    run("nft", "add table bridge faults; add chain bridge faults wire { type filter hook prerouting priority 0; }")
    if "output" in chains:
        run("nft", f"add rule bridge faults wire ip saddr {server.machine.address} {condition} drop")
    rule = server.machine.add_rule("input", f"meta protocol ip {condition} drop")
    try:
        yield
    finally:
        server.machine.del_rule(rule)
        run("nft", "delete table bridge faults")


@contextlib.contextmanager
def limited(server, controller, setting, value, unlimited):
    """Needs version 1 of control groups."""
    own = re.search(rf"[:,]{controller}(?:,.*)?:(.*)", pathlib.Path("/proc/self/cgroup").read_text("utf-8"))
    expect(own, f"the controller {controller} of cgroup v1 is not mounted")
    group = pathlib.Path(f"/sys/fs/cgroup/{controller}{own[1]}/vortex-{os.urandom(4).hex()}")
    pid = str(process_of(server).pid)
    group.mkdir()
    try:
        (group / setting).write_text(value)
        (group / "cgroup.procs").write_text(pid)
        yield
    finally:
        (group / setting).write_text(unlimited)
        with contextlib.suppress(ProcessLookupError):
            (group.parent / "cgroup.procs").write_text(pid)
        group.rmdir()


def throttled(server, what, limit):
    device = device_of(server, "MAJ:MIN")
    return limited(server, "blkio", f"blkio.throttle.{what}_device", f"{device} {limit}", f"{device} 0")


@contextlib.contextmanager
def repeatedly(fault, seconds=2):
    ending = threading.Event()

    def cycle():
        while not ending.is_set():
            with fault():
                ending.wait(seconds)
            ending.wait(seconds)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        cycling = pool.submit(cycle)
        try:
            yield
        finally:
            ending.set()
            cycling.result()


@contextlib.contextmanager
def paused(server):
    process_of(server).send_signal(signal.SIGSTOP)
    yield
    process_of(server).send_signal(signal.SIGCONT)


@contextlib.contextmanager
def frozen(server):
    run("fsfreeze", "--freeze", server.disks[0].path)
    try:
        yield
    finally:
        run("fsfreeze", "--unfreeze", server.disks[0].path)


@contextlib.contextmanager
def read_only(server):
    """As ext4 does after an error. The node ends; the administrator mounts the disk again."""
    disk = server.disks[0]
    run("mount", "-o", "remount,errors=remount-ro", disk.path)
    pathlib.Path("/sys/fs/ext4", os.path.basename(device_of(server, "SOURCE")), "trigger_fs_error").write_text("test")
    try:
        yield
    finally:
        server.machine.end()
        run("umount", disk.path)
        run("mount", "-o", "loop", disk.image, disk.path)


@contextlib.contextmanager
def without_descriptors(server):
    pid = process_of(server).pid
    before = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, before[1]))
    try:
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            resource.prlimit(pid, resource.RLIMIT_NOFILE, before)


@contextlib.contextmanager
def failing_reads(server):
    """strace makes the calls fail. The node ends if that lasts."""
    words = ["strace", "-f", "-qq", "-o", "/dev/null", "--trace=pread64,preadv2", "--inject=pread64,preadv2:error=EIO"]
    with subprocess.Popen([*words, "-p", str(process_of(server).pid)]) as tracer:
        try:
            yield
        finally:
            tracer.terminate()


@contextlib.contextmanager
def at_another_address(server):
    """The node keeps running, and listens at the old one."""
    old, new = server.machine.address, server.machine.address.rsplit(".", 1)[0] + ".99"
    server.machine.set_address(new)
    try:
        yield
    finally:
        server.machine.set_address(old)


def cut_from_previous(server):
    previous = ipaddress.ip_address(server.machine.address) - 1
    return dropping(server, f"ip saddr {previous}", ["input"])


# The fault, and what `doctor` says about it.
FAULTS = {
    "frozen": (frozen, "disk hangs"),
    "reads-hang": (lambda server: throttled(server, "read_bps", 2), "disk hangs"),
    "slow-disk": (lambda server: throttled(server, "write_iops", 10), "very slow"),
    "closed-port": (lambda server: dropping(server, f"tcp dport {PORT}", ["input"]), "accepts no connections"),
    "large-packets": (lambda server: dropping(server, "ip length > 1400"), "loses or delays packets"),
    "loss": (lambda server: dropping(server, "numgen random mod 100 < 20"), "loses or delays packets"),
    "flapping": (lambda server: repeatedly(lambda: dropping(server, "")), "loses or delays packets"),
    "paused": (lambda server: repeatedly(lambda: paused(server)), "is paused"),
    "descriptors": (without_descriptors, "descriptors|open files"),
    "read-only": (read_only, "[Rr]ead-only|returns errors"),
    "starved": (lambda server: limited(server, "cpu", "cpu.cfs_quota_us", "5000", "-1"), "processor time"),
    "read-errors": (failing_reads, "returns errors|Input/output error"),
    "address": (at_another_address, "is dead"),
    "broken-link": (cut_from_previous, "cannot reach each other"),
}


def is_ready(server):
    with contextlib.closing(http.client.HTTPConnection(server.http, timeout=5)) as connection:
        try:
            connection.request("GET", "/_/ready")
            return connection.getresponse().status == 200
        except OSError:
            return False


def rates(site, after=0):
    time.sleep(after)
    before = [load.progress() for load in site.loads]
    time.sleep(RATE_SECONDS)
    return [(load.progress() - files) / RATE_SECONDS for load, files in zip(site.loads, before)]


def is_named(site, server, cause):
    findings = json.loads(run(*site.command, "--json", "doctor", check=False).stdout or "{}").get("findings", [])
    return any(re.search(f"{server.name}.*({cause})", finding["message"]) for finding in findings)


def try_fault(site, name, strict):
    """Returns whether the limits of --strict were met."""
    *sound, victim = site.servers
    fault, cause = FAULTS[name]
    until(f"{victim.name} leads nothing", lambda: site.nodes()[victim.nodes[0]]["leads"] > 0)
    usual = rates(site) if strict else []
    with fault(victim), concurrent.futures.ThreadPoolExecutor() as pool:
        measuring = pool.submit(rates, site, RECOVERED_AFTER) if strict else None
        named = until(f"{name}: doctor does not name the cause", lambda: is_named(site, victim, cause))
        shares = [now / before for now, before in zip(measuring.result(), usual)] if strict else []
        # Both ends of a broken link serve through the third machine.
        until(f"{name}: its readiness is wrong", lambda: is_ready(victim) == (name == "broken-link"))
        until(f"{name}: a sound machine is not ready", lambda: all(map(is_ready, sound)))
        site.end_phase(f"{name}: named after {named:.0f} s" + "".join(
            f"; {load.name} at {share:.0%} of {rate:.1f} files/s" for load, share, rate in zip(site.loads, shares, usual)))
    # As its service manager would.
    if process_of(victim).poll() is not None:
        victim.switch_on()
    site.await_nodes()
    until(f"{name}: the machine does not become ready again", lambda: is_ready(victim))
    return named <= NAMED_WITHIN and all(share >= 0.5 for share in shares)


def main(programs, names, strict):
    disks = {name: (4,) for name in ("alpha", "beta", "gamma")}
    with three_servers(programs, disks, SECONDS_PER_FAULT * len(names)) as (servers, mount_point, cleanup):
        site = Site(servers, programs, contacts=2)
        site.await_nodes()
        site.vortex("mkdir", "/load")
        start_loads(site, mount_point, cleanup)
        late = []
        for number, name in enumerate(names):
            # Otherwise each return would take twice as long as the one before.
            if number > 0:
                servers[-1].switch_off()
                servers[-1].switch_on()
                site.await_nodes()
            if not try_fault(site, name, strict):
                late.append(name)
        end_loads(site)
        expect(not (strict and late), f"too slow with {late}")


if __name__ == "__main__":
    chosen = [word for word in sys.argv[2:] if word != "--strict"]
    if len(sys.argv) < 2 or set(chosen) - set(FAULTS):
        sys.exit(f"{__doc__}\n\nfaults: {' '.join(FAULTS)}")
    main(os.path.abspath(sys.argv[1]), chosen or list(FAULTS), "--strict" in sys.argv)
