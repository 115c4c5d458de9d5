// test_secret_nodes.c - the choice of a secret's recipients, and of the nodes that outlast their token, in
// fleets that are too large or too odd for real agents.
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands/secrets/secret.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct secret_command command;
static struct directory_node nodes[SECRET_NODE_COUNT_MAX + 1];
static struct secret_nodes found;

// Fills the directory with `count` peers. It borrows them, so it is never freed.
static void make_fleet(size_t count)
{
    static char names[COUNT_OF(nodes)][16];
    directory_init(&command.session.directory);
    if (!command.session.trust.seen)
        command.session.trust.seen = seen_open("/nonexistent");
    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof names[i], "n%u", (uint16_t)i);
        nodes[i] = (struct directory_node){
            .id = {{(uint8_t)(i >> 8), (uint8_t)i}}, .name = names[i], .runner_key = {{9}}};
        nodes[i].next = i + 1 < count ? &nodes[i + 1] : NULL;
        tree_add(&command.session.directory.nodes, &nodes[i].by_id, &nodes[i].id);
    }
}

static int find(struct secret_selection selection)
{
    const struct secret secret = {.namespace_name = "main", .name = "token", .selection = selection};
    return secret_nodes_find(&command, &secret, NULL, &found);
}

static void a_secret_is_split_unless_an_old_node_must_read_it(void **state)
{
    (void)state;
    make_fleet(SECRET_NODE_COUNT_MAX + 1);
    assert_int_equal(find((struct secret_selection){0}), COMMAND_DONE);
    assert_int_equal(found.page_bits, 6);
    command.secrets.old = &(struct secrets_old_node){nodes[1].id, true};
    command.secrets.old_count = 1;
    assert_int_equal(find((struct secret_selection){0}), COMMAND_FAILED);
    nodes[0].is_revoked = true;
    assert_int_equal(find((struct secret_selection){0}), COMMAND_DONE);
    assert_true(found.count == SECRET_NODE_COUNT_MAX && found.page_bits == 0);
    nodes[1].is_worker = true; // and so not selected
    assert_int_equal(find((struct secret_selection){0}), COMMAND_DONE);
    assert_int_equal(found.page_bits, 5);
    command.secrets.old_count = 0;
}

static void a_contested_name_is_doubtful_and_selects_only_its_holder(void **state)
{
    (void)state;
    make_fleet(3);
    nodes[1].name = nodes[0].name;
    nodes[1].has_lost_name = true;
    assert_int_equal(find((struct secret_selection){0}), COMMAND_DONE);
    assert_true(found.items[0].doubt && found.items[1].doubt && !found.items[2].doubt);
    assert_int_equal(find((struct secret_selection){.nodes = &nodes[0].name, .node_count = 1}), COMMAND_DONE);
    assert_true(found.count == 1 && found.items[0].node == &nodes[0] && found.items[0].doubt);
}

static void an_unusable_runner_key_does_not_block_the_other_nodes(void **state)
{
    (void)state;
    make_fleet(2);
    nodes[0].runner_key = (struct public_key){{1}};
    assert_int_equal(find((struct secret_selection){0}), COMMAND_DONE);
    assert_true(found.count == 1 && found.items[0].node == &nodes[1]);
}

static void a_final_revocation_fits_into_its_record(void **state)
{
    (void)state;
    static const struct directory_record token, admission = {.invite = &token};
    CLEANUP(buffer_deinit) struct buffer kept = {0};
    size_t final_count = 0;
    for (size_t count = 1; count <= COUNT_OF(nodes); count++) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        struct invite invite = {.labels = {&(struct label){"site", "lab"}, 1}, .name_pattern = "*"};
        make_fleet(count);
        for (size_t i = 0; i < count; i++)
            nodes[i].admission = &admission;
        if (!nodes_list_kept(&command.session.directory, NULL, &invite, &kept))
            continue;
        invite.is_final = true;
        invite.kept = buffer_view(&kept);
        invite.authority_number = UINT32_MAX;
        invite_encode(&invite, &body);
        assert_true(body.size <= envelope_body_max(ENVELOPE_INVITE));
        final_count = count;
    }
    assert_true(final_count >= 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_secret_is_split_unless_an_old_node_must_read_it),
        cmocka_unit_test(a_contested_name_is_doubtful_and_selects_only_its_holder),
        cmocka_unit_test(an_unusable_runner_key_does_not_block_the_other_nodes),
        cmocka_unit_test(a_final_revocation_fits_into_its_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
