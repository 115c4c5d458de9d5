# test_retry_trust.py - `retry` signs what an agent reports, so it must not sign what the operator did not ask for.
import contextlib
import os
import re
import socket
import threading

import control
import fleet
import fleet_case
import needs
import test_history_forgery as forgery

MEMBERS_REQUEST = b"\x08\x02"  # the first field of a request is its kind
JOB_REQUEST, JOB_REPLY = 6, 12
PARAMETERS, ENVELOPE_HEAD_SIZE = 1270, 86
STATUS, OK, TASK_INDEX = 9, 9, 802  # a field of a run, one of its values, and another field
LAST_TASK, DUE, ROOT_TIME, ROOT_CAUSE, CAUSE_FIELDS = 628, 3, 210, 211, (19, 20, 211, 1203)  # proto/local/control_fields.h


def relay(source, target, old=b"", new=b""):
    """Copies one direction of a connection, and replaces the first `old` with `new`."""
    while data := source.recv(65536):
        if old and old in data:
            data, old = data.replace(old, new, 1), b""
        target.sendall(data)
    target.shutdown(socket.SHUT_WR)


class Retry(fleet_case.FleetCase):
    sign, put, request = forgery.Forgery.sign, forgery.Forgery.put, forgery.Forgery.request

    def setUp(self):
        self.node = self.fleet.first_node()

    def test_run_of_another_job_is_not_signed(self):
        for name in ("good", "evil"):
            self.node.add(name, "--every", "30d", "--", "false")
            self.node.run("run", name, "--wait", status=fleet.FAILED)
        path = os.path.join(self.node.directory, "control")
        os.rename(path, path + "2")
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(path)
            listener.listen()

            def serve():
                for _ in range(2):  # the first connection asks whether the name is that of a batch
                    with listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as agent:
                        agent.connect(path + "2")
                        threading.Thread(target=relay, args=(client, agent, b"main/good", b"main/evil"), daemon=True).start()
                        relay(agent, client)

            server = threading.Thread(target=serve, daemon=True)
            server.start()
            try:
                answer = self.node.run("retry", "good", status=fleet.FAILED)
                server.join(10)
            finally:
                os.rename(path + "2", path)
        self.assertIn("a run of evil instead of good", answer.stderr)

    def test_step_of_another_chain_is_not_signed(self):
        self.node.add("first", "--", "true")
        self.node.add("good", "--after", "first", "--", "false")
        self.node.add("evil", "--", "false")
        self.node.run("run", "first", "--chain", status=fleet.FAILED)
        path = os.path.join(self.node.directory, "control")
        os.rename(path, path + "2")
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(path)
            listener.listen()

            def serve():
                for _ in range(2):
                    with listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as agent:
                        agent.connect(path + "2")
                        threading.Thread(target=relay, args=(client, agent), daemon=True).start()
                        relay(agent, client, b"\x0a\x09main/good", b"\x0a\x09main/evil")  # the first field of a row

            threading.Thread(target=serve, daemon=True).start()
            try:
                answer = self.node.run("retry", "first", status=fleet.FAILED)
            finally:
                os.rename(path + "2", path)
        self.assertIn("evil is no longer a step", answer.stderr)

    def test_node_under_a_false_name_is_not_signed_for(self):
        self.fleet.join("two", self.node)
        path = os.path.join(self.node.directory, "control")
        os.rename(path, path + "2")

        def forward(source, target, kinds, is_request):
            with contextlib.suppress(OSError), source.makefile("rb") as frames:
                while size := frames.read(4):
                    frame = frames.read(int.from_bytes(size, "little"))
                    if is_request:
                        kinds.append(frame[:2])
                    elif kinds[-1] == MEMBERS_REQUEST:
                        frame = re.sub(b"one|two", lambda name: b"two" if name[0] == b"one" else b"one", frame)
                    target.sendall(size + frame)
                target.shutdown(socket.SHUT_WR)

        def serve():
            with contextlib.suppress(OSError):
                while True:
                    with listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as agent:
                        agent.connect(path + "2")
                        kinds = [None]
                        threading.Thread(target=forward, args=(client, agent, kinds, True), daemon=True).start()
                        forward(agent, client, kinds, False)

        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(path)
            listener.listen()
            threading.Thread(target=serve, daemon=True).start()
            try:
                for command in ("label", "two", "db=yes"), ("exec", "-n", "--node", "t*", *fleet.USER, "--", "true"):
                    self.assertIn("signed records do not match", self.node.run(*command, status=fleet.FAILED).stderr)
            finally:
                os.rename(path + "2", path)

    def replacing(self, old, new, kind=None):
        return control.proxy(self.node, lambda _: None, lambda request, reply: reply.replace(old, new) if kind in (None, request[1]) else reply)

    def test_task_on_another_node_is_not_signed(self):
        node = self.node
        node.add("job", "--spread", "all", "--", "false")
        node.run("run", "job", "--on", "one", "--wait", status=fleet.FAILED)
        with self.replacing(bytes.fromhex(node.status()["id"]), b"x" * 16, control.RUNS):
            for options in (), ("--on", "one"):
                self.assertIn("not asked for", node.run("retry", "job", *options, status=fleet.FAILED).stderr)
        node.run("retry", "job")

    def altering(self, alter):
        """Passes the fields of each row of the history through `alter`."""
        def encode(fields):
            return b"".join(control.field(*item) for item in fields.items())

        def change(request, reply):
            fields = control.fields(reply)
            for number, value in fields.items():
                if request[1] == control.RUNS and isinstance(value, bytes) and b"main/" in value:
                    return encode({**fields, number: encode(alter(control.fields(value)))})
            return reply

        return control.proxy(self.node, lambda _: None, change)

    def assert_asks(self, job, alter, doubt):
        with self.altering(alter):
            said = self.node.run("retry", job, status=fleet.FAILED).stderr
        self.assertRegex(said, f"(?s)only the agent says that {doubt}.*--accept")
        return said

    def test_invented_success_is_not_signed(self):
        node = self.node
        node.add("up", "--", "false")
        node.add("down", "--after", "up", "--outcome", "any", "--", "false")
        node.run("run", "up", "--chain", status=fleet.FAILED)

        def succeed(run):
            return {**run, STATUS: OK} if run[1] == b"main/up" else run

        said = self.assert_asks("down", succeed, "up has ended as `ok`")
        with self.altering(succeed):
            node.run("retry", "down", "--accept", re.search(r"--accept (\w+)", said)[1], "--wait", status=fleet.FAILED)
        self.assertEqual(node.ended("down", "failed")[0]["round"], 2)

    def test_invented_files_and_tasks_are_not_signed(self):
        node, folder = self.node, self.fleet.path("work")
        os.mkdir(folder)
        os.chmod(folder, 0o777)
        node.add("up", "--shards", "2", "--directory", folder, "--collect", "out", "--shell", "echo >out; [ $KATYDID_SHARD = 1 -o -e go ]")
        node.add("down", "--after", "up", "--upstream-files", "--", "false")
        node.run("run", "up", "--chain", status=fleet.FAILED)

        def other_files(run):
            return {**run, TASK_INDEX: b"x" * 32} if TASK_INDEX in run else run

        self.assert_asks("up", other_files, "these are the files of the tasks")
        self.assert_asks("up", lambda run: run if TASK_INDEX in run else {**run, STATUS: OK}, "1 task of that run succeeded")
        open(os.path.join(folder, "go"), "w").close()
        node.run("retry", "up", "--chain", status=fleet.FAILED)
        self.assert_asks("down", other_files, "up has ended as `ok`, with these files")
        node.run("retry", "down")

    def test_invented_due_time_is_shown_or_needs_confirmation(self):
        node = self.node
        node.add("job", "--every", "1s", "--", "false")
        run = fleet.wait_until(lambda: node.ended("job", "failed"), 30, "the job has failed")[-1]["run"]

        def moving(by_ms):
            return lambda row: {**row, DUE: row[DUE] + by_ms, ROOT_TIME: row[DUE] + by_ms}

        self.assert_asks(run, moving(3650 * 86_400_000), "that run was due at a time which is yet to come")
        self.assertNotIn("KATYDID_DUE", node.run("retry", run, "--wait", status=fleet.FAILED).stdout)
        with self.altering(moving(-1)):
            self.assertIn("KATYDID_DUE", node.run("retry", run).stdout)

    def test_pinned_run_is_not_passed_off_as_scheduled(self):
        def disguise(run):
            return {**{key: item for key, item in run.items() if key not in CAUSE_FIELDS}, ROOT_TIME: run[DUE]}

        for name, *schedule in ("manual",), ("rare", "--every", "3000d"):
            self.node.add(name, *schedule, "--", "false")
            self.node.run("run", name, "--on", "one", "--wait", status=fleet.FAILED)
            with self.altering(disguise):
                self.assertRegex(self.node.run("retry", name, status=fleet.FAILED).stderr, "(?s)node +any.*--accept")
            self.node.run("retry", name)

    def test_run_is_not_credited_to_another_chain_run(self):
        node = self.node
        node.add("job", "--event", "go", "--", "false")
        for count, command in enumerate((("emit", "go"), ("run", "job")), 1):
            node.run(*command)
            fleet.wait_until(lambda: len(node.ended("job", "failed")) == count, 30, "the job has failed")
            for change in {ROOT_TIME: 10**12}, {ROOT_CAUSE: b"x" * 32}:
                self.assert_asks("job", lambda row: {**row, **change}, "that run belongs to another chain run")

    def test_request_for_a_version_that_no_node_has_is_denied(self):
        node = self.node
        node.add("up", "--shell", "printf 'good=1\\nevil=2\\n' >$KATYDID_OUTPUT")
        node.add("down", "--after", "up", "--input", "VALUE=up.good", "--", "false")
        node.add("other", "--", "true")
        node.run("run", "up", "--chain", status=fleet.FAILED)
        for job, edit, command in (("down", ("--input", "VALUE=up.evil"), ("retry", "down")),
                                   ("other", ("--node", "one"), ("run", "other", "--on", "one"))):
            withheld = []
            with control.proxy(node, lambda request: request[1] == control.PUT_RECORDS and (withheld.append(request[4]) or [b""])):
                node.run("set", job, *edit, status=None)

            def show(request, reply):
                row = control.fields(control.fields(reply).get(JOB_REPLY, b"")) if request[1] == JOB_REQUEST else {}
                if row.get(1) != f"main/{job}".encode():
                    return reply
                return forgery.encode({**control.fields(reply), JOB_REPLY: forgery.encode({**row, 5: withheld[0]})})

            with control.proxy(node, lambda _: None, show):
                node.run(*command)
            fleet.wait_until(lambda: "request_other_version" in node.run("--json", "runs", job).stdout, 30, f"{job} is denied")

    def test_invented_input_is_not_signed(self):
        node = self.node
        node.add("up", "--shell", "echo key=value$((1 + 1)) >$KATYDID_OUTPUT")
        node.add("down", "--after", "up", "--input", "VALUE=up.key", "--", "false")
        node.run("run", "up", "--chain", status=fleet.FAILED)
        with self.replacing(b"value2", b"marker"):
            self.assertRegex(node.run("retry", "down", status=fleet.FAILED).stderr, "(?s)VALUE=marker.*--accept")
        self.assertIn("VALUE=value2", node.run("retry", "down").stdout)

    def test_task_that_was_not_named_is_not_signed(self):
        node = self.node
        node.run("submit", *fleet.USER, "--batch", "b", "--each-line", "-", "--wait", "--", "false", stdin="1\n2\n", status=fleet.FAILED)

        def widen(request):
            with contextlib.closing(control.Client(node, "real")) as agent:
                return LAST_TASK in request and list(agent.messages(b"".join(control.field(*x) for x in {**request, LAST_TASK: 2}.items())))

        with control.proxy(node, widen):
            self.assertIn("not asked for", node.run("retry", "b:1", status=fleet.FAILED).stderr)

    def test_event_that_the_job_does_not_accept_is_not_passed_on(self):
        self.node.add("deploy", "--event", "push", "--event-from", "nodes", "--", "false")
        self.node.run("emit", "push", "--as-node", "--data", "v1")
        run = fleet.wait_until(lambda: self.node.ended("deploy", "failed"), 20, "deploy failed")[0]["run"]
        self.assertIn("data      v1", self.node.run("retry", run, "--wait", status=fleet.FAILED).stdout)
        for change in (("--event-from", "operators"), ("--event", "other", "--event-from", "any")):
            self.node.run("set", "deploy", *change)
            self.assertIn("does not accept the event push", self.node.run("retry", run, status=fleet.FAILED).stderr)

    def test_parameters_are_those_of_the_signed_cause(self):
        node, records = self.node, []
        node.add("job", "--param", "TO=prod", "--", "false")
        node.run("run", "job", "--param", "TO=test", "--wait", status=fleet.FAILED)
        with self.replacing(control.field(PARAMETERS, 1), control.field(PARAMETERS, 0), control.RUNS):
            self.assertIn("TO=test", node.run("retry", "job", "--wait", status=fleet.FAILED).stdout)
        with control.proxy(node, lambda request: records.append(request[4]) if request[1] == control.PUT_RECORDS else None):
            for value in "evil", "good":
                node.run("run", "job", "--param", f"TO={value}", "--wait", status=fleet.FAILED)
        evil, good = (control.fields(record[ENVELOPE_HEAD_SIZE:])[PARAMETERS] for record in records)

        def swap(_, reply):
            return records[1].join(part.replace(good, evil) for part in reply.split(records[1]))

        with control.proxy(node, lambda _: None, swap):
            self.assertIn("TO=good", node.run("retry", "job").stdout)

    def test_parameters_stay_on_the_nodes_of_their_key(self):
        node = self.node
        key = ("--operator", node.operator("ci", "--namespace", "main", "--action", "trigger", "--label", "site=lab"))
        node.run("label", "one", "site=lab")
        node.add("job", "--param", "TAG=", "--", "false")
        node.run(*key, "run", "job", "--param", "TAG=x", "--wait", status=fleet.FAILED)
        self.assertIn("lift that limit", node.run("retry", "job", status=fleet.FAILED).stderr)
        node.run(*key, "retry", "job")

    def test_cause_that_another_key_has_named_is_shown_and_stays_on_its_nodes(self):
        needs.module("nacl").check()
        node, self.stamp = self.node, 0
        node.run("label", "one", "site=lab")
        for job, scope in ("wide", ()), ("narrow", ("--label", "site=lab")):
            node.add(job, "--event", "deploy-*", "--", "false")
            self.key_file = node.operator(job, "--namespace", "main", "--action", "trigger", *scope)
            self.request(job.encode(), {11: node.status()["authority_number"], ROOT_TIME: 1000, 211: os.urandom(32),
                                        212: b"KATYDID_EVENT=main/deploy-other"})
            fleet.wait_until(lambda: node.ended(job, "failed"), 20, "the job has failed")
        self.assertIn("KATYDID_EVENT=main/deploy-other", node.run("retry", "wide").stdout)
        self.assertIn("lift that limit", node.run("retry", "narrow", status=fleet.FAILED).stderr)

    def test_parameters_of_a_later_step_are_those_of_its_chain_run(self):
        node, records = self.node, []
        node.add("first", "--event", "go", "--", "true")
        node.add("job", "--after", "first", "--param", "TO=prod", "--", "false")
        with control.proxy(node, lambda request: records.append(request[4]) if request[1] == control.PUT_RECORDS else None):
            for value in "evil", "good":
                node.run("run", "first", "--param", f"TO={value}", "--chain", status=fleet.FAILED)
        evil, good = (control.fields(record[ENVELOPE_HEAD_SIZE:])[PARAMETERS] for record in records)
        with control.proxy(node, lambda _: None, lambda _, reply: reply.replace(good, evil)):
            self.assertIn("--accept", node.run("retry", "job", status=fleet.FAILED).stderr)
        node.run("emit", "go", "--param", "TO=event")
        fleet.wait_until(lambda: len(node.ended("job", "failed")) == 3, 30, "the event's chain has ended")
        self.assertIn("TO=event", node.run("retry", "job").stdout)

    def test_variables_of_an_older_chain_run_need_confirmation(self):
        node = self.node
        node.add("first", "--", "true")
        node.add("job", "--after", "first", "--", "false")
        node.run("run", "first", "--env", "TO=old", "--chain", status=fleet.FAILED)
        [old] = node.ended("job", "failed")
        node.run("run", "first", "--env", "TO=new", "--chain", status=fleet.FAILED)
        self.assertIn("--accept", node.run("retry", old["run"], status=fleet.FAILED).stderr)
        self.assertIn("TO=new", node.run("retry", "job").stdout)

    def test_overrides_of_another_operator_need_confirmation(self):
        key = ("--operator", self.node.operator("bob", "--namespace", "main"))
        self.node.add("job", "--", "false")
        self.node.run(*key, "run", "job", "--wait", "--", "marker", status=fleet.FAILED)
        self.assertRegex(self.node.run("retry", "job", status=fleet.FAILED).stderr, "(?s)marker.*--accept")
        self.node.run(*key, "retry", "job")

    def test_arguments_that_were_taken_away_are_shown(self):
        key = ("--operator", self.node.operator("bob", "--namespace", "main"))
        self.node.add("job", "--", "false", "--dry-run")
        self.node.run(*key, "run", "job", "--wait", "--", status=fleet.FAILED)
        self.assertRegex(self.node.run("retry", "job", status=fleet.FAILED).stderr, "(?s)arguments none.*--accept")
        self.assertIn("arguments none", self.node.run(*key, "retry", "job").stdout)

    def test_overrides_that_another_run_may_have_followed_need_confirmation(self):
        node, runs = self.node, {}
        for job in "due", "chain", "replaced":
            node.add(job, "--", "false")
        node.add("next", "--after", "chain", "--", "true")
        for job in "due", "chain", "replaced":
            node.run("run", job, "--env", "TO=old", "--wait", status=fleet.FAILED)
            runs[job] = node.ended(job, "failed")[0]["run"]
        node.run("rm", "replaced")
        node.add("replaced", "--", "true")
        for job in "due", "chain":
            node.run("set", job, "--every", "1s")
        fleet.wait_until(lambda: len(node.ended("chain", "failed")) > 2, 30, "both jobs have been due")
        for job, run in runs.items():
            with self.subTest(job):
                self.assertRegex(node.run("retry", run, status=fleet.FAILED).stderr, "(?s)TO=old.*--accept")


if __name__ == "__main__":
    fleet_case.main()
