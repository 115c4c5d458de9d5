// test_runner_attack.c - simulates a compromised network process that misuses signed records. The runner must
// deny each start under the expected rule.
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "crdt/hlc_stamp.h"
#include "node/io/daemon.h"
#include "node/os/clock.h"
#include "node/runner/disk/agent_dir.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "tests/unit/support/runner/support_attack.h"

#define BIT(kind) (1u << (kind))

// --- rule 1: only the current definition runs, or one that it replaced ---

static void superseded_definition_is_denied(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "echo old");
    struct frame_start old = support_attack_define(runner, &definition);
    definition.version = 2;
    definition.shell = "echo new";
    struct frame_start new = support_attack_define(runner, &definition);
    support_attack_denied(runner, &old, 1, "another definition");
    support_attack_started(runner, &new);
    // Resending the old definition must not restore it, even after a restart that leaves only the rollback
    // guard.
    definition.version = 1;
    definition.shell = "echo old";
    support_runner_define(runner, &runner->alice, &definition);
    old.due_ms = support_runner_due();
    support_attack_denied(runner, &old, 1, "another definition");
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    support_runner_define(runner, &runner->alice, &definition);
    support_attack_denied(runner, &old, 1, "another definition");
}

// Feeds a second version of the job, in which an edit at `until_ms` has replaced the version `id`.
static void replace(struct support_runner *runner, struct definition definition, const struct hash *id,
                    int64_t until_ms)
{
    const struct definition_replaced replaced = {*id, until_ms};
    definition.version = 2;
    definition.replaced = &replaced;
    definition.replaced_count = 1;
    (void)support_attack_define(runner, &definition);
}

static void replaced_definition_starts_only_what_was_due_before_the_edit(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "echo old");
    struct frame_start old = support_attack_define(runner, &definition), other = old;
    replace(runner, definition, &old.definition, old.due_ms - 3000);
    support_attack_denied(runner, &old, 4, "due before");
    old.due_ms -= 3000;
    other.due_ms = old.due_ms - 600000;
    other.clock_offset_ms = -600000;
    support_attack_denied(runner, &other, 4, "due before");
    support_attack_started(runner, &old);
    support_attack_denied(runner, &old, 5, "already started");
    old.due_ms -= 1000;
    assert_true(support_attack_delete(runner, &runner->alice, "job", 2));
    support_attack_denied(runner, &old, 1, "deleted");
}

static void replaced_definition_needs_an_earlier_due_time_and_an_edit_in_the_past(void **state)
{
    struct support_runner *runner = *state;
    const struct definition_trigger from_end = {
        .kind = DEFINITION_EVERY, .period_ms = 1000, .from_end = true};
    struct definition definition = support_runner_definition(runner, "ahead", "true");
    struct frame_start old = support_attack_define(runner, &definition);
    replace(runner, definition, &old.definition, old.due_ms + 3600000);
    support_attack_denied(runner, &old, 1, "another definition");
    strcpy(definition.name, "unsigned");
    definition.triggers = &from_end;
    old = support_attack_define(runner, &definition);
    replace(runner, definition, &old.definition, old.due_ms - 1);
    support_attack_denied(runner, &old, 4, "due before");
}

static void replaced_definition_is_denied_on_a_node_that_the_edit_excludes(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    struct frame_start old = support_attack_define(runner, &definition);
    strcpy(definition.node, "elsewhere");
    replace(runner, definition, &old.definition, old.due_ms);
    support_attack_denied(runner, &old, 3, "elsewhere");
}

static void rollout_task_starts_until_the_next_due_time(void **state)
{
    struct support_runner *runner = *state;
    const int64_t day_ms = 24 * 3600000LL, now_ms = support_runner_due();
    const struct definition_trigger trigger = {
        .kind = DEFINITION_EVERY, .period_ms = 20 * (uint64_t)day_ms, .anchor_ms = now_ms - 50 * day_ms};
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.since = stamp_of_wall_ms(now_ms - 60 * day_ms);
    definition.triggers = &trigger;
    definition.fanout.kind = SPREAD_ROLLING;
    struct frame_start start = support_attack_define(runner, &definition);
    start.targeted = true;
    start.due_ms = now_ms - 30 * day_ms;
    support_attack_denied(runner, &start, 4, "");
    start.due_ms = now_ms - 10 * day_ms;
    support_attack_started(runner, &start);
}

static void deleted_job_and_old_incarnation_are_denied(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    struct frame_start first = support_attack_define(runner, &definition);
    assert_true(support_attack_delete(runner, &runner->alice, "job", 2));
    support_attack_denied(runner, &first, 1, "deleted");
    definition.incarnation = 3;
    struct frame_start second = support_attack_define(runner, &definition);
    support_attack_denied(runner, &first, 1, "another definition");
    support_attack_started(runner, &second);
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    assert_true(support_attack_delete(runner, &runner->alice, "job", 4));
    support_runner_define(runner, &runner->alice, &definition);
    support_attack_denied(runner, &second, 1, "deleted");
}

static void paused_job_is_denied_until_each_pause_is_lifted(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = support_attack_define_plain(runner, "job");
    struct pause pause = {.namespace_name = "main",
                          .name = "job",
                          .incarnation = 1,
                          .stamp = support_attack_stamp(),
                          .authority_number = 2};
    struct hash first, second, resume;
    assert_true(support_attack_pause(runner, &runner->alice, &pause, &first));
    pause.stamp++;
    assert_true(support_attack_pause(runner, &runner->bob, &pause, &second));
    support_attack_denied(runner, &start, 1, "paused");
    struct pause lift = pause;
    lift.lifts = &first;
    lift.lift_count = 1;
    assert_true(support_attack_pause(runner, &runner->alice, &lift, &resume));
    support_attack_denied(runner, &start, 1, "paused");
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    start = support_attack_define_plain(runner, "job");
    support_attack_denied(runner, &start, 1, "paused");
    lift.lifts = &second;
    assert_true(support_attack_pause(runner, &runner->alice, &lift, &resume));
    start.due_ms = support_runner_due();
    support_attack_started(runner, &start);
}

static void pause_arriving_after_its_resume_has_no_effect(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = support_attack_define_plain(runner, "job");
    struct pause pause = {.namespace_name = "main",
                          .name = "job",
                          .incarnation = 1,
                          .stamp = support_attack_stamp(),
                          .authority_number = 1};
    struct pause lift = pause;
    struct buffer envelope = {0};
    struct hash id = support_sign_pause(&runner->alice, &pause, &envelope).hash, resume;
    lift.lifts = &id;
    lift.lift_count = 1;
    assert_true(support_attack_pause(runner, &runner->alice, &lift, &resume));
    assert_true(support_runner_feed(runner, buffer_view(&envelope)));
    support_attack_started(runner, &start);
    buffer_deinit(&envelope);
}

static void unsupported_features_are_denied(void **state)
{
    struct support_runner *runner = *state;
    static const char *const needs[] = {"landlock-profile"};
    struct definition definition = support_runner_definition(runner, "needy", "true");
    definition.needs = needs;
    definition.need_count = 1;
    struct frame_start start = support_attack_define(runner, &definition);
    support_attack_denied(runner, &start, 1, "needs landlock-profile");
    definition = support_runner_definition(runner, "once", "true");
    definition.spread = DEFINITION_SPREAD_ALL;
    definition.guarantee = DEFINITION_AT_MOST_ONCE;
    start = support_attack_define(runner, &definition);
    start.targeted = true;
    support_attack_denied(runner, &start, 6, "at-most-once");
}

// --- rule 2: the signer must be authorized ---

// Revokes Bob's key, except for the records in `ids`. Returns true if the runner accepts the revocation.
static bool revoke_bob(struct support_runner *runner, const struct hash *ids, size_t count)
{
    struct authority_entry entry = support_revoke(SUPPORT_BOB, support_attack_stamp());
    struct record_prefix keep[4];
    for (size_t i = 0; i < count; i++)
        keep[i] = support_prefix(&ids[i]);
    entry.revoke.keep = keep;
    entry.revoke.keep_count = count;
    return support_attack_entry(runner, entry);
}

static void revoked_signer_is_denied_but_kept_deletes_apply(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.authority_number = 2;
    struct hash id = support_runner_define(runner, &runner->bob, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    struct frame_start gone = support_attack_define_plain(runner, "gone");
    assert_true(support_attack_delete(runner, &runner->bob, "gone", 2));
    const struct hash keep[] = {id, runner->got.frame.record};
    assert_true(revoke_bob(runner, keep, 2));
    support_attack_denied(runner, &start, 2, "signer revoked");
    support_attack_denied(runner, &gone, 1, "deleted");
    // New records signed with the revoked key are rejected, whatever their date.
    assert_false(support_attack_delete(runner, &runner->bob, "job", 2));
    definition.version = 2;
    support_runner_define(runner, &runner->bob, &definition);
    assert_false(runner->got.frame.ok);
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    definition.version = 1;
    definition.stamp = definition.since;
    support_runner_define(runner, &runner->bob, &definition);
    support_attack_denied(runner, &start, 2, "signer revoked");
}

static void revoking_the_signer_of_either_version_stops_a_replaced_definition(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "first", "true");
    definition.authority_number = 2;
    struct hash keep[2] = {support_runner_define(runner, &runner->bob, &definition)};
    const struct frame_start first = support_runner_due_start(runner, &keep[0]);
    replace(runner, definition, &keep[0], first.due_ms);
    strcpy(definition.name, "second");
    const struct frame_start second = support_attack_define(runner, &definition);
    definition.version = 2;
    definition.replaced = &(struct definition_replaced){second.definition, second.due_ms};
    definition.replaced_count = 1;
    keep[1] = support_runner_define(runner, &runner->bob, &definition);
    assert_true(revoke_bob(runner, keep, 2));
    support_attack_denied(runner, &first, 2, "signer revoked");
    support_attack_denied(runner, &second, 2, "signer revoked");
}

static void expired_operator_is_denied_even_if_backdated(void **state)
{
    struct support_runner *runner = *state;
    struct scope all = support_scope_all();
    struct authority_entry entry = support_operator(SUPPORT_CAROL, &all);
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.stamp = definition.since = stamp_of_wall_ms(clock_wall_ms() - 7200000);
    definition.authority_number = 3;
    entry.operator_.not_after_ms = clock_wall_ms() - 3600000;
    assert_true(support_attack_entry(runner, entry));
    struct envelope_signer carol = support_signer(&runner->trust.fleet, SUPPORT_CAROL);
    struct hash id = support_runner_define(runner, &carol, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    support_attack_denied(runner, &start, 2, "the signer's key has expired");
    entry.operator_.not_after_ms = clock_wall_ms() + 3600000; // extend the term
    assert_true(support_attack_entry(runner, entry));
    support_attack_started(runner, &start);
}

static void revoking_a_definition_restores_the_previous_one(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    struct frame_start good = support_attack_define(runner, &definition);
    struct definition stolen = definition;
    stolen.version = 2;
    stolen.stamp = support_attack_stamp();
    stolen.authority_number = 2;
    stolen.shell = "echo stolen";
    struct hash id = support_runner_define(runner, &runner->bob, &stolen);
    struct frame_start bad = support_runner_due_start(runner, &id);
    support_attack_denied(runner, &good, 1, "another definition");
    assert_true(revoke_bob(runner, NULL, 0));
    support_attack_denied(runner, &bad, 1, "no active definition");
    support_runner_define(runner, &runner->alice, &definition);
    support_attack_started(runner, &good);
}

static struct envelope_signer make_carol(struct support_runner *runner, const struct scope *scope)
{
    assert_true(support_attack_entry(runner, support_operator(SUPPORT_CAROL, scope)));
    return support_signer(&runner->trust.fleet, SUPPORT_CAROL);
}

static void user_namespace_or_action_out_of_scope_is_denied(void **state)
{
    struct support_runner *runner = *state;
    static const char *const any[] = {"*"}, *const www[] = {"www"}, *const define_only[] = {"define"};
    struct scope scope = {.namespaces = www,
                          .namespace_count = 1,
                          .actions = define_only,
                          .action_count = 1,
                          .users = any,
                          .user_count = 1};
    struct envelope_signer carol = make_carol(runner, &scope);
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.authority_number = 3;
    struct hash id = support_runner_define(runner, &carol, &definition);
    assert_false(runner->got.frame.ok);
    struct frame_start start = support_runner_due_start(runner, &id);
    assert_int_equal(support_runner_try(runner, &start)->kind, FRAME_NEED);
    strcpy(definition.namespace_name, "www");
    id = support_runner_define(runner, &carol, &definition);
    assert_true(runner->got.frame.ok);
    start = support_runner_due_start(runner, &id);
    // Narrow Carol's scope to exclude the job's user. The definition stays current but must not run.
    scope.users = www;
    const struct record_prefix kept = support_prefix(&id);
    assert_true(support_attack_entry(runner, support_kept(SUPPORT_CAROL, &kept, 1)));
    assert_true(support_attack_entry(runner, support_operator(SUPPORT_CAROL, &scope)));
    support_attack_denied(runner, &start, 2, "permissions no longer allow");
    struct pause pause = {.namespace_name = "www",
                          .name = "job",
                          .incarnation = 1,
                          .stamp = support_attack_stamp(),
                          .authority_number = 5};
    assert_false(support_attack_pause(runner, &carol, &pause, &id));
}

static void narrowing_lifts_an_unlisted_pause(void **state)
{
    struct support_runner *runner = *state;
    static const char *const lab[] = {"lab"};
    struct scope scope = support_scope_all();
    struct envelope_signer carol = make_carol(runner, &scope);
    struct definition definition = support_runner_definition(runner, "job", "true");
    struct frame_start start = support_attack_define(runner, &definition);
    struct pause pause = {.namespace_name = "main",
                          .name = "job",
                          .incarnation = 1,
                          .stamp = support_attack_stamp(),
                          .authority_number = 3};
    struct hash id;
    assert_true(support_attack_pause(runner, &carol, &pause, &id));
    scope.namespaces = lab;
    assert_true(support_attack_entry(runner, support_kept(SUPPORT_CAROL, NULL, 0)));
    assert_true(support_attack_entry(runner, support_operator(SUPPORT_CAROL, &scope)));
    assert_false(support_attack_pause(runner, &carol, &pause, &id));
    support_attack_started(runner, &start);
}

static void narrowing_keeps_an_unlisted_definition_in_scope(void **state)
{
    struct support_runner *runner = *state;
    static const char *const main_only[] = {"main"};
    struct scope scope = support_scope_all();
    struct envelope_signer carol = make_carol(runner, &scope);
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.authority_number = 3;
    const struct hash id = support_runner_define(runner, &carol, &definition);
    scope.namespaces = main_only;
    assert_true(support_attack_entry(runner, support_kept(SUPPORT_CAROL, NULL, 0)));
    assert_true(support_attack_entry(runner, support_operator(SUPPORT_CAROL, &scope)));
    struct frame_start start = support_runner_due_start(runner, &id);
    assert_int_equal(support_runner_try(runner, &start)->kind, FRAME_NEED);
    (void)support_runner_define(runner, &carol, &definition);
    const unsigned outcomes = BIT(FRAME_DENIED) | BIT(FRAME_NEED) | BIT(FRAME_ENDED);
    assert_int_equal(support_runner_wait(runner, outcomes)->kind, FRAME_ENDED);
}

static void node_outside_the_scope_labels_is_denied(void **state)
{
    struct support_runner *runner = *state;
    static const struct label web[] = {{"role", "web"}};
    struct scope scope = support_scope_all();
    scope.labels = (struct labels){web, 1};
    struct envelope_signer carol = make_carol(runner, &scope);
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.authority_number = 3;
    (void)support_runner_define(runner, &carol, &definition);
    assert_false(runner->got.frame.ok); // its selector lacks the key's label
    definition.where = scope.labels;
    struct hash id = support_runner_define(runner, &carol, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    support_attack_denied(runner, &start, 3, "");
}

static void slots_and_priority_of_a_key_are_enforced(void **state)
{
    struct support_runner *runner = *state;
    struct scope scope = support_scope_all();
    scope.slots = 1;
    scope.max_priority = 1 + 20;
    struct envelope_signer carol = make_carol(runner, &scope);
    struct definition definition = support_runner_definition(runner, "first", "sleep 60");
    definition.authority_number = 3;
    (void)support_runner_define(runner, &carol, &definition);
    assert_false(runner->got.frame.ok); // the default priority is too high
    definition.priority = scope.max_priority;
    struct hash id = support_runner_define(runner, &carol, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    (void)support_runner_run(runner, &start);
    strcpy(definition.name, "second");
    id = support_runner_define(runner, &carol, &definition);
    start = support_runner_due_start(runner, &id);
    support_attack_denied(runner, &start, 5, "limited to 1 slots");
    start = support_attack_define_plain(runner, "unlimited");
    support_attack_started(runner, &start);
}

static void bad_signature_or_wrong_signer_is_rejected(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    struct buffer envelope = {0};
    support_sign_definition(&runner->alice, &definition, &envelope);
    envelope.data[40] ^= 1; // corrupt the signature
    assert_false(support_runner_feed(runner, buffer_view(&envelope)));
    envelope.data[40] ^= 1;
    envelope.data[envelope.size - 1] ^= 1; // corrupt the body
    assert_false(support_runner_feed(runner, buffer_view(&envelope)));
    envelope.data[envelope.size - 1] ^= 1;
    assert_true(support_runner_feed(runner, buffer_view(&envelope)));
    buffer_clear(&envelope);
    strcpy(definition.name, "by-node");
    // A node key is not allowed to define jobs
    support_sign_definition(&runner->node, &definition, &envelope);
    assert_false(support_runner_feed(runner, buffer_view(&envelope)));
    buffer_deinit(&envelope);
}

static void authority_entry_after_gap_or_by_other_root_is_rejected(void **state)
{
    struct support_runner *runner = *state;
    struct scope all = support_scope_all();
    struct buffer next = {0}, after = {0}, foreign = {0};
    support_trust_entry(&runner->trust, support_operator(SUPPORT_CAROL, &all), &next);
    support_trust_entry(&runner->trust, support_revoke(SUPPORT_BOB, support_attack_stamp()), &after);
    assert_false(support_runner_feed(runner, buffer_view(&after)));
    struct envelope_signer impostor = support_signer(&runner->trust.fleet, 77);
    struct authority_log_head head = {.number = 2, .id = runner->trust.log.chain[1]->id};
    support_sign_entry(&impostor, head.number + 1, &head.id.hash, support_operator(99, &all), &foreign);
    assert_false(support_runner_feed(runner, buffer_view(&foreign)));
    assert_true(support_runner_feed(runner, buffer_view(&next)));
    assert_true(support_runner_feed(runner, buffer_view(&after)));
    buffer_deinit(&next);
    buffer_deinit(&after);
    buffer_deinit(&foreign);
}

static void local_policy_is_enforced(void **state)
{
    struct support_runner *runner = *state;
    FILE *file = fopen(runner->policy, "w");
    fputs("# only backups\nallow command /bin/sh -c echo *\ndeny command *\n", file);
    fclose(file);
    assert_int_equal(chmod(runner->policy, 0600), 0);
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    struct definition definition = support_runner_definition(runner, "fine", "echo fine");
    struct frame_start fine = support_attack_define(runner, &definition);
    support_attack_started(runner, &fine);
    struct frame_start start = support_attack_define_plain(runner, "other");
    support_attack_denied(runner, &start, 2, "policy: denied by line 3");
    file = fopen(runner->policy, "w");
    fputs("allow user *\npermit everything\n", file);
    fclose(file);
    support_attack_denied(runner, &start, 2, "policy: line 2");
}

// --- other attacks ---

static void corrupt_frames_start_nothing(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = support_attack_define_plain(runner, "job");
    struct frame frame = {.kind = FRAME_START, .start = start};
    struct buffer bytes = {0};
    uint64_t random = 1;
    frame_encode(&frame, &bytes);
    // Few rounds, because each one restarts the network process with a longer backoff
    for (int i = 0; i < 6; i++) {
        uint8_t copy[200];
        size_t size = bytes.size - (size_t)(i % 3);
        memcpy(copy, bytes.data, bytes.size);
        if (i % 3 == 0)
            copy[1 + HASH_SIZE + 2] = 7; // corrupt the boolean flag
        if (i == 3)
            copy[0] = (uint8_t)support_random(&random) | 0x80; // corrupt the frame kind
        assert_true(write(runner->link.fd, copy, size) == (ssize_t)size);
        support_runner_disconnect(runner);
        support_runner_connect(runner);
        assert_false(support_runner_saw(runner, BIT(FRAME_STARTED) | BIT(FRAME_ENDED) | BIT(FRAME_RUNNING)));
    }
    buffer_deinit(&bytes);
}

static void irrelevant_and_truncated_records_are_harmless(void **state)
{
    struct support_runner *runner = *state;
    for (size_t i = 0; i < support_kind_count; i++) {
        struct buffer body = {0}, envelope = {0};
        support_body(support_kinds[i], &body);
        envelope_sign(&runner->node, support_kinds[i], buffer_view(&body), &envelope);
        // The reply is irrelevant; the runner must not crash
        (void)support_runner_feed(runner, buffer_view(&envelope));
        for (size_t size = 0; size < envelope.size; size += 7)
            (void)support_runner_feed(runner, bytes_of(envelope.data, size));
        buffer_deinit(&body);
        buffer_deinit(&envelope);
    }
    struct frame_start start = support_attack_define_plain(runner, "job");
    support_attack_started(runner, &start);
}

static void network_process_cannot_make_the_node_leave(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = support_attack_define_plain(runner, "job");
    support_runner_exit(runner, CHILD_STATUS_LEFT);
    support_runner_connect(runner); // the runner spawned a new network process
    support_attack_started(runner, &start);
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner); // starts normally, so the node was not marked as having left
}

static void agent_exits_when_the_user_asks_it_to_leave(void **state)
{
    struct support_runner *runner = *state;
    int status;
    assert_int_equal(agent_dir_request_leave(runner->directory), 0);
    support_runner_exit(runner, CHILD_STATUS_LEFT);
    assert_int_equal(waitpid(runner->pid, &status, 0), runner->pid);
    runner->pid = 0;
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    struct agent_dir dir;
    assert_int_equal(agent_dir_open(&dir, runner->directory), 0);
    assert_true(agent_dir_has_left(&dir));
    agent_dir_close(&dir);
}

static void withdrawn_or_stale_leave_request_is_ignored(void **state)
{
    struct support_runner *runner = *state;
    assert_int_equal(agent_dir_request_leave(runner->directory), 0);
    agent_dir_cancel_leave(runner->directory);
    support_runner_exit(runner, CHILD_STATUS_LEFT);
    support_runner_connect(runner);
    assert_int_equal(agent_dir_request_leave(runner->directory), 0);
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    support_runner_exit(runner, CHILD_STATUS_LEFT);
    support_runner_connect(runner);
}

int main(int argc, char **argv)
{
    if (support_runner_relay(argc, argv))
        return 0;
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_runner_set_up, support_runner_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(network_process_cannot_make_the_node_leave),
        TEST(agent_exits_when_the_user_asks_it_to_leave),
        TEST(withdrawn_or_stale_leave_request_is_ignored),
        TEST(superseded_definition_is_denied),
        TEST(replaced_definition_starts_only_what_was_due_before_the_edit),
        TEST(replaced_definition_needs_an_earlier_due_time_and_an_edit_in_the_past),
        TEST(replaced_definition_is_denied_on_a_node_that_the_edit_excludes),
        TEST(revoking_the_signer_of_either_version_stops_a_replaced_definition),
        TEST(rollout_task_starts_until_the_next_due_time),
        TEST(deleted_job_and_old_incarnation_are_denied),
        TEST(paused_job_is_denied_until_each_pause_is_lifted),
        TEST(pause_arriving_after_its_resume_has_no_effect),
        TEST(unsupported_features_are_denied),
        TEST(revoked_signer_is_denied_but_kept_deletes_apply),
        TEST(expired_operator_is_denied_even_if_backdated),
        TEST(revoking_a_definition_restores_the_previous_one),
        TEST(user_namespace_or_action_out_of_scope_is_denied),
        TEST(narrowing_lifts_an_unlisted_pause),
        TEST(narrowing_keeps_an_unlisted_definition_in_scope),
        TEST(node_outside_the_scope_labels_is_denied),
        TEST(slots_and_priority_of_a_key_are_enforced),
        TEST(bad_signature_or_wrong_signer_is_rejected),
        TEST(authority_entry_after_gap_or_by_other_root_is_rejected),
        TEST(local_policy_is_enforced),
        TEST(corrupt_frames_start_nothing),
        TEST(irrelevant_and_truncated_records_are_harmless),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
