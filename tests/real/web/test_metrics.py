# test_metrics.py - scrapes /metrics with a real Prometheus, and checks the alert rules, the dashboard and
# docs/guides/alerts.md.
import json
import os
import re
import socket
import subprocess
import urllib.parse
import urllib.request

import fleet
import processes
import http_client
import fleet_case
import needs
import suite

TOOLS = os.path.join(fleet.ROOT, "tools", "prometheus")
os.environ["PATH"] += f":{needs.UNPACKED}/bin"


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()


def write(path, text):
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


def promtool(*arguments, stdin=b""):
    answer = subprocess.run(["promtool", *arguments], input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert answer.returncode == 0, answer.stdout.decode()
    return answer.stdout.decode()


class Prometheus:
    """A Prometheus server with both sample scrape configs and the sample rules, but 1 s intervals and no alert
    delays."""

    def __init__(self, folder, first, second):
        config = re.sub(r"(?m)^  # (?=- job_name|  )", "  ", read(folder, "prometheus.yml")).replace("30s", "1s")
        write(f"{folder}/prometheus.yml", config.replace("127.0.0.1:5280", first.address).replace("192.0.2.2:5280", second.address))
        write(f"{folder}/katydid-second.token", second.token)
        write(f"{folder}/katydid.rules.yml", re.sub(r"(?m)^ +for: .*\n", "", read(folder, "katydid.rules.yml")))
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        with open(f"{folder}/log", "wb") as log:
            self.process = subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                                             f"--web.listen-address={self.address}"],
                                            cwd=folder, stderr=log, preexec_fn=processes.die_with_the_test)
        fleet.wait_until(self.is_ready, 60, "Prometheus answers")

    def is_ready(self):
        assert self.process.poll() is None, "Prometheus has ended"
        try:
            return self.query("vector(1)")
        except OSError:
            return False

    def query(self, expression):
        """Evaluates a PromQL expression and returns (labels, value) for each series."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self.address}/api/v1/query?" + urllib.parse.urlencode({"query": expression}),
                         timeout=http_client.PATIENCE_S) as response:
            return [(one["metric"], float(one["value"][1])) for one in json.load(response)["data"]["result"]]

    def values(self, expression):
        return [value for _, value in self.query(expression)]

    def alerts(self):
        return sorted((labels["alertname"], labels.get("name") or labels.get("node", ""))
                      for labels, _ in self.query('ALERTS{alertstate="firing"}'))

    def close(self):
        self.process.kill()
        self.process.wait()


class Metrics(fleet_case.FleetCase):
    def follow_guide(self, node, http):
        """Runs the Prometheus commands of docs/guides/alerts.md in a new directory and returns that directory."""
        lines = re.search(r"\n## Prometheus\n.*?```sh\n(.*?)```", read(fleet.ROOT, "docs/guides/alerts.md"), re.S)[1]
        os.symlink(f"{fleet.ROOT}/tools", self.fleet.path("tools"))
        script = f'katydid() {{ {" ".join(node.command())} "$@"; }}\n' + lines.replace("127.0.0.1:5280", http.address)
        typed = subprocess.run(["bash", "-e", "-o", "pipefail", "-c", script], cwd=self.fleet.folder, env=self.fleet.environment,
                               capture_output=True, text=True, check=False)
        self.assertEqual(typed.returncode, 0, typed.stdout + typed.stderr)
        self.assertIn('katydid_job_failing{name="lab/broken"} 1', typed.stdout)
        return self.fleet.path("prometheus")

    def check_dashboard(self, prometheus):
        dashboard = json.loads(read(TOOLS, "dashboard.json"))
        expected = {"Jobs failing": 2, "Nodes offline": 1, "Nodes without metrics": 1, "Nodes alive": 2, "Jobs": 2}
        self.assertLessEqual(set(expected), {panel["title"] for panel in dashboard["panels"]})
        for panel in dashboard["panels"]:
            for target in panel["targets"]:
                expression = target["expr"].replace("$fleet", "katydid").replace("$__rate_interval", "5m")
                if wanted := expected.get(panel["title"]):
                    fleet.wait_until(lambda: prometheus.values(expression) == [wanted], 60, f"{panel['title']} shows {wanted}")
                else:
                    fleet.wait_until(lambda: any(value >= -1 for value in prometheus.values(expression)), 60, f"{panel['title']} has data")

    @suite.slow
    @needs.program("prometheus", "promtool", "curl")
    def test_prometheus_sees_failing_job_and_dead_node(self):
        one = self.fleet.node("one")
        one.init()
        first = http_client.by_agent(one)
        second = http_client.by_agent(self.fleet.join("two", one, start=False))
        three = self.fleet.join("three", one)
        fleet.wait_until(lambda: [meter["answered"] for meter in second.parts("/v1/metrics", "node_metrics")] == [True] * 3, 60, "all nodes report metrics")
        one.add("nightly", "--every", "30d", "--node", "three", "--", "true")
        one.add("lab/broken", "--every", "30d", "--node", "one", "--", "false")
        one.run("run", "nightly", "--wait")
        one.run("run", "lab/broken", "--wait", status=fleet.FAILED)
        prometheus = Prometheus(self.follow_guide(one, first), first, second)
        self.addCleanup(prometheus.close)

        success = "katydid_job_last_success_timestamp_seconds"
        # A scrape times out after its interval of 1 s. All series are then absent, so every query waits for its value.
        (labels, first_s), (_, second_s) = fleet.wait_until(lambda: len(rows := prometheus.query(success)) == 2 and rows,
                                                            60, "both nodes are scraped")
        self.assertEqual((labels["job"], labels["name"], first_s), ("katydid", "nightly", second_s))
        three.kill()
        one.run("run", "lab/broken", "--wait", status=None)
        wanted = {("KatydidJobFailing", "lab/broken"), ("KatydidNodeDown", "three")}
        fleet.wait_until(lambda: wanted <= set(prometheus.alerts()), 90, "the alerts fire")
        fleet.wait_until(lambda: prometheus.values(success) == [first_s] * 2, 60, "the success outlasts its node")
        failures = 'sum(max by (node) (katydid_outcomes_total{outcome="failed", reason="exit"}))'
        fleet.wait_until(lambda: prometheus.values(failures) == [2], 60, "each failure is counted once")
        def failing():  # `nightly` cannot run without its node
            return {labels["name"] for labels, _ in prometheus.query("katydid_job_failing > 0")}
        fleet.wait_until(lambda: failing() == {"lab/broken", "nightly"}, 60, "both jobs are failing")
        self.assertEqual({job["name"] for job in first.parts("/v1/jobs", "job") if job["needs_attention"]}, {"lab/broken", "nightly"})
        fleet.wait_until(lambda: prometheus.values('katydid_job_outage{name="nightly"}') == [1, 1], 60, "both nodes blame the outage")
        fleet.wait_until(lambda: prometheus.values('katydid_job_outage{name="lab/broken"}') == [0, 0], 60, "the other job has none")
        fleet.wait_until(lambda: {alert for alert in prometheus.alerts() if alert[0] in dict(wanted)} == wanted, 60,
                         "the rules leave `nightly` to the alert about its node")
        self.check_dashboard(prometheus)

        for name in set(re.findall(r"\bkatydid_\w+", read(TOOLS, "katydid.rules.yml"))):
            fleet.wait_until(lambda: prometheus.query(name), 60, f"{name}, which a rule uses, has a series")
        self.assertEqual(promtool("check", "metrics", stdin=first.fetch("/metrics").body), "")
        answer = first.fetch("/metrics", headers={"Accept": "application/openmetrics-text;version=1.0.0,text/plain;q=0.5"})
        self.assertEqual(answer.headers["Content-Type"], "application/openmetrics-text; version=1.0.0; charset=utf-8")
        self.assertIn(b"\n# TYPE katydid_takeovers counter\n", answer.body)
        answer = fleet.wait_until(lambda: "two" not in (found := first.ask("/v1/metrics", without_jobs=True))["end"]["unreachable"] and found,
                                  60, "two answers in time")
        self.assertEqual((len(answer["replies"]), answer["end"]["unreachable"]), (3, ["three"]))
        own, = first.parts("/v1/metrics", "node_metrics", local=True)
        self.assertTrue(own["node"] == "one" and 0 < own["storage_bytes"] < own["storage_max_bytes"], own)
        self.assertEqual(first.fetch("/metrics", headers={"Authorization": None}).status, 401)

    def test_large_response_arrives_complete(self):
        count, node = fleet.count(400, 10000), self.fleet.node("one")
        node.init()
        http = http_client.by_agent(node)
        user = ", user: root" if fleet.USER else ""
        lines = [f"  {'n' * 60}/j{i:059}: {{every: 300d, run: [/bin/true]{user}}}\n" for i in range(count)]
        for at in range(0, count, 5000):
            write(self.fleet.path("jobs.yaml"), "katydid: 1\njobs:\n" + "".join(lines[at:at + 5000]))
            node.run("apply", self.fleet.path("jobs.yaml"))
        fleet.wait_until(lambda: http.fetch("/metrics").body.count(b"\nkatydid_job_failing{") == count, 60, "all jobs are reported")
        answer = http.fetch("/metrics")
        self.assertEqual((answer.headers["Transfer-Encoding"], answer.body[-6:]), ("chunked", b"# EOF\n"))

    @suite.slow
    @needs.program("promtool")
    def test_alert_rules_fire_after_their_delays(self):
        promtool("test", "rules", os.path.join(fleet.ROOT, "tests", "real", "lib", "alerts.yml"))


if __name__ == "__main__":
    fleet_case.main()
