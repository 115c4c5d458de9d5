# booted.py - tests the service under real init systems in booted containers. Run by tools/checks/services.
import glob
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
import unittest

import fleet
import guide
import history
import network
import processes
import fleet_case


class Machine:
    """A copy of an OS image booted by systemd-nspawn, with only the katydid binary added in /opt."""

    def __init__(self, test, name, image=None, boots=True):
        self.node, self.system, self.boots = test.fleet.node(name), test.system, None
        self.root = self.node.directory
        self.cgroup = f"{cgroup_mount()}/katydid-booted-{os.getpid()}-{name}"
        subprocess.run(["cp", "-ax", image or f"{os.environ['KATYDID_SYSTEMS']}/{self.system}", self.root], check=True)
        os.makedirs(f"{self.root}/opt", exist_ok=True)
        shutil.copy(fleet.BINARY, f"{self.root}/opt/katydid")
        for library in re.findall(r"=> (/\S+)", subprocess.run(["ldd", fleet.BINARY], capture_output=True, text=True).stdout):
            if not os.path.exists(self.root + library):
                shutil.copy(library, self.root + library)
        with open(f"{self.root}/etc/hostname", "w", encoding="ascii") as file:
            file.write(name + "\n")
        if not boots:
            return
        os.mkdir(self.cgroup)
        test.addCleanup(self.remove)
        self.boot()

    def boot(self):
        def enter():
            with open(f"{self.cgroup}/cgroup.procs", "w", encoding="ascii") as file:
                file.write("0")
        with open(self.node.log, "ab") as log:
            self.boots = subprocess.Popen(
                ["systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--console=read-only", "--resolv-conf=off",
                 "--system-call-filter=landlock_create_ruleset landlock_add_rule landlock_restrict_self",
                 "--timezone=off", f"--network-namespace-path=/run/netns/{self.node.prefix[-1]}", "-D", self.root],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=enter,
                env={**os.environ, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"})
        is_up = {"systemd": "systemctl is-system-running | grep -qx 'running\\|degraded'",
                 "openrc": "grep -qx default /run/openrc/softlevel && ! pgrep -x openrc",
                 "procd": "ubus call service list | grep log && ! pgrep -f '/etc/rc.d/[S]'"}[self.system]
        fleet.wait_until(lambda: self.init() and self.holds(is_up), 120, f"{self.node} has booted")

    def init(self):
        return next((pid for pid in processes.children_of(self.boots.pid) if processes.name_of(pid) in ("init", "systemd", "procd")), None)

    def shell(self, line, stdin=""):
        return subprocess.run(["nsenter", "-t", str(self.init()), "-a", "env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                               "sh", "-c", line], input=stdin, capture_output=True, text=True, timeout=400, check=False)

    def holds(self, line):
        return self.shell(line).returncode == 0

    def type(self, line, stdin=""):
        answer = self.shell(line, stdin)
        assert answer.returncode == 0, f"{self.node}# {line}: exit {answer.returncode}\n{answer.stdout}{answer.stderr}"
        print(f"    {self.node}# {line}\n" + "".join(f"      {output[:150]}\n" for output in answer.stdout.splitlines()), end="")
        return answer.stdout

    def wait(self, line):
        fleet.wait_until(lambda: self.holds(line), 90, f"{self.node}# {line}")

    def fetch(self, line):
        """Runs a shell command in the container but on the host's network, so that apt can download packages."""
        print(f"    {self.node}# {line}")
        subprocess.run(["nsenter", "-t", str(self.init()), "--mount", "--pid", "sh", "-ec",
                        f"export DEBIAN_FRONTEND=noninteractive; {line}"], check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

    def reboot(self):
        self.shell("reboot")
        self.boots.wait(120)
        self.boot()

    def remove(self):
        if self.boots.poll() is None and self.init():
            processes.send(self.init(), 9)
        self.boots.wait(60)
        for folder, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(folder)


def cgroup_mount():
    return next(path for path in ("/sys/fs/cgroup", "/sys/fs/cgroup/unified") if os.path.exists(f"{path}/cgroup.procs"))


def documented_command(beginning):
    """Returns the first command in the documentation that starts with `beginning`, without its comment."""
    guides = ("install", "jobs", "fleets", "alerts", "migrating", "troubleshooting")
    for path in ("README.md", *(f"docs/guides/{guide}.md" for guide in guides)):
        with open(f"{fleet.ROOT}/{path}", encoding="utf-8") as file:
            for line in file:
                if line.startswith(beginning):
                    return re.sub(" +# .*", "", line.strip())
    raise AssertionError(f"no documented command starts with: {beginning}")


class Booted:
    network_kind = network.Namespaces
    system = reload = restart = log = None
    directory = "/var/lib/katydid"

    def begin_long_job(self, machine, name):
        machine.type(f"katydid add {name} --every 30d --node {machine.node} --user root --shell "
                     f"'echo $$ >> /opt/{name}.starts; echo begin; until [ -e /opt/{name}.gate ]; do sleep 0.1; done; echo end'"
                     f" > /dev/null && katydid run {name}")
        machine.wait(f"test -e /opt/{name}.starts")

    def end_long_job(self, machine, name):
        machine.type(f"touch /opt/{name}.gate")
        machine.wait(f"katydid runs {name} | grep -w ok")
        self.assertEqual(machine.type(f"katydid logs {name}; wc -l < /opt/{name}.starts").split(), ["begin", "end", "1"])

    def test_fresh_machines_join_and_rejoin_after_reboot(self):
        nas, pi = Machine(self, "nas"), Machine(self, "pi")
        nas.type("/opt/katydid init --service")
        begun = time.monotonic()
        pi.type("/opt/katydid join - --service", stdin=nas.shell("katydid invite").stdout)
        nas.wait("katydid members | grep 'pi.*alive'")
        self.report("from the token to a member", time.monotonic() - begun, "s")
        nas.wait("""[ $(katydid --json members | grep -c '"confined": "full"') = 2 ]""")
        nas.type("katydid add up --boot --node pi --user root --shell 'echo up >> /opt/boots' > /dev/null")
        pi.wait("katydid show up")
        begun = time.monotonic()
        pi.reboot()
        pi.wait("test -s /opt/boots")
        nas.wait("katydid members | grep 'pi.*alive'")
        self.report("from reboot to a member", time.monotonic() - begun, "s")

        self.begin_long_job(nas, "long")
        nas.type(self.reload)
        nas.type(f"echo newer >> /opt/katydid && /opt/katydid service install && cmp /opt/katydid /proc/$(cat {self.directory}/lock)/exe")
        self.end_long_job(nas, "long")

        nas.type(f"kill -9 $(cat {self.directory}/lock)")
        nas.wait("katydid jobs")
        pi.type("katydid leave")
        self.assertFalse(pi.holds("pgrep -f 'katydid.agen[t]|supervise-daemo[n]'"), "no supervisor remains that could restart the agent")
        pi.reboot()
        self.assertFalse(pi.holds("pgrep -f 'katydid.agen[t]'"))
        pi.type("katydid join - --new-identity --service", stdin=nas.shell("katydid invite").stdout)
        nas.wait("katydid members | grep 'pi.*alive'")

        nas.type("katydid service remove")
        self.assertFalse(nas.holds("katydid jobs"))
        self.assertEqual(nas.type("find /etc -name '*katydid*' ! -path /etc/katydid ! -path '/etc/katydid/*'"), "")
        nas.reboot()
        self.assertFalse(nas.holds("katydid jobs"))

    def change_options_while_job_runs(self, action):
        nas = Machine(self, "nas")
        nas.type("/opt/katydid init --service > /dev/null; mkdir -p /etc/default")
        self.begin_long_job(nas, "long")
        nas.type(f"echo 'KATYDID_OPTIONS=\"--slots 3\"' > /etc/default/katydid; {action} && katydid queue | grep 'slots 1/3'")
        nas.type(f"echo 'KATYDID_OPTIONS=\"--slots many\"' > /etc/default/katydid; ! {action} && katydid queue | grep 'slots 1/3'")
        nas.type(f"echo 'KATYDID_OPTIONS=\"--slots 5\"' > /etc/default/katydid; {action}")
        self.end_long_job(nas, "long")
        nas.type(f"kill -9 $(cat {self.directory}/lock)")
        nas.wait("katydid queue | grep 'slots 0/5'")

    def test_reload_applies_new_options_while_a_job_runs(self):
        self.change_options_while_job_runs(self.reload)

    def test_stop_and_shutdown_give_jobs_a_grace_period(self):
        nas = Machine(self, "nas")
        nas.type("/opt/katydid init --service && katydid status && katydid doctor")
        nas.type("katydid add slow --every 30d --user root --shell "
                 "'trap \"sleep 4; touch /opt/ended; exit\" TERM; touch /opt/begun; sleep 600 & wait' > /dev/null")
        for end in nas.reboot, lambda: nas.type(self.reload.replace("reload", "stop")):
            nas.wait("katydid jobs")
            nas.type("katydid run slow")
            nas.wait("rm /opt/begun")
            end()
            nas.type("rm /opt/ended")


class Debian(Booted):
    def test_service_added_to_existing_node_supports_options_and_cron_style_jobs(self):
        nas = Machine(self, "nas")
        self.assertIn("katydid service install", nas.type("/opt/katydid init"))
        nas.type("echo 'KATYDID_OPTIONS=\"--slots 3 --no-beacon\"' > /etc/default/katydid; /opt/katydid service install")
        self.assertIn("slots 0/3", nas.type("katydid queue"))
        self.assertIn('"confined": "full"', nas.shell("katydid --json members").stdout)
        nas.type("useradd -m anna && echo 'anna ALL=NOPASSWD: ALL' > /etc/sudoers.d/anna")
        nas.type("katydid add habits --every 30d --user anna --privileges gain --background keep --shell "
                 "'touch ~/a /tmp/a && sudo touch /etc/a && (sleep 777 &)' > /dev/null && katydid run habits --wait")
        nas.type(f"{self.restart} && ls /tmp/a /etc/a && pgrep -f 'sleep 77[7]'")
        nas.wait("katydid run habits --wait")

    def test_a_restart_of_the_service_waits_for_running_jobs(self):
        nas = Machine(self, "nas")
        nas.type("/opt/katydid init --service > /dev/null")
        self.begin_long_job(nas, "long")
        nas.type(f"({self.restart} && touch /opt/restarted) > /dev/null 2>&1 &")
        nas.wait(f"{self.log} | grep 'stopping once no job is running'")
        self.end_long_job(nas, "long")
        nas.wait("test -e /opt/restarted && katydid jobs")


class Systemd(Debian, fleet_case.FleetCase):
    system, reload, restart = "systemd", "systemctl reload katydid", "systemctl restart katydid"
    log = "journalctl -u katydid"

    def test_upgrade_keeps_jobs_and_sandbox_and_lasts_over_a_reboot(self):
        nas = Machine(self, "nas")
        nas.type("/opt/katydid init --service > /dev/null")
        nas.type("mkdir /opt/new && (cat /opt/katydid; echo newer) > /opt/new/katydid-$(dpkg --print-architecture)")
        is_new = "cmp /opt/new/* /proc/$(systemctl show -P MainPID katydid)/exe && katydid --json members | grep '\"confined\": \"full\"'"
        self.begin_long_job(nas, "long")
        for line in ("katydid upgrade /opt/new", self.reload):
            nas.type(line)
            nas.wait(is_new)
        self.end_long_job(nas, "long")
        nas.type(self.restart)
        nas.wait(is_new)
        nas.reboot()
        nas.wait(is_new)
        nas.type("katydid service install")
        nas.wait(is_new)
        nas.type(f"katydid leave --erase && test ! -e {self.directory}/bin")

    def test_three_copies_of_an_image_become_three_workers(self):
        nas = self.fleet.first_node("nas")
        peer = self.fleet.join("peer", nas)
        fleet.wait_until(lambda: nas.run("members").stdout.count("alive") == 2, 60, "both peers are online")
        image = self.fleet.environment["IMAGE"] = Machine(self, "image", boots=False).root
        shutil.copy(fleet.BINARY, f"{image}/usr/local/bin/katydid")
        for line in guide.commands_of("docs/guides/recipes.md", "One image for all devices"):
            print(guide.run_line(line.replace("chroot", "env -u KATYDID_DIR unshare --net chroot"), nas, self.fleet.folder))
        guide.run_line("echo v1 > model && katydid add app --ensure --workers --where role=kiosk --user root --attach model "
                       "--shell 'cp model /opt' && echo v2 > model && katydid set app --attach model", nas, self.fleet.folder)
        fleet.wait_until(lambda: peer.ask("invite", "--list") and peer.run("export").stdout == nas.run("export").stdout, 60, "peer is current")
        nas.stop()
        peer.stop()
        copies = [Machine(self, f"copy{i}", image) for i in range(3)]
        processes.send(copies[0].init(), 9)
        copies[0].boots.wait(60)
        copies[0].boot()
        for copy in copies:
            copy.wait(f"katydid status 2>&1 | grep 'waiting to join.*refused' && {self.log} | grep 'waiting to join'")
        copies[0].type("! katydid status 2>&1")
        peer.start()
        for copy in copies:
            copy.wait("grep v2 /opt/model")
            copy.type(f"test ! -e {self.directory}/runner/enrolment && stat -c %U {self.directory}/net | grep -x katydid && "
                      f"{self.log} -o cat | grep joined")
        print(peer.run("members").stdout)
        self.assertEqual(len({row["name"] for row in peer.ask("members")["items"] if row["name"].startswith("kiosk-")}), 3)

    def with_user(self, name):
        """Returns a machine, and a function that types a line there as a user with sudo and a shared group."""
        machine = Machine(self, name)
        machine.type("install /opt/katydid /usr/local/bin && useradd -mg users anna && useradd -mg users bob && "
                     "echo 'anna ALL=NOPASSWD: ALL' > /etc/sudoers.d/anna")
        return machine, lambda line, stdin="": machine.type(f"su - anna -c {shlex.quote(line)}", stdin)

    def test_sudo_is_needed_once_even_after_the_trial_of_the_readme(self):
        (nas, anna), (_, on_pi) = self.with_user("nas"), self.with_user("pi")
        anna("katydid init > /dev/null; katydid agent > log 2>&1 &")
        nas.wait("su - anna -c 'katydid jobs'")
        anna(documented_command("katydid leave --erase"))
        for line in guide.commands_of("docs/guides/recipes.md", "Use sudo only once"):
            anna(line)
        anna("katydid run hello --wait && sudo katydid set hello --every 1h && sudo katydid restart && katydid doctor")
        self.assertIn('"by": "anna"', anna("katydid --json show hello | grep -o '.by.: .[a-z]*.'"))
        self.assertEqual(nas.type("find ~anna ! -user anna; find ~root -name katydid"), "")
        self.assertFalse(nas.holds("su - bob -c 'katydid jobs'"))
        on_pi("sudo katydid join - --service && katydid members", anna("katydid invite"))

    def test_user_service_starts_at_boot(self):
        nas, anna = self.with_user("nas")
        for line in guide.commands_of("docs/guides/recipes.md", "No root at all"):
            anna(line)
        anna("katydid add up --boot --node nas --shell 'id -un > /tmp/up' > /dev/null && katydid service install && katydid doctor")
        nas.type("rm -f /tmp/up")
        nas.reboot()
        nas.wait("grep anna /tmp/up")
        anna("katydid service remove && ! katydid jobs")
        nas.type("systemctl mask --now polkit")
        self.assertIn("loginctl enable-linger bob", nas.type("su - bob -c 'katydid init --service' 2>&1; true"))

    def test_unit_is_valid_and_agent_has_a_cgroup(self):
        nas = Machine(self, "nas")
        self.assertEqual(nas.type("/opt/katydid init --service > /dev/null; systemd-analyze verify --man=no katydid.service 2>&1"), "")
        self.assertIn("frozen by cgroup", nas.type("journalctl -u katydid -o cat"))

    def test_node_survives_upgrade_from_debian_12_to_13(self):
        nas = Machine(self, "nas")
        if not nas.holds("grep -q bookworm /etc/os-release"):
            self.skipTest("this is not Debian 12")
        nas.type("/opt/katydid init --service > /dev/null && useradd -m anna")
        nas.type("katydid add tick --every 10s --catch-up none --user anna -- id > /dev/null")
        self.begin_long_job(nas, "long")
        nas.fetch("sed -i s/bookworm/trixie/ /etc/apt/sources.list; apt-get update; "
                  "apt-get -y -o Dpkg::Options::=--force-unsafe-io --no-install-recommends dist-upgrade")
        nas.type("grep trixie /etc/os-release && systemctl --version | head -1 && systemctl reload katydid")
        self.end_long_job(nas, "long")
        rows = json.loads(nas.shell("katydid --json runs tick --limit 1000").stdout)["items"]
        self.report("due times meanwhile", history.check_every_due_time_once(rows, 10000))
        self.assertEqual(set(history.outcomes(rows)) - {"open"}, {"ok"})
        nas.reboot()
        nas.wait("katydid run tick --wait")

    def test_needrestart_leaves_running_jobs_alone(self):
        nas = Machine(self, "nas")
        nas.type("/opt/katydid init --service > /dev/null")
        nas.fetch("apt-get install -y --no-install-recommends needrestart")
        self.begin_long_job(nas, "long")
        nas.type("echo newer >> /opt/katydid && install /opt/katydid /usr/local/bin/ && timeout 100 needrestart -l -r a 2>&1"
                 " && cmp /opt/katydid /proc/$(cat /var/lib/katydid/lock)/exe")
        self.end_long_job(nas, "long")

    def test_package_lifecycle_from_install_to_purge(self):
        packages = glob.glob(os.environ.get("KATYDID_PACKAGES", f"{fleet.ROOT}/build/package/out") + "/katydid_*_amd64.deb")
        if not packages:
            self.skipTest("there is no package; tools/package makes it")
        nas, pi = machines = Machine(self, "nas"), Machine(self, "pi")
        for machine in machines:
            os.makedirs(f"{machine.root}/build/package/out")
            shutil.copy(max(packages), f"{machine.root}/build/package/out")
        install = documented_command("apt-get install ./").replace("install ./", "install -y /build/package/out/")
        nas.fetch(install)
        self.assertEqual(nas.type("systemctl is-enabled katydid; systemctl is-active katydid || true").split(), ["enabled", "inactive"])
        nas.type(documented_command("katydid init --service"))
        begun = time.monotonic()
        pi.fetch(install)
        pi.type("katydid join - --service", stdin=nas.shell("katydid invite").stdout)
        nas.wait("katydid members | grep 'pi.*alive'")
        self.report("from an empty machine to a member", time.monotonic() - begun, "s", "under 60")
        nas.wait("""[ $(katydid --json members | grep -c '"confined": "full"') = 2 ]""")
        self.assertEqual(nas.type("find /usr/local /etc/systemd -type f -name 'katydid*'"), "")

        self.begin_long_job(nas, "long")
        nas.type("dpkg-deb -R /build/package/out/*.deb /opt/next && echo newer >> /opt/next/usr/bin/katydid && "
                 "sed -i '/^Version/s/$/.1/' /opt/next/DEBIAN/control && dpkg-deb -Znone -b /opt/next /opt/next.deb")
        for package in "/opt/next.deb", "/build/package/out/*.deb":
            self.assertIn("1 run continues", nas.type(f"apt-get install -y --allow-downgrades {package} | grep restarted"))
            nas.type("cmp /usr/bin/katydid /proc/$(cat /var/lib/katydid/lock)/exe")
        self.end_long_job(nas, "long")
        nas.type("katydid notify add hook exec:/bin/true")

        pi.reboot()
        nas.wait("katydid members | grep 'pi.*alive'")
        self.begin_long_job(nas, "cut")
        self.assertIn("remain in /var/lib/katydid", nas.type("apt-get purge -y katydid | grep katydid:"))
        self.assertFalse(nas.holds("pgrep katydid || kill -0 $(cat /opt/cut.starts)"))
        self.assertEqual(nas.type("find /etc /usr /var/lib/systemd -name '*katydid*' -o -name needrestart"), "")
        nas.fetch(install)
        nas.wait("katydid runs cut | grep 'agent was stopped'")

    def test_port_in_use_is_reported_and_retried(self):
        nas = Machine(self, "nas")
        nas.type("/opt/katydid init --dir /opt/other > /dev/null; systemd-run --unit other --service-type notify "
                 "/opt/katydid agent --dir /opt/other --listen 0.0.0.0:5289")
        nas.type("echo 'KATYDID_OPTIONS=\"--listen 0.0.0.0:5289\"' > /etc/default/katydid")
        self.assertIn("see `journalctl -u katydid`", nas.type("! /opt/katydid init --service 2>&1"))
        nas.type("systemctl stop other")
        nas.wait("katydid jobs")


class FirstHour(fleet_case.FleetCase):
    """Follows the README on three machines, with test addresses and with nsenter in place of ssh."""

    network_kind, system = network.Namespaces, "systemd"
    PHONE = """import http.server, sys
class Phone(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open(sys.argv[1], "ab") as file:
            file.write(self.headers["Title"].encode() + b"\\n" + self.rfile.read(int(self.headers["Content-Length"])) + b"\\n")
        self.send_response(200)
        self.end_headers()
http.server.HTTPServer(("", 8080), Phone).serve_forever()"""

    def machine(self, name):
        machine = Machine(self, name)
        machine.type("install /opt/katydid /usr/local/bin/katydid")
        return machine

    def invite(self, beginning, nas, other):
        here, there = re.split(r" \| ssh \S+ ", documented_command(beginning))
        other.type(there, stdin=nas.shell(here).stdout)

    def migrate_crontab(self, nas, machine):
        machine.type("echo '* * * * * root echo ${KATYDID_NODE:-cron} >> /opt/ticks' > /etc/cron.d/tick")
        machine.type(documented_command("katydid import crontab --system >"))
        machine.type(documented_command("katydid check cron.yaml") + " > /dev/null")
        if machine is not nas:
            shutil.copy(f"{machine.root}/cron.yaml", nas.root)
        nas.type(documented_command("katydid apply cron.yaml"))
        machine.wait(f"katydid jobs | grep '^{machine.node}.*echo'")
        machine.type(documented_command("katydid import crontab --system --disable-old"))
        self.assertFalse(machine.holds("grep '^[^#]' /etc/cron.d/tick"))

    def add_phone_channel(self, nas):
        phone = self.fleet.node("phone")
        server = subprocess.Popen([*phone.prefix, sys.executable, "-c", self.PHONE, f"{nas.root}/opt/alerts"], stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        url = f"http://{phone.address.split(':')[0]}:8080/"
        nas.wait(f"curl -s {url}")
        nas.type(documented_command("katydid notify add phone").replace("https://ntfy.sh/", url))

    def test_from_three_crontabs_to_a_replaced_machine(self):
        nas, pi1, pi2 = machines = [self.machine(name) for name in ("nas", "pi1", "pi2")]
        nas.type(documented_command("katydid init --service"))
        for other in pi1, pi2:
            self.invite("katydid invite |", nas, other)
        nas.wait("test $(katydid members | grep -c alive) = 3")
        for beginning in "members", "add tidy", "set tidy", "label pi1", "export", "jobs  ", "why tidy", "status":
            nas.type(documented_command(f"katydid {beginning}"))
        for machine in machines:
            self.migrate_crontab(nas, machine)
        for machine in machines:
            machine.wait(f"grep -x {machine.node} /opt/ticks")

        self.add_phone_channel(nas)
        nas.type("katydid add copy --every 10s --node pi2 --user root -- ls /opt/disk")
        nas.wait("grep 'copy failed on pi2' /opt/alerts && grep 'No such file' /opt/alerts")
        self.assertIn("copy", nas.type("! " + documented_command("katydid status")))
        pi2.type("mkdir /opt/disk")
        nas.wait("grep 'copy has recovered' /opt/alerts")
        self.assertEqual(nas.type("cat /opt/alerts").count("copy failed"), 1)

        pi2.reboot()
        pi2.type("rm /opt/ticks")
        processes.send(pi1.init(), 9)
        nas.wait("katydid members | grep 'pi1.*offline'")
        new = self.machine("new")
        self.invite("katydid invite --replace", nas, new)
        for machine, name in (pi2, "pi2"), (new, "pi1"):
            machine.wait(f"grep -x {name} /opt/ticks")
            self.assertFalse(machine.holds("grep cron /opt/ticks"))
        nas.type(documented_command("katydid restart"))
        nas.type("export KATYDID_PASSPHRASE='a long one for the shelf'; " + documented_command("katydid backup"))
        nas.type(documented_command("katydid expel pi2"))


class Openrc(Debian, fleet_case.FleetCase):
    system, reload, restart = "openrc", "rc-service katydid reload", "rc-service katydid restart"
    log = "cat /var/log/katydid.log"


@unittest.skipUnless(os.path.isdir(os.environ.get("KATYDID_SYSTEMS", "") + "/procd"), "no root file system of OpenWrt")
class Procd(Booted, fleet_case.FleetCase):
    system, reload, restart = "procd", "/etc/init.d/katydid reload", "/etc/init.d/katydid restart"
    directory = "/etc/katydid/node"

    def test_install_warns_about_sysupgrade(self):
        self.assertIn("sysupgrade erases", Machine(self, "nas").type("/opt/katydid init --service"))

    def test_a_restart_does_the_same_as_a_reload(self):
        self.change_options_while_job_runs(self.restart)


if __name__ == "__main__":
    fleet_case.main()
