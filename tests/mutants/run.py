#!/usr/bin/env python3
"""run.py BUILD [NAME…]: plants the bugs of this folder, one at a time, and prints the first seed that detects each. Exits
with 1 if one is not detected. BUILD contains vortex-sim, test_base, test_dht and test_tools, built by ninja."""

import os
import sys

import in_raft
import in_scenarios


def main(build, *wanted):
    unknown = set(wanted) - set(in_raft.PATCHES) - set(in_scenarios.PATCHES)
    if unknown:
        sys.exit(f"no such mutant: {', '.join(sorted(unknown))}")
    missed = 0
    for kind in (in_raft, in_scenarios):
        names = [name for name in kind.PATCHES if name in wanted or not wanted]
        for name, found in kind.plant_each(os.path.abspath(build), names) if names else ():
            missed += found is None
            print(f"{name}:", "{} after {:.1f} s: {}".format(*found) if found else "NOT DETECTED", flush=True)
    if missed:
        sys.exit(f"{missed} bugs were not detected")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(*sys.argv[1:])
