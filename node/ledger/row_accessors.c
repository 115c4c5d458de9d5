#include "node/ledger/row_accessors.h"

#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_kind.h"
#include "proto/reason/reason.h"
#include "proto/record/signed_envelope.h"
#include "proto/record/spread_settings.h"

#include <string.h>

int row_list_decode(const struct envelope *envelope, struct arena *arena, struct row_list *list)
{
    switch (envelope->kind) {
    case ENVELOPE_CLAIM:
        *list = (struct row_list){.kind = EVENT_ROW_CLAIM, .item_size = sizeof *list->claims};
        return ledger_claims_decode(envelope->body, arena, &list->claims, &list->count);
    case ENVELOPE_RESULT:
        *list = (struct row_list){.kind = EVENT_ROW_RESULT, .item_size = sizeof *list->results};
        return ledger_results_decode(envelope->body, arena, &list->results, &list->count);
    case ENVELOPE_SKIP:
        *list = (struct row_list){.kind = EVENT_ROW_SKIP, .item_size = sizeof *list->skips};
        return ledger_skips_decode(envelope->body, arena, &list->skips, &list->count);
    case ENVELOPE_CURSOR:
        *list = (struct row_list){.kind = EVENT_ROW_CURSOR, .item_size = sizeof *list->cursors};
        return ledger_cursors_decode(envelope->body, arena, &list->cursors, &list->count);
    case ENVELOPE_SEGMENT:
        *list = (struct row_list){.kind = EVENT_ROW_SEGMENT, .item_size = sizeof *list->segments};
        return ledger_segments_decode(envelope->body, arena, &list->segments, &list->count);
    default:
        return LEDGER_MALFORMED;
    }
}

void row_list_get(const struct row_list *list, size_t index, struct event_row *row)
{
    assert(index < list->count && list->item_size <= sizeof row->is);
    row->kind = list->kind;
    row->index = (uint32_t)index;
    row->is_shared = list->count > 1;
    memcpy(&row->is, (const char *)list->any + index * list->item_size, list->item_size);
}

const struct ledger_occurrence *row_occurrence(const struct event_row *row)
{
    switch (row->kind) {
    case EVENT_ROW_CLAIM:
        return &row->is.claim.occurrence;
    case EVENT_ROW_RESULT:
        return &row->is.result.occurrence;
    case EVENT_ROW_SKIP:
        return &row->is.skip.occurrence;
    default:
        return NULL;
    }
}

struct ledger_root row_root(const struct event_row *row)
{
    assert(row->kind == EVENT_ROW_RESULT || row->kind == EVENT_ROW_SKIP);
    const struct ledger_occurrence *run = row_occurrence(row);
    struct ledger_root root = ledger_root_of(
        row->kind == EVENT_ROW_RESULT ? &row->is.result.root : &row->is.skip.root, run->due_ms);
    root.lineage = ledger_lineage_after(run->job, root.lineage, &run->cause);
    root.round = (struct ledger_round){0};
    return root;
}

const struct ledger_round *row_round(const struct event_row *row)
{
    assert(row_occurrence(row));
    if (row->kind == EVENT_ROW_CLAIM)
        return &row->is.claim.root.round;
    return row->kind == EVENT_ROW_RESULT ? &row->is.result.root.round : &row->is.skip.root.round;
}

uint64_t row_digest(const struct hash *record, uint32_t index)
{
    uint8_t position[sizeof index];
    bytes_store(index, position, sizeof position);
    return short_hash(record->b, bytes_of(position, sizeof position));
}

bool row_is_summary(const struct event_row *row)
{
    return row->kind == EVENT_ROW_RESULT && row->is.result.is_summary;
}

const char *row_job(const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    assert(of || row->kind == EVENT_ROW_CURSOR);
    return of ? of->job : row->is.cursor.job;
}

int64_t row_last_due_ms(const struct event_row *row)
{
    switch (row->kind) {
    case EVENT_ROW_CLAIM:
        return ledger_claim_due_ms(&row->is.claim, row->is.claim.count - 1);
    case EVENT_ROW_RESULT:
        return ledger_result_due_ms(&row->is.result, row->is.result.count ? row->is.result.count - 1 : 0) +
               row->is.result.span_ms;
    case EVENT_ROW_SKIP:
        return row->is.skip.last_due_ms;
    case EVENT_ROW_CURSOR:
        return row->is.cursor.decided_ms;
    default:
        return 0;
    }
}

int64_t row_written_ms(const struct event_row *row)
{
    switch (row->kind) {
    case EVENT_ROW_CLAIM:
        return row->is.claim.at_ms;
    case EVENT_ROW_RESULT:
        return row->is.result.ended_ms;
    case EVENT_ROW_SKIP:
        return row->is.skip.at_ms;
    case EVENT_ROW_CURSOR:
        return row->is.cursor.decided_ms;
    case EVENT_ROW_SEGMENT:
        return row->is.segment.at_ms;
    default:
        return 0;
    }
}

static int64_t round_order_ms(const struct ledger_round *round, int64_t own_ms)
{
    if (round->has_due_time && hash_is_zero(&round->cause))
        return round->time_ms;
    return round->order_ms ? MIN_OF(round->order_ms, own_ms) : own_ms;
}

int64_t row_result_order_ms(const struct ledger_result *result)
{
    if (run_kind_of(&result->occurrence) == RUN_CALENDAR)
        return ledger_result_due_ms(result, result->count - 1);
    int64_t own_ms = result->started_ms ? result->started_ms : result->ended_ms;
    // One day of a backfill does not make up for another, so a success counts from the time of its request.
    if (result->status == LEDGER_OK && result->root.pass.at_ms && !result->root.round.number &&
        ledger_root_is_calendar(&result->root))
        own_ms = MIN_OF(own_ms, result->root.pass.at_ms);
    return round_order_ms(&result->root.round, own_ms);
}

int64_t row_skip_order_ms(const struct ledger_skip *skip)
{
    if (run_kind_of(&skip->occurrence) == RUN_CALENDAR)
        return skip->last_due_ms;
    // A task that was missed during an outage is recorded only after later ones have run.
    const bool is_late = reason_code(skip->reason) == REASON_EXPIRED_WHILE_OFFLINE && skip->triggered_ms;
    return round_order_ms(&skip->root.round, is_late ? skip->triggered_ms : skip->at_ms);
}

enum ledger_status row_status(const struct event_row *row)
{
    if (row->kind == EVENT_ROW_RESULT)
        return row->is.result.status;
    return row->kind == EVENT_ROW_SKIP ? row->is.skip.status : LEDGER_OPEN;
}

bool row_run(const struct event_row *row, uint32_t index, struct row_run *ret)
{
    const struct ledger_claim *claim = &row->is.claim;
    const struct ledger_result *result = &row->is.result;
    if (row->kind == EVENT_ROW_CLAIM && index < claim->count)
        *ret = (struct row_run){ledger_claim_due_ms(claim, index), claim->attempt, claim->run,
                                claim->executor, claim->executor_generation};
    else if (row->kind == EVENT_ROW_RESULT && index < MAX_OF(result->count, 1u))
        *ret = (struct row_run){ledger_result_due_ms(result, index), result->attempt, result->run,
                                row->signer, result->generation};
    else
        return false;
    if (index > 0) {
        struct ledger_occurrence occurrence = *row_occurrence(row);
        occurrence.due_ms = ret->due_ms;
        const struct occurrence_id id = occurrence_id_of(&occurrence);
        ret->id = run_id_of(&id, &ret->executor, ret->generation, ret->attempt);
    }
    return true;
}

bool row_single(const struct event_row *row, uint32_t position, struct event_row *ret)
{
    struct row_run run;
    const bool is_range = row->kind == EVENT_ROW_RESULT && row->is.result.count > 1;
    if (is_range ? !row_run(row, position, &run) : position > 0)
        return false;
    *ret = *row;
    if (!is_range)
        return true;
    struct ledger_result *single = &ret->is.result;
    single->occurrence.due_ms = run.due_ms;
    single->run = run.id;
    single->started_ms = ledger_result_started_ms(&row->is.result, position);
    single->ended_ms = ledger_result_ended_ms(&row->is.result, position);
    single->count = 1;
    single->step_ms = 0;
    single->late_ms = single->took_ms = NULL;
    return true;
}

bool row_run_is_before(const struct row_run *run, uint32_t attempt, const struct run_id *id)
{
    return run->attempt != attempt ? run->attempt < attempt : memcmp(&run->id, id, sizeof *id) < 0;
}

bool row_decode(struct arena *arena, struct event_row *row)
{
    struct envelope envelope;
    struct row_list list;
    if (envelope_parse(row->envelope, &envelope) || row_list_decode(&envelope, arena, &list) ||
        row->index >= list.count)
        return false;
    row->signer = envelope.signer;
    row_list_get(&list, row->index, row);
    return true;
}

bool row_is_private(const struct event_row *row)
{
    return row->kind == EVENT_ROW_SKIP && row->is.skip.is_private;
}

struct bytes row_cause_record(const struct event_row *row)
{
    if (row->kind == EVENT_ROW_CLAIM)
        return row->is.claim.cause_record;
    return row->kind == EVENT_ROW_RESULT ? row->is.result.cause_record : row->is.skip.cause_record;
}

struct bytes row_parameters(const struct event_row *row)
{
    if (row->kind == EVENT_ROW_CLAIM)
        return row->is.claim.parameters;
    return row->kind == EVENT_ROW_RESULT ? row->is.result.parameters : row->is.skip.parameters;
}

struct ledger_occurrence row_cursor_subject(const struct ledger_cursor *cursor)
{
    struct ledger_occurrence subject = {.incarnation = cursor->incarnation,
                                        .schedule_version = cursor->schedule_version,
                                        .trigger = cursor->trigger,
                                        .target = cursor->target,
                                        .due_ms = cursor->decided_ms};
    memcpy(subject.job, cursor->job, sizeof subject.job);
    return subject;
}

bool row_is_run_record(const struct event_row *row)
{
    return row_is_summary(row) && row->is.result.absent_count &&
           spread_task_of(&row->is.result.occurrence.target).number;
}

struct node_id row_record_page(size_t index)
{
    return spread_target((struct spread_task){.number = (uint16_t)(index + 1), .count = SPREAD_COUNT_MAX});
}

char *row_copy_item_values(const struct ledger_result *result)
{
    const struct bytes values = result->values;
    return result->list_tag && values.size ? memcpy(base_alloc(values.size + 1, 1), values.data, values.size)
                                           : NULL;
}
