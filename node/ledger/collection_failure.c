#include "node/ledger/collection_failure.h"

#include "proto/reason/reason.h"

const char *collection_failure_find(const char *reason)
{
    static const enum reason_code CODES[] = {REASON_COLLECT_FAILED, REASON_COLLECT_NO_SPACE,
                                             REASON_COLLECT_INTERRUPTED, REASON_COLLECT_IN_TASK};
    const char *clause = NULL;
    for (size_t i = 0; !clause && i < COUNT_OF(CODES); i++)
        clause = reason_find(reason, CODES[i]);
    return clause;
}

const char *collection_find_note(const char *reason)
{
    const char *clause = collection_failure_find(reason);
    clause = clause ? clause : reason_find(reason, REASON_COLLECT_NO_MATCH);
    return clause ? clause : reason_find(reason, REASON_UPSTREAM_FILES_EMPTY);
}
