#!/bin/bash
# croniter combines day-of-month and weekday with OR, but with AND if the weekday is numbered (MON#2).
#
# `0 0 13 * MON` fires on every 13th and on every Monday, as crontab(5) specifies. `0 0 13 * MON#2` should likewise fire
# on every 13th and every second Monday, but fires only when the second Monday is a 13th: twice in 2026.
#
# Needs python3-venv and network access. Writes only to a temporary directory.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet --disable-pip-version-check croniter==8.0.0

"$folder/venv/bin/python" - <<'PYTHON'
import datetime
import importlib.metadata
import sys

import croniter

SEEN = {
    "0 0 13 * MON": ["Mon 2026-02-02", "Mon 2026-02-09", "Fri 2026-02-13", "Mon 2026-02-16"],
    "0 0 13 * MON#2": ["Mon 2026-04-13", "Mon 2026-07-13", "Mon 2027-09-13", "Mon 2027-12-13"],
}
print("croniter", importlib.metadata.version("croniter"))
is_as_seen = True
for expression, seen in SEEN.items():
    dates = croniter.croniter(expression, datetime.datetime(2026, 2, 1))
    found = [dates.get_next(datetime.datetime).strftime("%a %F") for _ in seen]
    print(f"{expression:16}{', '.join(found)}")
    is_as_seen &= found == seen
sys.exit(0 if is_as_seen else "croniter does otherwise now")
PYTHON
