#include "node/runner/trust/ballot_box.h"

#include <stdlib.h>

#include "crdt/voter_list.h"
#include "node/calendar/calendar_trigger.h"
#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_kind.h"
#include "proto/base/sorted_array.h"

struct ballot_box_entry {
    struct hash id; // of the value as described, whose occurrence id covers the job
    struct ballot ballot;
    struct hash receipt;
    uint64_t drawn_ns;
    bool has_majority;
};

void ballot_box_deinit(struct ballot_box *box)
{
    free(box->items);
    *box = (struct ballot_box){0};
}

static struct hash hash_run(const char *kind, int64_t time_ms, struct bytes detail)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-vote-run-1");
    hasher_add_text(&hasher, kind);
    hasher_add_u64(&hasher, (uint64_t)time_ms);
    hasher_add(&hasher, detail.data, detail.size);
    return hasher_finish(&hasher);
}

// Names a scheduled run by its local time too, because nodes with other zone rules give it another due time.
static void set_alias(const struct ballot_box_start *start, struct ballot_value *value)
{
    struct due *due = NULL;
    if (!start->zone ||
        due_open(start->definition, trigger_position(start->definition, start->occurrence->trigger),
                 start->zone, &due, &(struct trigger_error){0}))
        return;
    const int64_t local_ms = trigger_local_ms(due_trigger(due), start->due_ms);
    due_free(due);
    if (!local_ms)
        return;
    const struct zone_local local = zone_local_at(start->zone, local_ms / 1000);
    const bool is_repeat = local.kind == ZONE_OVERLAP && local.second_s == start->due_ms / 1000;
    value->alias =
        hash_run(is_repeat ? "repeated" : "local", local_ms, bytes_of_text(start->definition->zone));
}

// Names a dependent run by its lineage too. An ordinary upstream job that is edited during a partition runs
// under two ids, and so does every job downstream of it.
static struct hash hash_lineage(const struct ledger_root *root)
{
    CLEANUP(buffer_deinit) struct buffer lineage = {0};
    buffer_add_u64(&lineage, root->lineage);
    return hash_run("after", root->time_ms, buffer_view(&lineage));
}

struct ballot ballot_box_describe(const struct ballot_box_start *start, const struct authority_log *log)
{
    const struct definition *definition = start->definition;
    const struct ledger_occurrence *occurrence = start->occurrence;
    const bool is_scheduled = run_kind_of(occurrence) == RUN_CALENDAR;
    const struct definition_trigger *trigger =
        trigger_by_number(definition, occurrence->trigger)->kind != DEFINITION_NONE
            ? trigger_by_number(definition, occurrence->trigger)
            : NULL;
    struct ballot ballot = {
        .value = {.list = voter_list_current(log).id,
                  .occurrence = occurrence_id_of(occurrence).hash,
                  .date_ms = MAX_OF(is_scheduled ? start->due_ms : start->root.time_ms, 0),
                  .attempt = start->attempt,
                  .node = start->node},
        .is_retry = start->attempt > 1 && start->attempt <= 1 + definition->retry_times};
    memcpy(ballot.job, occurrence->job, sizeof ballot.job);
    // A manual run may name this node as its target, which must not make it a task of its own.
    if (definition->fanout.kind)
        ballot.value.target = occurrence->target;
    // The cause of a join contains the number of its trigger, which an edit can change.
    if (trigger && trigger->kind == DEFINITION_AFTER && trigger->all)
        ballot.value.run = hash_run("join", start->root.time_ms, bytes_of(start->root.cause.b, HASH_SIZE));
    else
        ballot.value.run = ballot_run_id(start->due_ms, &occurrence->cause);
    ballot.value.alias = ballot.value.run;
    if (is_scheduled)
        set_alias(start, &ballot.value);
    else if (trigger && trigger->kind == DEFINITION_AFTER && !trigger->all)
        ballot.value.alias = hash_lineage(&start->root);
    return ballot;
}

static struct ballot_box_entry *find(const struct ballot_box *box, const struct ballot *described)
{
    const struct hash id = ballot_value_id(&described->value);
    return FIND_BY(box->items, box->count, id, &id);
}

void ballot_box_draw(struct ballot_box *box, const struct ballot *described,
                     const uint8_t random[2 * BALLOT_RANDOM_SIZE], uint64_t boottime_ns, struct buffer *out)
{
    const struct ballot_box_entry *known = find(box, described);
    struct ballot_box_entry entry = {
        .id = ballot_value_id(&described->value), .ballot = *described, .drawn_ns = boottime_ns};
    entry.receipt =
        known ? known->receipt : hash_tagged("katydid-receipt-1", bytes_of(random, BALLOT_RANDOM_SIZE));
    ballot_set_nonce(&entry.ballot.value, &entry.receipt);
    memcpy(entry.ballot.challenge, random + BALLOT_RANDOM_SIZE, BALLOT_RANDOM_SIZE);
    if (known || box->count == BALLOT_BOX_COUNT_MAX)
        SORTED_REMOVE(box->items, box->count, known ? (size_t)(known - box->items) : 0);
    *APPEND(box->items, box->count, box->capacity) = entry;
    ballot_encode(&entry.ballot, out);
}

static bool is_majority(const struct ballot *ballot, const struct ballot_votes *votes,
                        const struct authority_log *log)
{
    const struct voter_list list = voter_list_current(log);
    bool has_voted[LIMIT_VOTER_COUNT_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < votes->count; i++) {
        const struct node_id voter = node_id_of(&votes->items[i].key);
        const int at = voter_list_find(&list, &voter);
        if (at < 0 || has_voted[at] || authority_log_find_revocation(log, &voter) ||
            !ballot_verify(ballot, &log->fleet, &votes->items[i]))
            continue;
        has_voted[at] = true;
        count++;
    }
    return hash_equal(&list.id, &ballot->value.list) && count >= voter_list_majority(&list);
}

void ballot_box_add_votes(struct ballot_box *box, const struct authority_log *log, struct bytes payload)
{
    struct ballot_votes votes = {0};
    struct wire wire = wire_reading(payload);
    ballot_wire_votes(&wire, &votes);
    for (size_t i = 0; wire_is_done(&wire) && i < box->count; i++)
        if (memcmp(box->items[i].ballot.challenge, votes.challenge, sizeof votes.challenge) == 0)
            box->items[i].has_majority = is_majority(&box->items[i].ballot, &votes, log);
}

bool ballot_box_consume(struct ballot_box *box, const struct ballot *described, uint64_t boottime_ns,
                        struct hash *ret_receipt)
{
    const struct ballot_box_entry *entry = find(box, described);
    if (!entry || !entry->has_majority || boottime_ns - entry->drawn_ns > BALLOT_VALID_MS * UINT64_C(1000000))
        return false;
    *ret_receipt = entry->receipt;
    SORTED_REMOVE(box->items, box->count, (size_t)(entry - box->items));
    return true;
}
