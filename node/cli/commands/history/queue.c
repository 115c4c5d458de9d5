// the `queue` command: shows the running and waiting jobs on each node. With --set, changes the fleet's queue
// discipline.
#include <stdio.h>

#include "node/cli/client/queues.h"
#include "node/cli/client/session.h"
#include "node/cli/commands.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/options/option.h"
#include "node/cli/output/queue_row.h"
#include "node/cli/output/table_grid.h"
#include "node/core/jobs/queue/discipline_setting.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

static void print_head(const struct control_queue *queue)
{
    if (queue->is_offline) {
        print_line("%s: offline; %u waiting", queue->node, queue->waiting);
        return;
    }
    CLEANUP(buffer_deinit) struct buffer used = {0};
    queue_row_print_used(queue, &used);
    print_line("%s: %s (%s); %s; %u running, %s%u waiting", queue->node, queue->discipline,
               queue->is_own ? "its own" : "the fleet's", (const char *)used.data, queue->running,
               queue->frozen ? print_format("%u frozen, ", queue->frozen).text : "", queue->waiting);
}

static void add_entry(struct grid *grid, const struct control_queue_entry *entry, int64_t now_ms)
{
    grid_add_format(grid, "  %s", queue_row_name(entry).text);
    grid_add_colour(grid, queue_row_state(entry), queue_row_colour(entry));
    grid_add_format(grid, "%u", entry->priority);
    grid_add(grid, queue_row_span(entry->waited_ms).text);
    grid_add(grid, queue_row_length(entry).text);
    grid_add(grid, queue_row_start(entry, now_ms).text);
    grid_add(grid, queue_row_end(entry, now_ms).text);
    grid_add(grid, queue_row_behind(entry).text);
}

static void print_node(const struct queues *queues, const struct queues_node *node, int64_t now_ms)
{
    static const char *const HEADINGS[] = {"  JOB",   "STATE", ">?PRIORITY", ">WAITED",
                                           "?LENGTH", "START", "END",        "BEHIND"};
    CLEANUP(grid_deinit) struct grid grid = {0};
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (size_t i = 0; i < node->count; i++)
        add_entry(&grid, &queues->entries[node->first + i], now_ms);
    print_head(&node->queue);
    grid_print_or(&grid, NULL);
    if (queues_count_more(node))
        print_line("  and %llu more", (unsigned long long)queues_count_more(node));
    const char *shown = "";
    for (size_t i = 0; i < node->count; i++) {
        const struct control_queue_entry *entry = &queues->entries[node->first + i];
        if (reason_code(entry->waits_for) != REASON_WAITS_FOR_REPAIR || strcmp(shown, entry->waits_for) == 0)
            continue;
        shown = entry->waits_for;
        print_line("  %s waits for %s", queue_row_name(entry).text, reason_text(shown).text);
    }
}

static void print_screen(const struct queues *queues)
{
    int64_t now_ms = clock_wall_ms();
    bool has_guess = false;
    for (size_t i = 0; i < queues->node_count; i++) {
        if (i && (queues->nodes[i - 1].count || queues->nodes[i].count))
            printf("\n");
        print_node(queues, &queues->nodes[i], now_ms);
    }
    for (size_t i = 0; i < queues->entry_count; i++)
        has_guess |=
            queues->entries[i].is_guess && (queues->entries[i].start_ms || queues->entries[i].end_ms);
    if (has_guess)
        printf("\n~ marks a guess: the job's duration is neither configured nor measured yet\n");
}

static int show(const struct command_line *line)
{
    const char *names[CONTROL_NAME_COUNT_MAX];
    struct control_request request = {.kind = CONTROL_QUEUE, .names = names, .tasks = true};
    CLEANUP(client_close) struct client client = {0};
    CLEANUP(queues_deinit) struct queues queues = {0};
    while (request.name_count < COUNT_OF(names) &&
           (names[request.name_count] = command_line_find_nth(line, "node", request.name_count))) {
        if (!name_is_valid(bytes_of_text(names[request.name_count++])))
            return print_usage("--node `%.80s` is not a valid node name; `katydid members` lists the nodes",
                               names[request.name_count - 1]);
    }
    RETURN_IF_ERROR(option_count(line, "limit", QUEUES_LIMIT_MAX, &request.limit));
    RETURN_IF_ERROR(client_open(line, &client));
    if (queues_fetch(&client, &request, &queues))
        RESULT_SHOW(queues_document(&queues, &client.end), print_screen(&queues));
    return client_end(&client);
}

static int set(const struct command_line *line, const char *discipline)
{
    struct discipline_choice choice;
    const char *error = discipline_parse(discipline, &choice);
    if (command_line_has(line, "node") || command_line_has(line, "limit"))
        return print_usage("--set applies to the whole fleet and cannot be combined with --node or --limit; "
                           "for one node use `katydid agent --queue`");
    if (error)
        return print_usage("--set %.80s: %s", discipline, error);
    RETURN_IF_ERROR(key_put_setting(line, DISCIPLINE_SETTING, discipline));
    RESULT_SHOW(
        json_pack("{s:o}", "discipline", document_text(discipline)),
        print_line("the fleet's queue discipline is now %s; a node started with --queue keeps its own",
                   discipline));
    return COMMAND_DONE;
}

int commands_queue(const struct command_line *line)
{
    const char *discipline = command_line_find(line, "set");
    if (!discipline && command_line_has(line, "root"))
        return print_usage("--root requires --set");
    return discipline ? set(line, discipline) : show(line);
}
