#!/usr/bin/env python3
"""Programs with libvortex-preload.so bypass the kernel, and nothing else can tell. Skipped without FUSE.

This program runs with the library. Its calls with several buffers go through the kernel.

usage: preload_test.py PROGRAMS [PART...]
"""

import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import random
import resource
import signal
import struct
import subprocess
import sys
import threading
import time
import traceback

from cluster import Cluster, CommandFailed, until
from mounts import expect, fails, kill_mount, mount_processes, mounted, write

SKIPPED = 77
USER = 65534
BLOCK = 4096
MIB = 1 << 20
LIBRARY = os.path.abspath(os.path.join(sys.argv[1], "libvortex-preload.so"))


def through_kernel(counter):
    """The bytes that this thread has read ("rchar") or written ("wchar") with system calls."""
    file = os.open("/proc/thread-self/io", os.O_RDONLY)
    words = plain_read(file, 1000).split()
    os.close(file)
    return int(words[words.index(counter.encode() + b":") + 1])


def plain_read(file, size=8 * MIB, offset=0):
    into = bytearray(size)
    return bytes(into[:os.preadv(file, [into, bytearray()], offset)])


def plain_write(file, piece, offset):
    return os.pwritev(file, [piece, b""], offset)


def content(path):
    with opened(path, os.O_RDONLY) as file:
        return plain_read(file)


@contextlib.contextmanager
def opened(path, flags=os.O_WRONLY | os.O_CREAT):
    file = os.open(path, flags, 0o666)
    try:
        yield file
    finally:
        os.close(file)


def bypasses(call, *arguments):
    before = through_kernel("wchar")
    call(*arguments)
    return through_kernel("wchar") == before


def prepare(file):
    """Writes the first byte until the mount grants writes through shared memory."""
    until("writes do not bypass the kernel", lambda: any(bypasses(os.pwrite, file, b"-", 0) for _ in range(3)), 60)


def fast_write(file, piece, offset):
    def attempt():
        prepare(file)
        return bypasses(os.pwrite, file, piece, offset)

    until("a write does not bypass the kernel", attempt, 60)


def in_child(action):
    child = os.fork()
    if child == 0:
        status = 1
        try:
            action()
            status = 0
        except Exception:
            traceback.print_exc()
        finally:
            os._exit(status)
    return child


def ends_well(child):
    return os.waitpid(child, 0)[1] == 0


def programs(cluster, here, there):
    """dd, with the library as users have it. The mount gets few requests, and counts the bytes."""
    def totals():
        mounts = cluster.json("mounts")["mounts"]
        return [sum(each[name] for each in mounts) for name in ("operations", "bytes_written", "bytes_read")]

    data = random.randbytes(4096 * BLOCK)
    write(cluster.file("data"), data)
    for source, target, size in (cluster.file("data"), here + "/f", BLOCK), (there + "/f", cluster.file("copy"), MIB):
        subprocess.run(["dd", f"if={source}", f"of={target}", f"bs={size}", "status=none"], check=True,
                       env=dict(os.environ, LD_PRELOAD=LIBRARY))
    with open(cluster.file("copy"), "rb") as copy:
        expect(copy.read() == data, "dd has copied other bytes")
    until("the bytes are not counted", lambda: totals()[1] == len(data) <= totals()[2], 60)
    expect(totals()[0] < 4096, f"{totals()[0]} requests for 4096 writes, where the kernel makes two for each")


def visible(cluster, here, there):
    """Each observer is the first to look after a write."""
    def mapped(file):
        with mmap.mmap(file, 0, prot=mmap.PROT_READ) as pages:
            return pages[:]

    def spliced(file):
        with open(cluster.file("spliced"), "w+b") as target:
            os.sendfile(target.fileno(), file, 0, MIB)
            return plain_read(target.fileno())

    for access in os.O_WRONLY, os.O_RDWR:
        name, model = f"/{access}", b"-"
        readers = [lambda _: content(here + name), lambda _: content(there + name),
                   lambda _: cluster.run("cat", "/visible" + name)]
        sizes = [lambda file: os.fstat(file).st_size, lambda file: os.lseek(file, 0, os.SEEK_END),
                 lambda _: os.stat(here + name).st_size, lambda _: os.stat(there + name).st_size]
        if access == os.O_RDWR:
            readers += [plain_read, mapped, spliced, lambda file: os.pread(file, MIB, 0)]
        with opened(here + name, access | os.O_CREAT) as file:
            for number, observer in enumerate(sizes + readers):
                piece = random.randbytes(5000)
                fast_write(file, piece, len(model))
                model += piece
                expect(observer(file) == (len(model) if observer in sizes else model), f"observer {number} of {name}")


def from_the_end(cluster, here, there):
    """For these calls, the kernel takes the size that it has, without a request."""
    def appends(file):
        os.pwritev(file, [b"end"], 0, os.RWF_APPEND)
        return content(there + "/f").rindex(b"end")

    def appends_in_child(file):
        expect(ends_well(in_child(lambda: os.pwritev(file, [b"end"], 0, os.RWF_APPEND))), "the child has failed")
        return content(there + "/f").rindex(b"end")

    def locks(file):
        fcntl.lockf(file, fcntl.LOCK_EX, 1, 0, os.SEEK_END)
        return struct.unpack("hhqqi4x", fcntl.fcntl(file, fcntl.F_OFD_GETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)))[2]

    def sets_append(file):
        fcntl.fcntl(file, fcntl.F_SETFL, os.O_APPEND)
        os.writev(file, [b"e", b"nd"])
        return os.lseek(file, 0, os.SEEK_CUR) - 3

    for finds_end in appends, appends_in_child, locks, sets_append:
        with opened(here + "/f", os.O_WRONLY | os.O_CREAT | os.O_TRUNC) as file:
            fast_write(file, b"text", 50_000)
            expect(finds_end(file) == 50_004, f"{finds_end.__name__} at an old end")


def overwritten(cluster, here, there):
    """The kernel learns the size although the other machine makes it drop the attributes."""
    with opened(here + "/f") as file, opened(there + "/f") as other:
        fast_write(file, b"text", 5000)
        os.pwrite(other, b"other", 0)
        expect(os.lseek(file, 0, os.SEEK_END) == 5004, "an old end")


def race(cluster, here, there, access):
    """Observers miss no write that has returned, while the writer goes on. sendfile() does not ask for the size."""
    shared = mmap.mmap(-1, 16)
    state = memoryview(shared).cast("Q")  # the records that are written; whether to stop

    def run():
        with opened(here + "/f", access | os.O_CREAT | os.O_TRUNC) as file:
            prepare(file)
            while not state[1]:
                os.write(file, b"%16d" % state[0])
                state[0] += 1
                if state[0] % 50 == 0:
                    end = os.lseek(file, 0, os.SEEK_END)
                    expect(end == 16 * state[0], f"the end is at {end} after {state[0]} records")

    child = in_child(run)
    try:
        until("the writer has not begun", lambda: state[0] > 0, 60)
        with open(cluster.file("sent"), "w+b") as target:
            for side in [here] * 200 + [there]:
                count = state[0]
                expect(os.stat(side + "/f").st_size >= 16 * count, "an old size")
                with opened(side + "/f", os.O_RDONLY) as file:
                    last = state[0] - 1 if side == here else count - 1
                    os.lseek(target.fileno(), 0, os.SEEK_SET)
                    os.sendfile(target.fileno(), file, 16 * last, 16)
                expect(plain_read(target.fileno(), 16) == b"%16d" % last, f"record {last} is missing")
    finally:
        state[1] = 1
    expect(ends_well(child), "the writer has failed")


def racing(cluster, here, there):
    for access in os.O_WRONLY, os.O_RDWR:
        race(cluster, here, there, access)


def mappings(cluster, here, there):
    """A mapping that is older than the writes, and longer than the file; changed pages that are not written back."""
    library = ctypes.CDLL(None)
    library.mmap.restype = ctypes.c_void_p
    with opened(here + "/f", os.O_RDWR | os.O_CREAT) as file:
        address = library.mmap(None, ctypes.c_size_t(MIB), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, file,
                               ctypes.c_long(0))
        for number in range(1, 6):
            for piece in b"first", b"again":
                fast_write(file, piece, number * BLOCK)
                expect(ctypes.string_at(address + number * BLOCK, 5) == piece, "a mapping misses a write")
            ctypes.memmove(address + number * BLOCK, b"paged", 5)
            expect(os.pread(file, 5, number * BLOCK) == b"paged", "a read misses a changed page")
            ctypes.memmove(address + number * BLOCK, b"other", 5)
            with opened(here + "/f", os.O_RDONLY) as second:
                expect(os.pread(second, 5, number * BLOCK) == b"other", "another descriptor misses a changed page")
        library.munmap(ctypes.c_void_p(address), ctypes.c_size_t(MIB))


def reads(cluster, here, there):
    """No read is older than a write on the other machine. The position follows, also at the end."""
    with opened(there + "/f") as writer, opened(here + "/f", os.O_RDONLY) as reader:
        for number in range(1, 12):
            data = random.randbytes(number * 250_000)
            os.pwrite(writer, data, 0)
            os.lseek(reader, 0, os.SEEK_SET)
            before = through_kernel("rchar")
            parts = [os.read(reader, 1_500_000) for _ in range(3)]
            expect(through_kernel("rchar") < before + BLOCK, "reads do not bypass the kernel")
            expect(b"".join(parts) == data and os.lseek(reader, 0, os.SEEK_CUR) == len(data), f"round {number}")
        os.ftruncate(writer, 100)
        expect(os.pread(reader, MIB, 0) == data[:100], "a read of a truncated file")
        os.pwrite(writer, b"x", 199)
        expect(os.lseek(reader, 0, os.SEEK_END) == 200, "the kernel has missed a truncation")
        fails(errno.EBADF, os.read, writer, MIB)
        fails(errno.EBADF, os.write, reader, b"text")
        fails(errno.EINVAL, os.pwrite, writer, b"text", -1)
        fails(errno.EFBIG, os.pwrite, writer, b"text", 1 << 62)


def mixed(cluster, here, there):
    """Random operations through the library and the kernel, on copies of the descriptor and in child processes."""
    dice, model, fast = random.Random(1), bytearray(), 0
    with opened(here + "/f", os.O_RDWR | os.O_CREAT) as first:
        files = [first, os.dup(first)]
        for number in range(1000):
            file, at, size = dice.choice(files), dice.randrange(200_000), dice.choice((1, 100, BLOCK, 30_000))
            piece, action = dice.randbytes(size), dice.randrange(100)
            if action < 10:
                os.pwritev(file, [piece], at)
            elif action < 35:
                fast += bypasses(os.pwrite, file, piece, at)
            elif action < 50:
                os.lseek(file, at, os.SEEK_SET)
                os.write(file, piece)
                expect(os.lseek(first, 0, os.SEEK_CUR) == at + size, f"operation {number}: the position")
            elif action < 58:
                plain_write(file, piece, at)
            elif action < 60:
                expect(ends_well(in_child(lambda: os.pwrite(file, piece, at))), "a child has failed")
            elif action < 65 and at + size <= len(model):
                with mmap.mmap(file, 0) as pages:
                    expect(pages[:] == model, f"operation {number}: the mapping")
                    pages[at:at + size] = piece
            elif action < 70:
                os.ftruncate(file, at)
                model = model[:at].ljust(at, b"\0")
                continue
            else:
                found = (os.pread if action < 90 else plain_read)(file, size, at)
                expect(found == model[at:at + size], f"operation {number}: a read")
                continue
            model = model.ljust(at, b"\0")
            model[at:at + size] = piece
        os.close(files[1])
        expect(content(there + "/f") == model and fast > 0, f"the content after {fast} fast writes")


def shared_position(cluster, here, there):
    """Threads, a child process and another program write at one position: no record is lost or torn."""
    def records(mark):
        for _ in range(1500):
            os.write(file, mark * 100)

    with opened(here + "/f") as file:
        prepare(file)
        child = in_child(lambda: records(b"c"))
        threads = [threading.Thread(target=records, args=(mark,)) for mark in (b"s", b"t")]
        for thread in threads:
            thread.start()
        records(b"m")
        for thread in threads:
            thread.join()
        expect(ends_well(child), "the child has failed")
        fast_write(file, b"!" * 100, 600_000)
        os.lseek(file, 100, os.SEEK_CUR)
        subprocess.run(["printf", "e" * 100], stdout=file, check=True)
    data = content(there + "/f")
    found = sorted(data[at:at + 100] for at in range(100, len(data), 100))
    expect(len(found) == 6001 and all(each == each[:1] * 100 and each[0] != 0 for each in found), "torn records")


def signal_handler(cluster, here, there):
    """Python's handler writes the number of the signal, also in the middle of another write."""
    def run():
        with opened(here + "/f", os.O_WRONLY | os.O_CREAT | os.O_NONBLOCK) as file:
            prepare(file)
            handled = []
            signal.signal(signal.SIGALRM, lambda *_: handled.append(True))
            signal.set_wakeup_fd(file)
            signal.setitimer(signal.ITIMER_REAL, 0.002, 0.002)
            for number in range(20_000):
                os.write(file, b"%100d" % number)
            while not handled:
                signal.pause()
            signal.setitimer(signal.ITIMER_REAL, 0)

    expect(ends_well(in_child(run)), "the writer has failed")
    parts = content(there + "/f").split(bytes([signal.SIGALRM]))
    expect(len(parts) > 1 and all(len(part) % 100 == 0 for part in parts), "a signal inside a record")
    expect(b"".join(parts) == b"".join(b"%100d" % number for number in range(20_000)), "other records")


def reused_numbers(cluster, here, there):
    """The descriptor becomes another file without a call that the library sees."""
    for other in here + "/other", there + "/third", cluster.file("local"):
        with opened(here + "/f") as file, opened(other) as second:
            fast_write(file, b"own", 1)
            os.dup2(second, file)
            os.pwrite(file, b"other", 0)
        expect(content(here + "/f") == b"-own" and content(other) == b"other", f"a write to {other} has gone astray")


def flags_and_limits(cluster, here, there):
    with opened(here + "/f") as file:
        fast_write(file, b"text", 1)
        fcntl.fcntl(file, fcntl.F_SETFL, os.O_APPEND)
        os.write(file, b"end")
        expect(os.lseek(file, 0, os.SEEK_CUR) == 8 and content(there + "/f") == b"-textend", "O_APPEND is ignored")
        fcntl.fcntl(file, fcntl.F_SETFL, 0)
        prepare(file)
        limits = resource.getrlimit(resource.RLIMIT_FSIZE)
        resource.setrlimit(resource.RLIMIT_FSIZE, (100, limits[1]))
        try:
            fails(errno.EFBIG, os.pwrite, file, b"text", 100)
        finally:
            resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    for flag in os.O_SYNC, os.O_DSYNC, os.O_APPEND:
        with opened(f"{here}/{flag}", os.O_WRONLY | os.O_CREAT | flag) as file:
            expect(not any(bypasses(os.write, file, b"text") for _ in range(5)), f"a fast write with the flag {flag}")


def other_user(cluster, here, there):
    """A write takes the set-user-ID bit away, wherever it was set."""
    def run():
        os.setuid(USER)
        ctypes.CDLL(None).prctl(4, 1)  # PR_SET_DUMPABLE, for /proc/thread-self
        with opened(here + "/f") as file:
            for side in here, there:
                prepare(file)
                os.chmod(side + "/f", 0o4777)
                os.write(file, b"text")
                expect(os.stat(there + "/f").st_mode & 0o7777 == 0o777, "still set-user-ID")

    if os.geteuid() == 0:
        os.chmod(cluster.base, 0o755)
        os.chmod(here, 0o777)
        expect(ends_well(in_child(run)), "the user's program has failed")


def quota(cluster, here, there):
    def fill():
        with opened(here + "/f") as file:
            prepare(file)
            for _ in range(600):
                os.write(file, bytes(range(256)) * 16)
            os.fsync(file)

    cluster.run("quota", "set", "/quota", "--bytes", "1MiB")
    fails(errno.EDQUOT, fill)


def killed_program(cluster, here, there):
    """Every write that has returned is in the file, and none is torn."""
    for number in range(5):
        returned = mmap.mmap(-1, 8)

        def run():
            file = os.open(f"{here}/{number}", os.O_WRONLY | os.O_CREAT)
            prepare(file)
            for count in range(1, 10_000):
                os.write(file, b"%0700d" % count)
                returned[:] = struct.pack("Q", count)
            signal.pause()

        child = in_child(run)
        while struct.unpack("Q", returned)[0] < 300 * (number + 1):
            expect(os.waitpid(child, os.WNOHANG)[0] == 0, "the writer has failed")
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        count = struct.unpack("Q", returned)[0]
        wanted = [b"".join(b"%0700d" % (each + 1) for each in range(last)) for last in (count, count + 1)]
        expect(content(f"{there}/{number}") in wanted, f"the file after {count} writes")


class Hostile:
    """Speaks the protocol of tools/preload/protocol.h."""
    ATTACH, GRANT, READ, DONE = 0, 1, 3, 2
    CALL, SIZE, BYTES_AT = struct.Struct("IIQQIiII"), 20480 + MIB, 20480

    def __init__(self, file, size=SIZE, seals=fcntl.F_SEAL_SHRINK):
        memory = os.memfd_create("hostile", os.MFD_ALLOW_SEALING)
        os.ftruncate(memory, size)
        fcntl.fcntl(memory, fcntl.F_ADD_SEALS, seals)
        self.file, self.attachment, self.area = file, 0, mmap.mmap(memory, size)
        self.attached = self.call(self.ATTACH, memory=memory)
        os.close(memory)

    def call(self, operation, length=0, memory=-1):
        request = self.CALL.pack(operation, 0, self.attachment, 0, length, memory, 1, 0)
        reply = self.CALL.unpack(fcntl.ioctl(self.file, 3 << 30 | self.CALL.size << 16 | 0xd6 << 8 | 1, request))
        self.attachment = reply[2]
        return reply[1] == self.DONE


def hostile(cluster, here, there):
    with opened(here + "/f") as file:
        expect(not Hostile(file, seals=0).attached and not Hostile(file, size=BLOCK).attached, "unsafe memory")
        writer = Hostile(file)
        expect(not writer.call(Hostile.ATTACH, memory=file), "a file of the mount is taken for memory")
        for offset, length in (0, MIB + 1), (0, 2**64 - 1), (2**64 - 2, 4), (2**62, 1):
            until("no grant", lambda: plain_write(file, b"secret", 0) and writer.call(Hostile.GRANT), 60)
            struct.pack_into("IQQ", writer.area, 0, 0, offset, length)
            struct.pack_into("I", writer.area, 4, 2**32 - 1)
            expect(os.fstat(file).st_size == 6, f"a write of {length} bytes at {offset}")
        expect(not writer.call(Hostile.READ, 6), "a read through a descriptor for writing")
        with opened(here + "/f", os.O_RDONLY) as second:
            reader = Hostile(second)
            expect(reader.call(Hostile.READ, 6) and not reader.call(Hostile.READ, MIB + 1), "the length of a read")
            writer.file = second
            expect(not writer.call(Hostile.READ, 6), "the attachment of another descriptor")
        expect(sum(Hostile(file).attached for _ in range(100)) < 64, "no limit on attachments")
        with opened(here + "/f", os.O_RDONLY) as second:
            expect(os.pread(second, 6, 0) == b"secret", "a read while there are too many attachments")
        kept = os.open(here + "/f", os.O_RDONLY)
    until("attachments stay after close()", lambda: Hostile(kept).attached, 60)
    reader = Hostile(kept)
    expect(not reader.call(Hostile.GRANT), "writes through a descriptor for reading")
    os.close(kept)
    with opened(here, os.O_RDONLY) as directory:
        fails(errno.ENOTTY, Hostile, directory)


def suspended_mount(cluster, here, there):
    """Its lease could be revoked, so writes soon wait for it."""
    processes = mount_processes(os.path.dirname(here))
    resumed, count = threading.Event(), [0]

    def run():
        while not resumed.is_set():
            count[0] += 1
            os.pwrite(file, b"%9d" % count[0], 1)
            time.sleep(0.05)  # too slow to fill the shared memory

    with opened(here + "/f") as file:
        writer = threading.Thread(target=run)
        prepare(file)
        try:
            for process in processes:
                os.kill(process, signal.SIGSTOP)
            writer.start()
            until("no write waits", lambda: b"request_wait" in content(f"/proc/self/task/{writer.native_id}/wchan"), 30)
        finally:
            resumed.set()
            for process in processes:
                os.kill(process, signal.SIGCONT)
        writer.join()
        expect(content(there + "/f") == b"-%9d" % count[0], "the last write is lost")


def killed_mount(cluster, here, there):
    """What was closed is kept, and the first call afterwards fails."""
    data = random.randbytes(MIB)
    with opened(here + "/closed") as file:
        fast_write(file, data, 0)
    reader, file = os.open(here + "/closed", os.O_RDONLY), os.open(here + "/f", os.O_WRONLY | os.O_CREAT)
    expect(os.pread(reader, MIB, 0) == data, "a read")
    prepare(file)
    kill_mount(os.path.dirname(here))
    for call in lambda: os.pwrite(file, b"-", 0), lambda: os.pread(reader, MIB, 0), lambda: os.fsync(file):
        fails(errno.ENOTCONN, call)
    for each in reader, file:
        fails(errno.ENOTCONN, os.close, each)
    expect(content(there + "/closed") == data, "a closed file is lost")


PARTS = (programs, visible, from_the_end, overwritten, racing, mappings, reads, mixed, shared_position, signal_handler,
         reused_numbers, flags_and_limits, other_user, quota, killed_program, hostile, suspended_mount, killed_mount)


def main():
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        print("skipped: /dev/fuse is not available")
        return SKIPPED
    if os.environ.pop("VORTEX_PRELOAD_EAGER", None) is None:
        environment = dict(os.environ, LD_PRELOAD=LIBRARY, VORTEX_PRELOAD_EAGER="1")
        os.execve(sys.executable, [sys.executable, "-B", *sys.argv], environment)
    del os.environ["LD_PRELOAD"]  # a sanitizer in the mount would refuse it
    parts = [part for part in PARTS if part.__name__ in sys.argv[2:] or len(sys.argv) == 2]
    with Cluster(sys.argv[1], 3) as cluster:
        try:
            with mounted(cluster, cluster.file("one")) as one, mounted(cluster, cluster.file("two")) as two:
                for part in parts:
                    begun = time.monotonic()
                    os.mkdir(f"{one}/{part.__name__}")
                    part(cluster, f"{one}/{part.__name__}", f"{two}/{part.__name__}")
                    print(f"{time.monotonic() - begun:5.1f} s  {part.__name__}", flush=True)
        except CommandFailed as failure:
            if "cannot mount at" not in str(failure):
                raise
            print(f"skipped: {failure}")
            return SKIPPED
    return 0


if __name__ == "__main__":
    sys.exit(main())
