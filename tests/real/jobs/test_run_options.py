# test_run_options.py - manual runs with overridden arguments or variables, or on a chosen node.
import fleet
import fleet_case


class RunOverrides(fleet_case.FleetCase):
    def refused(self, node, words, *arguments, status=fleet.FAILED):
        output = node.run(*arguments, status=status).stderr
        self.assertIn(words, output)
        self.assertEqual(len(output.splitlines()), 1, output)

    def written(self):
        try:
            with open(self.fleet.path("out")) as file:
                return file.read().splitlines()
        except FileNotFoundError:
            return []

    def test_overrides_apply_to_one_run_and_its_retries(self):
        one = self.fleet.first_node()
        one.add("plain", "--at", "in 5h", "--", "sh", "-c", "exit 1")
        one.run("run", "plain", "--wait", "--", "-c", "exit 0")
        one.run("run", "plain", "--wait", status=fleet.FAILED)
        one.run("run", "plain", "--wait", "--env", "A=1", status=fleet.FAILED)
        one.run("run", "plain", "--wait", "--")

        text = f'echo "$#|$1|$MODE|$KEPT" >> {self.fleet.path("out")}; [ $KATYDID_ATTEMPT = 2 ]'
        one.add("shell", "--at", "in 5h", "--env", "MODE=usual", "--env", "KEPT=yes", "--retry", "1",
                "--retry-delay", "1s", "--shell", text)
        one.run("run", "shell", "--env", "MODE=s3=cret", "--", "a $b", "--wait")
        fleet.wait_until(lambda: one.ended("shell", "ok"), 20, "the second attempt succeeds")
        self.assertEqual(self.written(), ["2|a $b|s3=cret|yes"] * 2)
        why = one.run("why", "shell").stdout
        self.assertRegex(why, r"manual run requested by \S+; variables: MODE; arguments: 'a \$b' --wait\n")
        self.assertEqual(why.count("manual run requested by"), 1)
        self.assertNotIn("cret", why)
        one.run("run", "shell")
        self.assertEqual(fleet.wait_until(lambda: self.written()[2:], 20, "the job runs without overrides")[0], "0||usual|yes")

    def test_forbidden_override_is_refused_in_one_line(self):
        one = self.fleet.first_node()
        one.add("job", "--at", "in 5h", "--", "true")
        key = one.operator("carol", "--action", "trigger")
        self.refused(one, "not include the action `define`", "--operator", key, "run", "job", "--", "x")
        self.refused(one, "not include the action `define`", "--operator", key, "run", "job", "--env", "LD_PRELOAD=x")
        one.run("--operator", key, "run", "job", "--wait")
        for words, *options in (("KATYDID_", "--env", "KATYDID_JOB=x"), ("NAME=VALUE", "--env", "A"),
                                ("twice", "--env", "A=1", "--env", "A=2"), ("at most 4096", "--", "x" * 4097),
                                ("at most 64", "--", *"x" * 65), ("at most 32", *(f"--env=V{i}=1" for i in range(33))),
                                ("--from", "--from", "2h", "--until", "1h", "--", "x")):
            self.refused(one, words, "run", "job", *options, status=fleet.USAGE)
        self.assertEqual(len(one.runs("job")), 1)
        one.run("run", "job", "--wait", "--", "\u00e4" * 2048)
        self.assertRegex(one.run("why", "job").stdout, "\u00e4\\.\\.\\.\n")

    def test_manual_run_on_a_chosen_node(self):
        one = self.fleet.first_node()
        two = self.fleet.join("two", one)
        fleet.wait_until(lambda: one.status()["members"]["alive"] == 2, 30, "two is online")
        text = f'echo $KATYDID_NODE $1 >> {self.fleet.path("out")}'
        one.add("each", "--at", "in 5h", "--spread", "all", "--shell", text)
        one.add("pinned", "--at", "in 5h", "--node", "two", "--shell", text)
        one.add("far", "--at", "in 5h", "--spread", "all", "--where", "site=far", "--", "true")
        one.run("run", "each", "--on", "two", "--wait", "--", "a")
        two.run("run", "each", "--on", "one", "--wait", "--", "b")
        one.run("run", "pinned", "--on", "two", "--wait", "--", "c")
        self.assertEqual(self.written(), ["two a", "one b", "two c"])
        self.refused(one, "is pinned to two", "run", "pinned", "--on", "one")
        self.refused(one, "lacks labels", "run", "far", "--on", "two")
        self.refused(one, "no node named three", "run", "each", "--on", "three", status=fleet.NOT_FOUND)


if __name__ == "__main__":
    fleet_case.main()
