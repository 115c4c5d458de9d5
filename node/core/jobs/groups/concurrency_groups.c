#include "node/core/jobs/groups/concurrency_groups.h"

#include "crdt/directory_node.h"
#include "gossip/gossip.h"
#include "gossip/rendezvous.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/worker_scope.h"
#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

static void close_table(struct groups *groups, size_t at)
{
    permit_table_deinit(groups->tables[at]);
    free(groups->tables[at]);
    SORTED_REMOVE(groups->tables, groups->count, at);
}

void groups_forget(struct groups *groups)
{
    while (groups->count)
        close_table(groups, groups->count - 1);
}

void groups_deinit(struct groups *groups)
{
    groups_forget(groups);
    permits_deinit(&groups->permits);
    free(groups->tables);
    free(groups->view.members);
    free(groups->view.owners);
    *groups = (struct groups){0};
}

// --- membership view ---

static bool is_self(const struct groups *groups, const struct node_id *id)
{
    return node_id_equal(id, &groups->net->self->id);
}

static void add_to_view(const struct groups *groups, const struct directory_node *node,
                        struct groups_view *view)
{
    const struct fleet *fleet = groups->net->fleet;
    bool is_counted = fleet_is_counted(fleet, &node->id);
    bool is_unreachable = !is_self(groups, &node->id) && stall_of(fleet, &node->id) == MEMBER_STALL_NO_LINKS;
    if (is_unreachable || (!is_counted && fleet_is_offline(fleet, &node->id)))
        return;
    *APPEND(view->members, view->member_count, view->member_capacity) = node->id;
    // Stalled nodes own groups only if there is no other node, and slow ones only if there is no faster one.
    const unsigned class =
        (stall_of(fleet, &node->id) ? PROFILE_COUNT : 0U) + fleet_profile(fleet, &node->id);
    if (!is_counted || node->is_worker || (view->owner_count && class > view->owner_class))
        return;
    if (class < view->owner_class)
        view->owner_count = 0;
    view->owner_class = class;
    struct rendezvous_node *owner = APPEND(view->owners, view->owner_count, view->owner_capacity);
    *owner = (struct rendezvous_node){.id = node->id, .weight = node->weight};
    memcpy(owner->salt, node->salt, sizeof owner->salt);
}

static const struct node_id *find_owner(const struct groups_view *view, const char *group)
{
    const struct hash key = hash_tagged("katydid-group-1", bytes_of_text(group));
    struct rendezvous_place first = {0};
    for (size_t i = 0; i < view->owner_count; i++) {
        const struct rendezvous_place place = rendezvous_draw(&key, &view->owners[i]);
        if (!first.id || rendezvous_compare(&place, &first) < 0)
            first = place;
    }
    return first.id;
}

static bool is_owner(const struct groups *groups, const char *group, const struct node_id *id)
{
    const struct node_id *first = find_owner(&groups->view, group);
    return first && node_id_equal(first, id);
}

static bool is_in_group(const struct jobs *jobs, const struct job *job, const char *group)
{
    const struct definition *definition = job && job->row ? jobs_definition(jobs, job) : NULL;
    char name[NAME_JOB_SIZE];
    if (!definition || !definition->group.limit)
        return false;
    name_join_job(definition->namespace_name, definition->group.name, name);
    return strcmp(name, group) == 0;
}

// Gives the table a row for each node that may hold its permits. A worker gets one only if a job of the group
// runs there, because any node with a row can block the group.
static void set_members(const struct groups *groups, struct permit_table *table)
{
    const struct jobs *jobs = groups->permits.jobs;
    const struct groups_view *view = &groups->view;
    AUTO_FREE struct node_id *ids = base_alloc(view->member_count + 1, sizeof *ids);
    AUTO_FREE const char **names = NULL; // the group's jobs
    size_t count = 0, name_count = 0, name_capacity = 0;
    bool has_worker = false;
    for (size_t i = 0; i < view->member_count; i++)
        has_worker |= fleet_is_worker(jobs->fleet, &view->members[i]);
    const size_t decoded_count = jobs_decoded_count(jobs);
    for (const struct job *job = NULL; has_worker && (job = jobs_next_in_group(jobs, table->group, job));
         jobs_rewind_decoded(jobs, decoded_count))
        if (!job->spec.runs_anywhere && is_in_group(jobs, job, table->group))
            *APPEND(names, name_count, name_capacity) = job->name;
    for (size_t i = 0; i < view->member_count; i++) {
        const struct node_id *id = &view->members[i];
        bool has_row = is_self(groups, id) ||
                       worker_rule_from(jobs->fleet, id, WORKER_MESSAGE, MESSAGE_PERMITS) == WORKER_ALLOWED;
        for (size_t k = 0; !has_row && k < name_count; k++)
            has_row = worker_may_speak(jobs, id, MESSAGE_PERMITS, names[k]);
        if (has_row)
            ids[count++] = *id;
    }
    permit_table_set_members(table, ids, count);
}

// Updates the concurrency groups after a membership change. If another node now owns a group that we owned,
// we discard our permit table for it. This must happen before we reply to the new owner, so that two nodes
// never grant permits at once.
static void view_changed(struct groups *groups)
{
    for (size_t i = groups->count; i-- > 0;) {
        struct permit_table *table = groups->tables[i];
        if (!is_owner(groups, table->group, &groups->net->self->id)) {
            close_table(groups, i);
            continue;
        }
        set_members(groups, table);
        table->check_ms = 0;
    }
    for (size_t i = 0; i < groups->permits.count; i++) {
        struct permits_group *group = groups->permits.groups[i];
        if (!is_owner(groups, group->name, &group->owner))
            group->send_ms = 0;
    }
    timer_hasten(&groups->net->self->timers, &groups->permits.timer);
}

static void update_view(struct groups *groups)
{
    const struct self *self = groups->net->self;
    struct groups_view old = groups->view;
    struct groups_view view = {.change_count = gossip_members(groups->net->fleet->gossip)->change_count,
                               .directory_generation = self->directory.generation,
                               .until_ms = self->now_ms + GROUPS_VIEW_MS};
    if (old.change_count == view.change_count && old.directory_generation == view.directory_generation &&
        self->now_ms < old.until_ms && (old.member_count == 0) == fleet_is_out(groups->net->fleet))
        return;
    for (const struct directory_node *node = NULL;
         !fleet_is_out(groups->net->fleet) && (node = directory_next(&self->directory, node));)
        add_to_view(groups, node, &view);
    groups->view = view;
    if (!bytes_equal(bytes_of(old.members, old.member_count * sizeof *old.members),
                     bytes_of(view.members, view.member_count * sizeof *view.members)) ||
        !bytes_equal(bytes_of(old.owners, old.owner_count * sizeof *old.owners),
                     bytes_of(view.owners, view.owner_count * sizeof *view.owners)))
        view_changed(groups);
    free(old.members);
    free(old.owners);
}

const struct node_id *groups_find_owner(struct groups *groups, const char *group)
{
    update_view(groups);
    return find_owner(&groups->view, group);
}

// --- messages ---

// Returns true if a node's permit list requests a permit for a job that really belongs to the concurrency
// group, according to our job table.
static bool is_wanted(const struct groups *groups, const struct permit_list *list)
{
    const struct jobs *jobs = groups->permits.jobs;
    for (size_t i = 0; i < list->count; i++)
        if (!list->items[i].is_held && is_in_group(jobs, jobs_find(jobs, list->items[i].job), list->group))
            return true;
    return false;
}

// Returns this node's table of permits for the concurrency group. If there is none, creates it if this node
// owns the group and a run is waiting for a permit; otherwise returns NULL.
static struct permit_table *find_table(struct groups *groups, const struct permit_list *list)
{
    struct self *self = groups->net->self;
    size_t at;
    if (sorted_find(SORTED(groups->tables, groups->count, sorted_pointers_by_text), list->group, &at))
        return groups->tables[at];
    if (!is_owner(groups, list->group, &self->id) || !is_wanted(groups, list))
        return NULL;
    struct permit_table *table = base_alloc(1, sizeof *table);
    memcpy(table->group, list->group, sizeof table->group);
    table->query = random_u64(&self->random);
    table->used_ms = self->now_ms;
    set_members(groups, table);
    *SORTED_INSERT(groups->tables, groups->count, groups->capacity, at) = table;
    return table;
}

// Closes a connection that was opened only to ask a peer which permits it holds. A node can keep a few dozen
// connections open, but may have to ask thousands of peers.
static void close_query_link(struct groups *groups, struct permit_table_row *row)
{
    struct link *link = links_find_node(groups->net, &row->node);
    row->opened_link = false;
    if (link && !link->is_inbound && !link->is_kept && !row->count &&
        groups->net->links.count > GROUPS_LINK_COUNT)
        links_close(groups->net, link);
}

static void on_member_list(struct groups *groups, const struct node_id *from, const struct permit_list *list)
{
    const struct jobs *jobs = groups->permits.jobs;
    struct permit_table *table = find_table(groups, list);
    // An edit may have added a worker to the group since the table was opened.
    if (table && list->count && !permit_table_find(table, from) && fleet_is_worker(jobs->fleet, from) &&
        worker_is_heard(jobs, from, MESSAGE_PERMITS, list->items[0].job) &&
        is_in_group(jobs, jobs_find(jobs, list->items[0].job), list->group))
        set_members(groups, table);
    struct permit_table_row *row = table ? permit_table_find(table, from) : NULL;
    if (!row)
        return;
    permit_table_receive(row, list, groups->net->self->now_ms);
    table->check_ms = 0;
    timer_hasten(&groups->net->self->timers, &groups->permits.timer);
    if (row->opened_link && !row->query)
        close_query_link(groups, row);
}

static void send_to_owner(struct groups *groups, const struct node_id *owner, const char *group,
                          uint64_t query)
{
    CLEANUP(permit_list_deinit) struct permit_list list = permits_list(&groups->permits, group, query);
    if (is_self(groups, owner))
        on_member_list(groups, owner, &list);
    else // a send failure is ignored, because the permit list is sent again later
        LINKS_SEND(groups->net, owner, MESSAGE_PERMITS, permit_list_encode, &list);
}

static void on_owner_list(struct groups *groups, const struct node_id *from, const struct permit_list *list)
{
    if (!is_owner(groups, list->group, from))
        return;
    permits_receive(&groups->permits, list);
    if (list->challenge)
        send_to_owner(groups, from, list->group, list->challenge);
}

// Handles a permit message from a peer. Messages are ignored until this node has finished starting, because
// until then it does not know which of its runs hold permits.
bool groups_received(struct groups *groups, const struct node_id *from, enum message_type type,
                     struct bytes body)
{
    struct permit_list list;
    if (permit_list_decode(body, &list))
        return false;
    if (groups->net->self->is_ready) {
        update_view(groups);
        (type == MESSAGE_PERMITS ? on_member_list : on_owner_list)(groups, from, &list);
    }
    permit_list_deinit(&list);
    return true;
}

// --- timers ---

static void send_to_member(struct groups *groups, const struct permit_table *table,
                           struct permit_table_row *row)
{
    CLEANUP(permit_list_deinit) struct permit_list list = permit_table_reply(table, row);
    row->must_send = false;
    // An attached worker must not learn the holder's name, and the message needs some name.
    for (size_t i = fleet_is_attached(groups->net->fleet, &row->node) ? list.count : 0; i-- > 0;)
        memcpy(list.items[i].job, row->entries[i].item.job, sizeof list.items[i].job);
    if (is_self(groups, &row->node)) {
        on_owner_list(groups, &row->node, &list);
    } else {
        row->opened_link |= row->query && !links_find_node(groups->net, &row->node);
        LINKS_SEND(groups->net, &row->node, MESSAGE_PERMITTED, permit_list_encode, &list);
    }
}

// Runs on a concurrency group's owner. Grants the permits that are available, and tells each affected node
// the state of its requests. Our own requests are handled last, because handling them modifies the table.
static void process_table(struct groups *groups, struct permit_table *table)
{
    struct permit_table_row *own = permit_table_find(table, &groups->net->self->id);
    uint64_t next_ms = permit_table_decide(table, GROUPS_OPEN_MAX, groups->net->self->now_ms);
    table->check_ms = MIN_OF(next_ms, table->used_ms + GROUPS_IDLE_MS);
    for (size_t i = 0; i < table->count; i++)
        if (table->rows[i].must_send && &table->rows[i] != own)
            send_to_member(groups, table, &table->rows[i]);
    if (own->must_send)
        send_to_member(groups, table, own);
}

static void process_tables(struct groups *groups, uint64_t now_ms)
{
    for (size_t i = groups->count; i-- > 0;) {
        struct permit_table *table = groups->tables[i];
        if (table->check_ms <= now_ms)
            process_table(groups, table);
        if (table->used_ms + GROUPS_IDLE_MS <= now_ms)
            close_table(groups, i);
    }
}

static void send_to_owners(struct groups *groups, uint64_t now_ms)
{
    struct permits *permits = &groups->permits;
    for (size_t i = permits->count; i-- > 0;) {
        struct permits_group *group = permits->groups[i];
        if (group->send_ms > now_ms)
            continue;
        const struct node_id *first = find_owner(&groups->view, group->name);
        // If no node can own the concurrency group, address the permit list to ourselves, where it is
        // ignored.
        const struct node_id owner = first ? *first : groups->net->self->id;
        if (!node_id_equal(&owner, &group->owner))
            group->silent_ms = 0;
        group->owner = owner;
        send_to_owner(groups, &owner, group->name, 0);
    }
}

void groups_follow_fleet(struct groups *groups)
{
    if (groups->count || groups->permits.count)
        update_view(groups);
}

// Sends this node's permit requests, and grants permits in the groups that it owns.
static void exchange_permits(void *context, struct timeout *timer)
{
    struct groups *groups = context;
    struct self *self = groups->net->self;
    groups_follow_fleet(groups);
    send_to_owners(groups, self->now_ms);
    process_tables(groups, self->now_ms);
    for (size_t i = 0; i < groups->permits.count; i++)
        timer_start(&self->timers, timer, groups->permits.groups[i]->send_ms, exchange_permits, groups);
    for (size_t i = 0; i < groups->count; i++)
        timer_start(&self->timers, timer, groups->tables[i]->check_ms, exchange_permits, groups);
    const uint64_t view_ms = timer_is_running(timer) ? groups->view.until_ms : self->now_ms + GROUPS_IDLE_MS;
    timer_start_lazy(&self->timers, timer, view_ms, exchange_permits, groups);
}

void groups_init(struct groups *groups, struct net *net, struct jobs *jobs)
{
    *groups = (struct groups){.net = net, .permits = {.jobs = jobs}};
    timer_start_lazy(&net->self->timers, &groups->permits.timer, 0, exchange_permits, groups);
}
