#include "node/cli/commands/fleet/upgrade_wanted.h"

#include <string.h>

#include "node/cli/client/session.h"
#include "node/cli/commands/fleet/upgrade_step.h"
#include "node/cli/files/attachments.h"
#include "node/cli/files/request_order.h"
#include "node/cli/output/print.h"
#include "node/ledger/rollout_plan.h"

#define NAMESPACE "katydid" // not main, whose keys could pause the job or take its name
#define NAME      "upgrade"
#define JOB       NAMESPACE "/" NAME
#define NOT_KEPT  "this is not the wanted version for nodes that join later: "

enum plan_step upgrade_wanted_judge(const struct definition *run, const struct exec_nodes *nodes)
{
    static const enum plan_standing STANDINGS[EXEC_STATE_COUNT] = {
        [EXEC_OPEN] = PLAN_ON_TRIAL,      [EXEC_OK] = PLAN_PASSED,        [EXEC_FAILED] = PLAN_FAILED,
        [EXEC_CANCELLED] = PLAN_EXPECTED, [EXEC_NOT_RUN] = PLAN_EXPECTED, [EXEC_OFFLINE] = PLAN_ABSENT};
    struct plan plan = {.stages = &run->fanout};
    for (const struct exec_node *node = nodes->items; node < nodes->items + nodes->count; node++)
        if (node->state != EXEC_LEFT_ALONE)
            plan_add(&plan,
                     node->state == EXEC_OFFLINE && node->task.has_run ? PLAN_SILENT : STANDINGS[node->state],
                     NULL);
    return plan_decide(&plan).step;
}

static const char *time_of(const struct definition *definition)
{
    for (size_t i = 0; i < definition->environment_count; i++)
        if (strcmp(definition->environment[i].key, UPGRADE_STEP_TIME) == 0)
            return definition->environment[i].value;
    return "";
}

// Signs and stores the next version of the job in session->view.
static int put_job(struct session *session, struct definition job, struct bytes binaries)
{
    static const struct definition_trigger ENSURE = {.kind = DEFINITION_ENSURE};
    CLEANUP(attachments_deinit) struct attachments attachments = {0};
    struct job_change_base base;
    memcpy(job.namespace_name, NAMESPACE, sizeof NAMESPACE);
    memcpy(job.name, NAME, sizeof NAME);
    job.triggers = &ENSURE;
    job.trigger_count = 1;
    job.fanout = (struct spread){0};
    job.spread = DEFINITION_SPREAD_ALL;
    job.on_lost = DEFINITION_ON_LOST_RERUN;
    // The step of 1.1 knows no time for this job, so after any earlier upgrade it prints this and exits with
    // 0.
    job.failure_pattern = "left alone: it has the later upgrade";
    if (session->view.row) {
        job_view_base(&session->signer, &session->view, &base);
        job_change_set_next(&job, &base, sign_stamp(&session->signer));
    } else {
        job_change_set_first(&job, session->view.dead_incarnation + 1, sign_stamp(&session->signer));
    }
    RETURN_IF_ERROR(sign_definition(&session->signer, &job, GATE_TYPED, session_add(session), NULL));
    RETURN_IF_ERROR(attachments_upload(&attachments, session, &job,
                                       (struct attachments_origin){.prefix = "", .content = binaries}));
    RETURN_IF_ERROR(session_put(session));
    print_notice("nodes that return or join get this version too; see `katydid show " JOB
                 "`, or end that with `katydid rm " JOB "`");
    return attachments_replicate(&attachments, &session->client);
}

int upgrade_wanted_update(const struct exec_upgrade *upgrade, struct session *session,
                          const struct definition *run, const struct exec_nodes *nodes)
{
    if (!upgrade->becomes_wanted)
        return print_status(COMMAND_DONE, NOT_KEPT "that needs an upgrade without --node, patterns and !=");
    if (upgrade_wanted_judge(run, nodes) != PLAN_DONE || nodes->is_cancelled ||
        reason_find(nodes->reason.packed, REASON_ROLLOUT_STOPPED))
        return print_status(COMMAND_DONE,
                            NOT_KEPT "the upgrade has not succeeded; if it still does, repeat the command");
    RETURN_IF_ERROR(session_find_job(session, JOB));
    const struct definition *present = session->view.row ? &session->view.signed_.definition : run;
    if (!present->is_upgrade)
        return print_failure(NOT_KEPT "another job is named " JOB "; remove it, and repeat the command");
    request_order_set_own(time_of(run));
    if (request_order_is_later(time_of(present)))
        return print_status(COMMAND_DONE, NOT_KEPT "a later upgrade has succeeded meanwhile");
    return put_job(session, *run, upgrade->attached);
}
