// exec_check.h - executable check: diagnoses why a job's program cannot start.
//
// It detects a missing or non-executable file, Windows line endings, a missing #! line and a missing
// interpreter. Nothing is executed, and files are read with the caller's permissions. flaw_find neither
// allocates nor locks, so a child may call it between clone and exec (spawn.h); flaw_explain builds the
// message afterwards.
#ifndef NODE_RUNNER_EXEC_EXEC_CHECK_H
#define NODE_RUNNER_EXEC_EXEC_CHECK_H

#include "proto/base/name.h"
#include "proto/reason/reason.h"

struct definition;

enum {
    FLAW_ROOM = 256, // size of a path buffer; Linux reads this much of a #! line
};

struct flaw_subject {
    char program[FLAW_ROOM]; // path, or a name to search in PATH; "" if unknown
    char node[NAME_ROOM];    // name of this node
    bool is_for_shell;       // started by a shell, which runs scripts that lack #!
    bool is_as_user;         // the caller runs as the job's user, so permission errors count
};

enum flaw_kind {
    FLAW_NONE,
    FLAW_MISSING,
    FLAW_FORBIDDEN,
    FLAW_NOT_A_FILE,
    FLAW_MODE,
    FLAW_CRLF,
    FLAW_INTERPRETER,
    FLAW_NO_SHEBANG, // the script has no #! line
};

struct flaw {
    enum flaw_kind kind;
    char path[FLAW_ROOM];
    char interpreter[FLAW_ROOM];
};

// Returns the program to check for a job. For a shell job the program is known only if the first word is an
// absolute path.
struct flaw_subject flaw_subject_of(const struct definition *definition, const char *node);
const char *flaw_search_path(const struct definition *definition); // returns the job's PATH

// Checks the program. Paths that depend on the job's working directory are assumed to be valid.
void flaw_find(const struct flaw_subject *subject, const char *search_path, struct flaw *ret_flaw);
// True if the program cannot start
bool flaw_is_fatal(const struct flaw_subject *subject, const struct flaw *flaw);
bool flaw_is_script_error(
    const struct flaw *flaw); // true for script errors, which shells report misleadingly
// Returns the empty reason for FLAW_NONE.
struct reason flaw_explain(const struct flaw_subject *subject, const struct flaw *flaw);

#endif
