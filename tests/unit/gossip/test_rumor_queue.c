// test_rumor_queue.c - the rumor queue: packet filling, retransmit limits and starvation.
#include "gossip/random.h"
#include "gossip/rumor_queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

struct packed { // the rumors selected for one packet
    size_t count;
    size_t bytes;
    size_t rumor_bytes;
    uint8_t classes[256];
    uint8_t keys[256];
};

static void pack(void *context, const struct rumor *rumor)
{
    struct packed *packed = context;
    size_t size = PACKET_ITEM_OVERHEAD_SIZE + rumor->data.size + (rumor->class == RUMOR_ALIVE);
    packed->classes[packed->count] = rumor->class;
    packed->keys[packed->count++] = rumor->key.b[0];
    packed->bytes += size;
    packed->rumor_bytes += rumor->class >= RUMOR_APP ? size : 0;
}

static struct node_id node_of(uint8_t number)
{
    return (struct node_id){{number}};
}

static int add(struct rumors *rumors, uint8_t class, uint8_t key, size_t size, uint8_t fill)
{
    static uint8_t data[2 * LIMIT_DATAGRAM_SIZE_MAX];
    memset(data, fill, sizeof data);
    struct rumor_input input = {.class = class, .key = {{key}}, .data = bytes_of(data, size)};
    return rumor_add(rumors, &input, 0);
}

static struct packed pick(struct rumors *rumors, uint8_t to, size_t space, unsigned sends)
{
    struct packed packed = {0};
    struct rumor_plan plan = {.to = node_of(to), .space_bytes = space, .sends_needed = sends};
    size_t chosen = rumor_pick(rumors, &plan, pack, &packed);
    assert_int_equal(chosen, packed.count);
    assert_true(packed.bytes <= space);
    return packed;
}

static void rumor_is_dropped_at_the_retransmit_limit(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    assert_int_equal(add(&rumors, RUMOR_APP, 1, 100, 0), 0);
    for (unsigned i = 0; i < 5; i++)
        assert_int_equal(pick(&rumors, 9, 1000, 5).count, 1);
    assert_int_equal(pick(&rumors, 9, 1000, 5).count, 0);
    assert_int_equal(rumors.count, 0);
    rumor_deinit(&rumors);
}

static void receiving_a_rumor_counts_as_a_send(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    const struct hash key = {{1}};
    assert_int_equal(add(&rumors, RUMOR_APP, 1, 100, 0), 0);
    for (unsigned i = 0; i < 3; i++)
        rumor_received(&rumors, RUMOR_APP, &key);
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(pick(&rumors, 9, 1000, 5).count, 1);
    assert_int_equal(pick(&rumors, 9, 1000, 5).count, 0);
    rumor_received(&rumors, RUMOR_APP, &key); // has no effect once the rumor is dropped
    assert_int_equal(rumors.count, 0);
    rumor_deinit(&rumors);
}

static void sends_grow_with_the_logarithm_of_the_fleet(void **state)
{
    (void)state;
    assert_int_equal(rumor_sends_needed(1), 3);
    assert_int_equal(rumor_sends_needed(2), 3);
    assert_int_equal(rumor_sends_needed(3), 6);
    assert_int_equal(rumor_sends_needed(99), 8);
    assert_int_equal(rumor_sends_needed(999), 12);
    assert_int_equal(rumor_sends_needed(9999), 16);
}

static void a_newer_one_with_the_same_key_replaces_the_older(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    assert_int_equal(add(&rumors, RUMOR_APP, 1, 100, 7), 0);
    assert_int_equal(add(&rumors, RUMOR_APP, 1, 100, 7), RUMOR_KNOWN);
    pick(&rumors, 9, 1000, 5);
    assert_int_equal(add(&rumors, RUMOR_APP, 1, 50, 8), 0);
    assert_int_equal(rumors.count, 1);
    struct hash key = {{1}};
    assert_int_equal(rumor_find(&rumors, RUMOR_APP, &key)->sends, 0);
    // The same key in another class is a separate rumor
    assert_int_equal(add(&rumors, RUMOR_APP + 1, 1, 50, 8), 0);
    assert_int_equal(rumors.count, 2);
    rumor_deinit(&rumors);
}

static void oversized_rumor_is_rejected(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    assert_int_equal(add(&rumors, RUMOR_APP, 1, RUMOR_SIZE_MAX + 1, 0), RUMOR_TOO_LARGE);
    assert_int_equal(add(&rumors, RUMOR_APP, 1, RUMOR_SIZE_MAX, 0), 0);
    assert_int_equal(pick(&rumors, 9, PACKET_SIZE_MAX - PACKET_HEADER_SIZE_MAX, 5).count, 1);
    rumor_deinit(&rumors);
}

static void rumor_is_not_sent_to_its_source_or_subject(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    struct rumor_input input = {.class = RUMOR_APP, .from = node_of(5), .data = bytes_of("x", 1)};
    assert_int_equal(rumor_add(&rumors, &input, 0), 0);
    struct node_id six = node_of(6);
    input =
        (struct rumor_input){.class = RUMOR_ALIVE, .key = rumor_key(&six, NULL), .data = bytes_of("y", 1)};
    assert_int_equal(rumor_add(&rumors, &input, 0), 0);
    assert_int_equal(pick(&rumors, 5, 1000, 4).count, 1);
    assert_int_equal(pick(&rumors, 6, 1000, 4).count, 1);
    assert_int_equal(pick(&rumors, 7, 1000, 4).count, 2);
    rumor_deinit(&rumors);
}

static void least_sent_then_newest_go_first(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    for (uint8_t key = 1; key <= 4; key++)
        add(&rumors, RUMOR_APP, key, 97, 0); // 100 bytes including overhead
    struct packed first = pick(&rumors, 9, 200, 5);
    assert_int_equal(first.keys[0], 4);
    assert_int_equal(first.keys[1], 3);
    struct packed second = pick(&rumors, 9, 200, 5);
    assert_int_equal(second.keys[0], 2);
    assert_int_equal(second.keys[1], 1);
    rumor_deinit(&rumors);
}

static void priority_is_suspicion_then_alive_then_application(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    add(&rumors, RUMOR_APP, 1, 30, 0);
    add(&rumors, RUMOR_ALIVE, 2, 30, 0);
    add(&rumors, RUMOR_SUSPICION, 3, 30, 0);
    struct packed packed = pick(&rumors, 9, 1000, 5);
    assert_int_equal(packed.count, 3);
    assert_int_equal(packed.classes[0], RUMOR_SUSPICION);
    assert_int_equal(packed.classes[1], RUMOR_ALIVE);
    assert_int_equal(packed.classes[2], RUMOR_APP);
    rumor_deinit(&rumors);
}

static void half_a_packet_is_reserved_for_application_rumors(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    for (uint8_t key = 0; key < 200; key++) {
        add(&rumors, RUMOR_ALIVE, key, 200, 0);
        add(&rumors, RUMOR_SUSPICION, key, 130, 0);
        add(&rumors, RUMOR_APP, key, 100, 0);
    }
    struct packed packed = pick(&rumors, 9, 1000, 8);
    assert_true(packed.rumor_bytes >= 400);
    assert_true(packed.bytes - packed.rumor_bytes <= 500);
    rumor_deinit(&rumors);
}

static void unused_reserve_goes_to_membership(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    add(&rumors, RUMOR_APP, 1, 50, 0);
    for (uint8_t key = 0; key < 20; key++)
        add(&rumors, RUMOR_SUSPICION, key, 97, 0);
    struct packed packed = pick(&rumors, 9, 1000, 8);
    assert_int_equal(packed.count, 1 + 9);
    rumor_deinit(&rumors);
}

static void a_second_packet_to_the_same_member_repeats_nothing(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    struct packed packed = {0};
    add(&rumors, RUMOR_APP, 1, 97, 0);
    add(&rumors, RUMOR_APP, 2, 97, 0);
    struct rumor_plan plan = {.to = node_of(9), .space_bytes = 100, .sends_needed = 8};
    rumor_pick(&rumors, &plan, pack, &packed);
    plan.is_continued = true;
    rumor_pick(&rumors, &plan, pack, &packed);
    assert_int_equal(rumor_pick(&rumors, &plan, pack, &packed), 0);
    assert_int_equal(packed.count, 2);
    assert_int_not_equal(packed.keys[0], packed.keys[1]);
    rumor_deinit(&rumors);
}

static void unsent_rumor_expires(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    struct rumor_input input = {.class = RUMOR_APP, .data = bytes_of("x", 1)};
    assert_int_equal(rumor_add(&rumors, &input, 1000), 0);
    rumor_expire(&rumors, 1000 + RUMOR_AGE_MS_MAX - 1);
    assert_int_equal(rumors.count, 1);
    rumor_expire(&rumors, 1000 + RUMOR_AGE_MS_MAX);
    assert_int_equal(rumors.count, 0);
    rumor_deinit(&rumors);
}

static void accusations_of_one_target_can_be_dropped(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    for (uint8_t target = 1; target <= 3; target++) {
        for (uint8_t accuser = 10; accuser < 14; accuser++) {
            struct node_id about = node_of(target), by = node_of(accuser);
            struct rumor_input input = {
                .class = RUMOR_SUSPICION, .key = rumor_key(&about, &by), .data = bytes_of("x", 1)};
            assert_int_equal(rumor_add(&rumors, &input, 0), 0);
        }
    }
    struct node_id two = node_of(2);
    rumor_remove_suspicions(&rumors, &two);
    assert_int_equal(rumors.count, 8);
    for (size_t i = 0; i < rumors.count; i++)
        assert_int_not_equal(rumors.index[i]->key.b[0], 2);
    rumor_deinit(&rumors);
}

static void the_queue_is_bounded(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    for (uint32_t i = 0; i < RUMOR_COUNT_MAX + 100; i++) {
        struct rumor_input input = {.class = RUMOR_APP, .data = bytes_of("x", 1)};
        memcpy(input.key.b, &i, sizeof i);
        assert_int_equal(rumor_add(&rumors, &input, 0), 0);
    }
    assert_int_equal(rumors.count, RUMOR_COUNT_MAX);
    assert_int_equal(add(&rumors, RUMOR_SUSPICION, 1, 100, 0), 0); // evicts an application rumor
    struct hash key = {{1}};
    assert_non_null(rumor_find(&rumors, RUMOR_SUSPICION, &key));
    rumor_deinit(&rumors);
}

static void dropping_application_rumors_keeps_membership(void **state)
{
    (void)state;
    struct rumors rumors = {0};
    const uint8_t data[100] = {0};
    assert_int_equal(add(&rumors, RUMOR_ALIVE, 1, 100, 0), 0);
    for (uint16_t i = 0; i <= RUMOR_FLOOD_COUNT; i++) {
        struct rumor_input input = {.class = RUMOR_APP, .data = bytes_of(data, sizeof data)};
        memcpy(input.key.b, &i, sizeof i);
        assert_int_equal(rumor_add(&rumors, &input, 0), 0);
    }
    rumor_drop_app(&rumors);
    assert_int_equal(rumors.count, 1);
    assert_int_equal(add(&rumors, RUMOR_APP, 2, 100, 0), 0); // later rumors are sent as usual
    assert_int_equal(pick(&rumors, 9, 1000, 5).count, 2);
    rumor_deinit(&rumors);
}

static void every_rumor_is_sent_exactly_the_required_times(void **state)
{
    (void)state;
    enum { SENDS = 8, COUNT = 60 };
    static const uint8_t classes[] = {RUMOR_ALIVE, RUMOR_SUSPICION, RUMOR_LEAVE, RUMOR_APP, RUMOR_APP + 3};
    static const uint8_t seed[RANDOM_SEED_SIZE] = {5};
    struct rumors rumors = {0};
    struct random random;
    unsigned sent[COUNT] = {0};
    random_init(&random, seed);
    for (uint8_t key = 0; key < COUNT; key++)
        add(&rumors, classes[key % COUNT_OF(classes)], key, 20 + (size_t)random_below(&random, 400), 0);
    for (size_t packet = 0; packet < 2000 && rumors.count; packet++) {
        struct packed packed = pick(&rumors, 99, 1000, SENDS);
        for (size_t i = 0; i < packed.count; i++)
            sent[packed.keys[i]]++;
    }
    for (size_t key = 0; key < COUNT; key++)
        assert_int_equal(sent[key], SENDS);
    rumor_deinit(&rumors);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rumor_is_dropped_at_the_retransmit_limit),
        cmocka_unit_test(receiving_a_rumor_counts_as_a_send),
        cmocka_unit_test(sends_grow_with_the_logarithm_of_the_fleet),
        cmocka_unit_test(a_newer_one_with_the_same_key_replaces_the_older),
        cmocka_unit_test(oversized_rumor_is_rejected),
        cmocka_unit_test(rumor_is_not_sent_to_its_source_or_subject),
        cmocka_unit_test(least_sent_then_newest_go_first),
        cmocka_unit_test(priority_is_suspicion_then_alive_then_application),
        cmocka_unit_test(half_a_packet_is_reserved_for_application_rumors),
        cmocka_unit_test(unused_reserve_goes_to_membership),
        cmocka_unit_test(a_second_packet_to_the_same_member_repeats_nothing),
        cmocka_unit_test(unsent_rumor_expires),
        cmocka_unit_test(accusations_of_one_target_can_be_dropped),
        cmocka_unit_test(the_queue_is_bounded),
        cmocka_unit_test(dropping_application_rumors_keeps_membership),
        cmocka_unit_test(every_rumor_is_sent_exactly_the_required_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
