# test_ssh.py - commands from a machine outside the fleet, through a real sshd.
import contextlib
import json
import os
import pathlib
import pwd
import shutil
import signal
import socket
import subprocess
import urllib.request

import control
import fleet
import fleet_case
import needs
import sshd
import suite
from guide import blocks_of


def write_script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/bash\n{text}\n")
    path.chmod(0o755)


@needs.program("sshd", "ssh")
@needs.Need("bash as the login shell", lambda: pwd.getpwnam(fleet.LOGIN).pw_shell.endswith("/bash"))
class Laptop(fleet_case.FleetCase):
    def setUp(self):
        super().setUp()
        self.stack = self.enterContext(contextlib.ExitStack())
        self.nas = self.fleet.first_node("nas")
        self.home, self.account = pathlib.Path(self.fleet.path("laptop")), pathlib.Path(self.fleet.path("account"))
        self.serve(self.nas)
        key = str(self.account / "key")
        (self.account / ".bashrc").write_text("PATH=~/.local/bin:$PATH\necho welcome\n")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        self.server = sshd.start_sshd(self.nas.address, key, self.stack)
        # ssh finds its configuration by the passwd file, not by $HOME.
        write_script(self.home / "bin/ssh",
                     f'echo $$ >>~/sessions\nexec {shutil.which("ssh")} -F ~/config -i {key} -p {sshd.SSH_PORT} '
                     f'-oHostName={self.nas.address} -oKexAlgorithms=curve25519-sha256 -oLogLevel=ERROR '
                     f'-oStrictHostKeyChecking=accept-new -oUserKnownHostsFile={key}.hosts "$@"')
        (self.home / "config").touch()
        self.environment = {**self.fleet.environment, "HOME": str(self.home), "TMPDIR": str(self.home), "KATYDID_KEYS": "",
                            "PATH": f"{self.home}/bin:{os.path.dirname(fleet.BINARY)}:{os.environ['PATH']}"}
        self.shell(blocks_of("docs/guides/remote.md")[0][1])
        self.environment["KATYDID_URL"] = "ssh://nas"

    def serve(self, node, line='exec "$K" "$@"'):
        """Makes `katydid` in the ssh account use the node."""
        shared = " ".join(f"{name}='{value}'" for name, value in self.fleet.environment.items()
                          if name in ("HOME", "KATYDID_KEYS", "ASAN_OPTIONS"))
        write_script(self.account / ".local/bin/katydid", f"export {shared} KATYDID_DIR={node.directory} K={fleet.BINARY}\n{line}")

    def start(self, line):
        process = subprocess.Popen(["bash", "-eo", "pipefail", "-c", line.replace("AS", " ".join(fleet.USER))], cwd=self.home,
                                   env=self.environment, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE, start_new_session=True,
                                   preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return process

    def finish(self, process, status=0):
        output = "".join(process.communicate(timeout=120 * fleet.PATIENCE))
        self.assertEqual(process.returncode, status, f"{process.args[-1]}\n{output}")
        return output

    def shell(self, line, status=0):
        return self.finish(self.start(line), status)

    def sessions(self):
        return [int(pid) for pid in (self.home / "sessions").read_text().split()]

    def test_unchanged_data_is_not_sent_again(self):
        (self.home / "big").write_bytes(os.urandom(3_000_000))
        self.serve(self.nas, f'exec "$K" "$@" < <(tee {self.home}/sent 2>&-)')
        for line in f"katydid cp big nas:{self.account}/ AS", "katydid exec AS --attach big -- true":
            self.shell(line)
            self.assertGreater((self.home / "sent").stat().st_size, 3_000_000)
            self.shell("echo more >>big; " + line)
            self.assertLess((self.home / "sent").stat().st_size, 1_000_000)

    def test_the_host_cannot_write_to_the_terminal(self):
        self.serve(self.nas, 'printf "early\\033[2J\\n" >&2; sleep 1; exec "$K" "$@" < <(head -c 1; echo late >&2; exec cat)')
        output = self.shell("katydid jobs")
        self.assertIn("nas: early\\x1b[2J", output)
        self.assertNotRegex(output, "\x1b|late")
        ssh = self.home / "bin/ssh"  # a closed pipe would end it, like a ProxyCommand
        ssh.write_text(ssh.read_text().replace("exec ", "head -c 300000 /dev/zero >&2 || exit\nexec ", 1))
        self.shell("katydid jobs")

    def test_revert_asks_for_a_last_good_version_that_the_host_has_named(self):
        self.shell("katydid add app --restart always AS -- sleep 999; katydid set app --wait; "
                   "katydid set app -- false; katydid set app --shell 'exit 2'")
        self.assertRegex(self.shell("katydid revert app", fleet.FAILED), "(?s)999.*--accept")
        self.shell("katydid revert app 1")

    def test_commands_work_with_one_login_each(self):
        (self.home / "big").write_bytes(os.urandom(3_000_000))
        before = len(self.sessions())
        self.assertIn("hello", self.shell("katydid exec --node nas AS -- echo hello"))
        self.assertEqual(len(self.sessions()), before + 1)
        self.shell(f"katydid cp big nas:{self.account}/ AS; mkdir back; katydid cp nas:{self.account}/big back/ AS; "
                   "cmp big $(find back -type f)")
        self.shell("katydid add job --daily 03:00 AS -- true; katydid run job --wait; katydid submit --wait AS -- true; "
                   "echo word | katydid secret set word --node nas; katydid label nas a=b; katydid rm job; katydid revert job")
        self.assertIn("disk and service", self.shell("katydid doctor || [ $? = 1 ]"))
        self.assertEqual({change["by"] for change in self.nas.ask("history", "job")["changes"]}, {"ann"})
        self.assertIn("about this machine", self.shell("katydid leave", fleet.USAGE))
        self.assertIn("expected ssh://", self.shell("katydid jobs --url ssh://-oa=b", fleet.USAGE))
        fleet.wait_until(lambda: not list(self.home.glob("katydid-ssh-*")), 30, "the tunnels have cleaned up")

    def test_the_parts_of_a_url_reach_ssh(self):
        write_script(self.home / "bin/ssh", f'{shutil.which("ssh")} -F none -G "$@" >&2; exit 255')
        for url, host, port in ("ann@corp.example@nas", "nas", 22), ("ann%40corp.example@[::1]:23/dir", "::1", 23):
            self.assertRegex(self.shell(f"! katydid jobs --url 'ssh://{url}'"), f": user ann@corp.example\n.*: hostname {host}\n.*: port {port}\n")
        for url in "a@-Jb", "[-Jb]", "-a@b", "a%60b@c", "a%h", "a:-1", "a@", "[::1", "[::1]x", "a,b", "a/$b":
            self.shell(f"katydid jobs --url 'ssh://{url}'", fleet.USAGE)

    @suite.nightly
    @needs.program("dbclient", "dropbearconvert")
    def test_the_client_of_dropbear(self):
        self.shell(f"mkdir -p .ssh; dropbearconvert openssh dropbear {self.account}/key .ssh/id_dropbear; "
                   f"echo {self.nas.address} $(cut -d' ' -f1,2 {self.account}/key.pub) >.ssh/known_hosts; ln -sf $(command -v dbclient) bin/ssh")
        output = self.shell(f"katydid --url ssh://{fleet.LOGIN}@{self.nas.address}:{sshd.SSH_PORT} exec --node nas AS -- echo hello")
        self.assertIn("hello", output)
        self.assertNotIn("Ignoring", output)

    def test_jump_hosts_and_proxies_end_with_the_command(self):
        key, config = self.account / "key", self.home / "config"
        silent = self.enterContext(socket.create_server((self.nas.address, 0)))
        silent.settimeout(60 * fleet.PATIENCE)
        bastion = (f"Host bastion\nHostName {self.nas.address}\nIdentityFile {key}\nUserKnownHostsFile {key}.hosts\n"
                   "StrictHostKeyChecking accept-new\nKexAlgorithms curve25519-sha256\n")
        # finish() returns only when no process holds the command's standard error.
        for proxy in ("ProxyJump bastion", f"ProxyCommand sh -c '{shutil.which('ssh')} -F {config} -W %h:%p bastion; exec sleep 9999'"):
            config.write_text(f"Host nas\n{proxy}\n{bastion}Port {sshd.SSH_PORT}\n")
            self.assertIn("hello", self.shell("katydid exec --node nas AS -- echo hello"))
        config.write_text(f"Host nas\nProxyJump bastion\n{bastion}Port {silent.getsockname()[1]}\n")
        command = self.start("exec katydid jobs")
        with silent.accept()[0]:
            os.killpg(command.pid, signal.SIGINT)
            self.finish(command, -signal.SIGINT)

    def test_the_laptop_is_not_taken_for_a_node(self):
        self.shell("seq 4 | xargs -P4 -I{} katydid submit --batch b AS -- pwd; katydid wait b")
        self.assertNotIn(str(self.home), self.shell("katydid logs b:4"))
        self.shell("katydid submit --directory here AS -- true", fleet.USAGE)
        self.assertIn("is no node", self.shell("echo '0 3 * * * true' >table; katydid import crontab table --user root"))
        self.nas.add("job", "--", "false")
        self.nas.run("run", "job", "--wait", status=fleet.FAILED)
        retry = "katydid retry " + self.nas.ended("job", "failed")[0]["run"]
        self.assertIn("--job", self.shell(retry, fleet.FAILED))
        self.shell(retry + " --job job")
        self.shell("katydid add other AS -- false; katydid run other --env TO=old --wait", fleet.FAILED)
        self.assertRegex(self.shell("katydid retry other", fleet.FAILED), "(?s)TO=old.*--accept")
        self.assertIn("--gateway", self.shell("katydid hook add job", fleet.USAGE))
        self.assertIn("check the address", self.shell("katydid hook add job --gateway nas"))

    def test_the_host_chooses_no_step_and_no_new_account(self):
        self.nas.add("first", "--", "false")
        self.nas.add("second", "--after", "first", "--", "false")
        self.nas.run("run", "first", "--chain", status=fleet.FAILED)
        fleet.wait_until(lambda: self.nas.ended("second", "skipped"), 30, "the second step is not reached")
        self.assertRegex(self.shell("katydid retry second", fleet.FAILED), "(?s)first has to be retried.*--accept")
        self.nas.run("set", "first", "--", "true")
        self.nas.run("retry", "first", "--chain", status=fleet.FAILED)
        self.assertIn("retrying second", self.shell("katydid retry first"))
        self.serve(self.nas, '"$K" "$@" | { read -r line; read -r line; echo "${line% *} daemon"; exec cat; }')
        self.assertRegex(self.shell("katydid add job -- true", fleet.USAGE), "(?s)another account than before.*needs a user")

    def test_the_host_starts_no_step_after_an_unsigned_outcome(self):
        self.nas.add("first", "--", "true")
        self.nas.add("second", "--after", "first", "--", "true")
        self.nas.add("handler", "--after", "second", "--outcome", "any", "--", "false")
        self.nas.run("run", "first", "--chain", status=fleet.FAILED)

        def fail(request, reply):  # field 9 of a run is its status: 9 is ok, and 1 is not
            is_second = request[1] == control.RUNS and b"\x0a\x0bmain/second" in reply
            return reply.replace(control.field(9, 9), control.field(9, 1)) if is_second else reply

        with control.proxy(self.nas, lambda _: None, fail):
            self.assertRegex(self.shell("katydid retry first", fleet.FAILED), "(?s)second has ended as.*--accept")
        self.assertIn("retrying handler", self.shell("katydid retry first"))

    def test_following_and_interrupting(self):
        self.shell(f"katydid add job --daily 03:00 AS --shell 'echo one; until [ -e {self.home}/go ]; do sleep 0.1; done; echo two'; "
                   "katydid run job")
        fleet.wait_until(lambda: "one" in self.nas.run("logs", "job", status=None).stdout, 60, "the job runs")
        follower = self.start("exec katydid logs job --follow")
        self.assertEqual(follower.stdout.readline(), "one\n")
        os.kill(self.sessions()[-1], signal.SIGKILL)
        (self.home / "go").touch()
        self.assertIn("two", self.finish(follower))
        command = self.start("exec katydid exec --node nas AS --shell 'echo $$; exec sleep 600'")
        pid = int(command.stdout.readline())
        os.killpg(command.pid, signal.SIGINT)
        fleet.wait_until(lambda: not os.path.exists(f"/proc/{pid}"), 60, "Ctrl-C cancels the command")

    def test_page_outlives_a_session(self):
        link = json.loads("".join(iter(self.start("exec katydid web --json --no-browser").stdout.readline, "}\n")) + "}")
        request = urllib.request.Request(f"http://{link['address']}/v1/members", headers={"Authorization": f"Bearer {link['token']}"})

        def answers():
            with contextlib.suppress(OSError), urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as reply:
                return b'"nas"' in reply.read()
        self.assertTrue(answers())
        os.kill(self.sessions()[-1], signal.SIGKILL)
        fleet.wait_until(answers, 60, "the page has a new session")
        self.assertEqual(os.getsid(self.sessions()[-1]), self.sessions()[-1], "it has no terminal on which a jump host could ask")

    def test_failures_say_whether_the_change_was_made(self):
        add = "katydid add job --daily 03:00 AS --note marker -- true"
        # The first session breaks when the text passes, and there is no second.
        cut = ('mkdir %s || exit 255\n/usr/bin/python3 -c "import os\nwhile (d := os.read(0, 65536)) and b\'%s\' not in d: '
               'os.write(1, d)" | "$K" "$@"')
        self.serve(self.nas, cut % (self.account / "first", "main/job"))
        self.assertIn("nothing was changed", self.shell(add, fleet.FAILED))
        self.serve(self.nas, cut % (self.account / "second", "marker"))
        self.assertIn("sent but not confirmed", self.shell(add, fleet.FAILED))
        self.serve(self.nas, (cut % (self.account / "third", "marker")).replace("exit 255", 'exec "$K" "$@"'))
        self.shell(add)
        for line, cause in (("exit 2", "too old"), ("echo katydid-tunnel 2 9.0.0", "has katydid 9.0.0"), ("missing", "PATH")):
            self.serve(self.nas, line)
            self.assertRegex(self.shell(add, fleet.NO_AGENT), f"(?s){cause}.*Nothing was changed")
        other = self.fleet.node("other")
        other.init("--keys", self.fleet.path("other-keys"))
        other.start("--keys", self.fleet.path("other-keys"))
        self.serve(other)
        self.assertIn("another fleet than before", self.shell(add, fleet.NO_AGENT))
        self.shell(f"katydid show job --url ssh://nas{self.nas.directory}")

        self.serve(self.nas)
        waiting = self.start("katydid add slow --daily 03:00 AS -- sleep 600; exec katydid run slow --wait")
        fleet.wait_until(lambda: "slow" in self.nas.run("queue").stdout, 60, "the run has begun")
        self.server.kill()
        os.kill(self.sessions()[-1], signal.SIGKILL)
        self.assertRegex(self.finish(waiting, fleet.FAILED), "were made|sent but not confirmed")
        self.nas.run("cancel", "slow")


if __name__ == "__main__":
    fleet_case.main()
