#include "node/io/runner/succession.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/io/clock.h"
#include "node/io/file.h"
#include "node/io/notice.h"

static const char VARIABLE[] = "KATYDID_BEQUEST"; // the descriptor of a file in memory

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

// `text` has a zero behind its `size` bytes, and is taken over.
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

// --- who asks ----------------------------------------------------------------

static void hang_up(struct succession *succession)
{
    if (succession->asker >= 0)
        close(succession->asker);
    succession_deinit_message(&succession->wish);
    succession->asker = -1;
    succession->program = NULL;
}

static void answer(struct succession *succession, const char *verdict, const char *detail)
{
    succession_send(succession->asker, (const char *[]){verdict, detail}, SUCCESSION_ANSWER_COUNT);
    hang_up(succession);
}

PRINTF_LIKE(2, 3) static void refuse(struct succession *succession, const char *format, ...)
{
    char why[NOTICE_SIZE_MAX / 2];
    FORMAT_TEXT(why, format);
    notice_say(EFFECT_WARNING, "no restart: %s", why);
    answer(succession, "refused", why);
}

static void offer(struct succession *succession)
{
    const struct number oldest = number_of(BEQUEST_FORM_OLDEST), newest = number_of(BEQUEST_FORM_NEWEST),
                        store = number_of(succession->store_version);
    const char *const head[] = {oldest.text, newest.text, store.text, succession->build, ""};
    struct succession_message line = load_command_line();
    AUTO_FREE const char **words = base_alloc(COUNT_OF(head) + line.count, sizeof *words);
    memcpy(words, head, sizeof head);
    memcpy(words + COUNT_OF(head), line.words, line.count * sizeof *words);
    succession_send(succession->asker, words, COUNT_OF(head) + line.count);
    succession_deinit_message(&line);
}

static bool has_untied_run(const struct processes *processes)
{
    for (size_t i = 0; i < processes->count; i++)
        if (processes->items[i]->state != PROCESSES_ENDED && !processes->items[i]->lifeline.ends[0])
            return true;
    return false;
}

static void grant(struct succession *succession, const char *form, const char *program, bool is_exiting)
{
    struct stat status;
    if (atoi(form) < BEQUEST_FORM_OLDEST || atoi(form) > BEQUEST_FORM_NEWEST) {
        refuse(succession, "it cannot leave its runs in form %.20s", form);
    } else if (is_exiting) {
        refuse(succession, "it is being stopped");
    } else if (stat(program, &status) != 0) {
        refuse(succession, "%.500s: %s", program, strerror(errno));
    } else if (agent_dir_has_own_network_user(succession->state.dir) && !(status.st_mode & S_IXOTH)) {
        refuse(succession, "the user katydid could not run the program: type chmod 755 %.500s", program);
    } else {
        notice_say(EFFECT_INFO, "restarting as %s", program);
        succession->program = program;
        succession->until_ms = UINT64_MAX;
    }
}

int succession_descriptor(const struct succession *succession)
{
    return succession->program ? -1 : succession->asker >= 0 ? succession->asker : succession->listener;
}

bool succession_read(struct succession *succession, bool is_exiting)
{
    struct succession_message *wish = &succession->wish;
    if (succession->asker < 0) {
        succession->asker = accept4(succession->listener, NULL, NULL, SOCK_CLOEXEC);
        succession->until_ms = clock_now_ms() + SUCCESSION_WISH_MS;
        if (succession->asker >= 0)
            offer(succession);
        return false;
    }
    if (succession_receive(succession->asker, wish) && wish->count >= SUCCESSION_WISH_COUNT)
        grant(succession, wish->words[SUCCESSION_FORM], wish->words[SUCCESSION_PROGRAM], is_exiting);
    else
        hang_up(succession);
    return succession->program != NULL;
}

// --- going -------------------------------------------------------------------

// A descriptor that stays open in an exec; -1: errno says why not.
static int write_bequest(const struct bequest *bequest)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    bequest_encode(bequest, &encoded);
    return file_open_holding(buffer_view(&encoded), true);
}

// Returns errno, if at all. Signals that come meanwhile stay blocked, and wait for the next runner.
static int become(struct succession *succession)
{
    int file = write_bequest(&succession->state);
    if (file < 0)
        return errno;
    struct succession_message line = load_command_line();
    const struct succession_message *wish = &succession->wish;
    size_t at = succession_find_line(wish, SUCCESSION_WISH_COUNT);
    const char **words = at < wish->count ? wish->words + at : line.words;
    setenv(VARIABLE, number_of((size_t)file).text, 1);
    bequest_keep_open(&succession->state, true);
    execv(succession->program, (char *const *)(uintptr_t)words); // exec changes none of them
    int error = errno;
    bequest_keep_open(&succession->state, false);
    unsetenv(VARIABLE);
    close(file);
    succession_deinit_message(&line);
    return error;
}

static void go(struct succession *succession)
{
    int error = journal_sync(succession->journal, clock_wall_ms());
    if (error && succession->state.processes->live_count)
        refuse(succession, "its journal cannot be written: %s", strerror(-error));
    else if (has_untied_run(succession->state.processes))
        refuse(succession, "on this system running jobs would die; try again when none runs");
    else
        refuse(succession, "%.500s does not start: %s", succession->program, strerror(become(succession)));
}

// A thread has it in its hands, and would be ended halfway. The runner is woken when it is done.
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
    if (succession->asker < 0)
        return false;
    if (succession->program && is_exiting)
        refuse(succession, "it is being stopped");
    else if (!succession->program && now_ms >= succession->until_ms)
        hang_up(succession);
    else if (!succession->program || !is_network_down)
        return false;
    else if (!awaits_start(succession->state.processes))
        go(succession);
    else if (now_ms >= succession->until_ms)
        refuse(succession,
               "the command or directory of a job that is being started does not answer; cancel it");
    else
        succession->until_ms = MIN_OF(succession->until_ms, now_ms + SUCCESSION_START_MS);
    return was_accepted && !succession->program;
}

// --- coming ------------------------------------------------------------------

bool succession_is_heir(void)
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
        notice_say(EFFECT_ERROR, "what the runner before left in $%s cannot be read", VARIABLE);
        return false;
    }
    close(file);
    bequest_keep_open(&succession->state, false);
    warden_renew(&succession->state.processes->house.warden, &succession->state.processes->house.tree);
    return true;
}

void succession_open(struct succession *succession)
{
    size_t count = succession->state.processes->live_count;
    succession->listener = agent_dir_listen(succession->state.dir, SUCCESSION_SOCKET, SOCK_SEQPACKET);
    if (succession->listener < 0)
        notice_say(EFFECT_WARNING, "`katydid restart` will not be heard: %s",
                   strerror(-succession->listener));
    if (succession->asker < 0)
        return;
    notice_say(EFFECT_INFO, "restarted with %s; %zu run%s on", succession->build, count,
               count == 1 ? " goes" : "s go");
    answer(succession, SUCCESSION_DONE, number_of(count).text);
}

void succession_close(struct succession *succession)
{
    hang_up(succession);
    if (succession->listener < 0)
        return;
    close(succession->listener);
    unlinkat(succession->state.dir->directory, SUCCESSION_SOCKET, 0);
}
