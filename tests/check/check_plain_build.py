# check_plain_build.py - checks that the README's build compiles nothing from tests/, whose libraries it does not define.
import subprocess
import sys
import tempfile

import tree

tree.need("ninja")
with tempfile.TemporaryDirectory() as folder:
    subprocess.run(["cmake", "--preset", "release", "-DKATYDID_PAGE=OFF", "-B", folder],
                   cwd=tree.ROOT, check=True, stdout=subprocess.DEVNULL)
    inputs = subprocess.run(["ninja", "-C", folder, "-t", "inputs", "all"], check=True, capture_output=True, text=True).stdout.split()
if "katydid" not in inputs:
    sys.exit("the release preset does not build katydid")
sys.exit("\n".join(f"the release preset builds {name}" for name in inputs if name.startswith("tests/")) or None)
