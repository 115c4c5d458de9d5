#include "node/io/runner/exec/cage.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/io/notice.h"
#include "proto/reason.h"

enum {
    CPU_PERIOD_US = 100000,
    ROUND_COUNT_MAX = 8, // of looking for processes that were born while the others were being stopped
    SIZE_TEXT_ROOM = 32,
};

void cage_open_house(struct cage_house *house, int directory)
{
    const struct cgroup_tree *tree = &house->tree;
    cgroup_open(&house->tree, directory);
    if (tree->has_stepped_aside)
        warden_open(&house->warden, tree);
    notice_say(
        EFFECT_INFO, "cgroups: %s; runs are frozen by %s; limits: memory by %s, processes by %s, cpu %s",
        tree->kind, tree->own[0] ? "cgroup" : "SIGSTOP", tree->has_memory ? "cgroup" : "rlimit",
        tree->has_pids ? "cgroup" : "rlimit (not for root)", tree->has_cpu ? "by cgroup" : "not enforced");
}

void cage_close_house(struct cage_house *house)
{
    warden_close(&house->warden);
    cgroup_close(&house->tree);
}

// --- limits ------------------------------------------------------------------

// Of a cage without one: nothing can be written there, and all reads as 0.
static struct cgroup find_cgroup(const struct cage *cage, const struct cage_house *house)
{
    return cage->cgroup ? cgroup_get(&house->tree, cage->cgroup) : (struct cgroup){""};
}

static void add_cgroup(struct cage *cage, struct cage_house *house)
{
    if (house->tree.own[0])
        warden_open(&house->warden, &house->tree);
    cage->cgroup = cgroup_add(&house->tree);
}

static enum cage_means limit_memory(const struct cgroup *cgroup, struct spawn_limits *limits, uint64_t bytes)
{
    if (!cgroup_write(cgroup, "memory.max", "%llu", (unsigned long long)bytes)) {
        limits->data_bytes = bytes;
        return CAGE_RLIMIT;
    }
    (void)cgroup_write(cgroup, "memory.swap.max", "0");
    (void)cgroup_write(cgroup, "memory.oom.group", "1"); // half a job must not go on
    return CAGE_CGROUP;
}

static enum cage_means limit_cpu(const struct cgroup *cgroup, uint32_t milli)
{
    unsigned long long quota_us = (unsigned long long)milli * CPU_PERIOD_US / 1000;
    return cgroup_write(cgroup, "cpu.max", "%llu %d", quota_us, CPU_PERIOD_US) ? CAGE_CGROUP
                                                                               : CAGE_NOT_ENFORCED;
}

static enum cage_means limit_processes(const struct cgroup *cgroup, struct spawn_limits *limits,
                                       uint32_t count, uid_t user)
{
    if (cgroup_write(cgroup, "pids.max", "%u", (unsigned)count))
        return CAGE_CGROUP;
    if (user == 0)
        return CAGE_NOT_ENFORCED;
    limits->task_count = descendants_count_tasks(user) + count; // the kernel counts all of that user
    return CAGE_RLIMIT;
}

// Between cgroups the niceness of a process counts for nothing.
static void weigh(const struct cage *cage, const struct cgroup *cgroup)
{
    if (cage->nice)
        (void)cgroup_write(cgroup, "cpu.weight.nice", "%u", (unsigned)cage->nice);
}

void cage_init(struct cage *cage, struct cage_house *house, const struct definition *definition, uid_t user,
               struct spawn_limits *ret_limits)
{
    *ret_limits =
        (struct spawn_limits){.nice = definition->nice,
                              .ionice = definition->ionice,
                              .cpus = definition->cpus,
                              .may_gain = definition->privileges == DEFINITION_PRIVILEGES_GAIN,
                              .keeps_background = definition->background == DEFINITION_BACKGROUND_KEEP};
    *cage = (struct cage){.memory_limit_bytes = definition->memory_limit_bytes,
                          .process_limit = definition->process_limit,
                          .nice = definition->nice};
    if (!definition->memory_limit_bytes && !definition->cpu_limit_milli && !definition->process_limit)
        return;
    add_cgroup(cage, house);
    ret_limits->cgroup = find_cgroup(cage, house);
    const struct cgroup *cgroup = &ret_limits->cgroup;
    weigh(cage, cgroup);
    if (definition->memory_limit_bytes)
        cage->memory = limit_memory(cgroup, ret_limits, definition->memory_limit_bytes);
    if (definition->cpu_limit_milli)
        cage->cpu = limit_cpu(cgroup, definition->cpu_limit_milli);
    if (definition->process_limit)
        cage->processes = limit_processes(cgroup, ret_limits, definition->process_limit, user);
}

// --- freezing ----------------------------------------------------------------

static void signal_stopped(struct cage *cage, const struct cage_house *house, int signal)
{
    // Children first: a parent that goes on finds none of them stopped.
    for (size_t i = cage->stopped.count; i-- > 0;) {
        descendants_signal(&cage->stopped.items[i], signal);
        warden_tell(&house->warden, &cage->stopped.items[i], false);
    }
    free(cage->stopped.items);
    cage->stopped = (struct descendants_list){0};
}

// Who is frozen has no more children, so the search ends when it finds nobody new. Whoever cannot be moved
// is stopped.
static void gather(struct cage *cage, struct cage_house *house, const struct descendants_family *family,
                   const struct cgroup *cgroup)
{
    struct descendants_list found = {0};
    size_t done = 0;
    for (int round = 0; round < ROUND_COUNT_MAX && descendants_find_more(family, &found); round++)
        for (; done < found.count; done++) {
            const struct descendants_process *process = &found.items[done];
            if (cgroup_write(cgroup, "cgroup.procs", "%d", (int)process->pid))
                continue;
            warden_tell(&house->warden, process, true);
            descendants_signal(process, SIGSTOP);
            *APPEND(cage->stopped.items, cage->stopped.count, cage->stopped.capacity) = *process;
        }
    free(found.items);
}

static bool set_frozen(const struct cage *cage, const struct cage_house *house, bool is_frozen)
{
    const struct cgroup cgroup = find_cgroup(cage, house);
    return cgroup_write(&cgroup, "cgroup.freeze", "%d", is_frozen);
}

void cage_freeze(struct cage *cage, struct cage_house *house, const struct descendants_family *family)
{
    warden_open(&house->warden, &house->tree);
    bool is_whole = cage->cgroup && !cage->has_outsiders;
    if (!cage->cgroup)
        add_cgroup(cage, house);
    bool has_freezer = set_frozen(cage, house, true); // not before Linux 5.2
    if (has_freezer && is_whole)
        return;
    const struct cgroup cgroup = has_freezer ? cgroup_get(&house->tree, cage->cgroup) : (struct cgroup){""};
    weigh(cage, &cgroup);
    gather(cage, house, family, &cgroup);
    cage->has_outsiders = cage->stopped.count > 0;
}

void cage_thaw(struct cage *cage, struct cage_house *house)
{
    (void)set_frozen(cage, house, false);
    signal_stopped(cage, house, SIGCONT);
}

void cage_kill(struct cage *cage, struct cage_house *house)
{
    signal_stopped(cage, house, SIGKILL);
    if (cage->cgroup) {
        const struct cgroup cgroup = cgroup_get(&house->tree, cage->cgroup);
        cgroup_kill(&cgroup);
    }
}

void cage_release(const struct cage *cage, const struct cage_house *house)
{
    if (cage->cgroup)
        cgroup_release(&house->tree, cage->cgroup);
}

void cage_deinit(struct cage *cage, struct cage_house *house)
{
    signal_stopped(cage, house, SIGKILL);
    if (cage->cgroup)
        cgroup_remove(&house->tree, cage->cgroup);
    *cage = (struct cage){0};
}

// --- what is said of it ------------------------------------------------------

static void print_size(uint64_t size_bytes, char out[SIZE_TEXT_ROOM])
{
    static const char *const UNITS[] = {"bytes", "kB", "MB", "GB"};
    size_t unit = 0;
    for (; unit + 1 < COUNT_OF(UNITS) && size_bytes % 1024 == 0; unit++)
        size_bytes /= 1024;
    snprintf(out, SIZE_TEXT_ROOM, "%llu %s", (unsigned long long)size_bytes, UNITS[unit]);
}

static void add_reason(struct frame *ended, const char *reason)
{
    size_t size = strlen(ended->reason);
    reason_copy(ended->reason + size, sizeof ended->reason - size, reason);
}

// A cgroup knows of processes that nobody waited for, but not of the time before it was made.
static void account(const struct cgroup *cgroup, struct frame *ended)
{
    uint64_t user_ms = cgroup_read(cgroup, "cpu.stat", "user_usec ") / 1000;
    uint64_t system_ms = cgroup_read(cgroup, "cpu.stat", "system_usec ") / 1000;
    uint64_t memory_bytes = cgroup_read(cgroup, "memory.peak", "");
    uint64_t written_bytes = cgroup_read(cgroup, "io.stat", "wbytes=");
    if (user_ms + system_ms > ended->user_ms + ended->system_ms) {
        ended->user_ms = user_ms;
        ended->system_ms = system_ms;
    }
    ended->memory_bytes = MAX_OF(ended->memory_bytes, memory_bytes);
    ended->written_bytes = MAX_OF(ended->written_bytes, written_bytes);
}

static void explain_failure(const struct cage *cage, const struct cgroup *cgroup, struct frame *ended)
{
    char size[SIZE_TEXT_ROOM];
    print_size(cage->memory_limit_bytes, size);
    // Only `oom` tells its own limit from a machine that ran out.
    if (cage->memory == CAGE_CGROUP && cgroup_read(cgroup, "memory.events", "oom ") &&
        cgroup_read(cgroup, "memory.events", "oom_kill "))
        reason_copy(ended->reason, sizeof ended->reason, reason_make(REASON_MEMORY_LIMIT, size).packed);
    if (cage->memory == CAGE_RLIMIT)
        add_reason(ended, reason_make(REASON_MEMORY_RLIMIT, size).packed);
    if (cage->processes == CAGE_CGROUP && cgroup_read(cgroup, "pids.events", "max "))
        add_reason(ended, reason_make(REASON_PROCESS_LIMIT, cage->process_limit).packed);
    if (cage->processes == CAGE_RLIMIT)
        add_reason(ended, reason_make(REASON_PROCESS_RLIMIT, cage->process_limit).packed);
}

void cage_report(const struct cage *cage, const struct cage_house *house, struct frame *ended)
{
    if (!cage->cgroup && !cage->memory && !cage->cpu && !cage->processes)
        return;
    const struct cgroup cgroup = find_cgroup(cage, house);
    account(&cgroup, ended);
    if (ended->status == LEDGER_FAILED)
        explain_failure(cage, &cgroup, ended);
    if (cage->cpu == CAGE_NOT_ENFORCED)
        add_reason(ended, REASON_CONST(CPU_LIMIT_NOT_ENFORCED));
    if (cage->processes == CAGE_NOT_ENFORCED)
        add_reason(ended, REASON_CONST(PROCESS_LIMIT_NOT_ENFORCED));
}
