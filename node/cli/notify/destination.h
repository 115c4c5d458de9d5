// destination.h - where a channel sends, as people write it.
//
//   https://ntfy.sh/topic                  a POST of plain text, its title in a header, as ntfy takes it
//   slack:URL                              a POST of {"text": ...}; hooks.slack.com needs no prefix
//   mailto:me@example.org                  by the sendmail of the machine that sends
//   smtp://[USER:PASSWORD@]HOST[:PORT]/TO[?from=ADDRESS]    or smtps://; a password travels under TLS only
//   heartbeat:URL                          a GET now and then, for a service that minds when it stops
//   exec:/path                             a program: the title is its argument, the text its input
//   file:/path                             one of these but exec:, kept in a file on each machine that sends
#ifndef NODE_CLI_NOTIFY_DESTINATION_H
#define NODE_CLI_NOTIFY_DESTINATION_H

#include "proto/bytes.h"

enum {
    DESTINATION_ROOM = 1024,
    DESTINATION_MAILBOX_ROOM = 256,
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

struct destination { // its texts are printable ASCII without blanks, quotes and backslashes
    enum destination_kind kind;
    bool is_in_file;
    char place[DESTINATION_ROOM];                                      // a URL or a path; of SMTP the server
    char to[DESTINATION_MAILBOX_ROOM], from[DESTINATION_MAILBOX_ROOM]; // of mail; from may be ""
    bool has_password;
};

// NULL, or what is wrong with it and what belongs there. Of `heartbeat:file:/path` the kind is that of the
// heartbeat, and is_in_file says that `place` is a path.
const char *destination_parse(const char *text, struct destination *ret_destination);
// Puts what stands in its file in its place, where it has one. A command_status, said on stderr.
int destination_resolve(struct destination *destination) WARN_UNUSED;
void destination_show(const char *text, struct buffer *out); // as written, with its end, but for a password

#endif
