#!/usr/bin/env python3
"""Starts a cluster, and runs a script of this folder, which uses its console with Chromium.

usage: run.py PROGRAMS [SCRIPT [ARGUMENT...]]   (the folder with vortex and vortex-node; default: console_test.js)
"""

import os
import pathlib
import shutil
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "smoke"))

from cluster import WAIT_SECONDS, Cluster
from picture import moon
from ports import BLOCK

MODULES = os.path.normpath(os.path.join(HERE, "..", "..", "build", "browser", "node_modules"))
SKIPPED = 77
NODES = {"oidc_test.js": 3, "people_test.js": 3}


def provider_flags(cluster, issuer):
    """Makes the files for provider.js, and returns the settings of the nodes."""
    folder = pathlib.Path(cluster.base)
    for name, host in [("provider", "localhost"), ("unknown", "localhost"), ("elsewhere", "example.org")]:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{host}", "-keyout", f"{name}.key",
                        "-out", f"{name}.pem"], cwd=folder, check=True, capture_output=True)
    (folder / "trusted.pem").write_text((folder / "provider.pem").read_text() + (folder / "elsewhere.pem").read_text())
    (folder / "client.secret").write_text(os.urandom(16).hex() + "+:/%")
    return ["--oidc-issuer", issuer, "--oidc-client-id", "vortex", "--oidc-secret-file", cluster.file("client.secret"),
            "--oidc-ca-file", cluster.file("trusted.pem"), "--oidc-homes", "/home"]


def main(programs, script="console_test.js", *arguments):
    chromium = shutil.which("chromium") or shutil.which("chromium-browser")
    if not (chromium and shutil.which("node") and shutil.which("rclone") and os.path.isdir(MODULES)):
        print("skipped: Chromium, Node.js, rclone or playwright-core is missing; 'scripts/setup browser' installs them")
        return SKIPPED
    cluster = Cluster(programs, NODES.get(script, 5), flags=("--partitions", "16", "--rereplicate-after", "4s"))
    issuer = f"https://localhost:{cluster.base_port + BLOCK - 1}"
    if script == "oidc_test.js":
        cluster.up += provider_flags(cluster, issuer)
    if script == "pictures.js":
        cluster.up += ["--capacity", "256MiB"]
    with cluster:
        cluster.wait_healthy()
        with open(cluster.file("moon.png"), "wb") as file:
            file.write(moon(200))
        environment = {name: value for name, value in cluster.environment.items() if not name.startswith("AWS_")}
        environment.update(NODE_PATH=MODULES, CHROMIUM=chromium, FOLDER=cluster.base, WAIT_SECONDS=str(WAIT_SECONDS),
                           ISSUER=issuer, PATH=programs + os.pathsep + os.environ["PATH"])
        subprocess.run(["node", os.path.join(HERE, script), *arguments], env=environment, check=True)
    return 0


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1]), *sys.argv[2:]))
