#include "proto/peer/audit_message.h"

#include "proto/base/limits.h"
#include "proto/codec/protobuf_codec.h"
#include "proto/peer/audit_message.pb-c.h"

static const struct codec_field FIELDS[] = {
    CODEC_BLOBS(1, struct audit_message, records, record_count, AUDIT_MESSAGE_COUNT_MAX,
                LIMIT_RECORD_SIZE_MAX),
    CODEC_IDS(2, struct audit_message, released, released_count, AUDIT_MESSAGE_COUNT_MAX),
    CODEC_IDS(3, struct audit_message, held, held_count, AUDIT_MESSAGE_COUNT_MAX),
};
static const struct codec_record MESSAGE = {CODEC_ROWS(FIELDS, struct audit_message),
                                            .descriptor = &katydid__audit__audit__descriptor,
                                            .body_max = LIMIT_STREAM_FRAME_SIZE_MAX};

CODEC_FUNCTIONS(audit_message, struct audit_message, MESSAGE);

struct hash audit_message_id(struct bytes record)
{
    return hash_tagged("katydid-audit-upload-1", record);
}
