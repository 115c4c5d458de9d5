// test_root_keys.c - ranked root keys: a property test that draws forks and orders of arrival, and scripted
// thefts.
#include "crdt/root_keys.h"
#include "gossip/random.h"
#include "tests/unit/support/support_trust.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { ROOT = 10, RECOVERY, SUCCESSOR, OTHER, FRESH = 20, OPERATOR = 70 }; // seeds of keys
enum { ITEM_COUNT_MAX = 16, OPERATOR_COUNT = 4, TRIAL_COUNT = 150, ORDER_COUNT = 3 };
enum { TERM = LIMIT_AUTHORITY_TERM_SPAN };

struct item { // a signed entry
    const struct item *parent;
    struct authority_entry entry;
    uint8_t root; // the root key after this entry, on its branch
    bool is_authorized;
    struct record_id id;
    struct buffer envelope;
};

struct world {
    struct fleet_id fleet;
    struct buffer genesis;
    struct item items[ITEM_COUNT_MAX]; // the first grants OPERATOR
    size_t count;
    struct authority_log log;
};

static struct public_key key_of(uint8_t seed)
{
    return support_signer(NULL, seed).key;
}

static struct authority_entry grant(uint8_t seed)
{
    const struct scope all = support_scope_all();
    return support_operator(seed, &all);
}

static struct authority_entry checkpoint(uint64_t term, uint8_t root, uint8_t recovery)
{
    return (struct authority_entry){.number = term * TERM,
                                    .change = AUTHORITY_CHECKPOINT,
                                    .checkpoint.keys = {key_of(root), key_of(recovery)}};
}

static struct item *sign(struct world *world, uint8_t seed, const struct item *parent,
                         struct authority_entry entry)
{
    const struct envelope_signer signer = support_signer(&world->fleet, seed);
    struct item *item = &world->items[world->count++];
    if (!entry.number)
        entry.number = parent ? parent->entry.number + 1 : 1;
    *item = (struct item){.parent = parent, .entry = entry, .root = ROOT, .is_authorized = true};
    item->id = support_sign_entry(&signer, entry.number, parent ? &parent->id.hash : &world->fleet.hash,
                                  entry, &item->envelope);
    return item;
}

static int add(struct world *world, const struct item *item)
{
    uint64_t needed;
    return authority_log_add(&world->log, buffer_view(&item->envelope), &needed);
}

static void start_node(struct world *world)
{
    authority_log_deinit(&world->log);
    assert_int_equal(authority_log_init(&world->log, buffer_view(&world->genesis), &world->fleet), 0);
}

static const struct item *world_init(struct world *world, bool is_ranked)
{
    const struct public_key keys[] = {key_of(ROOT), key_of(RECOVERY)};
    const struct envelope_signer root = support_signer(NULL, ROOT);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    genesis_encode(&(struct genesis){keys, 2, 1, .name = "test", .is_ranked = is_ranked}, &body);
    world->fleet.hash = envelope_sign(&root, ENVELOPE_GENESIS, buffer_view(&body), &world->genesis).hash;
    start_node(world);
    assert_int_equal(add(world, sign(world, ROOT, NULL, grant(OPERATOR))), 0);
    return world->items;
}

static void world_deinit(struct world *world)
{
    while (world->count)
        buffer_deinit(&world->items[--world->count].envelope);
    buffer_deinit(&world->genesis);
    authority_log_deinit(&world->log);
}

static bool may_act(const struct world *world, uint8_t seed)
{
    const struct public_key key = key_of(seed);
    const struct node_id id = node_id_of(&key);
    const struct authority_log_operator *found = authority_log_find_operator(&world->log, &id);
    return found && !found->is_revoked;
}

static bool may_sign(const struct world *world, uint8_t seed)
{
    const struct public_key key = key_of(seed);
    return root_keys_may_sign(&world->log, &key);
}

// Replaces the log with the one that a restart, a new node or the command line builds from it.
static void replay(struct world *world)
{
    CLEANUP(authority_log_deinit) struct authority_log old = world->log;
    world->log = (struct authority_log){0};
    start_node(world);
    for (size_t i = 0; i < old.entry_count; i++)
        assert_int_equal(authority_log_replay(&world->log, buffer_view(&old.entries[i]->envelope)), 0);
    assert_memory_equal(authority_log_summary(&old).b, authority_log_summary(&world->log).b, HASH_SIZE);
}

// --- the property ---

// Adds an entry with any parent. The thief has every root key, but never the recovery key.
static void draw_item(struct world *world, struct random *random)
{
    const struct item *parent =
        &world->items[random_below(random, 2) ? world->count - 1 : random_below(random, world->count)];
    const uint8_t fresh = (uint8_t)(FRESH + world->count),
                  subject = (uint8_t)(OPERATOR + random_below(random, OPERATOR_COUNT));
    const uint64_t term = parent->entry.number / TERM + 1 + random_below(random, 2);
    const struct {
        uint8_t signer;
        bool is_authorized;
        struct authority_entry entry;
    } moves[] = {{parent->root, true, grant(subject)},
                 {RECOVERY, true, grant(subject)},
                 {ROOT, parent->root == ROOT, grant(subject)},
                 {parent->root, true, support_revoke(subject, 1)},
                 {parent->root, true, support_revoke(RECOVERY, 1)},
                 {parent->root, false, checkpoint(term, fresh, parent->root)},
                 {RECOVERY, true, checkpoint(term, fresh, RECOVERY)}},
      *move = &moves[random_below(random, COUNT_OF(moves))];
    struct authority_entry entry = move->entry;
    entry.revoke.stamp = world->count; // no two entries are the same
    entry.operator_.granted_ms = fresh;
    entry.superseded_count = (uint32_t)random_below(random, 2);
    entry.checkpoint.at_ms = (int64_t)random_below(random, 3);
    struct item *item = sign(world, move->signer, parent, entry);
    item->is_authorized = parent->is_authorized && move->is_authorized;
    item->root = entry.change == AUTHORITY_CHECKPOINT ? fresh : parent->root;
}

static bool descends(const struct item *item, const struct item *from)
{
    return item && (item == from || descends(item->parent, from));
}

static bool is_higher(const struct item *a, const struct item *b)
{
    if (a->entry.number != b->entry.number)
        return a->entry.number > b->entry.number;
    if (a->entry.checkpoint.at_ms != b->entry.checkpoint.at_ms)
        return a->entry.checkpoint.at_ms > b->entry.checkpoint.at_ms;
    return memcmp(&a->id, &b->id, HASH_SIZE) > 0;
}

// Returns the highest checkpoint, or else the first entry.
static const struct item *find_anchor(const struct world *world)
{
    const struct item *best = world->items;
    for (const struct item *item = best; item < world->items + world->count; item++)
        if (item->is_authorized && item->entry.change == AUTHORITY_CHECKPOINT && is_higher(item, best))
            best = item;
    return best;
}

// Compares the log with the rule, which is computed here from the drawn tree alone.
static void check_rule(const struct world *world)
{
    const struct item *anchor = find_anchor(world), *end = world->items + world->count;
    assert_true(may_sign(world, RECOVERY));
    for (const struct item *item = world->items; item < end; item++)
        assert_int_equal(may_sign(world, item->root), item->root == anchor->root);
    for (int seed = OPERATOR; seed < OPERATOR + OPERATOR_COUNT; seed++) {
        const struct public_key key = key_of((uint8_t)seed);
        const struct node_id id = node_id_of(&key);
        bool is_granted = false, is_accepted = false, is_revoked = false;
        for (const struct item *item = world->items; item < end; item++) {
            if (!item->is_authorized || (!descends(item, anchor) && !descends(anchor, item)))
                continue;
            const bool grants = public_key_equal(&item->entry.operator_.key, &key);
            is_granted |= grants;
            is_accepted |= grants && descends(anchor, item);
            is_revoked |= public_key_equal(&item->entry.revoke.key, &key);
        }
        assert_int_equal(authority_log_find_revocation(&world->log, &id) != NULL, is_revoked);
        if (is_accepted || !is_granted || !world->log.has_fork)
            assert_int_equal(may_act(world, (uint8_t)seed), is_granted && !is_revoked);
    }
}

// Offers the entries to a new node in random order, and again for as long as it accepts any.
static void deliver(struct world *world, struct random *random)
{
    size_t order[ITEM_COUNT_MAX] = {0};
    start_node(world);
    for (uint64_t before = UINT64_MAX; before != world->log.generation;) {
        before = world->log.generation;
        for (size_t i = 0; i < world->count; i++) {
            const size_t k = (size_t)random_below(random, i + 1);
            order[i] = order[k];
            order[k] = i;
        }
        for (size_t i = 0; i < world->count; i++)
            add(world, &world->items[order[i]]);
    }
}

static void the_recovery_key_wins_every_fork_in_every_order(void **state)
{
    (void)state;
    struct random random;
    size_t rewind_count = 0;
    random_init(&random, (uint8_t[RANDOM_SEED_SIZE]){1});
    for (size_t trial = 0; trial < TRIAL_COUNT; trial++) {
        CLEANUP(world_deinit) struct world world = {0};
        struct hash first[2];
        world_init(&world, true);
        while (world.count < ITEM_COUNT_MAX)
            draw_item(&world, &random);
        for (size_t order = 0; order < ORDER_COUNT; order++) {
            deliver(&world, &random);
            check_rule(&world);
            const struct hash seen[] = {authority_log_summary(&world.log),
                                        authority_log_get_head(&world.log).id.hash};
            if (!order)
                memcpy(first, seen, sizeof first);
            assert_memory_equal(first, seen, sizeof first);
            rewind_count += world.log.rewind_count > 0;
        }
        replay(&world);
        check_rule(&world);
    }
    assert_true(rewind_count > TRIAL_COUNT);
}

// --- scripted thefts ---

static void a_revoked_unranked_key_can_neither_fork_nor_rank(void **state)
{
    (void)state;
    CLEANUP(world_deinit) struct world world = {0};
    const struct item *first = world_init(&world, false),
                      *revocation = sign(&world, RECOVERY, first, support_revoke(ROOT, 1));
    const struct item *attacks[] = {sign(&world, ROOT, first, support_revoke(RECOVERY, 1)),
                                    sign(&world, ROOT, first, checkpoint(9, OTHER, ROOT))};
    const struct item *steps[] = {revocation,
                                  sign(&world, RECOVERY, revocation, checkpoint(1, SUCCESSOR, RECOVERY))};
    for (size_t step = 0; step < COUNT_OF(steps); step++) {
        assert_int_equal(add(&world, steps[step]), 0);
        for (size_t i = 0; i < COUNT_OF(attacks); i++)
            assert_int_equal(add(&world, attacks[i]), AUTHORITY_LOG_VOID);
        replay(&world);
        assert_true(may_sign(&world, RECOVERY) && !may_sign(&world, ROOT));
    }
    assert_true(may_sign(&world, SUCCESSOR));
}

static void a_node_that_the_thief_ranked_first_does_not_look_recovered(void **state)
{
    (void)state;
    CLEANUP(world_deinit) struct world world = {0};
    const struct item *first = world_init(&world, false),
                      *theft = sign(&world, ROOT, first, checkpoint(9, ROOT, RECOVERY)),
                      *ranking = sign(&world, RECOVERY, first, checkpoint(1, SUCCESSOR, RECOVERY));
    assert_int_equal(add(&world, theft), 0);
    assert_int_equal(add(&world, ranking), AUTHORITY_LOG_VOID);
    assert_int_equal(add(&world, sign(&world, RECOVERY, first, support_revoke(ROOT, 1))), AUTHORITY_LOG_VOID);
    replay(&world);
    start_node(&world);
    assert_int_equal(add(&world, first), 0);
    assert_int_equal(add(&world, ranking), 0);
    assert_false(world.log.has_rival);
    assert_int_equal(add(&world, theft), AUTHORITY_LOG_VOID);
    assert_true(world.log.has_rival);
}

static void the_history_can_verify_a_key_whose_grant_has_lost_a_fork(void **state)
{
    (void)state;
    CLEANUP(world_deinit) struct world world = {0};
    const struct item *first = world_init(&world, true), *granted = sign(&world, ROOT, first, grant(OTHER));
    const struct node_id id = node_id_of(&granted->entry.operator_.key);
    assert_int_equal(add(&world, granted), 0);
    assert_int_equal(add(&world, sign(&world, ROOT, first, support_revoke(FRESH, 1))), AUTHORITY_LOG_FORK);
    assert_true(!may_act(&world, OTHER) && authority_log_find_key(&world.log, &id));
}

static void a_replaced_recovery_key_is_worthless(void **state)
{
    (void)state;
    CLEANUP(world_deinit) struct world world = {0};
    const struct item *first = world_init(&world, true),
                      *rotation = sign(&world, RECOVERY, first, checkpoint(2, ROOT, SUCCESSOR));
    assert_int_equal(add(&world, rotation), 0);
    for (uint64_t term = 1; term <= 3; term++)
        assert_int_equal(add(&world, sign(&world, RECOVERY, first, checkpoint(term, OTHER, RECOVERY))),
                         AUTHORITY_LOG_VOID);
    assert_int_equal(add(&world, sign(&world, RECOVERY, rotation, grant(OTHER))), AUTHORITY_LOG_NOT_ROOT);
    assert_int_equal(add(&world, sign(&world, RECOVERY, first, grant(OTHER))), 0);
    replay(&world);
    assert_true(may_sign(&world, SUCCESSOR) && !may_sign(&world, RECOVERY) && !may_act(&world, OTHER));
    assert_true(root_keys_is_unreviewed(&world.log, world.log.entries[1]));
}

// Adds entries up to number `count`, and returns the last one.
static struct item fill_term(struct world *world, const struct item *first, uint64_t count)
{
    const struct envelope_signer thief = support_signer(&world->fleet, ROOT);
    const struct authority_entry filler = {.change = AUTHORITY_SETTING, .setting = {"color", "red"}};
    struct item last = *first;
    for (uint64_t number = 2; number <= count; number++) {
        last.envelope = (struct buffer){0};
        last.id = support_sign_entry(&thief, number, &last.id.hash, filler, &last.envelope);
        assert_int_equal(add(world, &last), 0);
        buffer_deinit(&last.envelope);
    }
    last.entry.number = count;
    return last;
}

static void receive(void *log, struct bytes entry)
{
    (void)!authority_log_add(log, entry, &(uint64_t){0});
}

static void a_full_log_admits_the_ancestors_of_a_checkpoint(void **state)
{
    (void)state;
    CLEANUP(world_deinit) struct world world = {0};
    const struct item *first = world_init(&world, true);
    fill_term(&world, first, LIMIT_AUTHORITY_COUNT_MAX);
    const struct item *second = sign(&world, ROOT, first, grant(OTHER)),
                      *third = sign(&world, ROOT, second, grant(OPERATOR + 1)),
                      *rotation = sign(&world, RECOVERY, third, checkpoint(1, SUCCESSOR, RECOVERY));
    assert_int_equal(add(&world, third), AUTHORITY_LOG_GAP); // the root key vouches for nothing
    assert_int_equal(add(&world, second), AUTHORITY_LOG_FULL);
    CLEANUP(world_deinit) struct world owner = {0};
    world_init(&owner, true);
    for (const struct item *item = second; item <= rotation; item++)
        assert_int_equal(add(&owner, item), 0);
    root_keys_send_all(&owner.log, receive, &world.log);
    assert_true(may_sign(&world, SUCCESSOR) && may_act(&world, OPERATOR + 1));
}

static size_t link_budget;

static void receive_briefly(void *log, struct bytes entry)
{
    if (!link_budget)
        return;
    link_budget--;
    receive(log, entry);
}

static void the_end_of_a_long_log_arrives_before_the_link_breaks(void **state)
{
    (void)state;
    CLEANUP(world_deinit) struct world owner = {0}, node = {0};
    const struct item last = fill_term(&owner, world_init(&owner, true), 40);
    fill_term(&node, world_init(&node, true), 40);
    assert_int_equal(add(&owner, sign(&owner, ROOT, &last, grant(OPERATOR + 1))), 0);
    link_budget = 16;
    root_keys_send_all(&owner.log, receive_briefly, &node.log);
    assert_true(may_act(&node, OPERATOR + 1));
}

static void a_thief_who_fills_the_log_does_not_block_the_recovery(void **state)
{
    (void)state;
    CLEANUP(world_deinit) struct world world = {0};
    const struct item *first = world_init(&world, true);
    fill_term(&world, first, LIMIT_AUTHORITY_COUNT_MAX);
    const struct item *late = sign(&world, ROOT, first, grant(OTHER)),
                      *rotation = sign(&world, RECOVERY, first, checkpoint(1, SUCCESSOR, RECOVERY));
    assert_int_equal(add(&world, late), AUTHORITY_LOG_FULL);
    assert_int_equal(add(&world, rotation), 0);
    assert_int_equal(add(&world, late), AUTHORITY_LOG_VOID);
    assert_int_equal(add(&world, sign(&world, SUCCESSOR, rotation, grant(OPERATOR + 1))), 0);
    assert_true(world.log.entry_count < LIMIT_AUTHORITY_COUNT_MAX / 10);
    replay(&world);
    assert_true(may_act(&world, OPERATOR + 1) && !may_act(&world, OTHER));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_recovery_key_wins_every_fork_in_every_order),
        cmocka_unit_test(a_revoked_unranked_key_can_neither_fork_nor_rank),
        cmocka_unit_test(a_node_that_the_thief_ranked_first_does_not_look_recovered),
        cmocka_unit_test(the_history_can_verify_a_key_whose_grant_has_lost_a_fork),
        cmocka_unit_test(a_replaced_recovery_key_is_worthless),
        cmocka_unit_test(a_full_log_admits_the_ancestors_of_a_checkpoint),
        cmocka_unit_test(the_end_of_a_long_log_arrives_before_the_link_breaks),
        cmocka_unit_test(a_thief_who_fills_the_log_does_not_block_the_recovery),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
