#include "node/core/intake/intake.h"

#include "crdt/authority_log.h"
#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "crdt/permission.h"
#include "crdt/stamp.h"
#include "crdt/table.h"
#include "crdt/table_job.h"
#include "crdt/table_record.h"
#include "gossip/gossip.h"
#include "node/core/cause/emissions.h"
#include "node/core/effect.h"
#include "node/core/intake/jobs_follow.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/self/outbox.h"
#include "node/core/self/runner_feed.h"
#include "node/core/self/self.h"
#include "node/core/transport/net.h"
#include "node/core/transport/sync.h"
#include "node/core/trigger/orders.h"
#include "proto/arena.h"
#include "proto/envelope.h"
#include "proto/message.h"

// What proves other nodes it is shown with what they said (runner_feed_node), and has no use for before.
static bool concerns_runner(uint8_t kind)
{
    return kind == ENVELOPE_AUTHORITY || kind == ENVELOPE_NODE || kind == ENVELOPE_DEFINITION ||
           kind == ENVELOPE_PAUSE || kind == ENVELOPE_DELETE || kind == ENVELOPE_ORDER;
}

// The first definition of a name replaces none that somebody who broke in here could make the runner start.
// So only whoever claims a due time shows it: a fleet may be given thousands at once.
static bool may_be_asked_for(const struct intake *intake, const struct envelope *envelope,
                             const struct record_id *id)
{
    const struct table_record *record =
        envelope->kind == ENVELOPE_DEFINITION ? table_find_record(&intake->self->table, id) : NULL;
    return record && record->life == 1 && record->version == 1;
}

// What peers sent of these kinds is at theirs too. What a person handed over is in force from now on, so it
// is kept even where the disk is found full only now: it takes the ballast's room. What comes after that is
// refused before it is in force (api/api_put.c).
static uint64_t write(struct intake *intake, const struct envelope *envelope, enum intake_origin origin,
                      const struct intake_note *note)
{
    bool may_lack =
        origin != INTAKE_PERSON && (envelope->kind == ENVELOPE_DEFINITION ||
                                    envelope->kind == ENVELOPE_ORDER || envelope->kind == ENVELOPE_EVENT);
    bool is_of_newcomer =
        origin == INTAKE_PEER && (envelope->kind == ENVELOPE_ADMISSION || envelope->kind == ENVELOPE_KEYS);
    const struct effect_write write = {.kind = EFFECT_WRITE_RECORD,
                                       .class = may_lack ? EFFECT_WRITE_MAY : EFFECT_WRITE_MUST,
                                       .can_wait = is_of_newcomer && fleet_is_starting(intake->fleet),
                                       .record = note->id.hash,
                                       .stamp = note->stamp,
                                       .record_kind = envelope->kind,
                                       .signer = envelope->signer,
                                       .envelope = envelope->whole};
    return outbox_write(&intake->self->outbox, &write);
}

static int refuse(struct intake_note *note, const char *text)
{
    note->text = text;
    return INTAKE_REFUSED;
}

// The record id of an envelope that was just accepted: its signer is known.
static struct record_id intake_id(const struct intake *intake, const struct envelope *envelope)
{
    const struct public_key *key = authority_log_find_key(&intake->self->authority, &envelope->signer);
    const struct directory_node *node =
        key ? NULL : directory_find(&intake->self->directory, &envelope->signer);
    assert(key || node);
    return envelope_id(envelope, &intake->self->fleet, key ? key : &node->key);
}

static int take_authority(struct intake *intake, const struct envelope *envelope, struct intake_note *note)
{
    uint64_t needed;
    int outcome = authority_log_add(&intake->self->authority, envelope->whole, &needed);
    if (outcome == AUTHORITY_LOG_KNOWN)
        return INTAKE_KNOWN;
    if (outcome == AUTHORITY_LOG_GAP)
        return INTAKE_SIGNER_UNKNOWN;
    if (outcome && outcome != AUTHORITY_LOG_FORK)
        return refuse(note, authority_log_outcome_text(outcome));
    if (outcome == AUTHORITY_LOG_FORK)
        outbox_notice(&intake->self->outbox, EFFECT_ERROR,
                      "the authority log has parted: the root key signed two entries with one number");
    note->id = intake_id(intake, envelope);
    directory_recheck(&intake->self->directory, &intake->self->authority);
    table_recheck(&intake->self->table, &intake->self->authority);
    emissions_recheck(intake->causes);
    takeover_recheck(intake->takeovers);
    fleet_dirty(intake->fleet); // scopes may reach other nodes now
    return 0;
}

// Before the record itself is written: who loses power in between hears of it again.
static void follow_purge(struct intake *intake, const struct record_id *id)
{
    const struct directory_record *record = directory_find_record(&intake->self->directory, id);
    if (!record || record->kind != ENVELOPE_NODE)
        return;
    // It may as well be the labels that bring an earlier purge into its signer's scope.
    const struct directory_node *node = directory_find(&intake->self->directory, &record->subject);
    if (!node || !node->is_purged)
        return;
    const struct effect_write write = {
        .kind = EFFECT_WRITE_PURGE, .class = EFFECT_WRITE_MUST, .signer = record->subject};
    outbox_write(&intake->self->outbox, &write);
}

static int take_directory(struct intake *intake, const struct envelope *envelope, enum intake_origin origin,
                          struct intake_note *note)
{
    int outcome = origin == INTAKE_DISK
                      ? directory_restore(&intake->self->directory, &intake->self->authority, envelope->whole)
                      : directory_add(&intake->self->directory, &intake->self->authority, envelope->whole);
    note->text = outcome ? directory_outcome_text(outcome) : "";
    switch (outcome) {
    case 0:
        note->id = intake_id(intake, envelope);
        if (origin != INTAKE_DISK)
            follow_purge(intake, &note->id);
        return 0;
    case DIRECTORY_KNOWN:
    case DIRECTORY_OUTDATED:
        return INTAKE_KNOWN;
    case DIRECTORY_SIGNER_UNKNOWN:
    case DIRECTORY_LOG_BEHIND:
    case DIRECTORY_NODE_UNKNOWN:
    case DIRECTORY_INVITE_UNKNOWN:
    case DIRECTORY_ADMISSION_UNKNOWN:
        return INTAKE_SIGNER_UNKNOWN;
    default:
        return INTAKE_REFUSED;
    }
}

static int take_table(struct intake *intake, const struct envelope *envelope, enum intake_origin origin,
                      struct intake_note *note)
{
    int outcome;
    if (origin == INTAKE_DISK)
        outcome = table_restore(&intake->self->table, &intake->self->authority, envelope->whole);
    else if (origin == INTAKE_PERSON)
        outcome = table_submit(&intake->self->table, &intake->self->authority, envelope->whole,
                               intake->self->wall_ms, &note->id);
    else
        outcome = table_add(&intake->self->table, &intake->self->authority, envelope->whole, &note->id);
    if (outcome == 0 || outcome == TABLE_SUPERSEDED) {
        if (origin == INTAKE_DISK)
            note->id = intake_id(intake, envelope);
        const struct table_record *record = table_find_record(&intake->self->table, &note->id);
        if (record)
            stamp_seen(&intake->self->stamps, note->stamp = record->stamp);
        return 0;
    }
    if (outcome == TABLE_KNOWN)
        return INTAKE_KNOWN;
    note->text = table_outcome_text(outcome);
    return outcome == TABLE_SIGNER_UNKNOWN || outcome == TABLE_LOG_BEHIND ? INTAKE_SIGNER_UNKNOWN
                                                                          : INTAKE_REFUSED;
}

static int take(struct intake *intake, const struct envelope *envelope, enum intake_origin origin,
                struct intake_note *note)
{
    // Whatever date it bears. Peers may bring what was made in time and was long on its way.
    if (origin == INTAKE_PERSON &&
        permission_has_ended(&intake->self->authority, &envelope->signer, intake->self->wall_ms))
        return refuse(note, permission_text(PERMISSION_ENDED));
    switch (envelope->kind) {
    case ENVELOPE_GENESIS:
        if (origin != INTAKE_DISK)
            return INTAKE_KNOWN; // everybody pinned it by joining
        if (authority_log_init(&intake->self->authority, envelope->whole, &intake->self->fleet))
            return refuse(note, "it is the genesis of another fleet");
        return 0;
    case ENVELOPE_AUTHORITY:
        return take_authority(intake, envelope, note);
    case ENVELOPE_INVITE:
    case ENVELOPE_ADMISSION:
    case ENVELOPE_KEYS:
    case ENVELOPE_NODE:
        return take_directory(intake, envelope, origin, note);
    case ENVELOPE_DEFINITION:
    case ENVELOPE_PAUSE:
    case ENVELOPE_DELETE:
    case ENVELOPE_ORDER:
        return take_table(intake, envelope, origin, note);
    case ENVELOPE_EVENT:
        return emissions_take(intake->causes, envelope->whole, origin, note);
    default:
        return refuse(note, "records of its kind are not taken here");
    }
}

int intake_record(struct intake *intake, struct bytes bytes, enum intake_origin origin,
                  struct intake_note *ret_note)
{
    struct envelope envelope;
    *ret_note = (struct intake_note){.text = ""};
    int malformed = envelope_parse(bytes, &envelope);
    int outcome = malformed ? refuse(ret_note, envelope_outcome_text(malformed))
                            : take(intake, &envelope, origin, ret_note);
    if (outcome == INTAKE_REFUSED)
        intake->self->rejected++;
    if (outcome || origin == INTAKE_DISK)
        return outcome;
    ret_note->ticket = write(intake, &envelope, origin, ret_note);
    if (concerns_runner(envelope.kind) && !may_be_asked_for(intake, &envelope, &ret_note->id))
        runner_feed_bytes(intake->self, bytes);
    if (envelope.kind == ENVELOPE_AUTHORITY)
        runner_feed_stops(intake->self); // a revocation may have voided what stood above them
    return 0;
}

static void drop(struct intake *intake, const struct hash *id, uint64_t stamp)
{
    const struct effect_write write = {
        .kind = EFFECT_WRITE_RECORD_DROP, .class = EFFECT_WRITE_MUST, .record = *id, .stamp = stamp};
    outbox_write(&intake->self->outbox, &write);
}

void intake_follow(struct intake *intake)
{
    struct table_job *job;
    while ((job = table_take_changed_job(&intake->self->table)))
        jobs_follow(intake, job);
    const struct table_order *order;
    while ((order = table_take_changed_order(&intake->self->table)))
        orders_follow(intake->schedule, order);
    for (struct reconcile_item dropped; table_take_dropped(&intake->self->table, &dropped);)
        drop(intake, &dropped.id, dropped.stamp);
    for (struct record_id dropped; directory_take_dropped(&intake->self->directory, &dropped);)
        drop(intake, &dropped.hash, 0);
}

static int retry(struct intake *intake, const struct sync_waiting *waiting)
{
    struct bytes bytes = buffer_view(&waiting->envelope);
    struct intake_note note;
    struct gossip_record record = {
        .from = waiting->from, .is_repair = waiting->is_listed, .vouched_ms = GOSSIP_NOT_VOUCHED};
    if (sync_is_about_members(bytes))
        return fleet_take_record(intake->fleet, bytes, &record) ? INTAKE_KNOWN : INTAKE_SIGNER_UNKNOWN;
    int outcome = intake_record(intake, bytes, INTAKE_PEER, &note);
    if (outcome == 0 && intake->self->is_loaded)
        fleet_spread(intake->fleet, &note.id, bytes, &waiting->from);
    return outcome;
}

// Repeats while that helps.
void intake_retry(struct intake *intake)
{
    struct sync *sync = &intake->net->sync;
    if (sync->is_retrying)
        return;
    sync->is_retrying = true;
    bool helped = sync->waiting_count > 0;
    while (helped) {
        helped = false;
        for (size_t i = 0; i < sync->waiting_count;) {
            int outcome = retry(intake, &sync->waiting[i]);
            helped |= outcome == 0;
            if (outcome == INTAKE_SIGNER_UNKNOWN)
                i++;
            else
                sync_drop_waiting(sync, i);
        }
    }
    sync->is_retrying = false;
    intake_follow(intake);
}

// --- from peers ---

// 0: it is new here, and what follows from it is still to be done.
static int take_of_peer(struct intake *intake, const struct node_id *from, struct bytes envelope,
                        bool is_news)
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
    if (take_of_peer(intake, from, envelope, true) == 0)
        follow(intake);
}

// A stranger shows who it is and who let it in, nothing else. Nobody is let in by an operator whose term has
// ended, whatever date the record bears; who came in time is known to the members it came by.
static bool is_introduction(const struct intake *intake, struct bytes record)
{
    struct envelope envelope;
    if (envelope_parse(record, &envelope))
        return false;
    if (envelope.kind == ENVELOPE_NODE)
        return !permission_has_ended(&intake->self->authority, &envelope.signer, intake->self->wall_ms);
    return envelope.kind == ENVELOPE_AUTHORITY || envelope.kind == ENVELOPE_INVITE ||
           envelope.kind == ENVELOPE_ADMISSION || envelope.kind == ENVELOPE_KEYS;
}

void intake_peer_introduction(struct intake *intake, struct bytes payload)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    const struct node_id nobody = {{0}};
    if (!message_list_decode(payload, &arena, &list))
        for (size_t i = 0; i < list.count; i++) {
            if (is_introduction(intake, list.items[i]))
                intake_peer_record(intake, &nobody, list.items[i]);
            else
                intake->self->rejected++;
        }
}

// What a node that has just started is told at once it alone did not know: a hundred that start together
// would tell each other the whole directory a dozen times.
bool intake_peer_list(struct intake *intake, const struct node_id *from, struct bytes body)
{
    bool is_news = gossip_was_equal(intake->fleet->gossip, GOSSIP_TABLE), has_new = false;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    bool is_well_formed = message_list_decode(body, &arena, &list) == 0;
    size_t before = intake->self->table.records.count;
    for (size_t i = 0; is_well_formed && i < list.count; i++)
        has_new |= take_of_peer(intake, from, list.items[i], is_news) == 0;
    if (intake->self->table.records.count >= before + SYNC_BULK_COUNT)
        sync_fed(intake->net, from, is_news);
    if (has_new)
        follow(intake);
    return is_well_formed;
}
