// destination_parser.h - parses the destination of an alert channel.
//
// A destination has one of these forms, which determines how alerts are delivered:
//
//   https://ntfy.sh/topic                  POST of plain text with a Title header, as ntfy expects
//   slack:URL                              POST of {"text": ...}; hooks.slack.com needs no prefix
//   mailto:me@example.org                  mail through sendmail on the sending node
//   smtp://[USER:PASSWORD@]HOST[:PORT]/TO[?from=ADDRESS]    or smtps://; a password requires TLS
//   heartbeat:URL                          periodic GET, for a dead man's switch
//   exec:/path                             a program, with the title as argument and the text on stdin
//   file:/path                             a URL or mail destination, read from a file on the sending node
//   secret:NAME                            a URL or SMTP destination, stored as the secret notify/NAME
#ifndef NODE_CLI_NOTIFY_DESTINATION_PARSER_H
#define NODE_CLI_NOTIFY_DESTINATION_PARSER_H

#include "proto/base/bytes.h"

// The variable with the path of the secret file, in the job of a `secret:` destination
#define DESTINATION_SECRET_VARIABLE "ALERT_DESTINATION_FILE"

enum {
    DESTINATION_SIZE = 1024,
    DESTINATION_MAILBOX_SIZE = 256,
};

enum destination_kind {
    DESTINATION_TEXT,
    DESTINATION_SLACK,
    DESTINATION_SENDMAIL,
    DESTINATION_SMTP,
    DESTINATION_HEARTBEAT,
    DESTINATION_EXEC,
    DESTINATION_FILE,
};

// A parsed alert destination. All strings are printable ASCII without spaces, quotes or backslashes.
struct destination {
    enum destination_kind kind;
    bool is_in_file;
    bool
        is_secret; // while `is_in_file`, `target` names the secret; afterwards, no message may quote `target`
    char target[DESTINATION_SIZE]; // a URL or a path; for SMTP, the server's URL
    char to[DESTINATION_MAILBOX_SIZE], from[DESTINATION_MAILBOX_SIZE]; // mail addresses; `from` may be ""
    bool has_password;
};

// Parses a destination. Returns NULL on success, or an error message. For `heartbeat:file:/path`, the kind is
// DESTINATION_HEARTBEAT, is_in_file is set and `target` is the path.
const char *destination_parse(const char *text, struct destination *ret_destination);
// If the destination refers to a file, replaces it with the destination stored in that file. Returns a
// command_status and prints errors to stderr.
int destination_resolve(struct destination *destination) WARN_UNUSED;
// Appends the destination as a NUL-terminated string, with any login and password masked.
void destination_show(const char *text, struct buffer *out);

#endif
