# test_transfers.py - `cp` moves and stores only what is new, and only where it is needed.
import pathlib
import random

import fleet
import fleet_case

DATA = random.Random(1).randbytes(4_000_000)


def stored_bytes(node):
    return sum(path.stat().st_size for path in pathlib.Path(node.directory, "net").glob("content-*"))


class Transfers(fleet_case.FleetCase):
    def copy(self, node, data, target, *options):
        source, copy = (pathlib.Path(self.fleet.path(name)) for name in ("source", "copy"))
        source.write_bytes(data)
        node.run("cp", str(source), f"{target}:{copy}", *fleet.USER, *options)
        self.assertTrue(copy.read_bytes() == data)

    def test_insertion_costs_little_and_a_bystander_gets_nothing(self):
        one = self.fleet.first_node()
        two, three = (self.fleet.join(name, one) for name in ("two", "three"))
        fleet.wait_until(lambda: all(node.status()["members"]["alive"] == 3 for node in (one, two, three)), 30, "all are online")
        self.copy(one, DATA, "two")
        self.copy(one, DATA[:2_000_000] + b"new" + DATA[2_000_000:], "two")
        self.assertLess(max(stored_bytes(one), stored_bytes(two)), 1.3 * len(DATA))
        self.assertEqual(stored_bytes(three), 0)
        self.copy(one, DATA, "three")  # under another key, which `two` never had
        self.assertGreater(stored_bytes(one), 2 * len(DATA))

    def test_file_that_barely_fits_is_copied_and_a_larger_one_refused(self):
        node = self.fleet.first_node()
        node.stop()
        node.start("--files-size", "4M")
        self.copy(node, DATA, "one")
        pathlib.Path(self.fleet.path("source")).write_bytes(2 * DATA)
        answer = node.run("cp", self.fleet.path("source"), "one:" + self.fleet.path("copy"), *fleet.USER, status=fleet.FAILED)
        self.assertIn("--files-size", answer.stderr)


if __name__ == "__main__":
    fleet_case.main()
