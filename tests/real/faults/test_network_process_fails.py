# test_network_process_fails.py - an agent whose network process cannot start exits with an error.
import os

import fleet
import fleet_case
import needs

DENY_FCHDIR = """
import errno, os, seccomp, sys
rules = seccomp.SyscallFilter(seccomp.ALLOW)
rules.add_rule(seccomp.ERRNO(errno.EACCES), "fchdir")
rules.load()
os.execv(sys.argv[1], sys.argv[1:])
"""


class NetworkProcessFails(fleet_case.FleetCase):
    @needs.seccomp
    def test_exit_if_a_system_call_is_denied(self):
        node = self.fleet.node("one")
        node.init()
        node.prefix = [needs.SYSTEM_PYTHON, "-c", DENY_FCHDIR]
        node.start(wait=False)
        fleet.wait_until(lambda: not node.is_running(), 30, "the agent exits")
        self.assertEqual(node.agent.returncode, fleet.FAILED)
        self.assertIn("Permission denied", node.log_text())
        self.assertIn("failed to start 3 times", node.log_text())

    def test_exit_after_failed_restarts_waits_for_runs(self):
        node, flag = self.fleet.first_node(), self.fleet.path("running")
        node.add("long", "--every", "300d", "--", "sh", "-c",
                 f"touch {flag}; while [ -e {flag} ]; do sleep 1; done; touch {flag}.finished")
        node.run("run", "long")
        fleet.wait_until(lambda: os.path.exists(flag), 30, "the run starts")
        os.remove(os.path.join(node.directory, "net", "keys"))
        node.kill_network_process()
        fleet.wait_until(lambda: node.log_text().count("exited with status") >= 10, 150, "ten restarts fail")
        os.remove(flag)
        fleet.wait_until(lambda: not node.is_running(), 30, "the agent exits")
        self.assertEqual(node.agent.returncode, fleet.FAILED)
        self.assertTrue(os.path.exists(f"{flag}.finished"))


if __name__ == "__main__":
    fleet_case.main()
