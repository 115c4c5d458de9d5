# test_key_names.py - nothing that a stranger chooses makes a command take one key for another, or fail for all keys.
import hashlib
import os
import pathlib
import shutil

import fleet
import fleet_case
from security_guide import Desk

LAB = "--namespace", "lab"


class Names(Desk):
    def new_request(self, name):
        return self.one.run("key", "request", name, "--out", self.fleet.path(f"{name}.key")).stdout

    def operators(self):
        return {row["name"]: row for row in self.one.ask("key", "list")}

    def test_name_wins_over_a_file(self):
        self.one.operator("guest", *LAB)
        pathlib.Path(self.folder, "guest").write_text(self.new_request("planted"), encoding="utf-8")
        self.type("katydid key grant guest --expires 90d")
        self.assertNotIn("planted", self.operators())
        self.assertTrue(self.operators()["guest"]["expires"])
        os.rename(os.path.join(self.folder, "guest"), os.path.join(self.folder, "geust"))
        self.type("! katydid key grant geust --expires 90d")
        self.assertNotIn("planted", self.operators())
        self.type("katydid key grant ./geust")
        self.assertIn("planted", self.operators())

    def test_request_changes_no_known_key_and_takes_no_reserved_name(self):
        self.one.operator("anna")
        word, _, fleet_id, fresh, _ = self.new_request("intern").split()
        before = self.operators()

        def grant(name, key, *scope, status=fleet.FAILED):
            hashed = f"{word}\0".encode() + len(name).to_bytes(8, "little") + name.encode() + bytes.fromhex(fleet_id + key)
            request = f"{word} {name} {fleet_id} {key} {hashlib.blake2b(hashed, digest_size=32).hexdigest()[:8]}"
            return self.one.run("key", "grant", "-", *scope, stdin=request, status=status).stderr

        self.assertIn("carries the key of anna", grant("intern", before["anna"]["key"]))
        for change in LAB, ("--expires", "1d"):
            self.assertIn("is an operator already", grant("anna", before["anna"]["key"], *change))
        for name in "root-key", "0123abcd", "bob.request":
            self.assertIn("is reserved", grant(name, fresh))
        self.assertEqual(self.operators(), before)
        for _ in range(2):
            grant("intern", fresh, *LAB, status=fleet.DONE)

    def test_void_grant_names_no_author(self):
        head = self.one.ask("key", "log")[-1]["id"]
        self.one.run("--operator", self.one.operator("anna"), "add", "job", *fleet.USER, "--", "true")
        key = self.operators()["anna"]["id"][:8]
        self.one.run("key", "rotate", "root", "--head", head)
        self.one.stop()
        self.one.start()
        self.assertEqual(self.one.ask("history", "--by", "anna")["changes"], [])
        self.assertEqual([row["by"] for row in self.one.ask("history", "--by", key)["changes"]], [f"{key} (no grant)"])

    def test_retry_blames_the_revoked_key(self):
        self.one.add("job", "--", "false")
        self.one.run("--operator", self.one.operator("bob"), "run", "job", "--wait", status=fleet.FAILED)
        self.one.run("key", "revoke", "bob")
        self.assertIn("is no longer authorized", self.one.run("retry", "job", status=fleet.FAILED).stderr)

    def test_export_leaves_out_what_apply_refuses(self):
        guest = self.one.operator("guest", *LAB)
        self.one.add("good", "--", "true")
        shutil.copy("/usr/share/zoneinfo/Europe/Berlin", os.path.join(self.folder, "Odd"))
        for name, zone in ("odd", "Odd"), ("plain", "UTC"):
            self.type(f"TZDIR=$PWD katydid --operator {guest} add lab/{name} --user nobody --timezone {zone} -- true")
        exported = self.one.run("export", status=fleet.FAILED)
        self.assertIn("lab/odd is left out", exported.stderr)
        self.assertIn("2 unchanged", self.one.run("apply", "-", stdin=exported.stdout).stdout)
        self.one.run("key", "revoke", "guest")
        self.assertIn("lab/odd is left out", self.one.run("export").stderr)

    def test_export_says_when_apply_would_refuse_its_size(self):
        guest = self.one.operator("guest", *LAB)
        self.one.add("good", "--", "true")
        for part in "ab":
            jobs = "".join(f"  lab/{part}{i}: {{user: nobody, run: [echo, {'x' * 4000}]}}\n" for i in range(140))
            self.one.run("--operator", guest, "apply", "-", stdin=f"katydid: 1\njobs:\n{jobs}")
        self.assertIn("export it in parts", self.one.run("export").stderr)
        self.assertEqual(self.one.run("export", "main/*").stderr, "")


if __name__ == "__main__":
    fleet_case.main()
