// test_book.c - whom the owner of a group asks, and who gets a permit.
#include "node/core/group/book.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const struct node_id NODES[] = {{{1}}, {{2}}, {{3}}};
static struct book book;
static uint64_t now_ms, serial;

#define WANTS(number, most, name, ...)                                                                       \
    {                                                                                                        \
        .id = number, .limit = most, .job = "main/" name, __VA_ARGS__                                        \
    }
#define SAY(node, ...)                                                                                       \
    say(node, (struct permit_list){.items = (struct permit_list_item[]){__VA_ARGS__},                        \
                                   .count = COUNT_OF(((struct permit_list_item[]){__VA_ARGS__}))})

static void say(size_t node, struct permit_list list)
{
    list.generation = list.generation ? list.generation : 1;
    list.serial = list.serial ? list.serial : ++serial;
    book_hear(&book.pages[node], &list, now_ms);
}

// With what it has said before.
static void answer(size_t node)
{
    struct permit_list list = book_tell(&book, &book.pages[node]);
    assert_true(list.question);
    list.serial = 0;
    say(node, list);
    permit_list_deinit(&list);
}

static void decide(void)
{
    now_ms += BOOK_GATHER_MS;
    (void)book_decide(&book, SIZE_MAX, now_ms);
}

static bool holds(size_t node, size_t line)
{
    return book.pages[node].lines[line].item.is_held;
}

static int begin(void **state)
{
    (void)state;
    book = (struct book){.group = "main/backups"};
    book_set_members(&book, NODES, 2);
    return 0;
}

static int begin_told(void **state)
{
    begin(state);
    book.pages[0].stage = book.pages[1].stage = BOOK_TOLD;
    return 0;
}

static int end(void **state)
{
    (void)state;
    book_deinit(&book);
    return 0;
}

static void nothing_is_granted_until_all_have_answered_twice_in_turn(void **state)
{
    (void)state;
    decide();
    assert_false(book.pages[1].question); // nobody waits
    SAY(0, WANTS(1, 1, "a", .due_ms = 0));
    for (int round = 0; round < 2; round++) {
        decide();
        answer(0);
        decide();
        assert_false(book.pages[0].question);
        assert_false(holds(0, 0));
        assert_ptr_equal(book_find_awaited(&book), &book.pages[1]);
        say(1, (struct permit_list){.question = book.pages[1].question + 100});
        answer(1);
    }
    decide();
    assert_true(holds(0, 0));
}

static void few_are_asked_at_a_time_and_again_when_they_are_silent(void **state)
{
    (void)state;
    SAY(0, WANTS(1, 1, "a", .due_ms = 0));
    now_ms += BOOK_GATHER_MS;
    assert_int_equal(book_decide(&book, 1, now_ms), now_ms + BOOK_AGAIN_MS);
    (void)book_decide(&book, 1, now_ms += BOOK_AGAIN_MS);
    assert_int_equal(book.pages[0].tries, 1);
    assert_false(book.pages[1].question);
}

static void who_comes_is_asked_alone_and_what_who_goes_held_is_free(void **state)
{
    (void)state;
    SAY(0, WANTS(1, 1, "a", .is_held = true));
    SAY(1, WANTS(1, 1, "b", .due_ms = 0));
    book_set_members(&book, NODES + 1, 2);
    for (int round = 0; round < 2; round++) {
        decide();
        assert_false(holds(0, 0) || book.pages[0].question);
        answer(1);
    }
    decide();
    assert_true(holds(0, 0));
}

static void what_comes_together_goes_by_priority_then_due_time_then_name(void **state)
{
    (void)state;
    SAY(0, WANTS(1, 3, "c", .due_ms = 5), WANTS(2, 3, "z", .due_ms = 4));
    assert_int_equal(book_decide(&book, SIZE_MAX, now_ms), now_ms + BOOK_GATHER_MS);
    SAY(1, WANTS(1, 3, "b", .due_ms = 5), WANTS(2, 3, "y", .due_ms = 9, .priority = 1),
        WANTS(3, 3, "a", .due_ms = 6));
    decide();
    assert_true(holds(1, 1) && holds(0, 1) && holds(1, 0));
    assert_false(holds(0, 0) || holds(1, 2));
}

static void the_lowest_limit_holds_and_nobody_goes_past_but_in_another_scope(void **state)
{
    (void)state;
    SAY(0, WANTS(1, 5, "a", .is_held = true), WANTS(2, 1, "b", .due_ms = 0), WANTS(3, 5, "c", .due_ms = 0),
        WANTS(4, 1, "d", .scope = 1));
    decide();
    assert_true(!holds(0, 1) && !holds(0, 2) && holds(0, 3));
    SAY(0, WANTS(2, 1, "b", .due_ms = 0), WANTS(3, 5, "c", .due_ms = 0));
    decide();
    assert_true(holds(0, 0) && !holds(0, 1));
}

static void a_grant_stays_until_a_later_list_lacks_it(void **state)
{
    (void)state;
    uint64_t old = ++serial;
    SAY(0, WANTS(1, 1, "a", .due_ms = 0));
    decide();
    SAY(0, WANTS(1, 1, "a", .due_ms = 0)); // it crossed the grant
    say(0, (struct permit_list){.serial = old});
    SAY(1, WANTS(1, 1, "b", .priority = 9));
    decide();
    assert_true(holds(0, 0) && !holds(1, 0));
    say(0, (struct permit_list){0});
    decide();
    assert_true(holds(1, 0));
}

static void another_process_and_a_silent_one_are_asked(void **state)
{
    (void)state;
    SAY(0, WANTS(1, 1, "a", .is_held = true));
    SAY(1, WANTS(1, 1, "b", .is_held = true));
    say(0, (struct permit_list){.generation = 2});
    decide();
    assert_int_equal(book.pages[0].count, 1);
    say(0, (struct permit_list){.generation = 2, .serial = 1, .question = book.pages[0].question});
    assert_int_equal(book.pages[0].count, 0);
    assert_false(book.pages[1].question);
    now_ms += BOOK_SILENT_MS;
    decide();
    assert_true(book.pages[1].question && !book.pages[0].question);
}

static void a_list_comes_back_whole_and_no_part_of_it_is_one(void **state)
{
    (void)state;
    struct permit_list_item item = WANTS(7, 2, "a", .due_ms = -1, .priority = 100);
    struct permit_list list = {.group = "main/backups", .serial = 3, .items = &item, .count = 1}, read;
    struct buffer body = {0};
    permit_list_encode(&list, &body);
    for (size_t size = 0; size < body.size; size++)
        assert_int_equal(permit_list_decode(bytes_of(body.data, size), &read), PERMIT_LIST_MALFORMED);
    assert_int_equal(permit_list_decode(buffer_view(&body), &read), 0);
    assert_true(read.serial == 3 && read.count == 1 && book_compare(read.items, &item) == 0);
    permit_list_deinit(&read);
    buffer_clear(&body);
    item.limit = 0;
    permit_list_encode(&list, &body);
    assert_int_equal(permit_list_decode(buffer_view(&body), &read), PERMIT_LIST_MALFORMED);
    buffer_deinit(&body);
}

#define TOLD(test) cmocka_unit_test_setup_teardown(test, begin_told, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(nothing_is_granted_until_all_have_answered_twice_in_turn, begin, end),
        cmocka_unit_test_setup_teardown(few_are_asked_at_a_time_and_again_when_they_are_silent, begin, end),
        TOLD(who_comes_is_asked_alone_and_what_who_goes_held_is_free),
        TOLD(what_comes_together_goes_by_priority_then_due_time_then_name),
        TOLD(the_lowest_limit_holds_and_nobody_goes_past_but_in_another_scope),
        TOLD(a_grant_stays_until_a_later_list_lacks_it),
        TOLD(another_process_and_a_silent_one_are_asked),
        cmocka_unit_test(a_list_comes_back_whole_and_no_part_of_it_is_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
