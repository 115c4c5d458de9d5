#include "node/runner/exec/supervisor_protocol.h"

#include <errno.h>
#include <signal.h>
#include <sodium.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/file.h"

// --- reports ---

void supervisor_wire_text(struct wire *wire, char *member, size_t capacity)
{
    uint16_t size = wire->out ? (uint16_t)strlen(member) : 0;
    WIRE_NUMBER(wire, size, 2);
    wire_check(wire, size < capacity);
    if (!wire->failed)
        wire_bytes(wire, member, size);
}

void supervisor_wire_report(struct wire *wire, struct supervisor_report *report)
{
    struct spawn_diagnosis *diagnosis = &report->diagnosis;
    WIRE_NUMBER(wire, report->phase, 1);
    wire_check(wire, report->phase <= SUPERVISOR_DONE);
    WIRE_NUMBER(wire, report->pid, 4);
    WIRE_NUMBER(wire, report->status, 4);
    WIRE_NUMBER(wire, report->last_status, 4);
    WIRE_NUMBER(wire, report->user_us, 8);
    WIRE_NUMBER(wire, report->system_us, 8);
    WIRE_NUMBER(wire, report->memory_bytes, 8);
    WIRE_NUMBER(wire, report->written_bytes, 8);
    wire_bool(wire, &report->is_output_incomplete);
    wire_bool(wire, &report->is_idle);
    supervisor_wire_text(wire, report->leftover, sizeof report->leftover);
    supervisor_wire_text(wire, diagnosis->reason.packed, sizeof diagnosis->reason.packed);
    supervisor_wire_text(wire, diagnosis->exec_problem.packed, sizeof diagnosis->exec_problem.packed);
    supervisor_wire_text(wire, diagnosis->set_id_program, sizeof diagnosis->set_id_program);
}

static uint64_t microseconds(struct timeval time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

void supervisor_record_exit(struct supervisor_report *report, pid_t pid, int status,
                            const struct rusage *usage)
{
    report->user_us += microseconds(usage->ru_utime);
    report->system_us += microseconds(usage->ru_stime);
    report->memory_bytes = MAX_OF(report->memory_bytes, (uint64_t)usage->ru_maxrss * 1024);
    report->written_bytes += (uint64_t)usage->ru_oublock * 512;
    report->last_status = status;
    if (pid == report->pid && report->phase == SUPERVISOR_RUNNING) {
        report->status = status;
        report->phase = SUPERVISOR_EXITED;
    }
}

void supervisor_record_survivor(struct supervisor_report *report)
{
    if (report->phase == SUPERVISOR_RUNNING)
        supervisor_record_exit(report, report->pid, SIGKILL, &(struct rusage){0});
}

struct bytes supervisor_read_values(int file, struct masker *masker, uint8_t memory[SUPERVISOR_VALUES_SIZE])
{
    const ssize_t result = file ? pread(file, memory, SUPERVISOR_VALUES_SIZE, 0) : 0;
    const size_t size = result > 0 ? (size_t)result : 0;
    if (size == SUPERVISOR_VALUES_SIZE)
        return bytes_of(memset(memory, 0, size), size);
    return bytes_of(memory, masker_apply(masker, memory, size));
}

void supervisor_read_lists(int file, struct buffer *out)
{
    struct stat status;
    if (!file || fstat(file, &status) != 0)
        return;
    const size_t wanted = (size_t)MIN_OF(status.st_size, (off_t)LIMIT_LISTS_SIZE_MAX) + 1;
    GROW(out->data, wanted, out->capacity);
    const ssize_t size = pread(file, out->data, wanted, 0);
    out->size = size > 0 ? (size_t)size : 0;
}

bool supervisor_may_have_lists(struct bytes text)
{
    return text.size && text.size <= LIMIT_LISTS_SIZE_MAX && memmem(text.data, text.size, "<<", 2);
}

void supervisor_mask_lists(int file, struct masker *masker)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    supervisor_read_lists(file, &text);
    if (text.size >= SUPERVISOR_VALUES_SIZE && supervisor_may_have_lists(buffer_view(&text))) {
        const size_t size = masker_apply(masker, text.data, text.size);
        const bool is_written = file_write_at(file, text.data, size, 0) == 0;
        (void)!ftruncate(file, is_written ? (off_t)size : LIMIT_LISTS_SIZE_MAX + 1); // which fails the run
    }
    if (text.size)
        sodium_memzero(text.data, text.size);
}

void supervisor_mask_names(struct supervisor_report *report, struct masker *masker)
{
    char *leftover = report->leftover, *program = report->diagnosis.set_id_program;
    leftover[masker_apply(masker, leftover, strlen(leftover))] = '\0';
    program[masker_apply(masker, program, strlen(program))] = '\0';
}

// --- requests ---
// A request is copied as it lies in memory: one block {size, bytes} for each pointer that is not NULL. The
// same walk measures it, writes it, and points its copy at the blocks.

enum { ALIGNMENT = alignof(max_align_t) };

struct walk {
    enum { MEASURING, WRITING, READING } mode;
    uint8_t *memory;
    size_t at;
};

// `member` is the address of a pointer to `size` bytes. When reading, `size` is ignored.
static void block(struct walk *walk, const void *member, size_t size)
{
    uint8_t *data;
    memcpy(&data, member, sizeof data);
    if (!data)
        return;
    if (walk->mode == WRITING) {
        memcpy(walk->memory + walk->at, &size, sizeof size);
        memcpy(walk->memory + walk->at + ALIGNMENT, data, size);
    } else if (walk->mode == READING) {
        memcpy(&size, walk->memory + walk->at, sizeof size);
        data = walk->memory + walk->at + ALIGNMENT;
        memcpy((void *)(uintptr_t)member, &data, sizeof data);
    }
    walk->at += (size / ALIGNMENT + 2) * ALIGNMENT;
}

static void text(struct walk *walk, const void *member)
{
    const char *data;
    memcpy(&data, member, sizeof data);
    block(walk, member, data && walk->mode != READING ? strlen(data) + 1 : 0);
}

static void text_list(struct walk *walk, char *const *const *member)
{
    size_t count = 0;
    while (walk->mode != READING && (*member)[count])
        count++;
    block(walk, member, (count + 1) * sizeof(char *));
    for (size_t i = 0; (*member)[i]; i++)
        text(walk, &(*member)[i]);
}

static void walk_request(struct walk *walk, const struct spawn_request *request)
{
    const struct env_file *file = &request->env_file;
    text_list(walk, &request->argv);
    text_list(walk, &request->environment);
    text(walk, &request->path);
    block(walk, &request->account, sizeof *request->account);
    block(walk, &request->account->groups, request->account->group_count * sizeof(gid_t));
    text(walk, &request->directory);
    block(walk, &request->standard_input.data, request->standard_input.size);
    block(walk, &request->event_data.data, request->event_data.size);
    text(walk, &request->script);
    text(walk, &request->check.line);
    text(walk, &request->limits.cpus);
    text(walk, &file->path);
    block(walk, &file->rules, file->rule_count * sizeof *file->rules);
    for (size_t i = 0; i < file->rule_count; i++) {
        text(walk, &file->rules[i].policy);
        text(walk, &file->rules[i].pattern);
    }
    block(walk, &file->fixed, file->fixed_count * sizeof *file->fixed);
    for (size_t i = 0; i < file->fixed_count; i++)
        text(walk, &file->fixed[i]);
    for (size_t i = 0; i < request->secrets.count; i++) {
        text(walk, &request->secrets.items[i].variable);
        block(walk, &request->secrets.items[i].value, request->secrets.items[i].size + 1);
    }
}

enum { FIRST_BLOCK_AT = (sizeof(struct spawn_request) / ALIGNMENT + 1) * ALIGNMENT };

int supervisor_write_request(const struct spawn_request *request)
{
    struct walk measured = {MEASURING, NULL, FIRST_BLOCK_AT};
    walk_request(&measured, request);
    AUTO_FREE uint8_t *memory = base_alloc(measured.at, 1);
    memcpy(memory, request, sizeof *request);
    walk_request(&(struct walk){WRITING, memory, FIRST_BLOCK_AT}, request);
    const int file = file_open_memfd(bytes_of(memory, measured.at), false);
    sodium_memzero(memory, measured.at);
    return file;
}

struct spawn_request *supervisor_read_request(int file, struct buffer *memory)
{
    struct stat status;
    if (fstat(file, &status) != 0)
        return NULL;
    memory->size = memory->capacity = (size_t)status.st_size;
    struct spawn_request *request = base_alloc(memory->size, 1);
    memory->data = (uint8_t *)request;
    if (pread(file, request, memory->size, 0) != status.st_size)
        return NULL;
    walk_request(&(struct walk){READING, memory->data, FIRST_BLOCK_AT}, request);
    return request;
}

// --- commands ---

enum { CONTROL_SIZE = CMSG_SPACE(SUPERVISOR_FILE_COUNT * sizeof(int)) };

bool supervisor_send(int socket, enum supervisor_command command, const int *files)
{
    alignas(struct cmsghdr) char control[CONTROL_SIZE] = {0};
    uint8_t byte = (uint8_t)command;
    struct msghdr message = {.msg_iov = &(struct iovec){&byte, 1}, .msg_iovlen = 1};
    if (files) {
        const socklen_t size =
            (files[SUPERVISOR_VALUES] ? SUPERVISOR_FILE_COUNT : SUPERVISOR_VALUES) * (socklen_t)sizeof(int);
        struct cmsghdr *header = message.msg_control = control;
        message.msg_controllen = (socklen_t)CMSG_SPACE(size);
        *header = (struct cmsghdr){
            .cmsg_len = (socklen_t)CMSG_LEN(size), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
        memcpy(CMSG_DATA(header), files, size);
    }
    return sendmsg(socket, &message, MSG_NOSIGNAL | MSG_DONTWAIT) == 1;
}

int supervisor_receive(int socket, int ret_files[SUPERVISOR_FILE_COUNT])
{
    alignas(struct cmsghdr) char control[CONTROL_SIZE] = {0};
    uint8_t byte = 0;
    struct msghdr message = {.msg_iov = &(struct iovec){&byte, 1},
                             .msg_iovlen = 1,
                             .msg_control = control,
                             .msg_controllen = sizeof control};
    // ECONNRESET means that the runner left a report unread. Its last commands follow.
    while (recvmsg(socket, &message, MSG_CMSG_CLOEXEC) < 0 && errno == ECONNRESET)
        continue;
    memcpy(ret_files, control + CMSG_LEN(0), SUPERVISOR_FILE_COUNT * sizeof(int));
    return message.msg_flags & MSG_CTRUNC ? 0 : byte;
}
