#!/usr/bin/env python3
"""Starts five nodes, and runs a script of this folder, which uses their console with Chromium.

usage: run.py PROGRAMS [SCRIPT [ARGUMENT...]]   (the folder with vortex and vortex-node; default: console_test.js)
"""

import os
import shutil
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "smoke"))

from cluster import WAIT_SECONDS, Cluster
from picture import moon

MODULES = os.path.normpath(os.path.join(HERE, "..", "..", "build", "browser", "node_modules"))
SKIPPED = 77


def main(programs, script="console_test.js", *arguments):
    chromium = shutil.which("chromium") or shutil.which("chromium-browser")
    if not (chromium and shutil.which("node") and shutil.which("rclone") and os.path.isdir(MODULES)):
        print("skipped: Chromium, Node.js, rclone or playwright-core is missing; 'scripts/setup browser' installs them")
        return SKIPPED
    with Cluster(programs, 5, flags=("--partitions", "16", "--rereplicate-after", "4s")) as cluster:
        cluster.wait_healthy()
        with open(cluster.file("moon.png"), "wb") as file:
            file.write(moon(200))
        environment = {name: value for name, value in cluster.environment.items() if not name.startswith("AWS_")}
        environment.update(NODE_PATH=MODULES, CHROMIUM=chromium, FOLDER=cluster.base, WAIT_SECONDS=str(WAIT_SECONDS),
                           PATH=programs + os.pathsep + os.environ["PATH"])
        subprocess.run(["node", os.path.join(HERE, script), *arguments], env=environment, check=True)
    return 0


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1]), *sys.argv[2:]))
