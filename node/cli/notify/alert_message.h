// alert_message.h - composes an alert message: what happened, why, the last lines of the log and a suggested
// command.
//
// Reasons and job output come from other nodes and are untrusted. They never appear in the title, which is
// printable ASCII and safe to use in a header. In the body they are escaped as for a terminal and truncated.
#ifndef NODE_CLI_NOTIFY_ALERT_MESSAGE_H
#define NODE_CLI_NOTIFY_ALERT_MESSAGE_H

#include "node/cli/client/client.h"
#include "node/core/jobs/job/alert_policy.h"

enum {
    ALERT_MESSAGE_TITLE_SIZE = 256,
    ALERT_MESSAGE_LINE_COUNT = 5, // number of log lines to quote
    // Maximum bytes per quoted log line. This keeps a message below 4096 bytes; the ntfy service turns larger
    // messages into attachments.
    ALERT_MESSAGE_LINE_SIZE = 300,
};

struct alert_message {
    // Title of the message, or "" if the job or node no longer exists and nothing should be sent
    char title[ALERT_MESSAGE_TITLE_SIZE];
    struct buffer text;          // owned; the body as newline-terminated lines of valid UTF-8
    char subject[NAME_JOB_SIZE]; // name of the job or node that the alert is about
    // Kind of alert: "bad", "reminder", "well" (recovered), "passed" (brief failure) or "test"
    const char *kind;
    char node[NAME_SIZE]; // name of the sending node
    bool has_logs;        // the message may quote the job's output
};

// Composes the message for an alert with details from the agent, or a test message if `alert` is NULL.
// Returns a command_status and prints errors. Call alert_message_deinit() even after a failure.
int alert_message_write(struct client *client, const struct alert *alert, const char *channel, bool has_logs,
                        struct alert_message *message) WARN_UNUSED;
void alert_message_deinit(struct alert_message *message);

// Appends the last `line_count` lines of a run's output, unescaped. Missing output is named in a line of
// its own. Appends nothing if the run is unknown.
void alert_message_find_tail(struct client *client, const char *job, const struct run_id *run,
                             size_t line_count, struct buffer *out);

#endif
