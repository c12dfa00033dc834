"""Compiles vortex.proto to a descriptor. Unlike generated code, that works with all versions of protobuf."""

import os
import shutil
import subprocess
import sys

from setuptools import setup
from setuptools.command.build_py import build_py


class BuildWithDescriptor(build_py):
    def run(self):
        super().run()
        protoc = ["protoc"] if shutil.which("protoc") else [sys.executable, "-m", "grpc_tools.protoc"]
        output = os.path.join(self.build_lib, "vortexnetfs", "vortex.binpb")
        subprocess.run([*protoc, "-I.", "--descriptor_set_out=" + output, "vortex.proto"], check=True)


setup(package_dir={"": "src"}, packages=["vortexnetfs"], cmdclass={"build_py": BuildWithDescriptor})
