# test_silent_changes.py - no record of a restricted key later changes what runs without an entry in `history`.
import contextlib
import os
import time

import control
import fleet
import fleet_case
import test_history_forgery as forgery
from test_history_forgery import PAUSE, SECRET

JOB_RECORD_COUNT_MAX = 16384  # crdt/table_job_merge.h


class SilentChanges(fleet_case.FleetCase):
    sign, put, define = (getattr(forgery.Forgery, name) for name in ("sign", "put", "define"))

    def setUp(self):
        forgery.Forgery.setUp(self)
        self.key_file = self.node.operator("guest", "--namespace", "main", *fleet.USER)
        self.number = self.node.status()["authority_number"]
        self.define(b"job", {9: self.number})
        self.first_stamp = self.stamp

    def resume(self, stamp):
        return self.sign(PAUSE, {1: b"main", 2: b"job", 3: 1, 4: stamp, 6: os.urandom(32), 7: self.number})[0]

    def submit(self, records):
        """Returns the exit status, and all replies."""
        request = control.field(1, control.PUT_RECORDS) + b"".join(control.field(forgery.RECORDS_FIELD, each) for each in records)
        with contextlib.closing(control.Client(self.node)) as client:
            replies = list(client.messages(request))
        return control.fields(replies[-1]).get(3, 0), b"".join(replies)

    def test_a_resume_cannot_expire_before_its_pause_is_forgotten(self):
        status, text = self.submit([self.resume(int(time.time() - 399 * 86400) * 1000 << 16)])
        self.assertNotEqual(status, 0)
        self.assertIn(b"too far behind", text)

    def test_a_worker_takes_no_pause_that_its_peer_would_soon_refuse(self):
        peer, self.node = self.node, self.fleet.join("w", self.node, "--worker")
        peer.run("set", "job", "--node", "w", "--accept", "all")
        fleet.wait_until(lambda: self.node.run("show", "job", status=None).returncode == 0, 60, "the worker has the job")
        record, _ = self.sign(PAUSE, {1: b"main", 2: b"job", 3: 1, 4: int(time.time() - 7200) * 1000 << 16, 7: self.number})
        self.assertIn(b"too far behind", self.submit([record])[1])
        self.node = peer
        self.assertEqual(self.submit([record])[0], 0)

    def test_made_up_earlier_selections_are_listed(self):
        self.node.add("each", "--spread", "all", "--", "true")
        for node in "a", "b":
            self.node.run("set", "each", "--not-node", node)
        base = bytes.fromhex(self.node.ask("show", "each")["definition"]["record"])
        self.define(b"each", {4: 4, 6: base, 9: self.number, 50: 1, 200: self.stamp, 201: forgery.encode({3: b"other"})})
        marked = ["sets the nodes" in row["detail"] for row in self.node.ask("history", "each")["changes"]]
        self.assertEqual(marked, [True, False, False, False])

    def define_at_the_limit(self, name, fields):
        fields = fields | {9: self.number, 31: b"#" * 1000}
        whole = {1: b"main", 2: name, 3: 1, 4: 1, 5: self.stamp, 7: 1, 8: self.stamp, 21: b"UTC", 32: fleet.LOGIN.encode()} | fields
        padding = 32768 - len(forgery.encode(whole)) - (201 not in fields)  # a long command needs a longer length
        self.define(name, fields | {31: b"#" * (1000 + padding)})

    def test_a_record_at_the_size_limit_holds_up_no_revocation_or_edit(self):
        selection = b"".join(control.field(4, b"n%062d" % number) for number in range(32))
        selection += b"".join(control.field(2, forgery.encode({1: b"k%062d" % number, 2: b"v" * 63})) for number in range(14))
        self.define_at_the_limit(b"listed", {50: 1, 201: [selection] * 8})
        self.node.run("set", "listed", "--note", "mine", "--accept", "all")
        self.define_at_the_limit(b"padded", {})
        done = self.node.run("key", "revoke", "guest", "--adopt", "--accept", "all", status=fleet.FAILED)
        self.assertIn("main/padded was not signed", done.stderr)
        self.assertIn("is revoked", done.stdout)

    def test_a_command_without_a_change_takes_over_no_job(self):
        self.fleet.environment["VISUAL"] = "true"
        self.node.add("first", "--every", "1h", "--", "true")
        self.node.add("second", "--every", "1h", "--", "true")
        odd = {"unsorted": {34: [forgery.encode({1: name, 2: b"1"}) for name in (b"B", b"A")]},
               "hooked": {660: b"\1" * 32, 661: b"one", 662: 23999, 663: 1},  # without its trigger
               "joined": {20: forgery.encode({1: 5, 16: [b"main/first", b"main/second"], 17: 1})}}  # without a window
        for name, fields in odd.items():
            with self.subTest(name):
                self.define(name.encode(), fields | {9: self.number})
                self.node.run("edit", name)
                self.node.run("apply", "-", stdin=self.node.run("export", name).stdout)
                self.assertEqual(self.node.ask("show", name)["definition"]["by"], "guest")

    def test_a_further_page_of_a_secret_has_its_own_row(self):
        for page in {}, {14: 1, 15: 1}:
            self.put(SECRET, {1: b"main", 2: b"URL", 3: 1, 4: 1, 5: self.first_stamp, 6: self.number, 10: os.urandom(32),
                              11: b"\xff" + os.urandom(63), 12: os.urandom(80)} | page)
        self.assertEqual([row["action"] for row in self.node.ask("history")["changes"]].count("secret set"), 2)

    def test_a_command_is_not_listed_as_postponed_by_its_definition(self):
        self.define(forgery.one_off(), {9: self.number, 27: int(time.time() + 300 * 86400) * 1000})
        row = self.node.ask("history", "--diff")["changes"][0]
        self.assertEqual(row["action"], "exec")
        self.assertNotRegex(row["detail"] + row["diff"], "not.before")

    def test_a_request_cannot_start_after_its_entry_has_expired(self):
        start_ms = int(time.time() + 400 * 86400) * 1000
        record, _ = self.sign(forgery.REQUEST, {1: os.urandom(16), 2: 1, 3: b"main", 4: b"job", 7: start_ms, 8: start_ms + 1000,
                                                    9: self.stamp, 10: 1, 11: self.number})
        status, text = self.submit([record])
        self.assertNotEqual(status, 0)
        self.assertIn(b"35 days", text)

    def test_a_request_without_effect_does_not_read_like_a_real_one(self):
        now_ms = int(time.time()) * 1000
        for action, name, incarnation, remark in (2, forgery.one_off("job"), 1, "one-off job"), (3, b"go", 0, "no node carries out"):
            self.put(forgery.REQUEST, {1: os.urandom(16), 2: action, 3: b"main", 4: name, 7: now_ms, 8: now_ms + 60000, 9: self.stamp,
                                       10: incarnation, 11: self.number})
            self.assertIn(remark, " ".join(row["detail"] for row in self.node.ask("history")["changes"]))

    def test_resumes_evict_no_definition(self):
        resumes = [self.resume(self.stamp + i) for i in range(JOB_RECORD_COUNT_MAX)]
        statuses = [self.submit(resumes[at:at + 128])[0] for at in range(0, len(resumes), 128)]
        self.assertEqual([status != 0 for status in statuses], [False] * (len(statuses) - 2) + [True] * 2)
        self.node.run("set", "job", "--note", "definitions still have space", "--accept", "all")


class Notes(fleet_case.FleetCase):
    def test_a_note_cannot_pass_for_the_end_of_a_pause(self):
        one = self.fleet.first_node()
        detail = lambda job: one.ask("history", job)["changes"][0]["detail"]
        for job in "brief", "endless":
            one.add(job, "--", "true")
        one.run("pause", "brief", "--for", "1h")
        one.run("pause", "endless", "--note", detail("brief"))
        self.assertEqual(detail("endless"), f"note: '{detail('brief')}'")


if __name__ == "__main__":
    fleet_case.main()
