// watch.h - what happens on this node, kept for a moment for those who watch: people here, and other nodes.
//
// While nobody does, a note costs one comparison. Else notes wait until api/api_watch.c passes them on. They
// are for eyes alone and may be lost: so many a second are kept, twice as many of what went wrong, and the
// others are counted.
#ifndef NODE_CORE_CLIENT_WATCH_H
#define NODE_CORE_CLIENT_WATCH_H

#include "proto/control.h"

struct job;

enum {
    WATCH_NOTES_PER_S = 200,    // of this node
    WATCH_HEARD_PER_S = 500,    // of the whole fleet, by one who watches
    WATCH_SIZE_MAX = 32 * 1024, // of the notes that wait: one message
    WATCH_RECORDS_PER_S = 8,    // that go ahead of gossip
    WATCH_PEER_COUNT_MAX = 64,
    WATCH_PACE_MS = 20,      // between two passings on; the first after a silence does not wait
    WATCH_LEFT_OUT_MS = 250, // the same where there is only to say that some were left out
    WATCH_LEASE_MS = 30 * 1000,
    WATCH_RENEW_MS = 10 * 1000,
};

struct watch_peer { // another node, at which somebody watches
    struct node_id id;
    uint64_t until_ms; // monotonic
};

struct watch_member { // as it was told last
    struct node_id id;
    uint64_t print;
};

struct watch {
    struct watch_peer *peers; // owned
    size_t peer_count, peer_capacity;
    struct bytes *notes; // owned, and what they point to: encoded replies
    size_t note_count, note_capacity, note_size;
    uint32_t noted_count, heard_count, record_count; // in this second
    uint64_t unnoted_count;                          // left out here, and not said yet
    uint64_t second_ms, passed_ms; // monotonic: when this second began; when notes were last passed on

    // While somebody watches at this node:
    bool is_watched;
    char (*jobs)[NAME_JOB_ROOM]; // owned: that have changed
    size_t job_count, job_capacity;
    struct watch_member *members; // owned, by id
    size_t member_count, member_capacity;
    uint64_t member_changes;     // how many there had been at the last look
    uint64_t unheard_count;      // left out anywhere, and not said yet
    uint64_t renew_ms, sorry_ms; // monotonic: when others are asked again; when that count was last said
};

void watch_deinit(struct watch *watch);
void watch_clear(struct watch *watch); // the notes were passed on

// Of this node's own doing. `job` may be NULL. A result that is open tells of a start.
void watch_result(struct watch *watch, const struct job *job, const struct ledger_result *result);
void watch_verdict(struct watch *watch, const struct job *job, const struct ledger_verdict *verdict);
void watch_job(struct watch *watch, const char *name); // what is signed of it has changed
void watch_count_left_out(struct watch *watch);        // makes a note of unnoted_count, whatever the bounds
bool watch_is_within(uint32_t count, uint32_t per_s, enum ledger_status status);

// Another node wants the notes until then; a time that has passed ends that.
void watch_lease(struct watch *watch, const struct node_id *peer, uint64_t until_ms);

#endif
