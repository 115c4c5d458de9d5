# programs.py - runs Debian's mail, at, sudo, ping and crontab in a booted container: under cron, as jobs of the
# installed service, and as jobs without `privileges: gain`, where all of them must fail.
import os
import subprocess
import sys

sys.path.insert(0, os.path.abspath(os.path.join(__file__, "../../../../tests/real/lib")))
import booted  # noqa: E402
import network  # noqa: E402
import fleet_case  # noqa: E402

PACKAGES = "cron sudo at exim4-daemon-light bsd-mailx iputils-ping"
USER = "_ops"
# Maps a name to (crontab command, check that it worked). $BY identifies which scheduler ran the command.
LINES = {
    "mail": ('echo text | mail -s "by $BY" anna', 'grep -x "Subject: by $BY" /var/mail/anna'),
    "at": ('echo "touch /tmp/at.$BY" | at now', f'find /tmp/at.$BY -user {USER} | grep .'),
    "sudo": ("sudo -n touch /etc/sudo.$BY", "test -O /etc/sudo.$BY"),
    "ping": ("ping -qc1 127.0.0.1 && touch /tmp/ping.$BY", "test -e /tmp/ping.$BY"),
    "crontab": ("crontab -l > /tmp/crontab.$BY", "grep ping /tmp/crontab.$BY"),
}


class Programs(fleet_case.FleetCase):
    network_kind = network.Namespaces
    system = "systemd"

    def machine(self):
        nas = booted.Machine(self, "nas")
        # Uses the host's network
        subprocess.run(["nsenter", "-t", str(nas.init()), "--mount", "--pid", "--uts", "sh", "-c",
                        "apt-get update && DEBIAN_FRONTEND=noninteractive apt-get -y -o Dpkg::Options::=--force-unsafe-io "
                        f"--no-install-recommends install {PACKAGES}"], check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        nas.type(f"useradd -m anna && useradd -m {USER} && echo '{USER} ALL=NOPASSWD: ALL' > /etc/sudoers.d/ops")
        nas.type("systemctl start cron atd && /opt/katydid init --service > /dev/null")
        return nas

    def test_privileged_programs_work_as_under_cron(self):
        nas = self.machine()
        nas.type("useradd -m -e 2020-01-01 gone && crontab -u gone -", stdin="* * * * * touch /tmp/gone\n")
        nas.type(f"crontab -u {USER} -", stdin="BY=cron\n" + "".join(f"* * * * * {line}\n" for line, _ in LINES.values()))
        for _, sign in LINES.values():
            nas.wait(f"BY=cron; {sign}")
        self.assertFalse(nas.holds("test -e /tmp/gone"))
        self.assertIn("0 jobs", nas.shell("katydid import crontab --user gone").stderr)
        nas.type(f"katydid import crontab --user {USER} > /opt/cron.yaml")
        for by, change in (("fixed", "/privileges: gain/d"), ("job", "")):
            nas.type(f"sed 's/BY: cron/BY: {by}/; s/[*] [*] [*] [*] [*]/@yearly/; {change}' /opt/cron.yaml | katydid apply - | tail -1")
            nas.shell(f"for job in $(sed -n 's/^  \\(nas[.].*\\):/\\1/p' /opt/cron.yaml); do katydid run $job --wait; done")
        for name, (_, sign) in LINES.items():
            nas.wait(f"BY=job; {sign}")
            self.assertFalse(nas.holds(f"BY=fixed; {sign}"), name)
            print(f"    {name}: works under cron and as a job of {USER}, and not without privileges: gain")
        nas.type(f"katydid import crontab --user {USER} --disable-old && crontab -u {USER} -l | grep -c '^#katydid: '")
        nas.type(f"runuser -u {USER} -- katydid import crontab --user {USER} --enable-old")
        self.assertFalse(nas.holds(f"crontab -u {USER} -l | grep '^#katydid: '"))


if __name__ == "__main__":
    fleet_case.main()
