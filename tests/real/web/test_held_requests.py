# test_held_requests.py - accepted requests outlast a missing secret or env file, and the replacement of their gateway.
import pathlib

import fleet
import fleet_case
from webhook import post


class HeldRequests(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()
        self.witness = pathlib.Path(self.fleet.path("witness"))
        self.witness.touch()

    def add(self, job, *options, gateway="one"):
        self.node.add(job, "--node", "one", *options, "--shell", f"echo $KATYDID_EVENT_DATA/$KATYDID_ATTEMPT >> {self.witness}")
        url = self.node.run("hook", "add", job, "--gateway", gateway).stdout.strip()
        self.node.run("pause", job)
        for data in "abcd":
            self.assertEqual(post(url, data)[0], 202)

    def expect_runs(self):
        fleet.wait_until(lambda: len(self.witness.read_text().split()) >= 4, 60, "the runs end")
        self.assertEqual(self.witness.read_text().split(), ["a/1", "b/1", "c/1", "d/1"])

    def await_named(self, text):
        for command in "queue", "status":
            fleet.wait_until(lambda: text in " ".join(self.node.run(command, status=None).stdout.split()), 30, f"{command} says: {text}")

    def test_requests_wait_for_a_secret_and_an_env_file(self):
        path = pathlib.Path(self.fleet.path("env"))
        self.add("job", "--secret", "WORD", "--env-file", f"{path}-typo")
        self.node.run("resume", "job")
        self.await_named("katydid secret set WORD")
        fleet.wait_until(lambda: "a repair" in self.node.run("queue").stdout.splitlines()[2], 30, "the oldest request is listed first")
        self.node.run("secret", "set", "WORD", stdin="some value")
        self.await_named("a repair on one: env file")
        path.write_text("A=b\n")
        self.node.run("set", "job", "--env-file", str(path))
        self.expect_runs()

    def test_requests_without_a_node_do_not_blame_a_pause(self):
        self.add("job", "--secret", "WORD")
        self.node.run("resume", "job")
        self.await_named("katydid secret set WORD")
        self.node.run("set", "job", "--where", "no=node")
        fleet.wait_until(lambda: self.node.run("queue").stdout.count("a node that can run") == 4, 30, "all wait for a node")

    def test_requests_of_a_replaced_gateway_run_until_it_is_expelled(self):
        two = self.fleet.join("two", self.node)
        for job in "kept", "stolen":
            self.add(job, gateway="two")
        fleet.wait_until(lambda: self.node.run("queue").stdout.count("pause") == 8, 30, "the requests are copied")
        two.kill()
        invite = self.node.run("invite", "--replace", "two")
        self.fleet.node("new").run("join", "-", stdin=invite.stdout)
        self.node.run("resume", "kept")
        self.expect_runs()
        self.node.run("expel", invite.stderr.split("`")[1].split()[-1])
        self.node.run("resume", "stolen")
        fleet.wait_until(lambda: len(self.node.ended("stolen", "denied")) == 4, 30, "the other requests are denied")
        self.expect_runs()


if __name__ == "__main__":
    fleet_case.main()
