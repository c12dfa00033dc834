"""Plants bugs in a copy of the simulator, and runs scenarios; or in a copy of a model test."""

import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
# By folder. Cheap seeds first: the number of seeds of each scenario per round.
SCENARIOS = {"records": [("records-local", 40), ("records", 4)], "disks": [("old-disks", 4), ("rollback", 2)],
             "metadata": [("damaged-metadata", 4)], "wal": [("wal", 10)], "jobs": [("background-jobs", 2)],
             "removal": [("eviction-after-restore", 2), ("evictions", 20), ("administrators", 4)],
             "access": [("chunk-access", 1)], "cipher": [("wal", 10)], "bootstrap": [("bootstrap", 20)],
             "recovery": [("recovery", 10)], "names": [("names", 20)], "edits": [("shared-files", 4)],
             "levels": [("upgrade", 6)], "mirror": [("mirror", 10)], "consistency": [("deep-check", 2)],
             "leases": [("write-leases", 10)], "mounts": [("mount-histories", 10)],
             "uploads": [("mount-uploads", 4)], "holds": [("slow-readers", 1)],
             "directories": [("directory-leases", 10)], "features": [("all-features", 4)],
             "snapshots": [("snapshot-space", 4)], "versions": [("all-features", 4), ("s3-versions", 2)],
             "machines": [("machines", 4)], "coding": [("coding", 4)], "tiers": [("tiers", 2)],
             "values": [("last-copy", 4)], "gateway": [("s3-exclusive-create", 4)],
             "clock": [("leaping-clock", 4), ("reset-clock", 4)], "cost": [("expensive-input", 1)],
             "repacking": [("tenant-overwrites", 1)], "folding": [("database-files", 2)],
             "listings": [("s3-listings", 4)], "parts": [("split-reads", 4)],
             "precedence": [("contended-file", 3)], "cache": [("database-files", 6)],
             "impaired": [("half-failure", 4), ("half-failure-of-all", 2)], "links": [("slow-links", 3)],
             "direct": [("direct-uploads", 4)], "shared": [("shared-uploads", 20)], "settings": [("many-buckets", 2)],
             "idle": [("idle-groups", 10)], "rest": [("idle-cluster", 3), ("half-failure-at-rest", 3)]}
# By folder: the program and the source of a test that compares with a model.
MODEL_TESTS = {"tables": ("test_dht", "tables_test.cc"), "backups": ("test_tools", "backup_test.cc"),
               "pages": ("test_base", "direct_writer_test.cc")}
ROUNDS = int(os.environ.get("VORTEX_MUTANT_ROUNDS", "50"))
ROUNDS_ALONE = min(ROUNDS, 5)
# {name: folder}
PATCHES = {file[:-6]: folder for folder in SCENARIOS | MODEL_TESTS for file in sorted(os.listdir(os.path.join(HERE, folder)))}


def commands_of(build, name):
    """How BUILD compiles each source or file of several sources, and how it links the program NAME."""
    lines = subprocess.run(["ninja", "-C", build, "-t", "commands", name], capture_output=True, text=True, check=True).stdout
    compiles, link = {}, None
    for line in lines.splitlines():
        source = re.search(r" -c (\S+)", line)
        if source:
            compiles[os.path.join(build, source.group(1))] = line
        elif re.search(rf" -o bin/{name}\b", line):
            link = line
    return compiles, link


def words(command):
    """The compiler's own arguments, without the launcher and other commands."""
    found = shlex.split(command.split("&&")[1] if command.startswith(": &&") else command)
    compiler = next(i for i, word in enumerate(found) if re.search(r"(g\+\+|c\+\+|clang\S*)$", word))
    return found[compiler:]


def unit_with(path, compiles):
    """What is compiled that has this source in it, and its text."""
    line = f'#include "{os.path.join(ROOT, path)}"'
    for unit in compiles:
        with open(unit, encoding="utf-8") as file:
            text = file.read()
        if unit == os.path.join(ROOT, path) or line in text:
            return unit, text
    sys.exit(f"{path} is not part of the program")


def build_mutant(build, name, patch, scratch, whole_unit):
    with open(patch, encoding="utf-8") as text:
        path = re.search(r"^\+\+\+ b/(.*)$", text.read(), re.M).group(1)
    compiles, link = commands_of(build, name)
    unit, text = unit_with(path, compiles)
    mutant = os.path.join(scratch, os.path.basename(path))
    subprocess.run(["cp", os.path.join(ROOT, path), mutant], check=True)
    subprocess.run(["patch", "-s", mutant, patch], check=True)
    source = mutant
    if whole_unit and unit != os.path.join(ROOT, path):
        source = os.path.join(scratch, "unit.cxx")
        with open(source, "w", encoding="utf-8") as file:
            file.write(text.replace(os.path.join(ROOT, path), mutant))
    target, program = source + ".o", os.path.join(scratch, name)
    compile_words = words(compiles[unit])
    for flag, value in (("-o", target), ("-c", source), ("-MF", target + ".d"), ("-MT", target)):
        if flag in compile_words:
            compile_words[compile_words.index(flag) + 1] = value
    subprocess.run(compile_words, cwd=build, check=True)
    link_words = words(link)
    out = link_words.index("-o")
    link_words[out + 1] = program
    # Before the libraries, so that its functions replace theirs.
    link_words[out + 2:out + 2] = [target, "-Wl,--allow-multiple-definition"]
    subprocess.run(link_words, cwd=build, check=True)
    return program


def hunt(program, scenarios, rounds):
    began = time.monotonic()
    for number in range(rounds):
        for scenario, step in scenarios:
            for seed in range(1 + number * step, 1 + (number + 1) * step):
                ended = subprocess.run([program, "--scenario", scenario, "--seeds", f"{seed}..{seed}"],
                                       capture_output=True, text=True, check=False)
                if ended.returncode != 0:
                    seen = re.search(r"seed \d+: (.{,140})", ended.stdout + ended.stderr)
                    return f"seed {seed} of '{scenario}'", time.monotonic() - began, seen.group(1) if seen else "failed"
    return None


def compare_with_model(program, source):
    began = time.monotonic()
    ended = subprocess.run([program, f"--source-file=*/{source}", "--abort-after=1"], capture_output=True, text=True, check=False)
    if ended.returncode == 0:
        return None
    case = re.search(r"TEST CASE: +(.*)", ended.stdout)
    return source, time.monotonic() - began, case.group(1) if case else "failed"


def plant_each(build, names):
    def plant(name):
        folder = PATCHES[name]
        patch, scenarios = os.path.join(HERE, folder, name + ".patch"), SCENARIOS.get(folder)
        with tempfile.TemporaryDirectory() as scratch:
            if not scenarios:
                program, source = MODEL_TESTS[folder]
                return name, compare_with_model(build_mutant(build, program, patch, scratch, whole_unit=True), source)
            # The patched file alone compiles five times as fast, but its unit may have inlined the original functions.
            return name, (hunt(build_mutant(build, "vortex-sim", patch, scratch, whole_unit=False), scenarios, ROUNDS_ALONE)
                          or hunt(build_mutant(build, "vortex-sim", patch, scratch, whole_unit=True), scenarios, ROUNDS))

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        yield from pool.map(plant, names)
