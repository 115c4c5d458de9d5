# security_guide.py - reads the procedures in the security guides, so that tests run them as documented.
import os
import re
import stat
import subprocess

import fleet
import fleet_case


def procedures(guide="security.md"):
    """Returns the commands under each `###` heading of a guide, by title."""
    with open(os.path.join(fleet.ROOT, "docs", "guides", guide), encoding="utf-8") as file:
        sections = file.read().split("\n### ")[1:]
    return {section.split("\n")[0]: [line.split("  #")[0].strip() for block in re.findall(r"```sh\n(.*?)```", section, re.S)
                                     for line in block.splitlines()] for section in sections}


class Desk(fleet_case.FleetCase):
    """A first node, and a folder in which an operator types the commands of `guide`."""

    guide = "security.md"

    def setUp(self):
        self.one = self.fleet.first_node("one")
        self.folder = self.fleet.path("desk")
        os.mkdir(self.folder)
        self.bin = self.fleet.path("bin")
        os.mkdir(self.bin)
        path = os.path.join(self.bin, "katydid")
        with open(path, "w", encoding="utf-8") as file:
            file.write(f'#!/bin/sh\nexec "{fleet.BINARY}" --dir "{self.one.directory}" "$@"\n')
        os.chmod(path, stat.S_IRWXU)

    def run_procedure(self, title, keys=None, **placeholders):
        """Runs the commands of the section `title` in one directory and returns the output of each."""
        commands = procedures(self.guide)[title]
        for word, value in placeholders.items():
            commands = [command.replace(word, value) for command in commands]
        self.assertTrue(0 < len(commands) <= 4, commands)
        return [self.type(command, keys) for command in commands]

    def type(self, command, keys=None):
        environment = {**self.fleet.environment, "PATH": f"{self.bin}:{os.environ['PATH']}"}
        if keys:
            environment["KATYDID_KEYS"] = keys
        answer = subprocess.run(["sh", "-c", command], cwd=self.folder, env=environment, capture_output=True, text=True,
                                timeout=120 * fleet.PATIENCE, check=False)
        self.assertEqual(answer.returncode, 0, f"{command}\n{answer.stdout}{answer.stderr}")
        return answer.stdout + answer.stderr

    def states(self):
        return {row["name"]: row["state"] for row in self.one.ask("key", "list")}
