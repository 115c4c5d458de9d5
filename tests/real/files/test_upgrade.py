# test_upgrade.py - `katydid upgrade`. New versions, good and faulty, are copies of the program with altered strings.
import contextlib
import glob
import json
import os
import platform
import re
import shutil
import signal
import sqlite3
import subprocess
import sys
import unittest
from pathlib import Path

import fleet
import fleet_case
import guide
import needs
import processes
import released
import suite
from chaos_faults import cut_power
from faulty_program import DAMAGED, EXITS, MARK
from fleet import DONE, FAILED, wait_until

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64", "armv6l": "armhf", "armv7l": "armhf"}
OWN = "katydid-" + ARCHITECTURES.get(platform.machine(), platform.machine())
FOREIGN = "katydid-armhf" if OWN != "katydid-armhf" else "katydid-amd64"
OLD = re.search(r"\d+\.\d+\.\d+", subprocess.check_output([fleet.BINARY, "version"], text=True))[0]
NEW = "9" + OLD[1:]
RUNNER_FAILS = ("random/boot_id", "random/boot_xx")
NETWORK_FAILS = ("PRAGMA user_version", "PRAGMX user_version")
STAYS_ON_TRIAL = ("upgrade-process", "upgrade-nothing")
MIGRATES = ("ready %d %d %zu", "ready %d %d 9%u")
NOBODY = 65534


def version_of(node):
    return node.status()["version"]


def states(answer):
    return {row["node"]: row["state"] for row in answer["nodes"]}


class Upgrade(fleet_case.FleetCase):
    def release(self, *changes, content=None, name=OWN):
        """Writes a binary of version NEW, and returns its folder."""
        path = Path(self.fleet.path("scratch"), "release", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        if not content:
            needs.program("strip").check()
            subprocess.run(["strip", "-o", path, fleet.BINARY], check=True)
            content = path.read_bytes()
            for old, new in ((f"{OLD}\0", f"{NEW}\0"), *changes):
                self.assertTrue(old.encode() in content, old)
                content = content.replace(old.encode(), new.encode())
        path.write_bytes(content)
        return str(path.parent)

    def install(self, prefix):
        os.makedirs(self.fleet.path(f"{prefix}/bin"))
        return shutil.copy(fleet.BINARY, self.fleet.path(f"{prefix}/bin/katydid"))

    def await_fleet(self, node):
        wait_until(lambda: node.status()["members"]["alive"] == len(self.fleet.nodes)
                   and all(row["version"] for row in node.ask("members")["items"]), 60, "all nodes are alive")

    @contextlib.contextmanager
    def surviving_run(self, node):
        gate = self.fleet.path("gate")
        node.add("long", "--every", "1w", "--node", node.name, "--shell", f"echo before; mkfifo {gate}; cat {gate}")
        node.run("run", "long")
        wait_until(lambda: os.path.exists(gate), 60, "the run starts")
        yield
        self.assertFalse(node.ended("long"))
        Path(gate).write_text("after\n")
        row, = wait_until(lambda: node.ended("long"), 60, "the run ends")
        self.assertEqual((row["outcome"], node.run("logs", row["run"]).stdout), ("ok", "before\nafter\n"))

    def begin_trial(self, origin, node, *changes):
        command = subprocess.Popen(origin.command("--json", "upgrade", self.release(STAYS_ON_TRIAL, *changes)),
                                   env=self.fleet.environment, stdout=subprocess.PIPE)
        trial = f"{node.directory}/bin/katydid.trial"
        wait_until(lambda: os.path.exists(trial) and processes.may_run(node.runner, trial) and version_of(node) == NEW, 60, "the trial begins")
        return command

    def test_recipe_keeps_jobs_and_lasts_over_a_reboot(self):
        one = self.fleet.first_node("one", self.install("local"))
        worker = self.fleet.join("worker", one, "--worker")
        packaged = self.fleet.join("apt", one, binary=self.install("usr"), start=False)
        os.makedirs(self.fleet.path("usr/lib/systemd/system"))
        Path(self.fleet.path("usr/lib/systemd/system/katydid.service")).touch()
        packaged.start()
        self.await_fleet(one)
        folder = self.release(MIGRATES)
        with self.surviving_run(one):
            self.assertRegex(guide.follow("docs/guides/upgrades.md", one), "apt .*package manager")
        self.assertEqual([version_of(node) for node in (one, worker, packaged)], [NEW, NEW, OLD])
        self.assertEqual(one.status()["problems"], [])
        self.assertFalse(os.path.exists(f"{one.directory}/net/katydid.db-old"))
        self.assertEqual(states(one.ask("upgrade", folder)), {"apt": "left_alone", "one": "ok", "worker": "ok"})
        self.assertIn(OLD, subprocess.check_output([f"{one.directory}/bin/katydid.old", "version"], text=True))

        cut_power(one)
        one.start()
        self.assertEqual(one.run("restart").stderr, "")  # as a service's reload does
        self.assertEqual(version_of(one), NEW)
        os.utime(one.binary, (1, 1))  # as if installed anew
        one.run("restart")
        self.assertEqual(version_of(one), OLD)

    def test_a_faulty_canary_goes_back_with_its_jobs_and_stops_the_rollout(self):
        canary = self.fleet.first_node("canary")
        other = self.fleet.join("other", canary)
        self.await_fleet(other)
        with self.surviving_run(canary):
            for changes, content in (([], EXITS), ([], DAMAGED), ([RUNNER_FAILS], None), ([NETWORK_FAILS], None)):
                answer = other.ask("upgrade", self.release(*changes, content=content), "--rolling", "100%", status=FAILED)
                self.assertEqual(states(answer), {"canary": "failed", "other": "not_run"})
                self.assertEqual((answer["nodes"][0]["exit_code"], version_of(canary)), (1, OLD))
                self.assertFalse(os.path.exists(f"{canary.directory}/bin/katydid.trial"))
                self.assertIn(answer["name"], [item["name"] for item in other.status()["one_off"]["items"]])
            command = self.begin_trial(other, canary)
            command.send_signal(signal.SIGINT)
            command.communicate()
            wait_until(lambda: version_of(canary) == OLD, 60, "a cancelled trial goes back")
            for crash in (signal.SIGSEGV, signal.SIGALRM):  # the second is the watchdog's
                command = self.begin_trial(other, canary)
                os.kill(canary.runner, crash)
                answer = json.loads(command.communicate()[0])
                self.assertEqual(states(answer), {"canary": "failed", "other": "not_run"})
                self.assertEqual((answer["nodes"][0]["exit_code"], version_of(canary)), (1, OLD))
        other.run("exec", *fleet.USER, "--", "true")

    def test_a_late_crash_spares_streams_and_collections(self):
        one, log, data = self.fleet.first_node(), Path(self.fleet.path("log")), Path(self.fleet.path("data"))
        data.write_bytes(bytes(16 << 20))
        one.add("stream", "--node", "one", "--stream", f"echo start >> {log}; until [ -e {log}.go ]; do sleep 0.1; done; echo; sleep 999", "--", "true")
        one.add("collect", "--collect", str(data), "--", "true")
        wait_until(log.exists, 60, "the stream starts")
        command = self.begin_trial(one, one)
        one.run("run", "collect")
        while not (helpers := [pid for pid in processes.descendants_of(one.runner) if processes.name_of(pid) == "katydid-files"]):
            if one.ended("collect"):
                one.run("run", "collect")
        processes.send(helpers[0], signal.SIGSTOP)
        os.kill(one.runner, signal.SIGSEGV)
        command.communicate()
        Path(f"{log}.go").touch()
        wait_until(lambda: one.ended("stream", "ok") and all(row["outcome"] for row in one.runs("collect")), 60, "the runs end")
        self.assertEqual(({row["outcome"] for row in one.runs("collect")}, log.read_text()), ({"ok"}, "start\n"))

    def test_a_returning_node_ends_on_the_latest_of_several_upgrades(self):
        one = self.fleet.first_node()
        worker = self.fleet.join("worker", one, "--worker", start=False)
        versions = [digit + NEW[1:] for digit in "78"]
        for version in versions:
            one.run("upgrade", self.release((NEW, version)), "--node", "worker", status=fleet.PARTIAL)
        worker.start()
        rows = wait_until(lambda: len(rows := [row for row in one.ended(None) if row["outcome"] != "missed"]) == 2 and rows, 120, "both end")
        self.assertEqual(([row["outcome"] for row in rows], version_of(worker)), (["ok", "ok"], versions[1]))

    def test_a_later_node_gets_the_last_good_version(self):
        one, job = self.fleet.first_node(), "katydid/upgrade"
        good, newer = "7" + NEW[1:], shutil.copy(f"{self.release()}/{OWN}", self.fleet.path("newer"))
        one.run("upgrade", self.release((NEW, good)), "--check", "true")
        result = one.run("upgrade", self.release(), "--check", "echo bad$?; sleep 99", "--check-within", "1s", status=FAILED)
        self.assertIn("bad0", result.stdout + result.stderr)
        nodes = [one, self.fleet.join("late", one, "--worker"), self.fleet.join("ahead", one, "--worker", binary=newer)]
        wait_until(lambda: len(one.ended(job)) == 3, 120, "each node has run the job")
        self.assertEqual(([version_of(node) for node in nodes], len(one.ended(job, "ok"))), ([good, good, NEW], 3))
        self.assertNotIn(job, one.run("export").stdout)
        self.assertIn("not the wanted version", one.run("upgrade", self.release(), "--node", "ahead").stderr)
        one.run("set", job, "--time-limit", "2h", status=FAILED)
        one.run("rm", job)

    def test_rollback_takes_back_the_nodes_that_the_upgrade_has_switched(self):
        a, folder = self.fleet.first_node("a"), self.release()
        nodes = [a, self.fleet.join("b", a, "--worker", binary=f"{folder}/{OWN}"), *(self.fleet.join(name, a, "--worker") for name in "cd")]
        self.await_fleet(a)
        answer = a.ask("upgrade", folder, "--canary", "3", "--rollback", "--check", "test $KATYDID_NODE != c", "--check-within", "1s", status=FAILED)
        self.assertEqual(states(answer), {"a": "ok", "b": "ok", "c": "failed", "d": "not_run"})
        self.assertEqual([version_of(node) for node in nodes], [OLD, NEW, OLD, OLD])
        self.assertIn(answer["name"], [item["name"] for item in a.status()["one_off"]["items"]])  # because b stays

    def test_a_node_that_runs_the_binary_downloads_nothing(self):
        one = self.fleet.first_node()
        binary = f"{self.release()}/{OWN}"
        worker = self.fleet.join("worker", one, "--worker", binary=binary).network_process()
        self.await_fleet(one)

        def written_bytes():
            return int(re.search(r"wchar: (\d+)", Path(f"/proc/{worker}/io").read_text())[1])
        before = written_bytes()
        for count in (1, 2):  # the second replaces the job
            one.run("upgrade", os.path.dirname(binary), "--not-node", "one", "--check", f"true {count}")
            wait_until(lambda: len(one.ended("katydid/upgrade", "ok")) == count, 60, "the worker runs the job")
        self.assertLess(written_bytes() - before, os.path.getsize(binary) / 4)

    def test_a_fleet_of_1_1_is_checked_and_its_later_nodes_follow(self):
        old, marks = released.binary("1.1.0"), Path(self.fleet.path("marks"))
        one = self.fleet.first_node("one", old)
        one.binary = fleet.BINARY
        one.run("upgrade", self.release(), "--check", f"echo $KATYDID_NODE >> {marks}")
        late = self.fleet.join("late", one, "--worker", binary=old)
        wait_until(lambda: len(one.ended("katydid/upgrade", "ok")) == 2, 120, "both have run the job")
        self.assertEqual((version_of(late), marks.read_text(), one.status()["problems"]), (NEW, "one\nlate\n", []))

    def test_rollback_leaves_a_node_of_1_1_alone_also_after_a_success(self):
        one, folder = self.fleet.first_node("one", released.binary("1.1.0")), self.release()
        two = self.fleet.join("two", one, binary=f"{folder}/{OWN}")
        self.await_fleet(two)
        two.run("upgrade", folder, "--rollback", status=fleet.PARTIAL)
        two.run("show", "katydid/upgrade", status=fleet.NOT_FOUND)

    def test_a_later_node_that_1_1_has_upgraded_before_is_reported(self):
        one = self.fleet.first_node("one", old := released.binary("1.1.0"))
        one.binary = fleet.BINARY
        one.run("upgrade", self.release())
        late = self.fleet.join("late", one, "--worker", start=False, binary=old)
        Path(late.directory, "bin").mkdir(0o755)
        Path(late.directory, "bin/upgrade.lock").write_text("2026-01-01T00:00:00Z")
        late.start()
        wait_until(lambda: one.ended("katydid/upgrade", "failed"), 120, "the job fails there")
        one.run("run", "katydid/upgrade", "--on", "late", "--wait")
        self.assertEqual(version_of(late), NEW)

    @needs.root
    def test_no_other_user_chooses_the_binary(self):
        node, folder = self.fleet.first_node("one"), Path(self.release())
        folder.parent.chmod(0o1777)
        for mode, planted in (0o1777, folder / OWN), (0o777, folder / OWN), (0o755, folder):
            folder.chmod(mode)
            os.chown(planted, NOBODY, NOBODY)
            self.assertIn("another user", node.run("upgrade", str(folder), "--dry-run", status=FAILED).stderr)
            os.chown(planted, 0, 0)
        node.run("upgrade", str(folder), "--dry-run")

    @needs.root
    def test_a_node_that_another_user_can_replace_takes_no_upgrade(self):
        node, release = self.fleet.first_node("one"), self.release()
        os.chmod(self.fleet.folder, 0o777)
        self.assertIn("another user can replace", node.run("doctor", status=None).stdout)
        done = node.run("upgrade", release, status=FAILED)
        self.assertIn("another user can replace", done.stdout + done.stderr)

    def test_an_undone_migration_is_a_failed_upgrade_and_no_damage(self):
        one = self.fleet.first_node()
        command = self.begin_trial(one, one, MIGRATES)
        one.add("during", "--every", "1w", "--", "true")
        os.kill(one.runner, signal.SIGSEGV)
        answer = json.loads(command.communicate()[0])
        self.assertEqual(states(answer), {one.name: "failed"}, answer)
        self.assertEqual(answer["nodes"][0]["exit_code"], 1)
        self.assertIsNone(one.status()["storage_repaired"])
        self.assertNotIn("damage", one.run("status", status=None).stdout)
        one.run("run", "during", "--wait")

    def test_a_power_cut_undoes_the_trial_and_its_migration(self):
        one = self.fleet.first_node()
        one.add("before", "--every", "1w", "--", "true")
        one.run("run", "before", "--wait")
        command = self.begin_trial(one, one, MIGRATES)
        one.add("during", "--every", "1w", "--", "true")
        cut_power(one)
        command.communicate()
        database = f"{one.directory}/net/katydid.db"
        for path in (database, *glob.glob(f"{database}-wal")):
            os.remove(path)
        with contextlib.closing(sqlite3.connect(database)) as migrated:
            migrated.execute("PRAGMA user_version = 999")
        one.start()
        self.assertEqual(version_of(one), OLD)
        self.assertEqual(len(one.ended("before", "ok")), 1)
        one.run("run", "during", "--wait")
        self.assertIn("undid an upgrade", one.run("status", status=None).stdout)
        wait_until(lambda: any(item["tasks_failed"] for item in one.status()["one_off"]["items"]), 60, "status lists the upgrade")

    @needs.root
    def test_an_offline_worker_without_root_gets_only_its_binary(self):
        one = self.fleet.first_node()
        worker = self.fleet.join("worker", one, "--worker", binary=self.install("local"), start=False)
        subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", worker.directory], check=True)
        worker.prefix = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--pdeathsig=keep"]
        foreign = DAMAGED + os.urandom(2 * os.path.getsize(f"{self.release()}/{OWN}"))
        one.run("upgrade", self.release(content=foreign, name=FOREIGN), "--node", "worker", status=fleet.PARTIAL)
        peer = one.network_process()

        def written_bytes():
            return int(re.search(r"wchar: (\d+)", Path(f"/proc/{peer}/io").read_text())[1])
        before = written_bytes()
        worker.start()
        wait_until(lambda: os.path.exists(f"{worker.directory}/bin/katydid.old"), 120, "the worker is upgraded")
        self.assertTrue(len(foreign) / 20 < written_bytes() - before < len(foreign), (written_bytes() - before, len(foreign)))
        self.assertIn(NEW, worker.run("version").stdout)
        worker.prefix = []
        self.assertIn(OLD, worker.run("version").stdout)  # root does not execute another user's file

    def test_no_option_goes_below_the_minimum_version(self):
        folder = self.release((NEW + "\0", "0" + OLD[1:] + "\0"), RUNNER_FAILS)
        result = self.fleet.first_node().run("upgrade", folder, "--allow-downgrade", status=FAILED)
        self.assertIn("min-version", result.stdout + result.stderr)

    @released.may_join
    def test_a_downgrade_needs_the_option(self):
        one, older = self.fleet.first_node(), "0" + OLD[1:]
        folder = self.release((NEW, older), RUNNER_FAILS)  # which keeps the trial short
        for options, text in (([], "--allow-downgrade"), (["--allow-downgrade"], f"{older} failed")):
            result = one.run("upgrade", folder, *options, status=FAILED)
            self.assertIn(text, result.stdout + result.stderr)

    def test_another_program_is_not_executed(self):
        one, marker = self.fleet.first_node(), self.fleet.path("marker")
        for content in (f"#!/bin/sh\ntouch {marker} #".encode() + MARK, EXITS.removesuffix(MARK)):
            self.assertIn("not a katydid program", one.run("upgrade", self.release(content=content), status=FAILED).stderr)
        self.assertFalse(os.path.exists(marker))

    def test_refusals(self):
        one, policy = self.fleet.node("one"), Path(self.fleet.path("policy"))
        policy.touch(0o600)
        one.agent_options = ["--policy", str(policy)]
        self.fleet.first_node()
        self.assertEqual(states(one.ask("upgrade", self.release(content=DAMAGED, name=FOREIGN))), {"one": "left_alone"})
        folder = self.release(content=EXITS)
        for text, code in (("deny upgrade *", "policy_denied"), ("deny user x", "policy_upgrade_not_allowed"),
                           ("deny command *\nallow upgrade *", "exit")):
            policy.write_text(text)
            answer = one.ask("upgrade", folder, status=FAILED)
            self.assertIn(f'"{code}"', json.dumps(answer["nodes"][0]))
        self.assertIn("not a folder", one.run("upgrade", f"{folder}/{OWN}", status=FAILED).stderr)
        key = one.operator("anna", "--namespace", "main", "--user", "root")
        self.assertIn("restricted", one.run("upgrade", folder, "--operator", key, status=FAILED).stderr)
        Path(folder, "SHA256SUMS").write_text(f"{'0' * 64}  {OWN}\n")
        self.assertIn("SHA256SUMS", one.run("upgrade", folder, status=FAILED).stderr)

    @suite.nightly
    @released.may_join
    def test_a_node_of_1_0_is_left_alone(self):
        one = self.fleet.first_node()
        self.fleet.join("elder", one, binary=released.binary("1.0.0"))
        self.await_fleet(one)
        self.assertEqual(states(one.ask("upgrade", self.release(), status=DONE)), {"elder": "left_alone", "one": "ok"})


class Platforms(unittest.TestCase):
    @needs.program("clang-22")
    def test_each_released_binary_asks_for_its_own_architecture(self):
        sys.path.append(f"{fleet.ROOT}/tools/packaging")
        import cross
        source = re.sub("#include.*", "", Path(fleet.ROOT, "node/os/agent_program.c").read_text())
        for name in ("amd64", "arm64", "armhf", "riscv64"):
            target = cross.TARGETS[name]
            text = subprocess.check_output(["clang-22", "-E", f"--target={target.triple}", *target.flags.split(), "-"], input=source, text=True)
            self.assertIn(name.upper(), re.findall(r"FEATURES_(\w+)", text))


if __name__ == "__main__":
    fleet_case.main()
