// replica_check.c - delivers the records to the network process's ingest path, and checks the shared state.
#include <stdlib.h>
#include <string.h>

#include "node/core/jobs/job/signer_check.h"
#include "node/ledger/row_accessors.h"
#include "tests/property/trial.h"
#include "tests/unit/support/support_core.h"

enum { WITHHELD_PASS_COUNT = 4 };

static struct support_core *replica_new(const struct trial *trial)
{
    struct support_core *core = base_alloc(1, sizeof *core);
    support_core_init(core);
    directory_deinit(&core->self.directory);
    directory_init(&core->self.directory);
    authority_log_deinit(&core->self.authority);
    support_trust_new_log(&trial->trust, &core->self.authority);
    return core;
}

static void replica_free(struct support_core *core)
{
    support_core_deinit(core);
    free(core);
}

static bool is_versioned(const struct fact *fact)
{
    return fact->kind == FACT_DEFINITION || fact->kind == FACT_SECRET;
}

static void shuffle(struct trial *trial, int *items, int count)
{
    for (int i = 0; i < count; i++) {
        const unsigned at = draw(trial, (unsigned)i + 1);
        items[i] = items[at];
        items[at] = i;
    }
}

// Offers all records in a new random order until none is accepted any more, as synchronization with peers
// does. Narrowings, revocations and expulsions are withheld for some passes, so that the records which they
// make void have taken effect by then.
static void deliver(struct trial *trial, struct support_core *core, bool has_hostile,
                    struct arrival_order *order)
{
    const struct model *model = &trial->model;
    const unsigned first_log_pass = draw(trial, WITHHELD_PASS_COUNT + 1);
    const unsigned first_expulsion_pass = draw(trial, WITHHELD_PASS_COUNT + 1);
    int indexes[FACT_COUNT_MAX] = {0};
    bool is_pending = true;
    order->count = 0;
    for (unsigned pass = 0; is_pending && order->count + model->count <= DELIVERY_COUNT_MAX; pass++) {
        is_pending = false;
        shuffle(trial, indexes, model->count);
        for (int i = 0; i < model->count; i++) {
            const struct fact *fact = &model->facts[indexes[i]];
            const bool is_withdrawal = fact->kind == FACT_AUTHORITY && fact->authority_number > GRANT_NUMBER;
            struct ingest_result result;
            if (fact->is_hostile && !has_hostile)
                continue;
            if (!fact->is_hostile &&
                ((is_withdrawal && pass < first_log_pass) ||
                 ((fact->is_expulsion || fact->is_final) && pass < first_expulsion_pass))) {
                is_pending = true;
                continue;
            }
            const struct hash before = table_fingerprint(&core->self.table);
            const struct bytes envelope = buffer_view(&record_of(trial, fact)->envelope);
            const int outcome = ingest_record(&core->ingest, envelope, INGEST_PEER, &result);
            const struct hash after = table_fingerprint(&core->self.table);
            // The table accepts a superseded version each time, even if it has no room to keep it.
            is_pending |= outcome == 0 && (!is_versioned(fact) || !hash_equal(&before, &after));
            order->items[order->count++] = indexes[i];
        }
        support_core_drain(core);
    }
    if (is_pending)
        trial_fail(trial, NULL, "the state never settles");
    directory_resolve_names(&core->self.directory);
}

// --- comparison with the oracle ---

static const struct directory_node *find_node(const struct trial *trial, const struct self *self,
                                              enum actor node)
{
    const struct node_id id = node_id_of(&trial->signers[node].key);
    return directory_find(&self->directory, &id);
}

static const struct table_job *find_job(const struct self *self, int job, bool is_secret)
{
    return (is_secret ? table_find_secret : table_find_job)(&self->table, namespace_names[namespace_of(job)],
                                                            short_name(job));
}

static void compare(struct trial *trial, const struct fact *fact, bool counts, enum expectation expected)
{
    if (expected == (counts ? MUST_NOT : MUST))
        trial_fail(trial, fact, counts ? "an invalid record counts" : "a valid record does not count");
    trial->tally->stored[fact->kind][counts] += fact->is_hostile;
}

static void check_ledger_record(struct trial *trial, struct support_core *core, const struct fact *fact)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct row_list list;
    if (envelope_parse(buffer_view(&record_of(trial, fact)->envelope), &envelope) ||
        row_list_decode(&envelope, &arena, &list)) {
        trial_fail(trial, fact, "the generator made a malformed record");
        return;
    }
    struct event_row row = {.signer = envelope.signer};
    row_list_get(&list, 0, &row);
    compare(trial, fact, signer_counts(signer_check(&core->jobs, &row)), oracle_has_say(&trial->model, fact));
}

static void check_record(struct trial *trial, struct support_core *core, const struct fact *fact)
{
    const struct self *self = &core->self;
    const struct record_id id = {record_of(trial, fact)->id};
    const struct directory_record *listed = directory_find_record(&self->directory, &id);
    const struct table_record *stored = table_find_record(&self->table, &id);
    const struct event_set_item *event = event_set_find(&self->events, &id.hash);
    const bool counts = (listed && listed->is_live) || (stored && table_record_counts(stored)) || event;
    if (fact->kind >= FACT_CLAIM) {
        if (!fact->is_forged) // signer_check() is given verified records only; the runner gets the others
            check_ledger_record(trial, core, fact);
    } else if (fact->kind == FACT_INERT || fact->kind == FACT_AUTHORITY) {
        compare(trial, fact, counts, MUST_NOT);
    } else if (fact->kind == FACT_KEYS) { // a newer one may have replaced it
        const bool is_own = !fact->is_forged && fact->base->node == fact->signer &&
                            oracle_is_valid(&trial->model, fact->base);
        compare(trial, fact, counts, is_own ? MAY : MUST_NOT);
    } else if (!oracle_is_valid(&trial->model, fact)) {
        compare(trial, fact, counts, MUST_NOT);
    } else {
        const bool is_denied = stored ? table_record_is_denied(stored) : event && event->is_denied;
        compare(trial, fact, counts, is_versioned(fact) ? MAY : MUST); // old versions are dropped
        if ((stored || event) && is_denied == oracle_is_authorized(&trial->model, fact))
            trial_fail(trial, fact, "a record has the wrong permission");
    }
}

static void check_job(struct trial *trial, const struct self *self, int index, bool is_secret)
{
    const struct job_state expected = (is_secret ? oracle_secret : oracle_job)(&trial->model, index);
    const struct table_job *job = find_job(self, index, is_secret);
    bool is_equal = (job ? job->incarnation : 0) == expected.incarnation;
    if (is_equal && job && expected.definition)
        is_equal = hash_equal(&job->active->id.hash, &record_of(trial, expected.definition)->id) &&
                   table_job_is_paused(job, TRIAL_NOW_MS) == expected.is_paused &&
                   table_job_is_runnable(job) == expected.is_authorized;
    if (!is_equal)
        trial_fail(trial, expected.definition, "%s %s has the wrong state", is_secret ? "secret" : "job",
                   job_names[index]);
}

static bool is_described_by(const struct directory_node *node, const struct fact *identity)
{
    const struct labels labels = labels_of(oracle_labels_of(identity)->labels);
    return strcmp(node->name, actor_names[identity->name]) == 0 && node->labels.count == labels.count &&
           labels_cover(&node->labels, &labels);
}

static void check_node(struct trial *trial, const struct self *self, enum actor actor)
{
    const struct model *model = &trial->model;
    const struct directory_node *node = find_node(trial, self, actor);
    bool is_right = !node && !oracle_is_member(model, actor);
    for (const struct fact *fact = model->facts; node && fact < model->facts + model->count; fact++)
        is_right |= oracle_describes(model, fact, actor) && is_described_by(node, fact) &&
                    node->is_worker == oracle_is_worker(model, actor) &&
                    node->is_revoked == oracle_is_expelled(model, actor);
    if (!is_right)
        trial_fail(trial, NULL, "node %s has the wrong membership, name, labels or role", actor_names[actor]);
}

static void check_with_oracle(struct trial *trial, struct support_core *core)
{
    const struct authority_log *log = &core->self.authority;
    if (log->entry_count != trial->model.head || log->has_fork)
        trial_fail(trial, NULL, "the authority log has %zu entries, not %u", log->entry_count,
                   trial->model.head);
    for (int i = 0; i < trial->model.count; i++)
        check_record(trial, core, &trial->model.facts[i]);
    for (int job = 0; job < JOB_COUNT; job++) {
        check_job(trial, &core->self, job, false);
        check_job(trial, &core->self, job, true);
    }
    for (enum actor node = HUB; node < NODE_END; node++)
        check_node(trial, &core->self, node);
}

// --- comparison of nodes ---

static struct hash digest_node(const struct directory_node *node)
{
    struct hasher hasher;
    hasher_start(&hasher, "node");
    if (node) {
        hasher_add(&hasher, node->record.hash.b, sizeof node->record.hash.b);
        hasher_add(&hasher, node->runner_key.b, sizeof node->runner_key.b);
        hasher_add(&hasher, node->datagram_key.b, sizeof node->datagram_key.b);
        hasher_add(&hasher, node->salt, sizeof node->salt);
        hasher_add_u64(&hasher, node->weight);
        hasher_add_u64(&hasher, node->has_lost_name);
        hasher_add_u64(&hasher, (uint64_t)node->admitted_ms);
        hasher_add_u64(&hasher, (uint64_t)directory_node_joined_ms(node));
    }
    return hasher_finish(&hasher);
}

static struct hash digest_job(const struct table_job *job)
{
    struct hasher hasher;
    hasher_start(&hasher, "job");
    for (const struct table_record *record = NULL; job && (record = table_job_next_record(job, record));)
        if (record->is_live)
            hasher_add(&hasher, record->id.hash.b, sizeof record->id.hash.b);
    return hasher_finish(&hasher);
}

static bool differ(struct hash a, struct hash b)
{
    return !hash_equal(&a, &b);
}

static void check_outside_scope(struct trial *trial, const struct self *self, const struct self *honest)
{
    const struct grant *grant = &trial->model.first;
    for (int job = 0; job < JOB_COUNT; job++) {
        const unsigned actions = grant->namespaces >> namespace_of(job) & 1 ? grant->actions : 0;
        if (!(actions & (DEFINE | PAUSE)) &&
            differ(digest_job(find_job(self, job, false)), digest_job(find_job(honest, job, false))))
            trial_fail(trial, NULL, "job %s is outside the scope, but has changed", job_names[job]);
        if (!(actions & DEFINE) &&
            differ(digest_job(find_job(self, job, true)), digest_job(find_job(honest, job, true))))
            trial_fail(trial, NULL, "secret %s is outside the scope, but has changed", job_names[job]);
    }
    for (enum actor node = HUB; node < PEER; node++)
        if (differ(digest_node(find_node(trial, self, node)), digest_node(find_node(trial, honest, node))))
            trial_fail(trial, NULL, "honest node %s has changed", actor_names[node]);
}

static void check_convergence(struct trial *trial, const struct self *a, const struct self *b)
{
    if (differ(table_digest(&a->table), table_digest(&b->table)))
        trial_fail(trial, NULL, "the job table depends on the arrival order");
    if (differ(directory_fingerprint(&a->directory), directory_fingerprint(&b->directory)))
        trial_fail(trial, NULL, "the directory depends on the arrival order");
    if (differ(event_set_fingerprint(&a->events), event_set_fingerprint(&b->events)))
        trial_fail(trial, NULL, "the event set depends on the arrival order");
    for (enum actor node = HUB; node < NODE_END; node++)
        if (differ(digest_node(find_node(trial, a, node)), digest_node(find_node(trial, b, node))))
            trial_fail(trial, NULL, "node %s depends on the arrival order", actor_names[node]);
}

void replicas_check(struct trial *trial, struct arrival_order *orders, size_t count)
{
    struct support_core *honest = replica_new(trial), *previous = NULL;
    deliver(trial, honest, false, &orders[0]);
    for (size_t i = 0; i < count; i++) {
        struct support_core *core = replica_new(trial);
        deliver(trial, core, true, &orders[i]);
        check_outside_scope(trial, &core->self, &honest->self);
        if (previous) {
            check_convergence(trial, &core->self, &previous->self);
            replica_free(previous);
        }
        check_with_oracle(trial, core);
        previous = core;
    }
    if (previous)
        replica_free(previous);
    replica_free(honest);
}
