#include "node/runner/upgrade/upgrade_state.h"

#include <fcntl.h>

#include "proto/codec/wire.h"

// Kind 5 is retired.
enum section {
    SECTION_AGENT = 1,
    SECTION_SHARED,
    SECTION_DYING,
    SECTION_RUN,
    SECTION_FILTER = 6,
    SECTION_STREAM,
    SECTION_GPUS = 20 // of the preceding run
};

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
    // Encode or decode the run's resource usage so far separately, because a STARTED frame does not include
    // it.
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

static void agent_section(struct wire *wire, const struct upgrade_state *state)
{
    WIRE_NUMBER(wire, state->dir->directory, 4);
    WIRE_NUMBER(wire, state->dir->runner, 4);
    WIRE_NUMBER(wire, state->dir->net, 4);
    WIRE_NUMBER(wire, state->dir->lock, 4);
    WIRE_NUMBER(wire, state->dir->network_user, 4);
    WIRE_NUMBER(wire, state->dir->network_group, 4);
    WIRE_NUMBER(wire, *state->control, 4);
    WIRE_NUMBER(wire, *state->requester, 4);
}

static void shared_section(struct wire *wire, struct run_limits_shared *shared)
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

static void run_section(struct wire *wire, struct processes_run *run)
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
    WIRE_NUMBER(wire, run->values_file, 4);
    text(wire, run->authority.job, sizeof run->authority.job);
    WIRE_BYTES(wire, run->authority.definer.b);
    WIRE_BYTES(wire, run->authority.requester.b);
    WIRE_BYTES(wire, run->authority.command.b);
    WIRE_NUMBER(wire, run->forwarder, 4);
    wire_bool(wire, &run->has_forwarder_failed);
    WIRE_BYTES(wire, run->receipt.b);
    wire_bool(wire, &run->has_output_patterns);
}

static void buffer(struct wire *wire, struct buffer *member)
{
    uint32_t size = (uint32_t)member->size;
    WIRE_NUMBER(wire, size, 4);
    const struct bytes data = wire->out ? buffer_view(member) : reader_bytes(&wire->reader, size);
    buffer_add(wire->out ? wire->out : member, data.data, data.size);
}

static void stream_command(struct wire *wire, struct stream_command *command)
{
    bool has_masker = command->masker != NULL;
    WIRE_BYTES(wire, command->id.b);
    WIRE_NUMBER(wire, command->pid, 4);
    WIRE_NUMBER(wire, command->forwarder, 4);
    for (size_t i = 0; i < 2; i++) {
        struct stream_command_pipe *from = i ? &command->errors : &command->output;
        WIRE_NUMBER(wire, command->parent_death.ends[i], 4);
        WIRE_NUMBER(wire, from->fd, 4);
        buffer(wire, &from->partial);
    }
    WIRE_NUMBER(wire, command->kill_ms, 8);
    text(wire, command->ending.packed, sizeof command->ending.packed);
    buffer(wire, &command->lines);
    WIRE_NUMBER(wire, command->line_count, 4);
    WIRE_NUMBER(wire, command->too_long_count, 4);
    WIRE_NUMBER(wire, command->lost_count, 4);
    buffer(wire, &command->masked.held);
    WIRE_NUMBER(wire, command->masked.hidden_size, 4);
    wire_bool(wire, &command->masked.is_in_mark);
    wire_bool(wire, &has_masker);
    if (has_masker && wire->out)
        masker_encode(command->masker, wire->out);
    else if (has_masker)
        command->masker = masker_decode(&wire->reader);
}

static void stream_section(struct wire *wire, struct streams_item *item)
{
    uint8_t count = (uint8_t)item->open_count;
    static_assert(STREAMS_OPEN_COUNT_MAX <= UINT8_MAX, "the count must fit in one byte");
    text(wire, item->job, sizeof item->job);
    WIRE_NUMBER(wire, item->incarnation, 8);
    WIRE_BYTES(wire, item->settings.b);
    WIRE_NUMBER(wire, item->verified_ms, 8);
    WIRE_NUMBER(wire, item->rate, 4);
    uint64_t paid_ms = item->limiter.paid_us / 1000;
    WIRE_NUMBER(wire, paid_ms, 8);
    item->limiter.paid_us = paid_ms * 1000;
    WIRE_NUMBER(wire, item->saved_count, 4);
    WIRE_BYTES(wire, item->drop_token.b);
    text(wire, item->drop_reason, sizeof item->drop_reason);
    WIRE_NUMBER(wire, count, 1);
    for (size_t i = 0; i < count; i++) {
        if (!wire->out)
            *APPEND(item->open, item->open_count, item->open_capacity) = (struct streams_line){0};
        WIRE_BYTES(wire, item->open[i].token.b);
        WIRE_NUMBER(wire, item->open[i].wall_ms, 8);
        wire_bool(wire, &item->open[i].has_started);
        buffer(wire, &item->open[i].text);
    }
    stream_command(wire, &item->command);
}

// ---- writing ----

// Fills in the size field of the section that starts at `begin`.
static void close_section(struct wire *wire, size_t begin)
{
    bytes_store(wire->out->size - begin, wire->out->data + begin - 4, 4);
}

static size_t open_section(struct wire *wire, enum section kind)
{
    buffer_add_u8(wire->out, (uint8_t)kind);
    buffer_add_u32(wire->out, 0);
    return wire->out->size;
}

#define ADD_SECTION(wire, kind, fields)                                                                      \
    do {                                                                                                     \
        size_t begin = open_section(wire, kind);                                                             \
        fields;                                                                                              \
        close_section(wire, begin);                                                                          \
    } while (0)

void upgrade_state_encode(const struct upgrade_state *state, struct buffer *out)
{
    struct wire writing = wire_writing(out), *wire = &writing;
    struct processes *processes = state->processes;
    buffer_add_u32(out, UPGRADE_STATE_FORMAT_MAX);
    ADD_SECTION(wire, SECTION_AGENT, agent_section(wire, state));
    ADD_SECTION(wire, SECTION_SHARED, shared_section(wire, &processes->shared));
    for (size_t i = 0; i < processes->shared.tree.dying_count; i++)
        ADD_SECTION(wire, SECTION_DYING, buffer_add_u64(out, processes->shared.tree.dying[i]));
    for (size_t i = 0; i < state->streams->count; i++)
        ADD_SECTION(wire, SECTION_STREAM, stream_section(wire, state->streams->items[i]));
    for (size_t i = 0; i < processes->count; i++) {
        assert(!processes->items[i]->starting && !processes->items[i]->is_frozen);
        ADD_SECTION(wire, SECTION_RUN, run_section(wire, processes->items[i]));
        if (processes->items[i]->gpus)
            ADD_SECTION(wire, SECTION_GPUS, buffer_add_u64(out, processes->items[i]->gpus));
        if (processes->items[i]->filter)
            ADD_SECTION(wire, SECTION_FILTER, output_filter_encode(processes->items[i]->filter, out));
    }
}

// ---- reading ----

static void read_run(struct wire *wire, struct processes *processes)
{
    struct processes_run run = {0};
    run_section(wire, &run);
    if (!wire->failed)
        processes_add(processes, &run);
}

// Restores the filter of a run whose section came earlier.
static bool read_filter(struct reader *reader, struct processes *processes)
{
    struct output_filter *filter = output_filter_decode(&processes->filters, reader);
    struct processes_run *run = filter ? processes_find(processes, &filter->run) : NULL;
    const bool is_valid = run && !run->filter;
    if (is_valid)
        run->filter = filter;
    else
        output_filter_close(filter);
    return is_valid;
}

static bool read_section(uint8_t kind, struct bytes fields, const struct upgrade_state *state)
{
    struct wire wire = wire_reading(fields);
    struct run_limits_shared *shared = &state->processes->shared;
    if (kind == SECTION_AGENT)
        agent_section(&wire, state);
    else if (kind == SECTION_SHARED)
        shared_section(&wire, shared);
    else if (kind == SECTION_DYING)
        *APPEND(shared->tree.dying, shared->tree.dying_count, shared->tree.dying_capacity) =
            reader_u64(&wire.reader);
    else if (kind == SECTION_RUN)
        read_run(&wire, state->processes);
    else if (kind == SECTION_GPUS && state->processes->count)
        state->processes->items[state->processes->count - 1]->gpus = reader_u64(&wire.reader);
    else if (kind == SECTION_STREAM)
        stream_section(&wire, streams_add(state->streams));
    else if (kind == SECTION_FILTER)
        return read_filter(&wire.reader, state->processes);
    return !wire.failed;
}

bool upgrade_state_decode(struct bytes input, const struct upgrade_state *state)
{
    struct reader reader = reader_of(input);
    uint32_t format = reader_u32(&reader);
    bool is_good = format >= UPGRADE_STATE_FORMAT_MIN && format <= UPGRADE_STATE_FORMAT_MAX;
    while (is_good && reader.rest.size) {
        uint8_t kind = reader_u8(&reader);
        struct bytes fields = reader_bytes(&reader, reader_u32(&reader));
        is_good = !reader.failed && read_section(kind, fields, state);
    }
    return is_good;
}

// ---- descriptors ----

// Sets or clears FD_CLOEXEC on each descriptor. Skips 0, which means "none" in a zeroed struct.
static void keep_open(const int *descriptors, size_t count, bool is_kept)
{
    for (size_t i = 0; i < count; i++)
        if (descriptors[i] > 0)
            (void)fcntl(descriptors[i], F_SETFD, is_kept ? 0 : FD_CLOEXEC);
}

void upgrade_state_keep_open(const struct upgrade_state *state, bool is_kept)
{
    const struct agent_dir *dir = state->dir;
    const int own[] = {dir->directory,
                       dir->runner,
                       dir->net,
                       dir->lock,
                       *state->control,
                       *state->requester,
                       state->processes->shared.cleanup.pipe};
    keep_open(own, COUNT_OF(own), is_kept);
    for (size_t i = 0; i < state->streams->count; i++) {
        const struct stream_command *command = &state->streams->items[i]->command;
        keep_open(&command->output.fd, 1, is_kept);
        keep_open(&command->errors.fd, 1, is_kept);
        keep_open(command->parent_death.ends, COUNT_OF(command->parent_death.ends), is_kept);
    }
    for (size_t i = 0; i < state->processes->count; i++) {
        const struct processes_run *run = state->processes->items[i];
        const int ends[] = {run->output, run->errors, run->values_file, run->parent_death.ends[0],
                            run->parent_death.ends[1]};
        keep_open(ends, COUNT_OF(ends), is_kept);
        for (size_t k = 0; run->filter && k < COUNT_OF(run->filter->streams); k++) {
            keep_open(&run->filter->streams[k].source, 1, is_kept);
            keep_open(&run->filter->streams[k].sink, 1, is_kept);
        }
    }
}
