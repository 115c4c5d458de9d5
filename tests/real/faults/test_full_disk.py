# test_full_disk.py - on a full disk the agent reports the problem, still accepts requests to stop jobs, and recovers
# unaided.
import os
import shutil
import subprocess

import fleet
import history
import http_client
import fleet_case
import needs
import webhook

SIZE = 8 << 20


@needs.mounts
class Disk(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.node("one")
        self.node.init()
        self.net = os.path.join(self.node.directory, "net")
        self.put_on_small_disk()
        self.node.start()

    def put_on_small_disk(self):
        before = os.stat(self.net)
        os.remove(os.path.join(self.net, "ballast"))  # it was sized for the large disk
        os.rename(self.net, self.net + ".away")
        os.mkdir(self.net)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={SIZE},mode={before.st_mode & 0o7777:o},"
                        f"uid={before.st_uid},gid={before.st_gid}", "tmpfs", self.net], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.net], check=False)
        subprocess.run(["cp", "-a", self.net + ".away/.", self.net], check=True)
        shutil.rmtree(self.net + ".away")

    def fill(self):
        with open(os.path.join(self.net, "filler"), "ab", buffering=0) as file:
            size = 64 << 10
            while size:
                try:
                    file.write(b"x" * size)
                except OSError:
                    size //= 2

    def free_space(self):
        os.remove(os.path.join(self.net, "filler"))

    def test_files_make_way_for_each_other_and_never_fill_the_disk(self):
        one, path = self.node, self.fleet.path("data")

        def attach(size, *command, status=fleet.DONE):
            with open(path, "wb") as file:
                file.write(os.urandom(size << 10))
            return one.run(*command, *fleet.USER, "--attach", path, "--", "true", status=status)

        def codes():
            return {finding["text_code"] for finding in one.status()["findings"]}

        one.stop()
        one.start("--files-size", "1G")
        for _ in range(4):  # each must wait until the last one is deleted
            attach(2600, "exec")
        attach(1500, "add", "kept", "--event", "x")
        attach(3500, "add", "large", "--event", "x", status=fleet.FAILED)
        one.add("out", "--event", "x", "--collect", "out", "--shell", "head -c 1200K /dev/urandom > out")
        for _ in range(5):
            one.run("run", "out", "--wait")
        one.run("run", "kept", "--wait")
        fleet.wait_until(lambda: "finding_files_dropped" in codes(), 30, "the loss is reported")
        self.assertIn("--files-size", one.run("doctor", status=None).stdout)
        self.assertNotIn("disk is full", one.log_text())

    def test_full_disk_refuses_new_work_but_allows_stopping_jobs(self):
        self.node.stop()
        api = http_client.by_agent(self.node)
        for name in ("one", "two", "three"):
            self.node.add(name, "--every", "30d", "--", "true")
        self.node.add("tick", "--every", "1s", "--", "true")
        fleet.wait_until(lambda: self.node.ended("tick", "ok"), 30, "the periodic job runs")
        self.fill()
        self.noticed()
        self.assertEqual(api.fetch("/healthz").status, 503)
        self.node.run("pause", "one")
        self.node.run("rm", "two")
        jobs = {job["name"]: job for job in self.node.ask("jobs")}
        self.assertTrue(jobs["one"]["paused"])
        self.assertNotIn("two", jobs)
        self.free_space()
        fleet.wait_until(lambda: self.node.status()["storage"] == "ok", 60, "the node recovers by itself")
        self.node.add("after", "--every", "30d", "--", "true")
        now_ms = history.ms_of(self.node.status()["time"])
        fleet.wait_until(lambda: [row for row in self.node.ended("tick", "ok") if history.ms_of(row["due"]) > now_ms],
                         60, "the periodic job runs again")
        history.check_every_due_time_once(self.node.runs("tick"), 1000)
        # Changes accepted while the disk was full must survive a restart.
        self.node.kill()
        self.node.start()
        jobs = {job["name"]: job for job in self.node.ask("jobs")}
        self.assertTrue(jobs["one"]["paused"])
        self.assertEqual(sorted(jobs), ["after", "one", "three", "tick"])

    def test_webhook_is_refused_and_can_be_repeated(self):
        self.node.add("job", "--", "true")
        [url] = self.node.ask("hook", "add", "job")["urls"]
        self.fill()
        self.noticed()
        self.assertEqual(webhook.post(url, "", "Idempotency-Key: 1"), (507, "disk_full"))
        self.free_space()
        fleet.wait_until(lambda: webhook.refused(self.node) == {507: 1}, 60, "the refusal is logged")
        self.assertEqual(webhook.post(url, "", "Idempotency-Key: 1"), (202, "accepted"))
        fleet.wait_until(lambda: self.node.ended("job", "ok"), 60, "the job runs")

    def test_refused_run_does_not_start_later(self):
        self.node.add("job", "--every", "30d", "--", "true")
        self.fill()
        self.noticed()
        self.assertIn("disk is full", self.node.run("run", "job", status=fleet.FAILED).stderr)
        self.free_space()
        fleet.wait_until(lambda: self.node.status()["storage"] == "ok", 60, "the node recovers by itself")
        self.node.run("run", "job", "--wait")
        self.assertEqual(len(self.node.runs("job")), 1)

    def test_request_from_a_worker_waits_until_it_can_be_logged(self):
        worker = self.fleet.join("worker", self.node, "--worker")
        self.node.add("job", "--workers", "--spread", "all", "--", "true")
        fleet.wait_until(lambda: worker.run("show", "job", status=None).returncode == fleet.DONE, 60, "the worker has the job")
        self.fill()
        self.noticed()
        worker.run("run", "job", status=None)
        fleet.wait_until(lambda: self.node.status()["rejected"] or "requested a run" in self.node.log_text(), 60, "the request arrives")
        self.free_space()
        fleet.wait_until(lambda: "run" in [change["action"] for change in self.node.ask("history", "job")["changes"]], 60, "it is logged")

    def test_history_lists_what_another_peer_hands_in_or_admits_a_gap(self):
        guest = "--operator", self.node.operator("guest", "--namespace", "main", *fleet.USER)
        two = self.fleet.join("two", self.node)
        self.fill()
        self.noticed()
        two.run("exec", *guest, "--node", "one", *fleet.USER, "--", "echo", "marker")
        listing = self.node.ask("history")
        self.assertIn("marker", str(listing["changes"]))
        self.assertEqual(listing["gaps"], [])
        self.assertIn("disk is full", listing["doubt"])
        for number in range(8):  # more than the reserve has room for
            for name, key in ("owners", ()), ("guests", guest):
                two.add(f"{name}{number}", *key, "--shell", "true #" + "x" * 4000)
        two.run("exec", *guest, "--node", "one", *fleet.USER, "--", "echo", "beyond")
        self.assertEqual([gap["by"] for gap in self.node.ask("history")["gaps"]], ["guest"])
        self.free_space()
        fleet.wait_until(lambda: "beyond" in (listed := str(self.node.ask("history")["changes"])) and "owners7" in listed, 60, "the entries follow")

    def test_pause_says_so_if_the_reserved_space_is_gone_too(self):
        self.node.add("job", "--every", "30d", "--", "true")
        self.fill()
        self.noticed()
        for _ in range(200):
            self.fill()
            answer = self.node.run("pause", "job", status=None)
            if answer.returncode != fleet.DONE:
                break
        self.assertIn("is not saved yet", answer.stderr)
        self.free_space()
        self.node.run("resume", "job")

    def test_node_starts_on_full_disk_without_reserved_space(self):
        for name in ("one", "two"):
            self.node.add(name, "--every", "30d", "--", "true")
        before = self.node.status()["generation"]
        self.fill()
        self.noticed()
        self.node.kill()
        if os.path.exists(os.path.join(self.net, "ballast")):
            os.remove(os.path.join(self.net, "ballast"))
        self.fill()
        self.node.start()
        answer = self.node.ask("status", status=fleet.FAILED)
        self.assertEqual(answer["storage"], "full")
        self.assertGreater(answer["generation"], before)
        self.assertGreater(answer["stored_bytes"], 16 << 10)
        self.free_space()
        fleet.wait_until(lambda: self.node.status()["storage"] == "ok", 60, "the node recovers by itself")
        self.node.run("pause", "one")
        self.node.run("rm", "two")
        self.node.kill()
        self.node.start()
        jobs = {job["name"]: job for job in self.node.ask("jobs")}
        self.assertTrue(jobs["one"]["paused"])
        self.assertNotIn("two", jobs)

    def noticed(self):
        def is_refused():
            answer = self.node.run("add", f"late{len(refusals)}", "--every", "30d", *fleet.USER, "--", "true",
                                   status=None)
            refusals.append(answer)
            return answer.returncode == fleet.FAILED and "disk" in answer.stderr
        refusals = []
        fleet.wait_until(is_refused, 60, "new definitions are refused")
        answer = self.node.ask("status", status=fleet.FAILED)
        self.assertEqual(answer["storage"], "full")
        self.assertTrue([problem for problem in answer["problems"] if "disk" in problem], answer["problems"])
        for index, added in enumerate(refusals):
            if added.returncode == fleet.DONE:
                self.node.run("rm", f"late{index}")


if __name__ == "__main__":
    fleet_case.main()
