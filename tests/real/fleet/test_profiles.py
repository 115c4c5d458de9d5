# test_profiles.py - `agent --profile` in a fleet that mixes profiles. tools/bench metered measures the traffic.
import fleet
import fleet_case


class Profiles(fleet_case.FleetCase):
    def wait_for_profiles(self, node, expected):
        def seen():
            return {row["name"]: row["profile"] for row in node.ask("members")["items"] if row["state"] == "alive"}
        fleet.wait_until(lambda: seen() == expected, 120, f"{node} sees the profiles {expected}")

    def test_bad_options_are_refused(self):
        node = self.fleet.node("one")
        self.assertIn("--profile needs --service", node.run("init", "--profile", "wan", status=fleet.USAGE).stderr)
        node.init()
        self.assertIn("expected lan, wan or metered", node.run("agent", "--profile", "slow", status=fleet.USAGE).stderr)

    def test_metered_node_is_shown_and_gets_only_its_own_jobs(self):
        profiles = {"nas": "lan", "vps": "wan", "sim": "metered"}
        for name, profile in profiles.items():
            self.fleet.node(name).agent_options = ["--profile", profile]
        nas = self.fleet.first_node("nas")
        self.fleet.join("vps", nas)
        sim = self.fleet.join("sim", nas)
        for node in self.fleet.nodes.values():
            self.wait_for_profiles(node, profiles)
        self.assertRegex(nas.run("members").stdout, r"(?m)^sim .* metered ")
        self.assertRegex(" ".join(sim.run("doctor", status=None).stdout.split()), r"profile metered \(about \d\d MB a month")

        nas.add("free", "--every", "3000d", "--", "true")
        nas.add("pinned", "--every", "3000d", "--node", "sim", "--", "true")
        fleet.wait_until(lambda: nas.ask("owner", "free")["replicas"] == ["nas", "vps"], 120, "the faster nodes store the job")
        nas.run("run", "pinned", "--wait")
        self.assertEqual([row["node"] for row in nas.ended("pinned", "ok")], ["sim"])

        sim.stop()
        sim.agent_options = []
        sim.start()
        self.wait_for_profiles(nas, {**profiles, "sim": "lan"})
        fleet.wait_until(lambda: "sim" in nas.ask("owner", "free")["replicas"], 120, "the former metered node is a replica")


if __name__ == "__main__":
    fleet_case.main()
