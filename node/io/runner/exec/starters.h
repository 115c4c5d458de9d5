// starters.h - threads that start commands, so that a start that hangs holds up nobody else.
//
// Until exec a start waits for whatever holds its folder and its program, and a server that is gone may
// never answer. Whoever starts a command is held as long (spawn.h): here that is a thread, not the runner.
//
//   starters_add --> waiting --> in a thread's hands --> done --> starters_take
//
// STARTERS_COUNT threads share the work, because several starts at once are faster than one after another.
// When something waits and none of them has taken anything for STARTERS_STUCK_MS, one more is made, so there
// are never more than commands being started. No thread ends before the runner does: the kernel ends a
// command that has no lifeline with the thread that started it.
#ifndef NODE_IO_RUNNER_EXEC_STARTERS_H
#define NODE_IO_RUNNER_EXEC_STARTERS_H

#include "node/io/runner/exec/spawn.h"
#include "proto/ids.h"

enum {
    STARTERS_COUNT = 4,
    STARTERS_STUCK_MS = 50,
};

struct starters_item;

struct starters_done {
    struct run_id run;
    bool is_started;
    pid_t pid;            // when it is
    struct reason reason; // when not: why; else what it waited for, should it have been killed before exec
    struct reason flaw;   // as in struct spawn_words
};

struct starters; // lives as long as its threads

struct starters *starters_open(void);           // NULL: errno says why
void starters_close(struct starters *starters); // what is being started stays as it is
// A descriptor: readable when a command did not start, or somebody asked for it before it was done. That
// others run is found with whatever the runner wakes up for next: waking it for each would cost as much as a
// start.
int starters_ready(const struct starters *starters);

// Copies the request. The write ends of `process` are closed when the command has them, or never will.
struct starters_item *starters_add(struct starters *starters, const struct run_id *run,
                                   const struct spawn_request *request, const struct spawn_pipes *pipes);
// False: nothing more is done. Ends `item` of starters_add.
bool starters_take(struct starters *starters, struct starters_done *ret_done) WARN_UNUSED;
// It shall not start, or is killed where it hangs. It is done as soon as the kernel lets go of it.
void starters_give_up(struct starters_item *item);
// `ready` shall say when it is done.
void starters_await(struct starters_item *item);
// Is this process being started? Then it is not to be reaped yet.
bool starters_has(struct starters *starters, pid_t pid);

void starters_tick(struct starters *starters, uint64_t now_ms);
uint64_t starters_deadline_ms(struct starters *starters);

#endif
