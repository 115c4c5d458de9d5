// scenario_shared_time.c - no worker takes a peer's time, and no pass over all jobs decodes them again and
// again.
#include "crdt/event_match.h"
#include "crdt/table_record.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/requests/ingest/ingest.h"
#include "proto/peer/chunk_message.h"
#include "proto/peer/gossip_packet.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_protocol.h"

#include <stdio.h>
#include <string.h>

enum { PEER, GREEDY, MODEST, WANT_COUNT = 2000, JOB_COUNT = 400 };

static const struct hash UNKNOWN = {{1}};

static struct {
    struct sim *sim;
    size_t want_counts[MODEST + 1], decode_count, rumor_count, request_count, match_count;
    uint64_t step;                     // of the peer, when it last served a request
    size_t step_count, step_count_max; // requests that it has served in that step, and in any
    uint8_t slow_type;                 // each such message of the greedy worker takes the peer 1 s
    bool is_recalling;                 // each list of authority entries takes the peer 1 s
} seen;

int __real_ingest_peer_record(struct ingest *ingest, const struct node_id *from, struct bytes envelope);
int __wrap_ingest_peer_record(struct ingest *ingest, const struct node_id *from, struct bytes envelope);
bool __real_sync_on_want(struct net *net, const struct node_id *from, struct bytes body);
bool __wrap_sync_on_want(struct net *net, const struct node_id *from, struct bytes body);
void __real_table_record_definition(const struct table_record *record, struct arena *arena,
                                    struct definition *ret);
void __wrap_table_record_definition(const struct table_record *record, struct arena *arena,
                                    struct definition *ret);
bool __real_worker_may_send(struct fleet *fleet, const struct node_id *node, enum worker_traffic traffic,
                            uint8_t type);
bool __wrap_worker_may_send(struct fleet *fleet, const struct node_id *node, enum worker_traffic traffic,
                            uint8_t type);

bool __wrap_worker_may_send(struct fleet *fleet, const struct node_id *node, enum worker_traffic traffic,
                            uint8_t type)
{
    if (seen.sim && traffic == WORKER_MESSAGE && type == seen.slow_type &&
        node_id_equal(node, &seen.sim->nodes[GREEDY]->identity->id))
        seen.sim->nodes[PEER]->busy_ms += 1000;
    return __real_worker_may_send(fleet, node, traffic, type);
}

size_t __real_ingest_peer_authority(struct ingest *ingest, struct bytes payload, size_t refused_max);
size_t __wrap_ingest_peer_authority(struct ingest *ingest, struct bytes payload, size_t refused_max);

size_t __wrap_ingest_peer_authority(struct ingest *ingest, struct bytes payload, size_t refused_max)
{
    if (seen.sim && seen.is_recalling)
        seen.sim->nodes[PEER]->busy_ms += 1000;
    return __real_ingest_peer_authority(ingest, payload, refused_max);
}

// Each of the greedy worker's requests takes the peer 10 ms.
bool __wrap_sync_on_want(struct net *net, const struct node_id *from, struct bytes body)
{
    for (size_t i = GREEDY; seen.sim && i <= MODEST; i++) {
        struct sim_node *peer = seen.sim->nodes[PEER];
        if (!node_id_equal(from, &seen.sim->nodes[i]->identity->id))
            continue;
        seen.want_counts[i]++;
        seen.step_count = peer->step_count == seen.step ? seen.step_count + 1 : 1;
        seen.step_count_max = MAX_OF(seen.step_count_max, seen.step_count);
        seen.step = peer->step_count;
        peer->busy_ms += i == GREEDY ? 10 : 0;
    }
    return __real_sync_on_want(net, from, body);
}

void __wrap_table_record_definition(const struct table_record *record, struct arena *arena,
                                    struct definition *ret)
{
    seen.decode_count++;
    __real_table_record_definition(record, arena, ret);
}

// Each of its rumors takes 1 s.
int __wrap_ingest_peer_record(struct ingest *ingest, const struct node_id *from, struct bytes envelope)
{
    if (seen.sim && node_id_equal(from, &seen.sim->nodes[GREEDY]->identity->id) &&
        envelope.size == sizeof UNKNOWN) {
        seen.rumor_count++;
        seen.sim->nodes[PEER]->busy_ms += 1000;
    }
    return __real_ingest_peer_record(ingest, from, envelope);
}

const struct table_run_request *__real_table_next_request_of(const struct table *table, const char *job,
                                                             enum run_request_action action,
                                                             const struct table_run_request *last);
const struct table_run_request *__wrap_table_next_request_of(const struct table *table, const char *job,
                                                             enum run_request_action action,
                                                             const struct table_run_request *last);

const struct table_run_request *__wrap_table_next_request_of(const struct table *table, const char *job,
                                                             enum run_request_action action,
                                                             const struct table_run_request *last)
{
    seen.request_count++;
    return __real_table_next_request_of(table, job, action, last);
}

bool __real_event_fires(const struct directory *directory, const struct definition *definition,
                        const struct definition_trigger *trigger, const struct event_set_item *event);
bool __wrap_event_fires(const struct directory *directory, const struct definition *definition,
                        const struct definition_trigger *trigger, const struct event_set_item *event);

bool __wrap_event_fires(const struct directory *directory, const struct definition *definition,
                        const struct definition_trigger *trigger, const struct event_set_item *event)
{
    seen.match_count++;
    return __real_event_fires(directory, definition, trigger, event);
}

static void want(struct sim *sim, size_t worker, size_t count)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_ids_encode(&UNKNOWN, 1, &body);
    for (size_t i = 0; i < count; i++)
        assert_true(
            sim_protocol_send(sim->nodes[worker], sim->nodes[PEER], MESSAGE_WANT, buffer_view(&body)));
}

static void note_problems(const struct control_reply *reply, void *count)
{
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        *(size_t *)count += reason_code(reply->is.status.problems[i]) == REASON_SHARE_USED_UP &&
                            strstr(reply->is.status.problems[i], "n2");
}

static size_t count_problems(struct sim *sim)
{
    size_t count = 0;
    scenario_request(sim->nodes[PEER],
                     &(struct control_request){.kind = CONTROL_STATUS, .job = "", .run = ""}, note_problems,
                     &count);
    return count;
}

static void costly_requests_of_a_worker_wait_for_its_share(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 1, 2, "2026-09-22 10:00:00");
    memset(&seen, 0, sizeof seen);
    seen.sim = sim;
    want(sim, GREEDY, WANT_COUNT);
    sim_run(sim, SECONDS(10));
    assert_in_range(seen.want_counts[GREEDY], 500, 650); // half of the time, and the burst
    want(sim, MODEST, 100);
    sim_run(sim, 200);
    assert_int_equal(seen.want_counts[MODEST], 100);
    assert_int_equal(count_problems(sim), 1);
    sim_run(sim, MINUTES(1));
    assert_int_equal(seen.want_counts[GREEDY], WANT_COUNT); // none is lost
    assert_in_range(seen.step_count_max, 1, 16);
    assert_int_equal(count_problems(sim), 0);
    seen.sim = NULL;
    scenario_end(sim);
}

static void pings_and_unwanted_content_cost_a_worker_time(void **state)
{
    (void)state;
    static const uint8_t TYPES[] = {MESSAGE_PATH, MESSAGE_CHUNK};
    for (size_t i = 0; i < COUNT_OF(TYPES); i++) {
        struct sim *sim = scenario_begin_with_workers(1, 1, 2, "2026-09-22 10:00:00");
        CLEANUP(buffer_deinit) struct buffer body = {0};
        if (TYPES[i] == MESSAGE_CHUNK)
            chunk_message_encode(&(struct chunk_message){.number = 1, .job = "main/a", .hash = UNKNOWN},
                                 &body);
        else
            buffer_add_u8(&body, MESSAGE_PATH_PING);
        want(sim, GREEDY, 1); // opens the link
        sim_run(sim, 1000);
        memset(&seen, 0, sizeof seen);
        seen.sim = sim;
        seen.slow_type = TYPES[i];
        for (size_t k = 0; k < 5; k++) {
            assert_true(
                sim_protocol_send(sim->nodes[GREEDY], sim->nodes[PEER], TYPES[i], buffer_view(&body)));
            sim_run(sim, 100);
        }
        assert_int_equal(count_problems(sim), 1);
        seen.sim = NULL;
        scenario_end(sim);
    }
}

static void recalls_cost_a_worker_time(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 1, 2, "2026-09-22 10:00:00");
    memset(&seen, 0, sizeof seen);
    seen.sim = sim;
    seen.is_recalling = true;
    for (size_t i = 0; i < 5; i++) {
        sim_protocol_recall(sim->nodes[GREEDY], sim->nodes[PEER]);
        sim_run(sim, 200);
    }
    assert_int_equal(count_problems(sim), 1);
    seen.sim = NULL;
    scenario_end(sim);
}

static void costly_rumors_of_a_worker_get_no_more_than_its_share(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 1, 2, "2026-09-22 10:00:00");
    memset(&seen, 0, sizeof seen);
    seen.sim = sim;
    for (uint8_t i = 1; i <= 100; i++) {
        const uint8_t text[4 + sizeof UNKNOWN] = {PACKET_RUMORS, FLEET_CLASS_RECORD, sizeof UNKNOWN, 0, i};
        CLEANUP(buffer_deinit)
        struct buffer packet =
            sim_protocol_seal(sim->nodes[GREEDY], sim->nodes[PEER], bytes_of(text, sizeof text));
        sim_net_datagram(sim->nodes[GREEDY], &sim->nodes[PEER]->identity->address, buffer_view(&packet));
        sim_run(sim, 200);
    }
    assert_in_range(seen.rumor_count, 8, 13); // half of 20 s, and the burst
    seen.sim = NULL;
    scenario_end(sim);
}

// Defines the jobs, restarts the peer, and returns how often it decodes a definition for each until they have
// run.
static size_t count_decodings(void (*vary)(struct sim_job *job, const char *name))
{
    static char names[JOB_COUNT][NAME_SIZE];
    struct sim *sim = scenario_begin_with_workers(1, 1, 1, "2026-09-22 10:00:00");
    for (size_t i = 0; i < JOB_COUNT; i++) {
        snprintf(names[i], NAME_SIZE, "j%zu", i);
        struct sim_job job = {.name = names[i], .at_ms = scenario_time("2026-09-22 10:02:00"), .node = "n1"};
        if (i % 2)
            vary(&job, names[i]);
        else
            job.at_ms += (int64_t)HOURS(1); // so that it is not in the cache
        scenario_define(sim->nodes[PEER], &job);
    }
    sim_node_kill(sim->nodes[PEER]);
    seen.decode_count = 0;
    sim_node_start(sim->nodes[PEER]);
    scenario_until(sim, "2026-09-22 10:03:00");
    const size_t count = seen.decode_count / JOB_COUNT;
    assert_true(count > 0);
    scenario_end(sim);
    return count;
}

static void set_one_group(struct sim_job *job, const char *name)
{
    (void)name;
    job->group = (struct definition_group){.name = "one", .limit = JOB_COUNT};
}

static void set_own_group(struct sim_job *job, const char *name)
{
    job->group.limit = 1;
    strcpy(job->group.name, name);
}

static void set_one_zone(struct sim_job *job, const char *name)
{
    (void)name;
    job->zone = "Unknown";
}

static void set_own_zone(struct sim_job *job, const char *name)
{
    job->zone = name;
}

static void many_groups_cost_no_more_than_one(void **state)
{
    (void)state;
    assert_in_range(count_decodings(set_own_group), 0, count_decodings(set_one_group) + 10);
}

static void many_zones_cost_no_more_than_one(void **state)
{
    (void)state;
    assert_in_range(count_decodings(set_own_zone), 0, count_decodings(set_one_zone) + 10);
}

static void count_cancelled(const struct control_reply *reply, void *count)
{
    *(size_t *)count += reply->kind == CONTROL_REPLY_RUN && reply->is.run.status == LEDGER_CANCELLED;
}

// A listing asks about the runs of several jobs in turn, for each node that was offline.
static void a_listing_reads_the_cancellations_of_each_job_once(void **state)
{
    (void)state;
    enum { RUN_COUNT = 40, CANCEL_COUNT = 100 };
    static const char *const NAMES[] = {"a", "b"};
    struct sim *sim = scenario_begin(1, 2, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[PEER];
    for (size_t i = 0; i < COUNT_OF(NAMES); i++)
        scenario_define(node, &(struct sim_job){.name = NAMES[i],
                                                .at_ms = scenario_time("2026-12-01 10:00:00"),
                                                .spread = DEFINITION_SPREAD_ALL});
    sim_node_kill(sim->nodes[1]);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < RUN_COUNT; i++) {
        scenario_run_now(node, NAMES[i % 2]);
        sim_run(sim, SECONDS(5));
    }
    for (size_t i = 0; i < CANCEL_COUNT; i++)
        scenario_cancel(node, NAMES[i % 2]);
    sim_run(sim, HOURS(2));
    size_t cancelled_count = seen.request_count = 0;
    scenario_request(node,
                     &(struct control_request){.kind = CONTROL_RUNS, .job = "", .limit = 1000, .tasks = true},
                     count_cancelled, &cancelled_count);
    assert_true(cancelled_count >= RUN_COUNT);
    assert_in_range(seen.request_count, 0, 5 * CANCEL_COUNT);
    scenario_end(sim);
}

static void debouncing_does_not_compare_each_event_with_all_later_ones(void **state)
{
    (void)state;
    enum { EVENT_COUNT = 200 };
    static const struct definition_trigger QUIET = {
        .kind = DEFINITION_EVENT, .name = "main/usb", .quiet_ms = 60000};
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[PEER], &(struct sim_job){.name = "settles", .waits = &QUIET});
    sim_run(sim, SECONDS(5));
    for (size_t i = 0; i < 2 * EVENT_COUNT; i++) {
        const struct sim_record event = sim_job_emit(sim, i < EVENT_COUNT ? "usb" : "other", HOURS(1));
        assert_int_equal(sim_client_put(sim, sim->nodes[PEER], event), SIM_PUT_ADDED);
    }
    sim_run(sim, SECONDS(5));
    sim_node_kill(sim->nodes[PEER]); // a new owner lists all events at once
    seen.match_count = 0;
    sim_node_start(sim->nodes[PEER]);
    sim_run(sim, MINUTES(2));
    assert_int_equal(scenario_starts(sim, "settles"), 1);
    assert_in_range(seen.match_count, 1, 20 * EVENT_COUNT);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(costly_requests_of_a_worker_wait_for_its_share),
        cmocka_unit_test(pings_and_unwanted_content_cost_a_worker_time),
        cmocka_unit_test(recalls_cost_a_worker_time),
        cmocka_unit_test(costly_rumors_of_a_worker_get_no_more_than_its_share),
        cmocka_unit_test(many_groups_cost_no_more_than_one),
        cmocka_unit_test(many_zones_cost_no_more_than_one),
        cmocka_unit_test(debouncing_does_not_compare_each_event_with_all_later_ones),
        cmocka_unit_test(a_listing_reads_the_cancellations_of_each_job_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
