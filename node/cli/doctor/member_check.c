#include "node/cli/doctor/member_check.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/doctor/host_check.h"
#include "node/cli/setup/tcp_client.h"

enum { CLOCK_APART_MS = 2000 }; // largest tolerated offset from the median clock

static bool is_online(const struct control_member *member)
{
    return member->state == CONTROL_ALIVE || member->state == CONTROL_SUSPECT;
}

// Adds an "and N more" finding if only the first DOCTOR_NAMED_MAX of `count` nodes were named.
static void add_remainder(struct doctor_context *doctor, struct report_finding finding, size_t count,
                          const char *what)
{
    if (count <= DOCTOR_NAMED_MAX)
        return;
    finding.on = NULL;
    report_add(&doctor->report, &finding, "and %zu more %s", count - DOCTOR_NAMED_MAX, what);
    report_advise(&doctor->report, REASON_ADVICE_SEE_MEMBERS);
}

// ---- ports ----

struct probe { // a TCP reachability test of another node
    const struct control_member *member;
    struct tcp_client_try tcp;
};

static void add_dead(struct doctor_context *doctor, const struct probe *probe)
{
    const struct control_member *member = probe->member;
    const struct print_text span = print_duration((int64_t)member->silent_ms / 1000 * 1000);
    struct report_finding finding = {.kind = "node", .needs_action = true, .on = member->name};
    struct report *report = &doctor->report;
    char ip[ADDRESS_TEXT_SIZE];
    if (member->path == CONTROL_PATH_OUTBOUND_ONLY) {
        report_add(report, &finding,
                   "%s has been offline for %s; it is outbound only (behind NAT or a firewall), so it cannot "
                   "be tested from here",
                   member->name, span.text);
    } else if (!probe->tcp.to.ip_size) {
        report_add(report, &finding, "%s has been offline for %s, and its address is unknown", member->name,
                   span.text);
    } else if (probe->tcp.outcome == -ECONNREFUSED) {
        report_add(report, &finding,
                   "%s has been offline for %s: the machine is up, but no agent is listening at %s",
                   member->name, span.text, member->address);
    } else if (probe->tcp.outcome == 0) {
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
        address_print(&probe->tcp.to, ip);
        *strrchr(ip, ip[0] == '[' ? ']' : ':') = '\0';
        report_advise(report, REASON_ADVICE_PING, ip + (ip[0] == '['));
        return;
    }
    report_advise(report, REASON_ADVICE_EXAMINE, "");
}

static const struct report_finding PORT = {.kind = "port", .needs_action = true};

// Returns true if the agent reaches a live node without dialling it, so that its closed port is no problem.
static bool is_indirect(const struct control_member *member)
{
    return is_online(member) &&
           (member->path == CONTROL_PATH_OUTBOUND_ONLY || member->path == CONTROL_PATH_RELAYED);
}

static void add_paths(struct doctor_context *doctor)
{
    size_t count = 0;
    for (size_t i = 0; i < doctor->member_count; i++) {
        const struct control_member *member = &doctor->members[i];
        if (!is_indirect(member) || count++ >= DOCTOR_NAMED_MAX)
            continue;
        if (member->path == CONTROL_PATH_RELAYED)
            report_ok(&doctor->report, "%s via %s", member->name, member->via);
        else
            report_ok(&doctor->report, "%s outbound only", member->name);
    }
    if (count > DOCTOR_NAMED_MAX)
        report_ok(&doctor->report, "%zu more nodes outbound only or relayed", count - DOCTOR_NAMED_MAX);
}

// Returns true if a live node is known to be reachable over only one of UDP and TCP.
static bool is_half_open(const struct probe *probe)
{
    return probe->member->state == CONTROL_ALIVE && probe->tcp.to.ip_size &&
           (probe->tcp.outcome || probe->member->is_tcp_only);
}

static void add_half_open(struct doctor_context *doctor, const struct probe *probe)
{
    const struct control_member *member = probe->member;
    struct report_finding finding = PORT;
    finding.on = member->name;
    if (probe->tcp.outcome == 0) {
        report_add(&doctor->report, &finding, "%s is reachable over TCP but not UDP", member->name);
        report_advise(&doctor->report, REASON_ADVICE_ALLOW_UDP, member->address);
        return;
    }
    report_add(&doctor->report, &finding, "%s is alive but not reachable over TCP (%s)", member->name,
               probe->tcp.outcome == -ECONNREFUSED ? "refused" : "no answer");
    report_advise(&doctor->report, REASON_ADVICE_ALLOW_TCP, member->address);
}

static void add_port_findings(struct doctor_context *doctor, const struct probe *probes, size_t count)
{
    size_t dead = 0, blocked = 0, open = 0, indirect = 0;
    for (size_t i = 0; i < doctor->member_count; i++)
        indirect += !doctor->members[i].self && is_indirect(&doctor->members[i]);
    for (const struct probe *probe = probes; probe < probes + count; probe++) {
        if (probe->member->state == CONTROL_DEAD && dead++ < DOCTOR_NAMED_MAX)
            add_dead(doctor, probe);
        if (is_half_open(probe) && blocked++ < DOCTOR_NAMED_MAX)
            add_half_open(doctor, probe);
        open += probe->member->state == CONTROL_ALIVE && probe->tcp.to.ip_size && !is_half_open(probe);
    }
    add_remainder(doctor, (struct report_finding){.kind = "node", .needs_action = true}, dead,
                  "nodes are offline");
    add_remainder(doctor, PORT, blocked, "nodes are reachable over only one of UDP and TCP");
    if (open)
        report_ok(&doctor->report, "UDP and TCP from here to %s", print_count(open, "node").text);
    add_paths(doctor);
    if (dead + blocked + open + indirect + 1 < doctor->member_count)
        report_skipped(&doctor->report, "ports of %s",
                       print_count(doctor->member_count - 1 - dead - blocked - open - indirect, "node").text);
}

// Adds a TCP reachability test for each other node in the given state, up to TCP_CLIENT_TRY_COUNT_MAX tests.
// Returns the new number of tests.
static size_t add_probes(const struct doctor_context *doctor, enum control_state state, struct probe *probes,
                         size_t count)
{
    for (size_t i = 0; i < doctor->member_count && count < TCP_CLIENT_TRY_COUNT_MAX; i++) {
        const struct control_member *member = &doctor->members[i];
        if (member->self || member->state != state || is_indirect(member) ||
            (state == CONTROL_DEAD && health_may_sleep(&member->labels)))
            continue;
        probes[count] = (struct probe){.member = member};
        if (member->path == CONTROL_PATH_OUTBOUND_ONLY ||
            !address_parse(member->address, 0, &probes[count].tcp.to))
            probes[count].tcp.to = (struct address){0};
        count++;
    }
    return count;
}

static void check_ports(struct doctor_context *doctor)
{
    struct probe *probes = base_alloc(TCP_CLIENT_TRY_COUNT_MAX, sizeof *probes);
    struct tcp_client_try *tries = base_alloc(TCP_CLIENT_TRY_COUNT_MAX, sizeof *tries);
    size_t count = add_probes(doctor, CONTROL_ALIVE, probes, add_probes(doctor, CONTROL_DEAD, probes, 0)),
           tried = 0;
    for (size_t i = 0; i < count; i++)
        if (probes[i].tcp.to.ip_size)
            tries[tried++] = probes[i].tcp;
    tcp_client_try_all(tries, tried);
    for (size_t i = count; i-- > 0;)
        if (probes[i].tcp.to.ip_size)
            probes[i].tcp = tries[--tried];
    add_port_findings(doctor, probes, count);
    free(tries);
    free(probes);
}

// Reports nodes that this agent waits to hear from, for example because they have just joined or returned, or
// the agent has just started.
static void check_unheard(struct doctor_context *doctor)
{
    struct report_finding finding = {.kind = "node"};
    size_t count = 0;
    for (size_t i = 0; i < doctor->member_count; i++) {
        if (doctor->members[i].state != CONTROL_UNCONFIRMED || count++ >= DOCTOR_NAMED_MAX)
            continue;
        finding.on = doctor->members[i].name;
        report_add(&doctor->report, &finding,
                   "%s has yet to answer: its agent is not running, or its link is blocked or overloaded",
                   finding.on);
        report_advise(&doctor->report, REASON_ADVICE_EXAMINE, "");
    }
    add_remainder(doctor, finding, count, "nodes have yet to answer");
}

// ---- clocks ----

static bool has_clock(const struct control_member *member)
{
    return member->self || (is_online(member) && member->clock_known);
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
    // Median of the nodes' clock offsets; for an even count, the middle value closer to our clock
    int64_t median_ms;
    int64_t spread_ms;
};

// Leaves out other attached workers, since only those with a wrong clock report it.
static struct clocks compare_clocks(const struct doctor_context *doctor)
{
    int64_t *offsets = base_alloc(doctor->member_count + 1, sizeof *offsets);
    size_t count = 0;
    for (size_t i = 0; i < doctor->member_count; i++)
        if (has_clock(&doctor->members[i]) && (doctor->members[i].self || !doctor->members[i].is_attached))
            offsets[count++] = offset_ms(&doctor->members[i]);
    qsort(offsets, count, sizeof *offsets, compare_offset);
    const size_t last = count ? count - 1 : 0;
    const int64_t low_ms = offsets[last / 2], high_ms = offsets[count / 2];
    const struct clocks clocks = {count, llabs(low_ms) < llabs(high_ms) ? low_ms : high_ms,
                                  offsets[last] - offsets[0]};
    free(offsets);
    return clocks;
}

static const struct report_finding CLOCK = {.kind = "clock", .needs_action = true};

static void add_clock(struct doctor_context *doctor, const struct control_member *member, int64_t apart_ms,
                      const char *from)
{
    const char *so = !member->clock_trusted ? "it starts no scheduled runs"
                     : apart_ms < 0         ? "its jobs start late"
                                            : "its jobs start early";
    struct report_finding finding = CLOCK;
    finding.on = member->self ? NULL : member->name;
    if (llabs(apart_ms) < CLOCK_APART_MS) {
        report_add(&doctor->report, &finding, "%s does not trust its clock, so %s", member->name, so);
        report_advise(&doctor->report, REASON_ADVICE_SEE_CLOCK);
        return;
    }
    report_add(&doctor->report, &finding, "the clock on %s is %s %s %s, so %s", member->name,
               print_duration((llabs(apart_ms) + 500) / 1000 * 1000).text,
               apart_ms < 0 ? "behind" : "ahead of", from, so);
    report_advise(&doctor->report, REASON_ADVICE_SYNC_CLOCK);
}

// Reports nodes whose clock is untrusted or far from the fleet's median. An untrusted clock on this node is
// left out, because `doctor` already reports it among the problems from `katydid status`.
static void check_clocks(struct doctor_context *doctor)
{
    const struct clocks clocks = compare_clocks(doctor);
    size_t wrong = 0;
    for (size_t i = 0; i < doctor->member_count; i++) {
        const struct control_member *member = &doctor->members[i];
        const int64_t apart_ms = has_clock(member) ? offset_ms(member) - clocks.median_ms : 0;
        const bool is_untrusted = is_online(member) && member->version[0] && !member->clock_trusted;
        if ((is_untrusted ? !member->self : llabs(apart_ms) >= CLOCK_APART_MS) && wrong++ < DOCTOR_NAMED_MAX)
            add_clock(doctor, member, apart_ms, clocks.count > 2 ? "the others" : "this one");
    }
    add_remainder(doctor, CLOCK, wrong, "clocks are off");
    if (clocks.count < 2 && !wrong)
        report_skipped(&doctor->report, "the clock (no other node to compare with)");
    else if (!report_has_kind(&doctor->report, CLOCK.kind))
        report_ok(&doctor->report, "%zu clocks within %s", clocks.count,
                  print_duration(MAX_OF(clocks.spread_ms, 1)).text);
}

// ---- state that the nodes report about themselves ----

static bool is_on_attached_worker(const struct doctor_context *doctor)
{
    for (size_t i = 0; i < doctor->member_count; i++)
        if (doctor->members[i].self)
            return doctor->members[i].is_attached;
    return false;
}

static void check_versions(struct doctor_context *doctor)
{
    const struct control_member *other = NULL;
    const char *own = KATYDID_VERSION;
    size_t count = 0;
    for (size_t i = 0; i < doctor->member_count; i++)
        own = doctor->members[i].self ? doctor->members[i].version : own;
    for (const struct control_member *member = doctor->members;
         member < doctor->members + doctor->member_count; member++) {
        if (is_online(member) && member->version[0] && strcmp(member->version, own) != 0 && !count++)
            other = member;
    }
    const struct report_finding finding = {.kind = "version"};
    if (strcmp(own, KATYDID_VERSION) != 0) {
        report_add(&doctor->report, &finding, "the agent is version %s, but this binary is %s", own,
                   KATYDID_VERSION);
        report_advise(&doctor->report, REASON_ADVICE_SWITCH_BINARY);
    }
    if (other) {
        report_add(&doctor->report, &finding,
                   "versions differ: %s here, %s on %s%s; older nodes run no jobs that use newer features",
                   own, other->version, other->name,
                   count > 1 ? print_format(", and other versions on %zu more", count - 1).text : "");
        report_advise(&doctor->report, REASON_ADVICE_SEE_MEMBERS);
    } else if (doctor->member_count > 1) {
        report_ok(&doctor->report, "same version on all %s",
                  is_on_attached_worker(doctor) ? "peers" : "nodes");
    }
}

// Reports the workers that get all records, like a peer.
static void check_views(struct doctor_context *doctor)
{
    const struct report_finding finding = {.kind = "version"};
    size_t count = 0, attached_count = 0;
    for (size_t i = 0; i < doctor->member_count; i++) {
        const struct control_member *member = &doctor->members[i];
        attached_count += member->is_attached;
        if (!member->is_worker || member->is_attached || member->state == CONTROL_LEFT ||
            count++ >= DOCTOR_NAMED_MAX)
            continue;
        const bool is_upgraded = features_has(&member->features, FEATURES_VIEWS);
        report_add(&doctor->report, &finding,
                   "worker %s still sees every job, event and node of the fleet, %s", member->name,
                   is_upgraded ? "until no peer has version 1.0" : "as all workers of version 1.0 do");
        report_advise(&doctor->report,
                      is_upgraded ? REASON_ADVICE_UPGRADE_PEERS : REASON_ADVICE_UPGRADE_NODE);
    }
    add_remainder(doctor, finding, count, "workers see everything");
    if (is_on_attached_worker(doctor))
        report_skipped(&doctor->report, "other workers (only peers know them)");
    else if (attached_count && !count)
        report_ok(&doctor->report, "workers get only their own jobs");
}

static void check_zones(struct doctor_context *doctor)
{
    struct report_finding finding = {.kind = "zone"};
    size_t count = 0;
    for (size_t i = 0; i < doctor->member_count; i++) {
        const struct control_member *member = &doctor->members[i];
        if (!is_online(member) || !member->lacks_zones || count++ >= DOCTOR_NAMED_MAX)
            continue;
        finding.on = member->self ? NULL : member->name;
        report_add(&doctor->report, &finding,
                   "%s is missing time zone data and cannot run jobs that use those zones", member->name);
        if (member->self)
            host_check_advise_zones(doctor);
        else
            report_advise(&doctor->report, REASON_ADVICE_EXAMINE, "");
    }
    add_remainder(doctor, finding, count, "nodes are missing time zone data");
    if (!count && !report_has_kind(&doctor->report, "zone"))
        report_ok(&doctor->report, "time zones");
}

static bool is_degraded(const struct doctor_context *doctor, const struct control_member *member)
{
    for (size_t i = 0; i < doctor->problem_count; i++) {
        const enum reason_code code = reason_code(doctor->problems[i].text);
        if ((code == REASON_FINDING_NODE_DISK_FULL || code == REASON_FINDING_NODE_DISK_FAILED ||
             code == REASON_FINDING_NODE_RUNNER_FAILED || code == REASON_FINDING_NODE_CLOCK_UNTRUSTED) &&
            strcmp(doctor->problems[i].subject, member->name) == 0)
            return true;
    }
    return false;
}

// Reports other nodes that accept no work. This node and nodes that have a fault (degraded nodes) are left
// out, because `doctor` already reports them among the problems from `katydid status`.
static void check_drained(struct doctor_context *doctor)
{
    struct report_finding finding = {.kind = "node"};
    size_t count = 0;
    for (size_t i = 0; i < doctor->member_count; i++) {
        const struct control_member *member = &doctor->members[i];
        if (member->self || !is_online(member) || !member->version[0] || member->accepts_work ||
            is_degraded(doctor, member) || count++ >= DOCTOR_NAMED_MAX)
            continue;
        finding.on = member->name;
        report_add(&doctor->report, &finding, "%s accepts no work: it is drained or has just started",
                   member->name);
        report_advise(&doctor->report, REASON_ADVICE_EXAMINE, "");
    }
    add_remainder(doctor, finding, count, "nodes accept no work");
}

// Reports other nodes whose network process is not sandboxed. This node is left out, because `doctor` already
// reports it among the problems from `katydid status`.
static void check_confinement(struct doctor_context *doctor)
{
    struct report_finding finding = {.kind = "confinement", .needs_action = true};
    size_t count = 0, partly = 0;
    for (size_t i = 0; i < doctor->member_count; i++) {
        const struct control_member *member = &doctor->members[i];
        bool has_reported = is_online(member) && member->version[0];
        partly += has_reported && member->confined == MEMBER_CONFINED_PARTLY;
        if (!has_reported || member->self || member->confined != MEMBER_CONFINED_NO ||
            count++ >= DOCTOR_NAMED_MAX)
            continue;
        finding.on = member->name;
        report_add(&doctor->report, &finding, "the network process on %s is not sandboxed", member->name);
        report_advise(&doctor->report, REASON_ADVICE_EXAMINE, "");
    }
    add_remainder(doctor, finding, count, "nodes are not sandboxed");
    if (!report_has_kind(&doctor->report, finding.kind))
        report_ok(&doctor->report, "confinement%s",
                  partly ? print_format(" (partial on %s)", print_count(partly, "node").text).text : "");
}

// Reports this node's expected traffic in decimal megabytes, the unit of data plans.
static void add_traffic(struct doctor_context *doctor)
{
    for (size_t i = 0; i < doctor->member_count; i++) {
        const struct control_member *member = &doctor->members[i];
        if (member->self && member->idle_bytes_per_day)
            report_ok(&doctor->report, "profile %s (about %.0f MB a month while idle)",
                      profile_name(member->profile), (double)member->idle_bytes_per_day * 30 / 1e6);
    }
}

void member_check_all(struct doctor_context *doctor)
{
    if (!doctor->member_count)
        return;
    check_ports(doctor);
    add_traffic(doctor);
    check_unheard(doctor);
    check_drained(doctor);
    check_clocks(doctor);
    check_versions(doctor);
    check_views(doctor);
    check_zones(doctor);
    check_confinement(doctor);
}
