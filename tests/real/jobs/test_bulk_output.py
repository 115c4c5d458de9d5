# test_bulk_output.py - large output is kept in the packs, and is limited, repaired and replicated like any other.
import base64
import os
import pathlib

import fleet
import fleet_case
import released
import suite

MIB = 1 << 20


def packs_of(node):
    return sorted(pathlib.Path(node.directory, "net").glob("content-*"))


def packed_bytes(node):
    try:
        return sum(pack.stat().st_size for pack in packs_of(node))
    except FileNotFoundError:
        return packed_bytes(node)


class BulkOutput(fleet_case.FleetCase):
    def setUp(self):
        self.text, self.path = base64.encodebytes(os.urandom(4 * MIB)).decode(), self.fleet.path("text")
        pathlib.Path(self.path).write_text(self.text, encoding="ascii")

    def add_job(self, node, script):
        node.add("dump", "--every", "30d", "--node", node.name, "--output-limit", "64M", "--shell", script)

    def await_output(self, node, count=1):
        fleet.wait_until(lambda: node.run("logs", "dump", "--stdout", status=None).stdout == count * self.text,
                         120, f"{node} returns the output")

    def test_exec_returns_it_and_a_damaged_copy_is_replaced(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        self.add_job(two, f"cat {self.path}")
        one.run("run", "dump", "--wait")
        self.await_output(one)
        fleet.wait_until(lambda: packed_bytes(one) == packed_bytes(two) > 2 * MIB, 60, "both have it in a pack")
        with open(packs_of(one)[0], "r+b") as pack:
            pack.write(bytes(100))
        self.await_output(one)
        fleet.wait_until(lambda: packed_bytes(one) > packed_bytes(two), 120, "the record is replaced")
        self.assertLess(packed_bytes(one), 4 * MIB, "the repair has dropped intact records")
        shown = one.run("exec", *fleet.USER, "--node", "two", "--output-limit", "64M", "--", "cat", self.path)
        self.assertTrue(shown.stdout == self.text)

    def test_it_survives_a_restart_of_the_network_process(self):
        node, gate = self.fleet.first_node(), self.fleet.path("gate")
        self.add_job(node, f"cat {self.path} {self.path}; until [ -e {gate} ]; do sleep 0.1; done; cat {self.path}")
        node.run("run", "dump")
        fleet.wait_until(lambda: packed_bytes(node), 30, "output is in a pack")
        node.kill_network_process()
        pathlib.Path(gate).touch()
        self.await_output(node, count=3)

    def test_it_counts_towards_the_store_size(self):
        node = self.fleet.node("one")
        node.init()
        node.start("--store-size", "8M")
        self.add_job(node, f"cat {self.path}")
        for _ in range(6):
            node.run("run", "dump", "--wait")
        self.await_output(node)
        fleet.wait_until(lambda: 0 < packed_bytes(node) < 14 * MIB, 30, "old output has left the disk")

    def test_old_commands_make_way_for_a_new_one(self):
        node = self.fleet.node("one")
        node.init()
        node.start("--store-size", "12M")
        for _ in range(7):
            self.assertTrue(node.run("exec", *fleet.USER, "--output-limit", "64M", "--", "cat", self.path).stdout == self.text)
            self.assertTrue(node.run("logs", node.runs()[0]["job"], "--stdout").stdout == self.text)

    def test_a_backup_restores_it(self):
        old, new, backup = self.fleet.first_node(), self.fleet.node("new"), self.fleet.path("backup")
        self.add_job(old, f"cat {self.path}")
        old.run("run", "dump", "--wait")
        self.fleet.environment["KATYDID_PASSPHRASE"] = "a long enough passphrase"
        old.run("backup", "--history", backup)
        old.stop()
        self.fleet.environment["KATYDID_KEYS"] = self.fleet.path("new-keys")
        new.run("init", "--name", "new", "--from", backup)
        new.start()
        self.assertTrue(new.run("logs", "dump", "--stdout", status=None).stdout == self.text)

    @suite.slow
    def test_an_old_peer_reads_it(self):
        new = self.fleet.node("new")
        new.init(*released.ANY_VERSION)
        new.start()
        old = self.fleet.join("old", new, binary=released.binary("1.1.0"))
        self.add_job(new, f"cat {self.path}")
        new.run("run", "dump", "--wait")
        self.await_output(old)


if __name__ == "__main__":
    fleet_case.main()
