# test_crowded_reports.py - however much work a restricted key makes, the owner's reports show the rest in time.
import contextlib
import pathlib
import re
import time

import control
import fleet
import fleet_case
import needs
import test_history_forgery as forgery

JOB, BATCHES = 6, 27  # enum control_request_kind
LOCAL_FIELD = 15


class CrowdedReports(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()
        self.guest = "--operator", self.node.operator("guest", "--namespace", "lab", *fleet.USER)

    def test_status_lists_the_failure_of_another_key(self):
        options = {"lab": self.guest, "web": ("--operator", self.node.operator("ci", "--namespace", "web")), "zoo": ()}
        for name in *(f"lab/j{i}" for i in range(18)), "web/build", "zoo/backup":
            self.node.add(name, *options[name[:3]], "--", "false")
            self.node.run("run", name, "--wait", status=fleet.FAILED)
        fleet.wait_until(lambda: "and 5 more" in self.node.status()["problems"], 60, "all have failed")
        for name in "web/build", "zoo/backup":
            self.assertIn(name, str(self.node.status()["problems"]))
        self.assertIn("zoo/backup failed", self.node.run("doctor", status=fleet.FAILED).stdout)

    def test_history_asks_no_other_node_about_a_job(self):
        self.node.add("lab/job", *self.guest, "--", "true")
        requests = []
        with control.proxy(self.node, requests.append):
            self.node.run("history")
        self.assertEqual([request.get(LOCAL_FIELD) for request in requests if request[1] == JOB], [1])

    def test_history_tells_keys_of_one_name_apart(self):
        self.node.add("lab/job", *self.guest, "--", "true")
        self.node.run("key", "revoke", "guest")
        self.node.run("key", "grant", "-", stdin=self.node.run("key", "request", "guest", "--out", self.fleet.path("second.key")).stdout)
        key = self.node.ask("history", "lab/job")["changes"][0]["key"]
        self.assertIn(f"guest ({key[:8]})", self.node.run("history", "lab/job").stdout)

    def test_a_root_key_cannot_rename_itself(self):
        needs.module("nacl").check()
        self.key_file, self.stamp, last = pathlib.Path(self.fleet.keys, "root.key"), 0, self.node.ask("key", "log")[-1]
        public = re.search(r"public (\w+)", pathlib.Path(self.key_file).read_text())[1]
        grant = forgery.encode({1: bytes.fromhex(public), 2: b"anna", 3: forgery.encode({1: b"x", 3: b"pause", 4: b"nobody"})})
        record, _ = forgery.Forgery.sign(self, forgery.AUTHORITY, {1: last["number"] + 1, 2: bytes.fromhex(last["id"]), 3: grant})
        with contextlib.closing(control.Client(self.node)) as client:
            self.assertEqual(client.ask(forgery.encode({1: control.PUT_RECORDS, forgery.RECORDS_FIELD: record})), (0, ""))
        self.assertNotIn("anna", [row["by"] for row in self.node.ask("history")["changes"]])

    def test_key_revoke_examines_batches_only_for_a_while(self):
        for name in "abcd":
            self.node.run("submit", *self.guest, "--batch", f"lab/{name}", *fleet.USER, "-n", "--", "sleep", "999")
        asked = []

        def delay(request):
            if request[1] == BATCHES:
                asked.append(request)
                time.sleep(1.6)

        with control.proxy(self.node, delay):
            answer = self.node.ask("key", "revoke", "guest")
        self.assertEqual(sorted(answer["batches"]), [f"lab/{name}" for name in "abcd"])
        self.assertLessEqual(len(asked), 2)


if __name__ == "__main__":
    fleet_case.main()
