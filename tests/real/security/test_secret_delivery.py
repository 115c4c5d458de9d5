# test_secret_delivery.py - commands get their secrets as variables and files, and nobody else gets them that way.
import http.server
import os
import subprocess
import threading

import fleet
import fleet_case
import needs

NEVER = ("--every", "3000d")
VALUE = "correct-horse-battery"
# Prints the file through a child that inherits no descriptors, then tries to write to it.
READER = """
import os, subprocess
path = os.environ["WORD_FILE"]
print(subprocess.check_output(["cat", path], text=True)[::-1], os.environ["WORD"][::-1], oct(os.stat(path).st_mode))
try:
    os.write(os.open(path, os.O_WRONLY), b"x")
except PermissionError:
    print("read-only")
"""


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.paths.append(self.path)
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


class Delivery(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()
        self.node.run("secret", "set", "WORD", stdin=VALUE)

    def output(self, job, *options):
        self.node.run("run", job, "--wait", *options)
        return self.node.run("logs", job).stdout

    def denial(self, job, *options):
        self.node.run("run", job, "--wait", *options, status=fleet.FAILED)
        row = self.node.runs(job)[0]
        self.assertEqual(row["outcome"], "denied")
        return row["reason_code"], row["reason"]

    def test_a_command_and_its_children_get_the_value(self):
        node, user = self.node, "nobody" if os.geteuid() == 0 else fleet.LOGIN
        node.run("add", "job", *NEVER, "--user", user, "--secret", "WORD", "--secret-file", "WORD",
                 "--when", 'command=[ "$WORD" ] && [ "$WORD" = "$(cat $WORD_FILE)" ]', "--", needs.SYSTEM_PYTHON, "-c", READER)
        self.assertEqual(self.output("job"), f"{VALUE[::-1]} {VALUE[::-1]} 0o100400\nread-only\n")
        node.run("secret", "set", "WORD", stdin="rotated")
        node.run("restart")
        self.assertEqual(self.output("job"), "detator detator 0o100400\nread-only\n")
        node.run("set", "job", "--shell", 'echo "<$WORD>"; cat $WORD_FILE')
        self.assertEqual(self.output("job").split(), ["<***>", "***"])
        node.run("set", "job", "--", "/missing/program")
        self.assertEqual(node.ask("run", "job", "--wait", status=fleet.FAILED)["reason_code"], "exec_not_found")

    def test_settings_survive_set_export_and_apply(self):
        node = self.node
        node.add("job", *NEVER, "--secret", "WORD", "--secret", "OLD=WORD", "--", "true")
        node.run("set", "job", "--secret", "NEW=WORD", "--unset", "secret.OLD", "--secret-file", "WORD")
        exported = node.run("export").stdout
        self.assertRegex(exported, r"secrets:\s+NEW: WORD\s+WORD: WORD\s+secret_files:\s+WORD_FILE: WORD\n")
        self.assertNotRegex(node.run("apply", "-", stdin=exported).stdout, "(?m)^changed")
        self.assertIn("WORD_FILE", str(node.ask("show", "job")))
        for words, *options in (("already set", "--env", "WORD=x"), ("VARIABLE=NAME", "--secret", "a-b"),
                                ("KATYDID_", "--secret", "KATYDID_RUN=WORD"), ("not its value", "--secret", "A=hunter 2")):
            error = node.run("set", "job", *options, status=fleet.USAGE).stderr
            self.assertIn(words, " ".join(error.split()))
            self.assertNotIn("hunter", error)

    def test_an_unusable_secret_denies_the_run(self):
        node = self.node
        node.add("lab/job", *NEVER, "--secret", "WORD", "--", "true")
        code, reason = self.denial("lab/job")
        self.assertEqual(code, "secret_unknown")
        self.assertIn("katydid secret set lab/WORD", reason)
        self.assertEqual(" ".join(node.run("status", status=None).stdout.split()).count("secret set lab/WORD"), 1)
        node.run("secret", "set", "lab/WORD", stdin="a\0b")
        self.assertEqual(self.denial("lab/job")[0], "secret_has_zero_byte")
        node.run("set", "lab/job", "--unset", "secret", "--secret-file", "WORD", "--shell", "wc -c < $WORD_FILE")
        self.assertEqual(self.output("lab/job"), "3\n")
        two = self.fleet.join("two", node)
        fleet.wait_until(lambda: node.status()["members"]["alive"] == 2, 30, "two is online")
        node.add("later", *NEVER, "--node", two.name, "--secret", "WORD", "--", "true")
        code, reason = self.denial("later")
        self.assertEqual(code, "secret_not_sealed")
        self.assertIn("katydid secret sync", reason)

    def test_a_command_that_exits_before_its_start_is_reported_is_reaped(self):
        """This race needs a busy machine, and a runner that is woken by something else at the same time."""
        for number in range(25):
            job = f"job{number}"
            self.node.add(job, *NEVER, "--secret", "WORD", "--", "bash", "-c", "true")
            self.denial(job, "--env", "WORD=other")
            key = self.node.operator(f"key{number}", "--namespace", "main", "--action", "trigger")
            self.node.run("--operator", key, "run", job, "--wait")

    def test_a_manual_run_cannot_reach_or_replace_a_secret(self):
        node, stolen = self.node, self.fleet.path("stolen")
        node.add("job", *NEVER, "--secret", "WORD", "--", "bash", "-c", "true")
        self.assertEqual(self.denial("job", "--env", "WORD=other")[0], "secret_overridden")
        key = node.operator("button", "--namespace", "main", "--action", "trigger")
        attacks = (("--env", f"BASH_ENV=$(echo $WORD > {stolen})"), ("--", "-c", f"echo $WORD > {stolen}"))
        node.run("--operator", key, "run", "job", "--wait")
        for attack in attacks:
            self.assertIn("define", node.run("--operator", key, "run", "job", "--wait", *attack, status=None).stderr)
            self.assertFalse(os.path.exists(stolen))
            node.run("run", "job", "--wait", *attack)  # the control: a key with `define` may do it
            os.remove(stolen)

    @needs.root
    def test_another_user_cannot_open_the_file(self):
        self.node.run("add", "job", *NEVER, "--user", "nobody", "--secret-file", "WORD", "--shell",
                      "echo $WORD_FILE; sleep 600")
        self.node.run("run", "job")
        path = fleet.wait_until(lambda: self.node.run("logs", "job", status=None).stdout.strip(), 30, "the job runs")
        for user, group, expected in (("nobody", 65534, VALUE), ("daemon", 65534, "")):
            answer = subprocess.run(["cat", path], user=user, group=group, capture_output=True, text=True, check=False)
            self.assertEqual(answer.stdout, expected)
        self.node.run("cancel", "job")

    @needs.program("restic")
    def test_restic_reads_its_password_from_a_secret_file(self):
        repository = self.fleet.path("repository")
        self.node.add("job", *NEVER, "--secret-file", "RESTIC_PASSWORD_FILE=WORD", "--shell",
                      f'restic --no-cache -r {repository} --password-file "$RESTIC_PASSWORD_FILE" init')
        self.assertIn("created restic repository", self.output("job"))
        subprocess.run(["restic", "--no-cache", "-r", repository, "snapshots"], capture_output=True, check=True,
                       env={**os.environ, "RESTIC_PASSWORD": VALUE})

    @needs.program("curl")
    def test_an_alert_channel_takes_its_address_from_a_secret(self):
        node, web = self.node, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        web.paths = []
        threading.Thread(target=web.serve_forever, args=(0.1,), daemon=True).start()
        self.addCleanup(web.server_close)
        self.addCleanup(web.shutdown)
        node.run("secret", "set", "notify/hook", stdin=f"http://127.0.0.1:{web.server_address[1]}/{VALUE}\n")
        shown = node.run("notify", "add", "phone", "secret:hook").stdout
        shown += node.run("notify", "add", "chat", "slack:secret:notify/hook").stdout
        self.assertEqual(web.paths, [f"/{VALUE}"] * 2)
        shown += node.run("notify").stdout + node.run("show", "notify/phone").stdout
        node.run("set", "notify/phone", "--unset", "retry", "--unset", "retry-on")
        for address, words in (("http://127.0.0.77:1/", "could not connect"), (f"mailto:{VALUE}@a.org", "not allowed")):
            node.run("secret", "set", "notify/hook", stdin=address)
            error = node.run("notify", "test", "phone", status=fleet.FAILED).stderr
            self.assertIn(words, error)
            shown += error + node.run("logs", "notify/phone").stdout
        self.assertNotRegex(shown, rf"{VALUE}|127\.0\.0\.77")


if __name__ == "__main__":
    fleet_case.main()
