#include "node/runner/upgrade/upgrade_state.h"

#include <fcntl.h>

#include "proto/codec/wire.h"

enum part { PART_AGENT = 1, PART_SHARED, PART_DYING, PART_RUN, PART_WATCH, PART_CHANGE };

// ---- sections: each function both encodes and decodes ----

static void text(struct wire *wire, char *member, size_t capacity)
{
    uint16_t size = wire->out ? (uint16_t)strlen(member) : 0;
    WIRE_NUMBER(wire, size, 2);
    wire_check(wire, size < capacity);
    if (!wire->failed)
        wire_bytes(wire, member, size);
}

static void frame(struct wire *wire, struct frame *member)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    if (wire->out)
        frame_encode(member, &encoded);
    uint16_t size = (uint16_t)encoded.size;
    WIRE_NUMBER(wire, size, 2);
    if (wire->out)
        wire_bytes(wire, encoded.data, encoded.size);
    else
        wire_check(wire, frame_decode(reader_bytes(&wire->reader, size), member) == 0);
    // A STARTED frame does not encode the resource usage so far, so it is added here.
    WIRE_NUMBER(wire, member->user_ms, 8);
    WIRE_NUMBER(wire, member->system_ms, 8);
    WIRE_NUMBER(wire, member->memory_bytes, 8);
    WIRE_NUMBER(wire, member->written_bytes, 8);
    WIRE_NUMBER(wire, member->frozen_ms, 8);
    text(wire, member->reason, sizeof member->reason);
}

static void limits(struct wire *wire, struct run_limits *member)
{
    WIRE_NUMBER(wire, member->cgroup, 8);
    WIRE_NUMBER(wire, member->memory, 1);
    WIRE_NUMBER(wire, member->cpu, 1);
    WIRE_NUMBER(wire, member->processes, 1);
    WIRE_NUMBER(wire, member->memory_limit_bytes, 8);
    WIRE_NUMBER(wire, member->process_limit, 4);
    WIRE_NUMBER(wire, member->nice, 4);
    wire_bool(wire, &member->has_outsiders);
}

static void agent_part(struct wire *wire, const struct upgrade_state *upgrade)
{
    WIRE_NUMBER(wire, upgrade->dir->directory, 4);
    WIRE_NUMBER(wire, upgrade->dir->runner, 4);
    WIRE_NUMBER(wire, upgrade->dir->net, 4);
    WIRE_NUMBER(wire, upgrade->dir->lock, 4);
    WIRE_NUMBER(wire, upgrade->dir->network_user, 4);
    WIRE_NUMBER(wire, upgrade->dir->network_group, 4);
    WIRE_NUMBER(wire, *upgrade->control, 4);
    WIRE_NUMBER(wire, *upgrade->requester, 4);
}

static void shared_part(struct wire *wire, struct run_limits_shared *shared)
{
    struct cgroup_tree *tree = &shared->tree;
    text(wire, tree->own, sizeof tree->own);
    text(wire, tree->prefix, sizeof tree->prefix);
    wire_bool(wire, &tree->has_memory);
    wire_bool(wire, &tree->has_cpu);
    wire_bool(wire, &tree->has_pids);
    wire_bool(wire, &tree->is_in_leaf);
    WIRE_NUMBER(wire, tree->last_number, 8);
    WIRE_NUMBER(wire, shared->cleanup.pid, 4);
    WIRE_NUMBER(wire, shared->cleanup.pipe, 4);
}

static void run_part(struct wire *wire, struct processes_run *run)
{
    WIRE_BYTES(wire, run->id.b);
    WIRE_BYTES(wire, run->job.b);
    WIRE_NUMBER(wire, run->state, 1);
    WIRE_NUMBER(wire, run->cause, 1);
    wire_check(wire, run->state <= PROCESSES_ENDED && run->cause <= PROCESSES_SHUTDOWN);
    WIRE_NUMBER(wire, run->pid, 4);
    WIRE_NUMBER(wire, run->output, 4);
    WIRE_NUMBER(wire, run->errors, 4);
    for (size_t i = 0; i < 2; i++) {
        WIRE_NUMBER(wire, run->parent_death.ends[i], 4);
        WIRE_NUMBER(wire, run->consumed[i], 8);
    }
    WIRE_NUMBER(wire, run->grace_ms, 8);
    WIRE_NUMBER(wire, run->deadline_ms, 8);
    frame(wire, &run->frame);
    limits(wire, &run->limits);
    wire_bool(wire, &run->has_success_codes);
    WIRE_BYTES(wire, run->success_codes.bits);
    wire_bool(wire, &run->keeps_background);
}

static void watch_part(struct wire *wire, struct watchers_item *item)
{
    WIRE_BYTES(wire, item->definition.b);
    WIRE_NUMBER(wire, item->trigger, 2);
    WIRE_NUMBER(wire, item->pid, 4);
    WIRE_NUMBER(wire, item->output, 4);
    WIRE_NUMBER(wire, item->started_ms, 8);
    wire_bool(wire, &item->is_reported);
    text(wire, item->error, sizeof item->error);
}

static void change_part(struct wire *wire, struct watchers_change *change)
{
    WIRE_BYTES(wire, change->token.b);
    WIRE_BYTES(wire, change->definition.b);
    WIRE_NUMBER(wire, change->trigger, 2);
    WIRE_NUMBER(wire, change->wall_ms, 8);
    WIRE_NUMBER(wire, change->seen_ms, 8);
    WIRE_NUMBER(wire, change->sent_ms, 8);
    wire_bytes(wire, &change->report, sizeof change->report);
}

// ---- writing ----

// Fills in the size field of the section that starts at `begin`.
static void close_part(struct wire *wire, size_t begin)
{
    bytes_store(wire->out->size - begin, wire->out->data + begin - 4, 4);
}

static size_t open_part(struct wire *wire, enum part kind)
{
    buffer_add_u8(wire->out, (uint8_t)kind);
    buffer_add_u32(wire->out, 0);
    return wire->out->size;
}

#define ADD_PART(wire, kind, members)                                                                        \
    do {                                                                                                     \
        size_t begin = open_part(wire, kind);                                                                \
        members;                                                                                             \
        close_part(wire, begin);                                                                             \
    } while (0)

void upgrade_state_encode(const struct upgrade_state *upgrade, struct buffer *out)
{
    struct wire writing = wire_writing(out), *wire = &writing;
    struct processes *processes = upgrade->processes;
    struct watchers *watches = upgrade->watchers;
    buffer_add_u32(out, UPGRADE_STATE_FORMAT_MAX);
    ADD_PART(wire, PART_AGENT, agent_part(wire, upgrade));
    ADD_PART(wire, PART_SHARED, shared_part(wire, &processes->shared));
    for (size_t i = 0; i < processes->shared.tree.dying_count; i++)
        ADD_PART(wire, PART_DYING, buffer_add_u64(out, processes->shared.tree.dying[i]));
    for (size_t i = 0; i < processes->count; i++) {
        assert(!processes->items[i]->starting && !processes->items[i]->is_frozen);
        ADD_PART(wire, PART_RUN, run_part(wire, processes->items[i]));
    }
    for (size_t i = 0; i < watches->count; i++)
        ADD_PART(wire, PART_WATCH, watch_part(wire, &watches->items[i]));
    for (size_t i = 0; i < watches->change_count; i++)
        ADD_PART(wire, PART_CHANGE, change_part(wire, &watches->changes[i]));
}

// ---- reading ----

static void read_run(struct wire *wire, struct processes *processes)
{
    struct processes_run run = {0};
    run_part(wire, &run);
    if (!wire->failed)
        processes_add(processes, &run);
}

static void read_watch(struct wire *wire, struct watchers *watches)
{
    struct watchers_item item = {0};
    watch_part(wire, &item);
    if (!wire->failed)
        watchers_adopt(watches, &item);
}

static void read_change(struct wire *wire, struct watchers *watches)
{
    struct watchers_change change = {0};
    change_part(wire, &change);
    if (watch_report_is_valid(&change.report))
        *APPEND(watches->changes, watches->change_count, watches->change_capacity) = change;
}

static bool read_part(uint8_t kind, struct bytes members, const struct upgrade_state *upgrade)
{
    struct wire wire = wire_reading(members);
    struct run_limits_shared *shared = &upgrade->processes->shared;
    if (kind == PART_AGENT)
        agent_part(&wire, upgrade);
    else if (kind == PART_SHARED)
        shared_part(&wire, shared);
    else if (kind == PART_DYING)
        *APPEND(shared->tree.dying, shared->tree.dying_count, shared->tree.dying_capacity) =
            reader_u64(&wire.reader);
    else if (kind == PART_RUN)
        read_run(&wire, upgrade->processes);
    else if (kind == PART_WATCH)
        read_watch(&wire, upgrade->watchers);
    else if (kind == PART_CHANGE)
        read_change(&wire, upgrade->watchers);
    return !wire.failed;
}

bool upgrade_state_decode(struct bytes input, const struct upgrade_state *upgrade)
{
    struct reader reader = reader_of(input);
    uint32_t format = reader_u32(&reader);
    bool is_good = format >= UPGRADE_STATE_FORMAT_MIN && format <= UPGRADE_STATE_FORMAT_MAX;
    while (is_good && reader.rest.size) {
        uint8_t kind = reader_u8(&reader);
        struct bytes members = reader_bytes(&reader, reader_u32(&reader));
        is_good = !reader.failed && read_part(kind, members, upgrade);
    }
    return is_good;
}

// ---- descriptors ----

// Sets or clears FD_CLOEXEC on each descriptor. Skips 0, which means "none" in a zeroed struct.
static void keep_open(const int *descriptors, size_t count, bool keeps)
{
    for (size_t i = 0; i < count; i++)
        if (descriptors[i] > 0)
            (void)fcntl(descriptors[i], F_SETFD, keeps ? 0 : FD_CLOEXEC);
}

void upgrade_state_keep_open(const struct upgrade_state *upgrade, bool keeps)
{
    const struct agent_dir *dir = upgrade->dir;
    const int own[] = {dir->directory,
                       dir->runner,
                       dir->net,
                       dir->lock,
                       *upgrade->control,
                       *upgrade->requester,
                       upgrade->processes->shared.cleanup.pipe};
    keep_open(own, COUNT_OF(own), keeps);
    for (size_t i = 0; i < upgrade->processes->count; i++) {
        const struct processes_run *run = upgrade->processes->items[i];
        const int ends[] = {run->output, run->errors, run->parent_death.ends[0], run->parent_death.ends[1]};
        keep_open(ends, COUNT_OF(ends), keeps);
    }
    for (size_t i = 0; i < upgrade->watchers->count; i++)
        keep_open(&upgrade->watchers->items[i].output, 1, keeps);
}
