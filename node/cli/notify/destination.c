#include "node/cli/notify/destination.h"

#include <stdio.h>
#include <string.h>

#include "node/cli/output/print.h"
#include "node/io/file.h"
#include "proto/text.h"

#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

// Of a URL: the @ in front of its host; NULL: none. People write # and ? of a mail password as they are.
static const char *find_login_end(const char *url)
{
    const char *start = strstr(url, "://");
    return start ? memrchr(start + 3, '@', strcspn(start + 3, text_after(url, "smtp") ? "/" : "/?#")) : NULL;
}

static const char *read_mailbox(const char *text, size_t size, char out[DESTINATION_MAILBOX_ROOM])
{
    if (!size || size >= DESTINATION_MAILBOX_ROOM || strspn(text, LETTERS "@._+=-") < size ||
        strchr("@-", *text) || text[size - 1] == '@')
        return "one mail address belongs there, like me@example.org";
    snprintf(out, DESTINATION_MAILBOX_ROOM, "%.*s", (int)size, text);
    return NULL;
}

static const char *read_path(const char *text, struct destination *destination)
{
    snprintf(destination->place, sizeof destination->place, "%s", text);
    return text[0] == '/' ? NULL : "a path that begins with / belongs there";
}

static const char *read_url(const char *text, struct destination *destination)
{
    const char *host =
        text_after(text, "https://") ? text_after(text, "https://") : text_after(text, "http://");
    const char *path = text_after(text, "file:");
    destination->is_in_file = path != NULL;
    if (path)
        return read_path(path, destination);
    snprintf(destination->place, sizeof destination->place, "%s", text);
    destination->has_password = find_login_end(text) != NULL;
    return host && strcspn(host, "/?#") ? NULL : "a URL belongs there, like https://example.org/path";
}

// A login is mostly a mail address, and its @ would be taken for the one in front of the host; # and ? for
// the end of that.
static bool set_server(struct destination *destination, const char *text, size_t size)
{
    const char *login_end = find_login_end(text);
    char *out = destination->place;
    for (const char *c = text; c < text + size; c++) {
        if (out + sizeof "%40" > destination->place + sizeof destination->place)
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
        return "a server and to whom belong there, like smtp://mail.example.org:587/me@example.org";
    const char *rest = to + strcspn(to, "?"), *from = text_after(rest, "?from=");
    const char *fault = read_mailbox(to + 1, (size_t)(rest - to - 1), destination->to);
    if (fault || !*rest)
        return fault;
    return from ? read_mailbox(from, strlen(from), destination->from) : "only ?from=ADDRESS may follow";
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
        bool is_part; // of what is read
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
    };
    if (strlen(text) >= DESTINATION_ROOM)
        return "it is longer than 1023 characters";
    if (text[strspn(text, LETTERS "!#$%&()*+,-./:;=?@[]_~")])
        return "it holds a blank, a quote or another odd character; in a URL write it like %20";
    for (size_t i = 0; i < COUNT_OF(FORMS); i++) {
        const char *rest = text_after(text, FORMS[i].prefix);
        if (!rest)
            continue;
        *ret_destination = (struct destination){.kind = FORMS[i].kind};
        return FORMS[i].read(FORMS[i].is_part ? text : rest, ret_destination);
    }
    return strchr(text, '@') && !strchr(text, ':')
               ? "for mail, write mailto: in front of it"
               : "it begins with none of https://, mailto:, smtp://, slack:, heartbeat:, exec:, file:";
}

static const char *read_kept(const char *text, struct destination *destination)
{
    struct destination kept;
    const char *fault = destination_parse(text, &kept);
    bool is_url_wanted = destination->kind != DESTINATION_FILE;
    if (fault)
        return fault;
    if (kept.is_in_file || kept.kind == DESTINATION_EXEC || kept.kind == DESTINATION_HEARTBEAT)
        return "file:, exec: and heartbeat: cannot stand in a file";
    if (is_url_wanted && kept.kind != DESTINATION_TEXT && kept.kind != DESTINATION_SLACK)
        return "a URL belongs there, like https://example.org/path";
    kept.kind = is_url_wanted ? destination->kind : kept.kind;
    *destination = kept;
    return NULL;
}

int destination_resolve(struct destination *destination)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    if (!destination->is_in_file)
        return COMMAND_DONE;
    int outcome = file_load(destination->place, DESTINATION_ROOM, &text);
    buffer_add_u8(&text, 0);
    text.data[strcspn((char *)text.data, "\r\n")] = 0;
    const char *fault = outcome ? strerror(-outcome) : read_kept((char *)text.data, destination);
    return fault ? print_failure("%s: %s", destination->place, fault) : COMMAND_DONE;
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
