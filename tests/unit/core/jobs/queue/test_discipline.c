// test_discipline.c - queue disciplines compared with a textbook scheduler, on worked examples and random
// workloads.
#include "node/core/jobs/queue/discipline_setting.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "node/core/jobs/queue/start_forecast.h"
#include "tests/unit/support/support_textbook.h"

enum { WORKLOAD_COUNT = 100000, TICK_MS = 10, BEGIN_MS = 5000, NO_AGEING = 100000 };

static const struct discipline *const DISCIPLINES[] = {
    [TEXTBOOK_FIFO] = &fifo_discipline,
    [TEXTBOOK_PRIORITY] = &priority_discipline,
    [TEXTBOOK_SJF] = &sjf_discipline,
    [TEXTBOOK_SRTF] = &srtf_discipline,
    [TEXTBOOK_ROUND_ROBIN] = &round_robin_discipline,
    [TEXTBOOK_WEIGHTED] = &weighted_discipline,
};

// --- driving the queue, which is polled only on arrivals, completions and its own deadline ---

struct drive {
    const struct textbook_workload *load;
    struct textbook_outcome *outcome;
    struct queue queue;
    uint64_t now_ms;
    int come_count, done_count, freeze_count;
    struct model_run {
        uint64_t left_ms, end_ms, frozen_at_ms;
        uint64_t foreseen_start_ms, foreseen_end_ms;
    } runs[TEXTBOOK_JOB_COUNT_MAX];
};

static uint64_t ms_of(int tick)
{
    return BEGIN_MS + (uint64_t)tick * TICK_MS;
}

static int ticks_in(uint64_t span_ms)
{
    assert(span_ms % TICK_MS == 0);
    return (int)(span_ms / TICK_MS);
}

static void add_arrival(struct drive *drive)
{
    static const enum definition_preemptible PREEMPTIBLE[] = {
        DEFINITION_PREEMPTIBLE_DEFAULT, DEFINITION_PREEMPTIBLE_YES, DEFINITION_PREEMPTIBLE_NO};
    const struct textbook_job *job = &drive->load->jobs[drive->come_count];
    const struct resources_item items[] = {{RESOURCES_SLOTS, 1 + (uint64_t)job->extra_slots},
                                           {RESOURCES_MEMORY, (uint64_t)job->memory}};
    const struct queue_params params = {.due_ms = (int64_t)drive->now_ms,
                                        .length_ms = (uint64_t)job->burst * TICK_MS,
                                        .priority = (uint8_t)job->priority,
                                        .preemptible = PREEMPTIBLE[job->consent]};
    const struct resources demand = {items, job->memory ? 2 : job->extra_slots ? 1 : 0};
    struct model_run *run = &drive->runs[drive->come_count++];
    *run = (struct model_run){.left_ms = params.length_ms};
    queue_add(&drive->queue, &params, &demand, drive->now_ms)->owner = run;
}

static void make_moves(struct drive *drive)
{
    struct textbook_outcome *outcome = drive->outcome;
    struct queue_entry *entry;
    for (enum queue_move move; (move = queue_next(&drive->queue, drive->now_ms, &entry));) {
        struct model_run *run = entry->owner;
        int job = (int)(run - drive->runs), now = ticks_in(drive->now_ms - BEGIN_MS);
        if (move == QUEUE_FREEZE) {
            run->left_ms = run->end_ms - drive->now_ms;
            run->frozen_at_ms = drive->now_ms;
            assert_true(drive->freeze_count++ < 8 * TEXTBOOK_TURN_COUNT_MAX);
            continue;
        }
        run->end_ms = drive->now_ms + run->left_ms;
        if (move == QUEUE_START)
            outcome->of[job].start = now;
        assert(outcome->turn_count < TEXTBOOK_TURN_COUNT_MAX);
        if (run->frozen_at_ms != drive->now_ms)
            outcome->turns[outcome->turn_count++] = (struct textbook_turn){job, now};
    }
}

static void end_run(struct drive *drive, struct queue_entry *entry)
{
    const struct model_run *run = entry->owner;
    struct textbook_times *times = &drive->outcome->of[run - drive->runs];
    times->waiting = ticks_in(queue_entry_spent_ms(entry, QUEUE_WAITING, drive->now_ms) +
                              queue_entry_spent_ms(entry, QUEUE_FROZEN, drive->now_ms));
    times->turnaround = ticks_in(drive->now_ms - (uint64_t)entry->params.due_ms);
    if (run->foreseen_end_ms)
        assert_int_equal(run->foreseen_end_ms, drive->now_ms);
    if (run->foreseen_start_ms)
        assert_int_equal(run->foreseen_start_ms, ms_of(times->start));
    drive->done_count++;
    queue_remove(&drive->queue, entry);
}

static void pass_time(struct drive *drive)
{
    struct queue *queue = &drive->queue;
    uint64_t next_ms = queue->next_move_ms;
    if (drive->come_count < drive->load->count)
        next_ms = MIN_OF(next_ms, ms_of(drive->load->jobs[drive->come_count].arrival));
    for (size_t i = 0; i < queue->running_count; i++)
        next_ms = MIN_OF(next_ms, ((struct model_run *)queue->running[i]->owner)->end_ms);
    assert(next_ms > drive->now_ms && next_ms != UINT64_MAX);
    drive->now_ms = next_ms;
    for (size_t i = queue->running_count; i-- > 0;)
        if (((struct model_run *)queue->running[i]->owner)->end_ms == next_ms)
            end_run(drive, queue->running[i]);
}

static void predict(struct drive *drive)
{
    struct forecast forecast;
    forecast_init(&forecast, &drive->queue, drive->now_ms);
    assert_int_equal(forecast.count, drive->come_count - drive->done_count);
    for (const struct forecast_item *item = forecast.items; item < forecast.items + forecast.count; item++) {
        struct model_run *run = item->entry->owner;
        assert_true(item->end_ms && !item->is_guess);
        assert_int_equal(item->start_ms != 0, item->entry->state == QUEUE_WAITING);
        run->foreseen_start_ms = item->start_ms;
        run->foreseen_end_ms = item->end_ms;
    }
    forecast_deinit(&forecast);
}

// Runs a workload through the queue. With `predicts`, also checks each run against a forecast made after the
// last arrival.
static void drive_queue(const struct textbook_workload *load, bool predicts, struct textbook_outcome *outcome)
{
    const struct resources_item items[] = {{RESOURCES_SLOTS, (uint64_t)load->slots},
                                           {RESOURCES_MEMORY, (uint64_t)load->memory}};
    const struct discipline_choice choice = {DISCIPLINES[load->rule], (uint64_t)load->span * TICK_MS};
    struct drive drive = {.load = load, .outcome = outcome};
    outcome->turn_count = 0;
    queue_init(&drive.queue, &(struct resources){items, load->memory ? 2 : 1});
    queue_set_discipline(&drive.queue, &choice, 0);
    while (drive.done_count < load->count) {
        make_moves(&drive);
        if (predicts && drive.come_count == load->count) {
            predict(&drive);
            predicts = false;
        }
        pass_time(&drive);
        while (drive.come_count < load->count && ms_of(load->jobs[drive.come_count].arrival) == drive.now_ms)
            add_arrival(&drive);
    }
    if (load->rule != TEXTBOOK_ROUND_ROBIN) // no run may be frozen and thawed at the same instant
        assert_int_equal(drive.freeze_count, outcome->turn_count - load->count);
    queue_deinit(&drive.queue);
}

// --- worked examples; jobs are named A, B, C ... in order of arrival ---

struct row {
    int arrival, burst, priority;
    int waiting, turnaround;
    int memory;
};

static void assert_table(const struct textbook_outcome *outcome, const struct row *rows, const char *gantt)
{
    char facts[256] = "";
    for (int i = 0; i < outcome->turn_count; i++)
        snprintf(facts + strlen(facts), sizeof facts - strlen(facts), "%s%c%d", i ? " " : "",
                 'A' + outcome->turns[i].job, outcome->turns[i].at);
    assert_string_equal(facts, gantt);
    for (int i = 0; rows[i].burst; i++) {
        assert_int_equal(outcome->of[i].waiting, rows[i].waiting);
        assert_int_equal(outcome->of[i].turnaround, rows[i].turnaround);
    }
}

// Checks both the queue and the textbook scheduler against a hand-computed example. `gantt` lists which job
// gets a slot at which tick.
static void check(struct textbook_workload load, enum textbook_consent consent, const struct row *rows,
                  const char *gantt)
{
    struct textbook_outcome outcome;
    load.slots = MAX_OF(load.slots, 1);
    for (const struct row *row = rows; row->burst; row++)
        load.jobs[load.count++] =
            (struct textbook_job){row->arrival, row->burst, row->priority, consent, 0, row->memory};
    textbook_play(&load, &outcome);
    assert_table(&outcome, rows, gantt);
    memset(&outcome, 0, sizeof outcome);
    drive_queue(&load, true, &outcome);
    assert_table(&outcome, rows, gantt);
}

#define RULE(name, ...) ((struct textbook_workload){.rule = TEXTBOOK_##name, __VA_ARGS__})

// clang-format off
static void fifo_lets_short_jobs_wait_behind_a_long_one(void **state)
{
    //                                arrival burst priority  waits turnaround memory
    static const struct row CONVOY[] = {{0,   24,   0,        0,    24,        0},
                                        {0,   3,    0,        24,   27,        0},
                                        {0,   3,    0,        27,   30,        0}, {0}};
    static const struct row LUCKY[] =  {{0,   3,    0,        0,    3,         0},
                                        {0,   3,    0,        3,    6,         0},
                                        {0,   24,   0,        6,    30,        0}, {0}};
    (void)state;
    check(RULE(FIFO, .span = 0), TEXTBOOK_DEFAULT, CONVOY, "A0 B24 C27");
    check(RULE(FIFO, .span = 0), TEXTBOOK_DEFAULT, LUCKY, "A0 B3 C6");
}

static void sjf_picks_the_shortest_waiting_job(void **state)
{
    //                                 arrival burst priority  waits turnaround memory
    static const struct row AT_ONCE[] = {{0,   6,    0,        3,    9,         0},
                                         {0,   8,    0,        16,   24,        0},
                                         {0,   7,    0,        9,    16,        0},
                                         {0,   3,    0,        0,    3,         0}, {0}};
    static const struct row SPREAD[] =  {{0,   3,    0,        0,    3,         0},
                                         {2,   6,    0,        1,    7,         0},
                                         {4,   4,    0,        7,    11,        0},
                                         {6,   5,    0,        9,    14,        0},
                                         {8,   2,    0,        1,    3,         0}, {0}};
    (void)state;
    check(RULE(SJF, .span = NO_AGEING), TEXTBOOK_DEFAULT, AT_ONCE, "D0 A3 C9 B16");
    check(RULE(SJF, .span = NO_AGEING), TEXTBOOK_MAY_PREEMPT, SPREAD, "A0 B3 E9 C11 D15");
}

static void srtf_preempts_for_a_shorter_arrival(void **state)
{
    //                                arrival burst priority  waits turnaround memory
    static const struct row FOUR[] =   {{0,   8,    0,        9,    17,        0},
                                        {1,   4,    0,        0,    4,         0},
                                        {2,   9,    0,        15,   24,        0},
                                        {3,   5,    0,        2,    7,         0}, {0}};
    static const struct row SPREAD[] = {{0,   3,    0,        0,    3,         0},
                                        {2,   6,    0,        7,    13,        0},
                                        {4,   4,    0,        0,    4,         0},
                                        {6,   5,    0,        9,    14,        0},
                                        {8,   2,    0,        0,    2,         0}, {0}};
    (void)state;
    check(RULE(SRTF, .span = NO_AGEING), TEXTBOOK_DEFAULT, FOUR, "A0 B1 D5 A10 C17");
    check(RULE(SRTF, .span = NO_AGEING), TEXTBOOK_DEFAULT, SPREAD, "A0 B3 C4 E8 B10 D15");
}

static void priority_orders_runs_and_preempts_only_if_allowed(void **state)
{
    //                                 arrival burst priority  waits turnaround memory
    static const struct row AT_ONCE[] = {{0,   10,   30,       6,    16,        0},
                                         {0,   1,    50,       0,    1,         0},
                                         {0,   2,    20,       16,   18,        0},
                                         {0,   1,    10,       18,   19,        0},
                                         {0,   5,    40,       1,    6,         0}, {0}};
    static const struct row KEPT[] =    {{0,   5,    10,       0,    5,         0},
                                         {1,   4,    20,       6,    10,        0},
                                         {2,   2,    30,       3,    5,         0}, {0}};
    static const struct row FROZEN[] =  {{0,   5,    10,       6,    11,        0},
                                         {1,   4,    20,       2,    6,         0},
                                         {2,   2,    30,       0,    2,         0}, {0}};
    (void)state;
    check(RULE(PRIORITY, .span = NO_AGEING), TEXTBOOK_DEFAULT, AT_ONCE, "B0 E1 A6 C16 D18");
    check(RULE(PRIORITY, .span = NO_AGEING), TEXTBOOK_DEFAULT, KEPT, "A0 C5 B7");
    check(RULE(PRIORITY, .span = NO_AGEING), TEXTBOOK_MAY_PREEMPT, FROZEN, "A0 B1 C2 B4 A7");
}

// B's priority is three points below the others, which six ticks of ageing make up.
static void ageing_prevents_starvation(void **state)
{
    //                                 arrival burst priority  waits turnaround memory
    static const struct row STARVED[] = {{0,   3,    4,        0,    3,         0},
                                         {0,   1,    1,        12,   13,        0},
                                         {3,   3,    4,        0,    3,         0},
                                         {6,   3,    4,        0,    3,         0},
                                         {9,   3,    4,        0,    3,         0}, {0}};
    static const struct row AGED[] =    {{0,   3,    4,        0,    3,         0},
                                         {0,   1,    1,        6,    7,         0},
                                         {3,   3,    4,        0,    3,         0},
                                         {6,   3,    4,        1,    4,         0},
                                         {9,   3,    4,        1,    4,         0}, {0}};
    (void)state;
    check(RULE(PRIORITY, .span = NO_AGEING), TEXTBOOK_DEFAULT, STARVED, "A0 C3 D6 E9 B12");
    check(RULE(PRIORITY, .span = 2), TEXTBOOK_DEFAULT, AGED, "A0 C3 B6 D7 E10");
}

static void round_robin_gives_a_slice_each(void **state)
{
    //                                arrival burst priority  waits turnaround memory
    static const struct row CONVOY[] = {{0,   24,   0,        6,    30,        0},
                                        {0,   3,    0,        4,    7,         0},
                                        {0,   3,    0,        7,    10,        0}, {0}};
    static const struct row FINE[] =   {{0,   3,    0,        1,    4,         0},
                                        {2,   6,    0,        10,   16,        0},
                                        {4,   4,    0,        9,    13,        0},
                                        {6,   5,    0,        9,    14,        0},
                                        {8,   2,    0,        5,    7,         0}, {0}};
    static const struct row SHARED[] = {{0,   4,    0,        0,    4,         0},
                                        {0,   4,    0,        2,    6,         0},
                                        {0,   4,    0,        2,    6,         0}, {0}};
    (void)state;
    check(RULE(ROUND_ROBIN, .span = 4), TEXTBOOK_DEFAULT, CONVOY, "A0 B4 C7 A10");
    check(RULE(ROUND_ROBIN, .span = 1), TEXTBOOK_DEFAULT, FINE,
         "A0 B2 A3 B4 C5 B6 D7 C8 B9 E10 D11 C12 B13 E14 D15 C16 B17 D18");
    check(RULE(ROUND_ROBIN, .span = 2, .slots = 2), TEXTBOOK_DEFAULT, SHARED, "A0 B0 C2 B4");
}

// Each job needs the only slot and some tenths of the memory, so T is 1.8/60, 1.1/20, 1.5/100, 1.2/40 and
// 1.1/0.
static void weighted_takes_the_least_demand_per_priority(void **state)
{
    //                              arrival burst priority  waits turnaround memory
    static const struct row FIVE[] = {{0,   2,    60,       4,    6,         8},
                                      {0,   3,    20,       7,    10,        1},
                                      {0,   4,    100,      0,    4,         5},
                                      {0,   1,    40,       6,    7,         2},
                                      {0,   1,    0,        10,   11,        1}, {0}};
    (void)state;
    check(RULE(WEIGHTED, .memory = 10), TEXTBOOK_DEFAULT, FIVE, "C0 A4 D6 B7 E10");
}
// clang-format on

// --- random workloads, with small numbers to provoke ties and simultaneous events ---

static uint64_t random_state;

static int draw_below(int bound)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return (int)((random_state >> 32) * (uint64_t)bound >> 32);
}

static void make_workload(struct textbook_workload *load, bool preempts)
{
    bool is_large = draw_below(32) == 0, is_mixed = draw_below(load->rule == TEXTBOOK_WEIGHTED ? 1 : 4) == 0;
    bool are_consents_mixed = preempts && (load->rule == TEXTBOOK_PRIORITY || draw_below(4) == 0);
    int points = 1 + 24 * draw_below(2), arrival = 0;
    load->slots = 1 + draw_below(draw_below(4) ? 2 : 8);
    load->count = load->slots + 2 + draw_below(is_large ? 15 : 3);
    load->memory = 3 * load->count;
    for (struct textbook_job *job = load->jobs; job < load->jobs + load->count; job++) {
        arrival += draw_below(load->slots + 1) < 2 ? draw_below(is_large ? 5 : 3) : 0;
        *job = (struct textbook_job){.arrival = arrival, .burst = 1 + draw_below(is_large ? 10 : 5)};
        job->priority = points * draw_below(5);
        job->consent = are_consents_mixed ? (enum textbook_consent)draw_below(3) : TEXTBOOK_DEFAULT;
        job->memory = is_mixed ? draw_below(4) : 0;
        job->extra_slots = is_mixed && !preempts && draw_below(2) ? draw_below(load->slots) : 0;
    }
}

static void show(const struct textbook_workload *load, const struct textbook_outcome *permit_table,
                 const struct textbook_outcome *ours)
{
    print_error("%d slots, span %d; start, waiting and turnaround: textbook, then queue\n", load->slots,
                load->span);
    for (int i = 0; i < load->count; i++) {
        const struct textbook_job *job = &load->jobs[i];
        print_error("arrival %d burst %d priority %d consent %d slots %d memory %d: %d %d %d, %d %d %d\n",
                    job->arrival, job->burst, job->priority, job->consent, 1 + job->extra_slots, job->memory,
                    permit_table->of[i].start, permit_table->of[i].waiting, permit_table->of[i].turnaround,
                    ours->of[i].start, ours->of[i].waiting, ours->of[i].turnaround);
    }
}

static void compare_many(enum textbook_rule rule, bool preempts)
{
    static struct textbook_workload load;
    static struct textbook_outcome permit_table, ours;
    int preempted_count = 0;
    random_state = 88172645463325252u + rule;
    for (int i = 0; i < WORKLOAD_COUNT; i++) {
        load.rule = rule;
        load.span = rule == TEXTBOOK_PRIORITY && draw_below(2) ? NO_AGEING : 1 + draw_below(4);
        if (rule == TEXTBOOK_SJF || rule == TEXTBOOK_SRTF) // the textbook has no ageing for these
            load.span = NO_AGEING;
        make_workload(&load, preempts);
        textbook_play(&load, &permit_table);
        drive_queue(&load, i % 16 == 0, &ours);
        if (permit_table.turn_count != ours.turn_count ||
            memcmp(permit_table.of, ours.of, (size_t)load.count * sizeof *permit_table.of) != 0) {
            show(&load, &permit_table, &ours);
            fail_msg("workload %d differs", i);
        }
        preempted_count += permit_table.turn_count > load.count;
    }
    assert_true(preempts ? preempted_count > WORKLOAD_COUNT / 10 : preempted_count == 0);
}

#define COMPARISON(name, rule, preempts)                                                                     \
    static void name(void **state)                                                                           \
    {                                                                                                        \
        (void)state;                                                                                         \
        compare_many(rule, preempts);                                                                        \
    }

COMPARISON(fifo_equals_the_textbook, TEXTBOOK_FIFO, false)
COMPARISON(priority_equals_the_textbook, TEXTBOOK_PRIORITY, false)
COMPARISON(preemptive_priority_equals_the_textbook, TEXTBOOK_PRIORITY, true)
COMPARISON(sjf_equals_the_textbook, TEXTBOOK_SJF, false)
COMPARISON(srtf_equals_the_textbook, TEXTBOOK_SRTF, true)
COMPARISON(round_robin_equals_the_textbook, TEXTBOOK_ROUND_ROBIN, true)
COMPARISON(weighted_equals_the_textbook, TEXTBOOK_WEIGHTED, false)

// --- parsing and printing ---

static void discipline_text_round_trips(void **state)
{
    static const char *const TEXTS[][2] = {
        {"fifo", "fifo"},
        {"sjf", "sjf:5m"},
        {"srtf:1m", "srtf:1m"},
        {"weighted", "weighted"},
        {"priority", "priority:30s"},
        {"priority:60m", "priority:1h"},
        {"round-robin", "round-robin:1s"},
        {"round-robin:10ms", "round-robin:10ms"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(TEXTS); i++) {
        struct discipline_choice choice, again;
        char text[DISCIPLINE_TEXT_SIZE];
        assert_null(discipline_parse(TEXTS[i][0], &choice));
        discipline_print(&choice, text);
        assert_string_equal(text, TEXTS[i][1]);
        assert_null(discipline_parse(text, &again));
        assert_true(again.discipline == choice.discipline && again.span_ms == choice.span_ms);
    }
}

static void invalid_discipline_is_rejected_with_a_reason(void **state)
{
    static const char *const TEXTS[][2] = {
        {"", "unknown discipline"},        {"lifo", "unknown discipline"},
        {"fif", "unknown discipline"},     {"fifo ", "unknown discipline"},
        {":1s", "unknown discipline"},     {"fifo:1s", "only round-robin"},
        {"round-robin:", "10ms to 1h"},    {"round-robin:0s", "10ms to 1h"},
        {"round-robin:9ms", "10ms to 1h"}, {"priority:3600001ms", "10ms to 1h"},
        {"priority:1s:1s", "10ms to 1h"},  {"priority:99999999999999999999d", "10ms to 1h"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(TEXTS); i++) {
        struct discipline_choice choice = {0};
        const char *wrong = discipline_parse(TEXTS[i][0], &choice);
        assert_true(wrong && strstr(wrong, TEXTS[i][1]));
        assert_null(choice.discipline);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fifo_lets_short_jobs_wait_behind_a_long_one),
        cmocka_unit_test(sjf_picks_the_shortest_waiting_job),
        cmocka_unit_test(srtf_preempts_for_a_shorter_arrival),
        cmocka_unit_test(priority_orders_runs_and_preempts_only_if_allowed),
        cmocka_unit_test(ageing_prevents_starvation),
        cmocka_unit_test(round_robin_gives_a_slice_each),
        cmocka_unit_test(weighted_takes_the_least_demand_per_priority),
        cmocka_unit_test(fifo_equals_the_textbook),
        cmocka_unit_test(priority_equals_the_textbook),
        cmocka_unit_test(preemptive_priority_equals_the_textbook),
        cmocka_unit_test(sjf_equals_the_textbook),
        cmocka_unit_test(srtf_equals_the_textbook),
        cmocka_unit_test(round_robin_equals_the_textbook),
        cmocka_unit_test(weighted_equals_the_textbook),
        cmocka_unit_test(discipline_text_round_trips),
        cmocka_unit_test(invalid_discipline_is_rejected_with_a_reason),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
