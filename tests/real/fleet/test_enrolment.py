# test_enrolment.py - tokens that several peers accept, and images whose copies join at their first boot.
import glob
import itertools
import os
import pathlib
import re
import shutil
import subprocess

import fleet
import fleet_case
import guide
import needs
import network
import processes
import released
import suite

# The image is an overlay of this host, without /proc, /run or a network. Its data directory is copied to $1.
BUILD = """set -e
mount -t tmpfs tmpfs "$0"; cd "$0"; mkdir upper work root; IMAGE=$0/root
mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root || exit 77
mount --rbind /dev root/dev
rm -rf root/var/lib/katydid root/etc/systemd/system/katydid.service root/run/systemd
install "$2" root/usr/local/bin/katydid
mkdir root/proc/self; printf "ASAN_OPTIONS=%s:detect_leaks=0\\0" "$ASAN_OPTIONS" > root/proc/self/environ  # LeakSanitizer needs a real /proc
cat > token
{}
test -L root/etc/systemd/system/multi-user.target.wants/katydid.service
cp -a root/var/lib/katydid "$1"
"""
SERIAL = """mount -t tmpfs tmpfs /sys; mkdir -p /sys/class/dmi/id; echo "$0" > /sys/class/dmi/id/product_serial; exec "$@" """


def names(node, state=None):
    return sorted(row["name"] for row in node.ask("members", status=None)["items"] if state in (None, row["state"]))


class AgentOption(fleet_case.FleetCase):
    def test_the_agent_waits_for_its_token_and_joins_once(self):
        one, two, token = self.fleet.first_node("one"), self.fleet.node("two"), pathlib.Path(self.fleet.path("token"))
        for options in ("--name", "two"), ("--join", "-"), ("--join", str(token), "--name", "a b"):
            two.run("agent", *options, status=fleet.USAGE)
        two.agent_options = ["--join", str(token), "--name", "two"]
        two.start(wait=False)
        fleet.wait_until(lambda: "token: No such file" in two.log_text(), 60, "the log says why the agent waits")
        token.write_text(one.run("invite").stdout, encoding="ascii")
        two.wait_ready()
        two.run("restart")
        two.stop()
        token.unlink()
        two.start()
        fleet.wait_until(lambda: names(one, "alive") == ["one", "two"], 60, "both are online")


class Peers(fleet_case.FleetCase):
    network_kind = network.Namespaces

    def setUp(self):
        self.a = self.fleet.first_node("a")
        self.b = self.fleet.join("b", self.a)
        fleet.wait_until(lambda: names(self.a, "alive") == ["a", "b"], 60, "a sees b")

    def await_left(self, node, *counts):
        fleet.wait_until(lambda: sorted(row["uses_left"] for row in node.ask("invite", "--list")) == list(counts), 60,
                         f"{node} lists tokens with {counts} uses left")

    def join(self, name, token, *options, status=fleet.DONE):
        return self.fleet.node(name).run("join", "-", "--name", name, *options, stdin=token, status=status).stderr


class Tokens(Peers):
    def test_uses_count_across_peers_and_a_single_use_stays_with_one(self):
        single, token = (self.a.run("invite", "--worker", "--uses", uses).stdout for uses in "12")
        self.join("w1", token)
        self.await_left(self.b, 1, 1)
        self.assertIn("1 of 2", self.b.run("invite", "--list").stdout)
        self.a.stop()
        self.join("w2", token)
        self.assertIn("already used by w2", self.join("w3", token, status=fleet.FAILED))
        self.assertIn("no valid invite", self.join("w3", single, "--at", self.b.address, status=fleet.FAILED))

    def test_only_a_single_use_token_for_a_peer_takes_the_name_of_an_offline_peer(self):
        self.b.kill()
        fleet.wait_until(lambda: names(self.a, "dead") == ["b"], 90, "b is dead")
        for options, status in (("--worker",), fleet.FAILED), (("--uses", "2"), fleet.FAILED), ((), fleet.DONE):
            self.fleet.node("new").run("join", "-", "--name", "b", stdin=self.a.run("invite", *options).stdout, status=status)

    def test_the_same_holds_for_the_name_of_a_peer_that_has_left(self):
        self.b.run("leave")
        fleet.wait_until(lambda: names(self.a, "left") == ["b"], 60, "b has left")
        for options, status in (("--worker",), fleet.FAILED), (("--uses", "2"), fleet.FAILED), ((), fleet.DONE):
            self.fleet.node("new").run("join", "-", "--name", "b", stdin=self.a.run("invite", *options).stdout, status=status)

    def test_surplus_after_a_partition_is_reported_and_revocation_covers_all_peers(self):
        token, unused = (self.a.run("invite", "--worker", "--uses", uses).stdout for uses in "25")
        self.await_left(self.b, 2, 5)
        self.b.stop()
        self.join("w1", token)
        self.join("w2", token)
        self.a.stop()
        self.b.start()
        self.join("w3", token)
        self.a.start()

        def reports():
            return str(self.a.status()["problems"]).count("more nodes than a token allows, last w3")
        fleet.wait_until(lambda: reports() == 1, 60, "status reports the surplus")
        self.a.run("invite", "--revoke")
        self.assertEqual((reports(), names(self.a)), (0, ["a", "b", "w1", "w2", "w3"]))
        self.await_left(self.b)
        self.assertIn("revoked", self.join("w4", unused, "--at", self.b.address, status=fleet.FAILED))

    @suite.nightly
    @released.may_join
    def test_version_1_0_uses_the_token_and_accepts_its_nodes_but_admits_none(self):
        binary = released.binary("1.0.0")
        old = self.fleet.join("old", self.a, binary=binary)
        self.fleet.join("worker", self.a, "--worker", start=False)
        self.fleet.join("tenant", self.a, "--operator", self.a.operator("tenant", "--action", "invite"), start=False)
        invited = self.a.run("invite", "--uses", "3")
        self.assertIn("peers that accept it: a, b\n", invited.stderr)
        self.fleet.node("old2").binary = binary
        self.join("old2", invited.stdout)
        self.await_left(self.b, 2)
        self.join("new", invited.stdout, "--at", self.b.address)
        fleet.wait_until(lambda: "new" in names(old), 60, "1.0 accepts the admission by b")
        self.join("new2", old.run("invite", "--uses", "2").stdout)


@needs.file("/lib/systemd/systemd")
class Images(Peers):
    def setUp(self):
        super().setUp()
        invite, install = guide.commands_of("docs/guides/recipes.md", "One image for all devices")
        guide.run_line(invite, self.a, self.fleet.folder)
        self.token = pathlib.Path(self.fleet.path("token")).read_text().strip()
        self.image = self.fleet.path("image")
        os.mkdir(self.fleet.path("layers"))
        built = subprocess.run(["unshare", "--mount", "--net", "sh", "-c", BUILD.format(install), self.fleet.path("layers"), self.image,
                                fleet.BINARY], input=self.token, capture_output=True, text=True, timeout=120, check=False,
                               env={**self.fleet.environment, "PATH": "/usr/local/bin:/usr/sbin:/usr/bin"})
        needs.that(built.returncode != 77, "overlay mounts")
        self.assertEqual(built.returncode, 0, built.stderr)
        self.assertEqual(sorted(glob.glob("**", root_dir=self.image, recursive=True)), ["lock", "net", "runner", "runner/enrolment", "waiting"])
        self.await_left(self.b, 500)

    def device(self, host, serial):
        node = self.fleet.node(host)
        shutil.copytree(self.image, node.directory)
        node.prefix = [*node.prefix, "sh", "-c", SERIAL, serial]
        return node

    def assert_token_is_erased(self, node):
        self.assertEqual(subprocess.run(["grep", "-rlF", self.token, node.directory, node.log], capture_output=True, check=False).stdout, b"")

    def test_copies_wait_for_a_peer_and_get_distinct_names(self):
        script = pathlib.Path(self.fleet.path("install"))
        script.write_text(f"touch {self.fleet.folder}/ran-$KATYDID_NODE")
        self.a.add("app", "--ensure", "--workers", "--where", "role=kiosk", "--attach", str(script), "--", "sh", "install")
        fleet.wait_until(lambda: self.b.run("show", "app", status=None).returncode == fleet.DONE, 60, "b has the job")
        self.a.stop()
        self.b.stop()
        devices = [self.device(f"d{i}", serial) for i, serial in enumerate(("SN 42", "SN 42", "Default string"))]
        for node in devices:
            node.start(wait=False)
        fleet.wait_each(devices, lambda node: re.search("waiting to join.*refused", node.run("status", status=fleet.NO_AGENT).stderr),
                        60, "status says why")
        self.assertRegex(devices[0].log_text(), "waiting to join.*refused")
        self.a.start()
        for node in devices:
            node.wait_ready()
            self.assert_token_is_erased(node)
        self.assertEqual(sorted(re.sub("[0-9a-f]{8}", "ID", name) for name in names(self.a)),
                         ["a", "b", "kiosk-ID", "kiosk-SN42", "kiosk-SN42-ID"])
        self.a.stop()
        self.b.start()  # has not heard of these names
        self.device("late", "SN 42").start()
        self.a.start()
        fleet.wait_until(lambda: len(glob.glob(self.fleet.path("ran-kiosk-*"))) == 4, 120, "the job ran under four names")

    @needs.hooks
    def test_a_wrong_clock_does_not_matter(self):
        for years in -50, 3:
            node = self.device(f"d{years}", str(years))
            node.environment["KATYDID_CLOCK_OFFSET_MS"] = str(years * 365 * 86400 * 1000)
            node.start()
        fleet.wait_until(lambda: names(self.a, "alive") == ["a", "b", "kiosk-3", "kiosk-50"], 60, "both are online")

    @needs.program("strace")
    def test_kills_throughout_the_join_cost_one_use(self):
        node = self.device("device", "7")
        for count in itertools.count(1):
            agent = subprocess.Popen(["strace", "-f", "-e", "trace=fsync", "-e", f"inject=fsync:signal=KILL:when={count}",
                                      *node.command("agent")], stderr=subprocess.PIPE, text=True, env=self.fleet.environment,
                                     start_new_session=True, preexec_fn=processes.die_with_the_test)
            next(line for line in agent.stderr if "SIGKILL" in line or "joined fleet" in line)
            os.killpg(agent.pid, 9)
            agent.communicate()
            if os.path.exists(f"{node.directory}/runner/pin"):
                break
        self.report("kills", count)
        self.assertGreater(count, 5)
        node.start()
        fleet.wait_until(lambda: names(self.a, "alive") == ["a", "b", "kiosk-7"], 60, "the device is online")
        self.await_left(self.a, 499)
        self.assert_token_is_erased(node)


if __name__ == "__main__":
    fleet_case.main()
