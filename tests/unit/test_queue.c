// test_queue.c - what holds under all disciplines: rule by rule, then in random lives with books kept beside.
#include "node/core/queue/queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "node/core/queue/forecast.h"
#include "tests/unit/support_queue.h"

#define ADD(demand, now_ms, ...) support_queue_add(&queue, demand, (struct queue_wish){__VA_ARGS__}, now_ms)
#define LONG                     .length_ms = 60000
#define FIRM                     LONG, .preemptible = DEFINITION_PREEMPTIBLE_NO

static struct queue queue;

static int end_queue(void **state)
{
    (void)state;
    queue_deinit(&queue);
    return 0;
}

static void assert_move(uint64_t now_ms, enum queue_move move, const struct queue_entry *entry)
{
    struct queue_entry *moved = NULL;
    assert_int_equal(queue_next(&queue, now_ms, &moved), move);
    assert_ptr_equal(moved, entry);
}

// --- rule by rule ---

static void a_frozen_run_keeps_memory_and_named_resources(void **state)
{
    struct resources_item used[QUEUE_KIND_COUNT];
    (void)state;
    support_queue_init(&queue, "slots=1 cpu=2 memory=4K gpu=1", "srtf");
    struct queue_entry *holder = ADD("cpu=2 memory=3K gpu=1", 0, LONG);
    assert_move(0, QUEUE_START, holder);
    const struct queue_entry *wants_gpu = ADD("gpu=1", 5, .length_ms = 1);
    assert_move(5, QUEUE_NONE, NULL); // freezing would make no room
    struct queue_entry *quick = ADD("cpu=1 memory=1K", 10, .length_ms = 2);
    assert_move(10, QUEUE_FREEZE, holder);
    assert_int_equal(queue_list_used(&queue, used), 2);
    assert_true(strcmp(used[0].name, "memory") == 0 && used[0].amount == 3072);
    assert_true(strcmp(used[1].name, "gpu") == 0 && used[1].amount == 1);
    assert_move(10, QUEUE_START, quick);
    queue_remove(&queue, quick);
    assert_move(12, QUEUE_THAW, holder); // no slot is kept for the one before it
    assert_int_equal(queue_entry_spent_ms(holder, QUEUE_RUNNING, 20), 18);
    assert_int_equal(queue_entry_spent_ms(holder, QUEUE_FROZEN, 20), 2);
    queue_remove(&queue, holder);
    assert_move(20, QUEUE_START, wants_gpu);
}

static void only_who_needs_other_things_goes_past(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=4 memory=4K", "fifo");
    struct queue_entry *first = ADD("memory=2K", 0, LONG), *large = ADD("memory=3K", 0, LONG);
    const struct queue_entry *small = ADD("memory=1K", 0, LONG), *other = ADD("", 0, LONG);
    assert_move(0, QUEUE_START, first);
    assert_move(0, QUEUE_START, other);
    assert_move(0, QUEUE_NONE, NULL);
    assert_ptr_equal(queue_find_after(&queue, NULL), large);
    assert_ptr_equal(queue_find_after(&queue, large), small);
    assert_null(queue_find_after(&queue, small));
    queue_remove(&queue, large);
    assert_move(0, QUEUE_START, small);
}

static void a_demand_beyond_the_capacity_takes_all_there_is(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=2", "weighted");
    assert_move(0, QUEUE_START, ADD("slots=9 cpu=1 modem=1", 0, LONG));
    ADD("", 0, LONG);
    assert_move(0, QUEUE_NONE, NULL);
}

static void who_waits_for_cpu_freezes_only_what_has_some(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=4 cpu=1", "srtf");
    ADD("", 0, .length_ms = 9000);
    const struct queue_entry *busy = ADD("cpu=1", 0, .length_ms = 5000);
    assert_int_equal(support_queue_settle(&queue, 0), 2);
    const struct queue_entry *quick = ADD("cpu=1", 10, .length_ms = 10);
    assert_move(10, QUEUE_FREEZE, busy);
    assert_move(10, QUEUE_START, quick);
    assert_move(10, QUEUE_NONE, NULL);
}

static void adopted_runs_are_frozen_until_the_rest_fits(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=2", "srtf");
    struct queue_entry *runs[] = {ADD("", 0, LONG), ADD("", 0, LONG), ADD("", 0, LONG)};
    for (size_t i = 0; i < COUNT_OF(runs); i++)
        queue_adopt(&queue, runs[i], i == 1 ? 100 : 200, 0);
    assert_move(0, QUEUE_FREEZE, runs[1]);
    assert_move(0, QUEUE_NONE, NULL);
}

static void too_much_adopted_cpu_does_not_freeze_what_has_none(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=4 cpu=1", "round-robin");
    queue_adopt(&queue, ADD("cpu=1", 0, FIRM), 0, 0);
    queue_adopt(&queue, ADD("cpu=1", 0, FIRM), 0, 0);
    ADD("", 0, LONG);
    assert_int_equal(support_queue_settle(&queue, 0), 1);
}

static void a_hurried_run_goes_first_and_is_not_frozen_again(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=1", "round-robin:1s");
    struct queue_entry *first = ADD("", 0, LONG), *second = ADD("", 0, LONG);
    ADD("", 0, LONG);
    support_queue_settle(&queue, 0);
    support_queue_settle(&queue, 1000);
    queue_hurry(&queue, first);
    support_queue_choose(&queue, "round-robin:500ms", 1000);
    assert_move(1500, QUEUE_FREEZE, second);
    assert_move(1500, QUEUE_THAW, first);
    assert_move(50000, QUEUE_NONE, NULL);
}

static void another_discipline_orders_those_that_wait_anew(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=2", "fifo");
    const struct queue_entry *first = ADD("", 0, LONG), *quick = ADD("slots=2", 0, .length_ms = 5);
    support_queue_choose(&queue, "sjf", 0);
    assert_ptr_equal(queue_find_after(&queue, NULL), quick);
    support_queue_choose(&queue, "round-robin", 0);
    assert_move(0, QUEUE_START, first);
}

// More different demands wait for its gpu than are ever gone past, and a run that never ends is there too.
static void a_frozen_run_goes_on_however_many_wait_for_what_it_holds(void **state)
{
    char demand[32];
    (void)state;
    support_queue_init(&queue, "slots=2 memory=1M gpu=1", "srtf");
    ADD("", 0, FIRM);
    const struct queue_entry *holder = ADD("gpu=1", 0, LONG);
    support_queue_settle(&queue, 0);
    struct queue_entry *quick = ADD("", 1, .length_ms = 5);
    assert_int_equal(support_queue_settle(&queue, 1), 2);
    for (int i = 1; i <= 100; i++) {
        snprintf(demand, sizeof demand, "gpu=1 memory=%d", i);
        ADD(demand, 2, .length_ms = 5);
    }
    queue_remove(&queue, quick);
    assert_move(6, QUEUE_THAW, holder);
}

static void a_run_that_outruns_its_length_is_thought_to_take_twice_as_long(void **state)
{
    static const uint64_t RAN_AND_LEFT_MS[][2] = {{0, 1000},    {999, 1},  {1000, 0},   {1350, 0},
                                                  {1351, 1349}, {2700, 0}, {2701, 2699}};
    (void)state;
    support_queue_init(&queue, "slots=1", "fifo");
    const struct queue_entry *entry = ADD("", 0, .length_ms = 1000);
    assert_move(70, QUEUE_START, entry);
    for (size_t i = 0; i < COUNT_OF(RAN_AND_LEFT_MS); i++)
        assert_int_equal(queue_entry_left_ms(entry, 70 + RAN_AND_LEFT_MS[i][0]), RAN_AND_LEFT_MS[i][1]);
}

static void srtf_sleeps_until_a_run_has_outrun_its_length_and_then_freezes_it(void **state)
{
    (void)state;
    support_queue_init(&queue, "slots=1", "srtf");
    const struct queue_entry *liar = ADD("", 0, .length_ms = 40000), *honest = ADD("", 0, .length_ms = 45000);
    assert_int_equal(support_queue_settle(&queue, 0), 1);
    assert_int_equal(queue.look_ms, 50101);
    assert_move(50101, QUEUE_FREEZE, liar);
    assert_move(50101, QUEUE_START, honest);
}

// --- random lives ---

enum { RUN_COUNT_MAX = 64, KIND_COUNT = 5, PROCESSES = 2, GPU = 4 };

static const char *const NAMES[KIND_COUNT] = {"slots", "cpu", "", "memory", "gpu"};
static const char *const DISCIPLINES[] = {
    "fifo", "priority:10ms", "round-robin:10ms", "round-robin:30ms", "srtf", "priority", "sjf", "weighted"};
enum { FAIR_COUNT = 4 }; // the first of them: these let nothing starve, even in a short life

static struct life {
    uint64_t now_ms;
    int64_t capacity[KIND_COUNT];
    size_t count, freeze_count;
    struct run {
        struct queue_entry *entry; // NULL: there is none
        enum queue_state state;
        int64_t demand[KIND_COUNT];
        uint64_t left_ms, foreseen_end_ms;
        bool is_firm;
    } runs[RUN_COUNT_MAX];
} life;

#define EACH_RUN(run)                                                                                        \
    for (struct run *run = life.runs; run < life.runs + RUN_COUNT_MAX; run++)                                \
        if (run->entry)

static uint64_t random_state = 88172645463325252u;

static uint32_t random_below(int64_t bound)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return (uint32_t)(random_state >> 32) % (uint32_t)bound;
}

static struct resources list_of(const int64_t amounts[KIND_COUNT], struct resources_item items[KIND_COUNT])
{
    struct resources list = {items, 0};
    for (int kind = 0; kind < KIND_COUNT; kind++)
        if (amounts[kind] && kind != PROCESSES) {
            strcpy(items[list.count].name, NAMES[kind]);
            items[list.count++].amount = (uint64_t)amounts[kind];
        }
    return list;
}

static void begin_life(const char *discipline)
{
    struct resources_item items[KIND_COUNT];
    life = (struct life){.now_ms = 1, .capacity = {0, 4, 1024, 16, 2}};
    life.capacity[0] = 1 + random_below(6);
    const struct resources capacity = list_of(life.capacity, items);
    queue_deinit(&queue);
    queue_init(&queue, &capacity);
    support_queue_choose(&queue, discipline, life.now_ms);
}

static struct run *let_come(const int64_t demand[KIND_COUNT], struct queue_wish wish)
{
    struct resources_item items[KIND_COUNT];
    const struct resources list = list_of(demand, items);
    struct run *run = life.runs;
    while (run->entry)
        run++;
    wish.came_ms = (int64_t)life.now_ms;
    *run = (struct run){.entry = queue_add(&queue, &wish, &list, life.now_ms),
                        .left_ms = random_below(4) ? wish.length_ms : 1 + random_below(400),
                        .is_firm = wish.preemptible == DEFINITION_PREEMPTIBLE_NO};
    memcpy(run->demand, demand, sizeof run->demand);
    run->entry->owner = run;
    life.count++;
    return run;
}

static void let_any_come(bool is_small)
{
    int64_t demand[KIND_COUNT] = {1, 0, 1, 0, 0};
    struct queue_wish wish = {.length_ms = 1 + random_below(60)};
    wish.priority = (uint8_t)random_below(101);
    wish.preemptible = (enum definition_preemptible)random_below(3);
    for (int kind = 0; kind < KIND_COUNT; kind++)
        if (kind != PROCESSES && random_below(3) == 0)
            demand[kind] = is_small ? kind != GPU : 1 + random_below(life.capacity[kind]);
    if (life.count < RUN_COUNT_MAX)
        let_come(demand, wish);
}

static void let_go(struct run *run)
{
    queue_remove(&queue, run->entry);
    run->entry = NULL;
    life.count--;
}

static int64_t free_of(int kind)
{
    int64_t free = life.capacity[kind];
    EACH_RUN(run)
    {
        if (run->state == QUEUE_RUNNING || (run->state == QUEUE_FROZEN && kind >= PROCESSES))
            free -= run->demand[kind];
    }
    return free;
}

static void check_move(enum queue_move move, struct run *run)
{
    static const enum queue_state FROM[] = {
        [QUEUE_START] = QUEUE_WAITING, [QUEUE_FREEZE] = QUEUE_RUNNING, [QUEUE_THAW] = QUEUE_FROZEN};
    int taken_count = move == QUEUE_START ? KIND_COUNT : move == QUEUE_THAW ? PROCESSES : 0;
    assert_int_equal(run->state, FROM[move]);
    assert_false(move == QUEUE_FREEZE && run->is_firm);
    for (int kind = 0; kind < taken_count; kind++)
        assert_true(!run->demand[kind] || run->demand[kind] <= free_of(kind));
    run->state = move == QUEUE_FREEZE ? QUEUE_FROZEN : QUEUE_RUNNING;
    assert_int_equal(run->entry->state, run->state);
    life.freeze_count += move == QUEUE_FREEZE;
}

static void make_moves(void)
{
    struct queue_entry *entry;
    size_t count = 0;
    for (enum queue_move move; (move = queue_next(&queue, life.now_ms, &entry));) {
        assert_true(count++ < 4 * RUN_COUNT_MAX);
        check_move(move, entry->owner);
    }
    for (int kind = 0; kind < KIND_COUNT; kind++)
        assert_int_equal(queue.free.of[kind], free_of(kind));
    assert_int_equal(queue.waiting_count + queue.frozen_count + queue.running_count, life.count);
    assert_true(queue.running_count || !life.count); // no deadlock
    assert_true(queue.look_ms > life.now_ms);
}

// Until something ends or the queue wants to look, but for no more than `most_ms`.
static void pass_time(uint64_t most_ms)
{
    uint64_t span_ms = MIN_OF(most_ms, queue.look_ms - life.now_ms);
    for (size_t i = 0; i < queue.running_count; i++)
        span_ms = MIN_OF(span_ms, ((struct run *)queue.running[i]->owner)->left_ms);
    life.now_ms += span_ms;
    if (life.now_ms < queue.look_ms && random_below(4) == 0) { // nothing is missed by not asking
        queue.look_ms = 0;
        assert_move(life.now_ms, QUEUE_NONE, NULL);
    }
    EACH_RUN(run)
    {
        if (run->state != QUEUE_RUNNING || (run->left_ms -= span_ms))
            continue;
        if (run->foreseen_end_ms)
            assert_int_equal(run->foreseen_end_ms, life.now_ms);
        let_go(run);
    }
}

static void meddle(void)
{
    struct run *run = &life.runs[random_below((int64_t)life.count + 1) % RUN_COUNT_MAX];
    uint32_t what = random_below(16);
    if (what == 0) {
        support_queue_choose(&queue, DISCIPLINES[random_below(COUNT_OF(DISCIPLINES))], life.now_ms);
    } else if (what == 1) {
        life.capacity[PROCESSES] = random_below(2) ? 1024 : 1 + random_below(8);
        queue_set_processes(&queue, (uint32_t)life.capacity[PROCESSES]);
    } else if (what < 4 && run->entry) {
        let_go(run);
    } else if (what < 6 && run->entry && run->state == QUEUE_WAITING) {
        queue_adopt(&queue, run->entry, random_below(200), life.now_ms);
        run->state = QUEUE_RUNNING;
    } else if (what < 9 && run->entry && run->state == QUEUE_FROZEN) {
        queue_hurry(&queue, run->entry);
        run->is_firm = true;
    }
}

// From here on each run takes what the queue thinks it will.
static void foresee(void)
{
    struct forecast forecast;
    forecast_init(&forecast, &queue, life.now_ms);
    assert_int_equal(forecast.count, life.count);
    for (const struct forecast_item *item = forecast.items; item < forecast.items + forecast.count; item++) {
        struct run *run = item->entry->owner;
        assert_true(item->end_ms && item->behind != item->entry);
        run->left_ms = queue_entry_left_ms(run->entry, life.now_ms);
        run->foreseen_end_ms = item->end_ms;
    }
    forecast_deinit(&forecast);
}

static void whatever_happens_nothing_is_given_twice_and_all_ends_as_foreseen(void **state)
{
    size_t freeze_count = 0;
    (void)state;
    for (size_t i = 0; i < 600; i++) {
        begin_life(DISCIPLINES[i % COUNT_OF(DISCIPLINES)]);
        for (int step = 0; step < 100; step++) {
            for (uint32_t count = random_below(i % 5 ? 2 : 3); count; count--)
                let_any_come(false);
            meddle();
            make_moves();
            pass_time(random_below(40));
        }
        for (foresee(); life.count; pass_time(100000))
            make_moves();
        assert_int_equal(queue.lane_count, 0);
        freeze_count += life.freeze_count;
    }
    assert_true(freeze_count > 5000);
}

// Small ones keep coming, so that there is never a moment when all is free by itself.
static void a_large_demand_does_not_starve(void **state)
{
    (void)state;
    for (size_t i = 0; i < 100; i++) {
        begin_life(DISCIPLINES[i % FAIR_COUNT]);
        const int64_t all[KIND_COUNT] = {life.capacity[0], 4, 1, i % 3 ? 0 : 16, 2};
        const struct run *large = NULL;
        for (int step = 0; !large || large->state == QUEUE_WAITING; step++) {
            assert_true(life.now_ms < 10000);
            pass_time(step ? 100000 : 0);
            while (life.count < 16)
                let_any_come(true);
            if (step == 10)
                large = let_come(all, (struct queue_wish){.length_ms = 10});
            make_moves();
        }
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, end_queue)
    const struct CMUnitTest tests[] = {
        TEST(a_frozen_run_keeps_memory_and_named_resources),
        TEST(only_who_needs_other_things_goes_past),
        TEST(a_demand_beyond_the_capacity_takes_all_there_is),
        TEST(who_waits_for_cpu_freezes_only_what_has_some),
        TEST(adopted_runs_are_frozen_until_the_rest_fits),
        TEST(too_much_adopted_cpu_does_not_freeze_what_has_none),
        TEST(a_hurried_run_goes_first_and_is_not_frozen_again),
        TEST(another_discipline_orders_those_that_wait_anew),
        TEST(a_frozen_run_goes_on_however_many_wait_for_what_it_holds),
        TEST(a_run_that_outruns_its_length_is_thought_to_take_twice_as_long),
        TEST(srtf_sleeps_until_a_run_has_outrun_its_length_and_then_freezes_it),
        TEST(whatever_happens_nothing_is_given_twice_and_all_ends_as_foreseen),
        TEST(a_large_demand_does_not_starve),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
