// test_takeover.c - becoming the owner of a job: who is asked, what is promised, and when it is enough.
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/ownership/takeover.h"
#include "node/core/schedule/launch.h"
#include "node/core/self/query_id.h"
#include "proto/arena.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_room *const room = &support_room_fixture;
static struct node_id other;
static struct job *job;

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_room_set_up(state);
    other = support_room_meet(room, OTHER, NULL);
    job = support_room_job(room, &definition);
    support_room_forget(room);
    return 0;
}

// --- taking ---

static void take(void)
{
    job->tenure.role = TENURE_NOT_MINE;
    job->tenure.promised = (struct ledger_epoch){7, other};
    takeover_start(&room->takeovers, job);
    takeover_flush(&room->takeovers);
}

static struct message_taken_job promise(void)
{
    return (struct message_taken_job){.job = "main/backup",
                                      .life = 1,
                                      .asked_number = 8,
                                      .epoch_number = 8,
                                      .epoch_node = room->self.id,
                                      .previous_owner = other};
}

static void hear(const struct node_id *from, const struct message_taken_job *taken)
{
    struct buffer body = {0};
    message_taken_encode(taken, 1, &body);
    assert_true(takeover_answered(&room->takeovers, from, buffer_view(&body)));
    buffer_deinit(&body);
}

static void whoever_kept_the_job_is_asked_before_anything_is_owned(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct message_take asked;
    take();
    assert_int_equal(job->tenure.role, TENURE_TAKING);
    assert_string_equal(support_room_next(room, EFFECT_STORE)->is.write.key, "epoch/main/backup");
    assert_int_equal(message_take_decode(support_room_last_said(room, &other, MESSAGE_TAKE), &arena, &asked),
                     0);
    assert_int_equal(asked.count, 1);
    assert_int_equal(asked.jobs[0].epoch_number, 8); // above any it has seen
    assert_int_equal(asked.jobs[0].decided_ms, job->triggers[0].cursor.decided_ms);
    arena_deinit(&arena);
    const struct message_taken_job answer = promise();
    hear(&other, &answer);
    assert_int_equal(job->tenure.role, TENURE_OWNER);
    assert_int_equal(job->tenure.epoch.number, 8);
}

static void there_is_no_time_out_but_death(void **state)
{
    (void)state;
    take();
    for (int i = 0; i < 10; i++) {
        support_room_pass(room, TAKEOVER_AGAIN_MS);
        takeover_keep_job(&room->takeovers, job);
        takeover_flush(&room->takeovers);
        assert_int_equal(job->tenure.role, TENURE_TAKING);
    }
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_TAKE), 11);
    support_room_lose(room, &other);
    takeover_check(&room->takeovers, job);
    assert_int_equal(job->tenure.role, TENURE_OWNER);
}

static void a_word_about_another_take_counts_for_nothing(void **state)
{
    (void)state;
    struct message_taken_job answers[3] = {promise(), promise(), promise()};
    const struct node_id stranger = {{1}};
    take();
    answers[0].asked_number = answers[0].epoch_number = 7;
    answers[1].life = 3;
    for (size_t i = 0; i < 2; i++)
        hear(&other, &answers[i]);
    hear(&stranger, &answers[2]);
    assert_int_equal(job->tenure.role, TENURE_TAKING);
}

static void who_is_refused_goes_above_that_a_little_later(void **state)
{
    (void)state;
    struct message_taken_job refusal = promise();
    refusal.epoch_number = 20;
    refusal.epoch_node = other;
    take();
    hear(&other, &refusal);
    assert_int_equal(job->tenure.role, TENURE_NOT_MINE);
    assert_int_equal(job->tenure.promised.number, 20);
    assert_in_range(job->takeover.retry_ms, room->self.now_ms + 1000, room->self.now_ms + 2000);
}

static void a_liar_raises_no_epoch_beyond_a_bound(void **state)
{
    (void)state;
    struct message_taken_job refusal = promise();
    refusal.epoch_number = UINT64_MAX;
    refusal.epoch_node = other;
    take();
    hear(&other, &refusal);
    assert_int_equal(job->tenure.promised.number, 8 + TAKEOVER_LEAP_MAX);
}

static void an_owner_before_that_only_others_remember_is_asked_too(void **state)
{
    (void)state;
    const struct node_id before = support_room_meet(room, OTHER + 1, NULL);
    struct message_taken_job answer = promise();
    take();
    for (size_t i = job->takeover.peer_count; i-- > 0;) // as if it had not been known here
        if (node_id_equal(&job->takeover.peers[i].id, &before))
            job->takeover.peers[i] = job->takeover.peers[--job->takeover.peer_count];
    answer.previous_owner = before;
    hear(&other, &answer);
    assert_int_equal(job->tenure.role, TENURE_TAKING);
    assert_true(takeover_asks(job, &before));
    answer.previous_owner = other;
    takeover_flush(&room->takeovers);
    hear(&before, &answer);
    assert_int_equal(job->tenure.role, TENURE_OWNER);
}

static void what_runs_elsewhere_and_what_was_decided_is_learnt(void **state)
{
    (void)state;
    const struct ledger_claim claim = support_room_claim(room, job, SUPPORT_WALL_MS + 40000, &other);
    struct message_cursor cursor = {.schedule_version = 1, .decided_ms = SUPPORT_WALL_MS + 10 * MINUTE_MS};
    struct message_taken_job answer = promise();
    support_room_pass(room, 10 * MINUTE_MS - 1);
    take();
    answer.cursors = &cursor;
    answer.cursor_count = 1;
    answer.running = &claim.run;
    answer.running_count = 1;
    hear(&other, &answer);
    assert_int_equal(job->tenure.role, TENURE_OWNER);
    assert_int_equal(job->triggers[0].cursor.decided_ms,
                     room->self.wall_ms); // by no other clock than this one
    assert_true(known_was_running(&job->known, &claim.run, &job->tenure.epoch));
    assert_int_equal(job->pending.count, 0); // it goes on there
}

static void news_of_open_due_times_is_asked_about_once_more(void **state)
{
    (void)state;
    struct message_taken_job answer = promise();
    take();
    (void)support_room_claim(room, job, SUPPORT_WALL_MS + 40000, &other); // comes along with the answer
    job->known.items[0].attempts[0].epoch.number = 7;
    hear(&other, &answer);
    assert_int_equal(job->tenure.role, TENURE_TAKING);
    assert_int_equal(job->takeover.round, 1);
    assert_int_equal(job->tenure.epoch.number, 9);
    answer.asked_number = answer.epoch_number = 9;
    takeover_flush(&room->takeovers);
    hear(&other, &answer);
    assert_int_equal(job->tenure.role, TENURE_OWNER);
}

// --- being asked ---

static void ask(uint64_t epoch, uint64_t life)
{
    const struct message_take_job asked = {
        .job = "main/backup", .life = life, .epoch_number = epoch, .decided_ms = SUPPORT_WALL_MS};
    struct buffer body = {0};
    message_take_encode(&asked, 1, &body);
    assert_true(takeover_asked(&room->takeovers, &other, buffer_view(&body)));
    buffer_deinit(&body);
}

static struct message_taken_job answer_to(size_t number)
{
    struct arena arena = {0};
    struct message_taken taken;
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_TAKEN), number);
    assert_int_equal(
        message_taken_decode(support_room_last_said(room, &other, MESSAGE_TAKEN), &arena, &taken), 0);
    const struct message_taken_job job_taken = taken.jobs[0];
    arena_deinit(&arena);
    return job_taken;
}

// The disk has nothing to add.
static void end_queries(void)
{
    uint64_t next = query_id_new(&room->self, QUERY_TAKEOVER);
    for (uint64_t query = next - room->self.last_query + 1; query < next; query++)
        (void)takeover_rows_done(&room->takeovers, query);
}

static void become_durable(void)
{
    room->self.settled_ticket = room->self.outbox.ticket;
    takeover_settled(&room->takeovers);
}

static void settle(void)
{
    end_queries();
    become_durable();
}

static void a_promise_is_durable_before_it_is_given(void **state)
{
    (void)state;
    support_room_pass(room, MINUTE_MS);
    schedule_wake(&room->schedule, job);
    ask(2, 1);
    assert_int_equal(job->tenure.role, TENURE_NOT_MINE); // and owns nothing from then on
    assert_int_equal(job->pending.count, 0);
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_TAKEN), 0);
    ask(2, 1); // asked again meanwhile
    end_queries();
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_TAKEN), 0);
    become_durable();
    const struct message_taken_job answer = answer_to(1);
    assert_int_equal(answer.epoch_number, 2);
    assert_memory_equal(&answer.epoch_node, &other, sizeof other);
    assert_memory_equal(&answer.previous_owner, &room->self.id, sizeof other);
}

static void what_runs_here_is_told(void **state)
{
    (void)state;
    const struct jobs_pending pending = {
        .key = schedule_key(&room->schedule, job, &job->triggers[0], SUPPORT_WALL_MS), .attempt = 1};
    launch_run(&room->schedule, job, &pending);
    ask(2, 1);
    settle();
    assert_int_equal(answer_to(1).running_count, 1);
}

static void a_lower_epoch_is_refused_at_once(void **state)
{
    (void)state;
    job->tenure.promised = (struct ledger_epoch){5, room->self.id};
    ask(4, 1);
    assert_int_equal(answer_to(1).epoch_number, 5);
    ask(5, 1); // of one number only the first is promised, whoever has the higher id
    assert_int_equal(answer_to(2).epoch_number, 5);
    job->tenure.promised.node = (struct node_id){{0, 1}};
    ask(5, 1);
    assert_int_equal(answer_to(3).epoch_number, 5);
    assert_int_equal(job->tenure.role, TENURE_OWNER);
    ask(6 + TAKEOVER_LEAP_MAX, 1);
    assert_int_equal(answer_to(4).epoch_number, 5);
}

static void a_question_that_comes_before_its_definition_waits_for_it(void **state)
{
    (void)state;
    ask(1, 3);
    assert_int_equal(room->takeovers.waiting_count, 1);
    support_room_take(room, support_delete(&room->paper, &room->paper.alice, "backup", 2, 1000));
    struct definition definition = support_definition("backup");
    definition.life = 3;
    job = support_room_job(room, &definition);
    job->tenure.role = TENURE_NOT_MINE;
    job->tenure.promised = job->tenure.epoch = (struct ledger_epoch){0};
    takeover_flush(&room->takeovers); // at the end of the step
    settle();
    assert_int_equal(room->takeovers.waiting_count, 0);
    assert_int_equal(answer_to(1).epoch_number, 1);
}

// Orders are looked up before all else, so the job that is named second is the first with something to say.
static void a_job_whose_records_do_not_fit_is_not_answered(void **state)
{
    (void)state;
    static const uint8_t filling[60000];
    const struct definition definition = support_definition("report");
    struct message_take_job asked[] = {
        {.job = "main/backup", .life = 1, .epoch_number = 2, .decided_ms = SUPPORT_WALL_MS, .open_count = 1},
        {.job = "main/report", .life = 1, .epoch_number = 2, .decided_ms = SUPPORT_WALL_MS}};
    struct buffer body = {0};
    asked[0].open[0] = (struct message_stretch){SUPPORT_WALL_MS - MINUTE_MS, SUPPORT_WALL_MS};
    (void)support_room_job(room, &definition);
    support_room_take(room, support_order(&room->paper, &room->paper.alice, "report", 10));
    message_take_encode(asked, COUNT_OF(asked), &body);
    assert_true(takeover_asked(&room->takeovers, &other, buffer_view(&body)));
    buffer_deinit(&body);
    const struct takeover_answer *answer = room->takeovers.answers[0];
    assert_true(answer->queries[0].item == 1 && answer->queries[1].item == 0);
    for (size_t i = 0; i <= TAKEOVER_ANSWER_SIZE_MAX / sizeof filling; i++) {
        struct event_row row = {.kind = EVENT_ROW_RESULT, .envelope = bytes_of(filling, sizeof filling)};
        memcpy(&row.record, &i, sizeof i);
        assert_true(takeover_row(&room->takeovers, answer->first_query + 1, &row));
    }
    settle();
    assert_string_equal(answer_to(1).job, "main/report");
}

static void jobs_that_each_node_runs_are_taken_by_nobody(void **state)
{
    (void)state;
    job->spec.is_per_node = true;
    ask(2, 1);
    settle();
    assert_int_equal(support_room_count_said(room, &other, MESSAGE_TAKEN), 0);
    assert_int_equal(job->tenure.role, TENURE_OWNER);
    assert_false(takeover_asked(&room->takeovers, &other, bytes_of_text("nonsense")));
}

static size_t count_asked(void)
{
    size_t count = 0;
    for (size_t i = 0; i < room->jobs.count; i++)
        count += room->jobs.items[i]->takeover.peer_count && room->jobs.items[i]->takeover.peers[0].sent;
    return count;
}

static void a_node_is_asked_about_more_jobs_as_it_answers(void **state)
{
    (void)state;
    char name[16];
    take();
    for (int i = 0; i < TAKEOVER_UNANSWERED_MAX + 2; i++) {
        snprintf(name, sizeof name, "job-%d", i);
        const struct definition definition = support_definition(name);
        struct job *more = support_room_job(room, &definition);
        more->tenure.role = TENURE_NOT_MINE;
        takeover_start(&room->takeovers, more);
    }
    takeover_flush(&room->takeovers);
    assert_int_equal(count_asked(), TAKEOVER_UNANSWERED_MAX);
    const struct message_taken_job answer = promise();
    hear(&other, &answer);
    assert_int_equal(count_asked(), TAKEOVER_UNANSWERED_MAX - 1);
    support_room_pass(room, TAKEOVER_GATHER_MS);
    takeover_flush(&room->takeovers);
    assert_int_equal(count_asked(), TAKEOVER_UNANSWERED_MAX);
    support_room_pass(room,
                      TAKEOVER_AGAIN_MS); // it is silent about those: the others are not held up for ever
    takeover_flush(&room->takeovers);
    assert_int_equal(count_asked(), TAKEOVER_UNANSWERED_MAX + 2);
    assert_int_equal(room->takeovers.resume_ms, 0);
}

static void a_taker_is_not_handed_the_claims_that_it_has_in_mind(void **state)
{
    (void)state;
    struct message_take_job asked = {
        .job = "main/backup", .life = 1, .epoch_number = 2, .decided_ms = SUPPORT_WALL_MS, .open_count = 1};
    struct event_row row = {.kind = EVENT_ROW_CLAIM, .envelope = bytes_of_text("claim"), .signer = other};
    struct buffer body = {0};
    asked.open[0] = (struct message_stretch){SUPPORT_WALL_MS, SUPPORT_WALL_MS};
    message_take_encode(&asked, 1, &body);
    assert_true(takeover_asked(&room->takeovers, &other, buffer_view(&body)));
    buffer_deinit(&body);
    const struct takeover_answer *answer = room->takeovers.answers[0];
    row.is.claim =
        (struct ledger_claim){.occurrence.due_ms = SUPPORT_WALL_MS,
                              .count = 1,
                              .executor_generation = gossip_find(room->fleet.gossip, &other)->generation};
    struct event_row rows[] = {row, row, row, row};
    rows[1].is.claim.executor_generation++;
    rows[2].is.claim.occurrence.due_ms++;
    rows[3].signer = room->self.id;
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        rows[i].record.b[0] = (uint8_t)i;
        assert_true(takeover_row(&room->takeovers, answer->first_query, &rows[i]));
        assert_int_equal(answer->records.count, i);
    }
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_room_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(whoever_kept_the_job_is_asked_before_anything_is_owned),
        TEST(there_is_no_time_out_but_death),
        TEST(a_word_about_another_take_counts_for_nothing),
        TEST(who_is_refused_goes_above_that_a_little_later),
        TEST(a_liar_raises_no_epoch_beyond_a_bound),
        TEST(an_owner_before_that_only_others_remember_is_asked_too),
        TEST(what_runs_elsewhere_and_what_was_decided_is_learnt),
        TEST(news_of_open_due_times_is_asked_about_once_more),
        TEST(a_promise_is_durable_before_it_is_given),
        TEST(what_runs_here_is_told),
        TEST(a_lower_epoch_is_refused_at_once),
        TEST(a_question_that_comes_before_its_definition_waits_for_it),
        TEST(a_job_whose_records_do_not_fit_is_not_answered),
        TEST(jobs_that_each_node_runs_are_taken_by_nobody),
        TEST(a_node_is_asked_about_more_jobs_as_it_answers),
        TEST(a_taker_is_not_handed_the_claims_that_it_has_in_mind),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
