// evidence_feed.c - one record or end from the network process: judged, then kept or refused.
#include <string.h>

#include "crdt/scope.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/ledger/row.h"
#include "node/io/runner/trust/evidence.h"
#include "proto/reason.h"

enum { OTHER_RECORD_COUNT_MAX = 16384 };

struct feeding { // of one record
    struct evidence *evidence;
    struct envelope envelope;
    struct arena arena; // of what its body is decoded to
    struct evidence_answer answer;
};

// Returns 0: that is no error of ours.
static int refuse(struct feeding *feeding, const char *why)
{
    feeding->answer.ok = false;
    feeding->answer.reason = reason_make(REASON_RECORD_REFUSED, why);
    return 0;
}

static const struct public_key *find_key(const struct evidence *evidence, const struct node_id *signer)
{
    const struct public_key *key = authority_log_find_key(&evidence->authority, signer);
    const struct directory_node *node = key ? NULL : evidence_node(evidence, signer);
    return key ? key : node ? &node->key : NULL;
}

// --- who may sign, and who this node is --------------------------------------

static int feed_authority(struct feeding *feeding)
{
    struct evidence *evidence = feeding->evidence;
    uint64_t needed;
    int outcome = authority_log_add(&evidence->authority, feeding->envelope.whole, &needed);
    if (outcome == AUTHORITY_LOG_KNOWN)
        return 0;
    if (outcome != 0 && outcome != AUTHORITY_LOG_FORK)
        return refuse(feeding, authority_log_outcome_text(outcome));
    int r = applog_append(&evidence->authority_file, feeding->envelope.whole);
    directory_recheck(&evidence->directory, &evidence->authority);
    directory_recheck(&evidence->others, &evidence->authority);
    return r ? r : floors_recheck(&evidence->floors, &evidence->authority);
}

// A node record of an operator about this node.
static bool is_about_us(struct feeding *feeding)
{
    const struct evidence *evidence = feeding->evidence;
    const struct envelope *envelope = &feeding->envelope;
    const struct public_key *key = authority_log_find_key(&evidence->authority, &envelope->signer);
    struct node_record record;
    return envelope->kind == ENVELOPE_NODE && key &&
           envelope_verify(envelope, &evidence->pin.fleet, key, NULL) == 0 &&
           node_record_decode(envelope->body, &feeding->arena, &record) == 0 &&
           memcmp(&record.node_key, &evidence->pin.node_key, sizeof record.node_key) == 0;
}

// What proves other nodes is shown again with each event of theirs, so it may be forgotten at any time.
static void feed_other(struct evidence *evidence, const struct envelope *envelope, bool is_verified)
{
    if (evidence->others.records.count >= OTHER_RECORD_COUNT_MAX) {
        directory_deinit(&evidence->others);
        directory_init(&evidence->others);
    }
    if (is_verified)
        (void)!directory_restore(&evidence->others, &evidence->authority, envelope->whole);
    else
        (void)!directory_add(&evidence->others, &evidence->authority, envelope->whole);
    struct record_id dropped;
    while (directory_take_dropped(&evidence->others, &dropped)) {
        // nothing of it is on disk
    }
}

static int feed_node(struct feeding *feeding)
{
    struct evidence *evidence = feeding->evidence;
    const struct envelope *envelope = &feeding->envelope;
    const struct directory_record *kept =
        directory_find_record(&evidence->directory, &(struct record_id){feeding->answer.record});
    bool is_kept = kept && bytes_equal(directory_record_bytes(kept), envelope->whole);
    feed_other(evidence, envelope, is_kept);
    if (is_kept || (evidence_self(evidence) && !is_about_us(feeding)))
        return 0; // it says nothing new about us
    int outcome = directory_add(&evidence->directory, &evidence->authority, envelope->whole);
    if (outcome == DIRECTORY_KNOWN || outcome == DIRECTORY_OUTDATED)
        return 0;
    if (outcome != 0)
        return refuse(feeding, directory_outcome_text(outcome));
    return applog_append(&evidence->node_file, envelope->whole);
}

// --- jobs --------------------------------------------------------------------

// False: refused. `key` NULL: its signer is not known.
static bool is_signed_by(struct feeding *feeding, const struct public_key *key)
{
    int outcome = key ? envelope_verify(&feeding->envelope, &feeding->evidence->pin.fleet, key, NULL) : 0;
    if (!key)
        refuse(feeding, permission_text(PERMISSION_UNKNOWN));
    else if (outcome != 0)
        refuse(feeding, envelope_outcome_text(outcome));
    return key && outcome == 0;
}

// By a key of the authority log. False: refused.
static bool verify(struct feeding *feeding)
{
    return is_signed_by(feeding,
                        authority_log_find_key(&feeding->evidence->authority, &feeding->envelope.signer));
}

// The record of the request is the one that is fed. False: refused.
static bool is_permitted(struct feeding *feeding, struct permission_request request)
{
    request.record = &feeding->answer.record;
    enum permission permission =
        permission_judge(&feeding->evidence->authority, &feeding->envelope.signer, &request);
    if (!permission_is_accepted(permission))
        refuse(feeding, permission_text(permission));
    return permission_is_accepted(permission);
}

static int raised(struct feeding *feeding, int outcome)
{
    return outcome == FLOORS_FULL ? refuse(feeding, "the runner keeps no more names or pauses")
                                  : MIN_OF(outcome, 0);
}

// The definition in force is believed by its id: that is the hash of what was signed and checked before.
static int feed_definition(struct feeding *feeding, const struct floors_signed *by)
{
    struct evidence *evidence = feeding->evidence;
    struct definition definition;
    bool known = floors_has_definition(&evidence->floors, &by->id);
    if (!known && !verify(feeding))
        return 0;
    if (definition_decode(feeding->envelope.body, &feeding->arena, &definition) != 0)
        return refuse(feeding, "the definition is malformed");
    const struct permission_request request = {.action = SCOPE_DEFINE,
                                               .namespace_name = definition.namespace_name,
                                               .user = definition.user,
                                               .stamp = definition.stamp,
                                               .authority_number = definition.authority_number};
    if (!known && !is_permitted(feeding, request))
        return 0;
    int outcome = known ? 0 : floors_define(&evidence->floors, &definition, by);
    if (outcome >= 0)
        definition_cache_add(&evidence->definitions, &by->id, &feeding->envelope);
    return raised(feeding, outcome);
}

static int feed_pause(struct feeding *feeding, const struct floors_signed *by)
{
    struct pause pause;
    if (pause_decode(feeding->envelope.body, &feeding->arena, &pause) != 0)
        return refuse(feeding, "the pause is malformed");
    const struct permission_request request = {.action = SCOPE_PAUSE,
                                               .namespace_name = pause.namespace_name,
                                               .stamp = pause.stamp,
                                               .authority_number = pause.authority_number};
    if (!is_permitted(feeding, request))
        return 0;
    return raised(feeding, floors_pause(&feeding->evidence->floors, &pause, by));
}

static int feed_delete(struct feeding *feeding, const struct floors_signed *by)
{
    struct removal removal;
    if (removal_decode(feeding->envelope.body, &feeding->arena, &removal) != 0)
        return refuse(feeding, "the delete is malformed");
    const struct permission_request request = {.action = SCOPE_DEFINE,
                                               .namespace_name = removal.namespace_name,
                                               .stamp = removal.stamp,
                                               .authority_number = removal.authority_number};
    if (!is_permitted(feeding, request))
        return 0;
    return raised(feeding, floors_delete(&feeding->evidence->floors, &removal, by));
}

static bool is_target(const struct evidence *evidence, const struct order *order)
{
    return order->target_count == 0 || node_id_is_among(&evidence->self, order->targets, order->target_count);
}

static int feed_order(struct feeding *feeding, const struct floors_signed *by)
{
    struct shown_order item = {.id = by->id, .signer = by->signer};
    struct order *order = &item.order;
    if (order_decode(feeding->envelope.body, &item.arena, order) != 0) {
        arena_deinit(&item.arena);
        return refuse(feeding, "the order is malformed");
    }
    const struct permission_request request =
        permission_order_request(order->namespace_name, order->user, order->stamp, order->authority_number);
    item.is_for_me = is_target(feeding->evidence, order);
    order->targets = NULL;
    order->target_count = 0;
    if (!order_changes_command(order)) { // thousands may be kept, and nothing of this one lies there
        arena_deinit(&item.arena);
        item.arena = (struct arena){0};
    }
    if (is_permitted(feeding, request) && order->action == ORDER_RUN)
        shown_add_order(&feeding->evidence->shown, &item);
    arena_deinit(&item.arena);
    return 0;
}

// Whether its signer may trigger anything is judged when something starts because of it.
static int feed_event(struct feeding *feeding, const struct floors_signed *by)
{
    struct evidence *evidence = feeding->evidence;
    bool is_of_operator = authority_log_find_operator(&evidence->authority, &by->signer) != NULL;
    bool is_of_node = !is_of_operator && evidence_node(evidence, &by->signer);
    struct shown_event item = {.id = by->id, .signer = by->signer, .is_of_node = is_of_node};
    if (!is_signed_by(feeding, is_of_operator || is_of_node ? find_key(evidence, &by->signer) : NULL))
        return 0;
    if (event_record_decode(feeding->envelope.body, &feeding->arena, &item.event) != 0)
        return refuse(feeding, "the event is malformed");
    shown_add_event(&evidence->shown, &item);
    return 0;
}

// 0 or -errno.
static int feed(struct feeding *feeding)
{
    const struct envelope *envelope = &feeding->envelope;
    const struct public_key *key = find_key(feeding->evidence, &envelope->signer);
    if (key)
        feeding->answer.record = envelope_id(envelope, &feeding->evidence->pin.fleet, key).hash;
    const struct floors_signed by = {feeding->answer.record, envelope->signer};
    switch (envelope->kind) {
    case ENVELOPE_AUTHORITY:
        return feed_authority(feeding);
    case ENVELOPE_INVITE:
    case ENVELOPE_ADMISSION:
    case ENVELOPE_KEYS:
    case ENVELOPE_NODE:
        return feed_node(feeding);
    case ENVELOPE_DEFINITION:
        return feed_definition(feeding, &by);
    case ENVELOPE_PAUSE:
        return verify(feeding) ? feed_pause(feeding, &by) : 0;
    case ENVELOPE_DELETE:
        return verify(feeding) ? feed_delete(feeding, &by) : 0;
    case ENVELOPE_ORDER:
        return verify(feeding) ? feed_order(feeding, &by) : 0;
    case ENVELOPE_EVENT:
        return feed_event(feeding, &by);
    case ENVELOPE_GENESIS:
    case ENVELOPE_GRANT:
    case ENVELOPE_RESULT:
        return 0; // part of the feed, but nothing in this build starts because of it
    default:
        feeding->answer.record = (struct hash){0}; // it has no id here
        return refuse(feeding, "records of its kind are not for the runner");
    }
}

int evidence_feed(struct evidence *evidence, struct bytes bytes, struct evidence_answer *ret_answer)
{
    struct feeding feeding = {.evidence = evidence, .answer.ok = true};
    int malformed = envelope_parse(bytes, &feeding.envelope);
    int r = malformed ? refuse(&feeding, envelope_outcome_text(malformed)) : feed(&feeding);
    if (r != 0) {
        feeding.answer.ok = false;
        feeding.answer.reason = reason_make(REASON_RECORD_NOT_WRITTEN, strerror(-r));
    }
    arena_deinit(&feeding.arena);
    *ret_answer = feeding.answer;
    return r;
}

// --- ends of other jobs ------------------------------------------------------

// Of a result or a verdict.
static struct shown_end end_of(const struct event_row *row)
{
    const struct ledger_occurrence *occurrence = row_occurrence(row);
    struct shown_end end = {.signer = row->signer,
                            .end = {.occurrence = occurrence_id_of(occurrence),
                                    .due_ms = occurrence->due_ms,
                                    .cause = occurrence->cause,
                                    .status = row_status(row),
                                    .ended_ms = row_written_ms(row)}};
    memcpy(end.job, occurrence->job, sizeof end.job);
    if (row->kind == EVENT_ROW_RESULT)
        end.run = row->is.result.run;
    return end;
}

// Returns why not. A part of a rollout looks like a run of a job on each node; those the core leaves out.
static const char *read_end(const struct envelope *envelope, size_t index, struct shown_end *ret_end)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct row_list list;
    struct event_row row = {.signer = envelope->signer};
    const char *why_not = "the end is malformed";
    if (row_list_decode(envelope, &arena, &list) == 0 && index < list.count) {
        row_list_get(&list, index, &row);
        why_not = parts_place_of(&row_occurrence(&row)->target).number ? "it is the end of one part" : NULL;
    }
    if (!why_not)
        *ret_end = end_of(&row);
    return why_not;
}

// It counts if a node of the fleet signed it, and still is one. Returns why not.
static const char *judge(const struct evidence *evidence, const struct frame *frame,
                         struct shown_end *ret_end)
{
    struct envelope envelope;
    int malformed = envelope_parse(frame->data, &envelope);
    if (malformed)
        return envelope_outcome_text(malformed);
    if (envelope.kind != ENVELOPE_RESULT && envelope.kind != ENVELOPE_VERDICT)
        return "it is no end of anything";
    const struct directory_node *node = evidence_find_node(evidence, &envelope.signer);
    if (!node)
        return "no node that is known here signed it";
    int outcome = envelope_verify(&envelope, &evidence->pin.fleet, &node->key, NULL);
    if (outcome)
        return envelope_outcome_text(outcome);
    return read_end(&envelope, frame->index, ret_end);
}

void evidence_show(struct evidence *evidence, const struct frame *frame, struct evidence_answer *ret_answer)
{
    struct shown_end end;
    const char *why_not = judge(evidence, frame, &end);
    *ret_answer = (struct evidence_answer){.record = frame->cause, .ok = !why_not};
    if (why_not)
        ret_answer->reason = reason_make(REASON_RECORD_REFUSED, why_not);
    else
        shown_add_end(&evidence->shown, &frame->cause, frame->place, &end);
}
