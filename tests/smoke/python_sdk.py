"""For tests of gRPC: builds the Python SDK, and finds the process of a server."""

import contextlib
import os
import pathlib
import shutil
import subprocess

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "tools", "sdk", "python")
# The interpreter for Debian's packages.
PYTHON = "/usr/bin/python3"


def build_python_sdk(folder):
    """Returns the folder to import it from, or None without `scripts/setup grpc`."""
    probe = [PYTHON, "-c", "import fsspec, google.protobuf, grpc, setuptools"]
    if not shutil.which("protoc") or not shutil.which(PYTHON) or subprocess.run(probe, capture_output=True).returncode:
        return None
    copy = shutil.copytree(SOURCE, os.path.join(folder, "source"), dirs_exist_ok=True)
    library = os.path.join(folder, "library")
    subprocess.run([PYTHON, "-Wignore", "setup.py", "--quiet", "egg_info", "build_py", "--force", "--build-lib", library,
                    "install_egg_info", "--install-dir", library], cwd=copy, check=True)
    return library


def grpc_server_of(node):
    """The process id, for a node of `vortex dev status`; None if it has no server."""
    for status in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            words = (status / "stat").read_bytes().split()
            if words[1] == b"(vortex-grpc)" and int(words[3]) == node["pid"]:
                return int(words[0])
    return None
