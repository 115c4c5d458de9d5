// crontab_parser.h - parses a crontab into settings and job lines, the way its cron daemon would.
//
// Every line becomes one item, in order. A line that is invalid or never ran becomes an item with the reason
// and column. There are two formats: user crontabs, and system crontabs (/etc/crontab, /etc/cron.d), which
// have a user name before the command. Settings apply to the lines below them. A line commented out by
// `import --disable-old` is parsed as if it were still active.
//
// In dialects where `%` is special (crontab_dialect.h), an unescaped `%` ends the command. The rest is
// standard input, with each further `%` a newline. `\%` is a literal percent sign.
// All results are allocated in `arena`, whose size limit the caller must raise.
#ifndef NODE_CLI_IMPORT_CRON_CRONTAB_PARSER_H
#define NODE_CLI_IMPORT_CRON_CRONTAB_PARSER_H

#include "node/cli/import/cron/crontab_dialect.h"
#include "proto/base/arena.h"

#define CRONTAB_OFF "#katydid: " // prefix with which `import --disable-old` comments out a crontab line

enum crontab_kind {
    CRONTAB_BLANK,
    CRONTAB_COMMENT,
    CRONTAB_SETTING,
    CRONTAB_JOB,
    CRONTAB_REFUSED,
};

struct crontab_setting { // linked list of the settings in effect, newest first
    const char *name, *value;
    const struct crontab_setting *previous;
};

struct crontab_item {
    enum crontab_kind kind;
    size_t line;       // line number, starting at 1
    size_t line_count; // number of lines in the file that this item spans; more than 1 for continued lines
    const char *text;  // original text of the line
    bool is_disabled;
    const char *note; // warning about surprising or changed behavior, or NULL
    // Fields for CRONTAB_JOB:
    const char *expression; // schedule in katydid's syntax: cron fields or a shorthand like @daily
    uint64_t pause_ms;      // delay after each run ends; used instead of `expression`
    const char *user;       // user to run as, or NULL for the crontab's owner
    const char *command;
    const char *input; // standard input of the command, or NULL
    bool is_single;    // option -s: runs must not overlap
    const struct crontab_setting *settings;
    // Fields for CRONTAB_REFUSED:
    size_t column; // error column starting at 1, or 0 for the entire line
    const char *reason;
    bool is_bad; // true if the line is invalid for the cron daemon too, not just for the importer
};

struct crontab_form {
    const struct crontab_dialect *dialect;
    bool has_users;
};

struct crontab {
    struct crontab_item *items;
    size_t count;
    bool lacks_newline; // the last line is a setting or job and has no newline
};

void crontab_parse(struct bytes text, struct crontab_form form, struct arena *arena, struct crontab *ret);

// Returns the value of setting `name` in effect at `item` (possibly empty), or NULL if it is not set.
const char *crontab_setting(const struct crontab_item *item, const char *name);

#endif
