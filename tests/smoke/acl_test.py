#!/usr/bin/env python3
"""Access control lists in a mount: the same commands are run there and in a local directory, as several users, and must
give the same results. Skipped without root, FUSE, setfacl, or a local file system with such lists.

usage: acl_test.py PROGRAMS [STEPS]   (the folder with vortex and vortex-node; the number of random commands)
"""

import difflib
import os
import random
import shutil
import subprocess
import sys
import tempfile

from cluster import Cluster, CommandFailed, until

SKIPPED = 77
ROOT, OWNER, NAMED, MEMBER, OTHER = (0, 0, []), (1001, 1001, []), (1002, 1002, []), (1003, 1003, [2000]), (1004, 1004, [])
EVERYTHING = "getfacl -n $(find . | sort); stat -c '%n %a %u %g' $(find . | sort)"

STEPS = [
    (ROOT, "chown 1001:1001 . && chmod 755 ."),
    # The mode and the mask.
    (OWNER, "umask 027; echo text > plain; setfacl -m u:1002:rw,g:2000:r plain"),
    *((user, "cat plain; echo more >> plain") for user in (NAMED, MEMBER, OTHER)),
    (OWNER, "chmod g-w plain"),
    (NAMED, "cat plain; echo more >> plain; setfacl -m u:1002:rwx plain"),
    (OWNER, "chmod 600 plain"),
    (NAMED, "cat plain"),
    (OWNER, "setfacl -m m::rwx plain; cp -p plain copy; ln plain second; mv copy moved"),
    (OWNER, "setfacl -x u:1002,g:2000 plain; setfacl -b moved; setfacl -k .; setfacl -d -m u:1002:r plain"),
    (OWNER, "setfacl --set u::rwx,g::-,o::r plain"),
    # While a file is written, its mode is stored later.
    (OWNER, "{ echo a; chmod 600 open; setfacl -m u:1002:rw open; echo b; } > open"),
    # Inheritance, and the umask.
    (OWNER, "mkdir shared; setfacl -m u:1002:rwx -m d:u:1002:rwx,d:g:2000:rx,d:o::- shared"),
    (NAMED, "cd shared; umask 077; echo x > file; mkdir -p a/b; mkfifo fifo; ln -s file link; mkdir -m 700 closed"),
    *((user, "cat shared/file; ls shared/a shared/closed; touch shared/a/b/new") for user in (MEMBER, OTHER)),
    (OWNER, "mkdir minimal; setfacl -d -m o::rwx minimal; umask 077; touch minimal/file; mkdir minimal/below"),
    (OWNER, "setfacl -k shared; umask 026; touch shared/later; mkdir shared/last; mkfifo shared/pipe"),
    (ROOT, "cp -a shared again"),
    # Only members of its group keep the set-group-ID bit of a file.
    (ROOT, "touch foreign own; chown 1003:3000 foreign; chown 1003:2000 own; chmod 6755 foreign own"),
    (MEMBER, "setfacl -m u:1002:r foreign own"),
]


def random_steps(count):
    dice = random.Random(1)

    def rights():
        return "".join(letter for letter in "rwx" if dice.random() < 0.7) or "-"

    yield OWNER, "mkdir -m 777 random random/d"
    for _ in range(count):
        path = "random/" + dice.choice(("d", "d", "f", "d/f", "d/d", "d/d/f"))
        entry = dice.choice(("", "d:")) + dice.choice(("u:1002", "g:2000", "u:", "g:", "m:", "o:"))
        command = dice.choice((f"setfacl -m {entry}:{rights()}", f"setfacl -n -m {entry}:{rights()}", f"setfacl -x {entry}",
                               "setfacl -b", f"chmod {dice.randrange(0o1000):o}", "rm -r", "ls",
                               "mkdir" if path.endswith("d") else "echo x >>", "mkdir" if path.endswith("d") else "cat"))
        yield dice.choice((ROOT, OWNER, OWNER, NAMED, MEMBER)), f"umask {dice.randrange(0o100):o}; {command} {path}"


def shell(directory, user, command):
    done = subprocess.run(command, shell=True, cwd=directory, user=user[0], group=user[1], extra_groups=user[2], check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env={**os.environ, "LC_ALL": "C"})
    # The messages of `rm -r` have the order of the entries, which differs between file systems.
    lines = done.stdout.splitlines(keepends=True)
    return f"{''.join(sorted(lines) if 'rm -r' in command else lines)}status {done.returncode}"


def compare(local, one, two, count):
    for user, command in [*STEPS, *random_steps(count)]:
        wanted, found = (shell(place, user, command) + shell(place, ROOT, EVERYTHING) for place in (local, one))
        if wanted != found:
            lines = difflib.unified_diff(wanted.splitlines(), found.splitlines(), "locally", "in the mount", n=8, lineterm="")
            raise AssertionError(f"{command}, as {user}:\n" + "\n".join(lines))
    until("the other mount shows other lists", lambda: shell(two, ROOT, EVERYTHING) == shell(local, ROOT, EVERYTHING))
    for rights, wanted in (("r", "status 0"), ("-", "Permission denied")):
        shell(one, OWNER, f"setfacl -m u:1004:{rights} open")
        until(f"the other mount does not apply u:1004:{rights}", lambda w=wanted: w in shell(two, OTHER, "cat open"))


def main(programs, count):
    with tempfile.TemporaryDirectory() as local:
        possible = os.geteuid() == 0 and os.access("/dev/fuse", os.R_OK | os.W_OK) and shutil.which("setfacl")
        if not possible or shell(local, ROOT, "setfacl -m u:1002:r . && setfacl -b .") != "status 0":
            print("skipped: this needs root, /dev/fuse, setfacl, and a local file system with access control lists")
            return SKIPPED
        with Cluster(programs, 1, flags=("--partitions", "4")) as cluster:
            one, two = cluster.file("one"), cluster.file("two")
            os.chmod(cluster.base, 0o711)  # other users pass through it
            try:
                for place in (one, two):
                    os.mkdir(place)
                    cluster.run("mount", place)
                compare(local, one, two, count)
            except CommandFailed as failure:
                if "cannot mount at" not in str(failure):
                    raise
                print(f"skipped: {failure}")
                return SKIPPED
            finally:
                for place in (one, two):
                    cluster.start("unmount", "--force", place).wait()
    print("access control lists work as on a local file system")
    return 0


if __name__ == "__main__":
    sys.exit(main(os.path.abspath(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) > 2 else 30))
