// the `exec` command. Signs a transient job that runs on every matching node, and a request to run it.
#include <signal.h>
#include <unistd.h>

#include "node/cli/client/queues.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/exec/exec.h"
#include "node/cli/commands/exec/exec_report.h"
#include "node/cli/commands/jobs/transient_run.h"
#include "node/cli/files/attachments.h"
#include "node/cli/jobfile/add_options.h"
#include "node/cli/jobfile/standard_input.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/output/progress_bar.h"
#include "node/cli/output/result.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/cli/validate/node_selection.h"
#include "node/cli/validate/secret_warnings.h"
#include "node/os/clock.h"

enum {
    WITHIN_MS_DEFAULT = 60 * 1000, // time for the request to reach the online nodes
    LIMIT_MS_DEFAULT = 3600 * 1000,
    // Output is shown at an interval that grows with the time waited and the number of nodes.
    PROGRESS_MS_MIN = 250,
    PROGRESS_MS_MAX = 1000,
    PROGRESS_NODE_MS = 4,
    PROGRESS_NODES_MS_MAX = 7000,
    TRANSFER_SAMPLE_COUNT = 8,
    SLOW_MS = 10 * 1000, // after this, the nodes that have not finished are named
};

static volatile sig_atomic_t interruption; // the signal, or 0

static void on_signal(int number)
{
    interruption = number;
    exec_nodes_is_interrupted = true;
}

static void handle_signals(const struct exec_nodes *nodes, void (*handler)(int))
{
    const struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    if (nodes->is_any && signal(SIGHUP, SIG_IGN) != SIG_IGN) // unless under nohup
        sigaction(SIGHUP, &action, NULL);
    if (nodes->style == EXEC_PLAIN) // as under ssh, the command ends when its reader does
        sigaction(SIGPIPE, &action, NULL);
}

static int read_definition(const struct command_line *line, struct arena *arena,
                           struct definition *definition)
{
    const char *namespace_name = command_line_find(line, "namespace");
    struct job_file_node *map = job_file_map(arena);
    RETURN_IF_ERROR(add_options_read(line, NULL, arena, map));
    RETURN_IF_ERROR(
        transient_run_read(line, namespace_name ? namespace_name : "main", map, arena, definition));
    if (definition->time_limit_ms > TRANSIENT_SPAN_MS_MAX)
        return print_usage(
            "--time-limit must be at most 7d; for a longer command, create a job with `katydid add`");
    if (!definition->time_limit_ms)
        definition->time_limit_ms = LIMIT_MS_DEFAULT;
    if (!definition->wait_limit_ms)
        definition->wait_limit_ms = LIMIT_MS_DEFAULT;
    if (command_line_has(line, "any") && definition->fanout.kind)
        return print_usage("--any runs the command once, so it cannot be rolled out in stages");
    if (!definition->fanout.kind && !command_line_has(line, "any"))
        definition->spread = DEFINITION_SPREAD_ALL;
    definition->on_lost = DEFINITION_ON_LOST_REPORT; // or `exec -- reboot` would run again after the boot
    return COMMAND_DONE;
}

static int read_span(const struct command_line *line, const struct definition *definition,
                     struct transient_span *span)
{
    const uint64_t attempt_ms =
        definition->wait_limit_ms + definition->time_limit_ms + definition->retry_delay_ms;
    const uint64_t run_ms = (definition->retry_times + 1) * attempt_ms +
                            (definition->fanout.kind ? DEFINITION_WAIT_LIMIT_MS_MAX : 0);
    *span = (struct transient_span){0, MIN_OF(run_ms, (uint64_t)TRANSIENT_SPAN_MS_MAX)};
    return option_within(line,
                         command_line_has(line, "any") ? definition->wait_limit_ms + WITHIN_MS_DEFAULT
                                                       : WITHIN_MS_DEFAULT,
                         &span->within_ms);
}

// Signs the run request. It leaves out the offline nodes, unless they are awaited or the others are too many
// to list. A long list of selected nodes takes several requests.
static int request_run(struct session *session, const struct exec_report *report, uint64_t within_ms)
{
    struct exec_nodes *nodes = report->nodes;
    AUTO_FREE struct node_id *targets = base_alloc(nodes->count, sizeof *targets);
    const size_t count_max = sign_target_count_max();
    size_t count = 0;
    for (size_t i = 0; i < nodes->count; i++)
        if (!nodes->items[i].excuse && (!nodes->items[i].is_offline || report->awaits_offline)) {
            nodes->items[i].request = nodes->is_listed ? count / count_max : 0;
            targets[count++] = nodes->items[i].id;
        }
    if (!count && exec_nodes_count(nodes, EXEC_LEFT_ALONE))
        return print_failure(
            "all nodes that can be upgraded are offline; --within 7d upgrades them on return");
    if (!count)
        return print_failure("%s%s offline, so nothing was run; --within 7d runs the command on return",
                             nodes->items[0].name,
                             nodes->count > 1 ? " and all other matching nodes are" : " is");
    const size_t named_count = nodes->is_listed || (count < nodes->count && count <= count_max) ? count : 0;
    if (nodes->is_any && named_count > count_max)
        return print_failure("--any can choose among at most %zu nodes by pattern; select them with --where",
                             count_max);
    for (size_t i = 0; named_count && i < nodes->count; i++)
        nodes->items[i].is_left_out = nodes->items[i].is_offline && !report->awaits_offline;
    for (size_t at = 0; !at || at < named_count; at += count_max) {
        const struct run_request request = {.action = RUN_REQUEST_RUN,
                                            .targets = targets + at,
                                            .target_count = MIN_OF(named_count - at, count_max)};
        *APPEND(nodes->requests, nodes->request_count, nodes->request_capacity) =
            transient_run_request(session, nodes->job, request, within_ms);
    }
    if (nodes->is_any)
        exec_nodes_keep_one(nodes);
    if (nodes->request_count > 1)
        print_notice("the %zu nodes make up %zu runs; `katydid runs %s` lists them for `logs` and `retry`",
                     count, nodes->request_count, name_short_job(nodes->job));
    return session_put(session);
}

// Cancels the command on the offline nodes that the request includes and that have not accepted it. A rollout
// can only be cancelled as a whole.
static int cancel_offline(struct session *session, const struct exec_nodes *nodes, bool is_rolling)
{
    AUTO_FREE struct node_id *offline = base_alloc(nodes->count, sizeof *offline);
    size_t count = 0;
    for (const struct exec_node *node = nodes->items; node < nodes->items + nodes->count; node++)
        if (node->state == EXEC_OFFLINE && !node->is_left_out && !node->task.has_run)
            offline[count++] = node->id;
    for (size_t at = 0; at < count; at += is_rolling ? count : LIMIT_TARGET_COUNT_MAX) {
        const struct run_request request = {
            .action = RUN_REQUEST_CANCEL,
            .targets = offline + at,
            .target_count = is_rolling ? 0 : MIN_OF(count - at, (size_t)LIMIT_TARGET_COUNT_MAX)};
        transient_run_request(session, nodes->job, request, TRANSIENT_SPAN_MS_MAX);
    }
    return session_put(session);
}

// Cancels a command whose outcome the operator has seen on every node, which keeps it out of `katydid
// status`. A stopped rollout stays listed, because it can be resumed.
static int close_run(struct session *session, const struct exec_report *report, bool is_rolling)
{
    const struct exec_nodes *nodes = report->nodes;
    if (reason_find(nodes->reason.packed, REASON_ROLLOUT_STOPPED))
        return COMMAND_DONE;
    bool is_open = false;
    for (const struct exec_node *node = nodes->items; node < nodes->items + nodes->count; node++)
        is_open |=
            node->state == EXEC_OFFLINE && !nodes->is_any && (report->awaits_offline || node->task.has_run);
    // A cancellation could overtake the result of a rollout whose last task has just succeeded.
    if (is_open ||
        (is_rolling &&
         exec_nodes_count(nodes, EXEC_OK) + exec_nodes_count(nodes, EXEC_LEFT_ALONE) == nodes->count))
        return report->awaits_offline ? COMMAND_DONE : cancel_offline(session, nodes, is_rolling);
    transient_run_cancel(session, nodes->job);
    return session_put(session);
}

static int cancel_all(struct session *session, struct exec_report *report)
{
    transient_run_cancel(session, report->nodes->job);
    RETURN_IF_ERROR(session_put(session));
    handle_signals(report->nodes, SIG_DFL);
    exec_nodes_is_interrupted = false;
    report->awaits_offline = report->nodes->awaits_silent = false;
    report->nodes->is_cancelled = true;
    if (!ferror(stdout))
        print_notice("cancelling; press Ctrl-C again to stop waiting");
    return COMMAND_DONE;
}

static void notice_slow(const struct exec_nodes *nodes)
{
    struct print_text names = {""};
    for (size_t i = 0; i < nodes->count; i++)
        if (nodes->items[i].state == EXEC_OPEN && !nodes->items[i].is_offline)
            names = print_format("%s %s", names.text, nodes->items[i].name);
    print_notice("waiting for%s ... (`katydid why %s` shows details)", names.text,
                 name_short_job(nodes->job));
}

// Draws the progress of the slowest node that waits for files, among the first few that have not started.
static void draw_transfer(struct exec_nodes *nodes)
{
    CLEANUP(queues_deinit) struct queues queues = {0};
    struct exec_node *sample[TRANSFER_SAMPLE_COUNT], *slowest = NULL;
    const char *names[TRANSFER_SAMPLE_COUNT];
    size_t count = 0;
    for (struct exec_node *node = nodes->items; node < nodes->items + nodes->count && count < COUNT_OF(names);
         node++)
        if (node->state == EXEC_OPEN && node->task.has_run && !node->task.started_ms) {
            sample[count] = node;
            names[count++] = node->name;
        }
    if (count)
        queues_fetch_extra(nodes->client, nodes->job, names, count, &queues);
    for (size_t i = 0; i < count; i++) {
        const struct control_queue_entry *entry = queues_find_run(&queues, names[i], &sample[i]->task.run);
        if (!entry || reason_code(entry->waits_for) != REASON_WAITS_FOR_FILES)
            continue;
        sample[i]->files_percent =
            MAX_OF(sample[i]->files_percent, (uint8_t)reason_number(entry->waits_for, "percent"));
        if (!slowest || sample[i]->files_percent < slowest->files_percent)
            slowest = sample[i];
    }
    AUTO_FREE char *name = slowest ? terminal_escape_text(slowest->name) : NULL;
    if (slowest)
        progress_bar_draw(slowest->files_percent, 100,
                          print_format("%d%% of the files on %s", slowest->files_percent, name).text);
}

static int follow(struct session *session, struct exec_report *report, struct attachments *attachments)
{
    struct exec_nodes *nodes = report->nodes;
    nodes->began_ms = clock_now_ms();
    for (bool is_noticed = false; !nodes->has_ended;) {
        const uint64_t waited_ms = clock_now_ms() - nodes->began_ms;
        const uint64_t wait_ms = MIN_OF(PROGRESS_MS_MIN + waited_ms / 16, (uint64_t)PROGRESS_MS_MAX);
        if (waited_ms >= SLOW_MS && !is_noticed && !(nodes->style == EXEC_PLAIN && nodes->items->offset) &&
            !(nodes->is_any && nodes->items->task.has_run))
            notice_slow(nodes);
        is_noticed = waited_ms >= SLOW_MS;
        attachments_replicate_in_background(attachments, &session->client);
        if (attachments->count && waited_ms >= PROGRESS_MS_MAX && isatty(STDERR_FILENO))
            draw_transfer(nodes);
        RETURN_IF_ERROR(exec_nodes_update(
            nodes,
            (uint32_t)(wait_ms + MIN_OF(PROGRESS_NODE_MS * nodes->count, (size_t)PROGRESS_NODES_MS_MAX))));
        if (exec_nodes_is_interrupted)
            RETURN_IF_ERROR(cancel_all(session, report));
        exec_report_progress(report);
    }
    return COMMAND_DONE;
}

// The agent has listed the nodes, and their ids will be signed in place of the selectors, or files sealed to
// them.
static int check_listed(struct session *session, const struct definition *definition,
                        const struct exec_nodes *nodes)
{
    RETURN_IF_ERROR(nodes_load(session));
    for (size_t i = 0; i < nodes->count; i++) {
        const struct directory_node *entry = directory_find(&session->directory, &nodes->items[i].id);
        if (!entry || !directory_node_is_selected(entry, definition))
            return nodes_refuse_listed(nodes->items[i].name);
        RETURN_IF_ERROR(nodes_check_current(session, entry));
        if (!entry->has_lost_name) // a namesake must not stop a command for all nodes
            RETURN_IF_ERROR(nodes_check_holder(session, entry));
    }
    return COMMAND_DONE;
}

// Checks the definition against the fleet, and lists its nodes.
static int select_nodes(const struct command_line *line, struct session *session, struct arena *arena,
                        struct definition *definition, struct exec_nodes *nodes)
{
    CLEANUP(secrets_deinit) struct verified_secrets secrets = {0};
    if (nodes->is_listed)
        RETURN_IF_ERROR(node_selection_narrow(session, line, arena, definition));
    RETURN_IF_ERROR(transient_run_fit(session, definition, arena));
    RETURN_IF_ERROR(exec_nodes_select(nodes, definition));
    if (secret_warnings_check(session, &secrets, definition))
        return print_failure("nothing was run");
    return COMMAND_DONE;
}

// Decides how the selected nodes are named in the records, and how their output is shown.
static int plan_run(struct session *session, struct arena *arena, struct definition *definition,
                    struct exec_nodes *nodes)
{
    // Run requests list the nodes, which any version understands. But a rollout must be a single request.
    if (nodes->is_listed && definition->fanout.kind && nodes->count > sign_target_count_max()) {
        nodes->is_listed = false;
        RETURN_IF_ERROR(node_selection_keep(session, arena, definition));
    } else {
        definition->selector_count = 0;
    }
    nodes->style = result_is_json()                                                 ? EXEC_JSON
                   : nodes->is_any || (nodes->count == 1 && !isatty(STDOUT_FILENO)) ? EXEC_PLAIN
                                                                                    : EXEC_FOLDED;
    // A pipe must not get the output of a failed attempt in front of that of the successful one.
    nodes->is_collecting =
        nodes->style == EXEC_JSON || (nodes->style == EXEC_PLAIN && definition->retry_times);
    return COMMAND_DONE;
}

// Reports a command that leaves all its nodes alone, without signing it.
static int report_nothing(struct exec_report *report)
{
    report->nodes->has_ended = true;
    exec_report_progress(report);
    return exec_report_finish(report);
}

// Follows the requested run to its end, and reports it.
static int see_through(struct session *session, struct exec_report *report, struct attachments *attachments,
                       const struct definition *definition, const struct exec_copy *copy)
{
    struct exec_nodes *nodes = report->nodes;
    if (follow(session, report, attachments) != COMMAND_DONE)
        return print_failure("the command may still be running; see `katydid logs %s`",
                             name_short_job(nodes->job));
    int status = close_run(session, report, definition->fanout.kind);
    if (definition_has_files(definition)) // Ctrl-C ends the transfers below
        handle_signals(nodes, SIG_DFL);
    if (status == COMMAND_DONE && report->awaits_offline && exec_nodes_count(nodes, EXEC_OFFLINE))
        (void)!attachments_replicate(attachments, &session->client); // the outcome is partial anyway
    if (status == COMMAND_DONE && copy && copy->on_ended)
        status = copy->on_ended(copy->context, session, nodes);
    const int outcome = exec_report_finish(report);
    return status == COMMAND_DONE ? outcome : status;
}

int exec_run(const struct command_line *line, const struct exec_upgrade *upgrade,
             const struct exec_copy *copy)
{
    CLEANUP(attachments_deinit) struct attachments attachments = {0};
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    CLEANUP(session_close) struct session session = {0};
    const struct command_line options = node_selection_strip(line, &arena);
    const bool is_dry = command_line_has(line, "dry-run");
    CLEANUP(exec_nodes_deinit)
    struct exec_nodes nodes = {.client = &session.client,
                               .is_any = command_line_has(line, "any"),
                               .is_listed = options.value_count < line->value_count};
    struct exec_report report = {.nodes = &nodes, .awaits_offline = command_line_has(line, "within")};
    struct definition definition;
    struct transient_span span;
    RETURN_IF_ERROR(read_definition(&options, &arena, &definition));
    struct attachments_origin origin = {.prefix = ""};
    if (copy)
        definition.files.seal_key = copy->seal_key;
    else if (is_dry)
        RETURN_IF_ERROR(attachments_hash_from(&definition.files, origin));
    else // until attachments_draft(), this only says that the nodes must support files
        definition.files.attached.size_bytes = definition.files.source_count;
    if (upgrade) {
        definition.is_upgrade = true;
        definition.files.attached = upgrade->ref;
        origin.content = upgrade->attached;
        nodes.awaits_silent = true;
        report.becomes_wanted = upgrade->becomes_wanted;
        nodes.excuse = upgrade->excuse;
        nodes.excuse_context = upgrade->context;
    }
    RETURN_IF_ERROR(read_span(line, &definition, &span));
    if (!is_dry && (standard_input_is_requested(line) || standard_input_is_available(line)))
        RETURN_IF_ERROR(transient_run_read_input(line, &definition, &arena));
    RETURN_IF_ERROR(session_open_signing(line, &session));
    RETURN_IF_ERROR(select_nodes(line, &session, &arena, &definition, &nodes));
    if (nodes.is_listed || copy)
        RETURN_IF_ERROR(check_listed(&session, &definition, &nodes));
    if (copy)
        RETURN_IF_ERROR(copy->on_selected(copy->context, &session, &definition, &nodes, &origin.seal));
    if (!is_dry) {
        RETURN_IF_ERROR(attachments_draft(&session, &definition.files, &origin));
        if (definition.files.needs_trees) // which older nodes lack
            RETURN_IF_ERROR(transient_run_fit(&session, &definition, &arena));
    }
    RETURN_IF_ERROR(plan_run(&session, &arena, &definition, &nodes));
    if (is_dry) {
        exec_report_selection(&report);
        return COMMAND_DONE;
    }
    if (exec_nodes_count(&nodes, EXEC_LEFT_ALONE) == nodes.count)
        return report_nothing(&report);
    const char *prefix = nodes.is_listed ? TRANSIENT_EXEC_LISTED : upgrade ? "upgrade" : TRANSIENT_EXEC;
    RETURN_IF_ERROR(transient_run_define(&session, &definition, prefix, span, GATE_TYPED));
    name_join_job(definition.namespace_name, definition.name, nodes.job);
    RETURN_IF_ERROR(attachments_upload(&attachments, &session, &definition, origin));
    handle_signals(&nodes, on_signal);
    RETURN_IF_ERROR(request_run(&session, &report, span.within_ms));
    const int status = see_through(&session, &report, &attachments, &definition, copy);
    const int kept = upgrade ? upgrade->on_ended(upgrade, &session, &definition, &nodes) : COMMAND_DONE;
    return kept == COMMAND_FAILED || status == COMMAND_DONE ? kept : status;
}

void exec_add_option(struct command_line *line, const char *option, const char *text, struct arena *arena)
{
    const struct command_value value = {command_find_option(command_find(line->table, "exec"), option), text};
    assert(value.option);
    line->values = job_file_extend(arena, line->values, &line->value_count, &value, sizeof value);
}

int commands_exec(const struct command_line *line)
{
    const int status = exec_run(line, NULL, NULL);
    if (interruption && command_line_has(line, "any")) { // so that a shell or make stops too
        fflush(stdout);
        signal(interruption, SIG_DFL);
        raise(interruption);
    }
    return status;
}
