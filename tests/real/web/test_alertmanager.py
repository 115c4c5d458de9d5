# test_alertmanager.py - a real Alertmanager sends 200 alerts to webhooks, as one group and one by one.
import json
import os
import pathlib
import socket
import subprocess
import time
import urllib.request

import fleet
import fleet_case
import needs
import processes

PROGRAM = needs.find_program("prometheus-alertmanager")
HOSTS = [f"{n:03}" for n in range(200)]


@needs.program("prometheus-alertmanager")
class Alertmanager(fleet_case.FleetCase):
    def start(self, urls):
        routes = [{"receiver": name, "continue": True, "group_by": ["instance" if name == "each" else "alertname"]} for name in urls]
        config = {"route": {"receiver": "each", "group_wait": "1s", "group_interval": "1m", "routes": routes},
                  "receivers": [{"name": name, "webhook_configs": [{"url": url}]} for name, url in urls.items()]}
        pathlib.Path(self.fleet.path("config")).write_text(json.dumps(config))
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        # Debian's build reads its templates from a fixed path, so run a copy in which that path is relative.
        original, copy = pathlib.Path(PROGRAM).resolve(), pathlib.Path(self.fleet.path("alertmanager"))
        copy.write_bytes(original.read_bytes().replace(b"/usr/share/prometheus/", b"_usr/share/prometheus/"))
        copy.chmod(0o755)
        os.symlink(original.parents[1], self.fleet.path("_usr"))
        process = subprocess.Popen([copy, "--config.file=config", "--storage.path=alerts", "--cluster.listen-address=", "--log.level=warn",
                                    f"--web.listen-address={self.address}"], cwd=self.fleet.path(""), preexec_fn=processes.die_with_the_test)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

        def is_ready():
            assert process.poll() is None, "Alertmanager has ended"
            try:
                return self.call("/-/ready")
            except OSError:
                return False
        fleet.wait_until(is_ready, 60, "Alertmanager answers")

    def call(self, path, body=None):
        request = urllib.request.Request(f"http://{self.address}{path}", body, {"Content-Type": "application/json"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            return response.read().decode()

    def received(self, job):
        return [json.loads(line) for line in pathlib.Path(self.fleet.path(job)).read_text().split("\n")[:-1] if line]

    def metric(self, name):
        prefix = f'alertmanager_{name}{{integration="webhook"'
        [line] = [line for line in self.call("/metrics").splitlines() if line.startswith(prefix)]
        return int(line.split()[-1])

    def test_200_alerts(self):
        gateway, urls = self.fleet.first_node(), {}
        self.fleet.join("two", gateway)
        for job, options in (("group", []), ("each", ["--filter=status=firing", "--field=alerts.*.labels.instance"])):
            pathlib.Path(self.fleet.path(job)).touch()
            gateway.add(job, "--node", "two", "--event", job, "--stdin", "event", "--shell", f"{{ cat; echo; }} >> {self.fleet.path(job)}")
            urls[job] = gateway.run("hook", "add", job, *options).stdout.strip()
        self.start(urls)
        self.call("/api/v2/alerts", json.dumps([{"labels": {"alertname": "Down", "instance": host}, "endsAt": "2100-01-01T00:00:00Z",
                                                 "startsAt": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 2)),
                                                 "annotations": {"text": "é" * 500}} for host in HOSTS]).encode())
        fleet.wait_until(lambda: any(sorted(alert["labels"]["instance"] for alert in body["alerts"]) == HOSTS for body in self.received("group")),
                         120, "one run has the whole group")
        fleet.wait_until(lambda: len(self.received("each")) >= len(HOSTS), 120, "each alert has a run")
        self.assertCountEqual(self.received("each"), [{"alerts.*.labels.instance": [host]} for host in HOSTS])
        fleet.wait_until(lambda: self.metric("notification_requests_total") == len(HOSTS) + len(self.received("group")), 30, "the counts agree")
        self.assertEqual(self.metric("notification_requests_failed_total"), 0)


if __name__ == "__main__":
    fleet_case.main()
