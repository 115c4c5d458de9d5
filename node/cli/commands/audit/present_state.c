#include "node/cli/commands/audit/present_state.h"

#include <stdlib.h>

#include "proto/base/sorted_array.h"
#include "proto/record/change_records.h"
#include "proto/record/transient_job.h"

struct present_state {
    uint64_t incarnation;
    struct hash version; // of the body of the definition in effect, or zero
    bool is_reached;     // that record or the removal has been passed, or the agent does not know the job
};

void present_states_deinit(struct present_states *states)
{
    hash_index_deinit(&states->by_job);
    free(states->items);
}

static struct hash hash_version(const struct envelope *envelope)
{
    return hash_tagged("katydid-present-version-1", envelope->body);
}

static int ask_agent(struct client *client, const char *job, struct present_state *ret)
{
    const struct control_request request = {.kind = CONTROL_JOB, .job = job, .local = true};
    struct control_reply reply;
    struct envelope envelope;
    *ret = (struct present_state){.is_reached = !client_find(client, &request, CONTROL_REPLY_JOB, &reply)};
    if (ret->is_reached)
        return client->end.exit_status == COMMAND_NOT_FOUND ? COMMAND_DONE : client_end(client);
    ret->incarnation = reply.is.job.incarnation;
    if (!envelope_parse(reply.is.job.definition, &envelope))
        ret->version = hash_version(&envelope);
    return COMMAND_DONE;
}

static bool is_in_effect(const struct envelope *envelope, const struct present_state *state)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct pause pause;
    struct removal removal;
    if (envelope->kind == ENVELOPE_PAUSE)
        return !pause_decode(envelope->body, &arena, &pause) && pause.incarnation == state->incarnation;
    if (envelope->kind == ENVELOPE_DELETE)
        return !removal_decode(envelope->body, &arena, &removal) && removal.incarnation == state->incarnation;
    const struct hash version = hash_version(envelope);
    return hash_equal(&version, &state->version);
}

int present_states_judge(struct present_states *states, struct client *client, const struct change *change,
                         bool *ret_has_lost)
{
    const struct audit_entry *entry = &change->entry;
    const bool is_pause = entry->envelope.kind == ENVELOPE_PAUSE;
    *ret_has_lost = false;
    if (is_pause ? transient_is_job(entry->name)
                 : entry->role == AUDIT_NOTE || entry->envelope.kind == ENVELOPE_NODE)
        return COMMAND_DONE;
    const uint64_t key =
        bytes_load(hash_tagged("katydid-present-job-1", bytes_of_text(entry->subject)).b, sizeof key);
    if (!hash_index_get(&states->by_job, key)) {
        RETURN_IF_ERROR(
            ask_agent(client, entry->subject, APPEND(states->items, states->count, states->capacity)));
        hash_index_put(&states->by_job, key, states->count);
    }
    struct present_state *state = &states->items[hash_index_get(&states->by_job, key) - 1];
    if (state->is_reached)
        return COMMAND_DONE;
    *ret_has_lost = !is_in_effect(&entry->envelope, state);
    state->is_reached = !is_pause && !*ret_has_lost;
    return COMMAND_DONE;
}
