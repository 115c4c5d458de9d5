// task_index.h - the files of a run with several tasks: a list of what each task has collected.
//
// The run's result names the index in place of an archive, so it is signed, replicated and pruned like one.
// The format is protocol:
//
//   index = TASK_INDEX_TAG | entry ...
//   entry = hash | size u64 | name size u8 | folder | name size u8 | node
//
// The values of the task of an item precede its entry: an entry with the folder "." and their size, then the
// text.
//
// A retry that leaves tasks out ends with an entry without a folder. That names the index of the repeated
// run, or has size 0 if that index is unknown.
#ifndef NODE_CORE_JOBS_CONTENT_TASK_INDEX_H
#define NODE_CORE_JOBS_CONTENT_TASK_INDEX_H

#include "node/core/jobs/content/content.h"

struct attempts_row;
struct history_item;
struct reason;

enum { TASK_INDEX_TAG = 'T', TASK_INDEX_SIZE_MAX = 16 * 1024 * 1024 }; // no archive begins with the tag

struct task_index_entry {
    struct content_ref files; // may be empty
    char folder[NAME_SIZE];   // the task's number, or the name of its node
    char node[NAME_SIZE];     // to be asked first
    struct bytes values;      // of the task of an item; points into the index
};

// Stores the index of a run in the attempt table. Returns an empty reference if the run has nothing for a
// downstream job. Notes in `reason` if the files of a task are incomplete.
struct content_ref task_index_store_row(struct contents *contents, const struct job *job,
                                        const struct attempts_row *run, struct reason *reason);
// Stores the index of a run from a sorted history, whose tasks follow it.
struct content_ref task_index_store_run(struct contents *contents, const struct job *job,
                                        const struct history_item *run);

// Reads the next entry. Returns false if it is malformed.
bool task_index_next(struct reader *entries, struct task_index_entry *ret) WARN_UNUSED;

#endif
