// letter.h - a piece of news in words: what happened, why, the last lines of the log, what to type.
//
// Reasons and output come from other machines and may hold anything. None of that is in a title, which is
// printable ASCII and so fit for a header; in the text it is made harmless as for a terminal, and cut.
#ifndef NODE_CLI_NOTIFY_LETTER_H
#define NODE_CLI_NOTIFY_LETTER_H

#include "node/cli/agent/client.h"
#include "node/core/cause/news.h"

enum {
    LETTER_TITLE_ROOM = 256,
    LETTER_LINE_COUNT = 5,  // of a log
    LETTER_LINE_SIZE = 300, // bytes. All together stay below the 4096 of which ntfy would make an attachment
};

struct letter {
    char title[LETTER_TITLE_ROOM]; // "": there is nothing to tell any more, its subject is gone
    struct buffer text;            // owned; lines of valid UTF-8, each with its newline
    char subject[NAME_JOB_ROOM];   // the job or machine
    const char *kind;              // "bad", "reminder", "well", "passed" or "test"
    char node[NAME_ROOM];          // that sends
};

// Asks the agent. `news` NULL: a test of the channel. A command_status, said on stderr; letter_deinit is
// needed either way.
int letter_write(struct client *client, const struct news *news, const char *channel,
                 struct letter *ret_letter) WARN_UNUSED;
void letter_deinit(struct letter *letter);

// Appends the last lines that a run wrote, as they are; nothing where they cannot be had.
void letter_find_tail(struct client *client, const struct run_id *run, size_t line_count, struct buffer *out);

#endif
