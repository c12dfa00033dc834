"""A tree with every kind of file, for the tests of backups and salvaging, and a comparison of local trees."""

import hashlib
import os
import random
import stat

from cluster import until

MIB = 1 << 20


def expect(holds, wanted):
    if not holds:
        raise AssertionError(wanted)


def chunk_id(content):
    """The id of a chunk without a salt, as docs/formats/chunks.md specifies it."""
    block = 64 * 1024
    if len(content) <= block:
        return hashlib.sha256(content).digest()
    hashes = b"".join(hashlib.sha256(content[at:at + block]).digest() for at in range(0, len(content), block))
    return hashlib.sha512(hashes).digest()[:32]


def write(path, content):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as file:
        file.write(content)


def store_with_log(cluster, path):
    """Creates a file with a write log that has an index block, and with edit records."""

    def logged():
        cluster.run("store", "-", path, stdin=random.Random(3).randbytes(MIB) * 32)
        cluster.run("bench", "overwrite", "--file", path, "--count", "1600")
        return cluster.json("where", path)["write_log_from"] is not None

    until("no write log is begun", logged)
    cluster.run("store", "--offset", "5000", "-", path, stdin=b"not folded")


def store_sample(cluster, path):
    """Creates the directory `path` with the sample in it."""
    here, draw = cluster.file("sample"), random.Random(1)
    for i in range(200):
        write(f"{here}/deep/{i % 7}/{i}", draw.randbytes(i * i % 3000))
    write(here + "/large", draw.randbytes(9 * MIB))
    write(here + "/text", b"".join(b"line %d\n" % i for i in range(500_000)))
    write(here + "/patched", draw.randbytes(200_000))
    write(os.fsencode(here) + b"/" + bytes(byte for byte in range(1, 256) if byte != ord("/")), b"odd name")
    with open(here + "/sparse", "wb") as file:
        file.truncate(1 << 40)
        file.seek(1 << 39)
        file.write(b"in the middle")
    os.mkdir(here + "/empty")
    os.symlink("/etc/passwd", here + "/symlink")
    os.mkfifo(here + "/fifo", 0o640)
    os.link(here + "/deep/4/4", here + "/second name")
    os.link(here + "/large", here + "/deep/large again")
    os.chmod(here + "/deep/2/2", 0o4751)
    os.utime(here + "/deep/2/2", (1_000_000_000, 1_000_000_000))
    if os.geteuid() == 0:
        os.chown(here + "/deep/5/5", 1234, 5678)
        os.chown(here + "/deep/5", 4321, 8765)
    cluster.run("store", "-r", here, path)
    # So many chunks that the manifest has nodes, and a backup lists them in objects of their own.
    cluster.run("mkdir", path + "/fine")
    cluster.run("policy", "set", path + "/fine", "chunk=4KiB", "compression=none", "inline-max=0")
    cluster.run("store", "-", path + "/fine/many", stdin=draw.randbytes(4096) * 1100 + draw.randbytes(300_000))
    cluster.run("store", "-", path + "/fine/tiny", stdin=b"in a chunk")
    # More edits than the content record of a copy, or the body of a response, could hold.
    for offset in range(500_000, 1_000_000, 100_000):
        cluster.run("store", "--offset", str(offset), "-", path + "/text", stdin=draw.randbytes(60_000))
    # Parts of chunks, patches, and a patch behind the end.
    cluster.run("store", "--offset", "100000", "-", path + "/text", stdin=draw.randbytes(100_000))
    cluster.run("store", "--offset", "1000", "-", path + "/patched", stdin=b"changed")
    cluster.run("store", "--offset", "3000000", "-", path + "/patched", stdin=b"far behind")
    cluster.run("mkdir", path + "/log")
    cluster.run("policy", "set", path + "/log", "chunk=1MiB")
    store_with_log(cluster, path + "/log/logged")
    cluster.run("xattr", "set", path + "/large", "user.colour", "blue")
    cluster.run("xattr", "set", path + "/deep/1/1", "user.colour", "green")
    cluster.run("xattr", "set", path + "/deep", "user.long", "x" * 2000)


def content_hash(path, size):
    """Leaves out the holes of huge files."""
    with open(path, "rb") as file:
        if size < 1 << 30:
            return hashlib.sha256(file.read()).hexdigest()
        start = file.seek(0, os.SEEK_DATA)
        return start, file.read(4096), os.fstat(file.fileno()).st_blocks < 10_000


def describe(top):
    """{path below top: what a copy must preserve}"""
    found = {}
    for directory, folders, files in os.walk(top):
        for path in [directory] + [os.path.join(directory, name) for name in folders + files]:
            about = os.lstat(path)
            if stat.S_ISLNK(about.st_mode):
                facts = [os.readlink(path)]
            else:
                facts = [about.st_mode, about.st_uid, about.st_gid, about.st_mtime_ns]
            if stat.S_ISREG(about.st_mode):
                facts += [about.st_size, about.st_nlink, content_hash(path, about.st_size)]
            found[path[len(top):]] = facts
    return found


def fetched(cluster, path):
    """The description of a tree in the cluster."""
    here = cluster.file(f"fetched-{random.getrandbits(64):x}")
    cluster.run("fetch", "-r", "--privileged", path, here)
    return describe(here)


def expect_same(found, wanted, what):
    different = sorted(path for path in found.keys() | wanted.keys() if found.get(path) != wanted.get(path))
    expect(not different, f"{what}: {len(different)} differences, such as "
                          f"{[(path, found.get(path), wanted.get(path)) for path in different[:3]]}")


def flip(path, offset, length=1):
    with open(path, "r+b") as file:
        file.seek(offset)
        before = file.read(length)
        file.seek(offset)
        file.write(bytes(byte ^ 0x5A for byte in before))
