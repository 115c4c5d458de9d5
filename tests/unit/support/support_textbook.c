#include "tests/unit/support/support_textbook.h"

#include <assert.h>

struct list {
    int count;
    int jobs[TEXTBOOK_JOB_COUNT_MAX];
};

struct machine {
    const struct textbook_workload *load;
    struct textbook_outcome *outcome;
    int now, idle_slots, done_count;
    struct list ready, running; // both in order of insertion
    struct process {
        int left, quantum_left, ran_until;
    } of[TEXTBOOK_JOB_COUNT_MAX];
};

static void put(struct list *list, int job)
{
    list->jobs[list->count++] = job;
}

static int remove_at(struct list *list, int at)
{
    int job = list->jobs[at];
    for (list->count--; at < list->count; at++)
        list->jobs[at] = list->jobs[at + 1];
    return job;
}

// Returns the effective priority times the ageing step, which grows by one per tick since arrival.
static int urgency_of(const struct machine *machine, const struct textbook_job *job)
{
    return job->priority * machine->load->span + machine->now - job->arrival;
}

// Returns the sum of the job's resource shares, scaled by slots * memory to avoid division and rounding.
static long long demand_of(const struct textbook_workload *load, const struct textbook_job *job)
{
    return (long long)(1 + job->extra_slots) * load->memory + (long long)job->memory * load->slots;
}

// Returns true if job `one` strictly precedes `other` under the rule, without tie-breaking.
static bool is_better(const struct machine *machine, int one, int other)
{
    const struct textbook_workload *load = machine->load;
    const struct textbook_job *a = &load->jobs[one], *b = &load->jobs[other];
    switch (load->rule) {
    case TEXTBOOK_PRIORITY:
        return urgency_of(machine, a) > urgency_of(machine, b);
    case TEXTBOOK_SJF:
        return a->burst < b->burst;
    case TEXTBOOK_SRTF:
        return machine->of[one].left < machine->of[other].left;
    case TEXTBOOK_WEIGHTED:
        if (!a->priority && !b->priority)
            return demand_of(load, a) < demand_of(load, b);
        return demand_of(load, a) * b->priority < demand_of(load, b) * a->priority;
    default:
        return false;
    }
}

static bool goes_before(const struct machine *machine, int one, int other)
{
    return one < other ? !is_better(machine, other, one) : is_better(machine, one, other);
}

static int choose_next(const struct machine *machine)
{
    int best = 0;
    for (int at = 1; machine->load->rule != TEXTBOOK_ROUND_ROBIN && at < machine->ready.count; at++)
        if (goes_before(machine, machine->ready.jobs[at], machine->ready.jobs[best]))
            best = at;
    return best;
}

static bool may_preempt(const struct textbook_workload *load, int job)
{
    enum textbook_consent consent = load->jobs[job].consent;
    if (load->rule == TEXTBOOK_SRTF || load->rule == TEXTBOOK_ROUND_ROBIN)
        return consent != TEXTBOOK_NEVER_PREEMPT;
    return load->rule == TEXTBOOK_PRIORITY && consent == TEXTBOOK_MAY_PREEMPT;
}

static int leave_processor(struct machine *machine, int at)
{
    int job = remove_at(&machine->running, at);
    machine->idle_slots += 1 + machine->load->jobs[job].extra_slots;
    return job;
}

static void dispatch(struct machine *machine)
{
    while (machine->ready.count && machine->idle_slots) {
        int at = choose_next(machine), job = machine->ready.jobs[at];
        if (machine->load->jobs[job].extra_slots >= machine->idle_slots)
            return;
        machine->idle_slots -= 1 + machine->load->jobs[job].extra_slots;
        machine->of[job].quantum_left = machine->load->span;
        put(&machine->running, remove_at(&machine->ready, at));
    }
}

// Preempts the jobs whose quantum has ended. If no job is waiting, the running one gets a new quantum.
static void end_quanta(struct machine *machine)
{
    for (int at = 0; at < machine->running.count; at++) {
        int job = machine->running.jobs[at];
        if (machine->of[job].quantum_left || !may_preempt(machine->load, job))
            continue;
        machine->of[job].quantum_left = machine->load->span;
        if (machine->ready.count)
            put(&machine->ready, leave_processor(machine, at--));
    }
}

static bool preempt_the_worst(struct machine *machine)
{
    const int *running = machine->running.jobs;
    int worst = -1;
    for (int at = 0; machine->ready.count && at < machine->running.count; at++)
        if (may_preempt(machine->load, running[at]) &&
            (worst < 0 || is_better(machine, running[worst], running[at])))
            worst = at;
    if (worst < 0 || !is_better(machine, machine->ready.jobs[choose_next(machine)], running[worst]))
        return false;
    put(&machine->ready, leave_processor(machine, worst));
    return true;
}

static void record_turn(struct machine *machine, int job)
{
    struct textbook_outcome *outcome = machine->outcome;
    assert(outcome->turn_count < TEXTBOOK_TURN_COUNT_MAX);
    outcome->turns[outcome->turn_count++] = (struct textbook_turn){job, machine->now};
    if (machine->of[job].ran_until < 0)
        outcome->of[job].start = machine->now;
}

static void tick(struct machine *machine)
{
    for (int at = 0; at < machine->ready.count; at++)
        machine->outcome->of[machine->ready.jobs[at]].waiting++;
    for (int at = 0; at < machine->running.count; at++) {
        int job = machine->running.jobs[at];
        struct process *process = &machine->of[job];
        if (process->ran_until != machine->now)
            record_turn(machine, job);
        process->ran_until = machine->now + 1;
        process->quantum_left--;
        if (--process->left)
            continue;
        machine->outcome->of[job].turnaround = machine->now + 1 - machine->load->jobs[job].arrival;
        machine->done_count++;
        leave_processor(machine, at--);
    }
    machine->now++;
}

void textbook_play(const struct textbook_workload *workload, struct textbook_outcome *ret_outcome)
{
    struct machine machine = {.load = workload, .outcome = ret_outcome, .idle_slots = workload->slots};
    ret_outcome->turn_count = 0;
    for (int next = 0; machine.done_count < workload->count; tick(&machine)) {
        for (; next < workload->count && workload->jobs[next].arrival == machine.now; next++) {
            machine.of[next] = (struct process){.left = workload->jobs[next].burst, .ran_until = -1};
            ret_outcome->of[next].waiting = 0;
            put(&machine.ready, next);
        }
        dispatch(&machine);
        if (workload->rule == TEXTBOOK_ROUND_ROBIN)
            end_quanta(&machine);
        do
            dispatch(&machine);
        while (preempt_the_worst(&machine));
    }
}
