#include "node/cli/import/cron/run_parts.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/calendar/text/phrase.h"

enum {
    SHOWN_MAX = 8,
};

static const char WORD_ENDS[] = " \t;&|(){}\n<>";

bool run_parts_is_name(const char *name)
{
    return name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-")] == '\0';
}

// Returns the position just after the word `run-parts` (which may have a directory prefix), or NULL if it is
// absent.
static const char *find_word(const char *command)
{
    static const char WORD[] = "run-parts";
    const char *at = command;
    while ((at = strstr(at, WORD))) {
        bool is_start = at == command || strchr(WORD_ENDS, at[-1]) || at[-1] == '/';
        at += strlen(WORD);
        if (is_start && (*at == ' ' || *at == '\t'))
            return at;
    }
    return NULL;
}

bool run_parts_folder(const char *command, char ret_path[RUN_PARTS_PATH_SIZE])
{
    const char *at = find_word(command);
    while (at && *(at += strspn(at, " \t"))) {
        size_t size = strcspn(at, WORD_ENDS);
        bool is_plain =
            size > 1 && size < RUN_PARTS_PATH_SIZE && *at == '/' && strcspn(at, "$*?['\"\\`") >= size;
        if (is_plain) {
            snprintf(ret_path, RUN_PARTS_PATH_SIZE, "%.*s", (int)size, at);
            return true;
        }
        if (!size || *at != '-')
            return false;
        at += size;
    }
    return false;
}

static int is_part(const struct dirent *entry)
{
    return run_parts_is_name(entry->d_name);
}

void run_parts_list(const char *folder, char *out, size_t size)
{
    struct dirent **entries;
    struct phrase phrase;
    size_t programs = 0;
    int count = scandir(folder, &entries, is_part, alphasort);
    phrase_init(&phrase, out, size);
    for (int i = 0; i < count; i++) {
        char path[4096];
        snprintf(path, sizeof path, "%s/%s", folder, entries[i]->d_name);
        if (access(path, X_OK) == 0 && ++programs <= SHOWN_MAX)
            phrase_add(&phrase, "%s%s", programs > 1 ? ", " : "", entries[i]->d_name);
        free(entries[i]);
    }
    if (programs > SHOWN_MAX)
        phrase_add(&phrase, " and %zu more", programs - SHOWN_MAX);
    if (count >= 0)
        free(entries);
}
