// history_page.h - the newest part of a window of history, of which nothing is missing.
//
// Each disk tells its newest `limit` records of the window, and none says where it stopped. One that was cut
// short has told `limit` records that end no earlier than what it left out. So whatever is later than the
// `limit`-th newest end that was heard of is whole, and that is the page; the next one begins at this floor.
// A millisecond is never parted: where all ends are the same, the disks are asked for more.
//
// Jobs have nothing to do with each other, so their rows lie on several piles, and no step needs all at once.
#ifndef NODE_CORE_LEDGER_HISTORY_PAGE_H
#define NODE_CORE_LEDGER_HISTORY_PAGE_H

#include "node/core/ledger/history.h"

enum { HISTORY_PAGE_PILE_COUNT = 64 };

struct history_page_end { // the last due time of a record
    int64_t at_ms;
    uint64_t series; // a hash: the same end comes from several disks, and as claim and as result
};

struct history_page_pile {
    struct history gather;
    size_t taken_count;
};

struct history_page {
    int64_t since_ms, until_ms; // both belong to the window
    uint32_t limit;
    struct history_page_end *ends; // owned: the newest `limit`, the newest first
    size_t end_count, end_capacity;
    struct history_page_pile piles[HISTORY_PAGE_PILE_COUNT];
    size_t sorted_count; // of the piles; the caller sorts them, and counts
};

struct history_page *history_page_new(int64_t since_ms, int64_t until_ms, uint32_t limit);
void history_page_free(struct history_page *page); // NULL is none

// A claim, result or verdict, as for history_row.
void history_page_row(struct history_page *page, const struct event_row *row, const struct node_id *source);
// What is later than this is whole. Before since_ms: the whole window is.
int64_t history_page_floor_ms(const struct history_page *page);
bool history_page_is_crowded(const struct history_page *page); // nothing is whole: the limit is too low
// The newest due time of the sorted piles that was not taken yet; its parts stand behind it. NULL: none.
const struct history_due *history_page_take(struct history_page *page);

#endif
