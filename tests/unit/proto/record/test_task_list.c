// test_task_list.c - tests which task lists the decoder of definitions accepts.
#include "proto/record/definition.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

// Returns true if a chunk decodes that lists `count` copies of the task, and fans out to the most tasks
// possible.
static bool decodes_as(const char *name, struct task_list_item task, size_t count)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct task_list_item items[SPREAD_COUNT_MAX];
    struct definition chunk = {
        .namespace_name = "main",
        .incarnation = 1,
        .version = 1,
        .zone = "UTC",
        .user = "nobody",
        .shell = "true",
        .fanout = {.kind = SPREAD_TASKS, .count = SPREAD_COUNT_MAX},
        .batch = {.name = "sim", .total_count = SPREAD_COUNT_MAX, .items = items, .count = count}};
    snprintf(chunk.name, sizeof chunk.name, "%s", name);
    task.number = 1;
    for (size_t i = 0; i < count; i++)
        items[i] = task;
    definition_encode(&chunk, &body);
    return definition_decode(buffer_view(&body), &arena, &chunk) == 0;
}

static bool decodes(struct task_list_item task, size_t count)
{
    return decodes_as("sim.01234567.tmp500000", task, count);
}

static void permanent_job_has_no_tasks(void **state)
{
    (void)state;
    assert_false(decodes_as("sim", (struct task_list_item){0}, SPREAD_COUNT_MAX));
}

static bool accepts_arguments(const char *data, size_t size)
{
    return decodes((struct task_list_item){.arguments = bytes_of(data, size)}, SPREAD_COUNT_MAX);
}

static void priority_and_count_are_bound_by_the_definition(void **state)
{
    (void)state;
    assert_true(decodes((struct task_list_item){.priority = DEFINITION_PRIORITY_DEFAULT}, SPREAD_COUNT_MAX));
    assert_false(
        decodes((struct task_list_item){.priority = DEFINITION_PRIORITY_DEFAULT + 1}, SPREAD_COUNT_MAX));
    assert_false(decodes((struct task_list_item){0}, SPREAD_COUNT_MAX - 1));
}

static void arguments_are_terminated_text_of_limited_number(void **state)
{
    (void)state;
    static const char empty[TASK_LIST_ARGUMENT_COUNT_MAX + 1] = "";
    for (size_t count = 0; count <= sizeof empty; count++)
        assert_int_equal(accepts_arguments(empty, count), count < sizeof empty);
    assert_true(accepts_arguments("a\0b", 4));
    assert_false(accepts_arguments("a\0b", 3));
    assert_false(accepts_arguments("\xff", 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(permanent_job_has_no_tasks),
        cmocka_unit_test(priority_and_count_are_bound_by_the_definition),
        cmocka_unit_test(arguments_are_terminated_text_of_limited_number),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
