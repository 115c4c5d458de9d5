#include "node/cli/jobfile/job_yaml_export.h"

#include <string.h>

#include "node/calendar/due_times.h"
#include "node/cli/jobfile/job_keys.h"
#include "node/cli/jobfile/job_trigger_syntax.h"
#include "node/cli/jobfile/yaml_writer.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "proto/record/hidden_fields.h"

static void print_row(struct buffer *out, const struct job_key *row, const void *record, bool prints_zero)
{
    if (row->print)
        row->print(out, record);
    else if (!(row->flags & JOB_KEY_INPUT_ONLY))
        job_field_print(out, row->field, row->option.argument, record, prints_zero);
}

// Appends the value of `key` in `record` as YAML: a scalar, a map like {a: 1, b: 2}, or nothing if the key is
// unset.
static void print_record(struct buffer *out, const struct job_key *key, const void *record)
{
    // `nested` collects the subkeys, like ", a: 1, b: 2"
    CLEANUP(buffer_deinit) struct buffer nested = {0}, value = {0};
    bool is_map = key->subkey && !(key->flags & JOB_KEY_SHORT);
    for (const struct job_key *row = key + 1, *end = job_keys_next(key); row < end; row++) {
        value.size = 0;
        print_row(&value, row, record, row->flags & JOB_KEY_PRINTS_DEFAULT);
        if (!value.size)
            continue;
        buffer_add_format(&nested, ", %s: %.*s", row->subkey, (int)value.size, (const char *)value.data);
        is_map |= !(row->flags & JOB_KEY_STORES_DEFAULT) ||
                  !bytes_equal(buffer_view(&value), bytes_of_text(row->option.default_text));
    }
    value.size = 0;
    print_row(&value, key, record, nested.size > 0);
    if (!is_map)
        buffer_add(out, value.data, value.size);
    else if (!key->subkey)
        // NOLINTNEXTLINE(*NullPointerArithm): such a map has a nested key
        buffer_add_format(out, "{%.*s}", (int)nested.size - 2, (const char *)nested.data + 2);
    else if (value.size)
        buffer_add_format(out, "{%s: %.*s%.*s}", key->subkey, (int)value.size, (const char *)value.data,
                          (int)nested.size, nested.size ? (const char *)nested.data : "");
}

// Appends all of the job's triggers that are written with `key` (such as `cron`), as a list if there are
// several.
static void print_triggers(struct buffer *out, const struct job_key *key, const struct definition *definition)
{
    if (definition_is_service(definition) != (strcmp(key->name, "restart") == 0))
        return; // `restart` and `every` share a kind of trigger
    size_t count = key->flags & JOB_KEY_INPUT_ONLY ? 0 : due_count_kind(definition, key->trigger);
    bool is_list = count > 1 || (count && key->field->kind == JOB_FIELD_INSTANTS);
    for (size_t i = 0, printed = 0; printed < count; i++) {
        if (definition->triggers[i].kind != key->trigger)
            continue;
        buffer_add_text(out, printed++ ? ", " : is_list ? "[" : "");
        print_record(out, key, &definition->triggers[i]);
    }
    buffer_add_text(out, is_list ? "]" : "");
}

bool job_yaml_can_print(const struct definition *definition)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition signed_ = *definition, again;
    signed_.incarnation = signed_.version = 1;
    signed_.selection_count = 0;
    definition_encode(&signed_, &body);
    return body.size < LIMIT_DEFINITION_SIZE_MAX - 1024 &&
           definition_decode(buffer_view(&body), &arena, &again) == 0;
}

// Job files cannot set a webhook (validate/job_webhook.h), but an operator who signs the job must see it.
static void print_webhook(const struct definition *definition, struct buffer *out)
{
    const struct definition_webhook *webhook = &definition->webhook;
    if (!webhook->gateways)
        return;
    buffer_add_text(out, "    # webhook on ");
    yaml_writer_comment(out, webhook->gateways);
    buffer_add_format(out, ", port %u; set by `katydid hook`, not by this file\n", webhook->port);
    if (definition->webhook_position && definition_webhook_trigger(definition))
        buffer_add_format(out, "    # the webhook fires trigger %td, as before an edit\n",
                          definition_webhook_trigger(definition) - definition->triggers + 1);
    if (!webhook->former_gateways)
        return;
    buffer_add_text(out, "    # also trusts its former gateways (name@end in Unix ms): ");
    yaml_writer_comment(out, webhook->former_gateways);
    buffer_add_text(out, "\n");
}

void job_yaml_print(const struct definition *definition, const char *name, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    buffer_add_text(out, "  ");
    yaml_writer_value(out, name);
    buffer_add_text(out, ":\n");
    print_webhook(definition, out);
    if (definition->is_upgrade)
        buffer_add_text(out, "    # an upgrade, which runs as the agent's user\n");
    if (definition->binary_input.size)
        buffer_add_format(out, "    # stdin: %zu bytes of binary data\n", definition->binary_input.size);
    for (const struct job_key *key = job_keys; key->name; key = job_keys_next(key)) {
        value.size = 0;
        if (key->trigger)
            print_triggers(&value, key, definition);
        else if (definition->stages.kind && strcmp(key->name, "rolling") == 0)
            print_record(&value, key, &(struct definition){.fanout = definition->stages});
        else
            print_record(&value, key, definition);
        if (value.size)
            buffer_add_format(out, "    %s:%s%.*s\n", key->name, value.data[0] == '\n' ? "" : " ",
                              (int)value.size, (const char *)value.data);
    }
}

// Returns true if katydid chose the anchor of `wanted` for this version of the job.
static bool has_chosen(const struct definition *definition, const struct definition_trigger *wanted)
{
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (trigger->kind == DEFINITION_EVERY && trigger->anchor_ms == wanted->anchor_ms &&
            trigger->period_ms == wanted->period_ms)
            return job_trigger_has_chosen_anchor(definition, trigger);
    }
    return false;
}

void job_yaml_print_beside(const struct definition *definition, const struct definition *other,
                           const char *name, struct buffer *out)
{
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX];
    struct definition brief = *definition;
    brief.triggers = triggers;
    for (size_t i = 0; i < definition->trigger_count; i++) {
        triggers[i] = definition->triggers[i];
        // If the job has a limit on its number of runs, always print the time from which its intervals count
        // (the anchor), because that time determines which runs count toward the limit.
        if (triggers[i].kind == DEFINITION_EVERY && !definition->due_count && !other->due_count &&
            (has_chosen(definition, &triggers[i]) || has_chosen(other, &triggers[i])))
            triggers[i].anchor_ms = JOB_TRIGGER_NO_ANCHOR;
    }
    job_yaml_print(&brief, name, out);
}

void job_yaml_print_brief(const struct definition *definition, const char *name, struct buffer *out)
{
    job_yaml_print_beside(definition, definition, name, out);
}

static void print_setting(struct buffer *out, const char *name, const char *value)
{
    if (!value || !value[0])
        return;
    buffer_add_format(out, "    # webhook %s: ", name);
    yaml_writer_comment(out, value);
    buffer_add_text(out, "\n");
}

static void print_review_comments(const struct definition *definition, struct buffer *out)
{
    const struct definition_webhook *webhook = &definition->webhook;
    const char *need = definition_find_unmet_need(definition);
    if (need) {
        buffer_add_text(out, "    # needs a feature that this version lacks: ");
        yaml_writer_comment(out, need);
        buffer_add_text(out, "\n");
    }
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (trigger->kind == DEFINITION_EVENT && trigger->where.count &&
            trigger->from != DEFINITION_FROM_NODES)
            buffer_add_format(out, "    # trigger %zu also has from: %s\n", i + 1,
                              definition_from_names[trigger->from]);
    }
    if (definition_seals_files(definition))
        buffer_add_text(out, "    # its files are sealed\n");
    if (!webhook->gateways)
        return;
    print_setting(out, "token hash", print_hex(&webhook->token, 16).text);
    print_setting(out, "signed with secret", webhook->secret);
    print_setting(out, "filters", webhook->filters);
    print_setting(out, "fields", webhook->drops_body ? "none" : webhook->fields);
    print_setting(out, "id", webhook->id);
    print_setting(out, "address", webhook->is_loopback ? "127.0.0.1" : NULL);
    print_setting(out, "methods", webhook->allows_get ? "GET, POST" : NULL);
}

// Prints what a review shows, and the bookkeeping and defaults that it leaves out on purpose.
static void print_accounted(const struct definition *job, struct buffer *out)
{
    job_yaml_print(job, job->name, out);
    print_review_comments(job, out);
    buffer_add_format(out, "%zu %d %d %d %d %d %d %d", job->need_count, job->files.needs_trees,
                      job->webhook.reads_query, job->fanout.batch_count == 1, job->stages.batch_count == 1,
                      job->batch.submission != 0, job->batch.submitted_ms != 0, job->batch.round != 0);
}

static void print_hidden(const struct definition *definition, size_t *searched_bytes, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer lines = {0};
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    const bool is_complete = hidden_fields_list(definition, print_accounted, searched_bytes, &lines);
    buffer_add_u8(&lines, 0);
    for (const char *rest = (const char *)lines.data; *rest;)
        buffer_add_format(out, "    # also in the record:%s\n", arena_text_next_line(&arena, &rest));
    if (is_complete)
        return;
    const struct hash content = definition_content(definition);
    buffer_add_format(out, "    # may hold further settings, but could not be searched for them; hash %s\n",
                      print_hex(&content, 8).text);
}

void job_yaml_print_for_review(const struct definition *definition, const char *name, size_t *searched_bytes,
                               struct buffer *out)
{
    job_yaml_print_brief(definition, name, out);
    print_review_comments(definition, out);
    print_hidden(definition, searched_bytes, out);
}

void job_yaml_print_file_changes(const struct definition *definition, struct buffer *out)
{
    if (!definition->files.changes)
        return;
    buffer_add_text(out, "    # files: ");
    yaml_writer_comment(out, definition->files.changes);
    buffer_add_text(out, "\n");
}

bool job_yaml_is_same(const struct definition *a, const struct definition *b)
{
    CLEANUP(buffer_deinit) struct buffer first = {0}, second = {0};
    job_yaml_print_beside(a, b, a->name, &first);
    job_yaml_print_beside(b, a, b->name, &second);
    return bytes_equal(buffer_view(&first), buffer_view(&second));
}
