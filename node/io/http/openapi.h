// openapi.h - generates the OpenAPI 3.1 description of the API from the route table and the message schemas.
#ifndef NODE_IO_HTTP_OPENAPI_H
#define NODE_IO_HTTP_OPENAPI_H

#include "proto/base/bytes.h"

void openapi_write(struct buffer *out);

#endif
