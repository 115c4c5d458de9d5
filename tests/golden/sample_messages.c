// sample_messages.c - a sample of each peer message. Neighbouring fields have different values, so that
// swapping them changes the bytes. Lists have two items, so that a longer item does not look like an appended
// field.
#include "node/ledger/audit_entry.h"
#include "proto/peer/audit_message.h"
#include "proto/peer/chunk_message.h"
#include "proto/peer/inbox_message.h"
#include "proto/peer/live_run_message.h"
#include "proto/peer/member_change_message.h"
#include "proto/peer/permit_list_message.h"
#include "proto/peer/rollout_message.h"
#include "proto/peer/roster_message.h"
#include "proto/peer/view_message.h"
#include "proto/peer/vote_messages.h"
#include "tests/golden/samples.h"

#define TEXT(text)                                                                                           \
    {                                                                                                        \
        (const uint8_t *)(text), sizeof(text) - 1                                                            \
    }

static struct bytes blobs[] = {TEXT("first"), TEXT("second")};
static const struct hash ids[] = {{{1}}, {{2}}};
static const struct node_id nodes[] = {{{3}}, {{4}}};
static const struct run_id runs[] = {{{5}}, {{6}}};

static const struct message_offer offer = {.number = 7, .ids = ids, .count = 2};
static const struct message_watch watch = {.lease_ms = 7, .nodes = nodes, .node_count = 2};
static const struct message_relay relay = {
    .to = {{1}}, .from = {{2}}, .channel = 3, .is_caller = true, .bytes = TEXT("data")};
static const struct message_takeover_job takeover = {.job = "main/a",
                                                     .incarnation = 1,
                                                     .epoch_number = 2,
                                                     .decided_ms = 3,
                                                     .open_count = 1,
                                                     .open = {{.first_ms = 4, .last_ms = 5}},
                                                     .finished = TEXT("12345678")};
static const struct message_promise_job promise = {
    .job = "main/a",
    .incarnation = 1,
    .request_epoch = 2,
    .epoch_number = 3,
    .epoch_node = {{4}},
    .previous_owner = {{5}},
    .cursors =
        &(struct message_cursor){
            .schedule_version = 6, .trigger = 7, .decided_ms = 8, .claimed_ms = 9, .local_ms = 10},
    .cursor_count = 1,
    .running = runs,
    .running_count = 2,
    .evidence = {.horizon_age_ms = 11, .lost_age_ms = 12},
    .open = &(struct message_open){.schedule_version = 13, .trigger = 14, .due = {15, 16}},
    .open_count = 1};
static const struct message_compare compare = {
    .number = 1,
    .moment_ms = 2,
    .count = 2,
    .jobs = (struct message_compare_job[]){
        {.job = "main/a", .from_ms = 3, .omitted_ms = 4, .digest = {5}, .index = 6}, {.job = "main/b"}}};
static const struct message_compared compared = {
    .number = 1,
    .count = 2,
    .differing = {{.index = 3, .windows = {.from_ms = 4, .digests = {{5}, {6}}}}, {.index = 7}}};
static const struct message_dispatch dispatch = {
    .kind = MESSAGE_DISPATCH_START,
    .is_overdue = true,
    .since_ms = 2,
    .number = 3,
    .claim = {.occurrence = {.job = "main/a", .incarnation = 1, .schedule_version = 2, .due_ms = 3},
              .run = {{4}},
              .executor = {{5}},
              .executor_generation = 6,
              .attempt = 7,
              .epoch = {8, {{9}}},
              .definition = {{10}},
              .count = 1,
              .at_ms = 11}};
static const struct permit_list permits = {
    .group = "main/g",
    .generation = 1,
    .serial = 2,
    .challenge = 3,
    .awaited = {{4}},
    .count = 2,
    .items = (struct permit_list_item[]){
        {.id = 5, .scope = 6, .due_ms = 7, .limit = 9, .held_count = 8, .priority = 10, .job = "main/a"},
        {.id = 11, .limit = 1, .is_held = true, .job = "main/b"}}};
static struct message_health health[] = {{.job = "main/a",
                                          .incarnation = 1,
                                          .problem = "problem",
                                          .summary = {.bad_ms = 2,
                                                      .good_ms = 3,
                                                      .since_ms = 4,
                                                      .last_ms = 5,
                                                      .retry_ms = 6,
                                                      .offline_failed_count = 7,
                                                      .state = HEALTH_FAILED,
                                                      .status = LEDGER_FAILED,
                                                      .last_status = LEDGER_OK,
                                                      .is_outage = true}},
                                         {.job = "main/b", .incarnation = 3, .problem = ""}};
static const struct message_reply reply = {
    .number = 7,
    .done = true,
    .envelopes = {blobs, 2},
    .log_entries =
        &(struct message_log_entry){
            .job = "main/a", .occurrence = {{8}}, .stamp = 9, .node = {{10}}, .what = "what"},
    .log_entry_count = 1,
    .live = runs,
    .live_started_ms = (const int64_t[]){11, 12},
    .live_count = 2,
    .latest = health,
    .latest_count = 2,
    .offline = nodes,
    .offline_count = 1,
    .queue = {blobs, 1},
    .preflight_problem = "preflight",
    .metrics = {.jobs = {health, 1}, .last_job = "main/z", .metrics = TEXT("metrics")},
    .history_end = TEXT("end"),
    .referrals = nodes,
    .referral_count = 2,
    .counts = TEXT("counts")};

static const struct live_run_message live_run = {.job = "main/a",
                                                 .incarnation = 1,
                                                 .is_stop_order = true,
                                                 .report = {.node = {{2}},
                                                            .state = LIVE_RUN_OUTDATED,
                                                            .run = {{4}},
                                                            .parent = {{{5}}},
                                                            .run_count = 6,
                                                            .revised_ms = 7},
                                                 .uptime_ms = 8,
                                                 .lease_ms = 9};
static const struct roster_message roster = {.kind = ROSTER_PAGE,
                                             .after = {{1}},
                                             .count = 2,
                                             .entries = {{.id = {{3}},
                                                          .version = 4,
                                                          .state = ROSTER_SUSPECT,
                                                          .free_slots = 5,
                                                          .clock_s = -6,
                                                          .silent_ms = 7,
                                                          .record = TEXT("record")},
                                                         {.id = {{8}}}}};
static const struct view_message view = {.kind = VIEW_WITHDRAW, .subject = {{3}}, .ids = ids, .id_count = 2};
static struct inbox_message inbox = {.id = {"main/a", 3, INBOX_WEBHOOK},
                                     .kind = INBOX_PAGE,
                                     .held = {{{3, 4, 6}, {7, 8, 10}}, 2},
                                     .settled = {{{0, 1, 2}}, 1},
                                     .has_more = true,
                                     .wanted = {9, 11, 12},
                                     .records = TEXT("\2\0ab")};
static struct chunk_wants chunk_wants = {
    {{.number = 1, .job = "main/a", .hash = {{2}}, .offset = 3, .size = 400}, {.number = 5, .job = "main/b"}},
    2};
static const struct chunk_message chunk = {.number = 1,
                                           .job = "main/a",
                                           .hash = {{2}},
                                           .offset = 3,
                                           .size = 400,
                                           .disk_ms = 5,
                                           .data = TEXT("data")};
static const struct chunk_map chunk_map = {.kind = CHUNK_MAP_OFFER,
                                           .state = CHUNK_MAP_PARTIAL,
                                           .job = "main/a",
                                           .content = {.hash = {{3}}, .size_bytes = 40000000},
                                           .held_bytes = 5,
                                           .pending = {6, 7},
                                           .pending_count = 2,
                                           .bitmap = TEXT("\11")};
static const struct audit_range audit = {.after = {{1}}, .until = {{2}}, .items = TEXT("items")};

static void encode_query(enum message_type type, struct buffer *out)
{
    const struct message_query query = {.type = type,
                                        .number = 2,
                                        .job = "main/a",
                                        .limit = 3,
                                        .failed = true,
                                        .run_prefix = "ab",
                                        .run = {{4}},
                                        .cause = {{5}},
                                        .first_segment = 6,
                                        .since_ms = 7,
                                        .until_ms = 8,
                                        .definition = {{9}},
                                        .wants_jobs = true,
                                        .after_job = "main/b",
                                        .jobs = TEXT("main/c\0")};
    message_query_encode(&query, out);
}

static void encode_vote(enum message_type type, struct buffer *out)
{
    const struct ballot_value value = {.list = {{1}},
                                       .run = {{2}},
                                       .alias = {{3}},
                                       .target = {{4}},
                                       .occurrence = {{5}},
                                       .date_ms = 6,
                                       .attempt = 7,
                                       .node = {{8}},
                                       .nonce = {9}};
    union vote_message message = {.page = {.number = 10,
                                           .cursor = {.job = {{11}}, .date_ms = 12, .id = {{13}}},
                                           .is_end = true,
                                           .mark_ms = 14,
                                           .rows = {{value, true}, {value, false}},
                                           .count = 2}};
    if (type == MESSAGE_VOTE_WANT)
        message.request = (struct vote_request){
            .ballot = {.job = "main/a", .value = value, .is_retry = true, .challenge = {10}},
            .receipts = {{{11}}, {{12}}},
            .receipt_count = 2};
    else if (type == MESSAGE_VOTE)
        message.reply = (struct vote_reply){.challenge = {10}, .answer = VOTE_GRANTED, .signature = {{11}}};
    else if (type == MESSAGE_SEAL_WANT || type == MESSAGE_SEAL)
        message.seal = (struct vote_seal){
            .lists = {{1}}, .latest_ms = 2, .floor = {.list = {{3}}, .lists = {{4}}, .date_ms = 5}};
    vote_message_encode(type, &message, out);
}

static void encode_since_1_1(enum message_type type, struct buffer *out)
{
    switch (type) {
    case MESSAGE_AUDIT_UPLOAD:
        audit_message_encode(
            &(struct audit_message){&(struct bytes){(const uint8_t *)"record", 6}, .record_count = 1}, out);
        break;
    case MESSAGE_AUDIT_RECEIPT:
        audit_message_encode(
            &(struct audit_message){.released = &(struct hash){{1}}, &(struct hash){{2}}, 1, 1}, out);
        break;
    case MESSAGE_ROLLOUT:
        rollout_message_encode(
            &(struct rollout_message){
                ROLLOUT_SYNC,
                "main/job",
                {1, 2, 3},
                ROLLOUT_REJECTED,
                true,
                &(struct rollout_member){{{1}}, 4, ROLLOUT_FAILED, 5, {{6}}, .reason = "why"},
                1,
                7,
                .acknowledged = 8},
            out);
        break;
    case MESSAGE_LIVE_RUN:
        live_run_message_encode(&live_run, out);
        break;
    case MESSAGE_MEMBER_CHANGE:
        member_change_message_encode(&(struct member_change_message){"main/job", {{1}}, {2}, 3}, out);
        break;
    case MESSAGE_VIEW:
        view_message_encode(&view, out);
        break;
    case MESSAGE_HEALTH_FORWARDED:
        message_forwarded_health_encode(nodes, health, out);
        break;
    case MESSAGE_ROSTER:
        roster_message_encode(&roster, out);
        break;
    case MESSAGE_INBOX:
        inbox_message_encode(&inbox, out);
        break;
    case MESSAGE_CHUNK_WANT:
        chunk_wants_encode(&chunk_wants, out);
        break;
    case MESSAGE_CHUNK:
        chunk_message_encode(&chunk, out);
        break;
    case MESSAGE_CHUNK_MAP:
        chunk_map_encode(&chunk_map, out);
        break;
    case MESSAGE_AUDIT_WANT:
    case MESSAGE_AUDIT:
        audit_range_encode(&audit, out);
        break;
    default:
        break;
    }
}

void sample_message_encode(enum message_type type, struct buffer *out)
{
    switch (type) {
    case MESSAGE_RECORDS:
    case MESSAGE_STORE:
    case MESSAGE_PROVISIONAL:
    case MESSAGE_CATCH_UP:
    case MESSAGE_WATCH_EVENTS:
        message_list_encode(blobs, 2, out);
        break;
    case MESSAGE_WANT:
    case MESSAGE_STORED:
        message_ids_encode(ids, 2, out);
        break;
    case MESSAGE_OFFER:
    case MESSAGE_MISSING:
        message_offer_encode(&offer, out);
        break;
    case MESSAGE_TAKEOVER:
        message_takeover_encode((struct message_takeover_job[]){takeover, takeover}, 2, out);
        break;
    case MESSAGE_TAKEOVER_REPLY:
        message_promise_encode((struct message_promise_job[]){promise, promise}, 2, out);
        break;
    case MESSAGE_UNSUPPORTED:
        message_unsupported_encode(200, blobs[0], out);
        break;
    case MESSAGE_REPLY:
        message_reply_encode(&reply, out);
        break;
    case MESSAGE_COMPARE:
        message_compare_encode(&compare, out);
        break;
    case MESSAGE_COMPARED:
        message_compared_encode(&compared, out);
        break;
    case MESSAGE_RELAY:
        message_relay_encode(&relay, out);
        break;
    case MESSAGE_DISPATCH:
        message_dispatch_encode(&dispatch, out);
        break;
    case MESSAGE_WATCH:
        message_watch_encode(&watch, out);
        break;
    case MESSAGE_PERMITS:
    case MESSAGE_PERMITTED:
        permit_list_encode(&permits, out);
        break;
    case MESSAGE_HEALTH:
    case MESSAGE_HEALTH_WANT:
        message_health_encode(health, 2, out);
        break;
    default:
        if (message_is_query((uint8_t)type))
            encode_query(type, out);
        else if (vote_message_is((uint8_t)type))
            encode_vote(type, out);
        else
            encode_since_1_1(type, out);
    }
}

static bool decode_since_1_1(enum message_type type, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    switch (type) {
    case MESSAGE_AUDIT_UPLOAD:
    case MESSAGE_AUDIT_RECEIPT:
        return !audit_message_decode(body, &arena, &(struct audit_message){0});
    case MESSAGE_ROLLOUT:
        return !rollout_message_decode(body, &arena, &(struct rollout_message){0});
    case MESSAGE_LIVE_RUN:
        return live_run_message_decode(body, &(struct live_run_message){0});
    case MESSAGE_MEMBER_CHANGE:
        return member_change_message_decode(body, &(struct member_change_message){0});
    case MESSAGE_VIEW:
        return view_message_decode(body, &(struct view_message){0});
    case MESSAGE_ROSTER:
        return roster_message_decode(body, &(struct roster_message){0});
    case MESSAGE_INBOX:
        return inbox_message_decode(body, &(struct inbox_message){0});
    case MESSAGE_CHUNK_WANT:
        return chunk_wants_decode(body, &(struct chunk_wants){0});
    case MESSAGE_CHUNK:
        return chunk_message_decode(body, &(struct chunk_message){0});
    case MESSAGE_CHUNK_MAP:
        return chunk_map_decode(body, &(struct chunk_map){0});
    case MESSAGE_AUDIT_WANT:
    case MESSAGE_AUDIT:
        return audit_range_decode(body, &(struct audit_range){0});
    default:
        return false;
    }
}

int sample_message_decode(enum message_type type, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    CLEANUP(permit_list_deinit) struct permit_list list = {0};
    switch (type) {
    case MESSAGE_RECORDS:
    case MESSAGE_STORE:
    case MESSAGE_PROVISIONAL:
    case MESSAGE_CATCH_UP:
    case MESSAGE_WATCH_EVENTS:
        return message_list_decode(body, &arena, &(struct message_list){0});
    case MESSAGE_WANT:
    case MESSAGE_STORED:
        return message_ids_decode(body, &(const struct hash *){0}, &(size_t){0});
    case MESSAGE_OFFER:
    case MESSAGE_MISSING:
        return message_offer_decode(body, &(struct message_offer){0});
    case MESSAGE_TAKEOVER:
        return message_takeover_decode(body, &arena, &(struct message_takeover){0});
    case MESSAGE_TAKEOVER_REPLY:
        return message_promise_decode(body, &arena, &(struct message_promise){0});
    case MESSAGE_UNSUPPORTED:
        return message_unsupported_decode(body, &(struct message_unsupported){0});
    case MESSAGE_REPLY:
        return message_reply_decode(body, &arena, &(struct message_reply){0});
    case MESSAGE_COMPARE:
        return message_compare_decode(body, &arena, &(struct message_compare){0});
    case MESSAGE_COMPARED:
        return message_compared_decode(body, &(struct message_compared){0});
    case MESSAGE_RELAY:
        return message_relay_decode(body, &(struct message_relay){0});
    case MESSAGE_DISPATCH:
        return message_dispatch_decode(body, &(struct message_dispatch){0});
    case MESSAGE_WATCH:
        return message_watch_decode(body, &(struct message_watch){0});
    case MESSAGE_PERMITS:
    case MESSAGE_PERMITTED:
        return permit_list_decode(body, &list);
    case MESSAGE_HEALTH:
    case MESSAGE_HEALTH_WANT:
        return message_health_decode(body, &arena, &(struct message_health_list){0});
    case MESSAGE_HEALTH_FORWARDED:
        return message_forwarded_health_decode(body, &arena, &(struct node_id){0},
                                               &(struct message_health_list){0});
    default:
        if (message_is_query((uint8_t)type))
            return message_query_decode(type, body, &(struct message_query){0});
        return vote_message_is((uint8_t)type) ? vote_message_decode(type, body, &(union vote_message){0})
                                              : !decode_since_1_1(type, body);
    }
}
