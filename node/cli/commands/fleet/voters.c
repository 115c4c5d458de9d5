// the `voters` command: shows the voters of at-most-once jobs, or signs a new voter list with the root key.
//
// The checks here keep an operator from blocking the jobs by mistake. What makes a change safe is the seals
// of the previous voters (docs/design/protocol.md, rule 10).
#include <poll.h>
#include <string.h>

#include "crdt/voter_list.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/table_grid.h"
#include "node/cli/output/wrap.h"
#include "node/cli/validate/voter_advice.h"
#include "node/core/fleet/membership/voter_view.h"
#include "node/io/json/reply_json.h"
#include "node/os/clock.h"

enum { CONFIRM_WAIT_MS = 20000, POLL_MS = 200 };

// Fetches the voters' state. Its pointers are valid until the next request.
static int fetch_voters(struct session *session, struct control_voters *ret)
{
    struct control_reply reply;
    RETURN_IF_ERROR(client_query_self(&session->client, &reply));
    *ret = reply.is.status.voters;
    return COMMAND_DONE;
}

// ---- showing ----

static void print_table(const struct control_voters *voters)
{
    static const char *const HEADINGS[] = {"VOTER", "STATE", ""};
    static const char *const NOTES[CONTROL_VOTER_EXPELLED + 1] = {
        [CONTROL_VOTER_RECOVERING] = "votes only on runs due since its agent started",
        [CONTROL_VOTER_PENDING] = "cannot use the new list yet",
        [CONTROL_VOTER_CLOCK_UNTRUSTED] = "run `katydid clock` there",
        [CONTROL_VOTER_CANNOT_STORE] = "its disk is full or failing",
        [CONTROL_VOTER_WORKER] = "a worker cannot vote",
    };
    CLEANUP(grid_deinit) struct grid grid = {0};
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (const struct control_voter *voter = voters->items; voter < voters->items + voters->count; voter++) {
        const char *outlook = voter->state == CONTROL_VOTER_RECOVERING ? ", for about 30s" : "";
        grid_add(&grid, voter->name);
        grid_add_colour(&grid, reply_json_voter_states[voter->state],
                        voter->state < CONTROL_VOTER_PENDING ? TERMINAL_GREEN : TERMINAL_RED);
        grid_add_format(&grid, "%s%s%s", NOTES[voter->state] ? NOTES[voter->state] : "",
                        voter->awaited_count ? "; waiting for " : outlook,
                        voter_view_join(voter->awaited, voter->awaited_count).text);
    }
    grid_sort(&grid);
    grid_print(&grid, stdout);
    putchar('\n');
}

static void print_screen(struct session *session, const struct control_voters *voters)
{
    if (!voters->count) {
        AUTO_FREE char *advice = voter_advice_suggest(session, NULL);
        wrap_format("the fleet has no voters, which at-most-once jobs need; %s", advice);
        return;
    }
    const struct reason finding = voter_view_check(voters);
    bool has_absent = false;
    for (size_t i = 0; i < voters->count; i++)
        has_absent |= voters->items[i].state >= CONTROL_VOTER_OFFLINE;
    print_table(voters);
    if (finding.packed[0])
        wrap_format("%s", reason_text_brief(finding.packed, NULL).text);
    else
        print_line("%u of %zu voters can vote; a run needs %u", voters->available, voters->count,
                   voters->needed);
    if (voters->available < voters->needed) {
        wrap_format("bring the missing voters back; only if they are lost for good, use `katydid voters set "
                    "--force`");
    } else if (has_absent) {
        AUTO_FREE char *advice = voter_advice_suggest(session, NULL);
        wrap_format("if a voter will not return, replace it; %s", advice);
    }
}

static int show(struct session *session)
{
    struct control_voters voters;
    RETURN_IF_ERROR(fetch_voters(session, &voters));
    RESULT_SHOW(reply_json_voters(&voters), print_screen(session, &voters));
    return COMMAND_DONE;
}

// ---- changing ----

struct change {
    struct voter_list before, after;
    bool is_forced;
};

static int add_voter(struct session *session, const char *text, struct voter_list *list)
{
    const struct directory_node *node;
    RETURN_IF_ERROR(nodes_find(session, text, &node));
    RETURN_IF_ERROR(nodes_check_current(session, node));
    if (node->is_revoked)
        return print_failure("%s was expelled and cannot vote; choose a peer from `katydid members`",
                             node->name);
    if (node->is_worker)
        return print_failure("%s is a worker and cannot vote; choose a peer, or run `katydid role %s peer`",
                             node->name, node->name);
    if (voter_list_find(list, &node->id) >= 0)
        return print_usage("%s is named twice; each voter must be a different node", node->name);
    list->nodes[list->count++] = node->id;
    return COMMAND_DONE;
}

static bool is_unchanged(const struct change *change)
{
    bool is_same = change->before.count == change->after.count && !change->is_forced;
    for (size_t i = 0; i < change->after.count; i++)
        is_same &= voter_list_find(&change->before, &change->after.nodes[i]) >= 0;
    return is_same;
}

static int check_previous(struct session *session, const struct change *change)
{
    struct control_voters voters;
    RETURN_IF_ERROR(fetch_voters(session, &voters));
    const bool has_majority = voters.available >= voters.needed;
    if (change->is_forced && voters.count && has_majority)
        return print_failure("--force is for a lost majority, but %u of %zu voters can vote; leave it out",
                             voters.available, voters.count);
    if (change->is_forced || has_majority)
        return COMMAND_DONE;
    return print_failure("the voter list cannot be changed, because %s; reconnect the voters "
                         "or, only if they are lost for good, use --force",
                         reason_text_brief(voter_view_check(&voters).packed, NULL).text);
}

// Checks that the new voters are online. The first list has no previous voters to decide between two sides
// of a partition, so it also needs most peers.
static int check_online(struct session *session, const struct change *change)
{
    size_t peer_count = 0, online_count = 0;
    client_send(&session->client, &(struct control_request){.kind = CONTROL_MEMBERS});
    for (struct control_reply reply; client_next(&session->client, CONTROL_REPLY_MEMBER, &reply);) {
        const struct control_member *member = &reply.is.member;
        const bool is_online = member->state == CONTROL_ALIVE || member->state == CONTROL_SUSPECT;
        peer_count += !member->is_worker && member->state != CONTROL_LEFT;
        online_count += !member->is_worker && is_online;
        if (!is_online && voter_list_find(&change->after, &member->node) >= 0)
            return print_failure("%s %s and cannot vote; choose an online peer from `katydid members`",
                                 member->name,
                                 member->state == CONTROL_LEFT ? "has left the fleet" : "is offline");
    }
    RETURN_IF_ERROR(client_end(&session->client));
    if (!change->before.count && !change->is_forced && 2 * online_count <= peer_count)
        return print_failure("only %zu of %zu peers are online, and the others may have a voter list of "
                             "their own; reconnect them, or use --force if you know that they have none",
                             online_count, peer_count);
    return COMMAND_DONE;
}

static int sign_list(const struct command_line *line, struct session *session, const struct change *change)
{
    CLEANUP(key_root_close) struct key_root root = {0};
    RETURN_IF_ERROR(key_root_open(line, &session->trust, command_line_has(line, "force"), &root));
    struct authority_entry entry = {.change = AUTHORITY_VOTERS,
                                    .voters = {.nodes = change->after.nodes,
                                               .node_count = change->after.count,
                                               .forced_ms = change->is_forced ? clock_wall_ms() : 0}};
    key_root_sign(&root, &entry, session_add(session));
    return session_put(session);
}

static int wait_until_confirmed(struct session *session)
{
    const uint64_t end_ms = clock_now_ms() + CONFIRM_WAIT_MS;
    struct control_voters voters;
    do {
        poll(NULL, 0, POLL_MS);
        RETURN_IF_ERROR(fetch_voters(session, &voters));
    } while (voters.is_pending && clock_now_ms() < end_ms);
    RETURN_IF_ERROR(show(session));
    if (voters.is_pending || voters.available < voters.needed)
        return print_status(COMMAND_PARTIAL, "the voter list is saved, but not in effect yet; keep the "
                                             "previous voters running, and watch `katydid voters`");
    return COMMAND_DONE;
}

static int set(const struct command_line *line, struct session *session)
{
    struct change change = {.before = voter_list_current(&session->trust.log),
                            .is_forced = command_line_has(line, "force")};
    RETURN_IF_ERROR(nodes_load(session));
    for (size_t i = 1; i < line->argument_count; i++)
        RETURN_IF_ERROR(add_voter(session, line->arguments[i], &change.after));
    if (is_unchanged(&change)) {
        print_notice("these nodes are the voters already");
        return wait_until_confirmed(session);
    }
    RETURN_IF_ERROR(check_previous(session, &change));
    RETURN_IF_ERROR(check_online(session, &change));
    RETURN_IF_ERROR(sign_list(line, session, &change));
    if (change.is_forced && change.before.count)
        print_notice("runs that were due until now stay blocked; keep the lost voters switched off, because "
                     "they could start a run again");
    return wait_until_confirmed(session);
}

int commands_voters(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    const char *action = command_line_argument(line, 0);
    const size_t count = action ? line->argument_count - 1 : 0;
    if (action ? strcmp(action, "set") != 0
               : command_line_has(line, "force") || command_line_has(line, "root"))
        return print_usage("expected `katydid voters` or `katydid voters set NODE NODE NODE`");
    if (action && count != 3 && count != 5 && count != 7)
        return print_usage("name 3, 5 or 7 voters, not %zu%s", count,
                           count < 3   ? ": with fewer, a single failure would block all at-most-once jobs"
                           : count < 7 ? ": an even number survives no more failures than one voter less"
                                       : "");
    RETURN_IF_ERROR(session_open(line, &session));
    return action ? set(line, &session) : show(&session);
}
