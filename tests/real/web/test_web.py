# test_web.py - the API behind the web page: lists, events from all nodes, and signing with the operator's key in
# `katydid web`.
import json
import os
import pty
import re
import termios
import time

import fleet
import http_client
import fleet_case

TEXT = """katydid: 1
jobs:
  lab/backup:
    daily: "02:30"
    zone: Europe/Berlin
    run: ["true"]
""" + ("    user: root\n" if fleet.USER else "")


class LiveEvents(fleet_case.FleetCase):
    def test_events_from_other_nodes_arrive_immediately(self):
        one = self.fleet.node("one")
        one.init()
        http = http_client.by_agent(one)
        two = self.fleet.join("two", one)
        fleet.wait_until(lambda: [member["state"] for member in http.parts("/v1/members", "member")] == 2 * ["alive"], 60, "the nodes are connected")
        with http.open("/v1/events") as response:
            events = http_client.events(response)
            self.assertEqual(next(events)[0], "watch")
            two.add("tick", "--every", "1s", "--node", "two", "--shell", "sleep 0.2; exit 3")
            self.assertEqual(next(data for name, data in events if name == "job")["name"], "tick")
            late_ms = []
            while len(late_ms) < fleet.count(1, 60):
                start = next(data for name, data in events if name == "run" and not data["outcome"])
                end = next(data for name, data in events if name == "run" and data["run"] == start["run"])
                late_ms.append(time.time() * 1000 - http_client.ms(end["ended"]))
                self.assertEqual((start["node"], end["node"], end["outcome"], end["exit_code"]), ("two", "two", "failed", 3))
            self.report("from the end of a run to its event on another node, at most", round(max(late_ms)), "ms", "<= 100")
            job, tally = http.ask("/v1/jobs", search="IC", failed=True, node="two", limit=1)["replies"]
            self.assertEqual((job["job"]["when_text"], job["job"]["where_text"], tally["tally"]["match_count"]), ("every 1s", "two", 1))
            self.assertEqual({queue["node"]: queue["jobs_owned"] for queue in http.parts("/v1/queue", "queue")}, {"one": 0, "two": 1})
            self.assertEqual(http.parts("/v1/owner", "tally", names="two")[0]["orphan_count"], 1)
            finding, = http.parts("/v1/status", "status")[0]["findings"]
            self.assertEqual((finding["topic"], finding["subject"]), ("job", "tick"))
            two.run("drain")
            next(data for name, data in events if name == "member" and data["name"] == "two" and not data["accepts_work"])


class Signing(fleet_case.FleetCase):
    def start_web(self, node, *options):
        web = http_client.by_web(node, *options)
        self.addCleanup(web.close)
        return web

    def test_what_is_signed_is_what_was_shown(self):
        node = self.fleet.first_node()
        web = self.start_web(node)
        self.assertEqual(web.ask("/person/me")["problem"], "")
        wrong = web.ask("/person/check", {"text": TEXT.replace("daily", "dayly")})
        self.assertEqual((wrong["is_fine"], wrong["said"][:8]), (False, "stdin:4:"))
        self.assertIn("+     zone: Europe/Berlin", web.ask("/person/check", {"text": TEXT, "version": ""})["diff"])
        self.assertEqual(web.ask("/person/apply", {"text": TEXT, "version": ""})["done"]["added"], ["lab/backup"])
        self.assertIn("already", web.ask("/person/apply", {"text": TEXT, "version": ""}, 409)["end"]["text"])
        self.assertEqual(web.parts("/v1/job", "job", job="lab/backup")[0]["when_text"], "02:30 daily (Berlin)")
        shown = web.ask("/person/job", job="lab/backup")
        edit = {"text": shown["text"].replace("30 2 ", "30 4 "), "version": shown["version"]}
        checked = web.ask("/person/check", edit)
        self.assertEqual([line.split()[0] for line in checked["diff"].splitlines()], ["-", "+"])
        self.assertIn("04:30", checked["explanation"])
        renamed = edit | {"text": edit["text"].replace("backup", "other")}
        self.assertIn("no job lab/other", web.ask("/person/apply", renamed, 409)["end"]["text"])
        self.assertEqual(web.ask("/person/apply", edit)["done"]["changed"], ["lab/backup"])
        self.assertIn("version 2", web.ask("/person/apply", edit | {"text": TEXT}, 409)["end"]["text"])
        self.check_no_hidden_changes(web)

    def check_no_hidden_changes(self, web):
        long = TEXT.replace("backup", "long").replace('run: ["true"]', "shell: |" + 1500 * "\n      true" + "\n      date")
        web.ask("/person/apply", {"text": long + '    note: "a\\u202eb\\U000e0041"\n', "version": ""})
        shown = web.ask("/person/job", job="lab/long")
        edit = {"text": shown["text"], "version": shown["version"]}
        with self.subTest("a right-to-left override and an invisible character"):
            self.assertIn('note: "a\\u202eb\\U000e0041"', shown["text"])
            self.assertEqual(web.ask("/person/check", edit)["diff"], "")
        with self.subTest("the end of a long script"):
            self.assertEqual(web.ask("/person/check", edit | {"text": shown["text"].replace("date", "halt")})["diff"].split(),
                             ["-", "date", "+", "halt"])

    def test_actions_match_the_command_line(self):
        node = self.fleet.first_node()
        node.add("slow", "--every", "30d", "--", "sleep", "600")
        web = self.start_web(node)
        web.ask("/person/pause", {"job": "slow", "for": "2h", "note": "--help; $(halt)"})
        self.assertEqual(node.ask("show", "slow")["pauses"][0]["note"], "--help; $(halt)")
        self.assertIn("is paused", web.ask("/person/run", {"job": "slow"}, 409)["end"]["text"])
        web.ask("/person/resume", {"job": "slow"})
        with web.open("/v1/events") as response:
            runs = (data for name, data in http_client.events(response) if name == "run")
            web.ask("/person/run", {"job": "slow"})
            web.ask("/person/cancel", {"run": next(runs)["run"]})
            self.assertEqual(next(runs)["outcome"], "cancelled")
        for path, body, status in (("run", {"job": "--help"}, 400), ("run", {"job": 1}, 400), ("run", "[]", 400),
                                   ("run", {"job": "slow", "run": "slow"}, 400), ("apply", {"text": TEXT}, 400),
                                   ("run?job=slow", None, 405), ("job?job=%ff", None, 400), ("rm", {"job": "slow"}, 404),
                                   ("delete", {"job": "*"}, 400), ("delete", {"batch": "slow"}, 400), ("retry", {"batch": "--help"}, 400),
                                   ("earlier", {"job": "slow", "which": "--help"}, 400), ("job?job=none", None, 404)):
            self.assertTrue(web.ask(f"/person/{path}", body, status)["end"]["text"])
        self.assertIn("only these string fields", web.ask("/person/cancel", {"job,run": "slow"}, 400)["end"]["text"])
        self.assertEqual(web.fetch("/person/run", {"job": "slow"}, {"Authorization": None}).status, 401)
        self.assertIn("none.key", self.start_web(node, "--operator", self.fleet.path("none.key")).ask("/person/me")["problem"])

    def test_passphrase_is_prompted_on_the_terminal_only_for_signing(self):
        node = self.fleet.node("one")
        self.fleet.environment["KATYDID_PASSPHRASE"] = "correct horse"
        node.init("--passphrase")
        del self.fleet.environment["KATYDID_PASSPHRASE"]
        node.start()
        terminal, its_end = pty.openpty()
        web = http_client.by_web(node, terminal=its_end)
        for descriptor in (terminal, its_end):
            self.addCleanup(os.close, descriptor)
        self.assertTrue(web.ask("/person/me")["is_sealed"])
        self.assertTrue(web.ask("/person/check", {"text": TEXT})["is_fine"])

        def begin(action, body):
            connection = self.enterContext(web.connect())
            connection.sendall(f"POST /person/{action} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {web.token}\r\n"
                               f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            output = b""
            while b"passphrase" not in output:
                output += os.read(terminal, 1000)
            return connection, output.decode()

        connection, output = begin("apply", json.dumps({"text": TEXT, "version": ""}))
        with self.subTest("what for"):
            self.assertRegex(output, r"(?s)web page: apply lab/backup.*\+ +zone: Europe/Berlin")
        self.assertIn("passphrase", web.ask("/person/run", {"job": "any"}, 429)["end"]["text"])
        os.write(terminal, b"correct horse\n")
        self.assertIn(b" 200 ", connection.recv(1000))
        begin("run", '{"job": "lab/backup"}')
        web.close()  # must not block on the pending passphrase prompt
        self.assertTrue(termios.tcgetattr(its_end)[3] & termios.ECHO)
        self.assertEqual(node.runs(), [])

    def stage_conflict(self, node, key, win_count):
        """Makes the version of `key`, which has the note `lost`, lose against `win_count` edits of the owner."""
        text = TEXT.replace("    user: root\n", "") + "    user: nobody\n    note: lost\n"
        node.run("apply", "-", stdin=text.replace("lost", "first"))
        two = self.fleet.join("two", node)
        fleet.wait_until(lambda: "first" in two.run("show", "lab/backup", status=None).stdout, 60, "the job has spread")
        two.stop()
        records = node.run(*key, "apply", "-", "--print-records", stdin=text).stdout
        for number in range(win_count):
            node.run("set", "lab/backup", "--note", f"won{number}", "--accept", "all")  # the printed one is not submitted yet
        node.stop()
        http_client.by_agent(two).ask("/v1/records", records)
        node.start()
        fleet.wait_until(lambda: node.ask("show", "lab/backup", status=None)["conflicts"], 60, "the versions conflict")

    def check_conflict_needs_a_look(self, node, warning):
        web = self.start_web(node)
        shown = web.ask("/person/job", job="lab/backup")
        draft = {"text": shown["conflicts"][0]["text"], "version": shown["version"]}
        self.assertIn("note: lost", draft["text"])
        self.assertIn(warning, web.ask("/person/check", draft)["said"])
        self.assertIn("--accept", web.ask("/person/apply", draft, 409)["end"]["text"])
        self.assertEqual(node.run("show", "lab/backup", status=None).stdout.count("signed_by"), 1)
        web.ask("/person/apply", draft | {"text": re.sub(r" *signed_by: .*\n", "", draft["text"])})

    def test_a_conflict_of_a_revoked_key_is_doubted(self):
        node = self.fleet.first_node()
        self.stage_conflict(node, ("--operator", node.operator("guest")), 1)
        node.run("key", "revoke", "guest")
        self.check_conflict_needs_a_look(node, "guest may no longer")

    def test_a_conflict_that_could_be_an_old_version_is_doubted(self):
        node = self.fleet.first_node()
        self.stage_conflict(node, (), 2)
        self.check_conflict_needs_a_look(node, "the agent chose")

    def test_all_yaml_of_a_restricted_key_names_it(self):
        node = self.fleet.first_node()
        guest = ("--operator", node.operator("guest", "--namespace", "lab", *fleet.USER))
        node.run(*guest, "apply", "-", stdin=TEXT)
        for words in ("show", "lab/backup"), ("show", "lab/backup", "--json"), ("revert", "lab/backup", "1", "--print"):
            with self.subTest(words):
                self.assertIn("signed_by", node.run(*words).stdout)

    def test_large_records_do_not_empty_the_history(self):
        node = self.fleet.first_node()
        for number in range(8):
            node.add(f"big{number}", "--", "true", *8 * [3800 * "\x01"])
        web = self.start_web(node)
        rows = [row for row in web.ask("/person/history", {"limit": "50"})["done"]["changes"] if row["action"] == "add"]
        self.assertEqual([len(row["diff"]) < 11_000 and "history --diff" in row["diff"] for row in rows], 8 * [True])
        self.assertGreater(len(node.ask("history")["changes"][0]["diff"]), 100_000)

    def test_printed_records_apply_when_posted_and_resolve_a_conflict(self):
        node = self.fleet.node("one")
        node.init()
        http = http_client.by_agent(node)
        first, second = (node.run("apply", "-", "--print-records", stdin=text).stdout for text in (TEXT, TEXT.replace("02:", "03:")))
        self.assertEqual(http.parts("/v1/jobs", "job"), [])
        http.ask("/v1/records", first)
        self.assertIn("meantime", str(http.ask("/v1/records", second, 409)))
        two = self.fleet.join("two", node, start=False)
        node.stop()
        http_client.by_agent(two).ask("/v1/records", second)
        http = http_client.by_agent(node)
        fleet.wait_until(lambda: [job["conflict_count"] for job in http.parts("/v1/jobs", "job", conflicts=True)] == [1], 60, "the nodes are connected")
        web = self.start_web(node)
        shown = web.ask("/person/job", job="lab/backup")
        self.assertIn("30 2 ", shown["conflicts"][0]["text"])
        unaware = {"text": shown["text"], "version": node.ask("show", "lab/backup", status=None)["definition"]["record"]}
        self.assertIn("conflicting version", web.ask("/person/apply", unaware, 409)["end"]["text"])
        web.ask("/person/apply", {"text": shown["text"], "version": shown["version"]})
        self.assertEqual(http.parts("/v1/jobs", "job", conflicts=True), [])
        for command, is_paused in (("pause", True), ("resume", False), ("run", False)):
            records = node.run(command, "lab/backup", "--print-records").stdout
            self.assertEqual(http.ask("/v1/records", records)["replies"][0]["put"]["outcome"], "added")
            self.assertEqual(http.parts("/v1/jobs", "job")[0]["paused"], is_paused)


if __name__ == "__main__":
    fleet_case.main()
