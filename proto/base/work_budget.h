// work_budget.h - bounds the work on untrusted input in steps, so that all machines give the same answer.
//
// A step is about the work of looking at one byte. A function that runs out of steps ends early with a
// well-formed but meaningless result, so the budget's owner checks `is_exceeded` once, at the end.
#ifndef PROTO_BASE_WORK_BUDGET_H
#define PROTO_BASE_WORK_BUDGET_H

#include <stddef.h>

struct work_budget {
    size_t step_count; // that are left
    bool is_exceeded;
};

// Returns false if the steps are not left, and on every call after that.
static inline bool work_budget_spend(struct work_budget *budget, size_t step_count)
{
    budget->is_exceeded |= step_count > budget->step_count;
    budget->step_count -= budget->is_exceeded ? 0 : step_count;
    return !budget->is_exceeded;
}

#endif
