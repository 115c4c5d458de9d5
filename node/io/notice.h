// notice.h - the log of this process: one line per notice on standard error.
//
// Under systemd ($JOURNAL_STREAM names our standard error) a line begins with <N>, its level in syslog's
// numbers; elsewhere errors and warnings begin with the word. Whatever is not printable is escaped, so a
// name or message from elsewhere can neither start a second line nor steer a terminal.
//
// Nothing waits for whoever reads the log: what a full pipe or a stopped terminal does not take at once is
// left out, and the next line that goes through is followed by how many were.
#ifndef NODE_IO_NOTICE_H
#define NODE_IO_NOTICE_H

#include "node/core/effect.h"

enum { NOTICE_SIZE_MAX = 2048 }; // longer lines are cut

// Once in the process that is started; those it starts inherit it. From now on no write to standard error
// waits, whoever writes. What others have open of the same pipe or terminal is left as it is.
void notice_prepare(void);

void notice_say(enum effect_level level, const char *format, ...) PRINTF_LIKE(2, 3);
// Tells the service manager how far we are, "READY=1" or "STOPPING=1": sd_notify(3) by hand. One datagram to
// the socket $NOTIFY_SOCKET names, a path or an abstract name; without it nothing.
void notice_service(const char *state);

// The line as it is written, newline included. Returns its length.
size_t notice_format(enum effect_level level, bool for_journal, const char *text, char out[NOTICE_SIZE_MAX]);

#endif
