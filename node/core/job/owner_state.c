#include "node/core/job/owner_state.h"

static uint64_t next_number(const struct owner_state *ownership)
{
    return ownership->promised.number + (ownership->promised.number < UINT64_MAX);
}

void owner_state_begin(struct owner_state *ownership, const struct ledger_epoch *promised)
{
    *ownership = (struct owner_state){.promised = *promised};
}

void owner_state_take(struct owner_state *ownership, const struct node_id *self)
{
    assert(!node_id_is_zero(self) && ownership->role != OWNER_STATE_OWNER && !ownership->is_executor);
    ownership->role = OWNER_STATE_TAKING;
    ownership->epoch = (struct ledger_epoch){.number = next_number(ownership), .node = *self};
    ownership->promised = ownership->epoch;
}

void owner_state_complete(struct owner_state *ownership)
{
    assert(ownership->role == OWNER_STATE_TAKING && ownership->epoch.number);
    assert(ledger_epoch_compare(&ownership->epoch, &ownership->promised) <= 0);
    ownership->role = OWNER_STATE_OWNER;
}

void owner_state_own_each(struct owner_state *ownership, const struct node_id *self, uint64_t min)
{
    assert(!node_id_is_zero(self));
    ownership->is_executor = false;
    ownership->role = OWNER_STATE_OWNER;
    ownership->epoch =
        (struct ledger_epoch){.number = MAX_OF(min, ownership->promised.number + 1), .node = *self};
    ownership->promised = ownership->epoch;
}

void owner_state_end(struct owner_state *ownership)
{
    ownership->role = OWNER_STATE_NOT_MINE;
    ownership->is_executor = false;
}

void owner_state_dispatched(struct owner_state *ownership)
{
    assert(ownership->role == OWNER_STATE_NOT_MINE && ownership->promised.number);
    ownership->is_executor = true;
}

bool owner_state_may_start(const struct owner_state *ownership)
{
    return ownership->role == OWNER_STATE_OWNER || ownership->is_executor;
}

void owner_state_promise(struct owner_state *ownership, const struct ledger_epoch *epoch)
{
    assert(ownership->role == OWNER_STATE_NOT_MINE && !ownership->is_executor);
    assert(ledger_epoch_compare(epoch, &ownership->promised) >= 0);
    ownership->promised = *epoch;
}

void owner_state_observe(struct owner_state *ownership, const struct ledger_epoch *epoch)
{
    if (ledger_epoch_compare(epoch, &ownership->promised) > 0)
        ownership->promised = *epoch;
    assert(ledger_epoch_compare(&ownership->promised, epoch) >= 0);
}

void owner_state_void(struct owner_state *ownership)
{
    ownership->promised = (struct ledger_epoch){.number = next_number(ownership)};
}
