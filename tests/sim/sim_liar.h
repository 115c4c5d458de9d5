// sim_liar.h - a member that lies: its key and its links are good, and it says what no honest node would.
//
// The node goes on as usual; what is said here goes out over its own links, signed with its own key. It needs
// no rights but those of every member, and stands for a stolen device.
#ifndef TESTS_SIM_SIM_LIAR_H
#define TESTS_SIM_SIM_LIAR_H

#include "proto/ledger.h"
#include "proto/message.h"
#include "tests/sim/sim_node.h"

// Any message at all.
void sim_liar_say(struct sim_node *liar, const struct sim_node *to, enum message_type type,
                  struct bytes body);
// "I take this job": `life` and `number` as it likes.
void sim_liar_take(struct sim_node *liar, const struct sim_node *to, const char *job, uint64_t life,
                   uint64_t number);
// Ledger records, with one item each. What is zero in run, executor, definition and time is filled in.
void sim_liar_claim(struct sim_node *liar, const struct sim_node *to, const struct ledger_claim *claim);
void sim_liar_result(struct sim_node *liar, const struct sim_node *to, const struct ledger_result *result);
void sim_liar_verdict(struct sim_node *liar, const struct sim_node *to, const struct ledger_verdict *verdict);
void sim_liar_cursor(struct sim_node *liar, const struct sim_node *to, const struct ledger_cursor *cursor);
// The claim by which it would hand a due time over, under an epoch of this number; and a tell, overdue.
struct ledger_claim sim_liar_hand_over(const struct sim_node *liar, const struct sim_node *to,
                                       const struct ledger_occurrence *of, uint64_t number);
void sim_liar_tell(struct sim_node *liar, const struct sim_node *to, enum message_tell_word word,
                   const struct ledger_claim *claim);

// A due time of a job, as the liar knows it.
struct ledger_occurrence sim_liar_due(const struct sim_node *liar, const char *job, int64_t due_ms);

#endif
