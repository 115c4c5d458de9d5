# test_each.py - jobs with `each`: one task for each item of an upstream job's list.
import collections
import contextlib
import pathlib
import sqlite3

import fleet
import fleet_case
import released
import store_files
import suite


def stored_ids(node):
    with contextlib.suppress(sqlite3.DatabaseError, FileNotFoundError):  # a write has torn the copy
        return frozenset().union(*store_files.ledger_ids(node))
    return frozenset()


class Each(fleet_case.FleetCase):
    def setUp(self):
        self.a = self.fleet.first_node("a")
        self.here = pathlib.Path(self.fleet.path("scratch"))
        self.here.mkdir()

    def join(self, name, *options, **keywords):
        node = self.fleet.join(name, self.a, *options, **keywords)
        fleet.wait_until(lambda: [member["state"] for member in self.a.ask("members")["items"]] == ["alive"] * len(self.fleet.nodes),
                         60, f"{name} is alive")
        return node

    def define(self, command, *options):
        here = ("--directory", str(self.here))
        self.a.add("list", *here, "--prefer", "a", "--shell", "cat output >>$KATYDID_OUTPUT")
        self.a.add("work", *here, "--after", "list", "--each", "list.names", *options, "--shell",
                   f'echo "$KATYDID_ITEM" | tee -a starts; echo "was=$KATYDID_ITEM" >>$KATYDID_OUTPUT; {command}')
        self.a.add("sum", *here, "--node", "a", "--after", "work", "--upstream-files", "--shell",
                   "find $KATYDID_UPSTREAM_FILES -type f -exec cat {} + >sum")

    def write(self, items):
        (self.here / "output").write_text("".join(f"{line}\n" for line in ("names<<END", *items, "END", "other=1")))

    def lines(self, name):
        path = self.here / name
        return sorted(path.read_text().splitlines()) if path.exists() else []

    def chain(self, status=fleet.DONE):
        self.a.run("run", "list", "--wait", "--chain", status=status)

    def reason(self, job):
        return self.a.runs(job)[0]["reason_code"]

    def test_a_corrected_label_starts_the_waiting_items(self):
        self.a.run("label", "a", "role=big")
        self.define("true", "--where", "role=bgi")
        self.write(["x", "y"])
        self.a.run("run", "list", "--wait")
        self.a.run("set", "work", "--where", "role=big")
        fleet.wait_until(lambda: self.lines("sum") == ["was=x", "was=y"], 30, "the chain run goes on")
        self.assertEqual(self.lines("starts"), ["x", "y"])

    def test_definitions(self):
        self.define("true", "--each-max", "7")
        self.assertEqual([job["each"] for job in self.a.ask("jobs") if job["each"]],
                         [{"job": "main/list", "key": "names", "raw": False, "max": 7}])
        self.a.run("apply", "-", "--dry-run", "--exit-code", stdin=self.a.run("export").stdout)
        for options in (("--shards", "2"), ("--spread", "all"), ("--rolling", "1"), ("--every", "1h"), ("--each", "sum.names"),
                        ("--each", "list"), ("--each-max", "10001"), ("--each-max", "0"), ("--at-most-once",)):
            self.assertNotEqual(self.a.run("set", "work", *options, status=None).returncode, fleet.DONE, options)
        self.a.run("set", "work", "--unset", "each")
        self.assertEqual({job["spread"] for job in self.a.ask("jobs")}, {"one"})

    def test_again_repeats_all_items(self):
        self.define("test ! -e $KATYDID_ITEM.bad")
        self.write(["x", "y"])
        self.chain()
        (self.here / "y.bad").touch()
        self.a.run("retry", "work", "--again", "--chain", status=fleet.FAILED)
        (self.here / "y.bad").unlink()
        self.a.run("retry", "list", "--chain")
        self.assertEqual((self.lines("starts"), len(self.a.ended("sum", "ok"))), (list("xxyyy"), 2))

    def test_lists_that_start_no_task(self):
        self.define("true", "--each-max", "2")
        self.write([])
        self.chain()
        self.assertTrue((self.here / "sum").exists())
        for text, job, reason in (("names=2\n", "work", "list_missing"), ("names<<E\na\nb\nc\nE\n", "work", "list_too_long"),
                                  ("names<<E\na\n", "list", "list_malformed"),
                                  ("names<<E\n" + "a\n" * 600000 + "E\n", "list", "lists_too_large")):
            (self.here / "output").write_text(text)
            self.chain(fleet.FAILED)
            self.assertEqual(self.reason(job), reason)
        self.a.run("run", "work", "--wait", status=fleet.FAILED)
        self.assertEqual((self.reason("work"), self.lines("starts")), ("list_without_upstream", []))

    def test_fetch_passes_over_no_run_with_an_empty_list(self):
        self.define("echo file >out", "--collect", "out")
        for items, status in (["monday"], fleet.DONE), ([], fleet.NOT_FOUND):
            self.write(items)
            self.chain()
            self.a.run("fetch", "work", str(self.here / f"got{status}"), status=status)

    def test_an_item_leads_no_pattern_out_of_its_folder(self):
        (self.here / "reports").mkdir()
        (self.here / "reports/good").write_text("wanted\n")
        pathlib.Path(self.fleet.path("private")).write_text("marker\n")
        self.define("true", "--collect", f"{self.here}/reports/$KATYDID_ITEM", "--collect", "$KATYDID_ITEM")
        (self.here / "reports/.hidden").write_text("marker\n")
        self.write(["./good", ".", ".hidden", "../../private", self.fleet.path("private")])
        self.a.run("set", "sum", "--outcome", "any")
        self.chain(fleet.FAILED)
        self.a.run("retry", "sum", "--wait")  # with the files that were collected
        self.assertEqual([word for word in (self.here / "sum").read_text().split() if "=" not in word], ["wanted"])
        self.assertEqual([task["outcome"] for task in self.a.runs("work")[0]["tasks"]], ["ok"] + ["failed"] * 4)
        self.assertIn("names a parent folder", self.a.run("runs", "work", "--json").stdout)

    def test_retry_repeats_only_failed_items_and_keeps_values_and_files(self):
        self.define('echo file >out$KATYDID_SHARD; test "$KATYDID_ITEM" != bad -o -e fixed', "--collect", "out$KATYDID_SHARD")
        items = ["$(echo marker) x", "bad", "good"]
        self.write(items)
        self.chain(fleet.FAILED)
        self.assertEqual([task["outcome"] for task in self.a.runs("work")[0]["tasks"]], ["denied", "failed", "ok"])
        key = self.a.operator("ann", "--namespace", "main", "--action", "trigger", *fleet.USER)
        self.assertIn("define", self.a.run("retry", "work", "--operator", key, status=None).stderr)
        self.a.run("set", "work", "--each", "list.names:raw")
        self.a.run("retry", "work", "--wait", status=fleet.FAILED)
        (self.here / "fixed").touch()
        self.a.run("retry", "work", "--wait", "--chain")
        self.assertEqual(self.lines("starts"), sorted(items + ["bad"] * 2))
        self.assertEqual(self.lines("sum"), ["file"] * 3 + [f"was={item}" for item in items])

    @suite.slow
    def test_cancelled_round_keeps_its_values(self):
        self.define("test ! -e slow-$KATYDID_ITEM || sleep 600; test -e fixed && echo fixed=1 >>$KATYDID_OUTPUT")
        self.write("ab")
        self.chain(fleet.FAILED)
        (self.here / "fixed").touch()
        (self.here / "slow-b").touch()
        self.a.run("retry", "work")
        fleet.wait_until(lambda: self.a.runs("work")[0]["tasks"][0]["outcome"] == "ok", 60, "item a is repaired")
        self.a.run("cancel", "work")
        fleet.wait_until(lambda: self.a.ended("work"), 60, "the round has ended")
        (self.here / "slow-b").unlink()
        self.a.run("retry", "work", "--wait", "--chain")
        self.assertEqual((self.lines("sum"), self.lines("starts").count("a")), (["fixed=1"] * 2 + ["was=a", "was=b"], 2))

    def test_secret_is_masked_in_a_large_list(self):
        self.define("true")
        self.a.run("secret", "set", "TOKEN", stdin="marker-of-a-secret")
        self.a.run("set", "list", "--secret", "TOKEN")
        self.a.run("set", "work", "--each", "list.names:raw")
        self.write(["x" * 900] * 5 + ["marker-of-a-secret"])
        self.chain()
        self.assertEqual(self.lines("starts"), ["***"] + ["x" * 900] * 5)

    @suite.slow
    def test_list_survives_a_restart_of_the_network_process(self):
        self.define("true")
        self.write(["one"])
        self.a.run("set", "list", "--shell", f"cat output >>$KATYDID_OUTPUT; kill -9 {self.a.network_process()}")
        self.a.run("run", "list", status=None)
        fleet.wait_until(lambda: self.lines("sum") == ["was=one"], 60, "the chain has ended")

    @suite.slow
    def test_owner_dies_and_many_items_are_retried(self):
        b, c = self.join("b"), self.join("c")
        self.define("until [ $KATYDID_SHARD -lt 300 -o -e gate ]; do sleep 0.5; done; test $((KATYDID_SHARD % 256)) != 0 -o -e fixed",
                    "--not-node", "a")
        items = [f"photos/{n:0100}.jpg" for n in range(700)]
        self.write(items)
        self.a.run("run", "list")
        # After a stall, later tasks can take all slots before the earlier ones have started.
        fleet.wait_until(lambda: set(self.lines("starts")) & set(items[300:]), 60, "the tasks reach the gate")
        owner = self.fleet.node(self.a.ask("owner", "work")["owner"])
        # A task whose result dies with the owner runs again, so those that have ended must have reached the other node.
        ended = fleet.wait_until(lambda: [items[task["shard"]] for task in self.a.runs("work", status=None)[0]["tasks"]
                                          if task["outcome"] == "ok"], 60, "some have ended")
        written = fleet.wait_until(lambda: stored_ids(owner), 60, "the owner's records are read")
        fleet.wait_until(lambda: written <= stored_ids(c if owner is b else b), 60, "they are replicated")
        started = collections.Counter(self.lines("starts"))
        owner.kill()
        (self.here / "gate").touch()
        fleet.wait_until(lambda: self.a.runs("work", status=None)[0]["outcome"], 120, "the run has failed")
        before = collections.Counter(self.lines("starts"))
        self.assertEqual((sorted(before), {before[item] - started[item] for item in ended}), (items, {0}))
        (self.here / "fixed").touch()
        self.a.run("retry", "work", "--wait", "--chain")
        self.assertEqual(sorted((collections.Counter(self.lines("starts")) - before).elements()), items[::256])
        self.assertEqual(self.lines("sum"), [f"was={item}" for item in items])

    @suite.slow
    @released.may_join
    def test_worker_takes_part_and_old_node_does_not(self):
        old = self.join("old", binary=released.binary(released.PREVIOUS))
        self.join("w", "--worker")
        self.define("true", "--workers")
        self.a.add("later", "--node", "old", "--after", "work", "--", "true")
        self.write(range(300))
        self.chain()
        self.assertEqual({task["node"] for task in self.a.runs("work")[0]["tasks"]}, {"a", "w"})
        self.assertEqual((len(self.lines("starts")), len(self.lines("sum")), len(old.ended("later"))), (300, 300, 1))


if __name__ == "__main__":
    fleet_case.main()
