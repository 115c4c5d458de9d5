#include "tests/unit/support/support_queue.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct resources read_list(const char *text, struct resources_item items[RESOURCES_COUNT_MAX])
{
    struct resources list = {items, 0};
    char name[16], amount[16];
    for (int size; sscanf(text, " %15[^=]=%15s%n", name, amount, &size) == 2; text += size)
        assert_null(resources_parse(name, amount, &items[list.count++]));
    assert_string_equal(text, "");
    return list;
}

void support_queue_choose(struct queue *queue, const char *discipline, uint64_t now_ms)
{
    struct discipline_choice choice;
    assert_null(discipline_parse(discipline, &choice));
    queue_set_discipline(queue, &choice, now_ms);
}

void support_queue_init(struct queue *queue, const char *capacity, const char *discipline)
{
    struct resources_item items[RESOURCES_COUNT_MAX];
    const struct resources list = read_list(capacity, items);
    queue_init(queue, &list);
    support_queue_choose(queue, discipline, 0);
}

struct queue_entry *support_queue_add(struct queue *queue, const char *demand, struct queue_params params,
                                      uint64_t now_ms)
{
    struct resources_item items[RESOURCES_COUNT_MAX];
    const struct resources list = read_list(demand, items);
    params.due_ms = (int64_t)now_ms;
    params.priority = params.priority ? params.priority : 50;
    return queue_add(queue, &params, &list, now_ms);
}

size_t support_queue_settle(struct queue *queue, uint64_t now_ms)
{
    size_t count = 0;
    for (struct queue_entry *entry; queue_next(queue, now_ms, &entry); count++)
        assert_true(count < 10000);
    assert_true(queue->next_move_ms > now_ms);
    return count;
}
