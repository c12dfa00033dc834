"""Corner cases of POSIX in a mount, most of which xfstests has found. A part of mount_test.py."""

import ctypes
import errno
import fcntl
import os
import stat
import struct

from mount_programs import KEEP_SIZE, PUNCH_HOLE, allocate
from mounts import expect, fails, read, write


def removed_while_open(here, _there):
    """Not only regular files can be used after they were removed or replaced."""
    os.mkfifo(here + "/fifo", 0o600)
    os.mkdir(here + "/removed", 0o700)
    os.mkdir(here + "/replaced", 0o700)
    os.mkdir(here + "/new")
    opened = [os.open(here + "/fifo", os.O_RDWR), os.open(here + "/removed", os.O_RDONLY), os.open(here + "/replaced", os.O_RDONLY)]
    os.unlink(here + "/fifo")
    os.rmdir(here + "/removed")
    os.rename(here + "/new", here + "/replaced")
    found = [(about.st_mode, about.st_nlink) for about in map(os.fstat, opened)]
    expect(found == [(stat.S_IFIFO | 0o600, 0), (stat.S_IFDIR | 0o700, 0), (stat.S_IFDIR | 0o700, 0)], f"removed inodes: {found}")
    for file in opened:
        os.close(file)


def entries(directory):
    """The next names of an open directory with their inode numbers, including the dots that Python leaves out."""
    room = ctypes.create_string_buffer(4096)
    size = ctypes.CDLL(None, use_errno=True).getdents64(directory, room, ctypes.c_size_t(len(room)))
    expect(size >= 0, f"getdents64: {os.strerror(ctypes.get_errno())}")
    at, found = 0, {}
    while at < size:
        number, _, length = struct.unpack_from("QqH", room, at)
        found[room.raw[at + 19:at + length].split(b"\0")[0].decode()] = number
        at += length
    return found


def dots(here, _there):
    os.mkdir(here + "/dots")
    directory = os.open(here + "/dots", os.O_RDONLY)
    expect(entries(directory) == {".": os.fstat(directory).st_ino, "..": os.stat(here).st_ino}, "the inodes of . and ..")
    os.close(directory)


def distant_times(here, _there):
    """Times that cannot be stored become the nearest ones that can."""
    write(here + "/distant", b"")
    os.utime(here + "/distant", (-10**11, 10**11))
    about = os.stat(here + "/distant")
    expect(about.st_atime < -9 * 10**9 and about.st_mtime > 9 * 10**9, f"the years 1677 and 2262: {about}")


def too_large(here, there):
    """A change beyond the largest size fails at once, and the others are stored."""
    with open(here + "/largest", "wb", buffering=0) as file:
        file.write(b"kept")
        fails(errno.EFBIG, os.pwrite, file.fileno(), b"x", 1 << 62)
        fails(errno.EFBIG, os.ftruncate, file.fileno(), (1 << 62) + 1)
        fails(errno.EFBIG, os.posix_fallocate, file.fileno(), 1 << 62, 1)
        write(here + "/source", bytes(100_000))
        with open(here + "/source", "rb") as source:
            fails(errno.EFBIG, os.copy_file_range, source.fileno(), file.fileno(), 100_000, 0, (1 << 62) - 1)
    expect(read(there + "/largest") == b"kept", "what was written before")


def largest_attributes(here, there):
    """The largest value that Linux allows, on a directory and on a file in it that has many small changes."""
    value, content = os.urandom(65_536), bytearray(os.urandom(1_000_000))
    os.mkdir(here + "/long")
    os.setxattr(here + "/long", "user.long", value)
    write(here + "/long/file", content)
    os.setxattr(here + "/long/file", "user.long", value)
    fails(errno.ENOSPC, os.setxattr, here + "/long/file", "user.more", bytes(5000))
    with open(here + "/long/file", "r+b", buffering=0) as file:
        for offset in range(0, 800_000, 100_000):
            content[offset:offset + 20_000] = os.urandom(20_000)
            os.pwrite(file.fileno(), content[offset:offset + 20_000], offset)
            os.fsync(file.fileno())
    os.rename(here + "/long/file", here + "/long/renamed")
    expect(os.listdir(there + "/long") == ["renamed"] and read(there + "/long/renamed") == content, "a file with long attributes")
    expect(all(os.getxattr(there + name, "user.long") == value for name in ("/long", "/long/renamed")), "values of 64 KiB")


def renamed_directory(here, there):
    os.mkdir(here + "/before")
    before = os.stat(here + "/before")
    os.rename(here + "/before", here + "/after")
    after = os.stat(there + "/after")
    expect(after.st_ctime_ns > before.st_ctime_ns and after.st_mtime_ns == before.st_mtime_ns, "the times of a renamed directory")


def unlocked_by_close(here, _there):
    for _ in range(100):
        with open(here + "/closed", "ab") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def positions(here, _there):
    """In a directory that does not change, a position means the same after a rewind, and for another descriptor."""
    os.mkdir(here + "/positions")
    for i in range(300):
        os.mkfifo(f"{here}/positions/{i}")
    first, second = (os.open(here + "/positions", os.O_RDONLY) for _ in range(2))
    entries(first)
    position = os.lseek(first, 0, os.SEEK_CUR)
    following = entries(first)
    os.lseek(second, position, os.SEEK_SET)
    expect(following and following.keys() & entries(second).keys(), "the same names behind a position")
    for directory in (first, second):
        os.close(directory)


def divided_chunk(cluster, here, there):
    """A compressed chunk that many holes divide is not fetched again for each of its parts."""
    def sent():
        lines = (line.split() for node in (1, 2, 3) for line in cluster.run("metrics", node=node).splitlines())
        return sum(float(line[-1]) for line in lines if line and line[0].startswith(b"vortex_net_sent_bytes_total"))

    content = bytearray(b"".join(os.urandom(100) * 3 for _ in range(10_000)))
    write(here + "/divided", content)
    with open(here + "/divided", "r+b") as file:
        for offset in range(0, len(content), 15_000):
            allocate(file.fileno(), KEEP_SIZE | PUNCH_HOLE, offset, 5000)
            content[offset:offset + 5000] = bytes(5000)
    before = sent()
    expect(read(there + "/divided") == content, "a file with 200 holes")
    needed = sent() - before
    expect(0 < needed < 20 * len(content), f"{needed} bytes were sent for a file of {len(content)}")
    # A member reads the parts for a key that may not read everything.
    reader = cluster.json("key", "create", "r:/divided")["key"]
    expect(cluster.run("cat", "/divided", "--key", reader) == content, "the same file with a restricted key")


def check(here, there):
    """The arguments are a new directory in two mounts."""
    os.mkdir(here)
    for part in (removed_while_open, dots, positions, distant_times, too_large, largest_attributes, renamed_directory,
                 unlocked_by_close):
        part(here, there)
