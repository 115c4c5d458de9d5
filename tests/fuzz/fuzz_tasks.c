// fuzz_tasks.c - reads the input as the file of `submit --tasks` and of `submit --each-line`. Every task that
// the command accepts must fit into a definition that nodes accept.
#include "node/cli/commands/batches/task_input.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"
#include "tests/unit/support/support_records.h"

static void check_task(const struct input_task *task, size_t count)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct definition chunk = support_definition("b.01234567.tmp500000"), decoded;
    chunk.trigger_count = 0;
    chunk.priority = task->item.priority + 1;
    chunk.demand = task->demand;
    chunk.fanout = (struct spread){.kind = SPREAD_TASKS, .count = 1};
    chunk.batch =
        (struct task_list){.name = "b", .total_count = (uint32_t)count, .items = &task->item, .count = 1};
    definition_encode(&chunk, &body);
    const int outcome = definition_decode(buffer_view(&body), &arena, &decoded);
    assert(outcome == 0 && bytes_equal(decoded.batch.items[0].arguments, task->item.arguments));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct command_option OPTIONS[] = {{.name = "tasks"}, {.name = "each-line"}};
    static const struct resources_item DEMAND = {.name = "gpu", .amount = 1};
    static const struct definition DEFAULTS = {.demand = {&DEMAND, 1}};
    scratch_reset();
    const char *path = scratch_write("tasks", bytes_of(data, size));
    for (size_t i = 0; i < COUNT_OF(OPTIONS); i++) {
        CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
        const struct command_line line = {.values = &(struct command_value){&OPTIONS[i], path},
                                          .value_count = 1};
        struct input_tasks tasks = {0};
        const int status = task_input_read(&line, &DEFAULTS, &arena, &tasks);
        assert((status == COMMAND_DONE) == (tasks.count > 0));
        for (size_t k = 0; k < tasks.count; k++)
            check_task(&tasks.items[k], tasks.count);
    }
    return 0;
}
