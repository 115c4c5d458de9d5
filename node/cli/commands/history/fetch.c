// the `fetch` command: downloads the files that runs have collected.
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/client/batch_view.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/run_ref.h"
#include "node/cli/client/seen_versions.h"
#include "node/cli/client/sign_gate.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/files/destination.h"
#include "node/cli/files/expected_files.h"
#include "node/cli/jobfile/job_files_syntax.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/task_rows.h"
#include "node/ledger/collection_failure.h"
#include "node/ledger/run_outcome.h"
#include "node/runner/exec/environment.h"
#include "proto/base/text.h"
#include "proto/reason/reason.h"
#include "proto/record/transient_job.h"

enum { PRELOAD_COUNT = 256, PRELOAD_BYTES = 4 * 1024 * 1024 };

struct fetching {
    const struct command_line *line;
    struct session *session;
    struct arena *arena;
    struct copy_key key;
    struct destination destination;
    struct preload { // the small results of the next tasks
        struct content_stream streams[PRELOAD_COUNT];
        size_t count;
        struct arena arena;
    } preload;
    bool is_users_folder; // the destination was typed, and exists
    bool is_run_id;       // so only the agent says which job is meant
    size_t fetched_count, failed_count, open_count, empty_count, unsuccessful_count; // of runs or tasks
};

static int read_rows(struct client *client, const char *job, const char *run, struct task_rows *rows)
{
    client_send(client, &(struct control_request){.kind = CONTROL_RUNS, .job = job, .run = run});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);)
        task_rows_add(rows, &reply.is.run);
    const int status = client_end(client);
    return status == COMMAND_PARTIAL ? COMMAND_DONE : status;
}

// Replaces a variable in a pattern.
static const char *insert(const char *pattern, const char *variable, const char *value, struct arena *arena)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    for (char name[NAME_SIZE]; *pattern;) {
        const size_t size = environment_read_reference(pattern, name);
        const bool matches = size && strcmp(name, variable) == 0;
        buffer_add(&text, matches ? value : pattern, matches ? strlen(value) : 1);
        pattern += matches ? size : 1;
    }
    return arena_text(arena, buffer_view(&text));
}

static struct hash key_of_folder(const struct fetching *fetching, const char *real_path)
{
    char job[NAME_JOB_SIZE]; // the chunks of a batch count as one
    transient_strip(fetching->session->view.job, job);
    return destination_mark_key(SEEN_FETCH, real_path, job);
}

static bool is_users_key(const struct fetching *fetching, const struct node_id *signer)
{
    AUTO_FREE char *path = location_operator_key(fetching->line, fetching->session->trust.keys);
    struct keystore_key key;
    if (access(path, R_OK) != 0 || keystore_read_public(path, &key) != COMMAND_DONE)
        return false;
    const struct node_id own = node_id_of(&key.public_key);
    return node_id_equal(&own, signer);
}

// Patterns that the user may not have meant write only into a folder that `fetch` has created for their job.
static int check_folder(const struct fetching *fetching, const char *pattern, const char *resolved)
{
    const struct session *session = fetching->session;
    struct gate_origin origin = gate_origin_of_job(&session->trust, &session->view.signed_);
    origin.is_unproven = fetching->is_run_id;
    AUTO_FREE char *path = realpath(fetching->destination.path, NULL);
    if (!fetching->is_users_folder || (path && seen_get(session->trust.seen, key_of_folder(fetching, path))))
        return COMMAND_DONE;
    if (expected_has_variable(resolved)) {
        print_notice("a node could choose any name for the variable in %s", pattern);
    } else if (!gate_warn(&origin)) {
        if (gate_knows_pattern(&session->trust, &session->view.signed_, pattern) &&
            is_users_key(fetching, &origin.key))
            return COMMAND_DONE;
        print_notice("%s, by %s, collects %s, which you have not typed on this machine", origin.subject,
                     origin.author, pattern);
    }
    return print_failure("%s exists; name a new folder, or the files with --expect GLOB",
                         fetching->destination.path);
}

// Expects what the user has typed, or else what the job's signed definition collects.
static int expect_files(struct fetching *fetching, const char *job)
{
    const struct definition *definition = &fetching->session->view.signed_.definition;
    const struct definition_files *files = &definition->files;
    struct expected_files *expected = &fetching->destination.expected;
    size_t typed_count = 0;
    RETURN_IF_ERROR(session_find_job(fetching->session, job));
    *expected = (struct expected_files){0};
    for (const char *glob; (glob = command_line_find_nth(fetching->line, "expect", typed_count));
         typed_count++) {
        expected_add(expected, glob, fetching->arena);
        if (fetching->session->view.row)
            gate_remember_pattern(&fetching->session->trust, &fetching->session->view.signed_.signer_id,
                                  definition, glob);
    }
    if (!typed_count && !fetching->session->view.row)
        return print_status(COMMAND_NOT_FOUND,
                            "job %s was removed; name the files that it collected with --expect GLOB",
                            name_short_job(job));
    for (size_t i = 0; !typed_count && i < files->collect_count; i++) {
        const char *pattern = insert(files->collect[i], ENVIRONMENT_PREFIX "JOB", job, fetching->arena);
        RETURN_IF_ERROR(check_folder(fetching, files->collect[i], pattern));
        expected_add(expected, pattern, fetching->arena);
    }
    for (size_t i = 0; definition_seals_files(definition) && i < files->exclude_count; i++) // of a `cp`
        expected_exclude(expected, files->excludes[i], fetching->arena);
    fetching->destination.key = definition_seals_files(definition) ? &fetching->key : NULL;
    return fetching->destination.key ? copy_key_load(fetching->session, job, &fetching->key) : COMMAND_DONE;
}

static bool is_small(const struct control_run *row)
{
    return row->files.size_bytes && row->files.size_bytes <= CONTENT_PIECE_SIZE_MAX;
}

// Returns the files of `row` if they are small. Reads those of the rows up to `end` in the same round trip.
static struct bytes preload(struct fetching *fetching, const struct control_run *row,
                            const struct control_run *end)
{
    struct preload *all = &fetching->preload;
    const struct content_stream *known = FIND_BY(all->streams, all->count, ref, &row->files);
    if (known || !is_small(row))
        return known ? known->preloaded : (struct bytes){0};
    arena_deinit(&all->arena);
    *all = (struct preload){.arena.ceiling = SIZE_MAX};
    for (uint64_t size_bytes = 0; row < end && all->count < PRELOAD_COUNT && size_bytes < PRELOAD_BYTES;
         row++)
        if (is_small(row)) {
            all->streams[all->count++] =
                (struct content_stream){&fetching->session->client, row->job, row->files, .node = row->node};
            size_bytes += row->files.size_bytes;
        }
    content_stream_preload(all->streams, all->count, &all->arena);
    return all->streams->preloaded;
}

// `row` is NULL if the result is not known. The rows up to `end` are likely to be next.
static void fetch_row(struct fetching *fetching, const struct control_run *row, const struct control_run *end,
                      const char *subfolder)
{
    fetching->destination.subfolder = subfolder;
    if (!row || run_status_of_reply(row) == LEDGER_OPEN) {
        fetching->open_count++;
        return;
    }
    const char *failure = collection_failure_find(row->reason);
    int status = failure
                     ? print_failure("%s: %s", subfolder ? subfolder : row->node, reason_text(failure).text)
                     : COMMAND_DONE;
    fetching->unsuccessful_count += row->files.size_bytes && row->status != LEDGER_OK;
    fetching->destination.preloaded = preload(fetching, row, end);
    if (row->files.size_bytes &&
        destination_download(&fetching->destination, fetching->session, row) != COMMAND_DONE)
        status = COMMAND_FAILED;
    if (status != COMMAND_DONE)
        fetching->failed_count++;
    else if (row->files.size_bytes)
        fetching->fetched_count++;
    else
        fetching->empty_count++;
}

// Returns the named run or task, or else the newest run that has ended without a task or of which a command
// has ended, or NULL.
static const struct control_run *find_run(const struct task_rows *rows, const char *prefix)
{
    const struct control_run *run = NULL;
    for (size_t i = 0; i < rows->count; i++) {
        const struct control_run *row = &rows->rows[i];
        run = row->is_task ? run : row;
        if (*prefix && text_starts_with(print_hex(&row->run, RUN_ID_SIZE).text, prefix))
            return row;
        const bool has_no_task =
            !row->is_task && !row->task_count && (row->status == LEDGER_OK || row->status == LEDGER_FAILED);
        if (!*prefix && (has_no_task || (row->started_ms && row->ended_ms)))
            return run;
    }
    return NULL;
}

// Returns true if the job's signed definition gives each node or task a subfolder.
static bool has_subfolders(const struct job_view *view)
{
    const struct definition *job = &view->signed_.definition;
    const bool is_for_one_node = transient_is_job(job->name) && job->node[0] && !strpbrk(job->node, "*?,");
    return view->row && !is_for_one_node &&
           (job->spread == DEFINITION_SPREAD_ALL || job->fanout.kind != SPREAD_NONE);
}

// A name that no signed record confirms gets a prefix, or the agent could choose among the user's folders.
static struct print_text subfolder_of(const struct session *session, const struct control_run *task)
{
    const struct definition *job = &session->view.signed_.definition;
    const bool is_numbered =
        !session->view.row || (job->fanout.kind != SPREAD_NONE && job->fanout.kind != SPREAD_ROLLING);
    if (task->task_number)
        return print_format("%s%u", is_numbered ? "" : "task-", task->task_number);
    return print_format("%s%s", directory_next_named(&session->directory, task->node, NULL) ? "" : "node-",
                        task->node);
}

static int fetch_run(struct fetching *fetching, const char *typed)
{
    CLEANUP(task_rows_deinit) struct task_rows rows = {0};
    struct run_ref ref;
    RETURN_IF_ERROR(run_ref_resolve(&fetching->session->client, typed, &ref));
    if (ref.run[0]) // refuses an ambiguous prefix
        RETURN_IF_ERROR(run_ref_find(&fetching->session->client, &ref, &(struct control_run){0}));
    RETURN_IF_ERROR(read_rows(&fetching->session->client, ref.job, ref.run, &rows));
    const struct control_run *run = find_run(&rows, ref.run);
    if (!run)
        return print_status(COMMAND_NOT_FOUND, "no recent run of %s has ended; `katydid runs %s` lists them",
                            typed, typed);
    fetching->is_run_id = run_ref_may_be_run(typed);
    RETURN_IF_ERROR(expect_files(fetching, ref.job[0] ? ref.job : run->job));
    // A node or another key can cause a run without tasks, so the row does not choose the layout.
    const bool is_nested = !ref.run[0] && has_subfolders(&fetching->session->view);
    if (run->task_count || is_nested)
        RETURN_IF_ERROR(nodes_load(fetching->session));
    if (!run->task_count)
        fetch_row(fetching, run, run + 1, is_nested ? subfolder_of(fetching->session, run).text : NULL);
    for (const struct control_run *task = run + 1;
         run->task_count && task < rows.rows + rows.count && task->is_task; task++)
        fetch_row(fetching, task,
                  MIN_OF(run + 1 + run->task_count, (const struct control_run *)rows.rows + rows.count),
                  subfolder_of(fetching->session, task).text);
    return COMMAND_DONE;
}

static int by_job(const void *a, const void *b)
{
    return strcmp(((const struct control_batch_task *)a)->job, ((const struct control_batch_task *)b)->job);
}

static int fetch_batch(struct fetching *fetching, const struct command_line *line)
{
    CLEANUP(batch_view_deinit) struct batch_view view = {0};
    struct batch_ref ref = {0};
    RETURN_IF_ERROR(batch_ref_read(line, 0, &ref));
    RETURN_IF_ERROR(batch_view_fetch(&fetching->session->client,
                                     batch_ref_select(&ref, (struct control_request){.tasks = true}), &view));
    if (view.task_count)
        qsort(view.tasks, view.task_count, sizeof *view.tasks, by_job);
    for (size_t i = 0; i < view.task_count;) {
        CLEANUP(task_rows_deinit) struct task_rows rows = {0};
        const char *job = view.tasks[i].job;
        RETURN_IF_ERROR(read_rows(&fetching->session->client, job, "", &rows));
        RETURN_IF_ERROR(expect_files(fetching, job));
        for (; i < view.task_count && strcmp(view.tasks[i].job, job) == 0; i++) {
            const struct control_batch_task *task = &view.tasks[i];
            const struct control_run unstarted = {.status = task->status, .reason = task->reason};
            fetch_row(fetching, task->attempt ? FIND_BY(rows.rows, rows.count, run, &task->run) : &unstarted,
                      rows.rows + rows.count, print_format("%u", task->number).text);
        }
    }
    return COMMAND_DONE;
}

// The hash is the user's, but the job's signer has chosen the names, so they go only into a new folder.
static int fetch_attached(struct fetching *fetching, const char *typed, const char *content)
{
    struct definition_files files = {0};
    char job[NAME_JOB_SIZE];
    if (!job_files_parse_content(content, &files))
        return print_usage("--content %.100s: expected HASH-SIZE as `katydid show` prints it", content);
    if (access(fetching->destination.path, F_OK) == 0)
        return print_failure("%s exists; name a new folder", fetching->destination.path);
    RETURN_IF_ERROR(job_view_name(typed, job));
    const struct control_run row = {.job = job, .node = "", .files = files.attached};
    static const char *const ANY[] = {"*", ".*"};
    for (size_t i = 0; i < COUNT_OF(ANY); i++)
        expected_add(&fetching->destination.expected, ANY[i], fetching->arena);
    fetching->fetched_count++;
    return destination_download(&fetching->destination, fetching->session, &row);
}

// Returns the default folder. No name contains a "+", so jobs of different namespaces never share one.
static const char *name_folder(struct arena *arena, const char *typed)
{
    const char *name = arena_text_name(arena, typed, true), *slash = strchr(typed, '/');
    return slash ? arena_text_format(arena, "fetched-%.*s+%s", (int)(slash - typed), name,
                                     name + (slash - typed) + 1)
                 : arena_text_format(arena, "fetched-%s", name);
}

int commands_fetch(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    const char *typed = command_line_argument(line, 0), *folder = command_line_argument(line, 1);
    if (!folder || !*folder) // not ".", because the job's signer and its nodes choose the names
        folder = name_folder(&arena, typed);
    AUTO_FREE char *path = print_new("%s%s", folder, folder[strlen(folder) - 1] == '/' ? "" : "/");
    struct fetching fetching = {
        .line = line,
        .session = &session,
        .arena = &arena,
        .is_users_folder = folder == command_line_argument(line, 1) && access(folder, F_OK) == 0,
        .destination = {.path = path,
                        .is_private = folder != command_line_argument(line, 1),

                        .target.policy = command_line_has(line, "force") ? ARCHIVE_REPLACE : ARCHIVE_KEEP}};
    RETURN_IF_ERROR(session_open(line, &session));
    const char *content = command_line_find(line, "content");
    const int status = content                    ? fetch_attached(&fetching, typed, content)
                       : batch_ref_is_meant(line) ? fetch_batch(&fetching, line)
                                                  : fetch_run(&fetching, typed);
    arena_deinit(&fetching.preload.arena);
    RETURN_IF_ERROR(destination_commit(&fetching.destination));
    RETURN_IF_ERROR(status);
    if (!fetching.fetched_count && !fetching.failed_count)
        return print_status(COMMAND_NOT_FOUND, "%s has collected no files%s", typed,
                            fetching.open_count ? " yet" : "; only those that match --collect are kept");
    if (fetching.destination.created[0] && !content)
        seen_raise(session.trust.seen, key_of_folder(&fetching, fetching.destination.created), 1);
    RESULT_SHOW(
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "folder", document_text(path), "file_count",
                  document_number(fetching.destination.file_count), "fetched",
                  document_number(fetching.fetched_count), "failed", document_number(fetching.failed_count),
                  "unfinished", document_number(fetching.open_count), "without_files",
                  document_number(fetching.empty_count)),
        print_line("fetched %s to %s", print_count(fetching.destination.file_count, "file").text, path));
    if (fetching.destination.has_unexpected)
        print_notice("if the job's --collect has changed since the run, or has a variable that holds a path, "
                     "name the files with --expect; "
                     "otherwise distrust the node");
    if (fetching.unsuccessful_count)
        print_notice("warning: the files of %s that did not succeed may be incomplete",
                     print_count(fetching.unsuccessful_count, "task").text);
    if (fetching.empty_count)
        print_notice("%s collected no files", print_count(fetching.empty_count, "task").text);
    if (fetching.open_count)
        print_notice("no result yet of %s; repeat this command later",
                     print_count(fetching.open_count, "task").text);
    return fetching.failed_count ? COMMAND_FAILED : fetching.open_count ? COMMAND_PARTIAL : COMMAND_DONE;
}
