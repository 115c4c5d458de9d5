#include "node/cli/commands/audit/change_text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/calendar/text/job_text.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/files/copy_step.h"
#include "node/cli/jobfile/diff.h"
#include "node/cli/jobfile/job_change.h"
#include "node/cli/jobfile/job_trigger_syntax.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/jobfile/yaml_writer.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/notify/channel_definition.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/local_time.h"
#include "node/ledger/service_digest.h"
#include "node/os/clock.h"
#include "node/runner/exec/spawn.h"
#include "proto/base/sorted_array.h"
#include "proto/base/text.h"
#include "proto/record/node_selection.h"
#include "proto/record/parameters.h"
#include "proto/record/secret_record.h"
#include "proto/record/transient_job.h"

// The records in this file have been decoded before, by audit_entry_read().
#define DECODE(kind, change, name)                                                                           \
    CLEANUP(arena_deinit) struct arena name##_arena = {0};                                                   \
    struct kind name = {0};                                                                                  \
    (void)!kind##_decode((change)->entry.envelope.body, &name##_arena, &(name))
// Adds words to the detail.
#define SAY(out, ...)                                                                                        \
    (buffer_add(&(out)->detail, " ", (out)->detail.size > 0), buffer_add_format(&(out)->detail, __VA_ARGS__))

void change_text_deinit(struct change_text *text)
{
    buffer_deinit(&text->detail);
    free(text->diff);
}

static struct print_text time_of(int64_t at_ms)
{
    return local_time_short(zone_file_local().zone, at_ms, clock_wall_ms());
}

static void say_words(struct change_text *out, const char *lead, const char *const *words, size_t count)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    for (size_t i = 0; i < count; i++)
        SAY(out, "%s%s", i ? "" : lead, arena_text_quote(&arena, words[i]));
}

static void say_labels(struct change_text *out, const char *lead, const struct labels *labels)
{
    for (size_t i = 0; i < labels->count; i++)
        SAY(out, "%s%s=%s", i ? "" : lead, labels->items[i].key, labels->items[i].value);
}

static void say_nodes(struct change_text *out, struct session *session, const struct node_id *nodes,
                      size_t count)
{
    if (count)
        (void)!nodes_load(session);
    for (size_t i = 0; i < count; i++) {
        const struct directory_node *node = directory_find(&session->directory, &nodes[i]);
        SAY(out, "%s%s", i ? "" : "on ", node ? node->name : print_hex(&nodes[i], 4).text);
    }
}

// --- jobs ---

static void say_command(struct change_text *out, const struct definition *job)
{
    const bool is_copy = !job->shell && !job->script && job->argument_count > 3 &&
                         strcmp(job->argv[0], SPAWN_OWN_PROGRAM) == 0 &&
                         strcmp(job->argv[1], COPY_STEP_ARGUMENT) == 0;
    const bool is_download = is_copy && strcmp(job->argv[2], "put") != 0;
    const bool has_time = is_copy && job->argument_count > 4 &&
                          text_starts_with(job->argv[job->argument_count - 1], COPY_STEP_ISSUED);
    if (job->not_before_ms)
        SAY(out, "not before %s", time_of(job->not_before_ms).text);
    if (job->batch.count)
        SAY(out, "%s", print_count(job->batch.total_count, "task").text);
    if (job->node[0])
        SAY(out, "on %s", job->node);
    say_labels(out, "where ", &job->where);
    say_words(out, "on ", job->selectors, job->selector_count);
    say_words(out, "not on ", job->not_nodes, job->not_node_count);
    say_words(out, "sending ", job->files.sources, job->files.source_count);
    if (job->files.attached.size_bytes && !job->files.source_count)
        SAY(out, "%s", "sending unnamed files");
    say_words(out, "without ", job->files.excludes, job->files.exclude_count);
    say_words(out, "collecting ", job->files.collect, is_download ? 0 : job->files.collect_count);
    SAY(out, "as %s:", job->user);
    if (job->shell || job->script)
        SAY(out, "%s", job->shell ? job->shell : "(a script)");
    if (is_download) // its arguments do not decide what is sent
        say_words(out, "from ", job->files.collect, job->files.collect_count);
    else if (is_copy)
        say_words(out, "to ", job->argv + 3, job->argument_count - 3 - has_time);
    else
        say_words(out, "", job->argv, job->argument_count);
    if (channel_is(job))
        SAY(out, "to %.*s", (int)strcspn(job->standard_input, "\n"), job->standard_input);
    else if (job->standard_input || job->binary_input.size)
        SAY(out, "< (input)");
    job_text_side_commands(job, &out->detail);
    out->action = job->is_upgrade ? "upgrade" : job->batch.count ? "submit" : is_copy ? "cp" : "exec";
}

// A signer can name any base, so the searches of one listing share a budget. After it, a search reads one
// entry, and a row may show the whole job.
enum { SEARCHED_BYTES_MAX = 4 * 1024 * 1024 };

static bool is_sought(const struct change *older, const struct change *change, const struct hash *id)
{
    return older->is_verified && (id ? hash_equal(&older->id.hash, id) : older->entry.role != AUDIT_NOTE) &&
           strcmp(older->entry.subject, change->entry.subject) == 0;
}

// Sets `*ret_found` to the older record `id` of the same subject, or to NULL. A NULL `id` stands for the
// version or removal that has arrived last before. The result may belong to `own`, a zeroed list that the
// caller releases.
static int find_older(struct change_list *list, const struct change *change, const struct hash *id,
                      struct change_list *own, const struct change **ret_found)
{
    *own = (struct change_list){list->session,
                                .subject = change->entry.subject,
                                .is_search = true,
                                .is_by_arrival = !id && list->is_by_arrival,
                                .cursor = change->entry.key,
                                .cursor_ms = id ? 0 : change->arrived_ms};
    *ret_found = NULL;
    for (size_t i = list->count; i-- > 0 && list->items[i] != change;) // the rest of the page
        if (is_sought(list->items[i], change, id))
            *ret_found = list->items[i];
    for (size_t i = 0; !*ret_found; i++) {
        const struct change *older;
        RETURN_IF_ERROR(change_list_get(own, i, &older));
        if (older && is_sought(older, change, id))
            *ret_found = older;
        else if (older && list->searched_bytes < SEARCHED_BYTES_MAX)
            list->searched_bytes += older->entry.envelope.raw.size;
        else
            break;
    }
    return COMMAND_DONE;
}

struct lineage { // the earlier versions that an ordinary edit of a base lets start
    struct hash fallback;
    struct definition_replaced replaced[LIMIT_REPLACED_COUNT_MAX];
    size_t replaced_count;
    bool has_same_content;   // as the edit
    bool has_its_selections; // the edit lists no earlier selection of nodes but those of the base
    size_t *searched_bytes;  // input: the budget of the edit's signer
};

// Notes what the YAML omits: a new release of the same command, and each interval that keeps its period but
// moves.
static void print_shifts(const struct definition *job, const struct definition *before, struct buffer *out)
{
    const struct hash digest = service_digest(job), old_digest = service_digest(before);
    if (job->release && job->release != before->release && hash_equal(&digest, &old_digest) &&
        !job_change_is_none(job, before))
        buffer_add_text(out, "    # rolled out again\n");
    for (size_t i = 0; i < job->trigger_count; i++) {
        const struct definition_trigger *trigger = &job->triggers[i];
        bool has_period = false, has_anchor = false;
        for (size_t k = 0; k < before->trigger_count; k++) {
            const struct definition_trigger *old = &before->triggers[k];
            const bool matches = old->kind == DEFINITION_EVERY && old->period_ms == trigger->period_ms;
            has_period |= matches;
            has_anchor |= matches && old->anchor_ms == trigger->anchor_ms;
        }
        if (trigger->kind == DEFINITION_EVERY && has_period && !has_anchor &&
            job_trigger_has_chosen_anchor(job, trigger))
            buffer_add_format(out, "    # the interval now counts from %s\n",
                              time_of(trigger->anchor_ms).text);
    }
}

// Prints `base`, the preceding version or NULL, to `out` and sets `*ret_usual`, if `job` was edited from it.
// A diff against an earlier version would hide what the edit undoes.
static void print_base(const struct change *base, const struct definition *job, struct buffer *out,
                       struct buffer *shifts, struct lineage *ret_usual)
{
    if (base && hash_equal(&base->id.hash, &job->edited_from) &&
        base->entry.envelope.kind == ENVELOPE_DEFINITION) {
        DECODE(definition, base, before);
        if (before.incarnation == job->incarnation && before.version + 1 == job->version) {
            job_yaml_print_for_review(&before, name_short_job(base->entry.subject), ret_usual->searched_bytes,
                                      out);
            print_shifts(job, &before, shifts);
            ret_usual->has_same_content = job_change_is_none(job, &before);
            ret_usual->has_its_selections = node_selection_is_inherited(job, &before);
            ret_usual->fallback = before.fallback;
            ret_usual->replaced_count = definition_list_replaced(
                &before, &base->id.hash, stamp_wall_ms(job->stamp), ret_usual->replaced);
        }
    }
}

static int by_text(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

// Returns what follows the sign in a line of a diff, up to the first colon, or NULL if there is none.
static const char *find_key(struct arena *arena, const char *line)
{
    const char *text = line + strlen("  -"), *colon = strchr(text, ':');
    return colon ? arena_text_format(arena, "%.*s", (int)(colon - text), text) : NULL;
}

// Counts the removed lines of a diff whose key no added line sets anew.
static size_t count_dropped(const char *diff)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    AUTO_FREE const char **added = NULL;
    size_t count = 0, added_count = 0, capacity = 0;
    for (const char *rest = diff; *rest;) {
        const char *line = arena_text_next_line(&arena, &rest);
        const char *key = text_starts_with(line, "  +") ? find_key(&arena, line) : NULL;
        if (key)
            *APPEND(added, added_count, capacity) = key;
    }
    if (added_count)
        qsort(added, added_count, sizeof *added, by_text);
    for (const char *rest = diff; *rest;) {
        const char *line = arena_text_next_line(&arena, &rest);
        if (!text_starts_with(line, "  -"))
            continue;
        const char *key = find_key(&arena, line);
        count += !key || !sorted_lookup(SORTED(added, added_count, by_text), &key);
    }
    return count;
}

// Says the first lines that the diff adds, or else those that it removes. A note of the changed files stands
// for their hash.
static void say_diff(struct change_text *out, bool names_files, bool has_same_content)
{
    enum { LINE_COUNT = 3 };
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    const bool adds = text_starts_with(out->diff, "  +") || strstr(out->diff, "\n  +");
    size_t count = 0;
    for (const char *rest = out->diff; *rest;) {
        const char *line = arena_text_next_line(&arena, &rest);
        line += strspn(line, " ");
        if (names_files && text_starts_with(line, "+     attach: "))
            continue;
        if ((!adds || line[0] == '+') && ++count <= LINE_COUNT)
            buffer_add_format(&out->detail, "%s%s",
                              count > 1 ? "; "
                              : adds    ? ""
                                        : "without ",
                              line + 1 + strspn(line + 1, " "));
    }
    if (count > LINE_COUNT)
        SAY(out, "and %s", print_count(count - LINE_COUNT, "more line").text);
    const size_t dropped_count = adds ? count_dropped(out->diff) : 0;
    if (dropped_count)
        SAY(out, "(%s removed)", print_count(dropped_count, "line").text);
    if (!count)
        SAY(out, "%s",
            has_same_content ? "signed or rolled out again" : "changes fields that no job file shows");
}

static void print_tasks(const struct task_list *tasks, struct buffer *out)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    for (size_t i = 0; i < tasks->count; i++) {
        const char *words[TASK_LIST_ARGUMENT_COUNT_MAX];
        const size_t count = task_list_split(&tasks->items[i], words);
        buffer_add_format(out, "    # task %u:", tasks->items[i].number);
        for (size_t k = 0; k < count; k++) {
            buffer_add_text(out, " ");
            yaml_writer_comment(out, arena_text_quote(&arena, words[k]));
        }
        buffer_add_text(out, "\n");
    }
}

// Names the older versions and nodes that `job` brings back. An edit falls back to its base, or to what that
// does.
static void say_revived(struct change_text *out, const struct definition *job, const struct lineage *usual)
{
    const bool has_base = usual->replaced_count;
    out->revived_at = out->detail.size;
    if (!hash_is_zero(&job->fallback) && !hash_equal(&job->fallback, &usual->fallback) &&
        !(has_base && hash_equal(&job->fallback, &job->edited_from)))
        SAY(out, "(falls back to record %s)", print_hex(&job->fallback, 16).text);
    if (job->selection_count && !usual->has_its_selections)
        SAY(out, "(sets the nodes of runs due by %s)",
            time_of(stamp_wall_ms(MIN_OF(job->nodes_since, job->stamp))).text);
    for (size_t i = 0; i < job->replaced_count; i++) {
        const struct definition_replaced *named = &job->replaced[i],
                                         *known =
                                             FIND_BY(usual->replaced, usual->replaced_count, id, &named->id);
        if (!known || named->until_ms > known->until_ms)
            SAY(out, "(runs due by %s may start record %s)", time_of(named->until_ms).text,
                print_hex(&named->id, 16).text);
    }
}

// A signer can make each diff expensive, so it has a budget in each listing. After that, only its jobs of up
// to 128 lines are sure to get the shortest diff.
static void make_diff(struct change_list_cost *cost, struct bytes before, struct bytes after,
                      struct change_text *out)
{
    const size_t count =
        cost->comparison_count < 32 * (size_t)DIFF_COMPARISON_COUNT ? DIFF_COMPARISON_COUNT : 128 * 129;
    FILE *file = open_memstream(&out->diff, &out->diff_size);
    if (!file)
        abort();
    cost->comparison_count += diff_print_within(before, after, count, file);
    fclose(file);
}

static int describe_definition(struct change_list *list, const struct change *change, struct change_text *out)
{
    CLEANUP(change_list_deinit) struct change_list own = {0};
    const struct change *previous = NULL;
    CLEANUP(buffer_deinit) struct buffer before = {0}, after = {0}, shifts = {0};
    DECODE(definition, change, job);
    struct lineage usual = {0};
    const bool is_version = change->entry.role == AUDIT_VERSION; // one-off work is none, whatever it claims
    if (!is_version) {                                           // only its request says when it starts
        job.not_before_ms = job.not_after_ms = 0;
        job.blackout_count = 0;
    }
    if (is_version && job.version > 1 && !hash_is_zero(&job.edited_from))
        RETURN_IF_ERROR(find_older(list, change, NULL, &own, &previous));
    struct change_list_cost *cost =
        SORTED_GET_NODE(list->costs, list->cost_count, list->cost_capacity, &change->entry.envelope.signer);
    usual.searched_bytes = &cost->searched_bytes;
    print_base(previous, &job, &before, &shifts, &usual);
    if (!job.batch.count || out->lists_tasks) {
        job_yaml_print_for_review(&job, out->subject, &cost->searched_bytes, &after);
        job_yaml_print_file_changes(&job, &after);
        buffer_add(&after, shifts.data, shifts.size);
        print_tasks(&job.batch, &after);
        if (!hash_is_zero(&change->entry.private_hash))
            buffer_add_format(&after, "    # salted hash of the input: %s\n",
                              print_hex(&change->entry.private_hash, 16).text);
    }
    make_diff(cost, buffer_view(&before), buffer_view(&after), out);
    if (change->start) {
        DECODE(run_request, change->start, request);
        say_nodes(out, list->session, request.targets, request.target_count);
    }
    if (before.size)
        say_diff(out, job.files.changes, usual.has_same_content);
    else
        say_command(out, &job);
    say_revived(out, &job, &usual);
    if (job.batch.count && !out->lists_tasks) {
        out->submission = job.batch.submission + job.batch.round;
        out->task_count = job.batch.count;
        out->task_total = job.batch.total_count;
    }
    if (is_version) {
        out->action = job.version > 1 ? "edit" : "add";
        out->version = job.version;
    }
    return COMMAND_DONE;
}

static void say_tasks(struct change_text *out, const struct task_change *tasks)
{
    static const char *const ACTIONS[] = {NULL, "pause", "resume", "cancel", "priority"};
    if (!tasks->kind) // the decoder has cleared any change that has no effect
        return;
    out->action = ACTIONS[tasks->kind];
    SAY(out, "%s", print_count(tasks->last - tasks->first + 1, "task").text);
}

// One-off work is listed under the name without its suffix, which a permanent job can have too.
static void say_one_off(const struct change *change, struct change_text *out)
{
    if (transient_is_job(change->entry.name))
        SAY(out, "only the one-off job %s", change->entry.name);
}

static int describe_pause(struct change_list *list, const struct change *change, struct change_text *out)
{
    CLEANUP(change_list_deinit) struct change_list own = {0};
    const struct change *lifted = NULL;
    DECODE(pause, change, pause);
    if (pause.tasks.kind) // it should name its chunk, but would also end a real pause
        RETURN_IF_ERROR(find_older(list, change, pause.lifts, &own, &lifted));
    out->action = pause.lift_count ? "resume" : "pause";
    if (!pause.tasks.kind)
        say_one_off(change, out);
    if (pause.until_ms && (!pause.lift_count || pause.tasks.kind == TASK_CHANGE_PAUSE))
        SAY(out, "until %s", time_of(pause.until_ms).text);
    say_tasks(out, &pause.tasks);
    if (pause.tasks.kind && !(lifted && lifted->entry.envelope.kind == ENVELOPE_DEFINITION))
        SAY(out, "(%s a pause of the whole job)", lifted ? "and ends" : "may also end");
    say_words(out, "note: ", &pause.note, pause.note != NULL);
    return COMMAND_DONE;
}

// Returns the Unix time of a start that the request puts off by more than clocks may differ, or 0.
static int64_t postponed_ms(const struct change *change, const struct run_request *request)
{
    const int64_t due_ms = MAX_OF(stamp_wall_ms(request->stamp), request->not_before_ms);
    return request->action == RUN_REQUEST_RUN && due_ms - LIMIT_STAMP_AHEAD_MS > change->arrived_ms ? due_ms
                                                                                                    : 0;
}

static void say_content(struct change_text *out, const struct run_request *request)
{
    for (struct reader files = reader_of(request->upstream_files); reader_has_more(&files);) {
        const struct content_ref content = content_manifest_next(&files);
        if (content.size_bytes)
            SAY(out, "with upstream files %s", print_hex(&content.hash, HASH_SIZE).text);
    }
    if (request->kept_files.size_bytes)
        SAY(out, "keeping files %s", print_hex(&request->kept_files.hash, HASH_SIZE).text);
    if (request->list.count || request->list.content.size_bytes)
        SAY(out, "for each of %s in list %s", print_count(request->list.count, "item").text,
            print_hex(&request->list.content.hash, HASH_SIZE).text);
}

static void describe_request(struct session *session, const struct change *change, struct change_text *out)
{
    DECODE(run_request, change, request);
    out->action = request.action == RUN_REQUEST_CANCEL ? "cancel"
                  : request.action == RUN_REQUEST_EMIT ? "emit"
                  : !run_request_is_retry(&request)    ? "run"
                                                       : "retry";
    if (request.action == RUN_REQUEST_EMIT)
        SAY(out, "%s", "(only a request to emit, which no node carries out)");
    if (!request.tasks.kind)
        say_one_off(change, out);
    if (postponed_ms(change, &request))
        SAY(out, "not before %s", time_of(postponed_ms(change, &request)).text);
    if (request.until_ms)
        SAY(out, "from %s until %s", time_of(request.from_ms).text, time_of(request.until_ms).text);
    if (!request.tasks.kind) // a task change applies on every node
        say_nodes(out, session, request.targets, request.target_count);
    if (request.user[0])
        SAY(out, "as %s", request.user);
    say_words(out, "with ", request.variables, request.variable_count);
    struct parameter_set set;
    if (parameters_open(request.parameters, &request_arena, &set))
        say_words(out, "with ", set.values, set.count);
    say_words(out, "-- ", request.arguments, request.argument_count);
    if (request.has_arguments && !request.argument_count)
        SAY(out, "%s", "without arguments");
    say_words(out, "for ", request.context, request.context_count);
    if (request.payload_bytes)
        SAY(out, "< (%llu bytes of data)", (unsigned long long)request.payload_bytes);
    else if (request.data.size)
        SAY(out, "< (%zu bytes of data)", request.data.size);
    say_content(out, &request);
    say_tasks(out, &request.tasks);
    if (request.root.pass.is_repeat && !request.root.round.number)
        SAY(out, "%s", "again after a success");
    if (request.cancelled_chain > 0 && request.cancelled_chain <= LIMIT_WALL_MS_MAX)
        SAY(out, "its step in the chain run of %s", time_of(request.cancelled_chain).text);
    else if (request.cancelled_chain)
        SAY(out, "%s", "its step in one chain run");
    if (request.dismisses_drops && run_id_equal(&request.run, &RUN_REQUEST_NO_RUN))
        SAY(out, "%s the report of dropped requests",
            request.tasks.kind || request.cancelled_chain ? "and" : "only");
}

bool change_text_is_plain_start(const struct change *change)
{
    if (change->entry.envelope.kind != ENVELOPE_RUN_REQUEST || !transient_is_job(change->entry.name))
        return false;
    DECODE(run_request, change, request);
    return request.action == RUN_REQUEST_RUN && !run_request_changes_command(&request) &&
           !request.parameters.size && !run_request_is_retry(&request) && !request.until_ms &&
           !postponed_ms(change, &request);
}

static void set_subject(struct change_text *out, const char *namespace_name, const char *name)
{
    char full[NAME_JOB_SIZE];
    name_join_job(namespace_name, name, full);
    snprintf(out->subject, sizeof out->subject, "%s", name_short_job(full));
}

static void describe_removal(const struct change *change, struct change_text *out)
{
    DECODE(removal, change, removal);
    out->action = removal.is_secret ? "secret rm" : "rm";
    if (removal.is_secret)
        set_subject(out, removal.namespace_name, removal.name);
    say_one_off(change, out);
}

static void describe_override(const struct change *change, struct change_text *out)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct parameter_set set;
    const bool is_open = parameters_open(change->entry.envelope.raw, &arena, &set);
    out->action = is_open && !set.overridden.size ? "parameters" : "override";
    if (is_open)
        say_words(out, "steps of a chain with ", set.values, set.count);
}

static void describe_event(const struct change *change, struct change_text *out)
{
    DECODE(event_record, change, event);
    struct parameter_set set;
    out->action = "emit";
    set_subject(out, event.namespace_name, event.name);
    if (parameters_open(event.parameters, &event_arena, &set))
        say_words(out, "with ", set.values, set.count);
    if (event.data.size)
        SAY(out, "< (%zu bytes of data)", event.data.size);
}

// --- the fleet ---

// The pages of a secret share no row, because an entry does not say whether its page replaces another.
static void describe_secret(const struct change *change, struct change_text *out)
{
    DECODE(secret, change, secret);
    out->action = secret.value_stamp ? "secret sync" : "secret set";
    out->version = secret.version;
    set_subject(out, secret.namespace_name, secret.name);
    if (secret.selection.node_count || secret.selection.where.count) // an entry lacks the actual recipients
        SAY(out, "%s", "said to be");
    say_words(out, "for ", secret.selection.nodes, secret.selection.node_count);
    say_labels(out, "for nodes with ", &secret.selection.where);
    if (secret.value_stamp)
        SAY(out, "%s", "(only the signer can tell whether the value is the same)");
}

static void describe_node(struct session *session, const struct change *change, struct change_text *out)
{
    DECODE(node_record, change, node);
    out->action = node.is_expelled ? "expel" : "node";
    const uint64_t request = node.serial >> NODE_RECORD_DRAIN_SHIFT;
    const struct node_id id = node_id_of(&node.node_key); // the key selects the node, whatever the name says
    const struct directory_node *known =
        nodes_load(session) == COMMAND_DONE ? directory_find(&session->directory, &id) : NULL;
    const struct directory_record *joined = known ? known->admission : NULL;
    if (known && !node.is_expelled && node.serial == request << NODE_RECORD_DRAIN_SHIFT &&
        directory_node_is_unchanged_by(known, &change->id))
        out->action = request % 2 ? "drain" : "drain undo";
    SAY(out, "%s %s", node.is_worker ? "worker" : "peer", print_hex(&id, 4).text);
    // The signer chooses which record precedes its own, so only the admission can be compared with.
    if (joined && (joined->invite->body.invite.is_worker != node.is_worker ||
                   strcmp(joined->body.admission.name, node.name) != 0))
        SAY(out, "(joined as the %s %s)", joined->invite->body.invite.is_worker ? "worker" : "peer",
            joined->body.admission.name);
    say_labels(out, "with ", &node.labels);
    if (!node.is_expelled)
        SAY(out, "(weight %u, secrets sealed to %s)", node.weight, print_hex(&node.runner_key, 16).text);
    else if (node.kept.size)
        SAY(out, "(keeps %s)", print_count(node.kept.size / AUTHORITY_KEPT_SIZE, "admission").text);
    if (known && !node.is_expelled && !hash_equal(&known->record.hash, &change->id.hash))
        SAY(out, "%s", "(not the node's newest record)");
    if (node.is_purged || request % 2)
        SAY(out, "(%s)", node.is_purged ? "purged" : "drained");
}

static void describe_invite(const struct change *change, struct change_text *out)
{
    DECODE(invite, change, invite);
    const struct node_id token = node_id_of(&invite.token_key);
    out->submission = bytes_load(token.b, sizeof(uint64_t)) ^ !invite.uses; // a record for each peer
    out->action = invite.uses ? "invite" : "invite revoke";
    snprintf(out->subject, sizeof out->subject, "%s", invite.name_pattern);
    if (invite.uses)
        SAY(out, "%s until %s", print_count(invite.uses, invite.is_worker ? "worker" : "peer").text,
            time_of(invite.expires_ms).text);
    say_labels(out, "with ", &invite.labels);
    SAY(out, "(token %s)", print_hex(&token, INVITE_ID_SIZE).text);
    if (invite.is_final)
        SAY(out, "(keeps %zu of its nodes, and removes any others)", invite.kept.size / AUTHORITY_KEPT_SIZE);
    if (invite.expels.size)
        SAY(out, "%s", "(its use expels a node)");
}

int change_text_of(struct change_list *list, const struct change *change, struct change_text *out)
{
    snprintf(out->subject, sizeof out->subject, "%s", name_short_job(change->entry.subject));
    switch (change->entry.envelope.kind) {
    case ENVELOPE_DEFINITION:
        return describe_definition(list, change, out);
    case ENVELOPE_PAUSE:
        return describe_pause(list, change, out);
    case ENVELOPE_RUN_REQUEST:
        describe_request(list->session, change, out);
        break;
    case ENVELOPE_DELETE:
        describe_removal(change, out);
        break;
    case ENVELOPE_EVENT:
        describe_event(change, out);
        break;
    case PARAMETERS_ENVELOPE:
        describe_override(change, out);
        break;
    case ENVELOPE_SECRET:
        describe_secret(change, out);
        break;
    case ENVELOPE_NODE:
        describe_node(list->session, change, out);
        break;
    default:
        describe_invite(change, out);
    }
    return COMMAND_DONE;
}

static void say_limits(struct change_text *out, const struct scope *scope)
{
    if (scope->slots)
        SAY(out, "slots=%u", scope->slots);
    for (size_t i = 0; i < scope->resources.count; i++) {
        char amount[RESOURCES_TEXT_SIZE];
        resources_print(&scope->resources.items[i], true, amount);
        SAY(out, "%s=%s", scope->resources.items[i].name, amount);
    }
    if (scope->max_priority)
        SAY(out, "max-priority=%u", scope->max_priority - 1);
    if (scope->triggers)
        SAY(out, "triggers=%u", scope->triggers);
}

void change_text_of_authority(struct session *session, const struct authority_entry *entry,
                              struct change_text *out)
{
    const struct scope *scope = &entry->operator_.scope;
    const struct node_id revoked = node_id_of(&entry->revoke.key),
                         granted = node_id_of(&entry->operator_.key);
    const struct authority_log_operator *holder = authority_log_find_operator(&session->trust.log, &revoked);
    switch (entry->change) {
    case AUTHORITY_OPERATOR:
        out->action = "key grant";
        snprintf(out->subject, sizeof out->subject, "%s", entry->operator_.name);
        if (!authority_log_find_operator(&session->trust.log, &granted) ||
            change_signer_has_namesake(&session->trust.log, &granted)) // its changes are listed by id
            SAY(out, "key %s", print_hex(&granted, 4).text);
        say_words(out, "may ", scope->actions, scope->action_count);
        say_words(out, "in ", scope->namespaces, scope->namespace_count);
        say_words(out, "as ", scope->users, scope->user_count);
        say_labels(out, "where ", &scope->labels);
        say_limits(out, scope);
        if (entry->operator_.not_after_ms)
            SAY(out, "until %s", time_of(entry->operator_.not_after_ms).text);
        break;
    case AUTHORITY_REVOKE:
        out->action = "key revoke";
        snprintf(out->subject, sizeof out->subject, "%s",
                 holder ? holder->name : print_hex(&revoked, 4).text);
        if (entry->revoke.more)
            SAY(out, "%s", "(only a part of its list, which revokes nothing)");
        if (entry->revoke.restored_count)
            SAY(out, "undoes its expulsions or demotions");
        say_nodes(out, session, entry->revoke.restored, entry->revoke.restored_count);
        break;
    case AUTHORITY_VOTERS:
        out->action = "voters";
        say_nodes(out, session, entry->voters.nodes, entry->voters.node_count);
        if (entry->voters.forced_ms)
            SAY(out, "%s", "(forced)");
        break;
    case AUTHORITY_CHECKPOINT: {
        const struct node_id root = node_id_of(&entry->checkpoint.keys.root),
                             recovery = node_id_of(&entry->checkpoint.keys.recovery);
        out->action = "key rotate";
        snprintf(out->subject, sizeof out->subject, "root keys");
        SAY(out, "revokes all but root %s and recovery %s", print_hex(&root, 4).text,
            print_hex(&recovery, 4).text);
        break;
    }
    case AUTHORITY_SETTING:
        out->action = "setting";
        snprintf(out->subject, sizeof out->subject, "%s", entry->setting.key);
        SAY(out, "%s", entry->setting.value);
    }
}
