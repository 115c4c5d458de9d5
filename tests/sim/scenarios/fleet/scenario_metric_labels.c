// scenario_metric_labels.c - every value of every enumerated metric label rises above zero.
//
// The series are read from the text that /metrics serves, so a new label or value fails here until the
// scenario raises it. The labels of katydid_outcomes_total are covered by scenario_reasons.c.
#include "node/io/http/response_format.h"
#include "proto/local/metrics_counters.h"
#include "tests/sim/world/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct series {
    char name[128]; // the metric and its labels, without the leading `node` or `name` label
    bool has_risen;
};

static struct series all_series[128];
static size_t series_count;

static void note_series(const char *name, bool is_positive)
{
    size_t at = 0;
    while (at < series_count && strcmp(all_series[at].name, name) != 0)
        at++;
    assert_true(at < COUNT_OF(all_series));
    series_count = MAX_OF(series_count, at + 1);
    snprintf(all_series[at].name, sizeof all_series[at].name, "%s", name);
    all_series[at].has_risen |= is_positive;
}

// Notes every sample that has a second label. Histogram buckets are cumulative, so a bucket has risen only if
// it exceeds the one before it.
static void note_samples(char *text)
{
    double below = 0;
    for (char *rest, *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        char metric[60], labels[60], name[128];
        const double value = strtod(strrchr(line, ' ') ? strrchr(line, ' ') : line, NULL);
        const double previous = below;
        below = strstr(line, ",le=") ? value : 0;
        if (line[0] == '#' || sscanf(line, "%59[^{]{%*[^,}],%59[^}]", metric, labels) != 2 ||
            strcmp(metric, "katydid_outcomes_total") == 0)
            continue;
        snprintf(name, sizeof name, "%s{%s}", metric, labels);
        note_series(name, value > previous);
    }
}

static void add_reply(const struct control_reply *reply, void *body)
{
    format_prometheus.add(body, reply);
}

// A scrape of the whole fleet waits for silent nodes; a local one returns at once.
static void scrape(struct sim_node *node, bool is_local)
{
    struct format_body body = {0};
    scenario_request(
        node, &(struct control_request){.kind = CONTROL_METRICS, .job = "", .run = "", .local = is_local},
        add_reply, &body);
    while (format_prometheus.more(&body))
        continue;
    buffer_add_u8(&body.text, 0);
    note_samples((char *)body.text.data);
    format_prometheus.free_state(body.state);
    buffer_deinit(&body.text);
}

// Starts runs with a delay just above each bucket's lower bound, by stopping the agent across their due
// times. The smallest buckets are narrower than the random delays of a start, so each delay is tried several
// times.
static void start_runs_late(void)
{
    struct sim *sim = scenario_begin(1, 1, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    for (size_t bucket = 0; bucket < METRICS_BUCKET_COUNT; bucket++) {
        const uint64_t late_ms = bucket ? metrics_bounds_ms[bucket - 1] + 1 : 0;
        for (int tries = late_ms < 100 ? 5 : 1; tries > 0; tries--) {
            const int64_t due_ms = (sim_node_wall_ms(node) / 1000 + 10) * 1000;
            scenario_define(node, &(struct sim_job){.name = "late", .at_ms = due_ms});
            sim_run(sim, (uint64_t)(due_ms - 1 - sim_node_wall_ms(node)));
            sim_node_stop(node);
            sim_run(sim, 1 + late_ms);
            sim_node_continue(node);
            sim_run(sim, SECONDS(30));
        }
    }
    scrape(node, true);
    scenario_end(sim);
}

// Runs jobs on a fleet, then switches a node off. Reports to the alert channel are traffic of class `other`.
static void run_fleet_with_faults(void)
{
    static const struct definition_trigger alerts = {.kind = DEFINITION_ALERT, .changes = DEFINITION_OF_ALL};
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "phone", .waits = &alerts});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "job", .every_ms = SECONDS(10), .work = {"exit=1"}});
    sim_run(sim, MINUTES(1));
    struct sim_node *owner = scenario_owner(sim, "job"), *other = scenario_other(sim, owner);
    scrape(owner, false);
    scrape(other, false);
    sim_node_power_cut(owner);
    for (int i = 0; i < 150; i++, sim_run(sim, 200)) // often enough to see the node while it is suspect
        scrape(other, true);
    scenario_end(sim);
}

static void every_label_value_rises_above_zero(void **state)
{
    (void)state;
    size_t zero_count = 0;
    start_runs_late();
    run_fleet_with_faults();
    for (size_t i = 0; i < series_count; i++) {
        if (!all_series[i].has_risen)
            print_error("never above zero: %s\n", all_series[i].name);
        zero_count += !all_series[i].has_risen;
    }
    assert_int_equal(zero_count, 0);
    // The parser found at least the buckets, the traffic classes in both directions and three member states.
    assert_true(series_count >= METRICS_BUCKET_COUNT + 2 * METRICS_CLASS_COUNT + 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_label_value_rises_above_zero)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
