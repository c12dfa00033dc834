"""Builds each SDK in a folder, and returns how to start its driver and its example; None if its tools are missing."""

import collections
import filecmp
import glob
import os
import pathlib
import shutil
import subprocess

from python_sdk import PYTHON, build_python_sdk

DRIVERS = pathlib.Path(__file__).resolve().parent / "sdk_drivers"
SDKS = DRIVERS.parents[2] / "tools" / "sdk"
PROTO = SDKS.parent / "grpc" / "vortex.proto"
# `port`: the field of `vortex dev status` with the address to connect to.
Sdk = collections.namedtuple("Sdk", "driver example environment port", defaults=({}, "grpc"))


def run(*words, cwd=None, **environment):
    done = subprocess.run(words, cwd=cwd, env=dict(os.environ, **environment), capture_output=True, text=True)
    assert done.returncode == 0, f"{words} failed:\n{done.stdout}{done.stderr}"


def copy_source(name, parent):
    """With vortex.proto in its usual place."""
    (parent / "grpc").mkdir(exist_ok=True)
    shutil.copy(PROTO, parent / "grpc")
    return shutil.copytree(SDKS / name, parent / "sdk" / name, dirs_exist_ok=True, ignore=shutil.ignore_patterns("node_modules"))


def python(folder, _):
    library = build_python_sdk(folder)
    return library and Sdk([PYTHON, DRIVERS / "driver.py"], [PYTHON, SDKS / "python/example.py"], {"PYTHONPATH": library})


def go(folder, _):
    if not shutil.which("go") or not os.path.isdir("/usr/share/gocode/src/google.golang.org/grpc"):
        return None
    environment = {"GO111MODULE": "off", "GOPATH": f"{folder}:/usr/share/gocode"}
    copy = copy_source("go", folder)
    run("go", "generate", "client.go", cwd=copy, **environment)
    assert not filecmp.dircmp(copy / "vortexpb", SDKS / "go/vortexpb").diff_files, "run 'go generate' in tools/sdk/go"
    shutil.copytree(copy, folder / "src/vortexnetfs.example/vortex", dirs_exist_ok=True)
    run("go", "build", "-o", folder / "driver", DRIVERS / "driver.go", **environment)
    run("go", "build", "-o", folder / "example", SDKS / "go/example/main.go", **environment)
    return Sdk([folder / "driver"], [folder / "example"])


def java(folder, _):
    if not shutil.which("javac") or not shutil.which("grpc_java_plugin"):
        return None
    run(SDKS / "java/build-on-debian", folder)
    run("javac", "-d", folder, "-cp", folder / "vortexnetfs.jar", DRIVERS / "Driver.java", SDKS / "java/Example.java")
    start = ["java", "-Xmx128m", "-cp", f"{folder}:{folder}/vortexnetfs.jar"]
    return Sdk([*start, "Driver"], [*start, "Example"])


def typescript(folder, _):
    if not shutil.which("npm"):
        return None
    copy = copy_source("typescript", folder)
    run("npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit", cwd=copy)
    run("npm", "pack", cwd=copy)
    # The programs get what is in the package, and nothing else of the source.
    installed = copy / "user/node_modules/vortexnetfs"
    installed.mkdir(parents=True, exist_ok=True)
    run("tar", "-xf", max(copy.glob("*.tgz")), "--strip-components=1", cwd=installed)
    (copy / "user/package.json").write_text("{}")
    return Sdk(*(["node", shutil.copy(each, copy / "user")] for each in (DRIVERS / "driver.mjs", copy / "example.mjs")))


def rust(folder, programs):
    libraries = os.path.dirname(programs)
    if not shutil.which("cargo") or not glob.glob(libraries + "/libvortex.*"):
        return None
    environment = {"VORTEX_LIB_DIR": libraries, "LD_LIBRARY_PATH": libraries, "CARGO_TARGET_DIR": str(folder)}
    run("cargo", "build", "--offline", "--release", "--examples", cwd=SDKS / "rust", **environment)
    built = folder / "release/examples"
    return Sdk([built / "conformance"], [built / "hello"], environment, "address")


LANGUAGES = {each.__name__: each for each in (rust, python, go, java, typescript)}


def build(programs, wanted):
    """The SDKs by their languages. They are kept beside the programs."""
    built = {}
    for name in wanted:
        folder = pathlib.Path(programs).parent / "sdks" / name
        folder.mkdir(parents=True, exist_ok=True)
        if sdk := LANGUAGES[name](folder, programs):
            built[name] = sdk
        else:
            print("not installed:", name, flush=True)
    return built
