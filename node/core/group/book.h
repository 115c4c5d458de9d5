// book.h - what the owner of a group knows of it, whom it has to ask, and who gets a permit: pure.
//
// A book has a page for each member, with the last list of that one (proto/permit_list.h). It is never
// stored. Nothing is granted from it until every member has answered twice:
//
//               answers                  answers a question that was put after all had answered once
//   UNASKED ------------> YIELDED ---------------------------------------------------------------> TOLD
//
// A member answers only whom it takes for the owner, and has closed a book of its own by then. One that it
// opens later needs an answer from here, which closes this one. So when all have answered once nobody else
// grants any more; and the second answer tells what was granted meanwhile, and makes void what is still on
// its way (permits.h). There are no epochs that a liar could raise, and no time-out but death. Members are
// asked only when somebody waits; one that comes later is asked alone.
//
// Within a scope the higher priority goes first, then the earlier due time, then the name of the job; nobody
// goes past one that waits. It gets a permit when fewer are held than it allows, and than any holder does.
#ifndef NODE_CORE_GROUP_BOOK_H
#define NODE_CORE_GROUP_BOOK_H

#include "proto/permit_list.h"

enum {
    BOOK_GATHER_MS = 200,  // what is due at one instant on several nodes is heard of before any of it goes
    BOOK_AGAIN_MS = 1000,  // an unanswered question is repeated
    BOOK_SILENT_MS = 7000, // who has something in the book and says nothing for so long is asked
};

enum book_stage { BOOK_UNASKED, BOOK_YIELDED, BOOK_TOLD };

struct book_line {
    struct permit_list_item item;   // is_held: or granted
    uint64_t since_ms;              // in this book
    uint16_t held_count;            // of one that waits: in its scope
    const struct book_line *holder; // one of those; good from book_decide to the next change
};

struct book_page {
    struct node_id node; // first
    enum book_stage stage;
    bool is_doubted;             // a process spoke for it that is not the one on this page
    bool has_news;               // it is to be told what is on its page
    bool is_called;              // for the caller: a link was opened only to ask it
    uint8_t tries;               // in vain, of this question
    uint64_t generation, serial; // of its list; 0: it has told none
    uint64_t question;           // that is open; 0: none
    uint64_t asked_ms, heard_ms;
    struct book_line *lines; // owned
    size_t count;
};

struct book { // zeroed, with a name and a question, it is empty
    char group[NAME_JOB_ROOM];
    uint64_t question;       // the last one put; begins by chance, so that no answer to another book fits
    struct book_page *pages; // owned, by node
    size_t count;
    uint64_t used_ms; // when it last had a line
    uint64_t look_ms; // for the caller: when it is looked at next
};

void book_deinit(struct book *book);
// These are the members now, in order of their ids. What the others held is free.
void book_set_members(struct book *book, const struct node_id *ids, size_t count);
struct book_page *book_find(const struct book *book, const struct node_id *node); // NULL: no member
void book_hear(struct book_page *page, const struct permit_list *list, uint64_t now_ms);

// Puts the questions that are due, while fewer than `open_max` are open, and grants what can be granted. Who
// has to hear of either `has_news`. Returns when there is more to do, unless something is heard before.
uint64_t book_decide(struct book *book, size_t open_max, uint64_t now_ms);
const struct book_page *book_find_awaited(const struct book *book); // NULL: all have told
// What a member is told, right after book_decide. For permit_list_deinit.
struct permit_list book_tell(const struct book *book, const struct book_page *page);

// <0: `a` goes first; 0: it is for the caller to say.
int book_compare(const struct permit_list_item *a, const struct permit_list_item *b);

#endif
