#include "node/core/api/problems.h"

#include "crdt/authority_log.h"
#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "crdt/permission.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/api/api.h"
#include "node/core/calendar/duration.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/self/clock.h"
#include "node/core/self/self.h"
#include "node/core/transport/discovery.h"
#include "proto/address.h"
#include "proto/bytes.h"
#include "proto/definition.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/member.h"
#include "proto/name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    PROBLEMS_TERM_MS = 3 * 24 * 3600 * 1000, // a term that ends so soon is said
};

struct found {
    struct problems *problems;
    uint64_t *unlisted; // hashes of the texts that have no place, owned; many jobs may share one
    size_t unlisted_count, unlisted_capacity;
};

static struct control_problem about(enum control_matter matter, const char *subject)
{
    return (struct control_problem){matter, subject, ""};
}

static struct control_problem about_node(const struct api *api, const struct node_id *id)
{
    return about(CONTROL_OF_NODE, fleet_node_name(api->fleet, id));
}

static struct control_problem about_job(const struct job *job)
{
    return about(definition_channel_name(job->name) ? CONTROL_OF_CHANNEL : CONTROL_OF_JOB, job->name);
}

static void add_line(struct problems *problems, struct control_problem finding, const char *text)
{
    char *line = problems->text[problems->count];
    snprintf(line, sizeof problems->text[0], "%s", text);
    finding.text = line;
    problems->findings[problems->count] = finding;
    problems->list[problems->count++] = line;
}

PRINTF_LIKE(3, 4)
static void add_problem(struct found *found, struct control_problem finding, const char *format, ...)
{
    static const uint8_t key[16]; // who makes two texts alike only hides one of them in a number
    struct problems *problems = found->problems;
    char text[PROBLEMS_TEXT_ROOM];
    FORMAT_TEXT(text, format);
    name_trim(text);
    for (size_t i = 0; i < problems->count; i++)
        if (strcmp(problems->list[i], text) == 0)
            return; // jobs may share one
    if (problems->count < PROBLEMS_COUNT_MAX - 1) {
        add_line(problems, finding, text);
        return;
    }
    *APPEND(found->unlisted, found->unlisted_count, found->unlisted_capacity) =
        short_hash(key, bytes_of_text(text));
}

static int compare_hash(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

static void add_rest(struct found *found)
{
    char text[64];
    size_t count = found->unlisted_count > 0;
    if (found->unlisted_count)
        qsort(found->unlisted, found->unlisted_count, sizeof *found->unlisted, compare_hash);
    for (size_t i = 1; i < found->unlisted_count; i++)
        count += found->unlisted[i] != found->unlisted[i - 1];
    snprintf(text, sizeof text, "and %zu more", count);
    if (count)
        add_line(found->problems, about(CONTROL_OF_MORE, ""), text);
    free(found->unlisted);
}

// Nodes that compute due times with other rules of summer time than this one.
static void compare_zone_data(const struct api *api, struct found *found)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    for (size_t i = 0; api->self->zones.version[0] && i < members->count; i++) {
        const struct members_node *node = members->nodes[i];
        if (members_is_self(members, node) || !members_is_live(node) || !node->zone_data[0] ||
            strcmp(node->zone_data, api->self->zones.version) == 0)
            continue;
        add_problem(found, about_node(api, &node->id),
                    "time zone data differs from that of node %.63s: %s here, %s there",
                    fleet_node_name(api->fleet, &node->id), api->self->zones.version, node->zone_data);
    }
}

static int compare_name(const void *left, const void *right)
{
    const struct directory_node *const *a = left, *const *b = right;
    return strcmp((*a)->name, (*b)->name);
}

// A name means one node to whoever places a job on it; two that are here share this one.
static void compare_names(const struct api *api, struct found *found)
{
    const struct directory_node **nodes = NULL;
    size_t count = 0, capacity = 0;
    char id[2 * NODE_ID_SIZE + 1];
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));)
        if (fleet_is_counted(api->fleet, &node->id))
            *APPEND(nodes, count, capacity) = node;
    if (count)
        qsort(nodes, count, sizeof(const struct directory_node *), compare_name);
    for (size_t i = 1; i < count; i++) {
        if (strcmp(nodes[i - 1]->name, nodes[i]->name) != 0)
            continue;
        hex_encode(nodes[nodes[i - 1]->has_lost_name ? i - 1 : i]->id.b, NODE_ID_SIZE, id);
        add_problem(found, about(CONTROL_OF_NODE, nodes[i]->name),
                    "two nodes are called %.63s: jobs pinned to that name run on the one that came later; "
                    "`katydid expel %.8s` takes the other out",
                    nodes[i]->name, id);
    }
    free(nodes);
}

static void find_copies(const struct api *api, struct found *found)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    char address[ADDRESS_TEXT_ROOM];
    for (size_t i = 0; i < members->count; i++) {
        if (!members->nodes[i]->copy.ip_size || !members_is_live(members->nodes[i]))
            continue;
        address_print(&members->nodes[i]->copy, address);
        add_problem(
            found, about(CONTROL_OF_CLONE, fleet_node_name(api->fleet, &members->nodes[i]->id)),
            "node %.63s lives twice: the copy at %s stands aside; `katydid join --anew -` there, with a "
            "token of `katydid invite`, makes it a machine of its own",
            fleet_node_name(api->fleet, &members->nodes[i]->id), address);
    }
}

// Who is told in time renews a term, or takes the jobs over.
static void find_ending(const struct api *api, const struct authority_log_operator *operator_,
                        struct found *found)
{
    int64_t left_ms = operator_->grants[operator_->grant_count - 1].not_after_ms - api->self->wall_ms;
    size_t jobs = 0;
    if (left_ms < 0 || left_ms > PROBLEMS_TERM_MS)
        return;
    for (size_t k = 0; k < api->jobs->count; k++)
        jobs += api->jobs->items[k]->row && node_id_equal(&api->jobs->items[k]->spec.signer, &operator_->id);
    if (jobs)
        add_problem(
            found, about(CONTROL_OF_OPERATOR, operator_->name),
            "%zu job%s of operator %.63s end with their term, in %lld h: `katydid key grant %.63s --expires "
            "TIME`",
            jobs, jobs == 1 ? "" : "s", operator_->name, (long long)(left_ms / 3600000), operator_->name);
}

// No node can tell a record that was dated back from one that was long on its way. So an ended key is said
// until a revocation has named which of its records there are.
static void find_terms(const struct api *api, struct found *found)
{
    const struct authority_log *log = &api->self->authority;
    for (size_t i = 0; clock_is_sure(api->self) && i < log->operator_count; i++) {
        const struct authority_log_operator *operator_ = &log->operators[i];
        if (operator_->is_revoked)
            continue;
        if (permission_is_postdated(log, &operator_->id, api->self->wall_ms))
            add_problem(found, about(CONTROL_OF_OPERATOR, operator_->name),
                        "the term of operator %.63s was granted under a clock far ahead and does not hold: "
                        "`katydid key grant %.63s --expires TIME`",
                        operator_->name, operator_->name);
        else if (permission_has_ended(log, &operator_->id, api->self->wall_ms))
            add_problem(
                found, about(CONTROL_OF_OPERATOR, operator_->name),
                "the term of operator %.63s has ended: `katydid key revoke %.63s --adopt` closes it, so "
                "that nothing can be dated back into it; `key grant` renews it",
                operator_->name, operator_->name);
        find_ending(api, operator_, found);
    }
}

// Nothing else matters to a node that is out.
static bool is_out(const struct api *api, struct found *found)
{
    char address[ADDRESS_TEXT_ROOM];
    if (api->self->is_expelled)
        add_problem(
            found, about_node(api, &api->self->id),
            "this node was expelled from its fleet and starts nothing; for a new place in it: `katydid "
            "invite` on a member, `katydid join --anew -` here");
    else if (api->fleet->twin.is_aside) {
        address_print(&api->fleet->twin.address, address);
        add_problem(
            found, about(CONTROL_OF_CLONE, fleet_node_name(api->fleet, &api->self->id)),
            "this is a copy of node %.63s, which lives at %s: it stands aside and starts nothing; for a "
            "place of its own: `katydid invite` on a member, `katydid join --anew -` here",
            fleet_node_name(api->fleet, &api->self->id), address);
    }
    return fleet_is_out(api->fleet);
}

// Who left said so; who is dead did not.
static void find_dead(const struct api *api, struct found *found)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    char span[DURATION_TEXT_SIZE];
    for (size_t i = 0; i < members->count; i++) {
        const struct members_node *node = members->nodes[i];
        if (fleet_state_of(api->fleet, &node->id) != FLEET_DEAD)
            continue;
        const char *name = fleet_node_name(api->fleet, &node->id);
        duration_print((api->self->now_ms - MAX_OF(node->heard_ms, api->self->booted_ms)) / 1000 * 1000,
                       span);
        add_problem(found, about(CONTROL_OF_NODE, name),
                    "node %.63s has not answered for %s; if it is gone for good, `katydid expel %.63s`", name,
                    span, name);
    }
}

// What another node says of itself: its own `status` knows more.
static const char *unfit_text(const struct members_node *node)
{
    static const char *const DISKS[] = {[MEMBER_STORAGE_FULL] = "its disk is full",
                                        [MEMBER_STORAGE_FAILED] =
                                            "its disk does not keep what is written to it"};
    if (node->storage)
        return DISKS[node->storage];
    if (!node->slots)
        return "its runner cannot note what it starts";
    return node->clock_trusted ? NULL : "its clock is not trusted";
}

static void find_unfit(const struct api *api, struct found *found)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    for (size_t i = 0; i < members->count; i++) {
        const struct members_node *node = members->nodes[i];
        bool is_here = !members_is_self(members, node) && members_is_live(node) && node->record.size;
        const char *reason = is_here ? unfit_text(node) : NULL;
        if (reason)
            add_problem(found, about_node(api, &node->id),
                        "node %.63s cannot see to all jobs: %s; `katydid status` there",
                        fleet_node_name(api->fleet, &node->id), reason);
    }
}

// Who is here and answers no take holds up its jobs for as long: there is no time-out but death.
static void find_silent(const struct api *api, struct found *found)
{
    for (size_t i = 0; i < api->jobs->count; i++) {
        const struct job *job = api->jobs->items[i];
        for (size_t k = 0; job->tenure.role == TENURE_TAKING && k < job->takeover.peer_count; k++) {
            const char *name = fleet_node_name(api->fleet, &job->takeover.peers[k].id);
            if (job->takeover.peers[k].answered || job->takeover.peers[k].tries < TAKEOVER_SILENT_TRIES)
                continue;
            add_problem(found, about(CONTROL_OF_NODE, name),
                        "node %.63s does not say what it knows of jobs, so they wait: restart its agent, or "
                        "`katydid expel %.63s`",
                        name, name);
        }
    }
}

// Jobs whose last due time ended badly, as whoever sees to them says.
static void find_failures(const struct api *api, uint64_t asked_ms, struct found *found)
{
    for (size_t i = 0; i < api->jobs->count; i++) {
        const struct job *job = api->jobs->items[i];
        bool is_told = job->reported.received_ms >= asked_ms && jobs_went_wrong(&job->reported.last);
        bool is_own = job->tenure.role == TENURE_OWNER && jobs_went_wrong(&job->outcomes.last);
        if (!job->row || job->spec.is_paused || jobs_complaint(api->jobs, job) || !(is_told || is_own))
            continue;
        const char *name = name_short_job(job->name);
        const char *outcome =
            ledger_status_text(is_own ? job->outcomes.last.status : job->reported.last.status);
        const char *channel = definition_channel_name(job->name);
        if (channel)
            add_problem(found, about_job(job), "channel %s cannot send: %s; `katydid notify test %s`",
                        channel, outcome, channel);
        else
            add_problem(found, about_job(job), "job %s: %s; `katydid why %s`", name, outcome, name);
    }
}

// Jobs that stand still. Whatever does not name the next command itself is a matter of the definition.
static void find_complaints(const struct api *api, uint64_t asked_ms, struct found *found)
{
    char reason[180];
    for (size_t i = 0; i < api->jobs->count; i++) {
        const struct job *job = api->jobs->items[i];
        const char *problem = jobs_complaint(api->jobs, job), *name = name_short_job(job->name);
        bool is_told = !problem && job->row &&
                       job->reported.received_ms >= asked_ms; // and may be a lie, with its advice
        problem = is_told ? job->reported.trouble : problem;
        if (!problem)
            continue;
        snprintf(reason, sizeof reason, "%s%s", is_told ? "another node says: " : "", problem);
        name_trim(reason);
        if (problem == jobs_zone_problem(api->jobs, job))
            add_problem(found, about_node(api, &api->self->id), "%s", problem);
        else if (strchr(problem, '`'))
            add_problem(found, about_job(job), "job %s: %s", name, reason);
        else
            add_problem(found, about_job(job), "job %s: %s%s `katydid edit %s`", name, reason,
                        strchr(reason, '?') ? "" : ";", name);
    }
}

static void find_own(const struct api *api, struct found *found)
{
    const struct control_problem own = about_node(api, &api->self->id);
    if (api->self->storage == EVENT_STORAGE_FULL)
        add_problem(found, own,
                    "the disk is full: no new definitions are taken; free some space below the node's "
                    "directory");
    if (api->self->storage == EVENT_STORAGE_FAILED)
        add_problem(found, own,
                    "the disk does not keep what is written to it: nothing is claimed here; replace it");
    if (api->self->is_ready && !api->self->slots)
        add_problem(found, own,
                    "nothing starts here, for the runner cannot note it: check the disk below the "
                    "node's directory, then restart the agent");
    if (!clock_is_trusted(api->self))
        add_problem(found, own, "the clock is not trusted: %.120s; set it, or `katydid clock trust`",
                    api->self->clock.reason);
    if (api->self->confined == MEMBER_CONFINED_NO)
        add_problem(found, own, "the network process is not confined: %.200s", api->self->confined_text);
    if (discovery_needs_person(api->net))
        add_problem(found, own,
                    "no other node answers this one: see to its network; if the others have moved, say where "
                    "any of them is now with `katydid rejoin ADDRESS`");
}

// Runs that never end, as servers, may have taken all slots.
static void find_waiting(const struct api *api, struct found *found)
{
    const struct queue_entry *first = queue_find_after(&api->jobs->queue, NULL);
    if (first && first->state == QUEUE_WAITING && api->self->now_ms - first->since_ms >= PROBLEMS_WAIT_MS)
        add_problem(found, about_job(first->owner),
                    "job %s has waited for its turn here for more than an hour; `katydid queue` shows behind "
                    "whom, `agent --slots` gives more room",
                    name_short_job(((const struct job *)first->owner)->name));
}

static void find_all(const struct api *api, uint64_t asked_ms, struct found *found)
{
    find_own(api, found);
    find_waiting(api, found);
    find_dead(api, found);
    find_unfit(api, found);
    find_silent(api, found);
    find_terms(api, found);
    compare_zone_data(api, found);
    compare_names(api, found);
    find_copies(api, found);
    if (api->self->authority.has_fork)
        add_problem(found, about(CONTROL_OF_FLEET, ""),
                    "the root key signed two different entries with one number: find out who has it");
    // Last, for they may be thousands and leave no place for the rest.
    find_failures(api, asked_ms, found);
    find_complaints(api, asked_ms, found);
}

void problems_find(const struct api *api, uint64_t asked_ms, struct problems *ret)
{
    struct found found = {.problems = ret};
    *ret = (struct problems){0};
    if (!is_out(api, &found))
        find_all(api, asked_ms, &found);
    add_rest(&found);
}
