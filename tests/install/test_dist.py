#!/usr/bin/env python3
"""Tests the files that scripts/release has made. Requires root.

usage: scripts/test dist [STEP…]   (default: all; arm64-units=base,net tests only these modules)
"""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "tests/smoke"))

import test_abi
import test_install  # noqa: E402
import test_package  # noqa: E402
from cluster import WAIT_SECONDS, Cluster, until  # noqa: E402
from ports import reserve_ports  # noqa: E402
from s3_client import S3  # noqa: E402
from test_install import expect, run  # noqa: E402

DIST = SOURCE / "build/dist"
QEMU = "qemu-aarch64-static"
FIRST_PUT_SECONDS_MAX = 1
KEY, SECRET = "first-key", "the-secret-of-the-first-key"
FIRST_START = {"VORTEX_ROOT_ACCESS_KEY": KEY, "VORTEX_ROOT_SECRET_KEY": SECRET, "VORTEX_BUCKETS": "first"}
ORDINARY_USER = 65534


def released(pattern):
    found = list(DIST.glob(pattern))
    expect(len(found) == 1, f"build/dist/{pattern}; run scripts/release")
    return str(found[0])


def unpack(architecture, scratch):
    prefix = scratch / architecture
    prefix.mkdir()
    run("tar", "-xf", released(f"*-{architecture}.tar.gz"), "-C", str(prefix), "--strip-components=1")
    return prefix


def write_script(path, text):
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def emulated(scratch):
    """Returns a folder with scripts that run the arm64 programs, so that the kernel needs no registered emulator."""
    real, scripts = unpack("arm64", scratch) / "bin", scratch / "emulated"
    for name in ("vortex", "vortex-node"):
        program = (real / name).rename(real / f"{name}.arm64")
        for folder in (real, scripts):  # `vortex dev` starts the vortex-node that is next to it
            write_script(folder / name, f'exec {QEMU} {program} "$@"')
    return scripts


@contextlib.contextmanager
def server(words, **options):
    process = subprocess.Popen(words, stdout=subprocess.DEVNULL, **options)
    try:
        yield process
    finally:
        process.terminate()
        status = process.wait(WAIT_SECONDS)
    expect(status == 0, f"exit status 0 after SIGTERM, not {status}")


def first_answer(process, port, method, body=b""):
    """Repeats a request until the server that is starting accepts it."""
    deadline = time.monotonic() + WAIT_SECONDS
    while process.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            answer = S3(f"127.0.0.1:{port}", KEY, SECRET).ask(method, "/first/hello", body=body)
            if answer.status == 200:
                return answer.body
        time.sleep(0.01)
    raise SystemExit(f"no {method} succeeded; exit status of the server: {process.poll()}")


def files(scratch):
    """the checksums match; no file contains the path of the source, and the programs are static"""
    run("sha256sum", "--check", released("SHA256SUMS"), cwd=DIST)
    for architecture in re.findall(r"linux-(\w+)\.tar", (DIST / "SHA256SUMS").read_text()):
        prefix = unpack(architecture, scratch)
        for path in filter(Path.is_file, prefix.rglob("*")):
            expect(not re.search(re.escape(bytes(SOURCE)) + b"/(base|build|node|tools)/", path.read_bytes()),
                   f"no path of the source in {path.name}")
        for program in prefix.glob("bin/*"):
            expect(b"NEEDED" not in run("readelf", "-d", str(program)), f"a static {program.name}")


def chroot(scratch):
    """alone in a root directory, vortex-node stores a first object within a second"""
    root, port = scratch / "root", reserve_ports()
    root.mkdir()
    shutil.copy(unpack("amd64", scratch) / "bin/vortex-node", root)
    os.sync()  # or the server would wait for these files
    began = time.monotonic()
    with server([shutil.which("chroot"), root, "/vortex-node", "--data", "/data", "--standalone",
                 "--listen", f"127.0.0.1:{port + 1}", "--http", f"127.0.0.1:{port}"], env=FIRST_START) as process:
        first_answer(process, port, "PUT", b"hello")
        took = time.monotonic() - began
        print(f"the first object was stored after {took:.2f} s")
        large = os.urandom(9 << 20)
        first_answer(process, port, "PUT", large)
        expect(first_answer(process, port, "GET") == large, "the stored bytes")
    expect(took <= FIRST_PUT_SECONDS_MAX, f"at most {FIRST_PUT_SECONDS_MAX} s")


def image(scratch):
    """an ordinary user runs the image with podman and runc; a second container finds the data in the volume"""
    archive = shutil.copy(released("*-oci.tar"), scratch)
    name = "localhost/vortex:" + Path(archive).name.split("-")[1]
    os.chown(scratch, ORDINARY_USER, ORDINARY_USER)
    (scratch / "ids").write_text(f"{ORDINARY_USER}:2000000:65536\n")
    # The user has subordinate ids only in this mount namespace.
    podman = ["unshare", "-m", "sh", "-ec", 'mount --bind ids /etc/subuid; mount --bind ids /etc/subgid; exec "$@"', "sh",
              "setpriv", f"--reuid={ORDINARY_USER}", f"--regid={ORDINARY_USER}", "--clear-groups",
              "podman", "--runtime=runc", "--storage-driver=vfs", "--cgroup-manager=cgroupfs", "--events-backend=none"]
    options = {"cwd": scratch, "env": {"PATH": "/usr/bin:/usr/sbin", "HOME": scratch, "XDG_RUNTIME_DIR": scratch}}
    port = reserve_ports()
    settings = {**FIRST_START, "VORTEX_NODE_HTTP": f"127.0.0.1:{port}", "VORTEX_NODE_LISTEN": f"127.0.0.1:{port + 1}"}
    container = [*podman, "run", "--rm", "--network=host", "--read-only", "--cap-drop=all",
                 "--volume=data:/data", *(f"--env={key}={value}" for key, value in settings.items()), name]
    try:
        run(*podman, "load", "--input", archive, **options)
        with server(container, **options) as process:
            first_answer(process, port, "PUT", b"hello")
        with server(container, **options) as process:
            expect(first_answer(process, port, "GET") == b"hello", "the object of the first container")
    finally:
        subprocess.run([*podman, "system", "migrate"], check=False, **options)  # ends the process that podman keeps


def packages(_, *systems):
    """the package works on minimal systems of Debian 12 and 13; packages=/A,/B tests on these root directories"""
    for system in systems or ("bookworm", "trixie"):
        root = SOURCE / "build/systems" / system
        if not system.startswith("/") and not root.exists():
            partial = root.with_suffix(".partial")
            root.parent.mkdir(exist_ok=True)
            shutil.rmtree(partial, ignore_errors=True)
            run("unshare", "-m", "debootstrap", "--variant=minbase", system, str(partial))
            partial.rename(root)
        expect(test_package.try_package(released("*_amd64.deb"), root) == 0, f"a package that works on {system}")


def library(scratch):
    """libvortex.so exports the public API and nothing else, and the examples work with it"""
    prefix = unpack("amd64", scratch)

    def symbols(*words):
        return re.findall(r"^\w+ (\w) (.*)", run("nm", "--demangle", "--defined-only", *words).decode(), re.MULTILINE)

    headers = "".join(path.read_text() for path in (prefix / "include/vortex").iterdir())
    classes = "|".join(re.findall(r"^class (\w+) {", headers, re.MULTILINE))
    public = re.compile(rf"vortex::(?:({classes})::(?:~?\1|[a-z][\w=]*)|abort_with)[(\[]")
    versioned = [name.split("@@") for kind, name in symbols("--dynamic", f"{prefix}/lib/libvortex.so") if kind != "A"]
    stable = {name for name, version in versioned if version == "VORTEX_C"}
    expect(stable == set(test_abi.recorded_functions()), f"the recorded functions of the C API, not {stable}")
    exported = {name for name, _ in versioned} - stable
    private = [name for name in exported if not public.match(name)]
    expect(not private, f"no export of {private}")
    missing = {name for kind, name in symbols(f"{prefix}/lib/libvortex.a") if kind == "T" and public.match(name)} - exported
    expect(not missing, f"an export of {missing}")
    os.environ["LD_RUN_PATH"] = f"{prefix}/lib"
    try:
        test_install.build_with_pkg_config(SOURCE, prefix, scratch)
    finally:
        del os.environ["LD_RUN_PATH"]
    expect(b"libvortex.so" in run("readelf", "-d", f"{scratch}/hello"), "an example that uses the shared library")
    test_install.use_examples(prefix, scratch)


def grpc(scratch):
    """the static gRPC server passes its tests"""
    subprocess.run([sys.executable, "-B", SOURCE / "tests/smoke/grpc_test.py", unpack("amd64", scratch) / "bin"], check=True)


def mixed(scratch):
    """nodes and clients of both architectures exchange copies and shards, and the nodes exchange their disks"""
    arm, native = emulated(scratch), unpack("amd64", scratch) / "bin"
    node = (native / "vortex-node").rename(scratch / "vortex-node")

    def emulate(numbers):
        write_script(native / "vortex-node",
                     f'case "$*" in *cluster/node-[{numbers}][,\\ ]*) exec {arm}/vortex-node "$@";; esac\nexec {node} "$@"')

    def check(cluster, through):
        for client in (arm, native):
            for path, content in stored.items():
                expect(run(f"{client}/vortex", "--connect", cluster.address(through), "cat", path,
                           env=cluster.environment) == content, f"the bytes of {path} from {client}")

    def emulated_nodes(cluster):
        return [QEMU in os.readlink(f"/proc/{each['pid']}/exe") for each in cluster.json("dev", "status")["nodes"]]

    stored = {}
    emulate("2")
    with Cluster(native, 3) as cluster:
        cluster.wait_healthy()
        expect(emulated_nodes(cluster) == [False, True, False], "one emulated node")
        cluster.run("mkdir", "/coded")
        cluster.run("policy", "set", "/coded", "code=2+1")
        for client in (arm, native):
            for folder, size in (("", 100), ("", 3_000_001), ("/coded", 3_000_001)):
                path = f"{folder}/größe-{size}-{client.name}"
                stored[path] = os.urandom(size // 2) + bytes(size // 2 + 1)
                run(f"{client}/vortex", "store", "-", path, stdin=stored[path], env=cluster.environment)
                if folder:
                    until(f"{path} is not coded", lambda: all(
                        chunk["copies"] == 0 and len(chunk["shards"]) == 3
                        for chunk in cluster.json("where", path)["extents"]))
        emulate("1")
        for index in (1, 2):
            cluster.run("dev", "kill", str(index), "--data", cluster.data)
            check(cluster, 3 - index)
            cluster.run("dev", "start", str(index), "--data", cluster.data)
            cluster.wait_healthy()
        expect(emulated_nodes(cluster) == [True, False, False], "another emulated node")
        cluster.check_deeply()


def arm64_funny(scratch):
    """the arm64 programs pass the funny test under qemu"""
    subprocess.run([sys.executable, "-B", SOURCE / "tests/smoke/funny_test.py", emulated(scratch)], check=True)


def arm64_units(scratch, *modules):
    """the unit tests, linked with the objects of the arm64 release, pass under qemu"""
    released("*-arm64.tar.gz")
    modules = modules or sorted(path.name for path in (SOURCE / "tests/unit").iterdir() if path.is_dir())
    programs = [f"test_{module}" for module in modules]
    subprocess.run([SOURCE / "scripts/build", "dist-arm64", *programs], check=True)
    failed = [name for name in programs if subprocess.call([QEMU, SOURCE / "build/dist-arm64/bin" / name], cwd=scratch)]
    expect(not failed, f"no failure of {failed}")


STEPS = {step.__name__.replace("_", "-"): step
         for step in (files, chroot, image, packages, library, grpc, mixed, arm64_funny, arm64_units)}


def main(words):
    chosen = [re.split("[=,]", word) for word in words or STEPS]
    if any(name not in STEPS for name, *_ in chosen) or os.geteuid() != 0:
        print(__doc__, *(f"  {name:12} {step.__doc__}" for name, step in STEPS.items()), sep="\n")
        return 0 if words == ["--help"] else 2
    status = 0
    for name, *arguments in chosen:
        began, result = time.monotonic(), "passed"
        try:
            with tempfile.TemporaryDirectory(prefix="vortex-") as scratch:
                STEPS[name](Path(scratch), *arguments)
        except (Exception, SystemExit):
            traceback.print_exc()
            status, result = 1, "FAILED"
        print(f"-- {name} {result} after {time.monotonic() - began:.0f} s", flush=True)
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
