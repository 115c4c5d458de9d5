#include "node/core/jobs/content/task_index.h"

#include <stdio.h>
#include <string.h>

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/history_rows.h"
#include "node/ledger/run_kind.h"
#include "proto/reason/reason.h"
#include "proto/record/transient_job.h"

#define VALUES_MARK "." // versions before 1.2 refuse this folder

struct task_index { // set the first two members
    struct contents *contents;
    const struct job *job;
    struct buffer data;
    bool has_files;
};

static void add_entry(struct task_index *index, const struct content_ref *files, const char *folder,
                      const char *node)
{
    struct buffer *out = &index->data;
    if (!out->size)
        buffer_add_u8(out, TASK_INDEX_TAG);
    buffer_add(out, &files->hash, HASH_SIZE);
    buffer_add_u64(out, files->size_bytes);
    buffer_add_u8(out, (uint8_t)strlen(folder));
    buffer_add_text(out, folder);
    buffer_add_u8(out, (uint8_t)strlen(node));
    buffer_add_text(out, node);
    index->has_files |= files->size_bytes > 0;
}

static void add_task(struct task_index *index, const struct node_id *target, const struct node_id *executor,
                     const struct content_ref *files, const char *values)
{
    const struct directory_node *node = directory_find(&index->contents->self->directory, executor);
    char folder[NAME_SIZE];
    if (run_target_of(target) == RUN_NUMBERED)
        snprintf(folder, sizeof folder, "%u", spread_task_of(target).number);
    else if (node && !node->has_lost_name)
        memcpy(folder, node->name, sizeof folder);
    else
        hex_encode(target->b, sizeof(uint64_t), folder);
    if (values) {
        add_entry(index, &(struct content_ref){.size_bytes = strlen(values)}, VALUES_MARK, "");
        buffer_add_text(&index->data, values);
    }
    add_entry(index, files, folder, node ? node->name : "");
}

// Stores and frees the index.
static struct content_ref store(struct task_index *index, const struct attempts_key *run,
                                const struct ledger_root *root)
{
    struct contents *contents = index->contents;
    const struct table_run_request *row = jobs_find_request(contents->jobs, &run->cause);
    const bool is_retry = run_kind_of_key(run) == RUN_MANUAL && !ledger_root_is_zero(root) &&
                          !hash_equal(&root->cause, &run->cause);
    if (is_retry && (!row || row->body.keeps_files)) {
        add_entry(index, row ? &row->body.kept_files : &(struct content_ref){0}, "", "");
        index->has_files |= row || jobs_definition(contents->jobs, index->job)->files.collect_count;
    }
    CLEANUP(buffer_deinit) struct buffer data = index->data;
    if (!index->has_files || transient_is_job(index->job->name))
        return (struct content_ref){0};
    return content_put_files(contents, index->job, buffer_view(&data));
}

static bool read_name(struct reader *entries, char ret[NAME_SIZE])
{
    const struct bytes name = reader_bytes(entries, reader_u8(entries));
    snprintf(ret, NAME_SIZE, "%.*s", (int)name.size, name.size ? (const char *)name.data : "");
    return !entries->failed && strlen(ret) == name.size && ret[0] != '.' && !strchr(ret, '/');
}

struct content_ref task_index_store_run(struct contents *contents, const struct job *job,
                                        const struct history_item *run)
{
    struct task_index index = {.contents = contents, .job = job};
    for (const struct history_item *task = run + 1; task <= run + run->task_count; task++) {
        const struct history_run *attempt = history_deciding_run(task);
        if (attempt)
            add_task(&index, &task->key.target, &attempt->executor, &attempt->files, attempt->values);
    }
    return store(&index, &run->key, &run->root);
}

struct content_ref task_index_store_row(struct contents *contents, const struct job *job,
                                        const struct attempts_row *run, struct reason *reason)
{
    struct task_index index = {.contents = contents, .job = job};
    for (const struct attempts_row *task = NULL;
         (task = attempts_next_task(&job->attempts, &run->key, task));) {
        const enum ledger_status ok = LEDGER_OK;
        const struct attempt *success = FIND_BY(task->attempts, task->attempt_count, status, &ok);
        const struct attempt *attempt = success ? success : attempts_last_ended(task);
        if (attempt)
            add_task(&index, &task->key.target, &attempt->executor, &attempt->files, attempt->values);
        if (attempt && attempt->has_failed_collection && !reason_find(reason->packed, REASON_COLLECT_IN_TASK))
            reason_append(reason, REASON_CONST(COLLECT_IN_TASK));
    }
    return store(&index, &run->key, &run->root);
}

bool task_index_next(struct reader *entries, struct task_index_entry *ret)
{
    struct reader ahead = *entries;
    const uint64_t size = content_manifest_next(&ahead).size_bytes;
    ret->values = (struct bytes){0};
    if (bytes_equal(reader_bytes(&ahead, reader_u8(&ahead)), bytes_of_text(VALUES_MARK)) &&
        !reader_u8(&ahead) && size <= LIMIT_ITEM_VALUES_SIZE_MAX) {
        ret->values = reader_bytes(&ahead, (size_t)size);
        *entries = ahead;
    }
    ret->files = content_manifest_next(entries);
    return read_name(entries, ret->folder) && read_name(entries, ret->node) &&
           ret->files.size_bytes <= CONTENT_SIZE_MAX;
}
