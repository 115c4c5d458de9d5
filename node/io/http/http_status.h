// http_status.h - reason phrases for the status codes that the server sends.
//
// llhttp_status_name is no substitute: it returns identifiers such as NOT_FOUND and aborts on an unknown
// code.
#ifndef NODE_IO_HTTP_HTTP_STATUS_H
#define NODE_IO_HTTP_HTTP_STATUS_H

// Returns the reason phrase as a static string, or "" for an unknown code (allowed by RFC 9112, section 4).
const char *http_status_phrase(unsigned status);

#endif
