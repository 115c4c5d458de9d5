#include "node/runner/upgrade/upgrade_state.h"

#include <fcntl.h>

#include "node/os/file.h"
#include "proto/codec/wire.h"

// Kind 5 is retired.
enum section {
    SECTION_AGENT = 1,
    SECTION_SHARED,
    SECTION_DYING,
    SECTION_RUN,
    SECTION_FILTER = 6,    // only in format 1
    SECTION_LEGACY_STREAM, // only in format 1
    SECTION_RELEASED,      // the supervisor of an ended run's background processes
    SECTION_PORTS,
    SECTION_STREAM,
};

// ---- sections: each function both encodes and decodes ----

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
    WIRE_NUMBER(wire, member->result.user_ms, 8);
    WIRE_NUMBER(wire, member->result.system_ms, 8);
    WIRE_NUMBER(wire, member->result.memory_bytes, 8);
    WIRE_NUMBER(wire, member->result.written_bytes, 8);
    WIRE_NUMBER(wire, member->result.frozen_ms, 8);
    supervisor_wire_text(wire, member->reason, sizeof member->reason);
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

static void ports_section(struct wire *wire, int ports[2])
{
    WIRE_NUMBER(wire, ports[0], 4);
    WIRE_NUMBER(wire, ports[1], 4);
}

static void shared_section(struct wire *wire, struct run_limits_shared *shared)
{
    struct cgroup_tree *tree = &shared->tree;
    supervisor_wire_text(wire, tree->own, sizeof tree->own);
    supervisor_wire_text(wire, tree->prefix, sizeof tree->prefix);
    wire_bool(wire, &tree->has_memory);
    wire_bool(wire, &tree->has_cpu);
    wire_bool(wire, &tree->has_pids);
    wire_bool(wire, &tree->is_in_leaf);
    WIRE_NUMBER(wire, tree->last_number, 8);
    WIRE_NUMBER(wire, shared->cleanup.pid, 4);
    WIRE_NUMBER(wire, shared->cleanup.pipe, 4);
}

static void masker(struct wire *wire, struct masker **member)
{
    bool is_present = *member != NULL;
    wire_bool(wire, &is_present);
    if (is_present && wire->out)
        masker_encode(*member, wire->out);
    else if (is_present)
        *member = masker_decode(&wire->reader);
}

// The members of a child that format 1 lacks. Returns false if they are absent.
static bool supervision(struct wire *wire, struct children_entry *child)
{
    if (!wire->out && !wire->reader.rest.size) {
        child->report.phase = child->report.pid ? SUPERVISOR_RUNNING : SUPERVISOR_EMPTY;
        return false;
    }
    WIRE_NUMBER(wire, child->pid, 4);
    WIRE_NUMBER(wire, child->socket, 4);
    WIRE_NUMBER(wire, child->command, 1);
    wire_bool(wire, &child->is_lost);
    WIRE_NUMBER(wire, child->legacy.forwarders[1], 4);
    WIRE_NUMBER(wire, child->legacy.guard, 4);
    WIRE_NUMBER(wire, child->start_ticks, 8);
    children_wire_authority(wire, &child->authority);
    supervisor_wire_report(wire, &child->report);
    wire_check(wire, !children_is_starting(child));
    return true;
}

static void buffer(struct wire *wire, struct buffer *member)
{
    uint32_t size = (uint32_t)member->size;
    WIRE_NUMBER(wire, size, 4);
    const struct bytes data = wire->out ? buffer_view(member) : reader_bytes(&wire->reader, size);
    buffer_add(wire->out ? wire->out : member, data.data, data.size);
}

// The helper is not kept. The next runner starts another.
static void files(struct wire *wire, struct processes_files *member)
{
    WIRE_BYTES(wire, member->copies);
    supervisor_wire_text(wire, member->user, sizeof member->user);
    buffer(wire, &member->task.words);
    buffer(wire, &member->task.grants);
}

// Returns false if the section is of format 1.
static bool run_section(struct wire *wire, struct processes_run *run, struct children_entry *child)
{
    WIRE_BYTES(wire, run->id.b);
    WIRE_BYTES(wire, run->job.b);
    WIRE_NUMBER(wire, run->state, 1);
    WIRE_NUMBER(wire, run->cause, 1);
    wire_check(wire, run->state <= PROCESSES_ENDED && run->cause <= PROCESSES_SHUTDOWN);
    WIRE_NUMBER(wire, child->report.pid, 4);
    WIRE_NUMBER(wire, run->output, 4);
    WIRE_NUMBER(wire, run->errors, 4);
    for (size_t i = 0; i < 2; i++) {
        WIRE_NUMBER(wire, child->legacy.lifeline[i], 4);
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
    children_wire_authority(wire, &run->authority);
    WIRE_NUMBER(wire, child->legacy.forwarders[0], 4);
    wire_bool(wire, &child->report.is_output_incomplete);
    WIRE_BYTES(wire, run->receipt.b);
    wire_bool(wire, &run->has_output_patterns);
    WIRE_NUMBER(wire, run->kind, 1);
    WIRE_NUMBER(wire, run->gpus, 8);
    masker(wire, &run->masker);
    if (!supervision(wire, child))
        return false;
    WIRE_BYTES(wire, run->frame.record.b);
    if (wire->out || wire->reader.rest.size)
        files(wire, &run->files);
    if (wire->out || wire->reader.rest.size) {
        WIRE_NUMBER(wire, run->supply.socket, 4);
        WIRE_BYTES(wire, run->supply.grant.b);
    }
    if (wire->out || wire->reader.rest.size)
        wire_bool(wire, &run->has_check);
    if (wire->out || wire->reader.rest.size) {
        wire_bool(wire, &run->is_final);
        WIRE_NUMBER(wire, run->final_log, 4);
        WIRE_NUMBER(wire, run->final_limit_ms, 8);
        wire_bool(wire, &run->is_handed_back);
    }
    if (wire->out || wire->reader.rest.size)
        wire_bool(wire, &run->files.lacks_upstream_files);
    children_wire_grant(wire, &run->authority);
    if (wire->out || wire->reader.rest.size)
        WIRE_NUMBER(wire, child->report.sync, 1);
    return true;
}

static bool released_section(struct wire *wire, struct children_entry *child)
{
    const bool is_present = supervision(wire, child);
    children_wire_grant(wire, &child->authority);
    return is_present;
}

static void stream_process(struct wire *wire, struct stream_command *command, struct children_entry *child)
{
    WIRE_BYTES(wire, child->run.b);
    WIRE_NUMBER(wire, child->report.pid, 4);
    WIRE_NUMBER(wire, child->legacy.forwarders[0], 4);
    for (size_t i = 0; i < 2; i++) {
        struct stream_command_pipe *from = i ? &command->errors : &command->output;
        WIRE_NUMBER(wire, child->legacy.lifeline[i], 4);
        WIRE_NUMBER(wire, from->fd, 4);
        buffer(wire, &from->partial);
    }
    WIRE_NUMBER(wire, command->kill_ms, 8);
    supervisor_wire_text(wire, command->ending.packed, sizeof command->ending.packed);
}

static void stream_job(struct wire *wire, struct streams_item *item)
{
    supervisor_wire_text(wire, item->window.job, sizeof item->window.job);
    WIRE_NUMBER(wire, item->window.incarnation, 8);
    WIRE_BYTES(wire, item->window.origin.settings.b);
    WIRE_NUMBER(wire, item->verified_ms, 8);
}

static void stream_window(struct wire *wire, struct line_window *window)
{
    uint32_t count = (uint32_t)window->count;
    WIRE_BYTES(wire, window->origin.signer.b);
    WIRE_NUMBER(wire, window->next.series, 8);
    WIRE_NUMBER(wire, window->next.offset, 8);
    WIRE_NUMBER(wire, count, 4);
    for (size_t i = 0; i < count && wire_is_valid(wire); i++) {
        struct line_window_line line = wire->out ? window->lines[i] : (struct line_window_line){0};
        WIRE_NUMBER(wire, line.stamp, 8);
        buffer(wire, &line.event);
        buffer(wire, &line.payload);
        if (!wire->out)
            line_window_adopt(window, line);
    }
}

static void stream_section(struct wire *wire, struct streams_item *item, struct children_entry *child)
{
    struct stream_command *command = &item->command;
    stream_job(wire, item);
    WIRE_NUMBER(wire, item->streams->stamps.last, 8);
    WIRE_NUMBER(wire, item->streams->boot_ms, 8);
    WIRE_BYTES(wire, item->drop_token.b);
    supervisor_wire_text(wire, item->drop_reason, sizeof item->drop_reason);
    stream_window(wire, &item->window);
    stream_process(wire, command, child);
    wire_bool(wire, &command->output.is_too_long);
    wire_bool(wire, &command->is_reader_full);
    WIRE_NUMBER(wire, command->too_long_count, 4);
    WIRE_NUMBER(wire, command->lost_count, 4);
    stream_activity_wire(wire, &command->activity);
    masker(wire, &item->masker);
    (void)supervision(wire, child);
    if (wire->out || wire->reader.rest.size) {
        WIRE_BYTES(wire, item->attached.b);
        WIRE_BYTES(wire, item->copy.b);
    }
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

static bool is_released(const struct children_entry *child)
{
    return child->socket && !child->owner.on_change && child->command == SUPERVISOR_RELEASE;
}

void upgrade_state_encode(const struct upgrade_state *state, struct buffer *out)
{
    struct wire writing = wire_writing(out), *wire = &writing;
    struct processes *processes = state->processes;
    buffer_add_u32(out, UPGRADE_STATE_FORMAT_MAX);
    ADD_SECTION(wire, SECTION_AGENT, agent_section(wire, state));
    ADD_SECTION(wire, SECTION_PORTS, ports_section(wire, state->ports));
    ADD_SECTION(wire, SECTION_SHARED, shared_section(wire, &processes->shared));
    for (size_t i = 0; i < processes->shared.tree.dying_count; i++)
        ADD_SECTION(wire, SECTION_DYING, buffer_add_u64(out, processes->shared.tree.dying[i]));
    struct children_entry none = {.report.phase = SUPERVISOR_DONE};
    for (size_t i = 0; i < state->streams->count; i++) {
        struct streams_item *item = state->streams->items[i];
        struct children_entry *child = item->command.child ? item->command.child : &none;
        ADD_SECTION(wire, SECTION_STREAM, stream_section(wire, item, child));
    }
    for (size_t i = 0; i < processes->count; i++) {
        struct processes_run *run = processes->items[i];
        assert(!children_is_starting(run->child) && !run->is_frozen);
        ADD_SECTION(wire, SECTION_RUN, run_section(wire, run, run->child ? run->child : &none));
    }
    for (size_t i = 0; i < state->children->count; i++)
        if (is_released(state->children->items[i]))
            ADD_SECTION(wire, SECTION_RELEASED, released_section(wire, state->children->items[i]));
}

int upgrade_state_write(const struct upgrade_state *state)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    upgrade_state_encode(state, &encoded);
    return file_open_memfd(buffer_view(&encoded), true);
}

// ---- reading ----

static void read_run(struct wire *wire, const struct upgrade_state *state, struct legacy_output *legacy)
{
    struct processes_run saved = {0};
    struct children_entry child = {.owner = state->run_owner};
    const bool is_legacy = !run_section(wire, &saved, &child);
    if (wire->failed) {
        masker_free(saved.masker);
        files_task_deinit(&saved.files.task);
        return;
    }
    struct processes_run *run = processes_add(state->processes, &saved);
    child.run = run->id;
    if (run->state == PROCESSES_KILLED)
        child.command = SUPERVISOR_KILL;
    if (child.report.phase != SUPERVISOR_DONE)
        run->child = children_inherit(state->children, &child);
    if (!is_legacy || !run->keeps_background || run->output < 0)
        return;
    struct legacy_output_item *item = legacy_output_get(legacy, run->child);
    item->forwarder.options.keeps_background = true;
    item->readers[0] = &run->output;
    item->readers[1] = &run->errors;
}

// Reads a stream of version 1.0, which queued its lines and masked standard error in the runner.
static void read_legacy_stream(struct wire *wire, struct streams_item *item, struct children_entry *child,
                               struct output_forwarder *forwarder)
{
    struct stream_command *command = &item->command;
    struct masker_stream *masked = &forwarder->streams[1].masking;
    struct reader *reader = &wire->reader;
    stream_job(wire, item);
    (void)reader_bytes(reader, 4 + 8 + 4); // the rate, its limiter and the count on disk
    WIRE_BYTES(wire, item->drop_token.b);
    supervisor_wire_text(wire, item->drop_reason, sizeof item->drop_reason);
    for (unsigned count = reader_u8(reader); count; count--) {
        (void)reader_bytes(reader, HASH_SIZE + 8); // the token and time of a line on offer
        const bool has_started = reader_u8(reader);
        const struct bytes line = reader_bytes(reader, reader_u32(reader));
        if (!has_started) {
            buffer_add(&item->inherited, line.data, line.size);
            buffer_add_u8(&item->inherited, '\n');
        }
    }
    stream_process(wire, command, child);
    command->output.is_too_long = command->output.partial.size > LIMIT_EVENT_DATA_SIZE_MAX;
    buffer(wire, &item->inherited);
    (void)reader_u32(reader); // the number of those lines
    WIRE_NUMBER(wire, command->too_long_count, 4);
    WIRE_NUMBER(wire, command->lost_count, 4);
    buffer(wire, &masked->held);
    WIRE_NUMBER(wire, masked->hidden_size, 4);
    wire_bool(wire, &masked->is_in_mark);
    struct wire again = *wire;
    masker(&again, &item->masker);
    masker(wire, &forwarder->masker);
    (void)supervision(wire, child);
}

static void read_stream(struct wire *wire, enum section kind, const struct upgrade_state *state,
                        struct legacy_output *legacy)
{
    struct streams_item *stream = streams_add(state->streams);
    struct stream_command *command = &stream->command;
    struct children_entry child = {.owner = {stream_command_on_change, command}};
    struct output_forwarder saved = {0};
    if (kind == SECTION_STREAM)
        stream_section(wire, stream, &child);
    else
        read_legacy_stream(wire, stream, &child, &saved);
    if (child.report.phase != SUPERVISOR_DONE && (child.report.pid || command->ending.packed[0]))
        command->child = children_inherit(state->children, &child);
    if (!command->child || !saved.masker) {
        masker_free(saved.masker);
        masker_deinit_stream(&saved.streams[1].masking);
        return;
    }
    struct legacy_output_item *item = legacy_output_get(legacy, command->child);
    item->forwarder.masker = saved.masker;
    item->forwarder.options.masks_only_errors = true;
    item->forwarder.streams[1].masking = saved.streams[1].masking;
    item->readers[0] = &command->output.fd;
    item->readers[1] = &command->errors.fd;
}

static void read_released(struct wire *wire, struct children *children)
{
    struct children_entry child = {0};
    if (released_section(wire, &child))
        children_inherit(children, &child);
}

// Reads the output filter of a run whose section came just before.
static bool read_filter(struct reader *reader, struct processes *processes, struct legacy_output *legacy)
{
    struct run_id id;
    reader_copy(reader, id.b, sizeof id.b);
    struct processes_run *run = processes_find(processes, &id);
    if (!run || !run->child || run->masker)
        return false;
    struct reader values = *reader;
    run->masker = masker_decode(&values);
    legacy_output_read_filter(legacy_output_get(legacy, run->child), reader);
    return !reader->failed;
}

static bool read_section(uint8_t kind, struct bytes fields, const struct upgrade_state *state,
                         struct legacy_output *legacy)
{
    struct wire wire = wire_reading(fields);
    struct run_limits_shared *shared = &state->processes->shared;
    if (kind == SECTION_AGENT)
        agent_section(&wire, state);
    else if (kind == SECTION_PORTS)
        ports_section(&wire, state->ports);
    else if (kind == SECTION_SHARED)
        shared_section(&wire, shared);
    else if (kind == SECTION_DYING)
        *APPEND(shared->tree.dying, shared->tree.dying_count, shared->tree.dying_capacity) =
            reader_u64(&wire.reader);
    else if (kind == SECTION_RUN)
        read_run(&wire, state, legacy);
    else if (kind == SECTION_STREAM || kind == SECTION_LEGACY_STREAM)
        read_stream(&wire, kind, state, legacy);
    else if (kind == SECTION_RELEASED)
        read_released(&wire, state->children);
    else if (kind == SECTION_FILTER)
        return read_filter(&wire.reader, state->processes, legacy);
    return !wire.failed;
}

bool upgrade_state_decode(struct bytes input, const struct upgrade_state *state, struct legacy_output *legacy)
{
    struct reader reader = reader_of(input);
    uint32_t format = reader_u32(&reader);
    bool is_good = format >= UPGRADE_STATE_FORMAT_MIN && format <= UPGRADE_STATE_FORMAT_MAX;
    while (is_good && reader_has_more(&reader)) {
        uint8_t kind = reader_u8(&reader);
        struct bytes fields = reader_bytes(&reader, reader_u32(&reader));
        is_good = !reader.failed && read_section(kind, fields, state, legacy);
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

static void keep_child(const struct children_entry *child, bool is_kept)
{
    if (!child)
        return;
    keep_open(&child->socket, 1, is_kept);
    keep_open(child->legacy.lifeline, COUNT_OF(child->legacy.lifeline), is_kept);
}

// The sockets of all other supervisors close at exec, which ends them and their commands.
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
    keep_open(state->ports, 2, is_kept);
    keep_open(own, COUNT_OF(own), is_kept);
    for (size_t i = 0; i < state->streams->count; i++) {
        const struct stream_command *command = &state->streams->items[i]->command;
        keep_open(&command->output.fd, 1, is_kept);
        keep_open(&command->errors.fd, 1, is_kept);
        keep_child(command->child, is_kept);
    }
    for (size_t i = 0; i < state->processes->count; i++) {
        const struct processes_run *run = state->processes->items[i];
        const int ends[] = {run->output, run->errors, run->values_file, run->supply.socket, run->final_log};
        keep_open(ends, COUNT_OF(ends), is_kept);
        keep_child(run->child, is_kept);
    }
    for (size_t i = 0; i < state->children->count; i++)
        if (is_released(state->children->items[i]))
            keep_child(state->children->items[i], is_kept);
}
