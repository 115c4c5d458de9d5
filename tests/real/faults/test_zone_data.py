# test_zone_data.py - two agents whose time zone data, found through TZDIR, disagrees on a job's zone.
import os
import struct
import time

import fleet
import fleet_case
import needs

ZONE = "Test/Island"
NEW_OFFSET_S = 3 * 3600
APART_S = 8


class ZoneData(fleet_case.FleetCase):
    def write_release(self, release, offset_s):
        """Returns a zone directory in which ZONE has a fixed offset east of UTC."""
        folder = self.fleet.path(release)
        os.makedirs(os.path.join(folder, os.path.dirname(ZONE)))
        counts = struct.pack(">6I", 0, 0, 0, 0, 1, 4)
        with open(os.path.join(folder, ZONE), "wb") as file:
            file.write(b"TZif" + bytes(16) + counts + struct.pack(">iBB", offset_s, 0, 0) + b"ISL\0")
        with open(os.path.join(folder, "tzdata.zi"), "w", encoding="utf-8") as file:
            file.write(f"# version {release}\n")
        return folder

    def setUp(self):
        self.fleet.environment["TZDIR"] = self.write_release("2030b", NEW_OFFSET_S)
        self.one = self.fleet.first_node()
        self.two = self.fleet.join("two", self.one, start=False)
        self.two.environment["TZDIR"] = self.write_release("2030a", NEW_OFFSET_S - APART_S)
        self.two.start()
        self.one.add("probe", "--cron", "0 0 1 1 *", "--zone", ZONE, "--", "true")
        for node in self.one, self.two:
            fleet.wait_until(lambda node=node: ZONE in node.run("status", status=None).stdout, 60,
                             "the nodes have compared their rules")

    def add_daily(self, name, *options):
        """Adds a job that is due soon and that records its runs. Returns its due time by the new rules."""
        due_s = int(time.time()) + 12
        expression = time.strftime("%S %M %H * * *", time.gmtime(due_s + NEW_OFFSET_S))
        self.one.add(name, "--cron", expression, "--zone", ZONE, *options,
                     "--shell", f"echo $KATYDID_NODE $TZDIR $(date +%s) >> {self.fleet.path(name)}")
        needs.that(time.time() <= due_s - 3, "a faster machine")
        return due_s

    def starts(self, name):
        with open(self.fleet.path(name), encoding="utf-8") as file:
            return [line.split() for line in file]

    def test_the_zones_of_a_restricted_key_displace_no_other(self):
        guest, folder = self.one.operator("guest", "--namespace", "lab"), os.path.dirname(ZONE)
        for release in "2030a", "2030b":
            for i in range(200):
                os.link(self.fleet.path(f"2030b/{ZONE}"), self.fleet.path(f"{release}/{folder}/Z{i}"))
        jobs = "".join(f"  lab/z{i}: {{cron: 0 0 1 1 *, zone: {folder}/Z{i}, run: [date]}}\n" for i in range(200))
        self.one.run("apply", "-", "--operator", guest, *fleet.USER, stdin=f"katydid: 1\njobs:\n{jobs}")
        fleet.wait_until(lambda: len(self.two.ask("jobs", status=None)) == 201, 60, "it has the jobs")
        self.two.stop()
        self.two.start()
        fleet.wait_until(lambda: ZONE in self.two.run("status", status=None).stdout, 30, "the difference is still reported")

    def test_rollout_reaches_the_other_release_and_takeover_repeats_nothing(self):
        due_s = self.add_daily("roll", "--rolling", "1")
        fleet.wait_until(lambda: [row for row in self.two.runs("roll") if row["outcome"] == "ok"], 90,
                         "the rollout has succeeded")
        (_, folder, started_s), = [start for start in self.starts("roll") if start[0] == "two"]
        self.assertEqual(folder, self.two.environment["TZDIR"])
        self.assertGreaterEqual(int(started_s), due_s + APART_S)  # the runner goes by its own rules

        due_s = self.add_daily("once")
        fleet.wait_until(lambda: os.path.exists(self.fleet.path("once")), 90, "the job runs")
        self.one.run("drain")
        fleet.wait_until(lambda: time.time() > due_s + APART_S + 3, 60, "the time has come by the old rules")
        self.assertEqual(len(self.starts("once")), 1)
        self.assertEqual([row["outcome"] for row in self.two.runs("once")], ["ok"])


if __name__ == "__main__":
    fleet_case.main()
