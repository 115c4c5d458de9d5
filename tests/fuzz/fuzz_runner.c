// fuzz_runner.c - plays a compromised network process: shows the runner's checks the records of a script
// (script.h), and sends START frames with any values. Nothing is executed.
//
//     wait  lets time pass        restart  reloads the runner's files        start  sends a START frame
//
// A start that the checks allow must be of a job that exists and is not paused, must be due, and must not
// repeat an attempt, even after a restart.
#include <stdlib.h>

#include "node/runner/loop/runner_state.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"
#include "tests/fuzz/script_sender.h"
#include "tests/sim/world/sim_authorize.h"
#include "tests/unit/support/support_records.h"

struct world {
    struct runner runner;
    struct script script;
    struct script_sender sender;
    uint64_t now_ms;
    struct run_id started[SCRIPT_STEP_COUNT_MAX];
    size_t started_count;
};

static int64_t wall_ms(const struct world *world)
{
    return SUPPORT_WALL_MS + (int64_t)world->now_ms;
}

static bool deliver(void *context, const struct frame *frame)
{
    struct verified_answer answer;
    if (frame->kind == FRAME_PROOF)
        verified_add_result(context, frame, &answer);
    else if (verified_feed(context, frame->data, &answer))
        abort();
    return answer.ok;
}

static void ignore_leftover(void *context, const struct journal_leftover *leftover)
{
    (void)context;
    (void)leftover;
}

static void open_files(struct world *world, int directory)
{
    struct runner *runner = &world->runner;
    struct reason reason;
    if (!verified_open(&runner->verified, directory, &reason) ||
        journal_open(&runner->journal, directory, wall_ms(world), ignore_leftover, NULL))
        abort();
    for (size_t i = 0; i < world->script.fleet->record_count; i++)
        script_sender_feed(&world->sender, &world->script.fleet->records[i]);
}

static void close_files(struct world *world)
{
    if (verified_sync(&world->runner.verified))
        abort();
    verified_close(&world->runner.verified);
    journal_close(&world->runner.journal);
}

// Returns false if the runner would refuse the frame as malformed.
static bool is_well_formed(const struct frame *frame)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    struct frame decoded;
    frame_encode(frame, &encoded);
    return frame_decode(buffer_view(&encoded), &decoded) == 0;
}

static void check_allowed(struct world *world, const struct check *check)
{
    const struct frame_start *start = check->start;
    const struct table_job *row =
        table_find_job(&world->sender.table, check->definition.namespace_name, check->definition.name);
    assert(row && row->active && row->incarnation == check->definition.incarnation);
    assert(check->request || !table_job_is_paused(row, wall_ms(world)));
    if (start->clock_offset_ms) // under a wrong clock, only the rate of an interval job is limited
        return;
    assert(start->due_ms + start->zone_shift_ms <= wall_ms(world));
    for (size_t i = 0; i < world->started_count; i++)
        assert(!run_id_equal(&world->started[i], &check->run));
    world->started[world->started_count++] = check->run;
}

static void try_start(struct world *world)
{
    const struct frame frame = {.kind = FRAME_START,
                                .start = script_sender_prepare_start(&world->sender, world->now_ms)};
    struct check_context context = runner_context(&world->runner);
    struct check check;
    if (!is_well_formed(&frame))
        return;
    context.wall_ms = wall_ms(world);
    context.now_ms = world->now_ms;
    context.boottime_ns = frame.start.sent_boottime_ns;
    if (check_start(&check, &context, &frame.start) == 0) {
        const struct journal_leftover entry = {.frame = {.kind = FRAME_STARTED,
                                                         .run = check.run,
                                                         .start = frame.start,
                                                         .started_ms = context.wall_ms}};
        struct environment environment;
        check_allowed(world, &check);
        check_charge(&check, &world->runner.rate_limit);
        start_cause_describe(&check, &environment);
        environment_deinit(&environment);
        if (journal_start(&world->runner.journal, &entry, &check.key))
            abort();
    }
    check_deinit(&check);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sim_fleet *fleet;
    fleet = fleet ? fleet : sim_fleet_new(SCRIPT_NODE_COUNT);
    const int directory = scratch_reset();
    sim_authorize_create_files(fleet, &fleet->identities[0], directory);
    AUTO_FREE struct world *world = base_alloc(1, sizeof *world);
    struct script *script = &world->script;
    world->runner.start_limiter = (struct rate_limiter){0};
    zone_files_init(&world->runner.zones);
    world->sender = (struct script_sender){
        .script = script, .runner = &world->runner, .deliver = deliver, .context = &world->runner.verified};
    table_init(&world->sender.table);
    script_init(script, fleet, bytes_of(data, size));
    open_files(world, directory);
    while (script_next(script, wall_ms(world))) {
        if (script_verbs[script->verb].kind) {
            script_sender_feed(&world->sender, script_sign(script, &world->sender.table));
        } else if (script->verb == SCRIPT_START) {
            try_start(world);
        } else if (script->verb == SCRIPT_WAIT) {
            world->now_ms += (uint32_t)script_read_action(script).ms;
        } else if (script->verb == SCRIPT_RESTART) {
            close_files(world);
            open_files(world, directory);
        }
    }
    close_files(world);
    script_deinit(script);
    table_deinit(&world->sender.table);
    zone_files_deinit(&world->runner.zones);
    rate_limit_deinit(&world->runner.rate_limit);
    return 0;
}
