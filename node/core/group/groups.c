#include "node/core/group/groups.h"

#include "crdt/directory_node.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/rendezvous.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/self.h"
#include "node/core/transport/net.h"
#include "proto/definition.h"
#include "proto/sorted.h"

#include <stdlib.h>
#include <string.h>

void groups_init(struct groups *groups, struct net *net, struct jobs *jobs)
{
    *groups = (struct groups){.net = net, .permits = {.jobs = jobs}};
}

static void close_book(struct groups *groups, size_t at)
{
    book_deinit(groups->books[at]);
    free(groups->books[at]);
    SORTED_REMOVE(groups->books, groups->count, at);
}

void groups_forget(struct groups *groups)
{
    while (groups->count)
        close_book(groups, groups->count - 1);
}

void groups_deinit(struct groups *groups)
{
    groups_forget(groups);
    permits_deinit(&groups->permits);
    free(groups->books);
    free(groups->view.members);
    free(groups->view.owners);
    *groups = (struct groups){0};
}

// --- who is there ---

static bool is_self(const struct groups *groups, const struct node_id *id)
{
    return node_id_equal(id, &groups->net->self->id);
}

static void add_to_view(const struct groups *groups, const struct directory_node *node,
                        struct groups_view *view)
{
    const struct fleet *fleet = groups->net->fleet;
    bool is_counted = fleet_is_counted(fleet, &node->id);
    if (!is_counted && fleet_is_gone(fleet, &node->id))
        return;
    *APPEND(view->members, view->member_count, view->member_capacity) = node->id;
    if (!is_counted)
        return;
    struct rendezvous_node *owner = APPEND(view->owners, view->owner_count, view->owner_capacity);
    *owner = (struct rendezvous_node){.id = node->id, .weight = node->weight};
    memcpy(owner->salt, node->salt, sizeof owner->salt);
}

static const struct node_id *find_first(const struct groups_view *view, const char *group)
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

static bool is_first(const struct groups *groups, const char *group, const struct node_id *id)
{
    const struct node_id *first = find_first(&groups->view, group);
    return first && node_id_equal(first, id);
}

static bool is_same_array(const void *a, size_t a_count, const void *b, size_t b_count, size_t size)
{
    return a_count == b_count && (!a_count || memcmp(a, b, a_count * size) == 0);
}

// A book is closed in the moment in which another is first: before that one is answered.
static void view_changed(struct groups *groups)
{
    for (size_t i = groups->count; i-- > 0;) {
        struct book *book = groups->books[i];
        if (!is_first(groups, book->group, &groups->net->self->id)) {
            close_book(groups, i);
            continue;
        }
        book_set_members(book, groups->view.members, groups->view.member_count);
        groups->look_ms = book->look_ms = 0;
    }
    for (size_t i = 0; i < groups->permits.count; i++) {
        struct permits_group *group = groups->permits.groups[i];
        if (!is_first(groups, group->name, &group->owner))
            groups->permits.tell_ms = group->tell_ms = 0;
    }
}

static void follow_view(struct groups *groups)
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
    if (!is_same_array(old.members, old.member_count, view.members, view.member_count, sizeof *old.members) ||
        !is_same_array(old.owners, old.owner_count, view.owners, view.owner_count, sizeof *old.owners))
        view_changed(groups);
    free(old.members);
    free(old.owners);
}

const struct node_id *groups_find_owner(struct groups *groups, const char *group)
{
    follow_view(groups);
    return find_first(&groups->view, group);
}

// --- what is said ---

static void send_list(struct groups *groups, const struct node_id *to, enum message_type type,
                      const struct permit_list *list)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    permit_list_encode(list, &body);
    (void)links_send(groups->net, to, type, buffer_view(&body)); // what is lost is said again
}

static int compare_book(const void *element, const void *group)
{
    struct book *const *book = element;
    return strcmp((*book)->group, group);
}

// Does something wait whose job is in this group, as the table here has it?
static bool is_wanted(const struct groups *groups, const struct permit_list *list)
{
    const struct jobs *jobs = groups->permits.jobs;
    char name[NAME_JOB_ROOM];
    for (size_t i = 0; i < list->count; i++) {
        const struct job *job = list->items[i].is_held ? NULL : jobs_find(jobs, list->items[i].job);
        const struct definition *definition = job && job->row ? jobs_definition(jobs, job) : NULL;
        if (!definition || !definition->group.limit)
            continue;
        name_join_job(definition->namespace_name, definition->group.name, name);
        if (strcmp(name, list->group) == 0)
            return true;
    }
    return false;
}

// Opens one where it is this node's to open.
static struct book *find_book(struct groups *groups, const struct permit_list *list)
{
    struct self *self = groups->net->self;
    size_t at;
    if (sorted_find(SORTED(groups->books, groups->count, compare_book), list->group, &at))
        return groups->books[at];
    if (!is_first(groups, list->group, &self->id) || !is_wanted(groups, list))
        return NULL;
    struct book *book = base_alloc(1, sizeof *book);
    memcpy(book->group, list->group, sizeof book->group);
    book->question = random_u64(&self->random);
    book->used_ms = self->now_ms;
    book_set_members(book, groups->view.members, groups->view.member_count);
    *SORTED_INSERT(groups->books, groups->count, groups->capacity, at) = book;
    return book;
}

// A machine has room for a few dozen links of its own, and a fleet may have thousands to be asked.
static void hang_up(struct groups *groups, struct book_page *page)
{
    struct link *link = links_find_node(groups->net, &page->node);
    page->is_called = false;
    if (link && !link->is_accepted && !page->count && groups->net->links.count > GROUPS_LINK_COUNT)
        links_give_up(groups->net, link);
}

static void hear_member(struct groups *groups, const struct node_id *from, const struct permit_list *list)
{
    struct book *book = find_book(groups, list);
    struct book_page *page = book ? book_find(book, from) : NULL;
    if (!page)
        return;
    book_hear(page, list, groups->net->self->now_ms);
    groups->look_ms = book->look_ms = 0;
    if (page->is_called && !page->question)
        hang_up(groups, page);
}

static void tell_owner(struct groups *groups, const struct node_id *owner, const char *group,
                       uint64_t question)
{
    CLEANUP(permit_list_deinit) struct permit_list list = permits_list(&groups->permits, group, question);
    if (is_self(groups, owner))
        hear_member(groups, owner, &list);
    else
        send_list(groups, owner, MESSAGE_PERMITS, &list);
}

static void hear_owner(struct groups *groups, const struct node_id *from, const struct permit_list *list)
{
    if (!is_first(groups, list->group, from))
        return;
    permits_hear(&groups->permits, list);
    if (list->question)
        tell_owner(groups, from, list->group, list->question);
}

// Until this node is ready it does not know what runs here, and says nothing.
bool groups_received(struct groups *groups, const struct node_id *from, enum message_type type,
                     struct bytes body)
{
    struct permit_list list;
    if (permit_list_decode(body, &list))
        return false;
    if (groups->net->self->is_ready) {
        follow_view(groups);
        (type == MESSAGE_PERMITS ? hear_member : hear_owner)(groups, from, &list);
    }
    permit_list_deinit(&list);
    return true;
}

// --- what is due ---

static void tell_member(struct groups *groups, const struct book *book, struct book_page *page)
{
    CLEANUP(permit_list_deinit) struct permit_list list = book_tell(book, page);
    page->has_news = false;
    if (is_self(groups, &page->node)) {
        hear_owner(groups, &page->node, &list);
    } else {
        page->is_called |= page->question && !links_find_node(groups->net, &page->node);
        if (page->question && page->tries >= LINKS_DETOUR_TRIES) // the wire may be missing
            links_try_detour(groups->net, &page->node);
        send_list(groups, &page->node, MESSAGE_PERMITTED, &list);
    }
}

// This node is told last: its answer changes the book at once.
static void keep_book(struct groups *groups, struct book *book)
{
    struct book_page *own = book_find(book, &groups->net->self->id);
    uint64_t next_ms = book_decide(book, GROUPS_OPEN_MAX, groups->net->self->now_ms);
    book->look_ms = MIN_OF(next_ms, book->used_ms + GROUPS_IDLE_MS);
    for (size_t i = 0; i < book->count; i++)
        if (book->pages[i].has_news && &book->pages[i] != own)
            tell_member(groups, book, &book->pages[i]);
    if (own->has_news)
        tell_member(groups, book, own);
}

static void keep_books(struct groups *groups, uint64_t now_ms)
{
    groups->look_ms = UINT64_MAX;
    for (size_t i = groups->count; i-- > 0;) {
        struct book *book = groups->books[i];
        if (book->look_ms <= now_ms)
            keep_book(groups, book);
        if (book->used_ms + GROUPS_IDLE_MS <= now_ms)
            close_book(groups, i);
        else
            groups->look_ms = MIN_OF(groups->look_ms, book->look_ms);
    }
}

static void tell_owners(struct groups *groups, uint64_t now_ms)
{
    struct permits *permits = &groups->permits;
    permits->tell_ms = UINT64_MAX;
    for (size_t i = permits->count; i-- > 0;) {
        struct permits_group *group = permits->groups[i];
        if (group->tell_ms > now_ms) {
            permits->tell_ms = MIN_OF(permits->tell_ms, group->tell_ms);
            continue;
        }
        const struct node_id *first = find_first(&groups->view, group->name);
        const struct node_id owner = first ? *first : groups->net->self->id; // which has no book then
        if (!node_id_equal(&owner, &group->owner))
            group->unheard_ms = 0;
        group->owner = owner;
        if (permits_is_unheard(group, now_ms) && !is_self(groups, &owner)) // the wire may be missing
            links_try_detour(groups->net, &owner);
        tell_owner(groups, &owner, group->name, 0);
    }
}

void groups_tick(struct groups *groups)
{
    uint64_t now_ms = groups->net->self->now_ms;
    if (!groups->count && !groups->permits.count)
        return;
    follow_view(groups);
    permits_sweep(&groups->permits);
    if (groups->permits.tell_ms <= now_ms)
        tell_owners(groups, now_ms);
    if (groups->look_ms <= now_ms)
        keep_books(groups, now_ms);
}

uint64_t groups_deadline_ms(const struct groups *groups)
{
    uint64_t tell_ms = groups->permits.count ? groups->permits.tell_ms : UINT64_MAX;
    uint64_t look_ms = groups->count ? groups->look_ms : UINT64_MAX;
    uint64_t at_ms = groups->permits.jobs->queue.left ? 0 : MIN_OF(tell_ms, look_ms);
    return MAX_OF(at_ms, groups->net->self->now_ms);
}
