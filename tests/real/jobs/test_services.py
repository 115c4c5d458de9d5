# test_services.py - `--restart always` on a real agent. sim.health and sim.services cover backoff, failover and partitions.
import pathlib
import signal

import fleet
import fleet_case
import processes


class Services(fleet_case.FleetCase):
    def test_life_of_a_service(self):
        node, log = self.fleet.node("one"), pathlib.Path(self.fleet.path("log"))
        log.touch()
        node.init()
        node.start("--slots", "1")

        def expect(versions, is_up=True):
            def matches():
                starts = [line.split() for line in log.read_text().splitlines()]
                return ("".join(version for version, _ in starts) == versions
                        and [start for start in starts if processes.is_running(int(start[1]))] == starts[-1:] * is_up)
            fleet.wait_until(matches, 30, f"the versions {versions} have started, and one runs: {is_up}")

        node.add("bridge", "--restart", "always", "--env", "V=a", "--shell", f"echo $V $$ >> {log}; exec sleep 999")
        expect("a")
        node.add("other", "--", "true")
        node.run("run", "other", "--wait")  # the only slot is free
        processes.send(int(log.read_text().split()[1]), signal.SIGKILL)
        expect("aa")
        node.run("status")
        node.add("crashes", "--restart", "always", "--", "false")
        node.run("restart")
        node.run("set", "bridge", "--env", "V=b")
        expect("aab")
        node.run("pause", "bridge")
        expect("aab", False)
        node.run("resume", "bridge")
        expect("aabb")
        self.assertEqual([row["reason_code"] for row in node.ended("bridge", "cancelled")], ["service_paused", "service_edited"])
        fleet.wait_until(lambda: node.ask("show", "crashes")["problem_code"] == "service_crash_loop", 30, "the crash loop is reported")
        node.stop()
        node.start()
        expect("aabbb")
        node.run("hook", "add", "bridge", status=fleet.FAILED)
        node.run("rm", "bridge")
        expect("aabbb", False)
        for options in (("never",), ("always", "--every", "1m"), ("always", "--retry", "1"), ("always", "--shards", "2"),
                        ("always", "--at-most-once")):
            node.run("add", "bad", *fleet.USER, "--restart", *options, "--", "true", status=2)

    def test_a_secret_restarts_it_and_a_note_does_not(self):
        node, log = self.fleet.first_node("one"), pathlib.Path(self.fleet.path("log"))
        log.touch()
        node.run("secret", "set", "TOKEN", stdin="old-value")
        node.add("uploader", "--restart", "always", "--secret", "TOKEN", "--shell", f"echo $TOKEN >> {log}; exec sleep 999")
        fleet.wait_until(log.read_text, 30, "the service has started")
        node.run("set", "uploader", "--note", "sends the readings", "--prefer", "one", "--keep-for", "3d")
        for number in range(12):  # the first definition is dropped
            node.run("set", "uploader", "--note", str(number))
        node.run("apply", "-", "--source", "repository", stdin=node.run("export").stdout)
        node.run("secret", "sync", "TOKEN", "--node", "one")
        node.run("restart")
        node.run("secret", "set", "TOKEN", stdin="new-value")
        fleet.wait_until(lambda: "new-value" in log.read_text(), 30, "the service has the new value")
        self.assertEqual([row["reason_code"] for row in node.ended("uploader", "cancelled")], ["service_secret_changed"])

    def test_a_secret_rolls_out_while_a_node_is_offline(self):
        one, log = self.fleet.first_node("one"), pathlib.Path(self.fleet.path("log"))
        two = self.fleet.join("two", one)
        log.touch()
        fleet.wait_until(lambda: "two" in one.run("secret", "set", "TOKEN", stdin="old-value", status=None).stdout, 30, "both have a key")
        one.add("uploader", "--restart", "always", "--spread", "all", "--secret", "TOKEN", "--shell", f"echo $TOKEN >> {log}; exec sleep 999")
        fleet.wait_until(lambda: log.read_text().count("old") == 2, 30, "both run the service")
        two.stop()
        fleet.wait_until(lambda: any(row["offline"] for row in one.ask("exec", "--dry-run", *fleet.USER, "--", "true")["nodes"]), 60, "two is offline")
        one.run("secret", "set", "TOKEN", stdin="new-value")
        fleet.wait_until(lambda: "new" in log.read_text(), 60, "one has the new value")


if __name__ == "__main__":
    fleet_case.main()
