// test_event_set.c - the event set: authorization, size limits and independence of arrival order.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "crdt/event_set.h"
#include "crdt/hlc_stamp.h"
#include "tests/unit/support/support_trust.h"

#define START_MS 1790000000000LL

struct world {
    struct support_trust trust;
    struct directory directory;
    struct envelope_signer alice;
    struct event_set set;
};

static int set_up(void **state)
{
    struct world *world = base_alloc(1, sizeof *world);
    support_trust_init(&world->trust);
    support_trust_operators(&world->trust, 2);
    directory_init(&world->directory);
    event_set_init(&world->set);
    world->alice = support_signer(&world->trust.fleet, SUPPORT_ALICE);
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    struct world *world = *state;
    event_set_deinit(&world->set);
    directory_deinit(&world->directory);
    support_trust_deinit(&world->trust);
    free(world);
    return 0;
}

static struct buffer sign(const struct envelope_signer *signer, uint32_t number, int64_t ttl_ms)
{
    struct buffer body = {0}, envelope = {0};
    struct event_record event = {.namespace_name = "main",
                                 .name = "deploy",
                                 .stamp = stamp_of_wall_ms(START_MS + number),
                                 .expires_ms = START_MS + number + ttl_ms,
                                 .authority_number = 2};
    memcpy(event.random, &number, sizeof number);
    event.random[15] = 1;
    event_record_encode(&event, &body);
    envelope_sign(signer, ENVELOPE_EVENT, buffer_view(&body), &envelope);
    buffer_deinit(&body);
    return envelope;
}

static int add(struct world *world, struct event_set *set, struct buffer envelope)
{
    struct record_id id;
    const struct event_set_trust trust = {&world->trust.log, &world->directory, NULL};
    int outcome = event_set_add(set, &trust, buffer_view(&envelope), &id);
    buffer_deinit(&envelope);
    return outcome;
}

static void operator_event_is_added_once_and_expires(void **state)
{
    struct world *world = *state;
    assert_int_equal(add(world, &world->set, sign(&world->alice, 1, 60000)), 0);
    assert_int_equal(add(world, &world->set, sign(&world->alice, 1, 60000)), EVENT_SET_KNOWN);
    event_set_prune(&world->set, START_MS + 300000);
    assert_int_equal(world->set.count, 0);
    assert_int_equal(add(world, &world->set, sign(&world->alice, 1, 60000)), EVENT_SET_EXPIRED);
}

static void unknown_forged_and_long_lived_events_are_rejected(void **state)
{
    struct world *world = *state;
    struct envelope_signer stranger = support_signer(&world->trust.fleet, 99);
    assert_int_equal(add(world, &world->set, sign(&stranger, 1, 60000)), EVENT_SET_SIGNER_UNKNOWN);
    assert_int_equal(add(world, &world->set, sign(&world->alice, 1, LIMIT_EVENT_MS_MAX + 3600000)),
                     EVENT_SET_MALFORMED);
    struct buffer forged = sign(&world->alice, 1, 60000);
    forged.data[30] ^= 1; // flip a bit of the signature
    assert_int_equal(add(world, &world->set, forged), EVENT_SET_FORGED);
    assert_int_equal(world->set.count, 0);
}

static void the_order_of_arrival_does_not_matter_even_when_it_is_full(void **state)
{
    struct world *world = *state;
    struct event_set other;
    const uint32_t count = EVENT_SET_SIGNER_COUNT_MAX + 40;
    event_set_init(&other);
    for (uint32_t i = 0; i < count; i++) {
        (void)!add(world, &world->set, sign(&world->alice, i, 60000));
        (void)!add(world, &other, sign(&world->alice, count - 1 - i, 60000));
    }
    assert_int_equal(world->set.count, EVENT_SET_SIGNER_COUNT_MAX);
    struct hash one = event_set_fingerprint(&world->set), two = event_set_fingerprint(&other);
    assert_memory_equal(&one, &two, sizeof one);
    assert_int_equal(add(world, &other, sign(&world->alice, count, 60000)), EVENT_SET_FULL);
    event_set_deinit(&other);
}

// Rejecting 10,000 events per second must be cheap, so a full set skips the signature check.
static void full_set_rejects_events_cheaply(void **state)
{
    struct world *world = *state;
    struct buffer late = sign(&world->alice, 1000000, 60000);
    const struct event_set_trust trust = {&world->trust.log, &world->directory, NULL};
    struct record_id id;
    for (uint32_t i = 0; i < EVENT_SET_SIGNER_COUNT_MAX; i++)
        assert_int_equal(add(world, &world->set, sign(&world->alice, i, 60000)), 0);
    clock_t begun = clock();
    for (int i = 0; i < 10000; i++)
        assert_int_equal(event_set_add(&world->set, &trust, buffer_view(&late), &id), EVENT_SET_FULL);
    printf("10000 refused events took %.1f ms of CPU\n", (double)(clock() - begun) * 1000 / CLOCKS_PER_SEC);
    assert_int_equal(world->set.count, EVENT_SET_SIGNER_COUNT_MAX);
    buffer_deinit(&late);
}

static void full_class_takes_only_from_its_largest_owners(void **state)
{
    struct world *world = *state;
    enum { KEY_COUNT = 5, COUNT = KEY_COUNT * 1700 };
    const struct event_set_trust trust = {&world->trust.log, &world->directory, NULL};
    struct scope scope = support_scope_all();
    struct buffer events[KEY_COUNT + 1] = {0};
    struct event_set other;
    scope.slots = 1;
    event_set_init(&other);
    for (uint8_t i = 0; i <= KEY_COUNT; i++) {
        const struct envelope_signer guest = support_signer(&world->trust.fleet, (uint8_t)(10 + i));
        const struct event_record event = {.namespace_name = "main",
                                           .name = "go",
                                           .random = "marker",
                                           .stamp = stamp_of_wall_ms(START_MS + i),
                                           .expires_ms = START_MS + 60000,
                                           .authority_number = 3U + i};
        CLEANUP(buffer_deinit) struct buffer body = {0};
        support_trust_entry(&world->trust, support_operator((uint8_t)(10 + i), &scope), NULL);
        event_record_encode(&event, &body);
        envelope_sign(&guest, ENVELOPE_EVENT, buffer_view(&body), &events[i]);
    }
    // Restoring skips the signature, so one signed event for each key is enough.
    for (uint32_t i = 0; i <= 2 * COUNT + 1; i++) {
        const uint32_t number = i % 2 ? COUNT - i / 2 : i / 2;
        struct buffer *event = &events[number / (COUNT / KEY_COUNT)];
        memcpy((char *)memmem(event->data, event->size, "marker", 6) + 6, &number, sizeof number);
        (void)!event_set_restore(i % 2 ? &other : &world->set, &trust, buffer_view(event));
    }
    const struct hash one = event_set_fingerprint(&world->set), two = event_set_fingerprint(&other);
    assert_true(hash_equal(&one, &two));
    assert_int_equal(add(world, &other, events[KEY_COUNT]), EVENT_SET_KNOWN);
    assert_int_equal(add(world, &other, sign(&world->alice, 99, 60000)), 0);
    assert_int_equal(other.count, LIMIT_EVENT_COUNT_MAX + 1);
    for (size_t i = 0; i < KEY_COUNT; i++)
        buffer_deinit(&events[i]);
    event_set_deinit(&other);
}

static void largest_honest_event_fits_and_a_padded_one_does_not(void **state)
{
    struct world *world = *state;
    static const uint8_t data[LIMIT_EVENT_DATA_SIZE_MAX];
    struct event_record event = {.random = {1},
                                 .stamp = stamp_of_wall_ms(START_MS),
                                 .expires_ms = START_MS + 1,
                                 .authority_number = 2,
                                 .data = {data, sizeof data},
                                 .is_webhook = true,
                                 .delivery = {{1}}};
    CLEANUP(buffer_deinit) struct buffer body = {0}, padded = {0};
    struct buffer record = {0};
    struct envelope envelope;
    memset(event.namespace_name, 'n', LIMIT_NAME_SIZE_MAX);
    memset(event.name, 'n', LIMIT_NAME_SIZE_MAX);
    event_record_encode(&event, &body);
    envelope_sign(&world->alice, ENVELOPE_EVENT, buffer_view(&body), &record);
    assert_int_equal(add(world, &world->set, record), 0);
    buffer_add(&body, data, sizeof data);
    envelope_write(&(struct envelope){.kind = ENVELOPE_EVENT, .version = 1, .body = buffer_view(&body)},
                   &padded);
    assert_int_equal(envelope_parse(buffer_view(&padded), &envelope), ENVELOPE_TOO_LARGE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(operator_event_is_added_once_and_expires),
        TEST(unknown_forged_and_long_lived_events_are_rejected),
        TEST(the_order_of_arrival_does_not_matter_even_when_it_is_full),
        TEST(full_set_rejects_events_cheaply),
        TEST(full_class_takes_only_from_its_largest_owners),
        TEST(largest_honest_event_fits_and_a_padded_one_does_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
