#include "node/core/intake/ask.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "crdt/stamp.h"
#include "crdt/table_job.h"
#include "crdt/table_record.h"
#include "gossip/gossip.h"
#include "node/core/client/answer.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/intake/intake.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/membership/fleet.h"
#include "node/core/run/coalesce.h"
#include "node/core/run/ledger_flush.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/queue_view.h"
#include "node/core/self/outbox.h"
#include "node/core/self/query_id.h"
#include "node/core/self/runner_feed.h"
#include "node/core/self/self.h"
#include "node/core/transport/links.h"
#include "proto/control.h"
#include "proto/definition.h"
#include "proto/frame.h"
#include "proto/message.h"
#include "proto/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void drop_held(struct ask_question *question)
{
    for (size_t i = 0; i < question->held_count; i++)
        free((void *)(uintptr_t)question->held[i].data);
    for (size_t i = 0; i < question->story_count; i++)
        free((void *)(uintptr_t)question->stories[i].what);
    question->held_count = question->story_count = question->held_size = 0;
}

static void question_deinit(struct ask_question *question)
{
    drop_held(question);
    free(question->held);
    free(question->stories);
}

void ask_deinit(struct intake *intake)
{
    for (size_t i = 0; i < intake->question_count; i++)
        question_deinit(&intake->questions[i]);
    free(intake->questions);
}

// The job was another node's alone when this one was last heard, and that node is here to tell of it.
static bool has_only_copies(const struct intake *intake, const struct job *job,
                            const struct members_node *member)
{
    const struct definition *definition = jobs_definition(intake->jobs, job);
    const int64_t heard_ms = intake->self->wall_ms - (int64_t)(intake->self->now_ms - member->heard_ms);
    bool was_so =
        definition->version == 1 || (member->heard_ms && stamp_wall_ms(definition->stamp) < heard_ms);
    struct owner_rank rank;
    if (!definition->node[0] || !was_so ||
        strcmp(definition->node, fleet_node_name(intake->fleet, &member->id)) == 0)
        return false;
    owner_rank(intake->jobs, job, NULL, 0, &rank);
    return !rank.nobody_eligible;
}

// Would a node that cannot be asked have more to tell? Of one job: if it was a keeper of it. One that was
// away for so long that the membership forgot it does not count.
static bool may_know_more(const struct intake *intake, const char *name, const struct node_id *id)
{
    const struct job *job = name[0] ? jobs_find(intake->jobs, name) : NULL;
    const struct members_node *member = gossip_find(intake->fleet->gossip, id);
    if (!member)
        return false;
    return !job || !job->row || job->spec.is_per_node ||
           (owner_may_keep(intake->jobs, job, id) && !has_only_copies(intake, job, member));
}

// How one job went last its owner alone can tell. False: everybody is asked.
static bool find_owner(struct intake *intake, const struct answer *answer, struct node_id *ret_owner)
{
    struct owner_rank rank;
    const struct job *job = answer->kind == CONTROL_JOB ? jobs_find(intake->jobs, answer->job) : NULL;
    if (!job || job->spec.is_per_node)
        return false;
    owner_rank(intake->jobs, job, NULL, 0, &rank);
    *ret_owner = rank.count ? rank.nodes[0] : intake->self->id;
    return true;
}

// The query type for each kind of database query that other nodes may run on this node.
static const enum message_type HISTORY_TYPES[] = {
    [EFFECT_QUERY_RUNS] = MESSAGE_QUERY_RUNS,       [EFFECT_QUERY_RUN] = MESSAGE_QUERY_RUN,
    [EFFECT_QUERY_DUE] = MESSAGE_QUERY_DUE,         [EFFECT_QUERY_SEGMENTS] = MESSAGE_QUERY_OUTPUT,
    [EFFECT_QUERY_STORY] = MESSAGE_QUERY_EVENT_LOG, [EFFECT_QUERY_CAUSE] = MESSAGE_QUERY_CAUSE,
};

// Or `only` these, where there are some.
static size_t ask_all(struct intake *intake, struct answer *answer, const struct message_query *ask,
                      const struct node_id *only, size_t only_count)
{
    struct answers *answers = intake->answers;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    size_t asked = 0;
    message_query_encode(ask, &body);
    for (const struct directory_node *node = NULL; (node = directory_next(&intake->self->directory, node));) {
        enum fleet_state state = fleet_state_of(intake->fleet, &node->id);
        if (node_id_equal(&node->id, &intake->self->id) || node->is_revoked || state == FLEET_LEFT ||
            (only_count && !node_id_is_among(&node->id, only, only_count)))
            continue;
        if (state == FLEET_DEAD || state == FLEET_UNHEARD) {
            if ((only_count && ask->type == MESSAGE_QUERY_QUEUE) ||
                may_know_more(intake, answer->job, &node->id))
                answer_unreachable(answer, node->name);
            continue;
        }
        *APPEND(answers->peers, answers->peer_count, answers->peer_capacity) =
            (struct ask_peer){ask->number, node->id, (uint8_t)ask->type};
        links_send(intake->net, &node->id, ask->type, buffer_view(&body));
        asked++;
    }
    return asked;
}

// Asks the others the same as this disk. Returns how many will answer.
static size_t ask_others(struct intake *intake, struct answer *answer, const struct effect_query *query)
{
    assert(query->kind < COUNT_OF(HISTORY_TYPES));
    struct message_query ask = {.type = HISTORY_TYPES[query->kind],
                                .number = query->query,
                                .run = query->run,
                                .cause = query->cause,
                                .first_segment = query->from,
                                .since_ms = query->since_ms,
                                .until_ms = query->until_ms,
                                .limit = query->limit,
                                .failed = query->failed};
    snprintf(ask.job, sizeof ask.job, "%s", query->job);
    memcpy(ask.run_prefix, query->run_prefix, sizeof ask.run_prefix);
    const struct job *job = answer->keepers ? jobs_find(intake->jobs, answer->job) : NULL;
    struct owner_rank keepers = {0};
    if (job && job->row && !job->spec.is_per_node)
        owner_rank(intake->jobs, job, NULL, 0, &keepers);
    return ask_all(intake, answer, &ask, keepers.nodes, keepers.count);
}

void ask_fleet(struct intake *intake, struct answer *answer, struct effect_query *query)
{
    answer->query = query->query = query_id_new(intake->self, QUERY_API);
    answer->waiting = 1;
    answer->deadline_ms = intake->self->now_ms + ASK_PATIENCE_MS;
    answer->unreachable_count = 0;
    answer->live_count = 0;
    coalesce_write_all(intake->runs); // a question sees all that has ended
    ledger_flush(intake->runs);
    outbox_query(&intake->self->outbox, query);
    if (!answer->local)
        answer->waiting += ask_others(intake, answer, query);
}

size_t ask_latest(struct intake *intake, struct answer *answer)
{
    struct message_query ask = {
        .number = answer->query, .type = MESSAGE_QUERY_STATUS, .failed = answer->failed};
    struct node_id owner;
    memcpy(ask.job, answer->job, sizeof ask.job);
    return answer->local ? 0 : ask_all(intake, answer, &ask, &owner, find_owner(intake, answer, &owner));
}

size_t ask_queues(struct intake *intake, struct answer *answer, const struct node_id *nodes, size_t count)
{
    struct message_query ask = {.number = answer->query, .type = MESSAGE_QUERY_QUEUE, .limit = answer->limit};
    memcpy(ask.job, answer->job, sizeof ask.job);
    return answer->local ? 0 : ask_all(intake, answer, &ask, nodes, count);
}

size_t ask_look(struct intake *intake, struct answer *answer, const struct job *job,
                const struct node_id *nodes, size_t count)
{
    struct message_query ask = {
        .number = answer->query, .type = MESSAGE_QUERY_PREFLIGHT, .definition = job->spec.definition_id};
    const struct bytes definition = table_record_bytes(job->row->active);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    assert(count > 0); // else all would be asked
    memcpy(ask.job, answer->job, sizeof ask.job);
    message_list_encode(&definition, 1, &body);
    for (size_t i = 0; i < count; i++) // gossip may be slower than the question
        (void)links_send(intake->net, &nodes[i], MESSAGE_RECORDS, buffer_view(&body));
    return ask_all(intake, answer, &ask, nodes, count);
}

bool ask_readout(struct intake *intake, const struct answer *answer, const struct node_id *node,
                 const char *after)
{
    struct answers *answers = intake->answers;
    struct message_query ask = {
        .number = answer->query, .type = MESSAGE_QUERY_METRICS, .wants_jobs = after != NULL};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    snprintf(ask.after_job, sizeof ask.after_job, "%s", after ? after : "");
    message_query_encode(&ask, &body);
    bool is_sent = links_send(intake->net, node, ask.type, buffer_view(&body));
    if (is_sent)
        *APPEND(answers->peers, answers->peer_count, answers->peer_capacity) =
            (struct ask_peer){ask.number, *node, (uint8_t)ask.type};
    return is_sent;
}

// --- answering others ---

static void tell(struct intake *intake, const struct ask_question *question, struct message_told *told)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    told->number = question->number;
    message_told_encode(told, &body);
    links_send(intake->net, &question->from, MESSAGE_TOLD, buffer_view(&body));
}

// What the asker cannot see for itself: it may run a later version.
static const char *trouble_of(const struct intake *intake, const struct job *job, struct reason *buffer)
{
    const struct definition *definition = job->spec.is_denied ? jobs_definition(intake->jobs, job) : NULL;
    const char *need = definition ? definition_find_unmet_need(definition) : NULL;
    if (!need)
        return jobs_trouble(job);
    const char *node = fleet_node_name(intake->fleet, &intake->self->id);
    *buffer = reason_make(REASON_JOB_DENIED, reason_make(REASON_OWNER_TOO_OLD, need, node).packed);
    return buffer->packed;
}

// From memory, as many as fit into each message.
static void tell_latest(struct intake *intake, const struct node_id *to, const struct message_query *ask)
{
    struct message_latest latest[ASK_LATEST_COUNT];
    struct message_told told = {.latest = latest};
    const struct ask_question question = {.from = *to, .number = ask->number};
    for (size_t i = 0; i < intake->jobs->count; i++) {
        const struct job *job = intake->jobs->items[i];
        struct reason buffer;
        const char *trouble = trouble_of(intake, job, &buffer);
        bool is_news =
            trouble || (ask->failed ? jobs_went_wrong(&job->outcomes.last) : job->outcomes.last.due_ms != 0);
        if (job->tenure.role != TENURE_OWNER || !is_news || (ask->job[0] && strcmp(ask->job, job->name) != 0))
            continue;
        struct message_latest *one = &latest[told.latest_count++];
        *one = (struct message_latest){.due_ms = job->outcomes.last.due_ms,
                                       .status = job->outcomes.last.status,
                                       .trouble = trouble ? trouble : ""};
        snprintf(one->job, sizeof one->job, "%s", job->name);
        if (told.latest_count < ASK_LATEST_COUNT && !trouble) // a message has room for one trouble
            continue;
        tell(intake, &question, &told);
        told.latest_count = 0;
    }
    told.done = true;
    tell(intake, &question, &told);
}

// Only the runner sees files and users, and it looks for nothing but what an operator signed. The question
// travels in the frame, so nothing is kept of it here.
static void tell_look(struct intake *intake, const struct node_id *to, const struct message_query *ask)
{
    const struct job *job = jobs_find(intake->jobs, ask->job);
    const struct frame frame = {.kind = FRAME_LOOK, .preflight = {ask->definition, *to, ask->number}};
    if (!intake->self->is_ready || !job || !job->row || job->spec.is_paused ||
        !hash_equal(&job->spec.definition_id, &ask->definition) ||
        !jobs_runs_on(intake->jobs, job, &intake->self->id)) {
        ask_looked(intake, &frame);
        return;
    }
    runner_feed_record(intake->self, &job->spec.definition_id);
    outbox_frame(&intake->self->outbox, &frame);
}

void ask_looked(struct intake *intake, const struct frame *frame)
{
    const struct ask_question question = {.from = frame->preflight.requester,
                                          .number = frame->preflight.number};
    tell(intake, &question, &(struct message_told){.done = true, .preflight_problem = frame->reason});
}

// As many as one message holds.
static void hold_reply(void *context, struct control_reply *reply)
{
    struct ask_question *question = context;
    struct buffer encoded = {0};
    control_reply_encode(reply, &encoded);
    question->held_size += encoded.size;
    if (question->held_size <= ASK_HELD_SIZE && question->held_count < MESSAGE_LIST_MAX)
        *APPEND(question->held, question->held_count, question->held_capacity) = buffer_view(&encoded);
    else
        buffer_deinit(&encoded);
}

static void tell_queue(struct intake *intake, const struct node_id *to, const struct message_query *ask)
{
    CLEANUP(question_deinit) struct ask_question question = {.from = *to, .number = ask->number};
    queue_view_tell(intake->schedule, &(struct queue_view){ask->job, ask->limit, hold_reply, &question});
    tell(intake, &question,
         &(struct message_told){.done = true, .queue = {question.held, question.held_count}});
}

static void tell_readout(struct intake *intake, const struct node_id *to, const struct message_query *ask)
{
    const struct ask_question question = {.from = *to, .number = ask->number};
    struct message_told told = {.done = true};
    readout_page(intake, ask->wants_jobs ? ask->after_job : NULL, &told.metrics);
    tell(intake, &question, &told);
    readout_page_deinit(&told.metrics);
}

// Starts the database query. ask_row and ask_rows_done send the replies.
static void query_history(struct intake *intake, const struct node_id *from, const struct message_query *ask)
{
    enum effect_query_kind kind = 0;
    while (HISTORY_TYPES[kind] != ask->type)
        kind++;
    struct ask_question *question =
        APPEND(intake->questions, intake->question_count, intake->question_capacity);
    *question = (struct ask_question){
        .from = *from, .number = ask->number, .query = query_id_new(intake->self, QUERY_PEER)};
    memcpy(question->job, ask->job, sizeof question->job);
    struct effect_query query = {.query = question->query,
                                 .kind = kind,
                                 .job = question->job,
                                 .run = ask->run,
                                 .cause = ask->cause,
                                 .from = ask->first_segment,
                                 .since_ms = ask->since_ms,
                                 .until_ms = ask->until_ms,
                                 .limit = ask->limit,
                                 .failed = ask->failed};
    memcpy(query.run_prefix, ask->run_prefix, sizeof query.run_prefix);
    coalesce_write_all(intake->runs); // a question sees all that has ended
    ledger_flush(intake->runs);
    outbox_query(&intake->self->outbox, &query);
}

bool ask_received(struct intake *intake, const struct node_id *from, enum message_type type,
                  struct bytes body)
{
    struct message_query query;
    if (message_query_decode(type, body, &query))
        return false;
    if (type == MESSAGE_QUERY_STATUS)
        tell_latest(intake, from, &query);
    else if (type == MESSAGE_QUERY_QUEUE)
        tell_queue(intake, from, &query);
    else if (type == MESSAGE_QUERY_PREFLIGHT)
        tell_look(intake, from, &query);
    else if (type == MESSAGE_QUERY_METRICS)
        tell_readout(intake, from, &query);
    else
        query_history(intake, from, &query);
    return true;
}

bool ask_is_busy(const struct intake *intake, const struct node_id *from)
{
    size_t count = 0;
    for (size_t i = 0; i < intake->question_count; i++)
        count += node_id_equal(&intake->questions[i].from, from);
    return count >= ASK_OF_NODE_MAX;
}

static struct ask_question *find_question(struct intake *intake, uint64_t query)
{
    return FIND_BY(intake->questions, intake->question_count, query, &query);
}

static void tell_held(struct intake *intake, struct ask_question *question)
{
    struct message_told told = {.envelopes = {question->held, question->held_count},
                                .stories = question->stories,
                                .story_count = question->story_count};
    if (question->held_count || question->story_count)
        tell(intake, question, &told);
    drop_held(question);
}

static void make_room(struct intake *intake, struct ask_question *question, size_t size)
{
    size_t count = question->held_count + question->story_count;
    if (count == MESSAGE_LIST_MAX || (count && question->held_size + size > ASK_HELD_SIZE))
        tell_held(intake, question);
    question->held_size += size;
}

// A record is told once: rows of one record come one after the other.
static void hold_record(struct intake *intake, struct ask_question *question, const struct event_row *row)
{
    if (hash_equal(&question->last, &row->record))
        return;
    make_room(intake, question, row->envelope.size);
    *APPEND(question->held, question->held_count, question->held_capacity) =
        bytes_of(base_copy(row->envelope.data, row->envelope.size), row->envelope.size);
    question->last = row->record;
}

// Only what this node itself wrote: about the job, or about itself.
static void hold_story(struct intake *intake, struct ask_question *question, const struct event_story *story)
{
    if (!node_id_equal(&story->node, &intake->self->id))
        return;
    make_room(intake, question, sizeof(struct message_story) + strlen(story->what));
    struct message_story *kept = APPEND(question->stories, question->story_count, question->story_capacity);
    *kept = (struct message_story){.occurrence = story->occurrence,
                                   .stamp = story->stamp,
                                   .node = story->node,
                                   .what = base_copy_text(story->what)};
    memcpy(kept->job, story->job, sizeof kept->job);
}

bool ask_row(struct intake *intake, uint64_t query, const struct event_row *row)
{
    struct ask_question *question = find_question(intake, query);
    if (!question)
        return false;
    if (row->kind == EVENT_ROW_STORY)
        hold_story(intake, question, &row->is.story);
    else
        hold_record(intake, question, row);
    return true;
}

// Who came after they went has never heard of them, and would take its answer for whole.
static size_t find_away(const struct intake *intake, const char *job, struct node_id out[MESSAGE_AWAY_MAX])
{
    const struct members *members = gossip_members(intake->fleet->gossip);
    size_t count = 0;
    for (size_t i = 0; i < members->count && count < MESSAGE_AWAY_MAX; i++) {
        const struct members_node *member = members->nodes[i];
        if (member->state != MEMBERS_LEFT && !members_is_trusted(member) &&
            may_know_more(intake, job, &member->id))
            out[count++] = member->id;
    }
    return count;
}

bool ask_rows_done(struct intake *intake, uint64_t query, bool failed)
{
    struct ask_question *question = find_question(intake, query);
    if (!question)
        return false;
    tell_held(intake, question);
    struct run_id live[LIMIT_RUNNING_COUNT_MAX];
    int64_t started_ms[LIMIT_RUNNING_COUNT_MAX];
    struct node_id away[MESSAGE_AWAY_MAX];
    struct message_told told = {.done = true, .live = live, .live_started_ms = started_ms, .away = away};
    told.away_count = find_away(intake, question->job, away);
    for (size_t i = 0; i < intake->runs->count && told.live_count < COUNT_OF(live); i++) {
        const struct run *run = intake->runs->items[i];
        if (run->state != RUN_RUNNING || (question->job[0] && strcmp(question->job, run->job) != 0))
            continue;
        live[told.live_count] = run->id;
        started_ms[told.live_count++] = run->started_ms;
    }
    if (!failed) // else the asker names this node among those that may know more
        tell(intake, question, &told);
    question_deinit(question);
    *question = intake->questions[--intake->question_count];
    return true;
}
