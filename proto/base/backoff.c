#include "proto/base/backoff.h"

#include "proto/base/base.h"

#include <assert.h>

uint64_t backoff_next_ms(const struct backoff *backoff, uint64_t last_ms)
{
    assert(backoff->first_ms > 0 && backoff->first_ms <= backoff->max_ms);
    return last_ms > backoff->max_ms / 2 ? backoff->max_ms : MAX_OF(2 * last_ms, backoff->first_ms);
}

uint64_t backoff_after_ms(const struct backoff *backoff, uint64_t count)
{
    uint64_t delay_ms = backoff->first_ms;
    for (; count > 0 && delay_ms < backoff->max_ms; count--)
        delay_ms = backoff_next_ms(backoff, delay_ms);
    return delay_ms;
}
