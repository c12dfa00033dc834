"""Replaces build/dist by the packages, archives, image and checksums of finished builds.

usage: assemble.py ARCHITECTURE…   (in the root of the source)
"""

import hashlib
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from archive import compress, files_of, tar
from image import image

DIST = Path("build/dist")


def main(architectures):
    made, packages = {}, {}
    for architecture in architectures:
        with tempfile.TemporaryDirectory() as scratch:
            subprocess.run(["cpack", "--config", f"build/dist-{architecture}/CPackConfig.cmake", "-B", scratch],
                           stdout=sys.stderr, check=True)
            [package] = Path(scratch).glob("*.deb")
            made[package.name] = package.read_bytes()
            files = packages[architecture] = files_of(subprocess.check_output(["dpkg-deb", "--fsys-tarfile", package]))
        version = package.name.split("_")[1]
        top = f"vortex-{version}-linux-{architecture}"
        made[f"{top}.tar.gz"] = compress(tar({top + path.removeprefix("usr"): entry for path, entry in files.items()}))
    made[f"vortex-{version}-oci.tar"] = image(version, packages)
    made["SHA256SUMS"] = "".join(f"{hashlib.sha256(made[name]).hexdigest()}  {name}\n" for name in sorted(made)).encode()

    shutil.rmtree(DIST, ignore_errors=True)
    DIST.mkdir()
    for name, content in made.items():
        (DIST / name).write_bytes(content)
        print(DIST / name)


if __name__ == "__main__":
    try:
        main(sorted(set(sys.argv[1:])))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"scripts/release: cannot assemble the release: {error}")
