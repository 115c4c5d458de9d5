#include "node/io/http/format.h"

static void add_json(struct format_body *body, const struct control_reply *reply)
{
    bool is_record = reply->kind == CONTROL_REPLY_RECORD; // which is a field of the reply itself
    buffer_add_text(&body->text, body->reply_count ? ",\n" : "{\"replies\":[\n");
    if (!is_record)
        buffer_add_format(&body->text, "{\"%s\":", control_reply_name(reply->kind));
    control_reply_json(reply, body->only, &body->text);
    buffer_add_text(&body->text, is_record ? "" : "}");
}

static void end_json(struct format_body *body, const struct control_reply *end)
{
    buffer_add_text(&body->text, body->reply_count ? "\n],\"end\":" : "{\"replies\":[],\"end\":");
    control_reply_json(end, NULL, &body->text);
    buffer_add_text(&body->text, "}\n");
}

static void add_event(struct format_body *body, const struct control_reply *reply)
{
    buffer_add_format(&body->text, "event: %s\ndata: ", control_reply_name(reply->kind));
    control_reply_json(reply, body->only, &body->text);
    buffer_add_text(&body->text, "\n\n");
}

static void add_text(struct format_body *body, const struct control_reply *reply)
{
    if (reply->kind == CONTROL_REPLY_LOG)
        buffer_add(&body->text, reply->is.log.data.data, reply->is.log.data.size);
}

const struct format format_json = {.type = "application/json", .add = add_json, .end = end_json};
const struct format format_events = {
    .type = "text/event-stream", .add = add_event, .end = add_event, .heartbeat = ":\n\n"};
const struct format format_text = {.type = "text/plain; charset=utf-8", .add = add_text, .end = add_text};
