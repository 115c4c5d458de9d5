# test_cron_compatibility.py - background processes and privilege gain, which cron permits, work only in jobs that opt in.
import os
import shutil

import fleet
import processes
import fleet_case
import needs

NEVER = ("--every", "3000d")


def read(path):
    if not os.path.exists(path):
        return ""
    with open(path, encoding="utf-8") as file:
        return file.read()


class CronCompatibility(fleet_case.FleetCase):
    def leave_behind(self, node, name, *options):
        """Runs a job that leaves three processes: in the run's process group, in a new session, and with an empty
        environment. Returns their pids."""
        path = self.fleet.path(name)
        line = "; ".join(f"{how} sh -c 'echo $$ >> {path}; exec sleep 600' > /dev/null 2>&1 & true"
                         for how in ("", "setsid", "env -i setsid"))
        node.add(name, *NEVER, *options, "--shell", f"touch {path}; {line}; until [ $(wc -l < {path}) = 3 ]; do sleep 0.02; done")
        node.run("run", name, "--wait")
        return [int(word) for word in read(path).split()]

    def test_background_processes_survive_only_if_job_opts_in(self):
        node = self.fleet.first_node()
        kept = self.leave_behind(node, "kept", "--background", "keep")
        kept += self.leave_behind(node, "limited", "--background", "keep", "--process-limit", "1000")
        node.run("restart")
        killed = self.leave_behind(node, "killed")
        fleet.wait_until(lambda: not any(map(processes.is_running, killed)), 30, "the plain job's background processes are gone")
        self.assertEqual([processes.is_running(pid) for pid in kept], [True] * 6)
        self.assertEqual([node.runs(name)[0]["reason_code"] for name in ("kept", "killed")], [None, "leftover_killed"])

    def test_run_names_the_detached_process_that_was_killed(self):
        node = self.fleet.first_node()
        for number, prefix in enumerate(("", "setsid", "env -i setsid")):
            node.add(f"job{number}", *NEVER, "--shell", f"{prefix} sleep 99 & until grep -qx sleep /proc/$!/comm; do :; done")
            node.run("run", f"job{number}", "--wait")
            self.assertEqual(node.runs(f"job{number}")[0]["reason_clauses"], [{"code": "leftover_killed", "process": "sleep"}])

    @needs.root
    def test_run_names_the_setuid_program_that_had_no_effect(self):
        node = self.fleet.first_node()
        program, script = shutil.copy("/bin/true", self.fleet.path("sendmail")), self.fleet.path("report")
        os.chown(program, 8, 8)
        os.chmod(program, 0o4755)
        with open(script, "w", encoding="utf-8") as file:
            file.write("#!/bin/sh\nif true; then date | LANG=C sendmail root; fi\n")
        os.chmod(script, 0o755)
        for number, (is_named, *command) in enumerate((
                (True, "--", program), (True, "--shell", "date|sendmail root"), (True, "--", script),
                (False, "--shell", "echo sendmail # ; sendmail"), (False, "--privileges", "gain", "--", program))):
            node.add(f"job{number}", *NEVER, "--env", f"PATH={self.fleet.folder}:/usr/bin:/bin", *command)
            node.run("run", f"job{number}", "--wait")
            self.assertEqual(node.runs(f"job{number}")[0]["reason_clauses"] or [],
                             [{"code": "set_id_ignored", "path": program}] * is_named, command)
        os.rename(program, helper := self.fleet.path("newuidmap"))
        shutil.copy("/bin/false", self.fleet.path("podman"))
        node.add("rootless", *NEVER, "--env", f"PATH={self.fleet.folder}", "--", "podman")
        node.run("run", "rootless", "--wait", status=fleet.FAILED)
        self.assertIn({"code": "set_id_ignored", "path": helper}, node.runs("rootless")[0]["reason_clauses"])

    def test_background_process_can_keep_writing_output(self):
        node = self.fleet.first_node()
        go, done = self.fleet.path("go"), self.fleet.path("done")
        node.add("talks", *NEVER, "--background", "keep", "--shell",
                 f"(until [ -e {go} ]; do sleep 0.05; done; seq 100000 && seq 100000 >&2 && echo all > {done}) & echo begun")
        node.run("run", "talks", "--wait")
        self.assertEqual(node.run("logs", "talks").stdout, "begun\n")
        node.agent.terminate()
        node.agent.wait()
        open(go, "w", encoding="utf-8").close()
        fleet.wait_until(lambda: read(done), 30, "the background process finishes writing after the agent exits")
        fleet.wait_until(lambda: fleet.DRAIN not in [processes.name_of(pid) for pid in processes.descendants_of(os.getpid())
                                                     if processes.is_running(pid)], 30, "the output reader has exited")

    @needs.root
    def test_privilege_gain_needs_both_job_and_node_to_allow_it(self):
        is_allowed = "NoNewPrivs:\t0" in read("/proc/self/status") and not os.statvfs(self.fleet.folder).f_flag & os.ST_NOSUID
        needs.that(is_allowed, "permission to run setuid programs")
        program, policy = shutil.copy("/usr/bin/id", self.fleet.path("id")), self.fleet.path("policy")
        os.chmod(program, 0o4755)
        open(policy, "w", encoding="utf-8").close()
        node = self.fleet.node("one")
        node.init()
        node.start("--policy", policy)
        for word in ("fixed", "gain"):
            node.run("add", word, *NEVER, "--user", "nobody", "--privileges", word, "--", program)
            node.run("run", word, "--wait")
            self.assertEqual("euid=0" in node.run("logs", word).stdout, word == "gain")
        with open(policy, "w", encoding="utf-8") as file:
            file.write("deny privileges gain\n")
        self.assertIn("denied by line 1", node.run("run", "gain", "--wait", status=None).stdout)
        node.run("run", "fixed", "--wait")


if __name__ == "__main__":
    fleet_case.main()
