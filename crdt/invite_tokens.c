#include "crdt/invite_tokens.h"

#include <stdlib.h>
#include <string.h>

struct token_key { // what siblings have in common
    struct public_key token;
    struct node_id signer; // zero for a revocation that holds against all signers
    uint32_t uses;
};
static_assert(sizeof(struct token_key) == sizeof(struct public_key) + NODE_ID_SIZE + 4, "compared as bytes");

struct token_entry {
    struct tree_node link; // must be the first member
    struct token_key key;
    uint32_t node_count;
};

static int compare_entry(const struct tree_node *link, const void *key)
{
    return memcmp(&((const struct token_entry *)(const void *)link)->key, key, sizeof(struct token_key));
}

void invite_tokens_init(struct invite_tokens *tokens)
{
    tree_init(&tokens->entries, compare_entry);
}

void invite_tokens_deinit(struct invite_tokens *tokens)
{
    while (tokens->entries.count)
        free(tree_pop_any(&tokens->entries));
}

static struct token_key key_of(const struct directory_record *invite)
{
    return (struct token_key){invite->body.invite.token_key, invite->signer, invite->body.invite.uses};
}

static struct token_entry *get_entry(struct invite_tokens *tokens, struct token_key key)
{
    struct token_entry *entry = tree_find(&tokens->entries, &key);
    if (!entry) {
        entry = base_alloc(1, sizeof *entry);
        entry->key = key;
        tree_add(&tokens->entries, &entry->link, &entry->key);
    }
    return entry;
}

void invite_tokens_add_invite(struct invite_tokens *tokens, const struct authority_log *log,
                              const struct directory_record *invite)
{
    struct token_key key = key_of(invite);
    if (key.uses)
        return;
    if (directory_record_is_unrestricted(invite, &invite->id.hash, log))
        key.signer = (struct node_id){0};
    (void)get_entry(tokens, key);
}

void invite_tokens_add_admission(struct invite_tokens *tokens, const struct directory_node *node,
                                 const struct directory_record *admission)
{
    for (const struct directory_record *other = node->records; other && other->invite; other = other->next)
        if (directory_record_is_sibling(other->invite, admission->invite))
            return;
    get_entry(tokens, key_of(admission->invite))->node_count++;
}

bool invite_tokens_is_revoked(const struct invite_tokens *tokens, const struct directory_record *invite)
{
    const struct token_key own = {invite->body.invite.token_key, invite->signer, 0},
                           general = {.token = own.token};
    return tree_find(&tokens->entries, &own) || tree_find(&tokens->entries, &general);
}

uint32_t invite_tokens_count_nodes(const struct invite_tokens *tokens, const struct directory_record *invite)
{
    const struct token_key key = key_of(invite);
    const struct token_entry *entry = tree_find(&tokens->entries, &key);
    return entry ? entry->node_count : 0;
}
