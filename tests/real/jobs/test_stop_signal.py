# test_stop_signal.py - which processes of a run get the signal that asks it to stop.
import pathlib
import sys

import fleet
import fleet_case

# A worker with one task. Logs its own signal, then whether the task has got one too. SIGCONT ends the first round of signals.
WORKER = """import os, signal, sys
log = open(sys.argv[1], "a", buffering=1)
stops = {signal.SIGTERM, signal.SIGINT}
signal.pthread_sigmask(signal.SIG_BLOCK, stops | {signal.SIGCONT, signal.SIGUSR1})
task = os.fork()
if not task:
    print("started", file=log)
    signal.sigwait({signal.SIGUSR1})
    print("interrupted" if signal.sigpending() & stops else "finished", file=log)
    os._exit(0)
print(signal.sigwait(stops).name, file=log)
signal.sigwait({signal.SIGCONT})
os.kill(task, signal.SIGUSR1)
os.wait()
if signal.sigtimedwait(stops, 0.2):
    print("twice", file=log)
"""


class StopSignal(fleet_case.FleetCase):
    def write(self, name, text):
        path = pathlib.Path(self.fleet.path(name))
        path.write_text(text, encoding="ascii")
        path.chmod(0o755)
        return str(path)

    def test_a_program_gets_one_signal_and_stops_its_own_children(self):
        node = self.fleet.node("one")
        node.init()
        node.start()
        worker = self.write("worker", f"#!{sys.executable} -S\n{WORKER}")
        trap = self.write("trap", f"#!/bin/bash\ntrap 'sleep 0.1 && echo trap >> $1' TERM\n{worker} $1\n")
        relay = self.write("relay", f"#!/bin/sh\ntrap 'kill -INT $!; wait' TERM\n{worker} $1 &\nwait\n")
        jobs = {"plain": (["--", worker, "LOG"], "SIGTERM finished"),
                "shell": (["--shell", f"{worker} LOG; echo next >> LOG"], "SIGTERM finished"),
                "script": (["--script", trap, "--", "LOG"], "SIGTERM finished trap"),
                "nested": (["--shell", f"{trap} LOG; true"], "SIGTERM finished trap"),
                "orphan": (["--", "flock", worker, "flock", trap, trap, "LOG"], "SIGTERM finished trap"),
                "early-orphan": (["--shell", f"trap : TERM; flock LOG {worker} LOG; flock LOG true"], "SIGTERM finished"),
                "mixed": (["--kill-mode", "mixed", "--", relay, "LOG"], "SIGINT finished"),
                "all": (["--kill-mode", "control-group", "--", worker, "LOG"], "SIGTERM interrupted"),
                "signal": (["--kill-signal", "INT", "--shell", f"{worker} LOG; true"], "SIGINT finished")}
        for job, (words, expected) in jobs.items():
            with self.subTest(job):
                log = pathlib.Path(self.write(f"{job}.log", ""))
                node.add(job, "--grace", "20m", *(word.replace("LOG", str(log)) for word in words))
                node.run("run", job)
                fleet.wait_until(log.read_text, 30, f"{job} runs")
                node.run("cancel", job)
                fleet.wait_until(lambda: node.ended(job), 30, f"{job} has ended")
                self.assertEqual(log.read_text().split()[1:], expected.split())


if __name__ == "__main__":
    fleet_case.main()
