// the commands that sign for a batch: `submit`, `retry --failed` and `cancel --batch`.
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "crdt/scope_match.h"
#include "node/cli/client/batch_view.h"
#include "node/cli/commands.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/commands/batches/task_input.h"
#include "node/cli/commands/jobs/transient_run.h"
#include "node/cli/jobfile/add_options.h"
#include "node/cli/jobfile/standard_input.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/validate/resource_demand.h"
#include "node/os/clock.h"

#define WITHIN_MS_DEFAULT (3LL * 24 * 3600 * 1000)

enum {
    TASK_OVERHEAD_SIZE = 24,   // most that an encoded task needs besides its arguments
    CHUNK_RESERVED_SIZE = 256, // for the name and the version of a chunk, which are added last
    LOCK_WAIT_MS = 60000,
    LOCK_POLL_MS = 10,
    INPUT_WAIT_MS = 5000, // for a pipe to show whether it carries input
};

struct submission {
    const struct command_line *line;
    struct arena arena;
    struct session session;
    struct demand_nodes nodes;
    struct batch_view view;    // what the batch holds so far
    char batch[NAME_JOB_SIZE]; // "namespace/name"
    uint64_t within_ms;
    int64_t submitted_ms;
};

static void submission_deinit(struct submission *submission)
{
    batch_view_deinit(&submission->view);
    demand_nodes_deinit(&submission->nodes);
    session_close(&submission->session);
    arena_deinit(&submission->arena);
}

static int submission_init(struct submission *submission, const struct command_line *line, const char *batch)
{
    *submission = (struct submission){.line = line,
                                      .arena.ceiling = SIZE_MAX,
                                      .within_ms = WITHIN_MS_DEFAULT,
                                      .submitted_ms = clock_wall_ms()};
    RETURN_IF_ERROR(option_duration(line, "within", &submission->within_ms));
    if (!submission->within_ms || submission->within_ms > TRANSIENT_SPAN_MS_MAX)
        return print_usage("--within %s: must be greater than 0 and at most 7d",
                           command_line_find(line, "within"));
    RETURN_IF_ERROR(job_view_name(batch, submission->batch));
    if (strlen(submission->batch) - strcspn(submission->batch, "/") - 1 > TRANSIENT_PREFIX_SIZE_MAX)
        return print_usage("the name of a batch has at most %d characters", TRANSIENT_PREFIX_SIZE_MAX);
    return COMMAND_DONE;
}

// Unlike a job, a batch is refused if no node matches, because nobody would notice it waiting for days.
static int check_nodes(struct submission *submission, const struct definition *chunk)
{
    struct demand_nodes *nodes = &submission->nodes;
    RETURN_IF_ERROR(demand_nodes_load(&submission->session.client, nodes));
    for (size_t i = 0; i < nodes->count; i++)
        if (demand_may_run(&submission->session.signer, chunk, &nodes->members[i]))
            return demand_check_among(&submission->session, chunk, nodes);
    return print_status(COMMAND_NOT_FOUND,
                        "no node matches, so nothing was submitted; `katydid members` shows names and "
                        "labels, and workers need --workers");
}

// Checks and signs a chunk whose task list is set. It will not expire before `expires_ms`.
static int sign_chunk(struct submission *submission, struct definition *chunk, int64_t expires_ms)
{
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
    transient_run_sign(&submission->session, chunk, chunk->batch.name,
                       (struct transient_span){submission->within_ms, (uint64_t)MAX_OF(run_ms, needed_ms)});
    return COMMAND_DONE;
}

static int report_submitted(struct submission *submission, size_t task_count)
{
    const struct command_line *line = submission->line;
    const char *name = name_short_job(submission->batch);
    if (!command_line_has(line, "json"))
        print_line("submitted %s to batch %s, to start within %s", print_count(task_count, "task").text, name,
                   print_duration((int64_t)submission->within_ms).text);
    if (command_line_has(line, "wait"))
        return batches_wait(line, &submission->session.client, submission->batch);
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:s, s:o}", "batch", name, "task_count", document_number(task_count)));
    else
        print_line("wait: katydid wait %s", name);
    return COMMAND_DONE;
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

static struct batch_size measure_batch(const struct batch_view *view)
{
    struct batch_size size = {0};
    for (size_t i = 0; i < view->chunk_count; i++) {
        const struct task_list *list = &view->chunks[i].definition.batch;
        size.task_count += list->round ? 0 : list->count;
        size.chunk_count += !list->round;
        size.last_number = MAX_OF(size.last_number, list->items[list->count - 1].number);
    }
    return size;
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
    qsort(rest.items, rest.count, sizeof *rest.items, by_demand);
    while (rest.count) {
        struct task_list_item items[SPREAD_COUNT_MAX];
        struct definition chunk = *common;
        fill_chunk(&chunk, rest, items);
        if (!chunk.batch.count)
            return print_failure("the command and the arguments of task %u exceed 32 KiB together; move some "
                                 "of them to a file",
                                 rest.items[0].item.number);
        if (++size.chunk_count > TASK_LIST_CHUNK_COUNT_MAX)
            return print_failure(
                "batch %s would have more than %d chunks, one for each submission and each different demand; "
                "use --each-line, or round the demands",
                common->batch.name, TASK_LIST_CHUNK_COUNT_MAX);
        RETURN_IF_ERROR(sign_chunk(submission, &chunk, 0));
        rest = (struct input_tasks){rest.items + chunk.batch.count, rest.count - chunk.batch.count};
    }
    return COMMAND_DONE;
}

static int read_definition(struct submission *submission, struct definition *ret_definition)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    struct job_file_node *map = job_file_map(&submission->arena);
    if (!name_split_job(submission->batch, namespace_name, name))
        return COMMAND_USAGE;
    // Leave out --wait, which means something else to `add`.
    struct command_line line = *submission->line;
    line.values = arena_alloc(&submission->arena, line.value_count + 1, sizeof *line.values);
    line.value_count = 0;
    for (size_t i = 0; i < submission->line->value_count; i++)
        if (strcmp(submission->line->values[i].option->name, "wait") != 0)
            line.values[line.value_count++] = submission->line->values[i];
    RETURN_IF_ERROR(add_options_read(&line, NULL, &submission->arena, map));
    RETURN_IF_ERROR(
        transient_run_read(submission->line, namespace_name, map, &submission->arena, ret_definition));
    memcpy(ret_definition->batch.name, name, sizeof name);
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

// Locks the agent's directory, so that concurrent submissions through this node get different task numbers.
// Returns the descriptor to close, or -1 if the directory is not readable. No task is lost without the lock.
static int lock_numbers(const struct client *client)
{
    const int fd = open(client->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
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
    RETURN_IF_ERROR(batch_view_add_chunks(&submission->session, submission->batch, &submission->view));
    RETURN_IF_ERROR(sign_tasks(submission, common, tasks));
    return session_put(&submission->session);
}

int commands_submit(const struct command_line *line)
{
    CLEANUP(submission_deinit) struct submission submission = {0};
    struct definition common = {0};
    struct input_tasks tasks = {0};
    uint8_t random[3];
    clock_entropy(random, sizeof random);
    const struct print_text generated = print_format("batch-%s", print_hex(random, sizeof random).text);
    const char *name = command_line_find(line, "batch");
    RETURN_IF_ERROR(submission_init(&submission, line, name ? name : generated.text));
    RETURN_IF_ERROR(read_definition(&submission, &common));
    RETURN_IF_ERROR(task_input_read(line, &common, &submission.arena, &tasks));
    RETURN_IF_ERROR(read_input(&submission, &common));
    RETURN_IF_ERROR(session_open_signing(line, &submission.session));
    RETURN_IF_ERROR(transient_run_fit(&submission.session, &common, &submission.arena));
    common.batch.total_count = (uint32_t)tasks.count;
    const int lock = name ? lock_numbers(&submission.session.client) : -1;
    const int status = append_tasks(&submission, &common, tasks);
    if (lock >= 0)
        close(lock);
    if (status != COMMAND_DONE)
        return status;
    task_input_notice_unused(line, &common, tasks);
    demand_notice_offline(&submission.session.client, &common, NULL, 0);
    return report_submitted(&submission, tasks.count);
}

// --- retry and cancel ---

// Fetches the batch that the command names, with its chunks and the tasks that `request` selects.
static int open_batch(struct submission *submission, const struct command_line *line,
                      struct control_request request)
{
    struct session *session = &submission->session;
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    RETURN_IF_ERROR(submission_init(submission, line, command_line_argument(line, 0)));
    RETURN_IF_ERROR(session_open_signing(line, session));
    if (name_split_job(submission->batch, namespace_name, name))
        RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_TRIGGER, namespace_name, NULL));
    request.job = submission->batch;
    RETURN_IF_ERROR(batch_view_fetch(&session->client, request, &submission->view));
    return batch_view_add_chunks(session, submission->batch, &submission->view);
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
static int retry_submission(struct submission *submission, struct trust_definition *chunks, size_t count)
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
        // The agent chose this chunk, so another operator's command would be signed unseen.
        if (!node_id_equal(&chunks[i].signer_id, &submission->session.signer.operator_->id))
            return print_failure("task %u was submitted by %s, and only that key can retry it; `katydid "
                                 "batches %s --failed` lists the tasks",
                                 chunk->batch.items[0].number, chunks[i].signer,
                                 name_short_job(submission->batch));
        chunk->batch.round = round;
        chunk->batch.total_count = (uint32_t)task_count;
        RETURN_IF_ERROR(sign_chunk(submission, chunk, expires_ms));
    }
    return COMMAND_DONE;
}

int batches_retry(const struct command_line *line)
{
    CLEANUP(submission_deinit) struct submission submission = {0};
    const struct batch_view *view = &submission.view;
    if (command_line_has(line, "chain") || command_line_has(line, "on"))
        return print_usage(
            "--failed repeats the tasks of a batch, and cannot be combined with --chain or --on");
    RETURN_IF_ERROR(open_batch(&submission, line, (struct control_request){.failed = true}));
    if (!view->task_count)
        return print_failure("no task of %s has failed; `katydid batches` shows its progress",
                             name_short_job(submission.batch));
    for (size_t first = 0, end = 0; first < view->chunk_count; first = end) {
        while (end < view->chunk_count && view->chunks[end].definition.batch.submission ==
                                              view->chunks[first].definition.batch.submission)
            end++;
        RETURN_IF_ERROR(retry_submission(&submission, view->chunks + first, end - first));
    }
    RETURN_IF_ERROR(session_put(&submission.session));
    return report_submitted(&submission, view->task_count);
}

int batches_cancel(const struct command_line *line)
{
    CLEANUP(submission_deinit) struct submission submission = {0};
    const struct batch_view *view = &submission.view;
    RETURN_IF_ERROR(open_batch(&submission, line, (struct control_request){0}));
    const char *name = name_short_job(submission.batch);
    const uint32_t open_count = view->batches->running_count + view->batches->waiting_count;
    if (view->batches->status == LEDGER_OK)
        return print_failure("batch %s has already ended", name);
    for (size_t i = 0; i < view->chunk_count; i++) {
        char job[NAME_JOB_SIZE];
        name_join_job(view->chunks[i].definition.namespace_name, view->chunks[i].definition.name, job);
        transient_run_cancel(&submission.session, job);
    }
    RETURN_IF_ERROR(session_put(&submission.session));
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:s, s:o}", "batch", name, "task_count", document_number(open_count)));
    else if (!open_count)
        print_line("batch %s has ended; `katydid status` no longer lists it", name);
    else
        print_line("requested cancellation of %s of %s", print_count(open_count, "task").text, name);
    return COMMAND_DONE;
}
