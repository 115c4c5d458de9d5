#include "node/core/job/schedule_cursor.h"

#include "proto/base/base.h"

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

void cursor_mark_written(struct cursor *cursor)
{
    cursor->written_ms = cursor->decided_ms;
}

void cursor_mark_loaded(struct cursor *cursor)
{
    cursor->loaded_ms = cursor->decided_ms;
}

void cursor_note_loaded_skip(struct cursor *cursor, int64_t start_ms)
{
    cursor->first_skip_ms = cursor->first_skip_ms ? MIN_OF(cursor->first_skip_ms, start_ms) : start_ms;
}
