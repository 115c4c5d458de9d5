#include "node/core/fleet/state/inquiries.h"

#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "node/core/fleet/state/self.h"
#include "node/ledger/attempt_table.h"
#include "proto/base/sorted_array.h"
#include "proto/base/time_units.h"

#include <stdlib.h>
#include <string.h>

enum { CLAIMS_DELAY_MS = 10 * 1000 }; // time for the last records to arrive
enum { JOB_LANE_COUNT = 64 };
enum { STEPS_PER_TRIGGER = 16 }; // a key's share of INQUIRY_STEP

static int compare(const struct tree_node *node, const void *key)
{
    const struct inquiry *a = (const void *)node, *b = key;
    int order =
        a->kind != b->kind ? (int)a->kind - (int)b->kind : attempts_series_compare(&a->subject, &b->subject);
    if (!order)
        order = ORDER_OF(a->subject.due_ms, b->subject.due_ms);
    return order ? order : memcmp(&a->subject.cause, &b->subject.cause, HASH_SIZE);
}

void inquiries_init(struct inquiries *inquiries, timer_callback *on_due, void *context)
{
    *inquiries = (struct inquiries){.on_due = on_due, .context = context};
    tree_init(&inquiries->all, compare);
}

static void free_inquiry(struct inquiry *inquiry)
{
    free(inquiry->detail);
    free(inquiry->list);
    free(inquiry);
}

void inquiries_deinit(struct inquiries *inquiries)
{
    while (inquiries->all.count)
        free_inquiry(tree_pop_any(&inquiries->all));
    for (size_t kind = 0; kind < INQUIRY_KIND_COUNT; kind++)
        free(inquiries->queues[kind].lanes);
    share_deinit(&inquiries->steps);
    free(inquiries->skips);
}

struct ledger_occurrence inquiry_about_chain(const char *job, const struct ledger_root *root)
{
    struct ledger_occurrence subject = inquiry_about(job);
    subject.due_ms = root->time_ms;
    subject.cause = root->cause;
    return subject;
}

struct inquiry *inquiry_open_chain(struct self *self, const char *job, struct ledger_root root,
                                   uint64_t delay_ms)
{
    const struct ledger_occurrence subject = inquiry_about_chain(job, &root);
    struct inquiry *inquiry = inquiry_open(self, INQUIRY_CHAIN, &subject, delay_ms, sizeof(bool));
    *(bool *)inquiry->detail = true;
    return inquiry;
}

bool inquiry_has_open_chain(const struct self *self, const char *job)
{
    for (const struct inquiry *inquiry = NULL; self->inquiries.queues[INQUIRY_CHAIN].count &&
                                               (inquiry = inquiry_next(self, INQUIRY_CHAIN, job, inquiry));)
        if (*(const bool *)inquiry->detail)
            return true;
    return false;
}

struct inquiry *inquiry_find(const struct self *self, enum inquiry_kind kind,
                             const struct ledger_occurrence *subject)
{
    return tree_find(&self->inquiries.all, &(struct inquiry){.kind = kind, .subject = *subject});
}

struct ledger_occurrence inquiry_about(const char *job)
{
    return attempts_occurrence(job, 0, &(struct attempts_key){0});
}

struct inquiry *inquiry_next(const struct self *self, enum inquiry_kind kind, const char *job,
                             const struct inquiry *last)
{
    if (!self->inquiries.queues[kind].count)
        return NULL;
    struct inquiry before = {.kind = kind, .subject = inquiry_about(job)};
    before.subject.due_ms = -1;
    struct inquiry *next = tree_find_after(&self->inquiries.all, last ? last : &before);
    return next && next->kind == kind && strcmp(next->subject.job, job) == 0 ? next : NULL;
}

void inquiry_wake(struct self *self, struct inquiry *inquiry, uint64_t delay_ms)
{
    timer_start(&self->timers, &inquiry->timer, self->now_ms + delay_ms, self->inquiries.on_due,
                inquiry->context);
}

struct inquiry *inquiry_open(struct self *self, enum inquiry_kind kind,
                             const struct ledger_occurrence *subject, uint64_t delay_ms, size_t detail_size)
{
    struct inquiry *inquiry = inquiry_find(self, kind, subject);
    if (!inquiry) {
        inquiry = base_alloc(1, sizeof *inquiry);
        *inquiry = (struct inquiry){.kind = kind,
                                    .subject = *subject,
                                    .context = self->inquiries.context,
                                    .detail = detail_size ? base_alloc(1, detail_size) : NULL};
        tree_add(&self->inquiries.all, &inquiry->node, inquiry);
        self->inquiries.queues[kind].count++;
    }
    if (inquiry->state == INQUIRY_ASKING)
        inquiry->state = INQUIRY_OUTDATED;
    inquiry->woken_ms = self->now_ms;
    inquiry_wake(self, inquiry, delay_ms);
    return inquiry;
}

static uint64_t trigger_limit(const struct self *self, const struct node_id *key)
{
    const struct scope *scope = permission_find_scope(&self->authority, key);
    return scope ? scope_trigger_limit(scope) : 0;
}

bool inquiry_share_is_used_up(const struct self *self, const struct node_id *key)
{
    return share_reaches(share_used(&self->inquiries.steps, key),
                         (struct share_amount){.count = STEPS_PER_TRIGGER * trigger_limit(self, key)});
}

struct inquiry *inquiry_open_step(struct self *self, const struct node_id *key,
                                  const struct ledger_occurrence *subject, uint64_t delay_ms,
                                  size_t detail_size)
{
    if (!inquiry_find(self, INQUIRY_STEP, subject) && inquiry_share_is_used_up(self, key))
        return NULL;
    struct inquiry *inquiry = inquiry_open(self, INQUIRY_STEP, subject, delay_ms, detail_size);
    inquiry_charge(self, inquiry, key);
    return inquiry;
}

void inquiry_charge(struct self *self, struct inquiry *inquiry, const struct node_id *key)
{
    if (!inquiry || !node_id_is_zero(&inquiry->payer))
        return;
    inquiry->payer = *key;
    share_charge(&self->inquiries.steps, &(struct share_owner){*key, SHARE_RESTRICTED}, SHARE_ONE);
}

bool inquiry_admit(struct self *self, struct share_accounts *examined, const struct node_id *key)
{
    const struct share_amount limit = {.count = STEPS_PER_TRIGGER * trigger_limit(self, key)};
    if (share_reaches(share_used(examined, key), limit) || inquiry_share_is_used_up(self, key)) {
        struct inquiries *all = &self->inquiries;
        struct inquiry_skip *skip = SORTED_GET_NODE(all->skips, all->skip_count, all->skip_capacity, key);
        skip->at_ms = self->now_ms;
        return false;
    }
    if (limit.count)
        share_charge(examined, &(struct share_owner){*key, SHARE_RESTRICTED}, SHARE_ONE);
    return true;
}

bool inquiry_has_skipped(const struct self *self, const struct node_id *key)
{
    const struct inquiry_skip *skip =
        sorted_lookup(SORTED(self->inquiries.skips, self->inquiries.skip_count, sorted_by_node), key);
    return inquiry_share_is_used_up(self, key) || (skip && self->now_ms < skip->at_ms + HOUR_MS);
}

void inquiry_enqueue(struct self *self, struct inquiry *inquiry, const struct node_id *key)
{
    struct inquiry_queue *queue = &self->inquiries.queues[inquiry->kind];
    inquiry->lane = key && trigger_limit(self, key)
                        ? bytes_load(key->b, 8) | JOB_LANE_COUNT
                        : short_hash(self->id.b, bytes_of_text(inquiry->subject.job)) % JOB_LANE_COUNT;
    struct inquiry_lane *lane = FIND_BY(queue->lanes, queue->lane_count, id, &inquiry->lane);
    inquiry->state = INQUIRY_QUEUED;
    inquiry->next = NULL;
    if (lane) {
        lane->last->next = inquiry;
        lane->last = inquiry;
    } else {
        *APPEND(queue->lanes, queue->lane_count, queue->lane_capacity) =
            (struct inquiry_lane){inquiry->lane, inquiry, inquiry};
    }
}

static size_t count_asking(const struct inquiry_queue *queue, uint64_t lane)
{
    size_t count = 0;
    for (const struct inquiry *each = queue->asking; each; each = each->next)
        count += each->lane == lane;
    return count;
}

struct inquiry *inquiry_dequeue(struct inquiry_queue *queue, size_t limit)
{
    size_t at = 0;
    while (at < queue->lane_count && count_asking(queue, queue->lanes[at].id) >= limit)
        at++;
    if (at == queue->lane_count)
        return NULL;
    const struct inquiry_lane lane = queue->lanes[at];
    SORTED_REMOVE(queue->lanes, queue->lane_count, at);
    if (lane.first->next)
        queue->lanes[queue->lane_count++] = (struct inquiry_lane){lane.id, lane.first->next, lane.last};
    return lane.first;
}

void inquiry_begin_query(struct self *self, struct inquiry *inquiry)
{
    struct inquiry_queue *queue = &self->inquiries.queues[inquiry->kind];
    inquiry->asked_ms = self->now_ms;
    inquiry->next = queue->asking;
    queue->asking = inquiry;
}

void inquiry_end_query(struct self *self, struct inquiry *inquiry)
{
    struct inquiry **link = &self->inquiries.queues[inquiry->kind].asking;
    for (; *link != inquiry; link = &(*link)->next)
        assert(*link);
    *link = inquiry->next;
}

void inquiry_open_cause(struct self *self, const struct ledger_occurrence *run,
                        const struct inquiry_cause *cause, const char *reason, uint64_t delay_ms)
{
    if (inquiry_find(self, INQUIRY_CAUSE, run))
        return;
    struct inquiry *inquiry = inquiry_open(self, INQUIRY_CAUSE, run, delay_ms, sizeof *cause);
    memcpy(inquiry->detail, cause, sizeof *cause);
    inquiry->list = base_copy_text(reason);
}

void inquiry_close(struct self *self, struct inquiry *inquiry)
{
    assert(inquiry->state == INQUIRY_ASKING);
    timer_stop(&self->timers, &inquiry->timer);
    self->inquiries.queues[inquiry->kind].count--;
    if (!node_id_is_zero(&inquiry->payer))
        share_release(&self->inquiries.steps, &inquiry->payer, SHARE_ONE);
    free_inquiry(tree_remove(&self->inquiries.all, inquiry));
}

void inquiry_open_claims(struct self *self, const char *job)
{
    const struct ledger_occurrence subject = inquiry_about(job);
    inquiry_open(self, INQUIRY_JOB_CLAIMS, &subject, inquiry_stagger_ms(self, CLAIMS_DELAY_MS), 0);
}

uint64_t inquiry_stagger_ms(const struct self *self, uint64_t delay_ms)
{
    return delay_ms + self->id.b[0] * delay_ms / 256;
}
