// key_crafted.c - offers deletions in place of the crafted records that a revocation or grant has voided.
//
// A node that joined late holds only the crafted record of a name. Without a deletion in its place, that node
// would accept any old definition again. A secret gets none: no old value is sealed to such a node, and the
// user's own deletion would reset the secret's selection to all peers.
//
// The audit log keeps void records too, so the offer can be repeated through any peer.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "crdt/table_record.h"
#include "node/cli/client/change_list.h"
#include "node/cli/client/sign_gate.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"

enum {
    SCREEN_COUNT = 20, // jobs for each question
    DELETION_COUNT_MAX =
        1000, // for each command, so that a thief cannot fill the user's share of the audit log
};

struct offer {
    struct change_list list;
    const struct command_line *line;
    const struct authority_log_operator *author;
    size_t deleted_count;
};

static bool was_in_scope(const struct authority_log_operator *author,
                         const struct table_record_fields *fields)
{
    const struct permission_request request = table_record_request(fields);
    const struct authority_log_grant *grant = authority_log_find_grant(author, fields->authority_number);
    return grant && permission_is_in_scope(&grant->scope, &request);
}

// Returns true for a valid deletion like those of add_deletion().
static bool is_replacement(const struct trust *trust, const struct change *change,
                           const struct table_record_fields *fields)
{
    const struct permission_request request = table_record_request(fields);
    return change->entry.role == AUDIT_REMOVAL && fields->incarnation > PERMISSION_COUNTED_INCARNATION_MAX &&
           !table_record_is_crafted(fields->incarnation, change->arrived_ms) &&
           permission_check(&trust->log, &change->entry.envelope.signer, &request) == PERMISSION_GRANTED;
}

// Selects the author's crafted records of jobs, and the deletions that replace them. Reports those of
// secrets.
static bool is_wanted(void *context, const struct change *change)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct offer *offer = context;
    struct table_record_fields fields;
    if (table_record_read(&change->entry.envelope, &arena, &fields))
        return false;
    if (!node_id_equal(&change->entry.envelope.signer, &offer->author->id))
        return is_replacement(&offer->list.session->trust, change, &fields);
    if (!table_record_is_crafted(fields.incarnation, change->arrived_ms) ||
        !was_in_scope(offer->author, &fields))
        return false;
    if (fields.is_secret)
        print_notice(
            "%s has crafted a record of secret %s/%s; change its value with `katydid secret set` and "
            "--node, --where or --all",
            offer->author->name, fields.namespace_name, fields.name);
    return change->entry.role != AUDIT_NOTE;
}

static int by_job_then_newest(const void *left, const void *right)
{
    const struct change *a = *(struct change *const *)left, *b = *(struct change *const *)right;
    const int order = strcmp(a->entry.subject, b->entry.subject);
    return order ? order : ORDER_OF(b->arrived_ms, a->arrived_ms);
}

// Leaves in the list one crafted record of each job that has got no deletion since. Returns false if some may
// be missing.
static bool load_unreplaced(struct offer *offer)
{
    struct change_list *list = &offer->list;
    const struct change *none;
    const char *job = "";
    size_t count = 0;
    bool is_complete = !change_list_refresh(list) && !change_list_get(list, SIZE_MAX, &none);
    for (size_t at = 0; at < list->gaps.size; at += sizeof(struct audit_gap)) {
        const struct audit_gap *gap = (const void *)(list->gaps.data + at);
        is_complete &= !node_id_is_zero(&gap->signer) && !node_id_equal(&gap->signer, &offer->author->id);
    }
    if (list->count)
        qsort(list->items, list->count, sizeof(struct change *), by_job_then_newest);
    for (size_t i = 0; i < list->count; i++) {
        struct change *change = list->items[i];
        if (strcmp(job, change->entry.subject) != 0 && change->is_verified &&
            node_id_equal(&change->entry.envelope.signer, &offer->author->id))
            list->items[count++] = change;
        job = change->entry.subject;
    }
    list->count = count;
    return is_complete;
}

static int add_deletion(struct offer *offer, const char *job)
{
    struct session *session = offer->list.session;
    if (!session->signer.operator_)
        RETURN_IF_ERROR(sign_open(offer->line, &session->client, &session->trust, &session->signer));
    // The highest number that no clock of the fleet takes for crafted. This agent may have joined late too.
    struct removal removal = {.incarnation = stamp_of_wall_ms(clock_wall_ms() - LIMIT_STAMP_AHEAD_MS),
                              .stamp = sign_stamp(&session->signer)};
    if (!name_split_job(job, removal.namespace_name, removal.name))
        return COMMAND_FAILED;
    RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_DEFINE, removal.namespace_name, NULL));
    CLEANUP(buffer_deinit) struct buffer record = {0};
    RETURN_IF_ERROR(sign_removal(&session->signer, &removal, &record, NULL));
    const struct bytes bytes = buffer_view(&record);
    RETURN_IF_ERROR(sign_put(&session->client, &session->trust, &bytes, 1));
    print_notice("removed %s", name_short_job(job));
    offer->deleted_count++;
    return COMMAND_DONE;
}

static int offer_screen(struct offer *offer, struct change *const *changes, size_t count)
{
    print_notice("%s has used up these names. Deleting the jobs keeps their old versions from returning; "
                 "decline if you still need one.",
                 offer->author->name);
    for (size_t i = 0; i < count; i++)
        print_notice("  rm %s (--accept %s)", changes[i]->entry.subject,
                     print_hex(&changes[i]->id, GATE_DIGIT_COUNT_MIN / 2).text);
    const bool takes_all = !command_line_has(offer->line, "accept") && gate_ask("delete these jobs?");
    for (size_t i = 0; i < count; i++)
        if (takes_all || gate_is_accepted(offer->line, &(struct gate_origin){.id = changes[i]->id}))
            RETURN_IF_ERROR(add_deletion(offer, changes[i]->entry.subject));
    return COMMAND_DONE;
}

size_t key_replace_crafted(const struct command_line *line, struct session *session,
                           const struct node_id *key)
{
    struct offer offer = {.list = {.session = session,
                                   .subject = "",
                                   .is_by_arrival = true,
                                   .is_wanted = is_wanted,
                                   .context = &offer},
                          .line = line,
                          .author = authority_log_find_operator(&session->trust.log, key)};
    if (offer.author && !load_unreplaced(&offer))
        print_notice("warning: this node's history may lack records that the key has crafted; check `katydid "
                     "jobs` on the newest nodes, and `katydid rm` any removed job that is back");
    const size_t count = offer.list.count;
    for (size_t at = 0; at < count && offer.deleted_count < DELETION_COUNT_MAX; at += SCREEN_COUNT)
        if (offer_screen(&offer, offer.list.items + at, MIN_OF(count - at, (size_t)SCREEN_COUNT)))
            break;
    if (offer.deleted_count < count)
        print_notice("warning: no deletion replaces the crafted records of %s; each `katydid key revoke` of "
                     "that key offers them again, and takes --accept",
                     print_count(count - offer.deleted_count, "job").text);
    change_list_deinit(&offer.list);
    return offer.deleted_count;
}
