# faulty_program.py - files that `katydid upgrade` takes for katydid programs, but that cannot run an agent.
from pathlib import Path

MARK = b"KATYDID_REHEARSAL"
EXITS = Path("/bin/true").read_bytes() + MARK
DAMAGED = b"\x7fELF" + MARK
