#!/usr/bin/env python3
"""Runs grpc_checks.py with the Python SDK, and checks an installation without gRPC.

usage: grpc_test.py PROGRAMS [--slow]   (--slow: also wait for the timeouts of clients that stall)
"""

import os
import shutil
import subprocess
import sys
import tempfile

from python_sdk import PYTHON, build_python_sdk

SKIPPED = 77


def check_without_grpc(programs, folder):
    alone = shutil.copy(os.path.join(programs, "vortex-node"), folder)
    done = subprocess.run([alone, "--data", folder + "/data", "--create", "--grpc", "127.0.0.1:0"], capture_output=True, text=True)
    assert done.returncode == 2 and "without gRPC" in done.stderr, done
    assert not os.path.exists(folder + "/data")


def main(programs, *more):
    with tempfile.TemporaryDirectory(prefix="vortex-") as folder:
        check_without_grpc(programs, folder)
        library = os.path.exists(os.path.join(programs, "vortex-grpc")) and build_python_sdk(folder)
        if not library:
            print("skipped: this needs 'scripts/setup grpc'")
            return SKIPPED
        checks = os.path.join(os.path.dirname(os.path.abspath(__file__)), "grpc_checks.py")
        environment = dict(os.environ, PYTHONPATH=library, GRPC_VERBOSITY="none", GRPC_ENABLE_FORK_SUPPORT="0",
                           GRPC_DNS_RESOLVER="native", no_grpc_proxy="127.0.0.1,localhost")
        return subprocess.call([PYTHON, "-B", checks, os.path.abspath(programs), *more], env=environment)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
