#include "node/cli/output/queue_row.h"

#include <string.h>

#include "proto/reason/reason.h"

struct print_text queue_row_name(const struct control_queue_entry *run)
{
    return run->task ? print_format("%s:%u", print_job_name(run->job).text, run->task)
                     : print_job_name(run->job);
}

const char *queue_row_state(const struct control_queue_entry *run)
{
    return run->state == CONTROL_RUNNING ? "running" : run->state == CONTROL_FROZEN ? "frozen" : "waiting";
}

enum terminal_colour queue_row_colour(const struct control_queue_entry *run)
{
    return run->state == CONTROL_RUNNING  ? TERMINAL_GREEN
           : run->state == CONTROL_FROZEN ? TERMINAL_BLUE
                                          : TERMINAL_YELLOW;
}

// Formats the predicted start or end of a run, like "in about 12s". If the predicted time is less than a
// second away or has passed, returns "any moment".
static struct print_text describe_ahead(const struct control_queue_entry *run, int64_t at_ms, int64_t now_ms)
{
    if (at_ms < now_ms + 1000)
        return print_format("any moment");
    return print_format("in %s%s", run->is_guess ? "about " : "",
                        print_duration((at_ms - now_ms + 500) / 1000 * 1000).text);
}

static struct print_text describe_future(const struct control_queue_entry *run, int64_t now_ms)
{
    bool is_waiting = run->state == CONTROL_WAITING;
    struct print_text start = describe_ahead(run, run->start_ms, now_ms);
    struct print_text end = describe_ahead(run, run->end_ms, now_ms);
    if (is_waiting && !run->start_ms)
        return print_format("; its start is too far ahead to predict");
    if (is_waiting)
        return print_format("; expected to start %s%s%s", start.text, run->end_ms ? ", end " : "",
                            run->end_ms ? end.text : "");
    return run->end_ms ? print_format("; expected to end %s", end.text) : (struct print_text){""};
}

static struct queue_row_sentence describe_group(const struct control_queue_entry *run)
{
    struct queue_row_sentence sentence;
    struct print_text why = {""};
    if (run->group_awaited[0])
        why = print_format(" (until %s responds)", run->group_awaited);
    else if (run->behind[0])
        why = print_format(" (%u of %u held, %sby %s)", run->group_held, run->group_limit,
                           run->group_held > 1 ? "one " : "", print_job_name(run->behind).text);
    snprintf(sentence.text, sizeof sentence.text, "waiting %s so far for group %s%s",
             print_duration((int64_t)run->waited_ms).text, run->group, why.text);
    return sentence;
}

static struct queue_row_sentence describe_key_limit(const struct control_queue_entry *run, int64_t now_ms)
{
    struct queue_row_sentence sentence;
    const struct print_text why = run->key_slots
                                      ? print_format("its signer's key is limited to %u slot%s per node",
                                                     run->key_slots, run->key_slots == 1 ? "" : "s")
                                      : print_format("the last slot is reserved for keys without limits");
    snprintf(sentence.text, sizeof sentence.text, "waiting for %s: %s%s",
             print_duration((int64_t)run->waited_ms).text, why.text, describe_future(run, now_ms).text);
    return sentence;
}

static struct queue_row_sentence describe_wait(const struct control_queue_entry *run, const char *awaited)
{
    struct queue_row_sentence sentence;
    snprintf(sentence.text, sizeof sentence.text, "waiting %s so far for %.500s",
             print_duration((int64_t)run->waited_ms).text, awaited);
    return sentence;
}

struct queue_row_sentence queue_row_sentence(const struct control_queue_entry *run, int64_t now_ms)
{
    if (run->awaits_votes)
        return describe_wait(run, "a majority of the voters");
    if (reason_code(run->waits_for))
        return describe_wait(run, reason_text(run->waits_for).text);
    if (run->group[0])
        return describe_group(run);
    if (run->key_slots || run->is_slot_reserved)
        return describe_key_limit(run, now_ms);
    struct queue_row_sentence sentence;
    bool is_frozen = run->state == CONTROL_FROZEN, is_running = run->state == CONTROL_RUNNING;
    bool is_behind = run->behind[0] && !is_running;
    uint64_t span_ms = is_running ? run->ran_ms : is_frozen ? run->frozen_ms : run->waited_ms;
    snprintf(sentence.text, sizeof sentence.text, "%s for %s%s%s%s%s%s", queue_row_state(run),
             print_duration((int64_t)span_ms).text, is_behind ? " behind " : "",
             is_behind ? print_job_name(run->behind).text : "",
             is_behind ? print_format(", priority %u", run->behind_priority).text : "",
             is_frozen ? print_format(", having run %s", print_duration((int64_t)run->ran_ms).text).text : "",
             describe_future(run, now_ms).text);
    return sentence;
}

struct print_text queue_row_span(uint64_t span_ms)
{
    return span_ms ? print_duration((int64_t)span_ms) : print_format("-");
}

struct print_text queue_row_length(const struct control_queue_entry *run)
{
    struct print_text length = print_duration((int64_t)run->length_ms);
    if (run->length_from == CONTROL_LENGTH_STATED)
        return print_format("%s stated", length.text);
    if (run->length_from == CONTROL_LENGTH_LEARNT)
        return print_format("%s +-%s learnt", length.text, print_duration((int64_t)run->spread_ms).text);
    return print_format("unknown");
}

static struct print_text describe_predicted(const struct control_queue_entry *run, int64_t at_ms,
                                            int64_t now_ms)
{
    if (!at_ms)
        return print_format("-");
    return print_format("%s%s", run->is_guess ? "~" : "", print_relative(MAX_OF(at_ms, now_ms), now_ms).text);
}

struct print_text queue_row_start(const struct control_queue_entry *run, int64_t now_ms)
{
    if (run->state != CONTROL_WAITING && run->start_ms)
        return print_relative(MIN_OF(run->start_ms, now_ms), now_ms);
    return describe_predicted(run, run->start_ms, now_ms);
}

struct print_text queue_row_end(const struct control_queue_entry *run, int64_t now_ms)
{
    return describe_predicted(run, run->end_ms, now_ms);
}

struct print_text queue_row_behind(const struct control_queue_entry *run)
{
    if (run->awaits_votes)
        return print_format("voters");
    if (reason_code(run->waits_for))
        return print_format("%s", reason_text_brief(run->waits_for, NULL).text);
    if (run->group[0])
        return print_format("group %s", run->group);
    if (run->key_slots || run->is_slot_reserved)
        return print_format("key limit");
    if (!run->behind[0] || run->state == CONTROL_RUNNING)
        return (struct print_text){""};
    return print_format("%s (%u)", print_job_name(run->behind).text, run->behind_priority);
}

static void print_share(const struct resources_item *total, uint64_t amount, struct buffer *out)
{
    char used[RESOURCES_TEXT_SIZE], all[RESOURCES_TEXT_SIZE];
    struct resources_item share = *total;
    share.amount = amount;
    resources_print(&share, true, used);
    resources_print(total, true, all);
    buffer_add_format(out, "%s %s/%s", total->name, used, all);
}

void queue_row_print_used(const struct control_queue *queue, struct buffer *out)
{
    const struct resources_item slots = {RESOURCES_SLOTS,
                                         resources_capacity(&queue->capacity, RESOURCES_SLOTS)};
    print_share(&slots, resources_amount(&queue->used, RESOURCES_SLOTS), out);
    for (int is_idle = 0; is_idle <= 1; is_idle++) {
        for (size_t i = 0; i < queue->capacity.count; i++) {
            const struct resources_item *item = &queue->capacity.items[i];
            uint64_t amount = resources_amount(&queue->used, item->name);
            if (strcmp(item->name, RESOURCES_SLOTS) == 0 || (amount == 0) != is_idle)
                continue;
            buffer_add_text(out, ", ");
            print_share(item, amount, out);
        }
    }
    buffer_add_u8(out, 0);
}
