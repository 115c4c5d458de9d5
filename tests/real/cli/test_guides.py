# test_guides.py - runs the shell commands in README.md and the guides in docs/, and checks their links.
#
# Each guide gets a new fleet. Every line of a ```sh block must exit 0, or N if its comment is "exits N" or starts
# with "exits N;".
# A ```yaml or ```crontab block whose first line is "# NAME" is written to the file NAME. A block that cannot run
# here is preceded by "<!-- not run by the guide test: REASON -->".
import glob
import os
import pwd
import re
import subprocess
import tempfile
import unittest

import fleet
import network
import fleet_case

GUIDES = ("install", "jobs", "dependencies", "queues", "fleets", "alerts", "migrating", "troubleshooting", "security",
          "secrets")
COVERED_ELSEWHERE = ("http-api", "workers")  # real.http and real.workers run their commands
BLOCK = re.compile(r"(<!-- not run by the guide test: .* -->\n)?```(\w*)\n((?:.*\n)*?)```")


def read(path):
    with open(os.path.join(fleet.ROOT, path), encoding="utf-8") as file:
        return file.read()


def blocks_of(path):
    """Returns (language, text) of each code block that this test is responsible for."""
    text = read(path).split("<!-- not run by the guide test from here on:")[0]
    return [(language, body) for excluded, language, body in BLOCK.findall(text) if not excluded]


def documents():
    return glob.glob("*.md", root_dir=fleet.ROOT) + glob.glob("docs/**/*.md", root_dir=fleet.ROOT, recursive=True)


class Guides(fleet_case.FleetCase):
    def follow(self, path, node):
        """Runs the blocks of one document on `node`, in a scratch directory."""
        folder = self.fleet.path("scratch")
        os.mkdir(folder)
        environment = {**self.fleet.environment, "KATYDID_DIR": node.directory, "KATYDID_PASSPHRASE": "a long passphrase",
                       "PATH": f"{os.path.dirname(fleet.BINARY)}:{os.environ['PATH']}"}
        command_count = 0
        for language, body in blocks_of(path):
            if os.geteuid() != 0:
                body = re.sub(r"(--user |user: )root", rf"\g<1>{pwd.getpwuid(os.geteuid()).pw_name}", body)
            if language == "sh":
                for line in body.splitlines():
                    self.run_line(line.replace("katydid agent", f"katydid agent --listen {node.listen}:{network.PORT}"),
                                  folder, environment)
                    command_count += 1
            elif language in ("yaml", "crontab"):
                with open(os.path.join(folder, body.split()[1]), "w", encoding="utf-8") as file:
                    file.write(body)
        self.assertGreater(command_count, 0)

    def run_line(self, line, folder, environment):
        expected = re.search(r"# exits (\d+)(;|$)", line)
        # Output goes to a file because a command started in the background would keep a pipe open.
        with tempfile.TemporaryFile("w+") as output:
            status = subprocess.run(["bash", "-o", "pipefail", "-c", line], cwd=folder, env=environment, check=False,
                                    stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                    timeout=120 * fleet.PATIENCE).returncode
            output.seek(0)
            self.assertEqual(status, int(expected[1]) if expected else 0, f"{line}\n{output.read()}")
        if "katydid agent" in line:
            fleet.wait_until(lambda: self.fleet.node("one").run("status", status=None).returncode == fleet.DONE, 60,
                             "the agent answers")

    def follow_guide(self, name):
        nas = self.fleet.first_node("nas")
        if name == "fleets":
            for other in ("pi1", "pi2"):
                self.fleet.join(other, nas)
            fleet.wait_until(lambda: [member["state"] for member in nas.ask("members")["items"]] == ["alive"] * 3, 30,
                             "all nodes are alive")
        self.follow(f"docs/{name}.md", nas)

    def test_readme(self):
        self.follow("README.md", self.fleet.node("one"))


for guide in GUIDES:
    setattr(Guides, f"test_{guide}", lambda self, name=guide: self.follow_guide(name))


class Documents(unittest.TestCase):
    def test_every_guide_with_commands_is_tested(self):
        for path in glob.glob("docs/*.md", root_dir=fleet.ROOT):
            if any(language == "sh" for language, _ in blocks_of(path)):
                self.assertIn(os.path.basename(path).removesuffix(".md"), GUIDES + COVERED_ELSEWHERE)

    def test_links_resolve(self):
        for path in documents():
            for target, anchor in re.findall(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)", read(path)):
                target = os.path.normpath(os.path.join(os.path.dirname(path), target)) if target else path
                self.assertTrue(os.path.exists(os.path.join(fleet.ROOT, target)), f"{path}: {target}")
                if anchor:
                    headings = re.findall(r"^#+ (.*)", read(target), re.M)
                    anchors = [re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings]
                    self.assertIn(anchor, anchors, f"{path}: {target}")

    def test_readme_is_short(self):
        self.assertLessEqual(len(read("README.md").splitlines()), 150)


if __name__ == "__main__":
    fleet_case.main()
