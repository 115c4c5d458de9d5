#include "node/core/job/owner_state.h"

static uint64_t next_number(const struct tenure *tenure)
{
    return tenure->promised.number + (tenure->promised.number < UINT64_MAX);
}

void tenure_begin(struct tenure *tenure, const struct ledger_epoch *promised)
{
    *tenure = (struct tenure){.promised = *promised};
}

void tenure_take(struct tenure *tenure, const struct node_id *self)
{
    assert(!node_id_is_zero(self) && tenure->role != TENURE_OWNER && !tenure->is_executor);
    tenure->role = TENURE_TAKING;
    tenure->epoch = (struct ledger_epoch){.number = next_number(tenure), .node = *self};
    tenure->promised = tenure->epoch;
}

void tenure_complete(struct tenure *tenure)
{
    assert(tenure->role == TENURE_TAKING && tenure->epoch.number);
    assert(ledger_epoch_compare(&tenure->epoch, &tenure->promised) <= 0);
    tenure->role = TENURE_OWNER;
}

void tenure_own_each(struct tenure *tenure, const struct node_id *self, uint64_t min)
{
    assert(!node_id_is_zero(self));
    tenure->is_executor = false;
    tenure->role = TENURE_OWNER;
    tenure->epoch = (struct ledger_epoch){.number = MAX_OF(min, tenure->promised.number + 1), .node = *self};
    tenure->promised = tenure->epoch;
}

void tenure_end(struct tenure *tenure)
{
    tenure->role = TENURE_NOT_MINE;
    tenure->is_executor = false;
}

void tenure_dispatched(struct tenure *tenure)
{
    assert(tenure->role == TENURE_NOT_MINE && tenure->promised.number);
    tenure->is_executor = true;
}

bool tenure_may_start(const struct tenure *tenure)
{
    return tenure->role == TENURE_OWNER || tenure->is_executor;
}

void tenure_promise(struct tenure *tenure, const struct ledger_epoch *epoch)
{
    assert(tenure->role == TENURE_NOT_MINE && !tenure->is_executor);
    assert(ledger_epoch_compare(epoch, &tenure->promised) >= 0);
    tenure->promised = *epoch;
}

void tenure_observe(struct tenure *tenure, const struct ledger_epoch *epoch)
{
    if (ledger_epoch_compare(epoch, &tenure->promised) > 0)
        tenure->promised = *epoch;
    assert(ledger_epoch_compare(&tenure->promised, epoch) >= 0);
}

void tenure_void(struct tenure *tenure)
{
    tenure->promised = (struct ledger_epoch){.number = next_number(tenure)};
}
