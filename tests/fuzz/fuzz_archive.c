// fuzz_archive.c - unpacks the input under each policy. Checks that no file or link leaves the folder, and
// that an accepted archive can be unpacked over itself.
#include <fcntl.h>
#include <ftw.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/files/archive.h"
#include "proto/base/text.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"

static char *inside;

static bool unpack(struct bytes input, enum archive_policy policy, size_t step)
{
    struct archive_target target = {.directory = open(inside, O_RDONLY), .policy = policy};
    for (size_t at = 0; at < input.size; at += step)
        archive_unpack(&target, bytes_of(input.data + at, MIN_OF(step, input.size - at)));
    const bool is_whole = archive_finish(&target);
    close(target.directory);
    return is_whole;
}

static int check_entry(const char *path, const struct stat *status, int type, struct FTW *place)
{
    AUTO_FREE char *resolved = realpath(path, NULL);
    assert(!place->level || !resolved || text_starts_with(resolved, inside));
    assert(type != FTW_F || (S_ISREG(status->st_mode) && !(status->st_mode & (S_ISUID | S_ISGID))));
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = bytes_of(data, size);
    mkdirat(scratch_reset(), "inside", 0700);
    inside = realpath(scratch_path("inside"), NULL);
    assert(inside);
    const bool is_whole = unpack(input, ARCHIVE_CREATE, size);
    const bool is_replaced = unpack(input, ARCHIVE_REPLACE, 7), is_kept = unpack(input, ARCHIVE_KEEP, 3);
    assert(is_replaced == is_whole);
    assert(is_kept == is_whole || geteuid() != 0); // only root can compare a file of any mode
    nftw(scratch_path("."), check_entry, 16, FTW_PHYS);
    free(inside);
    return 0;
}
