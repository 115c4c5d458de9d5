// delivery.h - a letter on its way: by curl, by sendmail, or to a program of the person's own.
//
// katydid speaks neither TLS, HTTP nor SMTP itself. No shell sees a letter, and a URL is in no command line,
// where every user of the machine could read it. Redirections are not followed.
#ifndef NODE_CLI_NOTIFY_DELIVERY_H
#define NODE_CLI_NOTIFY_DELIVERY_H

#include "node/cli/notify/destination.h"
#include "node/cli/notify/letter.h"

enum { DELIVERY_ANSWER_ROOM = 256 };

// The destination is resolved. `ret_answer` is written either way: what the other side said, or why it
// failed.
bool delivery_send(const struct destination *destination, const struct letter *letter,
                   char ret_answer[DELIVERY_ANSWER_ROOM]) WARN_UNUSED;

#endif
