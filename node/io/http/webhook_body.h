// webhook_body.h - reads the body of a webhook request as JSON, also if it is a form.
#ifndef NODE_IO_HTTP_WEBHOOK_BODY_H
#define NODE_IO_HTTP_WEBHOOK_BODY_H

#include "proto/base/bytes.h"
#include "proto/base/work_budget.h"

#define WEBHOOK_FORM_TYPE "application/x-www-form-urlencoded"

// Returns the valid JSON that a body with this Content-Type stands for, or nothing. A urlencoded or multipart
// form (RFC 7578) stands for the JSON in its field `payload`, or else for an object with its fields that are
// text. The result points into `body` or into `storage`, which must be empty.
struct bytes webhook_body_parse(struct bytes body, const char *type, struct work_budget *budget,
                                struct buffer *storage);

#endif
