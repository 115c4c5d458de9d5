#include "node/runner/exec/exec_check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/runner/exec/environment.h"
#include "proto/record/definition.h"
#include "proto/record/shebang.h"

// Disables the sanitizers, which do not know the stack that a cloned child runs on.
#define IN_CHILD __attribute__((no_sanitize("address", "undefined")))

static size_t first_path_size(const char *line)
{
    static const char PLAIN[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/._-+";
    size_t size = strspn(line, PLAIN);
    return line[0] == '/' && strchr(" \t\n;|&<>", line[size]) ? size : 0;
}

// Returns the interpreter of a script, looking through a plain use of env. The result points into `shebang`.
static const char *script_program(const char *script, struct shebang *shebang)
{
    const char *name = shebang->argument;
    const bool uses_env =
        !shebang_parse(script, shebang) && strcmp(shebang->interpreter, "/usr/bin/env") == 0;
    return uses_env && name[0] && name[0] != '-' && !strchr(name, '=') ? name : shebang->interpreter;
}

struct exec_check_subject exec_check_subject_of(const struct definition *definition, const char *node)
{
    struct exec_check_subject subject = {.is_for_shell = definition->shell != NULL};
    struct shebang shebang = {0};
    const char *text = definition->script  ? script_program(definition->script, &shebang)
                       : definition->shell ? definition->shell
                                           : definition->argv[0];
    size_t size = definition->shell ? first_path_size(text) : strlen(text);
    const bool is_in_files = environment_is_in_files(definition, text) ||
                             (text[0] != '/' && strchr(text, '/') && environment_works_in_files(definition));
    if (size < sizeof subject.program && !is_in_files)
        memcpy(subject.program, text, size);
    snprintf(subject.node, sizeof subject.node, "%s", node);
    return subject;
}

const char *exec_check_search_path(const struct definition *definition)
{
    for (size_t i = 0; i < definition->environment_count; i++)
        if (strcmp(definition->environment[i].key, "PATH") == 0)
            return definition->environment[i].value;
    return ENVIRONMENT_PATH;
}

// ---- checking ----

// Returns false only if the path certainly does not exist. An inaccessible path may exist.
IN_CHILD static bool may_exist(const char *path)
{
    return access(path, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

IN_CHILD bool exec_check_locate(const char *name, const char *search_path, char path[EXEC_CHECK_SIZE])
{
    size_t name_size = strlen(name) + 1;
    bool is_hidden = false;
    path[0] = '\0';
    if (name[0] == '/')
        return may_exist(memcpy(path, name, name_size));
    if (strchr(name, '/'))
        return true;
    for (const char *folder = search_path; *folder; folder += *folder == ':') {
        size_t size = strcspn(folder, ":");
        if (size == 0)
            continue;
        if (folder[0] != '/' || size + 1 + name_size > EXEC_CHECK_SIZE)
            return true;
        memcpy(path, folder, size);
        path[size] = '/';
        memcpy(path + size + 1, name, name_size);
        if (access(path, F_OK) == 0)
            return true;
        is_hidden |= may_exist(path);
        path[0] = '\0';
        folder += size;
    }
    return is_hidden;
}

// Copies the next word into `word` and returns the text after it.
IN_CHILD static const char *next_word(const char *text, char word[EXEC_CHECK_SIZE])
{
    text += strspn(text, " \t");
    size_t size = strcspn(text, " \t");
    memcpy(word, text, size);
    word[size] = '\0';
    return text + size;
}

// Returns false if the script's interpreter is missing. `line` is the text after #!.
IN_CHILD static bool find_interpreter(const char *line, const char *search_path,
                                      char interpreter[EXEC_CHECK_SIZE])
{
    char word[EXEC_CHECK_SIZE];
    next_word(next_word(line, interpreter), word);
    const char *slash = strrchr(interpreter, '/');
    if (slash && strcmp(slash, "/env") == 0 && word[0] && word[0] != '-' && !strchr(word, '='))
        memcpy(interpreter, word, strlen(word) + 1);
    return !interpreter[0] || exec_check_locate(interpreter, search_path, word);
}

IN_CHILD static enum exec_check_kind inspect_script(const char *search_path, struct exec_check *result)
{
    char line[EXEC_CHECK_SIZE];
    int file = open(result->path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    ssize_t size = file < 0 ? -1 : read(file, line, sizeof line - 1);
    if (file >= 0)
        close(file);
    if (size < 0)
        return EXEC_CHECK_NONE;
    line[size] = '\0';
    bool has_shebang = strncmp(line, "#!", 2) == 0, is_text = strlen(line) == (size_t)size;
    line[strcspn(line, "\n")] = '\0';
    if (!has_shebang && !is_text)
        return EXEC_CHECK_NONE;
    if (strchr(line, '\r'))
        return EXEC_CHECK_CRLF;
    if (!has_shebang)
        return EXEC_CHECK_NO_SHEBANG;
    return find_interpreter(line + 2, search_path, result->interpreter) ? EXEC_CHECK_NONE
                                                                        : EXEC_CHECK_INTERPRETER;
}

IN_CHILD static enum exec_check_kind inspect_program(const struct exec_check_subject *subject,
                                                     const char *search_path, struct exec_check *result)
{
    struct stat status;
    if (!exec_check_locate(subject->program, search_path, result->path))
        return EXEC_CHECK_MISSING;
    if (stat(result->path, &status) != 0)
        return errno == EACCES && subject->is_as_user ? EXEC_CHECK_FORBIDDEN : EXEC_CHECK_NONE;
    if (!S_ISREG(status.st_mode))
        return EXEC_CHECK_NOT_A_FILE;
    if (!(status.st_mode & 0111))
        return EXEC_CHECK_MODE;
    if (subject->is_as_user && access(result->path, X_OK) != 0)
        return EXEC_CHECK_FORBIDDEN;
    return inspect_script(search_path, result);
}

IN_CHILD void exec_check_find(const struct exec_check_subject *subject, const char *search_path,
                              struct exec_check *ret_result)
{
    ret_result->kind =
        subject->program[0] ? inspect_program(subject, search_path, ret_result) : EXEC_CHECK_NONE;
}

// ---- reporting ----

bool exec_check_is_fatal(const struct exec_check_subject *subject, const struct exec_check *result)
{
    return result->kind != EXEC_CHECK_NONE &&
           !(result->kind == EXEC_CHECK_NO_SHEBANG && subject->is_for_shell);
}

bool exec_check_is_script_error(const struct exec_check *result)
{
    return result->kind == EXEC_CHECK_CRLF || result->kind == EXEC_CHECK_INTERPRETER ||
           result->kind == EXEC_CHECK_NO_SHEBANG;
}

struct reason exec_check_explain(const struct exec_check_subject *subject, const struct exec_check *result)
{
    const char *path = result->path, *node = subject->node;
    switch (result->kind) {
    case EXEC_CHECK_NONE:
        break;
    case EXEC_CHECK_MISSING:
        return reason_make(subject->program[0] == '/' ? REASON_PROGRAM_MISSING : REASON_PROGRAM_NOT_IN_PATH,
                           subject->program, node);
    case EXEC_CHECK_FORBIDDEN:
        return reason_make(REASON_PROGRAM_FORBIDDEN, path, node);
    case EXEC_CHECK_NOT_A_FILE:
        return reason_make(REASON_PROGRAM_NOT_A_FILE, path, node);
    case EXEC_CHECK_MODE:
        return reason_make(REASON_PROGRAM_NOT_EXECUTABLE, path, node);
    case EXEC_CHECK_CRLF:
        return reason_make(REASON_PROGRAM_CRLF, path, node);
    case EXEC_CHECK_INTERPRETER:
        return reason_make(REASON_PROGRAM_INTERPRETER_MISSING, path, result->interpreter, node);
    case EXEC_CHECK_NO_SHEBANG:
        return reason_make(subject->is_for_shell ? REASON_PROGRAM_READ_BY_SHELL : REASON_PROGRAM_NO_SHEBANG,
                           path, node);
    }
    return (struct reason){0};
}
