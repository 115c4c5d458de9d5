#include "node/cli/import/cron/crontab_parser.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/import/cron/crontab_times.h"
#include "proto/base/name_validation.h"

enum {
    WORD_COUNT_MAX = 8, // up to seven time fields, plus the first word of the command
    DEBIAN_COMMAND_SIZE_MAX = 998,
};

static const char BLANKS[] = " \t";

struct scan { // parser state for one line
    const struct crontab_dialect *dialect;
    bool has_users;
    struct arena *arena;
    struct crontab_item *item;
    const char *at; // start of the unparsed rest of the line
};

static bool is(const struct scan *scan, enum crontab_dialect_kind kind)
{
    return scan->dialect->kind == kind;
}

PRINTF_LIKE(2, 3) static const char *format_text(const struct scan *scan, const char *format, ...)
{
    char text[CRONTAB_TIMES_WHY_SIZE + 64];
    FORMAT_TEXT(text, format);
    name_trim(text);
    return arena_text(scan->arena, bytes_of_text(text));
}

// Marks the line as not importable, although the cron daemon accepts it. Returns false.
static bool mark_unsupported(const struct scan *scan, const char *at, const char *reason)
{
    struct crontab_item *item = scan->item;
    item->kind = CRONTAB_REFUSED;
    item->column = at ? (size_t)(at - item->text) + 1 : 0;
    item->reason = reason;
    return false;
}

static bool mark_invalid(const struct scan *scan, const char *at, const char *reason)
{
    scan->item->is_bad = true;
    return mark_unsupported(scan, at, reason);
}

static const char *trimmed(const struct scan *scan, const char *start, size_t size)
{
    while (size && strchr(BLANKS, start[size - 1]))
        size--;
    return arena_text(scan->arena, bytes_of(start, size));
}

// Returns the next word, and advances past it and any blanks that follow.
static const char *next_word(struct scan *scan)
{
    size_t size = strcspn(scan->at, BLANKS);
    const char *word = arena_text(scan->arena, bytes_of(scan->at, size));
    scan->at += size + strspn(scan->at + size, BLANKS);
    return word;
}

// ---- settings ----

// Returns NULL if the cron daemon accepts the value of a setting, or else an error message.
static const char *check_value(const struct scan *scan, const char *value)
{
    const char *closing = *value == '"' || *value == '\'' ? strchr(value + 1, *value) : NULL;
    if ((*value == '"' || *value == '\'') && (!closing || closing[1]) && scan->dialect->path)
        return "a quoted value must end at its closing quote";
    return NULL;
}

static const char *unquote(const struct scan *scan, const char *value)
{
    size_t size = strlen(value);
    if (is(scan, CRONTAB_DIALECT_BUSYBOX)) // busybox uses the first word literally
        return trimmed(scan, value, strcspn(value, " \t#"));
    bool is_quoted = size >= 2 && (*value == '"' || *value == '\'') && value[size - 1] == *value;
    return is_quoted ? arena_text(scan->arena, bytes_of(value + 1, size - 2)) : value;
}

static bool is_read_by_busybox(const char *line)
{
    return name_glob("MAILTO=*", line) || name_glob("SHELL=*", line) || name_glob("PATH=*", line);
}

static bool add_setting(const struct scan *scan, struct bytes name, const char *value)
{
    struct crontab_item *item = scan->item;
    if (check_value(scan, value))
        return mark_invalid(scan, NULL, check_value(scan, value));
    if (is(scan, CRONTAB_DIALECT_BUSYBOX) && !is_read_by_busybox(scan->at))
        return mark_unsupported(scan, NULL,
                                "busybox's crond ignores all settings but MAILTO=, SHELL= and PATH=");
    struct crontab_setting *setting = arena_alloc(scan->arena, 1, sizeof *setting);
    *setting = (struct crontab_setting){arena_text(scan->arena, name), unquote(scan, value), item->settings};
    item->settings = setting;
    item->kind = CRONTAB_SETTING;
    if (!*value && is(scan, CRONTAB_DIALECT_DEBIAN))
        item->note = "cron before 3.0pl1-187 (Debian 12) ignores the whole file if a setting has no value, "
                     "so its jobs may never have run";
    return true;
}

// Parses "NAME = value". Returns false if the line is not a setting.
static bool read_setting(const struct scan *scan)
{
    char quote[2] = {*scan->at == '"' || *scan->at == '\'' ? *scan->at : '\0'};
    const char *name = scan->at + strlen(quote);
    size_t size = strcspn(name, quote[0] ? quote : " \t=");
    const char *after = name + size + (quote[0] && name[size]);
    after += strspn(after, BLANKS);
    if (!size || *after != '=' || memchr(name, '=', size))
        return false;
    const char *value = after + 1 + strspn(after + 1, BLANKS);
    (void)add_setting(scan, bytes_of(name, size), trimmed(scan, value, strlen(value)));
    return true;
}

const char *crontab_setting(const struct crontab_item *item, const char *name)
{
    for (const struct crontab_setting *setting = item->settings; setting; setting = setting->previous)
        if (strcmp(setting->name, name) == 0)
            return setting->value;
    return NULL;
}

// ---- schedule ----

static bool is_shorthand(const struct scan *scan, const char *word)
{
    if (name_is_listed(word, "@yearly,@annually,@monthly,@weekly,@daily,@hourly"))
        return true;
    if (name_is_listed(word, "@reboot,@midnight"))
        return !is(scan, CRONTAB_DIALECT_SUPERCRONIC);
    return is(scan, CRONTAB_DIALECT_BSD) && name_is_listed(word, "@every_minute,@every_second");
}

static bool read_shorthand(struct scan *scan)
{
    const char *start = scan->at, *word = next_word(scan);
    size_t digits = strspn(word + 1, "0123456789");
    bool is_pause = digits && digits < 9 && !word[digits + 1] && atol(word + 1) > 0;
    if (is_pause && is(scan, CRONTAB_DIALECT_BSD))
        scan->item->pause_ms = 1000 * (uint64_t)atol(word + 1);
    else if (is_shorthand(scan, word))
        scan->item->expression = word;
    else
        return mark_invalid(
            scan, start,
            format_text(scan, "%s does not support `%.40s`, so the line never ran%s", scan->dialect->daemon,
                        word, is_pause || name_glob("@every_*", word) ? "; try --dialect bsd" : ""));
    return true;
}

struct words {
    const char *texts[WORD_COUNT_MAX], *starts[WORD_COUNT_MAX];
    size_t count;
};

static bool is_year(const char *word)
{
    return *word == '*' || strspn(word, "0123456789") == 4;
}

// Returns the number of time fields: normally 5, but supercronic also accepts 6 (with year) and 7 (with
// second and year).
static size_t count_fields(const struct scan *scan, const struct words *words)
{
    struct crontab_times times;
    for (size_t count = 7; count > 5 && is(scan, CRONTAB_DIALECT_SUPERCRONIC); count--)
        if (words->count > count && is_year(words->texts[count - 1]) &&
            crontab_times_read(scan->dialect, words->texts, count - 1, &times) != CRONTAB_TIMES_BAD)
            return count;
    return 5;
}

static bool read_fields(struct scan *scan)
{
    struct words words = {0};
    struct crontab_times times;
    for (; words.count < WORD_COUNT_MAX && *scan->at; words.count++) {
        words.starts[words.count] = scan->at;
        words.texts[words.count] = next_word(scan);
    }
    if (words.count < 5)
        return mark_invalid(scan, scan->at, "the line has fewer than five time fields");
    size_t count = count_fields(scan, &words);
    int outcome = crontab_times_read(scan->dialect, words.texts, count == 7 ? 6 : 5, &times);
    if (outcome)
        return (outcome == CRONTAB_TIMES_BAD ? mark_invalid : mark_unsupported)(
            scan, words.starts[times.index], format_text(scan, "%s", times.why));
    if (count > 5 && strcmp(words.texts[count - 1], "*") != 0)
        return mark_unsupported(
            scan, words.starts[count - 1],
            "the year field is not supported; use not_before and not_after in the job file");
    scan->at = count < words.count ? words.starts[count] : scan->at;
    scan->item->expression = arena_text(scan->arena, bytes_of_text(times.expression));
    if (times.is_reworded)
        scan->item->note =
            format_text(scan, "%s interprets this schedule as `%.200s`, so it is imported that way",
                        scan->dialect->daemon, times.expression);
    else if (count == 6)
        scan->item->note = "supercronic reads six time fields as minute to year, not as second to weekday";
    return true;
}

// ---- command ----

static const char *read_input(const struct scan *scan, const char *text)
{
    char *input = arena_alloc(scan->arena, strlen(text) + 2, 1), *end = input;
    for (; *text; text++) {
        bool is_escaped = *text == '\\' && text[1] == '%';
        text += is_escaped;
        *end++ = *text == '%' && !is_escaped ? '\n' : *text;
    }
    if (end > input && end[-1] != '\n') // cron adds a final newline
        *end++ = '\n';
    return *input ? input : NULL;
}

// Returns true if a shell command ends inside quotes, parentheses or ${...}.
static bool is_unfinished(const char *command)
{
    char closers[32] = ""; // a stack, from index 1
    size_t depth = 0;
    for (const char *at = command; *at && depth + 1 < sizeof closers; at++) {
        const char closer = closers[depth];
        if (*at == closer)
            depth--;
        else if (closer == '\'')
            continue;
        else if (*at == '\\')
            at += at[1] != '\0';
        else if (*at == '$' && (at[1] == '(' || at[1] == '{'))
            closers[++depth] = *++at == '(' ? ')' : '}';
        else if (*at == '`' || (closer != '"' && strchr("'\"(", *at)))
            closers[++depth] = (char)(*at == '(' ? ')' : *at);
        else if (*at == '#' && !depth && (at == command || strchr(" \t;&", at[-1])))
            break;
    }
    return depth > 0;
}

static void cut_at_percent(const struct scan *scan)
{
    char *command = arena_alloc(scan->arena, strlen(scan->at) + 1, 1), *end = command;
    const char *at = scan->at;
    for (; *at && *at != '%'; at++) {
        if (*at == '\\' && at[1] == '\\' && is(scan, CRONTAB_DIALECT_CRONIE))
            *end++ = *at;
        at += *at == '\\' && (at[1] == '%' || at[1] == '\\');
        *end++ = *at;
    }
    scan->item->command = trimmed(scan, command, (size_t)(end - command));
    scan->item->input = *at ? read_input(scan, at + 1) : NULL;
    if (*at && is_unfinished(command))
        (void)mark_unsupported(
            scan, at, "cron ends the command at this %, so the shell could never parse it; write \\%");
    else if (*at && end > command && end[-1] == '+')
        scan->item->note =
            "cron ends the command at the first %, and so does the imported job; write \\% for a date format";
}

static void read_command(const struct scan *scan)
{
    struct crontab_item *item = scan->item;
    const char *at = scan->at;
    size_t size =
        is(scan, CRONTAB_DIALECT_BUSYBOX) && *item->expression != '@' ? strcspn(at, "#") : strlen(at);
    if (scan->dialect->has_percent)
        cut_at_percent(scan);
    else
        item->command = trimmed(scan, at, size);
    if (size && at[size] && !strchr(BLANKS, at[size - 1]))
        item->note = "busybox's crond ends a command at any #, and so does the imported job";
}

// Parses the options before the command. Only -s is used; the others control cron's mail and logging.
static bool read_options(struct scan *scan)
{
    while (*scan->at == '-') {
        const char *start = scan->at, *word = next_word(scan);
        if (!word[1] || word[1 + strspn(word + 1, scan->dialect->options)])
            return mark_unsupported(scan, start,
                                    format_text(scan, "%s has no option %.20s, so the line never worked%s",
                                                scan->dialect->daemon, word,
                                                strcmp(word, "-n") == 0 ? "; try --dialect cronie" : ""));
        scan->item->is_single |= strchr(word, 's') != NULL;
    }
    return true;
}

static bool read_user(struct scan *scan)
{
    const char *start = scan->at, *user = next_word(scan);
    size_t size = is(scan, CRONTAB_DIALECT_BSD) ? strcspn(user, ":/") : strlen(user);
    if (!name_is_user(bytes_of(user, size)))
        return mark_invalid(scan, start,
                            *user ? "expected a user name before the command"
                                  : "the user and the command are missing");
    if (user[size])
        scan->item->note =
            format_text(scan, "a job always runs with its user's groups, so `%.40s` is dropped", user + size);
    scan->item->user = trimmed(scan, user, size);
    return true;
}

static bool check_command(const struct scan *scan)
{
    if (!*scan->at)
        return mark_unsupported(scan, scan->at, "there is no command after the time fields");
    if (*scan->at == '*')
        return (scan->has_users ? mark_unsupported : mark_invalid)(
            scan, scan->at,
            "a command cannot start with *; for more than five time fields use --dialect supercronic");
    if (is(scan, CRONTAB_DIALECT_DEBIAN) && strlen(scan->at) > DEBIAN_COMMAND_SIZE_MAX)
        return mark_invalid(scan, scan->at,
                            format_text(scan, "Debian's cron rejects commands longer than %d bytes",
                                        DEBIAN_COMMAND_SIZE_MAX));
    return true;
}

// Returns true if the line looks like an anacrontab entry: a period, a delay in minutes and a name.
static bool is_anacron_line(struct scan scan)
{
    static const char DIGITS[] = "0123456789";
    const char *period = next_word(&scan), *delay = next_word(&scan), *name = next_word(&scan);
    return (*period == '@' || !period[strspn(period, DIGITS)]) && !delay[strspn(delay, DIGITS)] &&
           isalpha((unsigned char)*name) && strlen(name) > 3 && *scan.at;
}

static void read_job(struct scan *scan)
{
    if (is_anacron_line(*scan)) {
        (void)mark_unsupported(scan, NULL, "this is an anacrontab line: use `katydid import anacron`");
        return;
    }
    // Skip a leading -, which only disables cronie's logging.
    scan->at += *scan->at == '-' && is(scan, CRONTAB_DIALECT_CRONIE);
    if (!(*scan->at == '@' ? read_shorthand(scan) : read_fields(scan)) ||
        (scan->has_users && !read_user(scan)) || !read_options(scan) || !check_command(scan))
        return;
    scan->item->kind = CRONTAB_JOB;
    read_command(scan);
    if (!*scan->item->command)
        (void)mark_unsupported(scan, scan->at, "the command is empty");
}

// ---- lines ----

static void read_line(struct scan *scan)
{
    struct crontab_item *item = scan->item;
    scan->at = item->text + strspn(item->text, BLANKS);
    if (!*scan->at)
        item->kind = CRONTAB_BLANK;
    else if (*scan->at == '#')
        item->kind = CRONTAB_COMMENT;
    else if (!name_is_text(bytes_of_text(item->text), SIZE_MAX))
        (void)mark_unsupported(scan, NULL, "the line is not valid UTF-8 text");
    else if (!read_setting(scan))
        read_job(scan);
}

// Consumes one line of `text` and appends it to `line`, without the newline and the CRONTAB_OFF prefix.
static void append_line(struct bytes *text, struct crontab_item *item, struct buffer *line)
{
    const uint8_t *end = memchr(text->data, '\n', text->size);
    size_t size = end ? (size_t)(end - text->data) : text->size, mark = strlen(CRONTAB_OFF);
    item->is_disabled = size >= mark && memcmp(text->data, CRONTAB_OFF, mark) == 0;
    buffer_add(line, text->data + item->is_disabled * mark, size - item->is_disabled * mark);
    item->line_count++;
    *text = bytes_of(text->data + size + !!end, text->size - size - !!end);
}

static bool drop_last(struct buffer *line, char last)
{
    bool is_there = line->size && line->data[line->size - 1] == (uint8_t)last;
    line->size -= is_there;
    return is_there;
}

static void check_crlf(const struct scan *scan)
{
    if (scan->item->kind == CRONTAB_BLANK && is(scan, CRONTAB_DIALECT_DEBIAN))
        (void)mark_invalid(scan, NULL, "Debian's cron rejects an empty line with a Windows line ending");
    else if (scan->item->kind == CRONTAB_JOB && !is(scan, CRONTAB_DIALECT_SUPERCRONIC))
        scan->item->note = "the line's Windows line ending was removed; under cron it corrupted the last "
                           "word of the command";
}

static void read_item(struct scan *scan, struct bytes *text)
{
    CLEANUP(buffer_deinit) struct buffer line = {0};
    do
        append_line(text, scan->item, &line);
    while (is(scan, CRONTAB_DIALECT_BUSYBOX) && drop_last(&line, '\\') && text->size);
    bool has_return = drop_last(&line, '\r');
    scan->item->text = line.size ? arena_text(scan->arena, buffer_view(&line)) : "";
    if (strlen(scan->item->text) != line.size)
        (void)mark_unsupported(scan, NULL, "the line contains a NUL byte");
    else
        read_line(scan);
    if (has_return)
        check_crlf(scan);
}

void crontab_parse(struct bytes text, struct crontab_form form, struct arena *arena, struct crontab *ret)
{
    struct scan scan = {form.dialect, form.has_users, .arena = arena};
    const struct crontab_setting *settings = NULL;
    bool has_line_end = !text.size || text.data[text.size - 1] == '\n';
    size_t count = 0, capacity = 1;
    for (size_t i = 0; i < text.size; i++)
        capacity += text.data[i] == '\n';
    struct crontab_item *items = arena_alloc(arena, capacity, sizeof *items);
    for (size_t line = 1; text.size; line += items[count++].line_count) {
        items[count] = (struct crontab_item){.line = line, .settings = settings};
        scan.item = &items[count];
        read_item(&scan, &text);
        settings = items[count].settings;
    }
    for (size_t i = 0; i < count && is(&scan, CRONTAB_DIALECT_SUPERCRONIC); i++)
        items[i].settings = items[i].kind == CRONTAB_JOB ? settings : items[i].settings;
    *ret = (struct crontab){items, count, !has_line_end && items[count - 1].kind > CRONTAB_COMMENT};
}
