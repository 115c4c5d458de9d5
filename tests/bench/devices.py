"""The cost per peer and per worker against the number of workers, in the simulator (tests/sim/random/worker_fleet.c).

The simulator is deterministic, so each size runs once. The baseline of each row is the smallest fleet. The plot is
written to build/devices.svg, and docs/design/devices.svg is a copy of it."""
import collections
import os
import subprocess

import scale

PROGRAM = os.path.join(os.path.dirname(scale.PROGRAM), "sim_worker_fleet")
SIZES = (10, 100, 1000, 10000)
PHASES = {"boot": "'#009e73' pointtype 5", "idle": "'#0072b2' pointtype 7", "job": "'#d55e00' pointtype 9",
          "churn": "'#cc79a7' pointtype 13"}
PANELS = (("worker", "traffic"), ("peer", "traffic"), ("peer", "CPU"),
          ("worker", "memory"), ("peer", "memory"), ("peer", "longest_step"))
UNITS = {**scale.UNITS, "longest_step": "ms"}


def simulate(size):
    """Returns the lines of one simulation, which fails unless every task is accounted for."""
    return subprocess.run([PROGRAM, str(size)], check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()


def plot(curves, path):
    script = ["set terminal svg size 1140,640 font 'sans-serif,13' background 'white'", f"set output '{path}'",
              "set multiplot layout 2,3", "set logscale x", "set grid", "set key top left Left reverse",
              "set xlabel 'workers'", f"set xrange [{SIZES[0] / 1.3}:{SIZES[-1] * 1.3}]", "set pointsize 0.6",
              "set lmargin 10", "set format y '%.10g'"]
    for role, quantity in PANELS:
        top = 2 * max(max(curves[phase, role, quantity]) for phase in PHASES)
        script += [f"unset logscale y; set yrange [0:{top}]" if role == "worker" else "set yrange [*:*]; set logscale y",
                   f"set title '{quantity.replace('_', ' ')} of a {role} ({UNITS[quantity]})'",
                   "plot " + ", ".join(f"'-' with linespoints linewidth 2 linecolor {style} title '{phase}'"
                                       for phase, style in PHASES.items())]
        for phase in PHASES:
            script += [f"{size} {value}" for size, value in zip(SIZES, curves[phase, role, quantity])] + ["e"]
    subprocess.run(["gnuplot"], input="\n".join(script + ["unset multiplot\n"]), check=True, text=True)


def measure(table, _rounds):
    curves = collections.defaultdict(list)
    for size in SIZES:
        for line in simulate(size):
            phase, role, quantity, value, *_ = line.split()
            if phase != "sim:":
                curves[phase, role, quantity].append(float(value))
    for (phase, role, quantity), values in curves.items():
        table.add(f"{SIZES[-1]:,} workers, {phase}: {quantity.replace('_', ' ')} of a {role}", values[-1], values[0],
                  UNITS[quantity], {"worker": "<= 1.2", "simulator": "<= 12,000 MB"}.get(role, ""))
    plot(curves, os.path.join(scale.ROOT, "build", "devices.svg"))
    table.remark(f"devices: bare is {SIZES[0]} workers; the plot is in build/devices.svg")
