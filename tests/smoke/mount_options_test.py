#!/usr/bin/env python3
"""Mounts of a real cluster: flags of open(), times of access, allocation, copies of ranges, statistics, mount(8), and a
mount of an ordinary user. Skipped unless it may mount in a namespace of its own.

usage: mount_options_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import ctypes
import errno
import mmap
import os
import re
import shutil
import stat
import subprocess
import sys
import tempfile
import threading
import time

from cluster import Cluster, CommandFailed, until
from mount_contention import beside_syncs
from mount_test import SKIPPED
from mount_trouble import paused
from mounts import expect, fails, mount_processes, read, write
from s3_client import S3

ORDINARY_USER = 65534
MIB = 1 << 20
LIBC = ctypes.CDLL(None, use_errno=True)


@contextlib.contextmanager
def opened(path, flags):
    file = os.open(path, flags, 0o644)
    try:
        yield file
    finally:
        os.close(file)


@contextlib.contextmanager
def mounted(cluster, name, *options):
    directory = cluster.file(name)
    os.makedirs(directory, exist_ok=True)
    try:
        cluster.run("mount", directory, *options)
        yield directory
    finally:
        cluster.start("unmount", "--force", directory).communicate()


def fallocate(file, mode, offset, length):
    if LIBC.fallocate(file, mode, ctypes.c_int64(offset), ctypes.c_int64(length)) != 0:
        raise OSError(ctypes.get_errno(), "fallocate")


def reported(cluster, directory, figure, holds):
    """The first report of the mount in which the figure is as expected. Each listing leaves out the reports of slow nodes."""
    found = []

    def arrived():
        found.extend(each for each in cluster.json("mounts")["mounts"] if each["mount_point"] == directory and holds(each.get(figure, 0)))
        return found

    until(f"{directory} does not report {figure}", arrived)
    return found[0]


def synchronous(here, there):
    """Without these flags and calls, what is written to a new file would be buffered for a second."""
    block = mmap.mmap(-1, 4096)
    block.write(b"x" * 4096)
    for number, flags in enumerate((os.O_SYNC, os.O_DSYNC, os.O_DIRECT | os.O_SYNC)):
        with opened(f"{here}/sync-{number}", os.O_CREAT | os.O_WRONLY | flags) as file:
            os.write(file, block)
            expect(read(f"{there}/sync-{number}") == block[:], f"a write with the flags {flags:o} is stored")
    with opened(here + "/direct", os.O_CREAT | os.O_RDWR | os.O_DIRECT) as file:
        os.pwrite(file, b"not aligned", 3)
        expect(os.pread(file, 20, 7) == b"aligned" and read(here + "/direct")[3:] == b"not aligned", "O_DIRECT")
    with opened(here + "/all", os.O_CREAT | os.O_WRONLY) as file, opened(here, os.O_RDONLY) as top:
        os.write(file, b"buffered")
        os.fsync(top)
        expect(read(there + "/all") == b"buffered", "fsync() of the mount point stores all files")


def overwritten(here, there):
    """Programs that have a file open see what another machine overwrites, although the kernel has its pages."""
    write(here + "/read", b"a" * 8192)
    write(here + "/mapped", b"a" * 8192)
    with opened(there + "/read", os.O_RDONLY) as file, opened(there + "/mapped", os.O_RDONLY) as other, \
            mmap.mmap(other, 8192, prot=mmap.PROT_READ) as mapped:
        expect(os.pread(file, 1, 0) == mapped[:1] == b"a", "the old content")
        write(here + "/read", b"b", "r+b")
        write(here + "/mapped", b"b", "r+b")
        until("an open file keeps its old content", lambda: os.pread(file, 1, 0) == mapped[:1] == b"b")


def access_times(cluster, here, there):
    for name in ("once", "never", "forbidden"):
        write(f"{here}/{name}", b"text")
        os.utime(f"{here}/{name}", (1000, 2000))
    before = os.stat(here + "/once")
    reader = cluster.json("key", "create", "r:/")["key"]
    with mounted(cluster, "noatime", "--noatime") as plain, mounted(cluster, "reader", "--key", reader) as limited:
        expect(read(plain + "/never") == read(limited + "/forbidden") == b"text", "the content")
        expect(os.stat(plain + "/never").st_atime == 1000, "--noatime")
    with mounted(cluster, "relatime") as usual:
        with opened(usual + "/never", os.O_RDONLY | os.O_NOATIME) as file:
            os.read(file, 10)
        read(usual + "/once")
        until("the first read is not recorded", lambda: os.stat(usual + "/once").st_atime > 2000)
        first = os.stat(usual + "/once").st_atime_ns
    until("unmounting does not store the time", lambda: os.stat(there + "/once").st_atime_ns == first)
    after = os.stat(there + "/once")
    expect((after.st_mtime_ns, after.st_ctime_ns) == (before.st_mtime_ns, before.st_ctime_ns), "the other times stay")
    expect(os.stat(there + "/never").st_atime == os.stat(there + "/forbidden").st_atime == 1000, "times that stay")


def allocation(cluster, here):
    keep_size, zero_range = 1, 16
    space = os.statvfs(here)
    too_much = space.f_blocks * space.f_frsize * 3 // 2  # it would fit with one copy
    with opened(here + "/allocated", os.O_CREAT | os.O_RDWR) as file:
        for mode in (0, keep_size, zero_range):
            fails(errno.ENOSPC, fallocate, file, mode, 0, too_much)
        expect(os.fstat(file).st_size == 0, "the size after a refused allocation")
        fallocate(file, keep_size, 0, space.f_bavail * space.f_frsize // 2)
        os.ftruncate(file, too_much)
        fails(errno.ENOSPC, fallocate, file, 0, 0, too_much)
        fallocate(file, 0, too_much, MIB)
        expect(os.fstat(file).st_size == too_much + MIB, "the size after an allocation")
    os.unlink(here + "/allocated")
    os.mkdir(here + "/limited")
    cluster.run("quota", "set", "/limited", "--bytes", "4MiB")
    until("df does not show the quota", lambda: os.statvfs(here + "/limited").f_blocks * space.f_frsize == 4 * MIB)
    with opened(here + "/limited/file", os.O_CREAT | os.O_RDWR) as file:
        os.write(file, b"before")
        for mode in (0, keep_size):
            fails(errno.EDQUOT, fallocate, file, mode, 0, 8 * MIB)
        fallocate(file, 0, 0, MIB)
    expect(read(here + "/limited/file") == b"before".ljust(MIB, b"\0"), "a file after a refused allocation")


def copied_ranges(cluster, here, there):
    """The statistics show that the kernel has not copied the bytes."""
    content = os.urandom(9 * MIB)
    write(here + "/source", content)
    write(here + "/target", b"t" * 100)
    with mounted(cluster, "copier") as copier:
        with opened(copier + "/source", os.O_RDONLY) as source, opened(copier + "/target", os.O_WRONLY) as target:
            expect(os.copy_file_range(source, target, 6 * MIB, 12345, 50) == 6 * MIB, "the number of bytes")
            expect(os.copy_file_range(source, target, 10, 0, 0) == 10, "a small range")
        mount = reported(cluster, copier, "bytes_written", lambda count: count > 0)
        expect(mount["bytes_written"] == 10, f"a copy by reference: {mount}")
    expect(read(there + "/target") == content[:10] + b"t" * 40 + content[12345:][:6 * MIB], "the content of the copy")


def statistics(cluster, here):
    with opened(here + "/buffered", os.O_CREAT | os.O_WRONLY) as file:
        def refilled(count):
            os.pwrite(file, bytes(5000), 0)  # the buffer is stored now and then
            return count == 5000

        mount = reported(cluster, here, "bytes_buffered", refilled)
    expect(mount["bytes_written"] > 9 * MIB and mount["bytes_read"] > MIB // 2 and mount["operations"] > 50, f"totals: {mount}")
    expect(mount["errors"] == 6 and mount["losses"] == 1, f"the refused allocations: {mount}")
    until("top does not show the mount",
          lambda: re.search(f"WRITTEN/s.*{here}", cluster.run("top", "--every", "0.1").decode(), re.DOTALL))
    metrics = "".join(cluster.run("metrics", node=node).decode() for node in (1, 2, 3))
    written = re.findall(r"^vortex_mount_written_bytes_total (\S+)$", metrics, re.MULTILINE)
    expect(len(written) == 3 and sum(map(float, written)) > 0, f"the metrics: {written}")
    other = cluster.json("key", "create", "r:/")["key"]
    expect(cluster.json("--key", other, "top", "--every", "0.1")["mounts"] == [], "the mounts of other keys are hidden")


def kernel_requests(cluster):
    """A repeated write() is one request, and a file of a snapshot is closed without waiting for the mount."""
    with mounted(cluster, "counted") as top:
        os.mkdir(top + "/counted")
        with opened(top + "/counted/f", os.O_CREAT | os.O_WRONLY) as file:
            for _ in range(1000):
                os.write(file, b"x")
        requests = reported(cluster, top, "bytes_written", lambda count: count == 1000)["operations"]
        expect(requests < 1100, f"{requests} requests for 1,000 writes")
        cluster.run("snapshot", "create", "/counted", "kept")
        closing = threading.Thread(target=os.close, args=(os.open(top + "/counted/.snapshots/kept/f", os.O_RDONLY),))
        with paused(mount_processes(top)):
            closing.start()
            until("close() waits for the mount", lambda: not closing.is_alive())
    cluster.run("snapshot", "delete", "/counted", "kept")


def relaxed(cluster, other):
    """The kernel keeps the names of directories. That hides neither a removal, nor anything that concerns files."""
    deep = "/relaxed/a/b/c/d"
    os.makedirs(other + deep)
    with mounted(cluster, "relaxed", "--consistency", "relaxed") as top:
        for number in range(20):
            if number % 2:
                shutil.rmtree(other + "/relaxed/a")
                fails(errno.ENOENT, os.stat, top + deep)
                os.makedirs(other + deep)
            write(f"{other}{deep}/new", b"%d" % number)
            os.rename(f"{other}{deep}/new", f"{other}{deep}/f")
            expect(read(f"{top}{deep}/f") == b"%d" % number, f"round {number}: an old file")
        shutil.rmtree(other + deep)
        os.mkdir(other + deep)
        os.chmod(top + deep, 0o751)
        write(f"{other}{deep}/f", b"")
        os.rename(other + "/relaxed/a", other + "/relaxed/moved")
        until("a directory keeps its former name", lambda: not os.path.exists(top + deep))
        os.rename(other + "/relaxed/moved", other + "/relaxed/a")

        def has_few_requests():
            before = requests_so_far()
            for _ in range(1000):
                os.stat(f"{top}{deep}/f")
            return requests_so_far() - before < 2100

        def requests_so_far():
            write(top + "/mark", b"x")
            marks.append(1)
            return reported(cluster, top, "bytes_written", lambda count: count == len(marks))["operations"]

        marks = []
        until("stat() at depth 6 takes more than two requests", has_few_requests)
        subprocess.run(["git", "init", "-q", top + "/relaxed/git"], check=True)
        git = ["git", "-c", "user.name=a", "-c", "user.email=a@example.com", "-c", "maintenance.auto=false", "-C"]
        for place in (top, other) * 4:
            subprocess.run([*git, place + "/relaxed/git", "commit", "-q", "--allow-empty", "-m", place], check=True)
        count = subprocess.check_output([*git, top + "/relaxed/git", "rev-list", "--count", "HEAD"])
        expect(int(count) == 8, f"{int(count)} of 8 commits are left")


def copied_tree(cluster):
    """The requests of the kernel for `cp -r`, with 20 files in each directory."""
    files, source, copies = 400, cluster.file("source"), []
    for number in range(files):
        os.makedirs(f"{source}/{number // 20}", exist_ok=True)
        write(f"{source}/{number // 20}/{number}", b"x")

    def has_few_requests():
        name = f"copy-{len(copies)}"
        with mounted(cluster, name, "--consistency", "relaxed") as top:
            subprocess.run(["cp", "-r", source, f"{top}/{name}"], check=True)
            copies.append(reported(cluster, top, "bytes_written", lambda count: count == files)["operations"] / files)
        print(f"cp -r: {copies[-1]:.1f} requests for each file")
        return copies[-1] <= 9.4

    until("cp -r takes too many requests", has_few_requests)


def git_commit(cluster, top):
    """The commits of the cluster, while the mount still has the leases from `git init`. A pause spoils an attempt."""
    def commits_so_far():
        metrics = "".join(cluster.run("metrics", node=node).decode() for node in (1, 2, 3))
        return sum(map(float, re.findall(r"^vortex_raft_proposals_total (\S+)$", metrics, re.MULTILINE)))

    def has_few_commits():
        place = tempfile.mkdtemp(dir=top)
        git = ["git", "-c", "user.name=a", "-c", "user.email=a@example.com", "-c", "maintenance.auto=false", "-C", place]
        subprocess.run([*git, "init", "-q"], check=True)
        write(place + "/file", b"text")
        subprocess.run(["sync", top], check=True)
        before = commits_so_far()
        for words in ([*git, "add", "file"], [*git, "commit", "-qm", "first"], ["sync", top]):
            subprocess.run(words, check=True)
        commits = commits_so_far() - before
        print(f"git add and commit: {commits:.0f} commits")
        return commits <= 30

    until("git takes too many commits", has_few_commits)


def install(cluster, programs):
    """Makes the programs and FUSE accessible to all users, and mount.vortex to mount(8), in this namespace."""
    place = cluster.file("installed")
    os.mkdir(place)
    os.chmod(cluster.base, 0o755)
    subprocess.run(["mount", "-t", "tmpfs", "none", place], check=True)
    for folder in ("bin", "sbin", "helpers"):
        os.mkdir(f"{place}/{folder}")
    subprocess.run(["mount", "--bind", programs, place + "/bin"], check=True)
    helper = shutil.copy(os.path.join(os.path.dirname(__file__), "../../tools/mount/mount.vortex"), place + "/sbin")
    os.symlink(helper, place + "/helpers/mount.vortex")
    with contextlib.suppress(PermissionError):
        os.mknod(place + "/fuse", stat.S_IFCHR, os.stat("/dev/fuse").st_rdev)
        os.chmod(place + "/fuse", 0o666)
        subprocess.run(["mount", "--bind", place + "/fuse", "/dev/fuse"], check=True)
    return place


def users_may_mount(installed):
    """They need the device, the program, and a helper that gains the rights of root."""
    helper = shutil.which("fusermount3")
    if not helper or not os.stat(helper).st_mode & stat.S_ISUID or os.statvfs(helper).f_flag & os.ST_NOSUID:
        return False
    public = all(os.stat(path).st_mode & stat.S_IXOTH for path in (installed + "/bin", installed + "/bin/vortex"))
    return public and os.stat("/dev/fuse").st_mode & stat.S_IWOTH and b"NoNewPrivs:\t1" not in read("/proc/self/status")


def unnamed(one, two):
    os.mkdir(one + "/unnamed")
    changed = os.stat(two + "/unnamed").st_mtime_ns
    with opened(one + "/unnamed", os.O_TMPFILE | os.O_RDWR) as file:
        os.write(file, b"text")
        expect(os.fstat(file).st_nlink == 0 and os.listdir(two + "/unnamed") == [], "a file without a name")
        expect(os.stat(two + "/unnamed").st_mtime_ns == changed, "the time of its directory")
        os.link(str(file), one + "/unnamed/named", src_dir_fd=(own := os.open("/proc/self/fd", os.O_RDONLY)))
        os.close(own)
        os.write(file, b"!")
        expect(os.fstat(file).st_nlink == 1 and read(two + "/unnamed/named") == b"text!", "the file with its name")


def overlay(cluster, one, two):
    """The mount is the upper layer, so that overlayfs records removals and renames with whiteouts."""
    lower, merged = cluster.file("lower"), cluster.file("merged")
    for directory in lower, lower + "/directory", merged, one + "/upper", one + "/work":
        os.mkdir(directory)
    for name in "changed", "moved", "removed", "directory/file":
        write(f"{lower}/{name}", b"old")
    if "overlay" not in read("/proc/filesystems").decode():
        print("skipped: the kernel has no overlayfs")
        return
    subprocess.run(["mount", "-t", "overlay", "overlay", merged, "-o",
                    f"lowerdir={lower},upperdir={one}/upper,workdir={one}/work"], check=True)
    try:
        write(merged + "/changed", b" and new", "ab")
        os.rename(merged + "/moved", merged + "/here")
        os.unlink(merged + "/removed")
        shutil.rmtree(merged + "/directory")
        os.mkdir(merged + "/directory")
        expect(sorted(os.listdir(merged)) == ["changed", "directory", "here"], "the merged directory")
        expect(os.listdir(merged + "/directory") == [], "a directory that was made again")
    finally:
        subprocess.run(["umount", merged], check=False)
    expect(read(two + "/upper/changed") == b"old and new" and read(two + "/upper/here") == b"old", "the upper layer")
    whiteout = os.lstat(two + "/upper/moved")
    expect(stat.S_ISCHR(whiteout.st_mode) and whiteout.st_rdev == 0, "the whiteout of a moved file")


def own_pages(one):
    """The kernel keeps the pages of a file that this machine writes, and programs see its new time."""
    content = os.urandom(4 * MIB)
    with opened(one + "/pages", os.O_CREAT | os.O_RDWR) as file:
        os.write(file, content)
        for turn in range(8):
            changed = os.fstat(file).st_mtime_ns
            os.pwrite(file, content[:4096], 0)
            expect(os.fstat(file).st_mtime_ns > changed, f"the time after write {turn}")
            expect(os.pread(file, 4096, 0) == content[:4096], "the first page")
        expect(resident_share(file) > 0.5, "the kernel has dropped the pages")


def resident_share(file):
    with mmap.mmap(file, 0) as mapped:
        resident = (ctypes.c_ubyte * (len(mapped) // mmap.PAGESIZE))()
        start = ctypes.c_char.from_buffer(mapped)
        expect(LIBC.mincore(ctypes.byref(start), ctypes.c_size_t(len(mapped)), resident) == 0, "mincore")
        del start
    return sum(page & 1 for page in resident) / len(resident)


def patched_pages(cluster, one, two):
    """The kernel keeps the pages that another machine has not changed."""
    content = bytearray(os.urandom(4 * MIB))
    cluster.run("store", "-", "/patched", stdin=bytes(content))
    with opened(one + "/patched", os.O_WRONLY) as writer, opened(two + "/patched", os.O_RDWR) as reader:
        def keeps_pages():
            expect(os.pread(reader, len(content), 0) == content, "the content before")
            for at in (5000, 3 * MIB, 5000):
                content[at:at + 4000] = os.urandom(4000)
                os.pwrite(writer, content[at:at + 4000], at)
                os.fsync(writer)
                for _ in range(2):
                    expect(os.pread(reader, 4000, at) == content[at:at + 4000], f"the bytes at {at}")
                expect(os.fstat(reader).st_mtime_ns == os.fstat(writer).st_mtime_ns, "the time of modification")
            return resident_share(reader) > 0.5

        # A new cluster makes no patches before its metadata have all their replicas.
        until("the kernel drops all pages", keeps_pages)
        expect(os.pread(reader, len(content), 0) == content, "the content afterwards")


def sent_to_clients(cluster):
    metrics = b"".join(cluster.run("metrics", node=node) for node in (1, 2, 3)).decode()
    return sum(map(float, re.findall(r"^vortex_client_sent_bytes_total (\S+)", metrics, re.MULTILINE)))


def beside_writer(cluster, one):
    """The backup of a running database fetches its file once."""
    content = os.urandom(64 * MIB)
    cluster.run("store", "-", "/running", stdin=content)
    before = sent_to_clients(cluster)
    with opened(one + "/running", os.O_WRONLY) as writer, opened(one + "/running", os.O_RDONLY) as reader:
        for at in range(0, len(content), MIB):
            page = at * 37 % len(content)
            os.pwrite(writer, content[page:page + 4096], page)
            os.fsync(writer)
            expect(os.pread(reader, MIB, at) == content[at:at + MIB], f"the bytes at {at}")
    fetched = (sent_to_clients(cluster) - before) / len(content)
    expect(fetched <= 1.2, f"{fetched:.2f} bytes were fetched for each one that was read")


def other_owner(cluster, one):
    write(one + "/owned", b"text")
    with mounted(cluster, "mapped", "--uid", "1234", "--gid", "56", "--consistency", "relaxed") as mapped:
        shown = os.stat(mapped + "/owned")
        expect((shown.st_uid, shown.st_gid) == (1234, 56) and read(mapped + "/owned") == b"text", "the owner that is shown")
    expect(os.stat(one + "/owned").st_uid == 0, "the owner that is stored")
    for wrong in ("--consistency", "eventual"), ("--uid", "-1"), ("--gid", "4294967295"):
        refusal = cluster.start("mount", cluster.file("mapped"), *wrong)
        expect(wrong[0] in refusal.communicate()[1].decode() and refusal.returncode != 0, f"the error for {wrong}")


def by_mount(cluster, installed):
    directory = cluster.file("typed")
    os.mkdir(directory)
    options = "noatime,config=" + cluster.environment["VORTEX_CONFIG"]
    subprocess.run(["mount", "--bind", installed + "/helpers", "/sbin"], check=True)
    try:
        subprocess.run(["mount", "-t", "vortex", cluster.address(1) + ":/limited", directory, "-o", options], check=True)
        expect(os.listdir(directory) == ["file"] and os.statvfs(directory).f_flag & os.ST_NOATIME, "mount -t vortex")
    finally:
        subprocess.run(["umount", directory], check=False)
        subprocess.run(["umount", "--lazy", "/sbin"], check=False)


def by_user(cluster, installed):
    def run(*words):
        return subprocess.run(words, user=ORDINARY_USER, group=ORDINARY_USER, extra_groups=[], cwd="/", env=environment, check=True,
                              stdout=subprocess.PIPE).stdout

    if not users_may_mount(installed):
        print("skipped: ordinary users cannot mount here")
        return
    home = cluster.file("home")
    os.mkdir(home)
    os.chown(home, ORDINARY_USER, ORDINARY_USER)
    cluster.run("mkdir", "/user")
    cluster.run("chmod", "777", "/user")
    environment = {"PATH": f"{installed}/bin:/usr/bin:/bin", "VORTEX_CONNECT": cluster.address(1),
                   "VORTEX_KEY": cluster.json("key", "create", "rw:/user")["key"]}
    run("vortex", "mount", "--path", "/user", home)
    try:
        expect(run("sh", "-c", f"echo text > {home}/file && stat -c %u {home}/file") == b"%d\n" % ORDINARY_USER, "the owner")
        expect(cluster.run("cat", "/user/file") == b"text\n", "the file of an ordinary user")
        fails(errno.EACCES, os.listdir, home)
    finally:
        run("vortex", "unmount", home)
    expect(os.listdir(home) == [], "the directory after unmounting")
    # What mount(8) does for a line in /etc/fstab with the option "user".
    run(installed + "/sbin/mount.vortex", "none:/user", home, "-o", "rw,noexec,nosuid,nodev,user=someone")
    try:
        flags = [line.split()[3] for line in read("/proc/self/mounts").decode().splitlines() if f" {home} " in line]
        expect(len(flags) == 1 and "noexec" in flags[0].split(","), f"noexec for an ordinary user: {flags}")
    finally:
        run("vortex", "unmount", home)


def of_tenant(cluster):
    """A directory that S3 has created, mounted with a key for it."""
    made = cluster.json("key", "create", "rw:/customers")
    s3 = S3(cluster.json("dev", "status", "--data", cluster.data)["nodes"][0]["http"], made["id"], made["s3_secret_access_key"])
    write(cluster.file("tenant.key"), made["key"].encode())
    cluster.run("store", "-", "/salaries", stdin=b"secret")
    cluster.run("mkdir", "/customers")
    expect(s3.ask("PUT", "/customers/ann/object").status == 200, "store an object")
    with mounted(cluster, "tenant", "--path", "/customers/ann", "--key", cluster.file("tenant.key")) as home:
        expect(s3.ask("DELETE", "/customers/ann/object").status == 204, "delete the last object")
        write(home + "/file", b"own")
        # So many that the mount buffers some of them.
        os.mkdir(home + "/links")
        for number in range(20):
            os.symlink("/salaries", f"{home}/links/{number}")
        os.symlink("../file", home + "/links/inside")
        expect(read(home + "/links/inside") == b"own" and len(os.listdir(home + "/links")) == 21, "a mount creates any link")
    expect(cluster.run("cat", "/customers/ann/links/inside") == b"own", "a link within the rights of the mount")
    for number in (0, 19):
        try:
            cluster.run("cat", f"/customers/ann/links/{number}")
        except CommandFailed as refusal:
            expect("symbolic link" in str(refusal), f"the reason: {refusal}")
        else:
            expect(False, "an administrator follows a link beyond the rights of the mount")


def handle_of(path):
    handle = ctypes.create_string_buffer((128).to_bytes(4, sys.byteorder), 136)
    expect(LIBC.name_to_handle_at(-1, os.fsencode(os.path.abspath(path)), handle, ctypes.byref(ctypes.c_int()), 0) == 0, path)
    return handle


def by_handle(top, handle):
    """The content of a file, or the path of a directory."""
    root = os.open(top, os.O_DIRECTORY)
    file = LIBC.open_by_handle_at(root, handle, os.O_RDONLY)
    os.close(root)
    if file < 0:
        raise OSError(ctypes.get_errno(), "open_by_handle_at")
    try:
        return os.readlink(f"/proc/self/fd/{file}") if os.path.isdir(file) else os.read(file, 100)
    finally:
        os.close(file)


def scattered_reads(cluster, one):
    """A database that reads pages of a compressed file gets their blocks, and neither whole chunks nor what follows."""
    table = b"".join(os.urandom(16) + bytes(16) for _ in range(1 << 18))
    cluster.run("store", "-", "/table", stdin=table)
    before = sent_to_clients(cluster)
    with open(one + "/table", "rb", buffering=0) as file:
        for page in (100, 180, 30, 250, 400, 330, 600, 700, 650, 800):
            expect(os.pread(file.fileno(), 8192, page * 8192) == table[page * 8192:][:8192], f"page {page}")
    expect(200_000 < sent_to_clients(cluster) - before < 1_500_000, f"ten pages took {sent_to_clients(cluster) - before} bytes")


def file_handles(cluster):
    flags = "--handles", cluster.file("handles")
    with mounted(cluster, "exported", *flags) as top:
        os.makedirs(top + "/old/inner")
        handles = []
        for number in range(20):  # some are buffered
            write(f"{top}/old/inner/{number}", b"%d" % number)
            handles.append(handle_of(f"{top}/old/inner/{number}"))
        inner = handle_of(top + "/old/inner")
        os.unlink(top + "/old/inner/0")
        os.link(top + "/old/inner/3", top + "/second")
        os.unlink(top + "/second")
        os.link(top + "/old/inner/5", top + "/survivor")
        os.stat(top + "/old/inner/5")
        os.unlink(top + "/old/inner/5")
        os.rename(top + "/old/inner/4", top + "/" + "n" * 255)
        os.rename(top + "/old", top + "/new")
    cluster.run("rm", "/new/inner/1")
    cluster.run("mv", "/new/inner/2", "/new/inner/1")
    with mounted(cluster, "exported", *flags) as top:
        expect(by_handle(top, inner).endswith("/exported/new/inner"), "the handle of a directory outlasts the mount")
        for handle in handles[:3]:
            fails(errno.ESTALE, by_handle, top, handle)
        os.stat(top + "/new/inner/1")
        for number in range(2, 20):
            expect(by_handle(top, handles[number]) == b"%d" % number, f"the handle of file {number} outlasts the mount")


def many_names(cluster):
    """The mount can decode the names that come with the lease on a large directory."""
    local, directory = cluster.file("names"), cluster.file("leasing")
    os.mkdir(local)
    os.mkdir(directory)
    for number in range(2500):
        write(f"{local}/{number}", b"")
    cluster.run("store", "-r", local, "/names")
    process = cluster.start("mount", directory, "--foreground")
    try:
        until("the mount does not appear", lambda: os.path.ismount(directory))
        for number in range(200):
            write(f"{directory}/names/new-{number}", b"")
    finally:
        cluster.start("unmount", "--force", directory).communicate()
        log = process.communicate()[1]
    assert b"protocol error" not in log, log


def main():
    new_mounts = 0x20000  # CLONE_NEWNS
    if not os.access("/dev/fuse", os.R_OK | os.W_OK) or LIBC.unshare(new_mounts) != 0 or \
            subprocess.run(["mount", "--make-rprivate", "/"], check=False).returncode != 0:
        print("skipped: needs /dev/fuse and a mount namespace")
        return SKIPPED
    begun = time.monotonic()
    with Cluster(sys.argv[1], 3) as cluster, mounted(cluster, "one") as one, mounted(cluster, "two") as two:
        installed = install(cluster, sys.argv[1])
        try:
            for part, *arguments in ((synchronous, one, two), (overwritten, one, two), (access_times, cluster, one, two),
                                     (allocation, cluster, one), (copied_ranges, cluster, one, two),
                                     (unnamed, one, two), (overlay, cluster, one, two), (own_pages, one), (other_owner, cluster, one),
                                     (statistics, cluster, one), (by_mount, cluster, installed), (by_user, cluster, installed),
                                     (of_tenant, cluster), (scattered_reads, cluster, one), (file_handles, cluster),
                                     (patched_pages, cluster, one, two), (beside_writer, cluster, one), (beside_syncs, cluster, one),
                                     (kernel_requests, cluster), (relaxed, cluster, one), (copied_tree, cluster),
                                     (git_commit, cluster, one), (many_names, cluster)):
                part(*arguments)
                print(f"{time.monotonic() - begun:5.1f} s  {part.__name__}", flush=True)
        finally:
            subprocess.run(["umount", "--lazy", installed], check=False)
    return 0


if __name__ == "__main__":
    sys.exit(main())
