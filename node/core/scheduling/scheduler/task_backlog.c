#include "node/core/scheduling/scheduler/task_backlog.h"

#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

enum {
    GATHER_MS = 2000,   // how long a chunk waits for the rest of its submission, which may have to go first
    DORMANT_MS = 30000, // longest time between two updates of a dormant chunk
    REPORTED_SLOTS_MAX = UINT8_MAX - 1,
};

struct backlog_task {
    int64_t rank;
    uint32_t number;
    bool is_unclaimed;
    bool is_held;            // paused or cancelled
    struct node_id executor; // of its unfinished attempt, or zero
};

// Copies what it needs from the definition, because there may be more chunks than decoded definitions.
struct task_backlog_chunk {
    struct job *job; // borrowed; may be dangling until is_current() has confirmed it
    uint32_t job_index;
    struct hash definition;
    struct attempts_key key;
    struct ledger_epoch epoch;
    uint64_t submission;
    int64_t submitted_ms;
    uint64_t gather_until_ms; // monotonic
    int64_t update_ms;        // wall time at which it needs an update even if it is dormant
    const struct discipline *ranked_by;
    struct node_id payer; // its signer if that key has limits, otherwise zero
    bool is_dormant, may_start, is_eligible_here;
    bool runs_here; // this node is eligible and not avoided; set by list_tasks()
    bool may_move;  // a task in the run queue may go to any other node
    struct resources_item demand[RESOURCES_COUNT_MAX]; // without the default of one slot
    size_t demand_count;
    struct hash lane;           // equal for chunks whose tasks wait for the same things in the run queue
    struct hash group;          // its namespace and concurrency group
    size_t group_limit;         // that group's fleet-wide limit, or SIZE_MAX
    size_t turn_count;          // claimed tasks that count against that limit
    size_t group_turn_count;    // the same for the whole group; set by count_turns()
    struct backlog_task *tasks; // owned
    size_t count, open_count;
    struct backlog_task head;  // a copy of *next, which saves list_chunks() a cache miss
    struct backlog_task *next; // the unclaimed task that goes first, or NULL
};

void task_backlog_deinit(struct task_backlog *backlog)
{
    for (size_t i = 0; i < backlog->count; i++)
        free(backlog->chunks[i].tasks);
    free(backlog->chunks);
    *backlog = (struct task_backlog){0};
}

// --- chunks ---

static uint64_t amount_of(const struct task_backlog_chunk *chunk, const char *name)
{
    const uint64_t amount = resources_amount(&(struct resources){chunk->demand, chunk->demand_count}, name);
    return amount ? amount : strcmp(name, RESOURCES_SLOTS) == 0;
}

static struct hash lane_of(const struct job *job, const struct definition *definition)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-backlog-lane");
    hasher_add(&hasher, &job->spec.signer, sizeof job->spec.signer);
    hasher_add_text(&hasher, definition->group.name);
    for (size_t i = 0; i < definition->demand.count; i++) {
        hasher_add_text(&hasher, definition->demand.items[i].name);
        hasher_add_u64(&hasher, definition->demand.items[i].amount);
    }
    return hasher_finish(&hasher);
}

static struct hash group_of(const struct definition *definition)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-backlog-group");
    hasher_add_text(&hasher, definition->namespace_name);
    hasher_add_text(&hasher, definition->group.name);
    return hasher_finish(&hasher);
}

static bool is_sibling(const struct task_backlog_chunk *chunk, const struct task_list *list)
{
    return chunk->submission == list->submission && chunk->submitted_ms == list->submitted_ms;
}

static void release_if_gathered(struct task_backlog *backlog, const struct task_list *list)
{
    size_t count = 0;
    for (size_t i = 0; i < backlog->count; i++)
        count += is_sibling(&backlog->chunks[i], list) ? backlog->chunks[i].count : 0;
    for (size_t i = 0; count >= list->total_count && i < backlog->count; i++)
        if (is_sibling(&backlog->chunks[i], list))
            backlog->chunks[i].gather_until_ms = 0;
}

static struct task_backlog_chunk *get_chunk(struct schedule *schedule, struct job *job,
                                            const struct attempts_key *run)
{
    struct task_backlog *backlog = &schedule->tasks;
    for (size_t i = 0; i < backlog->count; i++) {
        struct task_backlog_chunk *chunk = &backlog->chunks[i];
        if (chunk->job_index == job->index && hash_equal(&chunk->definition, &job->spec.definition_id) &&
            attempts_key_compare(&chunk->key, run) == 0)
            return chunk;
    }
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct task_list *list = &definition->batch;
    const bool has_limit = definition->group.limit && !definition->group.per[0];
    const struct hash lane = lane_of(job, definition);
    size_t at = 0; // siblings of one lane are adjacent
    while (at < backlog->count &&
           !(is_sibling(&backlog->chunks[at], list) && hash_equal(&backlog->chunks[at].lane, &lane)))
        at++;
    struct task_backlog_chunk *chunk = SORTED_INSERT(backlog->chunks, backlog->count, backlog->capacity, at);
    *chunk = (struct task_backlog_chunk){.job_index = job->index,
                                         .definition = job->spec.definition_id,
                                         .key = *run,
                                         .submission = list->submission,
                                         .submitted_ms = list->submitted_ms,
                                         .gather_until_ms = schedule->self->now_ms + GATHER_MS,
                                         .may_move = !definition->retry_on && !definition->when.count,
                                         .demand_count = definition->demand.count,
                                         .lane = lane,
                                         .group = group_of(definition),
                                         .group_limit = has_limit ? definition->group.limit : SIZE_MAX,
                                         .tasks = base_alloc(list->count, sizeof *chunk->tasks),
                                         .count = list->count};
    for (size_t i = 0; i < chunk->demand_count; i++)
        chunk->demand[i] = definition->demand.items[i];
    release_if_gathered(backlog, list);
    return chunk;
}

// Ranks the tasks as the run queue would if they had all arrived at the same moment.
static void rank_tasks(const struct schedule *schedule, struct task_backlog_chunk *chunk,
                       const struct task_list *list)
{
    const struct discipline_choice *choice = &schedule->jobs->queue.choice;
    const struct resources *capacity = &schedule->self->capacity;
    struct discipline_context context = {.span_ms = choice->span_ms};
    struct queue_entry entry = {0};
    chunk->ranked_by = choice->discipline;
    for (size_t i = 0; i < capacity->count; i++) {
        const struct resources_item *item = &capacity->items[i];
        context.share += (double)MIN_OF(amount_of(chunk, item->name), item->amount) / (double)item->amount;
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct task_list_item *task = &list->items[i];
        const struct jobs_task_state state = jobs_task_state(chunk->job, i + 1);
        entry.params.priority = (uint8_t)jobs_task_priority(chunk->job, list, i + 1);
        entry.params.length_ms = task->length_ms ? task->length_ms : ADMISSION_UNKNOWN_MS;
        chunk->tasks[i] = (struct backlog_task){.rank = choice->discipline->rank(&entry, &context),
                                                .number = task->number,
                                                .is_unclaimed = true,
                                                .is_held = state.is_paused || state.is_cancelled};
    }
}

static void choose_next(struct task_backlog_chunk *chunk)
{
    chunk->next = NULL;
    for (struct backlog_task *task = chunk->tasks; task < chunk->tasks + chunk->count; task++)
        if (task->is_unclaimed && !task->is_held && (!chunk->next || task->rank < chunk->next->rank))
            chunk->next = task;
    if (chunk->next)
        chunk->head = *chunk->next;
}

static struct backlog_task *find_task(const struct task_backlog_chunk *chunk, const struct attempts_key *key)
{
    const struct spread_task place = spread_task_of(&key->target);
    return place.count == chunk->count ? &chunk->tasks[place.number - 1] : NULL;
}

void task_backlog_update(struct schedule *schedule, struct job *job, const struct attempts_key *run,
                         int64_t deadline_ms)
{
    struct task_backlog_chunk *chunk = get_chunk(schedule, job, run);
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    chunk->job = job;
    chunk->epoch = job->ownership.epoch;
    const struct scope *scope = permission_find_scope(&schedule->self->authority, &job->spec.signer);
    chunk->payer = scope && scope_limits_jobs(scope) ? job->spec.signer : (struct node_id){{0}};
    chunk->may_start = deadline_ms && !job->suspension;
    chunk->update_ms = MIN_OF(deadline_ms, schedule->self->wall_ms + DORMANT_MS);
    chunk->is_eligible_here =
        !schedule->self->drained && jobs_runs_on(schedule->jobs, job, &schedule->self->id);
    chunk->open_count = chunk->turn_count = 0;
    rank_tasks(schedule, chunk, &definition->batch);
    for (const struct attempts_row *row = NULL; (row = attempts_next_task(&job->attempts, run, row));) {
        struct backlog_task *task = find_task(chunk, &row->key);
        if (!task)
            continue;
        const bool may_be_open = run_task_may_be_open(row);
        const struct run_task state =
            may_be_open ? run_task_of_attempts(definition, row) : (struct run_task){0};
        const struct attempt *open = state.next.open;
        // Only in a serial batch does a failed task keep its turn
        chunk->turn_count += may_be_open && !task->is_held && state.status == LEDGER_OPEN &&
                             (chunk->group_limit == 1 || !attempts_last_ended(row));
        task->is_unclaimed = false;
        task->executor = open ? open->executor : (struct node_id){{0}};
        chunk->open_count += open != NULL;
    }
    choose_next(chunk);
    schedule->tasks.may_assign = true;
}

static bool is_current(const struct schedule *schedule, const struct task_backlog_chunk *chunk)
{
    const struct job *job = schedule->jobs->by_index[chunk->job_index];
    if (!job || job != chunk->job || !job->row || !hash_equal(&job->spec.definition_id, &chunk->definition) ||
        job->ownership.role != OWNER_STATE_OWNER ||
        ledger_epoch_compare(&job->ownership.epoch, &chunk->epoch))
        return false;
    const struct attempts_row *run = attempts_find(&job->attempts, &chunk->key);
    const struct attempt *open = run ? attempts_find_fanout(run) : NULL;
    return open && !open->is_cancelled;
}

static struct task_backlog_chunk *find_chunk(const struct schedule *schedule, const struct job *job)
{
    for (size_t i = 0; i < schedule->tasks.count; i++)
        if (schedule->tasks.chunks[i].job == job && is_current(schedule, &schedule->tasks.chunks[i]))
            return &schedule->tasks.chunks[i];
    return NULL;
}

bool task_backlog_is_dormant(const struct schedule *schedule, const struct job *job)
{
    const struct task_backlog_chunk *chunk = find_chunk(schedule, job);
    return chunk && chunk->is_dormant && schedule->self->wall_ms < chunk->update_ms &&
           chunk->ranked_by == schedule->jobs->queue.choice.discipline;
}

bool task_backlog_is_untouched(const struct schedule *schedule, const struct job *job)
{
    const struct task_backlog_chunk *chunk = find_chunk(schedule, job);
    return chunk && !attempts_next_task(&job->attempts, &chunk->key, NULL);
}

void task_backlog_invalidate(struct schedule *schedule, struct job *job)
{
    struct task_backlog_chunk *chunk = find_chunk(schedule, job);
    if (!chunk)
        return;
    schedule->tasks.is_reordered = true;
    task_backlog_update(schedule, job, &chunk->key, chunk->update_ms);
    chunk->update_ms = MIN_OF(chunk->update_ms, schedule->self->wall_ms);
}

// Adjusts our estimate of another node's free slots, which its next ping replaces.
static void add_free_slots(struct schedule *schedule, const struct node_id *node, int64_t count)
{
    const int64_t sum = MAX_OF(fleet_free_slots(schedule->fleet, node) + count, 0);
    gossip_set_peer_slots(schedule->fleet->gossip, node, (uint8_t)MIN_OF(sum, REPORTED_SLOTS_MAX));
}

void task_backlog_on_end(struct schedule *schedule, const struct job *job, const struct attempts_key *task)
{
    schedule->tasks.may_assign |= schedule->tasks.count > 0;
    for (size_t i = 0; i < schedule->tasks.count; i++) {
        struct task_backlog_chunk *chunk = &schedule->tasks.chunks[i];
        const struct backlog_task *ended = chunk->job_index == job->index ? find_task(chunk, task) : NULL;
        if (ended)
            chunk->is_dormant = false;
        if (ended && !node_id_is_zero(&ended->executor) &&
            !node_id_equal(&ended->executor, &schedule->self->id))
            add_free_slots(schedule, &ended->executor, (int64_t)amount_of(chunk, RESOURCES_SLOTS));
    }
}

// --- the order of tasks and nodes ---

struct candidate { // the next task of a chunk, or one that waits on this node
    struct task_backlog_chunk *chunk;
    struct backlog_task *task;
    const struct jobs_pending *pending; // NULL if the task is unclaimed
};

struct executor {
    struct owner_view_node node; // must be the first member
    const struct resources *capacity;
    uint64_t used[RESOURCES_COUNT_MAX];    // by our tasks, in the order of `capacity`
    bool is_reserved[RESOURCES_COUNT_MAX]; // for a task of a key with limits, against other such keys
    size_t task_count;
    struct key_load { // the part of `used` of one key with limits
        struct node_id payer;
        uint64_t slots, used[RESOURCES_COUNT_MAX];
    } * keys; // owned
    size_t key_count, key_capacity;
    uint64_t limited_slots; // of all those keys
};

struct choice {
    struct schedule *schedule;
    struct task_backlog_chunk **chunks; // owned array of those that are not dormant
    size_t chunk_count, chunk_capacity;
    struct candidate *tasks; // owned
    size_t task_count, task_capacity;
    struct executor *nodes; // owned
    size_t node_count, node_capacity;
};

#define ORDER(field)                                                                                         \
    if (a->field != b->field)                                                                                \
    return a->field < b->field ? -1 : 1

static int by_rank(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    ORDER(task->rank);
    ORDER(chunk->submitted_ms);
    ORDER(task->number);
    ORDER(chunk);
    ORDER(task);
    return 0;
}

static int by_load(const void *left, const void *right)
{
    const struct executor *a = left, *b = right;
    ORDER(task_count);
    return sorted_by_node(a, b);
}

static void wake_chunk(struct choice *choice, struct task_backlog_chunk *chunk)
{
    if (chunk && chunk->is_dormant) {
        chunk->is_dormant = false;
        *APPEND(choice->chunks, choice->chunk_count, choice->chunk_capacity) = chunk;
    }
}

// Lists the chunks that are not dormant. One that is overdue for an update is listed, as it may have ended.
static void list_chunks(struct choice *choice)
{
    const struct task_backlog *backlog = &choice->schedule->tasks;
    struct candidate first = {0};
    choice->chunk_count = 0;
    for (size_t i = 0; i < backlog->count; i++) {
        struct task_backlog_chunk *chunk = &backlog->chunks[i];
        const struct candidate next = {chunk, &chunk->head, NULL};
        chunk->is_dormant = true;
        if (chunk->open_count || chunk->turn_count || chunk->update_ms <= choice->schedule->self->wall_ms ||
            !chunk->may_start)
            wake_chunk(choice, chunk);
        if (!chunk->next || !chunk->may_start)
            continue;
        const bool is_rival = first.chunk && first.chunk->submission == chunk->submission &&
                              memcmp(&first.chunk->lane, &chunk->lane, sizeof chunk->lane) == 0;
        if (!is_rival)
            wake_chunk(choice, first.chunk);
        if (!is_rival || by_rank(&next, &first) < 0)
            first = next;
    }
    wake_chunk(choice, first.chunk);
}

// If a listed chunk has ended, drops all that have, and returns true. The list is invalid then.
static bool drop_ended_chunks(const struct choice *choice)
{
    struct task_backlog *backlog = &choice->schedule->tasks;
    bool has_ended = false;
    for (size_t i = 0; i < choice->chunk_count; i++)
        has_ended |= !is_current(choice->schedule, choice->chunks[i]);
    for (size_t i = backlog->count; has_ended && i-- > 0;) {
        if (is_current(choice->schedule, &backlog->chunks[i]))
            continue;
        free(backlog->chunks[i].tasks);
        SORTED_REMOVE(backlog->chunks, backlog->count, i);
    }
    return has_ended;
}

// Counts the claimed tasks of each chunk's group. A task that may wait indefinitely, for a condition or the
// end of a pause, holds up only its own submission. One of a revoked key holds up nothing, because its
// adopted copy is of the same submission.
static void count_turns(const struct choice *choice)
{
    for (size_t i = 0; i < choice->chunk_count; i++)
        choice->chunks[i]->group_turn_count = 0;
    for (size_t i = 0; i < choice->chunk_count; i++) {
        const struct task_backlog_chunk *busy = choice->chunks[i];
        if (!busy->turn_count || busy->group_limit == SIZE_MAX || busy->job->spec.is_denied)
            continue;
        const bool is_moving = busy->may_move && !busy->job->suspension;
        for (size_t k = 0; k < choice->chunk_count; k++) {
            struct task_backlog_chunk *chunk = choice->chunks[k];
            if (hash_equal(&chunk->group, &busy->group) &&
                (is_moving || chunk->submission == busy->submission))
                chunk->group_turn_count += busy->turn_count;
        }
    }
}

static void list_tasks(struct choice *choice, struct task_backlog_chunk *chunk)
{
    const struct job *job = chunk->job;
    if (!chunk->may_start || job->suspension || choice->schedule->self->now_ms < chunk->gather_until_ms)
        return;
    chunk->runs_here = chunk->is_eligible_here &&
                       !placement_avoids(choice->schedule->jobs, job, NULL, &choice->schedule->self->id);
    if (chunk->next && chunk->group_turn_count < chunk->group_limit)
        *APPEND(choice->tasks, choice->task_count, choice->task_capacity) =
            (struct candidate){chunk, chunk->next, NULL};
    for (size_t i = 0; i < job->pending.count; i++) {
        const struct jobs_pending *pending = &job->pending.items[i];
        struct backlog_task *task = find_task(chunk, &pending->key);
        if (task && !task->is_held &&
            (pending->entry || pending->attempt == 1)) // a retry's delay holds up no other task
            *APPEND(choice->tasks, choice->task_count, choice->task_capacity) =
                (struct candidate){chunk, task, pending};
    }
}

static void add_task(struct executor *executor, const struct task_backlog_chunk *chunk)
{
    const struct resources *capacity = executor->capacity;
    executor->task_count++;
    for (size_t i = 0; i < capacity->count; i++)
        executor->used[i] += amount_of(chunk, capacity->items[i].name);
    if (node_id_is_zero(&chunk->payer))
        return;
    struct key_load *key = FIND_BY(executor->keys, executor->key_count, payer, &chunk->payer);
    if (!key)
        *(key = APPEND(executor->keys, executor->key_count, executor->key_capacity)) =
            (struct key_load){.payer = chunk->payer};
    key->slots += amount_of(chunk, RESOURCES_SLOTS);
    executor->limited_slots += amount_of(chunk, RESOURCES_SLOTS);
    for (size_t i = 0; i < capacity->count; i++)
        key->used[i] += amount_of(chunk, capacity->items[i].name);
}

static void count_load(struct choice *choice, const struct task_backlog_chunk *chunk)
{
    for (size_t i = 0, at; chunk->open_count && i < chunk->count; i++) {
        const struct node_id *id = &chunk->tasks[i].executor;
        if (!node_id_is_zero(id) && !chunk->tasks[i].is_held &&
            sorted_find(SORTED(choice->nodes, choice->node_count, sorted_by_node), id, &at))
            add_task(&choice->nodes[at], chunk);
    }
}

// Lists the nodes that respond, those with the fewest tasks first.
static void list_nodes(struct choice *choice)
{
    struct schedule *schedule = choice->schedule;
    const struct owner_view *view = owner_view_get(schedule->jobs);
    for (size_t i = 0; i < view->count; i++) {
        const struct node_id *id = &view->nodes[i].rank.id;
        const struct resources *capacity = fleet_capacity(schedule->fleet, id);
        if (capacity && !view->nodes[i].stall && fleet_state_of(schedule->fleet, id) == FLEET_ALIVE &&
            !remote_dispatch_is_unreachable(schedule, id))
            *APPEND(choice->nodes, choice->node_count, choice->node_capacity) =
                (struct executor){.node = view->nodes[i], .capacity = capacity};
    }
    for (size_t i = 0; i < choice->chunk_count; i++)
        count_load(choice, choice->chunks[i]);
    if (choice->node_count)
        qsort(choice->nodes, choice->node_count, sizeof *choice->nodes, by_load);
}

// --- assigning ---

static void enter_queue(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    placement_commit(schedule->jobs, job, &pending->key, &schedule->self->id);
    schedule_attempt(schedule, job, pending);
    for (size_t i = 0; i < job->pending.count; i++)
        if (attempts_key_compare(&job->pending.items[i].key, &pending->key) == 0)
            admission_enter(schedule, job, &job->pending.items[i]);
}

static void assign(struct schedule *schedule, const struct candidate *candidate, const struct node_id *node)
{
    struct task_backlog_chunk *chunk = candidate->chunk;
    struct job *job = chunk->job;
    struct jobs_pending pending = {.key = chunk->key,
                                   .attempt = 1,
                                   .cause = FRAME_QUEUED,
                                   .is_placed = true,
                                   .start_ms = schedule->self->wall_ms};
    pending.key.target = spread_target(
        (struct spread_task){(uint16_t)(candidate->task - chunk->tasks + 1), (uint16_t)chunk->count});
    // The job may have stopped, or an earlier owner's claim may have arrived, since the last update.
    chunk->may_start = schedule_can_claim(schedule, job) &&
                       (candidate->pending || !attempts_find(&job->attempts, &pending.key));
    if (!chunk->may_start)
        return;
    if (candidate->pending)
        pending = jobs_remove_pending(schedule->jobs, job, (size_t)(candidate->pending - job->pending.items));
    if (node_id_equal(node, &schedule->self->id)) {
        enter_queue(schedule, job, &pending);
    } else {
        remote_dispatch_to(schedule, job, &pending, node);
        add_free_slots(schedule, node, -(int64_t)amount_of(chunk, RESOURCES_SLOTS));
    }
    chunk->open_count += candidate->task->is_unclaimed;
    chunk->turn_count += candidate->task->is_unclaimed;
    candidate->task->is_unclaimed = false;
    candidate->task->executor = *node;
    choose_next(chunk);
    schedule_job(schedule, job);
}

// A claimed task holds up its lane, but only its own submission while it waits for a repair.
static bool holds_up(const struct candidate *claimed, const struct task_backlog_chunk *chunk)
{
    const bool awaits_repair =
        !claimed->pending->entry && claimed->pending->progress.hold == ATTEMPT_HOLD_OBSTACLE;
    return hash_equal(&claimed->chunk->lane, &chunk->lane) &&
           (!awaits_repair || claimed->chunk->submission == chunk->submission);
}

// Returns the first unclaimed task that no task of its lane is ahead of in the run queue, or NULL. Each key
// with limits has its own count of lanes there.
static const struct candidate *find_for_queue(const struct choice *choice)
{
    const struct queue *queue = &choice->schedule->jobs->queue;
    // Round robin starts every queued task, so this node would claim them all and leave the others idle.
    if (queue->choice.discipline->rotates && (int64_t)queue->frozen_count >= queue->capacity.of[QUEUE_SLOTS])
        return NULL;
    AUTO_FREE const struct candidate **ahead = NULL;
    size_t count = 0, capacity = 0;
    for (size_t i = 0; i < choice->task_count; i++) {
        const struct candidate *candidate = &choice->tasks[i];
        bool is_first = candidate->chunk->runs_here;
        for (size_t k = 0, own_count = 0; is_first && k < count; k++) {
            own_count += node_id_equal(&ahead[k]->chunk->payer, &candidate->chunk->payer);
            is_first = own_count < QUEUE_PASS_COUNT_MAX && !holds_up(ahead[k], candidate->chunk);
        }
        if (is_first && !candidate->pending)
            return candidate;
        if (is_first)
            *APPEND(ahead, count, capacity) = candidate;
    }
    return NULL;
}

// Returns true if the node's run queue would hold another task of the chunk back for the limits of its key.
// A larger demand for slots is reduced to fit (queue_limits.h), so it can run alone.
static bool exceeds_quota(const struct schedule *schedule, const struct executor *executor,
                          const struct task_backlog_chunk *chunk)
{
    if (node_id_is_zero(&chunk->payer) || !executor->key_count)
        return false;
    const struct resources *capacity = executor->capacity;
    const uint64_t slots = amount_of(chunk, RESOURCES_SLOTS);
    const uint64_t shared_count = MAX_OF(resources_capacity(capacity, RESOURCES_SLOTS), UINT64_C(2)) - 1;
    const struct scope *scope = permission_find_scope(&schedule->self->authority, &chunk->payer);
    const struct key_load *key = FIND_BY(executor->keys, executor->key_count, payer, &chunk->payer);
    if (!scope || executor->limited_slots >= shared_count)
        return true;
    for (size_t i = 0; key && i < capacity->count; i++) {
        const uint64_t amount = amount_of(chunk, capacity->items[i].name),
                       limit = resources_amount(&scope->resources, capacity->items[i].name);
        if (amount && limit && key->used[i] + amount > limit)
            return true;
    }
    const uint64_t own_count = admission_slots_of_key(schedule, &chunk->payer, (int64_t)shared_count);
    return key && key->slots + slots > (own_count ? own_count : shared_count);
}

// Returns true if a task of the chunk fits beside the node's other tasks. If not, reserves what it lacks, as
// the run queue does, so that smaller tasks cannot starve it.
static bool fit_or_reserve(struct executor *executor, const struct task_backlog_chunk *chunk)
{
    const bool has_limits = !node_id_is_zero(&chunk->payer);
    bool fits = true;
    for (size_t i = 0; i < executor->capacity->count; i++) {
        const struct resources_item *item = &executor->capacity->items[i];
        const uint64_t amount = amount_of(chunk, item->name);
        if (!amount ||
            (executor->used[i] + amount <= item->amount && !(has_limits && executor->is_reserved[i])))
            continue;
        fits = false;
        if (has_limits)
            executor->is_reserved[i] = true;
        else
            executor->used[i] = item->amount;
    }
    return fits;
}

// Returns true if a task should leave the run queue for another node. That takes a second claim, so an equal
// task goes in its place while the queue is moving quickly.
static bool should_move(const struct choice *choice, const struct candidate *candidate)
{
    const struct queue_entry *entry = candidate->pending->entry;
    const struct backlog_task *next = candidate->chunk->next;
    return entry && candidate->chunk->may_move &&
           (!next || next->rank > candidate->task->rank ||
            queue_entry_spent_ms(entry, QUEUE_WAITING, choice->schedule->self->now_ms) >=
                REMOTE_DISPATCH_WAITED_MS);
}

// Returns the first task for which another node has room, or NULL.
static const struct candidate *find_for_node(const struct choice *choice, struct executor *executor)
{
    const struct schedule *schedule = choice->schedule;
    const struct owner_view_node *node = &executor->node;
    const uint64_t free_slots = fleet_free_slots(schedule->fleet, &node->rank.id);
    // Between slow nodes, the last report of free slots may be hours old.
    const bool is_slow = MAX_OF(node->profile, schedule->self->profile) != PROFILE_LAN;
    if (executor->task_count >= resources_capacity(executor->capacity, RESOURCES_SLOTS))
        return NULL;
    for (size_t i = 0; i < choice->task_count; i++) {
        const struct candidate *candidate = &choice->tasks[i];
        const struct task_backlog_chunk *chunk = candidate->chunk;
        // Without a task in some run queue, other jobs could keep the chunk waiting for ever.
        const bool may_wait = is_slow || (!chunk->runs_here && !chunk->open_count && !executor->task_count);
        if ((!free_slots && !may_wait) || (chunk->runs_here && node->profile > schedule->self->profile) ||
            (candidate->pending && !should_move(choice, candidate)) ||
            placement_avoids(schedule->jobs, chunk->job, candidate->pending ? &candidate->pending->key : NULL,
                             &node->rank.id))
            continue;
        const struct jobs_reach reach = jobs_reach_of(schedule->jobs, chunk->job);
        if (owner_may_run(chunk->job, &reach, node) && !exceeds_quota(schedule, executor, chunk) &&
            fit_or_reserve(executor, chunk) &&
            (may_wait ||
             free_slots >= MIN_OF(amount_of(chunk, RESOURCES_SLOTS), (uint64_t)REPORTED_SLOTS_MAX)))
            return candidate;
    }
    return NULL;
}

static bool assign_first(struct choice *choice)
{
    struct schedule *schedule = choice->schedule;
    qsort(choice->tasks, choice->task_count, sizeof *choice->tasks, by_rank);
    const struct candidate *local = find_for_queue(choice);
    const bool has_room =
        local && queue_count_free(&schedule->jobs->queue,
                                  &(struct resources){local->chunk->demand, local->chunk->demand_count});
    if (!fleet_is_alone(schedule->fleet))
        list_nodes(choice);
    for (size_t i = 0; i < choice->node_count; i++) {
        const struct node_id *id = &choice->nodes[i].node.rank.id;
        const bool is_self = node_id_equal(id, &schedule->self->id);
        if (is_self && has_room)
            break;
        const struct candidate *remote = is_self ? NULL : find_for_node(choice, &choice->nodes[i]);
        if (remote) {
            assign(schedule, remote, id);
            return true;
        }
    }
    if (local)
        assign(schedule, local, &schedule->self->id);
    return local != NULL;
}

bool task_backlog_assign(struct schedule *schedule)
{
    struct task_backlog *backlog = &schedule->tasks;
    struct choice choice = {.schedule = schedule};
    backlog->is_reordered = false;
    if (!backlog->may_assign)
        return false;
    do
        list_chunks(&choice);
    while (drop_ended_chunks(&choice));
    count_turns(&choice);
    for (size_t i = 0; i < choice.chunk_count; i++)
        list_tasks(&choice, choice.chunks[i]);
    backlog->may_assign = choice.task_count && assign_first(&choice);
    free(choice.chunks);
    free(choice.tasks);
    for (size_t i = 0; i < choice.node_count; i++)
        free(choice.nodes[i].keys);
    free(choice.nodes);
    return backlog->may_assign;
}
