// crontab.h - a crontab as its daemon reads it: settings, and lines that run something.
//
// Nothing is dropped: every line of the text becomes one item, in order, and what cannot be understood, or
// never ran, is an item that says why and where. Two forms: a person's crontab, and the system's
// (/etc/crontab, /etc/cron.d), which names the user in front of the command. Settings hold for the lines
// below them. A line that `import --disable-old` has switched off is read as it was before.
//
// Where `%` counts (crontab_dialect.h) an unescaped one ends the command: what follows is standard input,
// each further `%` a newline; `\%` is a percent sign.
// Everything lives in `arena`, whose ceiling the caller has raised.
#ifndef NODE_CLI_JOB_CRONTAB_H
#define NODE_CLI_JOB_CRONTAB_H

#include "node/cli/job/crontab_dialect.h"
#include "proto/arena.h"

#define CRONTAB_OFF "#katydid: " // in front of a line that is a job now

enum crontab_kind {
    CRONTAB_BLANK,
    CRONTAB_COMMENT,
    CRONTAB_SETTING,
    CRONTAB_JOB,
    CRONTAB_REFUSED,
};

struct crontab_setting { // those in force, the newest first
    const char *name, *value;
    const struct crontab_setting *before;
};

struct crontab_item {
    enum crontab_kind kind;
    size_t line;       // from 1
    size_t line_count; // more than one where they are joined
    const char *text;  // the line as it stands there
    bool is_off;
    const char *note; // what is not as it seems, or will not be as it was; NULL: nothing
    // JOB
    const char *expression; // as katydid reads it: fields, or a word like @daily
    uint64_t pause_ms;      // instead of one: so long after each end
    const char *user;       // NULL: the crontab's owner
    const char *command;
    const char *input; // NULL: none
    bool is_single;    // -s: not while it runs
    const struct crontab_setting *settings;
    // REFUSED
    size_t column; // from 1; 0: the whole line
    const char *reason;
    bool is_bad; // for the daemon too
};

struct crontab_form {
    const struct crontab_dialect *dialect;
    bool has_users;
};

struct crontab {
    struct crontab_item *items;
    size_t count;
    bool lacks_line_end; // behind a last line that says something
};

void crontab_parse(struct bytes text, struct crontab_form form, struct arena *arena, struct crontab *ret);

// The value in force, or NULL. Empty values count.
const char *crontab_setting(const struct crontab_item *item, const char *name);

#endif
