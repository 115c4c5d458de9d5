// fuzz_edits.c - applies a script of signed records and requests (script.h) to a simulated fleet: three peers
// and a worker. Each input gets a new fleet.
//
//     wait       lets time pass
//     restart    cuts the node's power, and sets all clocks ahead by `ms`
//     partition  isolates the node, or heals the network if the node is isolated
//     start      delivers a request to the job's webhook
//
// No node may crash, spin or start an attempt twice. Every request must be answered. In the end,
// all nodes must have the same table, and must have compiled the triggers that are in it.
#include "node/core/core_state.h"
#include "node/core/requests/ingest/ledger_receive.h"
#include "proto/peer/message.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/script.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_votes.h"

enum { PEER_COUNT = 3, WAIT_MS_MAX = 12000, SETTLE_MS = 3000, ANSWER_MS = 60000, CONVERGE_MS = 180000 };
#define OUTAGE_MS_MAX HOURS(40 * 24)

// These invariants compare with the due times that sim_job.h predicts, and it does not know a script's jobs.
#define WITHOUT(function)                                                                                    \
    void __wrap_##function(void);                                                                            \
    void __wrap_##function(void)                                                                             \
    {                                                                                                        \
    }
WITHOUT(sim_check_stepped)
WITHOUT(sim_check_requested)
WITHOUT(sim_check_denied)
WITHOUT(sim_group_started)

// Delivers a record as from a peer, which unlike a client may send any version of a job.
static void deliver(struct sim_node *node, const struct sim_record *record, bool is_history)
{
    CLEANUP(buffer_deinit) struct buffer list = {0};
    const struct bytes envelope = buffer_view(&record->envelope);
    const struct node_id *from = &scenario_other(node->sim, node)->identity->id;
    message_list_encode(&envelope, 1, &list);
    sim_node_step(node, &(struct event){.kind = EVENT_DEADLINE});
    (void)(is_history ? ledger_receive : ingest_peer_list)(&node->core->ingest, from, buffer_view(&list));
    sim_node_step(node, &(struct event){.kind = EVENT_DEADLINE});
}

static void submit(struct sim_node *node, struct script *script)
{
    const struct sim_record *record = script_sign(script, &node->core->self.table);
    struct sim_record copy = {.id = record->id};
    buffer_add(&copy.envelope, record->envelope.data, record->envelope.size);
    const enum sim_put outcome = sim_client_put(node->sim, node, copy);
    assert(outcome != SIM_PUT_UNANSWERED);
    if (outcome == SIM_PUT_REFUSED)
        deliver(node, record, script->verb == SCRIPT_RESULT);
}

static bool is_answered(struct sim *sim, void *answer)
{
    (void)sim;
    return ((const struct sim_answer *)answer)->is_done;
}

static void ask(struct sim_node *node, const struct control_request *request)
{
    if (request->kind == CONTROL_LEAVE)
        return;
    struct sim_answer *answer = sim_client_send(node->sim, node, request);
    if (request->follow || request->kind == CONTROL_WATCH || request->kind == CONTROL_WAIT ||
        request->kind == CONTROL_DRAIN)
        return; // the request stays open during the next steps
    if (!sim_run_until(node->sim, is_answered, answer, ANSWER_MS))
        sim_fail(node->sim, "%s does not answer a request of kind %d", node->identity->name, request->kind);
    sim_client_hang_up(node->sim, answer);
}

static bool is_ready(struct sim *sim, void *context)
{
    const struct sim_node *node = context;
    (void)sim;
    return node->core && node->core->self.is_ready;
}

static void restart(struct sim_node *node, uint64_t outage_ms)
{
    struct sim *sim = node->sim;
    sim_node_power_cut(node);
    for (size_t i = 0; outage_ms && i < sim->node_count; i++)
        sim_node_step_clock(sim->nodes[i], (int64_t)outage_ms);
    sim_node_switch_on(node);
    if (!sim_run_until(sim, is_ready, node, ANSWER_MS))
        sim_fail(sim, "%s does not start", node->identity->name);
}

static void run_step(struct sim *sim, struct script *script)
{
    struct sim_node *node = sim->nodes[script->node];
    struct control_request request;
    struct webhook_report report = {.client = UINT32_MAX};
    switch (script->verb) {
    case SCRIPT_ASK:
        script_read_request(script, &request);
        ask(node, &request);
        break;
    case SCRIPT_WAIT:
        sim_run(sim, (uint64_t)script_read_action(script).ms % WAIT_MS_MAX);
        break;
    case SCRIPT_RESTART:
        restart(node, (uint64_t)script_read_action(script).ms % OUTAGE_MS_MAX);
        break;
    case SCRIPT_PARTITION:
        if (sim_net_reaches(sim, node->index, scenario_other(sim, node)->index))
            sim_net_isolate(sim, node->index);
        else
            sim_net_heal_all(sim);
        break;
    case SCRIPT_START:
        name_join_job(script->namespace_name, script->name, report.job);
        sim_node_step(node, &(struct event){.kind = EVENT_WEBHOOK, .is.webhook = &report});
        break;
    case SCRIPT_SEND:
        break;
    default:
        submit(node, script);
    }
}

static void check_triggers(const struct core *core)
{
    for (size_t i = 0; i < core->jobs.count; i++) {
        const struct job *job = core->jobs.items[i];
        const struct definition *definition = jobs_definition(&core->jobs, job);
        assert(!definition || job->problem || job->trigger_count == definition->trigger_count);
    }
}

static void check_outcome(struct sim *sim)
{
    static const enum control_request_kind KINDS[] = {CONTROL_STATUS, CONTROL_JOBS, CONTROL_RUNS,
                                                      CONTROL_WHY};
    sim_net_heal_all(sim);
    for (uint64_t waited_ms = 0; waited_ms < CONVERGE_MS && !scenario_tables_equal(sim);
         waited_ms += SECONDS(1))
        sim_run(sim, SECONDS(1));
    if (!scenario_tables_equal(sim))
        sim_fail(sim, "the job tables do not converge");
    sim_run(sim, SETTLE_MS);
    for (size_t i = 0; i < COUNT_OF(KINDS); i++)
        ask(sim->nodes[0], &(struct control_request){.kind = KINDS[i], .job = "main/a"});
    for (size_t i = 0; i < sim->node_count; i++)
        check_triggers(sim->nodes[i]->core);
    assert(!sim->failure[0]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct sim *sim =
        scenario_begin_with_workers(1, PEER_COUNT, SCRIPT_NODE_COUNT - PEER_COUNT, "2026-09-22 10:00:45");
    struct script script;
    const enum sim_put outcome =
        sim_client_put(sim, sim->nodes[0], sim_votes_sign_list(sim->nodes[0], (1 << PEER_COUNT) - 1, false));
    assert(outcome == SIM_PUT_ADDED);
    script_init(&script, sim->fleet, bytes_of(data, size));
    while (script_next(&script, sim_node_wall_ms(sim->nodes[0]))) {
        run_step(sim, &script);
        assert(!sim->failure[0]);
    }
    check_outcome(sim);
    script_deinit(&script);
    sim_free(sim);
    return 0;
}
