// takeover_answer.c - builds and sends this node's replies to the takeover requests that it has accepted.
#include "node/core/scheduling/ownership/takeover.h"

#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/live_run_reports.h"
#include "node/core/scheduling/scheduler/remote_dispatch.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/run_outcome.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

// --- pending replies ---

static void answer_free(struct takeover_answer *answer)
{
    takeover_records_free(answer);
    free(answer->items);
    free(answer);
}

void takeovers_deinit(struct takeovers *takeovers)
{
    for (size_t i = 0; i < takeovers->count; i++)
        answer_free(takeovers->answers[i]);
    free(takeovers->answers);
    free(takeovers->promises);
    free(takeovers->waiting);
    free(takeovers->unsent);
    *takeovers = (struct takeovers){0};
}

// Returns true if the reply was sent and may still be on its way. It is lost if its link is no longer in use.
static bool is_under_way(const struct takeovers *takeovers, const struct takeover_answer *answer)
{
    const struct link *link = links_find_node(takeovers->net, &answer->to);
    return takeovers->self->now_ms < answer->arrival_ms && link && link->id == answer->link;
}

bool takeover_is_being_answered(const struct takeovers *takeovers, const struct node_id *to,
                                const struct message_takeover_job *request)
{
    for (size_t i = 0; i < takeovers->count; i++) {
        const struct takeover_answer *answer = takeovers->answers[i];
        if (!node_id_equal(&answer->to, to) || (answer->arrival_ms && !is_under_way(takeovers, answer)))
            continue;
        for (size_t k = 0; k < answer->item_count; k++) {
            const struct takeover_item *item = &answer->items[k];
            if (!(answer->arrival_ms && item->is_omitted) &&
                item->request.incarnation == request->incarnation &&
                item->request.epoch_number == request->epoch_number &&
                strcmp(item->request.job, request->job) == 0)
                return true;
        }
    }
    return false;
}

void takeover_send_entries(struct takeovers *takeovers, const struct node_id *to,
                           const struct message_promise_job *jobs, size_t count)
{
    for (size_t at = 0; at < count;) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        size_t written = message_promise_encode(jobs + at, count - at, &body);
        assert(written > 0); // otherwise the loop would never end
        at += written;
        links_send(takeovers->net, to, MESSAGE_TAKEOVER_REPLY, buffer_view(&body));
    }
}

struct message_promise_job takeover_reply_entry(const struct message_takeover_job *request,
                                                const struct ledger_epoch *promised)
{
    struct message_promise_job entry = {.incarnation = request->incarnation,
                                        .request_epoch = request->epoch_number,
                                        .epoch_number = promised->number,
                                        .epoch_node = promised->node};
    memcpy(entry.job, request->job, sizeof entry.job);
    return entry;
}

void takeover_start_reply(struct takeovers *takeovers, const struct node_id *to, struct takeover_item *items,
                          size_t count)
{
    struct takeover_answer *answer = base_alloc(1, sizeof *answer);
    *answer = (struct takeover_answer){
        .to = *to, .items = items, .item_count = count, .ticket = takeovers->self->outbox.ticket};
    *APPEND(takeovers->answers, takeovers->count, takeovers->capacity) = answer;
    takeover_records_query(takeovers, answer);
    // Try to send the reply now; it is ready if it needs no disk queries or if the disk has failed
    takeover_settled(takeovers);
}

// --- building and sending a reply ---

// Contents of a takeover reply under construction.
struct reply {
    struct message_promise_job *jobs; // owned
    struct message_cursor *cursors;   // owned
    struct run_id *running;           // owned
    struct message_open *open;        // owned
    size_t job_count, cursor_count, running_count, open_count;
};

// Returns the time up to which this node's takeover reply reports a trigger's due times as handled. If our
// disk has failed, no other node may know our newest claims. The time is then moved back to before the claims
// whose runs have not started, so that the new owner does not skip those due times. A node that does have the
// claims still honours them.
static int64_t decided_ms(const struct takeovers *takeovers, const struct job *job,
                          const struct trigger_state *state)
{
    int64_t decided_ms = state->cursor.decided_ms;
    for (size_t i = job->attempts.count; takeovers->self->storage == EVENT_STORAGE_FAILED && i-- > 0;) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (due->key.trigger != state->trigger ||
            !jobs_find_trigger(job, due->key.schedule_version, due->key.trigger))
            continue;
        if (run_status_so_far(due) != LEDGER_OPEN || takeover_is_running_here(takeovers, due))
            break;
        decided_ms = MIN_OF(decided_ms, due->key.due_ms - 1);
    }
    return decided_ms;
}

static void add_cursors(const struct takeovers *takeovers, struct reply *reply,
                        struct message_promise_job *entry, const struct job *job, int64_t after_ms)
{
    entry->cursors = &reply->cursors[reply->cursor_count];
    for (size_t i = 0; i < job->trigger_count && entry->cursor_count < LIMIT_TRIGGER_COUNT_MAX; i++) {
        const struct message_cursor cursor = {.schedule_version = job->triggers[i].schedule_version,
                                              .trigger = job->triggers[i].trigger,
                                              .decided_ms = decided_ms(takeovers, job, &job->triggers[i]),
                                              .claimed_ms = job->triggers[i].cursor.claimed_ms,
                                              .local_ms = job->triggers[i].cursor.local_ms};
        if (cursor.decided_ms > after_ms || cursor.local_ms)
            entry->cursors[entry->cursor_count++] = cursor;
    }
    reply->cursor_count += entry->cursor_count;
}

static void add_running(const struct takeovers *takeovers, struct reply *reply,
                        struct message_promise_job *entry)
{
    struct run_id *running = &reply->running[reply->running_count];
    entry->running = running;
    for (size_t i = 0; i < takeovers->runs->count && reply->running_count < LIMIT_RUNNING_COUNT_MAX; i++) {
        struct run *run = takeovers->runs->items[i];
        // A start that a stalled runner has not answered must not keep the job busy. The new owner counts it
        // as lost.
        bool is_stuck =
            attempt_is_starting(&run->progress) && takeovers->fleet->stall.state == MEMBER_STALL_RUNNER;
        if (is_stuck || strcmp(run->job, entry->job) != 0)
            continue;
        if (vote_wait_can_yield(run)) {
            runs_check_now(takeovers->runs, run); // drops the run
            continue;
        }
        run->is_reported = true;
        running[entry->running_count++] = run->id;
        reply->running_count++;
    }
}

static void add_evidence(const struct takeovers *takeovers, struct reply *reply,
                         struct message_promise_job *entry, const struct job *job)
{
    entry->evidence = evidence_report(takeovers->jobs, job, &entry->epoch_node);
    entry->low_water_ms = job->low_water_ms;
    entry->open = &reply->open[reply->open_count];
    entry->open_count = open_export(job, entry->open);
    reply->open_count += entry->open_count;
}

// Sends the replaced definitions under which the job's unfinished runs continue. A node that was offline
// during the edits never received them.
static void send_replaced(struct takeovers *takeovers, const struct job *job, const struct node_id *to)
{
    const struct definition *definition = jobs_definition(takeovers->jobs, job);
    for (size_t i = 0; i < definition->replaced_count; i++) {
        const struct hash *id = &definition->replaced[i].id;
        bool is_used = false;
        for (size_t k = 0; !is_used && k < job->attempts.count; k++) {
            const struct attempts_row *due = &job->attempts.items[k];
            is_used = FIND_BY(due->attempts, due->attempt_count, definition, id) &&
                      takeover_is_unsettled(takeovers, job, due);
        }
        if (is_used)
            sync_send(takeovers->net, to, id);
    }
}

static void add_item(struct takeovers *takeovers, struct reply *reply, const struct takeover_answer *answer,
                     const struct takeover_item *item)
{
    const struct job *job = jobs_find(takeovers->jobs, item->request.job);
    struct message_promise_job *entry = &reply->jobs[reply->job_count++];
    *entry = takeover_reply_entry(
        &item->request, &(struct ledger_epoch){.number = item->request.epoch_number, .node = answer->to});
    entry->previous_owner = item->previous_owner;
    if (job && job->incarnation == item->request.incarnation)
        add_cursors(takeovers, reply, entry, job, item->request.decided_ms);
    if (job && job->row && job->incarnation == item->request.incarnation) {
        add_evidence(takeovers, reply, entry, job);
        if (node_id_equal(&item->previous_owner, &takeovers->self->id) && low_water_spares_waiting(job))
            entry->gap_ms = MAX_OF(job->gap_ms, 1);
        send_replaced(takeovers, job, &answer->to);
        live_reports_forward(takeovers->schedule, job, &answer->to);
    }
    add_running(takeovers, reply, entry);
}

// Sends the node that is taking over the collected records and then the reply itself. Both go over the same
// link in order, so once that node has the reply, it has all the records too.
static void send_reply(struct takeovers *takeovers, struct takeover_answer *answer)
{
    struct reply reply = {.jobs = base_alloc(answer->item_count, sizeof *reply.jobs),
                          .cursors =
                              base_alloc(answer->item_count * LIMIT_TRIGGER_COUNT_MAX, sizeof *reply.cursors),
                          .open = base_resize(NULL, answer->item_count * OPEN_RANGE_MAX, sizeof *reply.open),
                          .running = base_resize(NULL, LIMIT_RUNNING_COUNT_MAX, sizeof *reply.running)};
    for (size_t i = 0; i < answer->item_count; i++)
        if (!answer->items[i].is_omitted)
            add_item(takeovers, &reply, answer, &answer->items[i]);
    // Also send the records that our failed disk could not store, as they may exist nowhere else
    if (takeovers->self->storage == EVENT_STORAGE_FAILED)
        replication_send_all(takeovers->ledger, &answer->to);
    if (takeover_records_send(takeovers, answer))
        takeover_send_entries(takeovers, &answer->to, reply.jobs, reply.job_count);
    free(reply.jobs);
    free(reply.cursors);
    free(reply.running);
    free(reply.open);
}

// Returns true if this node may send its takeover reply: the epochs that the reply acknowledges are on disk,
// or the disk has failed. Replying with a failed disk is safe, because this node claims nothing more until it
// restarts, and must then do a takeover first. Not replying would block the requester until this node is
// declared dead.
static bool is_promised(const struct takeovers *takeovers, const struct takeover_answer *answer)
{
    return answer->ticket <= takeovers->self->settled_ticket ||
           takeovers->self->storage == EVENT_STORAGE_FAILED;
}

// Returns true if it will be known in a moment whether a run starts here, which the reply must say.
static bool awaits_pre_vote(const struct takeovers *takeovers, const struct takeover_answer *answer)
{
    for (size_t i = 0; i < takeovers->runs->count; i++) {
        const struct run *run = takeovers->runs->items[i];
        for (size_t k = 0; vote_wait_is_prompt(takeovers->schedule, run) && k < answer->item_count; k++)
            if (strcmp(run->job, answer->items[k].request.job) == 0)
                return true;
    }
    return false;
}

// Keeps a sent reply, without its records, for as long as they may take to arrive. The candidate repeats its
// request every second, and answering each repeat of a large reply would only delay the first one further.
static void mark_sent(struct takeovers *takeovers, struct takeover_answer *answer)
{
    const struct link *link = links_find_node(takeovers->net, &answer->to);
    uint64_t transit_ms =
        MIN_OF(answer->records_size / TAKEOVER_TRANSIT_BYTES_PER_MS, (size_t)TAKEOVER_TRANSIT_MS_MAX);
    answer->link = link && transit_ms >= TAKEOVER_RESEND_MS / 2 ? link->id : 0;
    answer->arrival_ms = takeovers->self->now_ms + transit_ms + 1;
    takeover_records_free(answer);
}

// Sends the reply. One that would overflow the link goes in parts, each once the link has drained. If the
// link is lost meanwhile, so is the reply, and the candidate asks again.
static void send_parts(struct takeovers *takeovers, struct takeover_answer *answer)
{
    const struct link *link = links_find_working(takeovers->net, &answer->to, false);
    const uint64_t link_id = link ? link->id : 0;
    bool is_intact = !answer->sent_size || (link && link_id == answer->link);
    answer->link = link_id;
    while (is_intact) {
        if (answer->sent_size && links_is_congested(takeovers->net, &answer->to))
            return;
        if (answer->has_next_page && answer->sent_size == answer->records_size) {
            takeover_records_next_page(takeovers, answer);
            return;
        }
        if (!answer->has_next_page && answer->records_size - answer->sent_size <= TAKEOVER_ANSWER_SIZE_MAX) {
            send_reply(takeovers, answer);
            mark_sent(takeovers, answer);
            return;
        }
        is_intact = takeover_records_send(takeovers, answer);
    }
    answer->arrival_ms = takeovers->self->now_ms;
}

void takeover_settled(struct takeovers *takeovers)
{
    for (size_t i = takeovers->count; i-- > 0;) {
        struct takeover_answer *answer = takeovers->answers[i];
        if (!answer->arrival_ms && !answer->unfinished && is_promised(takeovers, answer) &&
            !awaits_pre_vote(takeovers, answer))
            send_parts(takeovers, answer);
        if (!answer->arrival_ms || is_under_way(takeovers, answer))
            continue;
        takeovers->answers[i] = takeovers->answers[--takeovers->count];
        answer_free(answer);
    }
}
