"""What the tests of mounts share."""

import contextlib
import errno
import os
import signal

from cluster import until


def expect(what, wanted):
    if not what:
        raise AssertionError(wanted)


def fails(number, call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        expect(error.errno == number, f"{call.__name__}{arguments}: {errno.errorcode[number]}, not {error}")
    else:
        raise AssertionError(f"{call.__name__}{arguments} succeeded")


def write(path, content, mode="wb"):
    with open(path, mode) as file:
        file.write(content)


def read(path):
    with open(path, "rb") as file:
        return file.read()


@contextlib.contextmanager
def mounted(cluster, directory, *flags):
    os.makedirs(directory, exist_ok=True)
    cluster.run("mount", directory, *flags)
    try:
        yield directory
    finally:
        cluster.start("unmount", "--force", directory).communicate()


def mount_processes(directory):
    found = []
    for process in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            words = read(f"/proc/{process}/cmdline").split(b"\0")
            if b"mount" in words and os.fsencode(directory) in words:
                found.append(int(process))
    return found


def kill_mount(directory):
    """Kills the process that serves the mount, and returns when programs notice it."""
    for process in mount_processes(directory):
        os.kill(process, signal.SIGKILL)

    def gone():
        try:
            os.listdir(directory)
            return False
        except OSError as error:
            expect(error.errno in (errno.ENOTCONN, errno.ECONNABORTED), f"a mount without a process: {error}")
            return True

    until("a directory works without the process that serves it", gone)
