#include "node/cli/agent/prospect.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "node/io/runner/exec/environment.h"

enum { LINE_ROOM = 256 }; // as much of a first line as Linux reads

struct looking {
    struct prospect *prospect;
    const struct definition *definition;
    const char *node; // this machine
};

void prospect_deinit(struct prospect *prospect)
{
    demand_nodes_deinit(&prospect->nodes);
}

PRINTF_LIKE(2, 3)
static void say(const struct looking *looking, const char *format, ...)
{
    char text[1024], job[NAME_JOB_ROOM];
    FORMAT_TEXT(text, format);
    name_join_job(looking->definition->namespace_name, looking->definition->name, job);
    if (++looking->prospect->notice_count <= PROSPECT_NOTICE_COUNT_MAX)
        print_notice("%s: %s", name_short_job(job), text);
    else if (looking->prospect->notice_count == PROSPECT_NOTICE_COUNT_MAX + 1)
        print_notice("more jobs are like these; the rest was not looked at");
}

static const char *search_path(const struct definition *definition)
{
    for (size_t i = 0; i < definition->environment_count; i++)
        if (strcmp(definition->environment[i].key, "PATH") == 0)
            return definition->environment[i].value;
    return ENVIRONMENT_PATH;
}

// What may not be looked at may be there.
static bool may_be_there(const char *path)
{
    return access(path, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

// As the runner looks for it. A path that begins where the job starts is taken to be there.
static bool find_program(const struct definition *definition, const char *name, char path[PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s", name);
    if (strchr(name, '/'))
        return name[0] != '/' || may_be_there(path);
    for (const char *folder = search_path(definition); *folder; folder += *folder == ':') {
        size_t size = strcspn(folder, ":");
        snprintf(path, PATH_MAX, "%.*s/%s", (int)size, folder, name);
        if (size && (folder[0] != '/' || may_be_there(path)))
            return true;
        folder += size;
    }
    return false;
}

// `line` is what follows #!.
static void look_at_interpreter(const struct looking *looking, const char *script, const char *line)
{
    char program[LINE_ROOM] = "", first[LINE_ROOM] = "", path[PATH_MAX];
    sscanf(line, "%255s %255s", program, first);
    const char *slash = strrchr(program, '/');
    bool is_env = slash && strcmp(slash, "/env") == 0 && first[0] && first[0] != '-' && !strchr(first, '=');
    const char *interpreter = is_env ? first : program;
    if (strchr(line, '\r'))
        say(looking,
            "the lines of %s end as on Windows (CRLF), so it cannot start; `sed -i 's/\\r$//' %s` mends that",
            script, script);
    else if (program[0] && !find_program(looking->definition, interpreter, path))
        say(looking, "%s is written for %s, which is not on %s", script, interpreter, looking->node);
}

static void look_at_file(const struct looking *looking, const char *path)
{
    char line[LINE_ROOM] = "";
    struct stat status;
    if (path[0] != '/' || stat(path, &status) != 0)
        return;
    if (!S_ISREG(status.st_mode) || !(status.st_mode & 0111)) {
        say(looking,
            S_ISREG(status.st_mode) ? "%s is not executable on %s; chmod +x mends that"
                                    : "%s is no program on %s",
            path, looking->node);
        return;
    }
    int file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    ssize_t size = file < 0 ? -1 : read(file, line, sizeof line - 1);
    if (file >= 0)
        close(file);
    bool is_text = size >= 0 && strlen(line) == (size_t)size;
    line[strcspn(line, "\n")] = '\0';
    if (strncmp(line, "#!", 2) == 0)
        look_at_interpreter(looking, path, line + 2);
    else if (is_text && !looking->definition->shell) // a shell runs such a file itself
        say(looking, "%s has no first line like #!/bin/sh, so it cannot start", path);
}

static void look_at_command(const struct looking *looking, const char *name)
{
    char path[PATH_MAX];
    if (find_program(looking->definition, name, path))
        look_at_file(looking, path);
    else if (name[0] == '/')
        say(looking, "there is no %s on %s", name, looking->node);
    else
        say(looking, "there is no command %s on %s in %s; write its whole path", name, looking->node,
            search_path(looking->definition));
}

// Of a line for the shell only what is beyond doubt: a whole path as its first word.
static void look_at_shell(const struct looking *looking, const char *line)
{
    static const char PLAIN[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/._-+";
    char name[LINE_ROOM];
    size_t size = strspn(line, PLAIN);
    if (line[0] != '/' || size >= sizeof name || !strchr(" \t\n;|&<>", line[size]))
        return;
    snprintf(name, sizeof name, "%.*s", (int)size, line);
    look_at_command(looking, name);
}

static void look_at_user(const struct looking *looking)
{
    const char *user = looking->definition->user;
    char *known = looking->prospect->known_user;
    if (strcmp(user, known) == 0 || getpwnam(user))
        memcpy(known, user, NAME_ROOM);
    else
        say(looking, "there is no user %s on %s", user, looking->node);
}

// "rsync -a /a /b" in quotes, where a path with a blank in it is not.
static bool is_line(const struct definition *definition)
{
    const char *first = definition->argument_count == 1 ? definition->argv[0] : "";
    return strchr(first, ' ') && access(first, F_OK) != 0;
}

static void look(const struct looking *looking)
{
    const struct definition *definition = looking->definition;
    if (is_line(definition))
        say(looking, "there is no command \"%.200s\"; for a line of the shell write --shell \"%.200s\"",
            definition->argv[0], definition->argv[0]);
    else if (looking->node && definition->shell)
        look_at_shell(looking, definition->shell);
    else if (looking->node)
        look_at_command(looking, definition->argv[0]);
    if (looking->node)
        look_at_user(looking);
    if (looking->node && definition->directory && definition->directory[0] == '/' &&
        !may_be_there(definition->directory))
        say(looking, "there is no directory %s on %s", definition->directory, looking->node);
}

size_t prospect_tell(struct prospect *prospect, struct session *session, const struct definition *definition)
{
    struct looking looking = {.prospect = prospect, .definition = definition};
    const struct demand_nodes *nodes = &prospect->nodes;
    size_t count = 0;
    if (demand_nodes_ask(&session->client, &prospect->nodes) != COMMAND_DONE)
        return 0;
    for (const struct control_member *member = nodes->members;
         nodes->count && member < nodes->members + nodes->count; member++) {
        if (!demand_may_run(&session->signer, definition, member))
            continue;
        count++;
        looking.node = member->self ? member->name : looking.node;
    }
    if (prospect->notice_count <= PROSPECT_NOTICE_COUNT_MAX)
        look(&looking);
    return count;
}
