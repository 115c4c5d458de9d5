# test_json_output.py - with --json, every command prints exactly one JSON document, or refuses the option.
import json
import pathlib
import re
import shlex

import fleet
import fleet_case

# In this order, on one node. USER selects the current user, and HERE is a scratch folder.
COMMANDS = """
version; schema; next @daily; service show systemd; status; status --node; doctor
members; clock; clock trust; voters; default-user; min-version; key log; key rotate root --accept all; label one a=b; label '*' c=d; role one peer; drain --now; drain --undo
invite --uses 2; invite --list; invite --revoke; queue; queue --set fifo; key list; key request ann --out HERE/ann; key passwd --remove
secret list; secret set KEY --from-file HERE/jobs.yaml; secret list; secret sync; secret rm KEY; jobs; runs; batches; timeline
check HERE/jobs.yaml --clash 1; apply USER HERE/jobs.yaml --dry-run; apply USER HERE/jobs.yaml; jobs; graph; owner a; next b
add c USER --event go --collect /etc/passwd -- false; set c --retry 0; set c --time-limit 1m; edit c; revert c; history; history c --diff
pause c; show c; resume c; run a; run a --chain; run a --from '1h ago' --until now; run c --wait --data x; retry c --wait; why c
emit go --wait; emit other; emit other --as-node; fetch c HERE/got; cancel a; runs; runs c; timeline; jobs; rm c
exec USER -- echo x; exec USER --dry-run -- true; cp USER HERE/jobs.yaml one:HERE/copy
submit USER --batch t --wait -- false; wait t; retry t --failed; submit USER --batch s -- sleep 60; pause s; cancel s; batches; batches t
hook list; hook add a --listen loopback; hook list; hook rm a; notify; notify add n exec:/bin/true; notify test n; notify; notify rm n
backup HERE/backup --history; restart; key grant HERE/request; key revoke bob; expel two; leave
"""
REFUSED = "export; import crontab -; help; completion bash; top; graph --dot; revert a --print; why a --data; logs a --grep x"
NOT_RUN = {"agent", "web", "upgrade", "rejoin"}  # they do not end by themselves, or need a second agent
JOBS = """katydid: 1
jobs:
  a: {cron: "*/30 * * * *", zone: Europe/Berlin, shell: echo x}
  b: {after: a, shell: echo x}
  d: {cron: "0 * * * *", zone: UTC, node: one, shell: echo x}
"""


class JsonOutput(fleet_case.FleetCase):
    def setUp(self):
        self.here = pathlib.Path(self.fleet.path("scratch"))
        self.here.mkdir()
        (self.here / "jobs.yaml").write_text(JOBS)
        self.fleet.environment.update(KATYDID_PASSPHRASE="a passphrase", VISUAL="true")
        self.seen = set()

    def run_json(self, node, command, **options):
        words = shlex.split(command.replace("USER", shlex.join(fleet.USER)).replace("HERE", str(self.here)))
        self.seen.add(words[0])
        return node.run("--json", *words, status=None, **options)

    def ask(self, node, command, **options):
        answer = self.run_json(node, command, **options)
        try:
            return json.loads(answer.stdout)
        except ValueError:
            self.fail(f"`{command}` printed {answer.stdout!r} and {answer.stderr!r}")

    def test_every_command(self):
        one = self.fleet.node("one")
        self.ask(one, "init --name one")
        one.start()
        self.ask(self.fleet.node("two"), "join - --name two", stdin=self.ask(one, "invite")["token"])
        (self.here / "request").write_text(self.ask(one, "key request bob --out HERE/bob")["request"])
        for command in REFUSED.split(";"):
            answer = self.run_json(one, command)
            self.assertEqual((answer.returncode, answer.stdout), (fleet.USAGE, ""), command)
        for command in re.split(r"[;\n]", COMMANDS.strip()):
            if command == " leave":  # the one stream
                self.assertTrue([json.loads(line) for line in self.run_json(one, "logs b").stdout.splitlines()])
            self.ask(one, command)
        listed = re.findall(r"^  ([a-z-]+) ", one.run("help", "--all").stdout.split("  triggers ")[0], re.M)
        self.assertCountEqual(listed, self.seen | NOT_RUN)


if __name__ == "__main__":
    fleet_case.main()
