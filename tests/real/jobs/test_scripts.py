# test_scripts.py - scripts that are stored in their job: running, round trips, job files, policy and bad input.
import os
import pathlib
import shutil
import subprocess

import fleet
import fleet_case
import needs
import suite

USER = "nobody" if os.geteuid() == 0 else fleet.LOGIN
PRINTS_ITSELF = '#!/bin/cat\n\n# a: "b" \\ é \n\tif x:\n    y\n  \n---\nend'


class Scripts(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.node("one")
        self.node.init()
        self.node.start("--policy", self.write("policy", "deny command /bin/sh -c *forbidden*\n"))

    def write(self, name, text):
        pathlib.Path(self.fleet.path(name)).write_bytes(text.encode())
        os.chmod(self.fleet.path(name), 0o600)
        return self.fleet.path(name)

    def output(self, job, *options):
        self.node.run("run", job, "--wait", *options)
        return self.node.run("logs", job).stdout

    def test_interpreter_arguments_user_and_policy(self):
        node = self.node
        path = self.write("x", '#!/usr/bin/env bash\n[ -O $0 ] || chmod a+w $0 2>&-; (echo >> $0) 2>&- || echo "sealed ${@^^} $(id -un) $(cat)"\n')
        node.run("add", "job", "--user", USER, "--stdin", "input", "--script", path, "--", "a", "b")
        os.unlink(path)
        self.assertEqual(self.output("job"), f"sealed A B {USER} input\n")
        self.assertEqual(self.output("job", "--", "c"), f"sealed C {USER} input\n")
        node.run("set", "job", "--script", "-", stdin=f"#!{needs.SYSTEM_PYTHON} -O \nimport sys\nprint(sys.argv[1:], __debug__)\n")
        self.assertEqual(self.output("job"), "['a', 'b'] False\n")
        for script, code in (("#!/bin/sh -e\necho forbidden\n", "policy_denied"), ("#!/no/such\n", "exec_not_found")):
            node.run("set", "job", "--script", self.write("x", script))
            node.run("run", "job", "--wait", status=fleet.FAILED)
            self.assertEqual(node.runs("job")[0]["reason_code"], code)
        node.run("set", "job", "--", "echo", "plain")
        self.assertEqual(self.output("job"), "plain\n")

    def check_interpreter_that_needs_a_real_file(self, script):
        self.node.add("job", "--time-limit", "1m", "--script", self.write("x", script))
        self.assertEqual(self.output("job"), "42\n")
        self.assertEqual(os.listdir(f"{self.node.directory}/scripts"), [])

    def test_python_with_multiprocessing(self):
        pool = 'import multiprocessing as m\ndef f(): return 42\nif __name__ == "__main__":\n' \
               '    with m.get_context("spawn").Pool(1) as pool: print(pool.apply(f))\n'
        self.check_interpreter_that_needs_a_real_file(f"#!{needs.SYSTEM_PYTHON}\n{pool}")

    @suite.slow
    @needs.program("node")
    def test_node_js(self):
        self.check_interpreter_that_needs_a_real_file(f"#!{shutil.which('node')}\nconsole.log(42)\n")

    @needs.root
    def test_the_file_is_private_and_lasts_as_long_as_its_run(self):
        node, folder = self.node, pathlib.Path(self.node.directory, "scripts")
        node.run("add", "job", "--user", USER, "--on-lost", "report",  # a rerun would have a file of its own
                 "--script", self.write("x", "#!/bin/sh -e\necho $0; exec sleep $1\n"), "--", "0")
        for mode in (0o700, 0o777):  # the user cannot reach the file; anybody could replace it
            os.chmod(self.fleet.folder, mode)
            self.assertEqual(self.output("job"), "/proc/self/fd/99\n")
        os.chmod(self.fleet.folder, 0o711)
        node.run("run", "job", "--", "999")
        [path] = fleet.wait_until(lambda: list(folder.iterdir()), 30, "the run has its file")
        path.with_name("0" * len(path.name)).touch()
        node.run("restart")
        self.assertEqual(list(folder.iterdir()), [path])
        for user, status in ((USER, 0), ("daemon", 1)):
            self.assertEqual(subprocess.run(["cat", path], user=user, capture_output=True, check=False).returncode, status)
        node.kill()
        node.start()
        self.assertEqual(list(folder.iterdir()), [])

    def test_round_trips_keep_every_byte(self):
        node, endings = self.node, ("", "\n", "\n\n\n", "\n\x1b\n")
        jobs = f"katydid: 1\ndefaults: {{user: {USER}}}\njobs:\n"
        for i, ending in enumerate(endings):
            self.write(f"{i}.sh", PRINTS_ITSELF + ending)
            jobs += f"  job{i}: {{script: ./{i}.sh, args: [/dev/null]}}\n"
        node.run("apply", self.write("jobs.yaml", jobs))
        self.assertIn("    script: |\n      #!/bin/cat\n\n      # a:", node.run("show", "job1").stdout)
        exported = node.run("export").stdout
        node.run("apply", "-", stdin=exported)
        self.assertEqual(node.run("export").stdout, exported)
        node.run("set", "job2", "--priority", "1")
        node.prefix = [*node.prefix, "env", "VISUAL=sed -i s/end/fin/"]
        node.run("edit", "job2")
        self.assertEqual(self.output("job2"), PRINTS_ITSELF.replace("end", "fin") + endings[2])
        # The web page sends its YAML on standard input.
        for command in ("check", "apply"):
            refusal = node.run(command, "-", stdin=jobs.replace("./", self.fleet.folder + "/"), status=fleet.FAILED)
            self.assertIn("only a job file on disk", refusal.stderr)

    def test_submit_and_exec(self):
        script = self.write("x", '#!/bin/sh\n[ "$*" = "fixed task" ]\n')
        self.node.run("submit", *fleet.USER, "--wait", "--each-line", self.write("list", "task\n"), "--script", script, "--", "fixed")
        self.node.run("exec", *fleet.USER, "--script", script, "--", "fixed", "task")

    def test_bad_input(self):
        for text, words in (("", "no #! line"), ("echo\n", "no #! line"), ("#!\n", "absolute path"), ("#!/bin/sh\r\n", "dos2unix"),
                            ("#!/bin/sh\n\0", "UTF-8"), ("#!" + "/" * 300, "255"), ("#!/bin/sh\n".ljust(30721), "30 KiB")):
            done = self.node.run("add", "job", *fleet.USER, "--script", self.write("x", text), status=2)
            self.assertIn(words, done.stderr)
        self.node.add("job", "--script", self.write("x", "#!/bin/sh\n".ljust(30713) + "echo ok"))
        self.assertEqual(self.output("job"), "ok\n")


if __name__ == "__main__":
    fleet_case.main()
