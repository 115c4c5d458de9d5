#include "node/cli/agent/nodes.h"

#include <string.h>

#include "crdt/scope.h"
#include "node/cli/agent/roster.h"
#include "node/cli/output/print.h"
#include "proto/parcel.h"

static int fill(const struct session *session, const struct buffer *records, struct directory *directory)
{
    struct roster roster = {0};
    struct reader reader;
    struct bytes record;
    reader_init(&reader, buffer_view(records));
    while (parcel_next(&reader, &record))
        roster_add(&roster, record);
    bool is_genuine = roster_fill(&roster, &session->trust.log, directory);
    roster_deinit(&roster);
    return is_genuine
               ? COMMAND_DONE
               : print_failure("the agent shows records about nodes that are not genuine; do not trust it");
}

int nodes_open(struct session *session, struct directory *ret_directory)
{
    struct control_reply reply;
    struct buffer records = {0};
    directory_init(ret_directory);
    client_send(&session->client, &(struct control_request){
                                      .kind = CONTROL_AUTHORITY,
                                      .from_number = authority_log_get_head(&session->trust.log).number + 1});
    while (client_next(&session->client, CONTROL_REPLY_RECORD, &reply)) {
        bool is_about_nodes = reply.is.record.size && reply.is.record.size <= LIMIT_RECORD_SIZE_MAX &&
                              reply.is.record.data[0] >= ENVELOPE_INVITE &&
                              reply.is.record.data[0] <= ENVELOPE_NODE;
        if (is_about_nodes)
            parcel_add(&records, reply.is.record);
    }
    int status = client_end(&session->client);
    if (status == COMMAND_DONE)
        status = fill(session, &records, ret_directory);
    buffer_deinit(&records);
    return status;
}

static bool is_called(const struct node_id *id, const char *name, const char *text)
{
    return strcmp(name, text) == 0 ||
           (strlen(text) >= 6 && strncmp(print_hex(id, sizeof *id).text, text, strlen(text)) == 0);
}

static int refuse_two(const char *text, const struct node_id *one, const struct node_id *other)
{
    return print_failure("two nodes are called %s; name one by its id: %s or %s", text,
                         print_hex(one, 4).text, print_hex(other, 4).text);
}

// Members first, then those that left, then those that were expelled.
static int find_id(struct session *session, const struct directory *directory, const char *text,
                   struct node_id *ret_id)
{
    struct control_reply reply;
    struct node_id here[2], left = {{0}};
    size_t count = 0;
    client_send(&session->client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(&session->client, CONTROL_REPLY_MEMBER, &reply)) {
        const struct control_member *member = &reply.is.member;
        if (!is_called(&member->node, member->name, text))
            continue;
        if (member->state == CONTROL_LEFT)
            left = member->node;
        else if (count < COUNT_OF(here))
            here[count++] = member->node;
    }
    int status = client_end(&session->client);
    if (status == COMMAND_DONE && count > 1)
        return refuse_two(text, &here[0], &here[1]);
    *ret_id = count ? here[0] : left;
    for (const struct directory_node *node = NULL; (node = directory_next(directory, node));)
        if (node_id_is_zero(ret_id) && is_called(&node->id, node->name, text))
            *ret_id = node->id;
    return status;
}

int nodes_find(struct session *session, const struct directory *directory, const char *text,
               const struct directory_node **ret_node)
{
    struct node_id id = {{0}};
    int status = find_id(session, directory, text, &id);
    if (status != COMMAND_DONE)
        return status;
    *ret_node = directory_find(directory, &id);
    if (*ret_node)
        return COMMAND_DONE;
    print_failure("no node is called %s; `katydid members` lists them", text);
    return COMMAND_NOT_FOUND;
}

int nodes_check_unique(const struct directory *directory, const char *text, const struct directory_node *node)
{
    for (const struct directory_node *other = NULL; (other = directory_next(directory, other));) {
        if (other == node || !is_called(&other->id, other->name, text))
            continue;
        print_notice("%s is no member any more", print_hex(&other->id, 4).text);
        return refuse_two(text, &node->id, &other->id);
    }
    return COMMAND_DONE;
}

int nodes_check_scope(const struct session *session, const struct labels *labels)
{
    const struct signer *signer = &session->signer;
    struct node_id operator_ = node_id_of(&signer->key.key);
    const struct permission_request request = {
        .action = SCOPE_INVITE, .labels = labels, .authority_number = signer->authority_number};
    int status = sign_check(signer, SCOPE_INVITE, NULL, NULL);
    if (status == COMMAND_DONE &&
        permission_judge(&session->trust.log, &operator_, &request) != PERMISSION_GRANTED)
        return print_failure("operator %s may only invite and change machines with the labels of its scope",
                             signer->operator_->name);
    return status;
}

struct node_record nodes_record(const struct session *session, const struct directory_node *node)
{
    struct node_record record = {.node_key = node->key,
                                 .labels = node->labels,
                                 .weight = node->weight,
                                 .roles = node->roles,
                                 .role_count = node->role_count,
                                 .serial = node->serial + 1,
                                 .authority_number = session->signer.authority_number};
    memcpy(record.name, node->name, strlen(node->name) + 1);
    memcpy(record.salt, node->salt, sizeof record.salt);
    return record;
}

void nodes_sign(const struct session *session, const struct node_record *record, struct buffer *out)
{
    struct buffer body = {0};
    node_record_encode(record, &body);
    envelope_sign(&session->signer.key, ENVELOPE_NODE, buffer_view(&body), out);
    buffer_deinit(&body);
}

int nodes_expel(const struct session *session, const struct directory *directory,
                const struct directory_node *node, bool is_purged, struct buffer *out)
{
    struct node_record record = nodes_record(session, node);
    struct buffer kept = {0};
    const struct tree *records = &directory->records;
    const struct directory_record *admission;
    for (const struct tree_node *at = tree_find_first(records); at;
         at = tree_find_after(records, &admission->id)) {
        admission = (const struct directory_record *)(const void *)at;
        if (admission->kind == ENVELOPE_ADMISSION && node_id_equal(&admission->signer, &node->id))
            buffer_add(&kept, admission->id.hash.b, AUTHORITY_KEPT_SIZE);
    }
    bool fits = kept.size <= (size_t)LIMIT_KEPT_COUNT_MAX * AUTHORITY_KEPT_SIZE;
    record.is_expelled = true;
    record.is_purged = is_purged;
    record.kept = buffer_view(&kept);
    if (fits)
        nodes_sign(session, &record, out);
    buffer_deinit(&kept);
    return fits ? COMMAND_DONE
                : print_failure("%s let in more than %d machines, too many for one record; the root can "
                                "revoke its key",
                                node->name, LIMIT_KEPT_COUNT_MAX);
}
