"""Programs that use a mount while something is killed. A part of mount_test.py and of mount_trouble.py."""

import contextlib
import ctypes
import mmap
import os
import random
import shutil
import sqlite3
import subprocess
import sys

from mounts import expect, kill_mount, mounted, read, write

FILE_MAX = 300_000  # small files are stored with their inodes, larger ones in chunks
KEEP_SIZE, PUNCH_HOLE = 1, 2

# Moves money between accounts for ever, and prints the number of each transaction that it has committed.
SQLITE_WRITER = """
import os, random, sqlite3, sys
base = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=300)
base.execute("pragma journal_mode=" + sys.argv[2])
base.execute("pragma synchronous=full")
base.execute("pragma cache_size=5")  # pages are written before the commit
while True:
    base.execute("begin immediate")
    for change in (7, -7) * 5:
        base.execute("update accounts set money = money + ?, note = ? where id = ?", (change, os.urandom(900), random.randrange(200)))
    number = base.execute("insert into log(note) values (?)", (os.urandom(100),)).lastrowid
    base.execute("commit")
    print(number, flush=True)
"""

# The index of the log is stored with the first of two rows. Closing it would release the locks of SQLite.
WAL_WRITER = """
import os, sqlite3, sys
base = sqlite3.connect(sys.argv[1], isolation_level=None)
base.executescript("pragma journal_mode=wal; pragma synchronous=full; create table log(id); insert into log values (1)")
os.fsync(os.open(sys.argv[1] + "-shm", os.O_RDWR))
base.execute("insert into log values (2)")
print(flush=True)
sys.stdin.readline()
"""
WAL_READER = """
import sqlite3, sys
print(*sqlite3.connect(sys.argv[1], timeout=300).execute("select count(*) from log").fetchone())
"""


def allocate(file, mode, offset, length):
    done = ctypes.CDLL(None, use_errno=True).fallocate(file, mode, ctypes.c_int64(offset), ctypes.c_int64(length))
    expect(done == 0, f"fallocate: {os.strerror(ctypes.get_errno())}")


def change_at_random(dice, file):
    """Makes the same change for the same state of the dice. Returns what the change has read."""
    size = os.fstat(file).st_size
    offset, length = dice.randrange(FILE_MAX), dice.randrange(1, dice.choice((100, 5000, 70_000)))
    kind = dice.choice(("write", "write", "read", "map", "truncate", "punch", "extend", "copy", "sync", "forget"))
    if kind == "write":
        os.pwrite(file, dice.randbytes(length), offset)
    elif kind == "truncate":
        os.ftruncate(file, dice.choice((offset, length)))
    elif kind == "punch":
        allocate(file, KEEP_SIZE | PUNCH_HOLE, offset, length)
    elif kind == "extend":
        allocate(file, 0, offset, length)
    elif kind == "sync":
        os.fsync(file)
    elif kind == "forget":
        os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)  # so that reads reach the mount
    elif kind == "map" and size > 0:
        with mmap.mmap(file, size) as pages:
            part = slice(offset % size, min(size, offset % size + length))
            old, pages[part] = pages[part], dice.randbytes(part.stop - part.start)
            pages.flush()
            return old
    elif kind == "copy" and size > 1:
        middle = 1 + offset % (size - 1)
        left = min(length, middle)
        while left > 0:
            left -= os.copy_file_range(file, file, left, middle - left, middle + length - left)
    return os.pread(file, length, offset)


def random_operations(cluster, here, there, count=600):
    """The same random operations on a local file and in the mount have the same results, also while a node dies."""
    cluster.wait_healthy()  # the other two nodes must work
    paths = (cluster.file("random"), here + "/random")
    dice = [random.Random(22) for _ in paths]
    for turn in range(6):
        files = [os.open(path, os.O_RDWR | os.O_CREAT) for path in paths]
        for step in range(count // 6):
            if step == 50 and turn in (1, 4):
                cluster.run("dev", "kill" if turn == 1 else "start", "3")
            local, remote = map(change_at_random, dice, files)
            expect(local == remote, f"the same bytes in step {step} of turn {turn}")
        for file in files:
            os.close(file)
        expect(read(there + "/random") == read(paths[0]), f"the same file in the other mount after turn {turn}")
    cluster.wait_healthy()


def sqlite_killed(here, there, rounds, journal="delete", kill=None):
    """A program is killed while it commits, or `kill` is called first. In the other mount, the database is intact and has
    all that was committed. Returns the number of transactions."""
    name = f"/{journal}-{os.urandom(4).hex()}.sqlite"
    with contextlib.closing(sqlite3.connect(here + name)) as base, base:
        base.execute("create table accounts(id integer primary key, money, note)")
        base.execute("create table log(id integer primary key, note)")
        base.execute("create index notes on log(note)")
        base.executemany("insert into accounts values (?, 0, ?)", [(i, bytes(900)) for i in range(200)])
    for _ in range(rounds):
        with subprocess.Popen([sys.executable, "-c", SQLITE_WRITER, here + name, journal], stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL if kill else None) as writer:
            try:
                committed = [int(writer.stdout.readline()) for _ in range(random.randrange(3, 20))]
                with contextlib.suppress(subprocess.TimeoutExpired):
                    writer.wait(random.random() / 50)
                if kill:
                    kill()
            finally:
                writer.kill()
            committed += map(int, writer.stdout.read().split())
        with contextlib.closing(sqlite3.connect(there + name, timeout=300)) as base:
            expect(base.execute("pragma integrity_check").fetchall() == [("ok",)], "an intact database")
            expect(base.execute("select sum(money) from accounts").fetchone() == (0,), "whole transactions only")
            (count,) = base.execute("select count(*) from log").fetchone()
            expect(count - committed[-1] in (0, 1), f"{committed[-1]} transactions, not {count}")
    return count


def open_after_kill(cluster, directory, there):
    """Kills a mount in which a database is open in WAL mode, and opens that in another one at once. Returns a function
    that waits for the result, which takes until the locks of the killed mount are gone."""
    with mounted(cluster, directory), subprocess.Popen([sys.executable, "-c", WAL_WRITER, directory + "/orphan.sqlite"],
                                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
        try:
            expect(writer.stdout.readline() == b"\n", "two commits")
            kill_mount(directory)
        finally:
            writer.kill()
    reader = subprocess.Popen([sys.executable, "-c", WAL_READER, there + "/orphan.sqlite"], stdout=subprocess.PIPE)

    def check():
        rows = reader.communicate()[0]
        expect(rows == b"2\n", f"both commits after the mount was killed, not {rows}")

    return check


def rsync_twice(here, there, source):
    """After rsync has copied a tree, and again after it has copied changes, it finds no difference in the other mount."""
    if not shutil.which("rsync"):
        print("skipped: rsync is not installed")
        return
    for i in range(60):
        os.makedirs(f"{source}/{i % 4}/{i % 3}", exist_ok=True)
        write(f"{source}/{i % 4}/{i % 3}/{i}", os.urandom(i * i * 40))
        os.chmod(f"{source}/{i % 4}/{i % 3}/{i}", 0o600 + i)
    os.symlink("0/0/12", source + "/symbolic")
    os.link(source + "/1/1/1", source + "/hard")
    os.mkfifo(source + "/fifo")
    rsync = ["rsync", "-aH", "--delete", "--modify-window=-1"]
    subprocess.run([*rsync, source, here + "/rsync"], check=True)
    write(source + "/3/2/59", b"more", "ab")
    shutil.rmtree(source + "/2")
    subprocess.run([*rsync, source, here + "/rsync"], check=True)
    found = subprocess.run([*rsync, "--dry-run", "--checksum", "--itemize-changes", source, there + "/rsync"], check=True,
                           stdout=subprocess.PIPE)
    expect(found.stdout == b"", f"no difference: {found.stdout.decode()}")
