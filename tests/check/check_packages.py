# check_packages.py - apt can install all of tools/packages together on a system that has nothing yet.
# A developer's machine gets the sections one by one, and so does not show that two of them conflict.
import os
import pathlib
import re
import subprocess

import tree


def apt(program, *words):
    """Runs a program of apt as if no package were installed."""
    empty_system = ("-o", "Dir::State::status=/dev/null", "-o", "Dir::Cache::pkgcache=")
    return subprocess.run([program, *empty_system, *words], env={**os.environ, "LC_ALL": "C"}, capture_output=True, text=True, check=False)


tree.need("apt-get")
known = set(re.findall(r"^Package: (\S+)", apt("apt-cache", "dumpavail").stdout, re.M))
if not known:
    tree.skip("needs apt's package lists")
packages = set()
for line in pathlib.Path(tree.ROOT, "tools/packages").read_text(encoding="utf-8").splitlines():
    if row := re.match(r"([a-z]\S*)(?: (or|c23|unpacked|kernel) ?(\S*))?", line):
        name, how, other = row.groups()
        if how in (None, "or", "c23"):
            packages.add(other if how and name not in known else name)
answer = apt("apt-get", "install", "--simulate", "--no-install-recommends", *sorted(packages))
tree.end("packages", [answer.stdout[-1000:] + answer.stderr] if answer.returncode else [], len(packages))
