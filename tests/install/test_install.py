#!/usr/bin/env python3
"""Installs the build into an empty prefix and uses only the installed files: builds the examples with pkg-config and with
CMake, runs them against a cluster of the installed programs, and checks manual pages, completions and the service.

usage: test_install.py BUILD_FOLDER SOURCE_FOLDER
"""

import os
import shutil
import subprocess
import sys
import tempfile

import test_abi

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))
from cluster import Cluster  # noqa: E402


def run(*words, stdin=None, **options):
    done = subprocess.run(words, input=stdin, capture_output=True, timeout=1200, check=False, **options)
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(words)} ended with {done.returncode}\n{done.stdout.decode(errors='replace')}"
                         f"{done.stderr.decode(errors='replace')}")
    return done.stdout


def expect(what, wanted):
    if not what:
        raise SystemExit(f"wanted: {wanted}")


def build_with_pkg_config(source, prefix, scratch):
    # The library directory depends on GNUInstallDirs.
    found = [root for root, _, files in os.walk(prefix) if "vortex.pc" in files]
    expect(len(found) == 1, "one vortex.pc")
    environment = dict(os.environ, PKG_CONFIG_PATH=found[0])
    flags = run("pkg-config", "--cflags", "--libs", "vortex", env=environment).decode().split()
    run("gcc", "-std=c99", "-pedantic", "-Wall", "-Wextra", "-Werror", f"{source}/tools/examples/publish.c", "-o",
        f"{scratch}/publish", *flags, *(f"-Wl,--require-defined={name}" for name in test_abi.recorded_functions()))
    for name in ("hello", "pipe", "journal", "embedded", "backend"):
        run("g++", "-std=c++23", "-Wall", "-Wextra", "-Werror", f"{source}/tools/examples/{name}.cc", "-o",
            f"{scratch}/{name}", *flags)


def configure_with_cmake(source, prefix, scratch):
    """Builds an example with CMake's find_package."""
    run("cmake", "-S", f"{source}/tools/examples", "-B", f"{scratch}/cmake", f"-DCMAKE_PREFIX_PATH={prefix}")
    run("cmake", "--build", f"{scratch}/cmake", "--target", "hello")
    expect(os.access(f"{scratch}/cmake/hello", os.X_OK), "hello, built by CMake")


def check_pages(prefix):
    """smoke/pages_test.py checks their contents."""
    for path in ("man/man1/vortex.1", "man/man5/vortex-config.5", "man/man8/vortex-node.8", "man/man8/mount.vortex.8",
                 "bash-completion/completions/vortex", "zsh/vendor-completions/_vortex"):
        expect(os.path.getsize(f"{prefix}/share/{path}") > 1000, path)


def check_preload(prefix):
    """It is loaded into any program."""
    found = [f"{root}/libvortex-preload.so" for root, _, files in os.walk(prefix) if "libvortex-preload.so" in files]
    expect(len(found) == 1, "one libvortex-preload.so")
    needed = [line for line in run("readelf", "-d", found[0]).decode().splitlines() if "NEEDED" in line]
    expect(all("[libc.so" in line or "[ld-linux" in line for line in needed), f"only the C library, not {needed}")


def check_service(prefix):
    unit = f"{prefix}/lib/systemd/system/vortex-node.service"
    text = open(unit, encoding="utf-8").read()
    expect("Type=notify" in text and "vortex-node" in text, "a service")
    expect("RestartPreventExitStatus=2 4 6 7\n" in text, "a service that does not restart what only an administrator can repair")


def use_examples(prefix, scratch):
    with Cluster(f"{prefix}/bin", 3) as cluster:
        key = os.path.join(cluster.data, "node-1", "root.key")
        where = (cluster.address(2), key)
        said = run(f"{scratch}/hello", *where).decode()
        expect(said.startswith("moon of version") and "not_found" in said, "the two lines of hello")
        expect(cluster.run("cat", "/hello.txt") == b"Hello, moon!", "the file stored by hello")
        expect(run(f"{scratch}/publish", *where, "in C") == b"today\n", "the listing of publish")
        expect(cluster.run("cat", "/news/today") == b"in C", "the file renamed by publish")
        for text in ("one", "two"):
            run(f"{scratch}/journal", *where, text)
        expect(cluster.run("cat", "/journal.txt") == b"1 one\n2 two\n", "the lines added by journal")
        content = os.urandom(5_000_000)
        run(f"{scratch}/pipe", *where, "put", "/piped", stdin=content)
        expect(cluster.run("cat", "/piped", node=3) == content, "the file stored by pipe")
        expect(run(f"{scratch}/pipe", *where, "get", "/piped") == content, "the file fetched by pipe")
        cluster.run("snapshot", "create", "/", "then")
        cluster.run("rm", "/piped")
        expect(run(f"{scratch}/pipe", *where, "get", "/.snapshots/then/piped") == content, "a file of a snapshot")
        token = cluster.json("token", "create", node=1)["token"]
        joined = run(f"{scratch}/embedded", f"{scratch}/fourth", cluster.address(4), token, stdin=b"\n")
        expect(b"listens on" in joined, "a fourth node inside a process")
    alone = run(f"{scratch}/embedded", f"{scratch}/alone", cluster.address(1), stdin=b"\n").decode()
    expect("listens on" in alone and "mine" in alone, "a cluster inside a process")
    use_backend(prefix, scratch, cluster.address(2))


def use_backend(prefix, scratch, address):
    with subprocess.Popen([f"{scratch}/backend", f"{scratch}/tiered", address], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as node:
        expect(node.stdout.readline(), "a node with a backend")
        vortex = (f"{prefix}/bin/vortex", "--connect", address, "--key", f"{scratch}/tiered/root.key", "--timeout", "300")
        content = os.urandom(200_000)
        run(*vortex, "tier", "add", "cold", "memory://")
        run(*vortex, "policy", "set", "/", "class=cold")
        run(*vortex, "store", "-", "/file", stdin=content)
        run(*vortex, "policy", "apply", "/", "--wait")
        expect(b"tier:cold" in run(*vortex, "where", "/file") and run(*vortex, "cat", "/file") == content, "a file in the backend")
        run(*vortex, "tier", "remove", "cold")


def main(build, source):
    memory = "/dev/shm"
    base = tempfile.mkdtemp(prefix="vortex-install-", dir=memory if os.access(memory, os.W_OK) else None)
    prefix, scratch = f"{base}/prefix", f"{base}/scratch"
    try:
        os.makedirs(scratch)
        run("cmake", "--install", build, "--prefix", prefix, "--strip")
        headers = [name for _, _, files in os.walk(f"{prefix}/include") for name in files]
        expect(sorted(headers) == sorted(os.listdir(f"{source}/node/api/vortex")), f"the public headers, not {headers}")
        build_with_pkg_config(source, prefix, scratch)
        configure_with_cmake(source, prefix, scratch)
        expect(os.path.exists(f"{prefix}/bin/vortex-grpc") == os.path.exists(f"{build}/bin/vortex-grpc"), "vortex-grpc, if built")
        check_pages(prefix)
        check_preload(prefix)
        check_service(prefix)
        use_examples(prefix, scratch)
    finally:
        shutil.rmtree(base, ignore_errors=True)
    print("the installed files are complete")
    return 0


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    sys.exit(main(*map(os.path.abspath, sys.argv[1:])))
