"""Reads and changes the store of a node. A running node is read from a copy of its files, because the agent locks them."""
import contextlib
import glob
import os
import shutil
import sqlite3
import struct
import tempfile

SECTOR_SIZE, PAGE_SIZE = 512, 1024
PAYLOAD_AT, PART_SIZE = 10, 494  # of a sector (node/io/store/redo_log.h)
LEDGER, SEGMENT, EVENT_LOG, META = 2, 3, 4, 5  # enum effect_write_kind
TIME = 255  # begins each batch
# The fields of an entry (node/io/store/redo_entry.c): a size in bytes, or None for a field that starts with its size.
FIELDS = {EVENT_LOG: (None, 56, None), META: (None, None), TIME: (8,)}
RECORD_FIELDS = (41, None)


def logged_ids(log):
    """Yields the ids of the ledger records in a redo log, including old frames that the database has absorbed."""
    for start in range(0, len(log), SECTOR_SIZE):
        size, at = int.from_bytes(log[start + 6:start + 9], "little"), 0
        sectors = [log[start + i * SECTOR_SIZE:start + (i + 1) * SECTOR_SIZE] for i in range(-(-size // PART_SIZE))]
        if any(sector[:PAYLOAD_AT] != log[start:start + 9] + bytes([i]) for i, sector in enumerate(sectors)):
            continue
        frame = b"".join(sector[PAYLOAD_AT:PAYLOAD_AT + PART_SIZE] for sector in sectors)
        while at < size:
            kind, at = frame[at], at + 1
            if kind in (LEDGER, SEGMENT):
                yield frame[at:at + 32]
            for field in FIELDS.get(kind, RECORD_FIELDS):
                at += field or 4 + int.from_bytes(frame[at:at + 4], "little")


def set_checksums(node):
    """Makes a stopped node accept what Python's SQLite wrote to its database (node/io/store/block_checksum.h)."""
    with open(os.path.join(node.directory, "net", "katydid.db"), "r+b") as file:
        data = bytearray(file.read())
        for end in range(PAGE_SIZE, len(data) + 1, PAGE_SIZE) if data[20] else ():  # 1.0.0 reserves no bytes
            low, high = end // PAGE_SIZE - 1, 1
            for first, second in struct.iter_unpack("<II", data[end - PAGE_SIZE:end - 8]):
                low += first + high
                high += second + low
            struct.pack_into("<II", data, end - 8, low % 2**32, high % 2**32)
        file.seek(0)
        file.write(data)


def execute(node, sql):
    """Runs one statement on the database of a stopped node, and returns its rows."""
    with contextlib.closing(sqlite3.connect(os.path.join(node.directory, "net", "katydid.db"))) as database, database:
        rows = database.execute(sql).fetchall()
    set_checksums(node)
    return rows


@contextlib.contextmanager
def copy_of(node):
    """Yields a folder with a copy of the store's files, and a connection to that database."""
    with tempfile.TemporaryDirectory() as copy:
        for path in glob.glob(os.path.join(node.directory, "net", "katydid.db*")):
            shutil.copy(path, copy)
        with contextlib.closing(sqlite3.connect(os.path.join(copy, "katydid.db"))) as database:
            yield copy, database


def query(node, sql):
    """Returns the rows of a query on the database of a running node, or none if a write tore the copy."""
    with copy_of(node) as (_, database), contextlib.suppress(sqlite3.DatabaseError):
        return database.execute(sql).fetchall()
    return []


def ledger_ids(node):
    """Returns two sets of ledger record ids: those in the database, and those only in the redo log. Raises
    sqlite3.DatabaseError if a write tore the copy."""
    with copy_of(node) as (copy, database):
        committed = frozenset(row[0] for row in database.execute("SELECT id FROM ledger"))
        with open(os.path.join(copy, "katydid.db-redo"), "rb") as file:
            return committed, frozenset(logged_ids(file.read())) - committed
