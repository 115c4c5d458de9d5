# fleet_case.py - base class of tests with real agents: creates a fleet, prints its logs on failure and cleans up.
import os
import signal
import sys
import unittest

import fleet
import needs
import network
import suite

SKIPPED = 77


class FleetCase(unittest.TestCase):
    """Provides a new `self.fleet` for each test. Subclasses select the kind of network with `network_kind`."""

    network_kind = network.Loopback

    def run(self, result=None):
        if issubclass(self.network_kind, network.Namespaces):
            needs.namespaces(type(self))
        if getattr(self, "__unittest_skip__", False):  # this class may be unable to create its network
            return super().run(result)
        before = len(result.failures) + len(result.errors)
        self.fleet = fleet.Fleet(self.id(), self.network_kind)
        self.fleet.init_options = getattr(getattr(self, self._testMethodName), "init_options", ())
        try:
            super().run(result)
        finally:
            faults = self.fleet.close(len(result.failures) + len(result.errors) > before)
        if faults:
            error = AssertionError("\n".join(faults[:20]))
            result.addFailure(self, (AssertionError, error, None))
        return result

    def report(self, what, value, unit="", goal=""):
        fleet.report(type(self).__name__, what, value, unit, goal)


def _out_of_time(_signal, _frame):
    raise TimeoutError("the test exceeded its time limit")


def main():
    """Runs the tests of the calling file. Exits with 0 if they passed, 77 if all were skipped, and 1 otherwise."""
    if "KATYDID_TIME_LIMIT_S" in os.environ:
        signal.signal(signal.SIGALRM, _out_of_time)
        signal.alarm(int(os.environ["KATYDID_TIME_LIMIT_S"]))
    program = unittest.main(exit=False, verbosity=2, testLoader=suite.Loader())
    result = program.result
    for case, reason in result.skipped:
        print(f"skipped: {case.id().removeprefix('__main__.')}: {reason}")
    if not result.wasSuccessful():
        sys.exit(1)
    if not result.testsRun and not result.skipped:
        sys.exit("no case is in this part and shard; see tests/real/lib/suite.py")
    sys.exit(SKIPPED if len(result.skipped) == program.test.countTestCases() else 0)
