#!/usr/bin/env python3
"""Help, manual pages and shell completions.

usage: pages_test.py PROGRAMS   (the folder with vortex, vortex-node and vortex-pages)
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile

from mounts import expect, read

MOUNT_PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tools/mount/mount.vortex.8")


def run(*words):
    return subprocess.check_output(words).decode()


def check_completion(script):
    ask = 'source "$0"; COMP_WORDS=("${@}"); COMP_CWORD=$(($# - 1)); _vortex; echo "${COMPREPLY[@]}"'

    def completed(*words):
        return run("bash", "-c", ask, script, *words).split()

    expect("store" in completed("vortex", "st") and "stat" in completed("vortex", "st"), "commands")
    expect(completed("vortex", "token", "") == ["create", "list", "revoke"], "second words")
    expect(completed("vortex", "--connect", "a:1", "token", "cr") == ["create"], "arguments after options with values")
    expect("--recursive" in completed("vortex", "store", "--rec"), "options of a command")
    expect("--json" in completed("vortex", "token", "create", "--js"), "options of all commands")
    expect(completed("vortex", "store", "file") == [], "no words where the shell completes file names")


def check_pages(programs, pages):
    shown, page = run(f"{programs}/vortex", "help"), read(f"{pages}/vortex.1").decode()
    for command in ("store", "wait healthy", "key create", "dev up"):
        expect(command in shown and f'.SS "{command}"' in page, f"a manual page with {command}")
    options = set(re.findall("--[a-z-]+", read(f"{pages}/vortex-node.8").decode().replace("\\-", "-")))
    missing = set(re.findall("^ +(--[a-z-]+)", run(f"{programs}/vortex-node", "--help"), re.MULTILINE)) - options
    expect("--advertise" in options and not missing, f"a manual page with all options of a node, also {missing}")
    if shutil.which("man"):
        for path in (f"{pages}/vortex.1", f"{pages}/vortex-config.5", f"{pages}/vortex-node.8", MOUNT_PAGE):
            done = subprocess.run(["man", "--warnings", "-E", "UTF-8", "-l", "-Tutf8", path], capture_output=True, check=False,
                                  env=dict(os.environ, MANWIDTH="200"))
            expect(done.returncode == 0 and not done.stderr, f"{path} without warnings: {done.stderr.decode()}")


def main(programs):
    with tempfile.TemporaryDirectory(prefix="vortex-") as pages:
        run(f"{programs}/vortex-pages", pages)
        check_pages(programs, pages)
        check_completion(f"{pages}/vortex.bash")
        for shell, name in (("bash", "vortex.bash"), ("zsh", "_vortex")):
            script = run(f"{programs}/vortex", "completion", shell)
            expect("--recursive" in script and script == read(f"{pages}/{name}").decode(), f"the same completion for {shell}")
        for status, words in ((2, []), (1, [f"{pages}/missing"])):
            done = subprocess.run([f"{programs}/vortex-pages", *words], capture_output=True, check=False)
            expect(done.returncode == status, f"a failure stops the build: {done}")
    for words in (("help", "trash"), ("trash", "--help")):
        shown = run(f"{programs}/vortex", *words)
        expect("trash restore" in shown and "mkdir" not in shown, f"the commands of a group: {shown}")
    expect("restarts a killed node" in run(f"{programs}/vortex", "help", "dev", "kill"), "what follows the death of one disk")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
