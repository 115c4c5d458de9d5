// bench_queue.c - measures the memory and speed of the run queue when many runs are waiting.
//
//   bench_queue DISCIPLINE COUNT DEMANDS     COUNT runs wait for 8 slots, with DEMANDS distinct resource
//   demands
//
// Each cycle imitates a busy node: one run arrives, one ends and the next starts. Calls are timed
// individually, including one clock read, and medians are reported. `next` covers all scheduling decisions of
// a cycle, including the final empty one. `remove` removes a waiting run from a random position, the
// expensive case. Memory is as reported by malloc.
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "node/core/jobs/queue/start_forecast.h"

enum { SLOT_COUNT = 8, TURN_COUNT = 20000, FORECAST_COUNT = 9 };

static struct queue queue;
static uint64_t now_ms = 1, demand_count;
static uint64_t random_state = 88172645463325252u;

static uint64_t random_below(uint64_t bound)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return (random_state >> 11) % bound;
}

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static int compare(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

static double median_of(int64_t *ns, size_t count)
{
    qsort(ns, count, sizeof *ns, compare);
    return (double)ns[count / 2];
}

static size_t allocated_bytes(void)
{
    return mallinfo2().uordblks;
}

// Queues a new entry and stores it in `place`, which the entry points back to. Returns the time taken in ns.
static int64_t add(struct queue_entry **place)
{
    const struct resources_item memory = {RESOURCES_MEMORY, (1 + random_below(demand_count)) << 20};
    struct queue_params params = {.due_ms = (int64_t)now_ms, .length_ms = 1000 + random_below(60000)};
    params.priority = (uint8_t)random_below(101);
    int64_t begin_ns = now_ns();
    *place = queue_add(&queue, &params, &(struct resources){&memory, 1}, now_ms);
    int64_t took_ns = now_ns() - begin_ns;
    (*place)->owner = place;
    return took_ns;
}

static int64_t make_moves(void)
{
    struct queue_entry *entry;
    int64_t begin_ns = now_ns();
    while (queue_next(&queue, now_ms, &entry))
        continue;
    return now_ns() - begin_ns;
}

static int64_t replace(struct queue_entry **place, int64_t *ret_add_ns)
{
    int64_t begin_ns = now_ns();
    queue_remove(&queue, *place);
    int64_t took_ns = now_ns() - begin_ns;
    *ret_add_ns = add(place);
    return took_ns;
}

static double forecast_us(void)
{
    int64_t ns[FORECAST_COUNT];
    for (size_t i = 0; i < FORECAST_COUNT; i++) {
        struct forecast forecast;
        int64_t begin_ns = now_ns();
        forecast_init(&forecast, &queue, now_ms);
        forecast_deinit(&forecast);
        ns[i] = now_ns() - begin_ns;
    }
    return median_of(ns, FORECAST_COUNT) / 1000;
}

static void measure(size_t count)
{
    static int64_t add_ns[TURN_COUNT], next_ns[TURN_COUNT], remove_ns[TURN_COUNT];
    struct queue_entry **entries = base_alloc(count, sizeof *entries);
    size_t before_bytes = allocated_bytes();
    for (size_t i = 0; i < count; i++)
        add(&entries[i]);
    double bytes = (double)(allocated_bytes() - before_bytes) / (double)count;
    make_moves();
    for (size_t i = 0; i < TURN_COUNT; i++, now_ms++) {
        replace(queue.running[0]->owner, &add_ns[i]);
        next_ns[i] = make_moves();
        remove_ns[i] = replace(&entries[random_below(count)], &add_ns[i]);
        make_moves();
    }
    printf("{\"bytes_per_entry\": %.1f, \"add_ns\": %.0f, \"next_ns\": %.0f, \"remove_ns\": %.0f, "
           "\"forecast_us\": %.0f}\n",
           bytes, median_of(add_ns, TURN_COUNT), median_of(next_ns, TURN_COUNT),
           median_of(remove_ns, TURN_COUNT), forecast_us());
    free(entries);
}

int main(int argc, char **argv)
{
    static const struct resources_item CAPACITY[] = {{RESOURCES_SLOTS, SLOT_COUNT},
                                                     {RESOURCES_MEMORY, RESOURCES_MEMORY_BYTES_MAX}};
    struct discipline_choice choice;
    size_t count = argc == 4 ? strtoul(argv[2], NULL, 10) : 0;
    demand_count = count ? strtoul(argv[3], NULL, 10) : 0;
    if (!demand_count || discipline_parse(argv[1], &choice)) {
        fprintf(stderr, "usage: bench_queue DISCIPLINE COUNT DEMANDS\n");
        return 2;
    }
    queue_init(&queue, &(struct resources){CAPACITY, COUNT_OF(CAPACITY)});
    queue_set_discipline(&queue, &choice, now_ms);
    measure(count + SLOT_COUNT);
    queue_deinit(&queue);
    return 0;
}
