#include "node/core/requests/api/problem_list.h"

#include "crdt/fair_share.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/api/api.h"
#include "proto/base/bytes.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

struct control_problem problem_about(enum control_topic topic, const char *subject)
{
    return (struct control_problem){topic, subject, ""};
}

struct control_problem problem_about_node(const struct api *api, const struct node_id *id)
{
    return problem_about(CONTROL_OF_NODE, fleet_node_name(api->fleet, id));
}

// Returns the restricted key that has signed the problem's job, or zero.
static struct node_id restricted_key_of(const struct api *api, struct control_problem finding)
{
    const struct job *job = finding.topic == CONTROL_OF_JOB ? jobs_find(api->jobs, finding.subject) : NULL;
    if (!job || !job->row || !job->row->active)
        return (struct node_id){0};
    const struct node_id signer = table_record_signer(job->row->active);
    return share_key_is_restricted(&api->self->authority, &signer) ? signer : (struct node_id){0};
}

static void set_line(struct problem_list *found, size_t at, struct control_problem finding,
                     const struct reason *reason)
{
    struct problems *problems = found->problems;
    problems->reasons[at] = *reason;
    problems->list[at] = finding.text = problems->reasons[at].packed;
    problems->findings[at] = finding;
    found->keys[at] = restricted_key_of(found->api, finding);
}

static size_t count_lines_of(const struct problem_list *found, const struct node_id *key)
{
    size_t count = 0;
    for (size_t i = 0; i < found->problems->count; i++)
        count += node_id_equal(&found->keys[i], key);
    return count;
}

// Returns the line that gives way to `finding`, or 0. That is the last one of the restricted key that has the
// most, or else of the nodes. Those keys keep a quarter of the list, and the nodes half.
static size_t find_surplus(const struct problem_list *found, struct control_problem finding)
{
    const struct node_id key = restricted_key_of(found->api, finding);
    size_t node_count = 0, node_line = 0, restricted_count = 0, count_max = 0, key_line = 0;
    for (size_t i = 0; i < found->problems->count; i++) {
        const size_t count = node_id_is_zero(&found->keys[i]) ? 0 : count_lines_of(found, &found->keys[i]);
        restricted_count += count > 0;
        key_line = count && count >= count_max ? i : key_line;
        count_max = MAX_OF(count, count_max);
        if (found->problems->findings[i].topic == CONTROL_OF_NODE && ++node_count > PROBLEMS_COUNT_MAX / 2)
            node_line = i;
    }
    if (node_id_is_zero(&key) ? restricted_count > PROBLEMS_COUNT_MAX / 4
                              : count_max > count_lines_of(found, &key) + 1)
        return key_line;
    return finding.topic == CONTROL_OF_NODE ? 0 : node_line;
}

void problem_add(struct problem_list *found, struct control_problem finding, struct reason reason)
{
    // The hash is used only to count the problems that are not listed, so its key need not be secret: a
    // collision merely lowers that count
    static const uint8_t key[16];
    struct problems *problems = found->problems;
    for (size_t i = 0; i < problems->count; i++)
        if (strcmp(problems->list[i], reason.packed) == 0)
            return; // already listed, for example because several jobs have the same problem
    if (problems->count < PROBLEMS_COUNT_MAX - 1) {
        set_line(found, problems->count++, finding, &reason);
        return;
    }
    const size_t surplus = find_surplus(found, finding);
    *APPEND(found->unlisted, found->unlisted_count, found->unlisted_capacity) =
        short_hash(key, bytes_of_text(surplus ? problems->list[surplus] : reason.packed));
    if (surplus)
        set_line(found, surplus, finding, &reason);
}

void problem_list_finish(struct problem_list *found)
{
    size_t count = found->unlisted_count > 0;
    if (found->unlisted_count)
        qsort(found->unlisted, found->unlisted_count, sizeof *found->unlisted, sorted_by_uint64);
    for (size_t i = 1; i < found->unlisted_count; i++)
        count += found->unlisted[i] != found->unlisted[i - 1];
    const struct reason more = reason_make(REASON_FINDING_MORE, count);
    if (count)
        set_line(found, found->problems->count++, problem_about(CONTROL_OF_MORE, ""), &more);
    free(found->unlisted);
}
