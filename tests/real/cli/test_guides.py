# test_guides.py - runs the shell commands in README.md and docs/, and checks their links.
#
# Each guide gets a new fleet. guide.py describes how its code blocks are run.
import glob
import os
import pathlib
import re
import unittest

import fleet
import fleet_case
import needs
import network
import suite
import transcript
from guide import blocks_of, check_or_record, find_blocks, follow, read, run_line

GUIDES = ("install", "jobs", "dependencies", "queues", "batches", "fleets", "alerts", "migrating", "troubleshooting", "security",
          "secrets", "streams", "webhooks", "files", "root-keys", "parameters", "each", "chains", "rollouts")
PROGRAMS = {"fleets": ("uptime",), "secrets": ("openssl",), "webhooks": ("curl", "openssl")}
TUTORIALS = ("home-lab", "batch-lab", "pipeline")
# real.audit_log, real.ssh, real.ci, real.http, real.workers, real.snakemake, real.upgrade, real.at_most_once and real.voter_loss run the commands of these.
COVERED_ELSEWHERE = ("recipes", "ci", "http-api", "workers", "at-most-once", "snakemake", "upgrades",
                     "history", "remote",
                     "borrowed-machines", "image")  # real.borrowed; real.image does the same with a test build


def documents():
    return glob.glob("*.md", root_dir=fleet.ROOT) + glob.glob("docs/**/*.md", root_dir=fleet.ROOT, recursive=True)


class Guides(fleet_case.FleetCase):
    def add_peers(self, nas):
        for peer in ("pi1", "pi2"):
            self.fleet.join(peer, nas)
        fleet.wait_until(lambda: [member["state"] for member in nas.ask("members")["items"]] == ["alive"] * 3, 60,
                         "all nodes are alive")

    def follow_guide(self, name):
        needs.program(*PROGRAMS.get(name, ())).check()
        nas = self.fleet.first_node("nas")
        nas.run("default-user", fleet.LOGIN)
        if name in ("fleets", "files"):
            self.add_peers(nas)
        follow(f"docs/guides/{name}.md", nas)

    def test_tutorials(self):
        nas = self.fleet.first_node("nas")
        self.add_peers(nas)
        output = "".join(follow(f"docs/tutorials/{name}.md", nas) for name in TUTORIALS)
        for text in ("notes/today", "results/6/result:10", "total: 36"):
            self.assertIn(text, output)

    def test_readme(self):
        follow("README.md", self.fleet.node("one"), "A first fleet")

    @suite.slow
    def test_failover(self):
        """Stages the top of the README: pi1 is killed during a scheduled run."""
        job_file, shown = find_blocks("README.md", "katydid")
        nas = self.fleet.first_node("nas")
        nas.run("default-user", fleet.LOGIN)
        self.add_peers(nas)
        folder = pathlib.Path(self.fleet.folder)
        (folder / "jobs.yaml").write_text(job_file["body"])
        (folder / "sync.sh").write_text(f"sleep 1; [ $KATYDID_NODE = pi1 ] && mv {folder}/hold {folder}/held && sleep 600; echo synced")
        run_line("katydid apply jobs.yaml", nas, folder)
        if transcript.IS_RECORDING:
            fleet.wait_until(lambda: nas.ended("sync", "ok"), 90, "a run before the fault")
        (folder / "hold").touch()
        fleet.wait_until((folder / "held").exists, 90, "a run is in progress on pi1")
        self.fleet.node("pi1").kill()
        moved = fleet.wait_until(lambda: [row for row in nas.runs("sync", status=None) if row["outcome"] == "ok" and row["attempt"] > 1],
                                 90, "another node has repeated the run")
        self.fleet.node("pi1").start()
        why = f"why sync --run {moved[0]['run']}"  # without the id, a slow machine could explain the next run
        fleet.wait_until(lambda: "agent_died" in nas.run("--json", *why.split(), status=None).stdout, 60, "pi1 reports its lost run")
        outputs = {"katydid runs sync": nas.run("runs", "sync", status=None).stdout,
                   "katydid why sync": nas.run(*why.split(), status=None).stdout}
        if transcript.IS_RECORDING:
            outputs = {command: run_line(command, nas, folder) for command in outputs}
        check_or_record("README.md", shown, outputs, nas)


for guide in GUIDES:
    setattr(Guides, f"test_{guide}", lambda self, name=guide: self.follow_guide(name))


class Devices(fleet_case.FleetCase):
    network_kind = network.Namespaces  # all kiosks listen on the same port

    @needs.program("curl")
    def test_tutorial(self):
        nas = self.fleet.first_node("nas")
        nas.run("default-user", fleet.LOGIN)
        with open(self.fleet.network.hosts(nas.index), "a", encoding="ascii") as hosts:
            for name, role in (("kiosk1", "kiosk"), ("kiosk2", "spare")):
                print(self.fleet.join(name, nas, "--worker", "--label", f"role={role}").address, name, file=hosts)
        fleet.wait_until(lambda: nas.status()["members"]["alive"] == 3, 60, "all nodes are alive")
        output = follow("docs/tutorials/device-fleet.md", nas)
        for text in ("Linux", "returned error: 500", "was rejected: v1 on 2", "Soup of the day\n" * 2):
            self.assertIn(text, output)


class Documents(unittest.TestCase):
    def test_every_guide_with_commands_is_tested(self):
        for path in glob.glob("docs/*/*.md", root_dir=fleet.ROOT):
            if any(language == "sh" for language, _ in blocks_of(path)):
                self.assertIn(os.path.basename(path).removesuffix(".md"), (*TUTORIALS, "device-fleet", *GUIDES, *COVERED_ELSEWHERE))

    def test_every_transcript_is_recorded(self):
        for path in documents():
            for body in (body for language, body in blocks_of(path) if language == "console"):
                self.assertTrue(body.startswith("$ ") and all(output for _, output in transcript.parse(body)), f"{path}:\n{body}")

    def test_only_a_change_of_words_makes_a_transcript_stale(self):
        shown = "Sat 02:30  failed on nas, took 9 ms; run beef"
        self.assertEqual(transcript.stale_words(shown, "a warning\nSun 14:00 failed on pi1, took 2s; run 07c1", ["nas"]), [])
        self.assertEqual(transcript.stale_words(shown, shown.replace("failed", "lost"), ["nas"]), ["failed"])

    def test_links_resolve(self):
        for path in documents():
            for target, anchor in re.findall(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)", read(path)):
                target = os.path.normpath(os.path.join(os.path.dirname(path), target)) if target else path
                self.assertTrue(os.path.exists(os.path.join(fleet.ROOT, target)), f"{path}: {target}")
                if anchor:
                    headings = re.findall(r"^#+ (.*)", read(target), re.M)
                    anchors = [re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings]
                    self.assertIn(anchor, anchors, f"{path}: {target}")

    def test_index_lists_every_document(self):
        listed = re.findall(r"\]\((\w+/[\w-]+\.md)\)", read("docs/README.md"))
        self.assertEqual({"README.md", *listed}, set(glob.glob("**/*.md", root_dir=f"{fleet.ROOT}/docs", recursive=True)))

    def test_readme_is_short(self):
        self.assertLessEqual(len(read("README.md").splitlines()), 150)


if __name__ == "__main__":
    fleet_case.main()
