# test_containers.py - the container recipe and an imported CronJob leave no container behind in a real podman.
import json
import os
import pathlib
import shutil
import subprocess

import fleet
import fleet_case
import needs

SETTINGS = """[containers]
netns = "none"
cgroups = "enabled"
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
stop_timeout = 1
"""


@needs.root
@needs.program("podman", "runc", "busybox")
class Containers(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.first_node()
        folder = pathlib.Path(self.fleet.path("p"))
        folder.mkdir()
        (folder / "conf").write_text(SETTINGS)
        self.program = folder / "podman"
        self.program.write_text(f"#!/bin/sh\nCONTAINERS_CONF={folder}/conf exec {shutil.which('podman')} --storage-driver vfs "
                                f'--root {folder}/s --runroot {folder}/r --tmpdir {folder}/t "$@"\n')
        self.program.chmod(0o755)
        self.path = ("--env", f"PATH={folder}:{os.environ['PATH']}")
        subprocess.run(["tar", "-chf", folder / "box.tar", "-C", os.path.dirname(shutil.which("busybox")), "busybox"], check=True)
        self.podman("import", "-q", "--change", 'ENTRYPOINT ["/busybox"]', folder / "box.tar", "localhost/box")
        if subprocess.run([self.program, "run", "--rm", "box", "true"], check=False).returncode:
            needs.skip("a kernel that lets podman run containers")

    def tearDown(self):
        self.podman("rm", "-af")

    def podman(self, *arguments):
        return subprocess.check_output([self.program, *arguments], text=True).split()

    def begin(self, name, *options):
        self.one.add(name, *self.path, "--grace", "1s", "--finally", "podman rm -f katydid-$KATYDID_RUN", *options,
                     "--shell", "exec podman run --rm --name katydid-$KATYDID_RUN box sleep 1000")
        self.one.run("run", name)
        fleet.wait_until(lambda: self.podman("ps", "-q"), 60, "the container runs")

    def expect_none_after(self, name, outcome, attempt):
        fleet.wait_until(lambda: any(row["attempt"] == attempt for row in self.one.ended(name, outcome)), 120, f"{name} has ended")
        self.assertNotIn("--finally", str(self.one.ended(name)))
        self.assertEqual(self.podman("ps", "-aq"), [])

    def test_no_container_is_left(self):
        self.begin("slow", "--timeout", "10s", "--retry", "1", "--retry-delay", "1s")
        self.expect_none_after("slow", "timeout", 2)
        self.begin("cancelled")
        self.one.run("cancel", "cancelled")
        self.expect_none_after("cancelled", "cancelled", 1)
        self.begin("lost", "--on-lost", "report")
        self.one.kill()
        self.assertTrue(self.podman("ps", "-aq"))
        self.one.start()
        fleet.wait_until(lambda: not self.podman("ps", "-aq"), 60, "the container is removed")

    def test_a_cronjob_runs_its_entrypoint(self):
        container = {"image": "localhost/box", "args": ["sh", "-c", 'echo "$A" $PWD'], "workingDir": "/dev",
                     "env": [{"name": "A", "value": "it's $HOME"}]}
        spec = {"schedule": "@yearly", "jobTemplate": {"spec": {"backoffLimit": 0, "template": {"spec": {"containers": [container]}}}}}
        text = json.dumps({"kind": "CronJob", "metadata": {"name": "a"}, "spec": spec})
        self.one.run("apply", "-", stdin=self.one.run("import", "kubernetes", "-", "--user", "root", stdin=text).stdout)
        self.one.run("set", "one.default.cronjob.a", *self.path)
        self.one.run("run", "one.default.cronjob.a", "--wait")
        self.assertEqual(self.one.run("logs", "one.default.cronjob.a").stdout, "it's $HOME /dev\n")


if __name__ == "__main__":
    fleet_case.main()
