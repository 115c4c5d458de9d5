// sql_bind_values.h - typed values for binding to the numbered parameters of a statement.
//
//     database_run(database, "DELETE FROM meta WHERE key = ?1", SQL_VALUES(SQL_TEXT(key)));
//
// The data must stay valid while the statement runs. Surplus values are ignored.
#ifndef NODE_IO_STORE_SQL_BIND_VALUES_H
#define NODE_IO_STORE_SQL_BIND_VALUES_H

#include <sqlite3.h>

#include "proto/base/ids.h"

struct sql_value {
    int type; // SQLite type code; 0 terminates a list
    union {
        int64_t number;
        const char *text;
        struct bytes bytes;
    };
};

#define SQL_VALUES(...) ((const struct sql_value[]){__VA_ARGS__, {0}})

#define SQL_NULL          ((struct sql_value){.type = SQLITE_NULL})
#define SQL_NUMBER(value) ((struct sql_value){SQLITE_INTEGER, .number = (int64_t)(value)})
#define SQL_TEXT(value)   ((struct sql_value){SQLITE_TEXT, .text = (value)})
#define SQL_BYTES(value)  ((struct sql_value){SQLITE_BLOB, .bytes = (value)})
#define SQL_ID(id)        SQL_BYTES(bytes_of((id).b, sizeof(id).b))
#define SQL_HASH(hash)    (hash_is_zero(&(hash)) ? SQL_NULL : SQL_ID(hash))
// Binds a node id. The all-zero id is bound as the empty blob x''.
#define SQL_NODE(id) SQL_BYTES(bytes_of((id).b, node_id_is_zero(&(id)) ? 0 : NODE_ID_SIZE))

#endif
