#include "node/io/http/response_format.h"

#include <stdlib.h>

#include "node/io/json/reply_json.h"

// Maximum number of replies nested into one object, to bound memory; further ones are written at the top
// level
enum { NESTED_COUNT_MAX = 10000 };

// The last top-level object, which is held back because the next replies may be nested into it.
struct pending {
    json_t *object; // owned
    enum control_reply_kind kind;
    int free_count; // how many more replies may be nested into `object`
};

static void free_pending(void *state)
{
    struct pending *pending = state;
    json_decref(pending->object);
    free(pending);
}

static void flush_pending(struct format_body *body, const char *separator)
{
    struct pending *pending = body->state;
    buffer_add_format(&body->text, "{\"%s\":", reply_json_name(pending->kind));
    document_append(pending->object, &body->text);
    buffer_add_format(&body->text, "}%s\n", separator);
    pending->object = NULL;
}

static void add_json(struct format_body *body, const struct control_reply *reply)
{
    struct pending *pending = body->state;
    if (!pending) {
        pending = body->state = base_alloc(1, sizeof *pending);
        buffer_add_text(&body->text, "{\"replies\":[\n");
    } else if (pending->free_count-- > 0 &&
               reply_json_nest(pending->object, pending->kind, reply, body->only)) {
        return;
    } else {
        flush_pending(body, ",");
    }
    // A task normally goes inside its run's object. One that gets here is written at the top level instead,
    // and later replies must not be nested into it.
    bool is_task = reply->kind == CONTROL_REPLY_RUN && reply->is.run.is_task;
    *pending = (struct pending){reply_json(reply, body->only), reply->kind, is_task ? 0 : NESTED_COUNT_MAX};
}

// Completes a JSON response. The other formats also call this to report an error as JSON. `reply_count` is
// then 0, so `body->state`, which belongs to the other format, is not touched.
static void end_json(struct format_body *body, const struct control_reply *end)
{
    if (body->reply_count)
        flush_pending(body, "");
    buffer_add_text(&body->text, body->reply_count ? "],\"end\":" : "{\"replies\":[],\"end\":");
    document_append(reply_json(end, NULL), &body->text);
    buffer_add_text(&body->text, "}\n");
}

static void add_event(struct format_body *body, const struct control_reply *reply)
{
    buffer_add_format(&body->text, "event: %s\ndata: ", reply_json_name(reply->kind));
    document_append(reply_json(reply, body->only), &body->text);
    buffer_add_text(&body->text, "\n\n");
}

static void add_text(struct format_body *body, const struct control_reply *reply)
{
    const struct control_log *log = &reply->is.log;
    if (reply->kind == CONTROL_REPLY_RUN && !body->reply_count)
        buffer_add_text(&body->text,
                        "[katydid: only the tasks of this run have output; /v1/logs lists them]\n");
    if (reply->kind != CONTROL_REPLY_LOG)
        return;
    // Plain text has no place for an exit status, so a gap is marked in the text itself.
    body->has_mark |= log->is_gap;
    if (log->is_gap)
        buffer_add_format(&body->text, "\n[katydid: %.*s]\n", (int)log->data.size,
                          (const char *)log->data.data);
    else if (log->stream)
        buffer_add(&body->text, log->data.data, log->data.size);
}

static void end_text(struct format_body *body, const struct control_reply *end)
{
    if (end->exit_status && !body->has_mark)
        buffer_add_format(&body->text, "\n[katydid: %s]\n",
                          end->text[0] ? end->text : "a node did not answer, and may have more output");
}

static void add_health(struct format_body *body, const struct control_reply *reply)
{
    const struct control_metrics *own = &reply->is.metrics;
    if (reply->kind != CONTROL_REPLY_METRICS)
        return;
    const char *problem = !own->answered                      ? "the agent is not responding"
                          : own->storage != MEMBER_STORAGE_OK ? "the storage is full or has failed"
                          : !own->clock_trusted               ? "the clock is not trusted"
                                                              : NULL;
    body->status = problem ? 503 : 200;
    buffer_add_format(&body->text, "%s\n", problem ? problem : "ok");
}

const struct format format_health = {
    .type = "text/plain; charset=utf-8", .add = add_health, .end = add_health};
const struct format format_json = {
    .type = "application/json", .add = add_json, .end = end_json, .free_state = free_pending};
const struct format format_events = {
    .type = "text/event-stream", .add = add_event, .end = add_event, .heartbeat = ":\n\n"};
const struct format format_text = {
    .type = "text/plain; charset=utf-8", .add = add_text, .end = end_text, .is_bare = true};
