// finish_files.c - between the end of a command and its result, checks that the staged files are unchanged,
// and collects files.
#include "node/os/clock.h"
#include "node/runner/loop/runner_state.h"

enum { LIMIT_MS = 2 * 3600 * 1000 };

static const struct files_report INTERRUPTION = {.outcome = FILES_INTERRUPTED};
static const struct files_report TIMEOUT = {
    .outcome = FILES_FAILED,
    .detail =
        "it took too long; it gets the job's --time-limit once more, up to 2 hours, while its key is valid"};

// A failed or partial collection fails a run that would otherwise have succeeded.
static void add_collection(struct frame *frame, const struct files_report *report)
{
    frame->result.files = report->collected;
    if (report->outcome == FILES_DONE) {
        if (report->detail[0])
            frame_add_reason(frame, reason_make(REASON_COLLECT_NO_MATCH, report->detail).packed);
        return;
    }
    const struct reason failure =
        report->outcome == FILES_INTERRUPTED ? reason_make(REASON_COLLECT_INTERRUPTED)
        : report->outcome == FILES_NO_SPACE  ? reason_make(REASON_COLLECT_NO_SPACE)
                                             : reason_make(REASON_COLLECT_FAILED, report->detail);
    frame_add_reason(frame, failure.packed);
    if (frame->result.status == LEDGER_OK)
        frame->result.status = LEDGER_FAILED;
}

// `report` is NULL if there was nothing to do.
static void complete(struct runner *runner, struct processes_run *run, const struct files_report *report)
{
    struct processes_files *files = &run->files;
    if (report && files->task.grants.size)
        add_collection(&run->frame, report);
    if (files->lacks_upstream_files && run->frame.pid)
        frame_add_reason(&run->frame, REASON_CONST(UPSTREAM_FILES_EMPTY));
    for (size_t i = 0; i < FILES_FOLDER_COUNT; i++)
        if (staged_release(&runner->staged, &files->copies[i],
                           report ? &report->fingerprints[i] : &(struct hash){{0}}))
            frame_add_reason(&run->frame, REASON_CONST(FILES_CHANGED));
    files_helper_close(&files->helper);
    files_task_deinit(&files->task);
    *files = (struct processes_files){0};
    start_ended(runner, run);
}

static void on_change(void *context, const struct children_entry *child)
{
    struct runner *runner = context;
    struct processes_run **run = runner->processes.items;
    if (child->report.phase != SUPERVISOR_DONE)
        return;
    while ((*run)->files.helper.child != child)
        run++;
    const struct files_report report = files_helper_end(&(*run)->files.helper);
    if (report.outcome != FILES_INTERRUPTED)
        complete(runner, *run, &report);
}

static void advance(struct runner *runner, struct processes_run *run)
{
    if (clock_now_ms() >= run->deadline_ms) {
        complete(runner, run, &TIMEOUT);
        return;
    }
    files_helper_tick(&run->files.helper);
    if (run->files.helper.child || runner->child.state != CHILD_UP)
        return;
    const struct files_launcher launcher = {&runner->children, &runner->child, {on_change, runner}};
    const struct account *user = account_find(&runner->accounts, run->files.user, clock_now_ms());
    if (user)
        files_helper_start(&run->files.helper, &launcher, user, &run->files.task);
    else if (!runner->accounts.is_pending)
        complete(runner, run,
                 &(struct files_report){.outcome = FILES_FAILED, .detail = "the job's user is unknown"});
}

void finish_files_begin(struct runner *runner, struct processes_run *run)
{
    if (!processes_is_finishing(run) || !run->frame.pid) {
        complete(runner, run, NULL);
        return;
    }
    // This result stands if the runner dies. start_ended() replaces it, and reports a broken journal.
    // A success without its files is then lost, not failed: another node may already be repeating the run.
    struct frame provisional = run->frame;
    if (run->files.task.grants.size) {
        if (provisional.result.status == LEDGER_OK)
            provisional.result.status = LEDGER_LOST;
        add_collection(&provisional, &INTERRUPTION);
    }
    (void)!start_journal_result(runner, run, provisional);
    durable_start_sync_soon(runner);
    run->deadline_ms =
        clock_now_ms() + MIN_OF(run->files.limit_ms ? run->files.limit_ms : UINT64_MAX, (uint64_t)LIMIT_MS);
    advance(runner, run);
}

void finish_files_cancel(struct runner *runner, struct processes_run *run)
{
    complete(runner, run, &INTERRUPTION);
}

void finish_files_tick(struct runner *runner)
{
    for (size_t i = 0; i < runner->processes.count; i++)
        if (processes_is_finishing(runner->processes.items[i]))
            advance(runner, runner->processes.items[i]);
        else
            files_supply_tick(&runner->processes.items[i]->supply, &runner->child);
}
