#include "node/core/api/problem_list.h"

#include "node/core/api/api.h"
#include "node/core/membership/fleet_membership.h"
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

static void add_line(struct problems *problems, struct control_problem finding, const struct reason *reason)
{
    problems->reasons[problems->count] = *reason;
    finding.text = problems->reasons[problems->count].packed;
    problems->findings[problems->count] = finding;
    problems->list[problems->count++] = finding.text;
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
        add_line(problems, finding, &reason);
        return;
    }
    *APPEND(found->unlisted, found->unlisted_count, found->unlisted_capacity) =
        short_hash(key, bytes_of_text(reason.packed));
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
        add_line(found->problems, problem_about(CONTROL_OF_MORE, ""), &more);
    free(found->unlisted);
}
