# test_startup_errors.py - an agent that refuses to start prints a one-line reason and the command that fixes it.
import json
import os
import shutil
import socket

import fleet
import network
import processes
import fleet_case
import needs


class StartupErrors(fleet_case.FleetCase):
    def setUp(self):
        self.node = self.fleet.node("one")
        self.node.init()

    def refusal(self, *arguments, status=fleet.FAILED):
        """Runs a command that must fail and returns its one-line error."""
        answer = self.node.run(*arguments, status=status)
        lines = answer.stderr.splitlines()
        self.assertEqual(len(lines), 1, answer.stderr)
        self.assertTrue(lines[0].startswith(("katydid: ", "error: ")), lines[0])
        self.assertEqual(answer.stdout, "")
        return lines[0]

    def listening(self):
        return "agent", "--listen", f"{self.node.address}:{network.PORT}"

    def test_two_agents_do_not_share_a_directory(self):
        self.node.start()
        output = self.refusal(*self.listening())
        self.assertIn(self.node.directory, output)
        self.assertIn(str(self.node.runner), output)
        self.node.status()  # the first agent is unaffected

    def test_a_port_that_is_taken_is_named(self):
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            with socket.socket(socket.AF_INET, kind) as other:
                if kind == socket.SOCK_STREAM:  # ignore TIME_WAIT sockets left by an earlier test
                    other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                other.bind((self.node.address, network.PORT))
                if kind == socket.SOCK_STREAM:
                    other.listen()
                answer = self.node.run(*self.listening(), status=fleet.FAILED)
                self.assertIn(f"{self.node.address}:{network.PORT}", answer.stderr)
        self.node.start()

    def test_a_directory_open_to_others_is_refused(self):
        for path, mode in (("", 0o777), ("runner", 0o755), ("net", 0o755)):
            folder = os.path.join(self.node.directory, path)
            before = os.stat(folder).st_mode & 0o7777
            os.chmod(folder, mode)
            output = self.refusal(*self.listening())
            self.assertIn("chmod", output)
            os.chmod(folder, before)
        self.node.start()

    @needs.root
    def test_directory_owned_by_another_user_is_refused(self):
        for path in ("", "runner"):
            folder = os.path.join(self.node.directory, path)
            os.chown(folder, 65534, 65534)
            self.assertIn("chown", self.refusal(*self.listening()))
            os.chown(folder, 0, 0)
        self.node.start()

    def test_a_link_in_place_of_a_folder_is_refused(self):
        folder = os.path.join(self.node.directory, "runner")
        os.rename(folder, folder + ".away")
        os.symlink(folder + ".away", folder)
        self.refusal(*self.listening())

    def test_agent_refuses_an_uninitialized_directory(self):
        answer = self.fleet.node("nowhere").run(*self.listening(), status=None)
        self.assertIn(answer.returncode, (fleet.FAILED, fleet.NO_AGENT))
        self.assertIn("katydid init", answer.stderr)

    def test_a_second_fleet_is_not_made_over_the_first(self):
        output = self.refusal("init", "--name", "again")
        self.assertIn(self.node.directory, output)
        self.node.start()
        self.assertEqual(self.node.ask("members")["items"][0]["name"], "one")

    def test_keys_that_others_can_read_are_refused(self):
        self.node.start()
        key = os.path.join(self.fleet.keys, "operator.key")
        os.chmod(key, 0o644)
        output = self.refusal("add", "x", "--every", "1h", *fleet.USER, "--", "true")
        self.assertIn("chmod", output)
        os.chmod(key, 0o600)
        self.node.add("x", "--every", "1h", "--", "true")

    def test_missing_keys_error_says_where_to_run_the_command(self):
        self.node.start()
        shutil.move(self.fleet.keys, self.fleet.keys + ".away")
        output = self.refusal("add", "x", "--every", "1h", *fleet.USER, "--", "true")
        self.assertIn("--operator", output)
        shutil.move(self.fleet.keys + ".away", self.fleet.keys)

    def test_uninitialized_directory_error_suggests_a_command(self):
        os.remove(os.path.join(self.node.directory, "runner", "pin"))
        output = self.refusal(*self.listening())
        for words in ("no node is set up here", "katydid init", "katydid join"):
            self.assertIn(words, output)

    def test_leave_warns_when_no_peer_acknowledges(self):
        self.node.start()
        two = self.fleet.join("two", self.node)
        self.node.kill()
        two.run("add", "lost", "--every", "1h", *fleet.USER, "--", "true")
        output = two.run("leave", "--erase", status=fleet.PARTIAL).stderr
        self.assertTrue(os.path.exists(f"{two.directory}/net/katydid.db"))
        self.assertIn("may not have reached any peer", output)
        self.assertIn("katydid expel two", output)

    def test_a_new_identity_does_not_erase_the_only_copy(self):
        self.node.start()
        two = self.fleet.join("two", self.node)
        token = self.node.run("invite").stdout
        self.node.kill()
        two.run("add", "lost", "--every", "1h", *fleet.USER, "--", "true")
        join = ("join", "--new-identity", "--name", "three", "-")
        self.assertIn("is kept", two.run(*join, stdin=token, status=fleet.FAILED).stderr)
        self.assertTrue(os.path.exists(f"{two.directory}/net/katydid.db"))
        self.node.start()
        two.run(*join, stdin=token)

    def test_a_node_that_left_is_not_started_again(self):
        self.node.start()
        two = self.fleet.join("two", self.node)
        two.run("leave")
        fleet.wait_until(lambda: {row["name"]: row["state"] for row in self.node.ask("members")["items"]}["two"] == "left",
                         20, "the other nodes are up to date")
        for again in (("agent", "--listen", f"{two.address}:{network.PORT}"), ("init",), ("leave",)):
            self.assertIn("--erase", two.run(*again, status=fleet.FAILED).stderr)
        self.assertTrue(two.ask("leave", "--erase")["erased"])
        self.assertFalse(os.path.exists(two.directory))
        self.node.kill()
        self.node.start()
        self.assertEqual({row["name"]: row["state"] for row in self.node.ask("members")["items"]}["two"], "left")
        self.assertTrue(json.loads(self.node.run("--json", "runs").stdout)["complete"])

    def test_a_refused_agent_leaves_nothing_running(self):
        self.node.start()
        before = set(processes.descendants_of(os.getpid()))
        self.refusal(*self.listening())
        self.assertEqual(set(processes.descendants_of(os.getpid())), before)


if __name__ == "__main__":
    fleet_case.main()
