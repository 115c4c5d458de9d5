#include "node/core/job/schedule_cursor.h"

#include "node/calendar/time_zone_tzif.h"
#include "proto/base/base.h"
#include "proto/base/limits.h"

void cursor_advance(struct cursor *cursor, int64_t to_ms)
{
    assert(to_ms >= cursor->decided_ms);
    cursor->decided_ms = to_ms;
}

void cursor_merge(struct cursor *cursor, int64_t to_ms)
{
    cursor_advance(cursor, MAX_OF(cursor->decided_ms, to_ms));
}

void cursor_reset(struct cursor *cursor, int64_t to_ms)
{
    cursor->decided_ms = to_ms;
}

void cursor_note_claim(struct cursor *cursor, int64_t due_ms, int64_t local_ms)
{
    const int64_t offset_max_ms = ZONE_OFFSET_S_MAX * 1000LL;
    if (local_ms <= cursor->local_ms || due_ms <= 0 || due_ms > LIMIT_WALL_MS_MAX ||
        local_ms > due_ms + offset_max_ms || local_ms < due_ms - offset_max_ms)
        return;
    cursor->claimed_ms = due_ms;
    cursor->local_ms = local_ms;
    cursor->is_rewound = false;
    cursor->is_claim_unwritten = true;
}

void cursor_rewind(struct cursor *cursor, int64_t to_ms)
{
    assert(to_ms < cursor->decided_ms && !cursor->is_rewound);
    cursor->decided_ms = to_ms;
    cursor->is_rewound = true;
}

void cursor_mark_written(struct cursor *cursor)
{
    cursor->written_ms = cursor->decided_ms;
    cursor->is_claim_unwritten &= cursor->claimed_ms > cursor->decided_ms;
}

void cursor_mark_loaded(struct cursor *cursor)
{
    cursor->loaded_ms = cursor->decided_ms;
}

void cursor_note_loaded_skip(struct cursor *cursor, int64_t start_ms)
{
    cursor->first_skip_ms = cursor->first_skip_ms ? MIN_OF(cursor->first_skip_ms, start_ms) : start_ms;
}
