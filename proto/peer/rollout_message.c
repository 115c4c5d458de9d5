#include "proto/peer/rollout_message.h"

#include "proto/base/limits.h"
#include "proto/base/name_validation.h"
#include "proto/codec/protobuf_codec.h"
#include "proto/peer/rollout_message.pb-c.h"

static const struct codec_field MEMBER_FIELDS[] = {
    CODEC_ID(1, struct rollout_member, node),
    CODEC_COUNTER(2, struct rollout_member, sequence),
    CODEC_NUMBER(3, struct rollout_member, phase, 0, ROLLOUT_PHASE_COUNT - 1),
    CODEC_COUNTER(4, struct rollout_member, version),
    CODEC_ID_OR_ZERO(5, struct rollout_member, run),
    CODEC_TEXT_OR_NULL(6, struct rollout_member, reason, ROLLOUT_REASON_SIZE - 1),
};
static const struct codec_record MEMBER = {CODEC_ROWS(MEMBER_FIELDS, struct rollout_member)};

static const struct codec_field FIELDS[] = {
    CODEC_NUMBER(1, struct rollout_message, kind, 0, ROLLOUT_STORED),
    CODEC_TEXT(2, struct rollout_message, job, NAME_JOB_SIZE - 1),
    CODEC_COUNTER(3, struct rollout_message, id.incarnation),
    CODEC_STAMP(4, struct rollout_message, id.release),
    CODEC_STAMP(5, struct rollout_message, id.secrets_stamp),
    CODEC_NUMBER(6, struct rollout_message, outcome, 0, ROLLOUT_REJECTED),
    CODEC_ANY(7, struct rollout_message, is_proven),
    CODEC_PARTS(8, struct rollout_message, members, member_count, LIMIT_MEMBER_COUNT_MAX + 1,
                struct rollout_member, &MEMBER),
    CODEC_COUNTER(9, struct rollout_message, serial),
    CODEC_COUNTER(10, struct rollout_message, acknowledged),
    CODEC_ID_OR_ZERO(11, struct rollout_message, good),
    CODEC_ANY(12, struct rollout_message, interruption_count),
    CODEC_ID_OR_ZERO(13, struct rollout_message, failed),
    CODEC_ANY(14, struct rollout_message, back_stage),
};
static const struct codec_record MESSAGE = {
    CODEC_ROWS(FIELDS, struct rollout_message), .descriptor = &katydid__rollout__rollout__descriptor,
    .body_max = (size_t)LIMIT_MEMBER_COUNT_MAX * 2 * ROLLOUT_REASON_SIZE};

CODEC_FUNCTIONS(rollout_message, struct rollout_message, MESSAGE);
