// result_fields.h - fetches the fields of a result or skip record that the run history does not list.
#ifndef NODE_CLI_CLIENT_RESULT_FIELDS_H
#define NODE_CLI_CLIENT_RESULT_FIELDS_H

#include "node/cli/client/client.h"

struct parameter_set;
struct row_list;

struct result_query { // set one of `run` and `cause`
    const char *job;
    int64_t listed_ms;        // the time under which the history lists the run, or slightly later
    const struct run_id *run; // asks for the values that this attempt wrote (proto/record/step_values.h)
    const struct hash *cause; // asks for the event, run request or member change of the run with this cause
    bool wants_parameters;    // with `cause`: asks for its parameter set instead
};

// Gets a claim, result or skip record, which is not verified, and its items. Both last only for the call.
typedef void result_visit(void *context, struct bytes record, const struct row_list *list);
// Visits the records of the run with the query's cause, or else of the last runs up to its `listed_ms`.
void result_each_record(struct client *client, const struct result_query *query, result_visit *visit,
                        void *context);
// Returns the field, copied to `arena`. It is empty if the run has none or the query fails.
struct bytes result_fetch_field(struct client *client, const struct result_query *query, struct arena *arena);
// Finds the values of the run's chain, likewise. Returns false if it has none or they cannot be found.
bool result_fetch_parameters(struct client *client, const struct control_run *run, struct arena *arena,
                             struct parameter_set *ret_set);

#endif
