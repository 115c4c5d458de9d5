// the commands that sign the chunks of a batch: `submit`, `retry --failed` and `key revoke --adopt`.
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "crdt/scope_match.h"
#include "node/cli/client/batch_view.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/commands.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/commands/batches/task_input.h"
#include "node/cli/commands/jobs/transient_run.h"
#include "node/cli/files/attachments.h"
#include "node/cli/jobfile/add_options.h"
#include "node/cli/jobfile/standard_input.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/options/option.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/validate/preflight_warnings.h"
#include "node/cli/validate/resource_demand.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/reason/reason.h"

#define WITHIN_MS_DEFAULT (3LL * 24 * 3600 * 1000)

enum {
    TASK_OVERHEAD_SIZE = 24,   // most that an encoded task needs besides its arguments
    CHUNK_RESERVED_SIZE = 256, // for the name and the version of a chunk, which are added last
    LOCK_WAIT_MS = 60000,
    LOCK_POLL_MS = 10,
    STOP_POLL_MS = 250,
    INPUT_WAIT_MS = 5000, // for a pipe to show whether it carries input
};

struct submission {
    const struct command_line *line;
    struct arena arena;
    struct session session;
    struct demand_nodes nodes;
    struct attachments attachments;
    struct batch_view view; // what the batch holds so far
    struct batch_ref ref;
    uint64_t within_ms;
    int64_t submitted_ms;
    bool trusts_author; // the tasks are adopted by the command that revokes their key
};

static void submission_deinit(struct submission *submission)
{
    batch_view_deinit(&submission->view);
    demand_nodes_deinit(&submission->nodes);
    attachments_deinit(&submission->attachments);
    session_close(&submission->session);
    arena_deinit(&submission->arena);
}

static int submission_init(struct submission *submission, const struct command_line *line, const char *batch)
{
    *submission =
        (struct submission){.line = line, .arena.ceiling = SIZE_MAX, .submitted_ms = clock_wall_ms()};
    RETURN_IF_ERROR(option_within(line, WITHIN_MS_DEFAULT, &submission->within_ms));
    RETURN_IF_ERROR(job_view_name(batch, submission->ref.batch));
    if (strlen(submission->ref.batch) - strcspn(submission->ref.batch, "/") - 1 > TRANSIENT_PREFIX_SIZE_MAX)
        return print_usage("the name of a batch has at most %d characters", TRANSIENT_PREFIX_SIZE_MAX);
    return COMMAND_DONE;
}

// Unlike a job, a batch is refused if no node matches, because nobody would notice it waiting for days.
static int check_nodes(struct submission *submission, const struct definition *chunk)
{
    struct demand_nodes *nodes = &submission->nodes;
    if (!nodes->count) // only for the first chunk
        warnings_check_collect(&(struct warnings){0}, chunk);
    RETURN_IF_ERROR(demand_nodes_load(&submission->session.client, nodes));
    for (size_t i = 0; i < nodes->count; i++)
        if (demand_may_run(&submission->session.signer, chunk, &nodes->members[i]))
            return demand_check_among(&submission->session, chunk, nodes);
    return print_status(COMMAND_NOT_FOUND,
                        "no node matches, so nothing was submitted; `katydid members` shows names and "
                        "labels, and workers need --workers");
}

// Checks and signs a chunk whose task list is set. It will not expire before `expires_ms`.
static int sign_chunk(struct submission *submission, struct definition *chunk, int64_t expires_ms,
                      struct attachments_origin origin, const struct gate_origin *source)
{
    char job[NAME_JOB_SIZE];
    uint32_t priority = 0;
    for (size_t i = 0; i < chunk->batch.count; i++)
        priority = MAX_OF(priority, chunk->batch.items[i].priority);
    chunk->priority = priority + 1;
    chunk->fanout = (struct spread){.kind = SPREAD_TASKS, .count = (uint32_t)chunk->batch.count};
    chunk->batch.submitted_ms = submission->submitted_ms;
    memcpy(chunk->name, chunk->batch.name, sizeof chunk->name); // for messages
    RETURN_IF_ERROR(sign_fit_definition(&submission->session.signer, chunk, &submission->arena));
    RETURN_IF_ERROR(check_nodes(submission, chunk));
    const int64_t limit_ms =
        chunk->time_limit_ms ? (int64_t)chunk->time_limit_ms : DEFINITION_TIME_LIMIT_MS_DEFAULT;
    const int64_t run_ms = MIN_OF(limit_ms * (chunk->retry_times + 1), TRANSIENT_SPAN_MS_MAX);
    // The expiry is rounded up to a full hour, so any time in the hour before `expires_ms` will do.
    const int64_t needed_ms = expires_ms - 1800 * INT64_C(1000) - TRANSIENT_KEEP_MS - clock_wall_ms() -
                              (int64_t)submission->within_ms;
    const struct transient_span span = {submission->within_ms, (uint64_t)MAX_OF(run_ms, needed_ms)};
    RETURN_IF_ERROR(transient_run_define(&submission->session, chunk, chunk->batch.name, span, source));
    RETURN_IF_ERROR(attachments_upload(&submission->attachments, &submission->session, chunk, origin));
    name_join_job(chunk->namespace_name, chunk->name, job);
    transient_run_request(&submission->session, job, (struct run_request){.action = RUN_REQUEST_RUN},
                          submission->within_ms);
    return COMMAND_DONE;
}

// `first` is the number of the first new task, or 0 for a retry.
static int print_submitted(struct submission *submission, size_t task_count, uint32_t first)
{
    const struct command_line *line = submission->line;
    const char *name = name_short_job(submission->ref.batch);
    const struct print_text id = batch_ref_text(&submission->ref);
    struct batch_ref tasks = {.first = first, .last = first + (uint32_t)task_count - 1};
    memcpy(tasks.batch, submission->ref.batch, sizeof tasks.batch);
    if (command_line_has(line, "print-id")) {
        print_line("%s", id.text);
        return COMMAND_DONE;
    }
    RESULT_HINT(print_line("submitted %s to batch %s%s%s, to start within %s",
                           print_count(task_count, "task").text, name, first ? " as " : "",
                           first ? batch_ref_text(&tasks).text : "",
                           print_duration((int64_t)submission->within_ms).text));
    if (command_line_has(line, "wait"))
        return batches_wait(&submission->session.client, &submission->ref);
    RESULT_SHOW(json_pack("{s:s, s:o, s:s, s:o*, s:o*}", "batch", name, "task_count",
                          document_number(task_count), "id", id.text, "first_task",
                          first ? document_number(first) : NULL, "last_task",
                          first ? document_number(tasks.last) : NULL),
                print_line("wait: katydid wait %s", id.text));
    return COMMAND_DONE;
}

static int report_submitted(struct submission *submission, size_t task_count, uint32_t first)
{
    const int status = attachments_replicate(&submission->attachments, &submission->session.client);
    RETURN_IF_ERROR(print_submitted(submission, task_count, first));
    return command_line_has(submission->line, "wait") ? COMMAND_DONE : status;
}

// --- submit ---

static int compare_demands(const struct resources *a, const struct resources *b)
{
    for (size_t i = 0; i < MIN_OF(a->count, b->count); i++) {
        const int order = strcmp(a->items[i].name, b->items[i].name);
        if (order || a->items[i].amount != b->items[i].amount)
            return order ? order : a->items[i].amount < b->items[i].amount ? -1 : 1;
    }
    return (a->count > b->count) - (a->count < b->count);
}

static int by_demand(const void *left, const void *right)
{
    const struct input_task *a = left, *b = right;
    const int order = compare_demands(&a->demand, &b->demand);
    return order ? order : (a->item.number > b->item.number) - (a->item.number < b->item.number);
}

// Puts the first tasks of `rest` into the chunk, as many as have the same demand and fit.
static void fill_chunk(struct definition *chunk, struct input_tasks rest,
                       struct task_list_item items[SPREAD_COUNT_MAX])
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    chunk->demand = rest.items[0].demand;
    definition_encode(chunk, &body);
    chunk->batch.items = items;
    size_t size = body.size + CHUNK_RESERVED_SIZE;
    for (size_t i = 0; i < MIN_OF(rest.count, (size_t)SPREAD_COUNT_MAX); i++) {
        size += TASK_OVERHEAD_SIZE + rest.items[i].item.arguments.size;
        if (size > LIMIT_DEFINITION_SIZE_MAX || compare_demands(&chunk->demand, &rest.items[i].demand))
            break;
        items[chunk->batch.count++] = rest.items[i].item;
    }
}

struct batch_size {
    size_t task_count, chunk_count; // without retries
    uint32_t last_number;
};

// The chunks of a revoked key use up nothing, but their numbers are not given again if `submit` could have
// chosen them.
static struct batch_size measure_batch(const struct batch_view *view)
{
    struct batch_size size = {0};
    for (size_t i = 0; i < view->chunk_count; i++) {
        const struct task_list *list = &view->chunks[i].definition.batch;
        const uint32_t last_number = list->items[list->count - 1].number;
        const bool is_granted = view->chunks[i].permission == PERMISSION_GRANTED;
        if (is_granted && !list->round) {
            size.task_count += list->count;
            size.chunk_count++;
        }
        if (is_granted || last_number <= TASK_LIST_BATCH_COUNT_MAX)
            size.last_number = MAX_OF(size.last_number, last_number);
    }
    return size;
}

static int sign_part(struct submission *submission, const struct definition *common, struct input_tasks rest,
                     struct batch_size *size)
{
    qsort(rest.items, rest.count, sizeof *rest.items, by_demand);
    while (rest.count) {
        struct task_list_item items[SPREAD_COUNT_MAX];
        struct definition chunk = *common;
        fill_chunk(&chunk, rest, items);
        if (!chunk.batch.count)
            return print_failure("the command and the arguments of task %u exceed 32 KiB together; move some "
                                 "of them to a file",
                                 rest.items[0].item.number);
        if (++size->chunk_count > TASK_LIST_CHUNK_COUNT_MAX)
            return print_failure(
                "batch %s would have more than %d chunks, one for each submission and each different demand; "
                "use --each-line, or round the demands",
                common->batch.name, TASK_LIST_CHUNK_COUNT_MAX);
        RETURN_IF_ERROR(
            sign_chunk(submission, &chunk, 0, (struct attachments_origin){.prefix = ""}, GATE_TYPED));
        rest = (struct input_tasks){rest.items + chunk.batch.count, rest.count - chunk.batch.count};
    }
    return COMMAND_DONE;
}

static int sign_tasks(struct submission *submission, const struct definition *common, struct input_tasks rest)
{
    struct batch_size size = measure_batch(&submission->view);
    if (size.task_count + rest.count > TASK_LIST_BATCH_COUNT_MAX)
        return print_failure("batch %s already has %zu of at most %d tasks; use another name",
                             common->batch.name, size.task_count, TASK_LIST_BATCH_COUNT_MAX);
    for (struct input_task *task = rest.items; task < rest.items + rest.count; task++) {
        task->item.number += size.last_number;
        if (!task->has_priority)
            task->item.priority = definition_priority(common);
    }
    struct definition part = *common;
    for (size_t at = 0; at < rest.count; at += part.batch.total_count) {
        part.batch.submission += UINT64_C(1) << 32;
        part.batch.total_count = (uint32_t)MIN_OF(rest.count - at, (size_t)TASK_LIST_PART_COUNT_MAX);
        RETURN_IF_ERROR(sign_part(submission, &part,
                                  (struct input_tasks){rest.items + at, part.batch.total_count}, &size));
    }
    return COMMAND_DONE;
}

// Adds --directory as an absolute path, by default the current one. For `~` or attached files, leaves it to
// the node.
static int add_directory(struct submission *submission, struct command_line *line)
{
    const char *path = command_line_find(submission->line, "directory");
    if (path && strcmp(path, "~") == 0 && command_line_has(line, "attach"))
        return print_usage("with --attach, --directory must be a path instead of ~");
    const bool is_elsewhere = location_url(submission->line) != NULL;
    if (path ? strcmp(path, "~") == 0 : is_elsewhere || command_line_has(line, "attach"))
        return COMMAND_DONE;
    if (is_elsewhere && path[0] != '/')
        return print_usage("--directory %s: with --url, give the full path on the nodes", path);
    if (!path || path[0] != '/') {
        AUTO_FREE char *current = get_current_dir_name();
        if (!current)
            return print_failure("cannot find the current directory: %s; use --directory", strerror(errno));
        path = arena_text_format(&submission->arena, "%s%s%s", current, path ? "/" : "", path ? path : "");
    }
    line->values[line->value_count++] =
        (struct command_value){command_find_option(line->command, "--directory"), path};
    return COMMAND_DONE;
}

static int read_definition(struct submission *submission, struct definition *ret_definition)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    struct job_file_node *map = job_file_map(&submission->arena);
    if (!name_split_job(submission->ref.batch, namespace_name, name))
        return COMMAND_USAGE;
    // Leave out --wait, which means something else to `add`.
    struct command_line line = *submission->line;
    line.values = arena_alloc(&submission->arena, line.value_count + 1, sizeof *line.values);
    line.value_count = 0;
    for (size_t i = 0; i < submission->line->value_count; i++)
        if (!name_is_listed(submission->line->values[i].option->name, "wait,directory"))
            line.values[line.value_count++] = submission->line->values[i];
    RETURN_IF_ERROR(add_directory(submission, &line));
    RETURN_IF_ERROR(add_options_read(&line, NULL, &submission->arena, map));
    RETURN_IF_ERROR(
        transient_run_read(submission->line, namespace_name, map, &submission->arena, ret_definition));
    RETURN_IF_ERROR(attachments_hash_from(&ret_definition->files, (struct attachments_origin){.prefix = ""}));
    // Python holds back what it writes to a pipe, so `logs` of a running task would be empty.
    static const struct definition_pair UNBUFFERED = {"PYTHONUNBUFFERED", "1"};
    if (!ret_definition->env_file && !definition_sets_variable(ret_definition, UNBUFFERED.key) &&
        ret_definition->environment_count < LIMIT_ENVIRONMENT_COUNT_MAX)
        ret_definition->environment =
            job_file_extend(&submission->arena, ret_definition->environment,
                            &ret_definition->environment_count, &UNBUFFERED, sizeof UNBUFFERED);
    memcpy(ret_definition->batch.name, name, sizeof name);
    while (!(uint32_t)ret_definition->batch.submission)
        clock_entropy(&ret_definition->batch.submission, sizeof ret_definition->batch.submission);
    return COMMAND_DONE;
}

// Input may be meant as a list of tasks or as data for each of them, so an option must say which.
static int read_input(struct submission *submission, struct definition *common)
{
    static const char ADVICE[] =
        "add `--each-line -` for one task per line, `--stdin -` to pass it to every task, or -n to ignore it";
    if (standard_input_is_requested(submission->line))
        return transient_run_read_input(submission->line, common, &submission->arena);
    const enum standard_input_state state = standard_input_peek(submission->line, INPUT_WAIT_MS);
    if (state == STANDARD_INPUT_UNREAD)
        return print_usage("standard input would be lost, so nothing was submitted; %s", ADVICE);
    if (state == STANDARD_INPUT_SHARED)
        print_notice("standard input is left to the calling script; %s", ADVICE);
    if (state == STANDARD_INPUT_SILENT)
        print_notice("standard input is open but silent, and is not read; %s", ADVICE);
    return COMMAND_DONE;
}

// Takes a lock, so that concurrent submissions with one key directory get different task numbers.
// Returns the descriptor to close, or -1 if there is no such directory. No task is lost without the lock.
static int lock_numbers(const struct session *session)
{
    const char *keys = session->trust.keys;
    const int fd = keystore_exists(keys) ? keystore_open_lock(keys, "submit.lock") : -1;
    const uint64_t until_ms = clock_now_ms() + LOCK_WAIT_MS;
    while (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        if (clock_now_ms() > until_ms) {
            print_notice("another `katydid submit` is not finishing; its tasks may get the same numbers");
            break;
        }
        (void)poll(NULL, 0, LOCK_POLL_MS);
    }
    return fd;
}

static int append_tasks(struct submission *submission, const struct definition *common,
                        struct input_tasks tasks)
{
    RETURN_IF_ERROR(batch_view_add_chunks(&submission->session, &submission->ref, &submission->view));
    RETURN_IF_ERROR(sign_tasks(submission, common, tasks));
    return session_put(&submission->session);
}

int commands_submit(const struct command_line *line)
{
    static const char CONFLICT[] = "--print-id cannot be combined with --wait or --json";
    CLEANUP(submission_deinit) struct submission submission = {0};
    struct definition common = {0};
    struct input_tasks tasks = {0};
    uint8_t random[3];
    clock_entropy(random, sizeof random);
    const struct print_text generated =
        print_format(TRANSIENT_BATCH "%s", print_hex(random, sizeof random).text);
    const char *name = command_line_find(line, "batch");
    if (command_line_has(line, "print-id"))
        RETURN_IF_ERROR(command_line_has(line, "wait") ? print_usage("%s", CONFLICT)
                                                       : result_refuse_json(CONFLICT));
    RETURN_IF_ERROR(submission_init(&submission, line, name ? name : generated.text));
    RETURN_IF_ERROR(read_definition(&submission, &common));
    RETURN_IF_ERROR(task_input_read(line, &common, &submission.arena, &tasks));
    RETURN_IF_ERROR(read_input(&submission, &common));
    RETURN_IF_ERROR(session_open_signing(line, &submission.session));
    RETURN_IF_ERROR(transient_run_fit(&submission.session, &common, &submission.arena));
    int lock = name ? lock_numbers(&submission.session) : -1;
    const int status = append_tasks(&submission, &common, tasks);
    file_close_fd(&lock);
    RETURN_IF_ERROR(status);
    task_input_notice_unused(line, &common, tasks);
    demand_notice_offline(&submission.session.client, &common, NULL, 0);
    submission.ref.submission = (uint32_t)common.batch.submission;
    return report_submitted(&submission, tasks.count, measure_batch(&submission.view).last_number + 1);
}

// --- retry and adoption ---

// Fetches the tasks that `request` selects, and all chunks of their batch.
static int fetch_batch(struct submission *submission, struct control_request request)
{
    struct batch_ref whole = {0};
    memcpy(whole.batch, submission->ref.batch, sizeof whole.batch);
    RETURN_IF_ERROR(batch_view_fetch(&submission->session.client, batch_ref_select(&submission->ref, request),
                                     &submission->view));
    return batch_view_add_chunks(&submission->session, &whole, &submission->view);
}

// Returns the chunk that holds a task of the view, or NULL.
static const struct trust_definition *find_chunk(const struct batch_view *view,
                                                 const struct control_batch_task *task)
{
    const char *slash = strchr(task->job, '/');
    for (size_t i = 0; slash && i < view->chunk_count; i++)
        if (strcmp(view->chunks[i].definition.name, slash + 1) == 0)
            return &view->chunks[i];
    return NULL;
}

// Reduces the chunk's task list to the tasks in the view.
static void keep_listed(struct submission *submission, struct definition *chunk)
{
    const struct batch_view *view = &submission->view;
    struct task_list_item *items = arena_alloc(&submission->arena, chunk->batch.count, sizeof *items);
    char job[NAME_JOB_SIZE];
    size_t count = 0;
    name_join_job(chunk->namespace_name, chunk->name, job);
    for (size_t i = 0; i < view->task_count && count < chunk->batch.count; i++) {
        const struct task_list_item *task =
            strcmp(view->tasks[i].job, job) == 0
                ? FIND_BY(chunk->batch.items, chunk->batch.count, number, &view->tasks[i].number)
                : NULL;
        if (task)
            items[count++] = *task;
    }
    chunk->batch.items = items;
    chunk->batch.count = count;
}

// Signs the next round of one submission, given all its chunks. The new chunks outlive the old ones, or the
// failures would show again.
static int retry_submission(struct submission *submission, struct trust_definition *chunks, size_t count,
                            const struct node_id *author)
{
    const uint32_t round = chunks[0].definition.batch.round + 1;
    size_t task_count = 0;
    int64_t expires_ms = 0;
    for (size_t i = 0; i < count; i++) {
        keep_listed(submission, &chunks[i].definition);
        task_count += chunks[i].definition.batch.count;
        expires_ms = MAX_OF(expires_ms, transient_expires_ms(chunks[i].definition.name));
    }
    for (size_t i = 0; i < count; i++) {
        struct definition *chunk = &chunks[i].definition;
        if (!chunk->batch.count)
            continue;
        for (size_t k = 0; k < chunk->batch.count; k++)
            if (!batch_ref_has(&submission->ref, &chunk->batch, chunk->batch.items[k].number))
                return print_failure("the agent returned task %u, which was not asked for; do not trust it",
                                     chunk->batch.items[k].number);
        // The agent chose this chunk, so another operator's command would be signed unseen.
        if (!node_id_equal(&chunks[i].signer_id, author))
            return print_failure("task %u was submitted by %s, and only that key can retry it; `katydid "
                                 "batches %s --failed` lists the tasks",
                                 chunk->batch.items[0].number, chunks[i].signer,
                                 name_short_job(submission->ref.batch));
        chunk->batch.round = round;
        chunk->batch.total_count = (uint32_t)task_count;
        char old[NAME_JOB_SIZE];
        name_join_job(chunk->namespace_name, chunk->name, old);
        const struct attachments_origin origin = {
            .job = old, .is_foreign = !node_id_equal(author, &submission->session.signer.operator_->id)};
        struct gate_origin source = gate_origin_of_job(&submission->session.trust, &chunks[i]);
        source.is_denied &= !submission->trusts_author;
        gate_judge_job(&submission->session.signer, &source, chunk, true);
        source.attached = (struct content_ref){0}; // sign_chunk() copies them from the old job
        RETURN_IF_ERROR(sign_chunk(submission, chunk, expires_ms, origin, &source));
    }
    return COMMAND_DONE;
}

// Submits the tasks of the view again. All must have been signed by `author`.
static int resubmit(struct submission *submission, const struct node_id *author)
{
    const struct batch_view *view = &submission->view;
    for (size_t first = 0, end = 0; first < view->chunk_count; first = end) {
        const struct definition *chunk = &view->chunks[first].definition;
        RETURN_IF_ERROR(sign_check(&submission->session.signer, SCOPE_TRIGGER, chunk->namespace_name, NULL));
        while (end < view->chunk_count &&
               view->chunks[end].definition.batch.submission == chunk->batch.submission)
            end++;
        RETURN_IF_ERROR(retry_submission(submission, view->chunks + first, end - first, author));
    }
    return session_put(&submission->session);
}

// Drops the cancelled tasks of all submissions but the latest from the view, since that may have replaced
// them.
static void drop_replaced(struct submission *submission)
{
    struct batch_view *view = &submission->view;
    struct batch_ref named = submission->ref;
    uint32_t latest = 0, number = 0;
    size_t kept = 0;
    for (size_t i = 0; i < view->chunk_count; i++) {
        const struct task_list *list = &view->chunks[i].definition.batch;
        latest = list->items->number > number ? (uint32_t)list->submission : latest;
        number = MAX_OF(number, list->items->number);
    }
    for (size_t i = 0; i < view->task_count; i++) {
        const struct control_batch_task task = view->tasks[i];
        if (!task.is_cancelled || task.submission == latest) {
            view->tasks[kept++] = task;
        } else if (named.submission != task.submission) {
            named.submission = task.submission;
            print_notice(
                "cancelled tasks of an earlier submission are left out; `katydid retry %s` repeats them",
                batch_ref_text(&named).text);
        }
    }
    view->task_count = kept;
}

int batches_retry(const struct command_line *line)
{
    CLEANUP(submission_deinit) struct submission submission = {0};
    struct batch_ref ref = {0};
    if (command_line_has(line, "chain") || command_line_has(line, "on"))
        return print_usage(
            "--failed repeats the tasks of a batch, and cannot be combined with --chain or --on");
    RETURN_IF_ERROR(batch_ref_read(line, 0, &ref));
    RETURN_IF_ERROR(submission_init(&submission, line, ref.batch));
    submission.ref = ref;
    RETURN_IF_ERROR(session_open_signing(line, &submission.session));
    RETURN_IF_ERROR(fetch_batch(&submission, (struct control_request){.failed = true}));
    if (!ref.submission && !ref.last)
        drop_replaced(&submission);
    if (!submission.view.task_count)
        return print_failure("no task of %s has failed; `katydid batches` shows its progress",
                             batch_ref_text(&ref).text);
    RETURN_IF_ERROR(resubmit(&submission, &submission.session.signer.operator_->id));
    return report_submitted(&submission, submission.view.task_count, 0);
}

// Reduces the view to the key's tasks that have not ended, or have ended by its revocation. Returns one that
// is paused or running, or NULL.
static const struct control_batch_task *keep_orphans(struct batch_view *view, const struct node_id *key)
{
    const struct control_batch_task *busy = NULL;
    size_t kept = 0;
    for (size_t i = 0; i < view->task_count; i++) {
        const struct control_batch_task task = view->tasks[i];
        const bool is_open = task.status == LEDGER_OPEN;
        const bool is_stopped =
            task.status != LEDGER_OK && (reason_find(task.reason, REASON_STOPPED_KEY_REVOKED) ||
                                         reason_find(task.reason, REASON_STOPPED_KEY_EXPIRED));
        const struct trust_definition *chunk =
            is_open || is_stopped || task.status == LEDGER_DENIED ? find_chunk(view, &task) : NULL;
        if (!chunk || !node_id_equal(&chunk->signer_id, key) || task.is_cancelled)
            continue;
        if (is_stopped && chunk->definition.on_lost == DEFINITION_ON_LOST_REPORT)
            continue;
        if (task.is_paused || (is_open && task.started_ms && !task.ended_ms))
            busy = &view->tasks[kept];
        view->tasks[kept++] = task;
    }
    view->task_count = kept;
    return busy;
}

// Reduces the view to the first tasks, for which there is room.
static void keep_fitting(struct batch_view *view, struct batches_orphans *orphans)
{
    const struct trust_definition *last = NULL;
    size_t kept = 0;
    for (; kept < view->task_count; kept++) {
        const struct trust_definition *chunk = find_chunk(view, &view->tasks[kept]);
        if (chunk != last && orphans->room_bytes <= 0)
            break;
        orphans->room_bytes -=
            chunk == last ? 0 : (int64_t)(chunk->body.size + BATCHES_RECORD_OVERHEAD_BYTES);
        last = chunk;
    }
    orphans->has_rest = kept < view->task_count;
    view->task_count = kept;
}

// A revocation voids the run requests of the old chunks, so a new signature could not keep those going.
int batches_adopt(const struct command_line *line, const char *batch, struct batches_orphans *orphans)
{
    CLEANUP(submission_deinit) struct submission submission = {0};
    struct batch_view *view = &submission.view;
    RETURN_IF_ERROR(submission_init(&submission, line, batch));
    RETURN_IF_ERROR((orphans->adopts ? session_open_signing : session_open)(line, &submission.session));
    for (;; (void)poll(NULL, 0, STOP_POLL_MS)) {
        RETURN_IF_ERROR(fetch_batch(&submission, (struct control_request){.tasks = true}));
        const struct control_batch_task *busy = keep_orphans(view, &orphans->key);
        orphans->count = view->task_count;
        if (!orphans->adopts || !orphans->count)
            return COMMAND_DONE;
        if (!busy)
            break;
        if (busy->is_paused || clock_now_ms() > orphans->until_ms)
            return print_failure(
                "batch %s is not adopted while its task %u is %s; repeat this command afterwards",
                name_short_job(batch), busy->number, batch_view_state(busy));
    }
    const struct scope *scope = permission_find_scope(&submission.session.trust.log, &orphans->key);
    for (size_t i = 0; i < view->chunk_count; i++) {
        struct permission_request request = permission_for_definition(&view->chunks[i].definition);
        request.other_action = SCOPE_TRIGGER;
        if (node_id_equal(&view->chunks[i].signer_id, &orphans->key) &&
            !permission_is_in_scope(scope, &request))
            return print_failure("batch %s is not adopted: the key's reduced permissions had stopped it",
                                 name_short_job(batch));
    }
    keep_fitting(view, orphans);
    if (!view->task_count)
        return COMMAND_DONE;
    submission.trusts_author = !orphans->is_doubted;
    RETURN_IF_ERROR(resubmit(&submission, &orphans->key));
    return attachments_replicate(&submission.attachments, &submission.session.client);
}
