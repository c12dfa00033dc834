#!/usr/bin/env python3
"""Runs the tests of ceph/s3-tests that concern what the gateway is meant to do, and lists those that fail.

usage: s3_conformance.py PROGRAMS SUITE [--encryption] [OPTION...]

SUITE is a checkout of https://github.com/ceph/s3-tests. The Python that runs this needs its requirements, and
pytest-xdist. Options are passed to pytest, such as `-k versioning`. --encryption selects the tests of SSE-C and SSE-S3.
"""

import ast
import os
import re
import subprocess
import sys
import xml.etree.ElementTree

from cluster import Cluster
from s3_encryption_test import with_encrypted_disks

DAY_S = 8
FILES = ("s3tests/functional/test_s3.py", "s3tests/functional/test_headers.py")
# It expects that there are no other buckets.
ALONE = "::test_list_buckets_paginated"
ENCRYPTION = r"(?i)server.?side.?encryption|SSECustomer|mark\.(bucket_)?encryption|mark\.sse_s3"
# A test is left out if its text, or that of a function which it calls, has one of these.
LEFT_OUT = {
    "other users (IAM, STS)": r"get_(alt|tenant|iam|sts)\w*\(",
    "policies": r"bucket_policy|public_access_block",
    "grants of access control lists": r"public-read-write|authenticated-read|bucket-owner-|AccessControlPolicy|Grant[A-Z]|x-amz-grant|[Oo]wnership",
    "SSE-KMS": r"def \w*(sse|encryption)_kms",
    "logs and notifications": r"bucket_logging|bucket_notification",
}


def select(suite, only_encryption):
    """Returns the selected tests, and the number of the others by reason."""
    selected, reasons = [], dict.fromkeys(LEFT_OUT, 0)
    for path in FILES:
        with open(os.path.join(suite, path), encoding="utf-8") as file:
            texts = {node.name: ast.unparse(node) for node in ast.parse(file.read()).body if isinstance(node, ast.FunctionDef)}
        for name in texts:
            if not name.startswith("test_"):
                continue
            used = [name]
            for function in used:
                used += {called for called in re.findall(r"\w+", texts[function]) if called in texts and called not in used}
            text = "\n".join(texts[function] for function in used)
            if only_encryption and not re.search(ENCRYPTION, text):
                continue
            reason = next((reason for reason, pattern in LEFT_OUT.items() if re.search(pattern, text)), None)
            if reason:
                reasons[reason] += 1
            else:
                selected.append(f"{path}::{name}")
    # Those that wait for long begin first.
    return sorted(selected, key=lambda test: "expiration" not in test), reasons


def configuration(cluster):
    host, port = cluster.json("dev", "status", "--data", cluster.data)["nodes"][0]["http"].rsplit(":", 1)
    key = cluster.json("key", "create", "rwa:/")
    user = (f"access_key = {key['s3_access_key_id']}\nsecret_key = {key['s3_secret_access_key']}\n"
            f"display_name = vortex\nuser_id = vortex\nemail = none\ntenant = none\nlc_debug_interval = {DAY_S}\n")
    sections = "".join(f"[{name}]\n" for name in ("fixtures", "s3 main", "s3 alt", "s3 tenant", "iam", "iam root", "iam alt root"))
    return f"[DEFAULT]\nhost = {host}\nport = {port}\nis_secure = False\n{user}{sections}"


def main(programs, suite, options):
    selected, reasons = select(suite, "--encryption" in options)
    options = [option for option in options if option != "--encryption"]
    print("left out:", ", ".join(f"{count} for {reason}" for reason, count in reasons.items()), flush=True)
    with with_encrypted_disks(Cluster(programs, 3, flags=("--http-lifecycle-day", f"{DAY_S}s"))) as cluster:
        cluster.wait_healthy()
        cluster.run("cluster", "set", "require-encryption=on")
        with open(cluster.file("s3tests.conf"), "w", encoding="utf-8") as file:
            file.write(configuration(cluster))
        report, cases = cluster.file("report.xml"), []
        alone = [test for test in selected if test.endswith(ALONE)]
        for tests in (alone, ["-n", "8", "--maxschedchunk", "1", *(test for test in selected if test not in alone)]):
            if not tests:
                continue
            subprocess.run([sys.executable, "-m", "pytest", "-q", "--tb=no", "-r", "N", "--disable-warnings", "--junitxml", report, "-k", "not sse-kms", *options, *tests],
                           cwd=suite, env={**os.environ, "S3TEST_CONF": cluster.file("s3tests.conf")}, check=False)
            cases += xml.etree.ElementTree.parse(report).iter("testcase")
    ran = [case for case in cases if case.find("skipped") is None]
    failed = {case.get("name"): problem.get("message") for case in ran for problem in case if problem.tag in ("failure", "error")}
    for name, message in sorted(failed.items()):
        print(f"{name}: {message.splitlines()[0][:200]}")
    print(f"{len(ran) - len(failed)} of {len(ran)} tests pass; {len(cases) - len(ran)} more have skipped themselves")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]), os.path.abspath(sys.argv[2]), sys.argv[3:])
