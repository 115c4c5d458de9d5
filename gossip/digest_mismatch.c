#include "gossip/digest_mismatch.h"

#include "gossip/bootstrap_introducers.h"
#include "gossip/failure_detector.h"
#include "gossip/overload.h"
#include "gossip/packet_builder.h"
#include "gossip/state.h"
#include "proto/base/backoff.h"

static const struct backoff REPORT = {MISMATCH_BACKOFF_MS_MIN, MISMATCH_BACKOFF_MS_MAX};

static bool is_different(enum gossip_what what, const struct packet_summary *ours,
                         const struct packet_summary *theirs)
{
    switch (what) {
    case GOSSIP_MEMBERS:
        return !packet_fingerprint_equal(&ours->members, &theirs->members);
    case GOSSIP_TABLE:
        return !packet_fingerprint_equal(&ours->table, &theirs->table);
    // If the peer's authority log is shorter than ours, this does not count as a difference, because the peer
    // starts the sync itself.
    case GOSSIP_AUTHORITY:
        return theirs->authority_number > ours->authority_number ||
               (theirs->authority_number == ours->authority_number &&
                !packet_fingerprint_equal(&ours->authority_head, &theirs->authority_head));
    case GOSSIP_WHAT_COUNT:
        break;
    }
    return false;
}

static void mismatch_equal(struct gossip *gossip, const struct node_id *peer, enum gossip_what what)
{
    struct mismatch *mismatch = &gossip->mismatch;
    mismatch->kinds[what].was_equal = true;
    mismatch->kinds[what].backoff_ms = 0;
    // Remember that this peer has our job table, unless the table has just changed: the peer may have
    // compared the previous version.
    if (what == GOSSIP_TABLE && gossip->now_ms >= mismatch->changed_ms + GOSSIP_ROUND_MS &&
        !gossip_is_shared(gossip))
        mismatch->holder = *peer;
}

static void mismatch_report(struct gossip *gossip, const struct node_id *peer, enum gossip_what what)
{
    struct mismatch *mismatch = &gossip->mismatch;
    bool is_too_early = bootstrap_left_ms(gossip) &&
                        // While the fleet boots, sync only with the nodes that hand out member lists
                        !bootstrap_is_introducer(gossip, members_find(&gossip->members, peer));
    if (gossip->now_ms < mismatch->kinds[what].next_ms || is_too_early)
        return;
    // Do not delay repeated syncs while this node is starting, because each of them brings new records.
    bool is_starting = gossip->now_ms - gossip->started_ms < GOSSIP_STARTING_MS;
    const uint64_t backoff_ms = backoff_next_ms(&REPORT, is_starting ? 0 : mismatch->kinds[what].backoff_ms);
    mismatch->kinds[what].backoff_ms = backoff_ms;
    mismatch->kinds[what].next_ms = gossip->now_ms + backoff_ms + overload_backoff_ms(gossip) / 2;
    mismatch->kinds[what].reported_ms = gossip->now_ms;
    if (what == GOSSIP_MEMBERS) // no sync removes a member that the peer has marked dead without a suspicion
        probe_hurry(&gossip->probe, gossip->now_ms);
    outputs_add(&gossip->outbox,
                &(struct gossip_output){.kind = GOSSIP_DIFFERS, .node = *peer, .what = what});
}

// Returns true if this peer's digest still differs from ours on a second check. Otherwise schedules that
// second check, unless one is pending.
static bool has_lasted(struct gossip *gossip, const struct node_id *peer)
{
    struct mismatch *mismatch = &gossip->mismatch;
    if (!mismatch->has_peer) {
        mismatch->has_peer = true;
        mismatch->peer = *peer;
        mismatch->first_ms = gossip->now_ms;
        mismatch->recheck_ms = gossip->now_ms + MISMATCH_RECHECK_MS;
        return false;
    }
    return node_id_equal(&mismatch->peer, peer) && gossip->now_ms >= mismatch->first_ms + MISMATCH_RECHECK_MS;
}

void mismatch_compare(struct gossip *gossip, const struct node_id *peer, const struct packet_summary *theirs)
{
    struct mismatch *mismatch = &gossip->mismatch;
    struct packet_summary ours = packet_builder_summary(gossip, peer);
    bool any = false, lasted = false;
    if (gossip->home.is_active && !node_id_equal(peer, &gossip->home.id))
        return;
    for (enum gossip_what what = 0; what < GOSSIP_WHAT_COUNT; what++) {
        if (!theirs || !is_different(what, &ours, theirs)) {
            mismatch_equal(gossip, peer, what);
            continue;
        }
        any = true;
        uint64_t reported_ms = mismatch->kinds[what].reported_ms;
        bool is_recent = reported_ms && gossip->now_ms < reported_ms + MISMATCH_RECENT_MS;
        bool at_once = what == GOSSIP_AUTHORITY || !mismatch->kinds[what].was_equal || is_recent;
        lasted = has_lasted(gossip, peer) || lasted;
        if (at_once || lasted)
            mismatch_report(gossip, peer, what);
    }
    if (mismatch->has_peer && node_id_equal(&mismatch->peer, peer) && (!any || lasted))
        mismatch->has_peer = false;
}

void mismatch_compare_digest(struct gossip *gossip, const struct node_id *peer, struct bytes digest)
{
    const struct packet_summary summary = packet_builder_summary(gossip, peer);
    const struct packet_fingerprint ours = packet_summary_digest(&summary);
    if (bytes_equal(digest, bytes_of(ours.b, sizeof ours.b)))
        mismatch_compare(gossip, peer, NULL);
    else if (!gossip->home.is_active)
        (void)has_lasted(gossip, peer);
}

void mismatch_tick(struct gossip *gossip)
{
    struct mismatch *mismatch = &gossip->mismatch;
    if (!mismatch->has_peer || gossip->now_ms < mismatch->recheck_ms)
        return;
    struct members_node *node = members_find(&gossip->members, &mismatch->peer);
    bool is_over = gossip->now_ms >= mismatch->first_ms + 3 * MISMATCH_RECHECK_MS;
    if (!node || !members_is_live(node) || is_over) {
        mismatch->has_peer = false;
        return;
    }
    mismatch->recheck_ms = gossip->now_ms + MISMATCH_RECHECK_MS;
    // Test the path MTU with the next ping, because lost large packets may be the only reason why the peer's
    // data differs from ours.
    node->is_mtu_test = !node->small_mtu_ms;
    detector_check(gossip, node, NULL);
}

uint64_t mismatch_deadline_ms(const struct mismatch *mismatch)
{
    return mismatch->has_peer ? mismatch->recheck_ms : UINT64_MAX;
}

void mismatch_restart(struct mismatch *mismatch)
{
    *mismatch = (struct mismatch){.changed_ms = mismatch->changed_ms};
}
