#include "node/core/requests/api/problem_list.h"

#include "node/core/fleet/membership/fleet_membership.h"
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

static void set_line(struct problems *problems, size_t at, struct control_problem finding,
                     const struct reason *reason)
{
    problems->reasons[at] = *reason;
    problems->list[at] = finding.text = problems->reasons[at].packed;
    problems->findings[at] = finding;
}

// Returns the last line about a node if those fill more than half of the list, otherwise 0.
static size_t find_surplus(const struct problems *problems)
{
    size_t count = 0, last = 0;
    for (size_t i = 0; i < problems->count; i++)
        if (problems->findings[i].topic == CONTROL_OF_NODE && ++count > PROBLEMS_COUNT_MAX / 2)
            last = i;
    return last;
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
        set_line(problems, problems->count++, finding, &reason);
        return;
    }
    // Many offline devices must not hide the jobs
    const size_t surplus = finding.topic == CONTROL_OF_NODE ? 0 : find_surplus(problems);
    *APPEND(found->unlisted, found->unlisted_count, found->unlisted_capacity) =
        short_hash(key, bytes_of_text(surplus ? problems->list[surplus] : reason.packed));
    if (surplus)
        set_line(problems, surplus, finding, &reason);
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
        set_line(found->problems, found->problems->count++, problem_about(CONTROL_OF_MORE, ""), &more);
    free(found->unlisted);
}
