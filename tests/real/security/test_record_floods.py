# test_record_floods.py - a restricted key's records are bounded by the work that they cause in other people's commands.
import contextlib
import os
import time

import control
import fleet
import fleet_case
import suite
import test_history_forgery as forgery

DEFINITION, RUN_REQUEST, SECRET, EVENT = 0x20, 0x23, 0x24, 0x50
REQUEST_SIZE = 100


class Floods(fleet_case.FleetCase):
    sign, put = forgery.Forgery.sign, forgery.Forgery.put

    def setUp(self):
        self.node, self.stamp = self.fleet.first_node(), 0
        self.key_file = self.node.operator("guest", "--namespace", "lab", *fleet.USER)
        self.number = self.node.status()["authority_number"]
        self.job = {1: b"lab", 3: 1, 4: 1, 7: 1, 9: self.number, 21: b"UTC", 31: b"true", 32: fleet.USER[1].encode()}

    def flood(self, make, count):
        """Submits `count` records of make(number). Returns how many came before the request that is refused."""
        for first in range(0, count, REQUEST_SIZE):
            records = [make(number)[0] for number in range(first, first + REQUEST_SIZE)]
            with contextlib.closing(control.Client(self.node)) as client:
                if client.ask(forgery.encode({1: control.PUT_RECORDS, 4: records}))[0]:
                    return first
        return count

    def assert_is_named(self):
        self.assertIn("guest has used up its share of the job table", " ".join(self.node.run("status", status=None).stdout.split()))

    def event(self, name, expires_s=None):
        return self.sign(EVENT, {1: b"lab", 2: name, 3: os.urandom(16), 5: int((expires_s or time.time() + 3600) * 1000), 7: self.number}, 4)

    @suite.nightly
    def test_cancellations_of_tasks(self):
        name, now_ms = b"b.00000001.tmp%d" % (int(time.time()) // 3600 + 48), int(time.time() * 1000)
        batch = self.job | {2: name, 100: 4, 101: 1, 620: b"b", 621: 1, 623: 1, 624: now_ms, 625: [forgery.encode({1: 1})], 5: now_ms << 16, 8: now_ms << 16}
        cancel = {2: 2, 3: b"lab", 4: name, 5: b"\1" + bytes(15), 7: now_ms, 8: now_ms + 3600000, 10: 1, 11: self.number, 626: 3, 627: 2, 628: 256}
        for number in range(6):  # as many as a key with a peer of its own could bring
            self.key_file = self.node.operator(f"guest{number}", "--namespace", "lab", *fleet.USER)
            batch[9] = cancel[11] = self.node.status()["authority_number"]
            self.assertEqual(self.flood(lambda _: self.sign(RUN_REQUEST, cancel | {1: os.urandom(16)}, 9), 2000), 2000)
        self.put(DEFINITION, batch)
        self.node.add("own", "--", "true")
        self.node.stop()
        self.node.start()
        self.node.run("run", "own", "--wait")
        self.assertNotIn("not responding", self.node.log_text())

    @suite.nightly
    def test_events_that_expire_together(self):
        triggers = [forgery.encode({1: 4, 7: b"lab/e", 13: 1 + number}) for number in range(16)]
        self.put(DEFINITION, self.job | {2: b"j", 20: triggers, 50: 1, 52: b"nosuch"}, 5, 8)
        expires_s = time.time() + 15 * fleet.PATIENCE  # the node refuses events that have expired
        self.assertEqual(self.flood(lambda _: self.event(b"e", expires_s), 1100), 1100)  # 17,600 runs
        fleet.wait_until(lambda: "share of waiting runs" in " ".join(self.node.run("status", status=None).stdout.split()), 90, "`status` names the key")
        self.assertRegex(" ".join(self.node.run("why", "lab/j", status=None).stdout.split()), r"over its share or quarantined: \d+")

    @suite.nightly
    def test_retries_of_a_step_of_many_serial_chains(self):
        for number in range(100):
            self.node.add(f"lab/s{number}", "--serial-chain", "--operator", self.key_file, "--", "true")
        self.node.add("lab/j", "--after", "lab/s*", "--operator", self.key_file, "--", "true")
        now_ms = int(time.time() * 1000)
        retry = {2: 1, 3: b"lab", 4: b"j", 7: now_ms, 8: now_ms + 3600000, 10: 1, 11: self.number, 210: now_ms - 100000}
        self.assertEqual(self.flood(lambda _: self.sign(RUN_REQUEST, retry | {1: os.urandom(16), 211: os.urandom(32)}, 9), 500), 500)
        self.assertIn("share of waiting runs", " ".join(self.node.run("status", status=None).stdout.split()))

    @suite.slow
    def test_cancellations_of_one_job(self):
        now_ms = int(time.time() * 1000)
        cancel = {2: 2, 3: b"lab", 4: b"j", 7: now_ms, 8: now_ms + 3600000, 10: 1, 11: self.number}
        self.assertEqual(self.flood(lambda _: self.sign(RUN_REQUEST, cancel | {1: os.urandom(16)}, 9), 2100), 2000)
        self.put(RUN_REQUEST, cancel | {1: os.urandom(16), 4: b"another"}, 9)

    def test_secrets(self):
        def secret(number):
            return self.sign(SECRET, {1: b"lab", 2: b"s%d" % number, 3: 1, 4: 1, 6: self.number, 10: b"k" * 32, 11: [b"r" * 64], 12: b"c" * 80}, 5)
        self.assertEqual(self.flood(secret, 4200), 4000)
        self.assert_is_named()
        self.node.run("secret", "set", "db", "--all", stdin="value")

    @suite.slow
    def test_tasks(self):
        tasks, hour = [forgery.encode({1: 1 + number}) for number in range(256)], int(time.time()) // 3600 + 48
        common = self.job | {100: 4, 101: 256, 620: b"b", 621: 1, 623: 256, 624: int(time.time() * 1000), 625: tasks}
        count = self.flood(lambda number: self.sign(DEFINITION, common | {2: b"b.%08x.tmp%d" % (number, hour)}, 5, 8), 4200)
        self.assertIn(count, range(3000, 4096))
        self.assert_is_named()

    def test_event_patterns_with_an_inner_star(self):
        def add(name, pattern, **options):
            return self.node.run("add", name, "--event", pattern, "--operator", self.key_file, *fleet.USER, "--", "true", **options)
        for number in range(31):
            add(f"lab/j{number}", "lab/*go")
        add("lab/prefix", "lab/go*")
        self.assertIn("--triggers", add("lab/more", "lab/*go", status=fleet.FAILED).stderr)

    def test_runs_that_wait_for_an_offline_node(self):
        self.fleet.join("laptop", self.node, "--worker").stop()
        self.node.add("own", "--event", "lab/e", "--spread", "all", "--node", "laptop", "--", "true")
        triggers = [forgery.encode({1: 4, 7: b"lab/e", 12: 1 + number}) for number in range(16)]
        for name in b"a", b"b":  # on every worker
            self.put(DEFINITION, self.job | {2: name, 20: triggers, 50: 1, 430: 1, 150: [b"one"]}, 5, 8)
        self.flood(lambda _: self.event(b"e"), 200)
        listing = fleet.wait_until(lambda: (done := self.node.run("queue", status=None)) and "laptop" in done.stdout and done, 60, "the worker is offline")
        self.assertIn(f"{4096 + 200}", listing.stdout)
        self.assertIn("than are counted", listing.stderr)


if __name__ == "__main__":
    fleet_case.main()
