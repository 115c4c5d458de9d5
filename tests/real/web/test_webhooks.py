# test_webhooks.py - `katydid hook` and requests from curl: delivery ids, refusals, and edits of the job.
import concurrent.futures
import contextlib
import json
import pathlib
import socket
import time
import urllib.parse

import fleet
import fleet_case
import released
import suite
from webhook import post, refused

ACCEPTED, DUPLICATE, WRONG_TOKEN = (202, "accepted"), (200, "duplicate"), (404, "wrong_token")
CHUNKED = "Transfer-Encoding: chunked"


class Webhooks(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()
        self.witness = pathlib.Path(self.fleet.path("witness"))
        self.witness.touch()
        self.shell = f'printenv KATYDID_EVENT_DATA >> {self.witness}; test "$KATYDID_EVENT_DATA" != fail'
        self.node.add("deploy", "--shell", self.shell)

    def hook(self, action, *options, status=0):
        return self.node.run("hook", action, "deploy", *options, status=status).stdout.split()

    def expect_runs(self, *data):
        def is_idle():
            return all(row["outcome"] for row in self.node.runs("deploy", status=None))
        fleet.wait_until(lambda: len(self.witness.read_text().splitlines()) >= len(data) and is_idle(), 60, "the runs end")
        self.assertCountEqual(self.witness.read_text().splitlines(), data)

    def test_a_restricted_key_yields_its_port(self):
        guest = ("--operator", self.node.operator("guest", "--namespace", "lab"))
        self.node.add("lab/h", *guest, "--", "true")
        self.node.kill()
        self.node.listen = "0.0.0.0"
        with socket.create_server(("", 0)) as one, socket.create_server(("", 0)) as two:
            agent_port, port = one.getsockname()[1], str(two.getsockname()[1])
        self.node.start(port=agent_port)
        self.node.run("hook", "add", "lab/h", *guest, "--listen", "loopback", "--port", port)
        [url] = self.hook("add", "--port", port)
        self.assertEqual(post(f"http://127.0.0.1:{port}{urllib.parse.urlsplit(url).path}"), ACCEPTED)

    def test_a_delivery_id_runs_once_even_after_a_crash(self):
        self.node.add("bystander", "--event", "deploy", "--event-from", "any", "--", "true")
        [url] = self.hook("add")
        headers = ("Idempotency-Key", "X-GitHub-Delivery", "X-Gitlab-Event-UUID", "X-Gitea-Delivery", "webhook-id")
        for name in headers:
            self.assertEqual([post(url, name, f"{name}: id-{name}") for _ in range(2)], [ACCEPTED, DUPLICATE])
        self.assertEqual([post(url + end, "no id") for end in ("", "/")], [ACCEPTED] * 2)
        self.expect_runs(*headers, "no id", "no id")
        self.node.run("drain")
        self.assertEqual(post(url, "last", "webhook-id: last"), ACCEPTED)
        self.node.kill()
        self.node.start()
        fleet.wait_until(lambda: post(url + "x")[0], 30, "the port is open")
        self.assertEqual(post(url, "last", "webhook-id: last"), DUPLICATE)
        self.node.run("drain", "--undo")
        self.expect_runs(*headers, "no id", "no id", "last")
        self.assertEqual(self.node.runs("bystander"), [])

    def test_a_redelivery_runs_until_it_or_a_retry_has_succeeded(self):
        fixed, hold = pathlib.Path(self.fleet.path("fixed")), pathlib.Path(self.fleet.path("hold"))
        self.node.run("set", "deploy", "--shell", f"{self.shell}; while [ -e {hold} ]; do sleep 0.1; done; [ -e {fixed} ]")
        [url] = self.hook("add")
        for data in (["other"], ["other", "a"], ["other", "a", "a"]):
            self.assertEqual(post(url, data[-1], f"webhook-id: {data[-1]}"), ACCEPTED)
            self.expect_runs(*data)
        self.node.run("retry", "deploy", "--wait", status=1)
        self.assertEqual(post(url, "a", "webhook-id: a"), ACCEPTED)
        self.expect_runs("other", *"aaaa")
        hold.touch()
        fixed.touch()
        self.node.run("retry", "deploy")
        fleet.wait_until(lambda: self.witness.read_text().count("a") == 5, 60, "the retry has started")
        self.assertEqual(post(url, "a", "webhook-id: a"), DUPLICATE)
        hold.unlink()
        self.expect_runs("other", *"aaaaa")
        self.assertEqual([post(url, name, f"webhook-id: {name}") for name in ("a", "other")], [DUPLICATE, ACCEPTED])

    def test_two_gateways(self):
        two = self.fleet.join("two", self.node)
        urls = self.hook("add", "--gateway", "one", "--gateway", "two")
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            for key in "abcd":
                answers = list(pool.map(lambda url, key=key: post(url, key, f"Idempotency-Key: {key}"), urls * 3))
                self.assertEqual(set(answers), {ACCEPTED, DUPLICATE})
        self.assertEqual(post(urls[1], "last"), ACCEPTED)
        self.expect_runs(*"abcd", "last")
        self.assertEqual(post(urls[1], "x" * (2 ** 20 + 1)), (413, "body_too_large"))
        fleet.wait_until(lambda: "refused by two" in str(self.node.status()["problems"]), 30, "the other node reports it")
        two.stop()
        self.node.run("hook", "list", status=5)

    def test_waiting_requests_outlive_their_gateway(self):
        self.fleet.join("two", self.node)
        [url] = self.hook("add")
        self.node.run("pause", "deploy")
        self.assertEqual(post(url, "fail"), ACCEPTED)
        self.hook("set", "--gateway", "two")
        self.assertRegex(self.node.run("export").stdout, "former gateways .*: one@")
        self.node.run("set", "deploy", "--shell", f"echo new >> {self.witness}; {self.shell}")
        self.hook("rotate")
        self.node.run("resume", "deploy")
        self.expect_runs("new", "fail")
        self.node.run("retry", "deploy")
        self.expect_runs("new", "fail", "new", "fail")

    @suite.nightly
    @released.may_join
    def test_status_names_an_owner_that_cannot_run_the_waiting_requests(self):
        [url] = self.hook("add")
        self.node.run("pause", "deploy")
        self.assertEqual(post(url, "early"), ACCEPTED)
        old = self.fleet.join("old", self.node, binary=released.binary("1.0.0"))
        self.node.run("set", "deploy", "--node", "old")
        self.node.run("resume", "deploy")
        fleet.wait_until(lambda: self.node.ask("show", "deploy", status=None)["problem_code"] == "deliveries_owner_too_old", 60, "status names it")
        old.binary = None
        old.run("restart")
        self.expect_runs("early")

    def test_edits_that_would_drop_waiting_requests(self):
        [url] = self.hook("add")
        self.assertEqual(post(url, "done", "webhook-id: 1"), ACCEPTED)
        self.expect_runs("done")
        self.node.run("pause", "deploy")
        self.assertEqual(post(url, "dropped", "webhook-id: 2"), ACCEPTED)
        self.node.run("set", "deploy", "--spread", "all", status=1)
        self.node.run("apply", "-", stdin=self.node.run("export").stdout + "    spread: all\n", status=1)
        self.hook("rm")
        fleet.wait_until(lambda: self.node.ended("deploy", "missed"), 30, "the request is recorded")
        [url] = self.hook("add")
        self.node.run("set", "deploy", "--spread", "all")
        self.node.run("resume", "deploy")
        self.assertEqual([post(url, "again", f"webhook-id: {n}") for n in (1, 2)], [DUPLICATE, ACCEPTED])
        self.expect_runs("done", "again")

    def test_export_names_the_trigger_that_an_edit_has_moved(self):
        self.node.run("set", "deploy", "--event", "old")
        self.hook("add")
        self.assertNotIn("fires trigger", self.node.run("export").stdout)
        self.node.run("apply", "-", stdin=self.node.run("export").stdout.replace("event: {name: main/old}", "event: [new, old]"))
        self.assertIn("# the webhook fires trigger 2", self.node.run("export").stdout)

    def test_at_most_once_allows_one_gateway(self):
        node, both = self.node, ("--gateway", "one", "--gateway", "two")
        for name in ("two", "three"):
            self.fleet.join(name, node)
        fleet.wait_until(lambda: node.run("voters", "set", "one", "two", "three", status=None).returncode == 0, 60, "there are voters")
        url = self.hook("add", *both)[0]
        self.assertIn("one --gateway", node.run("set", "deploy", "--at-most-once", status=1).stderr)
        self.hook("set", "--gateway", "one")
        node.run("set", "deploy", "--at-most-once")
        text = node.run("export").stdout
        self.assertIn("one --gateway", node.run("hook", "set", "deploy", *both, status=1).stderr)
        self.assertEqual([post(url, "once", "webhook-id: 1") for _ in range(2)], [ACCEPTED, DUPLICATE])
        self.expect_runs("once")
        node.run("set", "deploy", "--unset", "guarantee")
        self.hook("set", *both)
        self.assertIn("one --gateway", node.run("apply", "-", stdin=text, status=1).stderr)

    def test_status_names_a_gateway_that_is_no_peer(self):
        def is_reported(name):
            return f"gateway {name} is no longer" in str(self.node.status()["problems"])

        self.hook("add")
        for name, remove in (("two", lambda node: self.node.run("role", node.name, "worker")), ("three", lambda node: node.run("leave"))):
            gateway = self.fleet.join(name, self.node)
            self.hook("set", "--gateway", name)
            self.assertFalse(is_reported(name))
            remove(gateway)
            fleet.wait_until(lambda name=name: is_reported(name), 30, f"status names {name}")
        self.node.run("restart")
        fleet.wait_until(lambda: is_reported("three"), 30, "status names it after a restart")

    def test_refusals_are_answered_and_counted(self):
        [url] = self.hook("add")
        for _ in range(3):
            self.assertEqual(post(url[:-1], "x"), WRONG_TOKEN)
        for path in ("/", "/v1/status", "/hooks/", "/hooks/other/1", "/hooks/" + "a" * 500 + "/1"):
            self.assertEqual(post(urllib.parse.urljoin(url, path)), WRONG_TOKEN)
        self.assertEqual(post(url, options=["-XGET"]), (405, "wrong_method"))
        self.node.run("pause", "deploy")
        self.assertEqual(post(url, "resumed", "webhook-id: 1"), ACCEPTED)
        self.node.run("resume", "deploy")
        self.assertNotIn("webhook", str(self.node.status()["problems"]))
        for headers in ((), ("Expect:",), (CHUNKED,)):
            self.assertEqual(post(url, "x" * 10_000_000, *headers), (413, "body_too_large"))
        self.assertEqual(post(url, "x" * (2 ** 20 + 1), CHUNKED), (413, "body_too_large"))
        self.assertEqual(post(url, "x" * 4096, CHUNKED, "Expect: 100-continue"), ACCEPTED)
        self.assertEqual(post(url, "", "webhook-id: 2", "webhook-id: 3"), (400, "ambiguous_id"))
        parts = urllib.parse.urlsplit(url)
        with socket.create_connection((parts.hostname, parts.port)) as raw:  # a trailer is no header
            raw.sendall(f"POST {parts.path} HTTP/1.1\r\n{CHUNKED}\r\n\r\n1\r\na\r\n1\r\nb\r\n0\r\nwebhook-id: 1\r\n\r\n".encode())
            self.assertIn(b" 202 ", raw.recv(100))
        self.expect_runs("resumed", "x" * 4096, "ab")
        self.assertIn("HTTP 400", str(self.node.status()["problems"]))
        self.node.run("set", "deploy", "--rate", "3")
        self.assertEqual(post(url, "x"), ACCEPTED)
        self.assertEqual(post(url, "resumed", "webhook-id: 1"), DUPLICATE)
        expected = {400: 1, 404: 3, 405: 1, 413: 4}
        fleet.wait_until(lambda: refused(self.node) == expected, 30, "all refusals are counted")
        self.assertIn("4 x HTTP 413", self.node.run("hook", "list").stdout)

    def test_empty_lines_and_trailers_count_towards_the_limits(self):
        parts = urllib.parse.urlsplit(*self.hook("add"))
        for head, line, status in ("", "\r\n", b" 431 "), (f"POST {parts.path} HTTP/1.1\r\n{CHUNKED}\r\n\r\n0\r\n", "a: b\r\n", b" 413 "):
            with socket.create_connection((parts.hostname, parts.port)) as raw:
                with contextlib.suppress(ConnectionError):  # the listener reads on for only 2 s after its answer
                    raw.sendall((head + line * 190_000).encode())
                self.assertIn(status, raw.recv(100))

    def test_a_crowd_of_large_and_slow_requests_waits_instead_of_being_refused(self):
        [url] = self.hook("add", "--no-body")
        self.node.run("drain")
        parts, body = urllib.parse.urlsplit(url), memoryview(bytes(2 ** 20))
        sizes = [len(body)] * 24 + [100] * 300  # more memory and more connections than the listener has
        request_max_s = 10  # the listener drops a client that is slower

        def finish(raw, size):
            with raw:
                try:
                    raw.sendall(body[:size])
                    return raw.recv(12)
                except ConnectionError as error:
                    return type(error).__name__

        def send_all():
            """Returns the replies, or None if this machine was too slow for them to count."""
            began = time.monotonic()
            sockets = [socket.create_connection((parts.hostname, parts.port)) for _ in sizes]
            for raw, size in zip(sockets, sizes):
                raw.sendall(f"POST {parts.path} HTTP/1.1\r\nContent-Length: {size}\r\n\r\n".encode())
            with concurrent.futures.ThreadPoolExecutor(len(sizes)) as pool:
                replies = set(pool.map(finish, sockets, sizes))
            return replies if replies == {b"HTTP/1.1 202"} or time.monotonic() - began < request_max_s else None

        self.assertEqual(fleet.wait_until(send_all, 60, "the crowd is answered"), {b"HTTP/1.1 202"})

    def test_fields_of_a_large_payload(self):
        [url] = self.hook("add", *(f"--field={path}" for path in ("ref", "commits.1.id", "no.such", "header:X-GitHub-Event")))
        push = json.dumps({"ref": "refs/heads/main", "commits": [{"id": n, "message": "é &" * 400} for n in range(20)]})
        for body in (push, urllib.parse.urlencode({"payload": push})):
            self.assertEqual(post(url, body, "X-GitHub-Event: push"), ACCEPTED)
        self.assertEqual(post(url, push[:-1]), (400, "not_json"))
        self.hook("set", "--field", "a", "--field", "*")
        self.assertEqual(post(url, json.dumps({"a": "x" * 2 ** 19})), (413, "data_too_large"))
        self.hook("set", "--no-body")
        self.assertEqual(post(url, push), ACCEPTED)
        data = '{"ref":"refs/heads/main","commits.1.id":1,"no.such":null,"header:X-GitHub-Event":"push"}'
        self.expect_runs(data, data, "")

    def test_only_rotate_and_rm_end_a_url(self):
        original = self.node.run("export").stdout
        [url] = self.hook("add")
        exported = self.node.run("export").stdout
        self.assertIn("# webhook on one", exported)
        for text in (original, exported):
            self.node.run("apply", "-", "--dry-run", "--exit-code", stdin=text)
        self.assertEqual(self.node.ask("apply", "-", stdin=original + "    every: 30d\n")["changed"], ["deploy"])
        self.node.run("set", "deploy", "--note", "changed")
        self.assertEqual(post(url, "fail"), ACCEPTED)
        self.expect_runs("fail")
        self.node.run("retry", "deploy", "--wait", status=1)
        self.expect_runs("fail", "fail")
        self.assertEqual(post(url, "", "webhook-id: 1"), ACCEPTED)
        [new] = self.hook("rotate")
        self.node.run("apply", "-", stdin=exported)
        self.assertEqual([post(each, "", "webhook-id: 1") for each in (url, new)], [WRONG_TOKEN, DUPLICATE])
        self.hook("rm")
        self.node.run("apply", "-", stdin=exported)
        fleet.wait_until(lambda: post(new) == (0, None), 30, "the port is closed")

    def test_bad_commands_permissions_and_a_port_in_use(self):
        for options in (["--port", "80"], ["--field", "a,b"], ["--field", "a", "--no-body"], ["--listen", "x"]):
            self.hook("add", *options, status=2)
        self.hook("add", "--gateway", "nobody", status=4)
        self.hook("rotate", status=4)
        for name, scope, cause in (("a", "--action=trigger", "`define`"), ("b", "--action=define", "`trigger`"),
                                   ("c", "--label=site=lab", "labels of your key")):
            key = self.node.operator(name, scope, "--namespace=main", *(fleet.USER if name != "a" else ()))
            self.assertIn(cause, self.node.run("hook", "add", "deploy", "--operator", key, status=1).stderr)
        with socket.create_server((self.node.address, 5281)):
            [url] = self.hook("add", "--operator", self.node.operator("thief"), status=5)
            self.assertIn("cannot listen", str(self.node.status()["problems"]))
        fleet.wait_until(lambda: post(url) == ACCEPTED, 30, "the gateway gets the port")
        self.hook("add", status=1)
        text = self.node.run("export").stdout
        self.node.run("key", "revoke", "thief")
        fleet.wait_until(lambda: post(url) == (0, None), 30, "the port of the revoked key closes")
        self.assertIn("loses its webhook", self.node.run("apply", "-", "--accept", "all", stdin=text).stderr)
        self.assertEqual(self.node.ask("hook", "list")["items"], [])


if __name__ == "__main__":
    fleet_case.main()
