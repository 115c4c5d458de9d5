#include "node/io/http/route.h"

#include <jansson.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

// clang-format off
#define PART(kind)            (1u << CONTROL_REPLY_##kind)
#define JSON(kind, replies)   CONTROL_##kind, replies, &format_json, ROUTE_ENDS
#define TAKES(name, meaning)  {name, meaning, false}
#define NEEDS(name, meaning)  {name, meaning, true}
#define LOCAL                 TAKES("local", "ask no other node")
#define LIMIT                 TAKES("limit", "so many at most")
#define AFTER                 TAKES("after", "the next page: jobs whose names come after this one")
#define OF_RUN                TAKES("run", "the id of a run, or how it begins")
#define OF_LAST_RUN           TAKES("job", "its last run")
#define WITHOUT_JOBS          TAKES("without_jobs", "the nodes alone, which is quicker")

static const struct route ROUTES[] = {
    {"/v1/status", "This node, and what in the fleet needs a person",
     JSON(STATUS, PART(STATUS)), {LOCAL}},

    {"/v1/members", "The nodes, as this one sees them",
     JSON(MEMBERS, PART(MEMBER)), {{0}}},

    {"/v1/jobs", "The jobs, by name",
     JSON(JOBS, PART(JOB) | PART(TALLY)),
     {TAKES("search", "a part of the name, in any case"),
      TAKES("failed", "those that need a person: they went wrong last, or have a problem"),
      TAKES("paused", "those that are paused"),
      TAKES("conflicts", "those that were changed in two places at once"),
      TAKES("node", "those that it owns"),
      TAKES("at_ms", "those due until then, the soonest first"),
      TAKES("limit", "so many at most, and a tally of all that match"),
      AFTER, LOCAL}},

    {"/v1/job", "One job, with its pauses and conflicts",
     JSON(JOB, PART(JOB)), {NEEDS("job", "its name"), LOCAL}},

    {"/v1/owner", "Who owns a job, and who keeps its records; or who would inherit the jobs of some nodes",
     JSON(OWNER, PART(OWNER) | PART(TALLY)),
     {TAKES("job", "its name; else all that `names` own, and a tally"),
      TAKES("names", "as if these nodes were dead"),
      TAKES("failed", "those that nobody would inherit"),
      AFTER, LIMIT}},

    {"/v1/queue", "What runs and waits on each node, and how many jobs it owns",
     JSON(QUEUE, PART(QUEUE) | PART(TURN)),
     {TAKES("job", "of this job alone"),
      TAKES("names", "of these nodes alone"),
      TAKES("limit", "runs of each node"),
      LOCAL}},

    {"/v1/runs", "What became of each due time, the newest first",
     JSON(RUNS, PART(RUN)),
     {TAKES("job", "of this job alone"),
      TAKES("since_ms", "due since then"),
      TAKES("until_ms", "due until then: a page of about `limit`; "
                        "the end's next_ms is this for the next page"),
      TAKES("failed", "those that did not end well"),
      TAKES("duplicates", "those that ran more than once"),
      TAKES("keepers", "with `job`: ask only who keeps its records now; "
                       "cheap in a large fleet, and may lack the latest"),
      OF_RUN, LIMIT, LOCAL}},

    {"/v1/story", "What the nodes noted: take-overs, starts, who lost sight of whom; the oldest first",
     JSON(STORY, PART(STORY)),
     {TAKES("job", "of this job, and of the nodes"),
      TAKES("since_ms", "since then; the end's next_ms is this for the next page"),
      TAKES("until_ms", "until then"),
      LIMIT, LOCAL}},

    {"/v1/why", "The story of a due time",
     JSON(WHY, PART(WHY) | PART(RUN) | PART(STORY)),
     {NEEDS("job", "its job"),
      TAKES("at_ms", "the due time; else the last"),
      TAKES("run", "one of its runs, where several are due at that time"),
      LOCAL}},

    {"/v1/logs", "What a run wrote; of a due time with parts, those",
     JSON(LOGS, PART(LOG) | PART(RUN)), {OF_LAST_RUN, OF_RUN, LOCAL}},

    {"/v1/logs/text", "What a run wrote, as it is",
     CONTROL_LOGS, 0, &format_text, ROUTE_ENDS, {OF_LAST_RUN, OF_RUN, LOCAL}},

    {"/v1/logs/events", "What a run wrote and writes, until it ends",
     CONTROL_LOGS, PART(LOG) | PART(RUN), &format_events, ROUTE_FOLLOWS, {OF_LAST_RUN, OF_RUN}},

    {"/v1/events", "Runs as they start (unless they are over in a moment) and end, and members and jobs as "
                   "they change, on any node. Of a job its life (even: deleted), version and pause; of a run "
                   "what its node knows. `watch` counts what was too much to tell",
     CONTROL_WATCH, PART(WATCH) | PART(RUN) | PART(MEMBER) | PART(JOB), &format_events, ROUTE_BROADCAST,
     {{0}}},

    {"/v1/metrics", "What each node has counted, and how each job fares",
     JSON(METRICS, PART(METER) | PART(STANDING)), {WITHOUT_JOBS, LOCAL}},

    {"/metrics", "The same for Prometheus",
     CONTROL_METRICS, 0, &format_prometheus, ROUTE_ENDS, {WITHOUT_JOBS, LOCAL}},

    {"/v1/authority", "The signed records that say who may sign, and who is a node",
     JSON(AUTHORITY, PART(RECORD)), {TAKES("from_number", "from this entry on")}},

    {"/v1/records", "Hands over records that an operator has signed; answered when they are durable",
     JSON(PUT, PART(PUT)), {{0}}},
};
// clang-format on

// What /metrics becomes for who accepts it, as Prometheus does.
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

struct reading {
    const struct route *route;
    struct http_client *client;
    struct arena arena;
    struct control_request request;
    const char *only;
    bool is_given[ROUTE_PARAMETER_COUNT_MAX];
};

// Up to one of `ends`, in the arena, with a zero behind it. A % that begins no byte stands for itself.
static struct bytes unescape(const char **text, const char *ends, struct arena *arena)
{
    const char *at = *text, *end = at + strcspn(at, ends);
    uint8_t *start = arena_take(arena, (size_t)(end - at) + 1, 1), *out = start;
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
        const struct bytes given = unescape(&query, "=&", arena), value = unescape(&query, "&", arena);
        if (bytes_equal(given, bytes_of_text(name)))
            return name_is_text(value, value.size) ? (const char *)value.data : NULL;
    }
    return NULL;
}

static bool take_parameter(struct reading *reading, struct bytes name, struct bytes value)
{
    const struct route_parameter *parameters = reading->route->parameters;
    if (bytes_equal(name, bytes_of_text("fields"))) {
        reading->only = (const char *)value.data;
        return true;
    }
    for (size_t i = 0; i < ROUTE_PARAMETER_COUNT_MAX && parameters[i].name; i++) {
        if (!bytes_equal(name, bytes_of_text(parameters[i].name)))
            continue;
        reading->is_given[i] =
            control_request_set(&reading->request, parameters[i].name, value, &reading->arena);
        if (!reading->is_given[i])
            http_refuse(reading->client, 400, "%s cannot have that value; /openapi.json says which it can",
                        parameters[i].name);
        return reading->is_given[i];
    }
    http_refuse(reading->client, 400, "%s has no %s; /openapi.json says which parameters it has",
                reading->route->path, name_is_valid(name) ? (const char *)name.data : "such parameter");
    return false;
}

static bool take_query(struct reading *reading, const char *query)
{
    for (query += strspn(query, "&"); *query; query += strspn(query, "&")) {
        const struct bytes name = unescape(&query, "=&", &reading->arena);
        if (!take_parameter(reading, name, unescape(&query, "&", &reading->arena)))
            return false;
    }
    for (size_t i = 0; i < ROUTE_PARAMETER_COUNT_MAX; i++) {
        const struct route_parameter *parameter = &reading->route->parameters[i];
        if (parameter->is_required && !reading->is_given[i]) {
            http_refuse(reading->client, 400, "%s needs ?%s=...", reading->route->path, parameter->name);
            return false;
        }
    }
    return true;
}

static bool decode_record(const json_t *text, struct arena *arena, struct bytes *ret)
{
    size_t size = json_string_length(text);
    uint8_t *data = arena_take(arena, size + 1, 1);
    ret->data = data;
    return size &&
           !sodium_base642bin(data, MIN_OF(size, (size_t)LIMIT_RECORD_SIZE_MAX), json_string_value(text),
                              size, NULL, &ret->size, NULL, sodium_base64_VARIANT_ORIGINAL);
}

static bool take_records(struct reading *reading, struct bytes body)
{
    json_t *document =
        body.size ? json_loadb((const char *)body.data, body.size, JSON_REJECT_DUPLICATES, NULL) : NULL;
    const json_t *list = json_object_get(document, "records");
    size_t count = json_array_size(list);
    bool holds = count && count <= CONTROL_RECORD_COUNT_MAX;
    struct bytes *records = holds ? arena_take(&reading->arena, count, sizeof *records) : NULL;
    for (size_t i = 0; holds && i < count; i++)
        holds = decode_record(json_array_get(list, i), &reading->arena, &records[i]);
    json_decref(document);
    reading->request.records = records;
    reading->request.record_count = count;
    if (!holds)
        http_refuse(reading->client, 400,
                    "the body has to be {\"records\":[...]}: 1 to %d signed records in base64",
                    CONTROL_RECORD_COUNT_MAX);
    return holds;
}

bool route_read(const struct route *route, struct http_client *client, const struct http_request *request,
                struct route_call *ret_call)
{
    struct reading reading = {
        .route = route,
        .client = client,
        .arena.ceiling = SIZE_MAX, // head and body are bounded
        .request = {.kind = route->kind, .job = "", .run = "", .follow = route->life == ROUTE_FOLLOWS}};
    bool holds = take_query(&reading, request->query) &&
                 (route->kind != CONTROL_PUT || take_records(&reading, request->body));
    if (holds) {
        if (route->format == &format_prometheus && strstr(request->accept, FORMAT_OPENMETRICS))
            route = &OPENMETRICS;
        *ret_call =
            (struct route_call){.route = route, .only = reading.only ? base_copy_text(reading.only) : NULL};
        control_request_encode(&reading.request, &ret_call->request);
    }
    arena_deinit(&reading.arena);
    return holds;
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
