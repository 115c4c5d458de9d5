#include "node/core/job/owner.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "node/core/calendar/duration.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/clock.h"
#include "node/core/self/self.h"
#include "proto/authority.h"
#include "proto/definition.h"
#include "proto/name.h"
#include "proto/typo.h"

#include <stdio.h>
#include <string.h>

enum {
    EXPLAIN_NODE_MAX = 4,
    EXPLAIN_GUESS_MAX = 64, // words compared for "did you mean": this is done for each job, in a step
};

struct explaining {
    const struct jobs *jobs;
    const struct job *job;
    const struct definition *definition;
    char *out;
    size_t size, used;
    size_t told, left;
};

static void add(struct explaining *explaining, const char *name, const char *verb, const char *what)
{
    if (explaining->told == EXPLAIN_NODE_MAX) {
        explaining->left++;
        return;
    }
    int size = snprintf(explaining->out + explaining->used, explaining->size - explaining->used,
                        "%s %.40s %s%s", explaining->told ? "," : ":", name, verb, what);
    explaining->used = MIN_OF(explaining->used + (size_t)size, explaining->size - 1);
    explaining->told++;
}

static const struct label *find_missing(const struct directory_node *node, const struct labels *wanted)
{
    for (size_t i = 0; i < wanted->count; i++) {
        const char *value = labels_find(&node->labels, wanted->items[i].key);
        if (!value || strcmp(value, wanted->items[i].value) != 0)
            return &wanted->items[i];
    }
    return NULL;
}

static bool is_named(const struct explaining *explaining, const struct directory_node *node)
{
    const char *name = explaining->definition->node;
    return !name[0] || strcmp(name, node->name) == 0;
}

void owner_tell_clock(const struct jobs *jobs, const struct job *job, const struct node_id *id,
                      char out[OWNER_CLOCK_ROOM])
{
    const uint32_t error_ms = fleet_clock_error_ms(jobs->fleet, id);
    char limit[DURATION_TEXT_SIZE], error[DURATION_TEXT_SIZE];
    duration_print(job->spec.max_clock_error_ms, limit);
    duration_print(error_ms, error);
    if (!fleet_trusts_clock(jobs->fleet, id, 0))
        snprintf(out, OWNER_CLOCK_ROOM, "a clock that is not trusted");
    else if (error_ms == CLOCK_ERROR_UNKNOWN)
        snprintf(out, OWNER_CLOCK_ROOM, "a clock of unknown error, and the job allows %s", limit);
    else if (error_ms == UINT32_MAX)
        snprintf(out, OWNER_CLOCK_ROOM, "a clock that may be wrong by more than a minute; the job allows %s",
                 limit);
    else
        snprintf(out, OWNER_CLOCK_ROOM, "a clock that may be wrong by %s; the job allows %s", error, limit);
}

// Of those that may run it, does nobody know its time zone? Then one sentence tells it all.
static bool is_zone_unknown(const struct jobs *jobs, const struct job *job)
{
    size_t unknown_count = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));) {
        if (node->is_revoked || !fleet_may_own(jobs->fleet, &node->id) || !jobs_runs_on(jobs, job, &node->id))
            continue;
        if (owner_knows_zone(jobs, job, &node->id))
            return false;
        unknown_count++;
    }
    return unknown_count > 0;
}

static void explain_node(struct explaining *explaining, const struct directory_node *node, bool matching)
{
    const struct jobs *jobs = explaining->jobs;
    const struct label *missing = find_missing(node, &explaining->definition->where);
    const struct resources_item *lack = jobs_find_lack(jobs->fleet, explaining->definition, &node->id);
    bool is_self = node_id_equal(&node->id, &jobs->self->id);
    if (matching != !missing)
        return;
    if (missing) {
        char label[2 * NAME_ROOM + 2];
        snprintf(label, sizeof label, "%s=%s", missing->key, missing->value);
        add(explaining, node->name, "has no ", label);
    } else if (lack) {
        char amount[RESOURCES_TEXT_ROOM], text[RESOURCES_NAME_ROOM + RESOURCES_TEXT_ROOM];
        resources_print(lack, true, amount);
        snprintf(text, sizeof text, "%s=%s", lack->name, amount);
        add(explaining, node->name, "has less than ", text);
    } else if (!definition_allows_name(explaining->definition, node->name)) {
        add(explaining, node->name, "is ruled out by not_node", "");
    } else if (!jobs_runs_on(jobs, explaining->job, &node->id)) {
        add(explaining, node->name, "is beyond the scope of its signer", "");
    } else if (!is_self && fleet_is_gone(jobs->fleet, &node->id)) {
        add(explaining, node->name, "is away", "");
    } else if (is_self && jobs->self->drained) {
        add(explaining, node->name, "is drained", "");
    } else if (is_self && !fleet_takes_work(jobs->fleet) && jobs->self->storage == EVENT_STORAGE_FULL) {
        add(explaining, node->name, "has a full disk", "");
    } else if (!fleet_is_counted(jobs->fleet, &node->id)) {
        add(explaining, node->name, "was not heard yet", "");
    } else if (!owner_knows_zone(jobs, explaining->job, &node->id)) {
        add(explaining, node->name, "does not know the time zone", "");
    } else if (fleet_may_own(jobs->fleet, &node->id)) {
        char clock[OWNER_CLOCK_ROOM];
        owner_tell_clock(jobs, explaining->job, &node->id, clock);
        add(explaining, node->name, "has ", clock);
    } else {
        add(explaining, node->name, "takes no work", "");
    }
}

static bool is_member(const struct jobs *jobs, const struct directory_node *node)
{
    return !node->is_revoked && fleet_state_of(jobs->fleet, &node->id) != FLEET_LEFT;
}

static void add_guess(struct explaining *explaining, const struct typo *typo)
{
    if (typo->meant[0])
        snprintf(explaining->out + explaining->used, explaining->size - explaining->used, "; %s",
                 typo_hint(typo, "").text);
}

// A name that some node once had is no slip of the fingers.
static void explain_name(struct explaining *explaining)
{
    const struct jobs *jobs = explaining->jobs;
    struct typo typo = {.typed = explaining->definition->node};
    size_t count = 0;
    add(explaining, typo.typed, "is no member", "");
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));) {
        if (is_named(explaining, node))
            return;
        if (is_member(jobs, node) && count++ < EXPLAIN_GUESS_MAX)
            typo_offer(&typo, node->name);
    }
    add_guess(explaining, &typo);
}

// False: some member has the label.
static bool explain_label(struct explaining *explaining, const struct label *wanted)
{
    const struct jobs *jobs = explaining->jobs;
    char typed[sizeof *wanted], had[sizeof *wanted];
    struct typo typo = {.typed = typed};
    size_t count = 0;
    snprintf(typed, sizeof typed, "%s=%s", wanted->key, wanted->value);
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));) {
        if (!is_member(jobs, node))
            continue;
        if (!find_missing(node, &(struct labels){wanted, 1}))
            return false;
        for (size_t i = 0; i < node->labels.count && count++ < EXPLAIN_GUESS_MAX; i++) {
            snprintf(had, sizeof had, "%s=%s", node->labels.items[i].key, node->labels.items[i].value);
            typo_offer(&typo, had);
        }
    }
    add(explaining, "none", "has ", typed);
    add_guess(explaining, &typo);
    return true;
}

// Those that would match come first: they are what people wait for.
void owner_explain(const struct jobs *jobs, const struct job *job, char *out, size_t size)
{
    const struct definition *definition = jobs_definition(jobs, job);
    struct explaining explaining = {
        .jobs = jobs, .job = job, .definition = definition, .out = out, .size = size};
    bool is_known = false;
    if (is_zone_unknown(jobs, job)) {
        snprintf(out, size, ": none knows the time zone %.63s; install or update tzdata", definition->zone);
        return;
    }
    for (size_t i = 0; i < definition->where.count; i++)
        if (explain_label(&explaining, &definition->where.items[i]))
            return;
    for (int matching = 1; matching >= 0; matching--)
        for (const struct directory_node *node = NULL;
             (node = directory_next(&jobs->self->directory, node));) {
            if (!is_member(jobs, node) || !is_named(&explaining, node))
                continue;
            is_known = true;
            explain_node(&explaining, node, matching);
        }
    if (!is_known && definition->node[0])
        explain_name(&explaining);
    if (explaining.left)
        snprintf(out + explaining.used, size - explaining.used, ", and %zu more", explaining.left);
}
