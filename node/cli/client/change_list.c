#include "node/cli/client/change_list.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"
#include "proto/base/text.h"

void change_list_deinit(struct change_list *list)
{
    free(list->items);
    free(list->costs);
    buffer_deinit(&list->gaps);
    arena_deinit(&list->arena);
}

static bool has_id(const struct public_key *key, const struct node_id *id)
{
    const struct node_id own = node_id_of(key);
    return node_id_equal(&own, id);
}

bool change_signer_is_root(const struct authority_log *log, const struct node_id *signer)
{
    for (size_t i = 0; i < log->genesis.root_key_count; i++)
        if (has_id(&log->genesis.root_keys[i], signer))
            return true;
    for (size_t i = 0; i < log->chain_count; i++) {
        const struct authority_entry *entry = &log->chain[i]->entry;
        if (entry->change == AUTHORITY_CHECKPOINT && (has_id(&entry->checkpoint.keys.root, signer) ||
                                                      has_id(&entry->checkpoint.keys.recovery, signer)))
            return true;
    }
    return false;
}

bool change_signer_is_recovery(const struct authority_log *log, const struct node_id *signer)
{
    bool is_recovery = log->genesis.is_ranked && has_id(&log->founding_keys.recovery, signer);
    for (size_t i = 0; !is_recovery && i < log->chain_count; i++)
        is_recovery = log->chain[i]->entry.change == AUTHORITY_CHECKPOINT &&
                      has_id(&log->chain[i]->entry.checkpoint.keys.recovery, signer);
    return is_recovery;
}

bool change_signer_has_prefix(const struct node_id *signer, const char *text)
{
    return strlen(text) >= 4 && text_starts_with(print_hex(signer, sizeof *signer).text, text);
}

struct print_text change_signer_name(const struct trust *trust, const struct node_id *signer)
{
    const struct authority_log_operator *found = authority_log_find_operator(&trust->log, signer);
    if (change_signer_is_root(&trust->log, signer)) // even if it has granted itself a name
        return print_format(change_signer_is_recovery(&trust->log, signer) ? "(recovery key)" : "(root key)");
    return found ? print_format("%s", found->name)
                 : print_format("%.8s (no grant)", print_hex(signer, 4).text);
}

bool change_signer_has_namesake(const struct authority_log *log, const struct node_id *signer)
{
    const struct authority_log_operator *own = authority_log_find_operator(log, signer);
    for (size_t i = 0; own && i < log->operator_count; i++)
        if (&log->operators[i] != own && strcmp(log->operators[i].name, own->name) == 0)
            return true;
    return false;
}

struct place { // in the order of a list
    int64_t arrived_ms;
    struct audit_key key;
};

static struct place place_of(const struct change *change)
{
    return (struct place){change->arrived_ms, change->entry.key};
}

static int compare(struct place a, struct place b)
{
    if (a.arrived_ms != b.arrived_ms)
        return a.arrived_ms < b.arrived_ms ? -1 : 1;
    return memcmp(&a.key, &b.key, sizeof a.key);
}

// Adds a gap for an entry that this version cannot read, and prints its legible text. Unless the list
// `prints_all_opaque`, that is only the start of each signer's newest one.
static void note_opaque(struct change_list *list, const struct change *change)
{
    enum { TEXT_SIZE_MAX = 1000 };
    const struct envelope *envelope = &change->entry.envelope;
    const struct audit_gap gap = {
        envelope->signer, CHANGE_LIST_OPAQUE,
        audit_key_at(change->arrived_ms ? stamp_of_wall_ms(change->arrived_ms) : change->entry.stamp)};
    bool is_newest = true;
    for (size_t at = 0; at < list->gaps.size; at += sizeof gap)
        is_newest &= memcmp(list->gaps.data + at, &gap, offsetof(struct audit_gap, last)) != 0;
    if (is_newest)
        buffer_add(&list->gaps, &gap, sizeof gap);
    else if (!list->prints_all_opaque)
        return;
    AUTO_FREE char *text = base_alloc(envelope->body.size + 1, 1);
    for (size_t at = 0, size = 0;
         at < envelope->body.size && (size < TEXT_SIZE_MAX || list->prints_all_opaque); at++) {
        const bool is_legible = envelope->body.data[at] > ' ' && envelope->body.data[at] <= '~';
        if (is_legible || (size && text[size - 1] != ' '))
            text[size++] = is_legible ? (char)envelope->body.data[at] : ' ';
    }
    const struct authority_log *log = &list->session->trust.log;
    const struct public_key *key = authority_log_find_key(log, &envelope->signer);
    const bool is_verified = key && !envelope_verify(envelope, &log->fleet, key, &(struct record_id){0});
    print_notice(
        "leaving out records of %s that this version cannot read, but an older or newer one may have "
        "run; %s%s contains: %s",
        change_signer_name(&list->session->trust, &envelope->signer).text,
        list->prints_all_opaque ? "one" : "`katydid history --diff` prints all, and the last",
        is_verified ? "" : " (unverified)", text);
}

static int add(struct change_list *list, const struct control_reply *reply, struct place *ret_place)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    const struct authority_log *log = &list->session->trust.log;
    struct change read = {0};
    const bool has_time = reply->kind == CONTROL_REPLY_LOG;
    const struct bytes record = has_time ? reply->is.log.data : reply->is.record;
    const bool is_opaque = !audit_entry_read(record, &scratch, &read.entry);
    if (is_opaque && !audit_entry_read_opaque(record, &read.entry))
        return print_failure("the history has a record that this version cannot read; upgrade katydid");
    if (list->is_by_arrival) // an agent of 1.1.0 sends no time
        read.arrived_ms = has_time ? reply->is.log.at_ms : stamp_wall_ms(read.entry.stamp);
    *ret_place = place_of(&read);
    if (is_opaque)
        note_opaque(list, &read);
    if (is_opaque || (list->is_wanted && !list->is_wanted(list->context, &read)))
        return COMMAND_DONE;
    struct change *change = memcpy(arena_alloc(&list->arena, 1, sizeof read), &read, sizeof read);
    struct audit_entry *entry = &change->entry;
    const struct bytes raw = entry->envelope.raw;
    (void)!envelope_parse(
        bytes_of(memcpy(arena_alloc(&list->arena, 1, raw.size), raw.data, raw.size), raw.size),
        &entry->envelope);
    const struct public_key *key = authority_log_find_key(log, &entry->envelope.signer);
    // A flood of void entries can have pushed the signer's grant out of the log.
    change->is_verified = key && audit_entry_is_signed(entry, &log->fleet, key, &change->id);
    if (key && !change->is_verified && !audit_entry_is_redacted(entry))
        return print_failure("the agent's history has a forged record; do not trust it");
    size_t at = list->count;
    while (at && compare(place_of(list->items[at - 1]), place_of(change)) < 0)
        at--;
    if (!at || compare(place_of(list->items[at - 1]), place_of(change)))
        *SORTED_INSERT(list->items, list->count, list->capacity, at) = change;
    return COMMAND_DONE;
}

// Sets `*ret_last` to the place of the last entry, if there is one.
static int exchange(struct change_list *list, struct control_request request, struct place *ret_last)
{
    struct client *client = &list->session->client;
    list->arena.ceiling = SIZE_MAX;
    request.kind = CONTROL_AUDIT;
    request.job = list->subject;
    client_send(client, &request);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_END, &reply);)
        // A refresh brings gaps, and the table's versions, which have no time of arrival.
        if ((reply.kind == CONTROL_REPLY_RECORD && (request.record_count || !list->is_by_arrival)) ||
            (reply.kind == CONTROL_REPLY_LOG && request.record_count))
            RETURN_IF_ERROR(add(list, &reply, ret_last));
        else if (reply.kind == CONTROL_REPLY_LOG && reply.is.log.data.size == sizeof(struct audit_gap))
            buffer_add(&list->gaps, reply.is.log.data.data, sizeof(struct audit_gap));
    return client_end(client);
}

int change_list_refresh(struct change_list *list)
{
    return exchange(list, (struct control_request){0}, &(struct place){0});
}

int change_list_get(struct change_list *list, size_t index, const struct change **ret_change)
{
    struct place cursor = {list->cursor_ms, list->cursor};
    if (!compare(cursor, (struct place){0}))
        cursor = (struct place){list->is_by_arrival ? LIMIT_WALL_MS_MAX : 0, audit_key_at(UINT64_MAX)};
    while (!list->is_complete &&
           (index >= list->count || compare(place_of(list->items[index]), cursor) < 0)) {
        const struct place before = cursor;
        const struct control_request request = {.records = &(struct bytes){before.key.b, sizeof before.key},
                                                .record_count = 1,
                                                .limit = list->is_search ? (uint32_t)list->count + 1 : 0,
                                                .until_ms = before.arrived_ms};
        RETURN_IF_ERROR(exchange(list, request, &cursor));
        list->is_complete = compare(cursor, before) >= 0;
    }
    list->cursor = cursor.key;
    list->cursor_ms = cursor.arrived_ms;
    *ret_change = index < list->count ? list->items[index] : NULL;
    return COMMAND_DONE;
}
