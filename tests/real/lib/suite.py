# suite.py - divides the cases of one file among the tests that tests/real/CMakeLists.txt registers for it.
#
# A case or class with @suite.slow belongs to real.NAME_slow, one with @suite.nightly to real.NAME_nightly, and the rest
# to real.NAME. A case's mark overrides that of its class. Only tools/checks/full-size runs those with @suite.full_size.
#
#   KATYDID_PART   unmarked, slow or nightly (default: all three)
#   KATYDID_SHARD  "2/3" selects every third of those cases, starting with the second
import os
import unittest


def _mark(part):
    def decorate(case):
        case.suite_part = part
        return case
    return decorate


slow, nightly, full_size = _mark("slow"), _mark("nightly"), _mark("full_size")


def _part_of(case):
    method = getattr(case, case.id().rpartition(".")[2])
    return getattr(method, "suite_part", getattr(case, "suite_part", "unmarked"))


class Loader(unittest.TestLoader):
    """Loads the selected cases of a file. Classes and cases that the command line names are always loaded."""

    def loadTestsFromModule(self, module, **options):
        parts = os.environ.get("KATYDID_PART", "unmarked slow nightly").split()
        if os.environ.get("KATYDID_FULL") == "1":
            parts.append("full_size")
        shard, shard_count = map(int, os.environ.get("KATYDID_SHARD", "1/1").split("/"))
        cases = [case for group in super().loadTestsFromModule(module, **options) for case in group if _part_of(case) in parts]
        return self.suiteClass(cases[shard - 1::shard_count])
