#include "node/cli/commands/audit/change_list.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/print.h"
#include "proto/base/sorted_array.h"

void change_list_deinit(struct change_list *list)
{
    free(list->items);
    buffer_deinit(&list->gaps);
    arena_deinit(&list->arena);
}

const char *change_signer_name(const struct trust *trust, const struct node_id *signer)
{
    const struct authority_log_operator *found = authority_log_find_operator(&trust->log, signer);
    return found ? found->name : "(root key)";
}

static int compare(const struct audit_key *a, const struct audit_key *b)
{
    return memcmp(a, b, sizeof *a);
}

static int add(struct change_list *list, struct bytes record, struct audit_key *ret_key)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    const struct authority_log *log = &list->session->trust.log;
    struct change *change = arena_alloc(&list->arena, 1, sizeof *change);
    struct audit_entry *entry = &change->entry;
    if (!audit_entry_read(record, &scratch, entry))
        return print_failure("the history has a record that this version cannot read; upgrade katydid");
    const struct bytes raw = entry->envelope.raw;
    (void)!envelope_parse(
        bytes_of(memcpy(arena_alloc(&list->arena, 1, raw.size), raw.data, raw.size), raw.size),
        &entry->envelope);
    const struct public_key *key = authority_log_find_key(log, &entry->envelope.signer);
    *ret_key = entry->key;
    if (!key) {
        print_notice("a change is left out, because the authority log lacks the key that signed it");
        return COMMAND_DONE;
    }
    if (audit_entry_is_signed(entry) && envelope_verify(&entry->envelope, &log->fleet, key, &change->id))
        return print_failure("the agent's history has a forged record; do not trust it");
    size_t at = list->count;
    while (at && compare(&list->items[at - 1]->entry.key, &entry->key) < 0)
        at--;
    if (!at || compare(&list->items[at - 1]->entry.key, &entry->key))
        *SORTED_INSERT(list->items, list->count, list->capacity, at) = change;
    return COMMAND_DONE;
}

// Sets `*ret_last` to the key of the last entry, if there is one.
static int exchange(struct change_list *list, struct control_request request, struct audit_key *ret_last)
{
    struct client *client = &list->session->client;
    list->arena.ceiling = SIZE_MAX;
    request.kind = CONTROL_AUDIT;
    request.job = list->subject;
    client_send(client, &request);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_END, &reply);)
        if (reply.kind == CONTROL_REPLY_RECORD)
            RETURN_IF_ERROR(add(list, reply.is.record, ret_last));
        else if (reply.kind == CONTROL_REPLY_LOG && reply.is.log.data.size == sizeof(struct audit_gap))
            buffer_add(&list->gaps, reply.is.log.data.data, sizeof(struct audit_gap));
    return client_end(client);
}

int change_list_refresh(struct change_list *list)
{
    return exchange(list, (struct control_request){0}, &(struct audit_key){{0}});
}

int change_list_get(struct change_list *list, size_t index, const struct change **ret_change)
{
    if (!compare(&list->cursor, &(struct audit_key){{0}}))
        list->cursor = audit_key_at(UINT64_MAX);
    while (!list->is_complete &&
           (index >= list->count || compare(&list->items[index]->entry.key, &list->cursor) < 0)) {
        const struct audit_key before = list->cursor;
        RETURN_IF_ERROR(exchange(
            list,
            (struct control_request){.records = &(struct bytes){before.b, sizeof before}, .record_count = 1},
            &list->cursor));
        list->is_complete = compare(&list->cursor, &before) >= 0;
    }
    *ret_change = index < list->count ? list->items[index] : NULL;
    return COMMAND_DONE;
}
