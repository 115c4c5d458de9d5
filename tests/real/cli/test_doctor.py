# test_doctor.py - runs `doctor` on agents with each kind of real problem, and executes the commands that it suggests.
import ctypes
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time

import control
import fleet
import network
import processes
import fleet_case
import needs
import suite

# Suggested commands that are not run automatically, because they change the host or never exit.
NOT_TYPED = re.compile(r"apt-get |systemctl |ping |kill |katydid (agent|service|restart)\b")


class Case(fleet_case.FleetCase):
    def shell(self, node, command):
        """Returns the argument list that runs a shell command on the node, as its administrator would."""
        folder = self.fleet.path("bin")
        if not os.path.isdir(folder):
            os.mkdir(folder)
            os.symlink(os.path.abspath(fleet.BINARY), os.path.join(folder, "katydid"))
        return [*node.prefix, "env", f"PATH={folder}:/usr/bin:/usr/sbin:/bin:/sbin", "EDITOR=true",
                *([] if "--dir" in command else [f"KATYDID_DIR={node.directory}"]), "sh", "-c", f"exec {command}"]

    def type(self, node, finding):
        command = finding["command"]
        there = self.fleet.nodes[finding["on"]] if finding["on"] else node
        if not command.startswith("katydid ") and not shutil.which(command.split()[0]):
            return
        answer = subprocess.run(self.shell(there, command), env=self.fleet.environment, stdin=subprocess.DEVNULL,
                                capture_output=True, text=True, errors="replace", timeout=120, check=False)
        judges = re.match(r"katydid (doctor|status)\b", command) and not answer.stderr
        self.assertIn(answer.returncode, (fleet.DONE, fleet.PARTIAL, *([fleet.FAILED] if judges else [])),
                      f"{command}: {answer.stderr}")

    def doctor(self, node, *arguments):
        answer = node.run("--json", "doctor", *arguments, status=None)
        self.assertEqual(answer.stderr, "")
        report = json.loads(answer.stdout)
        self.assertEqual(answer.returncode, any(finding["needs_person"] for finding in report["findings"]))
        return report

    def wait_for(self, node, *patterns, job=(), seconds=40):
        """Waits for a report with one finding per pattern, checks that the suggested commands work, and returns the
        findings."""
        texts = []
        def find():
            findings = self.doctor(node, *job)["findings"]
            texts[:] = [finding["text"] for finding in findings]
            found = [next((finding for finding in findings if re.search(pattern, finding["text"])), None)
                     for pattern in patterns]
            return all(found) and found
        try:
            found = fleet.wait_until(find, seconds, f"doctor reports {patterns}")
        except AssertionError as error:
            raise AssertionError("\n".join([str(error), *texts])) from None
        if os.environ.get("KATYDID_FULL") == "1":
            print("\n" + self.read(node, *job), flush=True)
        for finding in found:
            if not NOT_TYPED.match(finding["command"]):
                self.type(node, finding)
        return found if len(found) > 1 else found[0]

    def read(self, node, *arguments):
        output = node.run("doctor", *arguments, status=None).stdout
        for line in output.splitlines():
            self.assertTrue(len(line) <= 80 or line.startswith("    $ "), line)
        return re.sub(r"\n  (?=\S)", " ", output)

    def apply(self, node, jobs):
        node.run("apply", *fleet.USER, "-", stdin="katydid: 1\njobs:\n" + jobs)

    def two_nodes(self, **environment):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one, start=False)
        two.environment.update(environment)
        two.start()
        fleet.wait_until(lambda: one.status()["members"]["alive"] == 2, 30, "the nodes are connected")
        return one, two


class Jobs(Case):
    def test_healthy_report_and_invalid_arguments(self):
        one = self.fleet.node("one")
        self.assertIn("no node is set up in", one.run("doctor", status=fleet.NO_AGENT).stderr)
        self.fleet.first_node()
        one.add("fine", "--every", "30d", "--", "echo", "fine")
        one.run("run", "fine", "--wait")
        self.assertRegex(self.read(one), r"(?s)^one, since .*: nothing needs attention\n.*ok: the agent; .*1 of 1 job;.*not checked: ")
        self.assertIn("1 run ok and on time", self.doctor(one, "fine", "--since", "1h")["well"])
        self.assertRegex(self.read(one, "fine", "--since", "now"), r"not due in that period \(schedule: every 30d\); last due .*; next due ")
        self.assertIn("fine", one.run("doctor", "fime", status=fleet.NOT_FOUND).stderr)
        one.run("doctor", "--since", "in 1h", status=fleet.USAGE)

    def test_doctor_why_and_status_give_the_same_advice(self):
        one = self.fleet.first_node()
        one.add("stolen", "--operator", one.operator("ann", "--namespace", "main", *fleet.USER), "--every", "30d", "--", "true")
        one.run("key", "revoke", "ann")
        one.add("nowhere", "--every", "30d", "--where", "no=label", "--", "true")
        one.add("breaker", "--every", "1s", "--pause-after", "1", "--", "false")
        for job, advice in (("stolen", "review it before you run `katydid key revoke ann --adopt`"),
                            ("nowhere", "katydid edit nowhere"), ("breaker", "katydid resume breaker")):
            for command in ("status",), ("why", job), ("doctor", job):
                with self.subTest(job=job, command=command):
                    fleet.wait_until(lambda: advice in " ".join(one.run(*command, status=None).stdout.split()), 30, advice)
        self.assertRegex(self.wait_for(one, "^stolen will not run")["command"], "^katydid show stolen ")
        self.assertIn("thief", one.run("jobs", status=None).stdout)

    def test_a_query_that_fails_is_not_taken_for_an_empty_history(self):
        one = self.fleet.first_node()
        one.add("fine", "--every", "30d", "--", "true")
        with control.failing(one, control.RUNS, "the disk cannot be read"):
            finding, *_ = self.doctor(one, "fine")["findings"]
            self.assertEqual((finding["kind"], finding["needs_person"]), ("agent", True))
            self.assertRegex(self.read(one), "1 problem needs attention(?s:.*)the disk cannot be read")

    def test_failure_is_traced_to_its_edit_and_downstream_jobs(self):
        one = self.fleet.first_node()
        self.apply(one, "  a: {every: 30d, shell: 'true'}\n  b: {after: a, shell: 'true'}\n  c: {after: b, shell: 'true'}\n"
                   "  also-timed: {after: a, every: 30d, shell: 'true'}\n")
        one.run("run", "a", "--wait")
        one.run("set", "a", "--shell", r"echo first; printf 'no \033[2Jtape\n'; no-such-command 2>&-")
        for _ in range(2):
            one.run("run", "a", "--wait", status=fleet.FAILED)
        a, b, _ = self.wait_for(one, r"^a failed 2 times in a row .* on one: exit 127.*not found.*began with version 2",
                                r"^b did not run: it depends on a, which failed at",
                                r"^c did not run: it depends on b")
        self.assertEqual((a["kind"], a["needs_person"], a["last_line"]), ("failed", True, "no \x1b[2Jtape"))
        self.assertNotIn("also-timed", self.read(one))
        self.assertRegex(b["command"], r"^katydid doctor a ")
        self.assertIn("    > no \\x1b[2Jtape\n", self.read(one, "a"))
        one.run("set", "a", "--shell", "true")
        one.run("run", "a", "--wait")
        self.assertFalse(self.wait_for(one, r"^a failed 2 times, .*has since recovered")["needs_person"])

    def test_each_reason_not_to_fire_is_named(self):
        one = self.fleet.first_node()
        self.apply(one, """
  resting: {every: 30d, shell: 'true'}
  nowhere: {every: 30d, where: {role: none}, shell: 'true'}
  busy: {every: 1s, shell: 'sleep 600'}
  dark: {every: 1s, blackout: '* * * * * for 2m', shell: 'true'}
  gives-up: {every: 1s, pause_after: 1, shell: 'false'}
  loud: {every: 30d, output_limit: 16K, shell: 'seq 20000'}
""")
        one.run("pause", "resting", "--note", "new disk")
        one.run("run", "loud", "--wait")
        found = self.wait_for(one, r"^resting will not run: it is paused by \S+ since .*: new disk$",
                              r"^nowhere will not run: .*role=none", r"^busy did not run .*: the previous run \(due .*\) has been running for",
                              r"^dark will not run: blackout until", r"^gives-up will not run: paused itself .* in a row\)$",
                              r"^the log of loud .* was truncated in the middle: the run wrote 106.* limit is 16")
        self.assertEqual([finding["needs_person"] for finding in found], [False, True, False, False, True, False])
        self.assertFalse(one.ask("show", "resting")["paused"])  # the suggested command resumed the job
        self.wait_for(one, r"^the log of loud .* has \S+ KiB of 106.*: the output limit was lower then", job=["loud"])
        for job in ("resting", "nowhere", "dark", "gives-up", "loud"):
            one.run("rm", job)
        self.check_non_command_failures(one)

    def check_non_command_failures(self, one):
        self.apply(one, """
  first: {every: 30d, shell: 'true'}
  second: {after: first, shell: 'true'}
  orphan: {after: frist, shell: 'true'}
  hasty: {every: 1s, busy: replace, shell: 'sleep 600'}
  hung: {every: 30d, shell: 'sleep 600'}
  halves: {every: 30d, spread: shards 2, shell: 'test $KATYDID_SHARD = 0'}
  hopeless: {every: 30d, retry: {times: 1, delay: 2s}, shell: 'false'}
""")
        one.run("pause", "first")
        for job in ("hung", "halves"):
            one.run("run", job)
        one.run("run", "hopeless", "--wait", status=fleet.FAILED)
        found = self.wait_for(one, r"^second will not run: it depends on first, which is paused",
                              r"^orphan will not run: it depends on frist, which does not exist",
                              r"^hasty was cancelled .*--busy replace", r"^halves failed .* in shard 2/2 on one: exit 1",
                              r"^hopeless failed")
        self.assertEqual([finding["needs_person"] for finding in found], [False, True, False, True, True])
        self.assertNotIn("hopeless was", self.read(one))  # no longer reported as late
        self.wait_for(one, r"^the log of hung .* is not complete yet: the job has been running for", job=["hung"])

    def test_a_pending_retry_is_no_failure(self):
        one = self.fleet.first_node()
        self.apply(one, "  flaky: {every: 30d, retry: {times: 1, delay: 1h}, shell: 'exit 3'}\n")
        one.run("run", "flaky")
        found = self.wait_for(one, r"^flaky is being retried: attempt 1 .* on one: exit 3")
        self.assertEqual((found["kind"], found["needs_person"]), ("retrying", False))
        self.assertNotIn("flaky failed", self.read(one))
        self.assertNotIn("failed", one.run("status").stdout)
        self.assertRegex(one.run("why", "flaky").stdout, r"^retrying: exit 3")
        self.assertTrue(one.ask("why", "flaky")["retrying"])
        one.add("next", "--depends-on", "flaky", "--", "true")
        self.assertIsNone(one.ask("why", "next")["upstream"]["outcome"])

    def test_a_pending_retry_of_a_task_is_not_late(self):
        one = self.fleet.first_node()
        self.fleet.join("two", one)
        one.add("each", "--event", "never", "--spread", "all", "--retry", "1", "--retry-delay", "1h",
                "--shell", "test $KATYDID_NODE = two")
        one.run("run", "each")
        self.wait_for(one, r"^each is being retried: attempt 2 .* is pending on one")
        self.assertIn("node one: retrying", one.run("logs", "each", status=None).stderr)
        time.sleep(2)  # a first attempt would now be late
        self.assertNotIn("previous run", self.read(one))
        self.assertNotRegex(self.read(one), r"each is \S+ late")
        one.add("both", "--event", "never", "--spread", "all", "--retry", "1", "--retry-delay", "1h", "--", "false")
        one.run("run", "both")
        fleet.wait_until(lambda: one.run("logs", "both", status=None).stderr.count(": retrying") == 2, 30,
                         "`logs` lists both tasks")

    def test_each_wait_is_named(self):
        one, gate = self.fleet.node("one"), self.fleet.path("gate")
        one.init()
        one.start("--resource", "gpu=1")
        wait = f"until test -e {gate}; do sleep 0.2; done"
        self.apply(one, f"""
  hog: {{every: 30d, demand: {{gpu: 1}}, shell: '{wait}'}}
  second: {{every: 30d, demand: {{gpu: 1}}, shell: 'true'}}
  holder: {{every: 30d, group: disk, shell: '{wait}'}}
  member: {{every: 30d, group: disk, shell: 'true'}}
  picky: {{every: 30d, when: {{command: 'test -e {gate}'}}, wait_limit: 10m, shell: 'true'}}
""")
        for job in ("hog", "holder"):
            one.run("run", job)
        fleet.wait_until(lambda: one.status()["running"] == 2, 30, "the jobs run")
        for job in ("second", "member", "picky"):
            one.run("run", job)
        self.wait_for(one, r"^second is late on one, which is at capacity: .*behind hog", r"^member is late on one: .*group disk",
                      r"^picky is \S+ late .*: it waited for a condition: .*exited with status 1")
        for _ in range(3):  # also between two checks
            self.assertIn("exited with status 1", str(self.doctor(one, "picky")["findings"]))
        open(gate, "w", encoding="utf-8").close()
        self.wait_for(one, r"^second was \S+ late .*: one was at capacity; it waited \S+ behind hog",
                      r"^member was \S+ late .*: it waited \S+ for group disk, behind holder",
                      r"^picky was \S+ late .*: it waited for a condition")

    def test_a_turn_in_a_rollout_is_not_blamed_on_the_machine(self):
        one = self.fleet.first_node()
        self.fleet.join("two", one)
        one.add("app", "--restart", "always", "--spread", "all", "--rolling", "1", "--", "sleep", "999")
        self.wait_for(one, r"^app was \S+ late .*its turn in a rollout")

    def test_only_the_first_of_many_jobs_are_examined(self):
        one, count = self.fleet.first_node(), fleet.count(30, 10000)
        self.apply(one, "".join(f"  j{i}: {{every: 30d, node: gone, shell: 'true'}}\n" for i in range(count)) +
                   "".join(f"  k{i}: {{every: 30d, node: gone{i}, shell: 'true'}}\n" for i in range(12)))
        self.wait_for(one, rf"^j0 and {count - 1} more jobs will not run: .*gone is not in the fleet",
                      r"^and 3 more jobs failed or cannot run", seconds=120)
        begun = time.monotonic()
        self.assertIn("the causes for 3 jobs", self.doctor(one)["not_looked_at"])
        self.report(f"doctor with {count} jobs", time.monotonic() - begun, "s")

    @suite.nightly
    def test_downtime_and_jitter_are_explained(self):
        one = self.fleet.first_node()
        one.add("caught", "--at", "in 9s", "--expires", "1h", "--", "true")
        one.add("missed", "--at", "in 9s", "--expires", "1s", "--", "true")
        one.add("shaky", "--every", "2s", "--jitter", "1s", "--", "true")
        back = time.time() + 18
        one.stop()
        fleet.wait_until(lambda: time.time() > back, 30, "the jobs were due")
        one.start()
        self.wait_for(one, r"^caught was \S+ late .*: the agent of one was not running, and caught up",
                      r"^missed did not run .*: its owner or all eligible nodes were offline")
        self.wait_for(one, r"^shaky starts .* after its due time because of its jitter", job=["shaky"])

    @suite.nightly
    def test_policy_denials_and_limit_kills_are_explained(self):
        one, policy = self.fleet.node("one"), self.fleet.path("policy")
        with open(policy, "w", encoding="utf-8") as file:
            file.write("deny command /bin/sh*\n")
        one.init()
        one.start("--policy", policy)
        one.add("banned", "--every", "1s", "--shell", "true")
        one.add("long", "--every", "2s", "--time-limit", "1s", "--", "sleep", "60")
        self.wait_for(one, r"^banned did not run .*on one, policy: denied", r"^long failed .*hit its time limit")


class Wording(Case):
    """Findings follow from reason codes, never from how a reason or a name is spelled."""

    def findings(self, names):
        """Provokes the same problems under these names of a node and of three jobs. Returns, by the index of each
        job, the findings of `doctor`, and the codes of the findings of `status`."""
        node_name, hog, held, slow = names
        node = self.fleet.node(node_name)
        node.init()
        node.start("--resource", "gpu=1")
        gate, jobs = self.fleet.path(f"gate-{node_name}"), [hog, held, slow, "queued", "nowhere", "gives-up", "broken"]
        wait = f"until test -e {gate}; do sleep 0.1; done"
        self.apply(node, f"""
  {hog}: {{every: 30d, demand: {{gpu: 1}}, shell: '{wait}'}}
  queued: {{every: 30d, demand: {{gpu: 1}}, shell: 'true'}}
  {held}: {{every: 30d, when: {{command: 'test -e {gate} # {held}'}}, wait_limit: 10m, shell: 'true'}}
  {slow}: {{every: 1s, shell: 'sleep 600'}}
  nowhere: {{every: 30d, node: {node_name}-2, shell: 'true'}}
  gives-up: {{every: 1s, pause_after: 1, shell: 'false'}}
  broken: {{every: 30d, shell: 'false'}}
""")
        for job in (hog, "broken", "queued", held):
            node.run("run", job)

        def report():
            return {(jobs.index(found["job"]), found["kind"], found["needs_person"], found["command"].split()[1])
                    for found in self.doctor(node)["findings"] if found["job"]}
        fleet.wait_until(lambda: {job for job, *_ in report()} >= {1, 2, 3, 4, 5, 6}, 30, "each job has a finding")
        open(gate, "w", encoding="utf-8").close()
        fleet.wait_until(lambda: node.ended("queued", "ok") and node.ended(held, "ok"), 30, "the late jobs have run")
        codes = sorted(found["text_code"] for found in node.status()["findings"] if found["topic"] == "job")
        return report(), codes

    def check(self, names):
        self.assertEqual(self.findings(names), (
            {(1, "late", False, "why"), (2, "not_fired", False, "logs"), (3, "late", False, "timeline"),
             (4, "not_fired", True, "edit"), (5, "failed", True, "why"), (5, "not_fired", True, "resume"),
             (6, "failed", True, "why")}, ["finding_job_failed", "finding_job_problem", "finding_job_problem"]))

    def test_findings_with_neutral_names(self):
        self.check(["one", "refill", "picky", "sleeper"])

    def test_names_that_occur_in_reasons_change_no_finding(self):
        self.check(["clock", "backfill", "paused", "busy"])

    @needs.hooks
    def test_scrambled_wording_changes_no_finding(self):
        self.fleet.environment["KATYDID_SCRAMBLE"] = "1"
        self.check(["one", "refill", "picky", "sleeper"])
        self.assertNotIn("broken: failed", " ".join(self.fleet.nodes["one"].status()["problems"]))


class Machine(Case):
    @needs.program("kill")
    def test_an_agent_that_is_stopped_or_does_not_run(self):
        one = self.fleet.first_node()
        stopped = [one.runner, one.network_process()]  # as Ctrl-Z does; else the runner replaces the other in 5 s
        for pid in stopped:
            os.kill(pid, signal.SIGSTOP)
            fleet.wait_until(lambda: processes.is_stopped(pid), 30, "the signal has taken effect")
        finding = self.wait_for(one, r"^the agent was stopped by a signal")
        self.assertCountEqual(map(int, finding["command"].split()[2:]), stopped)
        self.type(one, finding)
        self.assertIn("the agent", self.doctor(one)["well"])
        one.stop()
        with socket.socket(type=socket.SOCK_DGRAM) as other:
            other.bind((one.address, network.PORT))
            absent, _ = self.wait_for(one, r"^the agent is not running", r"^another program is using port 5289")
        self.assertRegex(self.read(one), r"ok: local disk .*\nnot checked: jobs and other nodes")
        self.assertEqual(absent["command"], f"katydid agent --dir {one.directory}")
        os.symlink(one.directory, self.fleet.path("$odd"))
        one.directory = self.fleet.path("$odd")
        self.assertIn(f"$ katydid agent --dir '{one.directory}'\n", self.read(one))

    @needs.hooks
    def test_clock_offset_and_problems_on_other_nodes(self):
        one, two = self.two_nodes(KATYDID_CLOCK_OFFSET_MS="-20000")
        self.assertEqual(self.wait_for(one, r"^the clock on two is 20\S* behind this one")["on"], "two")
        self.assertIn("UDP and TCP from here to 1 node", self.doctor(one)["well"])
        one.add("blind", "--file", "/no/such/file", "--node", "two", "--", "true")
        self.wait_for(one, r"^blind will not run: another node reports: waiting for /no/such/file[^`]*$", job=["blind"])
        self.assertNotIn("not due", self.read(one, "blind"))
        two.run("drain")
        self.assertEqual(self.wait_for(one, r"^two accepts no work: it is drained")["on"], "two")

    def on_small_disk(self, size):
        one = self.fleet.node("one")
        one.init()
        net = os.path.join(one.directory, "net")
        before = os.stat(net)
        os.rename(net, net + ".away")
        os.mkdir(net)
        options = f"size={size},mode=700,uid={before.st_uid},gid={before.st_gid}"
        subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", net], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", net], check=False)
        subprocess.run(["cp", "-a", net + ".away/.", net], check=True)
        return one

    @needs.mounts
    def test_a_disk_that_runs_out(self):
        one = self.on_small_disk("8m")
        with open(os.path.join(one.directory, "net", "filler"), "wb") as file:
            file.write(bytes(shutil.disk_usage(file.name).free - 24 * 1024))
        self.wait_for(one, r"^the disk of this node has only 24")

    @suite.nightly
    @needs.mounts
    def test_log_evicted_for_disk_space(self):
        one = self.on_small_disk("32m")
        one.start()
        one.add("big", "--every", "30d", "--output-limit", "8M", "--", "head", "-c", "5000000", "/dev/urandom")
        one.run("run", "big", "--wait")
        self.wait_for(one, r"^the log of big .* free space", job=["big"], seconds=150)

    def behind_mounts(self, node, line):
        """Makes the node's future processes run in a mount namespace set up by the shell command `line`."""
        node.prefix = ["unshare", "--mount", "sh", "-ec", f'{line}; exec "$@"', "sh"]

    @needs.mounts
    @needs.file("/etc/systemd")
    def test_a_service_that_is_missing_or_disabled(self):
        one = self.fleet.node("one")
        one.init()
        os.makedirs(self.fleet.path("etc/system/multi-user.target.wants"))
        self.behind_mounts(one, "mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system; "
                           f"mount --bind {self.fleet.path('etc')} /etc/systemd")
        self.wait_for(one, r"^no service starts this agent at boot")
        with open(self.fleet.path("etc/system/katydid.service"), "w", encoding="utf-8") as file:
            file.write(one.run("service", "show", "systemd").stdout)
        found = self.wait_for(one, r"^the agent is not running.*journalctl", r"its service is disabled")
        self.assertEqual([finding["command"].split()[1] for finding in found], ["start", "enable"])
        os.symlink("../katydid.service", self.fleet.path("etc/system/multi-user.target.wants/katydid.service"))
        self.assertIn("starts at boot", self.doctor(one)["well"])

    @needs.mounts
    def test_a_machine_without_time_zones(self):
        one = self.fleet.first_node()
        one.add("tokyo", "--daily", "02:30", "--zone", "Asia/Tokyo", "--", "true")
        one.stop()
        self.behind_mounts(one, "mount -t tmpfs tmpfs /usr/share/zoneinfo")
        one.start()
        for finding in self.wait_for(one, r"^one is missing time zone data", r"^tokyo will not run: .*Asia/Tokyo"):
            self.assertIn("tzdata", finding["command"])

    @suite.nightly
    def test_an_agent_that_hangs(self):
        one = self.fleet.first_node()
        # Use ptrace to simulate a hung disk: the process is unresponsive without being stopped by a signal.
        seize, interrupt, pid, libc = 0x4206, 0x4207, one.network_process(), ctypes.CDLL(None)
        needs.that(libc.ptrace(seize, pid, None, None) == 0 and libc.ptrace(interrupt, pid, None, None) == 0, "permission to trace processes")
        self.wait_for(one, r"^the agent is running but has not responded for 10")
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)

    @suite.nightly
    @needs.mounts
    def test_versions_and_zone_data_that_differ(self):
        one = self.fleet.first_node()
        two, version = self.fleet.join("two", one, start=False), one.ask("version")["version"].encode()
        with open(fleet.BINARY, "rb") as file, open(self.fleet.path("other"), "wb") as other:
            # Not after an underscore, as in the symbol version LIBPROTOBUF_C_1.0.0
            other.write(re.sub(b"(?<!_)" + re.escape(version) + b"\0", b"9" + version[1:] + b"\0", file.read()))
        os.chmod(self.fleet.path("other"), 0o755)
        with open(self.fleet.path("tzdata.zi"), "w", encoding="utf-8") as file:
            file.write("# version 2001a\n")
        self.behind_mounts(two, f"mount --bind {self.fleet.path('other')} {fleet.BINARY}; "
                           f"mount --bind {self.fleet.path('tzdata.zi')} /usr/share/zoneinfo/tzdata.zi; "
                           "mount --bind /usr/share/zoneinfo/Asia/Karachi /usr/share/zoneinfo/Asia/Baku")
        two.start()
        two.prefix = []
        one.add("nightly", "--daily", "03:00", "--zone", "Asia/Baku", "--", "true")
        _, zones = self.wait_for(one, r"^versions differ: .* here, 9\S* on two", r"^time zone data differs .* 2001a there")
        self.assertEqual(zones["on"], "two")
        self.assertIn("katydid restart", self.wait_for(two, r"^the agent is version 9")["command"])


@suite.nightly
class Nodes(Case):
    def test_a_failure_on_one_node_or_on_all(self):
        one, _ = self.two_nodes()
        one.add("picky", "--every", "2s", "--spread", "all", "--shell", 'test "$KATYDID_NODE" = one')
        one.add("broken", "--every", "2s", "--spread", "all", "--", "false")
        self.wait_for(one, r"^picky failed \d+ times in a row .* only on two \(ok on one\)", r"^broken failed .* on every node it ran on")

    def test_step_skipped_on_one_node_is_healthy_in_every_view(self):
        one, _ = self.two_nodes()
        one.add("fetch", "--event", "never", "--spread", "all", "--shell", 'test "$KATYDID_NODE" = one && sleep 1')
        one.add("step", "--after", "fetch", "--spread", "all", "--", "true")
        one.run("run", "fetch", "--wait", status=fleet.FAILED)
        def listed():
            return next(job for job in one.ask("jobs") if job["name"] == "step")
        fleet.wait_until(lambda: (listed()["last"] or {}).get("tasks_ok") == 1, 30, "the step ends on both nodes")
        self.assertEqual((listed()["health"], listed()["last"]["outcome"]), ("ok", "skipped"))
        with self.subTest("graph"):
            self.assertEqual({job["name"]: job["last_outcome"] for job in one.ask("graph")["items"]}, {"fetch": "failed", "step": "skipped"})
        self.assertEqual([finding["text"] for finding in self.doctor(one, "step")["findings"] if finding["needs_person"]], [])
        self.wait_for(one, r"^step did not run on the affected nodes: it depends on fetch, which failed")

    def test_dead_node_explains_missing_logs_and_late_runs(self):
        one, two = self.two_nodes()
        fleet.wait_until(lambda: two.status()["up_ms"] > 6000, 30, "the node is eligible to own jobs")
        one.add("cut", "--every", "30d", "--prefer", "two", "--on-lost", "report", "--shell", "echo begun; sleep 600")
        one.add("pinned", "--every", "30d", "--node", "two", "--", "true")
        one.add("alone", "--every", "30d", "--node", "one", "--", "echo", "once")
        one.run("run", "cut")
        fleet.wait_until(lambda: "begun" in one.run("logs", "cut", status=None).stdout, 30, "the job runs")
        two.freeze()
        one.add("heir", "--at", "in 300ms", "--expires", "1h", "--prefer", "two", "--", "true")
        self.wait_for(one, r"^two has been offline .* accepts TCP connections: its agent is hung", seconds=90)
        for pid in (two.runner, *processes.descendants_of(two.runner)):
            processes.send(pid, signal.SIGKILL)
        self.wait_for(one, r"^two has been offline .*: the machine is up, but no agent is listening", r"^pinned will not run: .*two is offline",
                      r"^cut failed .*lost", r"^the log of cut .* may be incomplete: two went down",
                      r"^heir was \S+ late .* one had to take over")
        self.assertIn("runs and logs on two (unreachable)", self.doctor(one)["not_looked_at"])
        one.run("run", "alone", "--wait")
        self.wait_for(one, r"^only one reachable node stores the run of alone", job=["alone"])

    def test_only_three_of_many_offline_nodes_are_named(self):
        one = self.fleet.first_node()
        token = one.run("invite", "--uses", "300").stdout
        for number in range(300):
            self.fleet.node(f"n{number}").run("join", "-", "--name", f"n{number}", stdin=token)
        self.wait_for(one, r"^n\d+ has yet to answer", r"^and 297 more nodes have yet to answer")

    @needs.hooks
    def test_untrusted_clock_blocks_jobs(self):
        one, _ = self.two_nodes()
        three = self.fleet.join("three", one, start=False)
        three.environment["KATYDID_CLOCK_OFFSET_MS"] = str(30 * 60 * 1000)
        three.start()
        one.add("nightly", "--daily", "02:30", "--node", "three", "--", "true")
        self.wait_for(one, r"^the clock on three is 30m\S* ahead of the others, so it starts no scheduled runs",
                      r"^nightly will not run: .*the clock on three is not trusted", seconds=90)


@suite.nightly
class Ports(Case):
    network_kind = network.Namespaces

    def test_a_firewall_that_drops_udp(self):
        one, two = self.two_nodes()
        self.fleet.network.block_datagrams(one.index, two.index)
        self.wait_for(one, r"^two is reachable over TCP but not UDP; .*192\.0\.2\.2:5289", seconds=90)

    def test_a_firewall_that_drops_tcp_and_then_all(self):
        one, two = self.two_nodes()
        self.fleet.network.block_streams(one.index, two.index)
        self.wait_for(one, r"^two is alive but not reachable over TCP \(no answer\)")
        self.fleet.network.unplug(two.index)
        found = self.wait_for(one, r"^two has been offline .* answers neither UDP nor TCP", seconds=90)
        self.assertEqual(found["command"], "ping -c 3 192.0.2.2")

    def test_a_cable_that_is_pulled_and_put_back(self):
        one, _ = self.two_nodes()
        three = self.fleet.join("three", one)
        one.add("tick", "--every", "1s", "--", "true")
        one.add("there", "--every", "1s", "--node", "three", "--", "true")
        fleet.wait_until(lambda: one.ended("there", "ok") and three.ended("tick", "ok"), 60, "the jobs run")
        self.fleet.network.unplug(three.index)
        self.wait_for(one, r"^there may not have started at .*: it was assigned to three, which has been offline since", seconds=90)
        self.assertEqual(self.wait_for(three, r"^no other node is reachable", seconds=150)["command"], "ip address")
        for node in (one, three):
            node.run("set", "tick", "--note", node.name, "--accept", "all")
        self.fleet.network.plug(three.index)
        self.wait_for(one, r"^tick ran more than once for \d+ due times", r"^tick was changed on two nodes", seconds=90)


if __name__ == "__main__":
    fleet_case.main()
