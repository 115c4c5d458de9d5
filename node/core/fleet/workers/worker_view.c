#include "node/core/fleet/workers/worker_view.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/event_match.h"
#include "crdt/permission_check.h"
#include "crdt/secret_reach.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/workers/upstream_outlines.h"
#include "proto/base/sorted_array.h"
#include "proto/record/transient_job.h"

enum { CLASS_COUNT_MAX = BOUND(64, 2) };

struct view_job {
    char pin[NAME_SIZE]; // "" unless the job is pinned; must be first
    struct table_job *row;
    struct definition *selector; // owned; only the fields that select nodes. NULL for a pinned job
    bool has_secrets, has_member_trigger;
    bool has_targets, has_open_request; // a request names nodes; a request to run names none
    uint64_t generation;                // of the table when these two were found
};

struct view_class {
    struct fingerprint jobs; // of the definitions that select its workers
    struct view_set set;
    struct fingerprint sum;
};

// --- sets ---

void view_set_deinit(struct view_set *set)
{
    free(set->items);
    *set = (struct view_set){0};
}

static void add(struct view_set *set, uint64_t stamp, const struct record_id *id)
{
    *APPEND(set->items, set->count, set->capacity) = (struct reconcile_item){stamp, id->hash};
}

static void add_set(struct view_set *set, const struct view_set *other)
{
    for (size_t i = 0; i < other->count; i++)
        *APPEND(set->items, set->count, set->capacity) = other->items[i];
}

static void sort(struct view_set *set)
{
    size_t kept = 0;
    if (set->count)
        qsort(set->items, set->count, sizeof *set->items, reconcile_item_compare);
    for (size_t i = 0; i < set->count; i++)
        if (!kept || reconcile_item_compare(&set->items[kept - 1], &set->items[i]))
            set->items[kept++] = set->items[i];
    set->count = kept;
}

bool view_set_has(const struct view_set *set, uint64_t stamp, const struct hash *id)
{
    return sorted_lookup(SORTED(set->items, set->count, reconcile_item_compare),
                         &(struct reconcile_item){stamp, *id});
}

static struct fingerprint sum_of(const struct view_set *set, struct fingerprint sum)
{
    for (size_t i = 0; i < set->count; i++)
        fingerprint_add(&sum, &set->items[i].id);
    return sum;
}

static struct packet_fingerprint digest_of(struct fingerprint sum)
{
    const struct hash hash = fingerprint_hash(&sum);
    struct packet_fingerprint digest;
    memcpy(digest.b, hash.b, sizeof digest.b);
    return digest;
}

struct packet_fingerprint view_set_digest(const struct view_set *set)
{
    return digest_of(sum_of(set, (struct fingerprint){0}));
}

// --- the jobs that allow workers ---

// Returns NULL for the rare job with `selectors`, which is then judged by its whole definition.
static struct definition *copy_selector(const struct definition *definition)
{
    if (definition->selector_count)
        return NULL;
    const size_t label_count = definition->where.count, name_count = definition->not_node_count;
    struct definition *copy = base_alloc(1, sizeof *copy + name_count * (sizeof(char *) + NAME_SIZE) +
                                                label_count * sizeof(struct label));
    const char **names = (void *)(copy + 1);
    struct label *labels = (void *)(names + name_count);
    char *text = (char *)(labels + label_count);
    for (size_t i = 0; i < label_count; i++)
        labels[i] = definition->where.items[i];
    for (size_t i = 0; i < name_count; i++)
        names[i] = memcpy(text + i * NAME_SIZE, definition->not_nodes[i],
                          MIN_OF(strlen(definition->not_nodes[i]), (size_t)NAME_SIZE - 1));
    *copy = (struct definition){.workers = definition->workers,
                                .where = {labels, label_count},
                                .not_nodes = names,
                                .not_node_count = name_count};
    return copy;
}

static void clear_classes(struct worker_views *views)
{
    while (views->class_count)
        view_set_deinit(&views->classes[--views->class_count].set);
}

void views_deinit(struct worker_views *views)
{
    for (size_t i = 0; i < views->job_count; i++)
        free(views->jobs[i].selector);
    clear_classes(views);
    view_set_deinit(&views->peers);
    free(views->jobs);
    free(views->classes);
}

// Returns the index of the first job that is pinned to `name`, or that would follow it.
static size_t first_pinned_to(const struct worker_views *views, const char *name)
{
    size_t at;
    (void)sorted_find(SORTED(views->jobs, views->job_count, sorted_by_text), name, &at);
    return at;
}

void views_on_job(struct worker_views *views, struct table_job *row)
{
    const struct view_job *known =
        row->allows_workers ? FIND_BY(views->jobs, views->job_count, row, &row) : NULL;
    if (known) {
        free(known->selector);
        SORTED_REMOVE(views->jobs, views->job_count, (size_t)(known - views->jobs));
    }
    const struct definition *definition = table_definition(&views->self->table, row);
    row->allows_workers = definition && definition_allows_workers(definition);
    if (!definition || !row->allows_workers)
        return;
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct definition fallback = table_record_as_definition(table_job_last_good(row), &arena);
    const size_t at = first_pinned_to(views, definition->node);
    struct view_job *job = SORTED_INSERT(views->jobs, views->job_count, views->job_capacity, at);
    *job = (struct view_job){.row = row,
                             .selector = definition->node[0] ? NULL : copy_selector(definition),
                             .has_secrets = definition->secret_count || fallback.secret_count};
    memcpy(job->pin, definition->node, sizeof job->pin);
    job->has_member_trigger = due_count_kind(definition, DEFINITION_MEMBER) > 0;
}

uint64_t views_generation(const struct self *self)
{
    return self->table.generation + self->directory.generation + self->events.generation;
}

// Iterates over the run requests and cancellations of a job. Pass NULL to get the first.
static const struct table_run_request *next_request(struct worker_views *views, const struct table_job *row,
                                                    const struct table_run_request *last)
{
    char name[NAME_JOB_SIZE];
    table_job_get_name(row, name);
    views->effort += 1 + (last ? last->body.target_count / 8 : 0);
    for (enum run_request_action action = last ? last->body.action : RUN_REQUEST_RUN;
         action <= RUN_REQUEST_CANCEL; action++)
        while ((last = table_next_request_of(&views->self->table, name, action, last)))
            if (last->body.incarnation == row->incarnation)
                return last;
    return NULL;
}

static bool names(const struct table_run_request *request, const struct directory_node *worker)
{
    return node_id_is_among(&worker->id, request->body.targets, request->body.target_count);
}

// Returns true for a run request that the runners will accept. No other brings a transient job into a view.
static bool starts_job(const struct self *self, struct table_job *row,
                       const struct table_run_request *request)
{
    const struct node_id signer = table_record_signer(request->record);
    return request->body.action == RUN_REQUEST_RUN &&
           permission_may_repeat(&self->authority, &signer, table_definition(&self->table, row));
}

static void survey_requests(struct worker_views *views, struct view_job *job)
{
    if (job->generation == views->self->table.generation)
        return;
    job->generation = views->self->table.generation;
    job->has_targets = job->has_open_request = false;
    for (const struct table_run_request *request = NULL;
         (request = next_request(views, job->row, request));) {
        job->has_targets |= request->body.target_count > 0;
        job->has_open_request |= !request->body.target_count && starts_job(views->self, job->row, request);
    }
}

static bool selects(const struct definition *definition, const struct directory_node *worker)
{
    return !worker->is_revoked && directory_node_is_selected(worker, definition) &&
           !(definition->node[0] && worker->has_lost_name);
}

static bool is_requested(struct worker_views *views, struct view_job *job,
                         const struct directory_node *worker)
{
    survey_requests(views, job);
    if (job->has_open_request)
        return true;
    for (const struct table_run_request *request = NULL;
         job->has_targets && (request = next_request(views, job->row, request));)
        if (names(request, worker) && starts_job(views->self, job->row, request))
            return true;
    return false;
}

// Decodes the definition only as a last resort, because a key can have very many one-off jobs.
static bool is_in_view(struct worker_views *views, struct view_job *job, const struct directory_node *worker)
{
    views->effort++;
    if (!job->row->active || job->row->is_changed || (job->selector && !selects(job->selector, worker)))
        return false;
    if (transient_is_job(table_job_get_key(job->row).name) && !is_requested(views, job, worker))
        return false;
    survey_requests(views, job);
    views->effort += job->selector ? 0 : job->row->active->size / 8;
    return job->selector || selects(table_definition(&views->self->table, job->row), worker);
}

// Iterates over the jobs in the worker's view, the pinned ones last. Pass NULL to get the first.
static struct view_job *next_job(struct worker_views *views, const struct directory_node *worker,
                                 const struct view_job *last)
{
    size_t at = last ? (size_t)(last - views->jobs) + 1 : 0;
    for (; at < views->job_count && !views->jobs[at].pin[0]; at++)
        if (is_in_view(views, &views->jobs[at], worker))
            return &views->jobs[at];
    at = last && last->pin[0] ? at : first_pinned_to(views, worker->name);
    for (; at < views->job_count && strcmp(views->jobs[at].pin, worker->name) == 0; at++)
        if (is_in_view(views, &views->jobs[at], worker))
            return &views->jobs[at];
    return NULL;
}

// --- the parts of a view ---

static void add_proofs(const struct self *self, struct view_set *set, const struct node_id *nodes,
                       size_t count)
{
    CLEANUP(record_queue_deinit) struct record_queue proof = {0};
    directory_prove_all(&self->directory, nodes, count, &proof);
    for (struct record_id id; record_queue_pop(&proof, &id);)
        add(set, directory_find_record(&self->directory, &id)->stamp, &id);
}

static const struct view_set *peers_of(struct worker_views *views)
{
    const struct directory *directory = &views->self->directory;
    if (views->directory_generation == directory->generation)
        return &views->peers;
    views->directory_generation = directory->generation;
    views->peers.count = 0;
    views->effort += directory->peers.count;
    AUTO_FREE struct node_id *peers = NULL;
    size_t count = 0, capacity = 0;
    for (const struct directory_node *node = NULL; (node = directory_next_peer(directory, node));)
        *APPEND(peers, count, capacity) = node->id;
    add_proofs(views->self, &views->peers, peers, count);
    sort(&views->peers);
    return &views->peers;
}

static void add_row(struct view_set *set, const struct table_job *row)
{
    for (const struct table_record *record = row->records; record; record = record->next)
        if (record->is_live && (record->kind != TABLE_RECORD_DEFINITION || record == row->active))
            add(set, record->stamp, &record->id);
}

static void add_secrets(struct view_set *set, const struct table *table, const struct definition *definition,
                        const struct node_id *worker)
{
    for (size_t i = 0; i < definition->secret_count; i++) {
        const struct table_job *row =
            table_find_secret(table, definition->namespace_name, definition->secrets[i].name);
        for (const struct table_record *record = row ? row->records : NULL; record; record = record->next)
            if (record->is_live && secret_concerns(record, worker, true))
                add(set, record->stamp, &record->id);
    }
}

static bool listens_to(const struct self *self, const struct definition *definition,
                       const struct event_set_item *event)
{
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].kind == DEFINITION_EVENT &&
            event->stamp > trigger_id_at(definition, i).since &&
            event_fires(&self->directory, definition, &definition->triggers[i], event))
            return true;
    return false;
}

static void add_upstreams(struct worker_views *views, struct view_set *set,
                          const struct definition *definition)
{
    struct outlines_cursor at = {0};
    for (; outlines_next_upstream(&views->self->table, definition, &at); views->effort++) {
        struct record_id id;
        const enum outlines_state state = outlines_find(views->self, at.row, &id);
        if (state == OUTLINES_VALID)
            add(set, at.row->active->stamp, &id);
        else if (state == OUTLINES_NONE)
            add_row(set, at.row);
    }
    views->effort += at.effort;
}

// Adds what all workers of the job need.
static void add_common(struct worker_views *views, struct view_set *set, struct table_job *row)
{
    const struct self *self = views->self;
    const struct definition *definition = table_definition(&self->table, row);
    const size_t event_count =
        table_job_is_runnable(row) && due_count_kind(definition, DEFINITION_EVENT) ? self->events.count : 0;
    add_row(set, row);
    if (table_job_is_runnable(row))
        add_upstreams(views, set, definition);
    for (const struct table_run_request *request = NULL; (request = next_request(views, row, request));)
        if (!request->body.target_count)
            add(set, request->record->stamp, &request->record->id);
    for (size_t i = 0; i < event_count; i++)
        if (listens_to(self, definition, self->events.items[i]))
            add(set, self->events.items[i]->stamp, &self->events.items[i]->id);
    views->effort += event_count + row->active->size / 8;
}

// Adds what this worker needs for the job, beyond its class.
static void add_personal(struct worker_views *views, struct view_set *set, const struct view_job *job,
                         const struct directory_node *worker)
{
    const struct table *table = &views->self->table;
    if (job->pin[0])
        add_common(views, set, job->row);
    if (job->has_secrets) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        const struct definition fallback = table_record_as_definition(table_job_last_good(job->row), &arena);
        add_secrets(set, table, table_definition(table, job->row), &worker->id);
        if (fallback.secret_count && selects(&fallback, worker))
            add_secrets(set, table, &fallback, &worker->id);
    }
    for (const struct table_run_request *request = NULL;
         job->has_targets && (request = next_request(views, job->row, request));)
        if (names(request, worker))
            add(set, request->record->stamp, &request->record->id);
}

static const struct view_class *get_class(struct worker_views *views, const struct directory_node *worker,
                                          const struct fingerprint *jobs)
{
    if (views->generation != views_generation(views->self))
        clear_classes(views);
    views->generation = views_generation(views->self);
    struct view_class *class = FIND_BY(views->classes, views->class_count, jobs, jobs);
    if (class)
        return class;
    if (views->class_count == CLASS_COUNT_MAX)
        view_set_deinit(&views->classes[--views->class_count].set);
    class = APPEND(views->classes, views->class_count, views->class_capacity);
    *class = (struct view_class){.jobs = *jobs};
    add_set(&class->set, peers_of(views));
    for (const struct view_job *job = NULL; (job = next_job(views, worker, job)) && !job->pin[0];)
        add_common(views, &class->set, job->row);
    sort(&class->set);
    class->sum = sum_of(&class->set, (struct fingerprint){0});
    return class;
}

// Returns the worker's class, which is valid until the next call, and lists the rest of its view in `rest`.
static const struct view_class *split_view(struct worker_views *views, const struct directory_node *worker,
                                           struct view_set *rest)
{
    enum { WORKER_EFFORT = 32 };
    struct fingerprint jobs = {0};
    size_t kept = 0;
    add_proofs(views->self, rest, &worker->id, 1);
    for (const struct view_job *job = NULL; (job = next_job(views, worker, job));) {
        add_personal(views, rest, job, worker);
        if (!job->pin[0])
            fingerprint_add(&jobs, &job->row->active->id.hash);
    }
    const struct view_class *class = get_class(views, worker, &jobs);
    for (size_t i = 0; i < rest->count; i++)
        if (!view_set_has(&class->set, rest->items[i].stamp, &rest->items[i].id))
            rest->items[kept++] = rest->items[i];
    rest->count = kept;
    sort(rest);
    views->effort += WORKER_EFFORT;
    return class;
}

struct view_set views_list(struct worker_views *views, const struct directory_node *worker)
{
    CLEANUP(view_set_deinit) struct view_set rest = {0};
    const struct view_set *shared = &split_view(views, worker, &rest)->set;
    struct view_set all = {0};
    for (size_t i = 0, k = 0; i < shared->count || k < rest.count;) {
        const bool is_shared =
            k == rest.count ||
            (i < shared->count && reconcile_item_compare(&shared->items[i], &rest.items[k]) < 0);
        *APPEND(all.items, all.count, all.capacity) = is_shared ? shared->items[i++] : rest.items[k++];
    }
    views->effort += all.count;
    return all;
}

struct packet_fingerprint views_digest(struct worker_views *views, const struct directory_node *worker)
{
    CLEANUP(view_set_deinit) struct view_set rest = {0};
    const struct view_class *class = split_view(views, worker, &rest);
    return digest_of(sum_of(&rest, class->sum));
}

// Returns true if a version of the job selects the worker, and is `wanted` or was triggered by `event`.
static bool version_allows(const struct self *self, const struct table_job *row,
                           const struct directory_node *worker, const struct table_record *wanted,
                           const struct event_set_item *event)
{
    uint64_t until = UINT64_MAX;
    for (const struct table_record *record = row->records; record; record = record->next) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct definition definition;
        if (record->kind != TABLE_RECORD_DEFINITION || !(event || record == wanted))
            continue;
        const bool was_replaced = event && event->stamp > until;
        until = record->stamp;
        if (was_replaced)
            continue;
        table_record_definition(record, &arena, &definition);
        if (selects(&definition, worker) &&
            (!event || (!table_record_is_denied(record) && listens_to(self, &definition, event))))
            return true;
    }
    return false;
}

bool views_allow(struct worker_views *views, const struct directory_node *worker, const struct hash *id)
{
    const struct table_record *record = table_find_record(&views->self->table, &(struct record_id){*id});
    const struct event_set_item *event = event_set_find(&views->self->events, id);
    for (const struct view_job *job = NULL; (record || event) && (job = next_job(views, worker, job));)
        if (version_allows(views->self, job->row, worker, record, event))
            return true;
    return false;
}

struct view_set views_list_upstreams(struct worker_views *views, const struct directory_node *worker)
{
    struct table *table = &views->self->table;
    struct view_set set = {0};
    for (const struct view_job *job = NULL; (job = next_job(views, worker, job));)
        for (struct outlines_cursor at = {0};
             outlines_next_upstream(table, table_definition(table, job->row), &at);)
            if (at.row->active && table_job_is_runnable(job->row))
                add(&set, at.row->active->stamp, &at.row->active->id);
    sort(&set);
    return set;
}

bool views_have_member_trigger(const struct worker_views *views)
{
    return FIND_BY(views->jobs, views->job_count, has_member_trigger, &(bool){true}) != NULL;
}

bool views_follow_member(struct worker_views *views, const struct directory_node *worker,
                         const struct directory_node *node, uint8_t change)
{
    for (const struct view_job *job = NULL; (job = next_job(views, worker, job));) {
        const struct definition *definition =
            job->has_member_trigger ? table_definition(&views->self->table, job->row) : NULL;
        for (size_t i = 0; definition && i < definition->trigger_count; i++) {
            const struct definition_trigger *trigger = &definition->triggers[i];
            if (trigger->kind == DEFINITION_MEMBER && (trigger->changes & change) &&
                directory_node_fires(node, definition, trigger))
                return true;
        }
    }
    return false;
}

struct view_set views_list_own(struct worker_views *views)
{
    const struct self *self = views->self;
    struct view_set set = {0};
    add_set(&set, peers_of(views));
    add_proofs(self, &set, &self->id, 1);
    for (const struct table_job *row = NULL; (row = table_next_entry(&self->table, row));) {
        const struct table_record *outline = table_job_outline(row);
        if (outline)
            add(&set, outline->stamp, &outline->id);
        if (!row->is_withdrawn)
            add_row(&set, row);
    }
    for (const struct table_run_request *request = NULL;
         (request = table_next_run_request(&self->table, request));)
        add(&set, request->record->stamp, &request->record->id);
    for (size_t i = 0; i < self->events.count; i++)
        add(&set, self->events.items[i]->stamp, &self->events.items[i]->id);
    sort(&set);
    return set;
}
