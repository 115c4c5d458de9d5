#include "proto/record/task_list.h"

#include <string.h>

#include "proto/codec/protobuf_codec.h"

static void check_item(struct codec *codec, void *out)
{
    struct bytes rest = ((const struct task_list_item *)out)->arguments;
    for (size_t count = 0; rest.size && count < TASK_LIST_ARGUMENT_COUNT_MAX; count++) {
        const uint8_t *end = memchr(rest.data, 0, rest.size);
        const size_t size = end ? (size_t)(end - rest.data) : 0;
        if (!end || !name_is_text(bytes_of(rest.data, size), size))
            break;
        rest = bytes_of(end + 1, rest.size - size - 1);
    }
    codec_check(codec, !rest.size);
}

static const struct codec_field FIELDS[] = {
    CODEC_NUMBER(1, struct task_list_item, number, 1, INT32_MAX),
    CODEC_NUMBER(2, struct task_list_item, priority, 0, 100),
    CODEC_SPAN(3, struct task_list_item, length_ms),
    CODEC_BYTES(4, struct task_list_item, arguments, TASK_LIST_ARGUMENTS_SIZE_MAX),
};
const struct codec_record task_list_item_record = {CODEC_ROWS(FIELDS, struct task_list_item),
                                                   .read = check_item};

bool task_list_is_valid(const struct task_list *list, const struct spread *fanout, uint32_t priority)
{
    if (fanout->kind != SPREAD_TASKS)
        return !list->count && !list->name[0];
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].priority > priority)
            return false;
    return list->name[0] && list->count == fanout->count && list->count <= list->total_count;
}

const struct task_list_item *task_list_find(const struct task_list *list, struct spread_task place)
{
    const bool is_listed = place.count == list->count && place.number && place.number <= list->count;
    return is_listed ? &list->items[place.number - 1] : NULL;
}

size_t task_list_split(const struct task_list_item *task, const char *out[TASK_LIST_ARGUMENT_COUNT_MAX])
{
    size_t count = 0;
    for (size_t at = 0; at < task->arguments.size; count++) {
        out[count] = (const char *)task->arguments.data + at;
        at += strlen(out[count]) + 1;
    }
    return count;
}
