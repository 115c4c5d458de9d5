#include "node/core/jobs/answers/topics.h"

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"
#include "proto/record/spread_settings.h"
#include "proto/record/transient_job.h"

#include <string.h>

static struct hash topic_of_job(const char *job)
{
    char name[NAME_JOB_SIZE];
    transient_strip(job, name);
    return hash_tagged("katydid-topic-1", bytes_of_text(name));
}

static struct hash topic_of_id(const uint8_t id[NODE_ID_SIZE]) // of a run's output, or of a node's feed
{
    static_assert((int)RUN_ID_SIZE == (int)NODE_ID_SIZE, "both ids are topics");
    struct hash topic = {0};
    memcpy(topic.b, id, NODE_ID_SIZE);
    return topic;
}

struct hash topics_of_query(const struct effect_query *query)
{
    if (query->kind == EFFECT_QUERY_SEGMENTS)
        return topic_of_id(query->run.b);
    return query->kind == EFFECT_QUERY_CAUSE ? query->cause : topic_of_job(query->job);
}

static bool is_about(const struct topics_subscription *item, const struct hash *topic)
{
    return hash_is_zero(topic) || hash_equal(&item->topic, topic);
}

// Drops the subscriptions that have expired, and those of `node` to `topic`. A zero topic stands for all.
static void drop(const struct answers *answers, struct topics_list *list, const struct node_id *node,
                 struct hash topic)
{
    for (size_t i = list->count; i-- > 0;)
        if (answers->self->now_ms >= list->items[i].until_ms ||
            (node_id_equal(&list->items[i].node, node) && is_about(&list->items[i], &topic)))
            SORTED_REMOVE(list->items, list->count, i);
}

static void renew(const struct answers *answers, struct topics_list *list, const struct node_id *node,
                  struct hash topic, uint64_t life_ms)
{
    drop(answers, list, node, topic);
    *APPEND(list->items, list->count, list->capacity) = (struct topics_subscription){
        .topic = topic, .node = *node, .until_ms = answers->self->now_ms + life_ms};
}

void topics_subscribe_node(struct answers *answers, const struct node_id *node, struct hash topic)
{
    struct topics_list *list = &answers->node_topics;
    renew(answers, list, node, topic, TOPICS_LIFE_MS);
    if (list->count > TOPICS_NODES_COUNT_MAX)
        SORTED_REMOVE(list->items, list->count, 0);
}

void topics_subscribe(struct answers *answers, const struct answer *answer, uint64_t life_ms)
{
    struct topics_list *list = &answers->client_topics;
    const uint64_t until_ms = MIN_OF(topics_end_ms(answers, answer), answers->self->now_ms + life_ms);
    topics_unsubscribe(answers, answer->client, &answer->topic);
    *APPEND(list->items, list->count, list->capacity) =
        (struct topics_subscription){.topic = answer->topic, .client = answer->client, .until_ms = until_ms};
}

void topics_doubt(struct answers *answers, const struct answer *answer)
{
    enum { LONG_WAIT_MS = 5000 }; // for the end of a run, which every version reports
    const bool is_long = answer->kind == CONTROL_WAIT && !answer->limit;
    if (!hash_is_zero(&answer->topic))
        topics_subscribe(answers, answer, is_long ? LONG_WAIT_MS : TOPICS_DOUBT_MS);
}

void topics_unsubscribe(struct answers *answers, uint64_t client, const struct hash *topic)
{
    struct topics_list *list = &answers->client_topics;
    for (size_t i = list->count; i-- > 0;)
        if (list->items[i].client == client && is_about(&list->items[i], topic))
            SORTED_REMOVE(list->items, list->count, i);
}

uint64_t topics_end_ms(const struct answers *answers, const struct answer *answer)
{
    const struct topics_list *list = &answers->client_topics;
    uint64_t end_ms = UINT64_MAX;
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].client == answer->client && is_about(&list->items[i], &answer->topic))
            end_ms = MIN_OF(end_ms, list->items[i].until_ms);
    return end_ms;
}

void topics_await(struct answers *answers, struct answer *answer)
{
    const uint64_t end_ms = MIN_OF(topics_end_ms(answers, answer), answer->deadline_ms);
    answer->stage = ANSWER_WAITING;
    answer_continue_at(answers, answer, MAX_OF(end_ms, MAX_OF(answer->rest_ms, answers->self->now_ms)));
}

void topics_wake(struct answers *answers, const struct hash *topic, uint64_t delay_ms)
{
    const uint64_t until_ms = answers->self->now_ms + delay_ms;
    for (size_t i = 0; i < answers->client_topics.count; i++) {
        struct topics_subscription *item = &answers->client_topics.items[i];
        if (item->until_ms <= until_ms || !is_about(item, topic))
            continue;
        item->until_ms = until_ms;
        for (size_t k = 0; k < answers->count; k++)
            if (answers->items[k]->client == item->client && answers->items[k]->stage == ANSWER_WAITING)
                topics_await(answers, answers->items[k]);
    }
}

static void notify(struct answers *answers, struct hash topic)
{
    struct topics_list *list = &answers->node_topics;
    topics_wake(answers, &topic, 0);
    for (size_t i = list->count; i-- > 0;) {
        const bool has_expired = answers->self->now_ms >= list->items[i].until_ms;
        if (!has_expired && !hash_equal(&list->items[i].topic, &topic))
            continue;
        if (!has_expired)
            (void)links_send(answers->net, &list->items[i].node, MESSAGE_CAUSE_CHANGED,
                             bytes_of(topic.b, sizeof topic.b));
        SORTED_REMOVE(list->items, list->count, i);
    }
}

void topics_job_changed(struct answers *answers, const char *job)
{
    if (answers->client_topics.count || answers->node_topics.count)
        notify(answers, topic_of_job(job));
}

void topics_run_changed(struct answers *answers, const struct event_row *row)
{
    const struct ledger_occurrence *run = row_occurrence(row);
    if (!run || !(answers->client_topics.count || answers->node_topics.count))
        return;
    const struct ledger_root root =
        row->kind == EVENT_ROW_CLAIM ? ledger_root_of(&row->is.claim.root, run->due_ms) : row_root(row);
    if (!spread_task_of(&run->target).number)
        notify(answers, chain_key_topic(chain_key_tag(&root)));
    topics_job_changed(answers, run->job);
    if (!hash_is_zero(&run->cause))
        notify(answers, run->cause);
}

void topics_output_changed(struct answers *answers, const struct run_id *run)
{
    notify(answers, topic_of_id(run->b));
}

bool topics_subscribe_feeds(struct answers *answers, const struct node_id *node,
                            const struct message_watch *lease)
{
    drop(answers, &answers->feed_topics, node, (struct hash){0});
    if (topics_count_readers(answers, &answers->self->id) == TOPICS_READER_COUNT_MAX)
        return false;
    for (size_t i = 0; i < lease->node_count; i++)
        renew(answers, &answers->feed_topics, node, topic_of_id(lease->nodes[i].b), lease->lease_ms);
    renew(answers, &answers->feed_topics, node, topic_of_id(answers->self->id.b), lease->lease_ms);
    return true;
}

void topics_expire_feeds(struct answers *answers)
{
    drop(answers, &answers->feed_topics, &(struct node_id){0}, (struct hash){0});
}

size_t topics_count_readers(const struct answers *answers, const struct node_id *feed)
{
    const struct hash topic = topic_of_id(feed->b);
    size_t count = 0;
    for (size_t i = 0; i < answers->feed_topics.count; i++)
        count += hash_equal(&answers->feed_topics.items[i].topic, &topic);
    return count;
}

size_t topics_publish(struct answers *answers, const struct node_id *feed, enum message_type type,
                      struct bytes body)
{
    const struct hash topic = topic_of_id(feed->b);
    size_t failed_count = 0;
    for (size_t i = 0; i < answers->feed_topics.count; i++) {
        const struct topics_subscription *item = &answers->feed_topics.items[i];
        if (hash_equal(&item->topic, &topic))
            failed_count += links_is_congested(answers->net, &item->node) ||
                            !links_send(answers->net, &item->node, type, body);
    }
    return failed_count;
}
