"""skipped.py RESULTS [TEST…]: fails if a test that is not named has skipped itself. RESULTS is the JUnit file of ctest."""

import sys
from xml.etree import ElementTree


def main(results, *permitted):
    skipped = [case for case in ElementTree.parse(results).iter("testcase")
               if case.get("status") not in ("run", "fail") and case.get("name") not in permitted]
    for case in skipped:
        print(f"{case.get('name')} did not run: {case.findtext('system-out', '').strip()}")
    return bool(skipped)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
