# test_webhook_senders.py - webhooks with what real senders send: signatures, ids, filters, forms and GET.
import base64
import concurrent.futures
import contextlib
import hmac
import json
import os
import pathlib
import signal
import select
import socket
import time
import urllib.parse

import fleet
import fleet_case
from webhook import post, refused

ACCEPTED, DUPLICATE, FILTERED = (202, "accepted"), (200, "duplicate"), (200, "filtered")
WRONG, STALE, NO_SECRET = (403, "wrong_signature"), (403, "stale_signature"), (503, "no_secret")
WHSEC = "whsec_" + base64.b64encode(bytes(range(32))).decode()


def github(secret, body, header="X-Hub-Signature-256: sha256="):
    return body, header + hmac.digest(secret.encode(), body.encode(), "sha256").hex()


def standard(body, brand="webhook", age_s=0, key=bytes(range(32))):
    time_s = int(time.time()) - age_s
    mac = base64.b64encode(hmac.digest(key, f"id-{body}.{time_s}.{body}".encode(), "sha256")).decode()
    return body, f"{brand}-id: id-{body}", f"{brand}-timestamp: {time_s}", f"{brand}-signature: v1,AAAA v1,{mac} v2,x"


class Senders(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.first_node()
        self.witness = pathlib.Path(self.fleet.path("witness"))
        self.witness.touch()
        self.node.add("job", "--node", "one", "--shell", f"printenv KATYDID_EVENT_DATA >> {self.witness}")

    def hook(self, action, *options, status=0):
        return self.node.run("hook", action, "job", *options, status=status).stdout.strip()

    def expect_runs(self, *data):
        fleet.wait_until(lambda: len(self.witness.read_text().splitlines()) >= len(data), 60, "the runs end")
        self.assertCountEqual(self.witness.read_text().splitlines(), data)

    def test_signatures_on_a_gateway_that_does_not_run_the_job(self):
        def set_secret(value, node="two"):
            self.node.run("secret", "set", "key", "--node", node, stdin=value)

        def await_problem(text):
            fleet.wait_until(lambda: text in str(self.node.status()["problems"]), 60, f"status says: {text}")

        two = self.fleet.join("two", self.node)
        url = self.hook("add", "--gateway", "two", "--secret", "key", "--allow-get", status=5)
        self.assertEqual(post(url, *github("", "x")), NO_SECRET)
        await_problem("there is no secret key")
        set_secret("old", "one")
        await_problem("not sealed to two")
        set_secret("x" * 513)
        await_problem("exceeds 512 bytes")
        set_secret(f"old\r\n\n{WHSEC}\n")
        fleet.wait_until(lambda: post(url, *github("old", "github")) == ACCEPTED, 30, "the gateway has the secret")
        self.assertEqual(self.node.ask("secret", "list")["items"][0]["jobs"], ["job"])
        for request in (github("old", "gitea", "X-Gitea-Signature: "), standard("standard"), standard("svix", "svix")):
            self.assertEqual(post(url, *request), ACCEPTED)
            self.assertEqual(post(url, "altered", *request[1:]), WRONG)
        self.assertEqual(post(url, *standard("svix", "svix"), "Idempotency-Key: unsigned"), DUPLICATE)
        for request in (["x"], github("other", "x"), github("", "x"), standard("x", key=b"")):
            self.assertEqual(post(url, *request), WRONG)
        self.assertEqual(post(url + "?unsigned", *github("old", "x"), options=["-XGET"]), WRONG)
        self.assertEqual([post(url, *standard("x", age_s=age_s)) for age_s in (301, -1000)], [STALE] * 2)
        await_problem("HTTP 403")
        fleet.wait_until(lambda: refused(self.node).get(403) == 10, 60, "the refusals are counted")
        set_secret("new\nwhsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
        fleet.wait_until(lambda: post(url, *github("new", "rotated")) == ACCEPTED, 30, "the gateway has the new value")
        # The published test vector of Standard Webhooks is valid but for its age.
        self.assertEqual(post(url, '{"test": 2432232314}', "webhook-id: msg_p5jXN8AQM9LWM0D4loKWxJek", "webhook-timestamp: 1614265330",
                              "webhook-signature: v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="), STALE)
        self.node.run("set", "job", "--note", "an edit keeps the secret")
        self.assertEqual(post(url, *github("old", "x")), WRONG)
        self.expect_runs("github", "gitea", "standard", "svix", "rotated")
        self.node.run("secret", "rm", "key", "--yes")
        fleet.wait_until(lambda: post(url) == NO_SECRET, 30, "the gateway forgets the value")
        self.assertNotIn(WHSEC, two.log_text())

    def test_a_replay_is_a_duplicate_whatever_its_unsigned_parts(self):
        self.node.run("secret", "set", "key", stdin=f"old\nnew\n{WHSEC}")
        url = self.hook("add", "--secret", "key", "--allow-get", "--id", "header:Id")
        timed, gitea = standard("timed"), github("old", "body", "X-Gitea-Signature: ")
        replays = [github("old", "body"), timed, github("new", "body"), github("old", "body", "x-hub-signature-256: x sha256="),
                   gitea, ("payload=%62ody", gitea[1]), [part.replace("webhook-", "svix-") for part in timed]]
        self.assertEqual([post(url, *request) for request in replays[:2]], [ACCEPTED] * 2)
        self.node.run("restart")
        for number, request in enumerate(replays):
            self.assertEqual(post(url, *request, f"Id: {number}"), DUPLICATE, request)
        self.assertEqual(post(url, *gitea, "X-Gitea-Delivery: other", options=["-G"]), DUPLICATE)
        self.assertEqual(post(url, *github("old", "next"), "Id: 0"), ACCEPTED)  # a replay uses up no id
        self.expect_runs("body", "timed", "next")

    def test_bitbucket_and_gitlab(self):
        secret = "It's a Secret to Everybody"
        self.node.run("secret", "set", "key", stdin=f"old\n\n{secret}")
        url = self.hook("add", "--secret", "key", "--field", "header:x-gitlab-token")
        vector = "X-Hub-Signature: sha256=a4771c39fbe90f317c7824e83ddef3caae9cb3d976c214ace1f2937e133263c9"  # Atlassian's
        self.assertEqual(post(url, "Hello World!", vector), ACCEPTED)
        self.assertEqual(post(url + "?a", *github(secret, "Hello World!"), "Idempotency-Key: new"), DUPLICATE)
        for header in vector, "X-Gitlab-Token;", "X-Gitlab-Token: ol", "X-Gitlab-Token: older":
            self.assertEqual(post(url, "x", header), WRONG)
        self.assertEqual([post(url, "x", f"X-Gitlab-Token: {secret}", f"Idempotency-Key: {key}") for key in "aba"],
                         [ACCEPTED, ACCEPTED, DUPLICATE])
        self.expect_runs(*['{"header:x-gitlab-token":null}'] * 3)
        for option, value in ("--field", "query:a"), ("--id", "query:a"), ("--filter", "query:a=b"):
            self.hook("set", option, value[6:], option, value, status=fleet.USAGE)

    def test_the_query(self):
        url = self.hook("add", "--field", "query:a.b", "--filter", "query:env!=test", "--id", "query:n", "--allow-get")
        self.assertEqual([post(url + query, "no JSON") for query in ("?n=1&a.b=x%22+y", "?n=1", "?env=test", "")],
                         [ACCEPTED, DUPLICATE, FILTERED, ACCEPTED])
        self.assertEqual(post(url, "a.b=get", options=["-G"]), ACCEPTED)
        self.expect_runs('{"query:a.b":"x\\" y"}', '{"query:a.b":null}', '{"query:a.b":"get"}')
        self.hook("set", "--secret", "key", status=fleet.USAGE)

    def test_no_request_is_refused_during_a_restart(self):
        def send():
            sent.append(str(len(sent)))
            self.assertEqual(post(url, *github("secret", sent[-1])), ACCEPTED)

        self.node.run("secret", "set", "key", stdin="secret")
        url, sent = self.hook("add", "--secret", "key"), ["begun"]
        parts = urllib.parse.urlsplit(url)
        with socket.create_connection((parts.hostname, parts.port)) as raw:
            raw.sendall(f"POST {parts.path} HTTP/1.1\r\nContent-Length: 5\r\nExpect: 100-continue\r\n{github('secret', 'begun')[1]}\r\n\r\n".encode())
            self.assertIn(b" 100 ", raw.recv(100))
            os.kill(self.node.network_process(), signal.SIGTERM)
            raw.sendall(b"begun")
            self.assertIn(b" 202 ", raw.recv(100))
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            restart = pool.submit(self.node.run, "restart")
            while not restart.done():
                send()
            restart.result()
        send()
        self.node.kill_network_process()
        send()
        self.expect_runs(*sent)

    def test_a_slow_upload_puts_a_restart_off_and_holds_up_nobody(self):
        url = self.hook("add")
        parts = urllib.parse.urlsplit(url)
        with socket.create_connection((parts.hostname, parts.port)) as raw, concurrent.futures.ThreadPoolExecutor(1) as pool:
            raw.sendall(f"POST {parts.path} HTTP/1.1\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n".encode())
            self.assertIn(b" 100 ", raw.recv(100))
            restart = pool.submit(self.node.run, "restart")
            self.assertRaises(TimeoutError, restart.result, 3.5)
            self.assertEqual(post(url, "fast"), ACCEPTED)
            raw.sendall(b"slow")
            self.assertIn(b" 202 ", raw.recv(100))
            restart.result()
        self.expect_runs("fast", "slow")

    def test_gitea_signs_only_the_json_of_a_form(self):
        self.node.run("secret", "set", "key", stdin="secret")
        url = self.hook("add", "--secret", "key", "--field", "ref")
        payload, signature = github("secret", '{"ref": "a+b&c"}', "X-Gitea-Signature: ")
        form = urllib.parse.urlencode({"payload": payload})
        self.assertEqual([post(url, form + extra, signature) for extra in ("&payload={}", "\0x", "+", "")], [WRONG] * 3 + [ACCEPTED])
        self.expect_runs('{"ref":"a+b&c"}')

    def test_the_policy_keeps_a_port_closed(self):
        policy = pathlib.Path(self.fleet.path("policy"))
        policy.touch(0o600)
        policy.write_text("deny webhook network\n")
        two = self.fleet.join("two", self.node, start=False)
        two.agent_options = ["--policy", str(policy)]
        two.start()
        result = self.node.run("hook", "add", "job", "--gateway", "two", status=5)
        url = result.stdout.strip()
        self.assertIn("policy", result.stderr)
        self.assertEqual(post(url), (0, None))
        policy.write_text("deny webhook loopback\n")
        fleet.wait_until(lambda: post(url) == ACCEPTED, 60, "the port opens")
        policy.write_text("deny webhook *\n")
        fleet.wait_until(lambda: post(url) == (0, None), 60, "the port closes")

    def test_ids(self):
        url = self.hook("add")
        requests = [("svix", "svix-id: 1"), ("a", "ce-id: 1", "ce-source: /a"), ("b", "ce-id: 1", "ce-source: /b"),
                    ('{"id":"evt"}', "Stripe-Signature: t=1")]
        for request in requests:
            self.assertEqual([post(url, *request) for _ in range(2)], [ACCEPTED, DUPLICATE])
        self.assertEqual(post(url, r'{"id":"1","source":"\/a"}', "Content-Type: application/cloudevents+json; charset=utf-8"), DUPLICATE)
        self.assertEqual(post(url, '{"id":"evt"}'), ACCEPTED)
        self.hook("set", "--id", "order.number", "--id", "header:Shop")
        answers = [post(url, json.dumps({"order": {"number": 2 ** 70 + n}}), f"Shop: {shop}", "webhook-id: same")
                   for n, shop in ((0, "a"), (1, "a"), (0, "b"), (0, "a"))]
        self.assertEqual(answers, [ACCEPTED] * 3 + [DUPLICATE])

    def test_filters(self):
        def push(ref, path="src/a.c", event="push"):
            return post(url, json.dumps({"ref": ref, "commits": [{"added": []}, {"added": ["x", path]}]}), f"Event: {event}")

        for options in (["--filter", "ref"], ["--filter", "=x"], ["--filter", "a!b=c"], ["--unset", "port"], ["--secret", "a b"]):
            self.hook("add", *options, status=2)
        url = self.hook("add", "--field=ref", "--filter=ref=main|v*", "--filter=header:Event!=ping", "--filter=commits.*.added=src/*")
        self.node.run("apply", "-", stdin=self.node.run("export").stdout + "    rate: none\n")
        self.node.run("apply", "-", "--dry-run", "--exit-code", stdin=self.node.run("export").stdout)
        self.assertEqual([push("main2"), push(None), push("main", event="ping"), push("main", "docs/a")], [FILTERED] * 4)
        self.assertEqual([push("main"), push("v1")], [ACCEPTED] * 2)
        fleet.wait_until(lambda: "4 filtered" in self.node.run("hook", "list").stdout, 30, "they are counted")
        self.assertNotIn("webhook", str(self.node.status()["problems"]))
        self.hook("set", "--unset", "filter")
        self.assertEqual(push("other"), ACCEPTED)
        self.expect_runs(*(f'{{"ref":"{ref}"}}' for ref in ("main", "v1", "other")))

    def test_each_kind_of_work_has_a_budget(self):
        self.hook("add", "--filter", "a=*" + "x" * 65, status=2)
        self.node.run("secret", "set", "key", stdin="k\n" * 40)
        url, text = self.hook("add"), '"' + "x" * 1_000_000 + '"'
        for options, request in ((["--filter", f"a!=*{'x' * 60}y|*{'x' * 60}z"], ['{"a":%s}' % text]),
                                 (["--filter", "0=y"], ["[" * 80 + text + "]" * 80]),
                                 (["--unset", "filter", "--field", "0" + ".0" * 80], ["[" * 80 + text + "]" * 80]),
                                 (["--field", "a"], ["%00&" * 70_000]), (["--secret", "key"], github("other", text))):
            self.hook("set", *options)
            self.assertEqual(post(url, *request), (413, "too_complex"), options)
        fleet.wait_until(lambda: "too much work" in str(self.node.status()["problems"]), 60, "status reports it")

    def test_a_restricted_key_has_a_share_of_the_processor(self):
        key = ["--operator", self.node.operator("guest", "--namespace", "lab", *fleet.USER)]
        self.node.add("lab/job", *key, "--", "true")
        url = self.node.run("hook", "add", "lab/job", "--filter", f"0=*{'x' * 60}y", *key).stdout.strip()
        own, body = self.hook("add"), json.dumps(["x" * 900_000])
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            fleet.wait_until(lambda: (429, "key_busy") in list(pool.map(post, [url] * 8, [body] * 8)), 60, "the share is used up")
        self.assertEqual(post(own), ACCEPTED)
        fleet.wait_until(lambda: post(url, "[]") == FILTERED, 60, "the share returns")

    def test_costly_requests_wait_for_those_of_other_jobs(self):
        self.node.add("public", "--", "true")
        url = urllib.parse.urlsplit(self.node.run("hook", "add", "public", "--filter", f"0=*{'x' * 60}y").stdout.strip())
        own, body = self.hook("add", "--filter", "header:X=y"), json.dumps(["x" * 300_000])
        links = [self.enterContext(socket.create_connection((url.hostname, url.port), 120)) for _ in range(20)]
        for link in links:
            link.sendall(f"POST {url.path} HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body[:-1]}".encode())
        self.assertEqual(post(own), FILTERED)
        for link in links:
            link.sendall(body[-1].encode())
        self.assertEqual(post(own), FILTERED)  # which needs no disk
        self.assertLess(len(select.select(links, [], [], 0)[0]), len(links))
        self.assertEqual({int(link.recv(4096).split()[1]) for link in links}, {FILTERED[0]})

    def test_a_restricted_key_has_a_share_of_the_connections(self):
        key = ["--operator", self.node.operator("guest", "--namespace", "lab", *fleet.USER)]
        self.node.add("lab/job", *key, "--", "true")
        url, own = self.node.run("hook", "add", "lab/job", *key).stdout.strip(), self.hook("add")
        parts = urllib.parse.urlsplit(url)
        for _ in range(140):
            link = self.enterContext(socket.create_connection((parts.hostname, parts.port)))
            link.sendall(f"POST {parts.path} HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n".encode())
        self.assertEqual((post(url), post(own)), ((429, "key_busy"), ACCEPTED))

    def test_large_headers_evict_only_the_uploads_of_their_own_share(self):
        self.node.add("form", "--", "true")
        form, own = (urllib.parse.urlsplit(url) for url in (self.node.run("hook", "add", "form").stdout.strip(), self.hook("add")))
        links = []
        split = self.enterContext(socket.create_connection((own.hostname, own.port), 60))
        split.sendall(f"POST {own.path} HTTP/1.1\r\n".encode())
        for url, padding in (own, 0), *[(form, 7900)] * 200:
            links.append(self.enterContext(socket.create_connection((url.hostname, url.port), 60)))
            links[-1].sendall(f"POST {url.path} HTTP/1.1\r\nX: {'x' * padding}\r\nContent-Length: 2\r\n\r\n[".encode())
        self.assertTrue(select.select(links, [], [], 60)[0], "no connection was evicted")
        links[0].sendall(b"]")
        split.sendall(b"Content-Length: 0\r\n\r\n")
        self.assertEqual([link.recv(12) for link in (links[0], split)], [b"HTTP/1.1 202"] * 2)

    def test_slow_uploads_hold_up_only_their_own_job(self):
        self.check_slow_uploads([900_000] * 12 + [0] * 258)

    def test_uploads_that_wait_for_memory_give_way_too(self):
        self.check_slow_uploads([900_000] * 12 + [70_000] * 300)

    def check_slow_uploads(self, sizes):
        self.node.add("form", "--", "true")
        url, other = self.node.run("hook", "add", "form").stdout.strip(), self.hook("add")
        parts = urllib.parse.urlsplit(url)
        for size in sizes:  # more memory and more connections than the listener has
            link = self.enterContext(socket.create_connection((parts.hostname, parts.port)))
            link.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 ** 20)
            link.settimeout(0.1)
            with contextlib.suppress(TimeoutError):
                link.sendall(f"POST {parts.path} HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n".encode() + bytes(size))
        self.assertEqual(post(other, "x" * 900_000), ACCEPTED)
        # A timeout would leave no record.
        fleet.wait_until(lambda: "HTTP 429" in str(self.node.status()["problems"]), 30, "status reports the dropped uploads")

    def test_held_connections_get_no_grace_in_a_flood(self):
        self.node.add("form", "--", "true")
        parts, other = urllib.parse.urlsplit(self.hook("add", "--filter", "0=y")), self.node.run("hook", "add", "form").stdout.strip()
        self.assertEqual(post(other), ACCEPTED)

        def answers_early(body, count):
            with contextlib.ExitStack() as links:
                answers = select.poll()
                self.node.freeze()  # the runner too, whose watchdog would end a network process that is stopped for 5 s
                try:
                    for _ in range(900):
                        link = links.enter_context(socket.create_connection((parts.hostname, parts.port), 60))
                        link.sendall(f"POST {parts.path} HTTP/1.1\r\nContent-Length: 2\r\n\r\n{body}".encode())
                        answers.register(link, select.POLLIN)
                finally:
                    self.node.thaw()
                end = time.monotonic() + 0.9  # a grace period lasts a second or more
                while len(answered := answers.poll(10)) <= count and time.monotonic() < end:
                    time.sleep(0.01)
                is_early = len(answered) > count and time.monotonic() < end
            self.assertEqual(post(other), ACCEPTED)
            return is_early
        for body, count in ("[]", 256), ("", 0):  # the port holds 256 that are answered and stay open, or never finish
            fleet.wait_until(lambda: answers_early(body, count), 30, f"connections with the body '{body}' give way at once")

    def test_uploads_keep_the_time_that_they_have_earned_in_a_flood(self):
        self.node.add("form", "--", "true")
        # The filter reads no body. To parse them would use up the job's processor time, and postponed requests give way too.
        parts, _ = urllib.parse.urlsplit(self.hook("add", "--filter", "header:X=y")), self.node.run("hook", "add", "form")

        def answers():
            with contextlib.ExitStack() as stack:
                self.node.freeze()  # the time that this sender needs must not count
                try:
                    links = [stack.enter_context(socket.create_connection((parts.hostname, parts.port), 60)) for _ in range(900)]
                    for link in links:
                        link.sendall(f"POST {parts.path} HTTP/1.1\r\nContent-Length: 28002\r\n\r\n[".encode() + b" " * 28000)
                finally:
                    self.node.thaw()
                time.sleep(0.05)
                try:
                    for link in links:
                        link.sendall(b"]")
                    return {link.recv(12) for link in links}
                except ConnectionError:
                    return None
        fleet.wait_until(lambda: answers() == {b"HTTP/1.1 200"}, 30, "a burst that is fast enough loses no upload")

    def test_a_burst_of_unfinished_uploads_is_not_refused(self):
        self.node.add("form", "--", "true")
        parts, other = urllib.parse.urlsplit(self.hook("add", "--filter", "0=y")), self.node.run("hook", "add", "form").stdout.strip()
        links = [self.enterContext(socket.create_connection((parts.hostname, parts.port), 60)) for _ in range(200)]
        for link in links:
            link.sendall(f"POST {parts.path} HTTP/1.1\r\nContent-Length: 2\r\n\r\n[".encode())
        time.sleep(0.3)
        for link in links:
            link.sendall(b"]")
        self.assertEqual({link.recv(12) for link in links}, {b"HTTP/1.1 200"})
        self.assertEqual(post(other), ACCEPTED)

    def test_fields_of_json_forms_and_queries(self):
        url = self.hook("add", "--allow-get")
        self.assertEqual(post(url, "a=%41", options=["-G"]), ACCEPTED)
        self.hook("set", "--field", "a", "--field", "b.*.c")
        value = r'[19.99,1.10,1e400,123456789012345678901234567890,"\u00e9 \/"]'
        part = '--x\r\nContent-Disposition: form-data; filename="f"; name="{}"\r\n\r\n{}\r\n'.format
        multipart = 'Content-Type: multipart/form-data; boundary="x"'
        for request in (['{"a": %s, "b": [{"c": 1}, {}]}' % value.replace(",", ",\n ")], ["x=%00&a=%22+%C3%A9"],
                        [part("thumb", "\0") + part("a", "part") + "--x--", multipart], [part("payload", '{"a":1}') + "--x--", multipart]):
            self.assertEqual(post(url, *request), ACCEPTED)
        for query in ("a=007", ""):
            self.assertEqual(post(f"{url}?{query}", options=["-XGET"]), ACCEPTED)
        for request in ([part("a", "cut"), multipart], ["a=1", "Content-Type: text/plain"], ["[" * 100_000]):
            self.assertEqual(post(url, *request), (400, "not_json"))
        self.expect_runs("a=%41", '{"a":%s,"b.*.c":[1,null]}' % value,
                         *('{"a":%s,"b.*.c":null}' % a for a in (r'"\" é"', '"part"', 1, '"007"', "null")))


if __name__ == "__main__":
    fleet_case.main()
