#include "node/io/http/route_table.h"

#include <jansson.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "node/io/json/root_text.h"
#include "proto/codec/wire.h"

// clang-format off
#define KIND(kind)            (1u << CONTROL_REPLY_##kind)
#define JSON(kind, replies)   CONTROL_##kind, replies, &format_json, ROUTE_FINITE
#define MEMBER(name)          offsetof(struct control_request, name), sizeof (struct control_request){0}.name
#define PARAM(name, type, meaning) {#name, meaning, MEMBER(name), type, false}
#define NEEDS(name, type, meaning) {#name, meaning, MEMBER(name), type, true}
#define BOOL                  ROUTE_BOOL, 0, NAME_SIZE
#define RANGE(min, max)       ROUTE_INTEGER, min, max
#define TIME                  RANGE(-LIMIT_WALL_MS_MAX, LIMIT_WALL_MS_MAX)
#define TEXT                  ROUTE_TEXT, 0, LIMIT_TEXT_SIZE_MAX
#define SUBSTRING             ROUTE_TEXT, 0, NAME_JOB_SIZE - 1
#define JOB_NAME              ROUTE_JOB, 0, NAME_JOB_SIZE - 1
#define ROOT                  ROUTE_ROOT, 0, ROOT_TEXT_SIZE - 1
#define NAMES                 ROUTE_NAMES, 0, LIMIT_TEXT_SIZE_MAX
#define LOCAL                 PARAM(local, BOOL, "Do not query other nodes")
#define LIMIT                 PARAM(limit, RANGE(0, UINT32_MAX), "Maximum number of results")
#define AFTER                 PARAM(after, JOB_NAME, "For paging: only jobs whose names sort after this one")
#define OF_JOB                PARAM(job, JOB_NAME, "Only this job")
#define OF_RUN                PARAM(run, TEXT, "A run id, or a prefix of one")
#define OF_LAST_RUN           PARAM(job, JOB_NAME, "The last run of this job")
#define WITHOUT_JOBS          PARAM(without_jobs, BOOL, "Omit the per-job metrics, for a faster reply")

static const struct route ROUTES[] = {
    {"/v1/status", "The status of this node, and the problems in the fleet",
     JSON(STATUS, KIND(STATUS)), {LOCAL}},

    {"/v1/members", "All nodes, as seen from this one",
     JSON(MEMBERS, KIND(MEMBER)), {{0}}},

    {"/v1/jobs", "Jobs, sorted by name",
     JSON(JOBS, KIND(JOB) | KIND(TALLY)),
     {PARAM(search, SUBSTRING, "A substring of the name, case-insensitive"),
      PARAM(failed, BOOL, "Only jobs that need attention: the last run failed, or there is a problem"),
      PARAM(paused, BOOL, "Only paused jobs"),
      PARAM(conflicts, BOOL, "Only jobs with conflicting definitions"),
      PARAM(graph, BOOL, "Only jobs that depend on others, and their upstream jobs except those of a lone `*`"),
      PARAM(node, TEXT, "Only jobs owned by this node"),
      PARAM(at_ms, TIME, "Only jobs due by this time, soonest first"),
      PARAM(limit, RANGE(0, UINT32_MAX),
            "Maximum number of results. If set, the response also counts all matching jobs"),
      AFTER, LOCAL}},

    {"/v1/job", "One job, with its next due times",
     JSON(JOB, KIND(JOB)), {NEEDS(job, JOB_NAME, "The name of the job"), LOCAL}},

    {"/v1/owner", "The owner and replicas of a job, or which nodes would take over the jobs of failed nodes",
     JSON(OWNER, KIND(OWNER) | KIND(TALLY)),
     {PARAM(job, JOB_NAME,
            "The name of the job. If omitted, lists and counts all jobs owned by the nodes in `names`"),
      PARAM(names, NAMES, "Assume that these nodes are offline"),
      PARAM(failed, BOOL, "Only jobs that no other node could take over"),
      AFTER, LIMIT}},

    {"/v1/queue", "The running and waiting runs of each node",
     JSON(QUEUE, KIND(QUEUE)),
     {OF_JOB,
      PARAM(names, NAMES, "Only these nodes"),
      PARAM(limit, RANGE(0, UINT32_MAX), "Maximum number of runs per node"),
      LOCAL}},

    {"/v1/batches", "The progress of the batches that `katydid submit` created, and their tasks, in no order",
     JSON(BATCHES, KIND(BATCH) | KIND(BATCH_TASK)),
     {{"batch", "Only this batch", MEMBER(job), JOB_NAME, false},
      PARAM(failed, BOOL, "With `batch`: also list the tasks that ended without success"),
      PARAM(tasks, BOOL, "With `batch`: also list all tasks"),
      PARAM(task, RANGE(1, INT32_MAX), "With `batch`: also list the task with this number"),
      LOCAL}},

    {"/v1/runs", "The outcome of each due time, newest first",
     JSON(RUNS, KIND(RUN)),
     {OF_JOB,
      PARAM(since_ms, TIME, "Due at or after this time"),
      PARAM(until_ms, TIME, "Due at or before this time. Returns a page of about `limit` runs; "
                        "pass end.next_ms for the next page"),
      PARAM(failed, BOOL, "Only runs whose outcome is not ok"),
      PARAM(node, TEXT, "Only runs and tasks on this node"),
      PARAM(duplicates, BOOL, "Only due times that ran more than once"),
      {"replicas", "With `job`: query only its current replicas. "
                  "Skips the nodes that they refer to, so it may miss runs", MEMBER(replicas), BOOL, false},
      OF_RUN, LIMIT, LOCAL}},

    {"/v1/chain", "One run of a chain: first its outcome as a whole, then each step after its inputs",
     JSON(CHAIN, KIND(RUN)),
     {NEEDS(job, JOB_NAME, "Any step of the chain"),
      NEEDS(root, ROOT, "The `root` of any run in that chain run")}},

    {"/v1/event-log", "The event log, oldest first: takeovers, agent starts, nodes going offline",
     JSON(EVENT_LOG, KIND(EVENT_LOG)),
     {PARAM(job, JOB_NAME, "Only entries about this job or about nodes"),
      PARAM(since_ms, TIME, "At or after this time; pass end.next_ms for the next page"),
      PARAM(until_ms, TIME, "At or before this time"),
      LIMIT, LOCAL}},

    {"/v1/why", "The outcome and the event log of one due time",
     JSON(WHY, KIND(WHY)),
     {NEEDS(job, JOB_NAME, "The name of the job"),
      PARAM(at_ms, TIME, "The due time. Default: the last one"),
      PARAM(run, TEXT, "Selects a run if several were due at that time"),
      LOCAL}},

    {"/v1/data", "The data that a run got from its event or request, byte for byte",
     CONTROL_DATA, 0, &format_text, ROUTE_FINITE,
     {NEEDS(job, JOB_NAME, "The name of the job"), {"cause", "The `cause` of the run", MEMBER(run), TEXT, true}}},

    {"/v1/logs", "The output of a run; for a fan-out run, its tasks",
     JSON(LOGS, KIND(LOG) | KIND(RUN)),
     {OF_LAST_RUN, OF_RUN,
      PARAM(node, TEXT, "The last run or task on this node"),
      PARAM(failed, BOOL, "The last run that did not succeed"),
      LOCAL}},

    {"/v1/logs/text", "The output of a run, byte for byte",
     CONTROL_LOGS, 0, &format_text, ROUTE_FINITE, {OF_LAST_RUN, OF_RUN, LOCAL}},

    {"/v1/logs/events", "The output of a run, streamed until the run ends",
     CONTROL_LOGS, KIND(LOG) | KIND(RUN), &format_events, ROUTE_FOLLOW, {OF_LAST_RUN, OF_RUN}},

    {"/v1/events",
     "A stream of changes to runs, nodes and jobs across the fleet. A very short run is reported only "
     "when it ends. `watch` counts the events that were dropped under load",
     CONTROL_WATCH, KIND(WATCH) | KIND(RUN) | KIND(MEMBER) | KIND(JOB), &format_events, ROUTE_BROADCAST,
     {{0}}},

    {"/v1/metrics", "The counters of each node and the status of each job",
     JSON(METRICS, KIND(METRICS) | KIND(HEALTH)), {WITHOUT_JOBS, LOCAL}},

    {"/metrics", "The metrics in the Prometheus or OpenMetrics text format",
     CONTROL_METRICS, 0, &format_prometheus, ROUTE_FINITE, {WITHOUT_JOBS, LOCAL}},

    {"/healthz", "Whether this agent answers, can store records and trusts its clock. Jobs do not count",
     CONTROL_METRICS, 0, &format_health, ROUTE_FINITE, {{0}}},
    {"/v1/authority", "The signed records that define the operators and the nodes",
     JSON(AUTHORITY, KIND(RECORD)),
     {PARAM(from_number, RANGE(0, INT64_MAX), "Start at this entry of the authority log")}},

    {"/v1/records", "Submits records signed by an operator; responds once they are on disk",
     JSON(PUT, KIND(PUT)), {{0}}},
};
// clang-format on

// Replaces the /metrics route when the client accepts OpenMetrics, as Prometheus does.
static const struct route OPENMETRICS = {
    .path = "/metrics", .kind = CONTROL_METRICS, .format = &format_openmetrics};

const struct route *route_at(size_t index)
{
    return index < COUNT_OF(ROUTES) ? &ROUTES[index] : NULL;
}

const struct route *route_find(const char *path)
{
    for (size_t i = 0; i < COUNT_OF(ROUTES); i++)
        if (strcmp(ROUTES[i].path, path) == 0)
            return &ROUTES[i];
    return NULL;
}

const char *route_method(const struct route *route)
{
    return route->kind == CONTROL_PUT ? "POST" : "GET";
}

bool route_is_public(const struct route *route)
{
    return route->format == &format_health;
}

struct parser {
    const struct route *route;
    struct http_client *client;
    struct arena arena;
    struct control_request request;
    const char *names[CONTROL_NAME_COUNT_MAX];
    const char *only;
    bool is_given[ROUTE_PARAMETER_COUNT_MAX];
};

struct bytes route_unescape(const char **text, const char *stops, struct arena *arena)
{
    const char *at = *text, *end = at + strcspn(at, stops);
    uint8_t *start = arena_alloc(arena, (size_t)(end - at) + 1, 1), *out = start;
    for (; at < end; at++) {
        bool is_byte = *at == '%' && hex_digit(at[1]) >= 0 && hex_digit(at[2]) >= 0;
        *out++ = (uint8_t)(is_byte ? 16 * hex_digit(at[1]) + hex_digit(at[2]) : *at == '+' ? ' ' : *at);
        at += is_byte ? 2 : 0;
    }
    *out = 0;
    *text = end + (*end == '=');
    return bytes_of(start, (size_t)(out - start));
}

const char *route_find_value(const char *query, const char *name, struct arena *arena)
{
    for (query += strspn(query, "&"); *query; query += strspn(query, "&")) {
        const struct bytes given = route_unescape(&query, "=&", arena),
                           value = route_unescape(&query, "&", arena);
        if (bytes_equal(given, bytes_of_text(name)))
            return name_is_text(value, value.size) ? (const char *)value.data : NULL;
    }
    return NULL;
}

static bool parse_number(const struct route_parameter *parameter, const char *text, void *member)
{
    const char *digits = text + (text[0] == '-');
    size_t count = strspn(digits, "0123456789");
    int64_t value = parameter->type == ROUTE_BOOL ? strcmp(text, "true") == 0 : strtoll(text, NULL, 10);
    wire_store((uint64_t)value, member, parameter->size);
    if (parameter->type == ROUTE_BOOL)
        return value || strcmp(text, "false") == 0;
    return count && count <= 18 && !digits[count] && value >= parameter->min && value <= parameter->max;
}

// Stores `value`, a NUL-terminated string in the arena, in the request. Returns false if it is invalid for
// the parameter.
static bool set_parameter(struct parser *parser, const struct route_parameter *parameter, struct bytes value)
{
    struct control_request *request = &parser->request;
    void *member = (uint8_t *)request + parameter->offset;
    const char *text = (const char *)value.data;
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (!name_is_text(value, parameter->type == ROUTE_INTEGER ? NAME_SIZE : (size_t)parameter->max))
        return false;
    if (parameter->type == ROUTE_BOOL || parameter->type == ROUTE_INTEGER)
        return parse_number(parameter, text, member);
    if (parameter->type == ROUTE_ROOT)
        return root_text_parse(text, member);
    if (parameter->type == ROUTE_NAMES) {
        if (request->name_count == COUNT_OF(parser->names))
            return false;
        member = &parser->names[request->name_count++];
        request->names = parser->names;
    } else if (parameter->type == ROUTE_JOB) {
        char *job = arena_alloc(&parser->arena, NAME_JOB_SIZE, 1);
        if (!name_split_job(text, namespace_name, name))
            return false;
        name_join_job(namespace_name, name, job);
        text = job;
    }
    *(const char **)member = text;
    return true;
}

static bool parse_parameter(struct parser *parser, struct bytes name, struct bytes value)
{
    const struct route_parameter *parameters = parser->route->parameters;
    if (bytes_equal(name, bytes_of_text("fields"))) {
        parser->only = (const char *)value.data;
        return true;
    }
    for (size_t i = 0; i < ROUTE_PARAMETER_COUNT_MAX && parameters[i].name; i++) {
        if (!bytes_equal(name, bytes_of_text(parameters[i].name)))
            continue;
        parser->is_given[i] = set_parameter(parser, &parameters[i], value);
        if (!parser->is_given[i])
            http_refuse(parser->client, 400, "invalid value for %s; see /openapi.json for the valid values",
                        parameters[i].name);
        return parser->is_given[i];
    }
    http_refuse(parser->client, 400, "%s has no %s; see /openapi.json for its parameters",
                parser->route->path, name_is_valid(name) ? (const char *)name.data : "such parameter");
    return false;
}

static bool parse_query(struct parser *parser, const char *query)
{
    for (query += strspn(query, "&"); *query; query += strspn(query, "&")) {
        const struct bytes name = route_unescape(&query, "=&", &parser->arena);
        if (!parse_parameter(parser, name, route_unescape(&query, "&", &parser->arena)))
            return false;
    }
    for (size_t i = 0; i < ROUTE_PARAMETER_COUNT_MAX; i++) {
        const struct route_parameter *parameter = &parser->route->parameters[i];
        if (parameter->is_required && !parser->is_given[i]) {
            http_refuse(parser->client, 400, "%s requires the parameter ?%s=...", parser->route->path,
                        parameter->name);
            return false;
        }
    }
    return true;
}

static bool decode_record(const json_t *text, struct arena *arena, struct bytes *ret)
{
    size_t size = json_string_length(text);
    uint8_t *data = arena_alloc(arena, size + 1, 1);
    ret->data = data;
    return size &&
           !sodium_base642bin(data, MIN_OF(size, (size_t)LIMIT_RECORD_SIZE_MAX), json_string_value(text),
                              size, NULL, &ret->size, NULL, sodium_base64_VARIANT_ORIGINAL);
}

static bool parse_records(struct parser *parser, struct bytes body)
{
    json_t *document =
        body.size ? json_loadb((const char *)body.data, body.size, JSON_REJECT_DUPLICATES, NULL) : NULL;
    const json_t *list = json_object_get(document, "records");
    size_t count = json_array_size(list);
    bool is_valid = count && count <= CONTROL_RECORD_COUNT_MAX;
    struct bytes *records = is_valid ? arena_alloc(&parser->arena, count, sizeof *records) : NULL;
    for (size_t i = 0; is_valid && i < count; i++)
        is_valid = decode_record(json_array_get(list, i), &parser->arena, &records[i]);
    json_decref(document);
    parser->request.records = records;
    parser->request.record_count = count;
    if (!is_valid)
        http_refuse(parser->client, 400,
                    "the body must be {\"records\":[...]} with 1 to %d signed records in base64",
                    CONTROL_RECORD_COUNT_MAX);
    return is_valid;
}

bool route_read(const struct route *route, struct http_client *client, const struct http_request *request,
                struct route_call *ret_call)
{
    struct parser parser = {
        .route = route,
        .client = client,
        // No limit is needed here, because the HTTP server already limits header and body size
        .arena.ceiling = SIZE_MAX,
        .request = {.kind = route->kind,
                    .job = "",
                    .run = "",
                    .local = route_is_public(route),
                    .without_jobs = route_is_public(route),
                    .replicas = route->kind == CONTROL_PUT,
                    .follow = route->mode == ROUTE_FOLLOW,
                    .folds_last = route->kind == CONTROL_JOBS || route->kind == CONTROL_JOB}};
    bool is_valid = parse_query(&parser, route_is_public(route) ? "" : request->query) &&
                    (route->kind != CONTROL_PUT || parse_records(&parser, request->body));
    if (is_valid) {
        if (route->format == &format_prometheus && strstr(request->accept, FORMAT_OPENMETRICS))
            route = &OPENMETRICS;
        *ret_call =
            (struct route_call){.route = route, .only = parser.only ? base_copy_text(parser.only) : NULL};
        control_request_encode(&parser.request, &ret_call->request);
    }
    arena_deinit(&parser.arena);
    return is_valid;
}

void route_call_deinit(struct route_call *call)
{
    buffer_deinit(&call->request);
    free(call->only);
    call->only = NULL;
}

bool route_call_equal(const struct route_call *a, const struct route_call *b)
{
    return a->route == b->route && bytes_equal(buffer_view(&a->request), buffer_view(&b->request)) &&
           (a->only && b->only ? strcmp(a->only, b->only) == 0 : a->only == b->only);
}
