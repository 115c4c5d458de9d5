// open_claims.h - finds the claims that have no result, at startup and for EFFECT_QUERY_OPEN.
//
// Both functions collect items into `set`, and return 0 or an error of database_run. Each claim is compared
// with the items of its own run, so a node that piles thousands onto one run could cause quadratic work. The
// work is therefore limited in proportion to the size of the database.
#ifndef NODE_IO_STORE_OPEN_CLAIMS_H
#define NODE_IO_STORE_OPEN_CLAIMS_H

#include "node/io/store/result_set.h"

enum { OPEN_CLAIMS_RECENT_MS = 2 * 3600 * 1000 };

// Loads the recent items and the claims that have no result. "Recent" counts back from now or from the last
// stored due time, whichever is earlier, so a node that was off for a week still loads its last runs. The
// newest 512 items are always loaded, in case both times are wrong.
// Beyond the limit, it leaves out the older claims and sets `*ret_is_partial`.
int open_claims_load(struct result_set *set, int64_t wall_ms, bool *ret_is_partial) WARN_UNUSED;
// Answers EFFECT_QUERY_OPEN. A claim is left out if results cover it, or one skip record or success does.
// Returns STORE_TOO_COSTLY beyond the limit.
int open_claims_answer(struct result_set *set, const struct effect_query *query) WARN_UNUSED;

#endif
