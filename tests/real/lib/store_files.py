"""Reads the store of a running node from a copy of its files, because the agent locks its database."""
import contextlib
import glob
import os
import shutil
import sqlite3
import struct
import tempfile

SECTOR_SIZE = 512
LEDGER, SEGMENT, EVENT_LOG, META = 2, 3, 4, 5  # enum effect_write_kind
# The fields of an entry (node/io/store/redo_entry.c): a size in bytes, or None for a field that starts with its size.
FIELDS = {EVENT_LOG: (None, 56, None), META: (None, None)}
RECORD_FIELDS = (41, None)


def logged_ids(log):
    """Yields the ids of the ledger records in a redo log, including old frames that the database has absorbed."""
    for start in range(0, len(log), SECTOR_SIZE):
        _, offset, size = struct.unpack_from("<QII", log, start)
        at = start + 16
        while offset == start and at < start + 16 + size:
            kind, at = log[at], at + 1
            if kind in (LEDGER, SEGMENT):
                yield log[at:at + 32]
            for field in FIELDS.get(kind, RECORD_FIELDS):
                at += field or 4 + int.from_bytes(log[at:at + 4], "little")


def ledger_ids(node):
    """Returns two sets of ledger record ids: those in the database, and those only in the redo log. Raises
    sqlite3.DatabaseError if a write tore the copy."""
    with tempfile.TemporaryDirectory() as copy:
        for path in glob.glob(os.path.join(node.directory, "net", "katydid.db*")):
            shutil.copy(path, copy)
        with contextlib.closing(sqlite3.connect(os.path.join(copy, "katydid.db"))) as database:
            committed = frozenset(row[0] for row in database.execute("SELECT id FROM ledger"))
        with open(os.path.join(copy, "katydid.db-redo"), "rb") as file:
            return committed, frozenset(logged_ids(file.read())) - committed
