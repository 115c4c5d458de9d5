// script.h - the input of the fuzz targets that need signed records: a text with one step per line.
//
//     VERB NODE JOB WORD...       define 1 a triggers.0.kind=2;period_ms=5000 retry_times=3
//
// Each verb stands for a protobuf message, filled in as the command line would. A word overrides fields,
// which it names as the .proto file does, so a new field is fuzzed without a change here. Assignments joined
// by `;` continue in the same nested message. A word that makes the message undecodable is ignored, because
// other targets fuzz the decoders and a step is expensive.
//
//     numbers  -5    now+5 (wall time in ms)    stamp+5 (that time as a timestamp)
//     bytes    text, with ~ for a space, | for a newline and ^ for NUL    @2 (id of a node)
//              #1 (id of the latest record)
//     lists    name.2=VALUE sets an item or appends one; name=2 keeps two items
//
// script_mutator.c lets libFuzzer mutate lines and words instead of bytes.
#ifndef TESTS_FUZZ_SCRIPT_H
#define TESTS_FUZZ_SCRIPT_H

#include <protobuf-c/protobuf-c.h>

#include "crdt/job_table.h"
#include "tests/sim/world/sim_fleet.h"

enum { SCRIPT_NODE_COUNT = 4, SCRIPT_STEP_COUNT_MAX = 40 };

enum script_verb {
    SCRIPT_DEFINE, // adds the job, or edits the version that the node has
    SCRIPT_PAUSE,
    SCRIPT_DELETE,
    SCRIPT_RUN,
    SCRIPT_EMIT,   // signed by the node if authority_number is 0
    SCRIPT_RESULT, // signed by the node
    SCRIPT_ASK,    // a control request
    // The remaining verbs take a struct script_action, and each target gives them their meaning.
    SCRIPT_WAIT,
    SCRIPT_RESTART,
    SCRIPT_PARTITION,
    SCRIPT_START,
    SCRIPT_SEND,
    SCRIPT_VERB_COUNT,
};

struct script_verb_row {
    const char *name;
    const ProtobufCMessageDescriptor *message;
    enum envelope_kind kind; // 0 if the message is not a record
};
extern const struct script_verb_row script_verbs[SCRIPT_VERB_COUNT];

// `ms` is the length of a wait. The others are for a START frame, and `record` counts back like #1.
#define SCRIPT_ACTION_FIELDS(FIELD)                                                                          \
    FIELD(ms)                                                                                                \
    FIELD(trigger)                                                                                           \
    FIELD(due_ms)                                                                                            \
    FIELD(cause)                                                                                             \
    FIELD(record)                                                                                            \
    FIELD(definition)                                                                                        \
    FIELD(retry)                                                                                             \
    FIELD(targeted)                                                                                          \
    FIELD(task) FIELD(task_count) FIELD(change) FIELD(clock_offset_ms) FIELD(zone_shift_ms) FIELD(position)
// Further fields, only for `send` (fuzz_dispatch.c).
#define SCRIPT_SEND_FIELDS(FIELD)                                                                            \
    FIELD(kind) FIELD(run) FIELD(value) FIELD(offset) FIELD(flip) FIELD(cut) FIELD(descriptor)
#define SCRIPT_ACTION_MEMBER(name) int64_t name;

struct script_action {
    ProtobufCMessage base;
    SCRIPT_ACTION_FIELDS(SCRIPT_ACTION_MEMBER)
    SCRIPT_SEND_FIELDS(SCRIPT_ACTION_MEMBER)
};

struct script {
    const struct sim_fleet *fleet; // borrowed; has SCRIPT_NODE_COUNT nodes
    struct arena arena;
    char *rest; // the unread lines, in the arena
    size_t step_count;
    struct sim_record records[SCRIPT_STEP_COUNT_MAX]; // owned; all that were signed, oldest first
    size_t record_count;
    // The current step
    int64_t wall_ms;
    enum script_verb verb;
    size_t node; // from 0
    char job[NAME_JOB_SIZE], namespace_name[NAME_SIZE], name[NAME_SIZE];
    const char *words;
};

struct control_request;

void script_init(struct script *script, const struct sim_fleet *fleet, struct bytes text);
void script_deinit(struct script *script);
// Moves to the next step, which happens at `wall_ms`. Skips malformed lines. Returns false at the end.
bool script_next(struct script *script, int64_t wall_ms);

// Signs the record of the step, for a node that has `table`. The script owns the result.
const struct sim_record *script_sign(struct script *script, const struct table *table);
void script_read_request(struct script *script, struct control_request *ret_request);
struct script_action script_read_action(struct script *script);
// Returns the latest record if `age` is 1, the one before if it is 2, and so on; or NULL.
const struct sim_record *script_find_record(const struct script *script, int64_t age);

#endif
