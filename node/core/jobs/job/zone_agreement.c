#include "node/core/jobs/job/zone_agreement.h"

#include "crdt/fair_share.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/run_record.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

enum {
    CHANGE_COUNT = 4,            // number of coming offset changes that are compared
    COMPARE_MS = 30 * 1000,      // interval between comparisons while the members stay the same
    DIFFERING_COMPARE_MS = 2000, // the same while nodes disagree, because a new job may start to use the zone
    // The summaries change when an offset change passes, at slightly different moments on each node. They are
    // not compared this close to one.
    SETTLE_S = 300,
    LAG_MARGIN_MS = 10 * 60 * 1000,
};

// --- this node's rules ---

// "local" means something else on each node, and a POSIX rule means the same everywhere.
static bool is_compared(const struct zones_item *item)
{
    return item->tag && strcmp(item->name, "local") != 0 && !definition_zone_rule(item->name);
}

static uint64_t summarize(const struct zones_item *item, int64_t now_s)
{
    struct hasher hasher;
    struct zone_period period = zone_period_at(item->zone, now_s);
    const int32_t offset_s = period.utc_offset_s;
    hasher_start(&hasher, "katydid-zone-rules-1");
    for (int count = 0; count < CHANGE_COUNT && period.end_s != ZONE_FOREVER;) {
        period = zone_period_forward(item->zone, &period, period.end_s);
        if (period.utc_offset_s == period.before_s) // only the abbreviation changes
            continue;
        hasher_add_u64(&hasher, (uint64_t)period.start_s);
        hasher_add_u64(&hasher, (uint64_t)period.utc_offset_s);
        count++;
    }
    const struct hash hash = hasher_finish(&hasher);
    return member_zone_rules(item->tag, (uint32_t)bytes_load(hash.b, 4), offset_s);
}

static bool is_near_change(const struct zones_item *item, int64_t now_s)
{
    return item->zone && zone_period_at(item->zone, now_s - SETTLE_S).end_s < now_s + SETTLE_S;
}

// Remembers other rules that are or were just in use, until all their due times so far have passed.
static void note_lag(const struct self *self, struct zones_item *item, int32_t other_offset_s)
{
    if (!item->zone)
        return;
    int64_t lag_ms =
        (zone_offset_at(item->zone, self->wall_ms / 1000).utc_offset_s - other_offset_s) * 1000LL;
    if (lag_ms <= 0 || lag_ms < item->agreement.lag_ms || lag_ms > LIMIT_ZONE_SHIFT_MS_MAX)
        return;
    item->agreement.lag_ms = lag_ms;
    item->agreement.lag_until_ms = self->now_ms + (uint64_t)lag_ms + LAG_MARGIN_MS;
}

// Returns the sorted tags of the zones that jobs of keys without restrictions use. The caller frees them.
static uint64_t *list_preferred(const struct jobs *jobs, size_t *ret_count)
{
    uint64_t *tags = NULL;
    size_t count = 0, capacity = 0, at;
    for (size_t i = 0; i < jobs->count; i++) {
        const struct job *job = jobs->items[i];
        const uint64_t tag = job->spec.zone_tag;
        if (!job->row || !job->row->active || sorted_find(SORTED(tags, count, sorted_by_uint64), &tag, &at))
            continue;
        const struct node_id signer = table_record_signer(job->row->active);
        if (!share_key_is_restricted(&jobs->self->authority, &signer))
            *SORTED_INSERT(tags, count, capacity, at) = tag;
    }
    *ret_count = count;
    return tags;
}

// Announces this node's rules. If there are too many zones, all nodes choose those with the lowest tags, and
// the zones that only restricted keys use come last.
static void announce(struct jobs *jobs)
{
    struct zones *zones = &jobs->self->zones;
    AUTO_FREE uint64_t *rules = base_alloc(zones->count + MEMBER_ZONE_RULES_COUNT_MAX, sizeof *rules);
    size_t count = 0, preferred_count = 0, at;
    AUTO_FREE uint64_t *preferred =
        zones->count > MEMBER_ZONE_RULES_COUNT_MAX ? list_preferred(jobs, &preferred_count) : NULL;
    for (int pass = 0; pass < 2; pass++) {
        const size_t first = count;
        for (const struct zones_item *item = zones->items; item < zones->items + zones->count; item++)
            if (is_compared(item) && item->agreement.own_rules &&
                sorted_find(SORTED(preferred, preferred_count, sorted_by_uint64), &(uint64_t){item->tag},
                            &at) == !pass)
                rules[count++] = item->agreement.own_rules;
        qsort(rules + first, count - first, sizeof *rules, sorted_by_uint64);
    }
    qsort(rules, MIN_OF(count, (size_t)MEMBER_ZONE_RULES_COUNT_MAX), sizeof *rules, sorted_by_uint64);
    if (memcmp(zones->announced.rules, rules, sizeof zones->announced.rules) == 0)
        return;
    memcpy(zones->announced.rules, rules, sizeof zones->announced.rules);
    fleet_renew(jobs->fleet);
    fleet_dirty(jobs->fleet);
}

// --- comparing ---

struct vote { // one set of rules and the nodes that have it
    uint64_t rules;
    size_t count;
    struct node_id node; // the one with the newest release
    const char *release;
};

struct poll {
    struct vote *votes; // owned
    size_t count, capacity;
    bool is_lacking; // some node lacks the zone
};

static void add_vote(struct poll *poll, uint32_t tag, const struct node_id *node,
                     const struct member_zones *zones, const char *release)
{
    const uint64_t rules = member_find_zone_rules(zones, tag);
    poll->is_lacking |= !member_knows_zone(zones, tag);
    if (!rules)
        return;
    struct vote *vote = FIND_BY(poll->votes, poll->count, rules, &rules);
    if (!vote)
        *(vote = APPEND(poll->votes, poll->count, poll->capacity)) = (struct vote){rules, 0, *node, release};
    if (strcmp(release, vote->release) > 0)
        *vote = (struct vote){rules, vote->count, *node, release};
    vote->count++;
}

static bool wins_over(const struct vote *a, const struct vote *b)
{
    if (a->count != b->count)
        return a->count > b->count;
    int order = strcmp(a->release, b->release);
    return order ? order > 0 : a->rules > b->rules;
}

static bool is_in_use(const struct jobs *jobs, uint32_t tag)
{
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->items[i]->row && jobs->items[i]->spec.zone_tag == tag)
            return true;
    return false;
}

// Returns how much earlier `rules` put local times than ours. Returns 0 for our own rules of before the last
// offset change, which a node on a slow link may still announce.
static int64_t advance_ms_by(const struct zones_item *item, uint64_t rules, int64_t now_s)
{
    if (!rules || !item->zone)
        return 0;
    const struct zone_period period = zone_period_at(item->zone, now_s);
    return rules == summarize(item, period.start_s - 1)
               ? 0
               : (member_zone_offset_s(rules) - period.utc_offset_s) * 1000LL;
}

// Compares the nodes' rules for one zone. Returns true if they differ, even if no job uses the zone.
static bool compare(struct jobs *jobs, struct zones_item *item)
{
    const struct self *self = jobs->self;
    const struct members *members = gossip_members(jobs->fleet->gossip);
    struct zones_agreement *agreement = &item->agreement;
    struct poll poll = {0};
    add_vote(&poll, item->tag, &self->id, &self->zones.announced, self->zones.version);
    if (poll.count && fleet_is_worker(jobs->fleet, &self->id))
        poll.votes[0].count = 0; // as in the polls of the peers
    for (size_t i = 0; i < members->count; i++) {
        const struct members_node *node = members->nodes[i];
        // A node with a wrong clock summarizes another period.
        if (!members_is_self(members, node) && node->clock_trusted && !node->is_worker &&
            fleet_is_counted(jobs->fleet, &node->id))
            add_vote(&poll, item->tag, &node->id, &node->zones, node->zone_data);
    }
    bool differs = poll.count + poll.is_lacking > 1, matters = differs && is_in_use(jobs, item->tag);
    struct vote best = {.release = ""};
    agreement->other = (struct node_id){{0}};
    for (size_t i = 0; matters && poll.count > 1 && i < poll.count; i++) {
        const struct vote *vote = &poll.votes[i];
        if (wins_over(vote, &best))
            best = *vote;
        if (agreement->own_rules && vote->rules != agreement->own_rules)
            agreement->other = vote->node;
        note_lag(self, item, member_zone_offset_s(vote->rules));
    }
    if (best.rules != agreement->counting_rules) {
        jobs->self->zones.change_count++;
        fleet_dirty(jobs->fleet);
    }
    agreement->counting_rules = best.rules;
    agreement->advance_ms = advance_ms_by(item, best.rules, self->wall_ms / 1000);
    agreement->counting = best.node;
    agreement->is_lacking = matters && poll.is_lacking;
    free(poll.votes);
    return differs;
}

static struct zones_item *find_item(const struct jobs *jobs, const struct job *job)
{
    const struct zones *zones = &jobs->self->zones;
    return job->spec.zone_tag ? FIND_BY(zones->items, zones->count, tag, &job->spec.zone_tag) : NULL;
}

// Returns true if `upstream` leads to a per-node join with windows in local time. The runner computes those
// windows by our rules, and would pair the wrong runs if their due times followed others.
static bool feeds_window(const struct jobs *jobs, const struct job *upstream)
{
    JOBS_FOR_EACH (i, jobs) {
        const struct job *job = jobs->items[i];
        const struct definition *definition =
            job->spec.is_per_node && job->spec.has_dependencies ? jobs_definition(jobs, job) : NULL;
        for (size_t k = 0; definition && k < definition->trigger_count; k++)
            if (definition->triggers[k].expression &&
                run_record_find_origin(jobs, job, &definition->triggers[k], &jobs->self->id, upstream).job)
                return true;
    }
    return false;
}

// Returns how much earlier than by our rules the job is due. The runner applies a count of due times and a
// total time limit by our rules, so such jobs keep them.
static int64_t advance_ms_of(const struct jobs *jobs, const struct job *job, const struct zones_item *item)
{
    if (!item->agreement.advance_ms || !job->row || !job->spec.is_per_node)
        return 0;
    const struct definition *definition = jobs_definition(jobs, job);
    return definition->due_count || definition->total_limit_ms || feeds_window(jobs, job)
               ? 0
               : item->agreement.advance_ms;
}

void zone_agreement_apply(struct jobs *jobs, struct job *job)
{
    const struct zones_item *item = find_item(jobs, job);
    for (size_t i = 0; item && i < job->trigger_count; i++) {
        struct due *due = job->triggers[i].compiled;
        jobs->self->zones.has_new_join |= item->agreement.advance_ms && job->triggers[i].join;
        if (!due)
            continue;
        if (due_set_advance(due, advance_ms_of(jobs, job, item)) && job->ownership.role == OWNER_STATE_OWNER)
            heap_set(&jobs->due, job->index, jobs->self->wall_ms); // the scheduler computes the real time
        local_due_note(&job->triggers[i], 0, 0);
        due_set_zone_lag(due, item->agreement.lag_ms);
    }
}

static timer_callback compare_again;

// Announces this node's rules and compares them. `has_new_lag` says that a zone's lag_ms has just changed.
static void update(struct jobs *jobs, bool has_new_lag)
{
    struct self *self = jobs->self;
    struct zones *zones = &self->zones;
    const int64_t now_s = self->wall_ms / 1000;
    bool differs = false;
    size_t differing_count = 0;
    for (struct zones_item *item = zones->items; item < zones->items + zones->count; item++)
        item->agreement.own_rules = item->zone && item->tag ? summarize(item, now_s) : 0;
    announce(jobs);
    for (struct zones_item *item = zones->items; item < zones->items + zones->count; item++) {
        const struct zones_agreement old = item->agreement;
        if (self->now_ms >= item->agreement.lag_until_ms)
            item->agreement.lag_ms = 0;
        if (self->is_ready && is_compared(item) && !is_near_change(item, now_s))
            differs |= compare(jobs, item);
        differing_count += item->agreement.counting_rules || item->agreement.is_lacking;
        has_new_lag |= item->agreement.lag_ms != old.lag_ms || item->agreement.advance_ms != old.advance_ms;
    }
    if (has_new_lag || zones->has_new_join) {
        JOBS_FOR_EACH (i, jobs)
            zone_agreement_apply(jobs, jobs->items[i]);
    }
    zones->has_new_join = false;
    zones->is_settled = self->is_ready && fleet_is_settled(jobs->fleet);
    if (!zones->differing_count)
        zones->differing_ms = self->now_ms;
    zones->differing_count = differing_count;
    timer_start_lazy(&self->timers, &zones->timer,
                     self->now_ms + (differs ? DIFFERING_COMPARE_MS : COMPARE_MS), compare_again, jobs);
    if (!zones->is_settled)
        zone_agreement_recheck(jobs);
}

void zone_agreement_loaded(struct jobs *jobs, struct zones_item *item, const struct zone *old)
{
    if (old)
        note_lag(jobs->self, item, zone_offset_at(old, jobs->self->wall_ms / 1000).utc_offset_s);
    update(jobs, old != NULL);
}

static void compare_again(void *jobs, struct timeout *timer)
{
    (void)timer;
    update(jobs, false);
}

void zone_agreement_recheck(struct jobs *jobs)
{
    struct self *self = jobs->self;
    if (self->zones.count)
        timer_start_lazy(&self->timers, &self->zones.timer, timer_next_second_ms(self->now_ms), compare_again,
                         jobs);
}

// --- queries ---

uint64_t zone_agreement_rules(const struct jobs *jobs, const struct job *job)
{
    const struct zones_item *item = jobs->self->zones.differing_count ? find_item(jobs, job) : NULL;
    return item ? item->agreement.counting_rules : 0;
}

bool zone_agreement_is_awaited(const struct jobs *jobs, const struct job *job)
{
    const struct zones_item *item =
        job->spec.is_per_node && !jobs->self->zones.is_settled ? find_item(jobs, job) : NULL;
    return item && is_compared(item);
}

int64_t zone_agreement_delay_ms(const struct jobs *jobs)
{
    const struct zones *zones = &jobs->self->zones;
    int64_t delay_ms = 0;
    for (size_t i = 0; i < zones->count; i++)
        delay_ms = MAX_OF(delay_ms, zones->items[i].agreement.lag_ms + zones->items[i].agreement.advance_ms);
    return delay_ms;
}

bool zone_agreement_deviates(const struct job *job, const struct member_zones *zones, uint64_t rules)
{
    const uint64_t announced = rules ? member_find_zone_rules(zones, job->spec.zone_tag) : 0;
    return announced && announced != rules;
}

bool zone_agreement_is_later(const struct jobs *jobs, const struct job *job, const struct member_zones *zones)
{
    if (!zone_agreement_rules(jobs, job))
        return false;
    const uint64_t own = member_find_zone_rules(&jobs->self->zones.announced, job->spec.zone_tag),
                   theirs = member_find_zone_rules(zones, job->spec.zone_tag);
    return own && theirs && member_zone_offset_s(theirs) < member_zone_offset_s(own);
}
