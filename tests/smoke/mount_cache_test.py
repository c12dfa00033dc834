#!/usr/bin/env python3
"""The disk cache of real mounts: remounts, a killed mount, damage, other keys, a full disk, and directories that are
refused. Skipped unless it may mount in a namespace of its own.

usage: mount_cache_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import glob
import os
import re
import shutil
import subprocess
import sys

from cluster import Cluster, until
from mount_options_test import LIBC, MIB, ORDINARY_USER, install, reported, sent_to_clients
from mount_test import SKIPPED
from mounts import expect, kill_mount, mount_processes, mounted, read, write

CONTENT = os.urandom(24 * MIB)


@contextlib.contextmanager
def cached(cluster, name, cache, *flags):
    """The process has ended afterwards, so its files no longer change."""
    with mounted(cluster, cluster.file(name), "--cache-dir", cache, *flags) as directory:
        yield directory
    until("the process of the mount does not end", lambda: not mount_processes(directory))


def fetched_share(cluster, directory):
    before = sent_to_clients(cluster)
    expect(read(directory + "/file") == CONTENT, "the content of the file")
    return (sent_to_clients(cluster) - before) / len(CONTENT)


def size_of(cache):
    return sum(map(os.path.getsize, glob.glob(cache + "/*")))


def remounts(cluster):
    cache = cluster.file("new/cache")
    with cached(cluster, "first", cache) as directory:
        expect(fetched_share(cluster, directory) > 0.99, "the first read fetches the file")
        reported(cluster, directory, "cache_bytes", lambda size: size > len(CONTENT))
        kill_mount(directory)
    for path in cache, *glob.glob(cache + "/*"):
        expect(os.stat(path).st_mode & 0o077 == 0, f"{path} is private")
    with cached(cluster, "second", cache) as directory:
        expect(fetched_share(cluster, directory) < 0.01, "the next mount fetches no content")
        mount = reported(cluster, directory, "cache_hits", lambda hits: hits > 0)
        expect((mount["cache_misses"], mount["cache_failures"], mount["cache_bytes"]) == (0, 0, size_of(cache)), f"{mount}")
        until("the table lacks the cache", lambda: re.search(f"HITS.*{directory}", cluster.run("mounts").decode(), re.DOTALL))
        metrics = b"".join(cluster.run("metrics", node=node) for node in (1, 2, 3)).decode()
        expect(re.search(r"^vortex_mount_cache_hits_total [1-9]", metrics, re.MULTILINE), "the metric of the hits")
        refuses(cluster, "another mount uses the cache", "--cache-dir", cache)
    with cached(cluster, "other-key", cache, "--key", cluster.json("key", "create", "r:/")["key"]) as directory:
        expect(fetched_share(cluster, directory) > 0.99, "another key finds nothing")


def damage(cluster):
    cache = cluster.file("damaged")
    with cached(cluster, "intact", cache, "--cache-size", "32MiB") as directory:
        fetched_share(cluster, directory)
    flipped, cut, one, other, removed, *_ = sorted(glob.glob(cache + "/*.data"))
    write(flipped, bytes([read(flipped)[0] ^ 1]), "r+b")
    os.truncate(cut, 1000)
    shutil.copy(one, other)
    os.remove(removed)
    with cached(cluster, "harmed", cache) as directory:
        expect(fetched_share(cluster, directory) > 0.1, "the damaged ranges are fetched")
        expect(reported(cluster, directory, "cache_failures", lambda count: count > 0)["errors"] == 0, "no call fails")
    with cached(cluster, "repaired", cache) as directory:
        expect(fetched_share(cluster, directory) < 0.01, "the cache has them again")


def limits(cluster):
    cache = cluster.file("small")
    with cached(cluster, "limited", cache, "--cache-size", "16MiB") as directory:
        fetched_share(cluster, directory)
    expect(8 * MIB < size_of(cache) <= 16 * MIB, f"the cache has {size_of(cache)} bytes")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=6M,mode=700", "none", cache], check=True)
    try:
        with cached(cluster, "full", cache) as directory:
            fetched_share(cluster, directory)
            expect(reported(cluster, directory, "cache_failures", lambda count: count > 0)["errors"] == 0, "no call fails")
    finally:
        subprocess.run(["umount", "--lazy", cache], check=False)


def refuses(cluster, message, *flags):
    directory = cluster.file("refused")
    os.makedirs(directory, exist_ok=True)
    process = cluster.start("mount", directory, *flags)
    errors = process.communicate()[1].decode()
    if process.returncode == 0:
        cluster.run("unmount", directory)
    expect(process.returncode != 0 and message in errors, f"{flags}: '{message}', not '{errors}'")


def refusals(cluster):
    shared, foreign, link = cluster.file("shared"), cluster.file("foreign"), cluster.file("link")
    os.mkdir(shared)
    os.chmod(shared, 0o777)
    refuses(cluster, "other users may write", "--cache-dir", shared + "/below")
    expect(os.listdir(shared) == [], "nothing is created there")
    os.chmod(shared, 0o1777)
    refuses(cluster, "other users may write", "--cache-dir", shared + "/")
    os.mkdir(foreign, 0o700)
    os.symlink(foreign, link)
    os.lchown(link, ORDINARY_USER, -1)
    refuses(cluster, "belongs to another user", "--cache-dir", link)
    os.lchown(link, 0, -1)
    os.chown(foreign, ORDINARY_USER, -1)
    refuses(cluster, "belongs to another user", "--cache-dir", link)
    refuses(cluster, "inside the mount point", "--cache-dir", cluster.file("refused/cache"))
    refuses(cluster, "needs --cache-dir", "--cache-size", "1GiB")
    refuses(cluster, "at least 16MiB", "--cache-dir", shared + "/own", "--cache-size", "1MiB")


def by_mount(cluster):
    directory, cache, installed = cluster.file("typed"), cluster.file("typed-cache"), install(cluster, sys.argv[1])
    os.mkdir(directory)
    options = f"cache-dir={cache},cache-size=16MiB,config={cluster.environment['VORTEX_CONFIG']}"
    try:
        subprocess.run([installed + "/helpers/mount.vortex", "none", directory, "-o", options], check=True)
        fetched_share(cluster, directory)
    finally:
        subprocess.run(["umount", directory], check=False)
        subprocess.run(["umount", "--lazy", installed], check=False)
    until("the process of the mount does not end", lambda: not mount_processes(directory))
    expect(0 < size_of(cache) <= 16 * MIB, "the options of mount.vortex")


def main():
    new_mounts = 0x20000  # CLONE_NEWNS
    if not os.access("/dev/fuse", os.R_OK | os.W_OK) or LIBC.unshare(new_mounts) != 0 or \
            subprocess.run(["mount", "--make-rprivate", "/"], check=False).returncode != 0:
        print("skipped: needs /dev/fuse and a mount namespace")
        return SKIPPED
    with Cluster(sys.argv[1], 3) as cluster:
        cluster.run("store", "-", "/file", stdin=CONTENT)
        for part in remounts, damage, limits, refusals, by_mount:
            part(cluster)
            print(part.__name__, flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
