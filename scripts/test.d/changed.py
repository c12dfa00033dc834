"""changed.py MINUTES: runs the sanitizers and fuzz targets on what has changed, the largest changes first, until the time is up.
The steps in MINIMUM come first, and run to their end whatever has changed and however long they take.

The change is what differs from $VORTEX_BASE. The default is the point where the branch left origin/main, or, on that branch
itself, the last commit that is four hours older than the newest. The summary names every step that did not run to its end.

changed.py prepare: only builds the steps in MINIMUM, while a processor is idle.
"""

import collections
import os
import re
import signal
import subprocess
import sys
import threading
import time

Step = collections.namedtuple("Step", "name preset targets tests paths has_clusters", defaults=[False])

CORE = ("base/", "net/", "wal/", "chunker/", "dht/", "node/")
PARSERS = ("base", "net", "wal", "chunker")
SIMULATED = (*CORE, "tests/sim/", "tests/scenarios/", "tests/support/", "tests/checkers/")
# The tests of real processes that are short and reach most of the code.
COMMANDS = "^smoke_(funny|wrong_input|commands|http|read_only_key|console|s3)_test$"


def unit_step(name, *paths):
    return Step(f"unit tests of {name}", "asan-quick", [f"test_{name}"], f"^unit_{name}$", (*paths, f"tests/unit/{name}/"))


# Of steps with equal changes, the earlier one runs first.
STEPS = [
    Step("scenarios", "asan-quick", ["vortex-sim"], "^sim_", SIMULATED),
    Step("real processes", "asan-quick", ["vortex", "vortex-node"], COMMANDS, (*CORE, "tools/"), True),
    # In one step, so that they are built and run side by side.
    Step("unit tests of parsers", "asan-quick", [f"test_{name}" for name in PARSERS], f"^unit_({'|'.join(PARSERS)})$",
         tuple(folder for name in PARSERS for folder in (f"{name}/", f"tests/unit/{name}/"))),
    unit_step("dht", "dht/"),
    unit_step("node", "node/"),
    unit_step("api", "node/api/"),
    unit_step("gateway", "node/gateway/"),
    unit_step("tools", "tools/"),
    unit_step("sim", "tests/sim/"),
    Step("threads", "tsan", [], ".", ("base/", "wal/", "chunker/", "node/api/", "tests/threads/"), True),
    Step("fuzz targets", "fuzz", [], ".", ("net/", "wal/", "chunker/", "dht/partition/", "node/model/schema/", "node/gateway/",
                                           "tools/backup/", "tools/salvage/", "tests/fuzz/")),
]
# The code that parses bytes from networks and disks, and all code with threads. It builds in a few minutes.
MINIMUM = {"unit tests of parsers", "threads"}
HANGS_AFTER_SECONDS = 3600
# A third of the cases of the longest random tests, which take five times as long under a sanitizer.
FEWER_CASES = {"VORTEX_STRESS_SEEDS": "60", "VORTEX_RAFT_SEEDS": "1..20", "VORTEX_POWER_CUTS": "210", "VORTEX_TEST_CASES": "200"}
# An interrupted test would leave its nodes running. So these tests begin only if this much time is left, and may overrun.
CLUSTER_TESTS_SECONDS = 240
FAILED_TEST = re.compile(r"Test +#\d+: .*\*\*\*(?!Skipped)")


def git(*words):
    done = subprocess.run(["git", *words], capture_output=True, text=True)
    return done.stdout.strip() if done.returncode == 0 else ""


def base_commit():
    if "VORTEX_BASE" in os.environ:
        return git("rev-parse", "--verify", os.environ["VORTEX_BASE"]) or sys.exit("VORTEX_BASE does not name a commit")
    fork = git("merge-base", "HEAD", "origin/main")
    if fork and fork != git("rev-parse", "HEAD"):
        return fork
    newest = git("log", "-1", "--format=%ct")
    return newest and git("rev-list", "-1", "--first-parent", f"--before={int(newest) - 4 * 3600}", "HEAD")


def changed_lines(base):
    """{path: lines added or removed}, of C++ files. Without a history, everything counts as changed."""
    if not base:
        return {path: 1 for step in STEPS for path in step.paths}
    # A renamed file has its old and its new path in fields of their own.
    rows = re.findall(r"(\d+)\t(\d+)\t(?:\0[^\0]*\0)?([^\0]+)\0", git("diff", "--numstat", "-z", "-M", base, "--", "*.h", "*.cc"))
    return {path: int(added) + int(removed) for added, removed, path in rows}


def run_until(deadline, command):
    """Returns "passed", "FAILED", or "out of time" if the deadline came before any failure."""
    process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
                               env={**FEWER_CASES, **os.environ}, start_new_session=True)
    expired = threading.Event()

    def interrupt():
        expired.set()
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGINT)

    timer = threading.Timer(deadline - time.monotonic(), interrupt)
    timer.start()
    failed = False
    try:
        for line in process.stdout:
            if not expired.is_set():
                print(line, end="", flush=True)
                failed = failed or bool(FAILED_TEST.search(line))
        process.wait()
    except KeyboardInterrupt:
        interrupt()
        raise
    finally:
        timer.cancel()
    if process.returncode == 0:
        return "passed"
    return "out of time" if expired.is_set() and not failed else "FAILED"


def run_step(step, deadline):
    if time.monotonic() >= deadline:
        return "not started"
    built = run_until(deadline, ["scripts/build", step.preset, *step.targets])
    if built != "passed":
        return built
    if step.has_clusters:
        if time.monotonic() + CLUSTER_TESTS_SECONDS > deadline:
            return "out of time"
        deadline += 6 * CLUSTER_TESTS_SECONDS
    return run_until(deadline, ["ctest", "--test-dir", f"build/{step.preset}", "--output-on-failure", "--no-tests=error",
                                "-j", str(os.cpu_count()), "-R", step.tests])


def prepare():
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    for step in STEPS:
        if step.name in MINIMUM:
            subprocess.run(["scripts/build", step.preset, *step.targets], check=True)


def main(minutes):
    # A shell ignores SIGINT for a background job, and the tests would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    deadline = time.monotonic() + 60 * int(minutes)
    changes = changed_lines(base_commit())
    weights = [(sum(lines for path, lines in changes.items() if path.startswith(step.paths)), step) for step in STEPS]
    summary, failed = [], False
    for lines, step in sorted(weights, key=lambda pair: (pair[1].name not in MINIMUM, -pair[0])):
        required = step.name in MINIMUM
        if required or lines > 0:
            began = time.monotonic()
            result = run_step(step, began + HANGS_AFTER_SECONDS if required else deadline)
            failed = failed or result == "FAILED" or (required and result != "passed")
            summary.append(f"{step.name:<22} {step.preset:<10} {lines:>6} lines changed  {time.monotonic() - began:>5.0f} s  {result}")
    print("\n".join(summary))
    return failed


if __name__ == "__main__":
    sys.exit(prepare() if sys.argv[1:] == ["prepare"] else main(*sys.argv[1:]))
