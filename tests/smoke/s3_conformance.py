#!/usr/bin/env python3
"""Runs test_s3.py of ceph/s3-tests with real users and a tenant, and lists the tests that fail.

usage: s3_conformance.py PROGRAMS SUITE [--in-tenant] [OPTION...]

SUITE is a checkout of https://github.com/ceph/s3-tests. The Python that runs this needs its requirements, and
pytest-xdist. Options are passed to pytest, such as `-k versioning`. With --in-tenant, all users belong to tenants.
"""

import ast
import collections
import os
import re
import subprocess
import sys
import xml.etree.ElementTree

from cluster import Cluster
from s3_encryption_test import with_encrypted_disks

DAY_S = 8
FILE = "s3tests/functional/test_s3.py"
# It expects that there are no other buckets.
ALONE = FILE + "::test_list_buckets_paginated"
# A test belongs to the first topic that its name or its text has.
TOPICS = {
    "logging": r"bucket_logging",
    "object ownership": r"object_ownership",
    "object lock": r"def test_object_lock",
    "policies": r"bucket_policy|public_access_block",
    "SSE-KMS": r"^\S*kms",
    "other": "",
}


def configuration(cluster, in_tenant):
    host, port = cluster.json("dev", "status", "--data", cluster.data)["nodes"][0]["http"].rsplit(":", 1)
    text = f"[DEFAULT]\nhost = {host}\nport = {port}\nis_secure = False\nemail = none\ntenant = other\nlc_debug_interval = {DAY_S}\n[fixtures]\n"
    for tenant in ("acme", "other"):
        cluster.run("tenant", "create", tenant)
    prefix, root = ("acme/", "/tenants/acme") if in_tenant else ("", "/")
    # The second user has no rules: it may do only what policies grant.
    for user, rules, sections in ((prefix + "main", ["rwm:" + root], ["s3 main", "iam", "iam root"]), (prefix + "alt", [], ["s3 alt", "iam alt root"]),
                                  ("other/third", ["rwm:/tenants/other"], ["s3 tenant"])):
        cluster.run("user", "create", user, *rules)
        key = cluster.json("key", "create", "--user", user)
        for section in sections:
            text += (f"[{section}]\naccess_key = {key['s3_access_key_id']}\nsecret_key = {key['s3_secret_access_key']}\n"
                     f"display_name = {user}\nuser_id = {user}\n")
    return text


def summarize(suite, cases):
    with open(os.path.join(suite, FILE), encoding="utf-8") as file:
        texts = {node.name: ast.unparse(node) for node in ast.parse(file.read()).body if isinstance(node, ast.FunctionDef)}
    counts = {topic: collections.Counter() for topic in (*TOPICS, "all")}
    for name, case in sorted({case.get("name"): case for case in cases}.items()):
        topic = next(topic for topic, pattern in TOPICS.items() if re.search(pattern, f"{name} {texts[name.split('[')[0]]}"))
        problem = next((each for each in case if each.tag in ("failure", "error", "skipped")), None)
        outcome = "pass" if problem is None else "skip themselves" if problem.tag == "skipped" else "fail"
        if problem is not None:
            print(f"{topic}: {name}: {problem.tag}: {problem.get('message').splitlines()[0][:200]}")
        for each in (topic, "all"):
            counts[each][outcome] += 1
    for topic, count in counts.items():
        print(f"{topic}: of {count.total()} tests,", ", ".join(f"{number} {outcome}" for outcome, number in count.most_common()))


def main(programs, suite, options):
    with with_encrypted_disks(Cluster(programs, 3, flags=("--http-lifecycle-day", f"{DAY_S}s"))) as cluster:
        cluster.wait_healthy()
        cluster.run("cluster", "set", "require-encryption=on")
        with open(cluster.file("s3tests.conf"), "w", encoding="utf-8") as file:
            file.write(configuration(cluster, "--in-tenant" in options))
        options = [option for option in options if option != "--in-tenant"]
        report, cases = cluster.file("report.xml"), []
        for tests in ([ALONE], ["-n", "8", "--deselect", ALONE, FILE]):
            subprocess.run([sys.executable, "-m", "pytest", "-q", "--tb=no", "-r", "N", "--disable-warnings", "--junitxml", report, *options, *tests],
                           cwd=suite, env={**os.environ, "S3TEST_CONF": cluster.file("s3tests.conf")}, check=False)
            cases += xml.etree.ElementTree.parse(report).iter("testcase")
    summarize(suite, cases)


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]), os.path.abspath(sys.argv[2]), sys.argv[3:])
