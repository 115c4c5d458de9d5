# check_page_fetch.py - the build unpacks a library of the web page only if it has the hash of the lock file,
# and needs none for the unchanged page of a source archive.
import base64
import hashlib
import os
import pathlib
import shutil
import sys
import tarfile
import tempfile
import unittest

import tree

sys.path.insert(0, f"{tree.ROOT}/tools/cmake")
import page


class Fetch(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.archive = self.folder / "@scope/plot/-/plot-1.2.3.tgz"
        self.archive.parent.mkdir(parents=True)

    def publish(self, name):
        """Writes a package with one file, and returns its hash."""
        with tarfile.open(self.archive, "w:gz") as archive:
            archive.add(__file__, f"package/{name}")
        return "sha512-" + base64.b64encode(hashlib.sha512(self.archive.read_bytes()).digest()).decode()

    def fetch(self, integrity):
        page.fetch_package(self.folder.as_uri(), self.folder, "node_modules/@scope/plot", {"version": "1.2.3", "integrity": integrity})

    def files(self):
        return [path.name for path in self.folder.rglob("*.js")]

    def test_a_fetched_package_needs_no_registry_until_the_lock_changes(self):
        integrity = self.publish("old.js")
        self.fetch(integrity)
        self.archive.unlink()
        self.fetch(integrity)
        self.assertRaises(SystemExit, self.fetch, "sha512-other")
        self.assertEqual(self.files(), ["old.js"])
        self.fetch(self.publish("new.js"))
        self.assertEqual(self.files(), ["new.js"])

    def test_a_changed_package_is_refused(self):
        integrity = self.publish("old.js")
        self.publish("new.js")
        self.assertRaises(SystemExit, self.fetch, integrity)
        self.assertEqual(self.files(), [])

    def test_files_stay_in_their_package(self):
        self.assertRaises(SystemExit, self.fetch, self.publish("../beside.js"))
        self.assertEqual(self.files(), [])

    def test_a_shipped_bundle_needs_no_registry_until_the_page_changes(self):
        os.environ["npm_config_registry"] = self.folder.as_uri()
        source, built = shutil.copytree(f"{tree.ROOT}/node/page", self.folder / "node/page"), self.folder / "built"
        page.shipped_bundle(source).parent.mkdir()
        page.shipped_bundle(source).write_text("shipped")
        page.fetch(source, built)
        page.bundle(source, built)
        self.assertEqual((built / "page.c").read_text(), "shipped")
        (source / "page.jsx").write_text("edited")
        for step in page.fetch, page.bundle:
            self.assertRaisesRegex(SystemExit, "cannot download", step, source, built)


unittest.main()
