# test_conditions.py - `when` conditions: real system load, network links, condition commands and a missing sensor.
import glob
import os
import subprocess

import fleet
import network
import processes
import fleet_case
import needs


class Conditions(fleet_case.FleetCase):
    def request_run(self, name, *options):
        """Adds a job and requests a manual run. Returns the process that waits for the run to finish."""
        self.one.add(name, "--cron", "0 0 29 2 *", *options, "--", "true")
        return subprocess.Popen(self.one.command("run", name, "--wait"), env=self.fleet.environment, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def end_of(self, name, asking):
        output = asking.communicate(timeout=60 * fleet.PATIENCE)[0]
        rows = fleet.wait_until(lambda: self.one.ended(name), 30, f"{name} has an outcome: {output}")
        self.assertEqual(len(rows), 1)
        self.assertEqual(asking.returncode == fleet.DONE, rows[0]["outcome"] == "ok", output)
        return f"{rows[0]['outcome']}: {rows[0]['reason'] or ''}"

    def outcome(self, name, *options):
        return self.end_of(name, self.request_run(name, *options))

    def wait_for_why(self, name, text):
        fleet.wait_until(lambda: text in self.one.run("why", name, status=None).stdout, 30, f"`why` shows {text}")


class Sensors(Conditions):
    def setUp(self):
        self.one = self.fleet.first_node()

    def test_load_condition_uses_real_system_load(self):
        self.assertRegex(self.outcome("idle", "--when", "load_below=100000"), "^ok")
        with subprocess.Popen(["sh", "-c", "while :; do :; done"]) as busy:
            try:
                fleet.wait_until(lambda: os.getloadavg()[0] >= 0.05, 60, "there is load")
                self.assertRegex(self.outcome("busy", "--when", "load_below=0.01"),
                                 r"^skipped: load at [\d.]+, but must be below 0.01$")
            finally:
                busy.kill()

    def test_missing_sensor_is_reported_immediately(self):
        sensors = glob.glob("/sys/class/thermal/thermal_zone*") or glob.glob("/sys/class/hwmon/*/temp*_input")
        needs.that(not sensors, "a machine without a temperature sensor")
        self.assertRegex(self.outcome("cool", "--when", "temperature_below=70", "--wait-limit", "1h"),
                         "^denied: when temperature_below: this machine has no temperature sensor")

    def test_invalid_condition_is_refused_in_one_line(self):
        for when, advice in (("batery=30", "battery"), ("battery=101", "at most 100"), ("load_below=0", "above 0"),
                             ("link=../lo", "interface"), ("mains=no", "leave it out"), ("command=", "shell"),
                             ("load_below=1e12", "like 2"), ("mains", "NAME=VALUE")):
            output = self.one.run("add", "bad", "--every", "1h", "--when", when, *fleet.USER, "--", "true",
                                status=fleet.USAGE).stderr
            self.assertEqual(len(output.splitlines()), 1, output)
            self.assertIn(advice, output)

    def test_conditions_round_trip(self):
        when = ("{mains: yes, battery: 30, load_below: 0.75, temperature_below: 70.5, memory_pressure_below: 10, "
                'io_pressure_below: 5, link: eth0, unmetered: yes, command: "test -e /mnt/a, b"}')
        self.one.run("apply", *fleet.USER, "-",
                     stdin=f'katydid: 1\njobs:\n  all: {{cron: "0 0 29 2 *", shell: "true", when: {when}}}\n')
        self.assertIn(f"when: {when}\n", self.one.run("export").stdout)

    def test_condition_command_is_retried_and_times_out(self):
        flag, noted = self.fleet.path("flag"), self.fleet.path("pid")
        hangs = self.request_run("hangs", "--when", f"command=sleep 600 & echo $! > {noted}; wait")
        waits = self.request_run("waits", "--when", 'command=test -e "$FLAG"', "--env", f"FLAG={flag}", "--wait-limit", "1h")
        self.wait_for_why("waits", "the condition command exited with status 1")
        self.assertRegex(self.outcome("never", "--when", "command=echo no; exit 3", "--wait-limit", "2s"),
                         r"^skipped: .* exited with status 3|^missed: wait limit")  # "missed" can occur if the host stalls
        self.assertFalse(self.one.ended("waits"))
        os.mkdir(flag)
        self.assertRegex(self.end_of("waits", waits), "^ok")
        self.assertRegex(self.end_of("hangs", hangs), "^skipped: .* did not finish within 10s")
        with open(noted, encoding="ascii") as file:
            pid = int(file.read())
        fleet.wait_until(lambda: not processes.is_running(pid), 30, "the command's children are gone")


class Links(Conditions):
    network_kind = network.Namespaces

    def test_run_waits_for_link_and_for_unmetered_link(self):
        self.one = self.fleet.node("one")
        self.one.init()
        self.one.start("--metered", "eth0")
        inside = ("-n", self.fleet.network.name_of(self.one.index))
        network.ip(*inside, "link", "add", "dock0", "type", "veth", "peer", "name", "dock1")
        network.ip(*inside, "route", "add", "default", "dev", "eth0", "metric", "700")
        docked = self.request_run("docked", "--when", "link=dock0", "--wait-limit", "1h")
        free = self.request_run("free", "--when", "unmetered=yes", "--wait-limit", "1h")
        self.assertRegex(self.outcome("online", "--when", "link=any"), "^ok")
        self.wait_for_why("docked", "link dock0 is down")
        self.wait_for_why("free", "link eth0 is metered")
        for end in ("dock0", "dock1"):
            network.ip(*inside, "link", "set", end, "up")
        self.assertRegex(self.end_of("docked", docked), "^ok")
        self.assertFalse(self.one.ended("free"))
        network.ip(*inside, "route", "add", "default", "dev", "dock0", "metric", "100")
        self.assertRegex(self.end_of("free", free), "^ok")


if __name__ == "__main__":
    fleet_case.main()
