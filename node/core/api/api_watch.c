// api_watch.c - tells those who watch what happens, as it happens, anywhere in the fleet.
//
// Members and jobs change in this node's own tables. Runs do not: so while somebody watches, each other node
// is asked to tell of its own (client/watch.h), under a lease that lapses if this one dies. A node speaks for
// itself alone, and unsigned: nothing is decided by it.
#include "node/core/api/api.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/client/answer.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/self.h"
#include "node/core/transport/links.h"
#include "proto/message.h"
#include "proto/sorted.h"

// The next who watches here, from *at on. 0: there is none.
static uint64_t next_client(const struct api *api, size_t *at)
{
    while (*at < api->answers->count) {
        const struct answer *answer = api->answers->items[(*at)++];
        if (answer->kind == CONTROL_WATCH)
            return answer->client;
    }
    return 0;
}

static void tell_all(struct api *api, struct control_reply reply)
{
    size_t at = 0;
    for (uint64_t client; (client = next_client(api, &at));)
        answer_reply(api->answers, client, &reply);
}

static struct control_reply watch_reply(const struct api *api, uint64_t left_out_count)
{
    return (struct control_reply){.kind = CONTROL_REPLY_WATCH,
                                  .is.watch = {api->self->clock.shown_ms, left_out_count}};
}

// --- members, and what they are asked ---

static void ask_member(struct api *api, const struct node_id *id, uint32_t lease_ms)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    if (node_id_equal(id, &api->self->id) || !fleet_is_counted(api->fleet, id))
        return;
    message_watch_encode(lease_ms, &body);
    (void)links_send(api->net, id, MESSAGE_WATCH, buffer_view(&body));
}

static void ask_members(struct api *api, uint32_t lease_ms)
{
    struct watch *watch = &api->answers->watch;
    for (size_t i = 0; i < watch->member_count; i++)
        ask_member(api, &watch->members[i].id, lease_ms);
    watch->renew_ms = api->self->now_ms + WATCH_RENEW_MS;
}

// Of what is worth a word; not of clock offsets and silences, which change all the time.
static uint64_t print_of(const struct api *api, const struct directory_node *node)
{
    static const uint8_t key[16];
    const struct members_node *member = gossip_find(api->fleet->gossip, &node->id);
    uint64_t facts[] = {fleet_state_of(api->fleet, &node->id),
                        fleet_may_own(api->fleet, &node->id),
                        fleet_trusts_clock(api->fleet, &node->id, 0),
                        node->is_revoked,
                        member ? member->generation : 0,
                        member ? (uint64_t)member->storage << 8 | member->copy.ip_size : 0,
                        0};
    for (const struct label *label = node->labels.items;
         label && label < node->labels.items + node->labels.count; label++)
        facts[COUNT_OF(facts) - 1] +=
            short_hash(key, bytes_of_text(label->key)) * (short_hash(key, bytes_of_text(label->value)) | 1);
    return short_hash(key, bytes_of(facts, sizeof facts));
}

static bool has_changed(struct watch *watch, const struct node_id *id, uint64_t print)
{
    size_t at;
    if (!sorted_find(SORTED(watch->members, watch->member_count, sorted_by_node), id, &at))
        SORTED_INSERT(watch->members, watch->member_count, watch->member_capacity, at)->id = *id;
    else if (watch->members[at].print == print)
        return false;
    watch->members[at].print = print;
    return true;
}

static uint64_t count_changes(const struct api *api)
{
    return gossip_members(api->fleet->gossip)->change_count + api->self->directory.generation;
}

// One that has changed may be a new process, which knows of no lease.
static void look_at_members(struct api *api, bool is_first)
{
    api->answers->watch.member_changes = count_changes(api);
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));) {
        size_t at = 0;
        if (!has_changed(&api->answers->watch, &node->id, print_of(api, node)) || is_first)
            continue;
        for (uint64_t client; (client = next_client(api, &at));)
            api_member_reply(api, client, node);
        ask_member(api, &node->id, WATCH_LEASE_MS);
    }
}

void api_watch(struct api *api, uint64_t client, const struct control_request *request)
{
    struct control_reply first = watch_reply(api, 0);
    (void)answer_new(api->answers, client, request);
    answer_reply(api->answers, client, &first);
    if (api->answers->watch.is_watched)
        return;
    api->answers->watch.is_watched = true;
    look_at_members(api, true);
    ask_members(api, WATCH_LEASE_MS);
}

// --- notes ---

static void hear_run(struct api *api, struct control_run run, const char *teller)
{
    struct watch *watch = &api->answers->watch;
    if (!watch_is_within(watch->heard_count, WATCH_HEARD_PER_S, run.status)) {
        watch->unheard_count++;
        return;
    }
    watch->heard_count++;
    run.node = run.node[0] ? teller : "";
    run.owner = run.owner[0] ? teller : "";
    tell_all(api, (struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = run});
}

// False: it is no note.
static bool hear(struct api *api, struct bytes note, const char *teller)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply told;
    bool is_note = !control_reply_decode(note, &arena, &told) &&
                   (told.kind == CONTROL_REPLY_RUN || told.kind == CONTROL_REPLY_WATCH);
    if (is_note && told.kind == CONTROL_REPLY_RUN)
        hear_run(api, told.is.run, teller);
    else if (is_note)
        api->answers->watch.unheard_count += MIN_OF(told.is.watch.left_out_count, (uint64_t)UINT32_MAX);
    return is_note;
}

void api_watch_told(struct api *api, const struct message_list *notes, const struct node_id *from)
{
    const char *teller = fleet_node_name(api->fleet, from);
    for (size_t i = 0; api->answers->watch.is_watched && i < notes->count; i++) {
        if (!hear(api, notes->items[i], teller)) {
            api->self->rejected++;
            return;
        }
    }
}

bool api_watch_subscribe(struct api *api, const struct node_id *from, struct bytes body)
{
    uint32_t lease_ms;
    if (message_watch_decode(body, &lease_ms))
        return false;
    watch_lease(&api->answers->watch, from, api->self->now_ms + MIN_OF(lease_ms, (uint32_t)WATCH_LEASE_MS));
    return true;
}

bool api_watch_receive(struct api *api, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list notes;
    const bool is_valid = message_list_decode(body, &arena, &notes) == 0;
    if (is_valid)
        api_watch_told(api, &notes, from);
    return is_valid;
}

static void tell_peers(struct api *api, enum message_type type, struct bytes body)
{
    const struct watch *watch = &api->answers->watch;
    for (size_t i = 0; i < watch->peer_count; i++)
        if (!links_is_flooded(api->net, &watch->peers[i].id))
            (void)links_send(api->net, &watch->peers[i].id, type, body);
}

static void pass_notes(struct api *api)
{
    struct watch *watch = &api->answers->watch;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    watch_count_left_out(watch);
    if (!watch->note_count)
        return;
    message_list_encode(watch->notes, watch->note_count, &body);
    tell_peers(api, MESSAGE_WATCH_EVENTS, buffer_view(&body));
    api_watch_told(api, &(struct message_list){watch->notes, watch->note_count}, &api->self->id);
    watch_clear(watch);
}

// Gossip takes some rounds, so what a person does by hand goes ahead of it to where somebody watches.
void api_watch_record(struct api *api, struct bytes record)
{
    struct watch *watch = &api->answers->watch;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    if (!watch->peer_count || watch->record_count++ >= WATCH_RECORDS_PER_S)
        return;
    message_list_encode(&record, 1, &body);
    tell_peers(api, MESSAGE_RECORDS, buffer_view(&body));
}

static void pass_jobs(struct api *api)
{
    struct watch *watch = &api->answers->watch;
    size_t at = 0;
    for (uint64_t client; (client = next_client(api, &at));)
        for (size_t i = 0; i < watch->job_count; i++)
            api_job_changed_reply(api, client, watch->jobs[i]);
    watch->job_count = 0;
}

// --- when ---

static bool has_new_members(const struct api *api)
{
    return api->answers->watch.is_watched && api->answers->watch.member_changes != count_changes(api);
}

static uint64_t passing_ms(const struct api *api)
{
    const struct watch *watch = &api->answers->watch;
    if (watch->note_count || watch->job_count || has_new_members(api))
        return watch->passed_ms + WATCH_PACE_MS;
    return watch->unnoted_count ? watch->passed_ms + WATCH_LEFT_OUT_MS : UINT64_MAX;
}

static uint64_t apology_ms(const struct watch *watch)
{
    return watch->unheard_count ? watch->sorry_ms + WATCH_LEFT_OUT_MS : UINT64_MAX;
}

uint64_t api_watch_deadline_ms(const struct api *api)
{
    return MIN_OF(passing_ms(api), apology_ms(&api->answers->watch));
}

static void forget_those_gone(struct api *api)
{
    struct watch *watch = &api->answers->watch;
    for (size_t i = watch->peer_count; i-- > 0;)
        if (watch->peers[i].until_ms <= api->self->now_ms)
            watch->peers[i] = watch->peers[--watch->peer_count];
    if (watch->is_watched && !next_client(api, &(size_t){0})) {
        ask_members(api, 0);
        watch->is_watched = false;
        watch->member_count = watch->job_count = 0;
        watch->unheard_count = 0;
    }
    if (!watch->is_watched && !watch->peer_count)
        watch_deinit(watch);
}

static void begin_second(struct api *api)
{
    struct watch *watch = &api->answers->watch;
    watch->second_ms = api->self->now_ms;
    watch->noted_count = watch->heard_count = watch->record_count = 0;
    if (watch->is_watched)
        look_at_members(api, false); // what this node thinks of itself is counted nowhere
    if (watch->is_watched && api->self->now_ms >= watch->renew_ms)
        ask_members(api, WATCH_LEASE_MS);
}

void api_watch_tick(struct api *api)
{
    struct watch *watch = &api->answers->watch;
    uint64_t now_ms = api->self->now_ms;
    if (!watch->is_watched && !watch->peer_count)
        return;
    if (now_ms >= watch->second_ms + 1000)
        begin_second(api);
    if (now_ms >= passing_ms(api)) {
        watch->passed_ms = now_ms;
        if (has_new_members(api))
            look_at_members(api, false);
        pass_jobs(api);
        pass_notes(api);
    }
    if (now_ms >= apology_ms(watch)) {
        tell_all(api, watch_reply(api, watch->unheard_count));
        watch->unheard_count = 0;
        watch->sorry_ms = now_ms;
    }
    forget_those_gone(api);
}
