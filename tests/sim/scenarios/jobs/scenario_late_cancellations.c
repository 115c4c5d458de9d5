// scenario_late_cancellations.c - a cancellation reaches the job's node only after a partition. It covers the
// boots, files and lines from before it was issued, and no later ones.
#include "tests/sim/scenarios/jobs/missed_work.h"
#include "tests/sim/world/sim_host.h"

static const struct definition_trigger ON_FILE = {
    .kind = DEFINITION_FILE, .path = "/spool", .changes = DEFINITION_FILE_CREATE};
static const struct hash BATCH = {{1}};

static struct sim *begin_on_n3(const struct definition_trigger *trigger)
{
    return begin(3, &(struct sim_job){.name = "work", .waits = trigger, .node = "n3", .work = {"for=60000"}});
}

static void cancel_without_n3(struct sim *sim)
{
    sim_net_isolate(sim, 2);
    sim_run(sim, SECONDS(15));
    scenario_cancel(sim->nodes[0], "work");
    sim_run(sim, SECONDS(10));
}

// Heals the partition while the job's only run is going on.
static void heal_and_expect(struct sim *sim, enum ledger_status status)
{
    sim_run(sim, SECONDS(5));
    assert_int_equal(sim_runner_live_count(&sim->nodes[2]->runner), 1);
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(70));
    assert_int_equal(scenario_starts(sim, "work"), 1);
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS).status, status);
    scenario_end(sim);
}

static void cancellation_within_the_boot_delay_stops_the_run(void **state)
{
    (void)state;
    static const struct definition_trigger ON_BOOT = {.kind = DEFINITION_BOOT, .delay_ms = MINUTES(1)};
    struct sim *sim = begin_on_n3(&ON_BOOT);
    sim_node_power_cut(sim->nodes[2]);
    sim_node_switch_on(sim->nodes[2]);
    sim_run(sim, SECONDS(10));
    cancel_without_n3(sim);
    assert_int_equal(scenario_starts(sim, "work"), 0);
    sim_run(sim, SECONDS(30));
    heal_and_expect(sim, LEDGER_CANCELLED);
}

struct watcher { // the runner's part in cancelling BATCH
    struct sim_witness witness;
    int64_t changed_wall_ms;
};

static void on_frame(struct sim_witness *witness, const struct sim_node *node, const struct frame *frame)
{
    const struct watcher *watcher = CONTAINER_OF(witness, struct watcher, witness);
    if (node->index == 2 && frame->kind == FRAME_FILE_CANCEL &&
        watcher->changed_wall_ms <= frame->start.due_ms)
        sim_host_offer_files(&node->sim->nodes[2]->runner, "work", &BATCH, FRAME_BATCH_CANCELLED);
}

static void on_start(struct sim_witness *witness, const struct sim_node *node, struct sim_run *run,
                     const struct ledger_occurrence *occurrence)
{
    (void)witness, (void)node, (void)run, (void)occurrence;
}

// The run starts after the cancellation in both cases. Only the runner knows when the file changed.
static void check_file(bool is_earlier, enum ledger_status status)
{
    struct sim *sim = begin_on_n3(&ON_FILE);
    struct watcher watcher = {{.on_frame = on_frame, .on_start = on_start}, sim_wall_ms(sim)};
    sim->witness = &watcher.witness;
    cancel_without_n3(sim);
    if (!is_earlier)
        watcher.changed_wall_ms = sim_wall_ms(sim);
    sim_host_offer_files(&sim->nodes[2]->runner, "work", &BATCH, FRAME_BATCH_WAITING);
    heal_and_expect(sim, status);
}

static void run_of_an_earlier_file_is_stopped(void **state)
{
    (void)state;
    check_file(true, LEDGER_CANCELLED);
}

static void run_of_a_later_file_is_spared(void **state)
{
    (void)state;
    check_file(false, LEDGER_OK);
}

static void run_of_a_later_line_is_spared(void **state)
{
    (void)state;
    static const struct definition_trigger ON_LINE = {.kind = DEFINITION_STREAM, .command = "subscribe"};
    struct sim *sim = begin_on_n3(&ON_LINE);
    cancel_without_n3(sim);
    sim_host_print_line(&sim->nodes[2]->runner, "work", bytes_of_text("line"));
    heal_and_expect(sim, LEDGER_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cancellation_within_the_boot_delay_stops_the_run),
        cmocka_unit_test(run_of_an_earlier_file_is_stopped),
        cmocka_unit_test(run_of_a_later_file_is_spared),
        cmocka_unit_test(run_of_a_later_line_is_spared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
