"""Prints the slowest tests of a run, and what it has left untested: report.py JUNIT_XML"""

import sys
from collections import Counter
from xml.etree import ElementTree

SLOWEST = 20


def seconds(case: ElementTree.Element) -> float:
    return float(case.get("time", 0))


def untested(case: ElementTree.Element) -> set[str]:
    """nextest hides the output of a test that passes, and with it these lines."""
    lines = case.findtext("system-err", "").splitlines()
    return {line for line in lines if line.startswith("NOT TESTED: ")}


def main() -> None:
    cases = list(ElementTree.parse(sys.argv[1]).iter("testcase"))

    if len(cases) > SLOWEST:
        print("\nThe slowest tests:")
        for case in sorted(cases, key=seconds, reverse=True)[:SLOWEST]:
            print(f"{seconds(case):6.0f} s  {case.get('classname')} {case.get('name')}")

    gaps = Counter(line for case in cases for line in untested(case))
    for line, count in sorted(gaps.items()):
        print(f"{line} [in {count} of the tests]")


if __name__ == "__main__":
    main()
