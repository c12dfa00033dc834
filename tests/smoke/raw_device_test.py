#!/usr/bin/env python3
"""A node keeps its chunks on a loop device: formatting, kill -9, a lost directory, inspection and salvage. Skipped without root.

usage: raw_device_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import glob
import os
import pathlib
import shutil
import signal
import subprocess
import sys

from cluster import Cluster, CommandFailed, until
from sample_tree import MIB, expect

SKIPPED = 77


def is_free(device):
    with contextlib.suppress(OSError):
        os.close(os.open(device, os.O_RDONLY | os.O_EXCL))
        return True
    return False


def refused(program, device, why):
    ended = subprocess.run([program, "format", device], capture_output=True, text=True, check=False)
    expect(ended.returncode != 0 and why in ended.stderr, f"format refuses with '{why}': {ended.stderr}")
    return ended.stderr


def format_used_device(program, device):
    subprocess.run(["mkswap", "-q", device], check=True)
    for command in refused(program, device, "swap space").splitlines()[1:]:
        subprocess.run(command.split(), check=True)
    subprocess.run([program, "format", device], check=True)
    refused(program, device, "VortexNetFS")


@contextlib.contextmanager
def node(cluster, program, device, state, *flags):
    """Runs the node, and kills it at the end."""
    words = ["--data", device, "--state-dir", cluster.file(state), "--listen", cluster.address(1), *flags]
    with open(os.path.join(cluster.data, "node.log"), "a") as log:
        process = subprocess.Popen([program, *words], stdout=log, stderr=log, start_new_session=True)
    try:
        yield
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        until("the device stays in use", lambda: is_free(device))


def serves(cluster):
    with contextlib.suppress(CommandFailed):
        cluster.run("ls", "/", node=1)
        return True
    return False


def run(cluster, program, device):
    format_used_device(program, device)
    content = os.urandom(20 * MIB)
    keys = cluster.file("state/**/root.key")
    with node(cluster, program, device, "state", "--create", "--partitions", "4", "--replicas", "1", "--min-replicas", "1"):
        until("no cluster is created", lambda: glob.glob(keys, recursive=True))
        cluster.environment["VORTEX_KEY"] = pathlib.Path(glob.glob(keys, recursive=True)[0]).read_text().strip()
        until("the node does not serve", lambda: serves(cluster))
        refused(program, device, "in use")
        cluster.run("store", "-", "/file", node=1, stdin=content)
    [directory] = glob.glob(cluster.file("state/devices/*"))
    expect(not glob.glob(directory + "/chunks/segment-*"), "the directory has no segments")
    with node(cluster, program, device, "empty", "--create"):
        until("a device without its directory is accepted", lambda: "holds chunks" in cluster.end_of_log("node.log"))
    with node(cluster, program, device, "state"):
        until("the node does not serve again", lambda: serves(cluster))
        expect(cluster.run("cat", "/file", node=1) == content, "the file survives kill -9")
    expect(cluster.json("chunks", "inspect", directory + "/chunks", device)["chunks_total"] > 0, "inspect finds chunks")
    cluster.run("salvage", "--from", directory, "--from", device, "--to", cluster.file("out"))
    expect(pathlib.Path(cluster.file("out/files/file")).read_bytes() == content, "the file is salvaged")


def main(programs):
    if os.geteuid() != 0 or not shutil.which("losetup"):
        print("skipped: needs root and losetup")
        return SKIPPED
    cluster = Cluster(programs, 1)  # for its directory, port and commands
    del cluster.environment["VORTEX_CONFIG"]
    with contextlib.ExitStack() as cleanup:
        cleanup.push(cluster)
        os.makedirs(cluster.data)
        with open(cluster.file("image"), "wb") as image:
            image.truncate(256 * MIB)
        device = subprocess.run(["losetup", "--find", "--show", image.name], stdout=subprocess.PIPE, text=True, check=False).stdout.strip()
        if not device:
            print("skipped: no loop device is available")
            return SKIPPED
        cleanup.callback(subprocess.run, ["losetup", "--detach", device], check=False)
        run(cluster, os.path.join(programs, "vortex-node"), device)
    print("raw device: ok")
    return 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1]))
