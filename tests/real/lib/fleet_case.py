# fleet_case.py - base class of tests with real agents: creates a fleet, prints its logs on failure and cleans up.
import os
import signal
import sys
import unittest

import fleet
import network

SKIPPED = 77


class FleetCase(unittest.TestCase):
    """Provides a new `self.fleet` for each test. Subclasses select the kind of network with `network_kind`."""

    network_kind = network.Loopback

    def run(self, result=None):
        if issubclass(self.network_kind, network.Namespaces) and network.namespaces_missing():
            return self._skip(result, f"network namespaces cannot be made here: {network.namespaces_missing()}")
        before = len(result.failures) + len(result.errors)
        self.fleet = fleet.Fleet(self.id(), self.network_kind)
        try:
            super().run(result)
        finally:
            faults = self.fleet.close(len(result.failures) + len(result.errors) > before)
        if faults:
            error = AssertionError("\n".join(faults[:20]))
            result.addFailure(self, (AssertionError, error, None))
        return result

    def _skip(self, result, reason):
        result.startTest(self)
        result.addSkip(self, reason)
        result.stopTest(self)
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
    result = unittest.main(exit=False, verbosity=2).result
    for case, reason in result.skipped:
        print(f"skipped: {case.id()}: {reason}")
    if not result.wasSuccessful():
        sys.exit(1)
    sys.exit(SKIPPED if result.skipped and len(result.skipped) == result.testsRun else 0)
