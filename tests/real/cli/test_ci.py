# test_ci.py - job files in a pipeline: `check`, the JSON Schema, drift, and `apply --url` from outside the fleet.
import contextlib
import glob
import hashlib
import http.client
import json
import os
import pathlib
import re
import select
import ssl
import subprocess
import time

import control
import fleet
import fleet_case
import guide
import http_client
import needs
import processes

HEAD = "katydid: 1\njobs:\n"
JOBS = HEAD + """\
  a: {daily: "02:00", node: one, run: ["true"]}
  b: {daily: "02:00", run: ["true"]}
  c: {after: {jobs: [a, b]}, secrets: [TOKEN], run: ["true"]}
"""


class Outside(fleet_case.FleetCase):
    def katydid(self, *arguments, status=0, stdin="", **variables):
        """Runs a command without a data directory or a key directory."""
        environment = {name: value for name, value in self.fleet.environment.items() if name != "KATYDID_KEYS"}
        environment |= {"HOME": self.fleet.path("nowhere"), "KATYDID_DIR": self.fleet.path("nowhere"), "no_proxy": "*"}
        answer = subprocess.run([fleet.BINARY, *arguments], input=stdin, capture_output=True, text=True, check=False,
                                env=environment | variables, cwd=self.fleet.folder, timeout=120 * fleet.PATIENCE)
        self.assertEqual(answer.returncode, status, answer.stdout + answer.stderr)
        return answer


@needs.program("curl")
class Remote(Outside):
    def setUp(self):
        self.node = self.fleet.node("one")
        self.node.init()
        self.api = http_client.by_agent(self.node)
        self.key = self.node.operator("robot", "--namespace", "main", "--action", "define", "--user", fleet.LOGIN)

    def apply(self, text, *options, url=None, **more):
        return self.katydid("apply", "-", "--url", url or self.api.url, "--operator", self.key, "--user", fleet.LOGIN, *options,
                            stdin=text, **more)

    def test_guide(self):
        self.fleet.environment |= {"FLEET_URL": self.api.url, "no_proxy": "*"}
        guide.follow("docs/guides/ci.md", self.node)

    def test_apply_drift_and_prune(self):
        drift = ("--dry-run", "--exit-code")
        self.apply(JOBS, *drift, status=6)
        self.assertEqual(self.node.ask("jobs"), [])
        self.apply(JOBS)
        self.apply(JOBS, *drift)
        changed = JOBS.replace('"true"', "date")
        self.apply(changed, *drift, status=6)
        # Changing a pinned job needs the list of nodes, which must not interrupt the list of jobs.
        self.assertEqual(self.node.ask("apply", "-", "--dry-run", "--user", fleet.LOGIN, stdin=changed)["changed"], list("abc"))
        self.assertEqual(json.loads(self.apply(changed, "--json").stdout)["changed"], list("abc"))
        self.node.run("run", "b", "--wait")
        large = HEAD + "".join(f"  j{n}: {{shell: {os.urandom(10000).hex()}}}\n" for n in range(30))
        self.apply(large)
        self.apply(large, *drift)
        self.apply(large, *drift, "--prune", status=6)
        self.apply(large, "--prune", "--yes")
        self.assertEqual(len(self.node.ask("jobs")), 30)
        self.assertFalse(os.path.exists(self.fleet.path("nowhere")))

    @needs.program("openssl", "socat")
    def test_https_through_a_proxy(self):
        needs.that(ssl.get_default_verify_paths().cafile, "CA certificates")
        host, pem, key = self.node.address, self.fleet.path("proxy.pem"), self.fleet.path("proxy.key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=proxy", "-addext",
                        f"subjectAltName=IP:{host}", "-keyout", key, "-out", pem], check=True, capture_output=True)
        proxy = self.enterContext(subprocess.Popen(
            ["socat", f"OPENSSL-LISTEN:8443,bind={host},reuseaddr,fork,verify=0,cert={pem},key={key}", f"TCP:{self.api.address}"],
            stderr=subprocess.DEVNULL, preexec_fn=processes.die_with_the_test))
        self.addCleanup(proxy.terminate)
        url = f"https://{host}:8443/"
        fleet.wait_until(lambda: "(60)" in self.apply(JOBS, url=url, status=3).stderr, 30, "curl refuses the certificate")
        self.apply(JOBS, url=url, CURL_CA_BUNDLE=pem)
        self.assertEqual(len(self.node.ask("jobs", status=None)), 3)

    def send_signed(self, kind, age_s=0, sent_kind=None, **replaced):
        return self.fetch_signed(control.field(1, kind), age_s, sent_kind and control.field(1, sent_kind), **replaced).status

    def sign(self, body, age_s=0, **replaced):
        """Signs a request as docs/design/protocol.md describes."""
        def tagged(tag, data):
            return hashlib.blake2b(tag + b"\0" + data, digest_size=32).digest()
        key = dict(line.split() for line in pathlib.Path(self.key).read_text().splitlines()) | replaced
        public, seed, fleet_id = (bytes.fromhex(key[name]) for name in ("public", "seed", "fleet"))
        head = public + int((time.time() - age_s) * 1000).to_bytes(8, "little")
        head += tagged(b"katydid-request-body-1", body)
        import nacl.signing
        signature = nacl.signing.SigningKey(seed).sign(tagged(b"katydid-request-1", fleet_id + head)).signature
        return f"Katydid {(head + signature).hex()}"

    def fetch_signed(self, body, age_s=0, sent=None, **replaced):
        headers = {"Authorization": self.sign(body, age_s, **replaced), "Host": "jobs.example.org"}
        return self.api.fetch("/v1/operator", sent or body, headers)

    @needs.module("nacl")
    def test_a_key_reads_only_its_namespaces(self):
        self.node.add("lab/hidden", "--", "false")
        self.node.run("run", "lab/hidden", "--wait", status=None)
        self.node.run("secret", "set", "lab/hidden", stdin="value")
        self.apply(HEAD + "  next: {after: lab/hid*, run: [date]}")

        def count_leaks():
            return sum(b"hidden" in (answer := self.fetch_signed(control.field(1, kind) + control.field(2, job))).body and answer.status == 200
                       for kind in range(1, 28) for job in (b"", b"lab/hidden", b"main/hiden"))
        self.assertEqual(count_leaks(), 0)
        self.key = self.node.operator("tester", "--namespace", "lab", "--action", "pause")
        self.assertGreater(count_leaks(), 3)

    @needs.module("nacl")
    def test_the_slow_readers_of_a_key_leave_room_for_others(self):
        jobs, names, limit = 5, 14, 16
        self.node.add("large", "--shell", "true #" + "x" * 30000)
        listing = control.field(1, jobs) + control.field(names, b"main/large") * 512
        connections = [self.enterContext(self.api.connect()) for _ in range(12)]
        for number, connection in enumerate(connections, 1):
            body = listing + control.field(limit, number)  # equal requests would share one answer
            connection.sendall(f"POST /v1/operator HTTP/1.1\r\nHost: {self.api.address}\r\nAuthorization: {self.sign(body)}\r\n"
                               f"Content-Length: {len(body)}\r\n\r\n".encode() + body)

        def count_served():
            return len(select.select(connections, [], [], 0)[0])
        fleet.wait_until(lambda: count_served() >= 2, 30, "answers have begun")
        self.assertEqual(self.api.fetch("/healthz").status, 200)
        self.assertLess(count_served(), len(connections))

    @needs.module("nacl")
    def test_the_unfinished_uploads_of_a_key_leave_room_for_others(self):
        needs.module("nacl").check()
        import nacl.signing
        key = dict(line.split() for line in pathlib.Path(self.node.operator("guest", "--namespace", "lab")).read_text().splitlines())
        public, seed, fleet_id = (bytes.fromhex(key[name]) for name in ("public", "seed", "fleet"))
        head = public + int(time.time() * 1000).to_bytes(8, "little") + bytes(32)
        head += nacl.signing.SigningKey(seed).sign(hashlib.blake2b(b"katydid-request-1\0" + fleet_id + head, digest_size=32).digest()).signature
        answers = []
        for _ in range(8):
            connection = self.enterContext(self.api.connect())
            connection.sendall(f"POST /v1/operator HTTP/1.1\r\nHost: {self.api.address}\r\nAuthorization: Katydid {head.hex()}\r\n"
                               "Expect: 100-continue\r\nContent-Length: 262144\r\n\r\n".encode())
            answers.append(connection.recv(12)[-3:])
        self.assertEqual((answers[0], answers[-1]), (b"100", b"429"))
        self.apply(JOBS)

    @needs.module("nacl")
    def test_a_signed_request_lets_no_later_one_reserve_memory(self):
        body = control.field(1, control.STATUS)
        with contextlib.closing(http.client.HTTPConnection(self.api.host, self.api.port)) as connection:
            connection.request("POST", "/v1/operator", body, {"Authorization": self.sign(body)})
            with connection.getresponse() as answer:
                self.assertEqual((answer.status, bool(answer.read()), answer.will_close), (200, True, False))
            connection.request("GET", "/healthz", headers={"Content-Length": "262144", "Expect": "100-continue"})
            self.assertEqual(connection.sock.recv(12)[-3:], b"413")

    def test_refusals(self):
        members, logs = 2, 8
        self.assertEqual(self.send_signed(members), 200)
        for fault in ({"age_s": 600}, {"age_s": -600}, {"sent_kind": control.STATUS}, {"seed": "11" * 32}, {"fleet": "11" * 32}):
            self.assertEqual(self.send_signed(members, **fault), 403, fault)
        self.assertEqual([self.send_signed(kind) for kind in (logs, control.EMIT)], [400, 400])
        self.assertEqual(self.api.fetch("/v1/operator", b"x").status, 403)
        self.assertIn("namespace lab", self.apply(HEAD + "  lab/x: {run: [date]}", status=1).stderr)
        self.assertIn("needs the program curl", self.apply(JOBS, status=1, PATH="/nonexistent").stderr)
        self.apply(JOBS, url=f"http://{self.node.address}:1", status=3)
        self.apply(JOBS, url="file:///etc/passwd", status=2)
        self.apply(JOBS, "--exit-code", status=2)
        self.node.run("key", "revoke", "robot")
        [line] = self.apply(JOBS, status=1).stderr.splitlines()[1:]  # after the notice about the zone
        self.assertIn("HTTP 403", line)
        self.key = self.node.operator("brief", "--expires", "in 3s")
        fleet.wait_until(lambda: self.send_signed(members) == 403, 30, "the key expires")
        self.assertEqual(self.node.ask("jobs"), [])


BROKEN = """\
katydid: 1
colour: red                # error
defaults:
  grace: soon              # error
jobs:
  a:
    cron:
      - 61 * * * *         # error
      - 0 25 * * *         # error
    zone: Mars/Olympus     # error
    tiemout: 1h            # error
    nodes: x               # error
    retry:
      times: many          # error
      delay: long          # error
    run: ls -l             # error
  b:
    at: never              # error
    expires: 1h
    run: [x]
  c: {grace: 1s}           # error
  -d: {run: [x]}           # error
"""
GOOD = ("depends_on: j1, timeout: 5m, retries: {times: 2}",
        "every: 5m", "every: [5m, {period: 1h, from: end}]", "retry: 3", "retry: {times: '3', growth: 1.5}", "boot: true, node: 7",
        "catch_up: 'all:12h'", "time_limit: none", "workers: true", "preemptible: no", "env: {A: 1, B: }", "spread: 3",
        "event: {name: x, from: {role: gw}}", "file: {path: /x, on: [create]}, spread: all", "member: [join, dead]",
        "secrets: {A: b}", "secrets: [A]", "when: {mains: yes, battery: 30}", "rolling: 10%", "keep: {runs: 0}",
        "at: 2099-01-01T00:00:00Z", "blackout: ['0 8 * * * for 1h', {cron: '@daily', for: 1h}]", "memory_limit: 1G",
        "restart: always", "stream: date, spread: all")
BAD = ("evry: 5m", "every: soon", "every: {from: end}", "retry: {times: 1, dealy: 1s}", "retry: 99", "priority: -1", "nice: 0",
       "busy: never", "directory: tmp", "node: 'a b'", "env: [A]", "cron: []", "when: mains", "grace: none", "member: [die]")


class Files(Outside):
    def test_check_reports_every_error_once(self):
        cycles = "".join(f"  {job}: {{after: {upstream}, run: [x]}}\n" for job, upstream in ("pq", "qp", "rs", "sr"))
        for name, text in (("broken", BROKEN), ("syntax", "jobs: ["), ("cycles", HEAD + cycles)):
            pathlib.Path(self.fleet.path(name)).write_text(text)
        errors = self.katydid("check", "syntax", "missing", "broken", "cycles", status=1).stderr
        marked = [str(number) for number, line in enumerate(BROKEN.splitlines(), 1) if "# error" in line]
        self.assertEqual(re.findall(r"broken:(\d+):", errors), marked, errors)
        self.assertEqual(len(errors.splitlines()), len(marked) + 4, errors)
        flood = HEAD + "".join(f"  j{n}: x\n" for n in range(2000))
        self.assertEqual(len(self.katydid("check", "-", stdin=flood, status=1).stderr.splitlines()), 1001)

    @needs.module("jsonschema", "ruamel")
    def test_schema_agrees_with_check(self):
        import jsonschema
        import ruamel.yaml
        schema = json.loads(self.katydid("schema").stdout)
        jsonschema.Draft7Validator.check_schema(schema)
        validator, yaml = jsonschema.Draft7Validator(schema), ruamel.yaml.YAML(typ="safe", pure=True)

        def load(text):
            return json.loads(json.dumps(yaml.load(text), default=str))

        def file_of(cases):
            return HEAD + "".join(f"  j{n}: {{run: [sleep, 1], {keys}}}\n" for n, keys in enumerate(cases))

        self.katydid("check", "-", stdin=file_of(GOOD))
        examples = [text for path in glob.glob("docs/*/*.md", root_dir=fleet.ROOT)
                    for language, text in guide.blocks_of(path) if language == "yaml" and "katydid: 1" in text]
        self.assertTrue(examples)
        for text in (file_of(GOOD), HEAD, *examples):
            validator.validate(load(text))
        for text in (*(file_of([keys]) for keys in BAD), "jobs:", "katydid: 2\njobs:", HEAD + "defaults: {every: 1h}",
                     HEAD + "  a: {run: ls}", HEAD + "  a/b/c: {run: [ls]}"):
            self.assertFalse(validator.is_valid(load(text)), text)
            self.katydid("check", "-", stdin=text, status=1)


if __name__ == "__main__":
    fleet_case.main()
