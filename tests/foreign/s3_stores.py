#!/usr/bin/env python3
"""Imports from MinIO, Garage and SeaweedFS, and backups into them. Uses those that are in the PATH.

usage: s3_stores.py PROGRAMS [minio|garage|weed...]
       s3_stores.py PROGRAMS --objects N    a MinIO bucket of this size: an interrupted import beside `rclone copy`
"""

import concurrent.futures
import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))

import other_store_test as checks
from cluster import Cluster, until
from http_test import expect, expect_status
from ports import reserve_ports
from s3_client import S3
from s3_test import put, set_versioning, versions

KEY, SECRET = "GK" + "1" * 24, "2" * 64


def command_of(name, folder, port):
    if name == "minio":
        return ["env", "MINIO_ROOT_USER=" + KEY, "MINIO_ROOT_PASSWORD=" + SECRET, "MINIO_UPDATE=off", "MINIO_BROWSER=off",
                "minio", "server", "--certs-dir", "certs", "--address", f"127.0.0.1:{port}", folder + "/data"]
    with open(folder + "/settings", "w") as file:
        if name == "garage":
            file.write(f'metadata_dir = "{folder}/meta"\ndata_dir = "{folder}/data"\nreplication_factor = 1\nrpc_secret = "{SECRET}"\n'
                       f'rpc_bind_addr = "127.0.0.1:{port + 1}"\n[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:{port}"\n')
            return ["garage", "-c", "settings", "server"]
        json.dump({"identities": [{"name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}]}, file)
    ports = [f"-{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
    return ["weed", "-logtostderr", "server", "-ip=127.0.0.1", "-dir=" + folder, "-volume.max=100", "-filer", "-s3",
            "-s3.config=settings", "-s3.port.iceberg=0", *(f"{flag}={port + i}" for i, flag in enumerate(ports))]


def set_up_garage(folder):
    def garage(*words, check=True):
        return subprocess.run(["garage", "-c", "settings", *words], cwd=folder, capture_output=True, text=True, check=check)

    until("Garage does not start", lambda: garage("status", check=False).returncode == 0)
    garage("layout", "assign", "-z", "here", "-c", "100G", garage("node", "id", "-q").stdout[:16])
    garage("layout", "apply", "--version", "1")
    garage("key", "import", "--yes", KEY, SECRET)
    garage("key", "allow", "--create-bucket", KEY)


@contextlib.contextmanager
def running_store(name):
    """Yields a client of one process of this program, which has the bucket `ready`."""
    port = reserve_ports()
    s3 = S3(f"127.0.0.1:{port}", KEY, SECRET)

    def is_ready():
        expect(process.poll() is None, f"{name} has ended")
        s3.connection.close()
        with contextlib.suppress(OSError):
            return s3.ask("PUT", "/ready") and s3.ask("PUT", "/ready/probe", body=b"x" * 9999).status == 200

    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        process = subprocess.Popen(command_of(name, folder, port), cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            if name == "garage":
                set_up_garage(folder)
            until(f"{name} stores nothing", is_ready)
            s3.folder = folder
            yield s3
        finally:
            process.kill()
            process.wait()


def check_store(programs, name):
    with running_store(name) as theirs, Cluster(programs, 1, flags=("--partitions", "4")) as cluster:
        ours = checks.s3_of(cluster)
        checks.use_store(cluster, theirs)
        checks.backups(cluster, theirs)
        checks.plain_objects(cluster, theirs, ours, tells_parts=name != "weed")
        if name != "garage":
            checks.versions(cluster, theirs, ours, "history")
        if name == "minio":
            checks.locks_and_settings(cluster, theirs, ours)
    print(name, "passed")


def fill(s3, count):
    """Objects of 4 KiB with tags. One in 10 has two versions, and one in 100 a delete marker. Only the first folder of
    1,000 goes through S3; the others are copies in MinIO's directory, which is many times faster."""
    for number in range(1000):
        path = f"/large/0000/{number:03}"
        for _ in range(2 if number % 10 == 0 else 1):
            put(s3, path, os.urandom(4096), **{"x-amz-tagging": f"n={number}", "content-type": "image/png"})
        if number % 100 == 1:
            expect_status(s3.ask("DELETE", path), 204, "add a marker")
    for folder in range(1, count // 1000):
        subprocess.run(["cp", "-r", "0000", f"{folder:04}"], cwd=s3.folder + "/data/large", check=True)
    os.sync()


def describe(credentials, listed):
    s3 = S3(*credentials)
    return [marker or checks.described(s3, "/large/" + key, {"versionId": version}) for key, version, marker, _ in listed]


def compare_versions(theirs, ours):
    """Reads each version of ours, but only one of MinIO's copies of it."""
    listed = versions(theirs, "large")
    checks.expect_equal(listed, versions(ours, "large"))
    originals = {one[1]: one for one in listed}
    expected = dict(zip(originals, describe((theirs.address, theirs.key, theirs.secret), originals.values())))
    pages = [listed[first:first + 1000] for first in range(0, len(listed), 1000)]
    with concurrent.futures.ProcessPoolExecutor() as pool:
        for page, found in zip(pages, pool.map(describe, [(ours.address, ours.key, ours.secret)] * len(pages), pages)):
            checks.expect_equal([expected[one[1]] for one in page], found)
    print(len(listed), "versions are equal")


def timed(what, work):
    began = time.monotonic()
    work()
    print(f"{time.monotonic() - began:8.1f} s  {what}", flush=True)


def interrupted_import(cluster, ours, count):
    process = cluster.start("import", "s3://large", "/large")
    until("the import is stuck", lambda: ours.ask("HEAD", f"/large/{count // 2000:04}/000").status == 200, 3600)
    process.kill()
    process.communicate()
    print("after the kill:", cluster.run("import", "s3://large", "/large").decode(), end="")


def measure(programs, count):
    with running_store("minio") as theirs, Cluster(programs, 3, folder="/var/tmp") as cluster:
        ours = checks.s3_of(cluster)
        checks.use_store(cluster, theirs)

        def restic(s3, *words):
            variables = {"AWS_ACCESS_KEY_ID": s3.key, "AWS_SECRET_ACCESS_KEY": s3.secret, "RESTIC_PASSWORD": "moon"}
            subprocess.run(["restic", "-q", "--no-cache", "-r", f"s3:http://{s3.address}/large/restic", *words],
                           env={**cluster.environment, **variables}, check=True)

        def rclone(verb, bucket, *flags):
            places = [f":s3,provider=Minio,endpoint='http://{s3.address}',access_key_id={s3.key},secret_access_key='{s3.secret}':{name}"
                      for s3, name in ((theirs, "large"), (ours, bucket))]
            subprocess.run(["rclone", "-q", verb, *places, "--transfers=32", "--checkers=32", *flags], env=cluster.environment, check=True)

        expect_status(theirs.ask("PUT", "/large"), 200, "create the bucket")
        set_versioning(theirs, "large", "Enabled")
        timed("fill MinIO", lambda: fill(theirs, count))
        restic(theirs, "init")
        restic(theirs, "backup", sys.path[0])
        cluster.wait_healthy()
        timed("vortex import, killed halfway and continued", lambda: interrupted_import(cluster, ours, count))
        timed("vortex import with nothing to copy", lambda: checks.expect_import(cluster, "s3://large", "/large", copied=0))
        timed("rclone copy with 32 transfers (no versions, no tags)", lambda: rclone("copy", "by-rclone"))
        timed("rclone check", lambda: rclone("check", "large"))
        timed("compare all versions", lambda: compare_versions(theirs, ours))
        timed("restic check", lambda: restic(ours, "check", "--read-data"))
        timed("restic backup", lambda: restic(ours, "backup", sys.path[0]))


def main(programs, *words):
    if words[:1] == ("--objects",):
        return measure(programs, int(words[1]))
    wanted = words or ("minio", "garage", "weed")
    for name in wanted:
        if shutil.which(name):
            check_store(programs, name)
        else:
            print(name, "is not in the PATH")
    return 0 if any(map(shutil.which, wanted)) else 77


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1]), *sys.argv[2:]))
