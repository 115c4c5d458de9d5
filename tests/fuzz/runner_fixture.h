// runner_fixture.h - for the fuzz and property tests that call the runner's checks in their own process.
// Linking it replaces the lookup of user accounts.
#ifndef TESTS_FUZZ_RUNNER_FIXTURE_H
#define TESTS_FUZZ_RUNNER_FIXTURE_H

#include "proto/local/runner_frame.h"

// Sets the ids of a PROOF frame, so that the first item of the ledger record in its `data` is the cause of
// `downstream`. Returns false if `data` is not a result or skip record.
bool runner_fixture_fill_proof(struct frame *frame, struct ledger_occurrence downstream) WARN_UNUSED;

#endif
