// alert_delivery.h - delivers an alert message through curl, sendmail or a user-supplied program.
//
// katydid does not implement TLS, HTTP or SMTP itself. The message never passes through a shell, and URLs
// never appear on a command line, where other users could read them. HTTP redirects are not followed.
#ifndef NODE_CLI_NOTIFY_ALERT_DELIVERY_H
#define NODE_CLI_NOTIFY_ALERT_DELIVERY_H

#include "node/cli/notify/alert_message.h"
#include "node/cli/notify/destination_parser.h"

enum { DELIVERY_ANSWER_SIZE = 256 };

// Sends the message to a destination that destination_resolve() has resolved. Returns true on success. Always
// fills `ret_answer` with the receiver's response or the error.
bool delivery_send(const struct destination *destination, const struct alert_message *message,
                   char ret_answer[DELIVERY_ANSWER_SIZE]) WARN_UNUSED;

#endif
