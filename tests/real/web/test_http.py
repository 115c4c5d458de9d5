# test_http.py - the HTTP API: responses, access control and resource limits for misbehaving clients.
import base64
import contextlib
import json
import os
import random
import re
import resource
import select
import shlex
import socket
import subprocess

import fleet
import http_client
import fleet_case
import needs


def read_all(connection):
    with connection, connection.makefile("rb") as file:
        return file.read()


class Api(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.node("one")
        self.node.init("--label", "role=storage")
        self.http = http_client.by_agent(self.node, "--http-name", "nas.lan")

    def raw(self, text):
        connection = self.http.connect()
        connection.sendall(text.replace("HEAD\n", f"Host: localhost\nAuthorization: Bearer {self.http.token}\n")
                           .replace("\n", "\r\n").encode())
        return read_all(connection).decode()

    def test_api_matches_command_line(self):
        self.node.add("lab/talk", "--every", "30d", "--shell", r"printf 'a \42b\42\n\377'; exit 3")
        self.node.run("run", "lab/talk", "--wait", status=fleet.FAILED)
        row, = self.node.runs("lab/talk")
        web = http_client.by_web(self.node)
        for http in (self.http, web):
            run, = http.parts("/v1/runs", "run", job="lab/talk", failed=True)
            self.assertEqual((run["run"], run["outcome"], run["exit_code"], run["duplicate_of"]), (row["run"], "failed", 3, None))
            self.assertEqual(http.fetch("/v1/logs/text", run=row["run"][:6]).body, b'a "b"\n\xff')
            log, = http.parts("/v1/logs", "log", job="lab/talk", fields="data,data_base64,stream,nothing")
            self.assertEqual(log, {"stream": "stdout", "data": 'a "b"\n\ufffd',
                                   "data_base64": base64.b64encode(b'a "b"\n\xff').decode()})
            status, = http.parts("/v1/status", "status")
            self.assertEqual((status["problems"], status["id"]), tuple(map(self.node.status().get, ("problems", "id"))))
            member, = http.parts("/v1/members", "member")
            self.assertEqual((member["state"], member["labels"]), ("alive", {"role": "storage"}))
            self.assertIn("started run", str(http.parts("/v1/why", "why", job="lab/talk")[0]["event_log"]))
            self.assertIn("did you mean lab/talk", http.ask("/v1/job", job="lab/tlak", status=404)["end"]["text"])
            self.assertIn("no job", http.ask("/v1/logs/text", job="none", status=404)["end"]["text"])
        self.assertEqual(web.fetch("/v1/status", headers={"Authorization": f"Bearer {self.http.token}"}).status, 401)
        web.close()

    @needs.program("curl", "jq")
    def test_documented_recipes_work(self):
        self.node.add("backup", "--every", "30d", "--shell", "echo no disk; exit 12")
        self.node.run("run", "backup", "--wait", status=fleet.FAILED)
        with open(f"{fleet.ROOT}/docs/reference/http-api.md", encoding="utf-8") as file:
            lines = "".join(re.findall(r"```sh\n(.*?)```", file.read(), re.S)).replace("http://127.0.0.1:5280", self.http.url)
        start, recipes = lines.splitlines()[:2], lines.splitlines()[2:]
        wanted = ("job backup: failed", "one alive", "backup failed", '"exit_code":12', "no disk",
                  "started run", "", "added", "event: log", "event: watch")
        for recipe, text in zip(recipes, wanted, strict=True):
            if "/v1/events" in recipe:  # the event stream never ends, so wait only for its first output
                recipe = f"head -n 1 <(exec {recipe}); kill $!"
            script = "\n".join([f'katydid() {{ {shlex.join(self.node.command())} "$@"; }}', *start, recipe])
            typed = subprocess.run(["bash", "-e", "-o", "pipefail", "-c", script], cwd=self.fleet.folder,
                                   env=self.fleet.environment, capture_output=True, text=True, check=False)
            self.assertEqual((typed.returncode, text in typed.stdout), (0, True), recipe + typed.stdout + typed.stderr)
        self.assertTrue(self.node.ask("show", "backup")["paused"])

    def test_log_is_streamed_live(self):
        gate = self.fleet.path("gate")
        os.mkfifo(gate)
        self.node.add("slow", "--every", "30d", "--shell", f"echo first; cat {gate}")
        self.node.run("run", "slow")
        fleet.wait_until(lambda: self.http.fetch("/v1/logs/text", job="slow").body == b"first\n", 60, "the run has started")
        with self.http.open("/v1/logs/events", job="slow") as response:
            events = http_client.events(response)
            self.assertEqual(next(events)[1]["data"], "first\n")
            with open(gate, "w", encoding="ascii") as file:
                file.write("second\n")
            (_, second), (name, end) = events
        self.assertEqual((second["data"], name, end["exit_status"]), ("second\n", "end", 0))

    def test_only_operator_signed_records_are_accepted(self):
        two = self.fleet.join("two", self.node, start=False)
        self.node.add("job", "--every", "30d", "--", "true")
        record = self.http.parts("/v1/job", "job", job="job", fields="signed_definition")[0]["signed_definition"]
        self.node.stop()
        http = http_client.by_agent(two)
        forged = base64.b64encode(base64.b64decode(record).replace(b"true", b"halt")).decode()
        self.assertEqual(http.ask("/v1/records", {"records": [forged]}, 409)["replies"][0]["put"]["outcome"], "refused")
        self.assertEqual(http.parts("/v1/jobs", "job", local=True), [])
        for outcome in ("added", "known"):
            self.assertEqual(http.ask("/v1/records", {"records": [record]})["replies"][0]["put"]["outcome"], outcome)
        self.assertEqual([job["name"] for job in two.ask("jobs", status=None)], ["job"])
        for body in ("", "[", '{"records":[]}', '{"records":[1]}', '{"records":["*"]}'):
            self.assertIn("base64", http.ask("/v1/records", body, 400)["end"]["text"])
        self.assertIn("has no operator key", http.ask("/person/apply", "{}", 404)["end"]["text"])

    def test_unauthenticated_and_cross_origin_requests_are_refused(self):
        port = self.http.port
        for headers, status in (({"Authorization": None}, 401), ({"Authorization": "Bearer " + "0" * 48}, 401),
                                ({"Host": f"evil.example:{port}"}, 421), ({"Host": "localhost.evil.example"}, 421),
                                ({"Origin": "http://evil.example"}, 403), ({"Origin": "null"}, 403),
                                ({"Origin": f"http://127.0.0.1:{port + 1}"}, 403), ({"Origin": self.http.url}, 200),
                                ({"Host": "NAS.lan", "Origin": "https://nas.lan"}, 200), ({"Host": f"[::1]:{port}"}, 200)):
            answer = self.http.fetch("/v1/members", headers=headers)
            self.assertEqual((answer.status, b"storage" in answer.body), (status, status == 200), headers)
            self.assertIn("default-src 'none'", answer.headers["Content-Security-Policy"])
        self.assertEqual(self.http.host, "127.0.0.1")
        self.assertEqual(os.stat(f"{self.node.directory}/net/http.token").st_mode & 0o777, 0o600)
        self.node.stop()
        self.assertEqual(http_client.by_agent(self.node).token, self.http.token)

    def test_invalid_request_gets_one_clear_error(self):
        for query, output in (("limit=-1", "value for limit"), ("failed=yes", "value for failed"), ("job=a%00b", "value for job"),
                            ("erase=true", "has no erase"), ("%ff=1", "no such parameter")):
            self.assertIn(output, self.http.ask(f"/v1/runs?{query}", status=400)["end"]["text"])
        for start in ("", "a"):  # the error quotes the name and must truncate it at a character boundary
            self.assertIn("no node", self.http.ask("/v1/queue", names=start + 510 * "ä", status=404)["end"]["text"])
        self.assertIn("specify a job or a run", self.http.ask("/v1/logs", status=400)["end"]["text"])
        pattern = self.http.ask("/openapi.json")["paths"]["/v1/job"]["get"]["parameters"][0]["schema"]["pattern"]
        for job in ("a", "A.b/c-_", 63 * "a", 64 * "a", "", "-a", "a/b/c"):
            self.assertEqual(self.http.fetch("/v1/job", job=job).status, 404 if re.match(pattern, job) else 400, job)
        self.assertIn("requires the parameter ?job=", self.http.ask("/v1/job", status=400)["end"]["text"])
        for text, status in (("hello\n\n", 400), ("GET /v1/status HTTP/1.1\nHEAD\nHost: localhost\n\n", 400),
                             ("POST /v1/records HTTP/1.1\nHEAD\nTransfer-Encoding: chunked\n\n0\n\n", 411),
                             ("POST /v1/records HTTP/1.1\nHEAD\nContent-Length: 300000\n\n", 413),
                             ("POST /openapi.json HTTP/1.1\nHost: localhost\nContent-Length: 1\n\n", 413),
                             ("GET /v1/members HTTP/1.0\nHEAD\nA Note: none\n\n", 400),
                             (f"GET /{'a' * 9000} HTTP/1.1\n", 431), ("DELETE /v1/job HTTP/1.0\nHEAD\n\n", 405),
                             ("GET /v2 HTTP/1.0\nHEAD\n\n", 404), ("GET /v1/members HTTP/1.0\nEmpty:\nHEAD\n\n", 200)):
            head, _, body = self.raw(text).partition("\r\n\r\n")
            self.assertEqual((head.split()[1], "end" in json.loads(body)), (str(status), True), text[:60])
        asked = "GET /v1/members?fields=name HTTP/1.1\nHEAD\n\n"
        self.assertEqual(self.raw(3 * asked + asked.replace("HEAD\n", "HEAD\nConnection: close\n")).count('"name":"one"'), 4)

    def test_damaged_requests_harm_nothing(self):
        rng, process = random.Random(1), self.node.network_process()
        head = f" HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {self.http.token}\r\nEmpty:\r\n"
        original = (f"GET /v1/queue?names=one&names=%6Fne&limit=3&job=a/b&fields=node{head}\r\n"
                 f'POST /v1/records{head}Content-Length: 20\r\n\r\n{{"records":["AAAA"]}}').encode()
        for _ in range(fleet.count(400, 20000)):
            text = bytearray(original)
            for _ in range(rng.randint(1, 4)):
                at, start = rng.randrange(len(text)), rng.randrange(len(original))
                text[at:at + rng.randint(0, 8)] = rng.choice((rng.randbytes(1), original[start:start + 20]))
            with self.http.connect() as connection, contextlib.suppress(ConnectionError):
                for piece in (text[:at], text[at:]):
                    connection.sendall(piece)
        self.assertEqual(self.http.fetch("/v1/members").status, 200)
        self.assertEqual(self.node.network_process(), process)

    def test_stalled_clients_do_not_block_others(self):
        self.node.add("much", "--every", "30d", "--shell", "seq 900000")
        self.node.run("run", "much", "--wait")
        original = self.node.run("logs", "much", status=5).stdout.encode()
        http, (_, most) = self.http, resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        silent, deaf = [http.connect() for _ in range(1010)], []
        for _ in range(14):  # more than the server handles concurrently
            deaf.append(socket.socket())
            deaf[-1].setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1024)
            deaf[-1].connect((http.host, http.port))
            deaf[-1].sendall(f"GET /v1/logs?job=much HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {http.token}\r\n\r\n".encode())
        self.assertEqual(read_all(silent[0]), b"")
        pieces = re.split(rb"\n\[katydid: \d+ bytes .*\]\n", http.fetch("/v1/logs/text", job="much").body)
        self.assertGreater(len(pieces), 1)
        self.assertEqual(b"".join(pieces), original)
        self.node.run("run", "much", "--wait")
        self.node.stop()
        for connection in silent + deaf:
            connection.close()

    def test_pending_record_buffer_is_bounded(self):
        web, waiting = http_client.by_web(self.node), []
        self.addCleanup(web.close)
        self.node.freeze()  # the runner too, which would replace a silent network process after 5 s
        for number in range(30):
            body = json.dumps({"records": 4 * [f"{number:060000}"]})
            waiting.append(web.connect())
            self.addCleanup(waiting[-1].close)
            waiting[-1].sendall(f"POST /v1/records HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer {web.token}\r\n"
                                f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            web.fetch("/nothing")  # limits how many request bodies are read at a time
        answered, _, _ = select.select(waiting, [], [], http_client.PATIENCE_S)
        self.assertIn(b"too many concurrent", read_all(answered[0]))

    def test_node_runs_when_http_port_is_unavailable(self):
        two = self.fleet.join("two", self.node, start=False)
        self.assertIn("never served", two.run("web", "--token", status=fleet.FAILED).stderr)
        self.assertIn("expected a port", two.run("agent", "--http", "nas:80", status=fleet.USAGE).stderr)
        two.start("--http", str(self.http.port))
        self.assertIn(f"cannot listen on {self.http.address}: address already in use", two.log_text())
        self.assertIn("choose another", two.run("web", "--port", str(self.http.port), status=fleet.FAILED).stderr)
        self.assertIn("cannot listen", str(two.status()["problems"]))
        self.node.stop()
        fleet.wait_until(lambda: "cannot listen" not in str(two.status()["problems"]), 60, "the port is opened")
        self.assertIn("paths", self.http.ask("/openapi.json"))


if __name__ == "__main__":
    fleet_case.main()
