#include "node/cli/import/systemd/unit_command.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/import/systemd/environment_file.h"
#include "node/cli/import/systemd/unit_value.h"
#include "node/cli/output/arena_text.h"
#include "proto/base/text.h"

#define NAME_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

enum { FINALLY_MS_MAX = 10 * 60 * 1000 }; // of the key `finally_within`

struct line {
    const char *key;
    const char *prefixes; // the special characters (any of "-+!:@") that precede the command in the unit
    // The expanded arguments; incomplete if a variable is known only at run time
    const char *words[LIMIT_ARGUMENT_COUNT_MAX];
    size_t count;
    struct buffer shell; // the arguments, quoted for the shell
    bool is_late;        // uses a variable that is known only at run time
    const char *problem;
};

struct script {
    struct import_result_job *job;
    struct unit_file *service;
    struct arena *arena;
    bool has_files; // true if the service has EnvironmentFile=, which may override any variable at run time
    struct line *lines; // owned
    size_t count, capacity;
    size_t start_count; // the lines after these are from ExecStopPost=
    size_t size_bytes;  // total size of the lines read so far
};

// ---- variables ----

// Returns true if systemd would set the variable for this service, which a job cannot.
static bool is_set_by_systemd(struct unit_file *service, const char *name)
{
    static const char *const SOURCES[][2] = {
        {"RUNTIME_DIRECTORY", "RuntimeDirectory"},
        {"STATE_DIRECTORY", "StateDirectory"},
        {"CACHE_DIRECTORY", "CacheDirectory"},
        {"LOGS_DIRECTORY", "LogsDirectory"},
        {"CONFIGURATION_DIRECTORY", "ConfigurationDirectory"},
    };
    for (const struct unit_file_setting *setting = service->settings; setting; setting = setting->next) {
        for (size_t i = 0; i < COUNT_OF(SOURCES); i++)
            if (strcmp(name, SOURCES[i][0]) == 0 && strcmp(setting->key, SOURCES[i][1]) == 0)
                return true;
        if ((strcmp(name, "CREDENTIALS_DIRECTORY") == 0 && strstr(setting->key, "Credential")) ||
            (strcmp(setting->key, "PassEnvironment") == 0 && arena_text_is_among(name, setting->value)))
            return true;
    }
    return false;
}

// Returns an error message if `word` refers to a variable that the job would lack, or else NULL. The word may
// be a script for a shell, so every `$NAME` in it counts.
static const char *check_variables(const struct script *script, const char *word)
{
    while ((word = strchr(word, '$'))) {
        word += 1 + (word[1] == '{');
        const char *name = arena_text_trim(script->arena, word, strspn(word, NAME_LETTERS));
        if (*name && is_set_by_systemd(script->service, name) &&
            !import_result_find_variable(script->job, name))
            return arena_text_format(script->arena, "only systemd can set the variable %s", name);
    }
    return NULL;
}

static const char *find_variable(const struct script *script, const char *name)
{
    return script->has_files ? NULL : import_result_find_variable(script->job, name);
}

static bool is_name(const char *text, size_t size)
{
    return size && strspn(text, NAME_LETTERS) == size && !strchr("0123456789", *text);
}

// Appends an argument to both the argument list (`plain`) and the shell command (`for_shell`). `plain` is
// NULL if the argument needs shell expansion.
static void add_word(struct line *line, const char *plain, const char *for_shell)
{
    if (line->count == COUNT_OF(line->words) ||
        line->shell.size + strlen(for_shell) > LIMIT_DEFINITION_SIZE_MAX) {
        line->problem = "there are too many arguments, or they are too long for a job";
        return;
    }
    buffer_add_text(&line->shell, line->count ? " " : "");
    buffer_add_text(&line->shell, for_shell);
    line->words[line->count++] = plain;
    line->is_late |= !plain;
}

static void add_split(const struct script *script, struct line *line, const char *name)
{
    const char *value = find_variable(script, name), *word;
    if (!value)
        add_word(line, NULL, arena_text_format(script->arena, "$%s", name));
    if (script->has_files)
        import_result_note(script->job, "$%s is split at every blank, even between quotes in its value",
                           name);
    while (value && unit_value_word(script->arena, &value, &word) != UNIT_VALUE_END)
        add_word(line, word, arena_text_quote(script->arena, word));
}

static void add_joined(const struct script *script, struct line *line, const char *word)
{
    struct arena *arena = script->arena;
    struct buffer literal = {0};
    const char *before = ""; // the word so far, quoted for the shell, up to the last run-time variable
    // Stop expanding once the word exceeds the size limit of a job, which is then rejected later
    while (*word && literal.size + strlen(before) <= LIMIT_DEFINITION_SIZE_MAX) {
        size_t size = text_starts_with(word, "${") ? strcspn(word + 2, "}") : 0;
        if (!size || !word[2 + size] || !is_name(word + 2, size)) {
            buffer_add_u8(&literal, (uint8_t)*word);
            word += text_starts_with(word, "$$") ? 2 : 1;
            continue;
        }
        const char *name = arena_text_trim(arena, word + 2, size), *value = find_variable(script, name);
        if (value)
            buffer_add_text(&literal, value);
        else
            before = arena_text_format(
                arena, "%s%s\"${%s}\"", before,
                literal.size ? arena_text_quote(arena, arena_text_from_buffer(arena, &literal)) : "", name);
        word += size + 3;
    }
    const char *rest = arena_text_from_buffer(arena, &literal);
    add_word(
        line, *before ? NULL : rest,
        arena_text_format(arena, "%s%s", before, *rest || !*before ? arena_text_quote(arena, rest) : ""));
}

// ---- lines ----

static void add_argument(const struct script *script, struct line *line, const char *word)
{
    if (line->count == 0 || strchr(line->prefixes, ':'))
        add_word(line, word, arena_text_quote(script->arena, word));
    else if (*word == '$' && is_name(word + 1, strlen(word + 1)))
        add_split(script, line, word + 1);
    else
        add_joined(script, line, word);
}

static bool consume_word(const char **text, const char *word)
{
    const char *start = *text + strspn(*text, " \t");
    if (!text_starts_with(start, word) || !strchr(" \t", start[strlen(word)]))
        return false;
    *text = start + strlen(word);
    return true;
}

// Parses one command, up to the end of the text or a standalone semicolon.
static void read_line(const struct script *script, struct line *line, const char **text)
{
    for (size_t index = 0; !line->problem && !consume_word(text, ";"); index++) {
        const char *word = ";";
        int outcome = consume_word(text, "\\;") ? 0 : unit_value_word(script->arena, text, &word);
        if (outcome == UNIT_VALUE_END)
            return;
        if (index == 0) {
            line->prefixes = arena_text_trim(script->arena, word, strspn(word, "-+!:@|"));
            word += strlen(line->prefixes);
        }
        word = unit_file_expand(script->service, word);
        if (outcome || !word)
            line->problem =
                outcome ? "a quote is not closed" : "it has a specifier that only systemd can expand";
        else if (index == 0 && (!*word || strchr(line->prefixes, '|') || (*word != '/' && strchr(word, '/'))))
            line->problem = "it must start with an absolute path or a program name";
        else if (index == 1 && strchr(line->prefixes, '@'))
            import_result_note_dropped(
                script->job, "%s=@: the program gets its own path as argv[0] instead of %s", line->key, word);
        else if (!(line->problem = check_variables(script, word)))
            add_argument(script, line, word);
    }
}

static const char *read_lines(struct script *script, const char *key)
{
    for (struct unit_file_setting *setting = NULL;
         (setting = unit_file_next(script->service, key, setting));) {
        for (const char *text = setting->value; *text;) {
            struct line *line = APPEND(script->lines, script->count, script->capacity);
            *line = (struct line){.key = key, .prefixes = ""};
            read_line(script, line, &text);
            if ((script->size_bytes += line->shell.size) > LIMIT_DEFINITION_SIZE_MAX)
                return "its command lines are too long for a job";
            if (line->problem || !line->count)
                return arena_text_format(script->arena, "%s=%s: %s", key, setting->value,
                                         line->problem ? line->problem : "a command is missing");
        }
    }
    return NULL;
}

// ---- generating the shell script ----

static bool wants_root(const struct script *script, const struct line *line)
{
    return !script->service->manager->user && strpbrk(line->prefixes, "+!") && !strstr(line->prefixes, "!!");
}

// Returns true if the shell would treat `program` as a builtin or keyword.
static bool is_builtin(const char *program)
{
    return arena_text_is_among(
        program, "echo printf test [ kill pwd time cd exit exec eval set export . if for while");
}

// Appends one command to the script. If `user` is not NULL, a command that does not need root runs as that
// user.
static void add_line(const struct script *script, const struct line *line, const char *user,
                     struct buffer *out)
{
    if (user && !wants_root(script, line))
        buffer_add_format(out, "runuser -p -u %s -- ", arena_text_quote(script->arena, user));
    else if (is_builtin(line->words[0]))
        buffer_add_text(out, "env ");
    buffer_add(out, line->shell.data, line->shell.size);
    if (strchr(line->prefixes, '-'))
        buffer_add_text(out, " || true");
    else if (strcmp(line->key, "ExecCondition") == 0)
        buffer_add_text(out, " || exit $(($? == 255 ? 255 : 0))");
    buffer_add_text(out, "\n");
}

// Switches the job to root if any line requires root privileges. Returns the original user, who runs the
// other lines, or NULL if no switch is needed.
static const char *switch_to_root(const struct script *script)
{
    struct import_result_job *job = script->job;
    size_t index = 0;
    while (index < script->count && !wants_root(script, &script->lines[index]))
        index++;
    if (index == script->count || strcmp(job->definition.user, "root") == 0)
        return NULL;
    const char *user = arena_text_format(script->arena, "%s", job->definition.user);
    const struct passwd *entry = job->machine->is_local ? getpwnam(user) : NULL;
    const char *home = entry ? arena_text_format(script->arena, "%s", entry->pw_dir) : NULL;
    const char *const variables[][2] = {{"USER", user}, {"LOGNAME", user}, {"HOME", home}};
    for (size_t i = 0; i < COUNT_OF(variables); i++)
        if (!import_result_find_variable(job, variables[i][0]) &&
            !(variables[i][1] && import_result_set_variable(job, variables[i][0], variables[i][1])))
            import_result_note_dropped(job, "%s will be set for root, not for user %s", variables[i][0],
                                       user);
    job->definition.directory = job->definition.directory ? job->definition.directory : home;
    snprintf(job->definition.user, sizeof job->definition.user, "root");
    return user;
}

static void set_finally(const struct script *script, const char *user, struct bytes preamble)
{
    struct buffer out = {0};
    buffer_add(&out, preamble.data, preamble.size);
    buffer_add_text(&out, "case $KATYDID_OUTCOME in ok|cancelled) SERVICE_RESULT=success ;; "
                          "timeout) SERVICE_RESULT=timeout ;; *) SERVICE_RESULT=exit-code ;; esac\n"
                          "export SERVICE_RESULT\n");
    for (size_t i = script->start_count; i < script->count; i++)
        add_line(script, &script->lines[i], user, &out);
    struct definition *definition = &script->job->definition;
    definition->finally = arena_text_from_buffer(script->arena, &out);
    definition->finally_limit_ms = MIN_OF(definition->grace_ms, (uint64_t)FINALLY_MS_MAX);
    if (strstr(definition->finally, "EXIT_CODE") || strstr(definition->finally, "EXIT_STATUS"))
        import_result_note_dropped(script->job, "ExecStopPost= gets neither $EXIT_CODE nor $EXIT_STATUS");
}

// Sets the job's commands to shell scripts. Returns NULL, or an error message.
static const char *write_shell(const struct script *script, const char *first)
{
    struct buffer out = {0};
    const char *user = switch_to_root(script);
    buffer_add_text(&out, "set -ef\n");
    buffer_add_text(&out, first ? first : "");
    const char *why = environment_file_add_readers(script->job, script->service, &out);
    if (script->count > script->start_count)
        set_finally(script, user, buffer_view(&out));
    for (size_t i = 0; i < script->start_count; i++)
        add_line(script, &script->lines[i], user, &out);
    script->job->definition.shell = arena_text_from_buffer(script->arena, &out);
    return why;
}

static const char *write_command(const struct script *script, const char *first)
{
    struct definition *definition = &script->job->definition;
    const struct line *line = script->lines;
    if (first || script->has_files || script->count > 1 || line->is_late || strpbrk(line->prefixes, "-+!"))
        return write_shell(script, first);
    const char **argv = arena_alloc(script->arena, line->count, sizeof *argv);
    memcpy(argv, line->words, line->count * sizeof *argv);
    definition->argv = argv;
    definition->argument_count = line->count;
    return NULL;
}

const char *unit_command_set(struct import_result_job *job, struct unit_file *service, const char *first)
{
    static const char *const KEYS[] = {"ExecCondition", "ExecStartPre", "ExecStart", "ExecStartPost"};
    struct script script = {.job = job,
                            .service = service,
                            .arena = service->manager->arena,
                            .has_files = unit_file_find(service, "EnvironmentFile") != NULL};
    const char *why = unit_file_find(service, "ExecStart")
                          ? NULL
                          : arena_text_format(script.arena, "%s has no ExecStart=", service->name);
    for (size_t i = 0; i < COUNT_OF(KEYS) && !why; i++)
        why = read_lines(&script, KEYS[i]);
    script.start_count = script.count;
    if (!why)
        why = read_lines(&script, "ExecStopPost");
    if (!why)
        why = write_command(&script, first);
    for (size_t i = 0; i < script.count; i++)
        buffer_deinit(&script.lines[i].shell);
    free(script.lines);
    return why;
}
