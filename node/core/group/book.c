#include "node/core/group/book.h"

#include "proto/sorted.h"

#include <stdlib.h>
#include <string.h>

void book_deinit(struct book *book)
{
    for (size_t i = 0; i < book->count; i++)
        free(book->pages[i].lines);
    free(book->pages);
    book->pages = NULL;
    book->count = 0;
}

struct book_page *book_find(const struct book *book, const struct node_id *node)
{
    size_t at;
    return sorted_find(SORTED(book->pages, book->count, sorted_by_node), node, &at) ? &book->pages[at] : NULL;
}

void book_set_members(struct book *book, const struct node_id *ids, size_t count)
{
    struct book_page *pages = base_alloc(count + 1, sizeof *pages);
    for (size_t i = 0; i < count; i++) {
        struct book_page *page = book_find(book, &ids[i]);
        pages[i] = page ? *page : (struct book_page){.node = ids[i]};
        if (page)
            page->lines = NULL;
    }
    book_deinit(book);
    book->pages = pages;
    book->count = count;
}

// --- what members say ---

// What was granted stays so while it is listed: the member may not have heard of it yet.
static void take_lines(struct book_page *page, const struct permit_list *list, uint64_t now_ms)
{
    struct book_line *lines = list->count ? base_alloc(list->count, sizeof *lines) : NULL;
    size_t known_count = page->generation == list->generation ? page->count : 0;
    for (size_t i = 0; i < list->count; i++) {
        lines[i] = (struct book_line){.item = list->items[i], .since_ms = now_ms};
        for (size_t k = 0; k < known_count; k++) {
            if (page->lines[k].item.id != lines[i].item.id)
                continue;
            lines[i].item.is_held |= page->lines[k].item.is_held;
            lines[i].since_ms = page->lines[k].since_ms;
            break;
        }
    }
    free(page->lines);
    page->lines = lines;
    page->count = list->count;
    page->generation = list->generation;
    page->serial = list->serial;
}

// Generations tell nothing of which process is the later one: a disk may have been put back. An answer does.
void book_hear(struct book_page *page, const struct permit_list *list, uint64_t now_ms)
{
    bool is_answer = page->question && list->question == page->question;
    bool is_same = !page->generation || page->generation == list->generation;
    if (is_answer) {
        page->stage = page->stage == BOOK_UNASKED ? BOOK_YIELDED : BOOK_TOLD;
        page->question = 0;
        page->is_doubted = false;
    } else if (!is_same) {
        page->is_doubted = true;
        return;
    }
    if (!is_same || list->serial > page->serial)
        take_lines(page, list, now_ms);
    page->heard_ms = now_ms;
    page->has_news |= list->count > 0;
}

// --- questions ---

const struct book_page *book_find_awaited(const struct book *book)
{
    const struct book_page *awaited = NULL;
    for (size_t i = 0; i < book->count; i++)
        if (book->pages[i].stage < (awaited ? awaited->stage : BOOK_TOLD))
            awaited = &book->pages[i];
    return awaited;
}

static bool has_waiting(const struct book *book)
{
    for (size_t i = 0; i < book->count; i++) {
        if (book->pages[i].is_doubted)
            return true; // for all that is known
        for (size_t k = 0; k < book->pages[i].count; k++)
            if (!book->pages[i].lines[k].item.is_held)
                return true;
    }
    return false;
}

// `surveyed`: the stage whose members are asked now; BOOK_TOLD: none is. UINT64_MAX: never.
static uint64_t ask_time_ms(const struct book_page *page, enum book_stage surveyed)
{
    if (page->stage != BOOK_TOLD && page->stage != surveyed)
        return UINT64_MAX;
    if (page->question)
        return page->asked_ms + BOOK_AGAIN_MS;
    if (page->stage != BOOK_TOLD || page->is_doubted)
        return 0;
    return page->count ? page->heard_ms + BOOK_SILENT_MS : UINT64_MAX; // its last, empty list may be lost
}

static void ask(struct book *book, struct book_page *page, uint64_t now_ms)
{
    page->tries = page->question ? (uint8_t)MIN_OF(page->tries + 1, UINT8_MAX) : 0;
    while (!page->question)
        page->question = ++book->question;
    page->asked_ms = now_ms;
    page->has_news = true;
}

static uint64_t ask_all(struct book *book, size_t open_max, uint64_t now_ms)
{
    const struct book_page *awaited = has_waiting(book) ? book_find_awaited(book) : NULL;
    enum book_stage surveyed = awaited ? awaited->stage : BOOK_TOLD;
    uint64_t next_ms = UINT64_MAX;
    size_t open_count = 0;
    for (size_t i = 0; i < book->count; i++)
        open_count += book->pages[i].question && ask_time_ms(&book->pages[i], surveyed) != UINT64_MAX;
    for (size_t i = 0; i < book->count; i++) {
        struct book_page *page = &book->pages[i];
        if (!page->question && open_count >= open_max)
            continue;
        if (ask_time_ms(page, surveyed) <= now_ms) {
            open_count += !page->question;
            ask(book, page, now_ms);
        }
        next_ms = MIN_OF(next_ms, ask_time_ms(page, surveyed));
    }
    return next_ms;
}

// --- permits ---

struct place {
    struct book_page *page;
    struct book_line *line;
};

int book_compare(const struct permit_list_item *a, const struct permit_list_item *b)
{
    if (a->is_held != b->is_held)
        return a->is_held ? -1 : 1;
    if (a->priority != b->priority)
        return a->priority > b->priority ? -1 : 1;
    if (a->due_ms != b->due_ms)
        return a->due_ms < b->due_ms ? -1 : 1;
    return strcmp(a->job, b->job);
}

// Pages are in order of their nodes, and lines as they were listed.
static int compare_places(const void *left, const void *right)
{
    const struct place *a = left, *b = right;
    if (a->line->item.scope != b->line->item.scope)
        return a->line->item.scope < b->line->item.scope ? -1 : 1;
    int order = book_compare(&a->line->item, &b->line->item);
    if (order || a->page != b->page)
        return order ? order : a->page < b->page ? -1 : 1;
    return (a->line > b->line) - (a->line < b->line);
}

static uint64_t gathered_ms(const struct place *places, size_t count)
{
    uint64_t at_ms = UINT64_MAX;
    for (size_t i = 0; i < count; i++)
        if (!places[i].line->item.is_held)
            at_ms = MIN_OF(at_ms, places[i].line->since_ms + BOOK_GATHER_MS);
    return at_ms;
}

// The places are those of one scope, in order.
static void grant_scope(const struct place *places, size_t count, bool may_grant)
{
    size_t held_count = 0, limit = SIZE_MAX;
    for (; held_count < count; held_count++) {
        struct permit_list_item *item = &places[held_count].line->item;
        limit = MIN_OF(limit, item->limit);
        if (!item->is_held && (!may_grant || held_count >= limit))
            break;
        places[held_count].page->has_news |= !item->is_held;
        item->is_held = true;
    }
    for (size_t i = held_count; i < count; i++) {
        places[i].line->held_count = (uint16_t)MIN_OF(held_count, (size_t)UINT16_MAX);
        places[i].line->holder = held_count ? places[held_count - 1].line : NULL;
    }
}

static uint64_t grant_all(struct book *book, uint64_t now_ms)
{
    struct place *places = NULL;
    size_t count = 0, capacity = 0;
    uint64_t next_ms = UINT64_MAX;
    bool is_whole = !book_find_awaited(book);
    for (size_t i = 0; i < book->count; i++)
        for (size_t k = 0; k < book->pages[i].count; k++)
            *APPEND(places, count, capacity) = (struct place){&book->pages[i], &book->pages[i].lines[k]};
    if (!count)
        return next_ms;
    book->used_ms = now_ms;
    qsort(places, count, sizeof *places, compare_places);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && places[end].line->item.scope == places[first].line->item.scope)
            end++;
        uint64_t at_ms = gathered_ms(places + first, end - first);
        grant_scope(places + first, end - first, is_whole && at_ms <= now_ms);
        if (at_ms > now_ms)
            next_ms = MIN_OF(next_ms, at_ms);
    }
    free(places);
    return next_ms;
}

uint64_t book_decide(struct book *book, size_t open_max, uint64_t now_ms)
{
    uint64_t ask_ms = ask_all(book, open_max, now_ms), grant_ms = grant_all(book, now_ms);
    return MIN_OF(ask_ms, grant_ms);
}

struct permit_list book_tell(const struct book *book, const struct book_page *page)
{
    const struct book_page *awaited = page->count ? book_find_awaited(book) : NULL;
    struct permit_list list = {.generation = page->generation,
                               .serial = page->serial,
                               .question = page->question,
                               .awaited = awaited ? awaited->node : (struct node_id){{0}},
                               .items = base_alloc(page->count + 1, sizeof *list.items),
                               .count = page->count};
    memcpy(list.group, book->group, sizeof list.group);
    for (size_t i = 0; i < page->count; i++) {
        const struct book_line *line = &page->lines[i];
        list.items[i] = line->item;
        list.items[i].held_count = line->item.is_held ? 0 : line->held_count;
        if (list.items[i].held_count)
            memcpy(list.items[i].job, line->holder->item.job, sizeof list.items[i].job);
    }
    return list;
}
