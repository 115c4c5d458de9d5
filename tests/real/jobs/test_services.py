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
        node.run("secret", "sync", "TOKEN", "--node", "one")
        node.run("restart")
        node.run("secret", "set", "TOKEN", stdin="new-value")
        fleet.wait_until(lambda: "new-value" in log.read_text(), 30, "the service has the new value")
        self.assertEqual([row["reason_code"] for row in node.ended("uploader", "cancelled")], ["service_secret_changed"])


if __name__ == "__main__":
    fleet_case.main()
