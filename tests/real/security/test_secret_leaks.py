# test_secret_leaks.py - searches everything outside the runner's memory for a secret that jobs have printed.
#
# Each search must also find a decoy, which shows that it looks in the right place and can read what is there.
import base64
import http.server
import os
import pathlib
import secrets
import socket
import subprocess
import threading

import fleet
import fleet_case
import http_client
import leak_search
import needs
import network
import three_nodes

# Prints the secret in one write and in two, to both streams, and as a step value. The lines of padding make the store
# compress the output. The last lines go into the alert.
SCRIPT = """yes padding | head -n 200
printf %s "$TOKEN" | sha256sum > {proof}
echo "token=$TOKEN $KATYDID_JOB" > $KATYDID_OUTPUT
printf %.12s "$TOKEN"; sleep 0.1; echo "${{TOKEN#????????????}}"
echo "error: $TOKEN" >&2
cat "$KEY_FILE"
echo "$TOKEN $(cat {decoy})"
exit {status}"""


class Recorder(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append(self.raw_requestline + self.headers.as_bytes() + body)
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


class SecretLeaks(fleet_case.FleetCase):
    def setUp(self):
        self.token, self.key_lines = secrets.token_hex(16), [secrets.token_hex(24), secrets.token_hex(24)]
        self.name = f"job-{secrets.token_hex(10)}"  # the decoy in places that hold definitions
        self.printed = secrets.token_hex(16)  # the decoy in places that hold output
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"

    def start_fleet(self):
        try:
            self.capture = leak_search.Capture(self.fleet.network.prefix)
            self.addCleanup(self.capture.close)
            self.home = self.fleet.node("anna")
            self.home.init()
            self.apis = [http_client.by_agent(self.home)]
            leak_search.memory_of(self.home.network_process())
        except PermissionError:
            needs.skip("CAP_NET_RAW and CAP_SYS_PTRACE")
        self.nodes = [self.home, *(self.fleet.join(name, self.home, start=False) for name in ("bert", "cleo"))]
        self.apis += [http_client.by_agent(node) for node in self.nodes[1:]]
        for node in self.nodes:
            fleet.wait_until(lambda: three_nodes.alive_count(node) == 3, 30, f"{node} sees all nodes")
        self.web = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Recorder)
        self.web.requests = []
        threading.Thread(target=self.web.serve_forever, args=(0.1,), daemon=True).start()
        self.addCleanup(self.web.server_close)
        self.addCleanup(self.web.shutdown)

    def run_jobs(self):
        """Runs a job that succeeds and one that fails, and waits for the alert. Returns the names of the jobs."""
        home, proof, decoy = self.home, pathlib.Path(self.fleet.path("proof")), pathlib.Path(self.fleet.path("decoy"))
        decoy.write_text(self.printed, encoding="ascii")
        home.run("notify", "add", "phone", f"http://127.0.0.1:{self.web.server_address[1]}/topic")
        # The values pass through another node's network process on their way, as they would from a laptop.
        self.nodes[1].run("secret", "set", "TOKEN", "--node", "anna", stdin=self.token)
        self.nodes[1].run("secret", "set", "KEY", "--node", "anna", stdin="\n".join(self.key_lines) + "\n")
        fleet.wait_until(lambda: len({node.status()["table_digest"] for node in self.nodes}) == 1, 30, "the tables are equal")
        jobs = {f"{self.name}-ok": fleet.DONE, f"{self.name}-bad": fleet.FAILED}
        for job, status in jobs.items():
            home.add(job, "--every", "30d", "--node", "anna", "--secret", "TOKEN", "--secret-file", "KEY",
                     "--shell", SCRIPT.format(proof=proof, decoy=decoy, status=status))
            home.run("run", job, "--wait", status=status)
            wanted = subprocess.run(["sha256sum"], input=self.token.encode(), capture_output=True, check=True).stdout
            self.assertEqual(proof.read_bytes(), wanted, "the job did not get the secret")
        fleet.wait_until(lambda: leak_search.contains(self.web.requests, self.printed.encode()), 60, "the alert has arrived")
        return list(jobs)

    def check(self, place, pieces, *decoys):
        with self.subTest(place):
            for decoy in decoys:
                self.assertTrue(leak_search.contains(pieces, decoy.encode()), "the search misses its decoy")
            for value in (self.token, *self.key_lines):
                for half in (value[:len(value) // 2], value[len(value) // 2:]):
                    self.assertFalse(leak_search.contains(pieces, half.encode()), "a secret has leaked")

    def check_commands(self, node, jobs):
        def outputs(*words):
            answers = [node.run(*form, *words, status=None) for form in ((), ("--json",))]
            return [(answer.stdout + answer.stderr).encode() for answer in answers]
        for job in jobs:
            self.check(f"logs on {node}", outputs("logs", job), self.printed)
            for command in ("show", "why", "runs"):
                self.check(f"{command} on {node}", outputs(command, job), self.name)
        self.check(f"export on {node}", outputs("export"), self.name)
        self.check(f"status and secret list on {node}", outputs("status") + outputs("secret", "list"), self.name)

    def check_api(self, node, api, jobs):
        paths = ("status", "members", "jobs", "queue", "runs", "event-log", "metrics", "authority")
        pieces = [api.fetch(f"/v1/{path}").body for path in paths]
        pieces += [api.fetch(f"/v1/{path}", job=job).body for path in ("job", "why", "logs", "logs/text") for job in jobs]
        self.check(f"HTTP API of {node}", pieces, self.name, self.printed)

    def check_backup(self):
        path = self.fleet.path("backup")
        self.home.run("backup", path, "--history")
        items = subprocess.run([os.environ["KATYDID_ATTACKER"], "open-backup", path], env=self.fleet.environment,
                               capture_output=True, check=True).stdout
        self.check("backup", leak_search.expanded([leak_search.read(path), items]), self.name, self.printed)

    def check_packets(self):
        self.assertTrue(self.capture.count(socket.IPPROTO_TCP) and self.capture.count(socket.IPPROTO_UDP))
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:  # the nodes themselves send no plain text
            def is_captured():
                sender.sendto(self.printed.encode(), (self.home.address, network.PORT))
                return leak_search.contains(self.capture.packets, self.printed.encode())
            fleet.wait_until(is_captured, 30, "the decoy is captured")
        self.check("packets", self.capture.packets, self.printed)

    def test_a_printed_secret_is_found_nowhere(self):
        self.start_fleet()
        jobs = self.run_jobs()
        # First, before later queries reuse the buffers that held the output.
        for node in self.nodes:
            self.check(f"network process of {node}", leak_search.memory_of(node.network_process()), self.name)
        self.check("alerts", self.web.requests, self.name, self.printed)
        for node, api in zip(self.nodes, self.apis):
            self.check_commands(node, jobs)
            self.check_api(node, api, jobs)
            self.check(f"network process of {node}, after queries", leak_search.memory_of(node.network_process()), self.name)
        self.check_backup()
        self.check_packets()
        for node in self.nodes:
            node.stop()
        disks = {node: leak_search.files_below(node.directory) for node in self.nodes}
        for node in self.nodes:
            self.check(f"disk of {node}", disks[node], self.name)
            self.check(f"log of {node}", [leak_search.read(node.log)], "serving http://")
        self.check("DIR/net", leak_search.files_below(f"{self.home.directory}/net"), self.name, self.printed)
        self.check("DIR/runner", leak_search.files_below(f"{self.home.directory}/runner"), self.name)
        self.check("other disks", [piece for node in self.nodes[1:] for piece in disks[node]], self.printed)
        self.check("operator's files", leak_search.files_below(self.fleet.keys), "katydid")

    def test_the_search_finds_encoded_values(self):
        value = self.token.encode()
        texts = [value.hex().encode(), *(base64.b64encode(b"x" * offset + value + b"rest") for offset in range(3))]
        for text in texts:
            self.assertTrue(leak_search.contains([text], value))
            self.assertFalse(leak_search.contains([text], self.printed.encode()))


if __name__ == "__main__":
    fleet_case.main()
