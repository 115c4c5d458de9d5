// task_list.h - the tasks of a batch that one definition holds.
//
// `katydid submit` cuts a submission into chunks. Each chunk is a transient job of the kind SPREAD_TASKS,
// whose tasks share its command and resource demand. A batch consists of the chunks of one namespace that
// carry its name. A task is identified by its submission and number; `katydid retry` puts it into a new chunk
// of the next round, and the highest round counts.
//
// 1.0 cannot read a submission of more than TASK_LIST_PART_COUNT_MAX tasks. A larger one is therefore signed
// as several parts, whose `submission` agrees in the low 32 bits. Users name the whole by those bits.
#ifndef PROTO_RECORD_TASK_LIST_H
#define PROTO_RECORD_TASK_LIST_H

#include "proto/base/bytes.h"
#include "proto/base/name_validation.h"
#include "proto/record/spread_settings.h"

enum {
    TASK_LIST_PART_COUNT_MAX = 10000,
    TASK_LIST_BATCH_COUNT_MAX = 100000, // tasks in a batch; limited because every node stores them
    TASK_LIST_CHUNK_COUNT_MAX = 1000,   // chunks in a batch, not counting retries
    TASK_LIST_ARGUMENT_COUNT_MAX = 64,  // arguments of one task
    TASK_LIST_ARGUMENTS_SIZE_MAX = 4096,
};

struct task_list_item {
    uint32_t number;        // position in the batch, from 1
    uint32_t priority;      // at most the definition's, which is the one that the signer's scope limits
    uint64_t length_ms;     // expected duration, or 0 if unknown
    struct bytes arguments; // appended to the command; each ends with a NUL
};

struct task_list {
    char name[NAME_SIZE]; // of the batch, or "" if the job is not a chunk
    uint64_t submission;  // random; shared by the chunks of one `katydid submit` and by their retries
    uint32_t round;       // 0, or the number of the retry
    uint32_t total_count; // tasks in all chunks of this submission and round
    int64_t submitted_ms; // wall time of this submission and round
    const struct task_list_item *items;
    size_t count;
};

extern const struct codec_record task_list_item_record; // see proto/codec/protobuf_codec.h

// Returns true if the list agrees with the fan-out settings and the priority of its definition.
bool task_list_is_valid(const struct task_list *list, const struct spread *fanout, uint32_t priority);
// Returns the task at this place of the chunk, or NULL if there is none.
const struct task_list_item *task_list_find(const struct task_list *list, struct spread_task place);
// Points `out` at the arguments of a valid task and returns their number.
size_t task_list_split(const struct task_list_item *task, const char *out[TASK_LIST_ARGUMENT_COUNT_MAX]);

#endif
