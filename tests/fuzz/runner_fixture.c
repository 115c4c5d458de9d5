#include "tests/fuzz/runner_fixture.h"

#include <stdio.h>
#include <unistd.h>

#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "node/runner/exec/user_account_lookup.h"
#include "proto/record/signed_envelope.h"

// Every user exists and is the test's own, so that the answers are the same with and without root.
const struct account *__wrap_account_find(struct account_cache *cache, const char *name, uint64_t now_ms);
const struct account *__wrap_account_find(struct account_cache *cache, const char *name, uint64_t now_ms)
{
    struct account *account = &cache->slots[0].account;
    (void)now_ms;
    snprintf(account->name, sizeof account->name, "%s", name);
    account->user = geteuid();
    return account;
}

bool runner_fixture_fill_proof(struct frame *frame, struct ledger_occurrence downstream)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct row_list list;
    struct event_row row = {0};
    if (envelope_parse(frame->data, &envelope) ||
        (envelope.kind != ENVELOPE_RESULT && envelope.kind != ENVELOPE_SKIP) ||
        row_list_decode(&envelope, &arena, &list))
        return false;
    row_list_get(&list, 0, &row);
    frame->cause = downstream.cause = upstream_result_of(&row).occurrence.hash;
    frame->record = occurrence_id_of_run(&downstream).hash;
    return true;
}
