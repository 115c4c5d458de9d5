#include "node/runner/exec/env_file.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <linux/openat2.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "proto/base/text.h"

#define BLANKS  " \t"
#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_"

struct parser {
    const char *at; // the next character of the text, which ends with its only zero byte
    char *out;      // the next character of the output, which has room for the whole text
};

static void skip(struct parser *parser, const char *characters)
{
    parser->at += strspn(parser->at, characters);
}

// Skips empty lines and comments. Returns false at the end of the text.
static bool find_assignment(struct parser *parser)
{
    for (skip(parser, BLANKS "\r\n"); *parser->at == '#' || *parser->at == ';'; skip(parser, BLANKS "\r\n"))
        parser->at += strcspn(parser->at, "\r\n");
    return *parser->at != '\0';
}

// Copies the name to the output and skips the equals sign. Returns false if either is missing.
static bool read_name(struct parser *parser)
{
    const char *rest = text_after(parser->at, "export ");
    if (rest && rest[strspn(rest, BLANKS)] != '=')
        parser->at = rest + strspn(rest, BLANKS);
    const size_t size = strspn(parser->at, LETTERS) ? strspn(parser->at, LETTERS "0123456789") : 0;
    memcpy(parser->out, parser->at, size);
    parser->out += size;
    *parser->out++ = '\0';
    parser->at += size;
    skip(parser, BLANKS);
    return size && *parser->at++ == '=';
}

// Copies text in single or double quotes to the output. Returns false if the closing quote is missing.
static bool read_quoted(struct parser *parser)
{
    const char quote = *parser->at++;
    for (; *parser->at && *parser->at != quote; parser->at++) {
        const bool is_escape =
            quote == '"' && parser->at[0] == '\\' && parser->at[1] && strchr("\"\\`$\n", parser->at[1]);
        parser->at += is_escape;
        if (!is_escape || *parser->at != '\n')
            *parser->out++ = *parser->at;
    }
    return *parser->at++ == quote;
}

// Copies the value to the output: any quoted parts, then the rest of the line without trailing blanks.
static bool read_value(struct parser *parser)
{
    for (skip(parser, BLANKS); *parser->at == '"' || *parser->at == '\''; skip(parser, BLANKS))
        if (!read_quoted(parser))
            return false;
    char *end = parser->out;
    while (*parser->at && !strchr("\r\n", *parser->at)) {
        const bool is_escape = *parser->at == '\\';
        parser->at += is_escape;
        if (!*parser->at)
            break;
        const char c = *parser->at++;
        if (c != '\r' && c != '\n')
            *parser->out++ = c;
        if (is_escape || !strchr(BLANKS, c))
            end = parser->out;
    }
    *end = '\0';
    return true;
}

// Returns the path of a policy that denies the variable, or NULL.
static const char *find_denying_policy(const struct env_file *file, const char *name)
{
    const char *allowing = "";
    for (size_t i = 0; i < file->rule_count; i++) {
        const struct env_file_rule *rule = &file->rules[i];
        if (strcmp(rule->policy, allowing) == 0 || fnmatch(rule->pattern, name, FNM_NOESCAPE) != 0)
            continue;
        if (!rule->allows)
            return rule->policy;
        allowing = rule->policy;
    }
    return NULL;
}

static bool is_fixed(const struct env_file *file, const char *name)
{
    for (size_t i = 0; i < file->fixed_count; i++)
        if (strcmp(file->fixed[i], name) == 0)
            return true;
    return false;
}

static unsigned line_at(const char *text, const char *at)
{
    unsigned line = 1;
    for (; text < at; text++)
        line += *text == '\n';
    return line;
}

// Returns an empty reason on success. `name` is scratch space of the size of `text`.
static struct reason apply_text(const struct env_file *file, const char *text, char *name,
                                struct environment *environment)
{
    struct parser parser = {.at = text};
    for (size_t count = 0; find_assignment(&parser); count++) {
        const char *start = parser.at;
        parser.out = name;
        if (count == ENV_FILE_VARIABLE_COUNT_MAX)
            return reason_make(REASON_ENV_FILE_TOO_MANY, file->path, ENV_FILE_VARIABLE_COUNT_MAX);
        if (!read_name(&parser) || !read_value(&parser))
            return reason_make(REASON_ENV_FILE_MALFORMED, file->path, line_at(text, start));
        if (text_starts_with(name, ENVIRONMENT_PREFIX))
            return reason_make(REASON_ENV_FILE_RESERVED, file->path, line_at(text, start));
        const char *policy = find_denying_policy(file, name);
        if (policy)
            return reason_make(REASON_ENV_FILE_DENIED, file->path, line_at(text, start), policy);
        if (!is_fixed(file, name))
            environment_set(environment, name, name + strlen(name) + 1);
    }
    return (struct reason){0};
}

bool env_file_apply(const struct env_file *file, struct bytes text, struct environment *environment,
                    struct reason *ret_reason)
{
    const size_t size = text.size + 1;
    AUTO_FREE char *copy = base_alloc(2, size); // the text, then the scratch space
    if (text.size)
        memcpy(copy, text.data, text.size);
    const struct reason reason =
        strlen(copy) == text.size
            ? apply_text(file, copy, copy + size, environment)
            : reason_make(REASON_ENV_FILE_MALFORMED, file->path, line_at(copy, copy + strlen(copy)));
    sodium_memzero(copy, 2 * size);
    if (reason.packed[0])
        *ret_reason = reason;
    return !reason.packed[0];
}

bool env_file_is_cached(const char *path)
{
    const struct open_how how = {.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_CACHED};
    const int file = (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
    if (file >= 0)
        close(file);
    return file >= 0;
}
