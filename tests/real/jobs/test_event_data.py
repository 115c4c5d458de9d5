# test_event_data.py - the data of events, requests, webhooks and lines on its way to the command, `why` and `retry`.
import concurrent.futures
import hashlib
import http.client
import os
import pathlib
import subprocess
import urllib.parse

import fleet
import fleet_case

MIB, VARIABLE_MAX = 1024 * 1024, 131_052


def digest(data):
    return hashlib.sha256(data).hexdigest()


class EventData(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()
        self.witness, self.broken = pathlib.Path(self.fleet.path("witness")), pathlib.Path(self.fleet.path("broken"))
        self.witness.touch()

    def add(self, *options):
        self.one.add("job", *options, "--shell", f'echo $(sha256sum < "$KATYDID_EVENT_FILE" | cut -c-64) ${{#KATYDID_EVENT_DATA}} '
                                                 f'$(wc -c) $KATYDID_NODE >> {self.witness}; test ! -e {self.broken}')

    def seen(self, count):
        """Waits for that many runs and rounds. Returns for each the file's hash, the sizes of variable and stdin, and the node."""
        fleet.wait_until(lambda: sum(row["round"] for row in self.one.ended("job")) >= count, 60, "the runs end")
        return self.witness.read_text().splitlines()

    def post(self, url, body):
        parts = urllib.parse.urlsplit(url)
        connection = http.client.HTTPConnection(parts.netloc, timeout=60 * fleet.PATIENCE)
        self.addCleanup(connection.close)
        connection.request("POST", parts.path, body)
        self.assertEqual(connection.getresponse().status, 202)

    def data(self, node, *options):
        return subprocess.run(node.command("why", "job", "--data", *options), stdout=subprocess.PIPE, env=self.fleet.environment,
                              timeout=120 * fleet.PATIENCE, check=True).stdout

    def test_status_reports_events_whose_command_never_started(self):
        def emit(count):
            self.one.run("emit", "go")
            self.seen(count)

        self.add("--event", "go")
        self.broken.touch()
        emit(1)  # this command fails, but is not dropped
        for count, remedy in (2, "retry"), (5, "cancel"):
            self.one.run("set", "job", "--", str(self.witness))  # not executable
            emit(count)
            run = self.one.runs("job")[0]["run"]
            self.one.run("set", "job", "--", "true")
            emit(count + 1)
            self.assertEqual(self.one.job_findings(), ["finding_requests_dropped"])
            self.assertIn("dropped", [finding["kind"] for finding in self.one.ask("doctor", status=fleet.FAILED)["findings"]])
            self.one.run(remedy, *((run, "--wait") if remedy == "retry" else ("job", "--dropped")))
            fleet.wait_until(lambda: not self.one.job_findings(), 60, f"{remedy} clears the report")

    def test_events_and_requests(self):
        self.add("--event", "go")
        text = "a\033[2J\nb" + "c" * 400
        self.one.run("emit", "go", "--data", text, "--wait")
        [first] = self.one.runs("job")
        self.assertRegex(self.one.run("why", "job").stdout, r"\ndata: a\\x1b\[2J\\nbc{293}\.\.\. \(407 bytes")
        self.one.run("run", "job", "--data", "by hand", "--wait")
        self.assertEqual(self.one.ask("why", "job")["data"], {"size_bytes": 7, "text": "by hand", "truncated": False, "problem": None})
        self.one.run("emit", "go", "--wait")
        self.assertIsNone(self.one.ask("why", "job")["data"])
        self.assertEqual(self.seen(3), [f"{digest(data.encode())} {len(data)} 0 one" for data in (text, "by hand", "")])
        self.assertEqual(self.data(self.one, "--run", first["run"][:8]), text.encode())

    def test_the_file_is_private_and_ends_with_the_run(self):
        user = ("--user", "nobody") if os.geteuid() == 0 else fleet.USER
        self.one.run("add", "job", *user, "--event", "go", "--when", 'command=grep -q x "$KATYDID_EVENT_FILE"',
                     "--shell", 'stat -L -c "%a %u $(id -u) %n" "$KATYDID_EVENT_FILE"')
        self.one.run("run", "job", "--data", "x", "--wait")
        mode, owner, user, path = self.one.run("logs", "job", "--raw").stdout.split()
        self.assertEqual((mode, owner, os.path.exists(path)), ("400", user, False))

    def test_payloads_reach_a_worker_and_are_repeated(self):
        self.fleet.join("edge", self.one, "--worker")
        self.add("--node", "edge")
        [url] = self.one.run("hook", "add", "job", "--gateway", "one").stdout.split()
        fits, noise = b"x" * VARIABLE_MAX, os.urandom(MIB)
        self.post(url, fits)
        self.post(url, fits + b"x")
        self.assertEqual(self.seen(2), [f"{digest(fits)} {VARIABLE_MAX} 0 edge", f"{digest(fits + b'x')} 0 0 edge"])
        self.one.run("set", "job", "--stdin", "event")
        self.broken.touch()
        self.post(url, noise)
        self.seen(3)
        two = self.fleet.join("two", self.one)
        fleet.wait_until(lambda: len(two.ended("job")) == 3, 60, "the new node sees the runs")
        self.assertEqual(digest(self.data(two)), digest(noise))
        self.one.run("retry", "job", "--wait", status=1)
        self.broken.unlink()
        self.one.run("retry", "job", "--wait")
        self.assertEqual(self.seen(5)[3:], [f"{digest(noise)} 0 {MIB} edge"] * 2)
        self.assertEqual(digest(self.data(self.one)), digest(noise))

    def test_one_run_of_a_burst_is_repeated_until_its_data_is_lost(self):
        self.add("--concurrency", "8")
        [url] = self.one.run("hook", "add", "job").stdout.split()
        bodies = [b"%08d" % number * 1000 for number in range(60)]
        self.broken.touch()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda body: self.post(url, body), bodies))
        self.assertCountEqual(self.seen(60), [f"{digest(body)} 8000 0 one" for body in bodies])
        self.broken.unlink()
        runs = [row["run"] for row in self.one.ended("job")[-6:]]
        data = [self.data(self.one, "--run", run) for run in runs]
        self.assertEqual(len(set(data)), len(runs))
        self.one.run("retry", runs[0], "--wait")
        self.assertEqual(self.seen(61)[-1], f"{digest(data[0])} 8000 0 one")
        for pack in pathlib.Path(self.one.directory).glob("net/content-*"):
            pack.write_bytes(b"")
        self.assertIn("no node has the data", self.one.run("retry", runs[1], status=1).stderr)
        self.assertIn("no node has the data", self.one.ask("why", "job")["data"]["problem"])

    def test_a_line_is_repeated_on_its_node(self):
        self.fleet.join("two", self.one)
        self.broken.touch()
        self.add("--spread", "all", "--stream", "test $KATYDID_NODE = two && printf '%09000d\\n' 0; exec sleep 600")
        self.seen(1)
        self.assertEqual(self.data(self.one), b"0" * 9000)
        self.broken.unlink()
        self.one.run("retry", "job", "--wait")
        self.assertEqual(self.seen(2), [f"{digest(b'0' * 9000)} 9000 0 two"] * 2)


if __name__ == "__main__":
    fleet_case.main()
