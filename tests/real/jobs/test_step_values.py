# test_step_values.py - values pass from $KATYDID_OUTPUT to the inputs of downstream jobs; the default rate;
# `emit --wait` and `run --data`.
import os
import signal

import fleet
import fleet_case
import needs

NEVER = ("--at", "in 5h")


class StepValues(fleet_case.FleetCase):
    def written(self, name="out"):
        try:
            with open(self.fleet.path(name)) as file:
                return file.read().splitlines()
        except FileNotFoundError:
            return []

    def note(self, text, name="out"):
        return ("--shell", f'echo "{text}" >> {self.fleet.path(name)}')

    def last(self, node, job):
        row = fleet.wait_until(lambda: node.ended(job), 30, f"{job} has ended")[0]
        return row["outcome"], row["reason_code"]

    def test_bad_values_get_one_outcome(self):
        one = self.fleet.first_node()
        for job, text, code in (("large", "yes a=1 | head -c 1000000", "values_too_large"),
                                ("malformed", "echo a=1; echo word", "values_malformed")):
            one.add(job, *NEVER, "--success-pattern", "done", "--shell", f"({text}) > $KATYDID_OUTPUT; echo done")
            self.assertEqual(one.ask("run", job, "--wait", status=fleet.FAILED)["reason_code"], code)
        one.add("up", *NEVER, "--shell", "echo 'text=$(id) -x' >> $KATYDID_OUTPUT")
        one.add("missing", "--after", "up", "--input", "V=up.other", *self.note("missing $V"))
        one.add("special", "--after", "up", "--input", "V=up.text", *self.note("special $V"))
        one.add("raw", "--after", "up", "--input", "V=up.text:raw", "--input", "W=up.other", "--env", "W=default",
                *self.note("$V $W"))
        one.run("run", "up", "--wait")
        self.assertEqual([self.last(one, job) for job in ("missing", "special")],
                         [("denied", "input_missing"), ("denied", "input_not_plain")])
        self.assertEqual(self.last(one, "raw")[0], "ok")
        self.assertEqual(one.ask("run", "missing", "--wait", status=fleet.FAILED)["reason_code"], "input_without_upstream")
        one.run("run", "missing", "--wait", "--env", "V=given")
        self.assertEqual(self.written(), ["$(id) -x default", "missing given"])

        for value, words in (("V=other.key", "not an upstream job"), ("V=up", "JOB.KEY"), ("KATYDID_V=up.a", "KATYDID_")):
            self.assertIn(words, one.run("set", "raw", "--input", value, status=fleet.USAGE).stderr)
        one.run("set", "raw", "--unset", "input.W")
        exported = one.run("export").stdout
        self.assertRegex(exported, r"input:\s+V: .?up.text:raw.?\n    [a-z]")
        self.assertNotRegex(one.run("apply", "-", stdin=exported).stdout, "(?m)^changed")

    def test_why_says_that_it_leaves_out_values(self):
        one = self.fleet.first_node()
        one.add("wide", *NEVER, "--shards", "17", "--shell", "echo n=$KATYDID_SHARD > $KATYDID_OUTPUT")
        one.run("run", "wide", "--wait")
        self.assertIn("only for the first 16 tasks", one.run("why", "wide").stderr)

    def test_values_reach_a_join_across_retries_and_nodes(self):
        one = self.fleet.first_node()
        self.fleet.join("two", one)
        fleet.wait_until(lambda: one.status()["members"]["alive"] == 2, 30, "two is online")
        one.add("start", *NEVER, "--", "true")
        one.add("a", "--after", "start", "--node", "two", "--retry", "1", "--shell",
                "echo try$KATYDID_ATTEMPT=x >> $KATYDID_OUTPUT; echo n=$KATYDID_ATTEMPT >> $KATYDID_OUTPUT; "
                "[ $KATYDID_ATTEMPT = 2 ]")
        one.add("b", "--after", "start", "--node", "one", "--shell", "echo n=b > $KATYDID_OUTPUT")
        one.add("join", "--after", "a", "--after", "b", "--input", "A=a.n", "--input", "B=b.n", "--input", "OLD=a.try1",
                "--env", "OLD=none", "--spread", "2", *self.note("$A $B $OLD $KATYDID_NODE"))
        one.run("run", "start")
        fleet.wait_until(lambda: len(self.written()) == 2, 60, "the join has run on both nodes")
        self.assertEqual(sorted(self.written()), ["2 b none one", "2 b none two"])

    def test_many_full_outputs_at_once_are_all_stored(self):
        one = self.fleet.first_node()
        user = ("--user", "nobody", "--directory", "/") if os.geteuid() == 0 else ()
        one.run("add", "wide", *NEVER, "--shards", "40", *user, "--shell", "printf 'a=%04093d\\n' 0 > $KATYDID_OUTPUT")
        self.assertEqual(one.ask("run", "wide", "--wait")["outcome"], "ok")

    def values_of(self, node, job, script, *options):
        node.run("add", job, *NEVER, "--directory", "/", *(options or fleet.USER), "--shell", "set -e; F=$KATYDID_OUTPUT; " + script)
        node.run("run", job, "--wait")
        return {row["name"]: row["value"] for row in node.ask("why", job)["outputs"]}

    @needs.file("/dev/shm")
    def test_the_file_needs_no_descriptor_and_ends_with_the_run(self):
        one = self.fleet.first_node()
        values = self.values_of(one, "edit", """echo path=$F >> $F; bash -c 'echo a=1 >&100; exec 100>&-; echo b=2 >> $0' $F
                                                sed -i.old s/^b=2/b=3/ $F""")
        self.assertFalse(os.path.exists(os.path.dirname(values.pop("path"))))
        self.assertEqual(values, {"a": "1", "b": "3"})
        for job, script in ("link", "echo a=2 > $F.2; ln -sf $F.2 $F"), ("fifo", "rm $F; mkfifo $F"), ("kept", "sleep 5 &"):
            self.assertEqual(self.values_of(one, job, f"echo a=1 > $F; {script}", *fleet.USER, "--background", "keep"), {"a": "1"})

    @needs.mounts
    def test_another_user_can_only_write_the_file_and_needs_no_dev_shm(self):
        one = self.fleet.first_node()
        script = "echo a=1 > $F; if rm -f $F || touch $F.2; then exit 1; fi"
        self.assertEqual(self.values_of(one, "usual", script + "; test $(stat -c %u $F) != 0", "--user", "nobody"), {"a": "1"})
        prefix = one.prefix
        for job, setup in ("missing", "-o ro"), ("full", "-o size=1 && echo > /dev/shm/full"), ("tight", "-o size=1"), ("filled", "-o size=8M"):
            one.stop()
            one.prefix = [*prefix, "unshare", "--mount", "sh", "-c", f'mount -t tmpfs tmpfs /dev/shm {setup} && exec "$@"', "sh"]
            one.start()
            self.assertEqual(self.values_of(one, job, script, "--user", "nobody"), {"a": "1"})
            self.values_of(one, f"{job}-list", "(echo 'l<<END'; seq 3000; echo END) >> $F")
        self.assertEqual(self.values_of(one, "late", "cat /dev/zero > /dev/shm/full || echo a=1 >> $F"), {"a": "1"})

    def test_quiet_frequent_job_passes_each_value(self):
        one = self.fleet.first_node()
        one.add("down", "--after", "tick", "--input", "DUE=tick.due", *self.note("$DUE $KATYDID_UPSTREAM_DUE"))
        one.add("tick", "--every", "1s", "--shell", "echo due=$KATYDID_DUE > $KATYDID_OUTPUT")
        fleet.wait_until(lambda: len(self.written()) >= 3, 30, "three values have passed")
        for line in self.written()[:3]:
            self.assertEqual(*line.split())

    def test_values_survive_a_hot_upgrade_and_the_network_process(self):
        one = self.fleet.first_node()
        go = self.fleet.path("go")
        one.add("up", *NEVER, "--shell", f"echo a=before >> $KATYDID_OUTPUT; touch {go}.started; "
                f"until [ -e {go} ]; do sleep 0.1; done; echo b=after >> $KATYDID_OUTPUT; touch {go}.ended")
        one.add("down", "--after", "up", "--input", "A=up.a", "--input", "B=up.b", *self.note("$A $B"))
        one.run("run", "up")
        fleet.wait_until(lambda: os.path.exists(go + ".started"), 30, "up has started")
        one.run("restart")
        network = one.network_process()
        os.kill(network, signal.SIGSTOP)
        open(go, "w").close()
        fleet.wait_until(lambda: os.path.exists(go + ".ended"), 30, "up has ended")
        os.kill(network, signal.SIGKILL)
        self.assertEqual(fleet.wait_until(self.written, 60, "down has run"), ["before after"])

    def test_dependent_jobs_get_no_rate_and_a_low_one_is_warned_of(self):
        one = self.fleet.first_node()
        one.add("fetch", "--every", "1h", "--catch-up", "all:7d", "--", "true")
        one.add("load", "--after", "fetch", "--", "true")
        self.assertNotIn("rate:", one.run("export").stdout)
        jobs = ("katydid: 1\njobs:\n  a: {after: b, shell: x}\n  b: {after: c, shell: x}\n"
                "  c: {every: 1m, shell: x}\n  d: {after: c, rate: 5, shell: x}\n")
        self.assertIn("the rate of d is 5", one.run("apply", "-", *fleet.USER, stdin=jobs).stderr)
        self.assertEqual(one.run("export").stdout.count("rate:"), 1)
        self.assertIn("4 unchanged", one.run("apply", "-", *fleet.USER, stdin=jobs).stdout)
        self.assertIn("--rate: ", one.run("set", "load", "--rate", "0", status=fleet.USAGE).stderr)
        self.assertIn("requires an event", one.run("set", "fetch", "--rate", "1", status=fleet.USAGE).stderr)

    def test_emit_waits_for_every_job_that_listens(self):
        one = self.fleet.first_node()
        self.assertIn("no job listens", one.run("emit", "deploy", "--wait", status=fleet.FAILED).stderr)
        one.add("slow", "--event", "deploy", "--retry", "1", "--shell", "sleep 0.3; [ $KATYDID_ATTEMPT = 2 ]")
        one.add("each", "--event", "dep*", "--spread", "all", "--quiet-for", "1s", "--", "true")
        one.add("nodes-only", "--event", "deploy", "--event-from", "nodes", "--", "false")
        one.add("rare", "--event", "deploy", "--throttle", "1h", "--", "true")
        self.assertIn("listens for the event dpeloy", one.run("emit", "dpeloy").stderr)
        one.add("other", "--event", "ping", "--", "true")
        self.assertEqual(one.run("emit", "ping").stderr, "")
        self.assertIn("slow: ok", one.run("emit", "deploy", "--wait").stdout)
        one.add("bad", "--event", "deploy", "--", "false")
        runs = one.ask("emit", "deploy", "--wait", status=fleet.FAILED)["runs"]
        self.assertEqual({run["name"]: run["outcome"] for run in runs},
                         {"slow": "ok", "each": "ok", "rare": "skipped", "bad": "failed"})

    def test_manual_run_passes_data_like_an_event(self):
        one = self.fleet.first_node()
        one.add("variable", "--event", "deploy", *self.note("$KATYDID_EVENT_DATA"))
        one.add("input", "--event", "deploy", "--stdin", "event", *self.note("$(cat)"))
        one.add("plain", *NEVER, "--", "true")
        one.run("run", "variable", "--data", "v1", "--wait")
        one.run("run", "input", "--data", "v2", "--wait")
        self.assertEqual(self.written(), ["v1", "v2"])
        self.assertIn("no event trigger", one.run("run", "plain", "--data", "x", status=fleet.USAGE).stderr)
        self.assertIn("4096", one.run("run", "input", "--data", "x" * 4097, status=fleet.USAGE).stderr)
        key = one.operator("carol", "--action", "trigger")
        self.assertIn("`define`", one.run("--operator", key, "run", "input", "--data", "x", status=fleet.FAILED).stderr)


if __name__ == "__main__":
    fleet_case.main()
