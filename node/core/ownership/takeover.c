#include "node/core/ownership/takeover.h"

#include "gossip/gossip.h"
#include "gossip/random.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/job/story.h"
#include "node/core/ledger/known.h"
#include "node/core/ledger/retry.h"
#include "node/core/membership/fleet.h"
#include "node/core/replication/provisional.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/clock.h"
#include "node/core/self/self.h"
#include "node/core/transport/links.h"
#include "node/core/trigger/triggers.h"

#include <stdio.h>
#include <stdlib.h>

// --- what is known of a job ---

bool takeover_is_running_here(const struct takeovers *takeovers, const struct known_due *due)
{
    for (size_t i = 0; i < due->attempt_count; i++)
        if (runs_has(takeovers->runs, &due->attempts[i].run))
            return true;
    return false;
}

bool takeover_is_unsettled(const struct takeovers *takeovers, const struct job *job,
                           const struct known_due *due)
{
    struct retry retry;
    return due->status == LEDGER_OPEN || takeover_is_running_here(takeovers, due) ||
           (job->row && retry_find(jobs_definition(takeovers->jobs, job), due, &retry));
}

size_t takeover_find_open(const struct takeovers *takeovers, const struct job *job,
                          struct message_stretch out[MESSAGE_STRETCH_MAX])
{
    size_t count = 0;
    bool is_next = false; // to the one before
    for (size_t i = 0; i < job->known.count; i++) {
        const struct known_due *due = &job->known.items[i];
        if (!hash_is_zero(&due->key.cause))
            continue;
        bool is_open = takeover_is_unsettled(takeovers, job, due);
        if (is_open && !is_next && count < MESSAGE_STRETCH_MAX)
            out[count++].first_ms = due->key.due_ms;
        if (is_open) {
            assert(count > 0 && out[count - 1].first_ms <= due->key.due_ms); // they are known by due time
            out[count - 1].last_ms = due->key.due_ms;
        }
        is_next = is_open;
    }
    return count;
}

// What the taker says of a job: how far it knows it.
static struct message_take_job describe(const struct takeovers *takeovers, const struct job *job,
                                        uint64_t epoch_number)
{
    assert(job->tenure.role == TENURE_TAKING);
    struct message_take_job asked = {
        .life = job->life, .epoch_number = epoch_number, .decided_ms = INT64_MAX};
    snprintf(asked.job, sizeof asked.job, "%s", job->name);
    for (size_t i = 0; i < job->trigger_count; i++)
        asked.decided_ms = MIN_OF(asked.decided_ms, job->triggers[i].cursor.decided_ms);
    asked.open_count = takeover_find_open(takeovers, job, asked.open);
    return asked;
}

// --- taking ---

static void forget_asked(struct job *job)
{
    free(job->takeover.peers);
    job->takeover.peers = NULL;
    job->takeover.peer_count = job->takeover.peer_capacity = 0;
}

static struct job_takeover_peer *find_asked(const struct job *job, const struct node_id *id)
{
    return FIND_BY(job->takeover.peers, job->takeover.peer_count, id, id);
}

bool takeover_asks(const struct job *job, const struct node_id *id)
{
    return find_asked(job, id) != NULL;
}

static bool is_awaited(const struct takeovers *takeovers, const struct job_takeover_peer *asked)
{
    return !asked->answered && !fleet_is_gone(takeovers->fleet, &asked->id);
}

static void note_unsent(struct takeovers *takeovers, struct job *job)
{
    takeovers->is_urgent |= job->tenure.epoch.number > 1;
    if (job->takeover.has_unsent)
        return;
    if (!takeovers->unsent_count)
        takeovers->flush_ms = takeovers->self->now_ms + TAKEOVER_GATHER_MS;
    *APPEND(takeovers->unsent, takeovers->unsent_count, takeovers->unsent_capacity) = job->index;
    job->takeover.has_unsent = true;
}

static void ask_up_to(struct takeovers *takeovers, struct job *job, const struct node_id *id, size_t count)
{
    if (node_id_equal(id, &takeovers->self->id) || node_id_is_zero(id) || find_asked(job, id) ||
        job->takeover.peer_count >= count)
        return;
    *APPEND(job->takeover.peers, job->takeover.peer_count, job->takeover.peer_capacity) =
        (struct job_takeover_peer){.id = *id};
    note_unsent(takeovers, job);
}

static void ask(struct takeovers *takeovers, struct job *job, const struct node_id *id)
{
    ask_up_to(takeovers, job, id, JOBS_ASKED_MAX);
}

// Whoever was handed an attempt may start it until it has answered (rule 8).
static void ask_executors(struct takeovers *takeovers, struct job *job)
{
    size_t count = job->takeover.peer_count;
    for (size_t i = 0; i < job->known.count; i++) {
        const struct known_due *due = &job->known.items[i];
        for (size_t k = 0; k < due->attempt_count; k++) {
            const struct known_attempt *attempt = &due->attempts[k];
            if (attempt->status == LEDGER_OPEN && known_is_handed_over(attempt) &&
                takeover_is_unsettled(takeovers, job, due))
                ask_up_to(takeovers, job, &attempt->executor, JOBS_ASKED_MAX + PARTS_COUNT_MAX);
        }
    }
    for (size_t i = count; i < job->takeover.peer_count; i++)
        job->takeover.peers[i].is_executor = true;
}

static size_t count_executors_asked(const struct job *job)
{
    size_t count = 0;
    for (size_t i = 0; i < job->takeover.peer_count; i++)
        count += job->takeover.peers[i].is_executor;
    return count;
}

// The keepers of this view, and of the views without those that returned within the last hour: they all
// stand among the first of the order.
static void ask_keepers(struct takeovers *takeovers, struct job *job)
{
    struct owner_rank rank;
    struct node_id without[JOBS_ASKED_MAX];
    size_t count = fleet_list(takeovers->fleet, FLEET_HOUR_MS, without, COUNT_OF(without));
    owner_rank(takeovers->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < rank.count; i++)
        ask(takeovers, job, &rank.nodes[i]);
    if (!count)
        return;
    owner_rank(takeovers->jobs, job, without, count, &rank);
    for (size_t i = 0; i < rank.count; i++)
        ask(takeovers, job, &rank.nodes[i]);
    for (size_t i = 0; i < count; i++)
        ask(takeovers, job, &without[i]);
}

static void begin(struct takeovers *takeovers, struct job *job)
{
    tenure_take(&job->tenure, &takeovers->self->id);
    known_begin_takeover(&job->known);
    takeover_write_promise(takeovers, job);
}

static void note_previous(const struct takeovers *takeovers, struct job *job, const struct node_id *previous)
{
    job->takeover.was_owned_elsewhere |=
        !node_id_is_zero(previous) && !node_id_equal(previous, &takeovers->self->id);
}

void takeover_start(struct takeovers *takeovers, struct job *job)
{
    assert(job->row && !job->spec.is_per_node && job->tenure.role != TENURE_OWNER);
    struct node_id previous = job->tenure.promised.node;
    note_previous(takeovers, job, &previous);
    if (job->tenure.is_told)
        takeover_drop(takeovers, job);
    begin(takeovers, job);
    forget_asked(job);
    ask_keepers(takeovers, job);
    ask(takeovers, job, &previous);
    takeover_check(takeovers, job);
}

static void tell(struct takeovers *takeovers, const struct job *job)
{
    static const enum reason_code CODES[] = {[TAKEOVER_ANEW_NOT] = REASON_LOG_TOOK_OVER,
                                             [TAKEOVER_ANEW_RETURN] = REASON_LOG_REACQUIRED_AFTER_RETURN,
                                             [TAKEOVER_ANEW_NEWS] = REASON_LOG_REACQUIRED_AFTER_RECORDS};
    const uint64_t epoch = job->tenure.epoch.number;
    if (job->takeover.peer_count && epoch == 1 && !job->takeover.repeat_reason)
        story_add(takeovers->self, job, NULL, REASON_LOG_FIRST_OWNER, job->takeover.peer_count);
    else if (job->takeover.peer_count)
        story_add(takeovers->self, job, NULL, CODES[job->takeover.repeat_reason], epoch,
                  job->takeover.peer_count);
}

static void complete(struct takeovers *takeovers, struct job *job)
{
    takeovers->self->meter.takeovers += job->takeover.was_owned_elsewhere && !job->takeover.repeat_reason;
    job->takeover.was_owned_elsewhere = false;
    tenure_complete(&job->tenure);
    provisional_write_job(takeovers->ledger, job->name);
    tell(takeovers, job);
    job->takeover.round = job->takeover.repeat_reason = 0;
    forget_asked(job);
    triggers_take_up(takeovers->schedule, job);
    schedule_job(takeovers->schedule, job); // starts at the end of this step: a pause may come with it
}

static bool has_news(const struct takeovers *takeovers, const struct job *job)
{
    for (size_t i = 0; i < job->known.count; i++) {
        const struct known_due *due = &job->known.items[i];
        if (known_is_news(&job->known, due, &job->tenure.epoch) && takeover_is_unsettled(takeovers, job, due))
            return true;
    }
    return false;
}

// The same nodes are asked again, about all that is known to be open by now.
static void next_round(struct takeovers *takeovers, struct job *job)
{
    job->takeover.round++;
    begin(takeovers, job);
    for (size_t i = 0; i < job->takeover.peer_count; i++)
        job->takeover.peers[i] = (struct job_takeover_peer){
            .id = job->takeover.peers[i].id, .is_executor = job->takeover.peers[i].is_executor};
    note_unsent(takeovers, job);
    takeover_check(takeovers, job);
}

void takeover_check(struct takeovers *takeovers, struct job *job)
{
    if (job->tenure.role != TENURE_TAKING)
        return;
    ask_executors(takeovers, job);
    for (size_t i = 0; i < job->takeover.peer_count; i++)
        if (is_awaited(takeovers, &job->takeover.peers[i]))
            return;
    if (job->takeover.round < TAKEOVER_ROUND_MAX && has_news(takeovers, job))
        next_round(takeovers, job);
    else
        complete(takeovers, job);
}

void takeover_drop(struct takeovers *takeovers, struct job *job)
{
    coalesce_write_job(takeovers->runs, job->name);
    tenure_end(&job->tenure);
    known_clear_running(&job->known);
    job->takeover.round = job->takeover.repeat_reason = 0;
    forget_asked(job);
    jobs_clear_pending(takeovers->jobs, job); // every attempt that does not run is given up for ever
    schedule_job(takeovers->schedule, job);
}

void takeover_cancel_repeat(struct job *job)
{
    job->takeover.repeat_reason = TAKEOVER_ANEW_NOT;
}

void takeover_drop_all(struct takeovers *takeovers)
{
    for (size_t i = 0; i < takeovers->jobs->count; i++)
        if (takeovers->jobs->items[i]->tenure.role != TENURE_NOT_MINE ||
            takeovers->jobs->items[i]->tenure.is_told)
            takeover_drop(takeovers, takeovers->jobs->items[i]);
}

void takeover_again(struct takeovers *takeovers)
{
    for (size_t i = 0; i < takeovers->jobs->count; i++) {
        struct job *job = takeovers->jobs->items[i];
        bool is_each = job->row && job->spec.is_per_node;
        if (job->tenure.role == TENURE_NOT_MINE || is_each)
            continue;
        bool was_owner = job->tenure.role == TENURE_OWNER || job->takeover.repeat_reason;
        takeover_drop(takeovers, job);
        job->takeover.repeat_reason = was_owner ? TAKEOVER_ANEW_RETURN : TAKEOVER_ANEW_NOT;
        owner_job(takeovers->jobs, job);
    }
}

// Of the job in this place of the line; it may have been deleted. `to` NULL: anybody who is to be asked.
static struct job_takeover_peer *find_unsent(struct takeovers *takeovers, const struct job *job,
                                             const struct node_id *to)
{
    for (size_t i = 0; job && job->tenure.role == TENURE_TAKING && i < job->takeover.peer_count; i++) {
        struct job_takeover_peer *asked = &job->takeover.peers[i];
        if (!asked->sent && (!to || node_id_equal(&asked->id, to)) && is_awaited(takeovers, asked))
            return asked;
    }
    return NULL;
}

static void send_takes(struct takeovers *takeovers, const struct node_id *to,
                       const struct message_take_job *items, size_t count)
{
    for (size_t at = 0; at < count;) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        size_t written = message_take_encode(items + at, count - at, &body);
        assert(written > 0); // or it would go on for ever
        at += written;
        links_send(takeovers->net, to, MESSAGE_TAKE, buffer_view(&body));
    }
}

// Who knows of much lower epochs only is led to this one in steps.
static uint64_t number_for(const struct job *job, const struct job_takeover_peer *asked)
{
    return asked->step ? asked->step : job->tenure.epoch.number;
}

// About how many more jobs it may be asked. What it has long been silent about it will not answer.
static size_t room_at(const struct takeovers *takeovers, const struct node_id *id)
{
    const struct link *link = links_find_node(takeovers->net, id);
    bool is_busy = link && takeovers->self->now_ms < link->taken_ms + TAKEOVER_AGAIN_MS;
    return TAKEOVER_UNANSWERED_MAX - (is_busy ? link->take_count : 0);
}

// Asks one node about the jobs in the line about which it has not been asked yet. `from` is the first of
// them.
static void ask_node(struct takeovers *takeovers, size_t from, const struct node_id *to)
{
    AUTO_FREE struct message_take_job *items = NULL;
    size_t count = 0, capacity = 0, room = room_at(takeovers, to);
    for (size_t i = from; i < takeovers->unsent_count && count < room; i++) {
        const struct job *job = takeovers->jobs->by_index[takeovers->unsent[i]];
        struct job_takeover_peer *asked = find_unsent(takeovers, job, to);
        if (!asked)
            continue;
        asked->sent = true;
        *APPEND(items, count, capacity) = describe(takeovers, job, number_for(job, asked));
    }
    assert(count > 0);
    send_takes(takeovers, to, items, count);
    struct link *link = links_find_node(takeovers->net, to);
    if (!link)
        return;
    if (room == TAKEOVER_UNANSWERED_MAX)
        link->taken_ms = takeovers->self->now_ms;
    link->take_count = TAKEOVER_UNANSWERED_MAX - room + count;
}

// False: somebody is still to be asked about the job in this place of the line.
static bool ask_all(struct takeovers *takeovers, size_t at, const struct job *job)
{
    for (size_t i = 0; job && i < job->takeover.peer_count; i++)
        if (find_unsent(takeovers, job, &job->takeover.peers[i].id) &&
            room_at(takeovers, &job->takeover.peers[i].id))
            ask_node(takeovers, at, &job->takeover.peers[i].id);
    return !find_unsent(takeovers, job, NULL);
}

static void look_at_waiting(struct takeovers *takeovers)
{
    bool all = takeovers->waiting_count <= TAKEOVER_WAITING_FEW &&
               takeovers->looked_members != gossip_members(takeovers->fleet->gossip)->change_count;
    if (takeovers->has_come || all)
        takeover_answer_waiting(takeovers, all);
}

// For more jobs to ask about; and while thousands of new ones go round, for the others to have them.
static bool may_wait(const struct takeovers *takeovers)
{
    if (takeovers->resume_ms)
        return takeovers->self->now_ms < takeovers->resume_ms;
    if (gossip_is_flooded(takeovers->fleet->gossip) && !takeovers->is_urgent)
        return takeovers->self->now_ms < takeovers->flush_ms + TAKEOVER_AGAIN_MS;
    return owner_has_work(takeovers->jobs) && takeovers->self->now_ms < takeovers->flush_ms;
}

void takeover_flush(struct takeovers *takeovers)
{
    if (takeovers->waiting_count)
        look_at_waiting(takeovers);
    if (!takeovers->unsent_count || may_wait(takeovers))
        return;
    size_t kept = 0;
    for (size_t i = 0; i < takeovers->unsent_count; i++) {
        struct job *job = takeovers->jobs->by_index[takeovers->unsent[i]];
        if (!ask_all(takeovers, i, job))
            takeovers->unsent[kept++] = takeovers->unsent[i];
        else if (job)
            job->takeover.has_unsent = false;
    }
    takeovers->unsent_count = kept;
    takeovers->resume_ms = kept ? takeovers->self->now_ms + TAKEOVER_GATHER_MS : 0;
    takeovers->is_urgent = false;
}

static void ask_again(struct takeovers *takeovers, struct job *job, struct job_takeover_peer *asked)
{
    if (asked->sent && asked->tries < TAKEOVER_SILENT_TRIES)
        asked->tries++;
    asked->sent = false;
    note_unsent(takeovers, job);
    if (asked->tries >= LINKS_DETOUR_TRIES) // the wire may be missing
        links_try_detour(takeovers->net, &asked->id);
}

void takeover_anew(struct takeovers *takeovers, struct job *job)
{
    takeover_drop(takeovers, job);
    job->takeover.repeat_reason = TAKEOVER_ANEW_NEWS;
    takeover_start(takeovers, job);
}

static void look(struct takeovers *takeovers, struct job *job)
{
    if (job->tenure.role == TENURE_OWNER && job->row && !job->spec.is_per_node && has_news(takeovers, job))
        takeover_anew(takeovers, job);
    else
        owner_job(takeovers->jobs, job);
}

void takeover_tick(struct takeovers *takeovers)
{
    takeover_answer_waiting(takeovers, true); // some have waited long enough
}

void takeover_keep_job(struct takeovers *takeovers, struct job *job)
{
    for (size_t k = 0; job->tenure.role == TENURE_TAKING && k < job->takeover.peer_count; k++)
        if (is_awaited(takeovers, &job->takeover.peers[k]))
            ask_again(takeovers, job, &job->takeover.peers[k]);
    takeover_check(takeovers, job);
    if (job->takeover.retry_ms && takeovers->self->now_ms >= job->takeover.retry_ms) {
        job->takeover.retry_ms = 0;
        owner_job(takeovers->jobs, job);
    }
    if (job->ranking.recheck_ms && takeovers->self->now_ms >= job->ranking.recheck_ms) {
        owner_cancel_recheck(job);
        look(takeovers, job);
    }
}

// --- being answered ---

static void refused(struct takeovers *takeovers, struct job *job, const struct message_taken_job *taken)
{
    assert(job->tenure.role == TENURE_TAKING);
    struct ledger_epoch higher = {.number = taken->epoch_number, .node = taken->epoch_node};
    if (higher.number - job->tenure.epoch.number > TAKEOVER_LEAP_MAX) // the rest is told next time
        higher = (struct ledger_epoch){.number = job->tenure.epoch.number + TAKEOVER_LEAP_MAX};
    tenure_hear(&job->tenure, &higher);
    takeover_drop(takeovers, job);
    job->takeover.retry_ms = takeovers->self->now_ms + 1000 + random_below(&takeovers->self->random, 1000);
}

static void merge(struct takeovers *takeovers, struct job *job, const struct message_taken_job *taken)
{
    assert(job->tenure.role == TENURE_TAKING);
    for (size_t i = 0; i < taken->cursor_count; i++) {
        const struct message_cursor *cursor = &taken->cursors[i];
        if (cursor->trigger < job->trigger_count && cursor->schedule_version == job->spec.schedule_version &&
            cursor->decided_ms <= takeovers->self->wall_ms + LEARN_AHEAD_MS)
            cursor_merge(&job->triggers[cursor->trigger].cursor,
                         MIN_OF(cursor->decided_ms, takeovers->self->wall_ms));
    }
    for (size_t i = 0; i < taken->running_count; i++)
        known_mark_running(&job->known, &taken->running[i], &job->tenure.epoch);
    note_previous(takeovers, job, &taken->previous_owner);
    // Executors may have filled the list.
    ask_up_to(takeovers, job, &taken->previous_owner, JOBS_ASKED_MAX + count_executors_asked(job));
}

// It promised up to this number. False: there is nothing more to ask.
static bool step(struct takeovers *takeovers, struct job *job, struct job_takeover_peer *asked,
                 uint64_t known)
{
    uint64_t number = job->tenure.epoch.number - known > TAKEOVER_LEAP_MAX ? known + TAKEOVER_LEAP_MAX
                                                                           : job->tenure.epoch.number;
    bool is_higher = number > asked->step;
    if (known >= job->tenure.epoch.number)
        return false;
    assert(number > known && number <= job->tenure.epoch.number);
    asked->step = number;
    asked->sent &= !is_higher; // who stays where it was is asked again in a while
    note_unsent(takeovers, job);
    return true;
}

static void answered(struct takeovers *takeovers, const struct node_id *from,
                     const struct message_taken_job *taken)
{
    struct job *job = jobs_find(takeovers->jobs, taken->job);
    struct job_takeover_peer *asked = job && job->tenure.role == TENURE_TAKING ? find_asked(job, from) : NULL;
    if (!asked || job->life != taken->life || number_for(job, asked) != taken->asked_number)
        return;
    bool is_promised =
        taken->epoch_number == taken->asked_number && node_id_equal(&taken->epoch_node, &takeovers->self->id);
    if (!is_promised && taken->epoch_number >= taken->asked_number) {
        refused(takeovers, job, taken);
        return;
    }
    if (step(takeovers, job, asked, taken->epoch_number))
        return;
    asked->answered = true;
    merge(takeovers, job, taken);
    takeover_check(takeovers, job);
}

bool takeover_answered(struct takeovers *takeovers, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_taken taken;
    bool is_well_formed = message_taken_decode(body, &arena, &taken) == 0;
    for (size_t i = 0; is_well_formed && i < taken.count; i++)
        answered(takeovers, from, &taken.jobs[i]);
    struct link *link = links_find_node(takeovers->net, from);
    if (is_well_formed && link) {
        link->take_count = TAKEOVER_UNANSWERED_MAX - room_at(takeovers, from);
        link->take_count -= MIN_OF(link->take_count, taken.count);
        link->taken_ms = takeovers->self->now_ms;
    }
    return is_well_formed;
}
