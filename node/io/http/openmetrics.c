// openmetrics.c - writes node metrics and job status in OpenMetrics 1.0 or the Prometheus text format 0.0.4.
//
// The two formats name counter families differently, so no text is valid in both. `promtool check metrics`
// reads the Prometheus format.
//
// The samples of a family must be contiguous, but replies arrive per node and per job. All replies are
// therefore collected in compact form and written incrementally at the end. The job label is `name`, because
// Prometheus reserves `job`. An unknown value is omitted, never reported as 0.
#include "node/io/http/response_format.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/io/json/rollout_json.h"
#include "proto/local/metrics_counters.h"

enum { COLLECTED_SIZE_MAX = 128 << 20 }; // over twice the need of a fleet with the most nodes and jobs

struct node {
    // Copy of the node's report; its pointers must not be used, as their data is copied into the fields below
    struct control_metrics report;
    char name[NAME_SIZE], version[NAME_SIZE];
    struct metrics metrics;
};

struct job {
    int64_t last_success_ms;
    uint32_t name_offset, failing, healthy_count, failing_count, offline_count;
    uint32_t first_group, group_count;
    enum control_rollout_state rollout;
    bool known, paused, is_per_node;
};

struct exposition {
    struct node *nodes; // owned
    size_t node_count, node_capacity;
    struct job *jobs; // owned
    size_t job_count, job_capacity;
    struct control_rollout_group *groups; // owned; of all jobs
    size_t group_count, group_capacity;
    struct buffer names;   // job names, each NUL-terminated
    size_t family, sample; // output position: index of the family, and of the node or job
};

// --- collecting replies ---

static struct exposition *exposition_of(struct format_body *body)
{
    if (!body->state)
        body->state = base_alloc(1, sizeof(struct exposition));
    return body->state;
}

static void exposition_free(void *state)
{
    struct exposition *exposition = state;
    free(exposition->nodes);
    free(exposition->jobs);
    free(exposition->groups);
    buffer_deinit(&exposition->names);
    free(exposition);
}

static void collect_node(struct node *node, const struct control_metrics *report)
{
    *node = (struct node){.report = *report, .metrics.late_sum_ms = report->late_sum_ms};
    snprintf(node->name, sizeof node->name, "%s", report->node);
    snprintf(node->version, sizeof node->version, "%s", report->version);
    for (size_t i = 0; i < report->outcome_count; i++)
        node->metrics
            .outcomes[metrics_reason_index(report->outcomes[i].outcome, report->outcomes[i].reason)] +=
            report->outcomes[i].count;
    for (size_t i = 0; i < report->late_bucket_count; i++)
        node->metrics.late_counts[i] = report->late_counts[i];
    for (size_t i = 0; i < report->traffic_count; i++) {
        enum metrics_class class = metrics_class_named(report->traffic[i].name);
        node->metrics.sent_bytes[class] += report->traffic[i].sent_bytes;
        node->metrics.received_bytes[class] += report->traffic[i].received_bytes;
    }
}

// Stores a reply for later output. The memory is capped, because under `katydid web` the replies come from
// another process, which could send them forever. The scrape then fails.
static void collect_reply(struct format_body *body, const struct control_reply *reply)
{
    struct exposition *all = exposition_of(body);
    const struct control_job_health *report = &reply->is.health;
    body->is_cut_off = all->node_count * sizeof *all->nodes + all->job_count * sizeof *all->jobs +
                           all->group_count * sizeof *all->groups + all->names.size >
                       COLLECTED_SIZE_MAX;
    if (body->is_cut_off)
        return;
    if (reply->kind == CONTROL_REPLY_METRICS)
        collect_node(APPEND(all->nodes, all->node_count, all->node_capacity), &reply->is.metrics);
    if (reply->kind != CONTROL_REPLY_HEALTH)
        return;
    *APPEND(all->jobs, all->job_count, all->job_capacity) =
        (struct job){.last_success_ms = report->last_success_ms,
                     .name_offset = (uint32_t)all->names.size,
                     .failing = report->failing,
                     .healthy_count = report->healthy_count,
                     .failing_count = report->failing_count,
                     .offline_count = report->offline_count,
                     .first_group = (uint32_t)all->group_count,
                     .group_count = (uint32_t)report->rollout.group_count,
                     .rollout = report->rollout.state,
                     .known = report->is_reported,
                     .paused = report->paused,
                     .is_per_node = report->is_per_node};
    for (size_t i = 0; i < report->rollout.group_count; i++)
        *APPEND(all->groups, all->group_count, all->group_capacity) = report->rollout.groups[i];
    const char *name = name_short_job(report->job);
    buffer_add(&all->names, name, strlen(name) + 1);
}

// --- samples ---

struct writer { // context for writing the samples of one node or job in one family
    struct buffer *out;
    const char *family;
    const char *label, *name;
    const struct control_metrics *report;
    const struct node *node;
    const struct job *job;
    const struct control_rollout_group *groups;
};

static void add_label(struct buffer *out, const char *before, const char *label, const char *value)
{
    buffer_add_format(out, "%s%s=\"", before, label);
    for (; *value; value++) {
        if (*value == '"' || *value == '\\' || *value == '\n')
            buffer_add_u8(out, '\\');
        buffer_add_u8(out, *value == '\n' ? 'n' : (uint8_t)*value);
    }
    buffer_add_u8(out, '"');
}

// Starts a sample line. The caller adds further labels and then the value.
static void begin(const struct writer *writer, const char *suffix)
{
    buffer_add_format(writer->out, "katydid_%s%s", writer->family, suffix);
    add_label(writer->out, "{", writer->label, writer->name);
}

static void label(const struct writer *writer, const char *name, const char *value)
{
    if (value[0])
        add_label(writer->out, ",", name, value);
}

static void end_with(const struct writer *writer, uint64_t value)
{
    buffer_add_format(writer->out, "} %" PRIu64 "\n", value);
}

static void number(const struct writer *writer, const char *suffix, uint64_t value)
{
    begin(writer, suffix);
    end_with(writer, value);
}

static void seconds(const struct writer *writer, const char *suffix, bool is_negative, uint64_t ms)
{
    begin(writer, suffix);
    buffer_add_format(writer->out, "} %s%" PRIu64 ".%03u\n", is_negative ? "-" : "", ms / 1000,
                      (unsigned)(ms % 1000));
}

static void labelled(const struct writer *writer, const char *name, const char *word, uint64_t value)
{
    begin(writer, "");
    label(writer, name, word);
    end_with(writer, value);
}

static void write_outcomes(const struct writer *writer)
{
    for (size_t i = 0; i < METRICS_REASON_COUNT; i++) {
        begin(writer, "_total");
        label(writer, "outcome", ledger_status_text(metrics_reasons[i].outcome));
        label(writer, "reason", metrics_reasons[i].name);
        end_with(writer, writer->node->metrics.outcomes[i]);
    }
}

// Formats a histogram bucket bound in canonical OpenMetrics form, such as 0.25 or 1.0.
static void print_bound(uint32_t bound_ms, char out[NAME_SIZE])
{
    int size = snprintf(out, NAME_SIZE, "%u.%03u", bound_ms / 1000, bound_ms % 1000);
    while (out[size - 1] == '0' && out[size - 2] != '.')
        out[--size] = 0;
}

static void write_lateness(const struct writer *writer)
{
    uint64_t count = 0;
    for (size_t i = 0; i < METRICS_BUCKET_COUNT; i++) {
        char bound[NAME_SIZE] = "+Inf";
        if (i < COUNT_OF(metrics_bounds_ms))
            print_bound(metrics_bounds_ms[i], bound);
        count += writer->node->metrics.late_counts[i];
        begin(writer, "_bucket");
        label(writer, "le", bound);
        end_with(writer, count);
    }
    number(writer, "_count", count);
    seconds(writer, "_sum", false, writer->node->metrics.late_sum_ms);
}

static void write_traffic(const struct writer *writer, const uint64_t bytes[METRICS_CLASS_COUNT])
{
    for (size_t i = 0; i < METRICS_CLASS_COUNT; i++) {
        begin(writer, "_total");
        label(writer, "class", metrics_class_names[i]);
        end_with(writer, bytes[i]);
    }
}

static void write_members(const struct writer *writer)
{
    labelled(writer, "state", "alive", writer->report->members_alive);
    labelled(writer, "state", "suspect", writer->report->members_suspect);
    labelled(writer, "state", "dead", writer->report->members_dead);
}

static void write_group(const struct writer *writer, const struct control_rollout_group *group)
{
    begin(writer, "");
    buffer_add_format(writer->out, ",version=\"%" PRIu64 "\"", group->version);
    label(writer, "phase", rollout_json_phase(group->phase));
    label(writer, "state", group->is_offline ? "offline" : "online");
    end_with(writer, group->count);
}

// --- families ---

enum family {
    // Reported for every node.
    NODE_UP,
    NODE_ANSWERED,
    NODE_VERSION,
    // Reported for nodes that replied.
    UPTIME,
    ACCEPTS_WORK,
    MEMBERS,
    CLOCK_TRUSTED,
    CLOCK_OFFSET,
    ZONES_DIFFERING,
    VOTERS_NEEDED,
    VOTERS_AVAILABLE,
    OWNED,
    RUNNING,
    WAITING,
    OUTCOMES,
    LATENESS,
    TAKEOVERS,
    STORAGE_OK,
    STORAGE_REPAIRED,
    STORAGE_SIZE,
    STORAGE_LIMIT,
    DISK_FREE,
    SENT,
    RECEIVED,
    REJECTED,
    // Reported for every job.
    JOB_SUCCESS,
    JOB_FAILING,
    JOB_OUTAGE,
    JOB_NODES,
    JOB_PAUSED,
    JOB_ROLLOUT,
    JOB_VERSIONS,
    FAMILY_COUNT,
};

// clang-format off
static const struct {
    const char *name, *type, *help;
} FAMILIES[FAMILY_COUNT] = {
    [NODE_UP] = {"node_up", "gauge", "Whether the scraped node considers this node alive."},
    [NODE_ANSWERED] = {"node_answered", "gauge", "Whether the node replied; if 0, its other metrics are missing."},
    [NODE_VERSION] = {"node_info", "gauge", "The version of katydid on the node."},
    [UPTIME] = {"uptime_seconds", "gauge", "Time since the node's counters were last reset."},
    [ACCEPTS_WORK] = {"accepts_work", "gauge", "0 while the node is drained, or cannot store records or start runs."},
    [MEMBERS] = {"members", "gauge", "Number of nodes by state as seen by this node, including itself."},
    [CLOCK_TRUSTED] = {"clock_trusted", "gauge", "0 while the node's clock is not trusted and it schedules no calendar jobs."},
    [CLOCK_OFFSET] = {"clock_offset_seconds", "gauge", "Offset of the node's clock from the median of the other nodes."},
    [ZONES_DIFFERING] = {"time_zones_differing", "gauge", "Time zones that jobs use and for which nodes have different rules, or none."},
    [VOTERS_NEEDED] = {"voters_needed", "gauge", "Votes that an at-most-once job needs to start; 0 if the fleet has no such job or no voters."},
    [VOTERS_AVAILABLE] = {"voters_available", "gauge", "Voters that can vote on a new run, as seen by this node."},
    [OWNED] = {"jobs_owned", "gauge", "Number of jobs that the node schedules."},
    [RUNNING] = {"runs_running", "gauge", "Number of runs in progress on the node, including frozen ones."},
    [WAITING] = {"runs_waiting", "gauge", "Number of runs queued on the node."},
    [OUTCOMES] = {"outcomes", "counter",
        "Attempts finished on the node, plus due times for which it recorded an outcome without a run."},
    [LATENESS] = {"lateness_seconds", "histogram", "Delay from a run's planned start time (including jitter) to its actual start."},
    [TAKEOVERS] = {"takeovers", "counter", "Jobs that the node took over from another node."},
    [STORAGE_OK] = {"storage_ok", "gauge", "0 while the disk is full or writes are failing."},
    [STORAGE_REPAIRED] = {"storage_repaired_timestamp_seconds", "gauge", "When the node last repaired damaged storage, or 0."},
    [STORAGE_SIZE] = {"storage_size_bytes", "gauge", "Size of the database."},
    [STORAGE_LIMIT] = {"storage_limit_bytes", "gauge", "Database size limit, near which the oldest output and history are deleted."},
    [DISK_FREE] = {"disk_free_bytes", "gauge", "Free space on the file system of the database."},
    [SENT] = {"sent_bytes", "counter", "Bytes sent to other nodes, excluding headers and handshakes."},
    [RECEIVED] = {"received_bytes", "counter", "Bytes received from other nodes, excluding headers and handshakes."},
    [REJECTED] = {"rejected", "counter", "Packets and records that the node rejected."},
    [JOB_SUCCESS] = {"job_last_success_timestamp_seconds", "gauge",
                     "Due time of the last successful run; for a job that runs on every node, the oldest across nodes."},
    [JOB_FAILING] = {"job_failing", "gauge",
                     "1 if the job has failed, is overdue or cannot run; for a job that runs on every node, "
                     "the number of failing nodes."},
    [JOB_OUTAGE] = {"job_outage", "gauge", "1 if the job is failing only because a node is or was offline."},
    [JOB_NODES] = {"job_nodes", "gauge", "Nodes of a job that runs on every node, by state: healthy, failing or offline."},
    [JOB_PAUSED] = {"job_paused", "gauge", "Whether an operator has paused the job."},
    [JOB_ROLLOUT] = {"job_rollout", "gauge", "1 for the state of the latest rollout of a service or of a job with ensure."},
    [JOB_VERSIONS] = {"job_version_nodes", "gauge", "Nodes of such a job by the version that they last started; 0 if none is known."},
};
// clang-format on

static uint64_t gauge_of(enum family family, const struct control_metrics *report)
{
    const uint64_t values[FAMILY_COUNT] = {
        [NODE_UP] = report->state == CONTROL_ALIVE || report->state == CONTROL_SUSPECT,
        [NODE_ANSWERED] = report->answered,
        [ACCEPTS_WORK] = report->accepts_work,
        [CLOCK_TRUSTED] = report->clock_trusted,
        [ZONES_DIFFERING] = report->zones_differing,
        [VOTERS_NEEDED] = report->voters_needed,
        [VOTERS_AVAILABLE] = report->voters_available,
        [OWNED] = report->jobs_owned,
        [RUNNING] = report->running,
        [WAITING] = report->waiting,
        [STORAGE_OK] = report->storage == MEMBER_STORAGE_OK,
        [STORAGE_REPAIRED] = report->storage_repaired_ms / 1000,
        [STORAGE_SIZE] = report->storage_bytes,
        [STORAGE_LIMIT] = report->storage_max_bytes,
        [DISK_FREE] = report->disk_free_bytes,
    };
    return values[family];
}

static void write_node(const struct writer *writer, enum family family)
{
    const struct control_metrics *report = writer->report;
    bool is_of_disk = family >= STORAGE_SIZE && family <= DISK_FREE;
    if ((family >= UPTIME && !report->answered) || (family == NODE_ANSWERED && report->is_unasked) ||
        (is_of_disk && !report->storage_max_bytes))
        return;
    if (family == NODE_VERSION)
        labelled(writer, "version", writer->node->version, 1);
    else if (family == UPTIME)
        seconds(writer, "", false, report->up_ms);
    else if (family == CLOCK_OFFSET)
        seconds(writer, "", report->clock_offset_ms < 0,
                report->clock_offset_ms < 0 ? 0 - (uint64_t)report->clock_offset_ms
                                            : (uint64_t)report->clock_offset_ms);
    else if (family == MEMBERS)
        write_members(writer);
    else if (family == OUTCOMES)
        write_outcomes(writer);
    else if (family == LATENESS)
        write_lateness(writer);
    else if (family == SENT || family == RECEIVED)
        write_traffic(writer, family == SENT ? writer->node->metrics.sent_bytes
                                             : writer->node->metrics.received_bytes);
    else if (family == TAKEOVERS || family == REJECTED)
        number(writer, "_total", family == TAKEOVERS ? report->takeovers : report->rejected);
    else
        number(writer, "", gauge_of(family, report));
}

static void write_job(const struct writer *writer, enum family family)
{
    const struct job *job = writer->job;
    if (family == JOB_SUCCESS && job->last_success_ms > 0)
        seconds(writer, "", false, (uint64_t)job->last_success_ms);
    if (family == JOB_FAILING && job->known)
        number(writer, "", job->failing);
    if (family == JOB_OUTAGE && job->known)
        number(writer, "", job->failing && !job->failing_count);
    static const char *const STATES[] = {"healthy", "failing", "offline"};
    const uint32_t counts[] = {job->healthy_count, job->failing_count, job->offline_count};
    for (size_t i = 0; family == JOB_NODES && job->is_per_node && i < COUNT_OF(STATES); i++)
        labelled(writer, "state", STATES[i], counts[i]);
    if (family == JOB_PAUSED)
        number(writer, "", job->paused);
    if (family == JOB_ROLLOUT && job->rollout)
        labelled(writer, "state", rollout_json_state(job->rollout), 1);
    for (size_t i = 0; family == JOB_VERSIONS && i < job->group_count; i++)
        write_group(writer, &writer->groups[job->first_group + i]);
}

static void write_sample(const struct exposition *all, struct buffer *out)
{
    const enum family family = (enum family)all->family;
    struct writer writer = {.out = out, .family = FAMILIES[family].name};
    if (family >= JOB_SUCCESS) {
        writer.job = &all->jobs[all->sample];
        writer.groups = all->groups;
        writer.label = "name";
        writer.name = (const char *)all->names.data + writer.job->name_offset;
        write_job(&writer, family);
        return;
    }
    writer.node = &all->nodes[all->sample];
    writer.report = &writer.node->report;
    writer.label = "node";
    writer.name = writer.node->name;
    write_node(&writer, family);
}

static void write_head(enum family family, bool is_openmetrics, struct buffer *out)
{
    const char *name = FAMILIES[family].name, *unit = strrchr(name, '_');
    const char *suffix = !is_openmetrics && strcmp(FAMILIES[family].type, "counter") == 0 ? "_total" : "";
    buffer_add_format(out, "# TYPE katydid_%s%s %s\n", name, suffix, FAMILIES[family].type);
    if (is_openmetrics && unit && (strcmp(unit, "_seconds") == 0 || strcmp(unit, "_bytes") == 0))
        buffer_add_format(out, "# UNIT katydid_%s %s\n", name, unit + 1);
    buffer_add_format(out, "# HELP katydid_%s%s %s\n", name, suffix, FAMILIES[family].help);
}

static bool write_more(struct format_body *body, bool is_openmetrics)
{
    struct exposition *all = exposition_of(body);
    if (all->family == FAMILY_COUNT) {
        buffer_add_text(&body->text, body->is_cut_off ? "" : "# EOF\n");
        return false;
    }
    const size_t count = all->family >= JOB_SUCCESS ? all->job_count : all->node_count;
    if (!all->sample)
        write_head((enum family)all->family, is_openmetrics, &body->text);
    if (all->sample < count)
        write_sample(all, &body->text);
    if (++all->sample >= count) {
        all->family++;
        all->sample = 0;
    }
    return true;
}

static bool write_openmetrics(struct format_body *body)
{
    return write_more(body, true);
}

static bool write_prometheus(struct format_body *body)
{
    return write_more(body, false);
}

const struct format format_openmetrics = {.type = FORMAT_OPENMETRICS "; version=1.0.0; charset=utf-8",
                                          .add = collect_reply,
                                          .more = write_openmetrics,
                                          .is_bare = true,
                                          .free_state = exposition_free};
const struct format format_prometheus = {.type = "text/plain; version=0.0.4; charset=utf-8",
                                         .add = collect_reply,
                                         .more = write_prometheus,
                                         .is_bare = true,
                                         .free_state = exposition_free};
