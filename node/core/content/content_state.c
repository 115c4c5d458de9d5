#include "node/core/content/content_state.h"

#include "node/core/state/query_id.h"
#include "node/core/state/self.h"
#include "proto/base/sorted_array.h"

struct content_query {
    uint64_t id;
    content_query_callback *on_done;
    void *context;
};

void content_state_query(struct contents *contents, struct effect_query query,
                         content_query_callback *on_done, void *context)
{
    query.query = query_id_new(contents->self, QUERY_CONTENT);
    *APPEND(contents->queries, contents->query_count, contents->query_capacity) =
        (struct content_query){query.query, on_done, context};
    outbox_query(&contents->self->outbox, &query);
}

void content_state_on_row(struct contents *contents, uint64_t query, const struct bytes *row)
{
    size_t at;
    if (!sorted_find(SORTED(contents->queries, contents->query_count, sorted_by_uint64), &query, &at))
        return;
    const struct content_query done = contents->queries[at];
    SORTED_REMOVE(contents->queries, contents->query_count, at);
    done.on_done(contents, done.context, row);
}

enum effect_content_state content_state_of(const struct bytes *row)
{
    return row ? (enum effect_content_state)row->data[0] : EFFECT_CONTENT_ABSENT;
}

void content_state_write(struct contents *contents, enum effect_write_kind kind,
                         const struct content_request *request)
{
    if (contents->self->storage == EVENT_STORAGE_OK)
        outbox_write(&contents->self->outbox, &(struct effect_write){.kind = kind,
                                                                     .class = EFFECT_WRITE_MUST,
                                                                     .job = request->job,
                                                                     .content = request->ref.hash,
                                                                     .size_bytes = request->ref.size_bytes,
                                                                     .signer = request->owner});
}
