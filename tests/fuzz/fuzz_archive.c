// fuzz_archive.c - unpacks the input under each policy. Checks that no file or link leaves the folder, and
// that an accepted archive can be unpacked over itself and has a manifest. The input also serves as a damaged
// manifest, and as an ignore file.
#include <fcntl.h>
#include <ftw.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/files/archive.h"
#include "node/cli/files/manifest.h"
#include "proto/base/text.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"

static char *inside;
static bool is_signed;

static bool unpack(struct bytes input, enum archive_policy policy, size_t step)
{
    struct archive_target target = {
        .directory = open(inside, O_RDONLY), .policy = policy, .is_signed = is_signed};
    for (size_t at = 0; at < input.size; at += step)
        archive_unpack(&target, bytes_of(input.data + at, MIN_OF(step, input.size - at)));
    const bool is_whole = archive_finish(&target);
    close(target.directory);
    return is_whole;
}

static int check_entry(const char *path, const struct stat *status, int type, struct FTW *place)
{
    AUTO_FREE char *resolved = is_signed && type == FTW_SL ? NULL : realpath(path, NULL);
    assert(!place->level || !resolved || text_starts_with(resolved, inside));
    assert(type != FTW_F || (S_ISREG(status->st_mode) && !(status->st_mode & (S_ISUID | S_ISGID))));
    return 0;
}

static void check_manifest(struct bytes input, bool is_whole)
{
    CLEANUP(manifest_deinit) struct manifest whole = {0}, bytewise = {0};
    CLEANUP(buffer_deinit) struct buffer note = {0};
    assert((manifest_add(&whole, input) && whole.state == MANIFEST_COMPLETE) || !is_whole);
    for (size_t at = 0; at < input.size; at++)
        manifest_add(&bytewise, bytes_of(input.data + at, 1));
    assert(bytes_equal(buffer_view(&whole.entries), buffer_view(&bytewise.entries)));
    manifest_describe(input, buffer_view(&whole.entries), &note);
    assert(note.size && note.size < LIMIT_TEXT_SIZE_MAX && !memchr(note.data, '\n', note.size));
}

static void match_patterns(struct bytes input)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    struct ignore_rules rules = {.arena = &arena};
    for (int depth = 0; depth < 4; depth++) {
        ignore_add(&rules, IGNORE_OPTION, arena_text(&arena, input));
        ignore_enter(&rules, "a");
        (void)ignore_match(&rules, "b", depth % 2);
    }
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
    is_signed = true; // such links are made, but nothing is written through them
    (void)unpack(input, ARCHIVE_REPLACE, size);
    nftw(scratch_path("."), check_entry, 16, FTW_PHYS);
    is_signed = false;
    check_manifest(input, is_whole);
    match_patterns(input);
    free(inside);
    return 0;
}
