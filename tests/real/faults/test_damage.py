# test_damage.py - a node repairs damaged storage by itself, says so, and repeats no finished work.
import glob
import os
import pathlib
import shutil
import sqlite3
import subprocess
import tarfile

import fleet
import fleet_case
import http_client
import needs
import store_files


def file_of(node, name="katydid.db"):
    return pathlib.Path(node.directory, "net", name)


def damage(path, text):
    """Flips a bit wherever the file contains `text`."""
    data = path.read_bytes()
    assert text in data
    with open(path, "r+b") as file:
        file.write(data.replace(text, bytes([text[0] ^ 1]) + text[1:]))


def remove_database(node):
    for path in glob.glob(f"{file_of(node)}*"):
        os.remove(path)


def erase_first_sector(path):
    with open(path, "r+b") as file:
        file.write(b"\xff" * min(512, os.path.getsize(path)))


def findings(node):
    return {finding["text_code"]: finding for finding in node.status()["findings"]}


def stored_ids(node):
    try:
        return frozenset.union(*store_files.ledger_ids(node))
    except sqlite3.DatabaseError:
        return frozenset()


class Damage(fleet_case.FleetCase):
    def add_marking(self, node, job, *options):
        node.add(job, *options, "--", "sh", "-c", f"echo {job} $KATYDID_DUE >>{self.fleet.path('marks')}")

    def marks(self, job):
        path = pathlib.Path(self.fleet.path("marks"))
        return [line for line in path.read_text().splitlines() if line.split()[0] == job] if path.exists() else []

    def await_ticks(self):
        count = len(self.marks("tick"))
        fleet.wait_until(lambda: len(self.marks("tick")) >= count + 2, 120, "the job runs")
        self.assertCountEqual(self.marks("tick"), set(self.marks("tick")))

    def test_peers_refill_a_node_that_keeps_its_identity(self):
        nodes = self.fleet.form(3)
        for node in nodes:
            node.start()
        node, chance = nodes[0], fleet.seeded_random()
        self.add_marking(node, "tick", "--every", "1s", "--catch-up", "all", "--node", node.name)
        self.add_marking(node, "once", "--every", "3000d")
        node.add("each", "--every", "1s", "--spread", "all", "--catch-up", "all", "--", "true")
        node.run("exec", "--node", node.name, *fleet.USER, "--", "sh", "-c", f"echo exec >>{self.fleet.path('marks')}")
        node.run("run", "once", "--wait")
        self.await_ticks()

        def erase_sectors(_):
            for path in (file_of(node), file_of(node, "katydid.db-redo")):
                with open(path, "r+b") as file:
                    file.seek(chance.randrange(path.stat().st_size // 512) * 512)
                    file.write(b"\xff" * 512)
        for harm in (erase_sectors, remove_database):
            repaired = node.status()["storage_repaired"]
            node.stop()
            history = {row[0] for row in store_files.execute(node, "SELECT id FROM ledger WHERE kind = 66")}
            history = fleet.wait_until(lambda: history & stored_ids(nodes[1]), 60, "a peer has some of it")
            harm(node)
            node.start()
            self.assertNotEqual(node.status()["storage_repaired"], repaired)
            fleet.wait_until(lambda: history <= stored_ids(node), 120, "the history is back")
            self.await_ticks()
        fleet.wait_until(lambda: not findings(node), 120, "nothing needs attention")
        self.assertEqual([len(self.marks(job)) for job in ("once", "exec")], [1, 1])
        node.stop()
        self.assertEqual(store_files.execute(node, "SELECT DISTINCT job FROM item WHERE status = 1"), [], "no start was denied")

    def test_node_that_has_lost_both_copies_stays_a_member(self):
        nodes = self.fleet.form(2)
        for node in nodes:
            node.start()
        self.add_marking(nodes[0], "once", "--every", "3000d")
        for node, harm in zip(nodes, (erase_first_sector, os.remove)):
            fleet.wait_each(nodes, lambda each: each.ask("jobs", status=None), 120, "the job is known")
            node.stop()
            for name in ("katydid.db", "katydid.db-redo", "mirror"):
                harm(file_of(node, name))
            node.start()
            self.assertTrue(node.status()["storage_lost"])
            fleet.wait_until(lambda: node.ask("jobs", status=None) and not findings(node), 120, "the peer has refilled it")
            node.run("run", "once", "--on", node.name, "--wait")

    def test_keys_and_files_of_the_runner_are_repaired(self):
        node = self.fleet.first_node()
        node.run("secret", "set", "TOKEN", stdin="a secret value")
        self.add_marking(node, "once", "--every", "3000d", "--secret", "TOKEN")
        node.run("run", "once", "--wait")
        for pattern in ("net/keys", "runner/pin", "runner/key", "runner/authority", "*/*.spare", "runner/authority",
                        "runner/node", "runner/floors", "runner/journal", "nothing"):
            repaired, paths = node.status()["storage_repaired"], list(pathlib.Path(node.directory).glob(pattern))
            node.stop()
            for path in paths:
                erase_first_sector(path)
            node.start()
            self.assertEqual(node.status()["storage_repaired"] == repaired, pattern == "nothing", pattern)
            node.run("run", "once", "--wait")
        self.assertIsNone(node.status()["storage_lost"])
        node.stop()
        metrics = http_client.by_agent(node).fetch("/metrics").body.decode()
        self.assertRegex(metrics, r"katydid_storage_repaired_timestamp_seconds\S* [1-9]")
        node.stop()
        self.assertTrue(store_files.execute(node, "SELECT 1 FROM event_log WHERE reason LIKE '%log_storage_repaired%'"))

    def test_advice_for_damage_without_a_spare_copy(self):
        peer = self.fleet.first_node()
        node = self.fleet.join("two", peer, start=False)
        erase_first_sector(f"{node.directory}/runner/authority")
        self.assertIn("copy that file from another node", node.run("agent", status=fleet.FAILED).stderr)
        shutil.copy(f"{peer.directory}/runner/authority", f"{node.directory}/runner")
        for name in ("net/keys", "runner/pin"):
            erase_first_sector(f"{node.directory}/{name}")
            self.assertIn("join --new-identity -", node.run("agent", status=fleet.FAILED).stderr)
            node.run("join", "--new-identity", "-", "--name", os.path.basename(name), stdin=peer.run("invite").stdout)
        node.start()

    def test_worker_learns_from_a_peer_that_its_task_ran(self):
        peer = self.fleet.first_node()
        node = self.fleet.join("two", peer, "--worker")
        self.add_marking(peer, "each", "--event", "go", "--spread", "all", "--workers")
        fleet.wait_until(lambda: node.ask("jobs"), 120, "the worker knows the job")
        peer.run("run", "each", "--wait")
        peer.run("emit", "go")
        fleet.wait_until(lambda: len(self.marks("each")) == 4 and len(peer.ended("each", "ok")) == 2, 120, "all tasks ran")
        node.stop()
        remove_database(node)
        node.start()
        peer.run("emit", "go")
        fleet.wait_until(lambda: len(peer.ended("each", "ok")) == 3, 120, "the next event runs")
        self.add_marking(peer, "tick", "--every", "2s", "--node", node.name)
        self.await_ticks()
        fleet.wait_until(lambda: not findings(node) and not findings(peer), 60, "nothing stays open")
        self.assertEqual([len(self.marks("each")), len(peer.ended("each", "ok"))], [6, 3])

    def test_single_node_reports_its_loss_for_a_day_and_repeats_nothing(self):
        node = self.fleet.first_node()
        self.add_marking(node, "tick", "--every", "1s", "--catch-up", "all")
        self.add_marking(node, "once", "--at", "now")
        self.await_ticks()
        node.stop()
        remove_database(node)
        os.remove(f"{node.directory}/runner/journal")  # or the runner would refuse the repetitions
        node.start()
        self.assertIn("finding_storage_lost_history", findings(node))
        node.run("status", status=fleet.FAILED)
        fleet.wait_until(lambda: node.runs("once", status=None), 120, "the run is closed")
        self.assertEqual([run["reason_code"] for run in node.runs("once", status=None)], ["outcome_damaged"])
        self.await_ticks()
        self.assertEqual(len(self.marks("once")), 1)
        node.stop()
        store_files.execute(node, "UPDATE state SET lost_at = lost_at - 86400000")
        node.start()
        self.assertNotIn("finding_storage_lost_history", findings(node))

    def test_job_that_is_damaged_in_both_copies_is_named(self):
        node = self.fleet.first_node()
        node.add("report", "--every", "3000d", "--", "echo", "needle")
        node.run("run", "report", "--wait")
        node.stop()
        for name in ("katydid.db", "mirror"):
            damage(file_of(node, name), b"\x06needle")
        node.start()
        self.assertIn("main/report", str(findings(node)["finding_storage_lost_jobs"]))
        node.add("report", "--every", "3000d", "--", "true")
        node.run("run", "report", "--wait")

    def test_damage_that_is_found_after_the_start(self):
        node = self.fleet.first_node()
        self.add_marking(node, "once", "--every", "3000d")
        node.run("run", "once", "--wait")
        node.stop()
        store_files.execute(node, "INSERT INTO event_log VALUES (NULL, 1 << 62, 'x', NULL, x'', "
                                  "printf('%.8600000c', 'x') || 'needle needle' || printf('%.5000c', 'x'))")
        damage(file_of(node), b"needle")
        node.start(wait=False)
        fleet.wait_until(lambda: "is damaged" in node.log_text(), 120, "the damage is found")
        node.wait_ready()
        self.assertTrue(node.status()["storage_repaired"])
        node.run("run", "once", "--wait")
        self.assertEqual(len(self.marks("once")), 2)

    def test_advice_for_a_database_of_another_version(self):
        node = self.fleet.first_node()
        self.add_marking(node, "once", "--every", "3000d")
        node.stop()
        store_files.execute(node, "PRAGMA user_version = 1000")
        self.assertIn("move the file away", node.run("agent", status=fleet.FAILED).stderr)
        file_of(node).rename(self.fleet.path("moved"))
        node.start()
        node.run("run", "once", "--wait")

    @needs.mounts
    def test_conversion_and_repair_without_space_for_a_copy(self):
        disk, node = self.fleet.path("disk"), self.fleet.node("old")
        os.mkdir(disk)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=3m,mode=755", "tmpfs", disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=False)
        with tarfile.open(pathlib.Path(__file__).parents[2] / "golden/1.0/node.tar.xz") as archive:
            archive.extraction_filter = getattr(tarfile, "tar_filter", None)
            archive.extractall(disk)
        node.directory, filler = f"{disk}/old", pathlib.Path(disk, "filler")
        enlarge = "INSERT OR REPLACE INTO event_log VALUES (9999, 1 << 62, 'x', NULL, x'', zeroblob(700000))"
        store_files.execute(node, enlarge)

        def start_with_little_space():
            space = os.statvfs(disk)
            filler.write_bytes(bytes(space.f_bavail * space.f_frsize - 300_000))
            node.start("--store-size", "2M")
            return [job["name"] for job in node.ask("jobs")]
        jobs = start_with_little_space()
        self.assertTrue(jobs and node.status()["storage_unprotected"])
        filler.unlink()
        node.run("restart")
        self.assertEqual([node.status()[key] for key in ("storage_unprotected", "storage_repaired")], [False, None])
        node.stop()
        store_files.execute(node, enlarge)
        damage(file_of(node), b"\x04good")
        self.assertEqual(start_with_little_space(), jobs)
        size = file_of(node).stat().st_size
        self.assertIn("finding_storage_lost_history", findings(node))
        node.stop()
        [(empty_size,)] = store_files.execute(node, "SELECT sum(1024 * (rootpage > 0) + ifnull(length(sql), 0)) FROM sqlite_schema")
        self.assertLess(size - empty_size, 32_000)  # beyond the schema and the first page of each table


if __name__ == "__main__":
    fleet_case.main()
