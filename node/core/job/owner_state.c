#include "node/core/job/owner_state.h"

static uint64_t next_number(const struct owner_state *state)
{
    return state->promised.number + (state->promised.number < UINT64_MAX);
}

void owner_state_init(struct owner_state *state, const struct ledger_epoch *promised)
{
    *state = (struct owner_state){.promised = *promised};
}

void owner_state_acquire(struct owner_state *state, const struct node_id *self)
{
    assert(!node_id_is_zero(self) && state->role != OWNER_STATE_OWNER && !state->is_executor);
    state->role = OWNER_STATE_TAKING;
    state->epoch = (struct ledger_epoch){.number = next_number(state), .node = *self};
    state->promised = state->epoch;
}

void owner_state_complete(struct owner_state *state)
{
    assert(state->role == OWNER_STATE_TAKING && state->epoch.number);
    assert(ledger_epoch_compare(&state->epoch, &state->promised) <= 0);
    state->role = OWNER_STATE_OWNER;
}

void owner_state_own_local(struct owner_state *state, const struct node_id *self, uint64_t min)
{
    assert(!node_id_is_zero(self));
    state->is_executor = false;
    state->role = OWNER_STATE_OWNER;
    state->epoch = (struct ledger_epoch){.number = MAX_OF(min, state->promised.number + 1), .node = *self};
    state->promised = state->epoch;
}

void owner_state_end(struct owner_state *state)
{
    state->role = OWNER_STATE_NONE;
    state->is_executor = false;
}

void owner_state_dispatched(struct owner_state *state)
{
    assert(state->role == OWNER_STATE_NONE && state->promised.number);
    state->is_executor = true;
}

bool owner_state_may_start(const struct owner_state *state)
{
    return state->role == OWNER_STATE_OWNER || state->is_executor;
}

void owner_state_promise(struct owner_state *state, const struct ledger_epoch *epoch)
{
    const int order = ledger_epoch_compare(epoch, &state->promised);
    assert(state->role == OWNER_STATE_NONE && order >= 0 && (!state->is_executor || order == 0));
    state->promised = *epoch;
}

void owner_state_observe(struct owner_state *state, const struct ledger_epoch *epoch)
{
    if (ledger_epoch_compare(epoch, &state->promised) > 0)
        state->promised = *epoch;
    assert(ledger_epoch_compare(&state->promised, epoch) >= 0);
}

void owner_state_revoke(struct owner_state *state)
{
    state->promised = (struct ledger_epoch){.number = next_number(state)};
}
