// fuzz_webhook.c - reads the input as the path and as the body of a webhook request.
#include <string.h>

#include "node/io/http/webhook_request.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(buffer_deinit) struct buffer path = {0}, selected = {0};
    char job[NAME_JOB_SIZE];
    struct hash token;
    buffer_add(&path, data, size);
    buffer_add_u8(&path, 0);
    if (webhook_parse_path((const char *)path.data, job, &token))
        assert(strchr(job, '/'));
    if (webhook_select_fields("ref,commits.0.id,commits", NULL, bytes_of(data, size), &selected) ==
        WEBHOOK_ACCEPTED)
        assert(name_is_text(buffer_view(&selected), LIMIT_PAYLOAD_SIZE_MAX));
    return 0;
}
