#include "node/runner/loop/preflight.h"

#include <string.h>

#include "node/os/clock.h"
#include "node/runner/exec/environment.h"
#include "proto/reason/reason.h"

static void send_reply(struct preflight *preflight, const struct frame_preflight *query,
                       const struct reason *problem)
{
    struct frame frame = {.kind = FRAME_PREFLIGHT, .preflight = *query};
    reason_copy(frame.reason, sizeof frame.reason, problem->packed);
    child_send(preflight->child, &frame);
}

static struct preflight_item *find_free_slot(struct preflight *preflight)
{
    for (size_t i = 0; preflight->started_count < PREFLIGHT_PER_BEAT_MAX && i < PREFLIGHT_COUNT_MAX; i++)
        if (!preflight->items[i].dry_run)
            return &preflight->items[i];
    return NULL;
}

static void on_change(void *context, const struct children_entry *child)
{
    struct preflight *preflight = context;
    struct preflight_item *item = preflight->items;
    const struct spawn_diagnosis *diagnosis = &child->report.diagnosis;
    if (child->report.phase != SUPERVISOR_DONE)
        return;
    while (item->dry_run != child)
        item++;
    struct reason problem = diagnosis->exec_problem;
    if (diagnosis->reason.packed[0])
        problem = reason_make(REASON_PREFLIGHT_FAILED, item->node, diagnosis->reason.packed);
    item->dry_run = NULL;
    send_reply(preflight, &item->query, &problem);
}

// Starts a dry run of the job's command. Returns false if no slot or descriptor is available.
static bool start_dry_run(struct preflight *preflight, const struct check *check,
                          const struct frame_preflight *query)
{
    struct preflight_item *item = find_free_slot(preflight);
    char *const empty[] = {NULL};
    struct spawn_request request = {.argv = empty,
                                    .environment = empty,
                                    .path = exec_check_search_path(&check->definition),
                                    .account = &check->user,
                                    .directory = check->definition.directory,
                                    .subject = exec_check_subject_of(&check->definition, check->self->name),
                                    .is_dry_run = true};
    struct spawn_pipes pipes;
    if (!item || !spawn_open_null(&pipes))
        return false;
    request.subject.is_as_user = true;
    if (environment_works_in_files(&check->definition))
        request.directory = "/";
    *item = (struct preflight_item){.query = *query, .until_ms = clock_now_ms() + PREFLIGHT_LIMIT_MS};
    memcpy(item->node, request.subject.node, sizeof item->node);
    item->dry_run = children_submit(children_prepare(preflight->children, NULL, &request, &pipes,
                                                     (struct children_owner){on_change, preflight}));
    preflight->started_count++;
    return true;
}

void preflight_start(struct preflight *preflight, const struct check_context *context,
                     const struct frame_preflight *query, bool is_stopping)
{
    struct check check;
    struct reason problem = {0};
    const struct frame_start start = {.definition = query->definition, .cause = FRAME_MANUAL, .attempt = 1};
    int outcome = check_eligibility(&check, context, &start);
    if (outcome == CHECK_DENIED && check.self)
        problem = reason_make(REASON_PREFLIGHT_DENIED, check.self->name, check.reason.packed);
    else if (outcome == 0 && check.user_error == REASON_USER_UNKNOWN)
        problem = reason_make(REASON_PREFLIGHT_USER_UNKNOWN, check.user.name, check.self->name);
    if (outcome != 0 || check.user_error || is_stopping || !start_dry_run(preflight, &check, query))
        send_reply(preflight, query, &problem);
    check_deinit(&check);
}

void preflight_tick(struct preflight *preflight, uint64_t now_ms)
{
    preflight->started_count = 0;
    for (size_t i = 0; i < PREFLIGHT_COUNT_MAX; i++)
        if (preflight->items[i].dry_run && now_ms >= preflight->items[i].until_ms)
            children_send(preflight->items[i].dry_run, SUPERVISOR_KILL);
}
