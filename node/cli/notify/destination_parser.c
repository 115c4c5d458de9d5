#include "node/cli/notify/destination_parser.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/files/safe_path.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"
#include "proto/base/text.h"
#include "proto/record/definition.h"

#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

// Returns the @ that ends the login part of a URL, or NULL if there is none. In SMTP URLs, the password may
// contain unescaped # and ?.
static const char *find_login_end(const char *url)
{
    const char *start = strstr(url, "://");
    return start ? memrchr(start + 3, '@', strcspn(start + 3, text_after(url, "smtp") ? "/" : "/?#")) : NULL;
}

static const char *read_mailbox(const char *text, size_t size, char out[DESTINATION_MAILBOX_SIZE])
{
    if (!size || size >= DESTINATION_MAILBOX_SIZE || strspn(text, LETTERS "@._+=-") < size ||
        strchr("@-", *text) || text[size - 1] == '@')
        return "expected one email address, like me@example.org";
    snprintf(out, DESTINATION_MAILBOX_SIZE, "%.*s", (int)size, text);
    return NULL;
}

static const char *read_path(const char *text, struct destination *destination)
{
    snprintf(destination->target, sizeof destination->target, "%s", text);
    return text[0] == '/' ? NULL : "expected a path that begins with /";
}

static const char *read_secret(const char *text, struct destination *destination)
{
    const char *name = definition_channel_name(text) ? definition_channel_name(text) : text;
    snprintf(destination->target, sizeof destination->target, "%s", name);
    destination->is_in_file = destination->is_secret = true;
    return name_is_valid(bytes_of_text(name))
               ? NULL
               : "expected the name of a secret; store the URL with `katydid secret set notify/NAME`";
}

static const char *read_url(const char *text, struct destination *destination)
{
    const char *host =
        text_after(text, "https://") ? text_after(text, "https://") : text_after(text, "http://");
    const char *path = text_after(text, "file:");
    destination->is_in_file = path != NULL;
    if (text_after(text, "secret:"))
        return read_secret(text_after(text, "secret:"), destination);
    if (path)
        return read_path(path, destination);
    snprintf(destination->target, sizeof destination->target, "%s", text);
    destination->has_password = find_login_end(text) != NULL;
    return host && strcspn(host, "/?#") ? NULL : "expected a URL, like https://example.org/path";
}

// Stores the SMTP server URL and percent-encodes @, # and ? in the login, where curl would read them as
// delimiters. Logins are often mail addresses. Returns false if the URL is too long.
static bool set_server(struct destination *destination, const char *text, size_t size)
{
    const char *login_end = find_login_end(text);
    char *out = destination->target;
    for (const char *c = text; c < text + size; c++) {
        if (out + sizeof "%40" > destination->target + sizeof destination->target)
            return false;
        out += sprintf(out, login_end && c < login_end && strchr("@#?", *c) ? "%%%02X" : "%c", *c);
    }
    destination->has_password = login_end != NULL;
    return true;
}

static const char *read_smtp(const char *text, struct destination *destination)
{
    const char *host = strstr(text, "://") + 3, *to = strchr(host, '/');
    if (!to || to == host || !set_server(destination, text, (size_t)(to - text)))
        return "expected a server and a recipient, like smtp://mail.example.org:587/me@example.org";
    const char *rest = to + strcspn(to, "?"), *from = text_after(rest, "?from=");
    const char *error = read_mailbox(to + 1, (size_t)(rest - to - 1), destination->to);
    if (error || !*rest)
        return error;
    return from ? read_mailbox(from, strlen(from), destination->from)
                : "only ?from=ADDRESS may follow the recipient";
}

static const char *read_sendmail(const char *text, struct destination *destination)
{
    return read_mailbox(text, strlen(text), destination->to);
}

const char *destination_parse(const char *text, struct destination *ret_destination)
{
    static const struct {
        const char *prefix;
        enum destination_kind kind;
        bool has_prefix; // true if the prefix is part of the text passed to `read`
        const char *(*read)(const char *text, struct destination *destination);
    } FORMS[] = {
        {"https://hooks.slack.com/", DESTINATION_SLACK, true, read_url},
        {"https://", DESTINATION_TEXT, true, read_url},
        {"http://", DESTINATION_TEXT, true, read_url},
        {"slack:", DESTINATION_SLACK, false, read_url},
        {"mailto:", DESTINATION_SENDMAIL, false, read_sendmail},
        {"smtp://", DESTINATION_SMTP, true, read_smtp},
        {"smtps://", DESTINATION_SMTP, true, read_smtp},
        {"heartbeat:", DESTINATION_HEARTBEAT, false, read_url},
        {"exec:", DESTINATION_EXEC, false, read_path},
        {"file:", DESTINATION_FILE, true, read_url},
        {"secret:", DESTINATION_FILE, true, read_url},
    };
    if (strlen(text) >= DESTINATION_SIZE)
        return "it is longer than 1023 characters";
    if (text[strspn(text, LETTERS "!#$%&()*+,-./:;=?@[]_~")])
        return "it contains a space, a quote or another invalid character; in a URL, percent-encode it, like "
               "%20";
    for (size_t i = 0; i < COUNT_OF(FORMS); i++) {
        const char *rest = text_after(text, FORMS[i].prefix);
        if (!rest)
            continue;
        *ret_destination = (struct destination){.kind = FORMS[i].kind};
        return FORMS[i].read(FORMS[i].has_prefix ? text : rest, ret_destination);
    }
    return strchr(text, '@') && !strchr(text, ':')
               ? "to send email, put mailto: in front of it"
               : "it must begin with https://, mailto:, smtp://, slack:, heartbeat:, exec:, file: or secret:";
}

static const char *parse_stored(const char *text, struct destination *destination)
{
    struct destination stored;
    const char *error = destination_parse(text, &stored);
    bool is_url_wanted = destination->kind != DESTINATION_FILE;
    if (error)
        return error;
    if (stored.is_in_file || stored.kind == DESTINATION_EXEC || stored.kind == DESTINATION_HEARTBEAT)
        return "file:, secret:, exec: and heartbeat: are not allowed in a destination file or secret";
    if (destination->is_secret && stored.kind == DESTINATION_SENDMAIL)
        return "mailto: is not allowed in a secret, because `ps` shows the address that sendmail gets";
    if (is_url_wanted && stored.kind != DESTINATION_TEXT && stored.kind != DESTINATION_SLACK)
        return "expected a URL, like https://example.org/path";
    stored.kind = is_url_wanted ? destination->kind : stored.kind;
    stored.is_secret = destination->is_secret;
    *destination = stored;
    return NULL;
}

int destination_resolve(struct destination *destination)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    if (!destination->is_in_file)
        return COMMAND_DONE;
    const char *path = destination->is_secret ? getenv(DESTINATION_SECRET_VARIABLE) : destination->target;
    int outcome = !path                    ? -ENOENT
                  : destination->is_secret ? file_load(path, DESTINATION_SIZE, &text) // the runner's path
                                           : safe_path_load(path, DESTINATION_SIZE, &text);
    buffer_add_u8(&text, 0);
    text.data[strcspn((char *)text.data, "\r\n")] = 0;
    const char *error = outcome ? strerror(-outcome) : parse_stored((char *)text.data, destination);
    if (!error)
        return COMMAND_DONE;
    return print_failure("%s%s: %s", destination->is_secret ? "secret " DEFINITION_CHANNELS "/" : "",
                         destination->target, error);
}

void destination_show(const char *text, struct buffer *out)
{
    const char *end = find_login_end(text);
    if (end) {
        buffer_add(out, text, (size_t)(strstr(text, "://") + 3 - text));
        buffer_add_text(out, "***");
    }
    buffer_add_text(out, end ? end : text);
    buffer_add_u8(out, 0);
}
