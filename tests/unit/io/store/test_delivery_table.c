// test_delivery_table.c - which delivery ids and signatures make way when there are too many.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/io/store/database.h"
#include "node/io/store/delivery_table.h"
#include "node/io/store/store.h"

enum { SIZE_BYTES = 1 << 20 }; // for 1,024 rows

static struct database database;

// Adds `count` rows to `job_count` jobs whose names start with `prefix`, and applies the limit.
static void add(const char *prefix, int job_count, int count, bool is_signature)
{
    static const char sql[] = "WITH n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT ?3) "
                              "INSERT INTO delivery_id SELECT ?1 || (i % ?2), i, i, i, ?4 FROM n";
    uint64_t dropped = 0;
    assert_int_equal(database_run(&database, sql,
                                  SQL_VALUES(SQL_TEXT(prefix), SQL_NUMBER(job_count), SQL_NUMBER(count),
                                             SQL_NUMBER(is_signature))),
                     0);
    assert_int_equal(delivery_table_limit_ids(&database, SIZE_BYTES, &dropped), 0);
}

static int64_t count_of(const char *jobs)
{
    int64_t count = 0;
    assert_int_equal(database_number(&database, "SELECT COUNT(*) FROM delivery_id WHERE job GLOB ?1",
                                     SQL_VALUES(SQL_TEXT(jobs)), &count),
                     0);
    return count;
}

static void signatures_outlast_the_floods_of_others(void **state)
{
    (void)state;
    assert_int_equal(database_open(&database, ":memory:", &(struct store_options){0}), 0);
    add("main/deploy", 1, 200, true);
    add("main/unsigned", 20, 2000, false);
    add("lab/signed", 20, 2000, true);
    assert_int_equal(count_of("main/deploy0"), 200);
    add("main/deploy", 1, 2000, true);
    assert_in_range(count_of("lab/*"), 240, 272);
    assert_in_range(count_of("*"), 990, 1024);
    database_deinit(&database);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(signatures_outlast_the_floods_of_others)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
