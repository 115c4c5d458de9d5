#include "node/cli/commands/history/why_values.h"

#include "node/cli/client/result_fields.h"
#include "node/cli/client/upstream_runs.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/task_rows.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/parameters.h"
#include "proto/record/step_values.h"

#include <string.h>

enum { TASK_COUNT_MAX = 16 };   // tasks whose values are shown; each costs a query
enum { READ_COUNT_MAX = 8192 }; // tasks that those queries may read in all; each reads the whole run

struct search {
    struct client *client;
    const struct definition *definition;
    struct arena arena;
    json_t *inputs, *outputs;
};

static void add_entry(json_t *list, const char *name, struct bytes value, const struct control_run *row,
                      const char *from)
{
    AUTO_FREE char *text = print_new("%.*s", (int)value.size, (const char *)value.data);
    json_array_append_new(list, json_pack("{s:o, s:o, s:o, s:o}", "name", document_text(name), "value",
                                          document_text(text), "node",
                                          document_text_or_null(row->is_task ? row->node : ""), "from",
                                          document_text_or_null(from)));
}

static void add_outputs(struct search *search, const struct control_run *row)
{
    const struct result_query query = {row->job, row->due_ms, .run = &row->run};
    const struct bytes values = result_fetch_field(search->client, &query, &search->arena);
    const char *line = values.size ? arena_text(&search->arena, values) : "";
    for (; *line; line += strcspn(line, "\n"), line += *line != 0) {
        const char *key = arena_text_format(&search->arena, "%.*s", (int)strcspn(line, "=\n"), line);
        struct bytes value;
        // Only the last line for a key counts
        if (key[0] && values_find(bytes_of_text(line), key, &value) &&
            value.data == (const uint8_t *)line + strlen(key) + 1)
            add_entry(search->outputs, key, value, row, "");
    }
}

static void add_inputs_from(struct search *search, const struct control_run *row,
                            const struct upstream_run *upstream)
{
    const struct result_query query = {upstream->job, upstream->listed_ms, .run = &upstream->run};
    const struct bytes values = result_fetch_field(search->client, &query, &search->arena);
    for (size_t i = 0; i < search->definition->input_count; i++) {
        const struct definition_input *input = &search->definition->inputs[i];
        struct bytes value;
        if (strcmp(input->job, upstream->job) == 0 && values_find(values, input->key, &value))
            add_entry(search->inputs, input->variable, value, row,
                      arena_text_format(&search->arena, "%s.%s", name_short_job(input->job), input->key));
    }
}

// A retry without a round has the root of the run that it repeats, but not its trigger, so every trigger is
// tried.
static void add_inputs(struct search *search, const struct control_run *row)
{
    const struct definition *definition = search->definition;
    const bool is_retry = control_run_is_retry(row);
    for (size_t i = 0; definition && definition->input_count && i < definition->trigger_count; i++) {
        const struct upstream_runs_query query = {definition, i, &row->root, row->due_ms,
                                                  row->is_per_node ? row->node : NULL};
        struct upstream_runs upstream;
        if (definition->triggers[i].kind != DEFINITION_AFTER ||
            !(is_retry || (row->trigger == trigger_id_at(definition, i).number && row->trigger_text[0])))
            continue;
        upstream_runs_find(search->client, &query, &upstream);
        if (!upstream.is_complete)
            continue;
        for (size_t k = 0; k < upstream.count; k++)
            add_inputs_from(search, row, &upstream.items[k]);
        return;
    }
}

static void add_parameters(struct search *search, const struct control_run *row, json_t *list)
{
    struct parameter_set set;
    if (!result_fetch_parameters(search->client, row, &search->arena, &set) ||
        parameters_is_redacted(set.envelope.raw))
        return;
    for (size_t i = 0; i < set.count; i++) {
        const size_t size = strcspn(set.values[i], "=");
        add_entry(list, arena_text(&search->arena, bytes_of(set.values[i], size)),
                  bytes_of_text(set.values[i] + size + 1), row, "");
    }
}

void why_values_add(struct client *client, const struct definition *definition, const struct run_id *run,
                    json_t *document)
{
    CLEANUP(task_rows_deinit) struct task_rows rows = {0};
    struct search search = {client, definition, {.ceiling = SIZE_MAX}, json_array(), json_array()};
    struct control_reply reply;
    json_object_set_new(document, "params", json_array());
    json_object_set_new(document, "inputs", search.inputs);
    json_object_set_new(document, "outputs", search.outputs);
    if (!run)
        return;
    const struct print_text id = print_hex(run, RUN_ID_SIZE);
    client_send(client, &(struct control_request){.kind = CONTROL_RUNS, .run = id.text, .limit = 1});
    while (client_next(client, CONTROL_REPLY_RUN, &reply))
        task_rows_add(&rows, &reply.is.run);
    if (rows.count)
        add_parameters(&search, rows.rows, json_object_get(document, "params"));
    const size_t shown = MIN_OF(1 + READ_COUNT_MAX / (rows.count + 1), (size_t)TASK_COUNT_MAX);
    const size_t count = MIN_OF(rows.count, shown + 1); // the run and its tasks
    for (size_t i = 0; i < count; i++) {
        const struct control_run *row = &rows.rows[i];
        if (row->is_per_node ? !row->task_count : !row->is_task)
            add_inputs(&search, row);
        if (row->has_run && !row->task_count && row->status != LEDGER_OPEN)
            add_outputs(&search, row);
    }
    if (count < rows.count && json_array_size(search.inputs) + json_array_size(search.outputs))
        print_notice("inputs and outputs are shown only for the first %s", print_count(shown, "task").text);
    arena_deinit(&search.arena);
}

static void print_list(const json_t *list, const char *what)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *entry = json_array_get(list, i);
        const char *node = result_text(entry, "node"), *from = result_text(entry, "from");
        print_line("%s%s%s%s%s: %s=%s", what, node ? " on " : "", node ? node : "", from ? " from " : "",
                   from ? from : "", result_text(entry, "name"), result_text(entry, "value"));
    }
}

void why_values_print(const json_t *document)
{
    print_list(json_object_get(document, "params"), "parameter");
    print_list(json_object_get(document, "inputs"), "input");
    print_list(json_object_get(document, "outputs"), "output");
}
