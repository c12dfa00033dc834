"""coverage.py [MODULE…]: runs the tests in the preset `coverage`, and prints the share of each module's lines that they ran.

With modules, only their unit tests are built and run. build/coverage/report/index.html shows every line.
"""

import collections
import glob
import json
import os
import shutil
import subprocess
import sys

MODULES = ("base", "net", "wal", "chunker", "dht", "node", "tools")
BUILD = os.path.abspath("build/coverage")
COUNTS = f"{BUILD}/counts"


def run_tests(modules):
    """Returns the exit status of ctest, and the programs that have run."""
    targets = [f"test_{module}" for module in modules]
    subprocess.run(["scripts/build", "coverage", *targets], check=True)
    shutil.rmtree(COUNTS, ignore_errors=True)
    # With %c the counters are a mapped file, so processes that are killed count too. With %m each program has one file.
    environment = dict(os.environ, LLVM_PROFILE_FILE=f"{COUNTS}/%m%c.profraw")
    # Left out: the checks read text, and the installed programs are stripped or linked by another compiler.
    chosen = ["-R", f"^unit_({'|'.join(modules)})$"] if modules else ["-E", "^(check_.*|install|package)$"]
    done = subprocess.run(["ctest", "--test-dir", BUILD, "--output-on-failure", "-j", str(2 * os.cpu_count()), *chosen], env=environment)
    return done.returncode, [f"{BUILD}/bin/{name}" for name in targets or sorted(os.listdir(f"{BUILD}/bin"))]


def report(programs, modules):
    merged = f"{BUILD}/counts.profdata"
    subprocess.run(["llvm-profdata-22", "merge", "-sparse", "-o", merged, *glob.glob(f"{COUNTS}/*.profraw")], check=True)
    inputs = [f"-instr-profile={merged}", *(f"-object={program}" for program in programs), "-sources", *modules]
    subprocess.run(["llvm-cov-22", "show", "-format=html", f"-output-dir={BUILD}/report", *inputs], check=True)
    exported = subprocess.run(["llvm-cov-22", "export", "-summary-only", *inputs], check=True, stdout=subprocess.PIPE).stdout
    totals = collections.defaultdict(collections.Counter)
    for file in json.loads(exported)["data"][0]["files"]:
        totals[os.path.relpath(file["filename"]).split("/")[0]].update(file["summary"]["lines"])
    for module in modules:
        covered, count = totals[module]["covered"], totals[module]["count"]
        print(f"{module:<8} {100 * covered / max(count, 1):5.1f}%  {covered:>6} of {count} lines")
    print("build/coverage/report/index.html shows every line")


def main(*modules):
    for module in modules:
        if module not in MODULES:
            sys.exit(f"scripts/test coverage: '{module}' is none of {', '.join(MODULES)}")
    status, programs = run_tests(modules)
    report(programs, modules or MODULES)
    return status


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
