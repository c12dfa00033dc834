"""Many new files in a mount, which buffers them under write leases on their directories."""

import errno
import os
import signal
import subprocess
import threading

from cluster import until
from mounts import expect, fails, kill_mount, mounted, read, write

# A tree begins with these: a slow machine does not fill directories quickly enough to get a lease on their parent.
EMPTY_DIRECTORIES = 16


def buffered(cluster):
    """How many entries mounts have buffered and stored."""
    lines = (line.split() for node in (1, 2, 3) for line in cluster.run("metrics", node=node).splitlines())
    return sum(float(line[-1]) for line in lines if line and line[0].startswith(b"vortex_buffered_entries_total"))


def make_tree(top, directories):
    """As tar does it. Returns what lstat() and the contents have shown, by relative path."""
    made = {}

    def finish(path, content):
        os.utime(f"{top}/{path}", ns=(1, len(made)), follow_symlinks=False)
        about = os.lstat(f"{top}/{path}")
        made[path] = (about.st_ino, about.st_mode, about.st_mtime_ns, content)

    os.mkdir(top)
    for number in range(EMPTY_DIRECTORIES):
        os.mkdir(f"{top}/empty-{number}")
    for directory in map(str, range(directories)):
        os.mkdir(f"{top}/{directory}", 0o700)
        for number in range(12):
            path, content = f"{directory}/{number}", os.urandom(100_000 if number == 11 else 300 * number)
            write(f"{top}/{path}~", content)
            os.chmod(f"{top}/{path}~", 0o600 + number)
            os.rename(f"{top}/{path}~", f"{top}/{path}")
            finish(path, content)
        os.symlink("1", f"{top}/{directory}/link")
        finish(f"{directory}/link", made[f"{directory}/1"][-1])
        os.chmod(f"{top}/{directory}", 0o755)
        finish(directory, None)
    return made


def expect_tree(top, made):
    for path, wanted in reversed(made.items()):
        about = os.lstat(f"{top}/{path}")
        content = None if wanted[-1] is None else read(f"{top}/{path}")
        expect((about.st_ino, about.st_mode, about.st_mtime_ns, content) == wanted, f"{top}/{path} differs: {about}")
    found = sum(len(directories) + len(files) for _, directories, files in os.walk(top)) - EMPTY_DIRECTORIES
    expect(found == len(made), f"{top} has {found} entries instead of {len(made)}")


def same_names(here, there):
    """Of two mounts that create the same names exclusively, one succeeds for each."""
    winners = {}

    def create(directory):
        for number in range(300):
            try:
                write(f"{directory}/{number}", os.fsencode(directory), "xb")
                winners.setdefault(number, []).append(directory)
            except FileExistsError:
                pass

    os.mkdir(here)
    threads = [threading.Thread(target=create, args=(directory,)) for directory in (here, there)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for number in range(300):
        content = read(f"{there}/{number}")
        expect(winners.get(number) == [os.fsdecode(content)], f"file {number} was created by {winners.get(number)}")
    fails(errno.ENOTEMPTY, os.rmdir, there)


def durable(cluster, there):
    """What fsync(), `sync`, ending the mount or --sync close have acknowledged survives the process of the mount."""
    third = cluster.file("bursts")
    with mounted(cluster, third, "--path", "/many", "--sync", "close"):
        before = buffered(cluster)
        made = make_tree(third + "/closed", 3)
        kill_mount(third)
        expect(buffered(cluster) == before, "with --sync close, no entries are buffered")
    expect_tree(there + "/closed", made)
    with mounted(cluster, third, "--path", "/many"):
        made = make_tree(third + "/unmounted", 3)
        cluster.run("unmount", third)
    expect_tree(there + "/unmounted", made)
    for name, words in (("/sync", ["sync"]), ("/sync-f", ["sync", "-f"])):
        with mounted(cluster, third, "--path", "/many"):
            made = make_tree(third + name, 3)
            subprocess.run([*words, third], check=True)
            kill_mount(third)
        expect_tree(there + name, made)
    with cluster.start("mount", "--foreground", "--path", "/many", third) as process:
        try:
            until("the cluster is not mounted", lambda: os.path.ismount(third))
            made = make_tree(third + "/hung-up", 3)
        finally:
            process.send_signal(signal.SIGHUP)
            # It is ignored if this test runs under nohup.
            if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
                process.terminate()
            process.communicate()
    expect_tree(there + "/hung-up", made)
    with mounted(cluster, third, "--path", "/many"):
        os.makedirs(third + "/synced/" + "/".join("abcdefghijklmnopqrst"))
        path = "/synced/" + "/".join("abcdefghijklmnopqrst") + "/file"
        with open(third + path, "wb", buffering=0) as file:
            file.write(b"synced")
            os.fsync(file.fileno())
        kill_mount(third)
    expect(read(there + path) == b"synced", "a file that was synced, with the directories above")


def check(cluster, here, there):
    """The arguments are the new directory /many in two mounts."""
    os.mkdir(here)
    trees = []

    def buffers():
        trees.append(f"/tree-{len(trees)}")
        before = buffered(cluster)
        made = make_tree(here + trees[-1], 10)
        expect_tree(there + trees[-1], made)
        expect_tree(here + trees[-1], made)
        return buffered(cluster) > before

    # A machine that is very busy may not create files in quick succession.
    until("the mount buffers no entries", buffers)
    same_names(here + "/contended", there + "/contended")
    durable(cluster, there)
