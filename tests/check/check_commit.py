# check_commit.py - the build finds its commit in a checkout and in an archive, and never takes that of another repository.
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import tree


def git(folder, *words):
    environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}
    return subprocess.check_output(["git", "-c", "user.name=a", "-c", "user.email=a@b", *words], cwd=folder, env=environment, text=True)


def commit_all(folder):
    git(folder, "init", "-q")
    git(folder, "add", ".")
    git(folder, "commit", "-q", "--allow-empty", "-m", "a")
    return git(folder, "rev-parse", "HEAD")[:12]


class Commit(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.top = pathlib.Path(folder.name)
        self.output, self.inner = self.top / "commit.c", self.top / "inner"
        (self.top / "tools/cmake").mkdir(parents=True)
        (self.top / "tools/cmake/commit.txt").write_text("$Format:%H$\n")
        shutil.copy(f"{tree.ROOT}/.gitattributes", self.top)
        self.commit = commit_all(self.top)

    def found(self, source):
        subprocess.run(["cmake", f"-DSOURCE={source}", f"-DOUTPUT={self.output}", "-P", f"{tree.ROOT}/tools/cmake/commit.cmake"], check=True)
        return self.output.read_text().split('"')[1]

    def test_the_file_changes_only_with_the_checkout(self):
        self.assertEqual(self.found(self.top), self.commit)
        os.utime(self.output, (1, 1))
        self.found(self.top)
        self.assertEqual(self.output.stat().st_mtime, 1)
        (self.top / ".gitattributes").write_text("")
        self.assertEqual(self.found(self.top), f"{self.commit}-dirty")
        self.assertEqual(commit_all(self.top), self.found(self.top))

    def test_an_archive_keeps_its_commit_in_another_repository(self):
        git(self.top, "archive", "-o", "tree.tar", "HEAD")
        shutil.unpack_archive(self.top / "tree.tar", self.inner)
        commit_all(self.inner)
        self.assertEqual(self.found(self.inner), self.commit)

    def test_a_copy_inside_another_repository_has_no_commit(self):
        shutil.copytree(self.top / "tools", self.inner / "tools")
        self.assertEqual(self.found(self.inner), "")


tree.need("git")
unittest.main()
