#include "node/core/ownership/takeover.h"

#include "crdt/table.h"
#include "crdt/table_job.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/ledger/known.h"
#include "node/core/ledger/row.h"
#include "node/core/ledger/streak.h"
#include "node/core/membership/fleet.h"
#include "node/core/replication/provisional.h"
#include "node/core/replication/replication.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/ledger_flush.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/stall.h"
#include "node/core/self/clock.h"
#include "node/core/self/outbox.h"
#include "node/core/self/query_id.h"
#include "node/core/self/self.h"
#include "node/core/transport/links.h"
#include "proto/change.h"

#include <stdlib.h>
#include <string.h>

// --- answers in the making ---

static int by_id(const struct tree_node *node, const void *key)
{
    const struct takeover_record *record = (const void *)node; // its first member
    return memcmp(&record->id, key, sizeof record->id);
}

static void answer_free(struct takeover_answer *answer)
{
    while (answer->records.count) {
        struct takeover_record *record = tree_take_any(&answer->records);
        buffer_deinit(&record->envelope);
        free(record);
    }
    free(answer->items);
    free(answer->queries);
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

static bool is_being_answered(const struct takeovers *takeovers, const struct node_id *to,
                              const struct message_take_job *asked)
{
    for (size_t i = 0; i < takeovers->count; i++) {
        const struct takeover_answer *answer = takeovers->answers[i];
        if (!node_id_equal(&answer->to, to))
            continue;
        for (size_t k = 0; k < answer->item_count; k++) {
            const struct takeover_item *item = &answer->items[k];
            if (item->asked.life == asked->life && item->asked.epoch_number == asked->epoch_number &&
                strcmp(item->asked.job, asked->job) == 0)
                return true;
        }
    }
    return false;
}

static void send_taken(struct takeovers *takeovers, const struct node_id *to,
                       const struct message_taken_job *jobs, size_t count)
{
    for (size_t at = 0; at < count;) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        size_t written = message_taken_encode(jobs + at, count - at, &body);
        assert(written > 0); // or it would go on for ever
        at += written;
        links_send(takeovers->net, to, MESSAGE_TAKEN, buffer_view(&body));
    }
}

// `known`: the highest epoch promised here.
static struct message_taken_job reply_to(const struct message_take_job *asked,
                                         const struct ledger_epoch *known)
{
    struct message_taken_job taken = {.life = asked->life,
                                      .asked_number = asked->epoch_number,
                                      .epoch_number = known->number,
                                      .epoch_node = known->node};
    memcpy(taken.job, asked->job, sizeof taken.job);
    return taken;
}

enum promise { PROMISE_GIVEN, PROMISE_REFUSED, PROMISE_NOT_YET };

static enum promise judge(struct takeovers *takeovers, struct job *job, const struct ledger_epoch *epoch)
{
    const struct ledger_epoch *promised = &job->tenure.promised;
    bool is_taken = promised->number == epoch->number && !node_id_equal(&promised->node, &epoch->node);
    int order = ledger_epoch_compare(promised, epoch);
    if (is_taken || order > 0 || epoch->number - promised->number > TAKEOVER_LEAP_MAX)
        return PROMISE_REFUSED;
    return order == 0 || takeover_is_turn(takeovers, job, &epoch->node) ? PROMISE_GIVEN : PROMISE_NOT_YET;
}

static void promise(struct takeovers *takeovers, struct job *job, const struct ledger_epoch *epoch)
{
    assert(job->row && !job->spec.is_per_node);
    stall_hand_over(takeovers->schedule, job);
    if (job->tenure.role != TENURE_NOT_MINE || job->tenure.is_told)
        takeover_drop(takeovers, job);
    // Not for the same node: who asks again and again would never be looked after.
    if (!node_id_equal(&job->tenure.promised.node, &epoch->node))
        owner_cancel_recheck(job);
    tenure_promise(&job->tenure, epoch);
    owner_look_later(takeovers->jobs, job);
    takeover_write_promise(takeovers, job);
}

// --- what is handed over ---

static void look(struct takeovers *takeovers, struct takeover_answer *answer, struct effect_query *query,
                 const struct takeover_query *shape)
{
    assert(shape->item < answer->item_count);
    *APPEND(answer->queries, answer->query_count, answer->query_capacity) = *shape;
    answer->unfinished++;
    query->query = query_id_new(takeovers->self, QUERY_TAKEOVER);
    if (answer->query_count == 1)
        answer->first_query = query->query;
    assert(query->query == answer->first_query + answer->query_count - 1); // what find_query goes by
    query->job = answer->items[shape->item].asked.job;
    if (!query->limit)
        query->limit = 1000;
    outbox_query(&takeovers->self->outbox, query);
}

static void look_at(struct takeovers *takeovers, struct takeover_answer *answer, size_t item,
                    const struct message_stretch *stretch)
{
    struct effect_query query = {
        .kind = EFFECT_QUERY_DUE, .since_ms = stretch->first_ms, .until_ms = stretch->last_ms};
    look(takeovers, answer, &query, &(struct takeover_query){.item = item});
}

static bool is_within(const struct message_stretch *inner, const struct message_stretch *outer, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (inner->first_ms >= outer[i].first_ms && inner->last_ms <= outer[i].last_ms)
            return true;
    return false;
}

enum { TOLD_CAUSE_COUNT_MAX = 256 };

static void look_at_open(struct takeovers *takeovers, struct takeover_answer *answer, size_t index,
                         const struct job *job)
{
    const struct message_take_job *asked = &answer->items[index].asked;
    struct message_stretch open[MESSAGE_STRETCH_MAX];
    size_t count = takeover_find_open(takeovers, job, open), told = 0;
    for (size_t i = 0; i < count; i++)
        look_at(takeovers, answer, index, &open[i]);
    for (size_t i = 0; i < asked->open_count; i++)
        if (!is_within(&asked->open[i], open, count))
            look_at(takeovers, answer, index, &asked->open[i]);
    for (size_t i = 0; i < job->known.count; i++) {
        const struct known_due *due = &job->known.items[i];
        struct effect_query query = {.kind = EFFECT_QUERY_CAUSE, .cause = due->key.cause};
        // What has happened is told as well, lest it happens again.
        bool is_told = takeover_is_unsettled(takeovers, job, due) || known_has_happened(&due->key);
        const struct known_key whole = known_whole_of(&due->key);
        if (jobs_is_part(job, &due->key.target) && known_find(&job->known, &whole))
            continue; // it is told with that
        if (!hash_is_zero(&due->key.cause) && is_told && told++ < TOLD_CAUSE_COUNT_MAX)
            look(takeovers, answer, &query, &(struct takeover_query){.item = index});
    }
}

// One tells it, so that it is not told by every keeper: the owner before, where it is there.
static bool tells_history(const struct takeovers *takeovers, const struct node_id *previous)
{
    return node_id_equal(previous, &takeovers->self->id) || node_id_is_zero(previous) ||
           fleet_is_gone(takeovers->fleet, previous);
}

static void look_at_history(struct takeovers *takeovers, struct takeover_answer *answer, size_t index,
                            const struct job *job)
{
    const struct takeover_item *item = &answer->items[index];
    struct effect_query query = {.kind = EFFECT_QUERY_DUE};
    int64_t decided_ms = INT64_MIN;
    for (size_t i = 0; i < job->trigger_count; i++)
        decided_ms = MAX_OF(decided_ms, job->triggers[i].cursor.decided_ms);
    if (decided_ms <= item->asked.decided_ms || !tells_history(takeovers, &item->previous_owner))
        return;
    query.since_ms = MAX_OF(item->asked.decided_ms + 1, takeovers->self->wall_ms - TAKEOVER_HISTORY_MS);
    look(takeovers, answer, &query, &(struct takeover_query){.item = index, .is_history = true});
}

// Whether the job has paused itself stands in its newest due times, however old they are.
static void look_at_streak(struct takeovers *takeovers, struct takeover_answer *answer, size_t index)
{
    struct effect_query query = {.kind = EFFECT_QUERY_RUNS, .limit = STREAK_COUNT_MAX};
    look(takeovers, answer, &query, &(struct takeover_query){.item = index});
}

// An order is carried out once: who takes the job must know which ones were.
static void look_at_orders(struct takeovers *takeovers, struct takeover_answer *answer)
{
    for (const struct table_order *row = NULL; (row = table_next_order(&takeovers->self->table, row));) {
        struct effect_query query = {.kind = EFFECT_QUERY_CAUSE, .cause = row->record->id.hash};
        char name[NAME_JOB_ROOM];
        name_join_job(row->order.namespace_name, row->order.name, name);
        for (size_t i = 0; row->order.action == ORDER_RUN && i < answer->item_count; i++)
            if (strcmp(answer->items[i].asked.job, name) == 0)
                look(takeovers, answer, &query, &(struct takeover_query){.item = i});
    }
}

static void gather(struct takeovers *takeovers, struct takeover_answer *answer)
{
    for (size_t i = 0; i < answer->item_count; i++) {
        coalesce_write_job(takeovers->runs, answer->items[i].asked.job);
        provisional_write_job(takeovers->ledger, answer->items[i].asked.job);
    }
    ledger_flush(takeovers->runs); // what this step wrote about the jobs is handed over as well
    look_at_orders(takeovers, answer);
    for (size_t i = 0; i < answer->item_count; i++) {
        const struct job *job = jobs_find(takeovers->jobs, answer->items[i].asked.job);
        if (!job || job->life != answer->items[i].asked.life)
            continue;
        look_at_open(takeovers, answer, i, job);
        if (job->streak)
            look_at_streak(takeovers, answer, i);
        look_at_history(takeovers, answer, i, job);
    }
}

static void begin(struct takeovers *takeovers, struct takeover_answer *answer)
{
    *APPEND(takeovers->answers, takeovers->count, takeovers->capacity) = answer;
    answer->ticket = takeovers->self->outbox.ticket;
    gather(takeovers, answer);
    takeover_settled(takeovers); // there may be nothing to read, and with a failed disk nothing to wait for
}

// Who is early because a definition or a word of some member is on its way is not left to ask again in a
// second.
static void keep_waiting(struct takeovers *takeovers, const struct takeover_waiting *asking)
{
    size_t of_one = 0;
    if (takeovers->self->now_ms >= asking->until_ms || takeovers->waiting_count == TAKEOVER_WAITING_COUNT_MAX)
        return;
    for (size_t i = 0; i < takeovers->waiting_count; i++)
        of_one += node_id_equal(&takeovers->waiting[i].from, &asking->from);
    if (of_one == TAKEOVER_WAITING_OF_ONE_MAX)
        return;
    *APPEND(takeovers->waiting, takeovers->waiting_count, takeovers->waiting_capacity) = *asking;
}

// The table does not have yet the life that is asked about.
static bool is_ahead(const struct takeovers *takeovers, const struct message_take_job *asked)
{
    const struct table_job *row = jobs_row(takeovers->jobs, asked->job);
    return !row || row->life < asked->life;
}

// The job in the life that is asked about, where who asks may own it; NULL: nothing is to be said.
static struct job *find_asked(const struct takeovers *takeovers, const struct takeover_waiting *asking)
{
    struct job *job = jobs_find(takeovers->jobs, asking->asked.job);
    bool is_there = job && job->row && job->life == asking->asked.life;
    return is_there && !job->spec.is_per_node && jobs_runs_on(takeovers->jobs, job, &asking->from) ? job
                                                                                                   : NULL;
}

static void answer_take(struct takeovers *takeovers, const struct node_id *from,
                        const struct message_take *take, uint64_t until_ms)
{
    struct takeover_answer *answer = base_alloc(1, sizeof *answer);
    AUTO_FREE struct message_taken_job *refused = base_alloc(take->count, sizeof *refused);
    size_t refused_count = 0;
    tree_init(&answer->records, by_id);
    answer->to = *from;
    answer->items = base_alloc(take->count, sizeof *answer->items);
    for (size_t i = 0; i < take->count; i++) {
        const struct message_take_job *asked = &take->jobs[i];
        const struct ledger_epoch epoch = {.number = asked->epoch_number, .node = *from};
        const struct takeover_waiting asking = {.from = *from, .asked = *asked, .until_ms = until_ms};
        bool is_to_come = is_ahead(takeovers, asked);
        struct job *job = is_to_come ? NULL : find_asked(takeovers, &asking);
        if (job && ledger_epoch_compare(&job->tenure.promised, &epoch) >= 0 &&
            is_being_answered(takeovers, from, asked))
            continue;
        enum promise outcome = job ? judge(takeovers, job, &epoch) : PROMISE_NOT_YET;
        if (outcome == PROMISE_REFUSED)
            refused[refused_count++] = reply_to(asked, &job->tenure.promised);
        if (outcome == PROMISE_NOT_YET && (job || is_to_come))
            keep_waiting(takeovers, &asking);
        if (outcome != PROMISE_GIVEN)
            continue;
        answer->items[answer->item_count++] =
            (struct takeover_item){.asked = *asked, .previous_owner = job->tenure.promised.node};
        promise(takeovers, job, &epoch);
    }
    assert(answer->item_count + refused_count <= take->count);
    send_taken(takeovers, from, refused, refused_count);
    if (answer->item_count)
        begin(takeovers, answer);
    else
        answer_free(answer);
}

bool takeover_asked(struct takeovers *takeovers, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_take take;
    bool is_well_formed = message_take_decode(body, &arena, &take) == 0;
    // Up to where a job is decided it may know by a time that never was; it is asked again in a second.
    if (is_well_formed && takeovers->self->is_ready && !clock_is_in_doubt(takeovers->self))
        answer_take(takeovers, from, &take, takeovers->self->now_ms + TAKEOVER_AGAIN_MS);
    return is_well_formed;
}

static bool is_early(struct takeovers *takeovers, const struct takeover_waiting *asking)
{
    const struct ledger_epoch epoch = {.number = asking->asked.epoch_number, .node = asking->from};
    if (is_ahead(takeovers, &asking->asked))
        return true;
    struct job *job = find_asked(takeovers, asking);
    return job && judge(takeovers, job, &epoch) == PROMISE_NOT_YET;
}

// The first, with those that came in one message with it. Returns how many.
static size_t answer_together(struct takeovers *takeovers, const struct takeover_waiting *ready, size_t count)
{
    size_t together = 1;
    while (together < count && ready[together].until_ms == ready->until_ms &&
           node_id_equal(&ready[together].from, &ready->from))
        together++;
    AUTO_FREE struct message_take_job *jobs = base_alloc(together, sizeof *jobs);
    for (size_t i = 0; i < together; i++)
        jobs[i] = ready[i].asked;
    answer_take(takeovers, &ready->from, &(struct message_take){.jobs = jobs, .count = together},
                ready->until_ms);
    return together;
}

// Most go on waiting, and stay where they are.
void takeover_answer_waiting(struct takeovers *takeovers, bool all)
{
    AUTO_FREE struct takeover_waiting *ready = base_alloc(takeovers->waiting_count + 1, sizeof *ready);
    size_t kept = 0, count = 0;
    takeovers->has_come = false;
    if (all)
        takeovers->looked_members = gossip_members(takeovers->fleet->gossip)->change_count;
    for (size_t i = 0; i < takeovers->waiting_count; i++) {
        const struct takeover_waiting asking = takeovers->waiting[i];
        bool is_looked_at = all || asking.has_come;
        if (takeovers->self->now_ms < asking.until_ms && (!is_looked_at || is_early(takeovers, &asking)))
            takeovers->waiting[kept++] = asking;
        else
            ready[count++] = asking;
    }
    takeovers->waiting_count = kept;
    for (size_t i = 0; i < count;)
        i += answer_together(takeovers, ready + i, count - i);
}

// --- what the disk says ---

static struct takeover_answer *find_query(struct takeovers *takeovers, uint64_t query,
                                          struct takeover_query *ret_query)
{
    for (size_t i = 0; i < takeovers->count; i++) {
        struct takeover_answer *answer = takeovers->answers[i];
        if (query < answer->first_query || query - answer->first_query >= answer->query_count)
            continue;
        *ret_query = answer->queries[query - answer->first_query];
        return answer;
    }
    return NULL;
}

// The job that was looked up first is never left out, or nobody could ever take it. It has room beyond what
// the others may fill; what is beyond that too is not told, and its due times may run once more.
static bool has_room(struct takeover_answer *answer, const struct takeover_query *query, size_t size)
{
    bool is_first = query->item == answer->queries[0].item;
    if (answer->records_size + size <=
        TAKEOVER_ANSWER_SIZE_MAX + (is_first ? TAKEOVER_ANSWER_SIZE_MAX / 2 : 0))
        return true;
    answer->items[query->item].is_left_out = !is_first;
    return false;
}

static void add_record(struct takeover_answer *answer, const struct event_row *row)
{
    struct takeover_record *record = base_alloc(1, sizeof *record);
    record->id = row->record;
    buffer_add(&record->envelope, row->envelope.data, row->envelope.size);
    tree_add(&answer->records, &record->node, &record->id);
    answer->records_size += row->envelope.size;
}

// This very process of the taker claimed it, and has said that it is open. One record has the claims of 64
// jobs: with a queue of thousands, each answer would be filled with what the taker knows.
static bool is_known_there(const struct takeovers *takeovers, const struct takeover_answer *answer,
                           const struct message_take_job *asked, const struct event_row *row)
{
    if (row->kind != EVENT_ROW_CLAIM || !node_id_equal(&row->signer, &answer->to))
        return false;
    const struct members_node *taker = gossip_find(takeovers->fleet->gossip, &answer->to);
    const struct message_stretch claimed = {.first_ms = row->is.claim.occurrence.due_ms,
                                            .last_ms = row_last_due_ms(row)};
    return taker && taker->generation == row->is.claim.executor_generation &&
           hash_is_zero(&row->is.claim.occurrence.cause) &&
           is_within(&claimed, asked->open, asked->open_count);
}

bool takeover_row(struct takeovers *takeovers, uint64_t number, const struct event_row *row)
{
    struct takeover_query query;
    struct takeover_answer *answer = find_query(takeovers, number, &query);
    if (!answer)
        return false;
    size_t size = row->envelope.size;
    assert(answer->unfinished > 0);
    // What it wrote itself it has, but for what its disk did not keep: of that it may not know that it is
    // open.
    bool is_its_own = query.is_history && node_id_equal(&row->signer, &answer->to);
    bool is_too_much = query.is_history && answer->history_size + size > TAKEOVER_HISTORY_SIZE_MAX;
    if (!size || is_its_own || is_too_much || tree_find(&answer->records, &row->record) ||
        is_known_there(takeovers, answer, &answer->items[query.item].asked, row) ||
        !has_room(answer, &query, size))
        return true;
    if (query.is_history)
        answer->history_size += size;
    add_record(answer, row);
    return true;
}

static bool send_records(struct takeovers *takeovers, const struct takeover_answer *answer)
{
    size_t count = 0;
    AUTO_FREE struct bytes *envelopes = base_alloc(answer->records.count + 1, sizeof *envelopes);
    for (const struct takeover_record *record = tree_find_first(&answer->records); record;
         record = tree_find_after(&answer->records, &record->id))
        envelopes[count++] = buffer_view(&record->envelope);
    return replication_send(takeovers->ledger, &answer->to, envelopes, count);
}

// What TAKEN says, with the memory it points to.
struct told {
    struct message_taken_job *jobs; // owned
    struct message_cursor *cursors; // owned
    struct run_id *running;         // owned
    size_t job_count, cursor_count, running_count;
};

// Claims that a broken disk did not keep are known to nobody else, it may be. What the last of them would
// have started is told as if it had never been claimed: whoever does have them goes by that.
static int64_t decided_ms(const struct takeovers *takeovers, const struct job *job,
                          const struct trigger_state *slot)
{
    int64_t decided_ms = slot->cursor.decided_ms;
    for (size_t i = job->known.count;
         takeovers->self->storage == EVENT_STORAGE_FAILED && i-- > 0;) { // by due time
        const struct known_due *due = &job->known.items[i];
        if (due->key.trigger != slot->trigger || due->key.schedule_version != job->spec.schedule_version)
            continue;
        if (due->status != LEDGER_OPEN || takeover_is_running_here(takeovers, due))
            break;
        decided_ms = MIN_OF(decided_ms, due->key.due_ms - 1);
    }
    return decided_ms;
}

static void tell_cursors(const struct takeovers *takeovers, struct told *told,
                         struct message_taken_job *taken, const struct job *job, int64_t after_ms)
{
    taken->cursors = &told->cursors[told->cursor_count];
    for (size_t i = 0; i < job->trigger_count && taken->cursor_count < LIMIT_TRIGGER_COUNT_MAX; i++) {
        const struct message_cursor cursor = {.schedule_version = job->spec.schedule_version,
                                              .trigger = job->triggers[i].trigger,
                                              .decided_ms = decided_ms(takeovers, job, &job->triggers[i])};
        if (cursor.decided_ms > after_ms)
            taken->cursors[taken->cursor_count++] = cursor;
    }
    told->cursor_count += taken->cursor_count;
}

static void tell_running(const struct takeovers *takeovers, struct told *told,
                         struct message_taken_job *taken)
{
    struct run_id *running = &told->running[told->running_count];
    taken->running = running;
    for (size_t i = 0; i < takeovers->runs->count && told->running_count < LIMIT_RUNNING_COUNT_MAX; i++) {
        const struct run *run = takeovers->runs->items[i];
        if (strcmp(run->job, taken->job) != 0)
            continue;
        running[taken->running_count++] = run->id;
        told->running_count++;
    }
}

static void tell_item(struct takeovers *takeovers, struct told *told, const struct takeover_answer *answer,
                      const struct takeover_item *item)
{
    const struct job *job = jobs_find(takeovers->jobs, item->asked.job);
    struct message_taken_job *taken = &told->jobs[told->job_count++];
    *taken = reply_to(&item->asked,
                      &(struct ledger_epoch){.number = item->asked.epoch_number, .node = answer->to});
    taken->previous_owner = item->previous_owner;
    if (job && job->life == item->asked.life)
        tell_cursors(takeovers, told, taken, job, item->asked.decided_ms);
    tell_running(takeovers, told, taken);
}

// Records first, and all in one step: they go over one link, so that who hears the last word has heard all.
static void finish(struct takeovers *takeovers, const struct takeover_answer *answer)
{
    struct told told = {.jobs = base_alloc(answer->item_count, sizeof *told.jobs),
                        .cursors =
                            base_alloc(answer->item_count * LIMIT_TRIGGER_COUNT_MAX, sizeof *told.cursors),
                        .running = base_resize(NULL, LIMIT_RUNNING_COUNT_MAX, sizeof *told.running)};
    for (size_t i = 0; i < answer->item_count; i++)
        if (!answer->items[i].is_left_out)
            tell_item(takeovers, &told, answer, &answer->items[i]);
    if (takeovers->self->storage == EVENT_STORAGE_FAILED) // what it did not keep is nowhere else, it may be
        replication_hand_over(takeovers->ledger, &answer->to);
    if (send_records(takeovers, answer))
        send_taken(takeovers, &answer->to, told.jobs, told.job_count);
    free(told.jobs);
    free(told.cursors);
    free(told.running);
}

// A disk that keeps nothing keeps no promise either. But this process claims nothing any more, and the next
// one asks before it owns: so its word is worth more than the death of a node, after which nobody is asked at
// all.
static bool is_promised(const struct takeovers *takeovers, const struct takeover_answer *answer)
{
    return answer->ticket <= takeovers->self->settled_ticket ||
           takeovers->self->storage == EVENT_STORAGE_FAILED;
}

void takeover_settled(struct takeovers *takeovers)
{
    for (size_t i = takeovers->count; i-- > 0;) {
        struct takeover_answer *answer = takeovers->answers[i];
        if (answer->unfinished || !is_promised(takeovers, answer))
            continue;
        takeovers->answers[i] = takeovers->answers[--takeovers->count];
        finish(takeovers, answer);
        answer_free(answer);
    }
}

bool takeover_rows_done(struct takeovers *takeovers, uint64_t number)
{
    struct takeover_query query;
    struct takeover_answer *answer = find_query(takeovers, number, &query);
    if (!answer)
        return false;
    answer->unfinished--;
    takeover_settled(takeovers);
    return true;
}
