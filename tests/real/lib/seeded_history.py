# seeded_history.py - writes weeks of synthetic run history directly into the database of a stopped node.
#
# The records are unsigned, so they are only usable for queries that this node answers from its own disk.
import hashlib
import os
import sqlite3
import struct

import store_files
from control import field

RESULT, SKIP = 0x42, 0x43  # proto/record/signed_envelope.h
MISSED, FAILED, OK = 3, 8, 9  # proto/record/ledger_records.h


class Past:
    def __init__(self, node):
        self.node = node
        self.store = sqlite3.connect(os.path.join(node.directory, "net", "katydid.db"))

    def close(self):
        self.store.commit()
        self.store.close()
        store_files.set_checksums(self.node)

    def add(self, kind, signer, message, **columns):
        body = field(1, field(1, field(1, columns["job"].encode()) + field(2, 1) + field(3, 1) + field(6, columns["first"])) + message)
        envelope = bytes([kind, 1]) + bytes.fromhex(signer) + bytes(64) + struct.pack("<I", len(body)) + body
        row = self.store.execute("INSERT INTO ledger (id, kind, envelope) VALUES (?, ?, ?)",
                                 (hashlib.sha256(envelope).digest(), kind, envelope)).lastrowid
        self.store.execute("INSERT INTO item VALUES (:row, 0, :kind, :job, 1, 1, 0, x'', NULL, :first, :last, :count, :step, "
                           ":run, :status, :last, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL)",
                           {"row": row, "kind": kind, **columns})

    def ran(self, signer, job, dues, status=OK, times_ms=(5, 100)):
        """Adds one result for a range of due times. `times_ms` is the (start delay, duration) of each run."""
        (late_ms, took_ms), run = times_ms, hashlib.sha256(f"{signer} {job} {dues[0]}".encode()).digest()[:16]
        message = (field(2, run) + field(3, 1) + field(4, status) + field(6, dues[0] + late_ms) + field(7, dues[0] + late_ms + took_ms)
                   + field(8, 0 if status == OK else 2) + field(12, len(dues)) + field(14, 1) + field(15, bytes([1] * 32)))
        if len(dues) > 1:
            message += field(13, dues.step) + (field(16, late_ms) + field(17, took_ms)) * (len(dues) - 1)
        self.add(RESULT, signer, message, job=job, first=dues[0], last=dues[-1], count=len(dues),
                 step=dues.step if len(dues) > 1 else 0, run=run, status=status)

    def missed(self, signer, job, dues):
        message = field(2, dues[-1]) + field(3, len(dues)) + field(4, MISSED) + field(5, b"\x02NO_NODE\x03") + field(6, dues[-1])
        self.add(SKIP, signer, message, job=job, first=dues[0], last=dues[-1], count=len(dues), step=0, run=None, status=MISSED)


def once(due_ms):
    return range(due_ms, due_ms + 1)
