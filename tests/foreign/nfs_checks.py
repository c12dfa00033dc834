"""NFS-Ganesha on two machines, as in docs/guides/nfs.md."""

import concurrent.futures
import contextlib
import errno
import fcntl
import os

from cluster import until
from mounts import expect, fails, read, write
from nfs_clients import ACCESS, STALE, UNLOCK, Libnfs, Requests
from share_machines import Guide

PROGRAMS = ("ganesha.nfsd", "nfs-cat", "setfacl")


def start(machine):
    log = machine.folder + "/ganesha.nfsd.log"
    write(log, b"")
    machine.start(2049, "ganesha.nfsd", "-F", "-L", log, "-f", "/etc/ganesha/ganesha.conf")
    until("the grace period does not end", lambda: b"NOT IN GRACE" in read(log) and b"SERVER INITIALIZED" in read(log))


def handles(alpha, beta):
    nfs = Requests(alpha.address)
    beta.run("cd /mnt/vortex/shared; mkdir -p a/b/c; for name in kept moved replaced; do printf $name > a/b/c/$name; done")
    kept, moved, replaced = (nfs.handle("a/b/c/" + name) for name in ("kept", "moved", "replaced"))
    inner, outer = nfs.handle("a/b/c"), nfs.handle("a/b")
    alpha.run("cd /mnt/vortex/shared; mv a/b/c/moved .; mv a z")
    beta.run("cd /mnt/vortex/shared; echo other > new; mv new z/b/c/replaced")

    def verify():
        expect(nfs.parent(inner) == outer, "the parent of a directory")
        expect((nfs.read(kept), nfs.read(moved)) == (b"kept", b"moved"), "handles name their files")
        fails(STALE, nfs.read, replaced)

    forget = "mount -o remount /mnt/vortex"  # drops the kernel's caches of this mount alone
    alpha.run(forget)
    verify()
    # The other file system takes the device number.
    for meanwhile in (forget, "umount /mnt/vortex; mkdir /mnt/other; mount -t tmpfs tmpfs /mnt/other; mount /mnt/vortex"):
        device = os.stat(alpha.shared).st_dev
        alpha.stop("ganesha.nfsd")
        alpha.run(meanwhile)
        start(alpha)
        verify()
    print("nfs: handles outlast the mount; its device numbers:", device, os.stat(alpha.shared).st_dev)


def listing(alpha, beta):
    beta.run("mkdir /mnt/vortex/shared/many; cd /mnt/vortex/shared/many; seq 1200 | xargs touch")
    nfs = Requests(alpha.address)
    for name in nfs.names(nfs.handle("many")):
        os.unlink(f"{alpha.shared}/many/{name}")
    expect(not os.listdir(alpha.shared + "/many"), "a client that removes what it lists misses nothing")


def permissions(alpha):
    alpha.run("cd /mnt/vortex/shared; printf secret > private; chgrp 3000 private; chmod 600 private")
    root = Requests(alpha.address, 0, 0)
    handle = root.handle("private")
    fails(ACCESS, root.read, handle)
    alpha.run("setfacl -m u:2001:r /mnt/vortex/shared/private")
    with contextlib.suppress(PermissionError):
        Requests(alpha.address, 3000, 3000).read(handle)
        print("nfs: this Ganesha ignores access control lists, as the guide says")


def contents(one, two):
    files = [{f"/{side}{size}".encode(): os.urandom(size) for size in (0, 1, 5000, 70_000, 1_000_000)} for side in "ab"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda nfs, own: [nfs.write(*file) for file in own.items()], (one, two), files))
        seen = list(pool.map(lambda nfs, other: {path: nfs.read(path) for path in other}, (two, one), files))
    expect(seen == files, "each server has what was written through the other")
    for turn in range(1, 21):
        one.write(b"/a1", bytes([turn]) * turn, 0)
        expect(two.read(b"/a1") == bytes([turn]) * turn, f"change {turn} is seen after close()")
        one, two = two, one
    one.call("rename", b"/a5000", b"/renamed")
    expect(two.read(b"/renamed") == files[0][b"/a5000"], "a renamed file")


def locks(one, two, beta):
    one.write(b"/locked", bytes(10))
    first, second = one.open(b"/locked", os.O_RDWR), two.open(b"/locked", os.O_RDWR)
    expect(one.lock(first) and not two.lock(second), "a lock excludes clients of the other server")
    with open(beta.shared + "/locked", "r+b") as file:
        fails(errno.EAGAIN, fcntl.lockf, file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    two = Libnfs(beta.address)  # with libnfs 4, an owner that was refused once is refused again
    expect(one.lock(first, UNLOCK) and two.lock(two.open(b"/locked", os.O_RDWR)), "a lock is released")


def check(alpha, beta):
    with Guide("nfs.md", alpha, beta) as guide:
        guide.run_block()
        start(alpha)
        start(beta)
        handles(alpha, beta)  # before there are clients, for which a restarted server would wait
        guide.run_block()
    listing(alpha, beta)
    permissions(alpha)
    one, two = Libnfs(alpha.address), Libnfs(beta.address)
    contents(one, two)
    locks(one, two, beta)
