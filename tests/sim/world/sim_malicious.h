// sim_malicious.h - a malicious (Byzantine) node that has valid keys and sends forged messages, like a stolen
// device.
//
// The node otherwise runs normally. Forged messages use its own links and key, and need no special
// permissions.
#ifndef TESTS_SIM_WORLD_SIM_MALICIOUS_H
#define TESTS_SIM_WORLD_SIM_MALICIOUS_H

#include "proto/peer/message.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/world/sim_node.h"

// Sends an arbitrary message.
void sim_malicious_send(struct sim_node *attacker, const struct sim_node *to, enum message_type type,
                        struct bytes body);
// Sends a takeover request with an arbitrary incarnation and epoch number.
void sim_malicious_takeover(struct sim_node *attacker, const struct sim_node *to, const char *job,
                            uint64_t incarnation, uint64_t number);
// These send a ledger record with one item. Zero run, executor, definition and time fields are filled in.
void sim_malicious_claim(struct sim_node *attacker, const struct sim_node *to,
                         const struct ledger_claim *claim);
void sim_malicious_result(struct sim_node *attacker, const struct sim_node *to,
                          const struct ledger_result *result);
void sim_malicious_skip(struct sim_node *attacker, const struct sim_node *to, const struct ledger_skip *skip);
void sim_malicious_cursor(struct sim_node *attacker, const struct sim_node *to,
                          const struct ledger_cursor *cursor);
// Build the claim for dispatching a due time to `to` in epoch `number`, and send a dispatch marked as
// overdue.
struct ledger_claim sim_malicious_remote_claim(const struct sim_node *attacker, const struct sim_node *to,
                                               const struct ledger_occurrence *of, uint64_t number);
void sim_malicious_dispatch(struct sim_node *attacker, const struct sim_node *to,
                            enum message_dispatch_kind word, const struct ledger_claim *claim);

// Returns the occurrence for a due time, using the attacker's view of the job.
struct ledger_occurrence sim_malicious_due(const struct sim_node *attacker, const char *job, int64_t due_ms);

#endif
