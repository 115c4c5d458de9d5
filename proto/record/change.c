#include "proto/record/change.h"

#include <string.h>

#include "proto/record/change.pb-c.h"
#include "proto/codec/codec.h"
#include "proto/base/text.h"

_Static_assert((int)CHANGE_MALFORMED == (int)CODEC_MALFORMED, "error codes must match");

static void pause_check(struct codec *codec, void *out)
{
    const struct pause *pause = out;
    codec_check(codec, pause->life % 2 == 1);
}

static const struct codec_field PAUSE_FIELDS[] = {
    CODEC_NAME(1, struct pause, namespace_name),
    CODEC_NAME(2, struct pause, name),
    CODEC_NUMBER(3, struct pause, life, 1, INT64_MAX),
    CODEC_STAMP(4, struct pause, stamp),
    CODEC_INSTANT(5, struct pause, until_ms),
    CODEC_IDS(6, struct pause, lifts, lift_count, LIMIT_LIFTED_PAUSE_COUNT_MAX),
    CODEC_COUNTER(7, struct pause, authority_number),
    CODEC_TEXT_OR_NULL(8, struct pause, note, LIMIT_TEXT_SIZE_MAX),
};
static const struct codec_record PAUSE = {CODEC_ROWS(PAUSE_FIELDS, struct pause),
                                          .descriptor = &katydid__change__pause__descriptor,
                                          .read = pause_check};

CODEC_FUNCTIONS(pause, struct pause, PAUSE);

static void removal_check(struct codec *codec, void *out)
{
    const struct removal *removal = out;
    codec_check(codec, removal->life % 2 == 0);
}

static const struct codec_field REMOVAL_FIELDS[] = {
    CODEC_NAME(1, struct removal, namespace_name),       CODEC_NAME(2, struct removal, name),
    CODEC_NUMBER(3, struct removal, life, 1, INT64_MAX), CODEC_STAMP(4, struct removal, stamp),
    CODEC_COUNTER(5, struct removal, authority_number),
};
static const struct codec_record REMOVAL = {CODEC_ROWS(REMOVAL_FIELDS, struct removal),
                                            .descriptor = &katydid__change__delete__descriptor,
                                            .read = removal_check};

CODEC_FUNCTIONS(removal, struct removal, REMOVAL);

// A run with overrides has its own action number. Older versions skip unknown fields but reject unknown
// actions, so they cannot run the request without its overrides.
enum { WIRE_RUN_CHANGED = ORDER_EMIT + 1 };

bool order_changes_command(const struct order *order)
{
    return order->user[0] != 0;
}

const char *order_variable_problem(const struct order *order, size_t index)
{
    const char *variable = order->variables[index];
    size_t name_size = strcspn(variable, "=");
    if (name_size == 0 || !variable[name_size])
        return "is not of the form NAME=VALUE";
    if (text_starts_with(variable, "KATYDID_"))
        return "starts with KATYDID_, which is reserved for the agent";
    for (size_t i = 0; i < index; i++)
        if (strncmp(order->variables[i], variable, name_size + 1) == 0)
            return "is given twice";
    return NULL;
}

size_t order_override_size(const struct order *order)
{
    size_t size = 0;
    for (size_t i = 0; i < order->argument_count; i++)
        size += strlen(order->arguments[i]);
    for (size_t i = 0; i < order->variable_count; i++)
        size += strlen(order->variables[i]);
    return size;
}

static void order_read_changes(struct codec *codec, struct order *order)
{
    bool is_changed = (int)order->action == WIRE_RUN_CHANGED;
    if (is_changed)
        order->action = ORDER_RUN;
    codec_check(codec, is_changed == order_changes_command(order));
    codec_check(codec, is_changed == (order->has_arguments || order->variable_count > 0));
    codec_check(codec, order->has_arguments || order->argument_count == 0);
    codec_check(codec, !is_changed || order->from_ms == 0);
    codec_check(codec, order_override_size(order) <= ORDER_OVERRIDE_SIZE_MAX);
    for (size_t i = 0; i < order->variable_count; i++)
        codec_check(codec, !order_variable_problem(order, i));
}

static void order_write(const void *in, struct arena *scratch, void *message)
{
    const struct order *order = in;
    (void)scratch;
    if (order->action == ORDER_RUN && order_changes_command(order))
        ((Katydid__Change__Order *)message)->action = WIRE_RUN_CHANGED;
}

static void order_check(struct codec *codec, void *out)
{
    const Katydid__Change__Order *in = codec->message;
    struct order *order = out;
    codec_check(codec, !order->user[0] || name_is_user(bytes_of_text(order->user)));
    order_read_changes(codec, order);
    bool is_range = order->from_ms > 0 && order->until_ms >= order->from_ms && order->action == ORDER_RUN;
    // A request to emit names an event, and events have no incarnation.
    codec_check(codec, order->action == ORDER_EMIT ? order->life == 0 : order->life % 2 == 1);
    codec_check(codec, order->action == ORDER_CANCEL || in->run.len == 0);
    codec_check(codec, order->not_after_ms >= order->not_before_ms &&
                           order->not_after_ms - order->not_before_ms <= LIMIT_ORDER_MS_MAX);
    codec_check(codec, is_range || (order->from_ms == 0 && order->until_ms == 0));
}

static const struct codec_field ORDER_FIELDS[] = {
    CODEC_ID(1, struct order, random),
    CODEC_NUMBER(2, struct order, action, ORDER_RUN, WIRE_RUN_CHANGED),
    CODEC_NAME(3, struct order, namespace_name),
    CODEC_NAME(4, struct order, name),
    CODEC_ID_OR_ZERO(5, struct order, run),
    CODEC_IDS(6, struct order, targets, target_count, LIMIT_TARGET_COUNT_MAX),
    CODEC_INSTANT(7, struct order, not_before_ms),
    CODEC_INSTANT(8, struct order, not_after_ms),
    CODEC_STAMP(9, struct order, stamp),
    CODEC_COUNTER(10, struct order, life),
    CODEC_COUNTER(11, struct order, authority_number),
    CODEC_INSTANT(12, struct order, from_ms),
    CODEC_INSTANT(13, struct order, until_ms),
    CODEC_WORD(14, struct order, user),
    CODEC_ANY(15, struct order, has_arguments),
    CODEC_TEXTS(16, struct order, arguments, argument_count, ORDER_ARGUMENT_COUNT_MAX,
                ORDER_OVERRIDE_SIZE_MAX),
    CODEC_TEXTS(17, struct order, variables, variable_count, ORDER_VARIABLE_COUNT_MAX,
                ORDER_OVERRIDE_SIZE_MAX),
};
static const struct codec_record ORDER = {CODEC_ROWS(ORDER_FIELDS, struct order),
                                          .descriptor = &katydid__change__order__descriptor,
                                          .read = order_check, .write = order_write};

CODEC_FUNCTIONS(order, struct order, ORDER);

static const struct codec_field EVENT_FIELDS[] = {
    CODEC_NAME(1, struct event_record, namespace_name),
    CODEC_NAME(2, struct event_record, name),
    CODEC_ID(3, struct event_record, random),
    CODEC_STAMP(4, struct event_record, stamp),
    CODEC_INSTANT(5, struct event_record, expires_ms),
    CODEC_BYTES(6, struct event_record, data, LIMIT_EVENT_DATA_SIZE_MAX),
    CODEC_COUNTER(7, struct event_record, authority_number),
};
static const struct codec_record EVENT = {CODEC_ROWS(EVENT_FIELDS, struct event_record),
                                          .descriptor = &katydid__change__event__descriptor};

CODEC_FUNCTIONS(event_record, struct event_record, EVENT);
