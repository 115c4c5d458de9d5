# test_history_forgery.py - `history` says what a record does, even one that no command would sign.
import contextlib
import hashlib
import os
import pathlib
import subprocess
import time

import control
import fleet
import fleet_case
import needs
import network
import store_files

DEFINITION, PAUSE, DELETE, REQUEST = 0x20, 0x21, 0x22, 0x23  # the field numbers below are those of proto/record/*.proto
PARAMETERS, EVENT = 0x25, 0x50
RECORDS_FIELD, WORKERS_FIELD = 4, 430


def tasks(kind):
    return {626: kind, 627: 1, 628: 1}


def encode(fields):
    return b"".join(control.field(*item) for item in sorted(fields.items()))


def one_off(prefix="exec"):
    return f"{prefix}.{os.urandom(4).hex()}.tmp{int(time.time()) // 3600 + 26}".encode()


class Forgery(fleet_case.FleetCase):
    def setUp(self):
        needs.module("nacl").check()
        self.node = self.fleet.first_node()
        self.key_file, self.stamp = f"{self.fleet.keys}/operator.key", 0

    def sign(self, kind, fields, *stamp_fields):
        """Returns a signed record and its id."""
        import nacl.signing
        self.stamp = max(self.stamp + 1, int(time.time() * 1000) << 16)
        key = dict(line.split() for line in pathlib.Path(self.key_file).read_text().splitlines())
        public, seed, fleet_id = (bytes.fromhex(key[name]) for name in ("public", "seed", "fleet"))
        head, body = bytes([kind, 1]), encode(fields | dict.fromkeys(stamp_fields, self.stamp))
        signed = b"katydid-signed-1\0" + head + fleet_id + public + body
        record = (head + hashlib.blake2b(b"katydid-key-1\0" + public, digest_size=32).digest()[:16] +
                  nacl.signing.SigningKey(seed).sign(signed).signature + len(body).to_bytes(4, "little") + body)
        return record, hashlib.blake2b(signed, digest_size=32).digest()

    def put(self, *content):
        record, record_id = self.sign(*content)
        with contextlib.closing(control.Client(self.node)) as client:
            self.assertEqual(client.ask(encode({1: control.PUT_RECORDS, RECORDS_FIELD: record})), (0, ""))
        return record_id

    def define(self, name, fields):
        return self.put(DEFINITION, {1: b"main", 2: name, 3: 1, 4: 1, 7: 1, 9: 1, 21: b"UTC", 31: b"true",
                                     32: fleet.LOGIN.encode()} | fields, 5, 8)

    def pause(self, name, fields):
        return self.put(PAUSE, {1: b"main", 2: name, 3: 1, 7: 1} | fields, 4)

    def request(self, name, fields, delay_s=0):
        at = int((time.time() + delay_s) * 1000)
        self.put(REQUEST, {1: os.urandom(16), 2: 1, 3: b"main", 4: name, 7: at, 8: at + 60000, 10: 1, 11: 1} | fields, 9)

    def rows(self, job, key="action"):
        return [row[key] for row in reversed(self.node.ask("history", job)["changes"])]

    def test_fields_without_effect_change_no_row(self):
        name = one_off("exec-on")
        self.define(one_off(), {621: 1})
        self.define(name, {621: 1})
        self.request(name, {2: 2} | tasks(4))  # the author's cancellation of everything
        self.request(name, {})
        self.request(name, tasks(3))
        pause = self.pause(name, tasks(2))
        self.assertEqual(self.rows("exec"), ["exec", "exec", "run", "pause"])
        self.pause(name, {6: pause} | tasks(1))
        self.assertIn("ends a pause", self.rows("exec", "detail")[-1])

    def test_an_edit_shows_what_it_undoes(self):
        first = self.define(b"job", {31: b"echo marker"})
        self.define(b"job", {4: 2, 6: first})
        self.define(b"job", {4: 3, 6: first, 31: b"echo marker"})
        self.assertIn("marker", self.rows("job", "detail")[-1])

    def test_a_late_or_postponed_start_has_its_own_row(self):
        late, postponed = one_off(), one_off()
        self.define(late, {})
        self.node.stop()
        store_files.execute(self.node, "UPDATE audit SET arrived = arrived - 5000")
        self.node.start()
        self.request(late, {})
        self.define(postponed, {})
        self.request(postponed, {}, 3600)
        self.assertEqual(self.rows("exec"), ["exec", "run"] * 2)
        self.assertIn("not before", self.rows("exec", "detail")[-1])

    def test_a_round_of_a_future_run_is_listed(self):
        future_ms = int(time.time() + 86400) * 1000
        self.define(b"job", {})
        self.request(b"job", {210: future_ms, 513: encode({1: 2, 2: 1, 5: future_ms, 6: 1})})
        fleet.wait_until(lambda: self.node.ask("runs", "job")["items"], 30, "the run is listed")

    def test_a_request_that_may_not_run_brings_a_worker_no_command(self):
        peer, name = self.node, one_off("exec-on")
        guest = peer.operator("guest", "--action", "trigger")
        worker = self.fleet.join("worker", peer, "--worker")
        self.define(name, {WORKERS_FIELD: 1})
        self.node, self.key_file = worker, guest  # it lacks the job, and so cannot refuse
        self.request(name, {11: 3})
        fleet.wait_until(lambda: "guest" in peer.run("history", "exec").stdout, 30, "the peer has the request")
        peer.add("later", "--node", "worker", "--", "true")
        peer.run("run", "later", "--wait")
        worker.run("show", name.decode(), status=fleet.NOT_FOUND)

    def test_no_command_follows_a_record_that_uses_up_a_name(self):
        self.define(b"job", {})
        self.node.run("rm", "job")
        number = 2 ** 63 - 4
        job = encode({1: b"main/job", 2: number, 1200: self.sign(DELETE, {1: b"main", 2: b"job", 3: number, 5: 1}, 4)[0]})

        def change(_, reply):
            return encode(control.fields(reply) | {12: job}) if 12 in control.fields(reply) else reply

        with control.proxy(self.node, lambda _: None, change):
            self.assertIn("key revoke", self.node.run("add", "job", *fleet.USER, "--", "true", status=fleet.FAILED).stderr)

    def test_resume_reports_the_pauses_that_it_has_left(self):
        self.define(b"job", {})
        for number in range(32):  # more bytes than a reply lists; beyond 16 pauses, each key may add one
            if number >= 16:
                self.key_file = self.node.operator(f"key{number}")
            self.pause(b"job", {7: max(number - 13, 1), 899: bytes(4000)})
        self.assertIn("further pauses", self.node.run("resume", "job", status=fleet.FAILED).stderr)
        self.node.run("resume", "job")

    def test_an_event_sets_no_undeclared_variable(self):
        self.node.add("a", "--event", "go", "--", "printenv", "UNLOGGED")
        self.node.add("b", "--after", "a", "--outcome", "any", "--", "printenv", "UNLOGGED")
        steps = b"".join(hashlib.blake2b(b"katydid-step-1\0main/" + job, digest_size=32).digest()[:8] for job in (b"a", b"b"))
        values, _ = self.sign(PARAMETERS, {1: b"main", 3: 1, 4: b"UNLOGGED=x", 5: steps}, 2)
        self.put(EVENT, {1: b"main", 2: b"go", 3: os.urandom(16), 5: int(time.time() + 600) * 1000, 7: 1, 1270: values}, 4)
        for job, outcome in ("a", "denied"), ("b", "failed"):
            fleet.wait_until(lambda: self.node.ended(job, outcome), 30, f"{job} is {outcome}")

    def test_a_retry_shows_its_list(self):
        self.node.add("a", "--shell", "printf 'L<<E\\nx\\ny\\nE\\n' > $KATYDID_OUTPUT")
        self.node.add("b", "--after", "a", "--each", "a.L", "--", "false")
        self.node.run("run", "a", "--chain", status=fleet.FAILED)
        self.node.run("retry", "b")
        self.assertRegex(self.rows("b", "detail")[-1], "2 items in list [0-9a-f]{64}")

    def inject(self, stolen, variable):
        """Forges a result of job a that passes the variable to job b."""
        path = self.fleet.path("record")
        step = hashlib.blake2b(b"katydid-step-1\0main/b", digest_size=32).digest()[:8]
        values, _ = self.sign(PARAMETERS, {1: b"main", 3: 1, 4: variable, 5: step}, 2)
        for arguments in (("sign-run", path, stolen.directory, "ok", "main/a", str(int(time.time() * 1000)), "-"),
                          ("push", stolen.directory, f"{self.node.address}:{network.PORT}", path)):
            subprocess.run([fleet.ATTACKER, *arguments], input=values, capture_output=True, timeout=120, check=True)

    @needs.attacker
    def test_variables_without_a_request_are_listed(self):
        stolen = self.fleet.join("stolen", self.node)
        stolen.stop()
        self.node.add("a", "--at", "in 9h", "--", "true")
        self.node.add("b", "--after", "a", "--node", "one", "--", "printenv", "INJECTED")
        self.inject(stolen, b"INJECTED=x")
        fleet.wait_until(lambda: any(row["outcome"] == "ok" for row in self.node.runs("b", status=None)), 30, "b has the variable")
        self.node.run("expel", "stolen")
        rows = [row for row in self.node.ask("history")["changes"] if "INJECTED=x" in row["detail"]]
        self.assertEqual([(row["action"], row["verified"]) for row in rows], [("override", True)])

    @needs.attacker
    def test_a_worker_brings_in_no_variables_that_cannot_be_listed(self):
        self.node.stop()
        self.node.start("--store-size", "256K")  # the ceiling of a share is 96 KiB
        stolen = self.fleet.join("stolen", self.node, "--worker")
        stolen.stop()
        self.node.add("a", "--at", "in 9h", "--workers", "--", "true")
        for _ in range(55):
            self.inject(stolen, b"INJECTED=" + b"x" * 2000)
            self.assertFalse(self.node.ask("history", status=None)["gaps"])
        self.assertIn("used up its share", self.node.run("run", "a", status=fleet.FAILED).stderr)


if __name__ == "__main__":
    fleet_case.main()
