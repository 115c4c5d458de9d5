# test_guides.py - runs the shell commands in README.md and docs/, and checks their links.
#
# Each guide gets a new fleet. guide.py describes how its code blocks are run.
import glob
import os
import re
import unittest

import fleet
import fleet_case
import needs
import network
from guide import blocks_of, follow, read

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
    def follow_guide(self, name):
        needs.program(*PROGRAMS.get(name, ())).check()
        nas = self.fleet.first_node("nas")
        nas.run("default-user", fleet.LOGIN)
        if name in ("fleets", "files"):
            for other in ("pi1", "pi2"):
                self.fleet.join(other, nas)
            fleet.wait_until(lambda: [member["state"] for member in nas.ask("members")["items"]] == ["alive"] * 3, 30,
                             "all nodes are alive")
        follow(f"docs/guides/{name}.md", nas)

    def test_tutorials(self):
        nas = self.fleet.first_node("nas")
        for peer in ("pi1", "pi2"):
            self.fleet.join(peer, nas)
        fleet.wait_until(lambda: [member["state"] for member in nas.ask("members")["items"]] == ["alive"] * 3, 60,
                         "all nodes are alive")
        output = "".join(follow(f"docs/tutorials/{name}.md", nas) for name in TUTORIALS)
        for text in ("notes/today", "results/6/result:10", "total: 36"):
            self.assertIn(text, output)

    def test_readme(self):
        follow("README.md", self.fleet.node("one"))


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
