// fuzz_reason.c - any string as a packed reason: it can be rendered, nested and shortened, and valid UTF-8
// stays valid.
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "node/calendar/time_zone_tzif.h"
#include "node/cli/output/local_time.h"
#include "proto/reason/reason.h"
#include "tests/fuzz/fuzz.h"

static bool is_text(const char *text)
{
    return name_is_text(bytes_of_text(text), LIMIT_TEXT_SIZE_MAX);
}

static void render(const char *packed, bool is_valid)
{
    struct buffer json = {0};
    reason_add_json(packed, &json);
    json_t *clauses = json_loadb((const char *)json.data, json.size, JSON_REJECT_DUPLICATES, NULL);
    const struct reason_text utc = reason_text(packed);
    const struct reason_text local = local_time_reason(zone_utc(), packed, 1800000000000);
    const struct reason_text cause = reason_string(packed, "cause");
    assert(!is_valid || (clauses && is_text(utc.text) && is_text(local.text) && is_text(cause.text)));
    (void)reason_class(reason_find(packed, REASON_PAUSED));
    (void)reason_number(packed, "until");
    json_decref(clauses);
    buffer_deinit(&json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *packed = base_alloc(1, size + 1);
    if (size)
        memcpy(packed, data, size);
    const bool is_valid = is_text(packed);
    render(packed, is_valid);
    render(reason_make(REASON_WATCH_FAILED, packed, packed).packed, is_valid);
    char *copy = base_alloc(1, size / 2 + 1);
    reason_copy(copy, size / 2 + 1, packed);
    assert(!is_valid || is_text(copy));
    render(copy, is_valid);
    free(copy);
    free(packed);
    return 0;
}
