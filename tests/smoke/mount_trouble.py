#!/usr/bin/env python3
"""What programs notice in a mount when nodes die, no node answers, or the mount's process is killed: checks it, and prints
how long it takes. Needs root. mount_test.py and full_disk_test.py run the parts that are quick.

usage: mount_trouble.py PROGRAMS [dies] [silent] [away] [waits] [killed] [sqlite]   (default: all)
"""

import concurrent.futures
import contextlib
import errno
import fcntl
import os
import re
import signal
import sqlite3
import subprocess
import sys
import threading
import time

import mount_programs
from cluster import WAIT_SECONDS, Cluster, CommandFailed, until
from mounts import expect, fails, kill_mount, mounted, read, write

WORKERS = 4
OUTAGE_SECONDS = 8
LONG_OUTAGE_SECONDS = 75

# Holds a lock, and has written to the file. Then it waits in fsync(), once it reads a line.
HOLDER = """
import fcntl, os, signal, sys
signal.signal(signal.SIGINT, signal.SIG_DFL)
file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
fcntl.lockf(file, fcntl.LOCK_EX)
print(flush=True)
sys.stdin.readline()
os.write(file, b"locked")
os.fsync(file)
"""
LOCKER = "import fcntl, sys; print(flush=True); fcntl.flock(int(sys.argv[1]), fcntl.LOCK_SH)"


def seconds_of(call, *arguments):
    began = time.monotonic()
    call(*arguments)
    return time.monotonic() - began


def pids(cluster, *indexes):
    return [node["pid"] for node in cluster.json("dev", "status")["nodes"] if node["index"] in indexes]


@contextlib.contextmanager
def paused(nodes):
    """The nodes are silent, like machines without power or network: their connections are not closed."""
    for node in nodes:
        os.kill(node, signal.SIGSTOP)
    try:
        until("nodes do not stop", lambda: all(b"\nState:\tT" in read(f"/proc/{node}/status") for node in nodes))
        yield
    finally:
        for node in nodes:
            os.kill(node, signal.SIGCONT)


@contextlib.contextmanager
def holding(path):
    with subprocess.Popen([sys.executable, "-c", HOLDER, path], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as holder:
        try:
            expect(holder.stdout.readline() == b"\n", "a program that holds a lock")
            yield holder
        finally:
            holder.kill()


def work(here, there, stop, progress):
    """Uses all kinds of calls until it is stopped. Returns the number of rounds and the duration of the longest call."""
    rounds, longest = 0, 0

    def timed(call, *arguments):
        nonlocal longest
        began = time.monotonic()
        result = call(*arguments)
        longest = max(longest, time.monotonic() - began)
        return result

    while not stop.wait(0.02):
        rounds += 1
        directory, content = f"/{threading.get_native_id()}-{rounds}", os.urandom((100, 300_000)[rounds % 2])
        timed(os.mkdir, here + directory)
        file = timed(os.open, here + directory + "/new", os.O_RDWR | os.O_CREAT)
        timed(fcntl.flock, file, fcntl.LOCK_EX)
        timed(os.write, file, content)
        timed(os.fsync, file)
        timed(os.close, file)
        timed(os.rename, here + directory + "/new", here + directory + "/done")
        expect(timed(os.listdir, there + directory) == ["done"], "a renamed file")
        expect(timed(read, there + directory + "/done") == content, "the content in the other mount")
        # Enough for the mount to buffer some.
        names = [f"{directory}/{number}" for number in range(12 if rounds % 4 == 0 else 0)]
        for name in names:
            timed(write, here + name, name.encode())
        for name in reversed(names):
            expect(timed(read, there + name) == name.encode(), "a new file in the other mount")
            timed(os.unlink, here + name)
        timed(os.unlink, here + directory + "/done")
        timed(os.rmdir, here + directory)
        progress.set()
    return rounds, longest


def wait_for_rounds(workers):
    """Until each has finished two more rounds, the second of which began after this call, or has failed."""
    for _ in range(2):
        for progress in workers.values():
            progress.clear()
        until("a program makes no progress", lambda: all(progress.is_set() or worker.done() for worker, progress in workers.items()))


def node_dies(cluster, here, there, index, silently):
    """No call fails while a node is away, or when it returns."""
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(WORKERS) as pool:
        workers = {pool.submit(work, here, there, stop, progress): progress for progress in (threading.Event() for _ in range(WORKERS))}
        try:
            wait_for_rounds(workers)
            with paused(pids(cluster, index)) if silently else contextlib.nullcontext():
                if not silently:
                    cluster.run("dev", "kill", str(index))
                time.sleep(OUTAGE_SECONDS)
            if not silently:
                cluster.run("dev", "start", str(index))
            cluster.wait_healthy()
            wait_for_rounds(workers)
        finally:
            stop.set()
    rounds, longest = zip(*(worker.result() for worker in workers))
    print(f"node {index} {'is silent' if silently else 'is killed'}: {sum(rounds)} rounds without an error, "
          f"the longest call took {max(longest):.2f} s", flush=True)


def calls_time_out(cluster, directory, timeout):
    """While no node answers, calls fail after the timeout. What was written just before is stored later."""
    with contextlib.ExitStack() as stack:
        # On a busy machine, a short timeout may end calls while the nodes work.
        succeeds(lambda: stack.enter_context(mounted(cluster, directory, "--timeout", str(timeout))))
        nodes = pids(cluster, 1, 2, 3)
        file = succeeds(os.open, directory + "/away", os.O_RDWR | os.O_CREAT)
        succeeds(os.pwrite, file, b"kept", 0)
        with paused(nodes):
            failed = seconds_of(fails, errno.ETIMEDOUT, os.mkdir, directory + "/late")
        resumed = seconds_of(succeeds, os.fsync, file)
        os.close(file)
        expect(cluster.run("cat", "/away") == b"kept", "what was written before no node answered")
    print(f"no node answers: ETIMEDOUT after {failed:.2f} s (--timeout {timeout}); fsync succeeds {resumed:.2f} s after they are back",
          flush=True)


def waits_for_mount(program):
    expect(program.poll() is None, "a program that waits")
    return re.search(rb"request_wait_answer|fuse", read(f"/proc/{program.pid}/wchan"))


def calls_are_ended(cluster, directory):
    """While no node answers, programs wait for longer than a test, but end by Ctrl-C and by a forced unmount."""
    with mounted(cluster, directory + "-patient") as patient, holding(patient + "/held") as holder, \
            mounted(cluster, directory):
        inside = os.open(directory, os.O_RDONLY)
        write(patient + "/unheld", b"")
        unheld = os.open(patient + "/unheld", os.O_RDONLY)
        with paused(pids(cluster, 1, 2, 3)):
            waiting = subprocess.Popen(["mkdir", f"/proc/self/fd/{inside}/waits"], pass_fds=[inside], stderr=subprocess.DEVNULL)
            os.close(inside)
            locker = subprocess.Popen([sys.executable, "-c", LOCKER, str(unheld)], pass_fds=[unheld], stdout=subprocess.PIPE)
            locker.stdout.readline()
            holder.stdin.write(b"\n")
            until("programs do not wait for the mount", lambda: all(map(waits_for_mount, (waiting, holder, locker))))
            locker.terminate()
            locker.communicate(timeout=WAIT_SECONDS)
            unmounted = seconds_of(lambda: (cluster.run("unmount", "--force", directory), waiting.wait(WAIT_SECONDS)))
            expect(waiting.returncode == 1, "a call that fails after a forced unmount")
            holder.send_signal(signal.SIGINT)
            ended = seconds_of(holder.wait, WAIT_SECONDS)
        os.close(unheld)
        with holding(patient + "/held"):
            pass  # the lock of the killed program was released
    print(f"no node answers: Ctrl-C takes {ended:.2f} s, a forced unmount {unmounted:.2f} s", flush=True)


def calls_wait(cluster, directory):
    """By default, a database waits out an outage that is longer than the timeouts of requests and of sessions."""
    with mounted(cluster, directory), concurrent.futures.ThreadPoolExecutor(1) as pool, \
            contextlib.closing(sqlite3.connect(directory + "/waits.db", check_same_thread=False)) as base:
        base.execute("create table log (line)")
        base.execute("insert into log values (1)")
        with paused(pids(cluster, 1, 2, 3)):
            commit = pool.submit(base.commit)
            expect(not concurrent.futures.wait([commit], LONG_OUTAGE_SECONDS).done, "a commit that waits")
        resumed = seconds_of(commit.result)
        expect(base.execute("select count(*) from log").fetchone() == (1,), "the row")
    print(f"no node answers for {LONG_OUTAGE_SECONDS} s: SQLite commits {resumed:.2f} s after they are back", flush=True)


def nodes_away(cluster, directory, timeout):
    calls_are_ended(cluster, directory)
    calls_time_out(cluster, directory, timeout)


def succeeds(call, *arguments):
    """Repeats a call while it times out."""
    began = time.monotonic()
    while True:
        try:
            return call(*arguments)
        except (TimeoutError, CommandFailed):
            if time.monotonic() > began + WAIT_SECONDS:
                raise


def mount_killed(cluster, here, there):
    """The directory can be mounted again at once, and another mount gets the locks."""
    with holding(here + "/orphan"), open(there + "/orphan", "r+b") as file:
        fails(errno.EAGAIN, fcntl.lockf, file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        began = time.monotonic()
        kill_mount(here)
        again = seconds_of(lambda: (cluster.run("mount", here), os.stat(here + "/orphan")))
        fcntl.lockf(file, fcntl.LOCK_EX)
        print(f"the mount is killed: mounted again in {again:.2f} s, its lock is released after {time.monotonic() - began:.1f} s",
              flush=True)


def cluster_full(cluster, directory):
    """In a cluster that is full, each file is either stored, or one of its calls fails with ENOSPC."""
    try:
        with mounted(cluster, directory):
            for size, syncs in ((4_000_000, True), (4_000_000, False), (150_000_000, False)):
                print(f"full: {size} bytes{', fsync' if syncs else ''}: ENOSPC from {fill(cluster, directory, size, syncs)}", flush=True)
    except CommandFailed as failure:
        if "cannot mount at" not in str(failure) and "FUSE is not available" not in str(failure):
            raise
        print(f"skipped: {failure}")


def fill(cluster, directory, size, syncs):
    """Writes files until a call fails, and returns its name. Then it removes them."""
    for number in range(100):
        name, part, failures = f"/filling-{number}", os.urandom(1_000_000), []
        try:
            file = os.open(directory + name, os.O_WRONLY | os.O_CREAT)
            calls = [(os.write, os.urandom(8) + part[8:]) for _ in range(size // len(part))] + [(os.fsync,)] * syncs + [(os.close,)]
        except OSError as error:
            # Names are refused, too, while the disks are nearly full.
            expect(error.errno == errno.ENOSPC, f"ENOSPC from open, not {error}")
            calls, failures = [], ["open"]
        for call, *arguments in calls:
            try:
                if not failures or call is os.close:
                    call(file, *arguments)
            except OSError as error:
                expect(error.errno == errno.ENOSPC, f"ENOSPC from {call.__name__}, not {error}")
                failures.append(call.__name__)
        if failures:
            for written in range(number + bool(calls)):
                os.unlink(f"{directory}/filling-{written}")
            return failures[0]
        expect(len(cluster.run("cat", name)) == size, "a file that was written without an error")
    raise AssertionError("the cluster does not become full")


def main(programs, *parts):
    parts = parts or ("dies", "silent", "away", "waits", "killed", "sqlite")
    with Cluster(programs, 3, transport="plain") as cluster, \
            mounted(cluster, cluster.file("one")) as one, mounted(cluster, cluster.file("two")) as two:
        cluster.wait_healthy()
        for part in ("dies", "silent"):
            for index in (1, 2, 3) if part in parts else ():
                node_dies(cluster, one, two, index, part == "silent")
        if "away" in parts:
            nodes_away(cluster, cluster.file("three"), timeout=30)
        if "waits" in parts:
            calls_wait(cluster, cluster.file("three"))
        if "killed" in parts:
            mount_killed(cluster, one, two)
        for journal in ("delete", "wal") if "sqlite" in parts else ():
            count = mount_programs.sqlite_killed(one, two, 20, journal)
            print(f"SQLite, journal {journal}: intact after 20 kills of the writer, {count} transactions", flush=True)
            count = mount_programs.sqlite_killed(one, two, 2, journal, lambda: (kill_mount(one), cluster.run("mount", one)))
            print(f"SQLite, journal {journal}: intact after 2 kills of the mount, {count} transactions", flush=True)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(*sys.argv[1:])
