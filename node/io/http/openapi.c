#include "node/io/http/openapi.h"

#include <string.h>

#include "node/io/http/route_table.h"
#include "node/io/json/reply_json.h"

#define NAME_PATTERN "[A-Za-z0-9][A-Za-z0-9._-]{0,%d}"

static const struct {
    const char *status, *meaning;
} ERRORS[] = {
    {"400", "The request is invalid"},
    {"401", "The token is missing or wrong"},
    {"403", "The Origin header does not match this host"},
    {"404", "There is no such job, run or node"},
    {"409", "The operation failed, or a record was rejected"},
    {"413", "The body is too large"},
    {"429", "Too many concurrent requests"},
    {"431", "The request headers are too large"},
    {"503", "The agent is not responding"},
};

static json_t *reference(const char *section, const char *name)
{
    return json_pack("{s:o}", "$ref", json_sprintf("#/components/%s/%s", section, name));
}

// Returns the JSON schema of a response. `kinds` has bit 1 << kind set for each kind of reply that it may
// contain.
static json_t *response_schema(uint32_t kinds)
{
    json_t *replies = json_object();
    for (unsigned kind = CONTROL_REPLY_END + 1; kind <= CONTROL_REPLY_KIND_MAX; kind++)
        if (kinds >> kind & 1)
            json_object_set_new(replies, reply_json_name(kind), reference("schemas", reply_json_name(kind)));
    json_t *reply = json_pack("{s:s, s:i, s:i, s:b, s:o}", "type", "object", "minProperties", 1,
                              "maxProperties", 1, "additionalProperties", false, "properties", replies);
    return json_pack("{s:s, s:[s,s], s:{s:{s:s, s:o}, s:o}}", "type", "object", "required", "replies", "end",
                     "properties", "replies", "type", "array", "items", reply, "end",
                     reference("schemas", "end"));
}

static json_t *success(const struct route *route)
{
    const struct format *format = route->format;
    CLEANUP(buffer_deinit) struct buffer text = {0};
    buffer_add_text(&text, format == &format_events ? "Server-sent events, named after their schemas: end"
                                                    : "Success");
    for (unsigned kind = CONTROL_REPLY_END; format == &format_events && kind <= CONTROL_REPLY_KIND_MAX;
         kind++)
        if (route->replies >> kind & 1)
            buffer_add_format(&text, ", %s", reply_json_name(kind));
    json_t *content = json_pack("{s%:{s:o*}}", format->type, strcspn(format->type, ";"), "schema",
                                format == &format_json ? response_schema(route->replies) : NULL);
    if (format == &format_prometheus)
        json_object_set_new(content, FORMAT_OPENMETRICS, json_object());
    return json_pack("{s:s%, s:o}", "description", text.data, text.size, "content", content);
}

static json_t *parameter_schema(const struct route_parameter *parameter)
{
    if (parameter->type == ROUTE_BOOL)
        return json_pack("{s:s}", "type", "boolean");
    if (parameter->type == ROUTE_INTEGER)
        return json_pack("{s:s, s:I, s:I}", "type", "integer", "minimum", (json_int_t)parameter->min,
                         "maximum", (json_int_t)parameter->max);
    if (parameter->type == ROUTE_JOB)
        return json_pack("{s:s, s:o}", "type", "string", "pattern",
                         json_sprintf("^(" NAME_PATTERN "/)?" NAME_PATTERN "$", LIMIT_NAME_SIZE_MAX - 1,
                                      LIMIT_NAME_SIZE_MAX - 1));
    if (parameter->type == ROUTE_NAMES)
        return json_pack("{s:s, s:i, s:{s:s}}", "type", "array", "maxItems", CONTROL_NAME_COUNT_MAX, "items",
                         "type", "string");
    return json_pack("{s:s}", "type", "string");
}

static json_t *records_body(void)
{
    json_t *records =
        json_pack("{s:s, s:i, s:{s:s, s:s}}", "type", "array", "maxItems", CONTROL_RECORD_COUNT_MAX, "items",
                  "type", "string", "contentEncoding", "base64");
    return json_pack("{s:b, s:{s:{s:{s:s, s:[s], s:{s:o}}}}}", "required", true, "content",
                     "application/json", "schema", "type", "object", "required", "records", "properties",
                     "records", records);
}

static json_t *path_item(const struct route *route)
{
    if (route_is_public(route))
        return json_pack("{s:{s:s, s:[], s:{s:o, s:{s:s}}}}", "get", "summary", route->summary, "security",
                         "responses", "200", success(route), "503", "description",
                         "The agent is not healthy; the body says why");
    json_t *parameters = json_array(), *responses = json_pack("{s:o}", "200", success(route));
    bool is_post = route->kind == CONTROL_PUT;
    for (size_t i = 0; i < ROUTE_PARAMETER_COUNT_MAX && route->parameters[i].name; i++) {
        const struct route_parameter *parameter = &route->parameters[i];
        json_array_append_new(parameters,
                              json_pack("{s:s, s:s, s:b, s:s, s:o}", "name", parameter->name, "in", "query",
                                        "required", parameter->is_required, "description", parameter->meaning,
                                        "schema", parameter_schema(parameter)));
    }
    json_array_append_new(parameters, reference("parameters", "fields"));
    for (size_t i = 0; i < COUNT_OF(ERRORS); i++)
        json_object_set_new(responses, ERRORS[i].status, reference("responses", ERRORS[i].status));
    return json_pack("{s:{s:s, s:o, s:o*, s:o}}", is_post ? "post" : "get", "summary", route->summary,
                     "parameters", parameters, "requestBody", is_post ? records_body() : NULL, "responses",
                     responses);
}

static json_t *components(void)
{
    json_t *responses = json_object(), *schemas = json_pack("{s:o}", "error", response_schema(UINT32_MAX));
    json_t *fields = json_pack("{s:s, s:s, s:{s:s}, s:s}", "name", "fields", "in", "query", "schema", "type",
                               "string", "description", "Comma-separated keys to include in each object");
    for (size_t i = 0; i < COUNT_OF(ERRORS); i++)
        json_object_set_new(responses, ERRORS[i].status,
                            json_pack("{s:s, s:{s:{s:o}}}", "description", ERRORS[i].meaning, "content",
                                      "application/json", "schema", reference("schemas", "error")));
    for (unsigned kind = CONTROL_REPLY_END; kind <= CONTROL_REPLY_KIND_MAX; kind++)
        json_object_set_new(schemas, reply_json_name(kind), reply_json_schema(kind));
    // Code generators name a type after its title or else its path, and `job.health` already gives JobHealth.
    json_object_set_new(json_object_get(schemas, reply_json_name(CONTROL_REPLY_HEALTH)), "title",
                        json_string("job_health_report"));
    return json_pack("{s:{s:{s:s, s:s}}, s:{s:o}, s:o, s:o}", "securitySchemes", "token", "type", "http",
                     "scheme", "bearer", "parameters", "fields", fields, "responses", responses, "schemas",
                     schemas);
}

void openapi_write(struct buffer *out)
{
    json_t *paths = json_object();
    json_t *info =
        json_pack("{s:s, s:s, s:s}", "title", "katydid", "version", KATYDID_VERSION, "description",
                  "Any node can answer for the whole fleet. Responses contain the same objects that `katydid "
                  "COMMAND --json` prints. end.unreachable lists the nodes that could not be queried.");
    for (size_t i = 0; route_at(i); i++)
        json_object_set_new(paths, route_at(i)->path, path_item(route_at(i)));
    document_append(json_pack("{s:s, s:o, s:[{s:[]}], s:o, s:o}", "openapi", "3.1.0", "info", info,
                              "security", "token", "paths", paths, "components", components()),
                    out);
}
