"""The patches of tests/mutants/ must still apply: a bug that cannot be planted is no longer tested."""

import subprocess


def run(tree):
    for path in tree.files(".patch"):
        done = subprocess.run(["patch", "--dry-run", "--batch", "--forward", "--silent", "-p1", "-i", path], cwd=tree.root,
                              capture_output=True, text=True)
        if done.returncode != 0:
            yield f"{path}: does not apply; tests/mutants/README.md explains how to renew it"
