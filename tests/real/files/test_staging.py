# test_staging.py - runs find their files complete and unchanged, and what they collect reaches their results.
import concurrent.futures
import contextlib
import hashlib
import json
import os
import pathlib
import pwd
import re
import shutil
import signal
import subprocess
import time

import control
import fleet
import fleet_case
import needs
import processes

MEGABYTE = 1 << 20
CONTENT, RESERVE, WRITE, FETCH, READ = 29, 0, 1, 2, 4  # proto/local/control_protocol.h
MISSING = 3
CONTENT_TEXT = r"([0-9a-f]{64})-(\d+)"


def ask_content(node, job, actions, digest, size, *chunks):
    fields = [(1, CONTENT), (2, f"main/{job}".encode()), *((4, chunk) for chunk in chunks), (801, digest), (802, size), (803, digest), (804, size)]
    with contextlib.closing(control.Client(node)) as client:
        return max(client.ask(b"".join(control.field(*field) for field in (*fields, (800, action))))[0] for action in actions)


def attachment_of(node, job):
    digest, size = re.search(CONTENT_TEXT, node.run("show", job).stdout).groups()
    return bytes.fromhex(digest), int(size)


def lose_content(node, *options):
    node.stop()
    for path in pathlib.Path(node.directory, "net").rglob("content-*"):
        path.unlink()
    node.start(*options)


def codes_of(row):
    return [clause["code"] for clause in row["reason_clauses"]]


class FilesCase(fleet_case.FleetCase):
    def write(self, name, data):
        path = pathlib.Path(self.fleet.path(name))
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(data)
        path.chmod(0o755)
        return str(path)

    def await_end(self, node, job, count=1):
        return fleet.wait_until(lambda: len(rows := node.ended(job)) >= count and rows, 90, f"{count} runs of {job} end")[0]

    def run_job(self, node, job):
        count = len(node.ended(job))
        node.run("run", job)
        return self.await_end(node, job, count + 1)

    def output(self, node, job, row=None):
        row = row or self.run_job(node, job)
        self.assertEqual(row["outcome"], "ok", row["reason"])
        return node.run("logs", row["run"]).stdout.split()

    def copies(self, node):
        return set(map(str, pathlib.Path(node.directory).glob("files/*/tree")))


class Staging(FilesCase):
    def node_without_overlays(self):
        one = self.fleet.node("one")
        one.prefix = ["unshare", "--mount"] if needs.mounts.is_met() else []
        one.init()
        one.start()
        return one

    def check_sharing(self, one, *user):
        tool = self.write("tool", b'#!/bin/sh\necho "$KATYDID_FILES"\n')
        added = one.run("add", "a", *user, "--event", "x", "--node", "one", "--attach", tool, "--", "./tool")
        self.assertNotIn("tool", added.stderr)
        one.run("add", "b", *user, "--event", "x", "--attach", tool, "--shell",
                f"./tool; echo exit 1 >> tool; mkdir -p x/y; ln -s {self.fleet.folder} link; chmod 0 x")
        [first] = self.output(one, "a")
        self.assertEqual(os.stat(os.path.dirname(first)).st_mode & 0o777, 0o700)
        self.assertEqual(self.output(one, "a"), [first])
        self.assertEqual(self.output(one, "b"), [first])
        self.assertIn("files_changed", codes_of(one.ended("b")[0]))
        second = self.output(one, "a")
        self.assertEqual(os.listdir(second[0]), ["tool"])
        self.assertTrue(os.path.exists(tool))
        return tool, second

    def test_a_copy_is_shared_until_it_is_changed_but_not_among_keys(self):
        one = self.node_without_overlays()
        user = ["--user", "nobody"] if fleet.USER else []
        tool, copy = self.check_sharing(one, *user)
        one.run("add", "c", "--operator", one.operator("bob"), *user, "--event", "x", "--attach", tool, "--", "$KATYDID_FILES/tool")
        self.assertNotEqual(self.output(one, "c"), copy)
        for job in "abc":
            one.run("rm", job)
        fleet.wait_until(lambda: not self.copies(one), 60, "the copies of deleted jobs are removed")

    @needs.root
    def test_an_agent_without_root(self):
        one, nobody = self.fleet.node("one"), pwd.getpwnam("nobody")
        one.binary = shutil.copy(fleet.BINARY, self.fleet.folder)
        subprocess.run(["chown", "-R", "nobody", self.fleet.folder], check=True)
        one.prefix = [*one.prefix, "setpriv", f"--reuid={nobody.pw_uid}", f"--regid={nobody.pw_gid}", "--clear-groups"]
        one.init()
        one.start()
        self.check_sharing(one)

    def test_successive_tasks_use_one_copy(self):
        one = self.node_without_overlays()
        log = self.write("log", b"")
        tool = self.write("tool", f'#!/bin/sh\necho "$KATYDID_FILES" >> {log}; mkdir "$1" && touch "$1/$KATYDID_TASK"\n'.encode())
        submit = ("submit", *fleet.USER, "--wait", "--attach", tool, "--each-line", "-")
        for line in "abcd":
            one.run(*submit, "--directory", self.fleet.folder, "--", "$KATYDID_FILES/tool", stdin=line)
        self.assertEqual(len(set(pathlib.Path(log).read_text(encoding="utf-8").split())), 1)
        one.run(*submit, "--collect", "out/*", "--", "./tool", stdin="out\n" * 4)

    def test_a_run_does_not_see_what_an_overlapping_one_writes(self):
        one = self.fleet.first_node()
        data, written = self.write("data", b"whole"), self.fleet.path("written")
        one.add("writer", "--attach", data, "--shell", f"echo part > data; touch {written}; sleep 999")
        one.add("reader", "--attach", data, "--", "cat", "data")
        one.run("run", "writer")
        fleet.wait_until(lambda: os.path.exists(written), 60, "the file is changed")
        self.assertEqual(self.output(one, "reader"), ["whole"])
        one.run("cancel", "writer")

    def test_what_a_run_adds_is_removed_without_unpacking_again(self):
        one = self.fleet.first_node()
        one.add("a", "--event", "x", "--attach", self.write("data", b"1"), "--collect", "out", "--shell",
                "mkdir out && touch out/x && stat -c '%i %z' data")
        self.assertEqual(self.output(one, "a"), self.output(one, "a"))

    def test_a_service_keeps_its_files_until_it_gets_new_ones(self):
        one = self.fleet.first_node()
        log = pathlib.Path(self.write("log", b""))
        one.add("s", "--restart", "always", "--attach", self.write("data", b"1"), "--shell",
                f'trap "cat $KATYDID_FILES/data >> {log}; exit" TERM; cat $KATYDID_FILES/data >> {log}; sleep 999 & wait')
        fleet.wait_until(lambda: log.read_bytes() == b"1", 60, "the service starts")
        one.run("restart")
        one.run("set", "s", "--attach", self.write("data", b"2"))
        fleet.wait_until(lambda: log.read_bytes() == b"112" and len(self.copies(one)) == 1, 60, "it restarts with the new files")

    def test_a_stream_keeps_its_files_until_it_gets_new_ones(self):
        one = self.fleet.first_node()
        log = pathlib.Path(self.write("log", b""))
        feed = self.write("feed", f'trap "cat $KATYDID_FILES/data >> {log}; exit" TERM; cat data >> {log}; echo; sleep 999 & wait'.encode())
        added = one.run("add", "s", *fleet.USER, "--node", "one", "--stream", "sh feed", "--attach", feed, "--attach", self.write("data", b"1"),
                        "--", "rm", "data")
        self.assertNotIn("cannot", added.stderr)
        self.assertEqual(self.await_end(one, "s")["outcome"], "ok")
        one.run("restart")
        fleet.wait_until(lambda: len(self.copies(one)) == 1, 60, "only the run's copy is removed")
        one.run("set", "s", "--attach", feed, "--attach", self.write("data", b"2"))
        fleet.wait_until(lambda: log.read_bytes() == b"112", 60, "the command restarts with the new files")

    def test_the_new_files_of_a_running_stream_obey_conditions(self):
        one = self.fleet.first_node()
        log = pathlib.Path(self.write("log", b""))
        one.add("s", "--node", "one", "--stream", f"trap 'printf x >> {log}' TERM; cat data >> {log}; sleep 999 & wait",
                "--attach", self.write("data", b"1"), "--when", "link=absent0", "--", "true")
        fleet.wait_until(lambda: log.read_bytes() == b"1", 60, "the first files come anyway")
        one.run("set", "s", "--attach", self.write("data", b"2"))
        fleet.wait_until(lambda: one.ask("show", "s")["problem_code"] == "stream_waits_for_files", 60, "the wait is reported")
        self.assertEqual(log.read_bytes(), b"1")
        one.run("set", "s", "--unset", "when")
        fleet.wait_until(lambda: log.read_bytes() == b"1x2", 60, "the command switches")

    def test_cancelled_tasks_keep_their_files_and_a_drain_hands_them_over(self):
        one = self.fleet.first_node()
        laptop, log = self.fleet.join("laptop", one, "--worker"), pathlib.Path(self.write("log", b""))
        one.add("sim", "--workers", "--not-node", "one", "--shards", "4", "--attach", self.write("data", b"1"), "--collect", "state",
                "--shell", f"head -c 8M /dev/urandom >state; echo >>{log}; exec sleep 999")
        one.run("run", "sim")
        fleet.wait_until(lambda: log.stat().st_size == 4, 60, "all tasks run")
        one.run("cancel", "sim")
        laptop.run("drain")
        laptop.stop()
        said = one.run("fetch", "sim", self.fleet.path("results"))
        self.assertRegex(said.stdout + said.stderr, "(?s)fetched 4 files.*4 tasks that did not succeed")

    def test_a_stream_says_that_it_waits_for_its_files(self):
        one = self.fleet.first_node()
        options = "--attach", self.write("data", b"1")
        one.run("add", "s", *fleet.USER, "--node", "one", "--stream", "cat data; echo; sleep 999", *options, "--", "true")
        self.await_end(one, "s")
        self.assertNotIn("job main/s:", one.log_text(), "a short wait is not reported")
        lose_content(one)
        fleet.wait_until(lambda: one.ask("show", "s")["problem_code"] == "stream_waits_for_files", 60, "the wait is reported")
        one.run("set", "s", "--attach", self.write("data", b"2"))
        self.await_end(one, "s", 2)
        fleet.wait_until(lambda: not one.ask("show", "s")["problem_code"], 60, "the problem is gone")

    @needs.mounts
    def test_files_that_do_not_fit_displace_idle_ones_or_fail_the_run(self):
        one = self.fleet.first_node()
        folder = os.path.join(one.directory, "files")
        os.mkdir(folder)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=3m", "tmpfs", folder], check=True)
        try:
            for job, size in ("a", 2), ("b", 2), ("c", 3):
                one.add(job, "--event", "x", "--attach", self.write(job, b"x" * size * MEGABYTE), "--", "true")
            self.assertEqual([(row["outcome"], row["reason_code"]) for row in (self.run_job(one, job) for job in "abc")],
                             [("ok", None), ("ok", None), ("failed", "files_no_space")])
        finally:
            subprocess.run(["umount", "-l", folder], check=True)

    @needs.mounts
    def test_tiny_upstream_files_take_no_more_than_they_leave_free(self):
        one = self.fleet.first_node()
        folder, out = os.path.join(one.directory, "files"), self.fleet.path("out")
        os.mkdir(folder)
        os.mkdir(out)
        for at, (options, count, fits) in enumerate((("size=4m", 300, True), ("size=4m", 700, False), ("nr_inodes=1000", 700, False))):
            subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", folder], check=True)
            try:
                one.add(f"up{at}", "--event", "x", "--collect", out, "--shell", f"cd {out}; for i in $(seq {count}); do echo >$i; done")
                one.add(f"down{at}", "--after", f"up{at}", "--upstream-files", "--", "true")
                one.run("run", f"up{at}")
                fleet.wait_until(lambda: one.ended(f"down{at}") or any(
                    run["waits_for_code"] == "waits_for_repair" for run in one.ask("queue")["items"][0]["runs"]), 60, "the run ends or waits")
                self.assertEqual([row["outcome"] for row in one.ended(f"down{at}")], ["ok"] * fits, options)
                one.run("rm", f"down{at}")
            finally:
                subprocess.run(["umount", "-l", folder], check=True)

    @needs.mounts
    def test_so_do_the_archives_of_many_tasks(self):
        one, data = self.fleet.first_node(), self.fleet.path("data$KATYDID_SHARD")
        folder = os.path.join(one.directory, "files")
        os.mkdir(folder)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", folder], check=True)
        try:
            one.add("up", "--event", "x", "--shards", "12", "--collect", data, "--shell", f"head -c 512K /dev/urandom >{data}")
            one.add("down", "--after", "up", "--upstream-files", "--", "true")
            one.run("run", "up")
            fleet.wait_until(lambda: one.ended("down") or any(
                run["waits_for_code"] == "waits_for_repair" for run in one.ask("queue")["items"][0]["runs"]), 60, "the run ends or waits")
            self.assertEqual(one.ended("down"), [])
        finally:
            subprocess.run(["umount", "-l", folder], check=True)

    @needs.mounts
    def test_so_do_the_folders_of_tasks_without_files(self):
        one = self.fleet.first_node()
        folder = os.path.join(one.directory, "files")
        os.mkdir(folder)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "nr_inodes=70", "tmpfs", folder], check=True)
        try:
            self.write("data0", b"1")  # of the first task
            one.add("up", "--shards", "25", "--collect", self.fleet.path("data$KATYDID_SHARD"), "--shell", "echo a=1 >>$KATYDID_OUTPUT")
            one.add("down", "--after", "up", "--upstream-files", "--", "true")
            one.run("run", "up")
            fleet.wait_until(lambda: one.ended("down") or any(
                run["waits_for_code"] == "waits_for_repair" for run in one.ask("queue")["items"][0]["runs"]), 60, "the run ends or waits")
            self.assertEqual(one.ended("down"), [])
        finally:
            subprocess.run(["umount", "-l", folder], check=True)

    def test_a_policy_that_lists_commands_must_also_allow_files(self):
        one = self.fleet.node("one")
        one.init()
        one.start("--policy", self.write("policy", b"allow command true\ndeny command *\nallow files attach\n"))
        one.add("in", "--event", "x", "--attach", self.write("data", b"1"), "--", "true")
        one.add("out", "--event", "x", "--collect", "/etc/passwd", "--", "true")
        self.assertEqual([self.run_job(one, job)["outcome"] for job in ("in", "out")], ["ok", "denied"])


class Faults(FilesCase):
    def catch_helper(self, node, is_wanted):
        """Stops a helper of the runner. Returns None if the run has ended first."""
        end = self.fleet.path("end")
        while not os.path.exists(end):
            for pid in processes.descendants_of(node.runner):
                if processes.name_of(pid) == "katydid-files" and is_wanted():
                    processes.send(pid, signal.SIGSTOP)
                    return pid
        return None

    def test_a_run_that_waits_for_files_survives_a_reboot_after_its_request_expired(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        one.add("a", "--node", "two", "--attach", self.write("data", b"here"), "--", "cat", "data")
        fleet.wait_until(lambda: two.run("show", "a", status=None).returncode == 0, 60, "two has the job")
        one.stop()
        lose_content(two)
        two.run("run", "a", "--within", "30s", status=None)
        fleet.wait_until(lambda: "waits_for_files" in two.run("--json", "queue", status=None).stdout, 60, "the run waits")
        two.kill()
        time.sleep(61)  # any run may be a minute late
        one.start()
        two.start()
        self.assertEqual(self.output(two, "a", self.await_end(two, "a")), ["here"])

    def test_a_second_cancel_ends_the_collection(self):
        one = self.fleet.first_node()
        out = self.fleet.path("out")
        one.add("a", "--collect", out, "--shell", f"head -c 64M /dev/zero | tr '\\0' x >{out}; touch {out}.done; exec sleep 999")
        one.run("run", "a")
        fleet.wait_until(lambda: os.path.exists(f"{out}.done"), 60, "the file is written")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            helper = pool.submit(self.catch_helper, one, lambda: True)
            try:
                one.run("cancel", "a")
                helper.result(60)
            finally:
                self.write("end", b"")
        time.sleep(1)  # SECOND_CANCEL_MS
        one.run("cancel", "a")
        self.assertIn("collect_interrupted", codes_of(self.await_end(one, "a")))

    def test_a_run_whose_agent_dies_during_the_collection_is_repeated(self):
        one = self.fleet.first_node()
        out = self.fleet.path("out")
        one.add("a", "--collect", out, "--shell", f"head -c 64M /dev/zero | tr '\\0' x >{out}")
        one.add("alarm", "--after", "a", "--outcome", "not-ok", "--", "true")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            helper = pool.submit(self.catch_helper, one, lambda: True)
            try:
                one.run("run", "a")
                helper.result(60)
            finally:
                self.write("end", b"")
        one.kill()
        one.start()
        self.assertGreater(fleet.wait_until(lambda: one.ended("a", "ok"), 90, "the run is repeated")[0]["files_bytes"], 0)
        self.assertEqual(one.ended("alarm", "ok"), [])

    def test_unpacking_and_collecting_survive_faults(self):
        one = self.fleet.first_node()
        began, end = pathlib.Path(self.fleet.path("began")), pathlib.Path(self.fleet.path("end"))
        data = os.urandom(4 * MEGABYTE)
        one.add("up", "--event", "x", "--attach", self.write("data", data), "--collect", "out",
                "--shell", f"mv data out && touch {began}")
        one.add("down", "--after", "up", "--outcome", "any", "--upstream-files", "--shell",
                f"touch {end}; sha256sum < $KATYDID_UPSTREAM_FILES/up/out")
        faults = (lambda pid: processes.send(pid, signal.SIGKILL), lambda _: one.kill_network_process(), lambda _: one.run("restart"))
        for count, fault in enumerate(faults, 1):
            one.run("run", "up")
            for is_wanted in (lambda: True), began.exists:
                if pid := self.catch_helper(one, is_wanted):
                    fault(pid)
                    processes.send(pid, signal.SIGCONT)
            self.assertEqual(self.output(one, "down", self.await_end(one, "down", count))[0], hashlib.sha256(data).hexdigest())
            began.unlink()
            end.unlink()


class Collecting(FilesCase):
    def test_the_result_says_what_was_collected(self):
        one = self.fleet.first_node()
        cases = {"ok": ("touch $KATYDID_RUN.out", "ok", True, None),
                 "failed": ("touch $KATYDID_RUN.out; false", "failed", True, "exit"),
                 "late": ("sleep 999", "timeout", True, "time_limit", "--timeout", "1s", "--collect", "/etc/passwd"),
                 "none": ("echo fine; false", "ok", False, "collect_no_match", "--success-pattern", "fine"),
                 "link": ("mkdir $KATYDID_RUN.out; ln -s /etc $KATYDID_RUN.out; echo fine", "failed", True, "collect_failed",
                          "--success-pattern", "fine")}
        for job, (shell, outcome, has_files, code, *options) in cases.items():
            one.add(job, "--event", "x", "--directory", self.fleet.folder, "--collect", "${KATYDID_RUN}.o*", "--shell", shell, *options)
            row = self.run_job(one, job)
            self.assertEqual((row["outcome"], row["files_bytes"] > 0), (outcome, has_files), row)
            self.assertIn(code, codes_of(row) or [None])

    def test_a_drain_says_that_no_other_node_has_taken_its_files(self):
        one = self.fleet.first_node()
        one.add("a", "--node", "one", "--collect", self.write("out", b"1"), "--", "true")
        self.run_job(one, "a")
        one.run("drain")  # a fleet of one has no use for a second copy
        one.run("drain", "--undo")
        self.fleet.join("two", one).stop()
        self.write("out", b"2")
        one.run("run", "a", "--wait", status=None)
        self.assertIn("only copy", one.run("drain", status=5).stdout)

    def test_a_chain_says_that_nothing_was_collected_or_passed_on(self):
        one = self.fleet.first_node()
        one.add("a", "--collect", "typo-a", "--", "true")
        one.add("b", "--after", "a", "--collect", "typo-b", "--", "true")
        one.add("c", "--after", "b", "--upstream-files", "--success-pattern", "fine", "--shell", "echo fine; false")
        said = one.run("run", "a", "--chain").stdout
        for text in said, one.run("runs", one.ended("a")[0]["run"], "--chain").stdout:
            self.assertRegex(text, "(?s)typo-a.*typo-b.*no upstream files")

    def test_tasks_that_would_collect_from_one_folder_get_a_warning(self):
        one = self.fleet.first_node()
        for warns, *words in ((True, "submit", "--collect", "out"), (False, "submit", "--collect", "$KATYDID_RUN.out"),
                              (False, "submit", "--collect", "out", "--attach", self.write("data", b"1")),
                              (True, "add", "a", "--collect", "out", "--shards", "2"), (False, "add", "b", "--collect", "out")):
            self.assertEqual("each other's" in one.run(*words, *fleet.USER, "--", "true").stderr, warns, words)

    def test_a_downstream_run_does_not_take_a_failed_collection_for_an_empty_one(self):
        one = self.fleet.first_node()
        one.add("up", "--attach", self.write("data", b"1"), "--collect", "out", "--shell", "mkfifo out")
        one.add("down", "--after", "up", "--outcome", "any", "--upstream-files", "--", "true")
        one.run("run", "up")
        self.assertEqual(self.await_end(one, "down")["reason_code"], "files_not_unpacked")

    def test_a_downstream_run_does_not_take_a_partial_collection_for_a_complete_one(self):
        one = self.fleet.first_node()
        self.fleet.join("two", one)
        for job, *options in ("single",), ("shards", "--shards", "2"), ("all", "--spread", "all"):
            one.add(job, "--event", "x", "--attach", self.write("data", b"1"), "--collect", "out", *options,
                    "--shell", "mkdir out; mv data out; mkfifo out/pipe")
            one.add(f"after-{job}", "--after", job, "--outcome", "any", "--upstream-files", "--", "true")
        one.run("emit", "x")
        jobs = "after-single", "after-shards", "after-all"
        self.assertEqual([self.await_end(one, job)["reason_code"] for job in jobs], ["files_not_unpacked"] * 3)
        one.run("retry", "after-single", "--wait")

    @needs.root
    def test_files_are_read_as_the_user_of_the_job(self):
        one = self.fleet.first_node()
        os.chmod(secret := self.write("secret", b"x"), 0o600)
        one.run("add", "a", "--user", "nobody", "--event", "x", "--collect", secret, "--", "true")
        self.assertEqual(self.run_job(one, "a")["reason_code"], "collect_failed")


class AmongNodes(FilesCase):
    def add_on(self, peer, node, job, *options):
        peer.add(job, "--node", node.name, "--workers", *options)
        fleet.wait_until(lambda: node.run("show", job, status=None).returncode == 0, 60, f"{node} has {job}")

    def test_a_worker_takes_the_files_of_another_and_a_retry_gets_the_same(self):
        peer = self.fleet.first_node()
        first, second = (self.fleet.join(name, peer, "--worker") for name in ("first", "second"))
        self.add_on(peer, first, "up", "--event", "x", "--attach", self.write("data", os.urandom(2 * MEGABYTE)), "--collect", "*",
                    "--shell", "echo $KATYDID_RUN > id")
        self.add_on(peer, second, "down", "--after", "up", "--upstream-files", "--shell",
                    f"cd $KATYDID_UPSTREAM_FILES/up && cmp data {self.fleet.path('copy')} && cat id && echo $KATYDID_UPSTREAM_RUNS")
        peer.add("other/down", "--after", "main/up", "--upstream-files", "--", "true")
        upstream = self.run_job(peer, "up")
        self.assertEqual(self.await_end(peer, "down")["reason_code"], "exit")
        self.assertEqual(self.await_end(peer, "other/down")["reason_code"], "files_foreign")
        shutil.copy(self.fleet.path("data"), self.fleet.path("copy"))
        peer.run("retry", "down", "--wait")
        self.assertEqual(self.output(peer, "down", self.await_end(peer, "down")), [upstream["run"]] * 2)
        self.assertEqual(self.run_job(peer, "down")["reason_code"], "files_without_upstream")
        self.assertEqual(ask_content(second, "up", [READ], *attachment_of(peer, "up")), MISSING)

    def test_a_retry_on_one_node_keeps_the_files_of_the_other_failed_tasks(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        one.add("up", "--event", "x", "--spread", "all", "--attach", self.write("data", b"1"), "--collect", "out",
                "--shell", "echo $KATYDID_NODE-$KATYDID_CAUSE > out; false")
        self.add_on(one, two, "down", "--after", "up", "--outcome", "any", "--upstream-files", "--shell", "cat $KATYDID_UPSTREAM_FILES/up/*/out")
        one.run("run", "up")
        self.assertCountEqual(self.output(one, "down", self.await_end(one, "down")), [f"{one.name}-manual", "two-manual"])
        one.run("retry", "up", "--on", "two")
        self.assertCountEqual(self.output(one, "down", self.await_end(one, "down", 2)), [f"{one.name}-manual", "two-retry"])

    def test_a_run_waits_without_a_slot_for_an_offline_origin(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        for job, *options in ("a",), ("cancelled",), ("limited", "--wait-limit", "1s"):
            self.add_on(one, two, job, "--event", "x", "--attach", self.write("data", b"here"), *options, "--", "cat", "data")
        two.add("plain", "--node", "two", "--event", "y", "--", "true")
        one.stop()
        lose_content(two, "--slots", "1")
        two.run("emit", "x", status=None)

        def waiting():
            queues = json.loads(two.run("--json", "queue", status=None).stdout or "{}").get("items", [])
            return {run["job"] for queue in queues for run in queue["runs"] if run["waits_for_code"] == "waits_for_files"}
        fleet.wait_until(lambda: waiting() >= {"a", "cancelled"}, 60, "the runs wait")  # each job gets to the event in its own time
        self.assertIn("its files", two.run("why", "a", status=None).stdout)
        two.run("run", "plain", "--wait", status=None)
        fleet.wait_until(lambda: "wait_limit_files" in two.run("--json", "runs", "limited", status=None).stdout, 90, "the limit passes")
        two.run("cancel", "cancelled", status=None)
        one.start()
        self.assertEqual(self.output(two, "a", self.await_end(two, "a")), ["here"])
        self.assertEqual([self.await_end(two, job)["outcome"] for job in ("plain", "cancelled")], ["ok", "cancelled"])

    def test_lost_files_and_a_bad_archive_each_fail_one_run(self):
        one = self.fleet.first_node()
        one.add("lost", "--event", "x", "--attach", self.write("data", b"1"), "--", "true")
        lose_content(one)
        data = b"no archive"
        digest = hashlib.blake2b(b"katydid-chunk-1\0" + data, digest_size=32).digest()
        self.assertEqual(ask_content(one, "bad", (RESERVE, WRITE, FETCH), digest, len(data), data), 0)
        text = re.sub(CONTENT_TEXT, f"{digest.hex()}-{len(data)}", one.run("export").stdout).replace("lost", "bad")
        one.run("apply", self.write("bad.yaml", text.encode()))
        one.run("emit", "x")
        for job, code in ("bad", "files_not_unpacked"), ("lost", "files_missing"):
            self.await_end(one, job)
            self.assertEqual([(row["outcome"], row["reason_code"]) for row in one.ended(job)], [("failed", code)])


if __name__ == "__main__":
    fleet_case.main()
