// test_user_account_lookup.c - tests that a hung name service lookup delays only the user being looked up.
//
// This program interposes getpwnam_r() with a version that blocks on lookups of the user "far".
#include "node/runner/exec/user_account_lookup.h"
#include "proto/reason/reason.h"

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

static const struct account *wait_for_account(struct account_cache *cache, const char *name, uint64_t now_ms)
{
    const struct timespec moment = {.tv_nsec = 1000000};
    const struct account *account;
    while (!(account = account_find(cache, name, now_ms)))
        nanosleep(&moment, NULL);
    return account;
}

static void hung_lookup_does_not_block_other_users(void **state)
{
    struct account_cache cache = {0};
    (void)state;
    assert_null(account_find(&cache, "far", 1));
    assert_int_equal(cache.error, REASON_USER_LOOKUP_TIMEOUT);
    assert_true(cache.is_pending);
    assert_null(account_find(&cache, "far", 1 + ACCOUNT_TIMEOUT_MS));
    assert_false(cache.is_pending);
    assert_int_equal(account_find(&cache, "root", 1)->user, 0);
    assert_null(account_find(&cache, "no-such-user", 1));
    assert_int_equal(cache.error, REASON_USER_UNKNOWN);
    sem_post(&may_answer);
    assert_string_equal(wait_for_account(&cache, "far", 2)->name, "far");
    account_cache_deinit(&cache);
}

static void cached_account_is_used_during_refresh(void **state)
{
    struct account_cache cache = {0};
    (void)state;
    sem_post(&may_answer);
    wait_for_account(&cache, "far", 1);
    const struct account *later = account_find(&cache, "far", ACCOUNT_AGE_MS + 1);
    assert_non_null(later);
    assert_string_equal(later->name, "far");
    account_cache_deinit(&cache); // a refresh is still in progress
    sem_post(&may_answer);
    sem_wait(&has_answered);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hung_lookup_does_not_block_other_users),
        cmocka_unit_test(cached_account_is_used_during_refresh),
    };
    sem_init(&may_answer, 0, 0);
    sem_init(&has_answered, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
