# test_bare.py - on minimal systems such as containers and small devices, katydid works or prints a one-line error.
#
# Each command gets its own mount namespace, in which / is read-only and /etc and the zoneinfo directory are empty.
import os
import signal

import fleet
import processes
import fleet_case
import needs
import suite

NOBODY = "54321"  # a uid with no passwd entry
STRIP = """set -e
mount --bind "$1" "$1"
mount -o remount,bind,ro /
mount --bind "$1/etc" /etc
mount -t tmpfs -o ro none /usr/share/zoneinfo
exec 9<"$2" # the way to the program may be closed to others
shift 2
exec "$@"
"""
NO_CAPABILITIES = ["setpriv", "--bounding-set=-all", "--inh-caps=-all", "--no-new-privs"]
AS_NOBODY = [*NO_CAPABILITIES, f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
AS_FIRST_PROCESS = ["unshare", "--pid", "--kill-child", "--mount-proc"]


@needs.mounts
class MinimalSystem(fleet_case.FleetCase):
    def bare_node(self, rights, passwd=""):
        os.mkdir(self.fleet.path("etc"))
        with open(self.fleet.path("etc/passwd"), "w", encoding="ascii") as file:
            file.write(passwd)
        node = self.fleet.node("one")
        node.prefix = ["unshare", "--mount", "sh", "-c", STRIP, "sh", self.fleet.folder, fleet.BINARY, *rights,
                       "/proc/self/fd/9"]
        node.command = lambda *words: [*node.prefix, "--dir", node.directory, *words]
        return node

    def allow_unnamed_user(self):
        os.chown(self.fleet.folder, int(NOBODY), int(NOBODY))

    def output_of(self, node, name, line, *user):
        node.run("add", name, "--at", "in 5h", *user, "--shell", line)
        node.run("run", name, "--wait")
        return node.run("logs", name).stdout

    def test_agent_runs_as_pid_1_with_an_unnamed_uid(self):
        self.allow_unnamed_user()
        node = self.bare_node(AS_NOBODY)
        node.init()
        plain, node.prefix = node.prefix, [*AS_FIRST_PROCESS, *node.prefix]
        node.start(wait=False)
        node.prefix = plain
        node.wait_ready()
        (first,) = processes.children_of(node.runner)
        self.assertEqual(self.output_of(node, "who", "(true &); id -u; cut -d ' ' -f 4 /proc/$PPID/stat"), f"{NOBODY}\n1\n")
        fleet.wait_until(lambda: all(map(processes.is_running, processes.descendants_of(first))), 30, "the orphan is reaped")
        node.run("add", "other", "--at", "in 5h", "--user", "54322", "--", "true")
        self.assertEqual(node.ask("run", "other", "--wait", status=None)["outcome"], "denied")
        refusal = node.run("add", "far", "--cron", "0 3 * * *", "--zone", "Europe/Berlin", "--", "true", status=None)
        self.assertRegex(refusal.stderr, r"\A.*tzdata.*\n\Z")
        processes.send(first, signal.SIGTERM)
        self.assertEqual(node.agent.wait(30 * fleet.PATIENCE), 0)

    def test_root_without_capabilities_or_passwd_entry_runs_only_root_jobs(self):
        node = self.bare_node(NO_CAPABILITIES, "katydid:x:999:999::/:/bin/false\nanna:x:1000:1000::/:/bin/sh\n")
        node.init()
        node.start()
        self.assertEqual(self.output_of(node, "who", "id -u", "--user", "root"), "0\n")
        # Root must have a single name, so that a policy that forbids root cannot be bypassed
        for user in ("anna", "0"):
            node.run("add", f"as{user}", "--at", "in 5h", "--user", user, "--", "true")
            self.assertEqual(node.ask("run", f"as{user}", "--wait", status=None)["outcome"], "failed")

    def test_missing_home_directory_error_suggests_a_fix(self):
        node = self.bare_node(AS_NOBODY)
        self.fleet.environment = {name: value for name, value in self.fleet.environment.items()
                                  if name not in ("HOME", "KATYDID_KEYS")}
        node.command = lambda *words: [*node.prefix, *words]
        self.assertRegex(node.run("init", status=fleet.FAILED).stderr, r"\A.*--dir.*\n\Z")
        self.allow_unnamed_user()
        self.assertRegex(node.run("init", "--dir", node.directory, status=fleet.FAILED).stderr, r"\A.*--keys.*\n\Z")
        node.run("init", "--dir", node.directory, "--keys", self.fleet.keys)

    @suite.full_size  # sanitizers need more memory
    def test_agent_survives_a_job_that_exhausts_64_mb(self):
        folder, limit = next(((top, name) for top, name in (("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
                                                            ("/sys/fs/cgroup", "memory.max"))
                              if os.path.exists(f"{top}/cgroup.procs")), (None, None))
        needs.that(folder, "a writable cgroup")
        cgroup = f"{folder}/katydid-real-{os.getpid()}"
        os.mkdir(cgroup)
        self.addCleanup(os.rmdir, cgroup)
        self.addCleanup(processes.end_descendants)
        with open(f"{cgroup}/{limit}", "w", encoding="ascii") as file:
            file.write(str(64 << 20))
        node = self.fleet.node("one")
        node.prefix = ["sh", "-c", 'echo 0 > "$0" && exec "$@"', f"{cgroup}/cgroup.procs"]
        node.init()
        node.start()
        network_process = node.network_process()
        node.add("greedy", "--at", "in 5h", "--shell", "head -c 200M /dev/zero | tail")
        self.assertEqual(node.ask("run", "greedy", "--wait", status=None)["outcome"], "failed")
        self.assertEqual(self.output_of(node, "modest", "echo well", *fleet.USER), "well\n")
        self.assertEqual(node.network_process(), network_process)


if __name__ == "__main__":
    fleet_case.main()
