#include "node/runner/authorize/local_policy.h"
#include "proto/record/shebang.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum subject {
    SUBJECT_USER,
    SUBJECT_NAMESPACE,
    SUBJECT_COMMAND,
    SUBJECT_PRIVILEGES,
    SUBJECT_BACKGROUND,
    SUBJECT_UPGRADE,
    SUBJECT_WEBHOOK,
    // The remaining subjects are settings that can make an allowed command execute something else.
    SUBJECT_ENV,
    SUBJECT_DIRECTORY,
    SUBJECT_STDIN,
    SUBJECT_FILES,
};

static const char *const SUBJECT_NAMES[] = {"user",       "namespace", "command", "privileges",
                                            "background", "upgrade",   "webhook", "env",
                                            "directory",  "stdin",     "files"};

struct policy_line {
    bool allows;
    enum subject subject;
    unsigned number;
    char *pattern; // owned
};

void policy_init(struct policy *policy, const char *path, bool may_be_missing)
{
    *policy = (struct policy){.path = path, .may_be_missing = may_be_missing, .owner = geteuid()};
}

static void clear(struct policy *policy)
{
    for (size_t i = 0; i < policy->line_count; i++)
        free(policy->lines[i].pattern);
    free(policy->lines);
    policy->lines = NULL;
    policy->line_count = 0;
    policy->problem.packed[0] = '\0';
}

void policy_deinit(struct policy *policy)
{
    clear(policy);
    *policy = (struct policy){0};
}

// Splits off and returns the next word, or NULL at the end of the line.
static char *next_word(char **rest)
{
    char *word = *rest + strspn(*rest, " \t\r");
    size_t size = strcspn(word, " \t\r");
    if (size == 0)
        return NULL;
    *rest = word + size + (word[size] != '\0');
    word[size] = '\0';
    return word;
}

// Returns `rest` with leading and trailing whitespace removed.
static char *trim(char *rest)
{
    rest += strspn(rest, " \t\r");
    size_t size = strlen(rest);
    while (size && strchr(" \t\r", rest[size - 1]))
        size--;
    rest[size] = '\0';
    return rest;
}

static bool read_subject(const char *word, enum subject *ret)
{
    for (size_t i = 0; word && i < COUNT_OF(SUBJECT_NAMES); i++)
        if (strcmp(word, SUBJECT_NAMES[i]) == 0) {
            *ret = (enum subject)i;
            return true;
        }
    return false;
}

// Parses one line and adds its rule to the policy. Returns false on a syntax error.
static bool read_line(struct policy *policy, char *text, unsigned number)
{
    struct policy_line line = {.number = number};
    char *rest = text, *verb = next_word(&rest);
    if (!verb || verb[0] == '#')
        return true;
    line.allows = strcmp(verb, "allow") == 0;
    bool is_verb = line.allows || strcmp(verb, "deny") == 0;
    if (!is_verb || !read_subject(next_word(&rest), &line.subject) ||
        policy->line_count >= POLICY_LINE_COUNT_MAX)
        return false;
    char *pattern = trim(rest);
    if (!pattern[0])
        return false;
    line.pattern = base_copy_text(pattern);
    policy->lines = base_resize(policy->lines, policy->line_count + 1, sizeof *policy->lines);
    policy->lines[policy->line_count++] = line;
    return true;
}

static bool is_private(const struct stat *status, uid_t owner)
{
    bool is_owner_trusted = status->st_uid == 0 || status->st_uid == owner;
    return is_owner_trusted && S_ISREG(status->st_mode) && !(status->st_mode & (S_IWGRP | S_IWOTH));
}

static void read_text(struct policy *policy, char *text)
{
    for (unsigned number = 1; text && !policy->problem.packed[0]; number++)
        if (!read_line(policy, strsep(&text, "\n"), number))
            policy->problem = reason_make(REASON_POLICY_SYNTAX, number, policy->path);
}

static void read_file(struct policy *policy, int fd)
{
    AUTO_FREE char *text = base_alloc(POLICY_SIZE_MAX + 2, 1);
    ssize_t size = read(fd, text, POLICY_SIZE_MAX + 1);
    if (size < 0)
        policy->problem = reason_make(REASON_POLICY_UNREADABLE, policy->path, strerror(errno));
    else if (size > POLICY_SIZE_MAX || strlen(text) != (size_t)size)
        policy->problem = reason_make(REASON_POLICY_NOT_TEXT, policy->path);
    else
        read_text(policy, text);
}

static bool has_changed(const struct policy *policy, const struct stat *status)
{
    const struct stat *old = &policy->status;
    return !policy->is_read || old->st_ino != status->st_ino || old->st_dev != status->st_dev ||
           old->st_size != status->st_size || old->st_mtim.tv_sec != status->st_mtim.tv_sec ||
           old->st_mtim.tv_nsec != status->st_mtim.tv_nsec || old->st_mode != status->st_mode ||
           old->st_uid != status->st_uid;
}

static void refresh(struct policy *policy)
{
    struct stat status = {0};
    int fd = open(policy->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    int error = fd < 0 || fstat(fd, &status) != 0 ? errno : 0;
    bool missing = error == ENOENT && policy->may_be_missing;
    if (error || has_changed(policy, &status)) {
        clear(policy);
        if (error && !missing)
            policy->problem = reason_make(REASON_POLICY_UNREADABLE, policy->path, strerror(error));
        else if (!error && !is_private(&status, policy->owner))
            policy->problem = reason_make(REASON_POLICY_WRITABLE, policy->path);
        else if (!error)
            read_file(policy, fd);
        policy->is_read = !error;
        policy->status = status;
    }
    if (fd >= 0)
        close(fd);
}

static char *join_command(const struct definition *definition)
{
    struct buffer text = {0};
    struct shebang shebang;
    if (definition->shell) {
        buffer_add_text(&text, "/bin/sh -c ");
        buffer_add_text(&text, definition->shell);
    } else if (definition->script && !shebang_parse(definition->script, &shebang)) {
        buffer_add_format(&text, "%s -c ", shebang.interpreter);
        buffer_add_text(&text, definition->script);
    }
    for (size_t i = 0; !definition->shell && i < definition->argument_count; i++) {
        if (text.size)
            buffer_add_u8(&text, ' ');
        buffer_add_text(&text, definition->argv[i]);
    }
    buffer_add_u8(&text, 0);
    return (char *)text.data;
}

// Rewrites a pattern or value for FNM_PATHNAME, under which no wildcard matches a slash. Encloses ".." and
// each character of `special` in slashes, and replaces real slashes with \1. The caller frees the result.
static char *fence(const char *text, const char *special)
{
    struct buffer out = {0};
    for (const char *at = text; *at; at++) {
        const bool is_dots = at[0] == '.' && (at[1] == '.' || (at > text && at[-1] == '.'));
        if (is_dots || strchr(special, *at))
            buffer_add_format(&out, "/%c/", *at);
        else
            buffer_add_u8(&out, *at == '/' ? 1 : (uint8_t)*at);
    }
    buffer_add_u8(&out, 0);
    return (char *)out.data;
}

#define SHELL_SYNTAX "\1\n;&|<>()$`\\\"'{}~#"

// In an `allow` line for a command or directory, wildcards match neither ".." nor shell syntax, with which a
// job could leave the allowed directory or append a command. A lone `*` matches everything.
static bool matches(const struct policy_line *line, const char *value)
{
    const bool has_paths = line->subject == SUBJECT_COMMAND || line->subject == SUBJECT_DIRECTORY;
    if (strcmp(line->pattern, value) == 0 || strcmp(line->pattern, "*") == 0)
        return true;
    if (!line->allows || !has_paths)
        return fnmatch(line->pattern, value, FNM_NOESCAPE) == 0;
    AUTO_FREE char *pattern = fence(line->pattern, SHELL_SYNTAX);
    AUTO_FREE char *text = fence(value, SHELL_SYNTAX "*?["); // a shell can expand ".?" to ".."
    return fnmatch(pattern, text, FNM_NOESCAPE | FNM_PATHNAME) == 0;
}

// Returns the first line that matches the value, or NULL.
static const struct policy_line *find_line(const struct policy *policy, enum subject subject,
                                           const char *value)
{
    for (size_t i = 0; i < policy->line_count; i++)
        if (policy->lines[i].subject == subject && matches(&policy->lines[i], value))
            return &policy->lines[i];
    return NULL;
}

// Returns true if a `deny command` line matches, so that the command can run only as an exception to it.
static bool needs_exception(const struct policy *policy, const char *command)
{
    for (size_t i = 0; i < policy->line_count; i++) {
        const struct policy_line *line = &policy->lines[i];
        if (line->subject == SUBJECT_COMMAND && !line->allows && matches(line, command))
            return true;
    }
    return false;
}

struct evaluation {
    const struct policy *policy;
    bool is_exception;    // each setting of the command needs an `allow` line
    struct reason denial; // the first one, or empty
};

// Checks one value of the job. NULL stands for a setting that the job does not have.
static void evaluate(struct evaluation *evaluation, enum subject subject, const char *value)
{
    const struct policy *policy = evaluation->policy;
    if (!value || evaluation->denial.packed[0])
        return;
    const struct policy_line *line = find_line(policy, subject, value);
    if (line && !line->allows)
        evaluation->denial = reason_make(REASON_POLICY_DENIED, line->number, policy->path);
    else if (!line && evaluation->is_exception && subject >= SUBJECT_ENV)
        evaluation->denial =
            reason_make(REASON_POLICY_SETTING_NOT_ALLOWED, policy->path, SUBJECT_NAMES[subject], value);
}

static bool allows(const struct policy *policy, const struct definition *definition,
                   struct reason *ret_reason)
{
    AUTO_FREE char *command = join_command(definition);
    struct evaluation evaluation = {.policy = policy, .is_exception = needs_exception(policy, command)};
    evaluate(&evaluation, SUBJECT_USER, definition->user);
    evaluate(&evaluation, SUBJECT_NAMESPACE, definition->namespace_name);
    evaluate(&evaluation, SUBJECT_COMMAND, command);
    evaluate(&evaluation, SUBJECT_PRIVILEGES, definition->privileges ? "gain" : "fixed");
    evaluate(&evaluation, SUBJECT_BACKGROUND, definition->background ? "keep" : "kill");
    for (size_t i = 0; i < definition->environment_count; i++)
        evaluate(&evaluation, SUBJECT_ENV, definition->environment[i].key);
    for (size_t i = 0; i < definition->input_count; i++)
        evaluate(&evaluation, SUBJECT_ENV, definition->inputs[i].variable);
    for (size_t i = 0; i < definition->secret_count; i++)
        evaluate(&evaluation, SUBJECT_ENV, definition->secrets[i].variable);
    evaluate(&evaluation, SUBJECT_DIRECTORY, definition->directory);
    evaluate(&evaluation, SUBJECT_STDIN,
             definition->standard_input || definition->binary_input.size ? "text" : NULL);
    evaluate(&evaluation, SUBJECT_STDIN, definition->event_input ? "event" : NULL);
    evaluate(&evaluation, SUBJECT_FILES, definition->files.attached.size_bytes ? "attach" : NULL);
    evaluate(&evaluation, SUBJECT_FILES, definition->files.collect_count ? "collect" : NULL);
    evaluate(&evaluation, SUBJECT_FILES, definition->files.takes_upstream ? "upstream" : NULL);
    if (evaluation.denial.packed[0])
        *ret_reason = evaluation.denial;
    return !evaluation.denial.packed[0];
}

// A new program could ignore the policy, so one that denies anything must allow upgrades expressly.
static bool allows_upgrade(const struct policy *policy, struct reason *ret_reason)
{
    const struct policy_line *line = find_line(policy, SUBJECT_UPGRADE, "katydid");
    bool is_open = true;
    for (size_t i = 0; i < policy->line_count; i++)
        is_open &= policy->lines[i].allows;
    if (line ? line->allows : is_open)
        return true;
    *ret_reason = line ? reason_make(REASON_POLICY_DENIED, line->number, policy->path)
                       : reason_make(REASON_POLICY_UPGRADE_NOT_ALLOWED, policy->path);
    return false;
}

static const char *stream_command(const struct definition *definition)
{
    const struct definition_trigger *stream = definition_find_stream(definition);
    return stream ? stream->command : NULL;
}

static bool shell_needs_exception(const struct policy *policy, const char *shell)
{
    AUTO_FREE char *command = shell ? join_command(&(struct definition){.shell = shell}) : NULL;
    return command && needs_exception(policy, command);
}

size_t policy_list_variable_rules(const struct policy *policy, const struct definition *definition,
                                  struct env_file_rule *out)
{
    size_t count = 0;
    for (size_t i = 0; i < policy->line_count; i++)
        if (policy->lines[i].subject == SUBJECT_ENV)
            out[count++] =
                (struct env_file_rule){policy->path, policy->lines[i].pattern, policy->lines[i].allows};
    AUTO_FREE char *command = join_command(definition);
    if (needs_exception(policy, command) || shell_needs_exception(policy, definition->check) ||
        shell_needs_exception(policy, definition->finally) ||
        shell_needs_exception(policy, conditions_command(&definition->when)) ||
        shell_needs_exception(policy, stream_command(definition)))
        out[count++] = (struct env_file_rule){policy->path, "*", false};
    return count;
}

const char *policy_check(struct policy *policy)
{
    if (policy->path)
        refresh(policy);
    return policy->problem.packed;
}

static bool denies(const struct policy *policy, enum subject subject, const char *value)
{
    const struct policy_line *line = find_line(policy, subject, value);
    return line && !line->allows;
}

bool policy_denies_background(struct policy *policy)
{
    (void)policy_check(policy);
    return denies(policy, SUBJECT_BACKGROUND, "keep");
}

bool policy_denies_webhook(const struct policy *policy, bool is_loopback)
{
    return denies(policy, SUBJECT_WEBHOOK, is_loopback ? "loopback" : "network");
}

bool policy_allows(struct policy *policy, const struct definition *definition, struct reason *ret_reason)
{
    if (!policy->path)
        return true;
    if (policy_check(policy)[0]) {
        *ret_reason = policy->problem;
        return false;
    }
    if (definition->is_upgrade ? !allows_upgrade(policy, ret_reason)
                               : !allows(policy, definition, ret_reason))
        return false;
    const char *const lines[] = {conditions_command(&definition->when), stream_command(definition),
                                 definition->check, definition->finally};
    struct definition further = *definition;
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        further.shell = lines[i];
        if (further.shell && !allows(policy, &further, ret_reason))
            return false;
    }
    return true;
}
