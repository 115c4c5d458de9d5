// planted_bugs.h - bugs planted in the core on purpose, to check that the simulator detects them.
//
// The core is not modified: the bugs wrap its functions with --wrap in one test program (planted.c). Each one
// imitates a small programming error that breaks a rule of the protocol or of the project.
#ifndef TESTS_SIM_RANDOM_PLANTED_BUGS_H
#define TESTS_SIM_RANDOM_PLANTED_BUGS_H

#include "tests/sim/invariants/sim_rule.h"

struct plant {
    const char *name;
    unsigned rule; // number of the rule it breaks in docs/protocol.md
    const char *what;
    bool is_slow; // needs many seeds; skipped by --quick
    // If not 0, only this rule of a network run or a crossing run counts as finding the bug. This proves that
    // the rule can fail.
    enum sim_rule found_by;
};

extern const struct plant plants[];
extern const size_t plant_count;

void plants_choose(const struct plant *plant); // enables one bug in this process, or none if NULL

#endif
