// test_account.c - a name service that does not answer holds up its own users only. This program has a
// getpwnam_r in front of the C library's, which keeps whoever asks for the user "far" waiting.
#include "node/io/runner/exec/account.h"
#include "proto/reason.h"

#include <dlfcn.h>
#include <pwd.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

typedef int lookup_function(const char *, struct passwd *, char *, size_t, struct passwd **);

static sem_t may_answer, has_answered;

int getpwnam_r(const char *name, struct passwd *entry, char *memory, size_t size, struct passwd **ret_found)
{
    lookup_function *real;
    *(void **)&real = dlsym(RTLD_NEXT, "getpwnam_r");
    if (strcmp(name, "far") != 0)
        return real(name, entry, memory, size, ret_found);
    sem_wait(&may_answer);
    int error = real("nobody", entry, memory, size, ret_found);
    sem_post(&has_answered);
    return error;
}

static const struct account *find_soon(struct account_cache *cache, const char *name, uint64_t now_ms)
{
    const struct timespec moment = {.tv_nsec = 1000000};
    const struct account *account;
    while (!(account = account_find(cache, name, now_ms)))
        nanosleep(&moment, NULL);
    return account;
}

static void others_are_found_while_one_is_waited_for(void **state)
{
    struct account_cache cache = {0};
    (void)state;
    assert_null(account_find(&cache, "far", 1));
    assert_int_equal(cache.why, REASON_USER_LOOKUP_TIMEOUT);
    assert_true(cache.is_late);
    assert_null(account_find(&cache, "far", 1 + ACCOUNT_SILENT_MS));
    assert_false(cache.is_late);
    assert_int_equal(account_find(&cache, "root", 1)->user, 0);
    assert_null(account_find(&cache, "no-such-user", 1));
    assert_int_equal(cache.why, REASON_USER_UNKNOWN);
    sem_post(&may_answer);
    assert_string_equal(find_soon(&cache, "far", 2)->name, "far");
    account_cache_deinit(&cache);
}

static void the_last_answer_counts_until_there_is_a_newer_one(void **state)
{
    struct account_cache cache = {0};
    (void)state;
    sem_post(&may_answer);
    find_soon(&cache, "far", 1);
    const struct account *later = account_find(&cache, "far", ACCOUNT_AGE_MS + 1);
    assert_non_null(later);
    assert_string_equal(later->name, "far");
    account_cache_deinit(&cache); // while somebody still asks
    sem_post(&may_answer);
    sem_wait(&has_answered);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(others_are_found_while_one_is_waited_for),
        cmocka_unit_test(the_last_answer_counts_until_there_is_a_newer_one),
    };
    sem_init(&may_answer, 0, 0);
    sem_init(&has_answered, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
