// exec_check.h - executable check: diagnoses why a job's program cannot start.
//
// It detects a missing or non-executable file, Windows line endings, a missing #! line and a missing
// interpreter. Nothing is executed, and files are read with the caller's permissions. exec_check_find neither
// allocates nor locks, so a child may call it between clone and exec (spawn.h); exec_check_explain builds the
// message afterwards.
#ifndef NODE_RUNNER_EXEC_EXEC_CHECK_H
#define NODE_RUNNER_EXEC_EXEC_CHECK_H

#include "proto/base/name_validation.h"
#include "proto/reason/reason.h"

struct definition;

enum {
    EXEC_CHECK_SIZE = 256, // size of a path buffer; Linux reads this much of a #! line
};

struct exec_check_subject {
    char program[EXEC_CHECK_SIZE]; // path, or a name to search in PATH; "" if unknown
    char node[NAME_SIZE];          // name of this node
    bool is_for_shell;             // the program is started by a shell, so a script needs no #! line
    bool is_as_user; // the check runs as the job's user, so a permission error would affect the job too
};

enum exec_check_kind {
    EXEC_CHECK_NONE,
    EXEC_CHECK_MISSING,
    EXEC_CHECK_FORBIDDEN,
    EXEC_CHECK_NOT_A_FILE,
    EXEC_CHECK_MODE,
    EXEC_CHECK_CRLF,
    EXEC_CHECK_INTERPRETER,
    EXEC_CHECK_NO_SHEBANG, // the script has no #! line
};

struct exec_check {
    enum exec_check_kind kind;
    char path[EXEC_CHECK_SIZE];
    char interpreter[EXEC_CHECK_SIZE];
};

// Returns the program to check for a job. For a shell job the program is known only if the first word is an
// absolute path.
struct exec_check_subject exec_check_subject_of(const struct definition *definition, const char *node);
const char *exec_check_search_path(const struct definition *definition); // returns the job's PATH

// Searches for a program as the runner does. Returns false if it is certainly missing. Sets `path` to "" if
// the location cannot be determined.
bool exec_check_locate(const char *name, const char *search_path, char path[EXEC_CHECK_SIZE]);
// Checks whether the program could be started. Paths that depend on the job's working directory are assumed
// to be valid.
void exec_check_find(const struct exec_check_subject *subject, const char *search_path,
                     struct exec_check *ret_result);
// Returns true if the problem found prevents the program from starting.
bool exec_check_is_fatal(const struct exec_check_subject *subject, const struct exec_check *result);
// Returns true for a bad #! line or bad line endings, which shells report with a misleading message.
bool exec_check_is_script_error(const struct exec_check *result);
// Returns the reason that describes the problem found, or the empty reason for EXEC_CHECK_NONE.
struct reason exec_check_explain(const struct exec_check_subject *subject, const struct exec_check *result);

#endif
