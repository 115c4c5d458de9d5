// member_change_hash.h - computes the hash that identifies a membership event: a node joined, left or died.
//
// Each node detects membership changes independently. Two observations are the same event if they agree on
// the kind of change, the node, its generation (agent boot counter) and its gossip incarnation. A join after
// an agent restart uses incarnation 0; a rejoin without a restart uses the incarnation at which the node was
// lost.
#ifndef NODE_CORE_JOBS_CAUSES_MEMBER_CHANGE_HASH_H
#define NODE_CORE_JOBS_CAUSES_MEMBER_CHANGE_HASH_H

#include "proto/local/runner_frame.h"
#include "proto/record/ledger_records.h"

enum { MEMBER_CHANGE_SIZE = LEDGER_MEMBER_CHANGE_SIZE };

struct hash member_change_cause(const struct frame_member *change);
// Encodes a change for a claim, or for the `cause_record` of a result or skip record.
void member_change_encode(const struct frame_member *change, uint8_t out[MEMBER_CHANGE_SIZE]);
// Decodes such a record. Returns false unless it is the change that `cause` identifies.
bool member_change_decode(struct bytes record, const struct hash *cause, struct frame_member *ret);
const char *member_change_text(uint8_t change); // "join", "leave", "dead"

#endif
