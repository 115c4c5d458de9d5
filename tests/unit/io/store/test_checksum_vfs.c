// test_checksum_vfs.c - a read of any part of a page is verified, since SQLite's versions differ in what they
// read.
#include "node/io/store/database.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static void every_part_of_a_page_is_verified(void **state)
{
    (void)state;
    enum { PAGE_AT = 3 * DATABASE_PAGE_SIZE, SKIPPED = 4 };
    char path[] = "/tmp/katydid-checksums-XXXXXX";
    uint8_t page[DATABASE_PAGE_SIZE], part[DATABASE_PAGE_SIZE];
    struct database database;
    sqlite3_file *file = NULL;
    const int fd = mkstemp(path);
    assert_int_equal(database_open(&database, path, &(struct store_options){0}), 0);
    assert_int_equal(database_checkpoint(&database, true), 0);
    assert_int_equal(
        sqlite3_file_control(database.connection, NULL, SQLITE_FCNTL_FILE_POINTER, (void *)&file), SQLITE_OK);
    assert_int_equal(pread(fd, page, sizeof page, PAGE_AT), sizeof page);
    for (int size = 1; size <= DATABASE_PAGE_SIZE - SKIPPED; size++) {
        assert_int_equal(file->pMethods->xRead(file, part, size, PAGE_AT + SKIPPED), SQLITE_OK);
        assert_memory_equal(part, page + SKIPPED, (size_t)size);
    }
    page[0] ^= 1;
    assert_int_equal(pwrite(fd, page, 1, PAGE_AT), 1);
    for (int size = 1; size <= DATABASE_PAGE_SIZE; size++)
        assert_int_equal(file->pMethods->xRead(file, part, size, PAGE_AT), SQLITE_CORRUPT);
    database_deinit(&database);
    close(fd);
    unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_part_of_a_page_is_verified)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
