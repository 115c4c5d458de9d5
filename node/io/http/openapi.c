#include "node/io/http/openapi.h"

#include <string.h>

#include "node/io/http/route.h"
#include "node/io/json/reply_json.h"

static const struct {
    unsigned status;
    const char *meaning;
} REFUSALS[] = {
    {400, "The request is invalid"},
    {401, "The token is missing or wrong"},
    {403, "The Origin header does not match this host"},
    {404, "There is no such job, run or node"},
    {409, "The operation failed, or a record was rejected"},
    {413, "The body is too large"},
    {429, "Too many concurrent requests"},
    {431, "The request headers are too large"},
    {503, "The agent is not responding"},
};

// Written with ' for ", which no text here has.
static void add(struct buffer *out, const char *text)
{
    for (; *text; text++)
        buffer_add_u8(out, *text == '\'' ? '"' : (uint8_t)*text);
}

static void add_reference(struct buffer *out, const char *section, const char *name)
{
    buffer_add_format(out, "{\"$ref\":\"#/components/%s/%s\"}", section, name);
}

// An object with one of these parts.
static void add_reply(struct buffer *out, uint32_t replies)
{
    size_t count = 0;
    add(out,
        "{'type':'object','minProperties':1,'maxProperties':1,'additionalProperties':false,'properties':{");
    for (int kind = CONTROL_REPLY_END + 1; kind <= CONTROL_REPLY_KIND_MAX; kind++) {
        const char *name = reply_json_name((enum control_reply_kind)kind);
        if (!(replies >> kind & 1))
            continue;
        buffer_add_format(out, "%s\"%s\":", count++ ? "," : "", name);
        add_reference(out, "schemas", name);
    }
    add(out, "}}");
}

static void add_answer(struct buffer *out, uint32_t replies)
{
    add(out,
        "{'type':'object','required':['replies','end'],'properties':{'replies':{'type':'array','items':");
    add_reply(out, replies);
    add(out, "},'end':");
    add_reference(out, "schemas", "end");
    add(out, "}}");
}

static void add_success(struct buffer *out, const struct route *route)
{
    add(out, "'200':{'description':'");
    add(out,
        route->format == &format_events ? "Server-sent events, each named after its schema:" : "Success");
    for (int kind = CONTROL_REPLY_END; route->format == &format_events && kind <= CONTROL_REPLY_KIND_MAX;
         kind++)
        if (kind == CONTROL_REPLY_END || route->replies >> kind & 1)
            buffer_add_format(out, " %s", reply_json_name((enum control_reply_kind)kind));
    buffer_add_format(out, "\",\"content\":{\"%.*s\":{", (int)strcspn(route->format->type, ";"),
                      route->format->type);
    if (route->format == &format_json) {
        add(out, "'schema':");
        add_answer(out, route->replies);
    }
    if (route->format == &format_prometheus)
        add(out, "},'" FORMAT_OPENMETRICS "':{");
    add(out, "}}}");
}

static void add_parameters(struct buffer *out, const struct route *route)
{
    add(out, "'parameters':[");
    for (size_t i = 0; i < ROUTE_PARAMETER_COUNT_MAX && route->parameters[i].name; i++) {
        const struct route_parameter *parameter = &route->parameters[i];
        buffer_add_format(out, "{\"name\":\"%s\",\"in\":\"query\",\"required\":%s,\"description\":",
                          parameter->name, parameter->is_required ? "true" : "false");
        buffer_add_quoted(out, parameter->meaning);
        add(out, ",'schema':");
        control_request_schema(parameter->name, out);
        add(out, "},");
    }
    add_reference(out, "parameters", "fields");
    add(out, "],");
}

static void add_route(struct buffer *out, const struct route *route)
{
    buffer_add_format(out, "\"%s\":{\"%s\":{\"summary\":", route->path,
                      route->kind == CONTROL_PUT ? "post" : "get");
    buffer_add_quoted(out, route->summary);
    add(out, ",");
    add_parameters(out, route);
    if (route->kind == CONTROL_PUT) {
        add(out, "'requestBody':{'required':true,'content':{'application/json':{'schema':"
                 "{'type':'object','required':['records'],'properties':{'records':");
        control_request_schema("records", out);
        add(out, "}}}}},");
    }
    add(out, "'responses':{");
    add_success(out, route);
    for (size_t i = 0; i < COUNT_OF(REFUSALS); i++)
        buffer_add_format(out, ",\"%u\":{\"$ref\":\"#/components/responses/%u\"}", REFUSALS[i].status,
                          REFUSALS[i].status);
    add(out, "}}}");
}

static void add_components(struct buffer *out)
{
    add(out, "'securitySchemes':{'token':{'type':'http','scheme':'bearer'}},"
             "'parameters':{'fields':{'name':'fields','in':'query','schema':{'type':'string'},"
             "'description':'Comma-separated keys to include in each object'}},'responses':{");
    for (size_t i = 0; i < COUNT_OF(REFUSALS); i++)
        buffer_add_format(out,
                          "%s\"%u\":{\"description\":\"%s\",\"content\":{\"application/json\":"
                          "{\"schema\":{\"$ref\":\"#/components/schemas/refusal\"}}}}",
                          i ? "," : "", REFUSALS[i].status, REFUSALS[i].meaning);
    add(out, "},'schemas':{'refusal':");
    add_answer(out, UINT32_MAX);
    for (int kind = CONTROL_REPLY_END; kind <= CONTROL_REPLY_KIND_MAX; kind++) {
        buffer_add_format(out, ",\n\"%s\":", reply_json_name((enum control_reply_kind)kind));
        document_append(reply_json_schema((enum control_reply_kind)kind), out);
    }
    add(out, "}");
}

void openapi_write(struct buffer *out)
{
    add(out,
        "{'openapi':'3.1.0','info':{'title':'katydid','version':'" KATYDID_VERSION "','description':"
        "'Any node answers for the whole fleet. The objects are those that `katydid COMMAND --json` prints. "
        "end.unreachable lists the nodes that could not be queried.'},'security':[{'token':[]}],'paths':{");
    for (size_t i = 0; route_at(i); i++) {
        add(out, i ? ",\n" : "\n");
        add_route(out, route_at(i));
    }
    add(out, "},\n'components':{");
    add_components(out);
    add(out, "}}\n");
}
