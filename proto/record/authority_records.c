#include "proto/record/authority_records.h"

#include <string.h>

#include "proto/codec/protobuf_codec.h"
#include "proto/record/authority_records.pb-c.h"

static_assert((int)AUTHORITY_MALFORMED == (int)CODEC_MALFORMED, "error codes must match");

// Trust records reject unknown fields, because ignoring one could grant a permission that the field
// restricts.
#define AUTHORITY_RECORD(rows, type, message)                                                                \
    CODEC_ROWS(rows, type), .descriptor = &katydid__authority__##message##__descriptor, .is_exact = true,    \
                            .body_max = LIMIT_AUTHORITY_SIZE_MAX

static void genesis_check(struct codec *codec, void *out)
{
    const struct genesis *genesis = out;
    codec_check(codec, genesis->is_ranked ? genesis->root_key_count == 2 : genesis->root_key_count > 0);
}

static const struct codec_field GENESIS_FIELDS[] = {
    CODEC_ID_SET(1, struct genesis, root_keys, root_key_count, LIMIT_ROOT_COUNT_MAX),
    CODEC_NUMBER(2, struct genesis, threshold, 1, 1),
    CODEC_ID(3, struct genesis, random),
    CODEC_NAME(4, struct genesis, name),
    CODEC_ANY(5, struct genesis, is_ranked),
};
static const struct codec_record GENESIS = {AUTHORITY_RECORD(GENESIS_FIELDS, struct genesis, genesis),
                                            .read = genesis_check};

CODEC_FUNCTIONS(genesis, struct genesis, GENESIS);

static void scope_check_list(struct codec *codec, const char *const *texts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        codec_check(codec, strcmp(texts[i], "*") == 0 || name_is_valid(bytes_of_text(texts[i])));
}

static void scope_check(struct codec *codec, void *out)
{
    const struct scope *scope = out;
    scope_check_list(codec, scope->namespaces, scope->namespace_count);
    scope_check_list(codec, scope->actions, scope->action_count);
    scope_check_list(codec, scope->users, scope->user_count);
}

static const struct codec_field SCOPE_FIELDS[] = {
    CODEC_TEXTS(1, struct scope, namespaces, namespace_count, LIMIT_SCOPE_COUNT_MAX, LIMIT_NAME_SIZE_MAX),
    CODEC_LABELS(2, struct scope, labels),
    CODEC_TEXTS(3, struct scope, actions, action_count, LIMIT_SCOPE_COUNT_MAX, LIMIT_NAME_SIZE_MAX),
    CODEC_TEXTS(4, struct scope, users, user_count, LIMIT_SCOPE_COUNT_MAX, LIMIT_NAME_SIZE_MAX),
    CODEC_NUMBER(410, struct scope, slots, 0, LIMIT_RUNNING_COUNT_MAX),
    CODEC_NUMBER(411, struct scope, max_priority, 0, 100),
    CODEC_NUMBER(1180, struct scope, triggers, 0, INT32_MAX),
    RESOURCES_ROW(1181, struct scope, resources),
};
static const struct codec_record SCOPE = {CODEC_ROWS(SCOPE_FIELDS, struct scope), .read = scope_check};

// The kinds of authority change. Each is a separate protobuf message, but all decode into struct
// authority_entry.
static const struct codec_field OPERATOR_FIELDS[] = {
    CODEC_ID(1, struct authority_entry, operator_.key),
    CODEC_NAME(2, struct authority_entry, operator_.name),
    CODEC_PART(3, struct authority_entry, operator_.scope, &SCOPE),
    CODEC_NUMBER(4, struct authority_entry, operator_.not_after_ms, 0, LIMIT_WALL_MS_MAX),
    CODEC_NUMBER(5, struct authority_entry, operator_.granted_ms, 0, LIMIT_WALL_MS_MAX),
};
static const struct codec_field REVOKE_FIELDS[] = {
    CODEC_ID(1, struct authority_entry, revoke.key),
    CODEC_STAMP(2, struct authority_entry, revoke.stamp),
    CODEC_IDS(3, struct authority_entry, revoke.keep, revoke.keep_count, LIMIT_KEEP_COUNT_MAX),
    CODEC_ANY(4, struct authority_entry, revoke.more),
    CODEC_IDS(200, struct authority_entry, revoke.restored, revoke.restored_count, LIMIT_KEEP_COUNT_MAX),
};
static const struct codec_field VOTERS_FIELDS[] = {
    CODEC_NUMBER(4, struct authority_entry, voters.forced_ms, 0, LIMIT_WALL_MS_MAX),
    CODEC_ID_SET(3, struct authority_entry, voters.nodes, voters.node_count, LIMIT_VOTER_COUNT_MAX),
};
static const struct codec_field SETTING_FIELDS[] = {
    CODEC_NAME(1, struct authority_entry, setting.key),
    CODEC_TEXT(2, struct authority_entry, setting.value, LIMIT_TEXT_SIZE_MAX),
};
static const struct codec_field CHECKPOINT_FIELDS[] = {
    CODEC_ID(1, struct authority_entry, checkpoint.keys.root),
    CODEC_ID(2, struct authority_entry, checkpoint.keys.recovery),
    CODEC_NUMBER(3, struct authority_entry, checkpoint.at_ms, 0, LIMIT_WALL_MS_MAX),
    CODEC_IDS(4, struct authority_entry, checkpoint.voided, checkpoint.voided_count,
              LIMIT_AUTHORITY_VOIDED_COUNT_MAX),
    CODEC_NUMBER(5, struct authority_entry, checkpoint.undone_from, 0, INT32_MAX),
};
static const struct codec_record CHANGES[] = {
    [AUTHORITY_OPERATOR] = {AUTHORITY_RECORD(OPERATOR_FIELDS, struct authority_entry, operator)},
    [AUTHORITY_REVOKE] = {AUTHORITY_RECORD(REVOKE_FIELDS, struct authority_entry, revoke)},
    [AUTHORITY_VOTERS] = {AUTHORITY_RECORD(VOTERS_FIELDS, struct authority_entry, voters)},
    [AUTHORITY_SETTING] = {AUTHORITY_RECORD(SETTING_FIELDS, struct authority_entry, setting)},
    [AUTHORITY_CHECKPOINT] = {AUTHORITY_RECORD(CHECKPOINT_FIELDS, struct authority_entry, checkpoint)},
};

static void entry_read(struct codec *codec, void *out)
{
    const Katydid__Authority__Entry *in = codec->message;
    const void *const parts[] = {
        [AUTHORITY_OPERATOR] = in->operator_,    [AUTHORITY_REVOKE] = in->revoke,
        [AUTHORITY_VOTERS] = in->voters,         [AUTHORITY_SETTING] = in->setting,
        [AUTHORITY_CHECKPOINT] = in->checkpoint,
    };
    struct authority_entry *entry = out;
    codec_check(codec, !!in->operator_ + !!in->revoke + !!in->voters + !!in->setting + !!in->checkpoint == 1);
    for (unsigned change = AUTHORITY_OPERATOR; change <= AUTHORITY_CHECKPOINT; change++) {
        if (!parts[change])
            continue;
        entry->change = (enum authority_change)change;
        codec_read(codec, &CHANGES[change], parts[change], entry);
    }
    const uint64_t place = entry->number % LIMIT_AUTHORITY_TERM_SPAN;
    codec_check(codec, (entry->change == AUTHORITY_CHECKPOINT) == (place == 0));
    codec_check(codec, place <= (in->revoke ? LIMIT_AUTHORITY_REVOKE_COUNT_MAX : LIMIT_AUTHORITY_COUNT_MAX));
    codec_check(codec, entry->change != AUTHORITY_VOTERS ||
                           (entry->voters.node_count >= 3 && entry->voters.node_count % 2));
}

static void entry_write(const void *in, struct arena *scratch, void *message)
{
    const struct authority_entry *entry = in;
    Katydid__Authority__Entry *out = message;
    const struct codec_record *change = &CHANGES[entry->change];
    void *part = codec_write(change, change->descriptor, entry, scratch);
    out->operator_ = entry->change == AUTHORITY_OPERATOR ? part : NULL;
    out->revoke = entry->change == AUTHORITY_REVOKE ? part : NULL;
    out->voters = entry->change == AUTHORITY_VOTERS ? part : NULL;
    out->setting = entry->change == AUTHORITY_SETTING ? part : NULL;
    out->checkpoint = entry->change == AUTHORITY_CHECKPOINT ? part : NULL;
}

static const struct codec_field ENTRY_FIELDS[] = {
    CODEC_NUMBER(1, struct authority_entry, number, 1, INT32_MAX),
    CODEC_ID(2, struct authority_entry, previous),
    CODEC_NUMBER(8, struct authority_entry, superseded_count, 0, INT32_MAX),
};
static const struct codec_record ENTRY = {AUTHORITY_RECORD(ENTRY_FIELDS, struct authority_entry, entry),
                                          .read = entry_read, .write = entry_write};

CODEC_FUNCTIONS(authority_entry, struct authority_entry, ENTRY);

// Returns true if `text` is a valid name, a name prefix followed by "*", or just "*".
static bool invite_is_pattern(struct bytes text)
{
    bool has_star = text.size && text.data[text.size - 1] == '*';
    struct bytes prefix = bytes_of(text.data, text.size - has_star);
    return name_is_valid(prefix) || (has_star && prefix.size == 0);
}

static void invite_check(struct codec *codec, void *out)
{
    const struct invite *invite = out;
    codec_check(codec, invite_is_pattern(bytes_of_text(invite->name_pattern)));
    codec_check(codec, invite->kept.size % AUTHORITY_KEPT_SIZE == 0);
    codec_check(codec, invite->is_final ? !invite->uses && !invite->expels.size : !invite->kept.size);
}

static const struct codec_field INVITE_FIELDS[] = {
    CODEC_ID(1, struct invite, token_key),
    CODEC_ID(2, struct invite, inviter),
    CODEC_LABELS(3, struct invite, labels),
    CODEC_NUMBER(4, struct invite, uses, 0, LIMIT_MEMBER_COUNT_MAX),
    CODEC_INSTANT(5, struct invite, expires_ms),
    CODEC_TEXT(6, struct invite, name_pattern, LIMIT_NAME_SIZE_MAX),
    CODEC_COUNTER(7, struct invite, authority_number),
    CODEC_BYTES(8, struct invite, expels, LIMIT_AUTHORITY_SIZE_MAX),
    CODEC_NUMBER(9, struct invite, made_ms, 0, LIMIT_WALL_MS_MAX),
    CODEC_ANY(10, struct invite, is_worker),
    CODEC_ANY(487, struct invite, is_view_only),
    CODEC_ANY(465, struct invite, is_final),
    CODEC_BYTES(466, struct invite, kept, LIMIT_KEPT_COUNT_MAX *AUTHORITY_KEPT_SIZE),
};
static const struct codec_record INVITE = {
    CODEC_ROWS(INVITE_FIELDS, struct invite), .descriptor = &katydid__authority__invite__descriptor,
    .is_exact = true, .body_max = LIMIT_NODE_RECORD_SIZE_MAX, .read = invite_check};

CODEC_FUNCTIONS(invite, struct invite, INVITE);

static const struct codec_field ADMISSION_FIELDS[] = {
    CODEC_ID(1, struct admission, invite),
    CODEC_NUMBER(2, struct admission, use, 0, LIMIT_MEMBER_COUNT_MAX - 1),
    CODEC_ID(3, struct admission, node_key),
    CODEC_NAME(4, struct admission, name),
    CODEC_INSTANT(7, struct admission, at_ms),
    CODEC_ID(8, struct admission, runner_key),
    CODEC_ID(400, struct admission, proof),
    CODEC_NAME_OR_EMPTY(401, struct admission, requested_name),
    CODEC_ID(465, struct admission, consent),
};
static const struct codec_record ADMISSION = {
    AUTHORITY_RECORD(ADMISSION_FIELDS, struct admission, admission)};

CODEC_FUNCTIONS(admission, struct admission, ADMISSION);

static const struct codec_field KEYS_FIELDS[] = {
    CODEC_ID(1, struct node_keys, datagram_key),
    CODEC_COUNTER(2, struct node_keys, serial),
    CODEC_ID(3, struct node_keys, admission),
    CODEC_NAME(4, struct node_keys, version),
};
static const struct codec_record KEYS = {AUTHORITY_RECORD(KEYS_FIELDS, struct node_keys, keys)};

CODEC_FUNCTIONS(node_keys, struct node_keys, KEYS);

static void node_record_check(struct codec *codec, void *out)
{
    const struct node_record *record = out;
    codec_check(codec, record->kept.size % AUTHORITY_KEPT_SIZE == 0);
    codec_check(codec, record->is_expelled || (!record->kept.size && !record->is_purged));
}

static const struct codec_field NODE_FIELDS[] = {
    CODEC_ID(1, struct node_record, node_key),
    CODEC_NAME(2, struct node_record, name),
    CODEC_LABELS(3, struct node_record, labels),
    CODEC_ID(4, struct node_record, salt),
    CODEC_NUMBER(5, struct node_record, weight, 0, LIMIT_WEIGHT_MAX),
    CODEC_ANY(6, struct node_record, is_worker),
    CODEC_NUMBER(7, struct node_record, serial, 1, INT64_MAX),
    CODEC_COUNTER(8, struct node_record, authority_number),
    CODEC_ANY(9, struct node_record, is_expelled),
    CODEC_INSTANT(200, struct node_record, at_ms),
    CODEC_BYTES(10, struct node_record, kept, LIMIT_KEPT_COUNT_MAX *AUTHORITY_KEPT_SIZE),
    CODEC_ANY(11, struct node_record, is_purged),
    CODEC_ID(12, struct node_record, runner_key),
};
static const struct codec_record NODE = {
    CODEC_ROWS(NODE_FIELDS, struct node_record), .descriptor = &katydid__authority__node_record__descriptor,
    .is_exact = true, .body_max = LIMIT_NODE_RECORD_SIZE_MAX, .read = node_record_check};

CODEC_FUNCTIONS(node_record, struct node_record, NODE);
