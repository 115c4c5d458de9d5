// change_tasks.c - `pause`, `resume`, `cancel` and `set --priority` for a batch or some of its tasks.
#include <string.h>

#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "node/cli/client/batch_view.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/commands/jobs/transient_run.h"
#include "node/cli/jobfile/add_options.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/result.h"
#include "proto/record/transient_job.h"

static const struct {
    const char *permission, *done;
} KINDS[] = {
    [TASK_CHANGE_PAUSE] = {SCOPE_PAUSE, "paused"},
    [TASK_CHANGE_RESUME] = {SCOPE_PAUSE, "resumed"},
    [TASK_CHANGE_CANCEL] = {SCOPE_TRIGGER, "requested cancellation of"},
    [TASK_CHANGE_PRIORITY] = {SCOPE_TRIGGER, "changed the priority of"},
};

struct change {
    const struct command_line *line;
    struct session *session;
    enum task_change_kind kind;
    uint32_t priority;
    int64_t until_ms;
    json_t *results; // one object per changed argument
};

static int read_priority(struct change *change)
{
    const struct command_line *line = change->line;
    const char *text = command_line_find(line, "priority");
    const struct session *session = change->session;
    bool has_other = line->has_rest || command_line_has(line, "unset");
    uint64_t priority = 0;
    for (size_t i = 0; i < line->value_count; i++)
        has_other |= line->values[i].text != text && add_options_has(line->values[i].option->name);
    if (has_other || !text)
        return print_usage(
            "only the --priority of submitted tasks can be changed; cancel them and submit them again");
    if (!arena_text_number(text, 100, &priority))
        return print_usage("--priority %.20s: expected a whole number from 0 to 100", text);
    change->priority = (uint32_t)priority;
    const struct scope *scope = permission_find_scope(&session->trust.log, &session->signer.operator_->id);
    if (!scope_has_priority(scope, change->priority))
        return print_failure("--priority %s: your key allows at most %u", text, scope->max_priority - 1);
    return COMMAND_DONE;
}

static int sign_change(const struct change *change, const struct trust_definition *chunk,
                       struct task_change tasks)
{
    struct session *session = change->session;
    const struct definition *definition = &chunk->definition;
    char job[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, job);
    RETURN_IF_ERROR(
        sign_check(&session->signer, KINDS[change->kind].permission, definition->namespace_name, NULL));
    if (change->kind == TASK_CHANGE_PRIORITY)
        RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_DEFINE, definition->namespace_name, NULL));
    if (change->kind == TASK_CHANGE_CANCEL && tasks.first == 1 && tasks.last == definition->batch.count) {
        transient_run_cancel(session, job); // this takes no record for each task
        return COMMAND_DONE;
    }
    tasks.kind = change->kind;
    tasks.priority = change->priority;
    if (change->kind == TASK_CHANGE_CANCEL || change->kind == TASK_CHANGE_PRIORITY) {
        const struct run_request request = {.action = RUN_REQUEST_CANCEL, .run = {{1}}, .tasks = tasks};
        transient_run_request(session, job, request, TRANSIENT_SPAN_MS_MAX);
    } else {
        struct pause pause = {.incarnation = definition->incarnation,
                              .stamp = sign_stamp(&session->signer),
                              .until_ms = change->until_ms,
                              .lifts = &chunk->id.hash,
                              .lift_count = 1,
                              .note = command_line_find(change->line, "note"),
                              .tasks = tasks};
        memcpy(pause.namespace_name, definition->namespace_name, NAME_SIZE);
        memcpy(pause.name, definition->name, NAME_SIZE);
        (void)sign_pause(&session->signer, &pause, session_add(session));
    }
    return COMMAND_DONE;
}

static void print_result(const struct change *change, const struct batch_ref *ref,
                         const struct control_batch *batch)
{
    const struct print_text name = batch_ref_text(ref);
    const bool is_cancel = change->kind == TASK_CHANGE_CANCEL;
    const uint32_t count = change->kind == TASK_CHANGE_RESUME
                               ? batch->paused_count
                               : batch->waiting_count + (is_cancel ? batch->running_count : 0);
    RESULT_ADD(
        change->results,
        json_pack("{s:s, s:o}", "batch", name_short_job(ref->batch), "task_count", document_number(count)),
        is_cancel && !count
            ? print_line("%s has ended%s", name.text,
                         ref->submission || ref->last ? "" : "; `katydid status` no longer lists it")
        : change->kind == TASK_CHANGE_RESUME && !count // it may have lifted the poison-job guard
            ? print_line("resumed %s", name.text)
            : print_line("%s %s of %s", KINDS[change->kind].done, print_count(count, "task").text,
                         name.text));
    if (change->kind == TASK_CHANGE_PAUSE && batch->running_count)
        print_notice("%s will finish; `katydid cancel` stops a task",
                     print_count(batch->running_count, "running task").text);
}

static int change_argument(const struct change *change, size_t index)
{
    CLEANUP(batch_view_deinit) struct batch_view view = {0};
    struct session *session = change->session;
    struct batch_ref ref = {0};
    RETURN_IF_ERROR(batch_ref_read(change->line, index, &ref));
    RETURN_IF_ERROR(
        batch_view_fetch(&session->client, batch_ref_select(&ref, (struct control_request){0}), &view));
    const enum ledger_status status = view.batches->status;
    if (status == LEDGER_OK || (status != LEDGER_OPEN && change->kind != TASK_CHANGE_CANCEL))
        return print_failure("%s has already ended", batch_ref_text(&ref).text);
    RETURN_IF_ERROR(batch_view_add_chunks(session, &ref, &view));
    for (size_t i = 0; i < view.chunk_count; i++) {
        const struct task_change tasks = batch_ref_places(&ref, &view.chunks[i].definition.batch);
        if (tasks.first)
            RETURN_IF_ERROR(sign_change(change, &view.chunks[i], tasks));
    }
    RETURN_IF_ERROR(session_put(session));
    if (!session->is_printing)
        print_result(change, &ref, view.batches);
    return COMMAND_DONE;
}

static int change_arguments(struct change change)
{
    const struct command_line *line = change.line;
    int worst = COMMAND_DONE;
    for (size_t i = 0; i < line->argument_count; i++) { // one that has just ended does not spare the others
        CLEANUP(session_close) struct session session = {0};
        change.session = &session;
        RETURN_IF_ERROR(session_open_signing(line, &session));
        if (change.kind == TASK_CHANGE_PRIORITY)
            RETURN_IF_ERROR(read_priority(&change));
        const int status = change_argument(&change, i);
        worst = MAX_OF(worst, status);
    }
    return worst;
}

int batches_change(const struct command_line *line, enum task_change_kind kind, int64_t until_ms)
{
    json_auto_t *results = json_array();
    const int status = change_arguments(
        (struct change){.line = line, .kind = kind, .until_ms = until_ms, .results = results});
    if (json_array_size(results))
        // As in 1.0, `cancel` with one argument prints no array.
        RESULT_FINISH(json_incref(
            kind == TASK_CHANGE_CANCEL && line->argument_count == 1 ? json_array_get(results, 0) : results));
    return status;
}
