"""Corner cases of POSIX in a mount, most of which xfstests has found. A part of mount_test.py."""

import ctypes
import errno
import fcntl
import os
import stat
import struct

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
    expect(read(there + "/largest") == b"kept", "what was written before")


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


def check(here, there):
    """The arguments are a new directory in two mounts."""
    os.mkdir(here)
    for part in (removed_while_open, dots, positions, distant_times, too_large, unlocked_by_close):
        part(here, there)
