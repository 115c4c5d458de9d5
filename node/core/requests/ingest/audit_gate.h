// audit_gate.h - refuses the records that the audit log has no space for, and reports the accepted ones.
//
// The store says which keys have used up their share (io/store/audit_table.h). Only records from clients and
// workers are refused: another peer has logged its own, and the tables of peers must converge.
#ifndef NODE_CORE_REQUESTS_INGEST_AUDIT_GATE_H
#define NODE_CORE_REQUESTS_INGEST_AUDIT_GATE_H

#include "node/core/effect.h"
#include "node/ledger/audit_entry.h"

struct self;

// Returns true if the record is new and its signer's share is too full for it. That is never so for an entry
// of the authority log, an expulsion or the revocation of an invite.
bool audit_gate_refuses(const struct self *self, struct bytes record);
// The same, and also if the record is less urgent than `floor`.
bool audit_gate_refuses_below(const struct self *self, struct bytes record, enum audit_urgency floor);
// The same for a record from a worker, where it has no entry yet. Work is also refused while this node's disk
// is full or has failed.
bool audit_gate_refuses_upload(const struct self *self, struct bytes record);
// Returns why a record from a client or worker is refused, or NULL: it would later change what runs without
// an entry, it is one cancellation too many, or its key keeps crashing this node (key_quarantine.h).
const char *audit_gate_find_refusal(const struct self *self, struct bytes record);
// Writes a line about a new, verified record to the agent's log, if `history` lists it or it is an operator's
// event. Also adds the cancellation of another key's `exec` to the audit log, because the store knows no
// authors. `class` is that of the record's own write.
void audit_gate_on_accepted(struct self *self, const struct envelope *envelope, const struct record_id *id,
                            enum effect_write_class class);
// Reads a record of a kind that a worker acts on without a peer: a run request, event, pause or deletion.
// Returns false for any other. Verifies nothing. The result points into `record`.
bool audit_gate_read_upload(struct bytes record, struct audit_entry *ret) WARN_UNUSED;
// Logs a record from a worker's queue (audit_queue.h) that was within its signer's scope, even if it is void
// by now. Returns false if the worker is to keep it: its signer's share is full, or its grant is unknown.
bool audit_gate_on_upload(struct self *self, struct bytes record);
// Logs the operator's event or request that a worker's run carries, unless this peer has that record. A
// stolen worker, or one of 1.1, uploads nothing, and its run can start jobs elsewhere.
void audit_gate_on_cause(struct self *self, const struct ledger_occurrence *run, struct bytes record);

#endif
