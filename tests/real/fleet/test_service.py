# test_service.py - `service install` and `service remove` on a private copy of this host's file system.
#
# No service manager runs there, as when building an image. tools/checks/services tests systems that boot.
import os
import shutil
import subprocess

import fleet
import network
import processes
import fleet_case
import needs

COPY = """set -e
for folder in /etc /usr/local /var; do
    mkdir -p "$0/upper$folder" "$0/work$folder"
    mount -t overlay overlay -o "lowerdir=$folder,upperdir=$0/upper$folder,workdir=$0/work$folder" $folder
done
mount -t tmpfs tmpfs /run
mkdir -p /etc/netns; mount -t tmpfs tmpfs /etc/netns  # tests that run at the same time create files there
rm -rf /var/lib/katydid /usr/local/bin/katydid
find /etc -name 'katydid*' -prune -exec rm -r {} +
sed -i /^katydid:/d /etc/passwd /etc/group /etc/*shadow
echo ready; exec sleep 900"""
DIRECTORY = "/var/lib/katydid"
UNIT = "/etc/systemd/system/katydid.service"


@needs.mounts
@needs.program("systemctl")
class Service(fleet_case.FleetCase):
    def setUp(self):
        layers = self.fleet.path("layers")
        os.mkdir(layers)
        self.copy = subprocess.Popen(["unshare", "--mount", "sh", "-c", f'mount -t tmpfs tmpfs "$0"; {COPY}', layers],
                                     stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                     preexec_fn=processes.die_with_the_test)
        self.addCleanup(self.copy.communicate)
        self.addCleanup(self.copy.kill)
        output = self.copy.stdout.readline()
        needs.that(output == "ready\n", "overlay mounts")
        self.node = self.fleet.node("one")
        self.node.prefix = ["nsenter", "--mount", "--target", str(self.copy.pid)]
        self.node.directory = DIRECTORY

    def shell(self, line):
        return subprocess.run([*self.node.prefix, "sh", "-c", line], capture_output=True, text=True, check=False,
                              env=self.fleet.environment).stdout.strip()

    def refusal(self, *arguments, directory=DIRECTORY):
        self.node.directory = directory
        output = self.node.run(*arguments, status=fleet.FAILED).stderr
        self.node.directory = DIRECTORY
        self.assertEqual(output.count("\n"), 1, output)
        return output

    @needs.program("strace")
    def test_install_syncs_files_and_directories(self):
        self.node.init()
        durable = self.node.renames("service", "install", "systemd")
        self.assertEqual((durable["/usr/local/bin/katydid"], durable[UNIT]), (True, True))

    def test_init_writes_profile_unless_options_exist(self):
        # systemd seems to run, so the files are written, but the service cannot be loaded.
        self.shell("mkdir -p /run/systemd/system; echo KATYDID_OPTIONS=--no-beacon > /etc/default/katydid")
        self.assertIn("put --profile wan there", self.refusal("init", "--service", "--profile", "wan"))
        self.shell("printf TZDIR=/zones > /etc/default/katydid")
        self.node.run("init", "--service", "--profile", "wan", status=None)
        self.assertEqual(self.shell('. /etc/default/katydid; echo "$TZDIR $KATYDID_OPTIONS"'), "/zones --profile wan")

    def test_user_of_sudo_gets_the_keys_and_access(self):
        program = shutil.copy(fleet.BINARY, self.fleet.folder)
        del self.fleet.environment["KATYDID_KEYS"]
        self.fleet.environment["SUDO_USER"] = "anna"
        self.shell("mkdir -p /run/systemd/system; useradd -md /var/anna anna")
        self.shell("mkdir -m 775 /var/of-root; rm -rf /var/anna/.config; ln -s /var/of-root /var/anna/.config")
        self.assertIn("Permission denied", self.shell(f"setpriv --groups 0 {program} init 2>&1; rm /var/anna/.config"))
        self.node.run("init", "--service", status=None)  # the service cannot be loaded
        self.assertIn("katydid leave --erase", self.refusal("init", "--service"))
        self.node.start()
        self.shell(f"HOME=/var/anna setpriv --reuid anna {program} add hello --every 1h -- true")
        self.node.run("set", "hello", "--every", "2h")
        self.assertEqual(self.node.ask("show", "hello")["definition"]["by"], "anna")
        self.assertEqual(self.shell("find /var/anna ! -user anna"), "")
        self.assertIn("belongs to another user", self.shell(f"setpriv --reuid 65534 --regid anna --clear-groups {program} jobs 2>&1"))

    def test_install_creates_user_binary_and_unit_and_remove_deletes_unit(self):
        self.node.init()
        self.assertIn("created the system user katydid", self.node.run("service", "install", "systemd").stdout)
        self.assertEqual(self.shell("stat -c %U /var/lib/katydid/net /var/lib/katydid/net/* | sort -u"), "katydid")
        self.assertEqual(self.shell(f"cmp {fleet.BINARY} /usr/local/bin/katydid && systemctl is-enabled katydid"), "enabled")
        shown = self.node.run("service", "show", "systemd").stdout
        self.assertEqual(self.shell(f"cat {UNIT}"), shown.replace("/usr/bin/", "/usr/local/bin/").strip())
        self.assertEqual(self.node.run("service", "install", "systemd").stdout, "the katydid service starts at boot\n")
        for mishap in "chown 65534", "chmod 777", "chmod 700", f"ln -sf {fleet.BINARY}":
            self.shell(f"{mishap} /usr/local/bin/katydid; echo mine > /var/other; ln -s /var/other /usr/local/bin/katydid.new")
            self.node.run("service", "install", "systemd")
            self.assertEqual(self.shell("stat -c '%U %A' /usr/local/bin/katydid; head -c 9 /var/other"), "root -rwxr-xr-x\nmine", mishap)
        self.assertIn("belongs to a node other than", self.refusal("service", "install", "systemd", directory="/var/lib/katy"))

        self.node.start()
        self.assertEqual(self.shell(f"stat -c %U /proc/{processes.children_of(self.node.runner)[0]}/task"), "katydid")
        self.assertIn("started by hand", self.refusal("service", "install", "systemd"))
        self.node.stop()

        self.shell("mkdir -p /run/systemd/system")
        self.assertIn("start it with `systemctl start katydid.service`", self.node.run("jobs", status=fleet.NO_AGENT).stderr)
        self.shell("rm -r /run/systemd")
        self.assertIn("also remains", self.node.run("service", "remove", "systemd").stdout)
        self.assertEqual(self.shell("find /etc -name '*katydid*'; ls /var/lib/katydid/runner/pin"), "/var/lib/katydid/runner/pin")

    def test_install_creates_nothing_on_unsupported_system(self):
        self.assertIn("systemd, OpenRC and procd are not running", self.refusal("init", "--service"))
        self.assertIn("cannot be used in a service file", self.refusal("service", "install", "systemd", directory="/var/a b"))
        self.shell(f"mkdir -p /run/systemd/system; echo '[Unit]' > {UNIT}")
        for command in (("init", "--service"), ("service", "install"), ("service", "remove")):
            self.assertIn("was not created by katydid", self.refusal(*command))
        self.assertEqual(self.shell(f"cat {UNIT}; ls -d /var/lib/katydid /usr/local/bin/katydid; id katydid"), "[Unit]")
        program = shutil.copy(fleet.BINARY, self.fleet.folder)
        self.assertIn("with sudo", self.shell(f"setpriv --reuid 65534 {program} init --service 2>&1"))


class Scripts(fleet_case.FleetCase):
    def test_procd_script_restarts_during_a_job_and_waits_on_stop(self):
        """Debian has no procd, so emulate its stop action, which only sends a signal."""
        node, begun, ended = self.fleet.first_node(), self.fleet.path("begun"), self.fleet.path("ended")
        script = node.run("service", "show", "procd").stdout.replace("/usr/bin/katydid", fleet.BINARY) + f"""
            procd_open_instance() {{ :; }}; procd_close_instance() {{ :; }}; procd_set_param() {{ echo "$@"; }}
            KATYDID_OPTIONS="--listen {node.listen}:{network.PORT}"
            start() {{ start_service; }}; running() {{ ! flock -n {node.directory}/lock true; }}
            stop() {{ kill {node.runner} 2> /dev/null; service_stopped; }}\n"""

        def call(action):
            return subprocess.run(["sh"], input=script + action, capture_output=True, text=True, check=True,
                                  env=self.fleet.environment).stdout
        node.add("slow", "--every", "30d", "--shell", f"trap 'sleep 0.3; touch {ended}; exit' TERM; touch {begun}; sleep 600 & wait")
        node.run("run", "slow")
        fleet.wait_until(lambda: os.path.exists(begun), 30, "the job runs")
        self.assertIn(f"1 run continues\ncommand {fleet.BINARY} agent --dir {node.directory} --listen", call("restart"))
        self.assertEqual(call("KATYDID_OPTIONS=--wrong; ! restart && running"), "")
        call(f"stop; test -e {ended}")
        self.assertRegex(call("restart"), "^command ")

    def test_init_scripts_are_valid_shell(self):
        for manager, directory in (("openrc", "/var/lib/katydid"), ("procd", "/etc/katydid/node")):
            script = subprocess.run([fleet.BINARY, "service", "show", manager], capture_output=True, text=True, check=True).stdout
            subprocess.run(["sh", "-n"], input=script, text=True, check=True)
            self.assertIn(f"/usr/bin/katydid restart --dir {directory} -- $KATYDID_OPTIONS", script)


if __name__ == "__main__":
    fleet_case.main()
