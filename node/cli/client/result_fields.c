#include "node/cli/client/result_fields.h"

#include "node/ledger/row_accessors.h"
#include "proto/record/signed_envelope.h"

#include <string.h>

enum { RECORD_RUN_COUNT = 32 }; // runs whose records are fetched to find those of one run

struct bytes result_fetch_field(struct client *client, const struct result_query *query, struct arena *arena)
{
    struct control_reply reply;
    struct bytes found = {0};
    client_send(client, &(struct control_request){.kind = CONTROL_BACKUP,
                                                  .job = query->job,
                                                  .until_ms = query->listed_ms,
                                                  .limit = RECORD_RUN_COUNT});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply)) {
        CLEANUP(arena_deinit) struct arena scratch = {0};
        struct envelope envelope;
        struct row_list list;
        if (envelope_parse(reply.is.record, &envelope) || envelope.kind != ENVELOPE_RESULT ||
            row_list_decode(&envelope, &scratch, &list))
            continue;
        for (const struct ledger_result *result = list.results; result < list.results + list.count;
             result++) {
            const struct bytes field = query->run ? result->values : result->cause_record;
            if (found.size || !field.size ||
                !(query->run ? run_id_equal(&result->run, query->run)
                             : hash_equal(&result->occurrence.cause, query->cause)))
                continue;
            found = bytes_of(memcpy(arena_alloc(arena, field.size, 1), field.data, field.size), field.size);
        }
    }
    return found;
}
