// flaw.h - what is wrong with the program of a job, as far as its file shows: not there, not executable, a
// script from Windows, one without #! or without its interpreter.
//
// Nothing is executed, and files are looked at with the rights of the caller. To find takes no memory and no
// lock, so a child may do it between clone and exec (spawn.h); the words are made afterwards.
#ifndef NODE_IO_RUNNER_EXEC_FLAW_H
#define NODE_IO_RUNNER_EXEC_FLAW_H

#include "proto/name.h"
#include "proto/reason.h"

struct definition;

enum {
    FLAW_ROOM = 256, // for a path; as much of a first line as Linux reads
};

struct flaw_subject {
    char program[FLAW_ROOM]; // without a slash it is looked for; "": nobody can tell which it is
    char node[NAME_ROOM];    // what this machine is called
    bool is_for_shell;       // which runs a script without #! itself
    bool is_as_user;         // the caller has the rights of the job, so what it may not do counts
};

enum flaw_kind {
    FLAW_NONE,
    FLAW_MISSING,
    FLAW_FORBIDDEN,
    FLAW_NO_PROGRAM,
    FLAW_MODE,
    FLAW_WINDOWS,
    FLAW_INTERPRETER,
    FLAW_BARE, // no #!
};

struct flaw {
    enum flaw_kind kind;
    char path[FLAW_ROOM];
    char interpreter[FLAW_ROOM];
};

// Of a line for the shell only what is beyond doubt: a whole path as its first word.
struct flaw_subject flaw_subject_of(const struct definition *definition, const char *node);
const char *flaw_search_path(const struct definition *definition); // its PATH

// What hangs on the folder in which the job starts is taken to be well.
void flaw_find(const struct flaw_subject *subject, const char *search_path, struct flaw *ret_flaw);
bool flaw_is_fatal(const struct flaw_subject *subject, const struct flaw *flaw); // it cannot start so
bool flaw_is_of_script(const struct flaw *flaw); // a shell has misleading words for it
// Returns the empty reason for FLAW_NONE.
struct reason flaw_explain(const struct flaw_subject *subject, const struct flaw *flaw);

#endif
