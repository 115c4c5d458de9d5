#include "node/core/jobs/replication/anti_entropy.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/overload.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/jobs_retention.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/replication/replication.h"
#include "proto/base/backoff.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct backoff RETRY = {ANTI_ENTROPY_RETRY_MS, ANTI_ENTROPY_RETRY_MS_MAX};

// --- comparing one batch of jobs with their replicas ---

static struct anti_entropy_peer *find_peer(struct anti_entropy_page *page, const struct node_id *id)
{
    return FIND_BY(page->peers, page->peer_count, id, id);
}

static bool is_current(const struct anti_entropy_page *page, uint64_t number)
{
    return page->deadline_ms && page->number == number;
}

static struct anti_entropy_peer *find_page_peer(struct ledger *ledger, const struct node_id *id,
                                                uint64_t number)
{
    struct anti_entropy_page *page = &ledger->anti_entropy.page;
    return is_current(page, number) ? find_peer(page, id) : NULL;
}

static void add_job(struct ledger *ledger, const char *name)
{
    struct anti_entropy_page *page = &ledger->anti_entropy.page;
    struct anti_entropy_job job = {0};
    struct owner_rank rank;
    // This walk also finds the records that were stored after their job had expired.
    if (retention_forget_expired(ledger, name) || transient_has_expired(name, ledger->self->wall_ms) ||
        !replication_find_replicas(ledger, name, &rank))
        return;
    memcpy(job.name, name, strlen(name) + 1);
    for (size_t i = 0; i < rank.count && !ledger->fleet->clone.is_passive; i++)
        if (!node_id_equal(&rank.nodes[i], &ledger->self->id) &&
            fleet_can_store(ledger->fleet, &rank.nodes[i]) && !fleet_is_worker(ledger->fleet, &rank.nodes[i]))
            job.replicas[job.replica_count++] = rank.nodes[i];
    // The inactive copy of a cloned node syncs only with the active copy, which has the same node id.
    if (ledger->fleet->clone.is_passive)
        job.replicas[job.replica_count++] = ledger->self->id;
    job.keys = settled_replicas_of(&rank, anti_entropy_is_per_node(ledger, name));
    if (!job.replica_count || !anti_entropy_plan(ledger, &job))
        return;
    for (size_t i = 0; i < job.replica_count; i++)
        if (!find_peer(page, &job.replicas[i]))
            *APPEND(page->peers, page->peer_count, page->peer_capacity) =
                (struct anti_entropy_peer){.id = job.replicas[i], .offer_count = MESSAGE_LIST_MAX};
    page->jobs[page->job_count++] = job;
}

static void extend_deadline(struct ledger *ledger)
{
    struct anti_entropy_page *page = &ledger->anti_entropy.page;
    page->deadline_ms = MAX_OF(ledger->self->now_ms + ANTI_ENTROPY_TIMEOUT_MS, page->patience_ms);
}

// Returns the page that the read is for, or NULL if that has ended.
static struct anti_entropy_page *page_of(const struct disk_read *read)
{
    struct ledger *ledger = read->context;
    const struct anti_entropy_scan *scan = read->detail;
    return is_current(&ledger->anti_entropy.page, scan->number) ? &ledger->anti_entropy.page : NULL;
}

// Like page_of(), for a row. Reading long histories takes time, which does not count against the peers.
static struct anti_entropy_page *extend_page(const struct disk_read *read)
{
    if (page_of(read))
        extend_deadline(read->context);
    return page_of(read);
}

static disk_row_callback read_names, read_ids;
static disk_done_callback on_names_read, on_job_read, on_ids_read;

static void query_names(struct ledger *ledger)
{
    struct anti_entropy_page *page = &ledger->anti_entropy.page;
    struct effect_query query = {
        .kind = EFFECT_QUERY_JOBS, .job = page->last, .limit = LIMIT_COMPARED_JOB_COUNT_MAX};
    anti_entropy_page_clear(page);
    page->number++;
    page->serial = ledger->anti_entropy.serial;
    page->began_ms = ledger->self->now_ms;
    page->patience_ms = 0;
    extend_deadline(ledger);
    // Round the time down, so that comparisons made within seconds of each other use the same time windows
    // and the store can reuse its cached digests.
    page->moment_ms = ledger->self->wall_ms / MESSAGE_WINDOW_MS * MESSAGE_WINDOW_MS;
    page->reading = 1; // one disk query is now in progress: the one below, which lists the job names
    page->has_more = false;
    anti_entropy_begin(ledger, &(struct anti_entropy_scan){.number = page->number}, &query, read_names,
                       on_names_read);
}

// Sets the timer for the end of the current page, or else for the next comparison.
static void set_timer(struct ledger *ledger)
{
    struct anti_entropy *state = &ledger->anti_entropy;
    struct self *self = ledger->self;
    timer_stop(&self->timers, &state->timer);
    if (state->is_walking)
        timer_start(&self->timers, &state->timer, state->page.deadline_ms, anti_entropy_advance, ledger);
    else if (state->is_wanted)
        timer_start_lazy(&self->timers, &state->timer,
                         MAX_OF(state->start_ms, timer_next_second_ms(self->now_ms)), anti_entropy_advance,
                         ledger);
}

static void end_walk(struct ledger *ledger)
{
    struct anti_entropy *state = &ledger->anti_entropy;
    state->is_walking = false;
    if (state->is_unsettled && !state->is_wanted) {
        state->is_wanted = true;
        state->start_ms = ledger->self->now_ms + state->retry_ms;
        state->retry_ms = backoff_next_ms(&RETRY, state->retry_ms);
    }
    set_timer(ledger);
}

static bool is_answered(const struct anti_entropy_peer *peer)
{
    return peer->has_compared && !peer->reading && !peer->is_offered && !peer->is_sending &&
           peer->end == peer->ids.size / HASH_SIZE;
}

static bool is_in_sync(struct anti_entropy_page *page, const struct anti_entropy_job *job)
{
    bool is_complete = true;
    for (size_t i = 0; i < job->replica_count; i++) {
        const struct anti_entropy_peer *peer = find_peer(page, &job->replicas[i]);
        is_complete &= peer->has_compared;
        is_complete &= !job->differs[i] || (is_answered(peer) && !peer->had_gaps);
    }
    return is_complete;
}

static void end_page(struct ledger *ledger)
{
    struct anti_entropy *state = &ledger->anti_entropy;
    struct anti_entropy_page *page = &state->page;
    for (size_t i = 0; i < page->job_count; i++) {
        bool is_settled_now = is_in_sync(page, &page->jobs[i]);
        state->is_unsettled |= !is_settled_now;
        if (!is_settled_now || page->serial != state->serial)
            continue;
        if (page->jobs[i].recent_ms)
            settled_jobs_add_recent(&state->settled, page->jobs[i].name, &page->jobs[i].keys);
        else
            settled_jobs_add(&state->settled, page->jobs[i].name, &page->jobs[i].keys);
    }
    bool has_more = page->has_more;
    anti_entropy_page_clear(page);
    if (has_more)
        query_names(ledger);
    else
        end_walk(ledger);
}

static void end_page_if_answered(struct ledger *ledger)
{
    struct anti_entropy_page *page = &ledger->anti_entropy.page;
    bool is_over = page->deadline_ms && !page->reading;
    for (size_t i = 0; i < page->peer_count; i++)
        is_over &= is_answered(&page->peers[i]);
    if (is_over)
        end_page(ledger);
}

// Returns true if an offer of this worker is still in a replica's queue, perhaps behind thousands of others
// (catch_up_turns.h). Repeating it would only add to the load.
static bool awaits_turn(const struct ledger *ledger)
{
    enum { WAIT_MS_MAX = 120 * 1000 };
    const struct anti_entropy_page *page = &ledger->anti_entropy.page;
    if (!fleet_is_attached(ledger->fleet, &ledger->self->id) || page->serial != ledger->anti_entropy.serial ||
        ledger->self->now_ms >= page->began_ms + WAIT_MS_MAX)
        return false;
    for (const struct anti_entropy_peer *peer = page->peers; peer < page->peers + page->peer_count; peer++) {
        const struct members_node *member = gossip_find(ledger->fleet->gossip, &peer->id);
        const struct link *link = links_find_working(ledger->net, &peer->id, false);
        // A full disk drops offers, and a newer link means that this one may have been lost.
        if (peer->is_offered && member && member->storage == MEMBER_STORAGE_OK && link &&
            link->opened_ms + ANTI_ENTROPY_TIMEOUT_MS <= page->deadline_ms)
            return true;
    }
    return false;
}

void anti_entropy_advance(void *context, struct timeout *timer)
{
    struct ledger *ledger = context;
    struct anti_entropy *state = CONTAINER_OF(timer, struct anti_entropy, timer);
    const bool is_overdue = state->is_walking && ledger->self->now_ms >= state->page.deadline_ms;
    if (is_overdue && awaits_turn(ledger)) {
        extend_deadline(ledger);
    } else if (is_overdue) {
        state->is_unsettled |= state->page.reading > 0;
        end_page(ledger);
    } else if (!state->is_walking && state->is_wanted && ledger->self->now_ms >= state->start_ms &&
               fleet_is_settled(ledger->fleet) &&
               (state->is_leaving ||
                ledger->self->now_ms >= state->start_ms + overload_backoff_ms(ledger->fleet->gossip))) {
        state->is_walking = true;
        state->is_wanted = state->is_unsettled = false;
        state->page.last[0] = 0;
        query_names(ledger);
    }
    set_timer(ledger);
}

bool anti_entropy_is_synced(struct ledger *ledger)
{
    struct anti_entropy *state = &ledger->anti_entropy;
    if (!state->is_leaving && timer_is_running(&state->stand_in_timer))
        anti_entropy_recheck(ledger);
    state->is_leaving = true;
    if (!state->is_walking && !state->is_wanted)
        return true;
    state->start_ms = ledger->self->now_ms;
    anti_entropy_advance(ledger, &state->timer);
    return false;
}

// --- comparing ---

static void send_compare(struct ledger *ledger, const struct anti_entropy_peer *peer)
{
    const struct anti_entropy_page *page = &ledger->anti_entropy.page;
    struct message_compare compare = {.number = page->number, .moment_ms = page->moment_ms};
    compare.jobs = base_alloc(page->job_count, sizeof *compare.jobs);
    for (size_t i = 0; i < page->job_count; i++) {
        const struct anti_entropy_job *job = &page->jobs[i];
        if (!node_id_is_among(&peer->id, job->replicas, job->replica_count))
            continue;
        struct message_compare_job *item = &compare.jobs[compare.count++];
        item->index = (uint16_t)i;
        item->from_ms = job->windows.from_ms;
        item->omitted_ms = job->windows.omitted_ms;
        snprintf(item->job, sizeof item->job, "%s", job->name);
        message_digest(bytes_of(job->windows.digests, sizeof job->windows.digests), item->digest);
    }
    LINKS_SEND(ledger->net, &peer->id, MESSAGE_COMPARE, message_compare_encode, &compare);
    free(compare.jobs);
}

static void read_names(const struct disk_read *read, const struct event_row *row)
{
    const struct bytes names = row->is.list;
    struct anti_entropy_page *page = extend_page(read);
    if (!page)
        return;
    if (!page->jobs)
        page->jobs = base_alloc(LIMIT_COMPARED_JOB_COUNT_MAX, sizeof *page->jobs);
    for (size_t at = 0; at < names.size && page->job_count < LIMIT_COMPARED_JOB_COUNT_MAX;) {
        const char *name = (const char *)names.data + at;
        memcpy(page->last, name, strlen(name) + 1);
        add_job(read->context, name);
        at += strlen(name) + 1;
    }
}

static void read_digests(const struct disk_read *read, const struct event_row *row)
{
    const struct anti_entropy_scan *scan = read->detail;
    struct anti_entropy_page *page = extend_page(read);
    assert(row->is.list.size == sizeof page->jobs[0].windows);
    if (page)
        memcpy(&page->jobs[scan->index].windows, row->is.list.data, row->is.list.size);
}

static void on_names_read(const struct disk_read *read)
{
    struct ledger *ledger = read->context;
    struct anti_entropy_page *page = page_of(read);
    if (!page)
        return;
    page->has_more = read->has_more;
    page->reading = page->job_count;
    for (size_t i = 0; i < page->job_count; i++) {
        const struct anti_entropy_scan scan = {.number = page->number, .index = (uint16_t)i};
        struct effect_query query =
            anti_entropy_query(ledger, EFFECT_QUERY_DIGESTS, page->jobs[i].name, 0, page->moment_ms);
        query.recent_ms = page->jobs[i].recent_ms;
        query.recent_runs = page->jobs[i].recent_runs;
        anti_entropy_begin(ledger, &scan, &query, read_digests, on_job_read);
    }
    end_page_if_answered(ledger);
}

static void on_job_read(const struct disk_read *read)
{
    struct ledger *ledger = read->context;
    struct anti_entropy_page *page = page_of(read);
    if (!page)
        return;
    assert(page->reading > 0);
    if (--page->reading)
        return;
    const uint64_t read_ms = ledger->self->now_ms - page->began_ms;
    page->patience_ms = ledger->self->now_ms +
                        MIN_OF(ANTI_ENTROPY_SLOWER_FACTOR * read_ms, (uint64_t)ANTI_ENTROPY_RETRY_MS_MAX);
    extend_deadline(ledger);
    for (size_t i = 0; i < page->peer_count; i++)
        send_compare(ledger, &page->peers[i]);
}

// Returns how many time windows of the job's records to offer to the peer. The count runs from the newest
// window back to the oldest one in which this node has records and its digest differs from the peer's.
// Matching windows in between are offered too, because they are small and because a run's output moves to a
// newer window when the run ends.
static uint8_t count_differing(const struct message_windows *here, const struct message_windows *there)
{
    static const uint8_t none[MESSAGE_DIGEST_SIZE];
    uint8_t count = MESSAGE_WINDOW_COUNT;
    while (count && (memcmp(here->digests[count - 1], none, sizeof none) == 0 ||
                     memcmp(here->digests[count - 1], there->digests[count - 1], sizeof none) == 0))
        count--;
    return count;
}

static void read_differing(struct ledger *ledger, struct anti_entropy_peer *peer,
                           const struct message_compared_job *compared)
{
    struct anti_entropy_page *page = &ledger->anti_entropy.page;
    struct anti_entropy_job *job = compared->index < page->job_count ? &page->jobs[compared->index] : NULL;
    uint8_t windows = job && node_id_is_among(&peer->id, job->replicas, job->replica_count)
                          ? count_differing(&job->windows, &compared->windows)
                          : 0;
    if (!windows)
        return;
    const struct anti_entropy_scan scan = {
        .peer = peer->id, .number = page->number, .index = compared->index};
    struct effect_query query =
        anti_entropy_query(ledger, EFFECT_QUERY_IDS, job->name, compared->windows.from_ms, page->moment_ms);
    query.windows = windows;
    for (size_t k = 0; k < job->replica_count; k++)
        job->differs[k] |= node_id_equal(&job->replicas[k], &peer->id);
    peer->reading++;
    anti_entropy_begin(ledger, &scan, &query, read_ids, on_ids_read);
}

bool anti_entropy_on_compared(struct ledger *ledger, const struct node_id *from, struct bytes body)
{
    struct message_compared compared;
    if (message_compared_decode(body, &compared))
        return false;
    struct anti_entropy_peer *peer = find_page_peer(ledger, from, compared.number);
    if (!peer || peer->has_compared)
        return true;
    peer->has_compared = true;
    extend_deadline(ledger);
    for (size_t i = 0; i < compared.count; i++)
        read_differing(ledger, peer, &compared.differing[i]);
    end_page_if_answered(ledger);
    return true;
}

// --- offering ---

static const struct hash *ids_of(const struct anti_entropy_peer *peer)
{
    return (const struct hash *)peer->ids.data;
}

static int by_id_and_position(const void *a, const void *b)
{
    const struct hash *left = *(const struct hash *const *)a, *right = *(const struct hash *const *)b;
    int order = memcmp(left, right, sizeof *left);
    return order ? order : ORDER_OF(left, right);
}

// Keeps only the first copy of each id. A record that covers many jobs is listed once for each of them.
static void drop_repeated_ids(struct buffer *list)
{
    struct hash *ids = (struct hash *)list->data;
    size_t count = list->size / HASH_SIZE, kept = 0;
    AUTO_FREE struct hash **sorted = base_alloc(count + 1, sizeof *sorted);
    for (size_t i = 0; i < count; i++)
        sorted[i] = &ids[i];
    qsort(sorted, count, sizeof *sorted, by_id_and_position);
    for (size_t i = count; i-- > 1;)
        if (hash_equal(sorted[i], sorted[i - 1]))
            *sorted[i] = (struct hash){{0}};
    for (size_t i = 0; i < count; i++)
        if (!hash_is_zero(&ids[i]))
            ids[kept++] = ids[i];
    list->size = kept * HASH_SIZE;
}

static void offer_next(struct ledger *ledger, struct anti_entropy_peer *peer)
{
    size_t count = MIN_OF(peer->ids.size / HASH_SIZE - peer->end, peer->offer_count);
    if (!count)
        return;
    const struct message_offer offer = {
        .number = ledger->anti_entropy.page.number, .ids = ids_of(peer) + peer->end, .count = count};
    peer->first = peer->end;
    peer->end += count;
    peer->is_offered = true;
    extend_deadline(ledger);
    LINKS_SEND(ledger->net, &peer->id, MESSAGE_OFFER, message_offer_encode, &offer);
}

static void read_ids(const struct disk_read *read, const struct event_row *row)
{
    const struct anti_entropy_scan *scan = read->detail;
    struct anti_entropy_page *page = extend_page(read);
    struct anti_entropy_peer *peer = page ? find_peer(page, &scan->peer) : NULL;
    if (peer)
        buffer_add(&peer->ids, row->is.list.data, row->is.list.size);
}

static void on_ids_read(const struct disk_read *read)
{
    struct ledger *ledger = read->context;
    const struct anti_entropy_scan *scan = read->detail;
    struct anti_entropy_peer *peer = find_page_peer(ledger, &scan->peer, scan->number);
    if (!peer)
        return;
    assert(peer->reading > 0);
    if (--peer->reading)
        return;
    drop_repeated_ids(&peer->ids);
    offer_next(ledger, peer);
    end_page_if_answered(ledger);
}

// Sends the records of one batch, and then the empty list that ends this node's turn at the peer.
static void send_batch(struct ledger *ledger, const struct node_id *to, const struct bytes *envelopes,
                       size_t count)
{
    for (size_t at = 0, written = 1; written; at += written) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        written = message_list_encode(at < count ? envelopes + at : NULL, count - at, &body);
        (void)links_send(ledger->net, to, MESSAGE_CATCH_UP, buffer_view(&body));
    }
}

// Finishes an offer and makes the next one. `unsent` is the first record that did not fit into the batch, or
// NULL. The next offer then starts with that record, and is only as long as the part that did fit.
static void end_offer(struct ledger *ledger, struct anti_entropy_peer *peer, const struct hash *unsent)
{
    size_t end = peer->first + 1; // always advance, whatever the peer asked for
    while (end < peer->end && !(unsent && hash_equal(&ids_of(peer)[end], unsent)))
        end++;
    size_t count = end < peer->end ? end - peer->first : peer->offer_count + peer->offer_count / 4;
    peer->offer_count = MIN_OF(MAX_OF(count, (size_t)ANTI_ENTROPY_OFFER_COUNT_MIN), (size_t)MESSAGE_LIST_MAX);
    peer->end = end;
    offer_next(ledger, peer);
    end_page_if_answered(ledger);
}

static void batch_record(const struct disk_read *read, const struct event_row *row)
{
    struct anti_entropy_scan *scan = read->detail;
    (void)extend_page(read);
    if (scan->held_size >= ANTI_ENTROPY_BATCH_SIZE) {
        if (!scan->is_full)
            scan->unsent = row->record;
        scan->is_full = true;
        return;
    }
    *APPEND(scan->held, scan->held_count, scan->held_capacity) =
        bytes_of(base_copy(row->envelope.data, row->envelope.size), row->envelope.size);
    scan->held_size += row->envelope.size;
}

static void on_records_read(const struct disk_read *read)
{
    struct ledger *ledger = read->context;
    const struct anti_entropy_scan *scan = read->detail;
    struct anti_entropy_peer *peer = find_page_peer(ledger, &scan->peer, scan->number);
    send_batch(ledger, &scan->peer, scan->held, scan->held_count);
    if (!peer)
        return;
    peer->is_sending = false;
    end_offer(ledger, peer, hash_is_zero(&scan->unsent) ? NULL : &scan->unsent);
}

bool anti_entropy_on_missing(struct ledger *ledger, const struct node_id *from, struct bytes body)
{
    struct message_offer missing;
    if (message_offer_decode(body, &missing))
        return false;
    struct anti_entropy_peer *peer = find_page_peer(ledger, from, missing.number);
    if (!peer || !peer->is_offered) {
        if (missing.count)
            send_batch(ledger, from, NULL, 0); // the offer has timed out, so let the next peer have its turn
        return true;
    }
    peer->is_offered = false;
    extend_deadline(ledger);
    if (!missing.count) {
        end_offer(ledger, peer, NULL);
        return true;
    }
    size_t count = MIN_OF(missing.count, (size_t)ANTI_ENTROPY_BATCH_COUNT);
    struct anti_entropy_scan scan = {.peer = *from, .number = missing.number};
    struct effect_query query = {.kind = EFFECT_QUERY_RECORDS,
                                 .ids = bytes_of(missing.ids, count * HASH_SIZE)};
    if (count < missing.count)
        scan.unsent = missing.ids[count];
    peer->had_gaps = peer->is_sending = true;
    anti_entropy_begin(ledger, &scan, &query, batch_record, on_records_read);
    return true;
}

static void send_cut(const struct disk_read *read, const struct event_row *row)
{
    const struct anti_entropy_scan *scan = read->detail;
    if (row->kind == EVENT_ROW_SEGMENT && scan->segment < row->is.segment.cut.until)
        (void)replication_send(read->context, &scan->peer, &row->envelope, 1);
}

void anti_entropy_send_cut(struct ledger *ledger, const struct node_id *from, const struct run_id *run,
                           uint32_t segment)
{
    const struct anti_entropy_scan scan = {.peer = *from, .segment = segment};
    struct effect_query query = {
        .kind = EFFECT_QUERY_SEGMENTS, .run = *run, .from = LEDGER_LATEST_CUT, .limit = 1};
    anti_entropy_begin(ledger, &scan, &query, send_cut, NULL);
}
