#include "tests/sim/world/scenario.h"

#include "crdt/directory_node.h"
#include "crdt/job_table.h"
#include "node/core/core_state.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/core/requests/ingest/ledger_receive.h"
#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/local/control_protocol.h"
#include "proto/peer/message.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"
#include "tests/unit/support/support_trust.h"

#include <sqlite3.h>
#include <string.h>
#include <time.h>

enum { SETTLE_MS = 8000, SETTLED_BEFORE_MS = 5000 };

int64_t scenario_time(const char *text)
{
    struct tm parts = {0};
    const char *end = strptime(text, "%Y-%m-%d %H:%M:%S", &parts);
    assert(end && !*end);
    return (int64_t)timegm(&parts) * 1000;
}

struct sim *scenario_begin(uint64_t seed, size_t node_count, const char *text)
{
    return scenario_begin_with_workers(seed, node_count, 0, text);
}

struct sim *scenario_begin_with_workers(uint64_t seed, size_t peer_count, size_t worker_count,
                                        const char *text)
{
    const size_t node_count = peer_count + worker_count;
    struct sim *sim = sim_new(seed, node_count, scenario_time(text));
    for (size_t i = peer_count; i < node_count; i++)
        sim_fleet_make_worker(sim->fleet, i);
    for (size_t i = 0; i < node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, node_count == 1 ? 2000 : SETTLE_MS);
    return sim;
}

struct sim *scenario_begin_large(uint64_t seed, size_t node_count, const char *text)
{
    (void)sqlite3_config(SQLITE_CONFIG_SINGLETHREAD); // these fail harmlessly after the first simulation
    (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    struct sim *sim = sim_new(seed, node_count, scenario_time(text));
    sim_disk_put_fleet(&sim->nodes[0]->disk);
    for (size_t i = 0; i < node_count; i++) {
        if (i)
            sim_disk_copy(&sim->nodes[i]->disk, &sim->nodes[0]->disk);
        sim->nodes[i]->has_time_source = true;
        sim_node_switch_on(sim->nodes[i]);
    }
    sim_run(sim, SETTLE_MS);
    return sim;
}

// Fails the simulation if the node has refused a message or record of an honest node that was never a peer.
static void check_refusals(struct sim *sim, const struct core *core)
{
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_identity *identity = sim->nodes[i]->identity;
        const struct directory_node *node = directory_find(&core->self.directory, &identity->id);
        const struct worker_refusal *entry =
            FIND_BY(core->fleet.refusals.items, core->fleet.refusals.count, node, &identity->id);
        if (sim->nodes[i]->is_malicious || !node || directory_node_may_admit(node))
            continue;
        // A worker may have known an edit before this node. `status` too judges such a job again.
        if (entry &&
            (entry->kind || (entry->job[0] && signer_check_executor(&core->jobs, entry->job, &identity->id) !=
                                                  SIGNER_SELECTED)))
            sim_fail(sim, "honest worker %s was refused: %s", identity->name,
                     entry->kind ? entry->kind : entry->job);
        for (size_t k = 0; k < core->ingest.held.count; k++)
            if (node_id_equal(&core->ingest.held.items[k].signer, &identity->id) &&
                held_is_reported(&core->ingest.held.items[k], &core->self))
                sim_fail(sim, "%s refused a record of honest worker %s: %s",
                         fleet_node_name(&core->fleet, &core->self.id), identity->name,
                         core->ingest.held.items[k].job);
    }
}

void scenario_end(struct sim *sim)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i]->core)
            check_refusals(sim, sim->nodes[i]->core);
    sim_exemption_print(sim->excused, false);
    char failure[sizeof sim->failure];
    memcpy(failure, sim->failure, sizeof failure);
    sim_free(sim);
    assert_string_equal(failure, "");
}

static void put(struct sim_node *node, struct sim_record record)
{
    enum sim_put outcome = sim_client_put(node->sim, node, record);
    assert_string_equal(node->sim->failure, "");
    assert_int_equal(outcome, SIM_PUT_ADDED);
}

void scenario_define(struct sim_node *node, const struct sim_job *job)
{
    put(node, sim_job_define(node->sim, job));
}

void scenario_admit(struct sim_node *node, size_t number)
{
    for (size_t i = 0; i < SIM_FLEET_NODE_RECORDS; i++) {
        const struct sim_record *record = sim_fleet_record_of(node->sim->fleet, number, i);
        struct sim_record copy = {.id = record->id};
        buffer_add(&copy.envelope, record->envelope.data, record->envelope.size);
        put(node, copy);
    }
}

struct hash scenario_pause(struct sim_node *node, const char *name)
{
    struct sim_record record = sim_job_pause(node->sim, name);
    struct hash id = record.id.hash;
    put(node, record);
    return id;
}

void scenario_resume(struct sim_node *node, const char *name)
{
    put(node, sim_job_resume(node->sim, name, NULL));
}

void scenario_delete(struct sim_node *node, const char *name)
{
    put(node, sim_job_delete(node->sim, name));
}

void scenario_expel(struct sim_node *at, const struct sim_node *node)
{
    struct sim *sim = at->sim;
    struct sim_record record = {0};
    struct authority_entry entry =
        support_revoke((uint8_t)(SIM_FLEET_FIRST_SEED + node->index), (uint64_t)sim_wall_ms(sim) << 16);
    record.id =
        support_sign_entry(&sim->fleet->root, 2, &sim->fleet->records[1].id.hash, entry, &record.envelope);
    assert_int_equal(sim_client_put(sim, at, record), SIM_PUT_ADDED);
}

void scenario_run_now(struct sim_node *node, const char *name)
{
    put(node, sim_job_run(node->sim, name));
}

void scenario_cancel(struct sim_node *node, const char *name)
{
    put(node, sim_job_cancel(node->sim, name));
}

void scenario_until(struct sim *sim, const char *text)
{
    int64_t for_ms = scenario_time(text) - sim_wall_ms(sim);
    assert_true(for_ms >= 0);
    sim_run(sim, (uint64_t)for_ms);
}

size_t scenario_starts(const struct sim *sim, const char *name)
{
    const char *job = sim_jobs_find(sim, name)->full;
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += strcmp(sim->check->starts[i].job, job) == 0;
    return count;
}

static struct sim_outcomes get_outcomes(struct sim_node *node, const char *name)
{
    return sim_outcomes_check(node->sim, node, name, sim_node_wall_ms(node) - SETTLED_BEFORE_MS);
}

size_t scenario_count(struct sim_node *node, const char *name, enum ledger_status status)
{
    struct sim_outcomes outcomes = get_outcomes(node, name);
    size_t count = outcomes.by_status[status];
    sim_outcomes_deinit(&outcomes);
    return count;
}

size_t scenario_due_count(struct sim_node *node, const char *name)
{
    struct sim_outcomes outcomes = get_outcomes(node, name);
    size_t count = outcomes.count;
    sim_outcomes_deinit(&outcomes);
    return count;
}

void scenario_all(struct sim_node *node, const char *name, enum ledger_status status)
{
    struct sim_outcomes outcomes = get_outcomes(node, name);
    size_t count = outcomes.count, fitting = outcomes.by_status[status];
    sim_outcomes_deinit(&outcomes);
    assert_true(count > 0);
    assert_int_equal(fitting, count);
}

static bool owns(const struct sim_node *node, const char *job)
{
    const struct job *found = node->core ? jobs_find(&node->core->jobs, job) : NULL;
    return found && found->ownership.role == OWNER_STATE_OWNER;
}

struct sim_node *scenario_owner(struct sim *sim, const char *name)
{
    const char *job = sim_jobs_find(sim, name)->full;
    struct sim_node *owner = NULL;
    for (size_t i = 0; i < sim->node_count; i++)
        if (owns(sim->nodes[i], job))
            owner = sim->nodes[i];
    return scenario_owner_count(sim, name) == 1 ? owner : NULL;
}

size_t scenario_owner_count(struct sim *sim, const char *name)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        count += owns(sim->nodes[i], sim_jobs_find(sim, name)->full);
    return count;
}

struct sim_node *scenario_other(struct sim *sim, const struct sim_node *node)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i] != node && sim_node_is_up(sim->nodes[i]))
            return sim->nodes[i];
    return NULL;
}

void scenario_partition(struct sim *sim, unsigned one, unsigned other)
{
    for (size_t i = 0; i < sim->node_count; i++)
        for (size_t k = 0; k < sim->node_count; k++)
            if ((one >> i & 1 && other >> k & 1) || (other >> i & 1 && one >> k & 1))
                sim_net_cut(sim, i, k);
}

void scenario_echo_record(struct sim_node *node, enum envelope_kind kind, struct buffer *body)
{
    struct buffer envelope = {0}, message = {0};
    envelope_sign(&node->identity->signer, kind, buffer_view(body), &envelope);
    struct bytes item = buffer_view(&envelope);
    message_list_encode(&item, 1, &message);
    assert_true(ledger_receive(&node->core->ingest, &scenario_other(node->sim, node)->identity->id,
                               buffer_view(&message)));
    buffer_deinit(&message);
    buffer_deinit(&envelope);
    buffer_deinit(body);
}

bool scenario_tables_equal(struct sim *sim)
{
    struct hash first = {{0}};
    for (size_t i = 0; i < sim->node_count; i++) {
        if (!sim_node_is_up(sim->nodes[i]) ||
            sim->nodes[i]->identity->is_worker) // a worker has only its view
            continue;
        struct hash digest = table_digest(&sim->nodes[i]->core->self.table);
        if (hash_is_zero(&first))
            first = digest;
        if (!hash_equal(&first, &digest))
            return false;
    }
    return true;
}

bool scenario_outcomes_equal(struct sim *sim, const char *name)
{
    struct sim_outcomes first = {0};
    bool is_first = true, equal = true;
    int64_t until_ms = 0; // one cutoff for all nodes, since time passes during the queries
    for (size_t i = 0; i < sim->node_count; i++) {
        if (!sim_node_is_up(sim->nodes[i]))
            continue;
        if (is_first)
            until_ms = sim_node_wall_ms(sim->nodes[i]) - SETTLED_BEFORE_MS;
        struct sim_outcomes outcomes = sim_outcomes_check(sim, sim->nodes[i], name, until_ms);
        if (is_first) {
            first = outcomes;
            is_first = false;
            continue;
        }
        equal = equal && !sim_outcomes_differ(sim, &first, &outcomes);
        sim_outcomes_deinit(&outcomes);
    }
    sim_outcomes_deinit(&first);
    return equal;
}

void scenario_request(struct sim_node *node, const struct control_request *request, scenario_visit *visit,
                      void *context)
{
    struct sim_answer *answer = sim_client_request(node->sim, node, request);
    assert_true(answer->is_done);
    for (size_t i = 0; i < answer->count; i++) {
        struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        visit(&reply, context);
        arena_deinit(&arena);
    }
    sim_answer_free(answer);
}

uint64_t scenario_wait(struct sim *sim, bool (*predicate)(struct sim *sim, void *context), void *context,
                       uint64_t within_ms)
{
    uint64_t from_ms = sim->now_ms;
    assert_true(sim_run_until(sim, predicate, context, within_ms));
    return sim->now_ms - from_ms;
}

bool scenario_all_connected(struct sim *sim, void *context)
{
    size_t up = 0, peers_up = 0;
    (void)context;
    for (size_t i = 0; i < sim->node_count; i++) {
        up += sim->nodes[i]->is_on;
        peers_up += sim->nodes[i]->is_on && !sim->nodes[i]->identity->is_worker;
    }
    for (size_t i = 0; i < sim->node_count; i++) {
        struct control_status status = {0};
        if (!sim->nodes[i]->is_on)
            continue;
        if (!sim_node_is_up(sim->nodes[i]))
            return false;
        fleet_count_members(&sim->nodes[i]->core->fleet, &status);
        if (status.members_alive != (sim->nodes[i]->identity->is_worker ? peers_up + 1 : up) ||
            status.members_suspect)
            return false;
    }
    return true;
}

enum { BATCH_COUNT = 250, MANY_MAX = 10000 };

static void define_batch(struct sim_node *node, size_t first, size_t count)
{
    static char names[MANY_MAX][NAME_SIZE]; // static because the simulator keeps pointers to the names
    struct sim_record records[BATCH_COUNT];
    struct bytes envelopes[BATCH_COUNT];
    assert_true(first + count <= MANY_MAX);
    for (size_t i = 0; i < count; i++) {
        char *name = names[first + i];
        snprintf(name, NAME_SIZE, "job-%zu", first + i);
        const struct sim_job job = {.name = name, .every_ms = HOURS(24), .work = {"for=1000"}};
        records[i] = sim_job_define(node->sim, &job);
        envelopes[i] = buffer_view(&records[i].envelope);
    }
    const struct control_request request = {.kind = CONTROL_PUT, .records = envelopes, .record_count = count};
    struct sim_answer *answer = sim_client_request(node->sim, node, &request);
    assert_string_equal(node->sim->failure, "");
    assert_int_equal(answer->count, count);
    sim_answer_free(answer);
    for (size_t i = 0; i < count; i++)
        buffer_deinit(&records[i].envelope);
}

void scenario_define_many(struct sim_node *node, size_t count)
{
    for (size_t first = 0; first < count; first += BATCH_COUNT)
        define_batch(node, first, MIN_OF(count - first, (size_t)BATCH_COUNT));
}

bool scenario_all_owned(struct sim *sim, void *count)
{
    size_t owned = 0, wanted = *(const size_t *)count;
    for (size_t i = 0; i < sim->node_count; i++) {
        if (!sim->nodes[i]->core)
            continue;
        const struct jobs *jobs = &sim->nodes[i]->core->jobs;
        if (jobs->count != wanted)
            return false;
        for (size_t k = 0; k < jobs->count; k++)
            owned += jobs->items[k]->ownership.role == OWNER_STATE_OWNER;
    }
    return owned == wanted;
}

static void ignore_reply(const struct control_reply *reply, void *context)
{
    (void)reply;
    (void)context;
}

void scenario_allow_sleep(struct sim_node *node)
{
    scenario_relabel(node, node, false, (struct label){"may-sleep", "yes"});
}

void scenario_relabel(struct sim_node *at, const struct sim_node *node, bool is_worker, struct label label)
{
    const struct label labels[] = {{"all", "yes"}, label};
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    struct node_record record = {
        .node_key = node->identity->signer.key,
        .labels = {labels, COUNT_OF(labels)},
        .weight = 100,
        .is_worker = is_worker,
        .at_ms = sim_wall_ms(at->sim),
        .serial = directory_find(&at->core->self.directory, &node->identity->id)->serial + 1,
        .authority_number = 1};
    memcpy(record.name, node->identity->name, sizeof record.name);
    memset(record.salt, (int)node->index + 1, sizeof record.salt);
    node_record_encode(&record, &body);
    (void)envelope_sign(&node->sim->fleet->operator_, ENVELOPE_NODE, buffer_view(&body), &envelope);
    const struct bytes bytes = buffer_view(&envelope);
    scenario_request(at, &(struct control_request){.kind = CONTROL_PUT, .records = &bytes, .record_count = 1},
                     ignore_reply, NULL);
}

static void name_round(const struct control_reply *reply, void *context)
{
    struct ledger_root *root = context;
    const struct control_run *run = &reply->is.run;
    if (reply->kind == CONTROL_REPLY_RUN && !run->is_task && run->root.time_ms == root->time_ms)
        *root = control_run_next_round(run);
}

struct ledger_root scenario_retry_root(struct sim_node *node, const char *job, int64_t root_ms)
{
    struct ledger_root root = {.time_ms = root_ms};
    scenario_request(node, &(struct control_request){.kind = CONTROL_RUNS, .job = job}, name_round, &root);
    assert_true(root.round.number > 1);
    return root;
}
