# test_event_storm.py - event floods and boot triggers with a real agent.
import os
import threading
import time

import control
import fleet
import fleet_case
import needs

STORM_COUNT = 10000
CLIENT_COUNT = 16
ACCEPTED_MAX = 2048  # limit on unexpired events per signer (crdt/event_set.h)
PER_HOUR = 60     # DEFINITION_RATE_DEFAULT
BOOT_ID = "/proc/sys/kernel/random/boot_id"


class Emitter(threading.Thread):
    def __init__(self, node, count):
        super().__init__(daemon=True)
        self.client, self.count, self.answers = control.Client(node), count, []

    def run(self):
        until_ms = int(time.time() * 1000) + 3600 * 1000
        for _ in range(self.count):
            self.answers.append(self.client.emit("main/storm", until_ms, b"x" * 100))
        self.client.close()


def cpu_s(pid):
    with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
        numbers = file.read().rsplit(")", 1)[1].split()
    return (int(numbers[11]) + int(numbers[12])) / os.sysconf("SC_CLK_TCK")


def is_idle(pid):
    """Returns whether the process is mostly idle, using less than half of a CPU."""
    before_s, begun = cpu_s(pid), time.monotonic()
    time.sleep(1)
    return cpu_s(pid) - before_s < 0.5 * (time.monotonic() - begun)


class Storm(fleet_case.FleetCase):
    def test_event_flood_causes_bounded_work_and_one_warning(self):
        node = self.fleet.first_node()
        node.add("roll", "--event", "storm", "--event-from", "nodes", "--busy", "allow", "--", "true")
        node.add("calm", "--every", "2s", "--", "true")
        emitters = [Emitter(node, STORM_COUNT // CLIENT_COUNT) for _ in range(CLIENT_COUNT)]
        for emitter in emitters:
            emitter.start()
        asked = 0
        while any(emitter.is_alive() for emitter in emitters):
            node.status()  # the agent must respond even under load
            asked += 1
        self.assertGreater(asked, 0)
        answers = [answer for emitter in emitters for answer in emitter.answers]
        self.assertEqual(len(answers), STORM_COUNT)
        taken = sum(status == fleet.DONE for status, _ in answers)
        refusals = {text for status, text in answers if status != fleet.DONE}
        self.assertEqual(taken, ACCEPTED_MAX, refusals)
        self.assertEqual(len(refusals), 1, refusals)
        problem = lambda: next(row["problem"] for row in node.ask("jobs") if row["name"] == "roll") or ""
        fleet.wait_until(lambda: f"more than {PER_HOUR} storm events an hour" in problem(), 30, "the cap is shown")
        fleet.wait_until(lambda: len(node.ended("roll", "ok")) == PER_HOUR, 60, "the maximum number of runs has finished")
        self.assertIn("more than 60 storm events", node.run("status", status=None).stdout)
        self.assertIn("more than 60 storm events", node.run("why", "roll", status=None).stdout)
        ended = len(node.ended("calm", "ok"))
        fleet.wait_until(lambda: len(node.ended("calm", "ok")) > ended, 60, "other jobs keep running")
        fleet.wait_until(lambda: is_idle(node.network_process()), 60, "the agent is idle")
        self.assertEqual(len(node.ended("roll")), PER_HOUR)
        lines = node.log_text().splitlines()
        self.assertEqual(len([line for line in lines if "more than 60 storm events" in line]), 1)
        self.assertLessEqual(len([line for line in lines if "too many unexpired events" in line]), 2)
        self.assertLess(len(lines), 30)


@needs.mounts
class Boots(fleet_case.FleetCase):
    def boot(self, number):
        """Starts the agent with a fake boot id derived from `number`, to simulate a reboot."""
        path = self.fleet.path(f"boot-{number}")
        with open(path, "w", encoding="ascii") as file:
            file.write(f"00000000-0000-4000-8000-{number:012}\n")
        plain = self.node.prefix
        self.node.prefix = [*plain, "unshare", "-m", "sh", "-c", f'mount --bind "$0" {BOOT_ID} && exec "$@"', path]
        self.node.start(wait=False)
        self.node.prefix = plain
        self.node.wait_ready()

    def reported(self):
        rows = sorted(self.node.ended("hello"), key=lambda row: row["started"])
        return [self.node.run("logs", row["run"], "--raw").stdout.strip() for row in rows]

    def test_retry_of_a_boot_run(self):
        self.node = self.fleet.first_node()
        self.node.add("hello", "--boot", "--spread", "all", "--shell", "echo $KATYDID_BOOT; test $KATYDID_CAUSE = retry")
        self.node.stop()
        self.boot(1)
        fleet.wait_until(lambda: self.node.ended("hello", "failed"), 30, "the job failed")
        first = self.reported()
        self.node.run("retry", "hello", "--wait")
        self.assertEqual(first + self.reported(), [f"000000000000400080{1:014}"] * 2)

    def test_a_boot_job_runs_once_for_each_boot_of_the_machine(self):
        self.node = self.fleet.first_node()
        self.node.add("hello", "--boot", "--spread", "all", "--shell", "echo $KATYDID_CAUSE $KATYDID_BOOT")
        self.node.stop()
        reported = []
        for number in (1, 2):
            self.boot(number)
            reported.append(f"boot 000000000000400080{number:014}")
            fleet.wait_until(lambda: len(self.reported()) >= number, 30, f"the job ran for boot {number}")
            for end in (self.node.stop, self.node.kill, self.node.kill_runner):
                end()
                self.boot(number)
                fleet.wait_until(lambda: self.node.status()["up_ms"] > 3000, 30, "enough time for a run has passed")
                self.assertEqual(self.reported(), reported)
            self.node.kill_network_process()
            fleet.wait_until(self.node.find_network_process, 30, "another network process")
            fleet.wait_until(lambda: self.node.status()["up_ms"] > 3000, 30, "enough time for a run has passed")
            self.assertEqual(self.reported(), reported)
            self.node.stop()
        self.boot(1)  # a repeated boot id must not trigger a second run
        fleet.wait_until(lambda: self.node.status()["up_ms"] > 3000, 30, "enough time for a run has passed")
        self.assertEqual(self.reported(), reported)


if __name__ == "__main__":
    fleet_case.main()
