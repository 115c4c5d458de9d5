#include "node/runner/upgrade/hot_upgrade.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/process_log.h"

static const char VARIABLE[] = "KATYDID_BEQUEST"; // holds the descriptor of the in-memory state file

// --- messages ----------------------------------------------------------------

struct number {
    char text[24];
};

static struct number number_of(size_t value)
{
    struct number number;
    snprintf(number.text, sizeof number.text, "%zu", value);
    return number;
}

// Splits `text` into its zero-terminated strings and takes ownership of it. text[size] must be zero.
static struct succession_message split(char *text, size_t size)
{
    struct succession_message message = {.text = text, .words = base_alloc(size + 1, sizeof *message.words)};
    for (size_t at = 0; at < size; at += strlen(text + at) + 1)
        message.words[message.count++] = text + at;
    return message;
}

bool succession_receive(int socket, struct succession_message *ret_message)
{
    char *text = base_alloc(SUCCESSION_SIZE_MAX + 1, 1);
    ssize_t size = recv(socket, text, SUCCESSION_SIZE_MAX, MSG_DONTWAIT);
    *ret_message = split(text, size > 0 ? (size_t)size : 0);
    return size > 0;
}

void succession_deinit_message(struct succession_message *message)
{
    free(message->text);
    free(message->words);
    *message = (struct succession_message){0};
}

void succession_send(int socket, const char *const *words, size_t count)
{
    CLEANUP(buffer_deinit) struct buffer packet = {0};
    for (size_t i = 0; i < count; i++)
        buffer_add(&packet, words[i], strlen(words[i]) + 1);
    (void)!send(socket, packet.data, packet.size, MSG_NOSIGNAL | MSG_DONTWAIT);
}

size_t succession_find_line(const struct succession_message *message, size_t head_count)
{
    size_t at = head_count;
    while (at < message->count && message->words[at++][0])
        ;
    return at;
}

static struct succession_message load_command_line(void)
{
    struct buffer text = {0};
    (void)file_load("/proc/self/cmdline", SUCCESSION_SIZE_MAX, &text);
    buffer_add_u8(&text, 0);
    return split((char *)text.data, text.size - 1);
}

// --- handling the client ---

static void disconnect(struct succession *succession)
{
    if (succession->requester >= 0)
        close(succession->requester);
    succession_deinit_message(&succession->request);
    succession->requester = -1;
    succession->program = NULL;
}

static void send_answer(struct succession *succession, const char *status, const char *detail)
{
    succession_send(succession->requester, (const char *[]){status, detail}, SUCCESSION_ANSWER_COUNT);
    disconnect(succession);
}

PRINTF_LIKE(2, 3) static void refuse(struct succession *succession, const char *format, ...)
{
    char why[NOTICE_SIZE_MAX / 2];
    FORMAT_TEXT(why, format);
    notice_log(EFFECT_WARNING, "restart refused: %s", why);
    send_answer(succession, "refused", why);
}

static void send_offer(struct succession *succession)
{
    const struct number oldest = number_of(BEQUEST_FORMAT_MIN), newest = number_of(BEQUEST_FORMAT_MAX),
                        store = number_of(succession->store_version);
    const char *const head[] = {oldest.text, newest.text, store.text, succession->build, ""};
    struct succession_message line = load_command_line();
    AUTO_FREE const char **words = base_alloc(COUNT_OF(head) + line.count, sizeof *words);
    memcpy(words, head, sizeof head);
    memcpy(words + COUNT_OF(head), line.words, line.count * sizeof *words);
    succession_send(succession->requester, words, COUNT_OF(head) + line.count);
    succession_deinit_message(&line);
}

static bool has_unprotected_run(const struct processes *processes)
{
    for (size_t i = 0; i < processes->count; i++)
        if (processes->items[i]->state != PROCESSES_ENDED && !processes->items[i]->parent_death.ends[0])
            return true;
    return false;
}

static void accept_request(struct succession *succession, const char *format, const char *program,
                           bool is_exiting)
{
    struct stat status;
    if (atoi(format) < BEQUEST_FORMAT_MIN || atoi(format) > BEQUEST_FORMAT_MAX) {
        refuse(succession, "the agent cannot save its runs in state format %.20s", format);
    } else if (is_exiting) {
        refuse(succession, "the agent is stopping");
    } else if (stat(program, &status) != 0) {
        refuse(succession, "%.500s: %s", program, strerror(errno));
    } else if (agent_dir_has_own_network_user(succession->state.dir) && !(status.st_mode & S_IXOTH)) {
        refuse(succession, "user katydid cannot execute the program: run chmod 755 %.500s", program);
    } else {
        notice_log(EFFECT_INFO, "restarting as %s", program);
        succession->program = program;
        succession->until_ms = UINT64_MAX;
    }
}

int succession_descriptor(const struct succession *succession)
{
    return succession->program          ? -1
           : succession->requester >= 0 ? succession->requester
                                        : succession->listener;
}

bool succession_read(struct succession *succession, bool is_exiting)
{
    struct succession_message *request = &succession->request;
    if (succession->requester < 0) {
        succession->requester = accept4(succession->listener, NULL, NULL, SOCK_CLOEXEC);
        succession->until_ms = clock_now_ms() + SUCCESSION_REQUEST_MS;
        if (succession->requester >= 0)
            send_offer(succession);
        return false;
    }
    if (succession_receive(succession->requester, request) && request->count >= SUCCESSION_REQUEST_COUNT)
        accept_request(succession, request->words[SUCCESSION_FORMAT], request->words[SUCCESSION_PROGRAM],
                       is_exiting);
    else
        disconnect(succession);
    return succession->program != NULL;
}

// --- before exec ---

// Writes the upgrade state to an in-memory file. Returns a descriptor that survives exec, or -1 with errno
// set.
static int write_state(const struct bequest *bequest)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    bequest_encode(bequest, &encoded);
    return file_open_memfd(buffer_view(&encoded), true);
}

// Execs the new program. Returns only on failure, with the errno value. Signals stay blocked and are
// delivered to the new runner.
static int exec_program(struct succession *succession)
{
    int file = write_state(&succession->state);
    if (file < 0)
        return errno;
    struct succession_message line = load_command_line();
    const struct succession_message *request = &succession->request;
    size_t at = succession_find_line(request, SUCCESSION_REQUEST_COUNT);
    const char **words = at < request->count ? request->words + at : line.words;
    setenv(VARIABLE, number_of((size_t)file).text, 1);
    bequest_keep_open(&succession->state, true);
    execv(succession->program, (char *const *)(uintptr_t)words); // exec does not modify the strings
    int error = errno;
    bequest_keep_open(&succession->state, false);
    unsetenv(VARIABLE);
    close(file);
    succession_deinit_message(&line);
    return error;
}

static void try_upgrade(struct succession *succession)
{
    int error = journal_sync(succession->journal, clock_wall_ms());
    if (error && succession->state.processes->live_count)
        refuse(succession, "cannot write the agent's journal: %s", strerror(-error));
    else if (has_unprotected_run(succession->state.processes))
        refuse(succession, "running jobs would be killed on this system; try again when no job is running");
    else
        refuse(succession, "cannot execute %.500s: %s", succession->program,
               strerror(exec_program(succession)));
}

// Returns true if a spawn thread is still starting a command, which exec would interrupt. Arranges a wakeup
// for when it finishes.
static bool awaits_start(const struct processes *processes)
{
    bool awaits = false;
    for (size_t i = 0; i < processes->count; i++)
        if (processes->items[i]->starting) {
            starters_await(processes->items[i]->starting);
            awaits = true;
        }
    return awaits;
}

bool succession_tick(struct succession *succession, bool is_exiting, bool is_network_down, uint64_t now_ms)
{
    bool was_accepted = succession->program != NULL;
    if (succession->requester < 0)
        return false;
    if (succession->program && is_exiting)
        refuse(succession, "the agent is stopping");
    else if (!succession->program && now_ms >= succession->until_ms)
        disconnect(succession);
    else if (!succession->program || !is_network_down)
        return false;
    else if (!awaits_start(succession->state.processes))
        try_upgrade(succession);
    else if (now_ms >= succession->until_ms)
        refuse(succession, "a starting job is blocked on its command or directory; cancel that run first");
    else
        succession->until_ms = MIN_OF(succession->until_ms, now_ms + SUCCESSION_START_MS);
    return was_accepted && !succession->program;
}

// --- after exec ---

bool succession_is_resuming(void)
{
    return getenv(VARIABLE) != NULL;
}

bool succession_inherit(struct succession *succession)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    const char *number = getenv(VARIABLE);
    int file = number ? atoi(number) : -1;
    unsetenv(VARIABLE);
    bool is_read = file > STDERR_FILENO && file_read(file, SIZE_MAX - 1, &encoded) == 0 &&
                   bequest_decode(buffer_view(&encoded), &succession->state);
    if (!is_read) {
        notice_log(EFFECT_ERROR, "cannot read the previous runner's state from $%s", VARIABLE);
        return false;
    }
    close(file);
    bequest_keep_open(&succession->state, false);
    warden_renew(&succession->state.processes->shared.cleanup, &succession->state.processes->shared.tree);
    return true;
}

void succession_open(struct succession *succession)
{
    size_t count = succession->state.processes->live_count;
    succession->listener = agent_dir_listen(succession->state.dir, SUCCESSION_SOCKET, SOCK_SEQPACKET);
    if (succession->listener < 0)
        notice_log(EFFECT_WARNING, "cannot listen for `katydid restart`: %s",
                   strerror(-succession->listener));
    if (succession->requester < 0)
        return;
    notice_log(EFFECT_INFO, "restarted with %s; %zu run%s running", succession->build, count,
               count == 1 ? " keeps" : "s keep");
    send_answer(succession, SUCCESSION_DONE, number_of(count).text);
}

void succession_close(struct succession *succession)
{
    disconnect(succession);
    if (succession->listener < 0)
        return;
    close(succession->listener);
    unlinkat(succession->state.dir->directory, SUCCESSION_SOCKET, 0);
}
