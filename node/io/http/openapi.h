// openapi.h - the description of the API in OpenAPI 3.1, made of the routes and of the schemas of the
// messages.
#ifndef NODE_IO_HTTP_OPENAPI_H
#define NODE_IO_HTTP_OPENAPI_H

#include "proto/bytes.h"

void openapi_write(struct buffer *out);

#endif
