#include "node/cli/notify/alert_delivery.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/os/clock.h"
#include "node/os/file.h"

enum { CURL_TIMEOUT_S = 20 };

struct delivery {
    const struct destination *destination;
    const struct alert_message *message;
    struct buffer body;    // owned; standard input for the delivery program
    struct buffer options; // owned; contents of curl's config file
    char answer[DELIVERY_ANSWER_SIZE];
};

// Formats the result text into delivery->answer and returns `is_sent`.
PRINTF_LIKE(3, 4) static bool set_result(struct delivery *delivery, bool is_sent, const char *format, ...)
{
    char text[DELIVERY_ANSWER_SIZE]; // a copy, because delivery->answer may be one of the arguments
    FORMAT_TEXT(text, format);
    memcpy(delivery->answer, text, sizeof text);
    return is_sent;
}

// --- programs ---

// Runs a program and returns its exit code, 128 + the signal number, or -errno. Input and output are files
// rather than pipes, so a background child cannot block us.
static int spawn_and_wait(const char *const *argv, int input, int output)
{
    posix_spawn_file_actions_t actions;
    pid_t child;
    int status;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
    int error = posix_spawnp(&child, argv[0], &actions, NULL, (char *const *)(uintptr_t)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (error)
        return -error;
    while (waitpid(child, &status, 0) < 0)
        if (errno != EINTR)
            return -errno;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

// Explains an exit code of curl, for use when its own message, which may quote the address, must not be
// shown.
static const char *explain_curl(int code)
{
    switch (code) {
    case 6:
        return "could not resolve the host";
    case 7:
        return "could not connect to the server";
    case 28:
        return "timed out";
    case 60:
        return "the server's certificate is not trusted";
    case 67:
        return "login denied";
    default:
        return "see EXIT CODES in `man curl`";
    }
}

// Runs a delivery program with the body as its input and stores its first line of output as the result.
// Returns true if it exits with 0.
static bool run(struct delivery *delivery, const char *const *argv)
{
    int input = file_open_memfd(buffer_view(&delivery->body), false);
    int output = file_open_memfd((struct bytes){0}, false);
    int code = input < 0 || output < 0 ? -errno : spawn_and_wait(argv, input, output);
    ssize_t size = code < 0 ? 0 : pread(output, delivery->answer, sizeof delivery->answer - 1, 0);
    delivery->answer[MAX_OF(size, 0)] = 0;
    delivery->answer[strcspn(delivery->answer, "\r\n")] = 0;
    close(input);
    close(output);
    if (code == -ENOENT)
        return set_result(delivery, false, "%s is not installed on %s", argv[0], delivery->message->node);
    if (code < 0)
        return set_result(delivery, false, "%s: %s", argv[0], strerror(-code));
    if (code && delivery->destination->is_secret)
        return set_result(delivery, false, "curl: (%d) %s", code, explain_curl(code));
    if (code && !delivery->answer[0])
        return set_result(delivery, false, "%s exited with status %d", argv[0], code);
    return code == 0;
}

// Adds a line to curl's config file. Quotes and backslashes are replaced, so that the value cannot break out
// of its quotes.
PRINTF_LIKE(3, 4) static void add_option(struct delivery *delivery, const char *name, const char *format, ...)
{
    char value[DESTINATION_SIZE + 32];
    FORMAT_TEXT(value, format);
    for (char *c = value; (c = strpbrk(c, "\"\\"));)
        *c = '?';
    buffer_add_format(&delivery->options, "%s = \"%s\"\n", name, value);
}

static bool run_curl(struct delivery *delivery)
{
    char path[32];
    add_option(delivery, "url", "%s", delivery->destination->target);
    add_option(delivery, "max-time", "%d", CURL_TIMEOUT_S);
    buffer_add_text(&delivery->options,
                    "silent\nshow-error\ngloboff\noutput = /dev/null\nwrite-out = %{response_code}\n");
    int file = file_open_memfd(buffer_view(&delivery->options), true);
    if (file < 0)
        return set_result(delivery, false, "curl: %s", strerror(errno));
    snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    bool is_sent = run(delivery, (const char *[]){"curl", "-q", "--config", path, NULL});
    close(file);
    return is_sent;
}

// --- HTTP ---

static bool request(struct delivery *delivery)
{
    add_option(delivery, "user-agent", "katydid");
    if (delivery->body.size)
        add_option(delivery, "data-binary", "@-");
    if (!run_curl(delivery))
        return false;
    return set_result(delivery, delivery->answer[0] == '2', "HTTP %.3s%s", delivery->answer,
                      delivery->answer[0] == '3' ? ": redirected; use the new URL" : "");
}

static bool post_text(struct delivery *delivery)
{
    const struct alert_message *message = delivery->message;
    bool is_bad = strcmp(message->kind, "bad") == 0;
    add_option(delivery, "header", "Content-Type: text/plain; charset=utf-8");
    add_option(delivery, "header", "Title: %s", message->title);
    add_option(delivery, "header", "Priority: %s", is_bad ? "high" : "default");
    buffer_add(&delivery->body, message->text.data, message->text.size);
    return request(delivery);
}

// Escapes text for a Slack code block. Backticks are replaced, because they could end the block, and Slack
// would then turn <...> and @name into links and mentions.
static void add_for_chat(struct buffer *out, struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == '&' || c == '<' || c == '>')
            buffer_add_text(out, c == '&' ? "&amp;" : c == '<' ? "&lt;" : "&gt;");
        else
            buffer_add_u8(out, c == '`' ? '\'' : c);
    }
}

static bool post_to_chat(struct delivery *delivery)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    add_for_chat(&text, bytes_of_text(delivery->message->title));
    buffer_add_text(&text, "\n```\n");
    add_for_chat(&text, buffer_view(&delivery->message->text));
    buffer_add_text(&text, "```");
    json_auto_t *document = json_pack("{s:o}", "text", document_bytes(buffer_view(&text)));
    AUTO_FREE char *encoded = json_dumps(document, JSON_COMPACT);
    buffer_add_text(&delivery->body, encoded ? encoded : "");
    add_option(delivery, "header", "Content-Type: application/json");
    return request(delivery);
}

// --- mail ---

// Formats the alert as an RFC 5322 mail. No line starts with a dot or exceeds the length limit. If `from` is
// NULL, sendmail chooses the sender.
static void write_mail(struct delivery *delivery, const char *from, const char *newline)
{
    const struct alert_message *message = delivery->message;
    const time_t now = (time_t)(clock_wall_ms() / 1000);
    CLEANUP(buffer_deinit) struct buffer mail = {0};
    struct tm parts;
    char date[64];
    uint8_t id[12];
    clock_entropy(id, sizeof id);
    strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&now, &parts));
    if (from)
        buffer_add_format(&mail, "From: katydid <%s>\n", from);
    buffer_add_format(&mail, "To: %s\nSubject: %s\nDate: %s\nMessage-ID: <%s@katydid.invalid>\n",
                      delivery->destination->to, message->title, date, print_hex(id, sizeof id).text);
    buffer_add_text(&mail, "Auto-Submitted: auto-generated\nMIME-Version: 1.0\n"
                           "Content-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: 8bit\n\n");
    buffer_add(&mail, message->text.data, message->text.size);
    for (size_t i = 0; i < mail.size; i++)
        if (mail.data[i] == '\n')
            buffer_add_text(&delivery->body, newline);
        else
            buffer_add_u8(&delivery->body, mail.data[i]);
}

static bool mail_by_server(struct delivery *delivery)
{
    const struct destination *destination = delivery->destination;
    const char *from = destination->from[0] ? destination->from : destination->to;
    write_mail(delivery, from, "\r\n");
    add_option(delivery, "mail-from", "%s", from);
    add_option(delivery, "mail-rcpt", "%s", destination->to);
    add_option(delivery, "upload-file", "-");
    if (destination->has_password)
        buffer_add_text(&delivery->options, "ssl-reqd\n");
    return run_curl(delivery) && set_result(delivery, true, "SMTP %.3s", delivery->answer);
}

static bool mail_by_sendmail(struct delivery *delivery)
{
    write_mail(delivery, NULL, "\n");
    return run(delivery, (const char *[]){"sendmail", "-i", "--", delivery->destination->to, NULL}) &&
           set_result(delivery, true, "accepted by sendmail");
}

static bool send_to_program(struct delivery *delivery)
{
    const struct alert_message *message = delivery->message;
    buffer_add(&delivery->body, message->text.data, message->text.size);
    setenv("KATYDID_NEWS_KIND", message->kind, 1);
    setenv("KATYDID_NEWS_SUBJECT", message->subject, 1);
    return run(delivery, (const char *[]){delivery->destination->target, message->title, NULL}) &&
           set_result(delivery, true, "exit 0");
}

bool delivery_send(const struct destination *destination, const struct alert_message *message,
                   char ret_answer[DELIVERY_ANSWER_SIZE])
{
    static bool (*const SENDERS[])(struct delivery *) = {[DESTINATION_TEXT] = post_text,
                                                         [DESTINATION_SLACK] = post_to_chat,
                                                         [DESTINATION_SENDMAIL] = mail_by_sendmail,
                                                         [DESTINATION_SMTP] = mail_by_server,
                                                         [DESTINATION_HEARTBEAT] = request,
                                                         [DESTINATION_EXEC] = send_to_program};
    struct delivery delivery = {.destination = destination, .message = message};
    assert(!destination->is_in_file);
    bool is_sent = SENDERS[destination->kind](&delivery);
    memcpy(ret_answer, delivery.answer, sizeof delivery.answer);
    buffer_deinit(&delivery.body);
    buffer_deinit(&delivery.options);
    return is_sent;
}
