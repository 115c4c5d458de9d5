// test_permission_agreement.c - the job table, the runner and the command line accept the same records.
//
// The records are signed under every combination of restrictions. Each numeric field of the wire format is
// set in turn, so a future field that affects permissions is covered without a change here.
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "crdt/scope_match.h"
#include "node/cli/client/trust_verification.h"
#include "node/runner/trust/verified_records.h"
#include "tests/unit/support/support_dir.h"
#include "tests/unit/support/support_table.h"

enum { FIELD_NUMBER_MAX = 2047, SCOPE_COUNT = 3 * 16 };

static struct {
    struct support_trust fleet;
    struct verified_records runner;
    struct signature_cache *cache;
    int quiet, loud;    // descriptors for stderr
    unsigned counts[2]; // refused and accepted records
} world;

static struct scope scope_of(unsigned bits)
{
    static const char *const NAMESPACES[] = {"*", "main", "lab"}, *const USERS[] = {"*", "nobody"},
                             *const ACTIONS[] = {"*", SCOPE_DEFINE};
    static const struct label SITE = {"site", "lab"};
    struct scope scope = support_scope_all();
    scope.namespaces = &NAMESPACES[bits >> 4];
    scope.users = &USERS[bits >> 2 & 1];
    scope.actions = &ACTIONS[bits >> 3 & 1];
    scope.labels = (struct labels){&SITE, bits & 1};
    scope.max_priority = bits & 2 ? 11 : 0;
    return scope;
}

static bool runner_accepts(const struct buffer *record)
{
    struct verified_answer answer;
    assert_int_equal(verified_feed(&world.runner, buffer_view(record), &answer), 0);
    return answer.ok;
}

static bool command_accepts(enum envelope_kind kind, struct bytes record)
{
    const struct trust trust = {.log = world.fleet.log, .cache = world.cache};
    CLEANUP(trust_close_definition) struct trust_definition definition = {0};
    CLEANUP(trust_close_pause) struct trust_pause pause = {0};
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct trust_request request;
    dup2(world.quiet, STDERR_FILENO);
    const int status =
        kind == ENVELOPE_DEFINITION ? trust_open_definition(&trust, "main/job", record, &definition)
        : kind == ENVELOPE_PAUSE    ? trust_open_pause(&trust, "main/job", record, &pause)
                                    : trust_open_run_request(&trust, "main/job", record, &arena, &request);
    dup2(world.loud, STDERR_FILENO);
    return status == COMMAND_DONE;
}

static void compare(const struct envelope *draft, unsigned field)
{
    for (unsigned scope = 0; scope < SCOPE_COUNT; scope++) {
        const struct envelope_signer signer =
            support_signer(&world.fleet.fleet, (uint8_t)(SUPPORT_ALICE + scope));
        CLEANUP(buffer_deinit) struct buffer record = {0};
        CLEANUP(table_deinit) struct table table = {0};
        struct record_id id = envelope_sign(&signer, draft->kind, draft->body, &record);
        table_init(&table);
        const bool is_stored =
            table_add(&table, &world.fleet.log, buffer_view(&record), &id) <= TABLE_SUPERSEDED;
        // The command line never reads the deletion of a job.
        if (runner_accepts(&record) != is_stored ||
            (draft->kind != ENVELOPE_DELETE &&
             command_accepts(draft->kind, buffer_view(&record)) != is_stored))
            fail_msg("they disagree on kind %#x with field %u, under scope %u", (unsigned)draft->kind, field,
                     scope);
        world.counts[is_stored]++;
    }
}

static void encode(const struct table_record_fields *fields, struct buffer *out)
{
    if (fields->kind == TABLE_RECORD_DEFINITION)
        definition_encode(&fields->body.definition, out);
    else if (fields->kind == TABLE_RECORD_RUN_REQUEST)
        run_request_encode(&fields->body.request, out);
    else if (fields->kind == TABLE_RECORD_DELETE)
        removal_encode(&fields->body.removal, out);
    else
        pause_encode(&fields->body.pause, out);
}

// Compares the record, and each valid variant with one field set to 1. Frees the record.
static void vary(struct support_record record)
{
    struct envelope plain;
    assert_int_equal(envelope_parse(buffer_view(&record.envelope), &plain), 0);
    compare(&plain, 0);
    for (unsigned field = 1; field <= FIELD_NUMBER_MAX; field++) {
        CLEANUP(buffer_deinit) struct buffer body = {0}, again = {0};
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct table_record_fields fields;
        buffer_add(&body, plain.body.data, plain.body.size);
        buffer_add(&body, (uint8_t[]){(uint8_t)(field << 3 | 0x80), (uint8_t)(field >> 4), 1}, 3);
        struct envelope variant = {.kind = plain.kind, .body = buffer_view(&body)};
        if (table_record_read(&variant, &arena, &fields))
            continue;
        encode(&fields, &again);
        if (!bytes_equal(buffer_view(&again), plain.body)) // the field exists
            compare(&variant, field);
    }
    support_record_deinit(&record);
}

static void table_runner_and_command_line_agree(void **state)
{
    char path[SUPPORT_DIR_SIZE];
    struct reason reason;
    (void)state;
    support_trust_init(&world.fleet);
    support_dir_make(path);
    const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const struct verified_initial initial = {.pin = {.fleet = world.fleet.fleet,
                                                     .node_key = support_signer(NULL, SUPPORT_NODE).key,
                                                     .node_name = "nas"},
                                             .genesis = buffer_view(&world.fleet.genesis)};
    assert_int_equal(verified_create(directory, &initial), 0);
    assert_true(verified_open(&world.runner, directory, &reason));
    world.cache = signature_cache_open(path);
    world.quiet = open("/dev/null", O_WRONLY | O_CLOEXEC);
    world.loud = dup(STDERR_FILENO);
    for (unsigned bits = 0; bits < SCOPE_COUNT; bits++) {
        CLEANUP(buffer_deinit) struct buffer entry = {0};
        const struct scope scope = scope_of(bits);
        support_trust_entry(&world.fleet, support_operator((uint8_t)(SUPPORT_ALICE + bits), &scope), &entry);
        assert_true(runner_accepts(&entry));
    }
    const struct support_table maker = {.trust = world.fleet};
    vary(support_define(&maker, &world.fleet.root, "job", 1, 1));
    vary(support_run_request(&maker, &world.fleet.root, "job", 0));
    vary(support_delete(&maker, &world.fleet.root, "job", 2, 0));
    vary(support_pause(&maker, &world.fleet.root, "job", 1, 0));
    assert_true(world.counts[false] > 200 && world.counts[true] > 200);
    close(world.quiet);
    close(world.loud);
    signature_cache_close(world.cache);
    verified_close(&world.runner);
    close(directory);
    support_dir_remove(path);
    support_trust_deinit(&world.fleet);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(table_runner_and_command_line_agree)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
