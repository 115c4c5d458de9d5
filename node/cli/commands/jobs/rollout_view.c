#include "node/cli/commands/jobs/rollout_view.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/notify/alert_message.h"
#include "node/cli/output/print.h"
#include "node/cli/output/progress_bar.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/cli/output/wrap.h"
#include "node/io/json/rollout_json.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

enum {
    NODE_LINE_COUNT = 10,
    LOG_LINE_COUNT = 20,
    POLL_MS = 250,
    PATIENCE_MS = 15 * 1000, // longer than a blocked node takes to look again, or a service to stop
};

// ---- printing ----

static char *describe_node(const struct control_rollout_node *node)
{
    static const char *const PHASES[ROLLOUT_PHASE_COUNT] = {[ROLLOUT_UNKNOWN] = "has not reported",
                                                            [ROLLOUT_HOLDING] = "is holding",
                                                            [ROLLOUT_BLOCKED] = "is blocked",
                                                            [ROLLOUT_PREPARING] = "is preparing",
                                                            [ROLLOUT_READY] = "waits for its turn",
                                                            [ROLLOUT_ADMITTED] = "is switching",
                                                            [ROLLOUT_TRIAL] = "is on trial",
                                                            [ROLLOUT_INTERRUPTED] =
                                                                "restarted during its trial",
                                                            [ROLLOUT_FAILED] = "failed",
                                                            [ROLLOUT_COMMITTED] = "had passed"};
    const bool has_log = node->phase == ROLLOUT_FAILED && !run_id_equal(&node->run, &(struct run_id){0});
    return print_new(
        "%s%s %s%s%s%s%s", node->name,
        node->version ? print_format(" (on v%llu)", (unsigned long long)node->version).text : "",
        node->is_offline ? "is offline and " : "", PHASES[node->phase], node->reason[0] ? ": " : "",
        reason_text(node->reason).text,
        has_log
            ? print_format("; see `katydid logs %.12s`", print_hex(&node->run, sizeof node->run).text).text
            : "");
}

// Prints why nodes do not have the release. After a rejection, those that never had their turn are left out.
static void print_nodes(const struct control_rollout *rollout, void (*print)(const char *line))
{
    const bool is_rejected = rollout->state == CONTROL_ROLLOUT_REJECTED;
    const size_t count = is_rejected ? rollout->failed_count : rollout->total_count - rollout->ok_count;
    size_t i = 0;
    for (; i < count && i < rollout->node_count && i < NODE_LINE_COUNT; i++) {
        AUTO_FREE char *line = describe_node(&rollout->nodes[i]);
        print(line);
    }
    if (i < count)
        print(print_format("and %zu more; `show --json` lists up to %d", count - i, CONTROL_ROLLOUT_LIST_MAX)
                  .text);
    if (rollout->is_own_only)
        print("this node is a worker and knows only its own state; ask a peer about the others");
}

static void print_as_field(const char *line)
{
    wrap_field("          ", "%s", line);
}

static void print_as_notice(const char *line)
{
    print_notice("%s", line);
}

void rollout_view_print(const struct control_rollout *rollout)
{
    if (!rollout->state)
        return;
    AUTO_FREE char *summary = rollout_json_summary(rollout);
    const bool needs_fallback = rollout->fallback_version && rollout->state != CONTROL_ROLLOUT_SUCCEEDED;
    wrap_field("versions  ", "%s", summary);
    wrap_field("rollout   ", "%s%s", rollout_json_state(rollout->state),
               needs_fallback ? print_format("; the last good version is v%llu",
                                             (unsigned long long)rollout->fallback_version)
                                    .text
                              : "");
    print_nodes(rollout, print_as_field);
}

void rollout_view_notice_rejected(const struct job_view *view)
{
    const char *name = name_short_job(view->job);
    if (view->row->rollout.state == CONTROL_ROLLOUT_REJECTED)
        print_notice("%s: this version was rejected; `katydid show %s` says why, and `katydid set %s "
                     "--again` tries it again",
                     name, name, name);
}

void rollout_view_notice_pruned(const struct job_view *view)
{
    if (definition_is_service(&view->signed_.definition))
        print_notice(
            "pruning %s stops it on all its nodes at once; under a new name, it has no version to go back to",
            name_short_job(view->job));
}

// ---- --wait ----

int rollout_view_check_options(const struct command_line *line, const struct definition *definition)
{
    const bool repeats = command_line_has(line, "again");
    if (definition_has_releases(definition) || !(repeats || command_line_has(line, "wait-rollout")))
        return COMMAND_DONE;
    return print_usage("%s needs a job with --restart always or --ensure",
                       repeats ? "--again" : "--wait without `any` or `all`");
}

// Returns true if an online node has yet to follow the outcome: to take a late turn, or, unless that
// `is_overdue`, to go back.
static bool has_stragglers(const struct job_view *view, bool is_overdue)
{
    const struct control_rollout *rollout = &view->row->rollout;
    const struct definition *definition = &view->signed_.definition;
    const bool goes_back = definition_is_service(definition) || definition->rolls_back;
    for (size_t i = 0; i < rollout->group_count; i++) {
        const struct control_rollout_group *group = &rollout->groups[i];
        const bool is_due = group->phase == ROLLOUT_UNKNOWN ||
                            (group->phase >= ROLLOUT_PREPARING && group->phase < ROLLOUT_FAILED);
        const bool is_behind =
            rollout->state == CONTROL_ROLLOUT_REJECTED || group->phase == ROLLOUT_FAILED
                ? goes_back && !is_overdue && rollout->fallback_version &&
                      group->version > rollout->fallback_version
                : (is_due && definition->spread == DEFINITION_SPREAD_ALL) || group->phase == ROLLOUT_TRIAL;
        if (is_behind && !group->is_offline)
            return true;
    }
    return false;
}

// `is_overdue` means that the state has lasted for PATIENCE_MS.
static bool has_ended(const struct job_view *view, bool is_overdue)
{
    switch (view->row->rollout.state) {
    case CONTROL_ROLLOUT_SUCCEEDED:
        return view->row->rollout.total_count && !has_stragglers(view, is_overdue);
    case CONTROL_ROLLOUT_REJECTED:
        return !has_stragglers(view, is_overdue);
    case CONTROL_ROLLOUT_BLOCKED:
        return is_overdue;
    default:
        return view->row->rollout.state == CONTROL_ROLLOUT_HALTED;
    }
}

// Returns why waiting for the release is pointless, or NULL.
static const char *find_obstacle(const struct job_view *view, uint64_t release, bool is_overdue)
{
    if (!view->row)
        return "the job was deleted";
    const struct control_rollout *rollout = &view->row->rollout;
    if (view->signed_.definition.release != release)
        return "another edit has superseded it";
    if (!rollout->state)
        return "the agent does not report it; upgrade the agent to 1.2";
    if (rollout->state >= CONTROL_ROLLOUT_HALTED &&
        (rollout->total_count || rollout->state != CONTROL_ROLLOUT_SUCCEEDED))
        return NULL;
    if (rollout->is_own_only)
        return "this node is a worker and knows only its own state; use a peer";
    if (view->row->paused)
        return "the job is paused";
    if (view->signed_.permission != PERMISSION_GRANTED)
        return permission_text(view->signed_.permission);
    const bool may_place = view->signed_.definition.spread == DEFINITION_SPREAD_ONE && view->row->owner[0];
    // A node that has just joined may not have been seen yet.
    return rollout->total_count || may_place || !is_overdue ? NULL : "no node can run the job";
}

static void print_log(struct client *client, const char *job, const struct control_rollout_node *node)
{
    CLEANUP(buffer_deinit) struct buffer tail = {0}, escaped = {0};
    const struct print_text name = print_format("%s", node->name);
    const struct run_id run = node->run; // the request frees `node`
    if (!run_id_equal(&run, &(struct run_id){0}))
        alert_message_find_tail(client, job, &run, LOG_LINE_COUNT, &tail);
    if (!tail.size)
        return;
    print_notice("the end of its output on %s:", name.text);
    terminal_escape(buffer_view(&tail), TERMINAL_MANY_LINES, &escaped);
    buffer_add_u8(&escaped, 0);
    for (char *rest = (char *)escaped.data; rest;)
        fprintf(stderr, "| %s\n", strsep(&rest, "\n"));
}

// A release that has succeeded stays so, but it can fail on the nodes that an edit selects later.
static bool has_too_many_failures(const struct job_view *view)
{
    const struct control_rollout *rollout = &view->row->rollout;
    const struct definition *definition = &view->signed_.definition;
    return definition->spread == DEFINITION_SPREAD_ALL
               ? rollout->failed_count > rollout->total_count * definition->stages.failed_percent / 100
               : rollout->failed_count && !rollout->ok_count;
}

static int report_outcome(struct client *client, const struct job_view *view)
{
    const struct control_rollout *rollout = &view->row->rollout;
    const char *name = name_short_job(view->job);
    const unsigned long long version = view->signed_.definition.version;
    AUTO_FREE char *summary = rollout_json_summary(rollout);
    print_nodes(rollout, print_as_notice);
    if (rollout->state == CONTROL_ROLLOUT_SUCCEEDED && !has_too_many_failures(view)) {
        print_notice("%s: rolled out: %s", name, summary);
        for (size_t i = 0;
             view->signed_.definition.spread == DEFINITION_SPREAD_ALL && i < rollout->node_count; i++)
            if (!rollout->nodes[i].is_offline &&
                reason_code(rollout->nodes[i].reason) == REASON_RELEASE_NOT_REPORTED)
                return print_status(COMMAND_PARTIAL,
                                    "the outcome on older nodes is unknown; see `katydid runs %s`", name);
        return COMMAND_DONE;
    }
    if (rollout->state == CONTROL_ROLLOUT_REJECTED && has_stragglers(view, false))
        print_notice("%s: the other nodes are going back stage by stage; see `katydid show %s`", name, name);
    if (rollout->failed_count && rollout->node_count)
        print_log(client, view->job, rollout->nodes);
    if (rollout->state == CONTROL_ROLLOUT_SUCCEEDED)
        return print_failure(
            "%s: version %llu has failed on %s: %s; fix the job or those nodes, or use `katydid revert %s`",
            name, version, print_count(rollout->failed_count, "node").text, summary, name);
    return print_failure(
        "%s: the rollout of version %llu was %s: %s; fix the job, or try again with `katydid set %s --again`",
        name, version, rollout_json_state(rollout->state), summary, name);
}

// Says why the rollout does not move. Returns false if nothing is wrong.
static bool explain_delay(const struct control_job *row)
{
    if (!row->problem[0] && row->rollout.state != CONTROL_ROLLOUT_WAITING)
        return false;
    print_notice("%s: still waiting: %s", name_short_job(row->job),
                 row->problem[0] ? reason_text(row->problem).text : "no node is ready");
    print_nodes(&row->rollout, print_as_notice);
    return true;
}

static void describe_outcome(struct object out, const void *item)
{
    const struct control_job *row = item;
    object_job(out, "name", row->job);
    rollout_json_describe(out, &row->rollout);
}

static void add_outcome(json_t *document, const struct control_job *row)
{
    if (!json_object_get(document, "rollouts"))
        json_object_set_new(document, "rollouts", json_array());
    json_array_append_new(json_object_get(document, "rollouts"), object_build(describe_outcome, row, NULL));
}

static int follow(struct session *session, const char *job, uint64_t release, json_t *document)
{
    enum control_rollout_state state = CONTROL_ROLLOUT_NONE;
    uint64_t overdue_ms = UINT64_MAX;
    bool is_explained = false;
    fflush(stdout);
    for (;;) {
        CLEANUP(job_view_close) struct job_view view = {0};
        const bool is_overdue = clock_now_ms() >= overdue_ms;
        session->client.wants_health = is_overdue; // only the arbiter knows the problem
        const int status = job_view_open_or_none(&session->client, &session->trust, job, &view);
        progress_bar_erase();
        RETURN_IF_ERROR(status);
        const char *obstacle = find_obstacle(&view, release, is_overdue);
        const bool is_over = obstacle || has_ended(&view, is_overdue && view.row->rollout.state == state);
        if (is_over && view.row && view.signed_.definition.release == release)
            add_outcome(document, view.row);
        if (obstacle)
            return print_failure("%s: stopped waiting for the rollout: %s", name_short_job(job), obstacle);
        const struct control_rollout *rollout = &view.row->rollout;
        if (is_over)
            return report_outcome(&session->client, &view);
        if (is_overdue && !is_explained)
            is_explained = explain_delay(view.row);
        if (is_overdue || rollout->state != state)
            overdue_ms = clock_now_ms() + PATIENCE_MS;
        state = rollout->state;
        AUTO_FREE char *summary = rollout_json_summary(rollout);
        progress_bar_draw(rollout->ok_count, MAX_OF(rollout->total_count, 1U),
                          print_format("%s: %s", name_short_job(job), summary).text);
        poll(NULL, 0, POLL_MS + (int)MIN_OF(rollout->total_count, 2000U));
    }
}

static void on_interrupt(int number)
{
    static const char TEXT[] =
        "\nkatydid: stopped waiting, but the rollout goes on; `katydid revert JOB` ends it\n";
    (void)!write(STDERR_FILENO, TEXT, sizeof TEXT - 1);
    signal(number, SIG_DFL);
    raise(number);
}

int rollout_view_wait(struct session *session, const char *job, uint64_t release, json_t *document)
{
    struct sigaction before;
    sigaction(SIGINT, NULL, &before);
    if (before.sa_handler != SIG_IGN)
        signal(SIGINT, on_interrupt);
    const int status = follow(session, job, release, document);
    sigaction(SIGINT, &before, NULL);
    return status;
}
