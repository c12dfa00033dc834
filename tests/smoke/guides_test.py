#!/usr/bin/env python3
"""Executes README.md, docs/getting-started and docs/guides: every command succeeds and prints what its page shows.

usage: guides_test.py PROGRAMS [--foreign] [--show] [PAGE...]   (PROGRAMS: the folder with vortex and vortex-node)

  --foreign   also run the blocks that need foreign programs; without PAGE, only the pages that have such blocks
  --show      print each command with its real output

Machines. Each page gets new ones: one for each prompt, such as `beta$`, and for each of alpha to epsilon that a command
names. `$` alone is alpha. A machine has a name that the others resolve, an address (alpha: 10.0.0.1, beta: 10.0.0.2, ...),
a disposable copy of the root file system with the package installed, and one shell of root, which starts in an empty
/root. Machines share no files; $SOURCE is this repository. Clusters have few partitions. guides/bin has stand-ins for
systemctl (only for vortex-node), ssh, scp and sudo, and helpers for setups: cluster, disk, device, crash and retry.

Commands stand in ```console blocks, and continue after a backslash or in a here-document. They must exit with 0, or
end with the comment `# exit status N`. Other blocks name their language (text, json, ...), and contain no prompts.

Output is compared if the page shows any. Spaces, empty lines and words with digits may differ. A word with `…` matches any
text within a line, and on a line of its own any number of lines.

Servers. A command that ends with `&` or starts `vortex-node --...` keeps running, as in another terminal. The page goes
on when the shown lines have appeared among its output, and a node is ready. A last line `^C` stops it then, and
`<!-- setup: interrupt -->` stops the machine's latest server later.

Comments, each on a line of its own:
  <!-- setup: COMMAND -->       executed but not shown; `setup: beta$ COMMAND` for another machine
and for the next block, and the setups between the comment and the block:
  <!-- not run: REASON -->
  <!-- run by: tests/PATH -->   that test runs these commands
  <!-- needs: aws mc -->        only with --foreign, and if all programs that the page needs are in the PATH
  <!-- eventually -->           repeat each command until it succeeds with the shown output
  <!-- file: PATH -->           the block is the content of this file; `file: beta$ PATH` for another machine
"""

import argparse
import concurrent.futures
import contextlib
import glob
import os
import re
import select
import shlex
import shutil
import subprocess
import sys
import time

from cluster import WAIT_SECONDS, until
from guides.page import SOURCE, matches, read_steps

SKIPPED = 77
PAGES = ("README.md", "docs/getting-started/*.md", "docs/guides/*.md")
PAGES_AT_ONCE = 5  # they mostly wait
MACHINES = ("alpha", "beta", "gamma", "delta", "epsilon")
SHARED = "/run/guide"
# All processes, mounts and files of a page end with these namespaces.
ISOLATED = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
NETWORK = f"mount -t tmpfs run /run && mkdir {SHARED} && ip link add name switch up type bridge"
OVERLAY = "mkdir /run/u /run/w && mount -t overlay root -o lowerdir=/,upperdir=/run/u,workdir=/run/w /mnt"
NODE = re.compile(r"(sudo (-u \w+ )?)?(\w+=\S*[\s\\]+)*(\S*/)?vortex-node\s+(?!.*--(check|help|version))--", re.DOTALL)


class Machine:
    def __init__(self, name, programs):
        self.name, self.commands = name, 0
        environment = {"PATH": os.environ["PATH"], "HOME": "/root", "LANG": "C.UTF-8", "VORTEX_NODE_PARTITIONS": "4"}
        words = ["unshare", "--net", "--mount", "--uts", f"{SOURCE}/tests/smoke/guides/boot", name, programs, SOURCE]
        self.shell = subprocess.Popen(words, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.ask("interrupt() { kill -TERM -- -$server; wait $server; true; }")

    def ask(self, script):
        """Runs the script in the machine's shell, and returns its exit status."""
        print(f"{script}\necho $?", file=self.shell.stdin, flush=True)
        assert select.select([self.shell.stdout], [], [], WAIT_SECONDS)[0], "the command does not end"
        status = self.shell.stdout.readline()
        assert status, f"the shell of {self.name} has ended"
        return int(status)

    def redirected(self, command):
        self.commands += 1
        self.ask(f": >{self.output_file()}")
        return f"eval {shlex.quote(command)} </dev/null >>{self.output_file()} 2>&1"

    def output_file(self):
        return f"{SHARED}/{self.name}.{self.commands}"

    def output(self):
        with open(self.output_file(), encoding="utf-8", errors="replace") as file:
            return file.read()

    def serve(self, step):
        # The trap makes the subshell outlast its server, so that `interrupt` can wait for both.
        self.ask(f"set -m; (trap : TERM; {self.redirected(step.command.removesuffix('&'))}) & server=$!; set +m")
        wanted = [line for line in step.output if line != "^C"] + (["ready …"] if NODE.match(step.command) else [])

        def is_ready():
            assert self.ask("kill -0 $server") == 0, "the server has ended"
            return all(matches(["…", line, "…"], self.output()) for line in wanted)

        until("the server does not print what the page shows", is_ready)
        if "^C" in step.output:
            self.ask("interrupt")

    def run(self, step):
        """Returns whether the output is that of the page. Fails if the command does."""
        def has_output():
            return not step.output or matches(step.output, self.output())

        if step.status == 0 and (step.command.endswith("&") or NODE.match(step.command)):
            self.serve(step)
            return True
        if step.eventually:
            until("it never does what the page shows",
                  lambda: self.ask(self.redirected(step.command)) == step.status and has_output())
            return True
        status = self.ask(self.redirected(step.command))
        assert status == step.status, f"the exit status is {status} instead of {step.status}"
        return has_output()


def boot(steps, programs):
    subprocess.run(NETWORK, shell=True, check=True)
    names = {step.machine for step in steps}
    names.update(name for name in MACHINES for step in steps if name in step.command)
    with open(f"{SHARED}/hosts", "w", encoding="utf-8") as hosts:
        print("127.0.0.1 localhost", file=hosts)
        for number, name in enumerate([*MACHINES, *sorted(names.difference(MACHINES))], 1):
            print(f"10.0.0.{number} {name}", file=hosts)
    return {name: Machine(name, programs) for name in sorted(names)}


def follow(page, steps, options):
    """Runs inside the namespaces of the page, and returns the exit status."""
    machines, status = boot(steps, options.programs), 0
    for step in steps:
        machine, began = machines[step.machine], time.monotonic()
        heading = f"{page}:{step.line}: {step.machine}$ {step.command}"
        try:
            same = machine.run(step)
        except AssertionError as error:
            print(f"{heading}\n{machine.output()}FAILED: {error}", flush=True)
            subprocess.run(f"tail -n 10 {SHARED}/*.log 2>/dev/null", shell=True, check=False)
            return 1
        if options.show or not same:
            print(f"{heading}   ({time.monotonic() - began:.1f} s)\n{machine.output()}", end="", flush=True)
        if not same:
            print("FAILED: the page shows", *step.output, sep="\n", flush=True)
            status = 1
    return status


def passes(page, options):
    flags = ["--foreign"] * options.foreign + ["--show"] * options.show
    began = time.monotonic()
    done = subprocess.run([*ISOLATED, "sh", "-c", '"$@"; exit', "init",  # a shell reaps the orphans
                           sys.executable, "-B", __file__, options.programs, page, "--inside", *flags],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    print(f"{done.stdout}{page}: {'FAILED' if done.returncode else 'passed'} ({time.monotonic() - began:.0f} s)", flush=True)
    return done.returncode == 0


def chosen_steps(page, options):
    steps = read_steps(page)
    needed = {program for step in steps for program in step.needs}
    if not options.foreign:
        steps = [step for step in steps if not step.needs]
    elif missing := sorted(program for program in needed if not shutil.which(program)):
        print(f"{page}: not installed:", *missing)
        return []
    elif not needed and not options.pages:
        return []
    return steps if any(step.shown for step in steps) else []


def can_isolate():
    with contextlib.suppress(OSError, subprocess.CalledProcessError):
        subprocess.run([*ISOLATED, "sh", "-c", f"{NETWORK} && {OVERLAY} && : </dev/fuse"], check=True)
        return True
    return False


def main():
    parser = argparse.ArgumentParser(usage=__doc__.replace("%", "%%"))
    parser.add_argument("programs", type=os.path.abspath)
    parser.add_argument("pages", nargs="*")
    for flag in ("--foreign", "--show", "--inside"):
        parser.add_argument(flag, action="store_true")
    options = parser.parse_intermixed_args()
    pages = options.pages or [os.path.relpath(page) for each in PAGES for page in sorted(glob.glob(f"{SOURCE}/{each}"))]
    if options.inside:
        return follow(pages[0], chosen_steps(pages[0], options), options)
    pages = [page for page in pages if chosen_steps(page, options)]
    if not can_isolate():
        print("the pages are well-formed; running them needs root, namespaces, overlayfs and FUSE")
        return SKIPPED
    with concurrent.futures.ThreadPoolExecutor(PAGES_AT_ONCE) as pool:
        return 0 if all(list(pool.map(lambda page: passes(page, options), pages))) else 1


if __name__ == "__main__":
    sys.exit(main())
