// webhook_request.h - turns an HTTP request into the delivery id and the data of an event.
#ifndef NODE_IO_HTTP_WEBHOOK_REQUEST_H
#define NODE_IO_HTTP_WEBHOOK_REQUEST_H

#include "node/core/jobs/causes/webhooks.h"
#include "node/io/http/http_server.h"
#include "proto/base/work_budget.h"

#define WEBHOOK_PATH          "/hooks/" // followed by JOB/TOKEN
#define WEBHOOK_HEADER_PREFIX "header:" // marks a field that is a header instead of a path in the JSON body
#define WEBHOOK_QUERY_PREFIX  "query:"  // marks a field of the URL's query

enum { WEBHOOK_STEP_COUNT_MAX = 64 * LIMIT_PAYLOAD_SIZE_MAX }; // for reading one request

// Splits the path of a URL into "namespace/name" and the hash of the token. Returns false if it has another
// form.
bool webhook_parse_path(const char *path, char ret_job[NAME_JOB_SIZE], struct hash *ret_token) WARN_UNUSED;

struct webhook_request {
    const struct http_client *client; // for the headers
    struct bytes body;
    bool is_get; // `body` is the query
    int64_t wall_ms;
    struct work_budget *budget; // borrowed; pays for signatures, forms, paths and patterns
    struct bytes query;         // of a POST
};

// Checks the signature and the filters, and fills in `id`, `signed_hash`, `data` and `values` of the report.
// Returns WEBHOOK_ACCEPTED or the reason to start nothing. The caller deinitializes the report in both cases.
enum webhook_outcome webhook_read(const struct webhook_endpoint *endpoint,
                                  const struct webhook_request *request, struct webhook_report *report);
void webhook_report_deinit(struct webhook_report *report);
void webhook_respond(struct http_client *client, enum webhook_outcome outcome);

#endif
