// test_gossip_dissemination.c - rumor dissemination, mismatch detection and idle traffic, in virtual time.
#include "tests/unit/support/support_gossip.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct support_fleet *formed(size_t count, uint64_t seed)
{
    struct support_fleet *fleet = support_fleet_new(count, seed);
    support_fleet_form(fleet);
    support_fleet_run(fleet, 3000 + 1000 * count);
    return fleet;
}

static void report(const char *what, uint64_t value, const char *unit)
{
    printf("    %-62s %6llu %s\n", what, (unsigned long long)value, unit);
}

// Makes node 0 spread a new urgent rumor of `size` bytes.
static void spread(struct support_fleet *fleet, uint32_t number, size_t size)
{
    uint8_t data[RUMOR_SIZE_MAX] = {0};
    struct rumor_input news = {.class = RUMOR_APP, .data = bytes_of(data, size), .urgent = true};
    memcpy(data, &number, sizeof number);
    memcpy(news.key.b, data, sizeof news.key.b);
    support_fleet_run(fleet, 0);
    assert_int_equal(gossip_spread(fleet->nodes[0].gossip, &news), 0);
    support_fleet_flush(fleet, 0);
}

static bool all_have_rumor(const struct support_fleet *fleet, size_t pieces)
{
    for (size_t i = 1; i < fleet->count; i++)
        if (fleet->nodes[i].rumor_count < pieces)
            return false;
    return true;
}

static int ascending(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static uint64_t median_arrival_ms(const struct support_fleet *fleet, uint64_t start_ms)
{
    uint64_t arrivals[SUPPORT_NODE_COUNT_MAX];
    for (size_t i = 1; i < fleet->count; i++)
        arrivals[i - 1] = fleet->nodes[i].rumor_ms - start_ms;
    qsort(arrivals, fleet->count - 1, sizeof *arrivals, ascending);
    return arrivals[(fleet->count - 1) / 2];
}

static void urgent_rumor_reaches_all_nodes(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(100, 1);
    fleet->forwards = true;
    uint64_t start_ms = fleet->now_ms;
    spread(fleet, 1, 64);
    uint64_t took_ms = support_fleet_run_until(fleet, all_have_rumor, 1, 10000);
    report("100 nodes, urgent rumor reaches half", median_arrival_ms(fleet, start_ms), "ms");
    report("100 nodes, urgent rumor reaches all", took_ms, "ms");
    assert_in_range(median_arrival_ms(fleet, start_ms), 0, 20);
    assert_in_range(took_ms, 0, 1000);
    support_fleet_free(fleet);
}

static void rumor_survives_ten_percent_loss(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(100, 2);
    fleet->forwards = true;
    fleet->loss_permille = 100;
    spread(fleet, 1, 64);
    uint64_t took_ms = support_fleet_run_until(fleet, all_have_rumor, 1, 10000);
    report("100 nodes, 10 % loss, rumor reaches all", took_ms, "ms");
    assert_in_range(took_ms, 0, 1500);
    support_fleet_free(fleet);
}

static void each_rumor_is_delivered_once(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(20, 3);
    fleet->forwards = true;
    spread(fleet, 1, 64);
    support_fleet_run(fleet, 4000);
    for (size_t i = 1; i < fleet->count; i++)
        assert_int_equal(fleet->nodes[i].rumor_count, 1);
    support_fleet_free(fleet);
}

static void rumor_burst_is_delivered_during_membership_churn(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(60, 4);
    fleet->forwards = true;
    for (size_t i = 40; i < 60; i++) // killing a third of the nodes causes a burst of suspicions
        support_fleet_kill(fleet, i);
    support_fleet_run(fleet, 1500);
    for (uint32_t number = 0; number < 50; number++)
        spread(fleet, number, 700);
    fleet->count = 40;
    uint64_t took_ms = support_fleet_run_until(fleet, all_have_rumor, 50, 20000);
    fleet->count = 60;
    report("40 of 60 nodes left, 50 rumors of 700 bytes reach all", took_ms, "ms");
    assert_in_range(took_ms, 0, 5000);
    support_fleet_free(fleet);
}

static void an_idle_fleet_is_quiet(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(100, 5);
    size_t bytes = 0, packets = 0;
    for (size_t i = 0; i < fleet->count; i++)
        fleet->nodes[i].sent_bytes = fleet->nodes[i].sent_packets = fleet->nodes[i].differs_count = 0;
    support_fleet_run(fleet, 100000);
    for (size_t i = 0; i < fleet->count; i++) {
        bytes += fleet->nodes[i].sent_bytes;
        packets += fleet->nodes[i].sent_packets;
        assert_int_equal(fleet->nodes[i].differs_count, 0); // equal tables never trigger anti-entropy
    }
    report("100 nodes, idle, sent by each node, all headers included", bytes / 100 / 100, "B/s");
    report("100 nodes, idle, packets of each node in 100 s", packets / 100, "");
    assert_in_range(bytes / 100 / 100, 1, 200);
    support_fleet_free(fleet);
}

static void set_table(struct support_fleet *fleet, size_t i, uint8_t fill)
{
    struct packet_fingerprint table;
    memset(table.b, fill, sizeof table.b);
    gossip_set_table(fleet->nodes[i].gossip, &table);
}

static size_t reports_of(const struct support_fleet *fleet, enum gossip_what what)
{
    size_t count = 0;
    for (size_t i = 0; i < fleet->count; i++)
        for (size_t at = 0; at < fleet->nodes[i].differs_count; at++)
            count += fleet->nodes[i].differs[at].what == what;
    return count;
}

static void forget_reports(struct support_fleet *fleet)
{
    for (size_t i = 0; i < fleet->count; i++)
        fleet->nodes[i].differs_count = 0;
}

static bool anybody_reports_the_table(const struct support_fleet *fleet, size_t unused)
{
    (void)unused;
    return reports_of(fleet, GOSSIP_TABLE) > 0;
}

static void lasting_mismatch_is_reported_with_backoff(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(8, 6);
    forget_reports(fleet);
    set_table(fleet, 3, 9);
    uint64_t took_ms = support_fleet_run_until(fleet, anybody_reports_the_table, 0, 20000);
    report("8 nodes, one has a different table, first report", took_ms, "ms");
    assert_in_range(took_ms, 1000, 5000);
    support_fleet_run(fleet, 120000);
    assert_true(fleet->nodes[3].differs_count > 1);
    assert_true(fleet->nodes[3].differs_count < 20); // backoff limits the reports in 120 s
    for (size_t i = 0; i < fleet->count; i++)
        for (size_t at = 0; at < fleet->nodes[i].differs_count; at++)
            if (i != 3)
                assert_true(node_id_equal(&fleet->nodes[i].differs[at].node, &fleet->nodes[3].id));
    support_fleet_free(fleet);
}

static void transient_mismatch_is_not_reported(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(8, 7);
    forget_reports(fleet);
    for (size_t time = 0; time < 50; time++) {
        for (size_t i = 0; i < fleet->count; i++) { // an update that takes about 300 ms to reach all nodes
            set_table(fleet, i, (uint8_t)time);
            support_fleet_run(fleet, 40);
        }
        support_fleet_run(fleet, 4000);
    }
    assert_int_equal(reports_of(fleet, GOSSIP_TABLE), 0);
    support_fleet_free(fleet);
}

static void node_with_shorter_authority_log_reports_mismatch(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(8, 8);
    struct hash head = {{7}};
    for (size_t i = 0; i < fleet->count; i++)
        if (i != 5)
            gossip_set_authority(fleet->nodes[i].gossip, 12, &head);
    forget_reports(fleet);
    support_fleet_run(fleet, 5000);
    assert_true(fleet->nodes[5].differs_count > 0);
    assert_int_equal(fleet->nodes[5].differs[0].what, GOSSIP_AUTHORITY);
    assert_int_equal(reports_of(fleet, GOSSIP_AUTHORITY), fleet->nodes[5].differs_count);
    support_fleet_free(fleet);
}

static void a_fork_of_the_authority_log_is_noticed_by_both(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(2, 9);
    struct hash one = {{1}}, other = {{2}};
    gossip_set_authority(fleet->nodes[0].gossip, 5, &one);
    gossip_set_authority(fleet->nodes[1].gossip, 5, &other);
    forget_reports(fleet);
    support_fleet_run(fleet, 3000);
    assert_int_equal(fleet->nodes[0].differs[0].what, GOSSIP_AUTHORITY);
    assert_int_equal(fleet->nodes[1].differs[0].what, GOSSIP_AUTHORITY);
    support_fleet_free(fleet);
}

static void a_wrong_clock_shows_against_the_median(void **state)
{
    (void)state;
    struct support_fleet *fleet = support_fleet_new(8, 10);
    fleet->nodes[3].wall_offset_ms = -5 * 60 * 1000;
    fleet->delay_ms_max = 20;
    support_fleet_form(fleet);
    support_fleet_run(fleet, 20000);
    struct gossip_clock wrong = gossip_clock(fleet->nodes[3].gossip, false, 0),
                        right = gossip_clock(fleet->nodes[4].gossip, false, 0);
    assert_int_equal(wrong.peer_count, 7);
    assert_in_range(wrong.offset_ms, 300000 - (int64_t)wrong.uncertainty_ms, 300000 + wrong.uncertainty_ms);
    assert_in_range(right.offset_ms + 1000, 1000 - right.uncertainty_ms, 1000 + right.uncertainty_ms);
    assert_in_range(wrong.uncertainty_ms, 1, 30);
    support_fleet_free(fleet);
}

static void rumor_without_recipients_expires(void **state)
{
    (void)state;
    struct support_fleet *fleet = support_fleet_new(1, 11);
    support_fleet_start(fleet, 0, SUPPORT_NOBODY);
    spread(fleet, 1, 64);
    support_fleet_run(fleet, RUMOR_AGE_MS_MAX + 1000);
    // No timer is overdue, so the event loop can sleep
    assert_true(gossip_deadline_ms(fleet->nodes[0].gossip) > fleet->now_ms);
    assert_int_equal(fleet->nodes[0].sent_packets, 0);
    support_fleet_free(fleet);
}

static void rumor_flood_switches_to_anti_entropy(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(20, 5);
    size_t reports = fleet->nodes[0].differs_count, delivered = 0;
    for (uint32_t number = 0; number < 2 * RUMOR_FLOOD_COUNT; number++)
        spread(fleet, number, 64);
    support_fleet_run(fleet, 2000);
    for (size_t i = 1; i < fleet->count; i++) {
        delivered += fleet->nodes[i].rumor_count;
        fleet->nodes[i].rumor_count = 0;
    }
    assert_in_range(delivered, 0, fleet->count); // only the first rumor, sent before the flood was detected
    assert_true(fleet->nodes[0].differs_count >= reports + GOSSIP_FAN_OUT);
    fleet->forwards = true;
    spread(fleet, 9999, 64);
    assert_in_range(support_fleet_run_until(fleet, all_have_rumor, 1, 2000), 0, 1000);
    support_fleet_free(fleet);
}

static void vital_rumor_is_sent_during_a_flood(void **state)
{
    (void)state;
    struct support_fleet *fleet = formed(4, 6);
    const struct rumor_input news = {.class = RUMOR_APP, .data = bytes_of_text("revoked"), .is_vital = true};
    gossip_flood(fleet->nodes[0].gossip);
    assert_int_equal(gossip_spread(fleet->nodes[0].gossip, &news), 0);
    gossip_flood(fleet->nodes[0].gossip);
    assert_in_range(support_fleet_run_until(fleet, all_have_rumor, 1, 2000), 0, 1000);
    support_fleet_free(fleet);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(urgent_rumor_reaches_all_nodes),
        cmocka_unit_test(rumor_survives_ten_percent_loss),
        cmocka_unit_test(each_rumor_is_delivered_once),
        cmocka_unit_test(rumor_burst_is_delivered_during_membership_churn),
        cmocka_unit_test(an_idle_fleet_is_quiet),
        cmocka_unit_test(lasting_mismatch_is_reported_with_backoff),
        cmocka_unit_test(transient_mismatch_is_not_reported),
        cmocka_unit_test(node_with_shorter_authority_log_reports_mismatch),
        cmocka_unit_test(a_fork_of_the_authority_log_is_noticed_by_both),
        cmocka_unit_test(a_wrong_clock_shows_against_the_median),
        cmocka_unit_test(rumor_without_recipients_expires),
        cmocka_unit_test(rumor_flood_switches_to_anti_entropy),
        cmocka_unit_test(vital_rumor_is_sent_during_a_flood),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
