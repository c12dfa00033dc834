#!/usr/bin/env python3
"""Two mounts behave like one machine: each call on one sees the call that has just returned on the other, and an open
file stays usable whatever the other does to its name. Nothing here waits or repeats. Skipped without FUSE.

usage: mount_consistency_test.py PROGRAMS [ROUNDS] [PART...]   (default: 150 rounds of all parts)
"""

import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import platform
import random
import signal
import struct
import subprocess
import sys
import threading
import time

from cluster import Cluster, CommandFailed, until
from mounts import expect, fails, mount_processes, mounted, read, write

SKIPPED = 77
USER = 65534
AIO_CALLS = {"x86_64": (206, 207, 208, 209), "aarch64": (0, 1, 4, 2)}  # io_setup, io_destroy, io_getevents, io_submit


def text(number):
    """Its length goes up and down, and now and then it needs chunks."""
    return b"%d " % number * (20_000 if number % 31 == 0 else 1 + number * 7 % 13)


def closed(here, there, rounds):
    """Write and close, then stat and read elsewhere."""
    for number in range(rounds):
        write(here + "/f", text(number))
        expect(os.stat(there + "/f").st_size == len(text(number)), f"round {number}: an old size")
        expect(read(there + "/f") == text(number), f"round {number}: an old content")
        if number % 3 == 0:
            here, there = there, here


def replaced(here, there, rounds):
    """A reader keeps the file that it has opened."""
    write(here + "/f", text(0))
    for number in range(rounds):
        with open(there + "/f", "rb", buffering=0) as reader:
            if number % 5 == 0:
                os.unlink(here + "/f")
                fails(errno.ENOENT, os.stat, there + "/f")
            write(here + "/new", text(number + 1))
            os.rename(here + "/new", here + "/f")
            expect(reader.read() == text(number), f"round {number}: not the file that was opened")
            expect(os.fstat(reader.fileno()).st_nlink == 0, f"round {number}: a replaced file has a name")


def rotated(here, there, rounds):
    """A log is renamed right after it was opened."""
    write(here + "/log", b"")
    for number in range(rounds):
        with open(here + "/log", "ab", buffering=0) as log:
            if number % 2:
                log.write(b"before\n")
            os.rename(there + "/log", there + "/log.1")
            write(there + "/log", b"")
            log.write(b"after\n")
            expect(read(there + "/log.1") == b"before\n" * (number % 2) + b"after\n", f"round {number}: a line is lost")
        expect(read(there + "/log") == b"", f"round {number}: a line is in the new log")


def both_open(here, there, rounds):
    """Neither program closes the file."""
    dice, model = random.Random(1), bytearray()
    files = [os.open(side + "/f", os.O_RDWR | os.O_CREAT) for side in (here, there)]
    for number in range(rounds):
        writer, reader = dice.sample(files, 2)
        if dice.random() < 0.2:
            size = dice.randrange(len(model) + 5000)
            os.ftruncate(writer, size)
            model = model[:size].ljust(size, b"\0")
        else:
            at, piece = dice.randrange(min(len(model), 200_000) + 5000), dice.randbytes(dice.choice((1, 100, 9000)))
            os.pwrite(writer, piece, at)
            model = model.ljust(at, b"\0")
            model[at:at + len(piece)] = piece
        if dice.random() < 0.3:
            expect(os.lseek(reader, 0, os.SEEK_END) == len(model), f"round {number}: an old end")
        expect(os.pread(reader, 300_000, 0) == model, f"round {number}: an old content")
        expect(os.pread(writer, 300_000, 0) == model, f"round {number}: the writer reads something else")
    for file in files:
        os.close(file)


def names(here, there, rounds):
    """Directories, modes, links and extended attributes, also while the reader keeps them under leases."""
    os.makedirs(here + "/0/below")
    write(here + "/0/below/f", b"")
    for number in range(rounds):
        old, new = f"/{number}", f"/{number + 1}"
        for _ in range(12 if number % 10 == 0 else 1):
            os.stat(there + old + "/below/f")
        os.rename(here + old, here + new)
        fails(errno.ENOENT, os.stat, there + old + "/below/f")
        file = new + "/below/f"
        os.chmod(here + file, 0o600 + number % 64)
        expect(os.stat(there + file).st_mode & 0o777 == 0o600 + number % 64, f"round {number}: an old mode")
        os.setxattr(here + file, "user.round", b"%d" % number)
        expect(os.getxattr(there + file, "user.round") == b"%d" % number, f"round {number}: an old attribute")
        os.symlink(str(number), here + "/next")
        os.rename(here + "/next", here + "/link")
        expect(os.readlink(there + "/link") == str(number), f"round {number}: an old link")
        expect(os.stat(there).st_mtime_ns == os.stat(here).st_mtime_ns, f"round {number}: an old time of a directory")


def burst(here, there, rounds):
    """The last of many new files is buffered, and still open."""
    for number in range(max(rounds // 50, 2)):
        os.mkdir(f"{here}/{number}")
        for name in range(20):
            write(f"{here}/{number}/{name}", b"x")
        with open(f"{here}/{number}/last", "wb", buffering=0) as file:
            file.write(text(number))
            changed = os.stat(f"{here}/{number}").st_mtime_ns
            expect(os.stat(f"{there}/{number}").st_mtime_ns == changed, f"round {number}: an old time of a directory")
            expect(read(f"{there}/{number}/last") == text(number), f"round {number}: an old content")


def sweep(here, there, rounds):
    """Many files are removed, renamed and replaced, which the mount buffers, and looked at or written elsewhere."""
    for number in range(rounds // 30 + 1):
        top, other = f"{here}/{number}", f"{there}/{number}"
        os.mkdir(top)
        for index in range(60):
            write(f"{top}/{index}", b"%d" % index)
        for index in range(20):
            os.unlink(f"{top}/{index}")
            os.rename(f"{top}/{index + 20}", f"{top}/{index + 40}")
        write(top + "/draft", b"edited")
        os.rename(top + "/draft", top + "/40")
        if number % 3 == 0:
            expect(not os.path.exists(other + "/19"), f"round {number}: a removed file is found")
        elif number % 3 == 1:
            expect(read(other + "/59") == b"39", f"round {number}: a replaced file is read")
        write(other + "/19", b"again")
        expected = {"19": b"again", "40": b"edited", **{str(index + 20): b"%d" % index for index in range(21, 40)}}
        for seen in (top, other):
            expect({name: read(f"{seen}/{name}") for name in os.listdir(seen)} == expected, f"round {number}: other files")


def locking(here, there, rounds):
    """Programs of one machine share the locks of a file without the cluster, and exclude one elsewhere."""
    write(here + "/counter", b"0")

    def count(top, times, pause):
        with open(top + "/counter", "r+b", buffering=0) as file:
            for _ in range(times):
                fcntl.flock(file, fcntl.LOCK_EX)
                os.pwrite(file.fileno(), b"%d" % (int(os.pread(file.fileno(), 20, 0)) + 1), 0)
                fcntl.flock(file, fcntl.LOCK_UN)
                time.sleep(pause)

    programs = [threading.Thread(target=count, args=arguments)
                for arguments in ((here, rounds, 0), (here, rounds, 0), (there, 3, 0.05))]
    for program in programs:
        program.start()
    for program in programs:
        program.join()
    expect(read(there + "/counter") == b"%d" % (2 * rounds + 3), "an increment is lost")
    write(here + "/ranges", b"")
    with open(here + "/ranges", "r+b") as file, open(there + "/ranges", "r+b") as other:
        for byte in range(0, 10, 2):
            fcntl.lockf(file, fcntl.LOCK_EX, 1, byte)
        fcntl.lockf(other, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 7)
        fails(errno.EAGAIN, fcntl.lockf, other, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 8)


def times(here, there, rounds):
    """Storing a file does not move the time of its last write."""
    for size in 100, 200_000, 5_000_000:
        with open(f"{here}/{size}", "wb", buffering=0) as file:
            file.write(b"x" * size)
            os.fsync(file.fileno())
            file.write(b"y" * size)
            written = os.fstat(file.fileno())
        for side in there, here:
            stored = os.stat(f"{side}/{size}")
            expect(stored.st_mtime_ns == written.st_mtime_ns, f"another time of modification for {size} bytes")
            expect(stored.st_ctime_ns == written.st_ctime_ns, f"another time of change for {size} bytes")
    os.link(here + "/100", here + "/link")
    linked = os.stat(there + "/100").st_ctime_ns
    os.rename(here + "/100", here + "/renamed")
    expect(all(os.stat(side + "/renamed").st_ctime_ns > linked for side in (here, there)), "a rename changes no time")


def lock_file(here, there, rounds):
    """Opening with O_CREAT succeeds however often others create and remove the name meanwhile."""
    errors = []

    def create_and_remove(side):
        for _ in range(4 * rounds):
            try:
                os.close(os.open(side + "/lock", os.O_RDWR | os.O_CREAT))
            except OSError as error:
                errors.append(error)
            with contextlib.suppress(FileNotFoundError):
                os.unlink(side + "/lock")

    threads = [threading.Thread(target=create_and_remove, args=(side,)) for side in (here, there)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    expect(not errors, f"{len(errors)} calls failed: {errors[:1]}")


def direct(here, there, rounds):
    """The kernel keeps no page that was read during an asynchronous write with O_DIRECT."""
    size, stop, calls = 640 << 10, threading.Event(), ctypes.CDLL(None)
    if platform.machine() not in AIO_CALLS:
        return
    setup, destroy, get_events, submit = AIO_CALLS[platform.machine()]
    write(here + "/f", bytes(size))

    def keep_reading(file):
        while not stop.is_set():
            os.pread(file, size, 0)

    context, data, event = ctypes.c_ulong(), mmap.mmap(-1, size), ctypes.create_string_buffer(32)
    if calls.syscall(setup, 1, ctypes.byref(context)) != 0:
        print("skipped: this kernel has no asynchronous I/O")
        return
    file, buffered = os.open(here + "/f", os.O_WRONLY | os.O_DIRECT), os.open(here + "/f", os.O_RDONLY)
    address, one = ctypes.addressof(ctypes.c_char.from_buffer(data)), ctypes.c_long(1)
    request = ctypes.create_string_buffer(struct.pack("=16xH2xIQQ24x", 1, file, address, size))
    for number in range(rounds):
        data[:] = bytes([number % 256]) * size
        stop.clear()
        reader = threading.Thread(target=keep_reading, args=(buffered,), daemon=True)
        reader.start()
        expect(calls.syscall(submit, context, one, ctypes.byref(ctypes.pointer(request))) == 1, "io_submit")
        expect(calls.syscall(get_events, context, one, one, event, None) == 1, "io_getevents")
        stop.set()
        reader.join()
        expect(os.pread(buffered, size, 0) == data[:], f"old pages in round {number}")
    calls.syscall(destroy, context)
    os.close(file)
    os.close(buffered)


def sparse(here, there, rounds):
    """Holes take no blocks, and data always does."""
    with open(here + "/f", "wb", buffering=0) as file:
        file.truncate(1 << 30)
        expect(os.stat(there + "/f").st_blocks == 0, "a hole has blocks")
        for number in range(1, rounds // 2):
            os.pwrite(file.fileno(), random.randbytes(100_000), number << 23)
            for top in (here, there):
                used = os.stat(top + "/f").st_blocks * 512
                expect(number * 100_000 <= used < number * 110_000, f"round {number}: {used} bytes are used")
        file.truncate((1 << 23) + 50_000)
    until("the rest takes no blocks", lambda: 50_000 <= os.stat(there + "/f").st_blocks * 512 < 60_000)


def racing(here, there, rounds):
    """`cat` against `sed -i`: no call fails, and no version is older than one that was complete before."""
    write(here + "/f", b"0")
    done = [0]

    def replace():
        for number in range(1, rounds + 1):
            write(here + "/new", b"%d" % number)
            os.rename(here + "/new", here + "/f")
            done[0] = number

    writer = threading.Thread(target=replace)
    writer.start()
    while writer.is_alive():
        before = done[0]
        expect(int(read(there + "/f")) >= before, f"a version before {before}")
        os.stat(there + "/f")
    expect(done[0] == rounds, "the writer has failed")


def truncated(here, there, rounds):
    """Several programs read a file while the other machine truncates it."""
    size, stop = 600_000, threading.Event()
    write(here + "/f", b"x" * size)

    def keep_reading():
        while not stop.is_set():
            os.pread(reader.fileno(), random.choice((4096, 200_000)), random.randrange(size))

    others = [threading.Thread(target=keep_reading) for _ in range(3)]
    with open(here + "/f", "r+b", buffering=0) as writer, open(there + "/f", "rb", buffering=0) as reader:
        for other in others:
            other.start()
        try:
            for number in range(rounds):
                os.pwrite(writer.fileno(), b"x" * size, 0)
                expect(len(os.pread(reader.fileno(), size, 0)) == size, f"round {number}: the end is missing")
                writer.truncate(end := random.randrange(100_000, size))
                expect(os.pread(reader.fileno(), 20_000, end - 10) == b"x" * 10, f"round {number}: bytes beyond the end")
        finally:
            stop.set()
            for other in others:
                other.join()


def both_rename(here, there, rounds):
    """A file is opened, and then moved or removed here, while the other machine replaces it."""
    stop = threading.Event()

    def replace():
        while not stop.is_set():
            write(there + "/new", b"")
            os.rename(there + "/new", there + "/f")

    other = threading.Thread(target=replace)
    other.start()
    try:
        for number in range(rounds):
            with contextlib.suppress(FileNotFoundError), open(here + "/f", "r+b", buffering=0) as file:
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(here + "/f") if number % 2 else os.rename(here + "/f", here + "/g")
                try:
                    file.write(b"text")
                    os.fchmod(file.fileno(), 0o640)
                    os.fsync(file.fileno())
                except OSError as error:
                    raise AssertionError(f"round {number}: {error}") from error
    finally:
        stop.set()
        other.join()


def job_queue(here, there, rounds):
    """The machines move a directory on in turn, without looking at it first."""
    os.makedirs(here + "/0/job")
    for number in range(rounds):
        top = there if number % 2 else here
        os.mkdir(f"{top}/{number + 1}")
        os.rename(f"{top}/{number}/job", f"{top}/{number + 1}/job")


def change_replaced(here, there, rounds):
    """The owner changes the attributes of a name that the other machine keeps replacing."""
    if os.geteuid() != 0:
        return
    stop, directory = threading.Event(), os.open(here, os.O_RDONLY)
    other, name = os.open(there, os.O_RDONLY), f"/proc/self/fd/{directory}/f"
    os.chown(here, USER, USER)

    def replace():
        os.close(os.open("new", os.O_CREAT, 0o644, dir_fd=other))
        os.symlink("f", "new-link", dir_fd=other)
        for old, new in ("new", "f"), ("new-link", "link"):
            os.rename(old, new, src_dir_fd=other, dst_dir_fd=other)

    def keep_replacing():
        while not stop.is_set():
            replace()

    changes = (lambda: os.chmod(name, 0o640), lambda: os.chown(name, USER, -1), lambda: os.utime(name, (1, 1)),
               lambda: os.utime(name), lambda: os.truncate(name, 10), lambda: os.setxattr(name, "user.mark", b"x"),
               lambda: os.utime("link", (1, 1), dir_fd=directory, follow_symlinks=False))
    errors = []
    with as_user():
        replace()
        replacing = threading.Thread(target=keep_replacing)
        replacing.start()
        for number in range(2 * rounds):
            try:
                changes[number % len(changes)]()
            except OSError as error:
                errors.append((number % len(changes), error.strerror))
        stop.set()
        replacing.join()
    os.close(directory)
    os.close(other)
    expect(not errors, f"{len(errors)} calls failed: {sorted(set(errors))}")


def own_writes(here, there, rounds):
    """A program reads what it has just written, across pages that others on both machines keep reading."""
    size, stop = 200_000, threading.Event()
    write(here + "/f", bytes(size))

    def keep_reading(side):
        with open(side + "/f", "rb", buffering=0) as file:
            while not stop.wait(0.002):
                os.pread(file.fileno(), random.choice((4096, size)), random.randrange(size))

    readers = [threading.Thread(target=keep_reading, args=(side,)) for side in (here, there)]
    for reader in readers:
        reader.start()
    wrong = 0
    with open(here + "/f", "r+b", buffering=0) as file:
        for _ in range(3 * rounds):
            offset, data = random.randrange(size), os.urandom(random.choice((4096, 9000, 100_000)))
            os.pwrite(file.fileno(), data, offset)
            wrong += os.pread(file.fileno(), len(data), offset) != data
    stop.set()
    for reader in readers:
        reader.join()
    expect(wrong == 0, f"{wrong} reads have returned old bytes")


def tail(here, there, rounds):
    """A reader follows a log to which both machines append."""
    def append(side):
        with open(side + "/log", "ab", buffering=0) as log:
            for number in range(rounds):
                log.write(b"%s %d\n" % (side.encode(), number))

    write(here + "/log", b"")
    writers = [threading.Thread(target=append, args=(side,)) for side in (here, there)]
    seen = b""
    with open(here + "/log", "rb", buffering=0) as log:
        for writer in writers:
            writer.start()
        while any(writer.is_alive() for writer in writers):
            seen += log.read(1 << 20)
        seen += log.read()
    expect(seen == read(there + "/log") and seen.count(b"\n") == 2 * rounds, "the reader has seen other lines")


def descriptors(here, there, rounds):
    """Calls with descriptors observe what the other machine has done since they were opened."""
    os.mkdir(here + "/d")
    directory, file = os.open(here + "/d", os.O_RDONLY), os.open(here + "/f", os.O_CREAT | os.O_RDWR)
    own = os.open("/proc/self/fd", os.O_RDONLY)
    os.rmdir(there + "/d")
    expect(os.fstat(directory).st_nlink == 0 and os.listdir(directory) == [], "a removed directory")
    os.rename(there + "/f", there + "/g")
    write(there + "/f", b"other")
    os.link(str(file), here + "/h", src_dir_fd=own)
    expect(os.path.samefile(there + "/g", there + "/h"), "the link to a moved file")
    if os.geteuid() == 0:
        os.fchown(file, USER, USER)
        os.chown(there + "/g", 0, 0)
        with as_user():
            fails(errno.EPERM, os.fchmod, file, 0o4755)
        for change in lambda: os.write(file, b"text"), lambda: os.ftruncate(file, 1):
            os.chmod(there + "/g", 0o4777)
            with as_user():
                change()
            expect(os.stat(there + "/g").st_mode & 0o7777 == 0o777, "a changed file is still set-user-ID")
    for each in directory, file, own:
        os.close(each)


def privileges(here, there, rounds):
    """Changes remove set-ID bits and capabilities as on a local disk, also those that the other machine has just set."""
    if os.geteuid() != 0:
        return
    write(here + "/source", os.urandom(200_000))
    directory, source = os.open(here, os.O_RDONLY), os.open(here + "/source", os.O_RDONLY)
    name, file = f"/proc/self/fd/{directory}/f", os.open(here + "/f", os.O_CREAT | os.O_RDWR)
    capabilities = struct.pack("<5I", 0x02000000, 1 << 13, 0, 0, 0)
    of_content = (lambda: os.pwrite(file, b"text", 3), lambda: os.truncate(name, 2), lambda: os.posix_fallocate(file, 0, 99),
                  lambda: os.close(os.open(name, os.O_WRONLY | os.O_TRUNC)), lambda: os.copy_file_range(source, file, 200_000, 0, 0))
    of_owner = (lambda: os.chown(name, 0, 0), lambda: os.fchown(file, -1, 0), lambda: os.chown(name, -1, -1))
    cases = [(change, as_user, 0o6777, 0o777) for change in of_content]
    cases += [(change, contextlib.nullcontext, 0o6777, 0o6777) for change in of_content]
    cases += [(change, contextlib.nullcontext, 0o6777, 0o777) for change in of_owner[:2]]
    cases += [(of_owner[0], contextlib.nullcontext, 0o6766, 0o2766), (of_owner[2], as_user, 0o6777, 0o6777)]
    for number, (change, user, before, after) in enumerate(cases):
        os.pwrite(file, b"first", 0)  # the kernel notes that there is nothing to remove
        write(there + "/f", b"other")
        os.chmod(there + "/f", before)
        with user(), contextlib.suppress(PermissionError):
            change()
        for side in there, here:
            expect(os.stat(side + "/f").st_mode & 0o7777 == after, f"case {number}: the mode is not {after:o}")
        os.chmod(there + "/f", 0o777)
    for number, change in enumerate(of_content + of_owner):
        os.pwrite(file, b"first", 0)
        os.chmod(there + "/f", 0o6777)
        os.setxattr(there + "/f", "security.capability", capabilities)
        change()
        expect(change in of_owner or os.stat(there + "/f").st_mode & 0o6000 == 0o6000, f"change {number} has removed a bit")
        expect(not os.listxattr(there + "/f"), f"change {number} has left the capabilities")
    for each in directory, source, file:
        os.close(each)


@contextlib.contextmanager
def as_user():
    os.seteuid(USER)
    try:
        yield
    finally:
        os.seteuid(0)


def git_add(here, there, rounds):
    subprocess.run(["git", "init", "-q", there], check=True)
    for number in range(1, min(rounds, 6) + 1):
        write(here + "/f", b"line\n" * number)
        subprocess.run(["git", "-C", there, "add", "f"], check=True)
        added = subprocess.run(["git", "-C", there, "show", ":f"], check=True, capture_output=True).stdout
        expect(added == b"line\n" * number, f"git has added {len(added)} of {5 * number} bytes")


def suspended(here, there, rounds):
    """The kernel does not answer from its pages while the process of the mount is stopped."""
    write(here + "/f", b"old")
    file = os.open(there + "/f", os.O_RDONLY)
    for _ in range(100):
        expect(os.pread(file, 3, 0) == b"old", "the first content")
    processes = mount_processes(os.path.dirname(there))
    for process in processes:
        os.kill(process, signal.SIGSTOP)
    seen = []
    reader = threading.Thread(target=lambda: seen.append(os.pread(file, 3, 0)))
    try:
        write(here + "/f", b"new")
        reader.start()
        until("the read neither waits nor returns", lambda: seen or "request_wait" in wait_channel(reader))
    finally:
        for process in processes:
            os.kill(process, signal.SIGCONT)
    reader.join()
    os.close(file)
    expect(seen == [b"new"], f"the read has returned {seen}")


def beside_waiting(here, there, rounds):
    """A look-up that waits for the write lease of a stopped mount holds up no other name of its directory."""
    processes = mount_processes(os.path.dirname(here))
    waiting = threading.Thread(target=os.stat, args=(there + "/leased",))
    write(here + "/leased", b"")
    os.listdir(there)  # which ends the lease on the directory
    with open(here + "/leased", "r+b", buffering=0) as file:
        file.write(b"buffered")
        for process in processes:
            os.kill(process, signal.SIGSTOP)
        try:
            waiting.start()
            until("the look-up does not wait", lambda: "request_wait" in wait_channel(waiting))
            for number in range(50):
                fails(errno.ENOENT, os.stat, f"{there}/{number}")
            expect(waiting.is_alive(), "one look-up has waited for the other")
        finally:
            for process in processes:
                os.kill(process, signal.SIGCONT)
    waiting.join()


def wait_channel(thread):
    try:
        return read(f"/proc/self/task/{thread.native_id}/wchan").decode()
    except OSError:
        return ""


PARTS = (closed, replaced, rotated, both_open, names, burst, sweep, locking, times, lock_file, direct, sparse,
         racing, truncated, both_rename, job_queue, change_replaced, own_writes, tail, descriptors, privileges, git_add,
         suspended, beside_waiting)


def main():
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        print("skipped: /dev/fuse is not available")
        return SKIPPED
    rounds = int(sys.argv[2]) if len(sys.argv) > 2 else 150
    parts = [part for part in PARTS if part.__name__ in sys.argv[3:] or len(sys.argv) <= 3]
    with Cluster(sys.argv[1], 3) as cluster:
        try:
            with mounted(cluster, cluster.file("one")) as one, mounted(cluster, cluster.file("two")) as two:
                for part in parts:
                    begun = time.monotonic()
                    os.mkdir(f"{one}/{part.__name__}")
                    part(f"{one}/{part.__name__}", f"{two}/{part.__name__}", rounds)
                    print(f"{time.monotonic() - begun:5.1f} s  {part.__name__}", flush=True)
        except CommandFailed as failure:
            if "cannot mount at" not in str(failure):
                raise
            print(f"skipped: {failure}")
            return SKIPPED
    return 0


if __name__ == "__main__":
    sys.exit(main())
