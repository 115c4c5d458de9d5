// request_order.h - lets the steps of `cp` and `upgrade` keep the order in which operators gave the commands.
//
// A node that was offline gets all waiting commands at once, and a short one overtakes a long one. So a step
// stores the time of its run request with its work, and leaves the work of a later request alone.
#ifndef NODE_CLI_FILES_REQUEST_ORDER_H
#define NODE_CLI_FILES_REQUEST_ORDER_H

#include "proto/base/time_text.h"

// Whoever can write to a file can set the first, so it counts only on private files. Only root has the
// second.
#define REQUEST_ORDER_ATTRIBUTE      "user.katydid.requested"
#define REQUEST_ORDER_ROOT_ATTRIBUTE "trusted.katydid.requested"

// Uses `time`, which is borrowed, instead of that of the request, which is signed only after the upload.
void request_order_set_own(const char *time);
const char *request_order_own(void); // returns this run's time, of less than INSTANT_TEXT_SIZE bytes, or ""
// Returns true if `other`, a time that another run has stored, is later. A time far in the future does not
// count.
bool request_order_is_later(const char *other);
int request_order_mark(int fd); // stores this run's time in an attribute of the file; returns 0 or -errno
bool request_order_has_later_mark(int fd);

#endif
