#include "node/cli/client/queues.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/queue_row.h"
#include "node/io/json/reply_json.h"
#include "proto/reason/reason.h"

static void copy_text(struct arena *arena, const char **text)
{
    *text = arena_text(arena, bytes_of_text(*text));
}

static void copy_resources(struct arena *arena, struct resources *resources)
{
    if (!resources->count)
        return;
    struct resources_item *items = arena_alloc(arena, resources->count, sizeof *items);
    resources->items = memcpy(items, resources->items, resources->count * sizeof *items);
}

static void add_node(struct queues *queues, const struct control_queue *queue)
{
    struct queues_node *node = APPEND(queues->nodes, queues->node_count, queues->node_capacity);
    *node = (struct queues_node){.queue = *queue, .first = queues->entry_count};
    copy_text(&queues->arena, &node->queue.node);
    copy_text(&queues->arena, &node->queue.discipline);
    copy_resources(&queues->arena, &node->queue.capacity);
    copy_resources(&queues->arena, &node->queue.used);
}

static void add_entry(struct queues *queues, const struct control_queue_entry *entry)
{
    struct queues_node *node = &queues->nodes[queues->node_count - 1];
    struct control_queue_entry *copy = APPEND(queues->entries, queues->entry_count, queues->entry_capacity);
    *copy = *entry;
    copy->node = node->queue.node;
    copy_text(&queues->arena, &copy->job);
    copy_text(&queues->arena, &copy->behind);
    copy_text(&queues->arena, &copy->waits_for);
    node->count++;
}

static int compare_nodes(const void *a, const void *b)
{
    const struct queues_node *left = a, *right = b;
    return strcmp(left->queue.node, right->queue.node);
}

bool queues_fetch(struct client *client, const struct control_request *request, struct queues *queues)
{
    struct control_reply reply;
    queues->arena.ceiling = SIZE_MAX;
    client_send(client, request);
    while (client_next(client, CONTROL_REPLY_END, &reply)) {
        if (reply.kind == CONTROL_REPLY_QUEUE)
            add_node(queues, &reply.is.queue);
        else if (reply.kind == CONTROL_REPLY_QUEUE_ENTRY && queues->node_count)
            add_entry(queues, &reply.is.queue_entry);
    }
    if (queues->node_count)
        qsort(queues->nodes, queues->node_count, sizeof *queues->nodes, compare_nodes);
    return client_has_answer(client);
}

void queues_deinit(struct queues *queues)
{
    free(queues->nodes);
    free(queues->entries);
    arena_deinit(&queues->arena);
    *queues = (struct queues){0};
}

static bool is_among(const char *name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

void queues_fetch_extra(const struct client *origin, const char *job, const char *const *nodes,
                        size_t node_count, struct queues *queues)
{
    const char *names[CONTROL_NAME_COUNT_MAX];
    struct control_request request = {
        .kind = CONTROL_QUEUE, .job = job, .names = names, .limit = QUEUES_LIMIT_MAX};
    struct control_reply reply;
    struct client client;
    queues->arena.ceiling = SIZE_MAX;
    if (client_open_again(origin, &client)) {
        client_send(&client, &(struct control_request){.kind = CONTROL_MEMBERS});
        while (client_next(&client, CONTROL_REPLY_MEMBER, &reply)) {
            const char *name = reply.is.member.name;
            if (reply.is.member.state == CONTROL_ALIVE && request.name_count < COUNT_OF(names) &&
                (!nodes || is_among(name, nodes, node_count)) &&
                !is_among(name, origin->end.unreachable, origin->end.unreachable_count))
                names[request.name_count++] = arena_text(&queues->arena, bytes_of_text(name));
        }
    }
    if (request.name_count)
        (void)queues_fetch(&client, &request, queues);
    client_close(&client);
}

bool queues_notice_obstacle(const struct client *origin, const char *job)
{
    CLEANUP(queues_deinit) struct queues queues = {0};
    queues_fetch_extra(origin, job, NULL, 0, &queues);
    for (size_t i = 0; i < queues.entry_count; i++) {
        const struct control_queue_entry *entry = &queues.entries[i];
        if (reason_code(entry->waits_for) != REASON_WAITS_FOR_REPAIR)
            continue;
        print_notice("%s waits for %s", queue_row_name(entry).text, reason_text(entry->waits_for).text);
        return true;
    }
    return false;
}

const struct queues_node *queues_find_node(const struct queues *queues, const char *name)
{
    const struct queues_node key = {.queue.node = name};
    return queues->node_count ? bsearch(&key, queues->nodes, queues->node_count, sizeof key, compare_nodes)
                              : NULL;
}

const struct control_queue_entry *queues_find_run(const struct queues *queues, const char *name,
                                                  const struct run_id *run)
{
    const struct queues_node *node = queues_find_node(queues, name);
    for (size_t i = 0; node && i < node->count; i++)
        if (run_id_equal(&queues->entries[node->first + i].run, run))
            return &queues->entries[node->first + i];
    return NULL;
}

uint64_t queues_count_more(const struct queues_node *node)
{
    uint64_t count = (uint64_t)node->queue.running + node->queue.frozen + node->queue.waiting;
    return count > node->count ? count - node->count : 0;
}

static json_t *node_document(const struct queues *queues, const struct queues_node *node)
{
    struct control_reply reply = {.kind = CONTROL_REPLY_QUEUE, .is.queue = node->queue};
    json_t *object = reply_json(&reply, NULL);
    reply.kind = CONTROL_REPLY_QUEUE_ENTRY;
    for (size_t i = 0; i < node->count; i++) {
        reply.is.queue_entry = queues->entries[node->first + i];
        reply_json_nest(object, CONTROL_REPLY_QUEUE, &reply, NULL);
    }
    return object;
}

json_t *queues_document(const struct queues *queues, const struct control_reply *end)
{
    json_t *items = json_array();
    for (size_t i = 0; i < queues->node_count; i++)
        json_array_append_new(items, node_document(queues, &queues->nodes[i]));
    return result_list(items, end->exit_status == COMMAND_DONE && !end->unasked_count, end);
}
