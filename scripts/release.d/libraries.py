"""Provides the libraries that static programs contain, and writes their versions and licences for the packages.

usage: libraries.py amd64|arm64   (in the root of the source)
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ARCHIVES = ["libc6-dev", "libssl-dev", "libxxhash-dev", "liblz4-dev", "zlib1g-dev", "libjemalloc-dev", "libfuse3-dev",
            "libpugixml-dev", "libgrpc++-dev", "libgrpc-dev", "libprotobuf-dev", "libabsl-dev", "libre2-dev", "libc-ares-dev"]
FOR_SHARED_LIBRARY = ["libssl3", "libxxhash0", "liblz4-1"]
HEADERS = ["libasio-dev", "libboost1.74-dev", "nlohmann-json3-dev", "grpc-proto"]
VERSION_FORMAT = "${Package} ${Version}\n"
INTRODUCTION = """The programs contain code from the Debian 12 packages below; `apt-get source PACKAGE` fetches its source.
The GNU C library and libfuse are under the GNU LGPL 2.1. You may change them and link the programs again: install your
version of the package, and run scripts/release in the source of VortexNetFS.
They also contain libstdc++ and libgcc, which are under the GNU GPL 3 with the GCC Runtime Library Exception.
`vortex --version` shows the version of GCC.
"""


def output(*words):
    return subprocess.check_output(words, text=True)


def installed_versions(packages):
    return output("dpkg-query", "-W", "-f", VERSION_FORMAT, *packages)


def unpack(architecture):
    """Returns the versions. Uses package lists of its own, so that the system gets no second architecture."""
    root = Path(f"build/libraries-{architecture}").absolute()
    # They are fetched again when the system's own have been updated. This file is written last.
    stamp, wanted = root / "system-versions", installed_versions(ARCHIVES)
    if not stamp.exists() or stamp.read_text() != wanted:
        shutil.rmtree(root, ignore_errors=True)
        root.mkdir(parents=True)
        with tempfile.TemporaryDirectory() as scratch:
            os.chmod(scratch, 0o755)  # apt downloads as a user of its own
            os.makedirs(f"{scratch}/lists/partial")
            settings = [f"Dir::State::Lists={scratch}/lists", f"Dir::Cache={scratch}", "Dir::State::Status=/dev/null",
                        f"APT::Architecture={architecture}", f"APT::Architectures={architecture}",
                        "Acquire::Languages=none"]
            apt = ["apt-get", "-qq", *(f"-o{setting}" for setting in settings)]
            subprocess.run([*apt, "update"], check=False)  # other sources than Debian's may lack the architecture
            subprocess.run([*apt, "download", *ARCHIVES, *FOR_SHARED_LIBRARY], cwd=scratch, check=True)
            versions = ""
            for package in sorted(Path(scratch).glob("*.deb")):
                name = package.name.split("_")[0]
                output("dpkg-deb", "-x", package, root / "libc" if name == "libc6-dev" else root)  # see arm64.cmake
                if name in ARCHIVES:
                    versions += output("dpkg-deb", "-W", "--showformat", VERSION_FORMAT, package)
        (root / "versions").write_text(versions)
        stamp.write_text(wanted)
    return (root / "versions").read_text()


def renew_programs(build, text):
    """Files of packages keep their old times, so the build would not notice that a library was updated."""
    notice = build / "third-party"
    if not notice.exists() or notice.read_text() != text:
        for program in build.glob("bin/*"):
            program.unlink()
        build.mkdir(parents=True, exist_ok=True)
        notice.write_text(text)


def licences():
    texts = {package: Path(f"/usr/share/doc/{package}/copyright").read_text()
             for package in ARCHIVES + HEADERS}
    for name in sorted(set(re.findall(r"/usr/share/common-licenses/[\w.-]*\w", "".join(texts.values())))):
        if os.path.exists(name):
            texts[name] = Path(name).read_text()
    return "".join(f"\n======== {name}\n\n{text}" for name, text in texts.items())


def main(architecture):
    versions = installed_versions(ARCHIVES) if architecture == "amd64" else unpack(architecture)
    versions += installed_versions(HEADERS)
    renew_programs(Path(f"build/dist-{architecture}"), f"{INTRODUCTION}\n{versions}{licences()}")


if __name__ == "__main__":
    try:
        main(sys.argv[1])
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"scripts/release: cannot provide the libraries for {sys.argv[1]}: {error}")
