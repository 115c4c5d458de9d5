// support_attack.h - helpers for tests that attack a real runner process and assert its response.
#ifndef TESTS_UNIT_SUPPORT_RUNNER_SUPPORT_ATTACK_H
#define TESTS_UNIT_SUPPORT_RUNNER_SUPPORT_ATTACK_H

#include "tests/unit/support/runner/support_runner.h"

// Asserts that the runner denies the START under `rule`, with a reason containing `words`, and starts
// nothing.
void support_attack_denied(struct support_runner *runner, const struct frame_start *start, int rule,
                           const char *words);
// Asserts that the runner accepts the START, and waits for the run to end.
void support_attack_started(struct support_runner *runner, const struct frame_start *start);

// Feeds the definition signed by Alice and asserts that it is accepted. Returns a START for its current due
// time.
struct frame_start support_attack_define(struct support_runner *runner, const struct definition *definition);
// The same, for a job that runs `true`
struct frame_start support_attack_define_plain(struct support_runner *runner, const char *name);

uint64_t support_attack_stamp(void); // returns a stamp for the current time
// These three sign a record and feed it to the runner. They return true if the runner accepted it.
bool support_attack_pause(struct support_runner *runner, const struct envelope_signer *signer,
                          const struct pause *pause, struct hash *ret_id);
bool support_attack_delete(struct support_runner *runner, const struct envelope_signer *signer,
                           const char *name,
                           uint64_t incarnation); // deletes main/NAME
// Signed by the root key
bool support_attack_entry(struct support_runner *runner, struct authority_entry entry);

#endif
