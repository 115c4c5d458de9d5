// runner_watches.c - authorizes file triggers, and starts and stops their watchers accordingly.
#include "node/runner/loop/runner_state.h"

// Starts or stops the watcher of a file trigger. It runs only while the job is authorized on this node and
// the job's user exists.
static void authorize_watch(struct runner *runner, struct watchers_item *item, uint64_t now_ms)
{
    struct check check;
    struct check_context context = runner_context(runner);
    const struct frame_start start = {.definition = item->definition, .trigger = item->trigger};
    context.allows_pause = true; // an edit during the pause must know which changes it drops
    int outcome = check_eligibility(&check, &context, &start);
    item->is_paused = check.is_paused;
    item->is_elsewhere = check_is_placed_elsewhere(&check, outcome);
    if (outcome == 0)
        item->owner = check_share_owner(&check);
    if (outcome == CHECK_NEED)
        child_send(&runner->child, &(struct frame){.kind = FRAME_NEED, .record = item->definition});
    else if (item->is_elsewhere)
        watchers_leave(&runner->watchers, item);
    else if (outcome != 0 || check.user_error)
        watchers_disable(item, outcome ? REASON_NONE : check.user_error, check.user.name);
    else
        watchers_enable(&runner->watchers, item, &check.definition, &check.user, now_ms);
    check_deinit(&check);
}

// Scans the path of a dropped trigger once more, as the user that the job's current definition authorizes.
static void authorize_last_scan(struct runner *runner, struct watchers_item *item, uint64_t now_ms)
{
    struct check check;
    struct check_context context = runner_context(runner);
    const struct frame_start start = {.definition = item->dropped_by};
    context.allows_pause = true;
    int outcome = check_eligibility(&check, &context, &start);
    if (check_is_placed_elsewhere(&check, outcome))
        outcome = 0;
    if (now_ms >= item->last_scan_until_ms || outcome == CHECK_DENIED)
        watchers_scan_dropped(&runner->watchers, item, NULL, now_ms);
    else if (outcome == 0 && !check.user_error)
        watchers_scan_dropped(&runner->watchers, item, &check.user, now_ms);
    check_deinit(&check);
}

// Asks for the definition of a state that was loaded from disk. The network process sends it unasked only if
// the job still has a file trigger on this node.
static void request_definition(struct runner *runner, const struct watchers_item *item)
{
    const struct hash *latest = watchers_latest_definition(&runner->watchers, item);
    if (latest)
        child_send(&runner->child, &(struct frame){.kind = FRAME_NEED, .record = *latest});
}

void runner_update_watches(struct runner *runner, uint64_t now_ms)
{
    watchers_cancel_overdue(&runner->watchers, now_ms);
    watchers_prune(&runner->watchers, runner->is_stopping);
    for (size_t i = 0; i < runner->watchers.count; i++) {
        struct watchers_item *item = runner->watchers.items[i];
        if (!hash_is_zero(&item->definition))
            authorize_watch(runner, item, now_ms);
        else if (item->last_scan_until_ms && !runner->is_stopping)
            authorize_last_scan(runner, item, now_ms);
        else if (hash_is_zero(&item->dropped_by) && !runner->is_stopping)
            request_definition(runner, item);
    }
    watchers_tick(&runner->watchers);
}
