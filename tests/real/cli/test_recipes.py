# test_recipes.py - follows docs/guides/recipes.md from top to bottom on three nodes, and checks what each recipe achieves.
import os
import pathlib
import re
import signal
import socket
import subprocess

import fleet
import fleet_case
import guide
import http_client
import needs
import processes
from web_receiver import Web

PATH = "docs/guides/recipes.md"
OF_SERVICES = ("One image for all devices", "Use sudo only once", "No root at all")  # run by real.enrolment and tools/checks/services
BROKER = needs.find_program("mosquitto")


@needs.program("curl", "jq", "restic", "mosquitto", "mosquitto_pub")
class Recipes(fleet_case.FleetCase):
    def setUp(self):
        self.nas = self.fleet.node("nas")
        self.nas.init("--default-user", fleet.LOGIN)
        api = http_client.by_agent(self.nas, "--resource", "gpu=2")
        self.pi1, self.pi2 = (self.fleet.join(name, self.nas, "--label", "role=device") for name in ("pi1", "pi2"))
        self.wait_state("alive")
        self.web = Web()
        self.addCleanup(self.web.server_close)
        self.addCleanup(self.web.shutdown)
        self.fleet.environment |= {"FLEET_URL": api.url, "APP_URL": self.web.url, "NTFY_URL": f"{self.web.url}/topic",
                                   "REPOSITORY": self.fleet.path("repository"), "no_proxy": "*"}
        self.remaining = [heading for heading in re.findall(r"^## (.*)", guide.read(PATH), re.M) if heading not in OF_SERVICES]

    def follow(self, heading):
        self.assertEqual(self.remaining.pop(0), heading)
        commands = "".join(body for language, body in guide.blocks_of(PATH, heading) if language == "sh")
        self.assertLessEqual(max(commands.count("\n"), commands.count("katydid ")), 3)
        return guide.follow(PATH, self.nas, heading)

    def wait_state(self, state):
        fleet.wait_until(lambda: {member["name"]: member["state"] for member in self.nas.ask("members")["items"]} ==
                         {"nas": "alive", "pi1": state, "pi2": "alive"}, 60, f"pi1 is {state}")

    def wait_output(self, text, *arguments):
        fleet.wait_until(lambda: text in self.nas.run("logs", *arguments, status=None).stdout, 90, f"{arguments} prints {text}")

    def start_broker(self):
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        broker = subprocess.Popen([BROKER, "-p", str(port)],
                                  stderr=subprocess.DEVNULL, preexec_fn=processes.die_with_the_test)
        self.addCleanup(broker.wait)
        self.addCleanup(broker.kill)
        url = self.fleet.environment["BROKER"] = f"mqtt://127.0.0.1:{port}"
        fleet.wait_until(lambda: subprocess.run(["mosquitto_pub", "-r", "-L", f"{url}/plant/7/alarm", "-m", "hot"],
                                                capture_output=True, check=False).returncode == 0, 30, "the broker has a message")

    def home_lab(self):
        self.assertIn("02:30", self.follow("A nightly backup"))
        password = pathlib.Path(self.fleet.path("scratch"), "password.txt")
        password.write_text("correct-horse")
        subprocess.run(["restic", "-q", "-r", self.fleet.path("repository"), "-p", password, "init"], check=True)
        self.nas.run("set", "backup", "--env", f"RESTIC_CACHE_DIR={self.fleet.path('cache')}")
        self.follow("Keep its password secret")
        self.wait_output("saved", "backup")
        self.assertNotIn("correct-horse", self.nas.run("show", "backup").stdout)
        self.assertIn("upload", self.follow("Two backups, then prune, then upload"))
        self.follow("Test that chain by hand")
        self.wait_output("uploading", "upload")
        pruned, = self.nas.ended("prune")
        self.assertGreaterEqual(pruned["started"], self.nas.ended("documents")[0]["ended"])
        self.follow("A script from your laptop, on every node")
        self.wait_output("Filesystem", "diskcheck", "--node", "pi2")
        self.follow("An HTTP call or a container")
        self.nas.run("run", "refresh", "--wait")
        self.assertTrue(self.web.at("/refresh"))
        self.follow("An alert when something fails")
        self.nas.add("broken", "--at", "now", "--", "false")
        fleet.wait_until(lambda: "broken" in str(self.web.titles()), 90, "the alert has arrived")

    def devices(self):
        self.assertRegex(self.follow("One command on all devices"), r"(?s)pi1.*Linux.*2 ok")
        self.copy_files()
        self.start_broker()
        self.follow("A run for each MQTT message")
        self.wait_output("plant/7/alarm hot", "alarm")
        self.follow("A webhook")
        self.wait_output("v42", "publish")
        self.follow("Keep a program running")
        self.wait_output("hot", "bridge")
        first = fleet.wait_until(self.find_bridge, 30, "the program runs")
        os.kill(first, signal.SIGKILL)
        fleet.wait_until(lambda: self.find_bridge() not in (None, first), 60, "the program runs again")
        self.nas.run("rm", "bridge")
        self.follow("A staged rollout")
        self.wait_output("v3", "deploy", "--node", "pi1")
        self.pi1.kill()
        self.wait_state("dead")
        self.follow("Reach a device that is offline for days")
        self.wait_output("v4", "deploy", "--node", "pi2")
        self.pi1.start()
        self.wait_output("v4", "deploy", "--node", "pi1")
        self.follow("A new device gets the current state")
        self.fleet.join("pi3", self.nas, "--worker", "--label", "role=device")
        self.wait_output("installed v5", "app", "--node", "pi3")

    def copy_files(self):
        scratch, app = (pathlib.Path(self.fleet.path(name)) for name in ("scratch", "app"))
        self.fleet.environment["APP_DIR"] = str(app)
        (scratch / "model.bin").write_bytes(os.urandom(1 << 20))
        self.assertIn("2 ok", self.follow("A large file to all devices"))
        (scratch / "app.conf").write_text("debug")
        (app / "app.log").write_text("started")
        self.follow("A configuration out, the logs back")
        for name in ("model.bin", "app.conf"):
            self.assertEqual((app / name).read_bytes(), (scratch / name).read_bytes())
        self.assertEqual([path.read_text() for path in scratch.glob("logs/pi?/app.log")], ["started"] * 2)

    def find_bridge(self):
        return next((pid for pid in processes.descendants_of(os.getpid()) if "plant/#" in str(processes.command_of(pid))), None)

    def batch_lab(self):
        self.nas.run("rm", "upload")
        self.follow("Jobs in git, applied by CI")
        self.assertEqual(self.nas.ask("show", "upload")["definition"]["by"], "ci")
        self.assertIn("200 ok", self.follow("200 tasks, each with its priority and length"))
        self.assertIn("199 ok", self.follow("One command with 200 arguments"))
        scratch = pathlib.Path(self.fleet.path("scratch"))
        (scratch / "train.sh").write_text("echo $1 on $CUDA_VISIBLE_DEVICES > result")
        self.follow("A batch with files and GPUs")
        self.assertRegex((scratch / "results/3/result").read_text(), "^3 on [01]$")
        self.assertRegex(self.follow("A job after a batch"), r"(?s)4 ok.*ok, on")
        self.assertIn("runs succeeded", self.follow("Run a job for past days"))
        self.assertRegex(self.follow("Watch the queue"), r"(?s)pi2.*scan")
        self.follow("Never twice")
        self.nas.run("run", "invoices", "--wait")
        self.assertGreater(int(self.nas.run("logs", "invoices").stdout), 0)

    def test_recipes(self):
        self.home_lab()
        self.devices()
        self.batch_lab()
        self.assertEqual(self.remaining, [])


if __name__ == "__main__":
    fleet_case.main()
