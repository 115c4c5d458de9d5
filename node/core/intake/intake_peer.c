#include "node/core/intake/intake.h"

#include "crdt/permission.h"
#include "gossip/gossip.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/intake_outcome.h"
#include "node/core/self/self.h"
#include "node/core/transport/net.h"
#include "node/core/transport/sync.h"
#include "proto/arena.h"
#include "proto/bytes.h"
#include "proto/envelope.h"
#include "proto/ids.h"
#include "proto/message.h"

// 0: it is new here, and what follows from it is still to be done.
static int take(struct intake *intake, const struct node_id *from, struct bytes envelope, bool is_news)
{
    struct intake_note note;
    int outcome = intake_record(intake, envelope, INTAKE_PEER, &note);
    if (outcome == 0 && is_news)
        fleet_spread(intake->fleet, &note.id, envelope, from);
    if (outcome == INTAKE_SIGNER_UNKNOWN)
        sync_wait(intake->net, from, envelope);
    return outcome;
}

static void follow(struct intake *intake)
{
    intake_follow(intake);
    intake_retry(intake);
}

void intake_peer_record(struct intake *intake, const struct node_id *from, struct bytes envelope)
{
    if (take(intake, from, envelope, true) == 0)
        follow(intake);
}

// A stranger shows who it is and who let it in, nothing else. Nobody is let in by an operator whose term has
// ended, whatever date the record bears; who came in time is known to the members it came by.
static bool is_introduction(const struct intake *intake, struct bytes record)
{
    struct envelope envelope;
    if (envelope_parse(record, &envelope))
        return false;
    switch (envelope.kind) {
    case ENVELOPE_AUTHORITY:
    case ENVELOPE_INVITE:
    case ENVELOPE_ADMISSION:
    case ENVELOPE_KEYS:
        return true;
    case ENVELOPE_NODE:
        return !permission_has_ended(&intake->self->authority, &envelope.signer, intake->self->wall_ms);
    default:
        return false;
    }
}

void intake_peer_introduction(struct intake *intake, struct bytes payload)
{
    struct arena arena = {0};
    struct message_list list;
    const struct node_id nobody = {{0}};
    if (!message_list_decode(payload, &arena, &list))
        for (size_t i = 0; i < list.count; i++) {
            if (is_introduction(intake, list.items[i]))
                intake_peer_record(intake, &nobody, list.items[i]);
            else
                intake->self->rejected++;
        }
    arena_deinit(&arena);
}

// What a node that has just started is told at once it alone did not know: a hundred that start together
// would tell each other the whole directory a dozen times.
bool intake_peer_list(struct intake *intake, const struct node_id *from, struct bytes body)
{
    bool is_news = gossip_was_equal(intake->fleet->gossip, GOSSIP_TABLE), has_new = false;
    struct arena arena = {0};
    struct message_list list;
    bool is_well_formed = message_list_decode(body, &arena, &list) == 0;
    size_t before = intake->self->table.records.count;
    for (size_t i = 0; is_well_formed && i < list.count; i++)
        has_new |= take(intake, from, list.items[i], is_news) == 0;
    if (intake->self->table.records.count >= before + SYNC_BULK_COUNT)
        sync_fed(intake->net, from, is_news);
    if (has_new)
        follow(intake);
    arena_deinit(&arena);
    return is_well_formed;
}
