#include "proto/peer/view_message.h"

#include "proto/peer/message.h"

bool view_message_decode(struct bytes body, struct view_message *ret)
{
    struct reader reader = reader_of(body);
    *ret = (struct view_message){.kind = (enum view_message_kind)reader_u8(&reader)};
    reader_copy(&reader, &ret->subject, sizeof ret->subject);
    if (ret->kind == VIEW_MEMBER)
        ret->change = reader_bytes(&reader, LEDGER_MEMBER_CHANGE_SIZE);
    return !reader.failed &&
           (ret->kind != VIEW_WITHDRAW || !message_ids_decode(reader.rest, &ret->ids, &ret->id_count));
}

void view_message_encode(const struct view_message *message, struct buffer *out)
{
    buffer_add_u8(out, (uint8_t)message->kind);
    buffer_add(out, &message->subject, sizeof message->subject);
    if (message->kind == VIEW_MEMBER)
        buffer_add(out, message->change.data, message->change.size);
    else
        message_ids_encode(message->ids, message->id_count, out);
}
