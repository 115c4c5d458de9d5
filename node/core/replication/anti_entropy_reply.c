#include "node/core/replication/anti_entropy.h"

#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/replication/ledger.h"
#include "node/core/self/self.h"
#include "node/core/transport/links.h"

#include <stdlib.h>
#include <string.h>

static struct anti_entropy_question *find_question(struct ledger *ledger, const struct node_id *from)
{
    return FIND_BY(ledger->anti_entropy.questions, ledger->anti_entropy.question_count, from, from);
}

// While one question of a node is being answered, its next one is not: it asks again.
static void ask_disk(struct ledger *ledger, const struct node_id *from, const struct message_compare *compare)
{
    struct anti_entropy *copies = &ledger->anti_entropy;
    if (find_question(ledger, from))
        return;
    struct message_compared *compared = base_alloc(1, sizeof *compared);
    compared->number = compare->number;
    *APPEND(copies->questions, copies->question_count, copies->question_capacity) =
        (struct anti_entropy_question){.from = *from, .reading = compare->count, .compared = compared};
    for (size_t i = 0; i < compare->count; i++) {
        const struct message_compare_job *job = &compare->jobs[i];
        struct anti_entropy_look look = {
            .mode = ANTI_ENTROPY_COMPARING, .peer = *from, .number = compare->number, .index = job->index};
        struct effect_query query =
            anti_entropy_query(ledger, EFFECT_QUERY_DIGESTS, job->job, job->from_ms, compare->moment_ms);
        memcpy(look.digest, job->digest, sizeof look.digest);
        anti_entropy_begin(ledger, &look, &query);
    }
}

bool anti_entropy_asked(struct ledger *ledger, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_compare compare;
    bool is_well_formed = message_compare_decode(body, &arena, &compare) == 0;
    if (is_well_formed && compare.count)
        ask_disk(ledger, from, &compare);
    return is_well_formed;
}

static size_t count_checks(const struct ledger *ledger, const struct node_id *from)
{
    size_t count = 0;
    for (size_t i = 0; i < ledger->anti_entropy.look_count; i++)
        count += ledger->anti_entropy.looks[i].mode == ANTI_ENTROPY_CHECKING &&
                 node_id_equal(&ledger->anti_entropy.looks[i].peer, from);
    return count;
}

// A disk that takes nothing lacks nothing: who offers asks again. But for a copy of this node, which may be
// erased before that, and can tell nobody else.
bool anti_entropy_offered(struct ledger *ledger, const struct node_id *from, struct bytes body)
{
    struct message_offer offer;
    if (message_offer_decode(body, &offer))
        return false;
    if ((ledger->self->storage != EVENT_STORAGE_OK && !node_id_equal(from, &ledger->self->id)) ||
        count_checks(ledger, from) >= ANTI_ENTROPY_LOOK_COUNT_MAX)
        return true;
    const struct anti_entropy_look look = {
        .mode = ANTI_ENTROPY_CHECKING, .peer = *from, .number = offer.number};
    struct effect_query query = {
        .kind = EFFECT_QUERY_MISSING, .job = "", .ids = bytes_of(offer.ids, offer.count * HASH_SIZE)};
    anti_entropy_begin(ledger, &look, &query);
    return true;
}

static void send_lacking(struct ledger *ledger, const struct anti_entropy_look *look, struct bytes missing)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    const struct message_offer lack = {
        .number = look->number, .ids = (const struct hash *)missing.data, .count = missing.size / HASH_SIZE};
    message_offer_encode(&lack, &body);
    (void)links_send(ledger->net, &look->peer, MESSAGE_LACK, buffer_view(&body));
}

void anti_entropy_answer_row(struct ledger *ledger, const struct anti_entropy_look *look,
                             const struct event_row *row)
{
    if (look->mode == ANTI_ENTROPY_CHECKING) {
        send_lacking(ledger, look, row->is.list);
        return;
    }
    struct message_compared *compared = find_question(ledger, &look->peer)->compared;
    struct message_compared_job *job = &compared->differing[compared->count];
    uint8_t digest[MESSAGE_DIGEST_SIZE];
    assert(row->is.list.size == sizeof job->windows);
    memcpy(&job->windows, row->is.list.data, sizeof job->windows);
    message_digest(bytes_of(job->windows.digests, sizeof job->windows.digests), digest);
    job->index = look->index;
    compared->count += memcmp(digest, look->digest, sizeof digest) != 0;
}

void anti_entropy_answer_done(struct ledger *ledger, const struct anti_entropy_look *look)
{
    if (look->mode == ANTI_ENTROPY_CHECKING)
        return;
    struct anti_entropy_question *question = find_question(ledger, &look->peer);
    assert(question && question->reading > 0 && question->compared);
    if (--question->reading)
        return;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_compared_encode(question->compared, &body);
    (void)links_send(ledger->net, &question->from, MESSAGE_COMPARED, buffer_view(&body));
    free(question->compared);
    *question = ledger->anti_entropy.questions[--ledger->anti_entropy.question_count];
}
