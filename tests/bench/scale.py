"""The cost per node against the size of the fleet, in the simulator (tests/sim/random/fleet_cost.c).

The simulator is deterministic, so each size runs once. The baseline of each row is the smallest fleet. The plot is
written to build/scale.png, and docs/design/scale.png is a copy of it."""
import collections
import os
import resource
import subprocess

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PROGRAM = os.path.join(os.path.dirname(os.environ["KATYDID_BINARY"]), "tests", "sim", "sim_fleet_cost")
SIZES = (10, 30, 100, 300, 1000)
UNITS = {"traffic": "B/s", "memory": "MB", "CPU": "ms/s"}
COLOURS = {"idle": "#0072b2", "jobs": "#d55e00"}
NODES = {"median": "dashtype 1 pointtype 7", "busiest": "dashtype 2 pointtype 6"}


def simulate():
    """Returns {(quantity, phase, node): [one value per size]}."""
    curves = collections.defaultdict(list)
    for size in SIZES:
        output = subprocess.run([PROGRAM, str(size)], check=True, stdout=subprocess.PIPE, text=True).stdout
        for line in output.splitlines():
            print(f"{size} nodes: {line}", flush=True)
            phase, quantity, *values = line.split()
            for node, value in zip(NODES, values):
                curves[quantity, phase, node].append(float(value))
    return curves


def plot(curves, path):
    script = ["set terminal pngcairo size 1260,440 font 'sans,11'", f"set output '{path}'", "set multiplot layout 1,3",
              "set logscale xy", "set grid", "set key top left Left reverse", "set xlabel 'nodes'", "set format y '%g'",
              f"set xtics {SIZES}", f"set xrange [{SIZES[0] / 1.2}:{SIZES[-1] * 1.2}]"]
    for quantity, unit in UNITS.items():
        lines = [(phase, node) for phase in COLOURS for node in NODES]
        script += [f"set title '{quantity} per node ({unit})'",
                   "plot " + ", ".join(f"'-' with linespoints linewidth 2 linecolor '{COLOURS[phase]}' {NODES[node]} "
                                       f"title '{phase}, {node}'" for phase, node in lines)]
        for phase, node in lines:
            script += [f"{size} {value}" for size, value in zip(SIZES, curves[quantity, phase, node])] + ["e"]
    subprocess.run(["gnuplot"], input="\n".join(script + ["unset multiplot\n"]), check=True, text=True)


def measure(table, _rounds):
    curves = simulate()
    for (quantity, phase, node), values in curves.items():
        table.add(f"{SIZES[-1]} nodes, {phase}: {quantity} of the {node} node", values[-1], values[0], UNITS[quantity],
                  f"bare is {SIZES[0]} nodes")
    plot(curves, os.path.join(ROOT, "build", "scale.png"))
    peak_gb = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss * 1024 / 1e9
    table.remark(f"scale: the plot is in build/scale.png; the largest simulation took {peak_gb:.1f} GB")


def measure_thousand(table, _rounds):
    before_s = os.times().children_user
    process = subprocess.run([os.path.join(os.path.dirname(PROGRAM), "scenario_hundreds"), "1000", "extra_*"], check=False)
    table.add("scenarios on 1,000 simulated peers: CPU", os.times().children_user - before_s, None, "s")
    table.remark(f"thousand: the scenarios {'FAILED' if process.returncode else 'passed'}")
