"""Samba on two machines, first independent and then with CTDB, as in docs/guides/windows-and-mac.md."""

import collections
import concurrent.futures
import contextlib
import errno
import fcntl
import os
import re
import subprocess
import tempfile

from cluster import until
from mounts import expect, fails, read, write
from share_machines import Guide

PROGRAMS = ("smbd", "smbclient", "smbcacls", "smbtorture", "ctdbd")

BASIC = """attr charset chkpath delete deny3 denydos dir1 disconnect fdpass mangle open openattr properties rename rw1
tcon trans2 unlink vuid winattr xcopy""".split()
SUITES = ["base.lock", "smb2.lock", "raw.lock", *("base." + name for name in BASIC), "smb2.sharemode", "smb2.read", "smb2.rw",
          "smb2.rename", "smb2.streams", "smb2.acls", "vfs.fruit"]
SHARE_DELAY = 100_000  # microseconds before SMB1 reports a conflict


def start(machine):
    # The suites "base" and "raw" speak SMB1, and "vfs.fruit" insists on copyfile.
    machine.start(445, "smbd", "--foreground", "--no-process-group", "--debug-stdout", "--option=server min protocol=NT1",
                  "--option=fruit:copyfile=yes", f"--option=smbd:sharedelay={SHARE_DELAY}")


def smb(machine, commands, share="shared", user="ada"):
    return machine.run(f"smbclient //{machine.address}/{share} -U {user}%secret -c '{commands}'", check=False)


def expect_in(wanted, output):
    expect(wanted in output, f"{wanted} is not in: {output}")


@contextlib.contextmanager
def held_open(machine, name):
    """A client has the file open, and does not allow others to remove it."""
    command = ["smbclient", f"//{machine.address}/shared", "-U", "ada%secret"]
    with subprocess.Popen(machine.enter + command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as client:
        print("open", name, file=client.stdin, flush=True)
        until("the file is not opened", lambda: name in machine.run("smbstatus --locks"))
        yield


def previous_versions(machine, share, user, name, content):
    def versions():
        return re.findall(r"^@GMT-\S+", smb(machine, "allinfo " + name, share, user), re.M)

    until("no previous version is listed", versions)
    smb(machine, "put /etc/passwd " + name, share, user)
    expect_in("root:", smb(machine, f"get {name} -", share, user))
    expect_in(content, smb(machine, f"get {versions()[-1]}/{name} -", share, user))


def homes(alpha):
    with Guide("home-directories.md", alpha) as guide:
        while guide.blocks:
            guide.run_block()
    expect_in("ACCESS_DENIED", smb(alpha, "ls", "grace"))
    expect_in(f"{50 << 20} blocks of size 1024", smb(alpha, "ls", "grace", "grace"))
    previous_versions(alpha, "grace", "grace", ".profile", "PATH")


def access_lists(alpha, beta):
    smb(alpha, "put /etc/passwd private")
    change = f"smbcacls //{alpha.address}/shared private -U ada%secret "
    as_grace = "setpriv --reuid 2002 --regid users --clear-groups cat /mnt/vortex/shared/private"
    alpha.run(change + "--set ACL:ada:ALLOWED/0/FULL")
    expect_in("ACCESS_DENIED", smb(alpha, "get private -", user="grace"))
    expect_in("Permission denied", beta.run(as_grace, check=False))
    alpha.run(change + "--add ACL:grace:ALLOWED/0/READ")
    expect_in("root:", smb(alpha, "get private -", user="grace"))
    until("another mount does not follow the list", lambda: "root:" in beta.run(as_grace, check=False))


def contents(one, two):
    for turn in range(1, 7):
        content = os.urandom(11 ** turn)
        write(one.root + "/run/sent", content)
        expect_in("putting file", smb(one, "put /run/sent turns"))
        os.stat(two.shared + "/turns")  # the kernel keeps this size for a second
        write(one.shared + "/turns", b"more", "ab")
        content += b"more"
        expect_in(f"of size {len(content)} ", smb(two, "get turns /run/received"))
        expect(read(two.root + "/run/received") == content, f"change {turn} is seen through the other server")
        one, two = two, one


def locks(alpha, beta):
    with open(beta.shared + "/turns", "r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        expect_in("LOCK_CONFLICT", smb(alpha, "get turns /run/received"))
    # smbclient locks only with the POSIX extensions of SMB1.
    command = ["smbclient", f"//{alpha.address}/shared", "-U", "ada%secret", "-m", "NT1", "--option=client min protocol=NT1"]
    with subprocess.Popen([*alpha.enter, "stdbuf", "-oL", *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        def ask(line, answer):
            print(line, file=client.stdin, flush=True)
            return next(filter(lambda said: answer in said, client.stdout))

        ask("posix", "capabilities")
        number = ask("open turns", "file").split()[-1]
        print(f"lock {number} w 0 10", file=client.stdin, flush=True)
        until("the other server ignores a lock", lambda: "LOCK_CONFLICT" in smb(beta, "get turns /run/received"))
        with open(beta.shared + "/turns", "r+b") as file:
            fails(errno.EAGAIN, fcntl.lockf, file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        client.communicate()
    until("a lock stays", lambda: "NT_STATUS" not in smb(beta, "get turns /run/received"))


def removes_open_file(holder, remover, name):
    smb(holder, "put /etc/passwd " + name)
    with held_open(holder, name):
        return "SHARING_VIOLATION" not in smb(remover, "del " + name)


def torture_one(suite, machine, parent):
    """Runs a suite in a share of its own. Returns the outcome of each test, and the output."""
    share = f"{suite}-{machine.name}-{os.path.basename(parent)}"
    machine.run(f"install -d -o ada {parent}/{share}")
    write(machine.root + "/etc/samba/smb.conf", f"[{share}]\ncopy = shared\npath = {parent}/{share}\n".encode(), "ab")
    output = machine.run(f"cd /run; smbtorture //{machine.address}/{share} -U ada%secret --seed=1 --option=torture:samba3=yes "
                         f"--option=torture:sharedelay={SHARE_DELAY} --option=torture:localdir={parent}/{share} {suite}", check=False)
    return {name: outcome for outcome, name in re.findall(r"\b(success|failure|error|skip): (.*?)(?: \[)?$", output, re.M)}, output


def torture(alpha, beta):
    """What passes over a local directory must pass over both mounts, which are used at the same time."""
    worse = []
    with tempfile.TemporaryDirectory() as local, concurrent.futures.ThreadPoolExecutor(9) as pool:
        os.chmod(local, 0o755)
        targets = (alpha, local), (alpha, "/mnt/vortex/shared"), (beta, "/mnt/vortex/shared")
        runs = {suite: [pool.submit(torture_one, suite, *target) for target in targets] for suite in SUITES}
        for suite in SUITES:
            (wanted, said), *mounted = results = [run.result() for run in runs[suite]]
            expect(wanted, f"{suite} does not run: {said}")
            print(f"{suite} (local, alpha, beta):", *(dict(collections.Counter(found.values())) for found, _ in results))
            for found, output in mounted:
                failed = [f"{suite}.{name}" for name in wanted if wanted[name] == "success" != found.get(name)]
                if failed:
                    print(*re.findall(r"^(?:failure|error): .*\n.*", output, re.M), sep="\n")
                worse += failed
    expect(not worse, f"fail only over a mount: {worse}")


def check(alpha, beta):
    with Guide("windows-and-mac.md", alpha, beta) as guide:
        guide.run_block()
        start(alpha)
        guide.run_block()
        guide.run_block()
        previous_versions(alpha, "shared", "ada", "hello.txt", "hello")
        write(alpha.shared + "/hello.txt", b"hello\n")
        homes(alpha)

        guide.run_block()
        beta.run(r"printf 'secret\nsecret\n' | smbpasswd -s -a ada")
        start(beta)
        access_lists(alpha, beta)
        contents(alpha, beta)
        locks(alpha, beta)
        expect(not removes_open_file(alpha, alpha, "first"), "a server enforces its share modes")
        expect(removes_open_file(alpha, beta, "second"), "the guide says that independent servers do not share them")
        torture(alpha, beta)

        guide.run_block()
        for machine in (alpha, beta):
            machine.stop("smbd")
            write(machine.root + "/etc/ctdb/ctdb.conf", b"[legacy]\nrealtime scheduling = false\n", "ab")
            machine.start(4379, "ctdbd", "--interactive")
        until("CTDB is not healthy", lambda: alpha.run("ctdb status", check=False).count(" OK") == 2)
        start(alpha)
        start(beta)
        guide.run_block()
    contents(alpha, beta)
    locks(alpha, beta)
    expect(not removes_open_file(alpha, beta, "third"), "with CTDB, share modes apply to all servers")
