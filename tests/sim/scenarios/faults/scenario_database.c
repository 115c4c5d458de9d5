// scenario_database.c - the shortcuts of world/sim_database.h hide no row.
#include "tests/sim/world/scenario.h"

#include "node/io/store/job_records.h"
#include "tests/sim/world/sim_database.h"

static int64_t row_of(struct database *database, struct hash id)
{
    int64_t row = 0;
    assert_int_equal(job_records_row(database, id.b, &row), 0);
    return row;
}

static void rows_beyond_the_first_partition_are_found(void **state)
{
    static const char insert[] = "INSERT INTO ledger (row, id, kind, envelope) VALUES (?1, ?2, 0, x'')";
    CLEANUP(database_deinit) struct database original = {0}, clone = {0};
    (void)state;
    sim_database_open(&original);
    sim_database_open(&clone);
    for (int64_t row = 16383; row <= 16384; row++) {
        const struct hash id = {{1, (uint8_t)row}};
        assert_int_equal(database_run(&original, insert, SQL_VALUES(SQL_NUMBER(row), SQL_HASH(id))), 0);
        assert_int_equal(row_of(&original, id), row);
        sim_database_copy(&clone, &original);
        assert_int_equal(row_of(&clone, id), row);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rows_beyond_the_first_partition_are_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
