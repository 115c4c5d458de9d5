#include "node/core/fleet/membership/join_sessions.h"

#include "crdt/avl_tree.h"
#include "crdt/directory_record.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "proto/record/authority_records.h"

#include <stdlib.h>
#include <string.h>

void join_sessions_deinit(struct join_server *join_server)
{
    free(join_server->sessions);
    *join_server = (struct join_server){0};
}

const struct directory_record *
join_sessions_next_record(const struct net *net, const struct directory_record *last, enum envelope_kind kind)
{
    const struct tree *records = &net->self->directory.records;
    do
        last = last ? tree_find_after(records, &last->id) : tree_find_first(records);
    while (last && last->kind != kind);
    return last;
}

void join_sessions_add(struct net *net, const struct join_session *session)
{
    *APPEND(net->joins.sessions, net->joins.count, net->joins.capacity) = *session;
}

struct invite_uses join_sessions_count_uses(const struct net *net, const struct record_id *invite,
                                            const struct public_key *key)
{
    struct invite_uses uses = {0};
    for (const struct directory_record *record = NULL;
         (record = join_sessions_next_record(net, record, ENVELOPE_ADMISSION));) {
        const struct admission *admission = &record->body.admission;
        if (!hash_equal(&admission->invite, &invite->hash))
            continue;
        if (memcmp(&admission->node_key, key, sizeof *key) == 0)
            uses.own = record;
        if (admission->use >= uses.next) {
            uses.next = admission->use + 1;
            uses.last = record;
        }
    }
    const struct directory_record *record = directory_find_record(&net->self->directory, invite);
    if (!record)
        return uses;
    uses.is_spent = uses.next >= record->body.invite.uses;
    if (!uses.is_spent) {
        const struct node_id node = node_id_of(key);
        const struct directory_token_uses all =
            directory_count_token_uses(&net->self->directory, record, &node);
        uses.is_spent = all.count >= record->body.invite.uses;
        if (uses.is_spent)
            uses.last = all.last;
    }
    return uses;
}

const struct directory_record *join_sessions_next_open(const struct net *net,
                                                       const struct directory_record *last)
{
    const struct invite_tokens *tokens = &net->self->directory.tokens;
    while ((last = join_sessions_next_record(net, last, ENVELOPE_INVITE))) {
        const struct invite *invite = &last->body.invite;
        if (invite->expires_ms > net->self->wall_ms && !invite_tokens_is_revoked(tokens, last) &&
            MAX_OF(last->next_use, invite_tokens_count_nodes(tokens, last)) < invite->uses)
            break;
    }
    return last;
}

struct join_session *join_sessions_find(struct net *net, uint64_t link)
{
    return FIND_BY(net->joins.sessions, net->joins.count, link, &link);
}

void join_sessions_remove(struct net *net, uint64_t link)
{
    struct join_session *session = join_sessions_find(net, link);
    if (session)
        *session = net->joins.sessions[--net->joins.count];
}
