# test_env_file.py - `--env-file` is read on the node with the job's permissions; hints about passwords in definitions.
import os

import fleet
import fleet_case
import needs

NEVER = ("--every", "3000d")


class EnvFile(fleet_case.FleetCase):
    def write(self, name, text, mode=0o600):
        with open(self.fleet.path(name), "w", encoding="utf-8") as file:
            file.write(text)
        os.chmod(self.fleet.path(name), mode)
        return self.fleet.path(name)

    def code(self, node, job, *options):
        node.run("run", job, "--wait", *options, status=None)
        row = node.runs(job)[0]
        self.assertNotIn("hunter2", str(row))
        return "ok" if row["outcome"] == "ok" else row["reason_code"]

    def test_the_file_is_read_at_each_start(self):
        node = self.fleet.first_node()
        self.write("check", '#!/bin/sh\n[ "$WORD $MINE" = "$1" ]\n', 0o700)
        path = self.write("env", f"WORD='$(id)'\nMINE=file\nPATH={self.fleet.folder}\n")
        node.add("job", *NEVER, "--env-file", path, "--env", "MINE=job", "--when", 'command=[ -n "$WORD" ]',
                 "--", "check", "$(id) job")
        self.assertEqual(self.code(node, "job"), "ok")
        self.assertEqual(self.code(node, "job", "--env", "WORD=other"), "exit")
        node.run("set", "job", "--unset", "when")
        for text, code in (("WORD=1\nhunter2\n", "env_file_malformed"), ("A=" + "x" * 70000, "env_file_too_large"),
                           ("KATYDID_RUN=hunter2", "env_file_reserved")):
            self.write("env", text)
            self.assertEqual(self.code(node, "job"), code)
        os.remove(path)
        self.assertIn("there is no env file", node.run("set", "job", "--note", "gone").stderr)
        self.assertEqual(self.code(node, "job"), "env_file_error")
        os.mkfifo(path)
        self.assertEqual(self.code(node, "job"), "env_file_not_regular")
        node.run("set", "job", "--env-file", "/proc/self/maps")
        self.assertIn(self.code(node, "job"), ("env_file_not_regular", "env_file_error"))

    @needs.root
    def test_the_file_is_read_as_the_user_of_the_job(self):
        node = self.fleet.first_node()
        os.chmod(self.fleet.folder, 0o755)
        path = self.write("env", "WORD=hunter2\n")
        node.run("add", "job", *NEVER, "--user", "nobody", "--env-file", path, "--shell", '[ -n "$WORD" ]')
        self.assertEqual(self.code(node, "job"), "env_file_error")
        os.chmod(path, 0o644)
        self.assertEqual(self.code(node, "job"), "ok")

    def test_the_policy_sees_each_variable(self):
        node = self.fleet.node("one")
        node.init()
        node.start("--policy", self.write("policy", "allow command /bin/true\ndeny command *\nallow env LEVEL\n"))
        node.add("job", *NEVER, "--env-file", self.write("env", "LEVEL=1\n"), "--", "/bin/true")
        self.assertEqual(self.code(node, "job"), "ok")
        self.write("env", "LEVEL=1\nBASH_ENV=hunter2\n")
        self.assertEqual(self.code(node, "job"), "env_file_denied")
        node.run("set", "job", "--unset", "env-file", "--secret", "LD_PRELOAD")
        self.assertEqual(self.code(node, "job"), "policy_setting_not_allowed")

    def test_passwords_in_definitions_get_a_hint(self):
        node = self.fleet.first_node()
        quiet = node.run("add", "job", *NEVER, *fleet.USER, "--env", "DB_PASSWORD_FILE=/x", "--shell",
                         'true --password-file /x --token="$TOKEN" /etc/passwd')
        self.assertNotIn("secret set", quiet.stderr)
        job_file = "katydid: 1\njobs:\n  lab/a: {every: 1h, user: nobody, run: ['true'], env: {API_TOKEN: hunter2}}\n"
        crontab = self.write("crontab", "DB_PASSWORD=hunter2\n0 3 * * * true\n")
        for answer, words in ((node.run("set", "job", "--shell", "true --password hunter2"), "secret set NAME"),
                              (node.run("set", "job", "--env", "PGPASSWORD=hunter2"), "secret set PGPASSWORD"),
                              (node.run("apply", "-", stdin=job_file), "secret set lab/API_TOKEN"),
                              (node.run("import", "crontab", crontab, *fleet.USER), "secret set DB_PASSWORD")):
            self.assertIn(words, " ".join(answer.stderr.split()))


if __name__ == "__main__":
    fleet_case.main()
