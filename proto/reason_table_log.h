// reason_table_log.h - the reason codes of event-log entries and status findings; part of reason_table.h.
#ifndef PROTO_REASON_TABLE_LOG_H
#define PROTO_REASON_TABLE_LOG_H

// clang-format off
#define REASON_TABLE_LOG(ROW)
// clang-format on

#endif
