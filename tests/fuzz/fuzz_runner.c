// fuzz_runner.c - plays a compromised network process: shows the runner's checks the records of a script
// (script.h), and sends START frames with any values. Nothing is executed.
//
//     wait  lets time pass        restart  reloads the runner's files        start  sends a START frame
//
// A start that the checks allow must be of a job that exists and is not paused, must be due, and must not
// repeat an attempt, even after a restart.
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/core/triggers/sources/member_change_hash.h"
#include "node/ledger/boot_cause.h"
#include "node/ledger/row_accessors.h"
#include "node/runner/loop/runner_state.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"
#include "tests/fuzz/script.h"
#include "tests/unit/support/support_records.h"

struct world {
    struct runner runner;
    struct script script;
    struct table table; // the records that the runner has accepted, as any node would merge them
    uint64_t now_ms;
    struct run_id started[SCRIPT_STEP_COUNT_MAX];
    size_t started_count;
};

// Every user exists and is the test's own, so that the answers are the same with and without root.
const struct account *__wrap_account_find(struct account_cache *cache, const char *name, uint64_t now_ms);
const struct account *__wrap_account_find(struct account_cache *cache, const char *name, uint64_t now_ms)
{
    struct account *account = &cache->slots[0].account;
    (void)now_ms;
    snprintf(account->name, sizeof account->name, "%s", name);
    account->user = geteuid();
    return account;
}

static int64_t wall_ms(const struct world *world)
{
    return SUPPORT_WALL_MS + (int64_t)world->now_ms;
}

static void feed(struct world *world, const struct sim_record *record)
{
    struct verified_records *verified = &world->runner.verified;
    struct verified_answer answer;
    struct record_id id;
    if (verified_feed(verified, buffer_view(&record->envelope), &answer))
        abort();
    if (answer.ok)
        (void)!table_add(&world->table, &verified->authority, buffer_view(&record->envelope), &id);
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
        feed(world, &world->script.fleet->records[i]);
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

// Shows the runner the record that causes a start of `definition`, and returns the id of that cause.
static struct hash prove(struct world *world, const struct sim_record *record,
                         const struct definition *definition, const struct script_action *action)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct frame frame = {
        .kind = FRAME_PROOF, .data = buffer_view(&record->envelope), .position = (uint16_t)action->position};
    struct envelope envelope;
    struct row_list list;
    struct event_row row = {0};
    struct verified_answer answer;
    feed(world, record);
    if (!definition || envelope_parse(frame.data, &envelope) || envelope.kind != ENVELOPE_RESULT ||
        row_list_decode(&envelope, &arena, &list))
        return record->id.hash;
    struct ledger_occurrence downstream = {.incarnation = definition->incarnation,
                                           .schedule_version = definition->schedule_version,
                                           .trigger = (uint16_t)action->trigger};
    name_join_job(definition->namespace_name, definition->name, downstream.job);
    row_list_get(&list, 0, &row);
    frame.cause = downstream.cause = row_upstream_id(&row, row_occurrence(&row)).hash;
    frame.record = occurrence_id_of_run(&downstream).hash;
    verified_add_result(&world->runner.verified, &frame, &answer);
    return frame.cause;
}

// Builds the START of the current step, and shows the runner the records that it names.
static struct frame_start prepare_start(struct world *world)
{
    struct script *script = &world->script;
    const struct script_action action = script_read_action(script);
    struct table_job *row = table_find_job(&world->table, script->namespace_name, script->name);
    const struct sim_record *definition = script_find_record(script, action.definition),
                            *cause = script_find_record(script, action.record);
    const bool exists = row && row->active;
    struct frame_start start = {.trigger = (uint16_t)action.trigger,
                                .targeted = action.targeted && !(uint16_t)action.task,
                                .due_ms = action.due_ms,
                                .cause = MAX_OF((uint8_t)action.cause, FRAME_SCHEDULED),
                                .attempt = (uint16_t)((uint16_t)action.retry + 1),
                                .sent_boottime_ns = world->now_ms * 1000000,
                                .clock_offset_ms = action.clock_offset_ms,
                                .zone_shift_ms = (int32_t)action.zone_shift_ms};
    if ((uint16_t)action.task)
        start.task =
            (struct spread_task){.number = (uint16_t)action.task, .count = (uint16_t)action.task_count};
    if (definition || exists)
        start.definition = definition ? definition->id.hash : row->active->id.hash;
    if (cause) {
        start.cause_record =
            prove(world, cause, exists ? table_definition(&world->table, row) : NULL, &action);
    } else if (start.cause == FRAME_BOOT) {
        start.cause_record = boot_cause(world->runner.boot, &world->runner.verified.self);
    } else if (action.change) {
        start.member = (struct frame_member){.change = (uint8_t)action.change,
                                             .node = script->fleet->identities[script->node].id};
        start.cause_record = member_change_cause(&start.member);
    }
    for (size_t i = 0; i < script->record_count; i++)
        if (hash_equal(&script->records[i].id.hash, &start.definition))
            feed(world, &script->records[i]);
    return start;
}

static void check_allowed(struct world *world, const struct check *check)
{
    const struct frame_start *start = check->start;
    const struct table_job *row =
        table_find_job(&world->table, check->definition.namespace_name, check->definition.name);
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
    const struct frame frame = {.kind = FRAME_START, .start = prepare_start(world)};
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

static int create_files(const struct sim_fleet *fleet)
{
    const int directory = scratch_reset();
    const struct bytes entry = buffer_view(&fleet->records[1].envelope),
                       node = buffer_view(&sim_fleet_record_of(fleet, 0, 0)->envelope);
    const struct verified_initial initial = {
        .pin = {.fleet = fleet->id, .node_key = fleet->identities[0].signer.key, .node_name = "n1"},
        .genesis = buffer_view(&fleet->records[0].envelope),
        .authority = &entry,
        .authority_count = 1,
        .node = &node,
        .node_count = 1};
    if (verified_create(directory, &initial))
        abort();
    return directory;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sim_fleet *fleet;
    fleet = fleet ? fleet : sim_fleet_new(SCRIPT_NODE_COUNT);
    const int directory = create_files(fleet);
    AUTO_FREE struct world *world = base_alloc(1, sizeof *world);
    struct script *script = &world->script;
    world->runner.tokens = CHECK_RATE_BURST * UINT64_C(1000);
    zone_files_init(&world->runner.zones);
    table_init(&world->table);
    script_init(script, fleet, bytes_of(data, size));
    open_files(world, directory);
    while (script_next(script, wall_ms(world))) {
        if (script_verbs[script->verb].kind) {
            feed(world, script_sign(script, &world->table));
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
    table_deinit(&world->table);
    zone_files_deinit(&world->runner.zones);
    rate_limit_deinit(&world->runner.rate_limit);
    return 0;
}
