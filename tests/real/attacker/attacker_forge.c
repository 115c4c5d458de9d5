// attacker_forge.c - forges well-formed, validly signed records and messages whose content is false.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "node/ledger/occurrence_id.h"
#include "node/os/clock.h"
#include "proto/peer/message.h"
#include "proto/record/ledger_records.h"
#include "proto/record/member_records.h"
#include "tests/real/attacker/attacker.h"

enum {
    FORGERY_COUNT = 400, // messages per link
    PERIOD_MS = 1000,
    NEAR_MS = 64 * PERIOD_MS, // most forged due times are this close to now, where they can do harm
    FAR_MS = INT32_MAX,
    GENERATION_COUNT = 1 << 19,
};

static uint64_t random_below(uint64_t below)
{
    uint64_t number;
    clock_entropy(&number, sizeof number);
    return number % below;
}

// Returns a random occurrence of the job, usually in its first incarnation and close to the current time.
static struct ledger_occurrence random_occurrence(const char *job)
{
    struct ledger_occurrence of = {.incarnation = random_below(8) ? 1 : 2 * random_below(1000) + 1,
                                   .schedule_version = 1};
    uint64_t span_ms = random_below(8) ? NEAR_MS : FAR_MS;
    int64_t due_ms = clock_wall_ms() + (int64_t)random_below(2 * span_ms) - (int64_t)span_ms;
    snprintf(of.job, sizeof of.job, "%s", job);
    of.due_ms = due_ms - due_ms % PERIOD_MS;
    return of;
}

static struct ledger_epoch random_epoch(const struct node_id *self)
{
    return (struct ledger_epoch){.number = random_below(2) ? random_below(8) + 1 : random_below(UINT64_MAX),
                                 .node = *self};
}

static struct run_id run_of(const struct ledger_occurrence *of, const struct node_id *self)
{
    const struct occurrence_id id = occurrence_id_of(of);
    return run_id_of(&id, self, 1, 1);
}

// --- forged ledger records: each function writes one record body ---

static void claim(const char *job, const struct node_id *self, struct buffer *out)
{
    struct ledger_claim claim = {.occurrence = random_occurrence(job),
                                 .executor = *self,
                                 .executor_generation = 1,
                                 .attempt = 1,
                                 .epoch = random_epoch(self),
                                 .count = (uint32_t)random_below(5) + 1,
                                 .step_ms = PERIOD_MS,
                                 .at_ms = clock_wall_ms()};
    claim.run = run_of(&claim.occurrence, self);
    ledger_claims_encode(&claim, 1, out);
}

static void result(const char *job, const struct node_id *self, struct buffer *out)
{
    static const uint32_t zeroes[8];
    struct ledger_result result = {.occurrence = random_occurrence(job),
                                   .attempt = 1,
                                   .status = LEDGER_OK,
                                   .reason = "",
                                   .count = (uint32_t)random_below(COUNT_OF(zeroes)) + 1,
                                   .step_ms = random_below(4) ? PERIOD_MS : (uint64_t)FAR_MS * PERIOD_MS,
                                   .generation = 1};
    result.run = run_of(&result.occurrence, self);
    result.started_ms = result.ended_ms = result.occurrence.due_ms;
    result.late_ms = result.took_ms = result.count > 1 ? zeroes : NULL;
    ledger_results_encode(&result, 1, out);
}

static void skip(const char *job, const struct node_id *self, struct buffer *out)
{
    struct ledger_skip skip = {.occurrence = random_occurrence(job),
                               .count = random_below(1000) + 2,
                               .status = LEDGER_SKIPPED,
                               .reason = "a lie",
                               .at_ms = clock_wall_ms()};
    (void)self;
    skip.last_due_ms = skip.occurrence.due_ms + (int64_t)(skip.count - 1) * PERIOD_MS;
    ledger_skips_encode(&skip, 1, out);
}

static void cursor(const char *job, const struct node_id *self, struct buffer *out)
{
    const struct ledger_occurrence of = random_occurrence(job);
    struct ledger_cursor cursor = {.incarnation = of.incarnation,
                                   .schedule_version = 1,
                                   .decided_ms = of.due_ms,
                                   .epoch = random_epoch(self)};
    memcpy(cursor.job, of.job, sizeof cursor.job);
    ledger_cursors_encode(&cursor, 1, out);
}

static const struct {
    enum envelope_kind kind;
    void (*write)(const char *job, const struct node_id *self, struct buffer *out);
} RECORDS[] = {
    {ENVELOPE_CLAIM, claim},
    {ENVELOPE_RESULT, result},
    {ENVELOPE_SKIP, skip},
    {ENVELOPE_CURSOR, cursor},
};

// --- forged messages: each function writes one message and returns its type ---

static enum message_type forge_store(const struct attacker_link *link, const char *job, struct buffer *out)
{
    const struct envelope_signer signer = agent_keys_signer(&link->keys);
    const struct node_id self = node_id_of(&signer.key);
    struct buffer body = {0}, envelope = {0};
    size_t kind = random_below(COUNT_OF(RECORDS));
    RECORDS[kind].write(job, &self, &body);
    envelope_sign(&signer, RECORDS[kind].kind, buffer_view(&body), &envelope);
    const struct bytes item = buffer_view(&envelope);
    message_list_encode(&item, 1, out);
    buffer_deinit(&body);
    buffer_deinit(&envelope);
    return random_below(4) ? MESSAGE_STORE : MESSAGE_PROVISIONAL;
}

// Writes a takeover request, either for `job` or for a job that does not exist.
static enum message_type forge_takeover(const struct attacker_link *link, const char *job, struct buffer *out)
{
    struct message_takeover_job asked = {.incarnation = random_below(8) ? 1 : random_below(INT64_MAX) | 1,
                                         .epoch_number =
                                             random_below(2) ? random_below(8) + 1 : random_below(UINT64_MAX),
                                         .decided_ms = clock_wall_ms() + (int64_t)random_below(FAR_MS)};
    (void)link;
    if (random_below(2))
        snprintf(asked.job, sizeof asked.job, "%s", job);
    else
        snprintf(asked.job, sizeof asked.job, "main/x%llu", (unsigned long long)random_below(UINT32_MAX));
    message_takeover_encode(&asked, 1, out);
    return MESSAGE_TAKEOVER;
}

// Writes a random remote-dispatch message that addresses the peer as either executor or owner.
static enum message_type forge_dispatch(const struct attacker_link *link, const char *job, struct buffer *out)
{
    const struct envelope_signer signer = agent_keys_signer(&link->keys);
    const struct node_id self = node_id_of(&signer.key), other = node_id_of(&link->stream.remote);
    struct message_dispatch dispatch = {
        .kind = (enum message_dispatch_kind)(
            MESSAGE_DISPATCH_OFFER + random_below(MESSAGE_DISPATCH_DEFERRED - MESSAGE_DISPATCH_OFFER + 1)),
        .is_overdue = random_below(2),
        .claim = {.occurrence = random_occurrence(job),
                  .executor = random_below(2) ? other : self,
                  .executor_generation = 1,
                  .attempt = 1,
                  .epoch = random_epoch(&self),
                  .count = 1,
                  .at_ms = clock_wall_ms()}};
    dispatch.claim.run = run_of(&dispatch.claim.occurrence, &dispatch.claim.executor);
    dispatch.claim.epoch.number = dispatch.claim.epoch.number % INT64_MAX + 1;
    message_dispatch_encode(&dispatch, out);
    return MESSAGE_DISPATCH;
}

// Writes an alive record that claims the peer's own address for this node.
static enum message_type forge_alive(const struct attacker_link *link, const char *job, struct buffer *out)
{
    const struct envelope_signer signer = agent_keys_signer(&link->keys);
    struct sockaddr_in place;
    socklen_t size = sizeof place;
    struct address address = {.ip_size = 4};
    struct buffer body = {0}, envelope = {0};
    (void)job;
    if (getpeername(link->fd, (struct sockaddr *)&place, &size) != 0)
        attacker_fail("cannot get the peer's address");
    memcpy(address.ip, &place.sin_addr, sizeof place.sin_addr);
    address.port = ntohs(place.sin_port);
    struct member_alive alive = {.generation = (random_below(GENERATION_COUNT) + 1)
                                               << MEMBER_GENERATION_RANDOM_BITS,
                                 .incarnation = random_below(1000),
                                 .addresses = &address,
                                 .address_count = 1,
                                 .slots = LIMIT_RUNNING_COUNT_MAX,
                                 .accepts_work = true,
                                 .clock_trusted = true,
                                 .clock_synced = true,
                                 .authority_number = random_below(1000),
                                 .active_ms = INT32_MAX};
    member_alive_encode(&alive, &body);
    envelope_sign(&signer, ENVELOPE_ALIVE, buffer_view(&body), &envelope);
    buffer_add_u16(out, (uint16_t)envelope.size);
    buffer_add_u16(out, 0); // age of the record: just received
    buffer_add(out, envelope.data, envelope.size);
    buffer_deinit(&body);
    buffer_deinit(&envelope);
    return MESSAGE_MEMBERS;
}

void attacker_forge_history(struct attacker_link *link, const char *job)
{
    static enum message_type (*const forgers[])(const struct attacker_link *, const char *,
                                                struct buffer *) = {
        forge_store, forge_store, forge_store, forge_store, forge_takeover, forge_dispatch, forge_alive};
    struct buffer body = {0};
    for (int i = 0; i < FORGERY_COUNT; i++) {
        buffer_clear(&body);
        enum message_type type = forgers[random_below(COUNT_OF(forgers))](link, job, &body);
        if (stream_send(&link->stream, (uint8_t)type, buffer_view(&body)) != 0 || !attacker_link_flush(link))
            break;
    }
    buffer_deinit(&body);
}
