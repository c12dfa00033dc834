"""Plants bugs in a copy of Raft, and runs its unit tests."""

import os
import re
import shutil
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
SOURCES = ["dht/raft", "tests/unit/dht"]
FLAGS = ["-std=c++23", "-O1", "-DASIO_STANDALONE", "-DASIO_NO_DEPRECATED", "-DASIO_SEPARATE_COMPILATION",
         "-DASIO_HAS_STD_ALIGNED_ALLOC=1"]
WORLDS = ["no targeted fault sequence*", "random crashes*"]
SEEDS = int(os.environ.get("VORTEX_MUTANT_SEEDS", "2000"))
STEP = 50
PATCHES = [name[:-6] for name in sorted(os.listdir(HERE)) if name.endswith(".patch")]


def copy_sources(to):
    for folder in SOURCES:
        os.makedirs(os.path.join(to, folder))
        for name in sorted(os.listdir(os.path.join(ROOT, folder))):
            if folder == "dht/raft" or name.startswith("raft_"):
                shutil.copy(os.path.join(ROOT, folder, name), os.path.join(to, folder, name))
    shutil.copy(os.path.join(ROOT, "tests/unit/main.cc"), os.path.join(to, "tests/unit/main.cc"))


def units(tree):
    found = ["tests/unit/main.cc"]
    for folder in SOURCES:
        found += [f"{folder}/{name}" for name in sorted(os.listdir(os.path.join(tree, folder))) if name.endswith(".cc")]
    return found


def compile_units(tree, which, objects):
    os.makedirs(objects, exist_ok=True)

    def one(unit):
        target = os.path.join(objects, unit.replace("/", "_") + ".o")
        subprocess.run(["g++", *FLAGS, "-I", tree, "-I", ROOT, "-c", os.path.join(tree, unit), "-o", target], check=True)

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(one, which))


def link(build, objects, program):
    files = [os.path.join(objects, name) for name in sorted(os.listdir(objects))]
    libraries = [os.path.join(build, "tests/libvortex_simulation.a"), os.path.join(build, "libvortex_base.a"),
                 "-lssl", "-lcrypto", "-lxxhash", "-lpthread"]
    subprocess.run(["g++", *files, *libraries, "-o", program], check=True)


def run(program, world, first, last):
    environment = dict(os.environ, VORTEX_RAFT_SEEDS=f"{first}..{last}")
    return subprocess.run([program, f"-tc={world}", "--abort-after=1", "--no-version"], env=environment,
                          capture_output=True, text=True, check=False)


def hunt(program):
    """The first seed that fails, its test and the time taken; None if no seed fails."""
    began = time.monotonic()
    for first in range(1, SEEDS, STEP):
        for world in WORLDS:
            if run(program, world, first, first + STEP - 1).returncode == 0:
                continue
            for seed in range(first, first + STEP):
                ended = run(program, world, seed, seed)
                if ended.returncode != 0:
                    seen = re.search(r"at \d+ ms: .*|check failed.*", ended.stdout + ended.stderr)
                    return f"seed {seed} of '{world}'", time.monotonic() - began, seen.group(0) if seen else "failed"
    return None


def plant_each(build, names):
    with tempfile.TemporaryDirectory() as scratch:
        clean = os.path.join(scratch, "clean")
        copy_sources(clean)
        sound = os.path.join(scratch, "objects")
        compile_units(clean, units(clean), sound)
        for name in names:
            tree, objects = os.path.join(scratch, name), os.path.join(scratch, name + ".o")
            shutil.copytree(clean, tree)
            shutil.copytree(sound, objects)
            patch = os.path.join(HERE, name + ".patch")
            subprocess.run(["patch", "-s", "-p1", "-d", tree, "-i", patch], check=True)
            with open(patch, encoding="utf-8") as text:
                touched = re.findall(r"^\+\+\+ b/(.*)$", text.read(), re.M)
            header = any(path.endswith(".h") for path in touched)
            compile_units(tree, units(tree) if header else touched, objects)
            program = os.path.join(scratch, name + ".run")
            link(build, objects, program)
            yield name, hunt(program)
            shutil.rmtree(tree)
            shutil.rmtree(objects)
