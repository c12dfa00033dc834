#!/usr/bin/env python3
"""Runs the conformance cases and the example of each SDK, and grpcurl, against a cluster of three nodes."""

import argparse
import contextlib
import json
import math
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import traceback

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))

from clients_test import SKIPPED
from cluster import Cluster
from sdk_builds import LANGUAGES, SDKS, build, run
from sdk_cases import Cases
from sdk_driver import MIB, Driver, environment_for


def check_example(cases):
    printed = subprocess.check_output(cases.sdk.example, env=environment_for(cases.sdk, cases.cluster))
    assert b"ello" in printed and printed.strip() == cases.cluster.run("cat", "/hello.txt").strip()
    cases.cluster.run("rm", "/hello.txt")


def check_io_fs(cases):
    """Go's own test of a file system."""
    cases.do("mkdir", cases.a)
    for path in (cases.a + "/one", cases.a + "/two", cases.b):
        cases.do("append", path, "some text")
    cases.do("fstest", cases.top, "a/one")


def check_tls(cases):
    both, public = pathlib.Path(__file__).parents[1] / "smoke/localhost.pem", cases.cluster.file("public.pem")
    run("openssl", "x509", "-in", both, "-out", public)
    trust = dict.fromkeys(("VORTEX_TLS", "SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS", "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH"), public)
    flags = ["--http-cert", str(both), "--http-key", str(both), "--partitions", "4"]
    with (Cluster(os.path.dirname(cases.cluster.vortex_program), 1, flags=flags, grpc=True) as cluster,
          contextlib.closing(Driver(cases.sdk._replace(environment=cases.sdk.environment | trust), cluster)) as driver):
        driver("append", "/a", "secret" * 100_000)
        assert driver.read("/a") == b"secret" * 100_000


def check_lock_is_lost_with_its_node(cases):
    driver = cases.driver()
    driver("trylock", cases.a)
    cases.kill_first_node(driver)
    driver("stat", cases.a)
    driver.refuses("expired", "unlock")


def check_used_stream_is_not_sent_again(cases):
    """The function for the content returns the same stream to the second attempt."""
    driver, pipe = cases.driver(), cases.cluster.file("pipe")
    os.mkfifo(pipe)
    cases.callback(os.remove, pipe)
    driver.send("storeonce", cases.a, pipe)
    with open(pipe, "wb", buffering=0) as content:
        content.write(bytes(8 * MIB))
        cases.kill_first_node(driver)
        feeding = subprocess.Popen(["head", "-c", "64M", "/dev/zero"], stdout=content)
    cases.callback(feeding.wait)
    cases.callback(feeding.kill)
    assert driver.receive("error") == ["invalid_argument"] and cases.do.list(cases.top) == []


def check_wrong_numbers(cases):
    cases.do("append", cases.a, "kept")
    for number in (-1, math.nan):
        cases.do.refuses("invalid_argument", "resize", cases.a, number)
        cases.do.refuses("invalid_argument", "write", cases.a, number, "x")
    assert cases.do.read(cases.a) == b"kept"


def check_cargo_test(cases):
    run("cargo", "test", "--offline", "--release", cwd=SDKS / "rust", **environment_for(cases.sdk, cases.cluster))


def check_grpcurl(cluster):
    address, key = cluster.json("dev", "status")["nodes"][0]["grpc"], cluster.json("key", "create", "rw:/")["key"]

    def grpcurl(*words):
        return subprocess.check_output(["grpcurl", "-plaintext", *words], text=True)

    def call(method, request):
        return grpcurl("-H", "authorization: Bearer " + key, "-d", json.dumps(request), address, "vortex.v1.Files/" + method)

    assert {"vortex.v1.Files", "vortex.v1.Admin"} <= set(grpcurl(address, "list").split())
    assert "rpc Rename" in grpcurl(address, "describe")
    assert json.loads(grpcurl(address, "grpc.health.v1.Health/Check")) == {"status": "SERVING"}
    call("Write", {"target": {"path": "/grpcurl"}, "data": "aGVsbG8=", "commit": True})
    assert cluster.run("cat", "/grpcurl") == b"hello" and "aGVsbG8=" in call("Read", {"path": "/grpcurl"})
    print("grpcurl: passed", flush=True)


OWN_CHECKS = {"go": [check_io_fs], "rust": [check_cargo_test], "java": [check_used_stream_is_not_sent_again],
              "typescript": [check_used_stream_is_not_sent_again, check_wrong_numbers]}


def passes(cluster, language, sdk, options):
    checks = [check for name, check in vars(Cases).items() if name.startswith("check_")]
    checks += [check_example, *OWN_CHECKS.get(language, [])]
    if sdk.port == "grpc":
        checks += [check_tls, check_lock_is_lost_with_its_node]
    passed, driver = True, Driver(sdk, cluster)
    for check in (each for each in checks if options.case in each.__name__):
        name, began = check.__name__.removeprefix("check_"), time.monotonic()
        top = f"/{language}-{name}"
        try:
            driver("mkdir", top)
            with Cases(cluster, sdk, driver, top, options.large_mib * MIB) as cases:
                check(cases)
            print(f"{language}: {name} passed ({time.monotonic() - began:.1f} s)", flush=True)
        except Exception:
            print(f"{language}: {name} FAILED\n{traceback.format_exc()}", flush=True)
            driver.close()
            passed, driver = False, Driver(sdk, cluster)
    driver.close()
    return passed


@contextlib.contextmanager
def new_cluster(programs):
    """On a disk: each language stores three large files, with three copies."""
    with Cluster(programs, 3, flags=["--partitions", "16"], folder=tempfile.gettempdir(), grpc=True) as cluster:
        cluster.wait_healthy()
        yield cluster


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=os.path.abspath, help="the folder with vortex, vortex-node and vortex-grpc")
    parser.add_argument("languages", nargs="*", help=f"{', '.join(LANGUAGES)} or grpcurl (default: all)")
    parser.add_argument("--large-mib", type=int, default=1024, help="size of the largest files (default: 1024)")
    parser.add_argument("--case", default="", help="run only the cases with this text in their names")
    options = parser.parse_intermixed_args()
    if not os.path.exists(options.programs + "/vortex-grpc"):
        print("not built: vortex-grpc")
        sys.exit(SKIPPED)
    failed, wanted = [], options.languages or [*LANGUAGES, "grpcurl"]
    for language, sdk in build(options.programs, [each for each in wanted if each != "grpcurl"]).items():
        with new_cluster(options.programs) as cluster:
            if not passes(cluster, language, sdk, options):
                failed.append(language)
    if "grpcurl" in wanted and shutil.which("grpcurl"):
        with new_cluster(options.programs) as cluster:
            check_grpcurl(cluster)
    elif "grpcurl" in wanted:
        print("not installed: grpcurl")
    if failed:
        sys.exit("failed: " + " ".join(failed))


if __name__ == "__main__":
    main()
