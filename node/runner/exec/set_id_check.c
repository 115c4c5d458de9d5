#include "node/runner/exec/set_id_check.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

// Disables the sanitizers, which do not know the stack that a cloned child runs on.
#define IN_CHILD __attribute__((no_sanitize("address", "undefined")))

// Lists of words, each between blanks
#define MAIL_PROGRAMS     " sendmail mail mailx s-nail mutt "
#define ROOTLESS_PROGRAMS " podman podman-compose buildah "
#define KNOWN_PROGRAMS                                                                                       \
    MAIL_PROGRAMS ROOTLESS_PROGRAMS "sudo su doas pkexec crontab at fusermount fusermount3 "
#define PREFIX_WORDS " if then elif else while until do ! { exec command env time nice nohup "

enum {
    SCRIPT_SIZE_MAX = 16 * 1024,
    LOOKUP_COUNT_MAX = 32, // programs looked up per start, which bounds its cost
};

struct search {
    const char *search_path;
    char *path; // the program being examined; the result if is_found
    bool is_found;
    int lookup_count;
};

IN_CHILD static bool is_listed(const char *word, const char *list)
{
    const size_t size = strlen(word);
    for (const char *at = list; size && (at = strstr(at + 1, word));)
        if (at[-1] == ' ' && at[size] == ' ')
            return true;
    return false;
}

IN_CHILD static const char *name_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

// Sets search->path to the program's file, and is_found if it changes an id. Returns false unless it is an
// executable file.
IN_CHILD static bool examine(struct search *search, const char *program)
{
    struct stat status;
    if (search->is_found || search->lookup_count++ >= LOOKUP_COUNT_MAX)
        return false;
    if (strchr(program, '/'))
        memcpy(search->path, program, strlen(program) + 1);
    else if (!exec_check_locate(program, search->search_path, search->path))
        return false;
    if (stat(search->path, &status) != 0 || !S_ISREG(status.st_mode) || !(status.st_mode & 0111))
        return false;
    search->is_found = ((status.st_mode & S_ISUID) && status.st_uid != geteuid()) ||
                       ((status.st_mode & S_ISGID) && status.st_gid != getegid());
    return true;
}

// Examines a program and the helpers that queue its mail or map its container's users. Returns true if
// search->path is left at an ordinary executable file.
IN_CHILD static bool examine_with_helpers(struct search *search, const char *program)
{
    const bool exists = examine(search, program);
    if (exists && is_listed(name_of(program), ROOTLESS_PROGRAMS)) {
        (void)examine(search, "newuidmap");
        return false;
    }
    if (!exists || !is_listed(name_of(program), MAIL_PROGRAMS))
        return exists && !search->is_found;
    (void)examine(search, "/usr/sbin/sendmail");
    (void)examine(search, "/usr/sbin/nullmailer-queue");
    if (geteuid() != 0) // Postfix accepts mail from root without its group
        (void)examine(search, "/usr/sbin/postdrop");
    return false;
}

// Returns true for the absolute path of a well-known program. Other arguments are not looked at, because they
// may name a file system that hangs.
IN_CHILD static bool is_known_path(const char *argument)
{
    return argument[0] == '/' && is_listed(name_of(argument), KNOWN_PROGRAMS);
}

struct scan { // position in shell code
    const char *at;
    bool is_argument; // the command that is being read has had its first word
};

// Copies the next word that may name a program: the first of a command, or a known path. Returns false at
// the end of the text. Quotes only separate words.
IN_CHILD static bool next_program(struct scan *scan, char ret_word[EXEC_CHECK_SIZE])
{
    while (*scan->at) {
        const size_t size = strcspn(scan->at, *scan->at == '#' ? "\n" : " \t\n;|&()`\"'<>");
        const char *word = scan->at;
        scan->at += size ? size : 1;
        if (!size && strchr("\n;|&(`", *word))
            scan->is_argument = false;
        if (!size || size >= EXEC_CHECK_SIZE || *word == '#' || memchr(word, '=', size))
            continue;
        memcpy(ret_word, word, size);
        ret_word[size] = '\0';
        if (scan->is_argument ? is_known_path(ret_word) : !is_listed(ret_word, PREFIX_WORDS)) {
            scan->is_argument = true;
            return true;
        }
    }
    return false;
}

// Examines a program and, if it is a script, the well-known programs that it starts.
IN_CHILD static void examine_with_script(struct search *search, const char *program)
{
    char text[SCRIPT_SIZE_MAX], word[EXEC_CHECK_SIZE];
    if (!examine_with_helpers(search, program))
        return;
    int file = open(search->path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (file < 0)
        return;
    const bool is_script = read(file, text, 2) == 2 && text[0] == '#' && text[1] == '!';
    const ssize_t size = is_script ? read(file, text, sizeof text - 1) : 0;
    close(file);
    text[size > 0 ? size : 0] = '\0';
    for (struct scan scan = {.at = text}; next_program(&scan, word);)
        if (is_listed(name_of(word), KNOWN_PROGRAMS))
            (void)examine_with_helpers(search, word);
}

IN_CHILD void set_id_check_find(char *const *argv, const char *search_path, char ret_path[EXEC_CHECK_SIZE])
{
    struct search search = {.search_path = search_path, .path = ret_path};
    char word[EXEC_CHECK_SIZE];
    for (size_t i = 0; argv[i]; i++) {
        if (i && strcmp(argv[i - 1], "-c") == 0)
            for (struct scan scan = {.at = argv[i]}; next_program(&scan, word);)
                examine_with_script(&search, word);
        else if ((!i || is_known_path(argv[i])) && strlen(argv[i]) < EXEC_CHECK_SIZE)
            examine_with_script(&search, argv[i]);
    }
    if (!search.is_found)
        ret_path[0] = '\0';
}
