# test_idle_wakeups.py - an idle metered agent sleeps for seconds at a time, and still notices files and hangs.
import pathlib
import re
import signal
import time

import fleet
import fleet_case
import processes


class IdleWakeups(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.node("one")
        self.node.init()
        self.node.start("--profile", "metered")
        self.node.add("daily", "--every", "1d", "--", "true")

    def wait_until_asleep(self):
        """Waits for five seconds in which no thread of the runner or the network process wakes up."""
        pids = self.node.runner, self.node.network_process()

        def count_wakeups():
            return sum(int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", path.read_text())[1])
                       for pid in pids for path in pathlib.Path(f"/proc/{pid}/task").glob("*/status"))

        def is_asleep():
            before = count_wakeups()
            time.sleep(5)
            return count_wakeups() == before
        fleet.wait_until(is_asleep, 120, "the agent sleeps")

    def test_file_trigger_wakes_the_agent(self):
        path = pathlib.Path(self.fleet.path("watched"))
        self.node.add("watch", "--node", "one", "--file", str(path), "--", "true")
        self.wait_until_asleep()
        path.write_text("new")
        fleet.wait_until(lambda: self.node.ended("watch", "ok"), 60, "the job has run")
        self.assertNotIn("not responding", self.node.log_text())

    def test_hung_network_process_is_replaced(self):
        self.wait_until_asleep()
        hung = self.node.network_process()
        processes.send(hung, signal.SIGSTOP)
        fleet.wait_until(lambda: not processes.is_running(hung), 60, "the runner has killed the network process")
        self.node.wait_ready()
        self.node.run("run", "daily", "--wait")

    def test_long_stop_is_noticed_and_kills_nothing(self):
        self.wait_until_asleep()
        before = self.node.network_process()
        self.node.freeze()
        time.sleep(16)
        self.node.thaw()
        self.node.run("run", "daily", "--wait")
        self.assertIn("stopped or asleep", self.node.log_text())
        self.assertEqual(self.node.network_process(), before)


if __name__ == "__main__":
    fleet_case.main()
