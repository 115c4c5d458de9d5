# test_webhook_secrets.py - a restricted key's signed webhooks do not overload the runner of their gateway.
import contextlib
import hashlib
import hmac
import os

import control
import fleet
import fleet_case
import suite
import test_history_forgery as forgery
from webhook import post

ACCEPTED = 202, "accepted"


class WebhookSecrets(fleet_case.FleetCase):
    sign = forgery.Forgery.sign

    def setUp(self):
        forgery.Forgery.setUp(self)
        self.key_file = self.node.operator("guest", "--namespace", "lab", *fleet.USER)
        self.guest, self.number = ("--operator", self.key_file), self.node.status()["authority_number"]
        self.set_secret("old")
        self.node.add("lab/z", *self.guest, "--", "true")  # the last one to get its secret
        self.url = self.node.run(*self.guest, "hook", "add", "lab/z", "--secret", "s").stdout.strip()

    def set_secret(self, value):
        self.node.run(*self.guest, "secret", "set", "lab/s", "--node", "one", stdin=value)

    def record(self, kind, fields, *stamp_fields):
        return self.sign(kind, {1: b"lab", 3: 1} | fields, *stamp_fields)[0]

    def submit(self, records):
        with contextlib.closing(control.Client(self.node)) as client:
            self.assertEqual(client.ask(forgery.encode({1: control.PUT_RECORDS, forgery.RECORDS_FIELD: records})), (0, ""))

    def add_webhooks(self, key, count):
        """Grants a further key, which signs webhooks with the same secret."""
        self.key_file = self.node.operator(key, "--namespace", "lab", *fleet.USER)
        self.number, port = self.node.status()["authority_number"], int(self.url.split("/")[2].rpartition(":")[2])
        records = [self.record(forgery.DEFINITION, {
            2: name, 4: 1, 7: 1, 9: self.number, 10: b"deliveries", 20: forgery.encode({1: 4, 7: b"lab/" + name}), 21: b"UTC",
            31: b"true", 32: fleet.LOGIN.encode(), 660: os.urandom(32), 661: b"one", 662: port, 666: b"s"}, 5, 8)
                   for name in (f"{key}{number}".encode() for number in range(count))]
        for at in range(0, count, 50):
            self.submit(records[at:at + 50])

    def deliver(self, secret):
        body = os.urandom(8).hex()
        return post(self.url, body, "X-Hub-Signature-256: sha256=" + hmac.new(secret, body.encode(), hashlib.sha256).hexdigest())

    def test_a_new_secret_reaches_more_webhooks_than_one_round_holds(self):
        self.add_webhooks("many", 70)
        self.url = self.node.run("--operator", self.key_file, "hook", "rotate", "lab/many9").stdout.strip()  # the key's last
        self.set_secret("new")
        fleet.wait_until(lambda: self.deliver(b"new") == ACCEPTED, 60, "the gateway has the new value")
        self.assertEqual(self.deliver(b"old")[0], 403)

    def test_another_key_that_keeps_its_webhooks_stale_holds_up_none(self):
        self.add_webhooks("busy", 300)
        self.node.run(*self.guest, "secret", "set", "lab/own", "--node", "one", stdin="own")
        self.set_secret("again")
        self.node.run(*self.guest, "hook", "set", "lab/z", "--secret", "own", status=None)
        fleet.wait_until(lambda: self.set_secret(os.urandom(4).hex()) or self.deliver(b"own") == ACCEPTED, 60, "lab/z has its secret")

    def test_gateways_without_a_trigger_are_no_webhook(self):
        self.submit([self.record(forgery.DEFINITION, {2: b"bare", 4: 1, 7: 1, 9: self.number, 21: b"UTC", 31: b"true", 32: fleet.LOGIN.encode(),
                                                      660: os.urandom(32), 661: b"one", 662: 23999}, 5, 8)])
        self.node.run("run", "lab/bare", "--wait")
        self.assertNotIn("lab/bare", str(self.node.status()["problems"]))

    @suite.nightly
    def test_requests_for_more_than_the_link_holds_end_no_process(self):
        for key in "ann", "bob":
            self.add_webhooks(key, 950)
        self.submit([self.record(forgery.SECRET, {2: b"s", 4: 2, 6: self.number, 10: os.urandom(32), 12: os.urandom(8192 + 80),
                                                  11: sorted(os.urandom(64) for _ in range(512))}, 5)])
        fleet.wait_until(lambda: self.deliver(b"old")[0] == 503, 60, "the old value is refused")
        self.node.run("key", "revoke", "bob")
        self.assertNotIn("the runner is not reading", self.node.log_text())


if __name__ == "__main__":
    fleet_case.main()
