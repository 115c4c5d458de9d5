# test_key_storage.py - operator keys in OpenSSH's ssh-agent, and `key passwd`.
import os
import pathlib
import shutil
import struct
import subprocess

import fleet
import fleet_case
import http_client
import needs
import processes
import released
import suite
from security_guide import procedures


@needs.program("ssh-agent", "ssh-add", "ssh-keygen")
class SshAgent(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.node("one")
        self.socket, self.prompt = self.fleet.path("ssh-agent"), pathlib.Path(self.fleet.path("prompt"))
        self.answer_prompts("echo word")
        self.fleet.environment |= {"SSH_AUTH_SOCK": self.socket, "SSH_ASKPASS": str(self.prompt), "SSH_ASKPASS_REQUIRE": "force"}
        agent = self.enterContext(subprocess.Popen(["ssh-agent", "-D", "-a", self.socket], env=self.fleet.environment,
                                                   stdout=subprocess.PIPE, preexec_fn=processes.die_with_the_test))
        self.addCleanup(agent.kill)
        agent.stdout.readline()
        self.shell("mkdir .ssh; ssh-keygen -t ecdsa -N '' -f other; ssh-keygen -t ed25519 -N '' -f .ssh/katydid; ssh-add other .ssh/katydid")
        self.public = self.fleet.path(".ssh/katydid.pub")

    def answer_prompts(self, command):
        self.prompt.write_text(f"#!/bin/sh\n{command}\n")
        self.prompt.chmod(0o700)

    def shell(self, line):
        program = f'katydid() {{ "{fleet.BINARY}" --dir "{self.one.directory}" "$@"; }}; {line}'
        answer = subprocess.run(["sh", "-ec", program], cwd=self.fleet.folder, env=self.fleet.environment, text=True,
                                stdin=subprocess.DEVNULL, capture_output=True, check=False)
        self.assertEqual(answer.returncode, 0, answer.stderr)
        return answer.stdout

    def fails(self, words, *arguments):
        answer = self.one.run(*arguments, status=fleet.FAILED)
        self.assertIn(words, answer.stderr)
        self.assertEqual(answer.stdout, "")

    def assert_secret_arrives(self, node):
        node.run("exec", "--node", "one", "--secret", "WORD", *fleet.USER, "--", "sh", "-c", 'test "$WORD" = marker')

    @needs.program("curl")
    def test_every_way_of_signing(self):
        self.one.init("--ssh-key", self.public)
        api = http_client.by_agent(self.one)
        self.fleet.environment |= {"no_proxy": "*"}
        self.shell(f"""echo '{{katydid: 1, jobs: {{a: {{daily: "02:00", run: [id]}}}}}}' |
                       "{fleet.BINARY}" apply - --url {api.url} --operator keys/operator.key --user {fleet.LOGIN}""")
        web = http_client.by_web(self.one)
        self.addCleanup(web.close)
        web.ask("/person/pause", {"job": "a"})
        self.one.run("rm", "a")
        self.fleet.join("two", self.one, start=False)
        self.one.run("expel", "two")

    def test_secrets_need_the_agent_and_the_file_and_survive_a_restore(self):
        self.one.init("--ssh-key", self.public)
        self.one.start()
        self.one.run("secret", "set", "WORD", stdin="marker")
        copy, backup = self.fleet.path("copy.key"), self.fleet.path("backup")
        self.one.run("key", "request", "copy", "--ssh-key", self.public, "--out", copy)
        self.fails("same key file", "--operator", copy, "secret", "sync", "WORD", "--node", "one")
        self.fleet.environment["KATYDID_PASSPHRASE"] = "word"
        self.assertIn("does not include the ssh key", self.one.run("backup", backup).stderr)
        self.one.kill()
        shutil.rmtree(self.fleet.keys)
        new = self.fleet.node("new")
        new.run("init", "--from", backup, "--name", "one")
        new.start()
        new.run("secret", "sync", "--yes")
        self.assert_secret_arrives(new)

    def test_operator_moves_to_the_agent(self):
        self.fleet.first_node()
        self.one.add("a", "--daily", "02:00", "--", "true")
        self.one.run("secret", "set", "WORD", stdin="marker")
        for command in procedures()["Move to a key in ssh-agent"]:
            self.shell(command.replace("OLD", fleet.LOGIN).replace("~/.config/katydid/FLEET", self.fleet.keys))
        self.assertEqual(self.one.ask("show", "a")["definition"]["by"], "anna-ssh")
        self.assert_secret_arrives(self.one)

    def test_each_failure_is_named_and_changes_nothing(self):
        self.shell("cat .ssh/katydid.pub other.pub >both; ssh-add -c .ssh/katydid")
        for words, file in (("ssh-keygen -t ed25519", "other.pub"), ("is a private key", "other"), ("cannot be read", "none"),
                            ("several lines", "both"), ("refused to sign", self.public)):
            self.fails(words, "init", "--ssh-key", self.fleet.path(file))
        self.answer_prompts("echo yes")
        self.one.init("--ssh-key", self.public)
        self.one.start()
        self.fails("ssh-keygen -p", "key", "passwd")
        add = "add", "a", "--daily", "02:00", *fleet.USER, "--", "true"
        self.answer_prompts("echo no")
        self.fails("refused to sign", *add)
        self.shell("ssh-add -x")
        self.fails("is locked", *add)
        self.shell("ssh-add -X; ssh-add -d .ssh/katydid")
        self.fails("does not have the key " + self.shell("ssh-keygen -lf .ssh/katydid").split()[1], *add)
        os.unlink(self.socket)
        self.fails("does not answer", *add)
        del self.fleet.environment["SSH_AUTH_SOCK"]
        self.fails("SSH_AUTH_SOCK is not set", *add)
        self.fleet.environment["SUDO_USER"] = "nobody"
        self.fails("--preserve-env=SSH_AUTH_SOCK", *add)
        self.assertEqual(self.one.ask("jobs"), [])


class Passwd(fleet_case.FleetCase):
    def setUp(self):
        self.one = self.fleet.node("one")
        self.one.init()
        self.operator = pathlib.Path(self.fleet.keys, "operator.key")

    def passwd(self, old, new, *arguments, status=fleet.DONE):
        self.fleet.environment |= {"KATYDID_PASSPHRASE": old, "KATYDID_NEW_PASSPHRASE": new}
        return self.one.run("key", "passwd", *arguments, status=status).stderr

    def test_passphrase_is_set_changed_and_removed(self):
        plain = self.operator.read_text()
        self.assertIn("--remove", self.passwd("", "", status=fleet.FAILED))
        self.passwd("", "first")
        self.assertNotIn(plain.split()[-1], self.operator.read_text())
        self.passwd("first", "second")
        self.assertIn("wrong passphrase", self.passwd("first", "", "--remove", status=fleet.FAILED))
        self.passwd("second", "", "--remove")
        self.assertEqual(self.operator.read_text(), plain)

    @needs.root
    def test_passwd_follows_no_link_of_another_user(self):
        root, shared = pathlib.Path(self.fleet.keys, "root.key"), pathlib.Path(self.fleet.path("shared"))
        shared.mkdir()
        shared.chmod(0o1777)
        (shared / "link").symlink_to(root)
        os.lchown(shared / "link", 65534, 65534)
        self.fleet.environment["KATYDID_NEW_PASSPHRASE"] = "word"
        self.one.run("key", "passwd", str(shared / "link"), status=fleet.FAILED)
        self.assertNotIn("\nsealed ", root.read_text())
        os.mkfifo(shared / "pipe", 0o600)
        self.one.run("key", "passwd", str(shared / "pipe"), status=fleet.FAILED)

    @needs.program("strace")
    def test_target_of_a_link_is_replaced_durably(self):
        root, link = pathlib.Path(self.fleet.keys, "root.key"), self.fleet.path("link")
        os.symlink(root, link)
        self.fleet.environment["KATYDID_NEW_PASSPHRASE"] = "word"
        self.assertEqual(self.one.renames("key", "passwd", link), {str(root): True})
        self.assertIn("\nsealed ", root.read_text())

    @suite.slow
    @needs.mounts
    @released.may_join
    def test_cost_follows_the_memory_and_suits_the_previous_version(self):
        meminfo = pathlib.Path(self.fleet.path("meminfo"))
        self.one.start()
        self.one.prefix = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /proc/meminfo; exec "$@"', meminfo]
        for available_kib, cost in (100_000, (16, 8192)), (1_000_000, (8, 65536)):
            meminfo.write_text(f"MemAvailable: {available_kib} kB\n")
            self.passwd("word", "word")
            self.assertEqual(struct.unpack_from("<II", bytes.fromhex(self.operator.read_text().split()[-1])), cost)
        self.one.binary = released.binary(released.PREVIOUS)
        self.one.run("invite")


if __name__ == "__main__":
    fleet_case.main()
