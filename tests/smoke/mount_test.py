#!/usr/bin/env python3
"""A cluster of real processes, mounted twice: what programs do with files works as on a local disk, both mounts show the
same, and calls go on while a node dies. Skipped where FUSE is not available.

usage: mount_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import ctypes
import errno
import fcntl
import hashlib
import mmap
import os
import random
import re
import shutil
import stat
import struct
import subprocess
import sys
import time

import mount_bursts
import mount_corners
import mount_kills
import mount_programs
import mount_trouble
from cluster import Cluster, CommandFailed, until
from mounts import expect, fails, kill_mount, read, write

SKIPPED = 77


def names(here):
    os.mkdir(here + "/d")
    fails(errno.EEXIST, os.mkdir, here + "/d")
    write(here + "/d/a", b"one")
    fails(errno.EEXIST, os.open, here + "/d/a", os.O_CREAT | os.O_EXCL)
    fails(errno.ENOTEMPTY, os.rmdir, here + "/d")
    fails(errno.ENOTDIR, os.listdir, here + "/d/a")
    fails(errno.ENAMETOOLONG, os.mkdir, here + "/" + "n" * 256)
    os.mkdir(here + "/" + "n" * 255)
    os.link(here + "/d/a", here + "/b")
    expect(os.stat(here + "/b").st_nlink == 2 and os.path.samefile(here + "/b", here + "/d/a"), "two names of one file")
    write(here + "/c", b"old")
    os.rename(here + "/b", here + "/c")
    expect(read(here + "/c") == b"one" and sorted(os.listdir(here)) == ["c", "d", "n" * 255], "a replaced file")
    os.symlink("d/a", here + "/link")
    expect(os.readlink(here + "/link") == "d/a" and read(here + "/link") == b"one", "a symbolic link")
    os.mkfifo(here + "/fifo")
    expect(stat.S_ISFIFO(os.stat(here + "/fifo").st_mode), "a fifo")
    odd = bytes(byte for byte in range(1, 256) if byte != ord("/"))
    write(os.fsencode(here) + b"/" + odd, b"odd")
    expect(odd in os.listdir(os.fsencode(here)), "a name with every legal byte")
    os.rename(here + "/d", here + "/e")
    expect(read(here + "/e/a") == b"one", "a file in a renamed directory")


def exchange(here):
    """Two names exchange their files in one step."""
    write(here + "/left", b"1")
    os.mkdir(here + "/right")
    now, same_folder = 2, -100  # RENAME_EXCHANGE, AT_FDCWD
    rename = ctypes.CDLL(None, use_errno=True).renameat2
    done = rename(same_folder, os.fsencode(here + "/left"), same_folder, os.fsencode(here + "/right"), now)
    expect(done == 0 and os.path.isdir(here + "/left") and read(here + "/right") == b"1", f"exchanged names: {ctypes.get_errno()}")
    missing = rename(same_folder, os.fsencode(here + "/left"), same_folder, os.fsencode(here + "/none"), now)
    expect(missing == -1 and ctypes.get_errno() == errno.ENOENT, "names that do not both exist cannot be exchanged")


def attributes(here):
    path = here + "/attributes"
    write(path, b"x")
    os.chmod(path, 0o640)
    os.utime(path, ns=(1_000_000_001, -1_500_000_000))
    about = os.stat(path)
    expect(about.st_mode & 0o7777 == 0o640 and about.st_mtime_ns == -1_500_000_000 and about.st_atime_ns == 1_000_000_001,
           f"mode and times: {about}")
    os.setxattr(path, "user.note", b"cold")
    expect(os.getxattr(path, "user.note") == b"cold" and os.listxattr(path) == ["user.note"], "an extended attribute")
    fails(errno.EEXIST, os.setxattr, path, "user.note", b"", os.XATTR_CREATE)
    os.removexattr(path, "user.note")
    fails(errno.ENODATA, os.getxattr, path, "user.note")
    if os.geteuid() == 0:
        os.chown(path, 12, 34)
        about = os.stat(path)
        expect((about.st_uid, about.st_gid) == (12, 34), "a numeric owner")
    space = os.statvfs(here)
    expect(0 < space.f_bavail <= space.f_blocks, "free space")


def contents(here):
    """Random writes, truncations and reads of a file, compared with a copy in memory."""
    dice = random.Random(5)
    expected = bytearray()
    path = here + "/content"
    file = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
    for _ in range(300):
        offset = dice.randrange(len(expected) + 5000)
        if dice.randrange(8) == 0:
            os.ftruncate(file, offset)
            expected = expected[:offset].ljust(offset, b"\0")
        else:
            part = dice.randbytes(dice.randrange(1, 30_000))
            os.pwrite(file, part, offset)
            expected = expected.ljust(offset, b"\0")
            expected[offset:offset + len(part)] = part
        if dice.randrange(30) == 0:
            os.fsync(file)
        offset = dice.randrange(len(expected) + 1)
        expect(os.pread(file, 9000, offset) == expected[offset:offset + 9000], "the bytes that were written")
    os.unlink(path)
    expect(os.pread(file, len(expected), 0) == expected and os.fstat(file).st_nlink == 0, "a removed file that is still open")
    os.close(file)
    fails(errno.ENOENT, os.stat, path)


def tree(here, there, scratch):
    """A tree of small files and a large one, copied by ordinary programs."""
    os.mkdir(scratch)
    for i in range(300):
        os.makedirs(f"{scratch}/{i % 7}", exist_ok=True)
        write(f"{scratch}/{i % 7}/{i}", os.urandom(i * 13))
    write(scratch + "/large", os.urandom(20_000_000))
    subprocess.run(["cp", "-a", scratch, here + "/tree"], check=True)
    subprocess.run(["diff", "-r", scratch, there + "/tree"], check=True)
    subprocess.run(["rm", "-r", here + "/tree"], check=True)
    # The kernel remembers names for a second.
    expect(not os.path.exists(there + "/tree"), "a tree that the other mount removed is still there")


def two_mounts(here, there):
    """What one mount has closed, the other one opens; what one has created, the other cannot create."""
    for turn in range(40):
        first, second = (here, there) if turn % 2 == 0 else (there, here)
        write(first + "/turns", b"%d" % turn)
        expect(read(second + "/turns") == b"%d" % turn, "the current content")
        os.close(os.open(first + "/lock", os.O_CREAT | os.O_EXCL))
        fails(errno.EEXIST, os.open, second + "/lock", os.O_CREAT | os.O_EXCL)
        os.unlink(second + "/lock")


def renamed_meanwhile(here, there):
    """A directory that a program works in stays usable when another machine renames it."""
    os.mkdir(here + "/working")
    write(here + "/working/file", b"x")
    directory = os.open(here + "/working", os.O_RDONLY)
    try:
        os.rename(there + "/working", there + "/renamed")
        os.chmod(there + "/renamed", 0o711)
        expect(os.fstat(directory).st_mode & 0o777 == 0o711, "the mode of a renamed directory")
        expect(os.listdir(directory) == ["file"], "the names in a renamed directory")
        before = os.fstat(directory).st_mtime_ns
        os.chown(directory, -1, os.getgid())
        expect(os.fstat(directory).st_mtime_ns == before, "chown() keeps the time of modification")
    finally:
        os.close(directory)


def opened_again(here, there):
    """A program that opens a file sees what others have closed, although the kernel has just asked for its size."""
    write(here + "/growing", b"")
    for turn in range(1, 11):
        os.stat(there + "/growing")
        write(here + "/growing", b"%d\n" % turn, "ab")
        expect(read(there + "/growing").count(b"\n") == turn, f"{turn} lines")


def still_open(cluster, here, there):
    """Others see what is written to a file that stays open, and it sees what they do."""
    file = os.open(here + "/open", os.O_CREAT | os.O_RDWR | os.O_APPEND)
    try:
        for turn in range(1, 6):
            os.write(file, b"line\n")
            expect(read(there + "/open") == b"line\n" * turn, f"{turn} lines in the other mount")
        os.write(file, b"more")
        expect(cluster.run("cat", "/open").endswith(b"more"), "the last bytes on the command line")
        os.posix_fallocate(file, 0, 100)
        expect(len(read(there + "/open")) == 100, "the allocated size")
        os.write(file, b"before")
        os.truncate(there + "/open", 4)
    finally:
        os.close(file)
    expect(read(here + "/open") == b"line", "a truncation after the buffered bytes")


def mounted_inside(here, there, scratch):
    """What is mounted inside a mount stays there while another machine changes the directories around it."""
    if os.geteuid() != 0:
        return
    inside = here + "/inside"
    os.mkdir(inside)
    os.mkdir(scratch)
    write(scratch + "/bound", b"1")
    subprocess.run(["mount", "--bind", scratch, inside], check=True)
    try:
        for turn in range(5):
            # A mount keeps directories that are in use, and is told when they change.
            began = time.monotonic()
            while time.monotonic() < began + 1:
                expect(not os.path.exists(f"{here}/next-{turn}"), "a file that does not exist yet")
            write(f"{there}/next-{turn}", b"")
            expect(os.path.exists(f"{here}/next-{turn}"), "a file that the other mount created is missing")
            expect(os.path.exists(inside + "/bound"), "the directory that is mounted inside")
    finally:
        subprocess.run(["umount", inside], check=False)


def locks(here, there):
    """Locks of programs on one mount exclude those on the other."""
    write(here + "/locked", b"0")
    kinds = ((fcntl.flock, ()), (fcntl.lockf, (10, 5)))
    with open(here + "/locked", "r+b") as one, open(there + "/locked", "r+b") as two:
        for lock, where in kinds:
            lock(one, fcntl.LOCK_EX, *where)
            fails(errno.EAGAIN, lock, two, fcntl.LOCK_EX | fcntl.LOCK_NB, *where)
            lock(one, fcntl.LOCK_UN, *where)
            lock(two, fcntl.LOCK_EX | fcntl.LOCK_NB, *where)
            lock(two, fcntl.LOCK_UN, *where)
    # A lock that belongs to an open file ends with it.
    whole = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
    with open(here + "/locked", "r+b") as one, open(there + "/locked", "r+b") as two:
        fcntl.lockf(one, fcntl.LOCK_SH, 10, 5)
        found = struct.unpack("hhqqi4x", fcntl.fcntl(two, fcntl.F_GETLK, whole))
        expect(found[:4] == (fcntl.F_RDLCK, os.SEEK_SET, 5, 10), f"F_GETLK describes the conflicting lock: {found}")
        fcntl.lockf(one, fcntl.LOCK_UN, 10, 5)
        fcntl.fcntl(one, fcntl.F_OFD_SETLK, whole)
        fails(errno.EAGAIN, fcntl.lockf, two, fcntl.LOCK_EX | fcntl.LOCK_NB)
        one.close()
        fcntl.lockf(two, fcntl.LOCK_EX)
    count = ("import fcntl, os, sys\nfile = os.open(sys.argv[1], os.O_RDWR)\nfor _ in range(20):\n"
             " fcntl.flock(file, fcntl.LOCK_EX)\n value = int(os.pread(file, 9, 0))\n os.pwrite(file, b'%d' % (value + 1), 0)\n"
             " fcntl.flock(file, fcntl.LOCK_UN)\n")
    counters = [subprocess.Popen([sys.executable, "-c", count, mount + "/locked"]) for mount in (here, there, here)]
    expect([counter.wait() for counter in counters] == [0, 0, 0], "programs that count under a lock")
    expect(read(there + "/locked") == b"60", f"no lost update: {read(there + '/locked')}")
    # A program that is killed releases its locks, and one that waits can be killed.
    hold = ("import fcntl, sys\nfile = open(sys.argv[1], 'r+b')\nprint('asks', flush=True)\nfcntl.lockf(file, fcntl.LOCK_EX)\n"
            "print('locked', flush=True)\nsys.stdin.read()\n")

    def lock_it(mount):
        program = subprocess.Popen([sys.executable, "-c", hold, mount + "/locked"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        program.stdout.readline()
        return program

    holder = lock_it(here)
    expect(holder.stdout.readline() == b"locked\n", "a lock")
    for program in (lock_it(there), lock_it(here), holder):
        program.kill()
        program.communicate()
    with open(there + "/locked", "r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)


def appends(here, there):
    """Lines that programs on both mounts append to one file."""
    # Most lines cross the end of a page. Two programs keep the file open for long enough to store each write.
    add = """
import os, sys, time
path, number = sys.argv[1], int(sys.argv[2])
kept = open(path, "a+b", buffering=0)
time.sleep(1 if number < 2 else 0)
for i in range(40):
    with open(os.dup(kept.fileno()) if number < 2 else path, "ab", buffering=0) as file:
        file.write(f"{number} {i}".ljust(3000).encode() + b"\\n")
"""
    writers = [subprocess.Popen([sys.executable, "-c", add, mount + "/log", str(number)])
               for number, mount in enumerate((here, there, here, there))]
    expect([writer.wait() for writer in writers] == [0] * 4, "programs that append")
    lines = read(here + "/log").decode().splitlines()
    expect(sorted(lines) == sorted(f"{number} {i}".ljust(3000) for number in range(4) for i in range(40)), "every line once, in one piece")


def appends_beside_pages(cluster, here):
    """Appends bypass the kernel's pages, and behave like other writes all the same."""
    with open(here + "/tail", "a+b", buffering=0) as log, open(here + "/tail", "rb", buffering=0) as reader:
        for line in (b"one\n", b"two\n", b"three\n"):
            log.write(line)
            expect(reader.read() == line, "what was appended to a page that has been read")
        if tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 6):
            with mmap.mmap(log.fileno(), 0) as pages:
                expect(pages[:] == b"one\ntwo\nthree\n", "a shared mapping of a file that is open for appending")
    with open(os.open(here + "/tail", os.O_WRONLY | os.O_APPEND | os.O_DSYNC), "wb", buffering=0) as log:
        log.write(b"synced\n")
        expect(cluster.run("cat", "/tail").endswith(b"synced\n"), "an append with O_DSYNC")
        if os.geteuid() == 0:
            os.chmod(here + "/tail", 0o6777)
            subprocess.run(["echo"], stdout=log, user=65534, check=True)
            expect(os.stat(here + "/tail").st_mode & 0o7777 == 0o777, "an append of another user removes the set-user-ID bit")


def ranges(here):
    """Holes, and copies within the cluster."""
    content = os.urandom(3_000_000)
    with open(here + "/sparse", "wb") as file:
        file.truncate(1 << 40)
        file.seek(1 << 39)
        file.write(content)
    with open(here + "/sparse", "rb") as file, open(here + "/copy", "wb") as copy:
        data = os.lseek(file.fileno(), 0, os.SEEK_DATA)
        hole = os.lseek(file.fileno(), data, os.SEEK_HOLE)
        expect(data <= 1 << 39 and hole >= (1 << 39) + len(content) and hole - data < 20_000_000, f"data from {data} to {hole}")
        expect(os.pread(file.fileno(), len(content), 1 << 39) == content, "the data between holes")
    write(here + "/source", content)
    with open(here + "/source", "rb") as file, open(here + "/copy", "wb") as copy:
        copied = os.copy_file_range(file.fileno(), copy.fileno(), len(content))
        expect(copied == len(content), f"a copy of the whole file: {copied}")
    expect(read(here + "/copy") == content, "the content of the copy")


def by_fstab(cluster, programs, directory):
    """What mount(8) does for a line in /etc/fstab."""
    installed = cluster.file("installed")
    os.mkdir(directory)
    os.makedirs(installed + "/sbin")
    os.symlink(os.path.abspath(programs), installed + "/bin")
    source = os.path.join(os.path.dirname(__file__), "../../tools/mount/mount.vortex")
    helper = shutil.copy(source, installed + "/sbin")
    config = cluster.environment["VORTEX_CONFIG"]
    more = ",noexec,dev,nosymfollow" if os.geteuid() == 0 else ""
    subprocess.run([helper, "none", directory, "-o", f"ro,noatime,sync=close,_netdev,path=/names,config={config}{more}"], check=True)
    expect("c" in os.listdir(directory), "a mounted directory of the cluster")
    fails(errno.EROFS, os.mkdir, directory + "/new")
    with open("/proc/mounts", encoding="utf-8") as mounts:
        expect(any(line.startswith(f"none {directory} ") for line in mounts), "the first field of the line in /etc/fstab")
    if os.geteuid() == 0:
        flags = os.statvfs(directory).f_flag & (os.ST_NOEXEC | os.ST_NODEV | os.ST_NOSUID)
        expect(flags == os.ST_NOEXEC | os.ST_NOSUID, f"the options noexec and dev: {flags}")
        cluster.run("ln", "-s", "c", "/names/planted")
        fails(errno.ELOOP, os.stat, directory + "/planted")
        cluster.run("rm", "/names/planted")
        subprocess.run([helper, "none", directory, "-o", f"rw,nosuid,remount,config={config}"], check=True)
        os.mkdir(directory + "/new")
        subprocess.run([helper, "none", directory, "-o", "remount,ro,user_id=0"], check=True)
        fails(errno.EROFS, os.rmdir, directory + "/new")
    cluster.run("unmount", directory)
    with mount_trouble.paused(mount_trouble.pids(cluster, 1, 2, 3)):
        subprocess.run([helper, "none:/names", directory, "-o", f"_netdev,timeout=1,config={config}"], check=True)
        fails(errno.ETIMEDOUT, os.listdir, directory)
    expect("c" in mount_trouble.succeeds(os.listdir, directory), "a mount that was made before the nodes responded")
    cluster.run("unmount", "--force", directory)


def node_dies(cluster, here):
    """Writes and reads continue, and nothing is lost."""
    cluster.wait_healthy()
    sums = {}
    for i in range(60):
        if i == 20:
            cluster.run("dev", "kill", "2")
        content = os.urandom(50_000 * (i % 5) + 10)
        write(f"{here}/during-{i}", content)
        sums[i] = hashlib.sha256(content).digest()
    cluster.run("dev", "start", "2")
    for i, digest in sums.items():
        expect(hashlib.sha256(read(f"{here}/during-{i}")).digest() == digest, f"file {i}, written while a node died")


def killed(cluster, here):
    """After the mount's process was killed, the same directory can be mounted again."""
    with open("/proc/mounts", encoding="utf-8") as mounts:
        expect(any(here in line for line in mounts), "the mount is listed")
    kill_mount(here)
    cluster.run("mount", here)
    expect(read(here + "/turns") == b"39", "the files after mounting again")


def listed(cluster, *directories):
    """Both mounts are in the list of the cluster."""
    until("vortex mounts does not list the mounts",
          lambda: set(directories) <= {mount["mount_point"] for mount in cluster.json("mounts")["mounts"]})


def main():
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        print("skipped: /dev/fuse is not available")
        return SKIPPED
    begun = time.monotonic()
    with Cluster(sys.argv[1], 3) as cluster:
        one, two = cluster.file("one"), cluster.file("two")
        os.mkdir(one)
        os.mkdir(two)
        try:
            try:
                cluster.run("mount", one)
            except CommandFailed as failure:
                if "cannot mount at" not in str(failure):
                    raise
                print(f"skipped: {failure}")
                return SKIPPED
            cluster.run("mount", two)
            after_kill = mount_programs.open_after_kill(cluster, cluster.file("four"), two)
            for name, part in (("names", lambda: (os.mkdir(one + "/names"), names(one + "/names"))),
                               ("exchanged names", lambda: exchange(one)),
                               ("attributes", lambda: attributes(one)),
                               ("contents", lambda: contents(one)),
                               ("tree", lambda: tree(one, two, cluster.file("tree"))),
                               ("many new files", lambda: mount_bursts.check(cluster, one + "/many", two + "/many")),
                               ("two mounts", lambda: two_mounts(one, two)),
                               ("a renamed directory", lambda: renamed_meanwhile(one, two)),
                               ("files opened again", lambda: opened_again(one, two)),
                               ("files that stay open", lambda: still_open(cluster, one, two)),
                               ("a mount inside", lambda: mounted_inside(one, two, cluster.file("inside"))),
                               ("locks", lambda: locks(one, two)),
                               ("appends", lambda: appends(one, two)),
                               ("appends beside pages", lambda: appends_beside_pages(cluster, one)),
                               ("ranges", lambda: ranges(one)),
                               ("list of mounts", lambda: listed(cluster, one, two)),
                               ("corner cases", lambda: mount_corners.check(one + "/corners", two + "/corners")),
                               ("a divided chunk", lambda: mount_corners.divided_chunk(cluster, one, two)),
                               ("rsync", lambda: mount_programs.rsync_twice(one, two, cluster.file("synced"))),
                               ("SQLite", lambda: mount_programs.sqlite_killed(one, two, rounds=3)),
                               ("SQLite in WAL mode", after_kill),
                               ("a node dies", lambda: node_dies(cluster, one)),
                               ("random operations", lambda: mount_programs.random_operations(cluster, one, two)),
                               ("fstab", lambda: by_fstab(cluster, sys.argv[1], cluster.file("three"))),
                               ("no node answers", lambda: mount_trouble.nodes_away(cluster, cluster.file("three"), timeout=2)),
                               ("the mount is killed", lambda: killed(cluster, one)),
                               ("a busy mount is killed", lambda: mount_kills.check(cluster, one, two, kills=4))):
                part()
                print(f"{time.monotonic() - begun:5.1f} s  {name}", flush=True)
            cluster.run("unmount", two)
            fails(errno.ENOENT, os.stat, two + "/turns")
        finally:
            for mounted in (one, two, cluster.file("three")):
                if os.path.ismount(mounted) or not os.path.exists(mounted):
                    cluster.start("unmount", "--force", mounted).wait()
    return 0


if __name__ == "__main__":
    sys.exit(main())
