#include "node/cli/doctor/member_check.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/agent/call.h"
#include "node/cli/doctor/host_check.h"

enum { CLOCK_APART_MS = 2000 }; // from the middle of all

static bool is_here(const struct control_member *member)
{
    return member->state == CONTROL_ALIVE || member->state == CONTROL_SUSPECT;
}

static const char *place_of(const struct control_member *member)
{
    return member->self ? NULL : member->name;
}

// Of `count` nodes the first were named.
static void tell_rest(struct checkup *checkup, struct report_finding finding, size_t count, const char *what)
{
    if (count <= CHECKUP_NAMED_MAX)
        return;
    finding.on = NULL;
    report_add(&checkup->report, &finding, "and %zu more %s", count - CHECKUP_NAMED_MAX, what);
    report_command(&checkup->report, "katydid members");
}

// ---- ports ----

struct way { // to another node
    const struct control_member *member;
    struct call_try tcp;
};

static void tell_dead(struct checkup *checkup, const struct way *way)
{
    const struct control_member *member = way->member;
    const struct print_text span = print_duration((int64_t)member->silent_ms / 1000 * 1000);
    struct report_finding finding = {.kind = "node", .needs_person = true, .on = member->name};
    struct report *report = &checkup->report;
    char ip[ADDRESS_TEXT_ROOM];
    if (!way->tcp.to.ip_size) {
        report_add(report, &finding, "%s has been offline for %s, and its address is unknown", member->name,
                   span.text);
    } else if (way->tcp.outcome == -ECONNREFUSED) {
        report_add(report, &finding,
                   "%s has been offline for %s: the machine is up, but no agent is listening at %s",
                   member->name, span.text, member->address);
    } else if (way->tcp.outcome == 0) {
        report_add(report, &finding,
                   "%s has been offline for %s, but %s accepts TCP connections: its agent is hung, or a "
                   "firewall drops UDP",
                   member->name, span.text, member->address);
    } else {
        finding.on = NULL;
        report_add(report, &finding,
                   "%s has been offline for %s, and %s answers neither UDP nor TCP: the machine is down, "
                   "disconnected or behind a firewall",
                   member->name, span.text, member->address);
        address_print(&way->tcp.to, ip);
        *strrchr(ip, ':') = '\0';
        report_command(report, "ping -c 3 %.*s", (int)strcspn(ip + (ip[0] == '['), "]"), ip + (ip[0] == '['));
        return;
    }
    report_command(report, "katydid doctor");
}

static const struct report_finding PORT = {.kind = "port", .needs_person = true};

// False: both get through, as far as is known.
static bool is_half_shut(const struct way *way)
{
    return way->member->state == CONTROL_ALIVE && way->tcp.to.ip_size &&
           (way->tcp.outcome || way->member->only_streams);
}

static void tell_half_shut(struct checkup *checkup, const struct way *way)
{
    const struct control_member *member = way->member;
    struct report_finding finding = PORT;
    finding.on = member->name;
    if (way->tcp.outcome == 0)
        report_add(&checkup->report, &finding,
                   "%s is reachable over TCP but not UDP: allow UDP to %s in every firewall on the path",
                   member->name, member->address);
    else
        report_add(&checkup->report, &finding,
                   "%s is alive but not reachable over TCP (%s): unless it just went down, allow TCP to %s "
                   "in every firewall on the path",
                   member->name, way->tcp.outcome == -ECONNREFUSED ? "refused" : "no answer",
                   member->address);
    report_command(&checkup->report, "nft list ruleset");
}

static void tell_ways(struct checkup *checkup, const struct way *ways, size_t count)
{
    size_t dead = 0, shut = 0, open = 0;
    for (const struct way *way = ways; way < ways + count; way++) {
        if (way->member->state == CONTROL_DEAD && dead++ < CHECKUP_NAMED_MAX)
            tell_dead(checkup, way);
        if (is_half_shut(way) && shut++ < CHECKUP_NAMED_MAX)
            tell_half_shut(checkup, way);
        open += way->member->state == CONTROL_ALIVE && way->tcp.to.ip_size && !is_half_shut(way);
    }
    tell_rest(checkup, (struct report_finding){.kind = "node", .needs_person = true}, dead,
              "nodes are offline");
    tell_rest(checkup, PORT, shut, "nodes are reachable over only one of UDP and TCP");
    if (open)
        report_well(&checkup->report, "UDP and TCP from here to %s", print_count(open, "node").text);
    if (dead + shut + open + 1 < checkup->member_count)
        report_unseen(&checkup->report, "ports of %s",
                      print_count(checkup->member_count - 1 - dead - shut - open, "node").text);
}

// Those in this state, while there is room.
static size_t add_ways(const struct checkup *checkup, enum control_state state, struct way *ways,
                       size_t count)
{
    for (size_t i = 0; i < checkup->member_count && count < CALL_TRY_COUNT_MAX; i++) {
        const struct control_member *member = &checkup->members[i];
        if (member->self || member->state != state)
            continue;
        ways[count] = (struct way){.member = member};
        if (!address_parse(member->address, 0, &ways[count].tcp.to))
            ways[count].tcp.to = (struct address){0};
        count++;
    }
    return count;
}

static void check_ports(struct checkup *checkup)
{
    struct way *ways = base_alloc(CALL_TRY_COUNT_MAX, sizeof *ways);
    struct call_try *tries = base_alloc(CALL_TRY_COUNT_MAX, sizeof *tries);
    size_t count = add_ways(checkup, CONTROL_ALIVE, ways, add_ways(checkup, CONTROL_DEAD, ways, 0)),
           tried = 0;
    for (size_t i = 0; i < count; i++)
        if (ways[i].tcp.to.ip_size)
            tries[tried++] = ways[i].tcp;
    call_try_all(tries, tried);
    for (size_t i = count; i-- > 0;)
        if (ways[i].tcp.to.ip_size)
            ways[i].tcp = tries[--tried];
    tell_ways(checkup, ways, count);
    free(tries);
    free(ways);
}

// It has joined, or this agent has only just started.
static void check_unheard(struct checkup *checkup)
{
    struct report_finding finding = {.kind = "node"};
    size_t count = 0;
    for (size_t i = 0; i < checkup->member_count; i++) {
        if (checkup->members[i].state != CONTROL_UNHEARD || count++ >= CHECKUP_NAMED_MAX)
            continue;
        finding.on = checkup->members[i].name;
        report_add(&checkup->report, &finding,
                   "%s has not been seen yet: its agent is not running, or a firewall blocks it", finding.on);
        report_command(&checkup->report, "katydid doctor");
    }
    tell_rest(checkup, finding, count, "nodes have not been seen yet");
}

// ---- clocks ----

static bool has_clock(const struct control_member *member)
{
    return member->self || (is_here(member) && member->clock_known);
}

static int64_t offset_ms(const struct control_member *member)
{
    return member->self ? 0 : member->clock_offset_ms;
}

static int compare_offset(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

struct clocks {
    size_t count;
    int64_t middle_ms; // of two in the middle the one nearer to this machine's
    int64_t spread_ms;
};

static struct clocks compare_clocks(const struct checkup *checkup)
{
    int64_t *offsets = base_alloc(checkup->member_count + 1, sizeof *offsets);
    size_t count = 0;
    for (size_t i = 0; i < checkup->member_count; i++)
        if (has_clock(&checkup->members[i]))
            offsets[count++] = offset_ms(&checkup->members[i]);
    qsort(offsets, count, sizeof *offsets, compare_offset);
    const size_t last = count ? count - 1 : 0;
    const int64_t low_ms = offsets[last / 2], high_ms = offsets[count / 2];
    const struct clocks clocks = {count, llabs(low_ms) < llabs(high_ms) ? low_ms : high_ms,
                                  offsets[last] - offsets[0]};
    free(offsets);
    return clocks;
}

static const struct report_finding CLOCK = {.kind = "clock", .needs_person = true};

static void tell_clock(struct checkup *checkup, const struct control_member *member, int64_t apart_ms,
                       const char *from)
{
    const char *so = !member->clock_trusted ? "it starts no scheduled runs"
                     : apart_ms < 0         ? "its jobs start late"
                                            : "its jobs start early";
    struct report_finding finding = CLOCK;
    finding.on = place_of(member);
    if (llabs(apart_ms) < CLOCK_APART_MS)
        report_add(&checkup->report, &finding, "%s does not trust its clock, so %s", member->name, so);
    else
        report_add(&checkup->report, &finding,
                   "the clock of %s is %s %s %s, so %s; set up time synchronization (NTP) there",
                   member->name, print_duration((llabs(apart_ms) + 500) / 1000 * 1000).text,
                   apart_ms < 0 ? "behind" : "ahead of", from, so);
    report_command(&checkup->report, "katydid clock");
}

// Where this node does not trust its own, `status` has told why.
static void check_clocks(struct checkup *checkup)
{
    const struct clocks clocks = compare_clocks(checkup);
    size_t wrong = 0;
    for (size_t i = 0; i < checkup->member_count; i++) {
        const struct control_member *member = &checkup->members[i];
        const int64_t apart_ms = has_clock(member) ? offset_ms(member) - clocks.middle_ms : 0;
        const bool is_doubted = is_here(member) && member->version[0] && !member->clock_trusted;
        if ((is_doubted ? !member->self : llabs(apart_ms) >= CLOCK_APART_MS) && wrong++ < CHECKUP_NAMED_MAX)
            tell_clock(checkup, member, apart_ms, clocks.count > 2 ? "the others" : "this one");
    }
    tell_rest(checkup, CLOCK, wrong, "clocks are off");
    if (clocks.count < 2)
        report_unseen(&checkup->report, "the clock (no other node to compare with)");
    else if (!report_has_kind(&checkup->report, CLOCK.kind))
        report_well(&checkup->report, "%zu clocks within %s", clocks.count,
                    print_duration(MAX_OF(clocks.spread_ms, 1)).text);
}

// ---- what nodes say of themselves ----

static void check_versions(struct checkup *checkup)
{
    const struct control_member *other = NULL;
    const char *own = KATYDID_VERSION;
    size_t count = 0;
    for (size_t i = 0; i < checkup->member_count; i++)
        own = checkup->members[i].self ? checkup->members[i].version : own;
    for (const struct control_member *member = checkup->members;
         member < checkup->members + checkup->member_count; member++) {
        if (is_here(member) && member->version[0] && strcmp(member->version, own) != 0 && !count++)
            other = member;
    }
    const struct report_finding finding = {.kind = "version"};
    if (strcmp(own, KATYDID_VERSION) != 0) {
        report_add(&checkup->report, &finding,
                   "the agent is version %s, but this binary is %s; to switch the agent to this binary, run:",
                   own, KATYDID_VERSION);
        report_command(&checkup->report, "katydid restart");
    }
    if (other) {
        report_add(&checkup->report, &finding,
                   "versions differ: %s here, %s on %s%s; older nodes reject jobs that use newer features",
                   own, other->version, other->name,
                   count > 1 ? print_format(", and other versions on %zu more", count - 1).text : "");
        report_command(&checkup->report, "katydid members");
    } else if (checkup->member_count > 1) {
        report_well(&checkup->report, "same version on all nodes");
    }
}

static void check_zones(struct checkup *checkup)
{
    struct report_finding finding = {.kind = "zone"};
    size_t count = 0;
    for (size_t i = 0; i < checkup->member_count; i++) {
        const struct control_member *member = &checkup->members[i];
        if (!is_here(member) || !member->lacks_zones || count++ >= CHECKUP_NAMED_MAX)
            continue;
        finding.on = place_of(member);
        report_add(&checkup->report, &finding,
                   "%s is missing time zone data and cannot run jobs that use those zones", member->name);
        if (member->self)
            host_check_advise_zones(checkup);
        else
            report_command(&checkup->report, "katydid doctor");
    }
    tell_rest(checkup, finding, count, "nodes are missing time zone data");
    if (!count && !report_has_kind(&checkup->report, "zone"))
        report_well(&checkup->report, "time zones");
}

static bool is_unfit(const struct checkup *checkup, const struct control_member *member)
{
    for (size_t i = 0; i < checkup->problem_count; i++) {
        const enum reason_code code = reason_code(checkup->problems[i].text);
        if ((code == REASON_FINDING_NODE_DISK_FULL || code == REASON_FINDING_NODE_DISK_FAILED ||
             code == REASON_FINDING_NODE_RUNNER_FAILED || code == REASON_FINDING_NODE_CLOCK_UNTRUSTED) &&
            strcmp(checkup->problems[i].subject, member->name) == 0)
            return true;
    }
    return false;
}

// Of this node, and of those that cannot work, `status` has told.
static void check_drained(struct checkup *checkup)
{
    struct report_finding finding = {.kind = "node"};
    size_t count = 0;
    for (size_t i = 0; i < checkup->member_count; i++) {
        const struct control_member *member = &checkup->members[i];
        if (member->self || !is_here(member) || !member->version[0] || member->takes_work ||
            is_unfit(checkup, member) || count++ >= CHECKUP_NAMED_MAX)
            continue;
        finding.on = member->name;
        report_add(&checkup->report, &finding, "%s accepts no work: it is drained or has just started",
                   member->name);
        report_command(&checkup->report, "katydid doctor");
    }
    tell_rest(checkup, finding, count, "nodes accept no work");
}

// Of this node `status` has told, with the reason.
static void check_confinement(struct checkup *checkup)
{
    struct report_finding finding = {.kind = "confinement", .needs_person = true};
    size_t count = 0, partly = 0;
    for (size_t i = 0; i < checkup->member_count; i++) {
        const struct control_member *member = &checkup->members[i];
        bool has_told = is_here(member) && member->version[0];
        partly += has_told && member->confined == MEMBER_CONFINED_PARTLY;
        if (!has_told || member->self || member->confined != MEMBER_CONFINED_NO ||
            count++ >= CHECKUP_NAMED_MAX)
            continue;
        finding.on = member->name;
        report_add(&checkup->report, &finding, "the network process on %s is not confined", member->name);
        report_command(&checkup->report, "katydid doctor");
    }
    tell_rest(checkup, finding, count, "nodes are not confined");
    if (!report_has_kind(&checkup->report, finding.kind))
        report_well(&checkup->report, "confinement%s",
                    partly ? print_format(" (partial on %s)", print_count(partly, "node").text).text : "");
}

void member_check_all(struct checkup *checkup)
{
    if (!checkup->member_count)
        return;
    check_ports(checkup);
    check_unheard(checkup);
    check_drained(checkup);
    check_clocks(checkup);
    check_versions(checkup);
    check_zones(checkup);
    check_confinement(checkup);
}
