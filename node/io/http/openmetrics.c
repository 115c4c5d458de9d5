// openmetrics.c - meters and standings as Prometheus reads them: OpenMetrics 1.0, or its text format 0.0.4.
//
// These differ in the name of a counter's family, and no text is right in both: `promtool check metrics`
// reads the old.
//
// The samples of a family have to stand together, and replies come by node and by job. So all is kept, in
// far less room than its text takes, and written piece by piece when the answer has ended. A job is `name`
// here, because Prometheus has a label `job` of its own. What nobody knows has no sample; it is never 0.
#include "node/io/http/format.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/meter.h"

struct node {
    struct control_meter told; // without what it points to:
    char name[NAME_ROOM], version[NAME_ROOM];
    struct meter meter;
};

struct job {
    int64_t last_success_ms;
    uint32_t name_offset, failing;
    bool known, paused;
};

struct exposition {
    struct node *nodes; // owned
    size_t node_count, node_capacity;
    struct job *jobs; // owned
    size_t job_count, job_capacity;
    struct buffer names;   // of the jobs, each with its zero
    size_t family, sample; // what is written next; a sample is a node or a job
};

// --- keeping ---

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
    buffer_deinit(&exposition->names);
    free(exposition);
}

static void keep_node(struct node *node, const struct control_meter *told)
{
    *node = (struct node){.told = *told, .meter.late_sum_ms = told->late_sum_ms};
    snprintf(node->name, sizeof node->name, "%s", told->node);
    snprintf(node->version, sizeof node->version, "%s", told->version);
    for (size_t i = 0; i < told->outcome_count; i++)
        node->meter.outcomes[meter_reason_index(told->outcomes[i].outcome, told->outcomes[i].reason)] +=
            told->outcomes[i].count;
    for (size_t i = 0; i < told->late_bucket_count; i++)
        node->meter.late_counts[i] = told->late_counts[i];
    for (size_t i = 0; i < told->traffic_count; i++) {
        enum meter_class class = meter_class_named(told->traffic[i].name);
        node->meter.sent_bytes[class] += told->traffic[i].sent_bytes;
        node->meter.received_bytes[class] += told->traffic[i].received_bytes;
    }
}

// Below `katydid web` the agent is another process, which may tell on for ever.
static void keep(struct format_body *body, const struct control_reply *reply)
{
    struct exposition *all = exposition_of(body);
    const struct control_standing *told = &reply->is.standing;
    if (reply->kind == CONTROL_REPLY_METER && all->node_count < LIMIT_MEMBER_COUNT_MAX)
        keep_node(APPEND(all->nodes, all->node_count, all->node_capacity), &reply->is.meter);
    if (reply->kind != CONTROL_REPLY_STANDING || all->job_count == LIMIT_JOB_COUNT_MAX)
        return;
    *APPEND(all->jobs, all->job_count, all->job_capacity) = (struct job){
        told->last_success_ms, (uint32_t)all->names.size, told->failing, told->known, told->paused};
    const char *name = name_short_job(told->job);
    buffer_add(&all->names, name, strlen(name) + 1);
}

// --- samples ---

struct writer { // of the samples of one node or job in one family
    struct buffer *out;
    const char *family;
    const char *label, *name;
    const struct control_meter *told;
    const struct node *node;
    const struct job *job;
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

// A sample is begun, gets more labels, and ends with its value.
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
    for (size_t i = 0; i < METER_REASON_COUNT; i++) {
        begin(writer, "_total");
        label(writer, "outcome", ledger_status_text(meter_reasons[i].outcome));
        label(writer, "reason", meter_reasons[i].name);
        end_with(writer, writer->node->meter.outcomes[i]);
    }
}

// As OpenMetrics wants a bound: 0.25, 1.0.
static void print_bound(uint32_t bound_ms, char out[NAME_ROOM])
{
    int size = snprintf(out, NAME_ROOM, "%u.%03u", bound_ms / 1000, bound_ms % 1000);
    while (out[size - 1] == '0' && out[size - 2] != '.')
        out[--size] = 0;
}

static void write_lateness(const struct writer *writer)
{
    uint64_t count = 0;
    for (size_t i = 0; i < METER_BUCKET_COUNT; i++) {
        char bound[NAME_ROOM] = "+Inf";
        if (i < COUNT_OF(meter_bounds_ms))
            print_bound(meter_bounds_ms[i], bound);
        count += writer->node->meter.late_counts[i];
        begin(writer, "_bucket");
        label(writer, "le", bound);
        end_with(writer, count);
    }
    number(writer, "_count", count);
    seconds(writer, "_sum", false, writer->node->meter.late_sum_ms);
}

static void write_traffic(const struct writer *writer, const uint64_t bytes[METER_CLASS_COUNT])
{
    for (size_t i = 0; i < METER_CLASS_COUNT; i++) {
        begin(writer, "_total");
        label(writer, "class", meter_class_names[i]);
        end_with(writer, bytes[i]);
    }
}

static void write_members(const struct writer *writer)
{
    labelled(writer, "state", "alive", writer->told->members_alive);
    labelled(writer, "state", "suspect", writer->told->members_suspect);
    labelled(writer, "state", "dead", writer->told->members_dead);
}

// --- families ---

enum family {
    // Of each member.
    NODE_UP,
    NODE_ANSWERED,
    NODE_VERSION,
    // Of each that answered.
    UPTIME,
    TAKES_WORK,
    MEMBERS,
    CLOCK_TRUSTED,
    CLOCK_OFFSET,
    OWNED,
    RUNNING,
    WAITING,
    OUTCOMES,
    LATENESS,
    TAKEOVERS,
    STORAGE_OK,
    STORAGE_SIZE,
    STORAGE_LIMIT,
    DISK_FREE,
    SENT,
    RECEIVED,
    REJECTED,
    // Of each job.
    JOB_SUCCESS,
    JOB_FAILING,
    JOB_PAUSED,
    FAMILY_COUNT,
};

// clang-format off
static const struct {
    const char *name, *type, *help;
} FAMILIES[FAMILY_COUNT] = {
    [NODE_UP] = {"node_up", "gauge", "Whether the node that was scraped takes this one for alive."},
    [NODE_ANSWERED] = {"node_answered", "gauge", "Whether the node told its metrics; else they are missing."},
    [NODE_VERSION] = {"node_info", "gauge", "The version of katydid on the node."},
    [UPTIME] = {"uptime_seconds", "gauge", "For how long the node has counted."},
    [TAKES_WORK] = {"takes_work", "gauge", "0 while the node is drained, or cannot keep or start anything."},
    [MEMBERS] = {"members", "gauge", "Nodes as this one sees them, itself among them."},
    [CLOCK_TRUSTED] = {"clock_trusted", "gauge", "0 while the node leaves the calendar to others."},
    [CLOCK_OFFSET] = {"clock_offset_seconds", "gauge", "How far the clock is ahead of the middle of the others."},
    [OWNED] = {"jobs_owned", "gauge", "Jobs whose due times the node decides."},
    [RUNNING] = {"runs_running", "gauge", "Runs that have begun on the node, frozen ones too."},
    [WAITING] = {"runs_waiting", "gauge", "Runs that wait for their turn on the node."},
    [OUTCOMES] = {"outcomes", "counter", "Attempts that ended on the node, and due times that it settled without one."},
    [LATENESS] = {"lateness_seconds", "histogram", "From when a run was to start, jitter included, until it did."},
    [TAKEOVERS] = {"takeovers", "counter", "Jobs that the node took over from another."},
    [STORAGE_OK] = {"storage_ok", "gauge", "0 while the disk is full, or does not keep what is written."},
    [STORAGE_SIZE] = {"storage_size_bytes", "gauge", "Size of the database."},
    [STORAGE_LIMIT] = {"storage_limit_bytes", "gauge", "Near this size the oldest output and history are given up."},
    [DISK_FREE] = {"disk_free_bytes", "gauge", "Room on the file system of the database."},
    [SENT] = {"sent_bytes", "counter", "Said to other nodes, without headers and handshakes."},
    [RECEIVED] = {"received_bytes", "counter", "Heard from other nodes, without headers and handshakes."},
    [REJECTED] = {"rejected", "counter", "Packets and records that the node refused."},
    [JOB_SUCCESS] = {"job_last_success_timestamp_seconds", "gauge",
                     "When the last run that ended well was due; of a job on each node, the oldest of those."},
    [JOB_FAILING] = {"job_failing", "gauge",
                     "1 from a failure until the next success; of a job on each node, on how many it is so."},
    [JOB_PAUSED] = {"job_paused", "gauge", "Whether a person has paused the job."},
};
// clang-format on

static uint64_t gauge_of(enum family family, const struct control_meter *told)
{
    const uint64_t values[FAMILY_COUNT] = {
        [NODE_UP] = told->state == CONTROL_ALIVE || told->state == CONTROL_SUSPECT,
        [NODE_ANSWERED] = told->answered,
        [TAKES_WORK] = told->takes_work,
        [CLOCK_TRUSTED] = told->clock_trusted,
        [OWNED] = told->jobs_owned,
        [RUNNING] = told->running,
        [WAITING] = told->waiting,
        [STORAGE_OK] = told->storage == MEMBER_STORAGE_OK,
        [STORAGE_SIZE] = told->storage_bytes,
        [STORAGE_LIMIT] = told->storage_max_bytes,
        [DISK_FREE] = told->disk_free_bytes,
    };
    return values[family];
}

static void write_node(const struct writer *writer, enum family family)
{
    const struct control_meter *told = writer->told;
    bool is_of_disk = family >= STORAGE_SIZE && family <= DISK_FREE;
    if ((family >= UPTIME && !told->answered) || (is_of_disk && !told->storage_max_bytes))
        return;
    if (family == NODE_VERSION)
        labelled(writer, "version", writer->node->version, 1);
    else if (family == UPTIME)
        seconds(writer, "", false, told->up_ms);
    else if (family == CLOCK_OFFSET)
        seconds(writer, "", told->clock_offset_ms < 0,
                told->clock_offset_ms < 0 ? 0 - (uint64_t)told->clock_offset_ms
                                          : (uint64_t)told->clock_offset_ms);
    else if (family == MEMBERS)
        write_members(writer);
    else if (family == OUTCOMES)
        write_outcomes(writer);
    else if (family == LATENESS)
        write_lateness(writer);
    else if (family == SENT || family == RECEIVED)
        write_traffic(writer,
                      family == SENT ? writer->node->meter.sent_bytes : writer->node->meter.received_bytes);
    else if (family == TAKEOVERS || family == REJECTED)
        number(writer, "_total", family == TAKEOVERS ? told->takeovers : told->rejected);
    else
        number(writer, "", gauge_of(family, told));
}

static void write_job(const struct writer *writer, enum family family)
{
    const struct job *job = writer->job;
    if (family == JOB_SUCCESS && job->last_success_ms > 0)
        seconds(writer, "", false, (uint64_t)job->last_success_ms);
    if (family == JOB_FAILING && job->known)
        number(writer, "", job->failing);
    if (family == JOB_PAUSED)
        number(writer, "", job->paused);
}

static void write_sample(const struct exposition *all, struct buffer *out)
{
    const enum family family = (enum family)all->family;
    struct writer writer = {.out = out, .family = FAMILIES[family].name};
    if (family >= JOB_SUCCESS) {
        writer.job = &all->jobs[all->sample];
        writer.label = "name";
        writer.name = (const char *)all->names.data + writer.job->name_offset;
        write_job(&writer, family);
        return;
    }
    writer.node = &all->nodes[all->sample];
    writer.told = &writer.node->told;
    writer.label = "node";
    writer.name = writer.node->name;
    write_node(&writer, family);
}

static void write_head(enum family family, bool is_open, struct buffer *out)
{
    const char *name = FAMILIES[family].name, *unit = strrchr(name, '_');
    const char *suffix = !is_open && strcmp(FAMILIES[family].type, "counter") == 0 ? "_total" : "";
    buffer_add_format(out, "# TYPE katydid_%s%s %s\n", name, suffix, FAMILIES[family].type);
    if (is_open && unit && (strcmp(unit, "_seconds") == 0 || strcmp(unit, "_bytes") == 0))
        buffer_add_format(out, "# UNIT katydid_%s %s\n", name, unit + 1);
    buffer_add_format(out, "# HELP katydid_%s%s %s\n", name, suffix, FAMILIES[family].help);
}

static bool write_more(struct format_body *body, bool is_open)
{
    struct exposition *all = exposition_of(body);
    if (all->family == FAMILY_COUNT) {
        buffer_add_text(&body->text, "# EOF\n");
        return false;
    }
    const size_t count = all->family >= JOB_SUCCESS ? all->job_count : all->node_count;
    if (!all->sample)
        write_head((enum family)all->family, is_open, &body->text);
    if (all->sample < count)
        write_sample(all, &body->text);
    if (++all->sample >= count) {
        all->family++;
        all->sample = 0;
    }
    return true;
}

static bool write_open(struct format_body *body)
{
    return write_more(body, true);
}

static bool write_old(struct format_body *body)
{
    return write_more(body, false);
}

const struct format format_openmetrics = {.type = FORMAT_OPENMETRICS "; version=1.0.0; charset=utf-8",
                                          .add = keep,
                                          .more = write_open,
                                          .free_state = exposition_free};
const struct format format_prometheus = {.type = "text/plain; version=0.0.4; charset=utf-8",
                                         .add = keep,
                                         .more = write_old,
                                         .free_state = exposition_free};
